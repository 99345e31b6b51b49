"""A quiz in the grading page: the student's answers, with points and a comment for each."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QCheckBox, QWidget
from shiboken6 import isValid

from lms_desktop.assessment.attempt_scores import MAX_COMMENT_LENGTH, ResponseMark, ScoredResponse
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.text import literal_text
from lms_desktop.assessment.types.base import ItemBody
from lms_desktop.client.audit.rejections import describe_key_warning, describe_reason
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.formatting import format_exact_time
from lms_desktop.client.grading.points import format_points, parse_points
from lms_desktop.client.grading.quiz_scoring import QuizResults, QuizScorer, ScoredAttempt
from lms_desktop.client.grading.response_sources import AttemptSource
from lms_desktop.client.quizzes.collecting import (
    AttemptHistory,
    AttemptVersion,
    choose_version,
    load_attempt_histories,
)
from lms_desktop.i18n import _
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.views.quizzes.attempts.review import ResponseCard, numbered
from lms_desktop.views.quizzes.items.answer_widget import captioned
from lms_desktop.views.quizzes.items.item_text import ItemText
from lms_desktop.views.quizzes.items.item_view import Verdict
from lms_desktop.views.screen.page import Page, Route
from lms_desktop.views.widgets.common import (
    Banner,
    ScrollPage,
    button,
    clear_layout,
    hbox,
    label,
    named,
    vbox,
)
from lms_desktop.views.widgets.dialogs import Dialog, line_edit
from lms_desktop.views.widgets.fields import DropDown

MARK_AUTOSAVE_MS = 1_500
RETRY_MS = 5_000


class BackgroundScoring:
    """Keeps a quiz's draft grades up to date while a page is open. Leaving the page cancels it."""

    def __init__(self, page: Page, assignment: int, former: tuple[int, ...] = ()) -> None:
        self.scorer = QuizScorer(page.session, assignment, former)
        self.progress = label("", "muted")
        self._page = page
        self._is_due = False
        self._retry = QTimer(page, singleShot=True, interval=RETRY_MS)
        self._retry.timeout.connect(self.request)

    def request(self) -> None:
        """Score now, or after the pass that is running."""
        self._is_due = True
        if not self._page.tasks.is_running("score"):
            self._page.tasks.start(self._run(), key="score")

    async def finish(self) -> None:
        """See `QuizScorer.finish`."""
        with self._showing_progress() as on_progress:
            await self.scorer.finish(on_progress)

    async def add_warnings(self, release: Dialog) -> None:
        """Add what is easily overlooked in a quiz to the release dialog."""
        results = await self.scorer.load()
        histories = results.histories
        attempts = [history for submitted in histories.values() for history in submitted]
        if any(
            len(history.versions) > 1 or (history.submitted and history.submitted.is_late)
            for history in attempts
        ):
            text = _("Some attempts are late or have several versions. The quiz's Attempts tab shows which.")
            release.add(Banner(text, "warning"))
        if any(history.error for history in attempts):
            text = _(
                "Some answers cannot be opened, so their grades may be out of date. "
                "The quiz's Attempts tab shows which."
            )
            release.add(Banner(text, "warning"))
        if any(history.is_start_missing for history in attempts):
            text = _("Some attempts have no recorded start. The quiz's Attempts tab shows which.")
            release.add(Banner(text, "warning"))

    async def _run(self) -> None:
        while self._is_due:
            self._is_due = False
            with self._showing_progress() as on_progress:
                is_done = await self.scorer.score(on_progress)
            if not is_done:
                self.progress.setText(_("Scoring is waiting for more computers"))
                self._retry.start()

    @contextmanager
    def _showing_progress(self) -> Iterator[Callable[[int, int], None]]:
        text = _("Scoring {done} of {total} ...")
        try:
            yield lambda done, total: self.progress.setText(text.format(done=done + 1, total=total))
        finally:
            if isValid(self.progress):  # leaving the page cancels the pass
                self.progress.clear()


class _MarkEditor(QWidget):
    """Points and a comment for one response. Calls `save` when the grader pauses or leaves a field."""

    def __init__(
        self, number: int, scored: ScoredResponse, mark: ResponseMark, save: Callable[[ResponseMark], None]
    ) -> None:
        super().__init__()
        self._maximum = scored.prompt.points
        self._saved = mark
        self._save = save
        name = f"grading.mark.{number}"
        points = "" if mark.points is None else format_points(mark.points)
        self.points = line_edit(
            f"{name}.points", _("Points for question {number}").format(number=number), points, 8
        )
        self.points.setPlaceholderText(_("Points") if scored.is_manual else _("Override"))
        self.points.setFixedWidth(96)
        self._comment = line_edit(
            f"{name}.comment",
            _("Comment on question {number}").format(number=number),
            mark.comment,
            MAX_COMMENT_LENGTH,
        )
        self._comment.setPlaceholderText(_("Comment for the student"))
        self._error = Banner()
        self._timer = QTimer(self, singleShot=True, interval=MARK_AUTOSAVE_MS)
        self._timer.timeout.connect(self.flush)
        for field in (self.points, self._comment):
            field.textEdited.connect(lambda _text: self._timer.start())
            field.editingFinished.connect(self.flush)
        row = hbox(self.points, label(f"/ {format_points(self._maximum)}", "muted"), self._comment, stretch=2)
        self.setLayout(vbox(row, self._error))

    def flush(self) -> None:
        points = self._saved.points
        problem = ""
        try:
            points = parse_points(self.points.text(), maximum=self._maximum)
        except InvalidInputError as error:
            problem = f"{error.message} {error.hint}"
        self._error.set_message(problem, "danger")
        if (mark := ResponseMark(points, self._comment.text())) != self._saved:
            self._saved = mark
            self._save(mark)


