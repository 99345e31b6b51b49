"""Numeric answers are scored by the author's settings. Anything else that is typed needs review."""

from fractions import Fraction

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from lms_desktop.assessment.attempt_scores import ResponseMark, attempt_total, score_response
from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, InvalidQuizError, QuizPlan, build_quiz
from lms_desktop.assessment.readings import read_input
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.base import FULL_CREDIT, InvalidItemError, WeightedAnswer
from lms_desktop.assessment.types.blanks import Blank, FillInBlanks
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer, NumericUnit
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.locales import DECIMAL_COMMA, NO_LOCALE
from tests.support.quizzes.numeric_questions import HALF, METRES, check, number


@pytest.mark.parametrize(
    ("key", "right", "wrong", "review"),
    [
        ("5", "5;5.0;10/2; 5 ", "6; ", "5 millones;5 Millionen;5 million;5万;5 тысяч;5k;$5;$5K;five;6 legs"),
        ("12", "12.", "13", "12 cm;12 legs;12%;1200%;12‰;12²;12π;12x+5;12e;12!;12 or 13;12 h 30;12√2;12ⁿ"),
        ("0.0450", "0.045;4.5e-2", "45", "0.045 mmol;0.045 mol;45 mmol"),
        ("1.5", "1½;v=1.5;v_0 = 1,5;f(2) = 3/2;= 1.5;Δt ≈ 1.5", "", "2v=1.5;v²=1.5;v<1.5;-v=1.5;1.5=2;1.5½"),
        ("2.5", "2 100/200;1 000/400;2 250/500;2 500/1 000", "2100/200", "1/0;1,2,3"),
        ("1", "1.0", "1½;1⅓", "1¹⁄₂"),
        ("5", "cost = 5;P(A)=5;v_0(t)=5;f'(2)=5", "", "ln(y) = 5;sinh(x)=5;sen(x)=5;cost(2) = 5;x×2=5;x÷2=5"),
        ("1500", "１,５００;١,٥٠٠", "１.５", ""),
        ("-0.75", "-¾;−7.5⋅10^-1", "¾", "--¾"),
        ("0.30000000000000004", "0.3;3/10", "0.3001;0.300000000001", ""),
        ("3.3000000000000003", "3.3", "3.31", ""),
        ("434.99999999999994", "435", "434", ""),
        ("3", "3.0000000000000004", "3.0000001", ""),
        ("1.6e-19", "1.6e-19", "0;1.7e-19", ""),
        ("9007199254740992", "9007199254740992", "9007199254740993", ""),
    ],
)
def test_without_settings_only_a_plain_number_is_scored(
    key: str, right: str, wrong: str, review: str
) -> None:
    check(number(key), right, wrong, review)


def test_an_optional_unit_has_listed_spellings() -> None:
    check(number("4", units=METRES), "4;4m;4 metres;400 cm", "4 cm;5 m", "4 kg;4 M;4 meters;4 m²;4 m or 5 m")


def test_leaving_out_a_required_unit_costs_its_penalty() -> None:
    check(number("4", units=METRES, unit_penalty=FULL_CREDIT), "4 m", "4;5 m", "4 kg;4π")
    check(number("4", units=METRES, unit_penalty=HALF), "400 cm", "5", "4 kg", half="4")


@pytest.mark.parametrize(
    ("unit", "typed"),
    [("$", "$4;4$"), ("₹", "4 ₹"), ('"', '4"'), ("%", "4 %"), ("L/100km", "4 L/100 km"), ("m/s^2", "4 m/s²")],
)
def test_any_symbol_can_be_listed_as_a_unit(unit: str, typed: str) -> None:
    check(number("4", units=(NumericUnit(unit),)), typed, review="4 £;$4 million")


def test_the_author_decides_what_a_percent_sign_means() -> None:
    check(number("0.2"), "0.2", "20", "20%;0.2%")
    check(number("0.2", percent_is_hundredths=True), "0.2;20%;20 %", "0.2%;20", "20 percent;200‰;20% off")
    check(number("20", is_percentage=True), "20;20%", "0.2;2000%", "20‰;20 pour cent")


@pytest.mark.parametrize("text", ["What is its efficiency?", "What percentage is left?", "What is left?"])
def test_the_wording_of_a_question_changes_nothing(text: str) -> None:
    item = QuizItem(text, number("0.2", percent_is_hundredths=True))
    assert [item.review(Response(0, (typed,)), 100).points for typed in ("20%", "0.2%")] == [100, 0]
    assert item.prompt().fields == item.body.fields()


