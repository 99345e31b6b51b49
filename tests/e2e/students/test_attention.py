"""Students' pages and "Needs attention" on a real node."""

import asyncio
import time
from datetime import timedelta
from typing import Any

import pytest

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.audit import erasure
from lms_desktop.client.courses import course, extensions, staff
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.settings import save_manual_column
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.people import people
from lms_desktop.client.records import save_record
from lms_desktop.client.session import Role, Session
from lms_desktop.client.students.attention import AttentionTracker
from lms_desktop.client.students.concerns import Concerns, FallingTotal
from lms_desktop.client.students.profile import load_student_profile
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.changes import ChangeScope, ChangeSet
from lms_desktop.school.courses.assignments import Assignment, GradingType
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import MINUTE, end_of_minute
from lms_desktop.school.gradebook.gradebook import ManualColumn, ManualGrade
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.submissions.submission_status import list_gradebook_statuses
from tests.e2e.lab import DAY_MS, Classroom, new_assignment
from tests.support.async_tests import async_test
from tests.support.courses.attendance import mark_lesson


def numbers(room: Classroom) -> list[int]:
    return [student.person.number for student in room.students]


async def flagged(viewer: Session | AttentionTracker) -> dict[int, list[Concerns]]:
    tracker = viewer if isinstance(viewer, AttentionTracker) else AttentionTracker(viewer)
    report = await tracker.update()
    assert not report.unreadable
    return {entry.student: [each.concerns for each in entry.courses] for entry in report.students}


async def mark_absent_twice(room: Classroom, student: int) -> None:
    today = await school_today(room.instructor)
    for days in (0, 1):
        await mark_lesson(
            room.instructor, room.course, LessonKey(today - timedelta(days)), {student: Mark.ABSENT}
        )


@async_test
async def test_students_are_ranked_across_courses_with_the_gradebooks_totals(classroom: Classroom) -> None:
    teacher = classroom.instructor
    first, second = numbers(classroom)
    for points in (800, 800, 800, 0):
        item = await save_manual_column(teacher, course=classroom.course, column=ManualColumn("Test", 1000))
        grade = ManualGrade(points)
        await save_record(teacher, grade, course=classroom.course, student=second, slot=item, release=True)
    await mark_absent_twice(classroom, second)
    art = (await course.create_course(teacher, Course("Art", "A", ""))).record_id
    await course.enrol(teacher, course=art, students=(first, second))
    due = int(time.time() * 1000) - DAY_MS
    sketch = Assignment("Sketch", "", None, due, teacher.zone, 0, grading=GradingType.UNGRADED)
    await course.add_assignment(teacher, course=art, content=sketch)

    weightiest = Concerns(0, 2, 2, FallingTotal(8_000, 6_000))
    assert list((await flagged(teacher)).items()) == [
        (second, [weightiest, Concerns(1)]),
        (first, [Concerns(1)]),
    ]
    standings = {each.book.title: each for each in (await load_student_profile(teacher, second)).standings}
    (line,) = (await load_gradebook(teacher, course=classroom.course, student=second)).lines
    assert (standings["Testing"].line.percent, standings["Testing"].concerns) == (line.percent, weightiest)
    assert [work.assignment.content.title for work in standings["Art"].missing] == ["Sketch"]

    await course.archive_course(teacher, course=art, archived=True)
    assert await flagged(teacher) == {second: [weightiest]}
    _current, archived = (await load_student_profile(teacher, second)).standings
    assert (archived.book.title, archived.missing) == ("Art", ())


