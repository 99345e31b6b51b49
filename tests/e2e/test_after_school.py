"""A teacher works without a quorum, sees her own edits, and loses or duplicates none when they sync."""

import asyncio
from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.client.audit.rejections import list_own_rejections
from lms_desktop.client.connection.link import Event, committed_only
from lms_desktop.client.courses import course, drafts, staff
from lms_desktop.client.courses.extensions import set_exemption
from lms_desktop.client.courses.overrides import load_overrides
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.courses.versions import list_revisions
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.recovery.unsent_work import UnsentWork, save_copies
from lms_desktop.client.session import Session
from lms_desktop.import_export.questions.reader import read_questions
from lms_desktop.protocol.local import Changed
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.quizzes.bank import MAX_INLINE_BYTES
from lms_desktop.school.revisions import list_edit_conflicts
from lms_desktop.school.tentative import is_tentative
from lms_desktop.views.recovery.change_text import describe_unsent
from lms_desktop.views.submissions.sync_status import list_pending_items, rejected_items_text
from tests.e2e.lab import Classroom, edit_from_revision, sign_in
from tests.e2e.laptop import Laptop, add_laptop
from tests.support.async_tests import async_test
from tests.support.polling import eventually


@pytest.fixture
def laptop(classroom: Classroom) -> Iterator[Laptop]:
    teachers = [session.person.number for session in (classroom.instructor, classroom.admin)]
    asyncio.run(staff.set_staff(classroom.instructor, course=classroom.course, people=teachers))
    with add_laptop(classroom) as laptop:
        yield laptop


async def new_items(session: Session, room: Classroom) -> list[tuple[str, bool]]:
    """Return (title, whether it is waiting) for the items that were added to the classroom's plan."""
    plan = await load_plan(session, room.course)
    return [(item.title, item.is_waiting) for item in plan.items if item.record != room.assignment]


@async_test
async def test_only_its_author_sees_a_waiting_edit_until_it_is_cancelled(
    classroom: Classroom, laptop: Laptop
) -> None:
    await laptop.leave()
    teacher = await laptop.restart_offline()
    colleague = await sign_in(classroom.school, classroom.admin.person.username, laptop.node)
    events: list[Event] = []
    teacher.subscribe(events.append)

    sent = await drafts.publish(teacher, course=classroom.course, content=Material("Rain", text="It falls."))

    await eventually(lambda: any(isinstance(event, Changed) for event in events))
    assert await new_items(teacher, classroom) == [("Rain", True)]
    assert await new_items(colleague, classroom) == []
    with committed_only():
        assert await new_items(teacher, classroom) == []

    events.clear()
    await teacher.cancel(sent.item)
    await eventually(lambda: any(isinstance(event, Changed) for event in events))
    assert await new_items(teacher, classroom) == []


@async_test
async def test_a_draft_is_edited_and_published_across_restarts_without_duplicates(
    classroom: Classroom, laptop: Laptop, tmp_path: Path
) -> None:
    notes = tmp_path / "notes.txt"
    notes.write_text("Clouds are droplets.", "utf-8")
    course_id = classroom.course
    await laptop.leave()
    teacher = await laptop.restart_offline()
    files = await drafts.validate_files([notes])
    await drafts.save_draft(teacher, course=course_id, content=Material("First"), files=files)
    (draft,) = await drafts.list_drafts(teacher, course=course_id)
    await drafts.save_draft(
        teacher, course=course_id, content=replace(draft.content, title="Second"), draft=draft
    )

    teacher = await laptop.restart_offline()
    # Both publications share a client session, which is older than that of the draft between them.
    await drafts.publish(teacher, course=course_id, content=Material("Rain", text="It falls."))
    (draft,) = await drafts.list_drafts(teacher, course=course_id)
    await drafts.save_draft(
        teacher, course=course_id, content=replace(draft.content, title="Third"), draft=draft
    )
    (draft,) = await drafts.list_drafts(teacher, course=course_id)
    await drafts.publish(teacher, course=course_id, content=draft.content, draft=draft)
    assert await new_items(teacher, classroom) == [("Third", True), ("Rain", True)]
    await laptop.sync()

    assert await list_own_rejections(teacher) == []
    for reader in (teacher, classroom.students[0]):
        assert await new_items(reader, classroom) == [("Third", False), ("Rain", False)]


@async_test
async def test_items_with_files_keep_their_place_among_those_that_sync_sooner(
    classroom: Classroom, laptop: Laptop, tmp_path: Path
) -> None:
    course_id = classroom.course
    await laptop.leave()
    teacher = await laptop.restart_offline()
    for title, save in (("Draft", drafts.save_draft), ("Published", drafts.publish)):
        notes = tmp_path / f"{title}.txt"
        notes.write_text(title, "utf-8")
        await save(
            teacher, course=course_id, content=Material(title), files=await drafts.validate_files([notes])
        )
    teacher = await laptop.restart_offline()
    await drafts.publish(teacher, course=course_id, content=Material("Rain", text="It falls."))
    assert await new_items(teacher, classroom) == [("Draft", True), ("Published", True), ("Rain", True)]

    await laptop.sync()

    assert await new_items(teacher, classroom) == [("Draft", False), ("Published", False), ("Rain", False)]


