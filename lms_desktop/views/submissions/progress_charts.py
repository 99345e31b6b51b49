"""The bars that chart one student's results, for that student and for their instructors."""

from collections.abc import Sequence

from lms_desktop.assessment.grading_scheme import HUNDRED_PERCENT
from lms_desktop.client.gradebook.explanation import format_percent
from lms_desktop.client.gradebook.results import ItemResult
from lms_desktop.i18n import _
from lms_desktop.views.widgets.bar_chart import Bar, BarChart


def results_chart(object_name: str) -> BarChart:
    """Create an empty chart whose full height is 100%. Fill it with `result_bars`."""
    return BarChart(object_name, _("Results"), maximum=HUNDRED_PERCENT)


def result_bars(results: Sequence[ItemResult], tone: str) -> list[Bar]:
    """Return a bar for each result, in the palette colour `tone`."""
    return [
        Bar(result.item.title, result.percent, tone, _("Missing") if result.is_missing else _format(result))
        for result in results
    ]


def _format(result: ItemResult) -> str:
    """Leave out the decimals. Rounding down never shows 100% for work that lost points."""
    return format_percent(result.percent // 100 * 100)
