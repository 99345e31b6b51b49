"""Scoring, draws, and the separation of prompts from keys."""

from fractions import Fraction
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.items import BODY_TYPES, QuizItem, item_image
from lms_desktop.assessment.numbers import parse_quantity
from lms_desktop.assessment.prompts import ItemImage, Response
from lms_desktop.assessment.quiz import (
    FixedQuestion,
    InvalidQuizError,
    QuizContent,
    QuizKey,
    QuizPlan,
    QuizSettings,
    RandomDraw,
    as_bank_item,
    build_quiz,
)
from lms_desktop.assessment.types.base import InvalidItemError
from lms_desktop.assessment.types.blanks import Blank, FillInBlanks
from lms_desktop.assessment.types.matching import Matching, MatchingPair
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.wire import decode, encode
from tests.support.quizzes.quiz_items import ITEMS, answers, sample_quiz

SEEDS = [bytes([number]) for number in range(30)]
BANK = {number: replace(ITEMS["single_choice"], category="a/b" if number < 3 else "a") for number in range(8)}


@pytest.mark.parametrize(
    ("value", "texts"),
    [
        (Fraction(3, 2), ["1,5", "1.5", "3/2", "1 1/2", "15e-1", "1.500", "+1.5 eV", "$1.50"]),
        (1500, ["1,500", "1 500", "1.500,0", "1,500.0", "1'500 m"]),
        (3 * 10**8, ["3x10^8", "3 × 10⁸ m/s", "3*10**8", "3E8", "3·10^(8)", "300.000.000"]),
        (Fraction(-1, 1000), ["−0,001", "-10^-3", "-.001"]),
        (None, ["", "m", "1/0", "1,2,3", "1e99999", "2+3", "3x4", "nan", "1 2"]),
    ],
)
def test_typed_numbers_are_read_exactly(value: Fraction | None, texts: list[str]) -> None:
    for text in texts:
        quantity = parse_quantity(text)
        assert (quantity.value if quantity else None) == value, text


def test_an_ambiguous_comma_is_scored_in_the_students_language() -> None:
    scores = [
        ITEMS["numeric"].review(Response(0, ("1,500",), (), comma), 100).points for comma in (True, False)
    ]
    assert scores == [100, 0]


@pytest.mark.parametrize(
    ("kind", "values", "points"),
    [
        ("single_choice", ("0,1,2",), 0),
        ("multiple_choice", ("0,0",), 50),
        ("multiple_choice", ("0,1,2",), 50),
        ("multiple_choice", ("2",), 0),
        ("numeric", ("155 cm",), 100),
        ("numeric", ("1.551",), 0),
        ("numeric", ("1.5 kg",), None),
        ("short_answer", (" lisbon ",), 100),
        ("blanks", ("101", "snow", "0"), 75),
        ("matching", ("2", "0"), 50),
        ("essay", ("Tilt",), None),
    ],
)
def test_partial_credit(kind: str, values: tuple[str, ...], points: int | None) -> None:
    assert ITEMS[kind].review(Response(0, values), 100).points == points


@pytest.mark.parametrize("kind", BODY_TYPES)
def test_the_solution_earns_everything_and_nonsense_nothing(kind: str) -> None:
    item = sample_quiz(kind).items[0]
    item.validate()
    assert item.review(Response(0), 100).points == 0
    if solution := item.body.solution():
        assert item.review(Response(0, solution), 100).points == 100
        has_number = any(field.kind == "numeric" for field in item.body.fields())
        assert item.review(Response(0, ("-1,²,999",) * 9), 100).points == (None if has_number else 0)


def test_content_has_no_key_names_or_feedback() -> None:
    key = decode(QuizKey, encode(sample_quiz()))
    assert b"SECRET" not in encode(decode(QuizContent, encode(key.content())))
    shown, hidden = item_image(b"1", ".png"), item_image(b"2", ".png")
    item = replace(
        ITEMS["essay"], text=f"![]({shown.name})", feedback=f"![]({hidden.name})", images=(hidden, shown)
    )
    assert item.prompt().images == (shown,)


def test_option_ids_do_not_reveal_the_key() -> None:
    keys = [build_quiz(QuizPlan((FixedQuestion(0),)), BANK, secret) for secret in SEEDS]
    assert {key.items[0].body.solution() for key in keys} == {("0",), ("1",), ("2",)}
    other_key = Matching((MatchingPair("France", "Bern"), MatchingPair("Norway", "Bern")), ("Paris", "Oslo"))
    assert other_key.fields() == ITEMS["matching"].body.fields()


