"""The files that tests start with, in the student's editor and in autograding alike."""

from collections.abc import Collection, Sequence

from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.courses.file_requirements import is_required
from lms_desktop.client.courses.starter_files import load_starter_files
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.run_marks import content_mark
from lms_desktop.client.workspaces.state import starter_state
from lms_desktop.client.workspaces.storage import read_file
from lms_desktop.sandbox.process import ProgramFiles
from lms_desktop.school.courses.assignments import RequiredFile


def without_output(
    files: ProgramFiles, marks: Collection[bytes], starter: ProgramFiles, required: Sequence[RequiredFile]
) -> dict[str, bytes]:
    """Leave out the files that Run created, and put back the `starter` files that it changed or deleted.

    A file that the assignment requires stays as it is, because writing it may be the task.
    """
    tested = dict(files)
    for name in files.keys() | starter.keys():
        if content_mark(name, files.get(name)) not in marks:
            continue
        if name in files and is_required(required, name):
            continue
        if name in starter:
            tested[name] = starter[name]
        else:
            del tested[name]
    return tested


async def read_tested_files(
    session: Session, assignment: int, files: ProgramFiles, marks: Collection[bytes]
) -> ProgramFiles:
    """Apply `without_output` to work for an assignment. Raises `ClientError` without its starter files."""
    if not marks:
        return files
    marks = set(marks)
    content = (await get_assignment(session, assignment)).content
    packed = (await load_starter_files(session, content)).files.values()
    starter = {
        name: await read_file(session, file)
        for name, file in starter_state(content, packed, 0).by_name.items()
        if content_mark(name, files.get(name)) in marks
    }
    return without_output(files, marks, starter, content.required_files)
