"""Term totals on the web page."""

from lms_desktop.client.courses.course import archive_course, create_course, enrol
from lms_desktop.client.courses.years import finish_year, load_years
from lms_desktop.client.records import save_record
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.grading.rewrap import RewrapRequest
from lms_desktop.school.report_cards.term_reports import TermDraft
from lms_desktop.web.elements import Element
from lms_desktop.web.screens import grades, shell
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test
from tests.support.grades.gradebook import paste, release
from tests.support.grades.terms import define_terms
from tests.web.phone import paired_phone


def texts(element: Element | None) -> list[str]:
    assert element is not None
    return [child for each in element.walk() for child in each.children if isinstance(child, str)]


@async_test
async def test_a_student_sees_term_totals_at_home_but_no_draft_override(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        autumn, *_later = await define_terms(classroom.admin)
        await paste(classroom, "15")
        mia_id = classroom.students[0].person.number
        draft = TermDraft("20%", "")
        await save_record(
            classroom.instructor, draft, course=classroom.course, student=mia_id, slot=autumn.id
        )
        await release(classroom, classroom.assignment)
        form = (await create_course(classroom.instructor, Course("Form 8B", "", ""))).record_id
        students = tuple(student.person.number for student in classroom.students)
        await enrol(classroom.instructor, course=form, students=students)
        async with phone.tab() as app:
            totals = texts(await grades.totals(app))
            assert {"Autumn: 75%", "Whole year: 75%"} <= set(totals)
            assert "Form 8B" not in totals, "a course without work has no total"
            page = texts(await shell.show(app, route=f"course-grades/{classroom.course}"))
        assert {"Total: Whole year (This year)", "Autumn: 75%", "Spring: –"} <= set(page)
        assert page.index("Autumn: 75%") < page.index("Total: Whole year (This year)")
        assert "Autumn" not in page, "each term is listed once"


@async_test
async def test_an_archived_course_keeps_its_total(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        await paste(classroom, "18")
        await release(classroom, classroom.assignment)
        await archive_course(classroom.instructor, course=classroom.course)
        async with phone.tab() as app:
            assert "90%" in texts(await grades.totals(app))


@async_test
async def test_a_finished_years_grades_are_behind_a_link_once_the_next_year_begins(
    classroom: Classroom,
) -> None:
    async with paired_phone(classroom) as phone:
        await define_terms(classroom.admin)
        await paste(classroom, "18")
        await release(classroom, classroom.assignment)
        (year,) = await load_years(classroom.admin)
        await finish_year(classroom.admin, year.id)
        async with phone.tab() as app:
            assert "18 / 20" in texts(await shell.show(app, route="grades"))

            art = (await create_course(classroom.instructor, Course("Art", "", ""))).record_id
            await enrol(classroom.instructor, course=art, students=(phone.student.person.number,))
            page = await shell.show(app, route="grades")
            assert "18 / 20" not in texts(page)
            assert f"#/grades/{year.id}" in [each.attrs.get("href") for each in page.walk()]
            assert "18 / 20" in texts(await shell.show(app, route=f"grades/{year.id}"))
            assert "Whole year: 90%" in texts(await grades.totals(app, year=str(year.id)))
            request = await (await app.session()).send(RewrapRequest((classroom.course,)), label="")
            assert not request.is_pending
