"""Looks back at a course's polls and their totals."""

from lms_desktop.assessment.text import item_plain_text
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.lessons.teaching import HISTORY_LENGTH, load_history
from lms_desktop.client.lessons.totals import PollResult
from lms_desktop.i18n import _
from lms_desktop.views.lessons.chart import PollChart
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import ScrollPage, hbox, label
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.tables import Column, Table


def _title(result: PollResult) -> str:
    content = result.poll.content
    title = item_plain_text(content.prompt.text) or _("Spoken question")
    return _("Again: {question}").format(question=title) if content.repeats else title


def _share_correct(result: PollResult) -> str:
    totals = result.totals
    return f"{totals.correct / totals.answered:.0%}" if totals.correct is not None and totals.answered else ""


class PollHistoryDialog(Dialog):
    """Lists the questions, newest first, beside the chart of the selected one."""

    def __init__(self, page: Page, course: int) -> None:
        super().__init__(page, "poll_history", _("Earlier questions"), _("Close"), page.messages, width=940)
        self.cancel_button.hide()
        self._session = page.session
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
        self.tasks.start(self._load(course), on_error=self.show_error)

    async def _load(self, course: int) -> None:
        results = await load_history(self._session, course)
        self.table.set_rows(results)
        self.table.selectRow(0)
        note = _("These are the latest {limit} questions at most. After a day, only their totals are kept.")
        self._note.setText(
            note.format(limit=HISTORY_LENGTH) if results else _("No questions have been asked yet.")
        )

    def _show_result(self, result: PollResult | None) -> None:
        if result is not None:
            poll = result.poll
            totals = result.totals.answered, result.before.totals.answered if result.before else 0
            self.chart.show_poll(poll, result.bars(), totals)
            key = None if poll.options else result.key
            self._key.setText(
                _("Correct answer: {answer}").format(answer=poll.describe_key(key)) if key else ""
            )
