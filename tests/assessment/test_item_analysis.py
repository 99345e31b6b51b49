"""Totals of attempts, and statistics of questions."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.attempt_scores import (
    ResponseMark,
    ScoredResponse,
    attempt_total,
    counted_attempt,
    score_response,
)
from lms_desktop.assessment.item_analysis import ItemStatistics, analyse_items
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import QuizKey, QuizSettings
from lms_desktop.client.quizzes.review import encode_review
from tests.support.quizzes.quiz_items import ITEMS


def scored(
    kind: str, value: str, index: int = 0, points: int | None = None, *, is_withdrawn: bool = False
) -> ScoredResponse:
    item = ITEMS[kind]
    return score_response(
        item, item.prompt(index), Response(index, (value,)), ResponseMark(points), is_withdrawn=is_withdrawn
    )


def test_only_an_answered_essay_waits_for_a_grader() -> None:
    assert attempt_total([scored("short_answer", "Lisbon"), scored("essay", "tilt")]) is None
    assert attempt_total([scored("essay", " "), scored("file_upload", ""), scored("text_only", "")]) == 0
    assert attempt_total([scored("essay", "tilt", is_withdrawn=True)]) == 200
    assert (
        attempt_total([scored("essay", "tilt", points=50), scored("short_answer", "Lisbon", points=0)]) == 50
    )


def test_highest_attempt_is_unknown_until_all_are_graded() -> None:
    assert counted_attempt([100, 300, 200], QuizSettings()) == 1
    assert counted_attempt([None, 300], QuizSettings()) == 0
    assert counted_attempt([None, 300, 0], QuizSettings(counted_attempt="latest")) == 2


def test_difficulty_discrimination_and_distractors() -> None:
    choices = ("0000", "0000", "0010", "1010", "1110", "2110")  # option 0 is correct
    attempts = [[scored("single_choice", value, index) for index, value in enumerate(row)] for row in choices]
    statistics = analyse_items(attempts)
    assert statistics[0].difficulty == 0.5
    assert statistics[0].discrimination == pytest.approx(2 / 6**0.5)  # r(111000, 332211), by hand
    assert statistics[0].option_counts(attempts[0][0].prompt.fields[0], 0) == {0: 3, 1: 2, 2: 1}
    assert (statistics[3].difficulty, statistics[3].discrimination) == (1, None)
    assert analyse_items(attempts[:4])[0].discrimination is None


@pytest.mark.parametrize(
    ("kind", "average", "discrimination", "is_suspect"),
    [
        ("single_choice", 0.2, -0.1, True),
        ("single_choice", 0.4, -0.5, False),
        ("single_choice", 0.2, 0.1, False),
        ("single_choice", 0.2, None, False),
        ("true_false", 0.4, -0.1, True),
        ("short_answer", 0.1, -0.1, True),
    ],
)
def test_a_key_is_suspect_only_below_chance(
    kind: str, average: float, discrimination: float | None, is_suspect: bool
) -> None:
    assert ItemStatistics((scored(kind, "0"),), average, discrimination).suggests_wrong_key == is_suspect


@pytest.mark.parametrize("show_answers", [False, True])
def test_review_has_the_key_only_if_allowed_and_its_size_hides_the_result(show_answers: bool) -> None:
    item = replace(ITEMS["short_answer"], incorrect_feedback="SECRET " * 2_000)
    key = QuizKey(QuizSettings(show_answers=show_answers), (), (item,))
    right, wrong = (
        encode_review(
            key,
            1,
            1,
            [score_response(item, item.prompt(), Response(0, (city,)), ResponseMark())],
            show_answers=show_answers,
        )
        for city in ("Lisbon", "Madrid")
    )
    assert len(right) == len(wrong)
    assert (b"Lisbon" in wrong, b"SECRET" in wrong) == (show_answers, show_answers)
