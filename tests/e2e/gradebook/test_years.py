"""Totals by school year on a real node, and the years of a school that had only terms."""

import pytest
from msgspec.structs import replace

from lms_desktop.client.courses import course
from lms_desktop.client.courses.terms import save_terms
from lms_desktop.client.courses.years import finish_year, load_years, set_course_years
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook import editing
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.report_cards.figures import load_figures
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.gradebook.gradebook import FINAL_OVERRIDE
from lms_desktop.school.gradebook.terms import SchoolTerm
from tests.e2e.lab import DAY_MS, Classroom
from tests.support.async_tests import async_test
from tests.support.grades.gradebook import release
from tests.support.grades.terms import define_terms, suggest_next_year


async def add_course(room: Classroom, title: str, *work: tuple[int, int, int]) -> int:
    """Create a course for the first student, with work given as (days until due, score, points possible)."""
    staff = room.instructor
    course_id = (await course.create_course(staff, Course(title, title, ""))).record_id
    await course.enrol(staff, course=course_id, students=(room.students[0].person.number,))
    now = await staff.now_ms()
    for column, (days, score, points) in enumerate(work):
        content = Assignment("Essay", "Write.", None, now + days * DAY_MS, staff.zone, points * 100)
        added = await course.add_assignment(staff, course=course_id, content=content)
        await enter(room, course_id, column, score)
        await release(room, added.record_id)
    return course_id


async def enter(room: Classroom, course_id: int, column: int, score: int) -> None:
    book = await load_gradebook(room.instructor, course=course_id)
    edit = editing.parse_edit(book, book.lines[0], column % len(book.columns), str(score))
    assert await editing.save_edits(room.instructor, course=course_id, edits=[edit]) == []


async def total(room: Classroom, course_id: int) -> int | None:
    return (await load_gradebook(room.students[0], course=course_id)).lines[0].percent


async def reported_year(room: Classroom, course_id: int, term: SchoolTerm) -> int | None:
    (figures,) = (await load_figures(room.instructor, course=course_id, term=term)).students.values()
    return figures.year.percent


@async_test
async def test_only_a_course_that_is_created_in_a_year_averages_its_terms(classroom: Classroom) -> None:
    work = ((1, 5, 10), (100, 81, 90))
    older = await add_course(classroom, "Older", *work)
    terms = await define_terms(classroom.admin)
    newer = await add_course(classroom, "Newer", *work)
    assert await total(classroom, older) == 8600
    assert await total(classroom, newer) == 7000
    await save_terms(classroom.admin, [replace(term, deleted=True) for term in terms], loaded=terms)
    assert await total(classroom, newer) == 8600


@async_test
async def test_next_year_does_not_change_this_years_report(classroom: Classroom) -> None:
    admin = classroom.admin
    terms = await define_terms(admin)
    english = await add_course(classroom, "English", (1, 5, 10), (364, 9, 10))
    await enter(classroom, english, -1, 85)
    await editing.release_manual_grades(classroom.instructor, course=english, item=FINAL_OVERRIDE)
    next_terms = suggest_next_year(terms)
    await save_terms(admin, next_terms)
    assert await reported_year(classroom, english, terms[-1]) == 8500

    years = await load_years(admin)
    await set_course_years(admin, course=english, years=[year.id for year in years])
    assert await reported_year(classroom, english, terms[-1]) == 8500
    assert await reported_year(classroom, english, next_terms[0]) == 9000

    await finish_year(admin, years[0].id)
    with pytest.raises(InvalidInputError, match="This year is finished"):
        await save_terms(admin, [replace(terms[0], last=terms[0].last - 1)], loaded=terms)
