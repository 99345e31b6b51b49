"""A round in which something else happens: a colleague's step, a passphrase reset, a withdrawn question."""

from unittest.mock import patch

import pytest

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.keeping import list_open_drafts
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.rounds import list_round_quizzes
from lms_desktop.client.lessons.steps import load_step
from lms_desktop.client.people.people import list_accounts, reinvite
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.quizzes.proctoring import withdraw_question
from lms_desktop.client.quizzes.publishing import load_quiz, load_staff_questions
from lms_desktop.school.lessons import LessonPoll
from tests.e2e.lab import sign_in
from tests.support.async_tests import async_test
from tests.support.courses.lessons import (
    answer_poll,
    count_poll,
    numbered_questions,
    open_poll,
    plan_last_quiz,
    save_practice_draft,
    start_round,
)


@pytest.mark.parametrize("step", ["end_round", "close_poll", "ask_again"])
@async_test
async def test_a_countdown_that_runs_out_elsewhere_does_not_undo_a_step_or_publish_the_key(classroom, step):
    teacher = classroom.instructor
    mia = classroom.students[0]
    await start_round(teacher, classroom.course, 2)
    poll = await answer_poll(mia, 1)
    await getattr(teaching, step)(teacher, await count_poll(teacher, poll) if step == "ask_again" else poll)
    shown = (await load_step(teacher, classroom.course)).poll

    await teaching.reveal(teacher, poll)
    polls = await teaching.load_recent_polls(mia, classroom.course, 2)
    assert [each.content.key for each in polls if each.content.key] == []
    after = (await load_step(teacher, classroom.course)).poll
    assert (after and after.content) == (shown and shown.content)


@async_test
async def test_a_second_next_question_neither_drops_answers_nor_restarts_an_ended_round(classroom):
    teacher = classroom.instructor
    mia = classroom.students[0]
    player = await start_round(teacher, classroom.course, 3)
    await teaching.reveal(teacher, await open_poll(mia))
    first = (await load_step(teacher, classroom.course)).poll
    await player.go_on(first)
    second = await answer_poll(mia, 1)
    with pytest.raises(InvalidInputError, match="moved on"):
        await player.go_on(first)
    assert await open_poll(mia) == second

    await teaching.end_round(teacher, second)
    with pytest.raises(InvalidInputError, match="moved on"):
        await player.go_on(second)


def overtaken_by(step):
    """Return a context in which a colleague's `step` commits just before the next save of a poll."""
    save_record = teaching.save_record
    steps = [step]

    async def save_late(session, content, **options):
        if isinstance(content, LessonPoll) and steps:
            await steps.pop()()
        return await save_record(session, content, **options)

    return patch.object(teaching, "save_record", save_late)


@pytest.mark.parametrize("step", ["end_round", "close_poll", "ask_again"])
@async_test
async def test_a_reveal_that_crosses_a_colleagues_step_does_not_publish_the_key(classroom, step):
    teacher = classroom.instructor
    elsewhere = await sign_in(classroom.school, "omar")
    await start_round(teacher, classroom.course, 2)
    poll = await answer_poll(classroom.students[0], 1)
    subject = await count_poll(elsewhere, poll) if step == "ask_again" else poll
    with overtaken_by(lambda: getattr(teaching, step)(elsewhere, subject)):
        await teaching.reveal(teacher, poll)
    polls = await teaching.load_recent_polls(teacher, classroom.course, 2)
    assert [each.content.key for each in polls if each.content.key] == []
    assert polls[0].ends_round == (step == "end_round")


@pytest.mark.parametrize("step", ["reveal", "end_round"])
@async_test
async def test_a_step_that_crosses_a_colleagues_reveal_keeps_its_verdicts(classroom, step):
    teacher = classroom.instructor
    mia = classroom.students[0]
    elsewhere = await sign_in(classroom.school, "omar")
    await start_round(teacher, classroom.course, 2)
    poll = await open_poll(mia)

    async def answer_and_reveal():
        await answer_poll(mia, 1)
        await teaching.reveal(elsewhere, poll)

    with overtaken_by(answer_and_reveal):
        await getattr(teaching, step)(teacher, poll)
    shown = (await load_step(teacher, classroom.course)).poll
    assert shown.ends_round == (step == "end_round")
    assert (await count_poll(teacher, shown)).total(mia.person.number) == (1, 1)


@async_test
async def test_a_next_question_that_crosses_a_colleagues_step_does_not_restart_the_round(classroom):
    teacher = classroom.instructor
    elsewhere = await sign_in(classroom.school, "omar")
    player = await start_round(teacher, classroom.course, 2)
    await teaching.reveal(teacher, await open_poll(classroom.students[0]))
    first = (await load_step(teacher, classroom.course)).poll
    with (
        overtaken_by(lambda: teaching.end_round(elsewhere, first)),
        pytest.raises(InvalidInputError, match="moved on"),
    ):
        await player.go_on(first)
    assert (await load_step(teacher, classroom.course)).poll.ends_round


@async_test
async def test_a_step_follows_one_of_the_same_computer_that_was_still_waiting(classroom):
    teacher = classroom.instructor
    await start_round(teacher, classroom.course, 2)
    poll = await open_poll(classroom.students[0])
    with overtaken_by(lambda: teaching.reveal(teacher, poll)), patch.object(teaching, "MAX_STEP_ATTEMPTS", 1):
        await teaching.close_poll(teacher, poll)  # A step that waits in the outbox gets no second attempt.
    assert (await load_step(teacher, classroom.course)).poll is None


@async_test
async def test_a_student_whose_passphrase_was_reset_gets_no_total_that_differs_from_her_tile(classroom):
    teacher = classroom.instructor
    student_id = classroom.students[0].person.number
    player = await start_round(teacher, classroom.course, 2)
    await teaching.reveal(teacher, await answer_poll(classroom.students[0], 1))
    await player.go_on((await load_step(teacher, classroom.course)).poll)
    (account,) = (row for row in await list_accounts(classroom.admin) if row.person == student_id)
    invitation = await reinvite(classroom.admin, person=account)
    mia = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
    await teaching.reveal(teacher, await answer_poll(mia, 1))

    poll = (await load_step(teacher, classroom.course)).poll
    assert (await count_poll(teacher, poll)).total(student_id) == (2, 2)
    own = OwnPollAnswer(mia, poll)
    await own.refresh(poll)
    assert (own.describe(poll)[0], own.describe_total()) == ("Correct", "")


@async_test
async def test_a_withdrawn_question_is_not_asked(classroom):
    teacher = classroom.instructor
    plan_id = await save_practice_draft(teacher, classroom.course, numbered_questions(2))
    (draft,) = await list_open_drafts(teacher, classroom.course)
    await publish_quiz_draft(ItemBank(teacher, classroom.course), plan_id, draft.quiz_draft.content)
    (quiz,) = await list_round_quizzes(teacher, classroom.course)
    published = await load_quiz(teacher, quiz.record)
    key = (await load_staff_questions(teacher, published)).answer_key
    texts = [item.text for item in key.items]  # They are stored in a random order.
    await withdraw_question(teacher, published, texts.index("Question 1?"))
    plan = await plan_last_quiz(teacher, classroom.course)
    assert [item.text for item in plan.items] == ["Question 2?"]
    assert dict(plan.skipped) == {"Question 1?": "Withdrawn"}
