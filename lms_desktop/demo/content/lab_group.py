"""The demo's teaching assistant, with a group and a typed assignment to grade."""

from collections.abc import Sequence

from lms_desktop.client.courses import staff
from lms_desktop.client.courses.course import add_assignment
from lms_desktop.client.grading.feedback.comment_bank import save_comment
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Role, Session
from lms_desktop.school.courses.assignments import Assignment, GradingType, SubmissionType
from lms_desktop.school.deadlines import NO_DUE_DATE

ASSISTANT = NewPerson("tariq", "Tariq Aziz", Role.INSTRUCTOR)


async def seed_lab_group(instructor: Session, course: int, assistant: int, students: Sequence[int]) -> int:
    """Give the assistant a group, and add a complete/incomplete assignment. Return its ID."""
    await staff.save_group(
        instructor, course=course, group=None, title="Tuesday lab", students=students, assistants=[assistant]
    )
    await save_comment(instructor, course=course, text="Give an example to support this.")
    content = Assignment(
        "Reflection",
        "In a few sentences: what surprised you most, and what is still unclear?",
        None,
        NO_DUE_DATE,
        instructor.zone,
        200,
        grading=GradingType.COMPLETION,
        submission_type=SubmissionType.TEXT,
    )
    return (await add_assignment(instructor, course=course, content=content)).record_id
