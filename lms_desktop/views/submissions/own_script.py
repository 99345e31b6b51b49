"""A student's graded script (their scanned test): its card on the assignment page, and its own page."""

from functools import partial

from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.annotations import UNITS_PER_POINT
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.grading.student.own_answers import find_answer_place
from lms_desktop.client.paper.own_scripts import (
    describe_missing_pages,
    describe_script,
    load_own_script,
    mark_script_seen,
)
from lms_desktop.client.paper.scripts import load_script
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.paper.scripts import Script
from lms_desktop.views.annotations.script_view import ScriptView
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.screen.seen_marker import SeenMarker
from lms_desktop.views.widgets.common import Banner, Card, button, hbox, label, vbox, wrap_layout


async def load_script_card(context: PageContext, row: AssignmentRow) -> QWidget | None:
    """Build the card that leads to the student's script and answers, or None until one is released."""
    if not row.content.kind.has_scripts:
        return None
    heading = label(_("Your script"), "section")
    try:
        script = await load_own_script(context.session, course=row.course, assignment=row.assignment)
    except CannotDecryptError as error:
        return Card(heading, Banner(f"{error.message} {error.hint}".strip(), "warning"))
    if script is None:
        return None
    card = Card(heading, label(describe_script(script), wrap=True), gap=8)
    card.body.addWidget(Banner(describe_missing_pages(script), "warning"))
    if not script.pages:
        return card
    view = button(
        _("&View script"),
        "script.view",
        kind="primary",
        on_click=lambda: context.navigate(Route("script", row.assignment, row.content.title)),
    )
    actions = hbox(view)
    if row.quiz is not None:
        route = Route("quiz_review", row.assignment, row.content.title)
        actions.addWidget(
            button(_("Review answers"), "script.answers", on_click=lambda: context.navigate(route))
        )
    actions.addStretch()
    card.body.addLayout(actions)
    return card


class OwnScriptPage(Page):
    """Shows the student's scanned test with its annotations.

    `route.item` may identify a question (`ItemPrompt.item`) whose answer to scroll to.
    """

    reload_on = Changes.GRADES | Changes.PAPER

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._assignment = self.assignment_id = route.key
        self._item: int | None = route.item
        self._seen = SeenMarker(self)
        self._missing = Banner()
        self.script = ScriptView(self, "script")
        self.set_content(wrap_layout(vbox(self._missing, self.script, margins=(20, 12, 20, 16), stretch=1)))

    async def load(self) -> None:
        session = self.session
        row = await get_assignment(session, self._assignment)
        self.course_id = row.course
        record = await load_script(
            session, course=row.course, assignment=row.assignment, student=session.person.number
        )
        if record is None or not record.content.pages:
            error = InvalidInputError(
                _("Your script is not available."), hint=_("It appears when your instructor releases it.")
            )
            self.script.clear(error.message)
            raise error
        self._missing.set_message(describe_missing_pages(record.content), "warning")
        await self.script.show_script(record, row.content.title)
        if not self.is_loaded:
            self.tasks.start(self._go_to_answer(record.content), key="answer")
        self._seen.mark_when_in_view(partial(mark_script_seen, session, assignment=self._assignment))

    async def _go_to_answer(self, script: Script) -> None:
        """Scroll to the requested answer and highlight it. Call it after `load`, once the viewer is sized."""
        reader = self.script.file.reader
        self.script.file.focus()
        place = None if self._item is None else find_answer_place(script, self._item)
        if place is None or not reader.pages:
            return
        reader.go_to(place.page + 1)
        rectangles = [
            (
                box.left / UNITS_PER_POINT,
                box.top / UNITS_PER_POINT,
                box.width / UNITS_PER_POINT,
                box.height / UNITS_PER_POINT,
            )
            for box in place.boxes
        ]
        reader.view.set_highlight(place.page, rectangles)
        reader.view.scroll_to_highlight()

    def close_page(self) -> None:
        """Close the screen and release the pages."""
        super().close_page()
        self.script.clear()
