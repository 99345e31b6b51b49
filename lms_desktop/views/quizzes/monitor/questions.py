"""Item analysis, with the actions that it leads to: correcting a key and withdrawing a question."""

from collections.abc import Mapping
from dataclasses import dataclass

from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.attempt_scores import ScoredResponse
from lms_desktop.assessment.item_analysis import ItemStatistics
from lms_desktop.assessment.items import QuizItem, option_letter, option_text
from lms_desktop.assessment.paper.responses import AnswerState
from lms_desktop.assessment.quiz import as_bank_item
from lms_desktop.assessment.text import captioned, item_plain_text
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.assessment.types.blanks import BLANK_MARKER
from lms_desktop.client.coursework.corrections.parts import ItemPart
from lms_desktop.client.errors import ClientError
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults, QuizScorer
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.proctoring import withdraw_question
from lms_desktop.client.quizzes.publishing import replace_answer_key
from lms_desktop.i18n import _, pgettext
from lms_desktop.views.corrections import offering_corrections
from lms_desktop.views.quizzes.bank.quiz_updates import offer_quiz_updates
from lms_desktop.views.quizzes.items.body_editor import FlagInput
from lms_desktop.views.quizzes.items.item_dialog import ItemDialog
from lms_desktop.views.quizzes.items.item_text import ItemText
from lms_desktop.views.quizzes.monitor.dialogs import confirm_rescoring, send
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.bar_chart import Bar, BarChart, percent_histogram
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    ScrollPage,
    button,
    clear_layout,
    hbox,
    label,
    make_splitter,
    relabel,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.tables import Column, Table

MAX_TYPED_ANSWERS = 5


@dataclass(frozen=True, slots=True)
class AnalysedQuestion:
    """A quiz question with its statistics. `index` is its position in the answer key."""

    index: int
    item: QuizItem
    statistics: ItemStatistics
    is_withdrawn: bool

    @property
    def title(self) -> str:
        return _("Withdrawn: {title}").format(title=self.item.title) if self.is_withdrawn else self.item.title

    @property
    def average(self) -> str:
        share = self.statistics.difficulty
        return "–" if share is None else _("{percent}%").format(percent=round(100 * share))

    @property
    def discrimination(self) -> str:
        value = self.statistics.discrimination
        return format_points(None if value is None else round(100 * value))


