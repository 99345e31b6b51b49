"""The page on which staff run a quiz and see its results."""

import asyncio
from collections.abc import Mapping
from statistics import fmean, median

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QTabWidget

from lms_desktop.client.grading.grades import preview_release
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.grading.quiz_scoring import QuizResults
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.i18n import _
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.grade_changes.release_dialogs import ReleaseDialog
from lms_desktop.views.quizzes.monitor.dialogs import QuizSettingsDialog
from lms_desktop.views.quizzes.monitor.questions import ItemAnalysisTab
from lms_desktop.views.quizzes.monitor.quiz_answers import BackgroundScoring
from lms_desktop.views.quizzes.monitor.students import StudentMonitor
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.widgets.bar_chart import BarChart, percent_histogram
from lms_desktop.views.widgets.common import Card, button, hbox, label, named, vbox, wrap_layout

POLL_MS = 3_000


class QuizMonitorPage(Page):
    """While it is open, overdue attempts are collected and submitted ones are scored."""

    reload_on = (
        Changes.QUIZZES
        | Changes.SUBMISSIONS
        | Changes.GRADES
        | Changes.ASSIGNMENTS
        | Changes.PEOPLE
        | Changes.COURSES
    )

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._assignment = self.assignment_id = route.key
        self._scoring = BackgroundScoring(self, route.key)
        self._title, self._subtitle = label("", "title", wrap=True), label("", "muted", wrap=True)
        grade = button(
            _("&Grade answers"),
            "monitor.grade",
            icon_name="grading",
            on_click=lambda: context.navigate(Route("grading", route.key, self._title.text())),
        )
        self._settings = button(
            _("Settings ..."),
            "monitor.settings",
            icon_name="settings",
            on_click=lambda: self.tasks.start(self._edit_settings(), busy=self._settings),
        )
        self._release = button(
            _("&Release ..."),
            "monitor.release",
            icon_name="send",
            on_click=lambda: self.tasks.start(self._prepare_release(), busy=self._release),
        )
        self.students, self.questions = StudentMonitor(self), ItemAnalysisTab(self, self._scoring.scorer)
        self._summary, self._scores = (
            label("", "muted", wrap=True),
            BarChart("monitor.scores", _("Scores (%)")),
        )
        self._scores.setMinimumHeight(260)
        scores = Card(label(_("Scores (%)"), "section"), self._summary, self._scores)
        self.tabs = named(QTabWidget(), "monitor.tabs", _("Quiz"))
        named(self.tabs.tabBar(), "monitor.tab_bar", _("Quiz"))
        self.tabs.addTab(self.students, _("Students"))
        self.tabs.addTab(self.questions, _("Questions"))
        self.tabs.addTab(wrap_layout(vbox(scores, None, margins=(0, 12, 0, 0))), _("Scores"))
        header = hbox(
            vbox(self._title, self._subtitle, gap=2),
            self._scoring.progress,
            self._settings,
            grade,
            self._release,
            stretch=0,
        )
        self.set_content(wrap_layout(vbox(header, self.tabs, gap=12, margins=(24, 16, 24, 16), stretch=1)))
        self._timer = QTimer(self, interval=POLL_MS)
        self._timer.timeout.connect(self._poll)
        self._timer.start()

    async def load(self) -> None:
        results = await self._scoring.scorer.load()
        self.course_id = results.quiz.course
        self._settings.setVisible(results.roster.course.is_staff)
        totals = await asyncio.to_thread(_totals, results)
        self._show_summary(results, totals)
        self.questions.show_results(results, await asyncio.to_thread(results.analyse))
        await self.students.show_results(results, totals)
        self._scoring.request()

    def _show_summary(self, results: QuizResults, totals: Mapping[int, int | None]) -> None:
        rows, points = results.roster.rows, [total for total in totals.values() if total is not None]
        drafts = sum(row.has_unreleased_changes and totals.get(row.student, 0) is not None for row in rows)
        text = _(
            "{course_title}  ·  {submitted} of {count} submitted  ·  {waiting} to grade  ·  {drafts} "
            "to release"
        )
        self._title.setText(results.quiz.title)
        self._subtitle.setText(
            text.format(
                course_title=results.roster.course.content.title,
                submitted=len(results.histories),
                count=len(rows),
                waiting=len(totals) - len(points),
                drafts=drafts,
            )
        )
        self._release.setEnabled(drafts > 0)
        self._scores.set_bars(percent_histogram(100 * total / max(results.key.points, 1) for total in points))
        self._summary.setText(
            _("Mean {mean} and median {median}, out of {possible} points").format(
                mean=format_points(round(fmean(points))),
                median=format_points(round(median(points))),
                possible=format_points(results.key.points),
            )
            if points
            else _("No attempt is fully graded yet.")
        )

    def _poll(self) -> None:
        if self.is_loaded and not self.tasks.is_running("poll"):
            self.tasks.start(self.students.poll(), key="poll")

    async def _edit_settings(self) -> None:
        QuizSettingsDialog(self, self._scoring.scorer, await load_quiz(self.session, self._assignment)).open()

    async def _prepare_release(self) -> None:
        await self._scoring.finish()
        preview = await preview_release(self.session, assignment=self._assignment)
        rows = [line.row for line in preview.lines]
        released = {row.student for row in rows if row.released and not row.has_unreleased_changes}
        dialog = ReleaseDialog(self, self.context, preview, released, self.refresh)
        await self._scoring.add_warnings(dialog)
        dialog.open()

    def close_page(self) -> None:
        self._timer.stop()
        super().close_page()


def _totals(results: QuizResults) -> dict[int, int | None]:
    """Return each student's points, with any adjustment. Nobody grades the essays of a practice quiz."""
    counted = results.all_counted()
    if results.quiz.settings.practice:
        return {student: attempt.graded_total for student, attempt in counted.items()}
    grades = {
        row.student: row.saved_grade.points
        for row in results.roster.rows
        if row.saved_grade and not row.is_outdated
    }
    return {student: grades.get(student, attempt.total) for student, attempt in counted.items()}
