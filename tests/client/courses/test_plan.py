"""Moving the items of a plan up or down by one step."""

import pytest

from lms_desktop.client.courses.plan import Plan, PlanItem
from lms_desktop.school.courses.courses import Course, CourseRow
from lms_desktop.school.courses.plan_items import ItemKind, ItemSummary, PlanItemRow


def parse_plan(outline: str) -> Plan:
    """Build a plan from letters: capitals are sections, and each letter's code is its ID."""
    items, section = [], 0
    for letter in outline:
        section = ord(letter) if letter.isupper() else section
        summary = ItemSummary(ItemKind.SECTION if letter.isupper() else ItemKind.PAGE, letter)
        items.append(PlanItem(PlanItemRow(ord(letter), 1, letter.isupper(), summary), summary, section))
    return Plan(CourseRow(1, 1, Course("", "", ""), False, 1, True, False, False, 0, 0, 0), tuple(items))


@pytest.mark.parametrize(
    ("before", "letters", "direction", "after"),
    [
        ("aAbBc", "a", -1, None),
        ("aAbBc", "c", 1, None),
        ("aAbBc", "A", -1, None),
        ("aAbBc", "a", 1, "AabBc"),
        ("aAbBc", "c", -1, "aAbcB"),
        ("AaB", "a", -1, "aAB"),
        ("AaBC", "a", 1, "ABaC"),
        ("AabcBd", "ab", 1, "AcabBd"),
        ("AabBc", "bc", -1, "AbcaB"),
        ("aAbcBd", "B", -1, "aBdAbc"),
        ("aAbcBd", "A", 1, "aBdAbc"),
    ],
)
def test_items_move_one_row_and_sections_one_section(
    before: str, letters: str, direction: int, after: str | None
) -> None:
    plan = parse_plan(before)
    place = plan.step([item for item in plan.items if item.title in letters], direction)
    assert (place and plan.after_move(list(map(ord, letters)), place)) == (after and parse_plan(after))
