"""Lists show formulas as readable text."""

from unittest.mock import patch
from xml.etree.ElementTree import Element

import pytest

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.text.tex_text import replace_tex


@pytest.mark.parametrize(
    ("source", "shown"),
    [
        (r"Solve $x^2 \le \frac{1}{2}$", "Solve x² ≤ 1/2"),
        (r"\(\frac{a+b}{2c}\)", "(a + b)/(2c)"),
        (r"$1\frac{1}{2}$", "1 1/2"),
        (r"$$\sqrt{b^2-4ac}$$", "√(b² − 4ac)"),
        (r"$3\times10^{-8}\,\text{m}$", "3 × 10⁻⁸ m"),
        (r"$H_2O$ at $90^\circ$", "H₂O at 90°"),
        (r"$\sin\theta<2^{k}$", "sin θ < 2^k"),
        (r'$x^2${spoken="x squared"}', "x²"),
        (r"$\ce{CaCO3 ->[heat] CaO + CO2}$", "CaCO₃ → [heat] CaO + CO₂"),
        (r"$\ce{^{14}C + SO4^2-}$", "¹⁴C + SO₄²⁻"),
        (r"$\unknown{x}$", r"\unknown{x}"),
        ("It costs $5 or $10", "It costs $5 or $10"),
    ],
)
def test_question_titles_have_no_tex(source: str, shown: str) -> None:
    assert QuizItem(source, Essay()).title == shown
    assert QuizItem("Text", Essay(), name=source).title == shown


def test_invalid_formula_keeps_its_symbols() -> None:
    assert replace_tex("$x^$ m") == "x^ m"


def test_a_books_formulas_are_parsed_once_for_all_searches() -> None:
    text = " ".join(f"$unique{number}$" for number in range(10_000))
    with patch("lms_desktop.text.tex_text.parse_tex", return_value=Element("math")) as parse:
        replace_tex(text)
        parse.reset_mock()
        replace_tex(text)
    assert parse.call_count == 0
