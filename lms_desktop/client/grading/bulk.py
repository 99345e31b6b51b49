"""All submissions of an assignment as a folder: one for each student, and an index of hashes and times.

    Biology - Reef survey/
        Larsen, Mia (mia) - v2 - on time/
            survey.ods
            photos/reef.jpg
        index.csv

A download that was cut off goes on where it was: what is there already, whole, is not fetched again, and what
somebody wrote on since stays as it is. Files are opened chunk by chunk, so that the largest need no memory;
nothing is written outside the chosen folder.
"""

import asyncio
import csv
import hashlib
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.client.concurrency import for_each
from lms_desktop.client.errors import CannotOpen, DocumentFailed, NodeRefused
from lms_desktop.client.files.copies import cannot_write, places, save_file
from lms_desktop.client.files.file_names import folded, portable
from lms_desktop.client.files.files import WorkFile
from lms_desktop.client.files.pdfcheck import frame_problem
from lms_desktop.client.files.sheets import Cell, moment, read_sheet, save_sheet, sheet
from lms_desktop.client.grading.grading import GradingRoom, StudentRow, grading_room, open_work
from lms_desktop.client.session import Session
from lms_desktop.client.work.work import OpenedWork
from lms_desktop.school import deadlines
from lms_desktop.school.submissions import SubmissionRow
from lms_desktop.translation import _

AT_ONCE = 6
INDEX = "index.csv"
_HEADINGS = (
    "login",
    "name",
    "file",
    "status",
    "version",
    "handed_in",
    "due",
    "late",
    "size",
    "sha256",
    "note",
    "assignment",
)
_FOLDER_BYTES = 90
_SAME_NAME = 100


@dataclass(frozen=True, slots=True)
class BulkStep:
    """How far a download is, in students; `name` is that of the one whose work was the last to arrive."""

    done: int
    total: int
    name: str


@dataclass(frozen=True, slots=True)
class Downloaded:
    """What a download made in `folder`: files written, those that were there already, those of them that were
    written on since and stay so, students without work, and (name, why) of those whose work did not come.
    """

    folder: Path
    written: int
    kept: int
    changed: int
    missing: int
    failed: tuple[tuple[str, str], ...]


@dataclass(frozen=True, slots=True)
class _Piece:
    """One student's work on its way to a folder, with the `places` of its files there."""

    student: StudentRow
    work: OpenedWork
    folder: Path
    places: tuple[str, ...]


async def download_work(
    session: Session,
    *,
    assignment: int,
    folder: Path,
    on_step: Callable[[BulkStep], None] | None = None,
) -> Downloaded:
    """Write every student's counting version into a folder of the assignment's own under `folder`.

    Cancelling it leaves whole files only. Raises DocumentFailed (a full disk, a folder that is a link),
    CannotOpen, NodeUnreachable.
    """
    room = await grading_room(session, assignment=assignment)
    target = await asyncio.to_thread(_own_folder, folder, room)
    pieces, failed = await _pieces(session, room, target)
    written = kept = changed = 0
    done, total = len(failed), len(pieces) + len(failed)

    async def bring(piece: _Piece) -> None:
        nonlocal written, kept, changed, done
        try:
            counts = await _bring(piece)
            written, kept, changed = written + counts[0], kept + counts[1], changed + counts[2]
        except (CannotOpen, NodeRefused) as error:
            failed[piece.student.student] = str(error)
        done += 1
        if on_step is not None:
            on_step(BulkStep(done, total, piece.student.name))

    await for_each(pieces, bring, at_once=AT_ONCE)
    await save_sheet(
        target / INDEX, _HEADINGS, await asyncio.to_thread(_index, room, pieces, failed, session.zone)
    )
    missing = sum(student.counting is None for student in room.rows)
    names = {student.student: student.name for student in room.rows}
    unread = tuple((names[student], why) for student, why in failed.items())
    return Downloaded(target, written, kept, changed, missing, unread)


def folder_name(student: StudentRow, version: SubmissionRow, *, shares_login: bool = False) -> str:
    """ "Larsen, Mia (mia) - v2 - on time": the login makes it unique, whatever was cut of the name; that of
    two people, with their numbers."""
    *first, last = student.name.split() or [student.login]
    shown = f"{last}, {' '.join(first)}" if first else last
    number = f" {student.student}" if shares_login else ""
    end = f"{number} ({student.login}) - v{version.number} - {_timing(version)}"
    return portable(shown, end=end, longest=max(_FOLDER_BYTES, len(end.encode()) + 1))


def _timing(version: SubmissionRow) -> str:
    match version.timing:
        case deadlines.Timing.IN_TIME:
            return _("on time")
        case deadlines.Timing.QUEUED_IN_TIME:
            return _("arrived late")
        case deadlines.Timing.LATE:
            return _("late")


