"""One student's totals and missing work in the courses that the user teaches."""

from functools import partial

from PySide6.QtWidgets import QWidget

from lms_desktop.client.gradebook.explanation import format_total
from lms_desktop.client.students.standing import Standing, load_standings
from lms_desktop.i18n import _
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.widgets.common import (
    Card,
    ElidedLabel,
    ScrollPage,
    clear_layout,
    hbox,
    label,
    list_row,
    vbox,
)


class StudentPage(Page):
    """The route's key is the student's person number."""

    reload_on = Changes.GRADES | Changes.SUBMISSIONS | Changes.ASSIGNMENTS | Changes.PEOPLE | Changes.COURSES

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._student = route.key
        self._courses = vbox(gap=16)
        self.set_content(ScrollPage(ElidedLabel(route.title, "display"), self._courses, None))

    async def load(self) -> None:
        standings = await load_standings(self.session, self._student)
        clear_layout(self._courses)
        for standing in standings:
            self._courses.addWidget(self._build_course(standing))
        if not standings:
            self._courses.addWidget(label(_("This student is not in any of your courses."), "muted"))

    def _build_course(self, standing: Standing) -> QWidget:
        total = format_total(standing.book.scheme, standing.line.percent)
        card = Card(hbox(label(standing.book.title, "section"), None, label(total, "title")))
        for item in standing.missing:
            assert item.assignment is not None
            route = Route("grading", item.assignment.assignment, item.title, self._student)
            name = f"student.missing.{route.key}"
            card.body.addWidget(
                list_row(name, item.title, _("Missing"), on_click=partial(self.context.navigate, route))
            )
        return card
