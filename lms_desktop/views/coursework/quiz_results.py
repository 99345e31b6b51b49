"""The tabs on which staff run a quiz and see its results."""

import asyncio
from collections.abc import Mapping
from statistics import fmean, median

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QPushButton

from lms_desktop.client.errors import ClientError
from lms_desktop.client.gradebook.quiz_changes import preview_rescoring
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults
from lms_desktop.client.grading.quizzes.script_questions import count_progress
from lms_desktop.client.grading.release.automatic_release import set_automatic_release
from lms_desktop.client.grading.release.grade_release import find_withheld, preview_release
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.client.tutor.first_tries import FirstTries
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school.courses.work_kinds import WorkKind
from lms_desktop.school.quizzes.quiz_records import QuizReleaseState
from lms_desktop.views.coursework.quiz_monitor import StudentMonitor
from lms_desktop.views.grade_changes.preview import GradeChangesDialog
from lms_desktop.views.grade_changes.release_dialogs import ReleaseDialog
from lms_desktop.views.quizzes.monitor.dialogs import report_waiting
from lms_desktop.views.quizzes.monitor.live_quiz import POLL_MS, LiveQuiz
from lms_desktop.views.quizzes.monitor.paper_progress import (
    ScriptQueueButtons,
    describe_unclear,
    describe_ungraded,
    describe_unscored,
)
from lms_desktop.views.quizzes.monitor.published_questions import PublishedQuestionsTab
from lms_desktop.views.quizzes.monitor.questions import ItemAnalysisTab
from lms_desktop.views.quizzes.monitor.quiz_answers import BackgroundScoring
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.bar_chart import BarChart, percent_histogram
from lms_desktop.views.widgets.common import Banner, Card, button, hbox, label, wrap_layout
from lms_desktop.views.widgets.dialogs import check_box

CHART_HEIGHT = 110  # pixels, which leaves most of the tab to the questions


