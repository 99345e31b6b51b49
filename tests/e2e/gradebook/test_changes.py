"""Rescales, previews, histories and copies on a real node."""

from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme, LatePolicy
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.assessment.rubrics import Criterion, CriterionKind, Rubric
from lms_desktop.client.courses import course, extensions
from lms_desktop.client.gradebook import changes, editing, settings
from lms_desktop.client.gradebook.change_history import load_change_history
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.release.grade_release import preview_release
from lms_desktop.client.grading.release.regrading import regrade
from lms_desktop.client.grading.rubrics import rubrics
from lms_desktop.client.grading.student.own_grades import load_own_grades
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.people import people
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.school.gradebook.gradebook import ManualColumn
from tests.client import pdfs
from tests.e2e.lab import DAY_MS, HOUR_MS, Classroom, new_assignment, submit_file
from tests.node.launcher import node_command
from tests.support.async_tests import async_test
from tests.support.courses.course_items import archive_assignment
from tests.support.grades.gradebook import add_column, edit, load, paste, percents, release, set_scheme
from tests.support.quizzes.exams import open_exam
from tests.support.quizzes.quiz_items import sample_quiz


async def seen(room: Classroom, assignment: int) -> tuple[int | None, int]:
    """Return the first student's points and maximum, which every screen must agree on."""
    entry = next(row for row in await load_own_grades(room.students[0]) if row.assignment == assignment)
    for session in (room.instructor, room.students[0]):
        book = await load(room, session)
        cell = book.lines[0].cells[[item.id for item in book.items].index(assignment)]
        assert (cell.released.points, cell.is_draft) == (entry.content.points, False)
    return entry.content.points, entry.points


async def take(room: Classroom, quiz: int, answer: str, student: int = 0) -> None:
    attempt = await start_attempt(room.students[student], quiz)
    attempt.answer(Response(attempt.prompts[0].item, (answer,)))
    await room.students[student].wait_for_outcome(await attempt.submit(), "")
    await QuizScorer(room.instructor, quiz).score()
    await release(room, quiz)


@async_test
async def test_rescale_is_one_reversible_write_and_covers_grades_that_arrive_later(
    classroom: Classroom,
) -> None:
    staff, work = classroom.instructor, classroom.assignment
    await paste(classroom, "17.99")
    await release(classroom, work)
    first, stale = (await load_grading_list(staff, assignment=work)).rows
    await edit(classroom, work, points=300)
    assert await seen(classroom, work) == (270, 300)
    assert (await load(classroom)).lines[0].cells[0].record == first.grade, "nothing to interrupt"
    await save_grade_draft(staff, assignment=work, row=stale, points=1000, feedback="")
    await release(classroom, work)
    assert await percents(classroom) == [9000, 5000]
    await paste(classroom, "\n3")
    await release(classroom, work)
    await edit(classroom, work, points=2000)
    assert await seen(classroom, work) == (1799, 2000)
    await edit(classroom, work, points=4000, rescale=False)
    assert await percents(classroom) == [4498, 5000]


@async_test
async def test_rubric_follows_a_rescale_until_it_is_edited_to_fit(classroom: Classroom) -> None:
    staff, work = classroom.instructor, classroom.assignment

    async def grade(title: str, points: int, possible: int) -> None:
        rubric = Rubric((Criterion(1, title, CriterionKind.POINTS, possible),))
        await rubrics.save_rubric(staff, course=classroom.course, assignment=work, rubric=rubric)
        grading_list = await load_grading_list(staff, assignment=work)
        assert grading_list.rubric
        await rubrics.save_criterion_scores(
            staff,
            assignment=work,
            row=grading_list.rows[0],
            rubric=grading_list.rubric,
            scores={1: (points, "")},
        )
        await release(classroom, work)

    await grade("Work", 1800, 2000)
    await edit(classroom, work, points=1000)
    assert await seen(classroom, work) == (900, 1000)
    assert not (await preview_release(staff, assignment=work)).release_count
    await grade("Reworded", 1600, 2000)
    assert await seen(classroom, work) == (800, 1000)
    await grade("Reworded", 700, 1000)
    assert await seen(classroom, work) == (700, 1000)


