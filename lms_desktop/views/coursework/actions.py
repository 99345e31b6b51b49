"""The menu of an assignment or quiz: its history, and closing, copying, unpublishing and deleting it."""

from collections.abc import Awaitable, Callable, Coroutine, Sequence
from functools import partial
from typing import Any

from PySide6.QtWidgets import QMenu, QProgressBar

from lms_desktop.client.courses.extensions import close_assignment
from lms_desktop.client.courses.plan import PlanItem, load_plan
from lms_desktop.client.coursework.coursework import Coursework
from lms_desktop.client.coursework.posting import duplicate
from lms_desktop.client.formatting import now_ms
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow
from lms_desktop.views.corrections import compare_copies
from lms_desktop.views.courses.versions import VersionHistoryDialog
from lms_desktop.views.plan.actions import PlanActions
from lms_desktop.views.screen.confirmations import notify_done
from lms_desktop.views.screen.page import Page, Route
from lms_desktop.views.widgets.common import label, named
from lms_desktop.views.widgets.dialogs import Dialog


class DuplicateDialog(Dialog):
    """Shows progress while an assignment or quiz is duplicated, and then opens the duplicate.

    Duplicating can take minutes if it has to wait for an upload.
    """

    def __init__(self, page: Page, work: Coursework) -> None:
        super().__init__(page, "duplicate", _("Duplicate"), _("&Try again"), page.messages, width=440)
        self._context = page.context
        self._work = work
        self._plan_id = 0
        self._progress = named(QProgressBar(textVisible=False), "duplicate.progress", _("Progress"))
        text = _("Duplicating “{title}” ...").format(title=work.content.title)
        self.add(label(text, wrap=True), self._progress)
        self.on_submit = self._duplicate
        self.accepted.connect(self._open_copy)

    async def _duplicate(self) -> None:
        work = self._work
        self._progress.setRange(0, 0)
        self._plan_id = await duplicate(self._context.session, course=work.course, item=work.plan_id)

    def show_error(self, error: Exception) -> bool:
        self._progress.setRange(0, 1)  # stops its animation
        return super().show_error(error)

    def _open_copy(self) -> None:
        self._context.navigate(Route("coursework", self._work.course, _("Draft"), self._plan_id))


class CourseworkActions:
    """The menu commands of an assignment or quiz. They act on the saved item and ignore unsaved input."""

    def __init__(self, page: Page, work: Coursework) -> None:
        self._page = page
        self._work = work
        self._session = page.session

    def fill_menu(self, menu: QMenu, *, can_edit: bool) -> None:
        """Add the commands that apply. Each is named "coursework.NAME", and explained in its tooltip."""
        row = self._work.row
        menu.setToolTipsVisible(True)
        if row is not None:
            self._add(menu, "history", _("Version history ..."), "", self._show_history)
        if not can_edit:
            return
        hint = _("Makes a draft copy in this course, without student work.")
        self._add(menu, "duplicate", _("Duplicate"), hint, self._duplicate)
        hint = _("Shows how the copies that were posted to other courses differ from this one.")
        compare = partial(compare_copies, self._page.context, self._work.course, self._work.plan_id)
        self._add(menu, "correct", _("Correct copies ..."), hint, compare)
        menu.addSeparator()
        if row is None:
            hint = _("The draft will be deleted for all instructors of this course.")
            self._add(menu, "delete", _("Delete ..."), hint, partial(self._run, PlanActions.delete))
        else:
            self._add_published_commands(menu, row)

    def _add_published_commands(self, menu: QMenu, row: AssignmentRow) -> None:
        is_quiz = self._work.is_quiz
        text = _("Reopen submissions") if row.closed else _("Close submissions")
        hint = _("While it is closed, only students with an extension can submit.")
        if (row.content.expects_work or row.closed) and row.content.kind.can_close:
            self._add(menu, "close", text, hint, partial(self._close, row))
        if not row.archived:
            hint = (
                _("Turns it back into a draft whose questions you can edit, until the first attempt starts.")
                if is_quiz
                else _("Turns it back into a draft, unless students have started.")
            )
            self._add(menu, "unpublish", _("Unpublish"), hint, partial(self._run, PlanActions.unpublish))
        text = _("Unarchive") if row.archived else _("Archive")
        hint = _("Archived assignments do not count towards totals.")
        self._add(menu, "archive", text, hint, partial(self._run, PlanActions.archive))

    def _add(
        self, menu: QMenu, name: str, text: str, hint: str, command: Callable[[], Coroutine[Any, Any, None]]
    ) -> None:
        action = menu.addAction(text, lambda: self._page.tasks.start(command()))
        action.setObjectName(f"coursework.{name}")
        action.setToolTip(hint)

    async def _show_history(self) -> None:
        VersionHistoryDialog(self._page, self._page.context, Assignment, self._work.record).open()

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
        await notify_done(self._session, self._page.messages, text.format(title=row.content.title))

    async def _duplicate(self) -> None:
        dialog = DuplicateDialog(self._page, self._work)
        dialog.open()
        dialog.submit()

    async def _run(self, action: Callable[[PlanActions, Sequence[PlanItem]], Awaitable[None]]) -> None:
        page = self._page
        course = self._work.course
        plan = await load_plan(self._session, course)
        if item := plan.find(self._work.plan_id):
            await action(
                PlanActions(page, plan, lambda: page.context.navigate(Route("course", course))), [item]
            )