class QuizResultTabs:
    """Builds and updates the staff's monitor and result tabs for a published quiz.

    While the tabs are open, overdue attempts are submitted for their students, and attempts are scored. A
    quiz on paper has no `students` monitor, and shows what is left to check and grade instead.
    """

    def __init__(self, page: Page, assignment: int, kind: WorkKind, students: StudentMonitor | None) -> None:
        self._page = page
        self._assignment = assignment
        self.session = page.session
        self.tasks = page.tasks
        self._scoring = BackgroundScoring(page, assignment)
        self.counts = label("", "muted", wrap=True)
        self._automatic = check_box("monitor.automatic", _("Release scores as they arrive"))
        self._automatic.setToolTip(
            _("While you are signed in, each student gets their score unless you mark it by hand.")
        )
        self._automatic.clicked.connect(
            lambda is_on: self.tasks.start(self._set_automatic(is_on), key="automatic")
        )
        self._waiting_choice: bool | None = None
        self._end = button(_("End quiz and show answers ..."), "monitor.end_quiz", kind="link")
        if students is not None:
            self._end.clicked.connect(students.ask_end_quiz)
        self.status = wrap_layout(
            hbox(self.counts, self._scoring.progress, self._end, self._automatic, gap=12, stretch=0)
        )
        self._end.hide()
        self._automatic.hide()
        self._queues = ScriptQueueButtons(page, "monitor", assignment) if kind.has_scripts else None
        if self._queues is not None:
            self.status.layout().addWidget(self._queues)
        self.release = button(
            _("&Release ..."),
            "monitor.release",
            icon_name="send",
            on_click=lambda: self.tasks.start(self._prepare_release(), busy=self.release),
        )
        self._regrade = button(
            _("Preview new scores ..."),
            "monitor.regrade",
            on_click=lambda: self.tasks.start(self._offer_new_scores(), busy=self._regrade),
        )
        self.kept_scores = Banner(action=self._regrade)
        self.unscored = Banner()
        self._summary = label("", "muted", wrap=True)
        self._scores = BarChart("monitor.scores", _("Scores (%)"))
        self._scores.setFixedHeight(CHART_HEIGHT)
        self._scores_title = label(_("Scores (%)"), "strong")
        heading = hbox(self._scores_title, self._summary, gap=12, stretch=1)
        scores = Card(heading, self._scores, gap=4, padding=12)
        self.students = students
        self.published = PublishedQuestionsTab()
        self.questions = ItemAnalysisTab(page, self._scoring.scorer, scores)
        self._polling: asyncio.Task[None] | None = None
        self._timer = QTimer(page, interval=POLL_MS)
        self._timer.timeout.connect(self._poll)

    @property
    def next_step(self) -> QPushButton | None:
        """The button for what is left to do with the scripts of a quiz on paper, if anything."""
        if self._queues is None:
            return None
        if self._queues.unfinished:
            return self._queues.unfinished[0]
        return self.release if self.release.isEnabled() else None

    async def load(self) -> None:
        live = await LiveQuiz.load(self._page, self._scoring.scorer)
        results = live.results
        tries = live.tries
        if tries is not None:
            self._show_first_tries(results, tries)
        else:
            await self._show_counts(results, live.totals)
            self._show_summary(results, live.totals)
            self._show_release_state(results)
            self._show_kept(await asyncio.to_thread(results.count_outdated))
        self.questions.show_results(results, await asyncio.to_thread((tries or results).analyse))
        self.published.show_results(results)
        self.unscored.set_message(describe_unscored(results), "warning")
        if self.students is not None:
            await self.students.show_quiz(live)
            if not self._timer.isActive():
                self._timer.start()
        self._scoring.request()

    def _show_release_state(self, results: QuizResults) -> None:
        course = results.grading_list.course
        is_active = not (course.archived or results.grading_list.row.archived)
        can_choose = self.students is not None and course.is_staff and is_active
        self._automatic.setVisible(can_choose and self.session.supports(QuizReleaseState))
        if self._waiting_choice == results.release.is_automatic:
            self._waiting_choice = None
        if self._waiting_choice is None:
            self._automatic.setChecked(results.release.is_automatic)
        hides_answers = results.release.holds_answers and results.quiz.settings.show_answers
        self._end.setVisible(can_choose and hides_answers)

    async def _set_automatic(self, is_on: bool) -> None:
        self._waiting_choice = is_on  # Until it has committed, a reload must not untick the box.
        try:
            quiz = await load_quiz(self.session, self._assignment)
            sent = await set_automatic_release(self.session, quiz, is_on=is_on)
        except ClientError:
            self._waiting_choice = None
            self._automatic.setChecked(not is_on)
            raise
        if sent.is_pending:
            report_waiting(self._page)

    def _show_first_tries(self, results: QuizResults, tries: FirstTries) -> None:
        count = sum(row.is_listed for row in results.grading_list.rows)
        text = _("{practised} of {count} have practised")
        self.counts.setText(text.format(practised=len(tries.by_student), count=count))
        percents = tries.percents()
        self._scores_title.setText(_("Right the first time (%)"))
        self._scores.set_bars(percent_histogram(percents))
        self._scores.setVisible(bool(percents))
        summary = _("No first try has been marked yet.")
        if percents:
            text = _("Mean {mean}% and median {median}%")
            summary = text.format(mean=round(fmean(percents)), median=round(median(percents)))
        self._summary.setText(summary)

    async def _show_counts(self, results: QuizResults, totals: Mapping[int, int | None]) -> None:
        rows = results.grading_list.rows
        changed = {
            row.student
            for row in rows
            if row.has_unreleased_changes and not (row.saved_grade and row.saved_grade.is_blank)
            if totals.get(row.student, 0) is not None
        }
        self.release.setEnabled(bool(changed))
        drafts = len(changed - find_withheld(results.grading_list))
        count = sum(row.is_listed for row in rows)
        if self._queues is None:
            text = _("{submitted} of {count} submitted  ·  {waiting} to grade  ·  {drafts} to release")
            waiting = sum(total is None for total in totals.values())
            self.counts.setText(
                text.format(submitted=len(results.histories), count=count, waiting=waiting, drafts=drafts)
            )
            return
        progress = await asyncio.to_thread(count_progress, results)
        self._queues.show_progress(progress)
        parts = (
            ngettext("{scripts} of {count} script", "{scripts} of {count} scripts", count).format(
                scripts=len(results.students), count=count
            ),
            describe_unclear(progress.unclear),
            describe_ungraded(progress.ungraded) if progress.written else "",
            _("{drafts} to release").format(drafts=drafts),
        )
        self.counts.setText("  ·  ".join(filter(None, parts)))

    def _show_summary(self, results: QuizResults, totals: Mapping[int, int | None]) -> None:
        points = [total for total in totals.values() if total is not None]
        possible = results.grading_list.row.content.points or results.key.points
        self._scores.set_bars(percent_histogram(100 * total / max(possible, 1) for total in points))
        self._scores.setVisible(bool(points))
        nothing_graded = N_("No attempt is fully graded yet.")
        if results.quiz.kind.has_scripts:
            nothing_graded = N_("No script is fully graded yet.")
        self._summary.setText(
            _("Mean {mean} and median {median}, out of {possible} points").format(
                mean=format_points(round(fmean(points))),
                median=format_points(round(median(points))),
                possible=format_points(possible),
            )
            if points
            else _(nothing_graded)
        )

    def _show_kept(self, count: int) -> None:
        text = ngettext(
            "{n} attempt would score differently now. Its saved score stays until you accept the change.",
            "{n} attempts would score differently now. Their saved scores stay until you accept the change.",
            count,
        )
        self.kept_scores.set_message(text.format(n=count) if count else "", "warning")

    async def _offer_new_scores(self) -> None:
        results = await self._scoring.scorer.load()
        note = _(
            "These attempts were scored by an earlier version of the app, or before a later change, "
            "such as answers that arrived from another computer. "
            "If an answer now needs review, the released grade stays until you have graded it. "
            "Points that you entered by hand are kept. Students see the new grades when you release them."
        )
        regraded = await asyncio.to_thread(results.regraded().with_locale, results.quiz.locale)
        changes = await preview_rescoring(self.session, results, regraded)
        dialog = GradeChangesDialog(self._page, self._page.context, note)
        dialog.show_changes(changes)
        await dialog.ask()
        await self._scoring.scorer.accept_rereading(results, regraded)
        await self._scoring.scorer.accept_new_scores(results)
        self._page.refresh()

    def _poll(self) -> None:
        if self.students is not None and not self.tasks.is_running("poll"):
            self._polling = self.tasks.start(self._poll_students(self.students), key="poll")

    async def _poll_students(self, students: StudentMonitor) -> None:
        await students.poll()
        self._timer.start(students.live.poll_ms)

    async def _prepare_release(self) -> None:
        await self._scoring.finish()
        preview = await preview_release(self.session, assignment=self._assignment)
        rows = [line.row for line in preview.lines]
        released = {row.student for row in rows if row.released and not row.has_unreleased_changes}
        dialog = ReleaseDialog(self._page, self._page.context, preview, released, self._page.refresh)
        dialog.deselect(await self._scoring.add_warnings(dialog))
        dialog.open()

    def stop(self) -> None:
        """Stop polling."""
        self._timer.stop()
        if self._polling is not None:
            self._polling.cancel()