@async_test
async def test_rescaled_quiz_scores_earlier_and_later_attempts_alike(classroom: Classroom) -> None:
    maximum = 7000

    quiz = (
        await open_exam(classroom.instructor, classroom.course, key=sample_quiz("short_answer"))
    ).assignment
    await take(classroom, quiz, "Lisbon")
    await edit(classroom, quiz, points=maximum)
    await QuizScorer(classroom.instructor, quiz).score()
    assert await seen(classroom, quiz) == (maximum, maximum)
    await take(classroom, quiz, "Lisbon", student=1)
    assert await percents(classroom) == [10_000, 10_000]


@async_test
async def test_students_history_matches_each_preview_and_gives_the_reason(
    classroom: Classroom, tmp_path: Path
) -> None:
    staff, mia, number = classroom.instructor, classroom.students[0], classroom.course
    me = mia.person.number

    async def check(change: changes.Edit, action: Any, reason: str, total: str) -> None:
        (preview,) = await changes.preview_changes(staff, number, change, student=me)
        await action
        history = await load_change_history(mia, course=number, student=me)
        assert (history[0].change, preview.total_after) == (preview, total)
        assert reason in history[0].reason
        assert history[1:] == earlier, "the past does not change"
        earlier[:] = history

    earlier: list[Any] = []
    work = await new_assignment(classroom, due_in_ms=-HOUR_MS)
    await submit_file(mia, work, pdfs.sample(tmp_path))
    oral, until = await add_column(classroom), await mia.now_ms() + DAY_MS
    await paste(classroom, "18\t\t6")
    scheme = GradingScheme(late=LatePolicy(1000))
    assert await changes.preview_changes(staff, number, changes.set_scheme(scheme)) == []
    await check(changes.release_drafts(work, [me]), release(classroom, work), "Graded by", "90%")
    await check(changes.set_scheme(scheme), set_scheme(classroom, scheme), "Late deduction", "80%")
    action: Any = extensions.grant_extension(
        staff, assignment=work, students=[me], due_ms=until, reason="Ill"
    )
    await check(changes.set_extension(work, [me], until), action, "Extension granted · Ill", "90%")
    action = editing.release_manual_grades(staff, course=number, item=oral)
    await check(changes.release_drafts(oral, [me]), action, "Graded by", "80%")
    old = (await course.get_assignment(staff, work)).content
    new = course.with_scale(old, replace(old, points=1000), rescale=True)
    await check(
        changes.set_assignment(work, new),
        edit(classroom, work, points=1000),
        "Rescaled from 20 to 10",
        "75%",
    )
    action = settings.save_manual_column(staff, course=number, column=ManualColumn("Oral", 500), item=oral)
    await check(changes.set_maximum(oral, 500, new.scale), action, "Rescaled from 10 to 5", "80%")
    for archived, reason, total in ((True, "Archived", "60%"), (False, "Unarchived", "80%")):
        action = archive_assignment(staff, assignment=work, archived=archived)
        await check(changes.set_archived(work, archived), action, reason, total)
    action = settings.delete_manual_column(staff, course=number, item=oral)
    await check(changes.set_archived(oral, True), action, "Column deleted", "90%")
    action = extensions.set_exemption(staff, assignment=work, students=[me], exempt=True, reason="")
    await check(changes.set_exempt(work, [me], True), action, "Exempt", "–")
    assert await load_change_history(staff, course=number, student=me) == earlier
    assert await load_change_history(classroom.students[1], course=number, student=me) == []


