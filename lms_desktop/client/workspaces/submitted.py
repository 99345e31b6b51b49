"""Finds what a student has submitted some other way, and their workspace should continue from.

Without it, the editor would show the starter file after she has uploaded her program at home, and submitting
the workspace would replace her work with that.
"""

from typing import NamedTuple

from lms_desktop.assessment.code_tests import is_program
from lms_desktop.client.keys.encryption import SubmissionContent
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.run_marks import run_mark
from lms_desktop.client.submissions.submit import empty_selection, open_own_submission
from lms_desktop.client.workspaces.state import WorkspaceState, starter_dot
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.submissions.submissions import list_submission_versions
from lms_desktop.trust.receipts import FileEntry


class NewerFiles(NamedTuple):
    """Files of the student's last version, which she submitted at `submitted_at` (Unix ms)."""

    submitted_at: int
    contents: dict[FileEntry, bytes]
    run_marks: set[bytes]


async def read_newer_files(session: Session, row: AssignmentRow, state: WorkspaceState) -> NewerFiles | None:
    """Return the submitted files that are newer than `state`, if any. Raises one of `storage.UNAVAILABLE`.

    Once she has changed the workspace since submitting, only untouched starter files are out of date. What
    she has edited, deleted or restored stays so. Files that the workspace lacks are taken only along with a
    program, which may need them.
    """
    versions = await session.query(list_submission_versions, row.assignment, session.person.number, ())
    last = await empty_selection(session, row, versions)
    if last.previous is None:
        return None
    is_later = last.previous.queued_at > state.time
    has_program = any(is_program(file.name) for file in last.previous_files)
    current = state.by_name
    submitted_marks = set(session.decryptor.decrypt_as_student(last.previous, SubmissionContent).run_marks)
    output = state.output_names(row.content)

    def is_newer(entry: FileEntry) -> bool:
        if state.has_seen(starter_dot(entry)):  # The instructor may have corrected it since.
            return False
        file = current.get(entry.name)
        if file is None:
            return is_later and has_program
        if entry.name in output and run_mark(entry.name, entry.sha256) in submitted_marks:
            return False  # She may have played on since submitting, which does not advance `state.time`.
        is_untouched = file.dot == starter_dot(file.entry)
        return file.entry.sha256 != entry.sha256 and (is_later or is_untouched)

    names = {file.name for file in last.previous_files if is_newer(file)}
    if not names:
        return None
    stored = await open_own_submission(session, version=last.previous)
    contents = {file: await stored.read(file) for file in stored.files if file.name in names}
    marks = submitted_marks.intersection(run_mark(file.name, file.sha256) for file in contents)
    return NewerFiles(last.previous.queued_at, contents, marks)