def _own_folder(folder: Path, room: GradingRoom) -> Path:
    """The folder of this assignment: that of an earlier download of it, else a new one."""
    name, assignment = f"{room.course.content.title} - {room.row.content.title}", room.row.assignment
    for number in range(1, _SAME_NAME):
        end = "" if number == 1 else f" ({number})"
        path = folder / portable(name, end=end, fallback=_("Assignment"))
        try:
            path.mkdir(parents=True)
        except FileExistsError:
            if path.is_symlink() or not path.is_dir() or not _is_of(path, assignment):
                continue
        except OSError as error:
            raise cannot_write(path, error) from error
        _start_index(path, assignment)
        return path
    raise DocumentFailed(
        _("This folder has too many downloads of that name."),
        where=str(folder),
        next_step=_("Choose another folder."),
    )


def _start_index(path: Path, assignment: int) -> None:
    """Say whose folder it is before the first file comes, so that a download that was cut off is found."""
    index = path / INDEX
    try:
        if not index.exists():
            with index.open("xb") as file:
                file.write(sheet(_HEADINGS, [(*("" for _heading in _HEADINGS[1:]), assignment)]))
    except OSError as error:
        raise cannot_write(path, error) from error


def _is_of(path: Path, assignment: int) -> bool:
    try:
        headings, first, *_others = read_sheet((path / INDEX).read_text("utf-8-sig"))
    except (OSError, ValueError, csv.Error):
        return False
    return dict(zip(headings, first, strict=False)).get("assignment") == str(assignment)


async def _pieces(session: Session, room: GradingRoom, target: Path) -> tuple[list[_Piece], dict[int, str]]:
    """What is to be fetched; why not, by student, where this person's keys do not open it."""
    times = Counter(student.login for student in room.rows)
    pieces: list[_Piece] = []
    failed: dict[int, str] = {}
    for student in room.rows:
        if student.counting is None:
            continue
        try:
            work = await open_work(session, version=student.counting)
        except (CannotOpen, NodeRefused) as error:
            failed[student.student] = str(error)
            continue
        name = folder_name(student, student.counting, shares_login=times[student.login] > 1)
        pieces.append(
            _Piece(student, work, target / name, tuple(await asyncio.to_thread(places, work.files)))
        )
    names = {folded(piece.folder.name) for piece in pieces}
    assert len(names) == len(pieces), "a login is in every name"
    return pieces, failed


async def _bring(piece: _Piece) -> tuple[int, int, int]:
    """Write a student's files where they are missing; how many were written, were there already, and were
    written on since."""
    written = kept = changed = 0
    resumed = await asyncio.to_thread(piece.folder.exists)
    for file, place in zip(piece.work.files, piece.places, strict=True):
        path = piece.folder / place
        if resumed and await asyncio.to_thread(_is_whole, path, file):
            kept += 1
        elif resumed and await asyncio.to_thread(_was_written_on, path):
            kept += 1
            changed += 1
        else:
            await save_file(piece.work, file, piece.folder.parent, f"{piece.folder.name}/{place}")
            written += 1
    return written, kept, changed


def _is_whole(path: Path, file: WorkFile) -> bool:
    """Whether an earlier download left this very file."""
    try:
        if path.is_symlink() or path.stat().st_size != file.size:
            return False
        with path.open("rb") as opened:
            return hashlib.file_digest(opened, "sha256").digest() == file.sha256
    except OSError:
        return False


def _was_written_on(path: Path) -> bool:
    """Whether another whole file lies in a file's place: ours get there whole, so somebody worked on it. Only
    a PDF tells when it was cut off since."""
    try:
        if path.is_symlink() or not path.is_file() or not path.stat().st_size:
            return False
        return path.suffix.lower() != ".pdf" or not frame_problem(path)
    except OSError:
        return False


def _index(
    room: GradingRoom, pieces: list[_Piece], failed: dict[int, str], zone: str
) -> list[tuple[Cell, ...]]:
    by_student = {piece.student.student: piece for piece in pieces}
    lines: list[tuple[Cell, ...]] = []
    assignment = room.row.assignment
    for student in room.rows:
        piece = by_student.get(student.student)
        common = (student.login, student.name)
        due = moment(student.due, zone)
        if piece is None or student.student in failed:
            status = "missing" if student.counting is None else "failed"
            lines.append((*common, "", status, None, "", due, "", None, "", "", assignment))
            continue
        version = piece.work.version
        lines += [
            (
                *common,
                f"{piece.folder.name}/{place}",
                version.timing.name.lower().replace("_", " "),
                version.number,
                moment(version.stamp, zone),
                due,
                version.late_text,
                file.size,
                file.sha256.hex(),
                piece.work.note,
                assignment,
            )
            for file, place in zip(piece.work.files, piece.places, strict=True)
        ]
    return lines
