"""The student's screen and the teacher's chart agree, whatever the clocks and the computers do."""

import asyncio
import time
from unittest.mock import patch

import pytest

from lms_desktop.assessment.items import QuizItem
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.lessons import own_answer, teaching
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.questions import choice_question, number_question
from lms_desktop.client.lessons.rounds import RoundPlan, RoundPlayer
from lms_desktop.client.lessons.steps import load_own_step
from tests.e2e.lab import sign_in
from tests.support.async_tests import async_test
from tests.support.courses.lessons import answer_poll, count_poll, open_poll


async def ask(room):
    await teaching.ask(room.instructor, room.course, choice_question(correct=1))
    return await open_poll(room.students[0])


async def outcome(room, own):
    """Return what the student reads, and the verdict of a teacher's app that has only just started."""
    student = room.students[0]
    poll = (await load_own_step(student)).poll
    await own.refresh(poll)
    return own.describe(poll)[0], (await count_poll(room.instructor, poll)).verdicts.get(
        student.person.number
    )


@async_test
async def test_an_answer_that_reveal_counted_is_in_time_although_the_teachers_clock_is_slow(classroom):
    poll = await ask(classroom)
    own = OwnPollAnswer(classroom.students[0], poll)
    own.choose(1)
    await own.send()
    with patch.object(teaching, "poll_time", return_value=int(time.time() * 1000) - 25_000):
        await teaching.reveal(classroom.instructor, poll)
    assert await outcome(classroom, own) == ("Correct", True)


@async_test
async def test_the_first_device_shows_the_verdict_on_the_answer_from_the_second(classroom):
    poll = await ask(classroom)
    first = OwnPollAnswer(classroom.students[0], poll)
    first.choose(1)
    await first.send()
    await answer_poll(await sign_in(classroom.school, "mia"), 0)
    await teaching.reveal(classroom.instructor, poll)
    assert await outcome(classroom, first) == ("Not quite. Correct answer: B", False)
    assert first.chosen == [0]


@async_test
async def test_a_late_change_on_another_computer_leaves_the_earlier_answer_for_everyone(classroom):
    poll = await ask(classroom)
    late = OwnPollAnswer(await sign_in(classroom.school, "mia"), poll)
    await late.refresh(poll)
    await answer_poll(classroom.students[0], 1)
    await teaching.reveal(classroom.instructor, poll)
    late.choose(0)
    await late.send()
    await teaching.reveal(classroom.instructor, poll)  # A second Reveal does not move the deadline.
    assert await outcome(classroom, late) == (
        "Your change came too late, so your earlier answer counts. Correct",
        True,
    )


@async_test
async def test_the_last_click_counts_although_an_earlier_one_waited_for_its_computer(classroom):
    poll = await ask(classroom)
    first = OwnPollAnswer(await sign_in(classroom.school, "mia"), poll)
    first.choose(0)
    await answer_poll(classroom.students[0], 1)
    await first.send()
    assert (await count_poll(classroom.instructor, poll)).result.totals.options == (0, 1, 0, 0)
    assert (first.chosen, first.is_sent) == ([1], True)


@async_test
async def test_quick_clicks_count_in_their_order(classroom):
    poll = await ask(classroom)
    own = OwnPollAnswer(classroom.students[0], poll)
    sending = []
    for option in (0, 3, 2):
        own.choose(option)
        sending.append(asyncio.create_task(own.send()))
        await asyncio.sleep(0)
    await asyncio.gather(*sending)
    assert (await count_poll(classroom.instructor, poll)).result.totals.options == (0, 0, 1, 0)


@async_test
async def test_words_are_not_sent_as_a_number_and_an_edit_is_not_called_sent(classroom):
    await teaching.ask(classroom.instructor, classroom.course, number_question("Half of 24?", "12"))
    poll = await answer_poll(classroom.students[0], "12")
    own = OwnPollAnswer(classroom.students[0], poll)
    await own.refresh(poll)
    with pytest.raises(InvalidInputError):
        own.enter("abc")
    assert own.describe(poll, "abc") == ("Your change is not sent yet", "warning")
    assert own.response.value() == "12"


@async_test
async def test_an_answer_that_a_quiz_would_not_mark_is_neither_right_nor_wrong(classroom):
    teacher = classroom.instructor
    mia, yusuf = classroom.students
    item = QuizItem("Half of 24?", number_question(answer="12").key)
    await RoundPlayer(teacher, classroom.course).start(RoundPlan("Recap", (item,)))
    await answer_poll(yusuf, "12")
    poll = await answer_poll(mia, "12 million")
    own = OwnPollAnswer(mia, poll)
    await own.refresh(poll)
    warning = "Enter only a number. With “million”, this answer cannot be marked automatically."
    assert own.describe(poll) == (warning, "warning")

    await teaching.reveal(teacher, poll)
    revealed = (await load_own_step(mia)).poll
    await own.refresh(revealed)
    assert (own.describe(revealed), own.describe_total()) == (("Correct answer: 12", ""), "")
    counter = await count_poll(teacher, revealed)
    assert counter.verdicts == {mia.person.number: None, yusuf.person.number: True}
    assert (counter.round_result.correct, counter.round_result.answered) == (1, 1)


@async_test
async def test_a_school_with_an_older_computer_asks_and_answers_in_the_released_formats(classroom):
    mia = classroom.students[0]
    with patch.object(classroom.instructor, "rules_version", 3), patch.object(mia, "rules_version", 3):
        poll = await ask(classroom)
        await answer_poll(mia, 0)
        with patch.object(own_answer, "encrypt_value", wraps=own_answer.encrypt_value) as encrypt:
            await answer_poll(mia, 1)
        await teaching.reveal(classroom.instructor, poll)
        assert mia.supports([encrypt.call_args.args[2], (await load_own_step(mia)).poll.content])
        assert await outcome(classroom, OwnPollAnswer(mia, poll)) == ("Correct", True)
