"""The files that tests start with: in the student's editor, in autograding and for other graders alike."""

from collections.abc import Collection, Iterable, Mapping, Sequence

from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.courses.file_requirements import is_required
from lms_desktop.client.courses.starter_files import load_starter_files
from lms_desktop.client.courses.versions import get_stored_files
from lms_desktop.client.files.packed_files import read_packed
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.run_marks import content_mark, run_mark
from lms_desktop.sandbox.process import ProgramFiles
from lms_desktop.sandbox.run_output import Originals, with_originals
from lms_desktop.school.courses.assignments import RequiredFile


def without_output(
    files: ProgramFiles, marks: Collection[bytes], starter: ProgramFiles, required: Sequence[RequiredFile]
) -> dict[str, bytes]:
    """Leave out the files that Run created, and put back the `starter` files that it changed or deleted."""
    names = _find_output(_mark_all(files), marks, starter, required)
    return with_originals(files, {name: starter.get(name) for name in names})


async def read_tested_files(
    session: Session, assignment: int, files: ProgramFiles, marks: Collection[bytes]
) -> ProgramFiles:
    """Apply `without_output` to work for an assignment. Raises `ClientError` without its starter files."""
    if not marks:
        return files
    return with_originals(files, await read_originals(session, assignment, _mark_all(files), marks))


async def read_originals(
    session: Session, assignment: int, files: Mapping[str, bytes], marks: Collection[bytes]
) -> Originals:
    """Return what `read_tested_files` would change. `files` has each file's `run_mark`, by name."""
    if not marks:
        return {}
    content = (await get_assignment(session, assignment)).content
    packed = (await load_starter_files(session, content)).files.values()
    starter = {file.entry.name: file for file in packed}
    stored = get_stored_files(session, content)
    return {
        name: await read_packed(stored, starter[name]) if name in starter else None
        for name in _find_output(files, set(marks), starter, content.required_files)
    }


def _mark_all(files: ProgramFiles) -> dict[str, bytes]:
    return {name: content_mark(name, data) for name, data in files.items()}


def _find_output(
    files: Mapping[str, bytes],
    marks: Collection[bytes],
    starter: Iterable[str],
    required: Sequence[RequiredFile],
) -> list[str]:
    """A file that the assignment requires is not output, because writing it may be the task."""
    written = [name for name, mark in files.items() if mark in marks and not is_required(required, name)]
    deleted = [name for name in starter if name not in files and run_mark(name) in marks]
    return written + deleted
