"""Partial credit, graders' marks and the score of an attempt."""

from fractions import Fraction

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.attempt_scores import (
    ResponseMark,
    ScoredResponse,
    attempt_total,
    counted_attempt,
    score_response,
)
from lms_desktop.assessment.items import AnyBody, QuizItem
from lms_desktop.assessment.prompts import Response, ResponseFile
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, RandomDraw, build_quiz
from lms_desktop.assessment.types.base import FULL_CREDIT, InvalidItemError, WeightedAnswer, credit_fraction
from lms_desktop.assessment.types.blanks import Blank, FillInBlanks
from lms_desktop.assessment.types.multiple_choice import MultipleChoice, balanced_credits
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.assessment.types.true_false import TrueFalse
from tests.support.quizzes.quiz_items import ITEMS, answers, sample_quiz

CHOICE = SingleChoice(answers(right=100, half=50, wrong=0, penalised=-50))
BLANKS = FillInBlanks((Blank(CHOICE, 3), Blank(CHOICE, 1)))
MULTIPLE = MultipleChoice(answers(bat=60, whale=60, stone=0, owl=-50))


def earned(body: AnyBody, *values: str, out_of: int = 1000) -> int | None:
    return QuizItem("?", body).review(Response(0, values), out_of).points


def score(item: QuizItem, *values: str, mark: int | None = None, withdrawn: bool = False) -> ScoredResponse:
    return score_response(
        item, item.prompt(), Response(0, values), ResponseMark(mark), is_withdrawn=withdrawn
    )


@pytest.mark.parametrize(
    ("body", "values", "partial", "strict"),
    [
        (ITEMS["matching"].body, ("2", "1"), 1000, 1000),
        (ITEMS["matching"].body, ("2", "0"), 500, 0),
        (ITEMS["matching"].body, ("", "1"), 500, 0),
        (ITEMS["matching"].body, ("1", "2"), 0, 0),
        (BLANKS, ("0", "0"), 1000, 1000),
        (BLANKS, ("0", "1"), 875, 0),
        (BLANKS, ("0",), 750, 0),
        (BLANKS, ("0", "3"), 625, 0),
        (BLANKS, ("3", "0"), 0, 0),
        (MULTIPLE, ("1,0",), 1000, 1000),
        (MULTIPLE, ("0",), 600, 0),
        (MULTIPLE, ("0,1,2",), 1000, 0),
        (MULTIPLE, ("0,1,3",), 700, 0),
        (MULTIPLE, ("3",), 0, 0),
    ],
)
def test_partial_credit_and_all_or_nothing(
    body: AnyBody, values: tuple[str, ...], partial: int, strict: int
) -> None:
    assert earned(body, *values) == partial
    assert earned(replace(body, all_or_nothing=True), *values) == strict


@pytest.mark.parametrize(
    ("credit", "chosen", "points"),
    [(3_330_000, "0,1,2", 3000), (3_320_000, "0,1,2", 2988), (3_330_000, "0", 999), (3_333_333, "0", 1000)],
)
def test_rounded_thirds_add_up_to_full_points(credit: int, chosen: str, points: int) -> None:
    body = MultipleChoice(tuple(WeightedAnswer(text, credit) for text in "abc"))
    assert earned(body, chosen, out_of=3000) == points


def test_only_a_nearly_exact_third_is_read_as_one() -> None:
    assert (credit_fraction(3_333_333), credit_fraction(3_333_000)) == (Fraction(1, 3), Fraction("0.3333"))


def test_question_needs_a_correct_option() -> None:
    with pytest.raises(InvalidItemError, match="No answer is marked as correct"):
        SingleChoice(answers(wrong=0, penalised=-50)).validate("?")


def test_each_wrong_option_cancels_one_correct_option() -> None:
    assert balanced_credits([True, False]) == [FULL_CREDIT, -FULL_CREDIT]
    assert balanced_credits([True, False, True]) == [FULL_CREDIT // 2, -FULL_CREDIT // 2, FULL_CREDIT // 2]


@pytest.mark.parametrize(("answer", "points"), [(True, [1000, 0, 0]), (False, [0, 1000, 0])])
def test_first_option_means_true(answer: bool, points: list[int]) -> None:
    assert [earned(TrueFalse(answer), value) for value in ("0", "1", "")] == points


def test_points_round_half_up() -> None:
    quarter = SingleChoice(answers(quarter=25, right=100))
    assert [earned(quarter, "0", out_of=points) for points in (1, 2, 3, 10)] == [0, 1, 1, 3]


def test_review_has_the_credit_of_each_part_and_the_matching_feedback() -> None:
    item = replace(ITEMS["matching"], feedback="Always", correct_feedback="Yes", incorrect_feedback="No")
    half = item.review(Response(0, ("2", "0")), 100)
    assert (half.credit, half.parts, half.feedback) == (FULL_CREDIT // 2, (FULL_CREDIT, 0), "No\n\nAlways")
    assert item.review(Response(0, ("2", "1")), 100).feedback == "Yes\n\nAlways"
    assert replace(item, body=ITEMS["essay"].body).review(Response(0, ("Tilt",)), 100).feedback == "Always"


@pytest.mark.parametrize(("mark", "points"), [(None, 100), (0, 0), (25, 25), (101, 100)])
def test_mark_replaces_the_key_up_to_the_maximum(mark: int | None, points: int) -> None:
    scored = score(QuizItem("?", CHOICE), "0", mark=mark)
    assert (scored.points, scored.result.review.credit) == (points, FULL_CREDIT * points // 100)
    assert not scored.is_manual


def test_only_real_answers_wait_for_a_grader() -> None:
    for scored in (score(ITEMS["essay"], " \n"), score(ITEMS["text_only"], "stray")):
        assert (scored.points, scored.result.review.credit, scored.is_manual) == (0, 0, False)
    assert ITEMS["file_upload"].review(Response(0, files=(ResponseFile("map.png", 1),)), 100).points is None
    assert attempt_total([score(ITEMS["essay"], "Tilt", withdrawn=True)]) == 200


def test_penalty_reduces_other_questions_but_not_below_zero() -> None:
    right, penalised = (score(QuizItem("?", CHOICE), value) for value in "03")
    assert [attempt_total([right, *[penalised] * count]) for count in (0, 1, 3)] == [100, 50, 0]


@pytest.mark.parametrize(("totals", "highest"), [([1, 0], 0), ([5, 9, 7], 1), ([9, 9, 7], 1)])
def test_counted_attempt(totals: list[int], highest: int) -> None:
    assert counted_attempt(totals, QuizSettings()) == highest
    assert counted_attempt(totals, QuizSettings(counted_attempt="latest")) == len(totals) - 1


def test_points_possible_count_every_draw_and_no_passage() -> None:
    bank = {0: replace(ITEMS["text_only"], points=100)} | dict.fromkeys(range(1, 6), ITEMS["essay"])
    plan = QuizPlan((FixedQuestion(0), FixedQuestion(1), RandomDraw("", 3, 50)))
    assert build_quiz(plan, bank, b"").points == 350


def test_correction_leaves_the_other_questions_in_place() -> None:
    key = sample_quiz("essay", "true_false", "matching")
    first, second, third = key.items
    corrected = replace(second, feedback="Sorry")
    assert key.corrected(1, corrected).items == (first, corrected, third)


def test_shuffled_options_keep_their_ids() -> None:
    field = replace(CHOICE.fields()[0], order=(2, 0, 3, 1))
    assert field.displayed_options == [(2, "wrong"), (0, "right"), (3, "penalised"), (1, "half")]
