"""A practice quiz that is asked one question at a time, on real nodes."""

from unittest.mock import patch

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.lessons import countdown, teaching
from lms_desktop.client.lessons.answers import AnswerCollector
from lms_desktop.client.lessons.keeping import add_to_quiz, can_keep, list_open_drafts
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.questions import choice_key, choice_question, with_code
from lms_desktop.client.lessons.rounds import RoundPlan, RoundPlayer, list_round_quizzes
from lms_desktop.client.lessons.steps import load_images, load_own_step, load_step
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft, save_quiz_draft
from lms_desktop.client.records import load_records
from lms_desktop.school.lessons import MAX_ROUND_QUESTIONS, PollNotes, QuestionRound
from lms_desktop.school.quizzes.bank import QuizDraft
from tests.e2e.lab import sign_in
from tests.support.async_tests import async_test
from tests.support.courses.lessons import (
    answer_poll,
    count_poll,
    illustrated_question,
    numbered_questions,
    open_poll,
    plan_last_quiz,
    save_practice_draft,
    start_round,
)
from tests.support.quizzes.exam_attempts import wait_for_quorum


async def current(room):
    return (await load_step(room.instructor, room.course)).poll


async def play(room, player, *options):
    """Let the students answer, with None for one who does not. Then reveal, and go on."""
    for student, option in zip(room.students, options, strict=True):
        if option is not None:
            await answer_poll(student, option)
    await teaching.reveal(room.instructor, await current(room))
    await player.go_on(await current(room))


async def own_total(student):
    """Return the total in the bar of a student who has just signed in."""
    poll = (await load_own_step(student)).poll
    own = OwnPollAnswer(student, poll)
    await own.refresh(poll)
    return own.describe_total()


@async_test
async def test_a_round_survives_an_edit_a_change_of_computer_and_a_late_joiner(classroom):
    mia, yusuf = classroom.students
    await save_practice_draft(classroom.instructor, classroom.course, numbered_questions(3))
    player = RoundPlayer(classroom.instructor, classroom.course)
    await player.start(await plan_last_quiz(classroom.instructor, classroom.course))
    first = await open_poll(mia)
    assert (first.heading, first.content.key, await own_total(mia)) == ("Question 1 of 3", None, "")
    for secret in (QuestionRound, PollNotes):
        assert await load_records(mia, secret, course=classroom.course) == []
    await play(classroom, player, 1, None)
    bank = ItemBank(classroom.instructor, classroom.course)
    await bank.load()
    await bank.change(dict.fromkeys(bank.items))

    elsewhere = RoundPlayer(await sign_in(classroom.school, "omar"), classroom.course)
    await answer_poll(mia, 1)
    assert await own_total(mia) == "Your total: 1 of 1"  # It must not tell the open question's key.
    await play(classroom, elsewhere, 0, None)
    assert (await open_poll(yusuf)).text == "Question 3?"
    await play(classroom, elsewhere, 1, 1)

    counter = await count_poll(classroom.instructor, await current(classroom))
    assert counter.poll.ends_round
    assert [counter.total(each.person.number) for each in (mia, yusuf)] == [(2, 3), (1, 3)]
    assert [await own_total(each) for each in (mia, yusuf)] == ["Your total: 2 of 3", "Your total: 1 of 3"]
    result = counter.round_result
    assert (result.correct, result.answered) == (3, 4)
    assert [question.poll.text for question in result.to_teach_again] == ["Question 2?"]
    assert await player.find_unfinished() is None


@async_test
async def test_a_question_counts_once_and_only_if_it_was_revealed(classroom):
    teacher = classroom.instructor
    mia = classroom.students[0]
    player = await start_round(teacher, classroom.course, 3)
    for option, reveals in ((0, False), (1, True)):  # A discussion comes before Reveal.
        poll = await answer_poll(mia, option)
        if reveals:
            await teaching.reveal(teacher, poll)
        await teaching.ask_again(teacher, await count_poll(teacher, await current(classroom)))
    await play(classroom, player, 0, 1)
    await teaching.end_round(teacher, await answer_poll(mia, 1))
    counter = await count_poll(teacher, await current(classroom))
    assert counter.poll.content.key is None
    assert [counter.total(each.person.number) for each in classroom.students] == [(1, 1), (0, 1)]


@async_test
async def test_an_answer_that_arrives_after_the_next_question_reaches_the_total(classroom):
    teacher = classroom.instructor
    mia = classroom.students[0]
    player = await start_round(teacher, classroom.course, 2)
    delayed = OwnPollAnswer(mia, await open_poll(mia))
    delayed.choose(1)
    await play(classroom, player, None, None)
    await teaching.reveal(teacher, await current(classroom))
    counter = await count_poll(teacher, await current(classroom))
    assert counter.total(mia.person.number) == (0, 2)
    await delayed.send()
    await counter.read_stragglers()
    assert counter.total(mia.person.number) == (1, 2)


@async_test
async def test_following_a_round_does_not_read_its_earlier_questions_again(classroom):
    mia = classroom.students[0]
    player = await start_round(classroom.instructor, classroom.course, 4)
    own = None
    reads = []
    for _number in range(4):
        poll = await answer_poll(mia, 1)
        await teaching.reveal(classroom.instructor, poll)
        revealed = await current(classroom)
        own = OwnPollAnswer(mia, poll, own)
        with patch.object(AnswerCollector, "read", autospec=True, side_effect=AnswerCollector.read) as read:
            await own.refresh(revealed)
        reads.append(read.call_count)
        await player.go_on(revealed)
    assert (reads, own.describe_total()) == ([1, 1, 1, 1], "Your total: 4 of 4")


