"""Looks back at a course's polls and their totals."""

from collections.abc import Awaitable, Callable
from functools import partial

from PySide6.QtWidgets import QMenu

from lms_desktop.assessment.text import item_plain_text
from lms_desktop.client.courses.plan import PlanItem
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.lessons.keeping import add_to_quiz, can_keep, list_open_drafts
from lms_desktop.client.lessons.teaching import HISTORY_LENGTH, PollCounter, ask_again, load_history
from lms_desktop.client.lessons.totals import PollResult
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.session import WriteResult
from lms_desktop.i18n import _
from lms_desktop.views.lessons.chart import PollChart
from lms_desktop.views.lessons.round_control import LessonAction
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import ScrollPage, button, escape_mnemonics, hbox, label
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.lists import attach_lazy_menu
from lms_desktop.views.widgets.tables import Column, Table


def _title(result: PollResult) -> str:
    content = result.poll.content
    title = item_plain_text(content.prompt.text) or _("Spoken question")
    return _("Again: {question}").format(question=title) if content.repeats else title


def _share_correct(result: PollResult) -> str:
    totals = result.totals
    return f"{totals.correct / totals.answered:.0%}" if totals.correct is not None and totals.answered else ""


class PollHistoryDialog(Dialog):
    """Lists the questions, newest first, beside the chart of the selected one.

    Args:
        send: Takes a step of the lesson, or is None if the user can only look.
    """

    def __init__(
        self, page: Page, course: int, send: Callable[[LessonAction], Awaitable[None]] | None
    ) -> None:
        super().__init__(page, "poll_history", _("Earlier questions"), _("Close"), page.messages, width=940)
        self.cancel_button.hide()
        self._session = page.session
        self._bank = ItemBank(page.session, course)
        self._send = send
        self._selected: PollResult | None = None
        self._drafts: list[PlanItem] = []
        zone = page.context.zone
        self.table: Table[PollResult] = Table(
            "poll_history.questions",
            _("Questions"),
            [
                Column(_("Question"), _title, 220, strong=True, tip=_title),
                Column(
                    _("Asked"),
                    lambda result: format_datetime(result.poll.content.asked_at, zone, now_ms()),
                    130,
                    muted=True,
                    key=lambda result: result.poll.id,
                ),
                Column(
                    _("Answers"),
                    lambda result: str(result.totals.answered),
                    80,
                    key=lambda result: result.totals.answered,
                ),
                Column(_("Correct"), _share_correct, 80),
            ],
            identity=lambda result: result.poll.id,
        )
        self.table.setMinimumHeight(320)
        self.table.row_selected.connect(self._show_result)
        self.chart = PollChart("poll_history.chart", page.session)
        self._key = label("", "strong", tone="success", wrap=True)
        self._note = label(_("Loading ..."), "small", wrap=True)
        side = ScrollPage(self.chart, self._key, None, padding=0)
        side.setFixedWidth(290)
        self.add(hbox(self.table, side, gap=20, stretch=0), self._note)
        self._again = button(_("Ask a&gain"), "poll_history.again", on_click=self._start_asking)
        self._keep = attach_lazy_menu(button(_("Add to a &quiz"), "poll_history.keep"), self._fill_quizzes)
        for position, control in enumerate((self._again, self._keep)):
            self.footer.insertWidget(position, control)
            control.setEnabled(False)
            control.setVisible(send is not None)
        self.tasks.start(self._load(course), on_error=self.show_error)

    async def _load(self, course: int) -> None:
        results = await load_history(self._session, course)
        self._drafts = await list_open_drafts(self._session, course)
        self.table.set_rows(results)
        self.table.selectRow(0)
        note = _("These are the latest {limit} questions at most. After a day, only their totals are kept.")
        self._note.setText(
            note.format(limit=HISTORY_LENGTH) if results else _("No questions have been asked yet.")
        )

    def _show_result(self, result: PollResult | None) -> None:
        self._selected = result
        self._again.setEnabled(result is not None)
        self._keep.setEnabled(result is not None)
        if result is not None:
            poll = result.poll
            totals = result.totals.answered, result.before.totals.answered if result.before else 0
            self.chart.show_poll(poll, result.bars(), totals)
            key = None if poll.options else result.key
            self._key.setText(
                _("Correct answer: {answer}").format(answer=poll.describe_key(key)) if key else ""
            )

    def _start_asking(self) -> None:
        async def ask(result: PollResult) -> WriteResult:
            counter = PollCounter(self._session, result.poll)
            await counter.load(result.poll, compares=False)
            return await ask_again(self._session, counter, stays_in_round=False)

        async def send_and_close(send: Callable[[LessonAction], Awaitable[None]], result: PollResult) -> None:
            await send(partial(ask, result))
            self.accept()

        if self._send is not None and self._selected is not None:
            asking = send_and_close(self._send, self._selected)
            self.tasks.start(asking, key="work", busy=self._again, on_error=self.show_error)

    def _fill_quizzes(self, menu: QMenu) -> None:
        result = self._selected
        if result is None or not can_keep(result):
            menu.addAction(_("Only a written question with a correct answer can be added")).setEnabled(False)
            return
        titles = {draft.plan_id: escape_mnemonics(draft.title) for draft in self._drafts}
        for plan_id, title in {0: _("New practice quiz"), **titles}.items():
            action = menu.addAction(title, partial(self._start_keeping, result, plan_id or None))
            action.setObjectName(f"poll_history.keep.{plan_id}")

    def _start_keeping(self, result: PollResult, plan_id: int | None) -> None:
        async def keep() -> None:
            title, _sent = await add_to_quiz(self._bank, result, plan_id)
            self._drafts = await list_open_drafts(self._session, self._bank.course)
            text = _("The question was added to the draft “{title}”.").format(title=title)
            self.error_banner.set_message(text, "success")

        if not self.tasks.is_running("work"):
            self.tasks.start(keep(), key="work", on_error=self.show_error)
