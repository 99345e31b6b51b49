"""Releases annotations, quiz results and scripts for tests that need no grade."""

from collections.abc import Collection

from lms_desktop.client.records import list_due_with_grades, release_records
from lms_desktop.client.session import Session


async def release_attachments(
    staff: Session, *, course: int, assignment: int, students: Collection[int]
) -> None:
    """Queue the release of these students' unreleased `Readers.WITH_GRADE` records."""
    due = await list_due_with_grades(staff, course=course, assignment=assignment, students=students)
    await release_records(staff, [row for row, _content in due], wait_s=0)
