"""The charts above a quiz's attempts: how far the class has come, and how it has scored."""

from collections import Counter
from collections.abc import Mapping, Sequence

from PySide6.QtWidgets import QWidget

from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults
from lms_desktop.i18n import _
from lms_desktop.views.quizzes.monitor.students import MonitorRow
from lms_desktop.views.widgets.bar_chart import Bar, BarChart, percent_histogram
from lms_desktop.views.widgets.common import Card, hbox, label

CHART_HEIGHT = 76  # pixels


def score_histogram(results: QuizResults, totals: Mapping[int, int | None]) -> list[Bar]:
    """Count students by their percentage. `totals` has their points, or None if answers await grading."""
    possible = max(results.grading_list.row.content.points or results.key.points, 1)
    return percent_histogram(100 * total / possible for total in totals.values() if total is not None)


class ClassProgress(QWidget):
    """Its height never changes, so that the list below stays in place during an exam."""

    def __init__(self) -> None:
        super().__init__()
        self._statuses = BarChart("monitor.statuses", _("Students"))
        self._scores = BarChart("monitor.distribution", _("Scores (%)"))
        row = hbox(gap=12)
        for title, chart in ((_("Students"), self._statuses), (_("Scores (%)"), self._scores)):
            chart.setFixedHeight(CHART_HEIGHT)
            row.addWidget(Card(label(title, "strong"), chart, gap=0, padding=10), 1)
        self.setLayout(row)

    def show_students(self, rows: Sequence[MonitorRow]) -> None:
        """Count the students by the status that the list shows. The usual three come first, even if empty."""
        usual = (_("Not started"), ""), (_("Working"), "accent"), (_("Submitted"), "success")
        counts = Counter(dict.fromkeys(usual, 0))
        counts.update(row.status for row in rows if row.grading.is_listed)
        self._statuses.set_bars([Bar(text, count, tone or "field") for (text, tone), count in counts.items()])

    def show_scores(self, bars: Sequence[Bar]) -> None:
        """Show the result of `score_histogram`."""
        self._scores.set_bars(bars)
