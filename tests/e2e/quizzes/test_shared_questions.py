"""A practice quiz does not give students the answers to a graded quiz, whichever is published first."""

import asyncio

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, RandomDraw
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.client.audit.erasure import erase
from lms_desktop.client.courses import copy
from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.courses.plan import PlanItem, load_plan
from lms_desktop.client.coursework.posting import PostTarget, post_to_course
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.plan import bulk_publishing as bulk
from lms_desktop.client.quizzes import publishing
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft, save_quiz_draft
from lms_desktop.client.quizzes.bank.shared_questions import SharingReview
from lms_desktop.client.records import delete_records, load_records
from lms_desktop.school.audit.audit import list_erasable_entries
from lms_desktop.school.courses.assignments import AssignmentPublish
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import HOUR
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.school.quizzes.quiz_records import QuizAnswerKey
from tests.e2e.lab import THREE_NODES, Classroom, copy_classroom
from tests.support.async_tests import async_test
from tests.support.quizzes.exams import EXAM
from tests.support.quizzes.practice import KeepSharedQuestions
from tests.support.quizzes.quiz_items import answers
from tests.support.templates import Templates

PERU = QuizItem("Capital of Peru?", ShortAnswer(answers(Lima=100)), category="Exam")
MALI = QuizItem("Capital of Mali?", ShortAnswer(answers(Bamako=100)))
CHAD = QuizItem("Capital of Chad?", ShortAnswer(answers(Ndjamena=100)), category="Exam")
PRACTICE = QuizSettings(practice=True)
FINAL = QuizDraft("Final", plan=QuizPlan((RandomDraw("Exam"),), EXAM))
REVISION = QuizDraft("Revision", plan=QuizPlan((RandomDraw("", 2),), PRACTICE))


async def fill_bank(room: Classroom) -> tuple[ItemBank, int]:
    """Return the bank, and the ID of the exam's question."""
    bank = ItemBank(room.instructor, room.course)
    ids, _sent = await bank.add([PERU, MALI])
    return bank, ids[0]


async def publish(bank: ItemBank, draft: QuizDraft, *, later: bool = False) -> str:
    """Publish or schedule a quiz, and return what its author is told."""
    review = SharingReview()
    publish_at = await bank.session.now_ms() + HOUR if later else None
    await publish_quiz_draft(bank, random_id(), draft, publish_at=publish_at, review=review)
    return " ".join(review.notes)


async def find(bank: ItemBank, title: str) -> PlanItem:
    (item,) = (item for item in (await load_plan(bank.session, bank.course)).items if item.title == title)
    return item


async def revealed(bank: ItemBank, title: str = "Revision") -> set[str]:
    """Return the answers that a published or scheduled practice quiz gives to students."""
    item = await find(bank, title)
    if item.record:
        quiz = await publishing.load_quiz(bank.session, item.record)
        questions = await publishing.load_student_questions(bank.session, quiz)
    else:
        assert item.scheduled_at
        assert isinstance(item.draft, Draft)
        scheduled = await publishing.load_draft_questions(bank.session, item.draft)
        assert scheduled is not None
        questions = scheduled
    assert questions.answer_key is not None
    return {question.body.solution()[0] for question in questions.answer_key.items}


@pytest.mark.parametrize("later", [False, True], ids=["published", "scheduled"])
@async_test
async def test_practice_leaves_out_an_exams_questions_and_their_copies(
    classroom: Classroom, later: bool
) -> None:
    bank, secret = await fill_bank(classroom)
    assert not await publish(bank, FINAL, later=later)
    await bank.change({secret: replace(PERU, text="Peru's capital?", category="Moved")})
    await bank.add([replace(PERU, category="Copies")])
    notes = await publish(bank, REVISION, later=later)
    assert "“Final” can also ask: “Peru's capital?”, “Capital of Peru?”" in notes
    assert await revealed(bank) == {"Bamako"}

    rehearsal = QuizDraft("Rehearsal", plan=QuizPlan((FixedQuestion(secret),), PRACTICE))
    with pytest.raises(InvalidInputError, match="nothing to practise"):
        await publish(bank, rehearsal)
    await publish_quiz_draft(bank, random_id(), rehearsal, review=KeepSharedQuestions())
    assert await revealed(bank, "Rehearsal") == {"Lima"}


@async_test
async def test_an_exam_takes_its_questions_out_of_scheduled_practice(classroom: Classroom) -> None:
    bank, secret = await fill_bank(classroom)
    await publish(bank, REVISION, later=True)
    await publish(bank, QuizDraft("Rehearsal", plan=QuizPlan((FixedQuestion(secret),), PRACTICE)), later=True)
    scheduled_at = (await find(bank, "Revision")).scheduled_at
    notes = await publish(bank, FINAL)
    assert "left out of “Revision”" in notes
    assert await revealed(bank) == {"Bamako"}
    assert (await find(bank, "Revision")).scheduled_at == scheduled_at
    assert "“Rehearsal” is a draft again" in notes
    assert (await find(bank, "Rehearsal")).scheduled_at is None


