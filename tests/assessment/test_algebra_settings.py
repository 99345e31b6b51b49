"""Variable domains, the simplified form, and expressions that wait for review."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.algebra.comparison import Domain
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.base import InvalidItemError
from tests.support.quizzes.quiz_items import answers


def question(key: str, **domains: Domain) -> Algebraic:
    return Algebraic(answers(**{key: 100}), "x y n", domains=tuple(domains.items()))


def check(body: Algebraic, right: str = "", wrong: str = "", review: str = "") -> None:
    """Score answers that are separated by semicolons."""
    body.validate("")
    groups = ((right, 1), (wrong, 0), (review, None))
    expected = {text: fraction for texts, fraction in groups for text in texts.split(";") if text}
    assert {text: body.evaluate(Response(0, (text,))).fraction for text in expected} == expected


@pytest.mark.parametrize(
    ("key", "typed"),
    [
        ("ln(abs(x))", "ln(x)"),
        ("abs(x)", "sqrt(x)^2;x"),
        ("x", "e^ln(x);sqrt(x^2);(x^(1/2))^2"),
        ("ln(x^2)", "2ln(x)"),
        ("sqrt(xy)", "√x√y"),
        ("log(xy)", "log(x)+log(y)"),
    ],
)
def test_answer_that_holds_only_for_positive_values_needs_that_domain(key: str, typed: str) -> None:
    check(question(key), wrong=typed)
    check(question(key, x="positive", y="positive"), right=typed)


def test_odd_root_of_a_negative_number_needs_review() -> None:
    check(
        question("(x^2)^(1/3)"), right="|x|^(2/3)", wrong="x^(1/3);2x^(2/3);(x^(1/2))^(4/3)", review="x^(2/3)"
    )
    check(question("(x^2)^(1/3)", x="positive"), right="x^(2/3)")


def test_each_variable_has_its_own_domain() -> None:
    check(question("abs(x)abs(y)", x="positive"), right="x|y|;|xy|", wrong="xy;y|x|")


def test_answer_is_not_compared_where_the_key_has_no_value() -> None:
    check(question("ln(x)"), right="ln(|x|)", wrong="ln(-x)")
    check(question("x"), right="x²/x", wrong="x+0sqrt(x+50);x+0/0")


def test_whole_variable_can_be_the_exponent_of_a_negative_number() -> None:
    with pytest.raises(InvalidItemError, match="may need to be a whole number"):
        question("3(-2)^(n-1)").validate("")
    check(question("3(-2)^(n-1)", n="whole"), "-1.5(-2)^n;3(-1)^(n+1)2^(n-1)", "3*2^(n-1);3(-2)^n;-3*2^(n-1)")
    check(question("(-1)^n", n="whole"), "cos(pi n);(-1)^(n+2)", "1;-1")
    check(question("|n-50|", n="whole"), "|50-n|", "50-n;n-50")


def test_answer_that_cannot_be_read_or_compared_needs_review() -> None:
    body = question("2x+3")
    check(body, wrong=" ;2x+4", review="2X+3;x2+3;2x+3=0;2(x;two x plus three;2x+3+e^(e^(x²+99))*0")
    check(question("2x"), review="x=2x;ln(y)=2x;sqrt(y)=2x;1 2x")
    assert "“X” is not a variable" in body.evaluate(Response(0, ("2X+3",))).review_reason


@pytest.mark.parametrize(
    ("key", "right", "wrong", "review"),
    [
        ("x+1", "1+x", "(x²-1)/(x-1);2x-x+1;x+2-1;x+1+0;1x+1;(2x+2)/2;x+sin(y)²+cos(y)²;x-(-1)", ""),
        ("2x/3", "(2/3)x;⅔x;x*2/3", "4x/6;2x²/(3x);x/3+x/3", ""),
        ("x/2", "0.5x;½x;1/2x", "2x/4;x/2/1", ""),
        ("(2x+3)/4", "(3+2x)/4", "(4x+6)/8", ""),
        ("2√3", "sqrt(3)*2", "√12;6/√3;√3+√3", ""),
        ("4x^6", "4x⁶;x^6*4", "(2x³)²;4x²x⁴;2²x^6;4(x³)²;4x^(3+3)", ""),
        ("x^-2", "1/x²", "x/x³", ""),
        ("-x^-2", "-1/x²;-(1/x^2)", "-x/x³", ""),
        ("-x/2", "-1/2x;-½x", "-2x/4", ""),
        ("1.5x^0.5", "1.5√x", "6√x/4", "3√x/2"),
        ("1.5e^x", "1.5exp(x)", "", "3exp(x)/2"),
        ("2x+1", "1+2x", "x+(x+1);x-(-x-1)", ""),
        ("√3/2", "sqrt(3)/2;0.5√3", "", "cos(pi/6);sin(pi/3)"),
        ("tan(x)", "tan(x)", "sin(x)/cos(x)", ""),
        ("2", "2", "√4;4/2;1+1;2^1", ""),
        ("2^10", "2¹⁰;1024", "2^4*2^6", ""),
        ("(x+1)²", "(1+x)^2", "(x+1)(x+1)", "x²+2x+1"),
    ],
)
def test_simplified_form_leaves_nothing_undone_that_the_key_does_not(
    key: str, right: str, wrong: str, review: str
) -> None:
    check(question(key), right=";".join((right, wrong, review)))
    check(replace(question(key), simplified=True), right, wrong, review)


def test_longer_form_counts_if_the_author_lists_it() -> None:
    body = Algebraic(answers(**{"(x+1)²": 100, "x²+2x+1": 100}), simplified=True)
    check(body, right="1+2x+x²", wrong="x²+x+x+1")
