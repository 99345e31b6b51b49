"""Leaves out of a student's data the work that is only for others (`SubmissionStatusRow.is_listed`).

A gateway does this for the web page. A node cannot, because the selection is encrypted.
"""

from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.session import Role, Session
from lms_desktop.school.courses.assignments import AssignmentRow, list_assignments
from lms_desktop.school.submissions.submission_status import list_student_statuses
from lms_desktop.school.years import CourseScope


async def load_listed_assignments(session: Session, course: int) -> list[AssignmentRow]:
    """Return a course's assignments by due date: all for staff, and for a student those that she may see."""
    rows = await session.query(list_assignments, course)
    if session.person.role is not Role.STUDENT or not any(row.content.selected_only for row in rows):
        return rows
    scope = CourseScope(course=course)
    accommodations = await load_accommodations(session, scope)
    statuses = await session.query(list_student_statuses, session.person.number, accommodations, scope=scope)
    listed = {status.assignment for status in statuses if status.is_listed}
    return [row for row in rows if row.assignment in listed or not row.content.selected_only]
