"""Short answers and algebraic expressions as students type them."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lms_desktop.assessment.algebra.parser import UnreadableExpressionError, parse_expression
from lms_desktop.assessment.prompts import AlgebraicForm, Response
from lms_desktop.assessment.readings import read_input
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.base import FULL_CREDIT, InvalidItemError, ItemBody, WeightedAnswer
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.locales import NO_LOCALE


def check(body: ItemBody, right: str, wrong: str) -> None:
    """Score answers that are separated by semicolons."""
    body.validate("")
    expected = dict.fromkeys(right.split(";"), 1) | dict.fromkeys(wrong.split(";"), 0)
    assert {text: body.evaluate(Response(0, (text,))).fraction for text in expected} == expected


def algebraic(key: str, form: AlgebraicForm = "any", variables: str = "x, y a b I N v0") -> Algebraic:
    return Algebraic((WeightedAnswer(key, FULL_CREDIT),), variables, form)


@pytest.mark.parametrize(
    ("key", "right", "wrong"),
    [
        ("2x+3", "2x + 3;2x+ 3", "2x 3;3+2x"),
        ("y = 2 * (x - 1)", "y=2*(x−1)", "y=2*(x+1)"),
        ("x-1", "x – 1", "x 1"),
        ("A∪B⇌a⋅b", "A ∪ B ⇌ a ⋅ b", "A ∩ B ⇌ a ⋅ b"),
        ("[1,2)", "[1, 2);[ 1 , 2 )", "(1, 2);[12)"),
        ("1,2", "1,2", "12"),
        ("ice cream", "Ice  cream", "ice"),
        ("* cat", "a cat;pet - cat", "bobcat"),
        ("1 1/2", "1 1 / 2", "11/2"),
    ],
)
def test_short_answers_ignore_spaces_only_around_operators(key: str, right: str, wrong: str) -> None:
    check(ShortAnswer((WeightedAnswer(key, FULL_CREDIT),), wildcards=True), right, wrong)


@pytest.mark.parametrize(
    ("key", "form", "right", "wrong"),
    [
        (
            "2x+3",
            "any",
            "2x + 3;3+2x;y = x+x+3;f(x)=2(x+1½);2×[x+1,5]",
            "2x+3.000000001",
        ),
        ("12ab", "any", "3(4)ba;a*12b", "7ab;12;12a"),
        ("2N I^2 v0", "any", "2v0I²N;2I**2Nv0", "-2Nv0"),
        ("-x^2/2", "any", "-½x²;-1/2x^2;-2^-1x^2", "(-x)^2/2;-1/(2x^2)"),
        ("x+1", "any", "(x²-1)/(x-1);x+sin(y)^2+cos(y)^2;ln(e^x)+tan(pi/4)", "sqrt(x²)+1;|x+1|;x+1+0/0"),
        ("sqrt(xy)", "any", "(xy)^0.5", "y√x;√x√y"),
        ("sqrt(1-x²)", "any", "sqrt((1-x)(1+x))", "1-x;sqrt(x²-1)"),
        ("|x-50|", "any", "abs(50-x)", "50-x"),
        ("x^200+6*10^-34", "any", "6/10^34+x^200", "x^200"),
        ("0", "any", "x/3*3-x", "x^100"),
        ("x²+2x+1", "expanded", "1+2x+x*x;x²+x+x+1", "(x+1)²;x(x+2)+1;x²-(-2x-1);(x+1)(x+1)+0"),
        ("2x", "any", "g(x)=2x", "g(x)=2"),
        ("x²+2x+1", "expanded", "x^(1+1)+2x+1", "(x+1)^(1+1);(x+1)^(4/2)"),
        ("6x²+2πx", "collected", "2xπ+x²*6", "2x*3x+2πx;2*3x²+2πx;6x*x+2πx"),
        ("x^5/2", "collected", "½x^5;0.5x^5;1/2x^5", "x²x³/2;x^6/(2x)"),
        ("2x+3", "collected", "3+2x", "x+x+3;2(x+1)+1"),
        ("(x+1)(x+2)", "factorised", "(2+x)(x+1);(-x-1)(-x-2)", "x²+3x+2;1(x²+3x+2);x(x+3)+2;x(x+3+2/x)"),
        ("4x(x+2)", "factorised", "(x+2)4x", "2x(2x+4);4(x²+2x);2x(x+x+4)"),
        ("(2x+1)²", "factorised", "(2x+1)(1+2x);4(x+½)²", "(4x²+4x+1)^1"),
        ("(x²+1)(x²-1)", "factorised", "(x²+1)(x-1)(x+1);-(1-x²)(1+x²)", "(x-1)(x³+x²+x+1)"),
    ],
)
def test_equivalent_expressions_in_the_required_form_match(
    key: str, form: AlgebraicForm, right: str, wrong: str
) -> None:
    check(algebraic(key, form), right, wrong)


@given(st.integers(-99, 99), st.integers(-99, 99), st.integers(-2, 2))
def test_a_product_matches_only_its_own_expansion(a: int, b: int, error: int) -> None:
    response = Response(0, (f"x^2{a + b:+}x{a * b + error:+}",))
    assert algebraic(f"(x{a:+})(x{b:+})").evaluate(response).fraction == (error == 0)


@pytest.mark.parametrize(
    "text",
    [
        "9^9^9^9",
        "(x+1)^999999",
        "((9^999)^999)^999",
        "(" * 99 + "x" + ")" * 99,
        "-" * 200 + "x",
        "x+" * 9_000,
    ],
    ids=lambda text: text[:20],
)
def test_an_absurdly_large_expression_is_refused(text: str) -> None:
    with pytest.raises(UnreadableExpressionError, match="too large"):
        parse_expression(text, ("x",))


@given(st.lists(st.sampled_from([*"xye09.,+-*/^()|²½√=_ ", "999", "ln(", "tan(", "exp("])).map("".join))
def test_any_text_is_scored_and_an_unreadable_one_needs_review(text: str) -> None:
    body = algebraic("x", "factorised")
    fraction = body.evaluate(Response(0, (text,))).fraction
    is_unreadable = read_input(text, body.fields()[0], NO_LOCALE).is_unreadable
    assert fraction in ((None,) if is_unreadable else (0, 1, None))


@pytest.mark.parametrize(
    ("text", "reading"),
    [
        ("1/2x", "Read as (1/2)·x"),
        ("2^xy-(a-b)^2", "Read as 2^(x)·y − (a − b)²"),
        ("2z", "“z” is not a variable"),
        ("2(x", "incomplete"),
        ("__import__('os')", "“_” is not expected"),
    ],
)
def test_the_reading_shows_the_grouping_or_the_fault(text: str, reading: str) -> None:
    assert reading in read_input(text, algebraic("x").fields()[0], NO_LOCALE).text


@pytest.mark.parametrize(
    ("body", "message"),
    [
        (algebraic("2z"), "not a variable"),
        (algebraic("x", variables="x, 2y"), "cannot be a variable"),
        (algebraic("x/0"), "too few real values"),
        (algebraic("1,500x"), "two ways"),
        (algebraic("2(x+1)", "expanded"), "required form"),
        (algebraic("2x+2", "factorised"), "required form"),
    ],
)
def test_an_unusable_algebraic_key_is_refused(body: Algebraic, message: str) -> None:
    with pytest.raises(InvalidItemError, match=message):
        body.validate("")


@pytest.mark.parametrize(
    ("pattern", "right", "wrong"),
    [("*sun*", "sun;the sun rises", "moon"), ("a*b*b", "abb;a b c b", "ab;acb;bb"), ("ab*ba", "abba", "aba")],
)
def test_text_between_wildcards_must_occur_in_order_without_overlap(
    pattern: str, right: str, wrong: str
) -> None:
    check(ShortAnswer((WeightedAnswer(pattern, FULL_CREDIT),), wildcards=True), right, wrong)
