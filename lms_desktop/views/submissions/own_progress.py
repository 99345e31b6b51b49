"""The top of My work: a student's course totals, results and attendance."""

from collections.abc import Sequence

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QWidget

from lms_desktop.client.attendance.register import mark_label
from lms_desktop.client.gradebook.own_totals import OwnTotal
from lms_desktop.client.gradebook.results import ItemResult
from lms_desktop.client.report_cards.own_cards import OwnCard
from lms_desktop.i18n import _
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.report_cards.cards import ReportCard
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.submissions.progress_charts import result_bars, results_chart
from lms_desktop.views.widgets.bar_chart import Bar, BarChart
from lms_desktop.views.widgets.common import (
    Card,
    ElidedLabel,
    RowButton,
    ScrollPage,
    clear_layout,
    hbox,
    label,
    vbox,
)
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.theme import course_role

MIN_CHART_HEIGHT = 50  # pixels


class OwnProgress(QWidget):
    """Shows only the student's own marks. Emits `assignment_chosen` with the ID of a clicked bar's work."""

    assignment_chosen = Signal(object)

    def __init__(self, context: PageContext) -> None:
        super().__init__()
        self._context = context
        self._totals: Sequence[OwnTotal] = ()
        self._course_id: int | None = None
        self._results: Sequence[ItemResult] = ()
        self._rows = ScrollPage(padding=0, gap=0)
        heading = hbox(label(_("Course totals"), "section"), margins=(8, 8, 8, 0))
        self._course_title = ElidedLabel("", "muted")
        self._chart = results_chart("grades.results")
        self._chart.clicked.connect(self._choose)
        self._no_results = label(_("Grades will appear here once released."), "muted", wrap=True)
        self._term = ElidedLabel("", "small")
        self._attendance = BarChart("grades.attendance", _("Attendance"))
        for chart in (self._chart, self._attendance):
            chart.setMinimumHeight(MIN_CHART_HEIGHT)
        results = Card(hbox(label(_("Results"), "section"), self._course_title, stretch=1), gap=2, padding=12)
        results.body.addWidget(self._chart, 1)
        results.body.addWidget(self._no_results, 1)
        self._attendance_card = Card(label(_("Attendance"), "section"), self._term, gap=2, padding=12)
        self._attendance_card.body.addWidget(self._attendance, 1)
        row = hbox(gap=14)
        row.addWidget(Card(heading, self._rows, gap=2, padding=4), 4)
        row.addWidget(results, 5)
        row.addWidget(self._attendance_card, 3)
        self.setLayout(row)
        self._attendance_card.hide()
        self.hide()

    def show_totals(self, totals: Sequence[OwnTotal]) -> None:
        """List the totals. Without any, the whole widget is hidden."""
        if totals == self._totals:
            return
        self._totals = totals
        clear_layout(self._rows.body)
        for number, own in enumerate(totals):
            self._rows.body.addWidget(self._build_row(number, own))
        self._rows.body.addStretch(1)
        self.show_course(self._course_id)
        self.setVisible(bool(totals))

    def _build_row(self, number: int, own: OwnTotal) -> QWidget:
        texts = vbox(ElidedLabel(own.title, "strong"), label(own.total, wrap=True), gap=0)
        if own.terms:
            texts.addWidget(ElidedLabel(own.terms, "small"))
        content = hbox(
            IconLabel("book", _colour(own), 20),
            texts,
            IconLabel("chevron-right", "muted", 16),
            gap=10,
            margins=(8, 4, 8, 4),
            stretch=1,
        )
        name = ", ".join(filter(None, (own.title, own.total, own.terms)))
        row = RowButton(f"grades.total.{number}", name, content)
        route = Route("course_grades", own.course.course, own.title)
        row.clicked.connect(lambda: self._context.navigate(route))
        return row

    def show_course(self, course_id: int | None) -> None:
        """Chart the results in this course, or in the first one if it has no total."""
        self._course_id = course_id
        if not self._totals:
            return
        own = next((own for own in self._totals if own.course.course == course_id), self._totals[0])
        self._results = own.results
        self._course_title.set_full_text(own.title)
        self._chart.set_bars(result_bars(own.results, _colour(own)))
        self._chart.setVisible(bool(own.results))
        self._no_results.setHidden(bool(own.results))

    def _choose(self, number: int) -> None:
        if (row := self._results[number].item.assignment) is not None:
            self.assignment_chosen.emit(row.assignment)

    def show_attendance(self, cards: Sequence[OwnCard]) -> None:
        """Chart the attendance on the first of `cards`. The register itself is encrypted to staff only."""
        card = cards[0].content if cards else None
        bars = []
        if isinstance(card, ReportCard):
            counts = card.text.attendance
            self._term.set_full_text(_("Report card for {term}").format(term=card.text.term))
            bars = [
                Bar(mark_label(Mark.PRESENT), counts.present, "success"),
                Bar(mark_label(Mark.LATE), counts.late, "warning"),
                Bar(mark_label(Mark.ABSENT), counts.absent, "danger"),
                Bar(mark_label(Mark.EXCUSED), counts.excused, "accent"),
            ]
        self._attendance.set_bars(bars)
        self._attendance_card.setVisible(any(bar.value for bar in bars))


def _colour(own: OwnTotal) -> str:
    return course_role(own.course.course, own.course.content.colour)
