"""The first step of a year end. The People page then asks for the new roster."""

from __future__ import annotations

from PySide6.QtWidgets import QWidget

from lms_desktop.client.cohorts.year_end import end_year
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.courses.year_end import EndingCourseRow, list_ending_courses
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.check_list import CheckList
from lms_desktop.views.widgets.common import Banner, label, relabel
from lms_desktop.views.widgets.dialogs import Dialog


class YearEndDialog(Dialog):
    """Archives the chosen courses. Those without students start unchecked, as they may be next year's."""

    def __init__(self, parent: QWidget, context: PageContext) -> None:
        super().__init__(
            parent,
            "year_end",
            _("End school year"),
            _("&Archive"),
            context.messages,
            risk="visible",
            width=680,
        )
        self._session = context.session
        self._with_drafts: set[int] = set()
        self._courses = CheckList("year_end.courses", _("Courses to archive"))
        self._courses.itemChanged.connect(lambda _item: self._update())
        self._warning = Banner()
        hint = _(
            "First archive this year's courses, then import the new roster. Archived courses keep their "
            "students, work and grades, and their instructors are invited to copy them."
        )
        self.add(label(hint, wrap=True), self._courses)
        self.add_status(self._warning)
        self.on_submit = lambda: end_year(self._session, courses=self._courses.checked())
        self.submit_button.setEnabled(False)
        self.tasks.start(self._load(), on_error=self.show_error)

    async def _load(self) -> None:
        rows = await self._session.query(list_ending_courses)
        self._with_drafts = {row.course for row in rows if row.drafts}
        self._courses.set_choices(
            {row.course: _describe(row) for row in rows}, {row.course for row in rows if row.students}
        )
        self.submit_button.setEnabled(True)
        self._update()

    def _update(self) -> None:
        checked = self._courses.checked()
        text = ngettext("&Archive {n} course", "&Archive {n} courses", len(checked))
        relabel(self.submit_button, text.format(n=len(checked)))
        warning = _("Unreleased grades do not count. An instructor can unarchive a course to release them.")
        self._warning.set_message(warning if self._with_drafts.intersection(checked) else "", "warning")


def _describe(row: EndingCourseRow) -> str:
    parts = [row.title, ngettext("{n} student", "{n} students", row.students).format(n=row.students)]
    if row.drafts:
        parts.append(
            ngettext("{n} unreleased grade", "{n} unreleased grades", row.drafts).format(n=row.drafts)
        )
    return " · ".join(parts)
