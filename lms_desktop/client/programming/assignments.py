"""Which assignments are done in the code editor."""

from contextlib import suppress

from lms_desktop.client.errors import ClientError
from lms_desktop.client.programming.suites import load_suite
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import AssignmentRow, SubmissionType

_EDITABLE_SUFFIXES = (".py", ".sql")  # The editor runs a notebook, but cannot show it.


async def opens_in_editor(session: Session, row: AssignmentRow) -> bool:
    """Return whether the instructor asks for a program and nothing else, by required files or with tests."""
    content = row.content
    if row.quiz is not None or content.submission_type is not SubmissionType.FILES:
        return False
    if content.required_files:
        return all(any(map(_is_editable, required.names)) for required in content.required_files)
    with suppress(ClientError):  # The assignment's own page still works, and says what is wrong.
        suite = await load_suite(session, course=row.course, assignment=row.assignment)
        return suite.for_students().has_tests and _is_editable(suite.script)
    return False


def _is_editable(name: str) -> bool:
    return name.lower().endswith(_EDITABLE_SUFFIXES)
