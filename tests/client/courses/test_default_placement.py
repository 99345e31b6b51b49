"""Where Add puts an item if the instructor has not chosen a section."""

import pytest

from lms_desktop.client.courses.plan import NO_SECTION, Plan, PlanItem
from lms_desktop.school.courses.plan_items import ItemKind, ItemSummary, PlanItemRow

NOW = 1_000


def section(plan_id, *, is_draft=False):
    summary = ItemSummary(ItemKind.SECTION, "Week")
    return PlanItem(PlanItemRow(plan_id, plan_id, True, None if is_draft else summary), summary, plan_id)


def work(section_id, **dates):
    summary = ItemSummary(ItemKind.ASSIGNMENT, "Task", **dates)
    return PlanItem(PlanItemRow(section_id + 100, section_id + 100, summary=summary), summary, section_id)


@pytest.mark.parametrize(
    ("items", "expected"),
    [
        ([section(1), work(1, due=NOW + 1), section(2), work(2, due=NOW + 9)], 1),
        ([section(1), work(1), section(2), work(2), section(3, is_draft=True)], 2),
        ([section(1, is_draft=True)], NO_SECTION),
        ([section(1), work(1, due=NOW + 1), section(2)], None),
        ([], None),
    ],
)
def test_it_is_the_current_section_or_a_new_one_but_never_a_draft(items, expected):
    assert Plan(None, tuple(items)).default_placement(NOW).section == expected
