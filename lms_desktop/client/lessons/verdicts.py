"""The one rule that judges a student's answers to a poll: which one counts, and whether it is right.

The chart, the tiles, the running totals and the student's bar all call `judge`. It depends only on the poll's
record and on what the student signed, so every computer gives the same verdict, whatever its clock.

A quiz's own scoring marks the answers. Of those that it would leave to staff, a text that nearly matches is
right, because nothing is graded. A number stays unmarked: only its reader can tell "12 cm" from "12 million".
"""

from collections.abc import Iterable
from typing import NamedTuple

from msgspec.structs import replace

from lms_desktop.assessment.items import AnyBody
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.school.lessons import LessonPoll


class TimedAnswer(NamedTuple):
    """One of a student's answers. Times are Unix ms.

    Attributes:
        given_at: By the student's clock. It rises with each of their answers to a poll.
        arrived_at: When a storage node had it at the latest, by the reader's clock.
    """

    given_at: int
    arrived_at: int
    response: Response


class PollVerdict(NamedTuple):
    """What became of one student's answers.

    Attributes:
        response: The last answer that was in time, or None if there is none or it is empty.
        is_correct: None without a `response` or a key, or if it cannot be marked.
        has_late_answer: They answered again, or for the first time, after Reveal.
    """

    response: Response | None = None
    is_correct: bool | None = None
    has_late_answer: bool = False


def judge(poll: LessonPoll, key: AnyBody | None, answers: Iterable[TimedAnswer]) -> PollVerdict:
    """Judge all of one student's answers to a poll, in any order."""
    ordered = sorted(answers, key=lambda answer: answer.given_at)
    in_time = [answer for answer in ordered if is_in_time(poll, answer)]
    has_late_answer = bool(ordered) and not is_in_time(poll, ordered[-1])
    if not in_time or not in_time[-1].response.is_answered:
        return PollVerdict(has_late_answer=has_late_answer)
    response = in_time[-1].response
    return PollVerdict(response, is_correct(key, response), has_late_answer)


def is_in_time(poll: LessonPoll, answer: TimedAnswer) -> bool:
    """Return whether an answer was given before Reveal. If so, it counts whenever it arrives."""
    if poll.ended_at is None or answer.given_at <= poll.ended_at:
        return True
    if poll.also_in_time is None:  # The school has a computer that could not read that list.
        return answer.arrived_at <= poll.ended_at
    return answer.given_at in poll.also_in_time


def is_correct(key: AnyBody | None, response: Response) -> bool | None:
    """Return whether an answer is fully right, or None if there is no key or it cannot be marked."""
    if key is None:
        return None
    fraction = key.evaluate(response).fraction
    if fraction is not None:
        return fraction == 1
    if isinstance(key, ShortAnswer):
        return _is_near_a_right_text(key, response)
    return None


def _is_near_a_right_text(key: ShortAnswer, response: Response) -> bool:
    right = tuple(answer for answer in key.answers if answer.credit == FULL_CREDIT)
    return replace(key, answers=right).evaluate(response).fraction in (None, 1)
