"""Remembers which files are as the editor's Run left them, so that tests can start without those.

A program that appends to scores.txt would otherwise pass its tests only until it has been run once.

A mark is a short hash of a file's name and content, so any edit by the student voids it. The mark of a
deleted file has only the part for the name. A workspace's marks are copied into the submission. A student who
forges one only hides her own file from the tests, or gives them the starter file.
"""

import hashlib
from collections.abc import Collection, Iterable
from typing import Final

from lms_desktop.client.files.autosave_kinds import AutosaveKind
from lms_desktop.client.session import Session
from lms_desktop.trust.receipts import MAX_RUN_MARKS, FileEntry, RunMarks
from lms_desktop.wire import Record

_PART_BYTES: Final = 6


class LocalRunMarks(Record):
    """The marks of this computer's copy of a workspace, including those that have not been synced."""

    SINCE = 4

    marks: RunMarks


def run_mark(name: str, sha256: bytes = b"") -> bytes:
    """Return the mark of a file with this content or, without `sha256`, of its deletion."""
    return hashlib.sha256(name.encode()).digest()[:_PART_BYTES] + sha256[:_PART_BYTES]


def content_mark(name: str, data: bytes | None) -> bytes:
    """Like `run_mark`, given the content itself, or None for a deleted file."""
    return run_mark(name, b"" if data is None else hashlib.sha256(data).digest())


def without_names(marks: Iterable[bytes], names: Iterable[str]) -> set[bytes]:
    """Return the marks that are not about these files."""
    unwanted = set(map(run_mark, names))
    return {mark for mark in marks if mark[:_PART_BYTES] not in unwanted}


def valid_marks(marks: Collection[bytes], files: Iterable[FileEntry]) -> tuple[bytes, ...]:
    """Return, in order, the marks that are still true of these files."""
    if not marks:
        return ()
    present = {run_mark(file.name): run_mark(file.name, file.sha256) for file in files}

    def is_valid(mark: bytes) -> bool:
        name_part = mark[:_PART_BYTES]
        return mark == present.get(name_part, name_part)

    return tuple(sorted(filter(is_valid, set(marks)))[:MAX_RUN_MARKS])


async def load_local_marks(session: Session, assignment: int) -> tuple[bytes, ...]:
    """Return what `save_local_marks` has stored on this computer. Raises `FileWriteError`."""
    saved = await session.local_autosaves.load(_autosave_name(assignment), LocalRunMarks)
    return saved.marks if saved else ()


async def has_local_workspace(session: Session, assignment: int) -> bool:
    """Return whether this computer has the workspace, and so knows its marks. Raises `FileWriteError`."""
    name = f"{AutosaveKind.WORKSPACE.prefix}{assignment}"
    return name in await session.local_autosaves.names(name)


async def save_local_marks(session: Session, assignment: int, marks: Collection[bytes]) -> None:
    """Store a workspace's marks where a submission of its files finds them. Raises `FileWriteError`."""
    if marks:
        content = LocalRunMarks(tuple(sorted(marks)[:MAX_RUN_MARKS]))
        await session.local_autosaves.save(_autosave_name(assignment), content)
    else:
        await session.local_autosaves.delete(_autosave_name(assignment))


def _autosave_name(assignment: int) -> str:
    return f"{AutosaveKind.RUN_MARKS.prefix}{assignment}"