def test_a_relative_tolerance_is_a_share_of_the_answer() -> None:
    check(number("200", "1%"), "198;202", "197.99;202.01")
    check(number("-200", " 1 % "), "-198;-202", "-197.99;200")
    check(number("2", "1%", units=METRES), "202 cm", "202.1 cm")
    check(number("0", "99.9%"), "0", "0.001")


def test_rounding_noise_does_not_move_the_ends_of_a_range() -> None:
    check(Numeric((NumericAnswer("0.30000000000000004", "0.1", excludes_upper=True),)), "0.2;0.39", "0.4")


@pytest.mark.parametrize(
    ("key", "right", "half", "wrong"),
    [
        ("0.0450", "0.0450;4.50e-2;,0450;45.0x10^-3", "0.045;0.04500;0.04504;9/200", "0.0451;0.05"),
        ("9.8149", "9.81;09.81", "9.8149;9.805", "9.82;9.8;9.815"),
        ("-2.345", "-2.35", "-2.345", "-2.34;2.35"),
        ("1500", "1500;1 500;1.50e3", "1500.;1500.0;1.5e3;1501", "1510"),
        ("9.996", "10.0", "10;10.04", "9.99;9.96"),
        ("0", "0;0.00", "", "0.001"),
    ],
)
def test_significant_figures_are_rounded_and_counted(key: str, right: str, half: str, wrong: str) -> None:
    body = number(key, significant_figures=3, figures_penalty=HALF)
    check(body, right, wrong, half=half)
    check(replace(body, figures_penalty=0), f"{right};{half}", wrong)
    check(body, body.solution()[0])


@pytest.mark.parametrize(
    ("key", "shown"),
    [
        ("1483", "1480"),
        ("1500", "1.50 × 10³"),
        ("0.045", "0.0450"),
        ("6.022e23", "6.02 × 10²³"),
        ("-1.6e-19", "-1.60 × 10⁻¹⁹"),
    ],
)
def test_correct_answer_is_written_as_at_school_and_earns_full_credit(key: str, shown: str) -> None:
    body = number(key, significant_figures=3)
    assert body.solution() == (shown,)
    check(body, shown)


def test_significant_figures_combine_with_a_tolerance_and_units() -> None:
    units = (NumericUnit("m"), NumericUnit("in", "39.37"))
    check(number("1.234", significant_figures=2, units=units), "1.2 m;49 in", "47 in;1.23 m")
    check(number("9.81", "1%", significant_figures=3), "9.72;9.90", "9.8;9.91")


def test_students_are_told_how_many_figures_to_give() -> None:
    (field,) = number("1", significant_figures=3).fields()
    assert all("3 significant figures" in read_input(text, field, NO_LOCALE).text for text in ("", "1.0"))


@given(st.lists(st.sampled_from([*"mxe0159.,+-*/^()²½%$=' ", "999", "cm"])).map("".join), st.booleans())
def test_any_text_needs_review_exactly_if_the_student_was_warned(text: str, comma: bool) -> None:
    for body in (number("9"), number("9", "1%", units=METRES, is_percentage=True, significant_figures=2)):
        evaluation = body.evaluate(Response(0, (text,), decimal_comma=comma))
        is_warned = read_input(text, body.fields()[0], DECIMAL_COMMA if comma else NO_LOCALE).is_unreadable
        assert (evaluation.fraction is None) == bool(evaluation.review_reason) == is_warned


