"""Adds secret solutions to a course, copies the course, and checks whether the secret reached the disk."""

from pathlib import Path

from lms_desktop.client.courses import copy, course
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material, Solutions
from tests.e2e.lab import Classroom
from tests.support.courses.course_items import add_material

SECRET = "The answer to task 1 is forty-two."


async def add_solutions(classroom: Classroom, folder: Path) -> None:
    (folder / "answers.txt").write_text(SECRET, "utf-8")
    content = Material("Answered", solutions=Solutions(classroom.assignment))
    await add_material(
        classroom.instructor, course=classroom.course, content=content, paths=[folder / "answers.txt"]
    )


async def copy_course(classroom: Classroom, plan: copy.CopyPreview | None = None) -> course.CourseDetails:
    plan = plan or await copy.preview_copy(classroom.instructor, course=classroom.course, days=364)
    number, failures = await copy.copy_course(
        classroom.instructor, plan=plan, content=Course("Next year", "T-2", "")
    )
    assert failures == []
    return await course.load_course_details(classroom.instructor, course=number)


def is_on_disk(classroom: Classroom) -> bool:
    """Stop the first node, and return whether any of its files contains `SECRET` in plain text."""
    machine = classroom.school.nodes[0]
    machine.stop()
    return any(SECRET.encode() in path.read_bytes() for path in machine.data.rglob("*") if path.is_file())
