"""Autogrades a class, and shows each student's results."""

from PySide6.QtWidgets import QProgressBar, QSizePolicy

from lms_desktop.assessment.code_tests import CodeTestSuite
from lms_desktop.assessment.rubrics import Rubric
from lms_desktop.client.grading.grading_list import GradingList
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.programming import autograding
from lms_desktop.client.programming.autograding import AutogradeLine, AutogradeState
from lms_desktop.client.programming.running import ProgramRunner
from lms_desktop.client.programming.suites import prepare_rubric
from lms_desktop.i18n import N_, _
from lms_desktop.views.programming.results import CaseResultsView
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import Banner, button, named, relabel, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.tables import Column, Table

_STATES = {
    AutogradeState.SAVED: (N_("Scored"), "success"),
    AutogradeState.MANUAL: (N_("Grade manually"), "warning"),
    AutogradeState.KEPT: (N_("Earlier score kept"), "accent"),
    AutogradeState.EDITED: (N_("Manual score kept"), "accent"),
    AutogradeState.NOT_SAVED: (N_("Not saved"), "danger"),
}


class AutogradeDialog(Dialog):
    """Runs the tests on every student's submission as soon as it opens, and saves draft grades.

    Closing the dialog stops the run and keeps the drafts saved so far.
    """

    def __init__(self, page: Page, grading_list: GradingList, suite: CodeTestSuite) -> None:
        super().__init__(page, "autograde", _("Autograde"), _("Done"), page.messages, width=1100)
        self._session = page.session
        self._rubric = Rubric()
        self._lines: list[AutogradeLine] = []
        self._status = Banner(_("Running ..."))
        self._mismatch = Banner()
        self._progress = named(QProgressBar(textVisible=False), "autograde.progress", _("Progress"))
        columns: list[Column[AutogradeLine]] = [
            Column(_("Student"), lambda line: line.row.name, width=240, strong=True),
            Column(_("Result"), lambda line: line.problem or autograding.format_pass_count(line.results)),
            Column(
                _("Points"),
                lambda line: "\N{EN DASH}".join(
                    map(format_points, autograding.points_range(line.results, self._rubric))
                ),
                width=110,
            ),
            Column(
                _("Status"),
                lambda line: _(_STATES[line.state][0]),
                width=180,
                tone=lambda line: _STATES[line.state][1],
            ),
        ]
        self._table = Table(
            "autograde.students",
            _("Students"),
            columns,
            identity=lambda line: line.row.student,
            sortable=False,
        )
        self._table.setMinimumHeight(100)
        self._table.setSizePolicy(QSizePolicy.Policy.Expanding, QSizePolicy.Policy.Ignored)
        results = CaseResultsView("autograde")
        results.setMinimumHeight(150)  # leaves room for the students in a short window
        self._table.row_selected.connect(lambda line: results.set_results(line.results if line else ()))
        panes = vbox(self._table, results, gap=12)
        self.add(self._status)
        self.body.addWidget(
            wrap_layout(panes), 1
        )  # Unlike its panes, it has a height for the body to scroll.
        self.add_status(self._mismatch, self._progress)
        panes.setStretchFactor(self._table, 2)
        panes.setStretchFactor(results, 3)
        self.setMinimumHeight(min(680, self._available_size().height()))
        self._replace = button(_("Re&place earlier scores"), "autograde.replace")
        self._replace.clicked.connect(lambda: self.tasks.start(self._overwrite(), busy=self._replace))
        self.footer.insertWidget(0, self._replace)
        self._replace.hide()
        relabel(self.cancel_button, _("Stop"))
        self.tasks.start(self._grade(grading_list, suite), busy=self.submit_button, on_error=self._on_error)

    async def _grade(self, grading_list: GradingList, suite: CodeTestSuite) -> None:
        self._rubric = await prepare_rubric(self._session, suite, grading_list)
        total = self._rubric.points
        maximum = grading_list.row.content.points
        if total and total != maximum:
            text = _("The rubric adds up to {total} points, but the assignment is worth {maximum}.")
            text = text.format(total=format_points(total), maximum=format_points(maximum))
            advice = _("Correct the rubric, then autograde again.")
            self._mismatch.set_message(f"{text} {advice}", "warning")
        rows = [row for row in grading_list.rows if row.current_version is not None and not row.exempt]
        self._progress.setMaximum(len(rows))
        with ProgramRunner(suite, self._status.set_message) as runner:
            for row in rows:
                self._status.set_message(_("Testing the submission of {name} ...").format(name=row.name))
                self._lines.append(
                    await autograding.autograde_student(self._session, runner, row, self._rubric)
                )
                self._progress.setValue(len(self._lines))
                self._table.set_rows(self._lines)
                if len(self._lines) == 1:
                    self._table.select(row.student)
        self._finish()

    async def _overwrite(self) -> None:
        for index, line in enumerate(self._lines):
            if line.state is AutogradeState.KEPT:
                self._lines[index] = await autograding.save_results(
                    self._session, line, self._rubric, overwrite=True
                )
                self._table.set_rows(self._lines)
        self._finish()

    def _finish(self) -> None:
        states = [line.state for line in self._lines]
        saved = states.count(AutogradeState.SAVED)
        text = _("Submissions scored: {saved} of {total}. New scores are drafts until you release them.")
        if AutogradeState.MANUAL in states:
            text += " " + _("“Grade manually” has no grade yet: check the work and fill in its rubric.")
        tone = "success" if states and saved == len(states) else "warning"
        self._status.set_message(text.format(saved=saved, total=len(states)), tone)
        self._replace.setVisible(AutogradeState.KEPT in states)
        self._progress.hide()
        self.cancel_button.hide()

    def _on_error(self, error: Exception) -> bool:
        self._finish()
        self._status.set_message("")
        return self.show_error(error)