def test_overlapping_draws_are_repeatable_and_never_repeat_a_question() -> None:
    key = build_quiz(QuizPlan((RandomDraw("a", 3, 50), RandomDraw("a/b", 2), FixedQuestion(0))), BANK, b"")
    draws = [key.content().draw(seed) for seed in SEEDS]
    assert draws == [key.content().draw(seed) for seed in SEEDS]
    assert len(set(draws)) > 20
    for prompts in draws:
        assert len({prompt.item for prompt in prompts}) == 6
        assert [prompt.points for prompt in prompts] == [50, 50, 50, 100, 100, 200]


def test_too_few_questions_for_a_draw() -> None:
    with pytest.raises(InvalidQuizError, match=r"9 needed, 8 available \(a\). Add questions"):
        build_quiz(QuizPlan((RandomDraw("a", 6), RandomDraw("a/b", 3))), BANK, b"")


def test_shuffled_questions_stay_below_their_passage() -> None:
    key = sample_quiz(
        "essay", "text_only", "numeric", "blanks", settings=QuizSettings(shuffle_questions=True)
    )
    orders = {" ".join(prompt.kind for prompt in key.content().draw(seed)) for seed in SEEDS}
    assert orders == {"essay text_only numeric blanks", "essay text_only blanks numeric"}


def test_a_correction_may_change_the_key_but_not_the_options() -> None:
    key = sample_quiz("single_choice", settings=QuizSettings(shuffle_options=False))
    key = key.corrected(0, replace(key.items[0], body=SingleChoice(answers(Mercury=0, Venus=100, Mars=0))))
    assert key.review(key.content().draw(b""), [Response(0, ("1",))])[0].points == 200
    with pytest.raises(InvalidQuizError):
        key.corrected(0, replace(key.items[0], body=SingleChoice(answers(Venus=100, Mercury=0, Mars=0))))


_PICTURE = ItemImage("flask.png", b"water")
_ASKED = QuizItem("Name this: ![](flask.png)", SingleChoice(answers(Water=100, Oil=0)), images=(_PICTURE,))


@pytest.mark.parametrize(
    ("published", "changes"),
    [
        (_ASKED, {"text": "Do not name this: ![](flask.png)"}),
        (_ASKED, {"images": (replace(_PICTURE, data=b"oil"),)}),
        (_ASKED, {"body": SingleChoice(answers(Water=100, Ice=0))}),
        (_ASKED, {"body": SingleChoice(answers(Water=100, Oil=0), shuffle=False)}),
        (ITEMS["algebraic"], {"body": replace(ITEMS["algebraic"].body, form="any")}),
        (ITEMS["short_answer"], {"body": ITEMS["essay"].body}),
    ],
    ids=["text", "picture", "option", "shuffling", "required form", "type"],
)
def test_a_correction_cannot_change_what_students_are_asked(
    published: QuizItem, changes: dict[str, Any]
) -> None:
    key = build_quiz(QuizPlan((FixedQuestion(1),), QuizSettings(shuffle_options=False)), {1: published}, b"")
    with pytest.raises(InvalidQuizError, match="question that students are asked") as error:
        key.corrected(0, replace(published, **changes))
    assert "withdraw the question" in error.value.hint


def test_a_correction_may_add_a_picture_to_the_feedback() -> None:
    key = build_quiz(QuizPlan((FixedQuestion(1),)), {1: _ASKED}, b"")
    item = replace(key.items[0], feedback="![](h2o.png)", images=(_PICTURE, ItemImage("h2o.png", b"model")))
    assert key.corrected(0, item).items == (item,)


def test_an_ambiguous_comma_in_a_key_is_refused() -> None:
    Numeric((NumericAnswer("1,5", "0,001"),)).validate("")
    with pytest.raises(InvalidItemError, match=r"Write 1500 or 1\.500"):
        Numeric((NumericAnswer("1,500"),)).validate("")


def test_a_published_question_returns_to_the_bank_in_its_authors_order() -> None:
    bank = dict(enumerate(ITEMS.values(), 100))
    for secret in SEEDS:
        key = build_quiz(QuizPlan(tuple(map(FixedQuestion, bank))), bank, secret)
        for source, item in zip(key.sources, key.items, strict=True):
            assert as_bank_item(item, bank[source]) == bank[source]


def test_every_option_with_full_credit_is_correct() -> None:
    body = SingleChoice(answers(blue=100, red=50, green=100))
    assert body.correct_options(0) == [0, 2]
    assert FillInBlanks((Blank(body),)).correct_options(0) == [0, 2]
