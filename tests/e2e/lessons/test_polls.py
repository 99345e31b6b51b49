"""Questions to the class, on real nodes."""

from contextlib import closing, suppress
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan
from lms_desktop.client.attendance.lesson_end import end_lesson
from lms_desktop.client.audit.erasure import erase, find_personal_content
from lms_desktop.client.autosaves.latest_values import read_values
from lms_desktop.client.courses.copy import copy_course, preview_copy
from lms_desktop.client.courses.course import archive_course, get_assignment, unenrol
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.courses.staff import set_staff
from lms_desktop.client.errors import CommandRejectedError, NodeUnreachableError
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.lessons import own_answer, teaching
from lms_desktop.client.lessons.answers import AnswerCollector
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.questions import (
    bank_question,
    choice_question,
    number_question,
    text_question,
)
from lms_desktop.client.lessons.rounds import RoundPlan, RoundPlayer
from lms_desktop.client.lessons.steps import (
    ITEM_LIFETIME_MS,
    POLL_LIFETIME_MS,
    LessonStep,
    Poll,
    load_images,
    load_own_step,
    load_step,
)
from lms_desktop.client.lessons.totals import count_answers
from lms_desktop.client.people.people import list_accounts, reinvite
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.quizzes.bank.shared_questions import SharingReview
from lms_desktop.client.quizzes.publishing import load_quiz, load_staff_questions
from lms_desktop.client.records import load_records
from lms_desktop.client.recovery.lost_changes import count_lost_changes, load_lost_changes
from lms_desktop.client.recovery.restorer import restore_changes
from lms_desktop.client.workspaces.presence import PresenceReporter, list_raised_hands
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.lessons import (
    ANSWER_TOPIC,
    ANSWER_TTL_S,
    MAX_DELAY_MS,
    LessonPoll,
    PollTotals,
    QuestionRound,
)
from lms_desktop.school.quizzes.bank import QuizDraft
from tests.e2e.lab import sign_in, submit_file
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.async_tests import async_test
from tests.support.courses.lessons import (
    answer_poll,
    count_poll,
    illustrated_question,
    open_poll,
    start_round,
)
from tests.support.people.staff import add_assistant, add_co_teacher, save_group
from tests.support.polling import eventually
from tests.support.recovery.backups import back_up, restore_school
from tests.support.recovery.orphans import abandoned_history


async def ask(room, question=None):
    return await teaching.ask(room.instructor, room.course, question or choice_question(correct=1))


async def shifted(session, ms):
    """Return a patch under which a session's clock is `ms` ahead."""
    return patch.object(session, "now_ms", return_value=await session.now_ms() + ms)


async def answer_with_fast_clock(student, option):
    """Answer as on a computer that is a minute ahead, and cannot reach the leader to learn the time."""
    with patch.object(own_answer, "poll_time", return_value=await student.now_ms() + 60_000):
        return await answer_poll(student, option)


async def finish_poll(room):
    await start_round(room.instructor, room.course, 2)
    await teaching.reveal(room.instructor, await answer_poll(room.students[0], 1))


async def totals(staff, course):
    return [result.totals for result in await teaching.load_history(staff, course)]


async def assert_round_goes_on(staff, course):
    player = RoundPlayer(staff, course)
    await player.ask((await player.find_unfinished()).place)
    assert (await load_step(staff, course)).poll.text == "Question 2?"


ONE_RIGHT = [PollTotals(1, 1, (0, 1))]


@async_test
async def test_the_key_is_secret_until_reveal_and_an_answer_is_secret_from_classmates(classroom):
    mia, yusuf = classroom.students
    item = illustrated_question()
    await ask(classroom, bank_question(item))
    poll = await answer_poll(mia, 1)
    assert (poll.content.key, await load_images(mia, poll)) == (None, item.images)
    classmate = AnswerCollector(yusuf, poll)
    await classmate.read()
    assert classmate.verdicts(poll, None) == {}
    assert (await count_poll(classroom.instructor, poll)).verdicts == {mia.person.number: True}
    with pytest.raises(CommandRejectedError):
        await teaching.show_item(mia, classroom.course, 1)

    await teaching.reveal(classroom.instructor, poll)
    revealed = (await load_own_step(mia)).poll
    own = OwnPollAnswer(mia, revealed)
    await own.refresh(revealed)
    assert own.describe(revealed) == ("Correct", "success")
    assert OwnPollAnswer(yusuf, revealed).describe(revealed) == ("Correct answer: B", "")
    await teaching.close_poll(classroom.instructor, revealed)
    assert await load_own_step(mia) == LessonStep()


