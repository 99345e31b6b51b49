"""The labels of a bar chart."""

from PySide6.QtGui import QFont, QFontMetrics

from lms_desktop.views.widgets import bar_chart


def test_a_long_label_wraps_before_it_is_elided(qapp) -> None:
    metrics = QFontMetrics(QFont())
    width = metrics.horizontalAdvance("Searching and") + 2
    assert bar_chart.wrap_label("Searching and sorting", metrics, width) == ["Searching and", "sorting"]
    lines = bar_chart.wrap_label(10 * "Searching and ", metrics, width)
    assert len(lines) == bar_chart.MAX_LABEL_LINES
    assert lines[-1].endswith("…")