class QuizAnswersPane(QWidget):
    """Takes the place of the file viewer when the assignment is a quiz."""

    def __init__(self, page: Page, assignment: int, former: tuple[int, ...] = ()) -> None:
        super().__init__()
        self._page = page
        self.scoring = BackgroundScoring(page, assignment, former)
        self._choices: list[tuple[AttemptHistory, AttemptVersion]] = []
        self._editors: list[_MarkEditor] = []
        self._saving = asyncio.Lock()
        self._wants_focus = False
        self._versions = DropDown("grading.attempt", _("Attempt"))
        self._versions.setSizeAdjustPolicy(DropDown.SizeAdjustPolicy.AdjustToContents)
        text = _("Show all questions")
        self._show_all = named(QCheckBox(text), "grading.all_questions", text)
        for signal in (self._versions.activated, self._show_all.clicked):
            signal.connect(lambda: page.tasks.start(self._reload(), key="open"))
        self._use = button(
            _("Use this version"),
            "grading.use_version",
            on_click=lambda: page.tasks.start(self._use_version(), busy=self._use),
        )
        self._notice = Banner(action=self._use)
        self._cards = vbox(gap=12)
        route = Route("coursework", assignment, _("Quiz"))
        overview = button(
            _("Monitor and results"),
            "grading.quiz",
            kind="link",
            on_click=lambda: page.context.navigate(route),
        )
        tools = hbox(self._versions, self._show_all, None, self.scoring.progress, overview, gap=12)
        self.setLayout(vbox(tools, ScrollPage(self._cards, None, padding=0), self._notice, stretch=1))

    def flush(self) -> None:
        """Save the marks that are being typed."""
        for editor in self._editors:
            editor.flush()

    def focus_score(self) -> None:
        """Move the focus to the first points field, once the answers are shown."""
        self._wants_focus = self._page.tasks.is_running("open")
        if self._editors and not self._wants_focus:
            self._editors[0].points.setFocus()

    async def finish(self) -> None:
        """Save all marks and include them in the draft grades."""
        await self._wait_for_marks()
        await self.scoring.finish()

    async def _wait_for_marks(self) -> None:
        self.flush()
        await asyncio.sleep(0)  # lets the saves queue for the lock first
        async with self._saving:
            pass

    async def show_submission(self, submission: SubmissionRow | None, *, is_current: bool) -> None:
        """Show a submission or, in place of the student's current one, the attempt that counts."""
        self._clear()
        self._choices = []
        self._versions.clear()
        self._versions.setVisible(submission is not None)
        if submission is None:
            self._notice.set_message(_("No submission"))
            return
        await self._wait_for_marks()
        results = await self.scoring.scorer.load()
        counted = results.counted(submission.student) if is_current else None
        wanted = submission
        if counted and isinstance(counted.source, AttemptSource):
            wanted = counted.source.version.submission or submission
        histories = results.histories.get(submission.student, [])
        if submission.is_rejected:  # Its attempt may still be open, and so is not among the results.
            histories = await load_attempt_histories(self._page.session, results.quiz, submission.student)
        for history in (part for last in histories for part in (*last.replaced, last)):
            if history.error is not None:
                self._page.messages.error(history.error)
            for position, version in enumerate(history.versions):
                text = _("Attempt {number}, other version {other}") if position else _("Attempt {number}")
                if history not in histories:
                    text = _("Attempt {number}, before reopening")
                self._choices.append((history, version))
                self._versions.addItem(text.format(number=history.row.number, other=position))
                is_wanted = version.submission and version.submission.submission == wanted.submission
                if is_wanted or (history.row.attempt == wanted.attempt and not position):
                    self._versions.setCurrentIndex(len(self._choices) - 1)
        await self._show_choice(results)

    def _clear(self) -> None:
        self.flush()
        self._editors = []
        self._use.hide()
        self._notice.set_message("")
        clear_layout(self._cards)

    async def _reload(self) -> None:
        self._clear()
        await self._wait_for_marks()
        await self._show_choice(await self.scoring.scorer.load())

    async def _show_choice(self, results: QuizResults) -> None:
        if not self._choices:
            return
        history, version = self._choices[self._versions.currentIndex()]
        attempt = results.score(AttemptSource(history, version))
        notes = [*_describe_arrival(history, version, self._page.context.zone), *_describe_scoring(attempt)]
        self._notice.set_message("\n".join(notes), "warning")
        self._use.setVisible(version is not history.submitted)
        can_filter = len(history.versions) == 1 and any(scored.is_manual for scored in attempt.responses)
        self._show_all.setVisible(can_filter)
        for number, scored in numbered(attempt.responses):
            if scored.is_manual or self._show_all.isChecked() or not can_filter:
                self._cards.addWidget(self._card(results, attempt, number, scored))
                await asyncio.sleep(0)  # a long quiz must not freeze the window
        if self._wants_focus and self._editors:
            self._editors[0].points.setFocus()
        self._wants_focus = False

    def _card(
        self, results: QuizResults, attempt: ScoredAttempt, number: int, scored: ScoredResponse
    ) -> QWidget:
        source = attempt.source
        submission = source.version.submission if isinstance(source, AttemptSource) else None
        card = ResponseCard(self._page, number, scored, submission)
        item = results.key.items[scored.prompt.item]
        if scored.review_reason and not scored.result.is_withdrawn:
            notice = _("Needs review. {reason}").format(reason=scored.review_reason)
            is_unmarked = scored.result.review.credit is None
            card.view.show_review(scored.result.review, verdict=Verdict(notice) if is_unmarked else None)
            if accepted := _describe_key(item.body):
                card.body.addWidget(ItemText(f"grading.key.{number}", accepted, ()))
        if notes := getattr(item.body, "grading_notes", ""):
            card.body.addWidget(
                ItemText(f"grading.notes.{number}", captioned(_("Notes for graders"), notes), item.images)
            )
        if scored.prompt.fields and not scored.result.is_withdrawn and not results.quiz.settings.practice:
            mark = results.mark(source, scored.response)
            self._editors.append(
                _MarkEditor(number, scored, mark, partial(self._save_mark, attempt, scored.response))
            )
            card.body.addWidget(self._editors[-1])
        return card

    def _save_mark(self, attempt: ScoredAttempt, response: Response, mark: ResponseMark) -> None:
        async def save() -> bool:
            async with self._saving:
                await self.scoring.scorer.save_mark(attempt, response, mark)
            return True

        self._page.context.run_save(save())

    async def _use_version(self) -> None:
        choice = self._choices[self._versions.currentIndex()]
        item = await choose_version(self._page.session, (await self.scoring.scorer.load()).quiz, *choice)
        if not item.state.is_settled:
            self._page.messages.info(
                _("Saved on this computer. It will sync when the school network is available.")
            )


