"""Grades and figures follow each student's own work, however it was graded."""

import pytest

from lms_desktop.assessment.grading_scheme import GradingScheme, LatePolicy
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.results import column_percents, list_results
from lms_desktop.client.gradebook.settings import save_scheme
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.rubrics.rubrics import save_rubric
from tests.e2e.lab import HOUR_MS
from tests.support.async_tests import async_test
from tests.support.grades.gradebook import edit, load, percents, release
from tests.support.grades.graders import submit_source
from tests.support.grades.rubrics import RUBRIC, SPELLING, STRONG, apply_items


@async_test
async def test_points_are_kept_only_if_a_rubric_can_give_them(classroom):
    teacher = classroom.instructor
    assignment = classroom.assignment
    await save_rubric(teacher, course=classroom.course, assignment=assignment, rubric=RUBRIC)
    mia, yusuf = (await load_grading_list(teacher, assignment=assignment)).rows
    await apply_items(teacher, mia, STRONG, SPELLING)  # 18.5 of 20
    await save_grade_draft(teacher, assignment=assignment, row=yusuf, points=1850, feedback="")

    with pytest.raises(InvalidInputError, match="above the new maximum"):
        await edit(classroom, assignment, rescale=False, points=1600)
    await edit(classroom, assignment, rescale=False, points=1850)
    await release(classroom, assignment)

    assert await percents(classroom) == [10_000, 10_000]


@async_test
async def test_a_columns_statistics_count_late_deductions(classroom):
    teacher = classroom.instructor
    assignment = classroom.assignment
    scheme = GradingScheme(late=LatePolicy(per_day=5000, limit=5000))
    await save_scheme(teacher, course=classroom.course, scheme=scheme, replaces=None)
    await edit(classroom, assignment, due=await teacher.now_ms() - HOUR_MS)
    await submit_source(classroom.students[0], assignment, "main.c", "int main;")
    mia, _yusuf = (await load_grading_list(teacher, assignment=assignment)).rows
    await save_grade_draft(teacher, assignment=assignment, row=mia, points=2000, feedback="")
    await release(classroom, assignment)

    book = await load(classroom)

    assert [result.percent for result in list_results(book, book.lines[0])] == [5000]
    assert column_percents(book, 0) == [5000]
