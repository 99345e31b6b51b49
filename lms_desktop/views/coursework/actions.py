"""Closing, copying, unpublishing and deleting an assignment or quiz."""

from collections.abc import Awaitable, Callable, Coroutine, Sequence
from functools import partial
from typing import Any

from lms_desktop.client.courses.extensions import close_assignment
from lms_desktop.client.courses.plan import PlanItem, load_plan
from lms_desktop.client.coursework.coursework import Coursework
from lms_desktop.client.coursework.posting import duplicate
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.quizzes.publishing import supports_quiz_drafts
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.views.plan.actions import PlanActions
from lms_desktop.views.screen.page import Page, Route
from lms_desktop.views.widgets.common import Card, add_to_layout, button, divider, hbox, label


class ManageCard(Card):
    """Lists the actions that apply, each with what it does. They act on the saved item."""

    def __init__(self, page: Page, work: Coursework) -> None:
        super().__init__(label(_("Manage"), "section"), gap=10)
        self._page, self._work, self._session = page, work, page.session
        row = work.row
        if row is not None:
            hint = _("While it is closed, only students with an extension can submit.")
            self._add("close", _("Reopen") if row.closed else _("Close"), hint, partial(self._close, row))
        self._add(
            "duplicate",
            _("Duplicate"),
            _("Makes a draft copy in this course, without student work."),
            self._duplicate,
        )
        if row is None:
            self._add(
                "delete",
                _("Delete ..."),
                _("The draft will be deleted for all instructors of this course."),
                partial(self._run, PlanActions.delete),
            )
            return
        if not row.archived and (not work.is_quiz or supports_quiz_drafts(self._session)):
            hint = (
                _("Turns it back into a draft whose questions you can edit, until the first attempt starts.")
                if work.is_quiz
                else _("Turns it back into a draft, unless students have started.")
            )
            self._add("unpublish", _("Unpublish"), hint, partial(self._run, PlanActions.unpublish))
        self._add(
            "archive",
            _("Unarchive") if row.archived else _("Archive"),
            _("Archived assignments do not count towards totals."),
            partial(self._run, PlanActions.archive),
        )

    def _add(self, name: str, text: str, hint: str, action: Callable[[], Coroutine[Any, Any, None]]) -> None:
        widget = button(text, f"coursework.{name}")
        widget.setAccessibleDescription(hint)
        widget.clicked.connect(lambda: self._page.tasks.start(action(), busy=widget))
        add_to_layout(self.body, (divider(), hbox(label(hint, "muted", wrap=True), widget, stretch=0)))

    async def _close(self, row: AssignmentRow) -> None:
        await close_assignment(self._session, assignment=row.assignment, closed=not row.closed)
        if row.closed and row.availability.is_past_closing(now_ms()):
            self._page.messages.warning(
                _("“{title}” is still closed, because its closing date has passed.").format(
                    title=row.content.title
                ),
                hint=_("Change the closing date on the Details tab, or grant an extension."),
            )
            return
        text = _("“{title}” reopened") if row.closed else _("“{title}” closed")
        self._page.messages.success(text.format(title=row.content.title))

    async def _duplicate(self) -> None:
        plan_id = await duplicate(self._session, course=self._work.course, item=self._work.plan_id)
        self._page.context.navigate(Route("coursework", self._work.course, _("Draft"), plan_id))

    async def _run(self, action: Callable[[PlanActions, Sequence[PlanItem]], Awaitable[None]]) -> None:
        page, course = self._page, self._work.course
        plan = await load_plan(self._session, course)
        if item := plan.find(self._work.plan_id):
            await action(
                PlanActions(page, plan, lambda: page.context.navigate(Route("course", course))), [item]
            )
