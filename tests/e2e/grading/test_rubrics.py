"""Rubrics and regrade requests on a real node: two graders, rescoring, key resets, copies and recovery."""

from pathlib import Path
from typing import Any

import pytest

from lms_desktop.assessment.annotations import Annotation, AnnotationKind
from lms_desktop.assessment.rubrics import Criterion, CriterionKind, Rubric
from lms_desktop.client.audit import erasure
from lms_desktop.client.audit.rejected_text import load_rejected_texts
from lms_desktop.client.audit.rejections import load_author_notices
from lms_desktop.client.courses import copy, course, staff
from lms_desktop.client.errors import CommandRejectedError, InvalidInputError
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.grading import regrade_requests
from lms_desktop.client.grading.feedback.annotation_store import AnnotationEdit, AnnotationStore
from lms_desktop.client.grading.grade_drafts import save_grade_draft, save_rescored_drafts
from lms_desktop.client.grading.grade_revisions import find_grade_conflict, load_grade_history
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.grading.release.regrading import regrade
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.grading.rubrics import rubrics
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.people import people
from lms_desktop.client.recovery import lost_changes, restorer
from lms_desktop.client.session import Role, Session
from lms_desktop.client.signin.signin import sign_in
from lms_desktop.client.submissions.student_assignment import load_released_annotations
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.resources import resource
from lms_desktop.school.courses.assignments import list_assignments
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.grading.grades import list_grades_by_id
from lms_desktop.school.submissions.submission_status import list_assignment_statuses
from tests.e2e.lab import DAY_MS, Classroom, submit_file
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.async_tests import async_test
from tests.support.grades.rubrics import LENIENT, RUBRIC, SOURCES, SPELLING, STRONG, STYLE, WEAK, apply_items
from tests.support.polling import eventually
from tests.support.recovery.backups import back_up, restore_school
from tests.support.recovery.orphans import abandoned_history, session_at

WORK = resource("courses", "sample-halving-1.pdf")


def key(room: Classroom) -> dict[str, Any]:
    return {"course": room.course, "assignment": room.assignment}


async def rows(room: Classroom) -> tuple[GradingRow, ...]:
    return (await load_grading_list(room.instructor, assignment=room.assignment)).rows


async def gradebook_cells(room: Classroom) -> list[tuple[int | None, int | None, bool]]:
    cells = (line.cells[0] for line in (await load_gradebook(room.instructor, course=room.course)).lines)
    return [(cell.latest.points, cell.released.points, cell.is_draft) for cell in cells]


async def release(room: Classroom) -> None:
    preview = await preview_release(room.instructor, assignment=room.assignment)
    await release_grades(room.instructor, preview=preview)


async def released_points(room: Classroom, student: Session) -> int | None:
    history = await load_grade_history(student, assignment=room.assignment, student=student.person.number)
    return history[0].value.points


async def grade_everyone(room: Classroom) -> None:
    await rubrics.save_rubric(room.instructor, rubric=RUBRIC, **key(room))
    for row in await rows(room):
        await apply_items(room.instructor, row, WEAK, SPELLING)
    await release(room)


async def request_and_reply(room: Classroom) -> None:
    until = await room.instructor.now_ms() + DAY_MS
    await regrade_requests.allow_regrade_requests(room.instructor, assignment=room.assignment, until=until)
    style = regrade_requests.RegradeSubject(STYLE.title, STYLE.id)
    await regrade_requests.request_regrade(room.students[0], subject=style, text="Why?", **key(room))
    with pytest.raises(InvalidInputError, match="already requested"):
        await regrade_requests.request_regrade(room.students[0], subject=style, text="Well?", **key(room))
    (thread,) = (await regrade_requests.load_regrades(room.instructor, **key(room))).threads
    await regrade_requests.reply_to_request(room.instructor, thread, "Page 2.")


async def conversation(room: Classroom, reader: Session) -> list[str]:
    texts = []
    for thread in (await regrade_requests.load_regrades(reader, **key(room))).threads:
        texts += [thread.request.content.text, *(reply.content.text for reply in thread.replies)]
    return texts


@async_test
async def test_a_rejected_regrade_request_or_reply_is_given_back(classroom: Classroom) -> None:
    async def returned(author: Session) -> list[tuple[str, str]]:
        (notice,) = await load_author_notices(author)
        assert "You can copy its text" in notice.text
        return [(each.heading, each.text) for each in await load_rejected_texts(author, notice.rows)]

    student = classroom.students[0]
    await grade_everyone(classroom)
    await request_and_reply(classroom)
    (thread,) = (await regrade_requests.load_regrades(classroom.instructor, **key(classroom))).threads
    await course.archive_course(classroom.instructor, course=classroom.course)
    with pytest.raises(CommandRejectedError):
        await regrade_requests.request_regrade(student, text="See the back.", **key(classroom))
    with pytest.raises(CommandRejectedError):
        await regrade_requests.reply_to_request(classroom.instructor, thread, "Page 3.")
    assert await returned(student) == [("Regrade request", "See the back.")]
    assert await returned(classroom.instructor) == [("Reply to a regrade request", "Page 3.")]