@async_test
async def test_the_last_answer_counts_once_even_after_a_computer_with_a_fast_clock(classroom):
    mia, yusuf = classroom.students
    await ask(classroom)
    await answer_with_fast_clock(mia, 0)
    elsewhere = await sign_in(classroom.school, "mia")
    await answer_poll(elsewhere, 2)
    await answer_poll(yusuf, 2)
    poll = await answer_poll(yusuf, 2)
    assert (await count_poll(classroom.instructor, poll)).result.totals == PollTotals(2, 0, (0, 0, 2, 0))
    await unenrol(classroom.instructor, course=classroom.course, student=yusuf.person.number)
    assert (await count_poll(classroom.instructor, poll)).result.totals.answered == 1
    assert await load_own_step(yusuf) == LessonStep()


@async_test
async def test_asking_again_compares_both_rounds_and_totals_outlast_the_answers(classroom):
    teacher = classroom.instructor
    mia, yusuf = classroom.students
    await ask(classroom, number_question("Half of 3?", "3/2"))
    await answer_poll(mia, "1.50")
    first = await answer_poll(yusuf, "6")
    await teaching.ask_again(teacher, await count_poll(teacher, first))
    await answer_poll(mia, "1,5")
    second = await answer_poll(yusuf, "3/2")
    bars = (await count_poll(teacher, second)).result.bars()
    assert [(bar.text, bar.count, bar.before, bar.is_correct) for bar in bars] == [
        ("1.5", 2, 1, True),
        ("6", 0, 1, False),
    ]
    await teaching.close_poll(teacher, second)
    await eventually(lambda: is_synced(teacher))
    with await shifted(teacher, ANSWER_TTL_S * 1000):
        latest, _earlier = await teaching.load_history(teacher, classroom.course)
    assert latest.bars() == bars


async def is_synced(session):
    return all(item.state.is_settled for item in await session.outbox())


@async_test
async def test_an_answer_after_reveal_changes_neither_the_chart_nor_the_totals(classroom):
    teacher = classroom.instructor
    mia, yusuf = classroom.students
    await ask(classroom)
    poll = await answer_with_fast_clock(mia, 0)  # That does not make it late.
    watching = await count_poll(teacher, poll)
    await teaching.reveal(teacher, poll)
    await eventually(lambda: is_synced(teacher))
    for student in (mia, yusuf):  # Their computers have not heard of it, but they see the projector.
        late = OwnPollAnswer(student, poll)
        late.choose(1)
        await late.send()
    revealed = (await load_step(teacher, classroom.course)).poll
    elsewhere = OwnPollAnswer(yusuf, revealed)
    await elsewhere.refresh(revealed)
    for answer in (late, elsewhere):
        assert answer.describe(revealed) == (
            "Your answer did not arrive in time. Correct answer: B",
            "warning",
        )
    await watching.read()
    await watching.load(revealed)
    expected = PollTotals(1, 0, (1, 0, 0, 0))
    assert (watching.result.totals, watching.verdicts) == (expected, {mia.person.number: False})
    assert (await count_poll(teacher, revealed)).result.totals == expected
    await teaching.close_poll(teacher, revealed)
    assert await totals(teacher, classroom.course) == [expected]
    await teaching.ask_again(teacher, watching)
    assert (await count_poll(teacher, await answer_poll(yusuf, 1))).result.totals == PollTotals(
        1, 1, (0, 1, 0, 0)
    )


@pytest.mark.parametrize(
    ("key", "right", "wrong", "label"),
    [
        ("1/3", "2/6", "0.333333333333", "1/3"),
        ("\N{VULGAR FRACTION ONE THIRD}", "1/3", "0.33", "1/3"),
        ("3/4", "0,75", "3", "0.75"),
        ("1234567890123456", "1234567890123456", "1234567890123457", "1234567890123456"),
    ],
)
def test_the_chart_marks_the_right_number_exactly(key, right, wrong, label):
    question = number_question("How much?", key)
    poll = Poll(1, 1, LessonPoll(question.prompt, 0))
    bars = count_answers(poll, question.key, [Response(0, (text,)) for text in (right, wrong)]).bars()
    assert {(bar.text, bar.count, bar.is_correct) for bar in bars} == {(label, 1, True), (wrong, 1, False)}


@async_test
async def test_a_graded_quiz_leaves_out_a_question_whose_answer_a_lesson_revealed(classroom):
    teacher = classroom.instructor
    bank = ItemBank(teacher, classroom.course)
    shown = replace(illustrated_question(), attribution="CC BY")
    unrevealed = QuizItem("Which is round?", shown.body)
    ids, _sent = await bank.add([shown, unrevealed])
    await ask(classroom, bank_question(unrevealed))
    await ask(classroom, bank_question(shown))
    await teaching.reveal(teacher, (await load_step(teacher, classroom.course)).poll)
    await teaching.close_poll(teacher, (await load_step(teacher, classroom.course)).poll)
    draft = QuizDraft("Final", "", await teacher.now_ms() + DAY, QuizPlan(tuple(map(FixedQuestion, ids))))
    review = SharingReview()
    quiz = await load_quiz(teacher, await publish_quiz_draft(bank, random_id(), draft, review=review))
    assert (await load_staff_questions(teacher, quiz)).answer_key.sources == (ids[1],)
    assert "A lesson has already revealed" in review.notes[0]


