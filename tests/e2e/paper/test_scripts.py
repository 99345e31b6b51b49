"""Scripts and print runs on a real node."""

import pytest

from lms_desktop.assessment.paper.layout import Box, PrintedCopy, PrintedPage, PrintLayout
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.paper.print_runs import load_layout, load_print_runs, save_print_run
from lms_desktop.client.paper.scripts import load_script, load_scripts, read_page_image, set_absent
from lms_desktop.school.paper.print_runs import SPARE
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test
from tests.support.grades.attachments import release_attachments
from tests.support.paper.scripts import give_script, page_jpeg
from tests.support.polling import eventually


@pytest.mark.usefixtures("room")
@async_test
async def test_a_student_reads_only_their_own_script_and_only_after_release(classroom: Classroom) -> None:
    teacher = classroom.instructor
    mia, other = classroom.students
    scope = {"course": classroom.course, "assignment": classroom.assignment}
    number = mia.person.number
    await give_script(
        teacher,
        course=classroom.course,
        assignment=classroom.assignment,
        student=number,
        pages=[page_jpeg(1)],
    )
    assert await load_script(mia, **scope, student=number) is None

    await release_attachments(teacher, **scope, students=[number])
    script = await eventually(lambda: load_script(mia, **scope, student=number))
    assert await read_page_image(mia, script.content.pages[0]) == page_jpeg(1)
    assert await load_script(other, **scope, student=number) is None


@pytest.mark.usefixtures("room")
@async_test
async def test_absence_can_be_undone_and_never_replaces_pages(classroom: Classroom) -> None:
    teacher = classroom.instructor
    course = classroom.course
    assignment = classroom.assignment
    student = classroom.students[0].person.number
    await set_absent(teacher, course=course, assignment=assignment, student=student, is_absent=True)
    assert (await load_scripts(teacher, course=course, assignment=assignment))[student].content.is_absent

    await set_absent(teacher, course=course, assignment=assignment, student=student, is_absent=False)
    assert await load_scripts(teacher, course=course, assignment=assignment) == {}

    await give_script(teacher, course=course, assignment=assignment, student=student)
    with pytest.raises(InvalidInputError, match="scanned pages"):
        await set_absent(teacher, course=course, assignment=assignment, student=student, is_absent=True)


@async_test
async def test_only_staff_can_read_a_print_run(classroom: Classroom) -> None:
    teacher = classroom.instructor
    course = classroom.course
    assignment = classroom.assignment
    corner = Box(0, 0, 425, 425)
    copy = PrintedCopy((PrintedPage(5950, 8420, (corner, corner, corner, corner)),))
    layout = PrintLayout("ZZZZZZZZZZ", (copy, copy))
    students = (classroom.students[0].person.number, SPARE)
    await save_print_run(teacher, layout, course=course, assignment=assignment, students=students)

    (run,) = await load_print_runs(teacher, course=course, assignment=assignment)
    assert run.content.students == students
    assert await load_layout(teacher, run.content) == layout
    assert await load_print_runs(classroom.students[0], course=course, assignment=assignment) == []
