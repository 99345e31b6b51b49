"""Signs replacements for orphaned commands, after their author has confirmed.

Encrypted content is encrypted again for the current keys, and references to other restored commands are
rewritten. Each replacement is validated before it is sent: one that would be refused stays on the list.
"""

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from typing import Any, Final

from msgspec.structs import astuple, replace

from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.course import assignment_row
from lms_desktop.client.courses.extensions import build_override
from lms_desktop.client.errors import BadInput, CannotOpen, ClientError, NodeRefused, Refused
from lms_desktop.client.files.files import copy_blob, get_manifest
from lms_desktop.client.recovery.changes import LostChange, LostChanges, load, walk
from lms_desktop.client.sealed import GRADE, OverrideContent, context_of, seal_item
from lms_desktop.client.session import LanePlace, Session
from lms_desktop.protocol.local import ReopenLane, ValidateCommand
from lms_desktop.school.assignments import AssignmentArchive, AssignmentClose
from lms_desktop.school.courses import CourseCreate
from lms_desktop.school.drafts import DraftDrop, DraftKeep, DraftRow, FromDraft, SealedBlob, Unpublished
from lms_desktop.school.grades import (
    CommentKeep,
    GradeCorrect,
    GradeDraft,
    GradeFile,
    GradeRelease,
    GradeRow,
    GradeSlot,
)
from lms_desktop.school.materials import FileSet
from lms_desktop.school.orphans import KEEPS_ID, RESTORABLE, replacement_lane
from lms_desktop.school.outcomes import Outcome, sentence
from lms_desktop.school.overrides import Override
from lms_desktop.school.questions import QuestionAsk, QuestionPost, QuestionRow
from lms_desktop.school.schema import Command
from lms_desktop.school.school import Void
from lms_desktop.school.sealed import Slot
from lms_desktop.school.submissions import SubmissionRow
from lms_desktop.translation import _
from lms_desktop.trust.sealing import make_slot
from lms_desktop.trust.wire import Record

RESUBMISSION_S: Final = 20.0
COMMIT_S: Final = 60.0
_POLL_S: Final = 0.2


class NotRestorableError(ClientError):
    """A change cannot be restored in the school's present state."""


class NotCommittedError(ClientError):
    """The cluster did not commit a command in time; it stays in the outbox."""


async def restore(
    session: Session,
    changes: Sequence[LostChange],
    *,
    on_progress: Callable[[int, int], None] = lambda done, total: None,
    resubmission_s: float = RESUBMISSION_S,
) -> dict[int, str]:
    """Restore the confirmed changes in their original order. Safe to cancel and to repeat.

    Args:
        session: Their author's.
        changes: Those that are `manual`, or were dealt with meanwhile, are skipped.
        on_progress: Called with the numbers of processed and of all changes.
        resubmission_s: How long to wait, per assignment, for students' computers to resubmit their work.

    Returns:
        Why each change that failed did so, by its reference.

    Raises:
        NotCommittedError: Too few computers are on.
    """
    lost = await load(session)
    confirmed = {change.details.envelope for change in changes if not change.manual}
    todo = [change for change in lost.own if change.details.envelope in confirmed and not change.manual]
    restorer = _Restorer(session, lost, resubmission_s)
    failures: dict[int, str] = {}
    for done, change in enumerate(todo):
        on_progress(done, len(todo))
        try:
            await restorer.restore(change)
        except (NotRestorableError, Refused, NodeRefused, CannotOpen, BadInput) as error:
            failures[change.place.reference] = error.what
    return failures


async def discard(session: Session, changes: Sequence[LostChange]) -> None:
    """Take changes off the list for good, on every computer. Raises NotCommittedError, Refused."""
    pending = (await load(session)).pending
    for change in changes:
        if change.place.reference in pending:
            await _commit(session, await _replacement_place(session, change), Void())


