"""Moving materials and sections up or down by one step."""

from lms_desktop.client.courses.materials import OutlineItem, plan_move, preview_move
from lms_desktop.school.courses.materials import Material, MaterialRow
from lms_desktop.school.courses.sections import Section, SectionRow


def parse_outline(outline: str) -> list[OutlineItem]:
    """Build an outline from letters: capitals are sections, and each letter's code is its ID."""
    items: list[OutlineItem] = []
    for position, letter in enumerate(outline):
        if letter.isupper():
            items.append(SectionRow(ord(letter), 1, Section(letter), position))
        else:
            items.append(MaterialRow(1, "", ord(letter), 1, Material(letter), False, None, 0, 0, 0, position))
    return items


def after_move(outline: str, letter: str, direction: int) -> str:
    """Return the outline after an item moves up (-1) or down (1), or "-" if it cannot."""
    items = parse_outline(outline)
    move = plan_move(items, items[outline.index(letter)], direction)
    return "-" if move is None else "".join(item.content.title for item in preview_move(items, *move))


def test_material_moves_one_row_and_section_one_section() -> None:
    assert (after_move("aAbBc", "a", -1), after_move("aAbBc", "c", 1)) == ("-", "-")
    assert after_move("aAbBc", "a", 1) == "AabBc"
    assert after_move("aAbBc", "c", -1) == "aAbcB"
    assert after_move("aAbcBd", "B", -1) == "aBdAbc"
    assert after_move("aAbcBd", "A", 1) == "aBdAbc"


def test_empty_section_moves_up_one_material_at_a_time() -> None:
    assert [after_move(outline, "A", -1) for outline in ("abA", "aAb", "Aab")] == ["aAb", "Aab", "-"]
