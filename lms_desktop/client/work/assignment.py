"""An assignment as its student sees it: the time that counts and why, a copy of its files to work on, the
versions, the grade."""

import asyncio
import contextlib
import os
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.client.courses.course import assignment_row, open_assignment
from lms_desktop.client.courses.overrides import overrides, own_permit
from lms_desktop.client.errors import BadInput, DocumentFailed, Refused
from lms_desktop.client.files.copies import save_all
from lms_desktop.client.files.file_names import portable
from lms_desktop.client.sealed import GradeContent
from lms_desktop.client.session import Sent, Session
from lms_desktop.client.work.lateness import Timetable
from lms_desktop.client.work.work import overtaken, own_grade
from lms_desktop.protocol.local import GetEnvelope, OutboxItem
from lms_desktop.school import deadlines
from lms_desktop.school.assignments import AssignmentRow
from lms_desktop.school.grades import GradeRow, GradeSeen
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.standings import StandingRow
from lms_desktop.school.submissions import Submission, SubmissionRow, SubmissionWithdraw
from lms_desktop.translation import _
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.wire import Record, decode

_GRADE_REPLACED = (Outcome.UNKNOWN_GRADE, Outcome.NOT_RELEASED)


@dataclass(frozen=True, slots=True)
class MyGrade:
    """A released grade as its student sees it, of so many points `possible`: it has none, and says why, where
    it does not open. `corrected`: it took the place of another that they were shown for the same version."""

    row: GradeRow
    content: GradeContent
    possible: int
    corrected: bool


@dataclass(frozen=True, slots=True)
class AssignmentDetails:
    """Everything a student's assignment page shows; versions and pending hand-ins newest first.

    `overtaken` is the number of the version that was handed in last, where an earlier one counts.
    """

    row: AssignmentRow
    times: Timetable
    extension_reason: str
    excuse_reason: str
    versions: tuple[SubmissionRow, ...]
    overtaken: int | None
    pending: tuple[OutboxItem, ...]
    grade: MyGrade | None

    @property
    def standing(self) -> SubmissionRow | None:
        """The version that counts."""
        return next((version for version in self.versions if version.counts), None)


async def assignment_page(session: Session, *, assignment: int) -> AssignmentDetails:
    """One assignment, as the signed-in student sees it. Raises BadInput for one that is not theirs."""
    row = await assignment_row(session, assignment)
    me, known = session.person.number, await overrides(session)
    standings = await session.query(StandingRow, "student_standing", assignment, me, known.allowances)
    if not standings:
        raise BadInput(_("You are not enrolled in this assignment's course."), where=row.content.title)
    versions = await session.query(SubmissionRow, "submissions", assignment, me, known.allowances)
    last = overtaken(versions)
    decided = known.in_force.get((assignment, me))
    listed = {(version.author, version.lane, version.seq) for version in versions}
    return AssignmentDetails(
        row,
        Timetable(standings[0], row.content.due, await session.now_ms(), session.zone),
        decided.content.extension_reason if decided else "",
        decided.content.excuse_reason if decided else "",
        tuple(versions),
        None if last is None else last.number,
        await _pending(session, assignment, listed),
        await my_grade(session, standings[0]),
    )


async def mark_grade_seen(session: Session, *, assignment: int) -> None:
    """Tell the class that the student has seen the grade: the badge goes."""
    standings = await session.query(StandingRow, "student_standing", assignment, session.person.number, ())
    if standings and standings[0].unread and standings[0].released is not None:
        command = GradeSeen(standings[0].released)
        try:
            await session.send(command, label=_("Seen: grade of “{title}”").format(title=standings[0].title))
        except Refused as error:  # replaced by a correction at the same moment: that one is unread
            if error.code not in _GRADE_REPLACED:
                raise


async def withdraw(session: Session, *, version: SubmissionRow) -> Sent:
    """Take the version that counts back, before the due time: it stays in the history.

    Raises Refused past the due time, or where a grade of it was released.
    """
    row = await assignment_row(session, version.assignment)
    is_over = row.closed or deadlines.passed(row.content.due, await session.now_ms())
    permit = await own_permit(session, row.assignment) if is_over else None
    command = SubmissionWithdraw(version.submission, permit)
    return await session.send(command, label=_("“{title}” taken back").format(title=version.title))


async def my_grade(session: Session, standing: StandingRow) -> MyGrade | None:
    """The released grade of a standing of the signed-in student, opened with their slot.

    Raises CannotOpen.
    """
    if standing.released is None:
        return None
    shown = await session.query(GradeRow, "released_history", standing.assignment, session.person.number)
    for position, row in enumerate(shown):
        if row.grade == standing.released:
            earlier = any(grade.submission == row.submission for grade in shown[position + 1 :])
            return MyGrade(row, own_grade(session, row), standing.points, row.correction or earlier)
    return None


async def _pending(
    session: Session, assignment: int, listed: set[tuple[int, bytes, int]]
) -> tuple[OutboxItem, ...]:
    """The hand-ins for an assignment that wait on this computer."""
    waiting = []
    for item in reversed(await session.pending()):
        is_new = item.kind == Submission.KIND and item.key not in listed
        if is_new and await assignment_of(session, item) == assignment:
            waiting.append(item)
    return tuple(waiting)


async def assignment_of(session: Session, item: OutboxItem) -> int | None:
    """What a hand-in in this computer's outbox is for, as its envelope says; None once it is gone."""
    raw = await session.link.call(GetEnvelope(*item.key))
    return decode(Submission, Envelope.parse(raw).body).assignment if raw else None


class WorkFolder(Record):
    """Where somebody works on an assignment at this computer: its path as the system writes it."""

    place: bytes


async def take_copy(session: Session, *, assignment: int, where: Path) -> Path:
    """Write the files of an assignment into a new folder in `where`, which has its title, and is returned.
    No copy taken before is touched. Raises CannotOpen, NodeRefused, DocumentFailed."""
    title = (await assignment_row(session, assignment)).content.title
    files = await open_assignment(session, assignment=assignment)
    folder = await save_all(files, where / portable(title))
    with contextlib.suppress(DocumentFailed):  # they have it; it is only not remembered
        kept = WorkFolder(os.fsencode(folder))
        await asyncio.to_thread(session.drafts.keep, _copy_name(assignment), kept)
    return folder


async def work_folder(session: Session, *, assignment: int) -> Path | None:
    """The copy that the student took last at this computer, while it is there."""

    def look() -> Path | None:
        with contextlib.suppress(DocumentFailed):
            kept = session.drafts.load(_copy_name(assignment), WorkFolder)
            folder = None if kept is None else Path(os.fsdecode(kept.place))
            return folder if folder is not None and folder.is_dir() else None
        return None

    return await asyncio.to_thread(look)


def _copy_name(assignment: int) -> str:
    return f"copy/{assignment}"