class _Restorer:
    def __init__(self, session: Session, lost: LostChanges, resubmission_s: float) -> None:
        self._session = session
        self._lost = lost
        self._resubmission_s = resubmission_s
        self._awaited: set[int] = set()

    async def restore(self, change: LostChange) -> None:
        session, original = self._session, change.place
        await self._check_dependencies(change)
        place, gap = await _replacement_place(session, change), range(0)
        if isinstance(change.command, KEEPS_ID):
            next_seq = await session.link.call(ReopenLane(original.author, original.lane, original.seq))
            if next_seq <= original.seq:
                place, gap = original, range(next_seq, original.seq)
        command = await self._rebuild(change, place)
        code = await session.link.call(ValidateCommand(session.sign(session.keys, place, command).raw))
        if code:
            raise NotRestorableError(sentence(code))
        manifest = await self._fetch_files(command)
        for seq in gap:
            await _commit(session, LanePlace(place.author, place.lane, seq), Void())
        await _commit(session, place, command, manifest)
        del self._lost.pending[original.reference]
        self._lost.replaced[original.reference] = place.reference
        if isinstance(command, DraftKeep) and command.plan and command.plan.at <= await session.now_ms():
            await self._await_publication(command.course, place.reference)

    async def _await_publication(self, course: int, draft: int) -> None:
        """Wait until a storage node has published an overdue draft: later changes may refer to the result."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + self._resubmission_s
        while loop.time() < deadline:
            rows = await self._session.query(DraftRow, "drafts", course)
            if not any(row.draft == draft and row.planned for row in rows):
                return
            await asyncio.sleep(_POLL_S)

    async def _check_dependencies(self, change: LostChange) -> None:
        command = change.command
        references = {value for value in walk((command, change.content)) if isinstance(value, int)}
        if isinstance(command, KEEPS_ID):  # skipping ahead in the lane would use up these commands' IDs
            references.update(
                earlier.place.reference
                for earlier in self._lost.own
                if earlier.place.lane == change.place.lane
                and earlier.place.seq < change.place.seq
                and isinstance(earlier.command, KEEPS_ID)
                and not earlier.manual
            )
        needed = [self._lost.pending[ref] for ref in references if ref in self._lost.pending]
        if not isinstance(command, GradeRelease) and any(isinstance(other, RESTORABLE) for other in needed):
            raise NotRestorableError(_("It depends on another change that has not been restored yet."))
        if isinstance(command, GradeDraft | GradeCorrect):
            await self._await_submissions(change)
        elif isinstance(command, AssignmentClose | AssignmentArchive) and not await self._await_submissions(
            change
        ):
            raise NotRestorableError(
                _("Some submissions are not back yet. Switch on the students' computers and try again.")
            )

    async def _await_submissions(self, change: LostChange) -> bool:
        """Return whether the assignment has its submissions back. Waits once per assignment."""
        assignment, loop = self._remap(change.details.assignment), asyncio.get_running_loop()
        deadline = loop.time() + (0 if assignment in self._awaited else self._resubmission_s)
        graded = getattr(change.command, "submission", 0)
        while graded is not None:
            rows = await self._session.query(SubmissionRow, "assignment_submissions", assignment, ())
            if graded in {row.submission for row in rows}:
                break
            if not graded and len(rows) >= change.details.submissions:
                break
            if loop.time() >= deadline:
                self._awaited.add(assignment)
                return False
            await asyncio.sleep(_POLL_S)
        return True

    def _remap(self, value: Any) -> Any:
        """Rewrite references. They are 63-bit hashes, so no other integer is mistaken for one."""
        if isinstance(value, Record):
            return type(value)(*map(self._remap, astuple(value)))
        if isinstance(value, tuple):
            return tuple(map(self._remap, value))
        return self._lost.replaced.get(value, value) if type(value) is int else value

    async def _rebuild(self, change: LostChange, place: LanePlace) -> Command:
        command: Command = self._remap(change.command)
        plaintext, opener = self._remap(change.plaintext), self._session.opener
        match command:
            case CourseCreate() | GradeFile() if place != change.place or command != change.command:
                raise NotRestorableError(
                    _("This change can no longer be restored. Redo it if it is still right.")
                )
            case GradeRelease():
                return await self._release(command)
            case Override():
                return await self._override(command, plaintext, place)
            case DraftKeep():
                return await self._draft(change, command, plaintext, place)
            case GradeDraft() | GradeCorrect():
                course = (await assignment_row(self._session, command.assignment)).course
                assignment, student = command.assignment, command.student
            case CommentKeep():
                course, assignment, student = command.course, 0, 0
            case QuestionAsk():
                course, assignment, student = command.course, command.assignment or 0, place.author
            case QuestionPost():
                threads = await self._session.query(QuestionRow, "question", command.question)
                if not threads:
                    raise NotRestorableError(sentence(Outcome.UNKNOWN_QUESTION))
                course, assignment, student = threads[0].course, threads[0].assignment, threads[0].author
            case _:
                return command
        content = seal_item(
            plaintext,
            place.context(plaintext.TYPE, course, assignment),
            staff=await opener.staff_reader(course, student),
            student=None if command.content.student is None else await opener.student_reader(student),
        )
        return replace(command, content=content)

    async def _release(self, command: GradeRelease) -> Command:
        session = self._session
        wanted = {slot.grade for slot in command.grades}
        rows = [
            row
            for row in await session.query(GradeRow, "assignment_grades", command.assignment)
            if row.grade in wanted and not row.conflicting
        ]
        slots = []
        for row in rows:
            if row.released is None:
                reader = await session.opener.student_reader(row.student)
                key = await session.opener.item_key_as_staff(row, GRADE)
                slots.append(
                    GradeSlot(
                        row.grade, Slot(reader.key, make_slot(key, reader.public, context_of(row, GRADE)))
                    )
                )
        release = replace(command, grades=tuple(slots))
        if len(rows) == len(wanted):
            return release if slots else Void()
        if slots:  # one missing grade must not hold back the class; the release stays on the list
            await _commit(session, session.new_place(), release)
        raise NotRestorableError(
            _("Some of these grades are missing or have changed. Only the others were released.")
        )

    async def _override(self, command: Override, content: OverrideContent, place: LanePlace) -> Command:
        reader = None
        with contextlib.suppress(CannotOpen):  # the student has never signed in
            reader = await self._session.opener.student_reader(content.student)
        row = await assignment_row(self._session, command.assignment)
        content = replace(content, key=0 if reader is None else reader.key)
        return (await build_override(self._session, row, content, reader))(place)

    async def _draft(
        self, change: LostChange, command: DraftKeep, draft: Unpublished, place: LanePlace
    ) -> Command:
        # A schedule that was changed or cancelled later may be overdue by now, and would publish at once.
        superseded = change.place.reference in map(_ended_draft, self._lost.pending.values())
        at = None if command.plan is None or superseded else command.plan.at
        content, plan = await drafts.encrypt_draft(
            self._session, command.course, self._remap(drafts.content_of(draft)), draft, at, place
        )
        return replace(command, content=content, plan=plan)

    async def _fetch_files(self, command: Command) -> bytes | None:
        """Bring the command's blob to this computer; return its manifest hash."""
        link = self._session.link
        for value in walk(command):
            if isinstance(value, FileSet | SealedBlob | GradeFile):
                manifest = await get_manifest(link, value.manifest)
                return await copy_blob(link, value.manifest, _unchanged, manifest.chunk_size)
        return None


def _ended_draft(command: Command) -> int | None:
    """Return the draft that a command replaces, deletes or publishes."""
    match command:
        case DraftKeep():
            return command.replaces
        case DraftDrop():
            return command.draft
    source: FromDraft | None = getattr(command, "draft", None)
    return None if source is None else source.draft


def _unchanged(_number: int, chunk: bytes, /, *, last: bool) -> bytes:
    return chunk


async def _replacement_place(session: Session, change: LostChange) -> LanePlace:
    author, lane = change.place.author, replacement_lane(change.place.reference)
    return LanePlace(author, lane, await session.link.call(ReopenLane(author, lane, 0)))


async def _commit(
    session: Session, place: LanePlace, command: Command, manifest: bytes | None = None
) -> None:
    label = _("Restored change")
    item = await session.hand_over(session.sign(session.keys, place, command), manifest, label)
    if not (await session.outcome(item, label, wait_s=COMMIT_S)).state.settled:
        raise NotCommittedError(
            _("The school's computers are not accepting changes at the moment."),
            next_step=_("Nothing is lost. Try again when more of them are switched on."),
        )
