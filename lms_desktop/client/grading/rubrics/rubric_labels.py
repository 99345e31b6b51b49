"""How a rubric's points are displayed. The web page imports this, so it must not import the file readers."""

from lms_desktop.assessment.rubrics import Criterion, CriterionKind, RubricItem
from lms_desktop.client.grading.points import format_points
from lms_desktop.i18n import _


def format_item_points(criterion: Criterion, item: RubricItem) -> str:
    """Format a level as "3", an addition as "+3" and a deduction as "-3"."""
    is_addition = item.points > 0 and criterion.kind is not CriterionKind.LEVELS
    return ("+" if is_addition else "") + format_points(item.points)


def format_criterion_score(criterion: Criterion, score: int | None) -> str:
    """Format a score as "3 / 5", or a penalty as "-2"."""
    return format_points(score) + (f" / {format_points(criterion.points)}" if criterion.points else "")


def describe_adjustment(points: int) -> str:
    """Describe the points, in hundredths, that a grader added to a rubric's total."""
    return _("Adjustment: {points}").format(points=("+" if points > 0 else "") + format_points(points))