class ItemAnalysisTab(QWidget):
    """Lists a quiz's questions below `overview`, and charts the answers to the selected one."""

    def __init__(self, page: Page, scorer: QuizScorer, overview: QWidget) -> None:
        super().__init__()
        self._page = page
        self._scorer = scorer
        self._results: QuizResults
        self._shown: AnalysedQuestion | None = None
        self.table: Table[AnalysedQuestion] = Table(
            "analysis.questions",
            _("Questions"),
            [
                Column(_("Question"), lambda row: row.title, strong=True, tip=lambda row: row.title),
                Column(
                    _("Students"),
                    lambda row: str(len(row.statistics.responses)),
                    85,
                    right=True,
                    key=lambda row: len(row.statistics.responses),
                ),
                Column(
                    _("Average"),
                    lambda row: row.average,
                    85,
                    right=True,
                    key=lambda row: row.statistics.difficulty or 0,
                ),
                Column(
                    _("Discrimination"),
                    lambda row: row.discrimination,
                    125,
                    right=True,
                    key=lambda row: row.statistics.discrimination or 0,
                ),
            ],
            identity=lambda row: row.index,
        )
        self.table.row_selected.connect(self._show_question)
        self._correct = button(
            _("Correct &key ..."),
            "analysis.correct",
            on_click=lambda: page.tasks.start(self._edit_key(), busy=self._correct),
        )
        self._withdraw = button(_("&Withdraw ..."), "analysis.withdraw", on_click=self._ask_withdraw)
        self._details = vbox(gap=12)
        details = vbox(
            hbox(self._correct, self._withdraw, None),
            ScrollPage(Card(self._details), None, padding=0),
            stretch=1,
        )
        splitter = make_splitter(
            "analysis.split",
            _("Questions and answers"),
            wrap_layout(vbox(overview, self.table, stretch=1)),
            wrap_layout(details),
            sizes=[600, 440],
            gap=12,
        )
        self._hint = label("", "small", wrap=True)
        self.setLayout(vbox(splitter, self._hint, margins=(0, 12, 0, 0), stretch=0))

    def show_results(self, results: QuizResults, statistics: Mapping[int, ItemStatistics]) -> None:
        """List the questions in the author's order, with those that nobody has drawn last."""
        self._results = results
        hint = _(
            "A low average means a difficult question. Discrimination, from -1 to 1, shows whether stronger "
            "students did better on it; it needs at least five students."
        )
        basis = _("Based on first attempts.") if results.quiz.kind.has_attempts else ""
        if results.quiz.settings.practice:
            basis = _("Based on first tries, as they were marked at the time.")
        self._hint.setText(f"{basis} {hint}".strip())
        key = results.key
        rows = [
            AnalysedQuestion(
                index,
                key.items[index],
                statistics.get(index, ItemStatistics()),
                index in results.quiz.withdrawn,
            )
            for index in key.question_order()
        ]
        rows.sort(key=lambda row: not row.statistics.responses)
        self.table.set_rows(rows)
        self._correct.setVisible(results.grading_list.course.is_staff)
        self._withdraw.setVisible(results.grading_list.course.is_staff)
        if rows and self.table.selected_row() is None:
            self.table.select(rows[0].index)
        self._show_question(self.table.selected_row())

    def _show_question(self, row: AnalysedQuestion | None) -> None:
        if row is None or row == self._shown:
            return
        self._shown = row
        relabel(self._withdraw, _("Reinstate ...") if row.is_withdrawn else _("&Withdraw ..."))
        clear_layout(self._details)
        self._details.addWidget(
            ItemText("analysis.text", BLANK_MARKER.sub("…", row.item.text), row.item.images)
        )
        if row.statistics.suggests_wrong_key:
            self._details.addWidget(
                Banner(_("Stronger students did worse on this question. Check its key."), "warning")
            )
        if self._results.quiz.settings.practice:
            title = _("First tries")
            self._details.addWidget(label(title, "strong"))
            self._details.addWidget(BarChart("analysis.chart.0", title, _first_try_bars(row.statistics)))
            return
        if not row.statistics.responses:
            self._details.addWidget(label(_("No answers have been submitted yet."), "muted"))
            return
        for position, (title, bars) in enumerate(_charts(row)):
            self._details.addWidget(label(title, "strong", wrap=True))
            self._details.addWidget(BarChart(f"analysis.chart.{position}", title, bars))
            field = row.item.body.fields()[position]
            if legend := "".join(
                captioned(option_letter(option), option_text(field, option))
                for option in range(len(field.options))
            ):
                self._details.addWidget(ItemText(f"analysis.options.{position}", legend, row.item.images))

    def _ask_withdraw(self) -> None:
        page = self._page
        quiz = self._results.quiz
        row = self._shown
        if row is None:
            return
        title = _("Withdraw question")
        text = _("Everyone who was given it gets its full points. Their answers are kept.")
        if quiz.settings.practice:
            text = _("It is no longer asked, and its first tries no longer count.")
        if row.is_withdrawn:
            title = _("Reinstate question")
            text = _("It is scored again. Students who skipped it get no points for it.")
        dialog = Dialog(page, "withdraw_question", title, title, page.messages, risk="visible")
        dialog.add(label(row.item.title, "strong", wrap=True), label(text, wrap=True))

        async def save() -> None:
            results = await self._scorer.load()
            withdrawn = not row.is_withdrawn
            await confirm_rescoring(dialog, page, results, results.with_withdrawn(row.index, withdrawn))
            async with offering_corrections(page.context, quiz.course, quiz.assignment, [ItemPart.QUESTIONS]):
                await send(page, withdraw_question(page.session, quiz, row.index, withdrawn=withdrawn))

        dialog.on_submit = save
        dialog.open()

    async def _edit_key(self) -> None:
        page = self._page
        row = self._shown
        if row is None:
            return
        bank = ItemBank(page.session, self._results.quiz.course)
        try:
            await bank.load()
        except ClientError as error:  # The quiz can still be corrected.
            page.messages.error(error)
        question = dict(enumerate(self._results.key.sources)).get(row.index, -1)
        source = bank.items.get(question)
        is_same = source is not None and as_bank_item(row.item, source) == source
        also_bank = FlagInput(
            "item_dialog.bank",
            _("Also correct the question bank")
            if is_same
            else _("Also replace the question in the bank, which differs from this one"),
        )
        also_bank.setChecked(is_same)

        async def save(item: QuizItem) -> None:
            results = await self._scorer.load()
            corrected = results.with_key(results.key.corrected(row.index, item))
            await confirm_rescoring(editor, page, results, corrected)
            quiz = results.quiz
            async with offering_corrections(page.context, quiz.course, quiz.assignment, [ItemPart.QUESTIONS]):
                await send(page, replace_answer_key(page.session, quiz, results.question_set, corrected.key))
                await self._scorer.accept_new_scores(results)
                page.refresh()
                if source is not None and also_bank.isChecked():
                    await bank.change({question: as_bank_item(item, source)})
                    offer_quiz_updates(page.context, bank, question, source)

        editor = ItemDialog(
            page,
            page.context,
            page.course_id or 0,
            row.item,
            f"quiz-key/{page.assignment_id}/{row.index}",
            save,
            locale=self._results.quiz.locale,
        )
        editor.add_pinned(also_bank)
        also_bank.setVisible(source is not None)
        if not self._results.quiz.settings.practice:
            relabel(editor.submit_button, pgettext("verb", "Regrade"))
        editor.open()


