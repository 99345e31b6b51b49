"""The part of a page that staff see when they confirm several blank answers together."""

import pytest

from tests.support.paper.paper import print_bubble_test


@pytest.mark.parametrize("answer_sheet", [False, True])
def test_crops_hide_the_name_and_other_answers(answer_sheet: bool) -> None:
    page = print_bubble_test(20, answer_sheet=answer_sheet, sheets_per_page=4).layout.copies[0].pages[0]
    code = page.corners[0]
    for group in page.bubbles:
        crop = page.with_question(group.crop)
        shown = {
            other.question
            for other in page.bubbles
            for x, y in other.centres
            if 0 < x - crop.left < crop.width and 0 < y - crop.top < crop.height
        }
        assert shown == {group.question}
        assert crop.top >= code.top + code.height
