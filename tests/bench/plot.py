"""Plot the comparisons in `tests/bench/results/` for the documentation: `python -m tests.bench.plot`."""

import json
from pathlib import Path
from typing import NamedTuple

from reportlab.graphics import renderSVG
from reportlab.graphics.charts.barcharts import HorizontalBarChart
from reportlab.graphics.shapes import Drawing, Group, Rect, String
from reportlab.lib import colors

RESULTS = Path(__file__).with_name("results")
IMAGE = Path(__file__).parents[2] / "docs" / "images" / "comparisons.svg"
WIDTH, HEIGHT = 400, 125
FONT = "Helvetica"


class Panel(NamedTuple):
    """One chart. `bars` maps labels to the benchmark's metrics, with the peer last."""

    benchmark: str
    title: str
    number_format: str
    bars: dict[str, str]


PANELS = (
    Panel(
        "failover",
        "Pause after the leader is killed (lower is better)",
        "{:.2f} s",
        {"LMS Desktop": "kill_median_s", "etcd": "etcd_kill_median_s"},
    ),
    Panel(
        "cluster",
        "Commits per second, 64 in flight (higher is better)",
        "{:,.0f}",
        {
            "LMS Desktop": "signed_per_s_64",
            "Our Raft alone": "commits_per_s_64",
            "etcd": "etcd_commits_per_s_64",
        },
    ),
    Panel(
        "exam",
        "Exam answers saved per second (higher is better)",
        "{:,.0f}",
        {"LMS Desktop": "answers_per_s", "Kolibri": "kolibri_answers_per_s"},
    ),
    Panel(
        "autograde",
        "CPU time to grade 10 programs (lower is better)",
        "{:.1f} s",
        {"LMS Desktop": "cpu_s", "nbgrader": "nbgrader_cpu_s"},
    ),
)


def _draw_panel(panel: Panel) -> Group:
    metrics = json.loads((RESULTS / f"{panel.benchmark}.json").read_text("utf-8"))
    chart = HorizontalBarChart()
    chart.x, chart.y, chart.width, chart.height = 105, 15, WIDTH - 165, HEIGHT - 50
    chart.data = [[metrics[name] for name in reversed(panel.bars.values())]]
    chart.categoryAxis.categoryNames = list(reversed(panel.bars))
    chart.categoryAxis.visibleTicks = chart.valueAxis.visible = False
    chart.valueAxis.valueMin = 0
    chart.bars.strokeColor = None
    chart.bars[0].fillColor, chart.bars[0, 0].fillColor = colors.royalblue, colors.darkgray
    chart.barLabelFormat = panel.number_format.format
    chart.barLabels.boxAnchor, chart.barLabels.dx = "w", 5
    chart.categoryAxis.labels.dx = -8
    for labels in (chart.barLabels, chart.categoryAxis.labels):
        labels.fontName, labels.fontSize = FONT, 12
    return Group(String(15, HEIGHT - 25, panel.title, fontName=FONT, fontSize=14), chart)


def main() -> None:
    drawing = Drawing(2 * WIDTH, 2 * HEIGHT)
    drawing.add(Rect(0, 0, drawing.width, drawing.height, fillColor=colors.white, strokeColor=None))
    for position, panel in enumerate(PANELS):
        group = _draw_panel(panel)
        group.translate(position % 2 * WIDTH, (1 - position // 2) * HEIGHT)
        drawing.add(group)
    renderSVG.drawToFile(drawing, str(IMAGE))


if __name__ == "__main__":
    main()
