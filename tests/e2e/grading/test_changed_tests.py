"""An automatic score follows the tests that gave it, and never replaces a person's mark."""

from unittest.mock import AsyncMock

import pytest

from lms_desktop.assessment.code_tests import CodeTestSuite
from lms_desktop.client.audit import erasure
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import choose_version, load_grading_list
from lms_desktop.client.grading.release.grade_release import find_withheld, preview_release, release_grades
from lms_desktop.client.grading.release.regrading import regrade
from lms_desktop.client.programming.autograding import AutogradeState
from lms_desktop.client.programming.suites import save_suite
from lms_desktop.school.deadlines import HOUR
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test
from tests.support.grades.autograding import (
    WITHHELD,
    autograde,
    expect,
    release_line,
    score_with_a_wrong_test,
)
from tests.support.grades.gradebook import edit
from tests.support.grades.graders import submit_source
from tests.support.grades.partners import PairWork
from tests.support.grades.versions import load_row, save, submit_from_unsynced_computer


async def outcome(room: Classroom, index: int = 0) -> int | str | None:
    """Return the points that Release offers, or why it offers none."""
    line = await release_line(room, index)
    return line.row.saved_grade.points if line.will_release else line.reason


async def enter(room: Classroom, points: int, feedback: str = "", index: int = 0) -> None:
    row = (await release_line(room, index)).row
    await save_grade_draft(
        room.instructor, assignment=row.assignment, row=row, points=points, feedback=feedback
    )


def save_no_digests(room: Classroom, monkeypatch: pytest.MonkeyPatch) -> None:
    """Make the instructor's app behave as in a school that is still on rules version 3."""
    monkeypatch.setattr(room.instructor, "rules_version", 3)
    monkeypatch.setattr(room.instructor, "refresh_settings", AsyncMock())


@pytest.mark.parametrize("has_digests", [True, False])
@async_test
async def test_score_is_withheld_from_a_change_of_the_tests_until_the_next_run(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch, has_digests: bool
) -> None:
    if not has_digests:
        save_no_digests(classroom, monkeypatch)
    await score_with_a_wrong_test(classroom)
    (score,) = (await release_line(classroom)).row.saved_grade.scores
    assert bool(score.selection.tests) is has_digests
    await expect(classroom, "24")
    assert await outcome(classroom) == 0, "the tests were saved unchanged"

    still_wrong = await expect(classroom, "25")
    await enter(classroom, 0, "An edit of the feedback does not renew the score.")
    assert await outcome(classroom) == WITHHELD
    grading_list = await load_grading_list(classroom.instructor, assignment=classroom.assignment)
    assert find_withheld(grading_list) == {classroom.students[0].person.number}
    await autograde(classroom, still_wrong)
    assert not find_withheld(await load_grading_list(classroom.instructor, assignment=classroom.assignment))
    assert await outcome(classroom) == 0, "the same score, but from the new tests"
    assert await autograde(classroom, await expect(classroom, "42")) is AutogradeState.SAVED
    assert await outcome(classroom) == 2000


@async_test
async def test_run_saves_nothing_once_its_tests_are_corrected(classroom: Classroom) -> None:
    await score_with_a_wrong_test(classroom)
    wrong = await expect(classroom, "25")
    assert await autograde(classroom, wrong, lambda: expect(classroom, "42")) is AutogradeState.NOT_SAVED
    assert await outcome(classroom) == WITHHELD
    await autograde(classroom, await expect(classroom, "42"))
    assert await autograde(classroom, wrong) is AutogradeState.NOT_SAVED
    assert await outcome(classroom) == 2000


@async_test
async def test_typed_points_survive_the_corrected_test(classroom: Classroom) -> None:
    await score_with_a_wrong_test(classroom)
    await enter(classroom, 1500)
    assert await autograde(classroom, await expect(classroom, "42")) is AutogradeState.EDITED
    assert await outcome(classroom) == 1500