def _describe_key(body: ItemBody) -> str:
    """Return Markdown with the tolerances, alternatives and penalties that the correct answer leaves out."""
    solution = body.solution()
    text = ""
    for index, accepted in enumerate(body.accepted_answers()):
        if accepted == solution[index]:
            continue
        caption = _("Accepted") if len(solution) == 1 else _("Accepted (Blank {number})")
        text += captioned(caption.format(number=index + 1), literal_text(accepted))
    return text


def _describe_arrival(history: AttemptHistory, version: AttemptVersion, zone: str) -> list[str]:
    notes = []
    if version is not history.submitted:
        notes.append(_("This version does not count."))
    elif len(history.versions) > 1:
        notes.append(_("This attempt has other versions. Compare them in the list above."))
    if version.submission is not None and version.submission.is_collected:
        notes.append(_("Collected from the student's autosave."))
    if version.save.is_quarantined:
        notes.append(_("Saved with the student's old passphrase, and received after the reset."))
    if version.submission is not None and version.submission.is_rejected:
        notes.append(
            _("It was rejected. {reason}").format(reason=describe_reason(version.submission.rejection))
        )
        notes += filter(None, [describe_key_warning(version.submission)])
    if version.is_displaced:
        notes.append(_("Late: these were not the last answers received before the deadline."))
    elif version.is_late and history.deadline is not None:
        notes.append(
            _("Arrived after the deadline of {time}.").format(time=format_exact_time(history.deadline, zone))
        )
    if notes:
        changed = format_exact_time(version.save.answers.time, zone)
        notes.append(_("Last changed, according to the student's computer: {time}.").format(time=changed))
        notes.append(_("Received: {time}.").format(time=format_exact_time(version.received, zone)))
    if history.is_start_missing:
        notes.append(_("Its start was lost in a system recovery, so the time limit cannot be checked."))
    return notes


def _describe_scoring(attempt: ScoredAttempt) -> list[str]:
    notes = []
    if attempt.kept_total is not None:
        text = _("The points below would give a different total. This attempt keeps its saved total.")
        notes.append(text)
    elif attempt.is_kept:
        notes.append(_("This attempt would score differently now. Its saved points are shown."))
    if attempt.is_kept:
        notes.append(_("To preview and accept the new score, choose Monitor and results."))
    return notes