@async_test
async def test_a_waiting_question_is_in_the_bank_as_soon_as_it_is_added(
    classroom: Classroom, laptop: Laptop
) -> None:
    await laptop.leave()
    bank = ItemBank(await laptop.restart_offline(), classroom.course)
    question = QuizItem("How do clouds form?", Essay())

    (question_id,), _sent = await bank.add([question])

    assert bank.items == {question_id: question}
    assert bank.waiting == {question_id}


@async_test
async def test_the_checkpoints_of_an_evening_are_not_shown_as_waiting_or_rejected_work(
    classroom: Classroom, laptop: Laptop
) -> None:
    await laptop.leave()
    for _sign_in in range(2):
        teacher = await laptop.restart_offline()
        await teacher.checkpoints.check()
        await teacher.sign_checkpoint()
    assert await list_pending_items(teacher) == ()

    await laptop.sync()

    assert Outcome.CHECKPOINT_BEHIND in [item.code for item in await teacher.outbox()]
    assert await rejected_items_text(teacher) == ""


@async_test
async def test_the_author_is_told_of_a_rejected_item_and_of_the_edit_that_needed_it(
    classroom: Classroom, laptop: Laptop
) -> None:
    essay = Assignment("Essay", "Why does it rain?", None, 0, classroom.admin.zone, 1000)
    await drafts.save_draft(classroom.admin, course=classroom.course, content=essay)
    (draft,) = await drafts.list_drafts(classroom.admin, course=classroom.course)
    await laptop.leave()
    await drafts.delete_draft(classroom.admin, draft=draft)
    teacher = await laptop.restart_offline()
    published = await drafts.publish(teacher, course=classroom.course, content=essay, draft=draft)
    row = await course.get_assignment(teacher, published.record_id)
    edited = await edit_from_revision(teacher, row, "Longer essay", row.content.due)
    await drafts.publish(teacher, course=classroom.course, content=Material("Rain", text="It falls."))
    assert await new_items(teacher, classroom) == [("Longer essay", True), ("Rain", True)]

    await laptop.sync()

    assert await new_items(teacher, classroom) == [("Rain", False)]
    rejected = {row.rejection for row in await list_own_rejections(teacher)}
    assert rejected == {published.record_id, edited.record_id}


@async_test
async def test_a_lesson_for_a_course_that_was_archived_meanwhile_can_be_saved(
    classroom: Classroom, laptop: Laptop, tmp_path: Path
) -> None:
    notes = tmp_path / "notes.txt"
    notes.write_text("Clouds are droplets.", "utf-8")
    course_id = classroom.course
    short = [QuizItem("Why does it rain?", Essay())]
    long = [QuizItem(f"Part {number} " + "x" * (MAX_INLINE_BYTES // 9), Essay()) for number in range(10)]
    await laptop.leave()
    await course.archive_course(classroom.admin, course=course_id)
    teacher = await laptop.restart_offline()
    await drafts.publish(teacher, course=course_id, content=Material("Rain", text="It falls."))
    await drafts.publish(teacher, course=course_id, content=Material("Snow", text="It settles."))
    files = await drafts.validate_files([notes])
    await drafts.save_draft(teacher, course=course_id, content=Material("Fog", text="It lifts."), files=files)
    for questions in (short, long):
        await ItemBank(teacher, course_id).add(questions)
    await laptop.sync()

    folder = tmp_path / "copies"
    folder.mkdir()
    items = await UnsentWork(teacher).load()
    await save_copies(teacher, items, folder, lambda item: describe_unsent(item, teacher.zone))

    saved = "\n".join(path.read_text("utf-8") for path in folder.rglob("*.txt"))
    for text in ("It falls.", "It settles.", "It lifts.", "Clouds are droplets.", "Save a copy"):
        assert text in saved
    (exported,) = folder.glob("*.xml")
    imported = [result.item.text for result in read_questions(exported.read_bytes()) if result.item]
    assert sorted(imported) == sorted(question.text for question in short + long)


@async_test
async def test_edits_that_conflict_with_a_colleagues_are_kept_and_reported(
    classroom: Classroom, laptop: Laptop
) -> None:
    async def rename(session: Session, title: str) -> None:
        row = await course.get_assignment(session, classroom.assignment)
        await edit_from_revision(session, row, title, row.content.due)

    await laptop.leave()
    await rename(classroom.admin, "Theirs")
    teacher = await laptop.restart_offline()
    await rename(teacher, "Mine")
    await rename(teacher, "Mine again")

    await laptop.sync()

    revisions = await list_revisions(teacher, Assignment, classroom.assignment)
    titles = {row.revision: row.content.title for row in revisions}
    conflicts = await teacher.query(list_edit_conflicts, teacher.person.number, 0)
    assert sorted((titles[row.losing_revision], row.title) for row in conflicts) == [
        ("Mine", "Theirs"),
        ("Mine again", "Theirs"),
    ]


@async_test
async def test_a_waiting_exemption_takes_its_place_in_the_log_after_syncing(
    classroom: Classroom, laptop: Laptop
) -> None:
    student_id = classroom.students[0].person.number
    await laptop.leave()
    teacher = await laptop.restart_offline()

    async def is_waiting() -> bool:
        override = (await load_overrides(teacher)).effective[classroom.assignment, student_id]
        return is_tentative(override.row.position)

    await set_exemption(
        teacher, assignment=classroom.assignment, students=[student_id], exempt=True, reason=""
    )
    assert await is_waiting()
    await laptop.sync()
    assert not await is_waiting()
