"""Mastery and review dates depend only on the set of a student's results."""

import random
from datetime import date, datetime, timedelta

import pytest
from msgspec.structs import replace

from lms_desktop.client.tutor.mastery import AnswerTally, SkillMastery, derive_mastery, question_skills
from lms_desktop.client.tutor.practice_results import pack_results
from lms_desktop.school.deadlines import DAY, HOUR, MINUTE, from_local
from lms_desktop.school.quizzes.practice_results import MAX_SKILL_LENGTH, PADDED_RESULTS_BYTES, PracticeResult
from lms_desktop.wire import encode
from tests.support.quizzes.quiz_items import ITEMS

ZONE = "Pacific/Auckland"
MONDAY = date(2027, 3, 1)
NOON = from_local(datetime(2027, 3, 1, 12), ZONE)


def result(time: int, is_correct: bool = True, item: int = 0) -> PracticeResult:
    return PracticeResult("Fractions", 7, item, time, is_correct)


def mastery(*results: PracticeResult, now: int | None = None) -> SkillMastery:
    (state,) = derive_mastery(results, ZONE, now or max(result.time for result in results))
    return state


def test_a_question_without_skills_counts_as_its_category_or_else_its_quiz() -> None:
    item = replace(ITEMS["numeric"], category="Unit 1/Loops")
    assert question_skills(replace(item, skills=(" a  b", "c", "a b", " ")), "Quiz") == ("a b", "c")
    assert question_skills(replace(item, skills=(" ",)), "Quiz") == ("Unit 1/Loops",)
    assert question_skills(replace(item, category=""), "Quiz") == ("Quiz",)
    assert question_skills(replace(item, skills=("x" * 1000,)), "Quiz") == ("x" * MAX_SKILL_LENGTH,)


def test_a_missed_skill_is_due_from_the_next_midnight_of_the_school() -> None:
    missed = result(NOON, False)
    assert mastery(missed).next_review == MONDAY + timedelta(days=1)
    assert not mastery(missed, now=NOON + 12 * HOUR - 1).is_due
    assert mastery(missed, now=NOON + 12 * HOUR).is_due


def test_intervals_grow_up_to_a_year_and_shrink_after_a_miss() -> None:
    results = [result(NOON)]
    intervals = []
    for _review in range(6):
        state = mastery(*results)
        intervals.append((state.next_review - state.last_practised).days)
        results.append(result(NOON + (state.next_review - MONDAY).days * DAY))
    assert intervals == [2, 11, 46, 163, 365, 365]
    state = mastery(*results[:3], replace(results[3], is_correct=False))
    assert (state.next_review - state.last_practised).days < 11


def test_the_hour_of_a_review_does_not_matter() -> None:
    early, late = (
        mastery(*(result(NOON + day * (DAY + drift)) for day in range(10))) for drift in (-MINUTE, MINUTE)
    )
    assert early == late


@pytest.mark.parametrize("is_correct", [True, False])
def test_all_the_answers_of_a_day_are_one_review(is_correct: bool) -> None:
    earlier = [result(NOON - 13 * DAY), result(NOON - 11 * DAY)]
    many = mastery(*earlier, *(result(NOON + item, is_correct, item) for item in range(20)))
    assert many.next_review == mastery(*earlier, result(NOON, is_correct)).next_review


@pytest.mark.parametrize(("correct", "is_recalled"), [(3, False), (4, True)])
def test_a_review_needs_four_fifths_right(correct: int, is_recalled: bool) -> None:
    assert mastery(*(result(NOON, item < correct, item) for item in range(5))).is_recalled is is_recalled


def test_only_the_first_try_of_a_day_counts() -> None:
    state = mastery(result(NOON + 1), result(NOON, False), result(NOON + 2))
    assert (state.checked, state.is_recalled) == (AnswerTally(0, 1), False)


def test_order_and_duplicates_change_nothing(seed: int) -> None:
    generator = random.Random(seed)
    results = [
        result(NOON + generator.randrange(60) * DAY, generator.random() < 0.9, generator.randrange(3))
        for _answer in range(40)
    ]
    assert mastery(*generator.sample(results * 2, 80)) == mastery(*results)


def test_self_marked_answers_schedule_reviews_but_are_counted_apart() -> None:
    state = mastery(replace(result(NOON), is_self_marked=True))
    assert (state.checked, state.self_marked) == (AnswerTally(), AnswerTally(1, 1))
    assert state.next_review == mastery(result(NOON)).next_review


def test_results_from_the_future_postpone_nothing() -> None:
    future = result(NOON + 3650 * DAY)
    assert mastery(future, now=NOON).is_due
    assert mastery(result(NOON), future, now=NOON).next_review == mastery(result(NOON)).next_review


def test_batches_fit_their_padding_and_do_not_depend_on_the_answers() -> None:
    skills = ["𝑥" * MAX_SKILL_LENGTH] * 5 + ["x"] * 300
    right = [replace(result(NOON), skill=skill) for skill in skills]
    batches = pack_results(right)
    assert [result for batch in batches for result in batch.results] == right
    assert max(len(encode(batch)) for batch in batches) <= PADDED_RESULTS_BYTES
    wrong = pack_results(replace(result, is_correct=False, is_self_marked=True) for result in right)
    assert [len(batch.results) for batch in wrong] == [len(batch.results) for batch in batches]
