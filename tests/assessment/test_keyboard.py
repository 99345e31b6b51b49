"""Short answers and text blanks match however their symbols are typed."""

import pytest

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.blanks import Blank, FillInBlanks
from lms_desktop.assessment.types.short_answer import ShortAnswer
from tests.support.quizzes.quiz_items import answers


def score(key: str, typed: str) -> list[object]:
    """Return what it earns as an answer, as a blank, and with the two texts exchanged."""
    body = ShortAnswer(answers(**{key: 100}), case_sensitive=True)
    pairs = (
        (body, typed),
        (FillInBlanks((Blank(body),)), typed),
        (ShortAnswer(answers(**{typed: 100})), key),
    )
    return [question.evaluate(Response(0, (text,))).fraction for question, text in pairs]


@pytest.mark.parametrize(
    ("key", "typed"),
    [
        ("H₂O", "H2O"),
        ("Ca(OH)₂", "Ca(OH)_2"),
        ("2H₂ + O₂ → 2H₂O", "2H2+O2 -> 2H2O"),
        ("A ⟶ B", "A --> B"),
        ("N₂ + 3H₂ ⇌ 2NH₃", "N2 + 3H2 <=> 2NH3"),
        ("0 ≤ x ≠ ±1", "0 <= x != +/-1"),
        ("6 ÷ 2 × 3", "6/2*3"),
        ("10²", "10^2"),
        ("10⁻³ m²", "10^-3 m^2"),
        ("2ⁿ⁺¹", "2^(n+1)"),
        ("Ca²⁺", "Ca^2+"),
        ("aₙ₊₁", "a_(n+1)"),
        ("101₂", "101_2"),
        ("1½", "1 1/2"),
        ("5 µm at 20 ℃", "5 μm at 20 °C"),
        ("ﬁn", "ｆｉｎ"),
        ("f′(x)", "f'(x)"),
    ],
)
def test_symbol_matches_its_keyboard_spelling(key: str, typed: str) -> None:
    assert score(key, typed) == [1, 1, 1]


@pytest.mark.parametrize(
    ("key", "typed"),
    [
        ("10²", "102"),
        ("101₂", "1012"),
        ("1½", "11/2"),
        ("2ⁿ⁺¹", "2^n-1"),
        ("aₙ₊₁", "an-1"),
        ("H₂O", "H2O2"),
        ("A → B", "A <- B"),
        ("A → B", "A => B"),
        ("x ≤ 2", "x < 2"),
        ("été", "ete"),
        ("item_1", "item1"),
    ],
)
def test_spelling_never_changes_the_meaning(key: str, typed: str) -> None:
    assert score(key, typed) == [0, 0, 0]


@pytest.mark.parametrize(
    ("key", "typed"),
    [
        ("Ca²⁺", "Ca2+"),
        ("x⁻¹", "x-1"),
        ("m²", "m2"),
        ("a × b", "a · b"),
        ("e⁻ˣ", "e^-x"),
        ("2ⁿ⁺¹", "2^n+1"),
        ("Cu²⁺(aq) + 2e⁻ → Cu", "Cu^2+(aq) + 2e^- -> Cu"),
        ("SO₄²⁻ + Ba²⁺", "SO4^2- + Ba^2+"),
        ("H₂O", "H_{2}O"),
        ("aₙ₊₁", "an+1"),
        ("vₘₐₓ", "v_max"),
    ],
)
def test_ambiguous_spelling_needs_review(key: str, typed: str) -> None:
    assert score(key, typed) == [None, None, None]


def test_author_can_tell_spellings_apart() -> None:
    body = ShortAnswer(
        answers(**{"H2O": 50, "H₂O": 100, "CO₂": 25, "m²": 100, "m2": 0, "*": 0}), wildcards=True
    )
    fractions = {"H2O": 0.5, "H₂O": 1, "CO2": 0.25, "m2": 0, "ice": 0}
    assert {text: body.evaluate(Response(0, (text,))).fraction for text in fractions} == fractions


def test_multiplication_sign_in_a_key_is_not_a_wildcard() -> None:
    body = ShortAnswer(answers(**{"2×3": 100}), wildcards=True)
    assert [body.evaluate(Response(0, (text,))).fraction for text in ("2*3", "2+3")] == [1, 0]
