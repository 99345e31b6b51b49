"""The demo's grading scheme, and the columns for work that is done on paper or in class."""

from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradeCategory, GradeItemRule, LatePolicy
from lms_desktop.client.batch import BatchWrite, send_all
from lms_desktop.client.courses.scheme import load_default_scheme, save_item_rule
from lms_desktop.client.gradebook.settings import SCALE_PRESETS, parse_scale, save_manual_column, save_scheme
from lms_desktop.client.records import prepare_save
from lms_desktop.demo.content.people import performance
from lms_desktop.demo.content.terms import find_current_term
from lms_desktop.demo.content.timeline import Classroom
from lms_desktop.school.gradebook.gradebook import ManualColumn, ManualGrade
from lms_desktop.school.records import RecordAddress

_CATEGORIES: Final = (
    GradeCategory("Homework", 5000),
    GradeCategory("Tests", 3500),
    GradeCategory("In class", 1500),
)
TESTS: Final = 1
IN_CLASS: Final = 2
_HALF_POINT: Final = 50
_PRESET: Final = SCALE_PRESETS["A to F"]
_SCALE: Final = parse_scale(_PRESET.text)


async def save_weighted_scheme(classroom: Classroom) -> None:
    """Add weighted categories, a late policy and a scale. New items count as homework."""
    default = await load_default_scheme(classroom.instructor, classroom.course)
    scheme = replace(
        default,
        categories=_CATEGORIES,
        weighted=True,
        late=LatePolicy(1000, 5000).counting_like(default.late),
        scale=_SCALE,
        pass_mark=_PRESET.pass_mark,
    )
    await save_scheme(classroom.instructor, course=classroom.course, scheme=scheme, replaces=None)


async def save_plain_scheme(classroom: Classroom) -> None:
    """Save the default grading scheme with the demo's grade scale added."""
    default = await load_default_scheme(classroom.instructor, classroom.course)
    scheme = replace(default, scale=_SCALE, pass_mark=_PRESET.pass_mark)
    await save_scheme(classroom.instructor, course=classroom.course, scheme=scheme, replaces=None)


async def count_in_current_term(classroom: Classroom, item: int, category: int = 0) -> None:
    """Choose the term and category of an item that has no due date."""
    term = await find_current_term(classroom.instructor)
    await save_item_rule(classroom.instructor, classroom.course, GradeItemRule(item, category, term=term.id))


async def add_column(
    classroom: Classroom, column: ManualColumn, category: int = 0, exempt: Collection[str] = ()
) -> None:
    """Add a manual column with a released grade for each student."""
    instructor = classroom.instructor
    item = await save_manual_column(instructor, course=classroom.course, column=column)
    await count_in_current_term(classroom, item, category)
    numbers = [student.person.number for student in classroom.students.values()]
    staff = await instructor.decryptor.staff_recipients(classroom.course, numbers)
    writes = []
    for username, number in zip(classroom.students, numbers, strict=True):
        share = 0.4 + 0.6 * performance(username, column.title)
        points = round(column.points * share / _HALF_POINT) * _HALF_POINT
        grade = ManualGrade(exempt=True) if username in exempt else ManualGrade(points)
        address = RecordAddress(classroom.course, 0, number, item)
        command = await prepare_save(instructor, grade, address, None, release=True, staff=staff[number])
        writes.append(BatchWrite(command, column.title, username))
    (await send_all(instructor, writes)).raise_if_rejected()