@async_test
async def test_a_round_names_what_it_cannot_ask_and_keeps_a_graded_quiz_secret(classroom):
    teacher = classroom.instructor
    bank = ItemBank(teacher, classroom.course)
    secret = QuizItem("In the exam?", choice_key(("No", "Yes"), 1))
    (in_exam,), _sent = await bank.add([secret])
    await save_quiz_draft(bank, random_id(), QuizDraft("Final", plan=QuizPlan((FixedQuestion(in_exam),))))
    unfit = [QuizItem("Discuss.", Essay()), QuizItem("Which?", choice_key("ABCDEFGHI", 0)), secret]
    await save_practice_draft(teacher, classroom.course, unfit + numbered_questions(MAX_ROUND_QUESTIONS + 1))
    assert [quiz.title for quiz in await list_round_quizzes(teacher, classroom.course)] == ["Recap"]
    plan = await plan_last_quiz(teacher, classroom.course)
    assert dict(plan.skipped) == {
        "Discuss.": "Essay",
        "Which?": "More than 8 options",
        "In the exam?": "The graded quiz “Final” can ask this",
        "Question 51?": "A round has at most 50 questions",
    }
    with pytest.raises(InvalidInputError):
        await RoundPlayer(teacher, classroom.course).start(RoundPlan("Empty", ()))


@async_test
async def test_a_large_published_quiz_goes_on_after_an_interruption(classroom):
    teacher = classroom.instructor
    mia = classroom.students[0]
    long = [replace(item, text=item.text + " Think." * 5_000) for item in numbered_questions(3)]
    plan_id = await save_practice_draft(
        teacher, classroom.course, [long[0], illustrated_question(), *long[1:]]
    )
    (draft,) = await list_open_drafts(teacher, classroom.course)
    await publish_quiz_draft(ItemBank(teacher, classroom.course), plan_id, draft.quiz_draft.content)
    await RoundPlayer(teacher, classroom.course).start(await plan_last_quiz(teacher, classroom.course))
    await teaching.reveal(teacher, await answer_poll(mia, 1))
    await teaching.ask(teacher, classroom.course, choice_question("An aside?"))
    player = RoundPlayer(teacher, classroom.course)
    await player.ask((await player.find_unfinished()).place)
    poll = await open_poll(mia)
    assert (poll.heading, await own_total(mia)) == ("Question 2 of 4", "Your total: 1 of 1")
    assert await load_images(mia, poll) == illustrated_question().images


@async_test
async def test_a_late_joiner_gets_the_rest_of_the_countdown(classroom):
    mia = classroom.students[0]
    await start_round(classroom.instructor, classroom.course, 1, seconds=30)
    poll = await open_poll(mia)
    own = OwnPollAnswer(mia, poll)
    with patch.object(countdown, "elapsed_s", return_value=100) as clock:
        with patch.object(countdown, "poll_time", return_value=poll.saved_at + 18_000):
            await own.refresh(poll)
        assert own.countdown.describe() == "12 seconds left"
        clock.return_value = 113
        assert own.countdown.describe() == "Time is up"
    await teaching.reveal(classroom.instructor, poll)
    await own.refresh(await current(classroom))
    assert own.countdown.describe() == ""


@async_test
async def test_a_typed_question_is_added_to_a_quiz_once(classroom):
    teacher = classroom.instructor
    bank = ItemBank(teacher, classroom.course)
    await teaching.ask(teacher, classroom.course, choice_question(correct=1))
    question = with_code(choice_question("What is printed?", ("1", "2"), 1), "print(1 + 1)")
    await teaching.ask(teacher, classroom.course, question)
    typed, spoken = await teaching.load_history(teacher, classroom.course)
    assert (can_keep(typed), can_keep(spoken)) == (True, False)
    await add_to_quiz(bank, typed, None)
    (draft,) = await list_open_drafts(teacher, classroom.course)
    with pytest.raises(InvalidInputError, match="already has"):
        await add_to_quiz(bank, typed, draft.plan_id)
    assert (await plan_last_quiz(teacher, classroom.course)).items == (
        QuizItem(question.prompt.text, question.key),
    )
    assert len(bank.items) == 1


@pytest.mark.slow
@async_test
async def test_a_round_goes_on_elsewhere_when_the_teachers_computer_dies_as_the_leader(lab):
    first, second, third = lab.school.nodes[:3]
    lab.instructor = await sign_in(lab.school, "omar", first)
    lab.students = [await sign_in(lab.school, each.person.username, third) for each in lab.students]
    await play(lab, await start_round(lab.instructor, lab.course, 2), 1)
    await answer_poll(lab.students[0], 1)
    first.kill()
    lab.instructor = await sign_in(lab.school, "omar", second)
    await wait_for_quorum(lab.instructor, True)
    await play(lab, RoundPlayer(lab.instructor, lab.course), None)
    counter = await count_poll(lab.instructor, await current(lab))
    assert counter.total(lab.students[0].person.number) == (2, 2)
    assert await own_total(lab.students[0]) == "Your total: 2 of 2"