@async_test
async def test_typed_words_reach_the_class_only_once_picked(classroom):
    mia, yusuf = classroom.students
    await ask(classroom, text_question("Which sort is stable?", "Merge sort"))
    await answer_poll(mia, "merge sort")
    result = (await count_poll(classroom.instructor, await answer_poll(yusuf, "Omar is boring"))).result
    assert [(bar.text, bar.count) for bar in result.bars(picked=())] == [("Correct", 1), ("Other answers", 1)]
    assert [bar.text for bar in result.bars(picked={"merge sort"})] == ["merge sort", "Other answers"]
    assert "boring" not in repr(result.totals)


@async_test
async def test_a_colleagues_late_reveal_does_not_replace_a_newer_question(classroom):
    await add_co_teacher(classroom)
    mia = classroom.students[0]
    await ask(classroom)
    first = await open_poll(mia)
    await teaching.ask(classroom.admin, classroom.course, text_question("Why?"))
    await teaching.reveal(classroom.instructor, first)
    assert (await open_poll(mia)).text == "Why?"
    assert (await load_step(classroom.instructor, classroom.course)).poll.text == "Why?"


@async_test
async def test_an_assistant_reads_only_their_groups_answers_and_no_secret_key(classroom):
    mia, yusuf = classroom.students
    assistant = await add_assistant(classroom)
    await save_group(classroom, classroom.instructor, [mia], [assistant])
    await ask(classroom)
    await answer_poll(mia, 1)
    poll = await answer_poll(yusuf, 1)
    assert (await count_poll(assistant, poll)).verdicts == {mia.person.number: None}
    assert (await count_poll(classroom.instructor, poll)).result.totals.correct == 2


@async_test
async def test_old_late_and_ended_steps_are_not_shown(classroom):
    teacher = classroom.instructor
    mia = classroom.students[0]
    (item,) = (item for item in (await load_plan(teacher, classroom.course)).items if item.record)
    await teaching.show_item(teacher, classroom.course, item.plan_id)
    await ask(classroom)
    assert (await load_own_step(mia)).item.title == item.title
    with await shifted(mia, POLL_LIFETIME_MS + 1):
        step = await load_own_step(mia)
        assert (step.poll, step.item.title) == (None, item.title)
    with await shifted(mia, ITEM_LIFETIME_MS + 1):
        assert await load_own_step(mia) == LessonStep()
    await end_lesson(teacher, course=classroom.course)
    assert await load_own_step(mia) == LessonStep()
    await ask(classroom)
    await open_poll(mia)


@async_test
async def test_a_question_that_waited_too_long_for_a_quorum_is_not_shown(classroom):
    with await shifted(classroom.instructor, -MAX_DELAY_MS - 1_000):
        await ask(classroom)
    assert await load_own_step(classroom.students[0]) == LessonStep()


@async_test
async def test_erasure_removes_a_students_answer(classroom):
    mia = classroom.students[0]
    question = QuizItem("Your name?", text_question(answer="Ada").key)
    await RoundPlayer(classroom.instructor, classroom.course).start(RoundPlan("Names", (question,)))
    poll = await answer_poll(mia, "Mia")
    await teaching.close_poll(classroom.instructor, poll)
    content = await find_personal_content(classroom.admin, person=mia.person.number)
    await erase(classroom.admin, entries=content.own, reason="Asked", person=mia.person.number)
    assert await read_values(classroom.instructor, ANSWER_TOPIC, poll.id) == []
    assert "Mia" not in repr(await teaching.load_history(classroom.instructor, classroom.course))


@async_test
async def test_totals_outlast_a_key_reset_and_the_years_end_and_are_not_copied(classroom):
    admin = classroom.admin
    await finish_poll(classroom)
    await add_co_teacher(classroom)
    (account,) = (
        row for row in await list_accounts(admin) if row.person == classroom.instructor.person.number
    )
    teacher = await classroom.school.first_sign_in(
        classroom.school.nodes[0], await reinvite(admin, person=account)
    )
    await set_staff(admin, course=classroom.course, people=[admin.person.number, account.person])
    assert (await RoundPlayer(teacher, classroom.course).find_unfinished()).title == "Recap"
    await archive_course(teacher, course=classroom.course)
    assert await load_own_step(classroom.students[0]) == LessonStep()
    with await shifted(teacher, ANSWER_TTL_S * 1000):
        assert await totals(teacher, classroom.course) == ONE_RIGHT
    plan = await preview_copy(teacher, course=classroom.course, days=365)
    copy, _problems = await copy_course(teacher, plan=plan, content=Course("Next year", "", ""))
    assert await totals(teacher, copy) == []
    assert await load_records(teacher, QuestionRound, course=copy) == []