@pytest.mark.parametrize("remove_rubric", [False, True])
@async_test
async def test_two_graders_merge_different_criteria_and_must_settle_the_same_one(
    classroom: Classroom, remove_rubric: bool
) -> None:
    instructor, assignment = classroom.instructor, classroom.assignment
    invitation = await people.add_person(
        classroom.admin, person=people.NewPerson("tom", "Tom", Role.INSTRUCTOR)
    )
    tom = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
    first, second = await rows(classroom)
    await staff.save_group(
        instructor,
        course=classroom.course,
        group=None,
        title="A",
        students=[first.student, second.student],
        assistants=[tom.person.number],
    )
    await rubrics.save_rubric(instructor, rubric=RUBRIC, **key(classroom))
    await apply_items(instructor, first, STRONG, feedback="Good.")
    await apply_items(tom, first, SPELLING)
    assert await find_grade_conflict(tom, assignment=assignment, student=first.student) is None
    await apply_items(instructor, second, STRONG, SOURCES)
    await apply_items(tom, second, WEAK)
    assert await gradebook_cells(classroom) == [(1850, None, True), (None, None, True)]
    merged, disputed = (await preview_release(instructor, assignment=assignment)).lines
    assert merged.row.saved_grade is not None
    assert merged.row.saved_grade.feedback == "Good."
    assert (disputed.will_release, disputed.reason) == (False, "graders disagree")
    with pytest.raises(InvalidInputError, match="incomplete"):
        await regrade(tom, assignment=assignment, row=disputed.row, points=1, feedback="")
    if remove_rubric:
        await rubrics.save_rubric(instructor, rubric=Rubric(), **key(classroom))
        await save_grade_draft(instructor, assignment=assignment, row=disputed.row, points=1100, feedback="")
    else:
        await apply_items(tom, disputed.row, WEAK)
    await release(classroom)
    assert [await released_points(classroom, student) for student in classroom.students] == [1850, 1100]


@async_test
async def test_interrupted_rescoring_is_finished_by_the_next_release(classroom: Classroom) -> None:
    def interrupt(done: int, _total: int) -> None:
        if done:
            raise InterruptedError

    await grade_everyone(classroom)
    await rubrics.save_rubric(classroom.instructor, rubric=LENIENT, **key(classroom))
    with pytest.raises(InterruptedError):
        await save_rescored_drafts(
            classroom.instructor, assignment=classroom.assignment, on_progress=interrupt
        )
    assert [row.is_rescored for row in await rows(classroom)] == [False, True]
    assert await gradebook_cells(classroom) == [(1350, 1250, True)] * 2
    assert [await released_points(classroom, student) for student in classroom.students] == [1250, 1250]
    await release(classroom)
    assert [await released_points(classroom, student) for student in classroom.students] == [1350, 1350]


@async_test
async def test_grade_that_was_changed_back_is_not_a_draft_in_the_gradebook(classroom: Classroom) -> None:
    await grade_everyone(classroom)
    for points, feedback, is_draft in ((1300, "", True), (1250, "More", True), (1250, "", False)):
        row = (await rows(classroom))[0]
        await save_grade_draft(
            classroom.instructor, assignment=row.assignment, row=row, points=points, feedback=feedback
        )
        assert (await gradebook_cells(classroom))[0] == (points, 1250, is_draft)


@async_test
async def test_automatic_scores_and_plain_saves_keep_the_other_criteria(classroom: Classroom) -> None:
    session, assignment = classroom.instructor, classroom.assignment
    await grade_everyone(classroom)
    await save_grade_draft(
        session, assignment=assignment, row=(await rows(classroom))[0], points=1300, feedback=""
    )
    tests = Criterion(9, "Tests", CriterionKind.POINTS, 500)
    rubric = Rubric((*RUBRIC.criteria, tests))
    await rubrics.save_rubric(session, course=classroom.course, assignment=assignment, rubric=rubric)
    for is_repeat in (False, True):
        sent = await rubrics.save_criterion_scores(
            session,
            assignment=assignment,
            row=(await rows(classroom))[0],
            rubric=rubric,
            scores={9: (400, "4 of 5")},
        )
        assert (sent is None) == is_repeat
    await release(classroom)
    assert [await released_points(classroom, student) for student in classroom.students] == [1700, 1250]


@async_test
async def test_records_follow_a_key_reset_a_course_copy_and_an_erasure(classroom: Classroom) -> None:
    instructor, number = classroom.instructor, classroom.students[0].person.number
    await grade_everyone(classroom)
    await request_and_reply(classroom)
    assert await conversation(classroom, classroom.students[1]) == []
    (account,) = (row for row in await people.list_accounts(instructor) if row.person == number)
    invitation = await people.reinvite(instructor, person=account)
    student = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
    assert await conversation(classroom, student) == []
    await Rewrapper(instructor).run()
    assert await conversation(classroom, student) == ["Why?", "Page 2."]

    plan = await copy.preview_copy(instructor, course=classroom.course, days=365)
    course, _result = await copy.copy_course(instructor, plan=plan, content=Course("Next", "N", ""))
    (copied,) = await instructor.query(list_assignments, course)
    assert await load_rubric(instructor, course=course, assignment=copied.assignment) == RUBRIC

    content = await erasure.find_personal_content(classroom.admin, person=number)
    assert "2 other course records" in content.summary
    await erasure.erase(classroom.admin, entries=content.own, reason="Left")
    assert await conversation(classroom, instructor) == []


