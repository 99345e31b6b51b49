"""Required forms of numbers, and answers that go to review instead of getting a doubtful mark."""

from fractions import Fraction
from typing import get_args

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.prompts import NumberForm, Response
from lms_desktop.assessment.readings import read_input, written_rules
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.base import FULL_CREDIT, InvalidItemError, ItemBody, WeightedAnswer
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer, NumericUnit
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.locales import NO_LOCALE

REVIEW = None


def score(body: ItemBody, typed: str, locale: str = "") -> Fraction | None:
    return body.evaluate(Response(0, (typed,), locale=locale)).fraction


def keyed(text: str) -> tuple[WeightedAnswer, ...]:
    return (WeightedAnswer(text, FULL_CREDIT),)


@pytest.mark.parametrize(
    ("key", "spellings", "forms"),
    [
        ("3.5", "3.5;3,50;x = 3.5", "digits decimal simplified any"),
        ("3500", "3.5e3;3.5×10³", "decimal simplified any"),
        ("3.5", "7/2;3 1/2;3½", "simplified any"),
        ("3.5", "14/4;3 2/4;2 3/2;10.5/3;-7/-2", "any"),
        ("8", "56/7;8/1;٥٦/٧", "any"),
        ("1000", "10^3", "any"),
    ],
)
def test_a_number_in_another_form_gets_a_warning_and_needs_review(
    key: str, spellings: str, forms: str
) -> None:
    for form in get_args(NumberForm):
        body = Numeric((NumericAnswer(key),), form=form)
        is_accepted = form in forms.split()
        for typed in spellings.split(";"):
            assert score(body, typed) == (1 if is_accepted else REVIEW), (form, typed)
            assert read_input(typed, body.fields()[0], NO_LOCALE).is_unreadable != is_accepted


def test_only_new_questions_ask_to_simplify() -> None:
    for kind in (Numeric, Algebraic):
        assert "Simplify" in written_rules(kind.new().fields()[0])
        assert "Simplify" not in written_rules(kind().fields()[0])


def test_the_key_must_have_the_required_form() -> None:
    with pytest.raises(InvalidItemError, match="not in the required form"):
        Numeric((NumericAnswer("1/3"),), form="decimal").validate("")


@pytest.mark.parametrize(
    ("unit", "typed", "expected"),
    [
        ("m N", "12 mN", REVIEW),
        ("mN", "12 m·N", REVIEW),
        ("m N", "12 m*N", 1),
        ("N m", "12 Nm", 1),
        ("m s^-1", "12 ms-1", 1),
        ("ms⁻²", "12 m s^-2", 1),
        ("kg m s⁻¹", "12 kgms^-1", 1),
        ("/=", "12/=", 1),
        ("/-", "12 /-", 1),
        ("/-", "12 m/-", REVIEW),
        ("Ksh", "12/=", REVIEW),
    ],
)
def test_units(unit: str, typed: str, expected: int | None) -> None:
    assert score(Numeric((NumericAnswer("12"),), (NumericUnit(unit),)), typed, "en_KE") == expected


@pytest.mark.parametrize("typed", ["0.10", "0.100", "1500"])
def test_the_reading_keeps_zeros_that_count_as_figures(typed: str) -> None:
    (field,) = Numeric(significant_figures=2).fields()
    assert read_input(typed, field, NO_LOCALE).text.endswith(f"Read as {typed}")


@pytest.mark.parametrize("locale", ["gn_PY", "arn_CL"])
def test_a_language_without_number_data_follows_its_region(locale: str) -> None:
    assert score(Numeric((NumericAnswer("15000"),)), "15.000", locale) == 1


