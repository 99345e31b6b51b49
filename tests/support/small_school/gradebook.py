"""The first course's grading scheme and participation grades."""

from collections.abc import Sequence
from itertools import cycle

from lms_desktop.assessment.grading_scheme import GradeCategory, GradeItemRule, GradingScheme, LatePolicy
from lms_desktop.client.courses.scheme import load_default_scheme
from lms_desktop.client.gradebook.settings import SCALE_PRESETS, parse_scale, save_manual_column, save_scheme
from lms_desktop.client.records import save_record
from lms_desktop.client.session import Session
from lms_desktop.school.gradebook.gradebook import ManualColumn, ManualGrade


async def seed_gradebook(instructor: Session, course: int, students: Sequence[int]) -> None:
    """Add weighted categories, a late policy, a scale and a released manual column."""
    item = await save_manual_column(instructor, course=course, column=ManualColumn("Participation", 1000))
    default = await load_default_scheme(instructor, course)
    scheme = GradingScheme(
        (GradeCategory("Homework", 8000), GradeCategory("In class", 2000)),
        weighted=True,
        rules=(GradeItemRule(item, 1),),
        late=LatePolicy(1000, 5000).counting_like(default.late),
        scale=parse_scale(SCALE_PRESETS["A to F"].text),
    )
    await save_scheme(instructor, course=course, scheme=scheme, replaces=None)
    for student, points in zip(students, cycle((800, 950, 700, 850))):
        await save_record(
            instructor, ManualGrade(points), course=course, student=student, slot=item, release=True
        )