async def annotate(room: Classroom) -> None:
    """Leave the comment "Final" on the first student's work, after an edit and a deletion."""
    row, store = (await rows(room))[0], AnnotationStore(room.instructor, room.assignment)
    for autosave in ({1: "Draft", 2: "Harsh"}, {1: "Final", 2: ""}):
        for number, text in autosave.items():
            mark = Annotation(
                number, row.versions[0].submission, ("work.pdf",), "Omar", AnnotationKind.COMMENT, text=text
            )
            store.edit(AnnotationEdit(row.student, mark, is_deletion=not text))
        await store.send()


async def assert_restored(room: Classroom, student: Session) -> None:
    assert await load_rubric(student, **key(room)) == RUBRIC
    assert await released_points(room, student) == 1250
    assert await conversation(room, student) == ["Why?", "Page 2."]
    assert [mark.text for mark in await load_released_annotations(student, **key(room))] == ["Final"]


@async_test
async def test_records_are_restored_from_a_backup_on_a_new_machine(
    classroom: Classroom, tmp_path: Path
) -> None:
    passphrases = {person.username: person.passphrase for person in classroom.school.people}
    (share := tmp_path / "share").mkdir()
    (machine,) = create_demo_nodes(tmp_path / "new", ("N",))
    try:
        await submit_file(classroom.students[0], classroom.assignment, WORK)
        await annotate(classroom)
        await grade_everyone(classroom)
        await request_and_reply(classroom)
        await back_up(classroom.admin, share)
        backup = next(share.glob("*/*.list"))
        await machine.restart()
        await restore_school(
            machine.link,
            backup=backup,
            recovery_key=read_recovery_key(classroom.school.folder / "recovery-kit.pdf"),
            username="ines",
            passphrase=passphrases["ines"],
        )
        mia = await sign_in(
            machine.link, username="mia", passphrase=passphrases["mia"], user_data=machine.user_data
        )
        await assert_restored(classroom, mia)
    finally:
        machine.close()


@async_test
async def test_records_lost_in_a_disaster_recovery_are_restored(classroom: Classroom) -> None:
    async def restore(username: str) -> Session:
        session = await session_at(classroom.school, classroom.school.nodes[0], username)
        await eventually(lambda: lost_changes.count_lost_changes(session))
        assert (
            await restorer.restore_changes(session, (await lost_changes.load_lost_changes(session)).own) == {}
        )
        return session

    await submit_file(classroom.students[0], classroom.assignment, WORK)
    async with abandoned_history(classroom):
        await annotate(classroom)
        await grade_everyone(classroom)
        await request_and_reply(classroom)
    await restore(classroom.instructor.person.username)
    student = await restore(classroom.students[0].person.username)
    await assert_restored(classroom, student)


@pytest.mark.parametrize("interrupted", [list_grades_by_id, list_assignment_statuses])
@async_test
async def test_grade_saved_while_the_grading_list_loads_is_never_shown_as_blank(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch, interrupted: object
) -> None:
    session, run_query = classroom.instructor, classroom.instructor.query

    async def query_then_save(query: Any, *arguments: Any, **options: Any) -> Any:
        result = await run_query(query, *arguments, **options)
        if query is interrupted:
            monkeypatch.setattr(session, "query", run_query)
            await apply_items(session, (await rows(classroom))[0], STRONG)
        return result

    await apply_items(session, (await rows(classroom))[0], WEAK)
    monkeypatch.setattr(session, "query", query_then_save)
    assert (await rows(classroom))[0].saved_grade is not None


@pytest.mark.parametrize("was_missing", [False, True])
@async_test
async def test_a_rubric_edit_does_not_move_a_grade_to_a_newer_version(
    classroom: Classroom, was_missing: bool
) -> None:
    if was_missing:  # An unfinished assessment has no points, so the form offers the new work.
        await rubrics.save_rubric(classroom.instructor, rubric=RUBRIC, **key(classroom))
        await apply_items(classroom.instructor, (await rows(classroom))[0], SPELLING)
    else:
        await submit_file(classroom.students[0], classroom.assignment, WORK)
        await grade_everyone(classroom)
    before = (await rows(classroom))[0]
    await submit_file(classroom.students[0], classroom.assignment, WORK)
    await rubrics.save_rubric(classroom.instructor, rubric=LENIENT, **key(classroom))
    await save_rescored_drafts(classroom.instructor, assignment=classroom.assignment)
    after = (await rows(classroom))[0]
    assert after.grade != before.grade
    assert after.graded_submission == before.submission