@pytest.mark.parametrize(
    ("key", "typed", "expected"),
    [
        ("Lisbon", "lisbon.", REVIEW),
        ("etc.", "etc", REVIEW),
        ("दिल्ली", "दिल्ली।", REVIEW),
        ("SO₄²⁻", "SO4 2-", REVIEW),
        ("2H₂ + O₂ → 2H₂O", "2 H2 + O2 -> 2 H2O", REVIEW),
        ("चुम्बक", "चुंबक", REVIEW),
        ("हिंदी", "हिन्दी", REVIEW),
        ("Straße", "Strasse", REVIEW),
        ("ice cream", "icecream", REVIEW),
        ("ice cream", "ice-cream.", REVIEW),
        ("12500", "12 500", REVIEW),
        ("1,2", "1, 2", REVIEW),
        ("2, 3, 5", "2,3,5", REVIEW),
        ("July 4, 1776", "July 4,1776", REVIEW),
        ("1010 1100", "10101100", REVIEW),
        ("X-ray", "x ray", REVIEW),
        ("carbon-14", "carbon 14", REVIEW),
        ("東京", "東京\N{FULLWIDTH FULL STOP}", REVIEW),
        ("Երևան", "Երևան\N{ARMENIAN FULL STOP}", REVIEW),
        ("Müller", "Mueller", REVIEW),
        ("Oesterreich", "Österreich", REVIEW),
        ("Århus", "Aarhus", REVIEW),
        ("U.S.A.", "USA", REVIEW),
        ("EEUU", "EE. UU.", REVIEW),
        ("St. Louis", "St Louis", REVIEW),
        ("डॉ॰ कलाम", "डॉ. कलाम", REVIEW),
        ("3.5", "35", 0),
        ("x-1", "x1", 0),
        ("* cat", "a cat.", REVIEW),
        ("* cat", "bobcat", 0),
        ("1 1/2", "11/2", 0),
        ("3.*", "35", 0),
        ("*.", "no stop", 0),
        ("अन्य", "अंय", 0),
    ],
)
def test_a_near_miss_of_a_short_answer_needs_review(key: str, typed: str, expected: int | None) -> None:
    for ignore_accents in (False, True):
        assert (
            score(ShortAnswer(keyed(key), wildcards=True, ignore_accents=ignore_accents), typed) == expected
        )


def test_a_near_miss_that_the_author_listed_gets_its_own_credit() -> None:
    assert score(ShortAnswer((*keyed("a lot"), WeightedAnswer("alot"))), "alot") == 0
    assert score(ShortAnswer((*keyed("a lot"), WeightedAnswer("*")), wildcards=True), "alot") is REVIEW


@pytest.mark.parametrize(
    ("key", "typed", "locale", "expected"),
    [
        ("0.002x", "2e-3x", "", REVIEW),
        ("3*10^8*x", "3.10^8x", "fr_FR", REVIEW),
        ("x/3", "0,(3)x", "pt_PT", REVIEW),
        ("x/6", "0.1(6)x", "", REVIEW),
        ("1/(2x)", "1/2x", "", REVIEW),
        ("1/(2x)", "1/2 x", "", REVIEW),
        ("1/((x+1)(x-1))", "1/(x+1)(x-1)", "", REVIEW),
        ("1/(2sqrt(x))", "1/2√x", "", REVIEW),
        ("1/(2x^2*(x+1))", "1/2x^2(x+1)", "", REVIEW),
        ("x^2*(x+1)/(2pi)", "x^2(x+1)/2pi", "", REVIEW),
        ("x^(1/2)", "x^1/2", "", REVIEW),
        ("1/(2x+1)", "1/2x+1", "", 0),
        ("sqrt(2x)", "√2x", "", REVIEW),
        ("e^(2x)", "e^2x", "", REVIEW),
        ("1.6e-19*x", "1.6*10^-19*x", "", REVIEW),
        ("2*e - 3x", "2e-3x", "", 1),
        ("0.003x", "2e-3x", "", 0),
    ],
)
def test_algebra_needs_review_if_its_other_reading_is_right(
    key: str, typed: str, locale: str, expected: int | None
) -> None:
    for simplified in (False, True):
        assert score(Algebraic(keyed(key), simplified=simplified), typed, locale) == expected


def test_the_author_is_told_that_a_key_has_two_readings() -> None:
    body = Algebraic(keyed("1.6e-19*x"))
    with pytest.raises(InvalidItemError, match="two ways"):
        body.validate("")
    replace(body, variables="e, x").validate("")
