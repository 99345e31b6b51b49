"""A table row never loses text."""

import lxml.html
import pytest

from lms_desktop.text.markdown import content_to_html


@pytest.mark.parametrize("prefix", ["", "> "])
@pytest.mark.parametrize(
    ("row", "cells"),
    [
        ("| $|x|$ | 2*3*4 |", ["$|x|$", "2*3*4"]),
        (r"\(P(A|B)\) | `a || b`", ["$P(A|B)$", "a || b"]),
        (r"| $\|x\|$ | a \| b |", ["$|x|$", "a | b"]),
        ("|Price ($)|Cost ($)|", ["Price ($)", "Cost ($)"]),
        ("| | $|x|$ |", ["", "$|x|$"]),
        ("| $5 | $|x|$ |", ["$5", "$|x|$"]),
    ],
)
def test_bars_in_formulas_and_code_do_not_end_a_cell(prefix: str, row: str, cells: list[str]) -> None:
    table = lxml.html.fromstring(content_to_html(f"{prefix}{row}\n{prefix}|---|---|\n{prefix}{row}"))
    assert [cell.text_content() for cell in table.iter("th", "td")] == cells * 2


def test_surplus_cells_stay_in_the_last_column() -> None:
    assert "<td>2 | 3</td>" in content_to_html("| a | b |\n|---|---|\n| 1 | 2 | 3 |")