def test_first_matching_number_counts_and_the_best_is_the_solution() -> None:
    answers = (
        NumericAnswer("2", credit=0),
        NumericAnswer("3", "1"),
        NumericAnswer("*", credit=FULL_CREDIT // 4),
    )
    body = Numeric(answers, (NumericUnit("cm", "100"), NumericUnit("m")), unit_penalty=HALF)
    fractions = {"2 m": 0, "400 cm": 1, "4": 0.5, "9 m": 0.25, "many": None}
    assert {text: body.evaluate(Response(0, (text,))).fraction for text in fractions} == fractions
    assert body.solution() == ("3 m",)


@pytest.mark.parametrize(("key", "text"), [("1500.5", "1,500.5"), ("1500000", "1,500,000")])
def test_unambiguous_thousands_separators_work_in_every_language(key: str, text: str) -> None:
    assert number(key).evaluate(Response(0, (text,), decimal_comma=True)).fraction == 1


@pytest.mark.parametrize(
    ("body", "message"),
    [
        (number("three"), "is not a number"),
        (number("3 kg"), "is not a number"),
        (number("3", "%"), "is not a number"),
        (number("3", "1%%"), "is not a number"),
        (number("3", "200%"), "tolerance of 200%"),
        (number("3", "100%"), "tolerance of 100%"),
        (number("3", "-200%"), "tolerance of -200%"),
        (number("3", significant_figures=0), "from 1 to 20"),
        (number("3", significant_figures=21), "from 1 to 20"),
        (number("3", units=(NumericUnit(" "),), unit_penalty=HALF), "no accepted spelling"),
        (number("3", units=(NumericUnit("m", "0"),)), "multiplier above zero"),
    ],
)
def test_unusable_settings_are_refused(body: Numeric, message: str) -> None:
    with pytest.raises(InvalidItemError, match=message):
        body.validate("")


def test_a_correction_can_accept_a_unit_or_percent_sign_but_not_ask_for_figures() -> None:
    key = build_quiz(QuizPlan((FixedQuestion(1),)), {1: QuizItem("How far?", number("5"))}, b"")
    item = replace(key.items[0], body=number("5", "1%", units=METRES, is_percentage=True))
    assert key.corrected(0, item).items == (item,)
    with pytest.raises(InvalidQuizError, match="students are asked"):
        key.corrected(0, replace(item, body=number("5", significant_figures=3)))


def test_an_answer_that_needs_review_has_no_points_until_it_is_marked() -> None:
    item = QuizItem("How many?", number("5"), 200, incorrect_feedback="No")
    response = Response(0, ("5 millones",))
    waiting = score_response(item, item.prompt(), response, ResponseMark())
    assert waiting.is_manual
    assert "“millones”" in waiting.review_reason
    assert not waiting.result.review.feedback
    assert attempt_total([waiting]) is None
    assert attempt_total([score_response(item, item.prompt(), response, ResponseMark(50))]) == 50


@pytest.mark.parametrize(
    ("values", "partial", "strict"),
    [
        (("5", "5 kg", "5"), None, None),
        (("6", "5 kg", "5"), None, 0),
        (("5", "5", "5 kg"), 1, None),
        (("5", "", "5"), Fraction(3, 4), 0),
    ],
)
def test_a_blank_needs_review_if_it_could_change_the_points(
    values: tuple[str, ...], partial: Fraction | None, strict: Fraction | None
) -> None:
    body = FillInBlanks(tuple(Blank(number("5"), weight) for weight in (3, 1, 0)))
    assert body.evaluate(Response(0, values)).fraction == partial
    assert replace(body, all_or_nothing=True).evaluate(Response(0, values)).fraction == strict


def test_staff_are_told_which_blank_to_review_and_what_the_others_earn() -> None:
    body = FillInBlanks((Blank(number("5"), 3), Blank(number("5"), 1)))
    assert body.evaluate(Response(0, ("5", "5%"))).review_reason == (
        "Blank 2: The question does not say how to read a percent sign. Credit from the other blanks: 75%."
    )


def test_figures_are_counted_in_any_script() -> None:
    check(number("0.045", significant_figures=3), right="０.０４５０;٠.٠٤٥٠", wrong="٠.٠٤٥")


def test_accepted_percent_sign_is_not_a_missing_unit() -> None:
    body = number("50", units=(NumericUnit("percent"),), unit_penalty=HALF, is_percentage=True)
    check(body, right="50%;50 percent", half="50")


def test_graders_are_told_everything_that_the_key_accepts() -> None:
    half = FULL_CREDIT // 2
    speed = Numeric(
        (
            NumericAnswer("1482", "1", is_relative=True),
            NumericAnswer("1500", "50", half),
            NumericAnswer("*", credit=0),
        ),
        (NumericUnit("km/s", "0.001"), NumericUnit("m/s")),
        unit_penalty=half,
        significant_figures=3,
    )
    assert speed.accepted_answers() == (
        "1482 ± 1% m/s; 1500 ± 50 m/s (50% credit); any number (0% credit); "
        "50% penalty without a unit; 100% penalty unless the number of significant figures is 3",
    )
    answers = (WeightedAnswer("2x", FULL_CREDIT), WeightedAnswer("x", half))
    assert Algebraic(answers).accepted_answers() == ("2x; x (50% credit)",)
    blanks = FillInBlanks((Blank(number("5")), Blank(ShortAnswer(answers))))
    assert blanks.accepted_answers() == ("5", "2x; x (50% credit)")