@async_test
async def test_update_reloads_only_what_changed_even_after_a_cancellation(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    teacher = classroom.instructor
    first, second = numbers(classroom)
    work = await new_assignment(classroom, due_in_ms=-DAY_MS)
    tracker = AttentionTracker(teacher)
    assert await flagged(tracker) == {first: [Concerns(1)], second: [Concerns(1)]}
    loaded: list[int] = []
    query = teacher.query

    async def record(function: Any, *arguments: Any, **options: Any) -> Any:
        if function is list_gradebook_statuses:
            loaded.extend(arguments[0])
            if len(loaded) == 1:
                raise asyncio.CancelledError
        return await query(function, *arguments, **options)

    monkeypatch.setattr(teacher, "query", record)
    row = next(
        row for row in (await load_grading_list(teacher, assignment=work)).rows if row.student == first
    )
    await save_grade_draft(teacher, assignment=work, row=row, points=1000, feedback="")
    tracker.note_changes(ChangeSet([ChangeScope(Changes.GRADES, classroom.course, work, first)]))
    with pytest.raises(asyncio.CancelledError):
        await tracker.update()
    assert await flagged(tracker) == {second: [Concerns(1)]}

    await mark_absent_twice(classroom, first)
    tracker.note_changes(ChangeSet([ChangeScope(Changes.ATTENDANCE, classroom.course)]))
    assert (await flagged(tracker))[first] == [Concerns(0, 2, 2)]
    assert loaded == [first, first]


@async_test
async def test_lessons_in_which_a_student_is_unmarked_do_not_push_out_their_absences(
    classroom: Classroom,
) -> None:
    teacher = classroom.instructor
    first, second = numbers(classroom)
    today = await school_today(teacher)
    for days in range(12):
        marks = dict.fromkeys((first, second), Mark.PRESENT if days < 10 else Mark.ABSENT)
        await mark_lesson(teacher, classroom.course, LessonKey(today - timedelta(days)), marks)
    assert await flagged(teacher) == {}
    for days in range(2):
        await mark_lesson(
            teacher, classroom.course, LessonKey(today - timedelta(days)), {first: Mark.UNMARKED}
        )
    assert await flagged(teacher) == {first: [Concerns(0, 2, 10)]}


@async_test
async def test_assistants_see_only_their_group_and_administrators_nobody(classroom: Classroom) -> None:
    first, second = numbers(classroom)
    await new_assignment(classroom, due_in_ms=-DAY_MS)
    invitation = await people.add_person(
        classroom.admin, person=people.NewPerson("tom", "Tom", Role.INSTRUCTOR)
    )
    assistant = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
    await staff.save_group(
        classroom.instructor,
        course=classroom.course,
        group=None,
        title="Lab",
        students=[first],
        assistants=[assistant.person.number],
    )
    await mark_absent_twice(classroom, first)

    assert await flagged(assistant) == {first: [Concerns(1)]}
    (standing,) = (await load_student_profile(assistant, first)).standings
    assert (len(standing.missing), standing.attendance) == (1, None)
    assert await flagged(classroom.admin) == {}
    for viewer in (assistant, classroom.admin, classroom.students[0]):
        profile = await load_student_profile(viewer, second)
        assert (profile.standings, profile.unreadable, profile.threads) == ((), (), ())


@async_test
async def test_students_who_left_or_were_erased_are_not_flagged(classroom: Classroom) -> None:
    teacher = classroom.instructor
    first, second = numbers(classroom)
    await new_assignment(classroom, due_in_ms=-DAY_MS)
    await mark_absent_twice(classroom, second)
    await course.unenrol(teacher, course=classroom.course, student=first)
    await people.set_active(classroom.admin, person=second, active=False)
    content = await erasure.find_personal_content(classroom.admin, person=second)
    await erasure.erase(classroom.admin, entries=content.own, reason="Left", person=second)

    assert await flagged(teacher) == {}
    (left,) = (await load_student_profile(teacher, first)).standings
    assert (left.is_current, left.missing) == (False, ())
    erased = await load_student_profile(teacher, second)
    assert erased.erased_at
    assert not erased.standings[0].concerns


@async_test
async def test_course_without_its_key_is_reported_instead_of_misjudged(classroom: Classroom) -> None:
    work = await new_assignment(classroom, due_in_ms=-DAY_MS)
    students = numbers(classroom)
    await extensions.set_exemption(
        classroom.instructor, assignment=work, students=students, exempt=True, reason=""
    )
    assert await flagged(classroom.instructor) == {}
    account = next(row for row in await people.list_accounts(classroom.admin) if row.username == "omar")
    invitation = await people.reinvite(classroom.admin, person=account)
    teacher = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)

    report = await AttentionTracker(teacher).update()
    profile = await load_student_profile(teacher, students[0])
    assert (report.students, profile.standings) == ((), ())
    assert report.unreadable == profile.unreadable
    assert "do not have access" in report.unreadable[0].reason


@async_test
async def test_report_expires_at_the_next_due_date(classroom: Classroom) -> None:
    work = await new_assignment(classroom, due_in_ms=30 * MINUTE)
    tracker = AttentionTracker(classroom.instructor)
    await tracker.update()
    due = (await course.get_assignment(classroom.instructor, work)).content.due
    assert tracker.expires_at == end_of_minute(due)