@async_test
async def test_each_attempt_has_its_own_late_deduction(classroom: Classroom) -> None:
    staff, node = classroom.instructor, classroom.school.nodes[0]
    await set_scheme(classroom, GradingScheme(late=LatePolicy(5000)))
    key = sample_quiz("short_answer", settings=QuizSettings(attempts=2))
    quiz = (await open_exam(staff, classroom.course, key=key)).assignment
    await take(classroom, quiz, "Lisbon")
    await take(classroom, quiz, "", student=1)
    await edit(classroom, quiz, due=await staff.now_ms())
    node.stop()
    node.command = node_command(ahead_ms=61_000)
    await node.restart()
    await take(classroom, quiz, "")
    await take(classroom, quiz, "Lisbon", student=1)
    assert await percents(classroom) == [10_000, 5000]
    assert await seen(classroom, quiz) == (key.points, key.points)


@async_test
async def test_preview_of_overdue_work_leaves_out_former_students(classroom: Classroom) -> None:
    staff, number = classroom.instructor, classroom.course
    await set_scheme(classroom, GradingScheme(missing_as_zero=True))
    await course.unenrol(staff, course=number, student=classroom.students[0].person.number)
    before = await changes.load_baseline(staff, number)
    row = await course.get_assignment(staff, await new_assignment(classroom, due_in_ms=-HOUR_MS))
    (actual,) = changes.compare(before, await changes.load_baseline(staff, number))
    publish = changes.add_assignment(row.content, GradeItemRule(row.stable_id))
    assert changes.find_changes(before, [publish], await staff.now_ms()) == [actual]


@pytest.mark.parametrize("is_archived", [False, True])
@async_test
async def test_exemption_in_a_past_course_survives_a_passphrase_reset(
    classroom: Classroom, is_archived: bool
) -> None:
    staff, admin, school, number = (
        classroom.instructor,
        classroom.admin,
        classroom.school,
        classroom.course,
    )
    (account,) = (row for row in await people.list_accounts(admin) if row.username == "mia")
    await new_assignment(classroom, due_in_ms=-HOUR_MS)
    await set_scheme(classroom, GradingScheme(missing_as_zero=True))
    await paste(classroom, "EX\t18")
    await release(classroom, classroom.assignment)
    if is_archived:
        await course.archive_course(staff, course=number)
    else:
        await course.unenrol(staff, course=number, student=account.person)
    mia = await school.first_sign_in(school.nodes[0], await people.reinvite(admin, person=account))
    await Rewrapper(staff).run()
    for session in (staff, mia):
        (line,) = (await load_gradebook(session, course=number, student=account.person, former=True)).lines
        assert line.percent == 9000


@async_test
async def test_a_correction_after_a_rescale_is_not_scaled_again(classroom: Classroom) -> None:
    staff, work = classroom.instructor, classroom.assignment
    await paste(classroom, "18")
    await release(classroom, work)
    await edit(classroom, work, points=1000)
    row = (await load_grading_list(staff, assignment=work)).rows[0]
    await regrade(staff, assignment=work, row=row, points=800, feedback="")
    assert await seen(classroom, work) == (800, 1000)


@pytest.mark.parametrize("was_missing", [False, True])
@async_test
async def test_clearing_points_does_not_move_the_feedback_to_a_newer_version(
    classroom: Classroom, tmp_path: Path, was_missing: bool
) -> None:
    staff, mia, work = classroom.instructor, classroom.students[0], classroom.assignment
    if not was_missing:
        await submit_file(mia, work, pdfs.sample(tmp_path))
    first = (await load_grading_list(staff, assignment=work)).rows[0]
    await save_grade_draft(staff, assignment=work, row=first, points=0, feedback="See me")
    await submit_file(mia, work, pdfs.unique(tmp_path, "second.pdf", 3))
    book = await load(classroom)
    cleared = editing.parse_edit(book, book.lines[0], 0, "")
    assert await editing.save_edits(staff, course=classroom.course, edits=[cleared]) == []
    row = (await load_grading_list(staff, assignment=work)).rows[0]
    assert row.saved_grade is not None
    assert (row.saved_grade.points, row.graded_submission) == (None, first.submission)
