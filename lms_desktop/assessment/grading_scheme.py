"""How a course's grades add up. Points and percentages are integer hundredths: 7.5 is 750."""

from typing import Annotated, Final

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.wire import Count, Number, Record

HUNDRED_PERCENT: Final = 10_000
MAX_CATEGORIES: Final = 20
MAX_DROPPED: Final = 99
MAX_SCALE_STEPS: Final = 30
MAX_ITEM_RULES: Final = 1_000
MAX_LABEL_LENGTH: Final = 60

Percent = Annotated[int, Meta(ge=0, le=HUNDRED_PERCENT)]
Label = Annotated[str, Meta(max_length=MAX_LABEL_LENGTH)]


class GradeCategory(Record):
    """A group of grade items, such as homework. The default category has no name."""

    name: Label = ""
    weight: Percent = HUNDRED_PERCENT
    drop_lowest: Annotated[int, Meta(ge=0, le=MAX_DROPPED)] = 0


class GradeItemRule(Record):
    """How one grade item counts.

    Attributes:
        item: An assignment's stable ID, or the slot of a manual column or quiz draft.
        category: An index into the scheme's categories, or None if the item does not count.
        extra_credit: It adds to the points earned but not to the points possible.
    """

    item: Number
    category: Count | None = 0
    extra_credit: bool = False


class LatePolicy(Record):
    """A deduction for each day or part of a day, up to `limit`. Both are shares of the points possible."""

    per_day: Percent = 0
    limit: Percent = HUNDRED_PERCENT

    def penalty(self, points: int, possible: int, days_late: int) -> int:
        """Return the deduction, rounded down. It never exceeds `points`."""
        return min(points, possible * min(self.per_day * days_late, self.limit) // HUNDRED_PERCENT)


class ScaleStep(Record):
    """A grade on a grading scale, such as B, and the lowest percentage that earns it."""

    label: Label
    minimum: Percent


class GradingScheme(Record):
    """A course's rules for its total. The default adds up points.

    Attributes:
        weighted: Average the categories by weight. Weights are relative, so they need not sum to 100%.
        rules: An item without a rule counts in the first category.
        missing_as_zero: Overdue work with neither a submission nor a grade scores 0.
    """

    categories: Annotated[tuple[GradeCategory, ...], Meta(min_length=1, max_length=MAX_CATEGORIES)] = (
        GradeCategory(),
    )
    weighted: bool = False
    rules: Annotated[tuple[GradeItemRule, ...], Meta(max_length=MAX_ITEM_RULES)] = ()
    late: LatePolicy = LatePolicy()
    missing_as_zero: bool = False
    scale: Annotated[tuple[ScaleStep, ...], Meta(max_length=MAX_SCALE_STEPS)] = ()

    def __post_init__(self) -> None:
        if any((rule.category or 0) >= len(self.categories) for rule in self.rules):
            raise ValueError("a rule refers to a category that does not exist")

    def rule_for(self, item: int, source: int = 0) -> GradeItemRule:
        """Return an item's rule, or else that of the item `source` that it stems from, or the default."""
        rules = (rule for number in (item, source) for rule in self.rules if rule.item == number)
        return replace(next(rules, GradeItemRule(item)), item=item)

    def with_rule(self, rule: GradeItemRule) -> "GradingScheme":
        """Return the scheme with one item's rule added or replaced."""
        return replace(self, rules=(*(other for other in self.rules if other.item != rule.item), rule))

    def scale_label(self, percent: int | None) -> str:
        """Return the highest grade on the scale that `percent` reaches, or "" if there is none."""
        reached = [step for step in self.scale if percent is not None and step.minimum <= percent]
        return max(reached, key=lambda step: step.minimum).label if reached else ""