def _first_try_bars(statistics: ItemStatistics) -> list[Bar]:
    shares = [scored.result.review.credit for scored in statistics.responses]
    bars = [Bar(_("Correct"), shares.count(FULL_CREDIT), "success"), Bar(_("Incorrect"), shares.count(0))]
    if None in shares:
        bars.append(Bar(_("Not marked"), shares.count(None), "field"))
    return bars


def _is_written(scored: ScoredResponse) -> bool:
    """Return whether an answer is an essay, an upload or handwriting, so that only points can be charted."""
    if scored.origin is not None:
        return AnswerState.HANDWRITTEN in scored.origin.states
    return scored.is_manual and not scored.review_reason


def _is_blank(scored: ScoredResponse, position: int) -> bool:
    is_known = scored.origin is None or scored.origin.states[position].is_known
    return is_known and not scored.response.value(position).strip()


def _charts(row: AnalysedQuestion) -> list[tuple[str, list[Bar]]]:
    """Return a title and bars for each field. Correct answers have a tick as well as a colour."""
    statistics = row.statistics
    fields = row.item.body.fields()
    charts = []
    if any(map(_is_written, statistics.responses)):
        shares = (scored.result.review.credit for scored in statistics.responses)
        return [
            (
                _("Scores (%)"),
                percent_histogram(100 * share / FULL_CREDIT for share in shares if share is not None),
            )
        ]
    for position, field in enumerate(fields):
        if field.options:
            counts = statistics.option_counts(field, position)
            correct = row.item.body.correct_options(position)
            answers = [
                ((option_letter(option), option in correct), counts[option])
                for option in range(len(field.options))
            ]
        else:
            answers = statistics.answer_counts(position).most_common()
        shown = answers if field.options else answers[:MAX_TYPED_ANSWERS]
        bars = [
            Bar(f"✓ {text}", count, "success") if is_correct else Bar(text, count)
            for (text, is_correct), count in shown
        ]
        if others := sum(count for _answer, count in answers[len(shown) :]):
            bars.append(Bar(_("Other"), others, "field"))
        skipped = sum(_is_blank(scored, position) for scored in statistics.responses)
        title = item_plain_text(field.label) or _("Blank {number}").format(number=position + 1)
        charts.append(
            (title if len(fields) > 1 else _("Answers"), [*bars, Bar(_("No answer"), skipped, "field")])
        )
    return charts