@pytest.mark.slow
@async_test
async def test_released_score_changes_only_through_a_run_of_the_current_tests(classroom: Classroom) -> None:
    omar, assignment = classroom.instructor, classroom.assignment
    await score_with_a_wrong_test(classroom)
    await release_grades(omar, preview=await preview_release(omar, assignment=assignment))
    await autograde(classroom, await expect(classroom, "25"))
    assert await outcome(classroom) == "already released"

    await autograde(classroom, await expect(classroom, "42"))
    await expect(classroom, "43")
    row = (await release_line(classroom)).row
    with pytest.raises(InvalidInputError, match="tests have changed"):
        await regrade(omar, assignment=assignment, row=row, points=2000, feedback="")


@async_test
async def test_score_of_deleted_tests_is_released_only_by_hand(classroom: Classroom) -> None:
    omar, assignment = classroom.instructor, classroom.assignment
    await score_with_a_wrong_test(classroom)
    content = (await get_assignment(omar, assignment)).content
    await save_suite(omar, CodeTestSuite(), content, course=classroom.course, assignment=assignment)
    line = await release_line(classroom)
    assert (line.needs_check, line.reason) == (True, "scored by earlier tests")
    await enter(classroom, 1500)
    line = await release_line(classroom)
    assert (line.will_release, line.needs_check, line.reason) == (True, False, "")


@async_test
async def test_neither_an_erased_score_nor_its_choice_of_version_affects_later_work(
    classroom: Classroom,
) -> None:
    omar, mia = classroom.instructor, classroom.students[0].person.number
    await score_with_a_wrong_test(classroom)
    (graded,) = (await load_row(classroom)).versions
    await submit_from_unsynced_computer(classroom, graded.queued_at - HOUR)
    await save(omar, choose_version(await load_row(classroom), graded.submission), 0)
    await expect(classroom, "42")
    row = await load_row(classroom)
    assert row.outdated_scores[0].selection.tests
    assert row.declined_submission == graded.submission

    content = await erasure.find_personal_content(classroom.admin, person=mia)
    await erasure.erase(classroom.admin, entries=content.own, reason="Asked", person=mia)
    line = await release_line(classroom)
    assert not (line.row.saved_grade and line.row.saved_grade.scores)
    assert (line.will_release, line.row.outdated_scores, line.row.version_doubt) == (False, (), None)

    await submit_source(classroom.students[0], classroom.assignment, "main.py", "print(42)")
    row = await load_row(classroom)
    assert row.version_to_grade == row.current_version != graded
    await save(omar, choose_version(row, row.current_submission), 1500)
    assert await outcome(classroom) == 1500


async def confirm_team(room: Classroom) -> None:
    await edit(room, room.assignment, allows_partners=True)
    await PairWork(
        room.instructor, room.assignment, *(each.person.number for each in room.students)
    ).confirm()


@pytest.mark.parametrize(("entered", "expected"), [(0, 2000), pytest.param(500, 500, marks=pytest.mark.slow)])
@async_test
async def test_corrected_test_reaches_a_member_with_a_separate_grade(
    classroom: Classroom, entered: int, expected: int
) -> None:
    await score_with_a_wrong_test(classroom)
    await confirm_team(classroom)
    await enter(classroom, entered, "For you alone.", index=1)
    corrected = await expect(classroom, "42")
    assert await outcome(classroom, 1) == WITHHELD
    await autograde(classroom, corrected)
    assert await outcome(classroom, 1) == expected
    assert (await release_line(classroom, 1)).row.saved_grade.feedback == "For you alone."


@async_test
async def test_score_without_a_digest_is_withheld_from_a_member_who_got_it_later(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    save_no_digests(classroom, monkeypatch)
    await score_with_a_wrong_test(classroom)
    corrected = await expect(classroom, "42")
    await confirm_team(classroom)
    assert await outcome(classroom, 1) == WITHHELD
    await autograde(classroom, corrected)
    assert await outcome(classroom, 1) == 2000
