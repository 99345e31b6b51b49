"""Instructors restore the records that someone overwrote or deleted."""

from pathlib import Path

from msgspec.structs import replace

from lms_desktop.client.batch import commit
from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.removed_items import load_removed_items
from lms_desktop.client.records import delete_records, load_records, save_record
from lms_desktop.school.attendance.attendance import SLOTS_PER_DAY, LessonAction, LessonChange
from lms_desktop.school.courses.plan import list_plan_entries
from lms_desktop.school.gradebook.gradebook import ManualGrade
from lms_desktop.school.grading.rubrics import AssignmentRubric
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.school.records import RecordSave
from tests.e2e.lab import Classroom
from tests.school.sample_assignments import ESSAY
from tests.school.world import fake_encrypted_item
from tests.support.async_tests import async_test
from tests.support.files.archives import export_archive
from tests.support.grades.rubrics import RUBRIC


async def restore_oldest(room: Classroom, text: str, count: int = 1) -> None:
    items = [item for item in await load_removed_items(room.instructor, room.course) if text in item.text]
    for item in items[::-1][:count]:
        assert item.restore
        await commit(room.instructor, await item.restore())


@async_test
async def test_overwritten_and_deleted_records_are_restored(classroom: Classroom) -> None:
    omar = classroom.instructor
    course_id = classroom.course
    mia = classroom.students[0].person
    await save_record(omar, ManualGrade(900), course=course_id, student=mia.number, slot=77)
    for saves in (1, ManualGrade.POLICY.versions):
        for _each in range(saves):
            await save_record(omar, ManualGrade(0), course=course_id, student=mia.number, slot=77)
        await restore_oldest(classroom, mia.name)
        (grade,) = await load_records(omar, ManualGrade, course=course_id)
        assert grade.content == ManualGrade(900)

    await save_record(omar, QuizDraft("Tides"), course=course_id, slot=78)
    await delete_records(omar, [each.row for each in await load_records(omar, QuizDraft, course=course_id)])
    await restore_oldest(classroom, "Tides")
    assert [each.content.title for each in await load_records(omar, QuizDraft, course=course_id)] == ["Tides"]
    assert 78 in [entry.plan_id for entry in await omar.query(list_plan_entries, course_id)]
    await save_record(omar, QuizDraft("Malformed\0"), course=course_id, slot=78)
    await restore_oldest(classroom, "Tides")
    assert len(await load_records(omar, QuizDraft, course=course_id)) == 1


@async_test
async def test_a_lessons_restored_saves_still_refer_to_each_other(classroom: Classroom) -> None:
    omar = classroom.instructor
    course_id = classroom.course
    slot = 740_000 * SLOTS_PER_DAY + 1
    sent = await save_record(omar, LessonChange(LessonAction.MARK, ()), course=course_id, slot=slot)
    await save_record(omar, LessonChange(LessonAction.MARK, (sent.record_id,)), course=course_id, slot=slot)
    assert await load_removed_items(omar, course_id) == []
    await delete_records(
        omar, [each.row for each in await load_records(omar, LessonChange, course=course_id)]
    )
    await restore_oldest(classroom, "Attendance", 2)
    first, second = await load_records(omar, LessonChange, course=course_id, history=True)
    assert second.content.seen == (first.row.item,)


@async_test
async def test_a_deleted_draft_returns_with_its_rubric(classroom: Classroom) -> None:
    omar = classroom.instructor
    course_id = classroom.course
    sent = await drafts.save_draft(omar, course=course_id, content=ESSAY)
    await save_record(omar, AssignmentRubric(RUBRIC), course=course_id, assignment=sent.record_id)
    (draft,) = await drafts.list_drafts(omar, course=course_id)
    await drafts.save_draft(omar, course=course_id, content=replace(ESSAY, title="Edited"), draft=draft)
    (draft,) = await drafts.list_drafts(omar, course=course_id)
    await drafts.delete_draft(omar, draft=draft)
    await restore_oldest(classroom, "Edited")
    (draft,) = await drafts.list_drafts(omar, course=course_id)
    (rubric,) = await load_records(omar, AssignmentRubric, course=course_id, assignment=draft.number)
    assert rubric.content == AssignmentRubric(RUBRIC)


@async_test
async def test_a_record_without_a_readable_version_is_cleared(classroom: Classroom) -> None:
    omar = classroom.instructor
    course_id = classroom.course
    mia = classroom.students[0].person
    await save_record(omar, ManualGrade(900), course=course_id, student=mia.number, slot=77)
    for slot in (77, 78):
        junk = RecordSave(ManualGrade.TYPE, course_id, None, mia.number, slot, None, fake_encrypted_item())
        await omar.send(junk, label="")
    damaged, _replaced = await load_removed_items(omar, course_id)
    assert damaged.text.startswith("Damaged")
    await restore_oldest(classroom, mia.name, 2)
    (grade,) = await load_records(omar, ManualGrade, course=course_id)
    assert grade.content == ManualGrade(900)


@async_test
async def test_an_instructors_export_has_deleted_versions(classroom: Classroom, tmp_path: Path) -> None:
    omar = classroom.instructor
    mia = classroom.students[0]
    student = mia.person.number
    await save_record(omar, ManualGrade(98765), course=classroom.course, student=student, slot=77)
    (grade,) = await load_records(omar, ManualGrade, course=classroom.course)
    await delete_records(omar, [grade.row])
    archive = await export_archive(omar, student, tmp_path)
    assert "987.65" in archive
    assert "Earlier version" in archive
    assert "987.65" not in await export_archive(mia, student, tmp_path)
