"""All that a student ever handed in, in every course, with what became of it."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.client.courses.overrides import allowances
from lms_desktop.client.errors import CannotOpen
from lms_desktop.client.files.sheets import moment, save_sheet
from lms_desktop.client.sealed import WorkDetails
from lms_desktop.client.session import Session
from lms_desktop.client.work.work import own_details
from lms_desktop.school.submissions import Submission, SubmissionRow
from lms_desktop.translation import _


@dataclass(frozen=True, slots=True)
class Piece:
    """One version of one assignment, with what is sealed in it; `problem` says why that does not open."""

    row: SubmissionRow
    details: WorkDetails | None
    problem: str = ""

    @property
    def name(self) -> str:
        """What a copy of it is called."""
        return _("{title}, version {number}").format(title=self.row.title, number=self.row.number)


@dataclass(frozen=True, slots=True)
class MyWork:
    """Every version, the newest first; `waiting` hand-ins are on this computer and not accepted yet."""

    pieces: tuple[Piece, ...]
    waiting: int

    @property
    def courses(self) -> tuple[tuple[int, str], ...]:
        """The courses that something was handed in to: number and title, by title."""
        found = {piece.row.course: piece.row.course_title for piece in self.pieces}
        return tuple(sorted(found.items(), key=lambda course: course[1].casefold()))


async def my_work(session: Session) -> MyWork:
    """What the signed-in student handed in."""
    me, known = session.person.number, await allowances(session)
    rows = await session.query(SubmissionRow, "my_submissions", me, known)
    listed = {(row.author, row.lane, row.seq) for row in rows}
    pending = [item for item in await session.pending() if item.kind == Submission.KIND]
    opened = await asyncio.to_thread(session.opener.open_all_as_student, rows, WorkDetails)
    pieces = [
        Piece(row, None, str(one)) if isinstance(one, CannotOpen) else Piece(row, one)
        for row, one in zip(rows, opened, strict=True)
    ]
    return MyWork(tuple(pieces), sum(item.key not in listed for item in pending))


async def save_list(session: Session, *, pieces: Sequence[Piece], destination: Path) -> Path:
    """Write the pieces as a CSV file, a line for each of their files; times as 2026-11-27T17:05:00+01:00.

    Raises DocumentFailed, NodeRefused.
    """
    about = ("course", "assignment", "version", "file", "bytes", "sha256")
    times = ("submitted", "accepted", "due", "timing", "state", "withdrawn", "graded")
    zone = session.zone
    opened = [(piece.row, piece.details and await own_details(session, piece.row)) for piece in pieces]
    lines = [
        (
            row.course_title,
            row.title,
            row.number,
            *(("", row.size, "") if file is None else (file.name, file.size, file.sha256.hex())),
            moment(row.queued_at, zone),
            moment(row.stamp, zone),
            moment(row.due, zone),
            "late" if row.late else "in time",
            "withdrawn" if row.withdrawn is not None else "counts" if row.counts else "replaced",
            moment(row.withdrawn, zone),
            moment(row.released_at, zone),
        )
        for row, details in opened
        for file in (details.files if details else (None,))
    ]
    return await save_sheet(destination, (*about, *times), lines)
