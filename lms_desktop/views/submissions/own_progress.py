"""The top of My work: a student's total and results in one course."""

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QSizePolicy

from lms_desktop.client.gradebook.own_totals import OwnTotal
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.submissions.progress_charts import result_bars, results_chart
from lms_desktop.views.widgets.common import Card, button, hbox, label, vbox, wrap_layout
from lms_desktop.views.widgets.theme import course_role

CHART_HEIGHT = 112  # pixels
TOTAL_WIDTH = 290


class OwnProgress(Card):
    """Shows only the student's own marks. Emits `assignment_chosen` with the ID of a clicked bar's work."""

    assignment_chosen = Signal(object)

    def __init__(self, context: PageContext) -> None:
        super().__init__(padding=12)
        self._context = context
        self._own: OwnTotal | None = None
        self._is_compact = False
        self._heading = label(_("Course total"), "muted")
        self._total = label("", "title", wrap=True)
        self._terms = label("", "small", wrap=True)
        explain = button(_("How it is calculated"), "grades.total", kind="link", on_click=self._explain)
        self._chart = results_chart("grades.results")
        self._chart.clicked.connect(self._choose)
        self._chart.setFixedHeight(CHART_HEIGHT)
        explain.setSizePolicy(QSizePolicy.Policy.Maximum, QSizePolicy.Policy.Fixed)
        self._texts = vbox(self._heading, self._total, self._terms, explain, gap=0, margins=(4, 0, 0, 0))
        totals = wrap_layout(self._texts)
        totals.setMinimumWidth(TOTAL_WIDTH)
        self._row = hbox(totals, gap=16)
        self._row.addWidget(self._chart, 1)
        self.body.addLayout(self._row)
        self.hide()

    def show_total(self, own: OwnTotal | None) -> None:
        """Show a course's total. Without one, the card is hidden."""
        self._own = own
        self.setVisible(own is not None)
        if own is None:
            return
        self._total.setText(own.total)
        self._terms.setText(own.terms)
        self._terms.setVisible(bool(own.terms))
        colour = course_role(own.course.course, own.course.content.colour)
        self._chart.set_bars(result_bars(own.results, colour))
        self._chart.setVisible(bool(own.results) and not self._is_compact)

    def set_compact(self, is_compact: bool) -> None:
        """Leave out the chart, whose figures are also in the list, and put the rest on one row."""
        if is_compact != self._is_compact:
            self._is_compact = is_compact
            directions = self._texts.Direction
            self._texts.setDirection(directions.LeftToRight if is_compact else directions.TopToBottom)
            self._texts.setSpacing(12 if is_compact else 0)
            self.show_total(self._own)

    def _explain(self) -> None:
        if self._own is not None:
            self._context.navigate(Route("course_grades", self._own.course.course, self._own.title))

    def _choose(self, number: int) -> None:
        if self._own is not None and (row := self._own.results[number].item.assignment) is not None:
            self.assignment_chosen.emit(row.assignment)
