"""The dialog in which an administrator chooses the tutor group of a class.

A tutor group is the course whose instructors receive the class's term grades and sign its report cards.
"""

from __future__ import annotations

from PySide6.QtWidgets import QWidget

from lms_desktop.client.report_cards.tutor_groups import describe_tutor_group, set_tutor_group
from lms_desktop.i18n import _
from lms_desktop.school.cohorts.cohorts import CohortRow
from lms_desktop.school.courses.courses import list_courses
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.dialogs import Dialog, form_field
from lms_desktop.views.widgets.fields import DropDown


class TutorGroupDialog(Dialog):
    """Chooses a class's tutor group from the active courses, listing the class's own courses first.

    `current` is the course ID of the present tutor group, or None if the class has none.
    """

    def __init__(self, parent: QWidget, context: PageContext, cohort: CohortRow, current: int | None) -> None:
        title = _("Tutor group of {title}").format(title=cohort.title)
        super().__init__(parent, "tutor_group", title, _("&Save"), context.messages, risk="visible")
        self._session = context.session
        self._cohort = cohort
        self._course = DropDown("tutor_group.course", _("Course"))
        self._course.setSizeAdjustPolicy(DropDown.SizeAdjustPolicy.AdjustToMinimumContentsLengthWithIcon)
        self._course.addItem(_("No tutor group"), "")
        hint = _(
            "Its instructors, such as the form tutor and the head of year, receive the term grades of these "
            "students and sign their report cards. The class is enrolled in it."
        )
        self.add(form_field(_("&Course"), self._course, hint))
        self.on_submit = self._save
        self.submit_button.setEnabled(False)
        self.tasks.start(self._load(current), on_error=self.show_error)
        FormAutosave(self, context, str(cohort.cohort))

    async def _load(self, current: int | None) -> None:
        rows = await self._session.query(list_courses, self._session.person.number)
        courses = [row.course for row in rows if not row.archived]
        courses.sort(key=lambda course: course not in self._cohort.courses)
        entries = [(await describe_tutor_group(self._session, course), str(course)) for course in courses]
        self._course.replace_items(entries)
        self._course.setCurrentIndex(max(self._course.findData(str(current)), 0))
        self.submit_button.setEnabled(True)

    async def _save(self) -> None:
        course = int(self._course.currentData() or 0) or None
        await set_tutor_group(self._session, cohort=self._cohort.cohort, course=course)