@async_test
async def test_a_hand_comes_down_with_a_submission_and_with_its_grade(classroom, tmp_path):
    teacher = classroom.instructor
    mia = classroom.students[0]
    reporter = PresenceReporter(Workspace(mia, await get_assignment(mia, classroom.assignment)))
    work = tmp_path / "work.txt"
    work.write_text("Done")

    async def raise_hand():
        await reporter.report()
        await reporter.set_hand(True)
        assert len(await list_raised_hands(teacher)) == 1

    async def assert_lowered():
        await reporter.report()
        assert (reporter.hand, await list_raised_hands(teacher)) == (0, [])

    await raise_hand()
    await submit_file(mia, classroom.assignment, work)
    await assert_lowered()
    await raise_hand()
    rows = (
        await load_grading_list(teacher, assignment=classroom.assignment, students=[mia.person.number])
    ).rows
    await save_grade_draft(teacher, assignment=classroom.assignment, row=rows[0], points=100, feedback="")
    await release_grades(teacher, preview=await preview_release(teacher, assignment=classroom.assignment))
    await assert_lowered()


@pytest.mark.slow
@async_test
async def test_answers_arrive_without_a_quorum_while_a_new_step_waits(lab):
    teacher = lab.instructor
    await ask(lab)
    await open_poll(lab.students[0])
    mia = await sign_in(lab.school, "mia")
    for node in lab.school.nodes[1:]:
        node.kill()
    poll = await answer_poll(mia, 1)
    assert (await count_poll(teacher, poll)).result.totals.answered == 1
    assert (await teaching.reveal(teacher, poll)).is_pending
    assert await teaching.has_waiting_step(teacher)
    assert (await load_own_step(mia)).poll.is_open
    await lab.school.nodes[1].restart()
    await eventually(lambda: is_synced(teacher))
    assert (await load_own_step(mia)).poll.is_revealed


@pytest.mark.slow
@async_test
async def test_a_poll_that_a_repair_lost_can_be_restored(classroom):
    async with abandoned_history(classroom):
        await finish_poll(classroom)
        await eventually(lambda: is_synced(classroom.instructor))
    teacher = await sign_in(classroom.school, classroom.instructor.person.username)
    await eventually(lambda: count_lost_changes(teacher))
    assert await restore_changes(teacher, (await load_lost_changes(teacher)).own) == {}
    assert await totals(teacher, classroom.course) == ONE_RIGHT
    await assert_round_goes_on(teacher, classroom.course)


@pytest.mark.slow
@async_test
async def test_polls_survive_a_restore(classroom, tmp_path):
    await finish_poll(classroom)
    await eventually(lambda: is_synced(classroom.instructor))
    share = tmp_path / "share"
    share.mkdir()
    await back_up(classroom.admin, share)
    (machine,) = create_demo_nodes(tmp_path / "new", ("N",))
    with closing(machine):
        await machine.restart()
        await restore_school(
            machine.link,
            backup=next(share.glob("*/*.list")),
            recovery_key=read_recovery_key(classroom.school.folder / "recovery-kit.pdf"),
            username="ines",
            passphrase=classroom.passphrase("ines"),
        )
        await wait_for_voters((machine,))
        teacher = await sign_in(classroom.school, classroom.instructor.person.username, machine)
        assert await totals(teacher, classroom.course) == ONE_RIGHT
        await assert_round_goes_on(teacher, classroom.course)


@async_test
async def test_an_answer_that_was_not_sent_is_called_correct_only_once_it_counts(classroom):
    mia = classroom.students[0]
    await ask(classroom)
    poll = (await load_own_step(mia)).poll
    own = OwnPollAnswer(mia, poll)
    own.choose(1)
    with (
        await shifted(mia, 20_000),
        patch.object(own_answer, "put_value", side_effect=NodeUnreachableError("")),
        suppress(NodeUnreachableError),
    ):
        await own.send()
    await teaching.reveal(classroom.instructor, poll)
    revealed = (await load_own_step(mia)).poll
    assert own.describe(revealed)[1] == "warning"
    assert own.needs_sending(revealed)
    await own.send()
    assert own.describe(revealed) == ("Correct", "success")
    assert (await count_poll(classroom.instructor, revealed)).verdicts == {mia.person.number: True}
