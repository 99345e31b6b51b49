"""Checking and shifting the dates of assignments and quizzes."""

from datetime import datetime, timedelta

import pytest
from msgspec.structs import replace

from lms_desktop.client.courses.dates import require_ordered_dates, shift_dates
from lms_desktop.client.coursework.posting import PostTarget
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.deadlines import NO_DUE_DATE, from_local
from lms_desktop.school.quizzes.bank import QuizDraft

ZONE = "Europe/Oslo"


def march(day: int, hour: int = 9, minute: int = 0) -> int:
    """The clocks go from 02:00 to 03:00 on the 28th."""
    return from_local(datetime(2027, 3, day, hour, minute), ZONE)


ESSAY = Assignment("Essay", "", None, march(22), ZONE, 1_000, opens=march(20), closes=march(23))


def dates(content: Assignment | QuizDraft) -> tuple[int | None, ...]:
    return content.opens, content.due, content.closes


def test_all_dates_keep_their_time_of_day_across_daylight_saving() -> None:
    assert dates(shift_dates(ESSAY, timedelta(days=7), ZONE)) == (march(27), march(29), march(30))


@pytest.mark.parametrize("due", [0, NO_DUE_DATE])
def test_absent_dates_stay_absent(due: int) -> None:
    quiz = QuizDraft("Quiz", due=due, closes=march(23))
    assert dates(shift_dates(quiz, timedelta(days=7), ZONE)) == (None, due, march(30))


def test_dates_stay_in_order_around_the_hour_that_is_skipped() -> None:
    essay = replace(ESSAY, opens=march(21, 2, 30), due=march(21, 3), closes=march(21, 3, 15))
    assert dates(shift_dates(essay, timedelta(days=7), ZONE)) == (march(28, 3, 30),) * 3


def test_posting_with_another_due_date_moves_the_other_dates_with_it() -> None:
    copy = PostTarget(1, due=march(29, 11)).with_dates(ESSAY, ZONE)
    assert dates(copy) == (march(27, 11), march(29, 11), march(30, 11))


def test_posting_days_later_moves_work_that_has_no_due_date() -> None:
    copy = PostTarget(1, days=7).with_dates(replace(ESSAY, due=NO_DUE_DATE), ZONE)
    assert dates(copy) == (march(27), NO_DUE_DATE, march(30))


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (replace(ESSAY, closes=march(19)), "closing date is before the opening date"),
        (replace(ESSAY, closes=march(21)), "closing date is before the due date"),
        (replace(ESSAY, opens=march(22, 10)), "opening date is after the due date"),
    ],
)
def test_error_names_the_dates_that_are_out_of_order(content: Assignment, message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        require_ordered_dates(content)