@async_test
async def test_an_exam_leaves_out_the_questions_that_practice_has_revealed(classroom: Classroom) -> None:
    async def questions(title: str) -> set[str]:
        quiz = await publishing.load_quiz(bank.session, (await find(bank, title)).record)
        return {
            each.text for each in (await publishing.load_staff_questions(bank.session, quiz)).content.prompts
        }

    bank, _secret = await fill_bank(classroom)
    await publish(bank, REVISION)
    with pytest.raises(InvalidInputError, match="leaves no questions"):
        await publish(bank, FINAL)

    await bank.add([CHAD])
    assert "left out of “Final”" in await publish(bank, FINAL)
    assert await questions("Final") == {CHAD.text}
    await publish_quiz_draft(bank, random_id(), replace(FINAL, title="Kept"), review=KeepSharedQuestions())
    assert await questions("Kept") == {PERU.text, CHAD.text}


@async_test
async def test_the_author_is_told_of_revealed_answers_even_after_deleting_the_quiz(
    classroom: Classroom,
) -> None:
    bank, secret = await fill_bank(classroom)
    await publish(bank, REVISION)
    await bank.add([CHAD])
    warning = "“Revision” has already revealed the answers to: “Capital of Peru?”."
    assert warning in await publish(bank, FINAL)
    plan = await load_plan(bank.session, bank.course)
    await bulk.unpublish_item(bank.session, plan, await find(bank, "Revision"))
    assert (await publish(bank, FINAL, later=True)).count(warning) == 1

    practice = await find(bank, "Revision")
    assert practice.quiz_draft is not None
    await publish_quiz_draft(
        bank,
        practice.plan_id,
        replace(practice.quiz_draft.content, plan=QuizPlan((FixedQuestion(secret),), PRACTICE)),
        publish_at=await bank.session.now_ms() + HOUR,
        review=KeepSharedQuestions(),
    )
    assert warning in await publish(bank, FINAL)

    await bulk.delete_draft(bank.session, await find(bank, "Revision"))
    assert warning in await publish(bank, FINAL)


@async_test
async def test_an_unreadable_key_stops_practice_but_not_an_exam(classroom: Classroom) -> None:
    bank, _secret = await fill_bank(classroom)
    await publish(bank, FINAL)
    await publish(bank, REVISION)
    for title in ("Final", "Revision"):
        quiz = (await find(bank, title)).record
        keys = await load_records(bank.session, QuizAnswerKey, course=bank.course, assignment=quiz)
        await delete_records(bank.session, [key.row for key in keys])
    with pytest.raises(InvalidInputError, match="“Final” is not available"):
        await publish(bank, REVISION)
    assert "“Revision” is not available" in await publish(bank, FINAL)


@async_test
async def test_an_erased_quiz_does_not_stop_practice(classroom: Classroom) -> None:
    bank, _secret = await fill_bank(classroom)
    await publish(bank, FINAL)
    rows = await classroom.admin.query(list_erasable_entries, bank.session.person.number)
    published = [row.position for row in rows if row.kind == AssignmentPublish.KIND]
    await erase(classroom.admin, entries=published, reason="Names a student")
    assert await publish(bank, REVISION) == ""
    assert await revealed(bank) == {"Lima", "Bamako"}


@async_test
async def test_a_copied_course_is_protected_from_bulk_publishing_and_posting(classroom: Classroom) -> None:
    staff = classroom.instructor
    bank, _secret = await fill_bank(classroom)
    await publish(bank, REVISION)
    await save_quiz_draft(bank, random_id(), FINAL)
    preview = await copy.preview_copy(staff, course=bank.course, days=0)
    course, _failures = await copy.copy_course(staff, plan=preview, content=Course("Other", "O", ""))
    other = ItemBank(staff, course)
    quizzes = [await find(other, "Revision"), await find(other, "Final")]
    result = await bulk.publish_items(staff, await load_plan(staff, course), quizzes)
    assert not result.failed
    assert PERU.text in dict(result.notes)["Revision"]
    assert await revealed(other) == {"Bamako"}

    slot = random_id()
    await publish_quiz_draft(bank, slot, replace(REVISION, title="Posted"), review=KeepSharedQuestions())
    assert PERU.text in await post_to_course(staff, course=bank.course, item=slot, target=PostTarget(course))
    assert await revealed(other, "Posted") == {"Bamako"}


@pytest.mark.slow
def test_the_author_is_told_of_practice_that_waits_in_the_outbox(templates: Templates) -> None:
    async def run(room: Classroom) -> None:
        bank, _secret = await fill_bank(room)
        for node in room.school.nodes[1:]:
            node.stop()
        await publish(bank, REVISION)
        await bank.add([CHAD])
        assert "“Revision” has already revealed" in await publish(bank, FINAL)

    with copy_classroom(templates, THREE_NODES) as room:
        asyncio.run(run(room))
