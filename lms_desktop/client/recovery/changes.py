"""Loads and decrypts the signed-in person's orphaned commands (`school.orphans`)."""

import asyncio
import contextlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from msgspec.structs import asdict, astuple

from lms_desktop.client.courses.drafts import content_of
from lms_desktop.client.errors import CannotOpen
from lms_desktop.client.sealed import BankComment, GradeContent, OverrideContent, PostContent, QuestionContent
from lms_desktop.client.session import LanePlace, Session
from lms_desktop.protocol.local import CountOrphans, ListOrphans
from lms_desktop.protocol.peers import Orphan, OrphanDetails
from lms_desktop.school import areas  # noqa: F401  # registers every kind of command
from lms_desktop.school.courses import CourseCreate, CourseGroup, CourseStaff, Generation
from lms_desktop.school.drafts import DraftKeep, Unpublished
from lms_desktop.school.grades import CommentKeep, GradeCorrect, GradeDraft
from lms_desktop.school.ledger import AuditRow
from lms_desktop.school.orphans import RESTORABLE
from lms_desktop.school.overrides import Override
from lms_desktop.school.people import KeysRow
from lms_desktop.school.questions import QuestionAsk, QuestionPost
from lms_desktop.school.rulebook import KINDS
from lms_desktop.school.schema import EMPTIED_LINE, Command, reference
from lms_desktop.school.sealed import Sealed, SealedContent
from lms_desktop.school.sections import MaterialMove
from lms_desktop.school.tutor import TutorSet
from lms_desktop.translation import _
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.primitives import SealingKey
from lms_desktop.trust.receipts import WorkFile
from lms_desktop.trust.sealing import CourseKey, open_, open_slot
from lms_desktop.trust.wire import Record, decode

PLAINTEXT_TYPES: Final[Mapping[type[Command], type[SealedContent]]] = {
    GradeDraft: GradeContent,
    GradeCorrect: GradeContent,
    CommentKeep: BankComment,
    Override: OverrideContent,
    QuestionAsk: QuestionContent,
    QuestionPost: PostContent,
    DraftKeep: Unpublished,
}


@dataclass(slots=True)
class LostChange:
    """One orphaned command.

    Attributes:
        place: Its original command ID.
        course: The course that it belongs to, or 0.
        plaintext: Its decrypted content, if it has any.
        students: The current names of the students it is about.
        manual: Why it has to be redone by hand; empty if it can be restored.
    """

    place: LanePlace
    command: Command
    details: OrphanDetails
    course: int
    plaintext: SealedContent | None = None
    students: tuple[str, ...] = ()
    manual: str = ""

    @property
    def summary(self) -> str:
        """One sentence that says what the command did."""
        if self.details.audit is not None:
            return decode(AuditRow, self.details.audit).sentence
        if self.details.label:
            return self.details.label
        if isinstance(self.command, MaterialMove):
            return _("Course materials were reordered.")
        if isinstance(self.command, TutorSet):
            return _("Tutor settings were changed.")
        return _("A change that was waiting on another computer.")

    @property
    def content(self) -> Record | None:
        """Its decrypted content; for a draft, what it would publish."""
        return content_of(self.plaintext) if isinstance(self.plaintext, Unpublished) else self.plaintext

    def fields(self) -> Iterator[tuple[str, Any]]:
        """Yield the name and value of every nested field, decrypted ones first; `file_name` for each file."""
        for record in walk((self.content, self.command)):
            if isinstance(record, WorkFile):
                yield "file_name", record.name
            elif isinstance(record, Record):
                yield from asdict(record).items()


@dataclass(frozen=True, slots=True)
class LostChanges:
    """The person's `own` changes, oldest first; everybody's `pending` commands by reference; and the new
    references of those that were `replaced` already."""

    own: list[LostChange]
    pending: dict[int, Command]
    replaced: dict[int, int]


async def count(session: Session) -> int:
    """Return how many of the person's changes are waiting to be restored or discarded."""
    return await session.link.call(CountOrphans(session.person.number))


async def load(session: Session) -> LostChanges:
    """Fetch the orphaned commands and decrypt the person's own. Raises NodeRefused, SignedOut."""
    orphans: list[Orphan] = []
    while page := await session.link.call(ListOrphans(len(orphans))):
        orphans += page
    lost = LostChanges(
        [], {}, {reference(*orphan.key): orphan.replacement for orphan in orphans if orphan.replacement}
    )
    keys: list[SealingKey] = []
    pending = [orphan.details for orphan in orphans if orphan.details is not None]
    for details in sorted(pending, key=lambda details: details.timestamp):
        envelope = Envelope.parse(details.envelope)
        place = LanePlace(envelope.author, envelope.lane, envelope.seq)
        command = lost.pending[place.reference] = decode(KINDS[envelope.kind].command, envelope.body)
        await _collect_keys(session, command, place, keys)
        if place.author == session.person.number:
            course = details.course or getattr(lost.pending.get(details.assignment), "course", 0)
            change = LostChange(place, command, details, course)
            change.plaintext = await _decrypt(session, change, keys)
            change.manual = await _check_student(session, change) or _check_command(session, change, envelope)
            lost.own.append(change)
        await asyncio.sleep(0)
    return lost


def walk(value: object) -> Iterator[object]:
    """Yield a value and everything nested in its records and tuples, depth first."""
    yield value
    parts = astuple(value) if isinstance(value, Record) else value if isinstance(value, tuple) else ()
    for part in parts:
        yield from walk(part)


async def _check_student(session: Session, change: LostChange) -> str:
    for member in getattr(change.command, "students", ()):
        if member < change.details.first_new_person:
            change.students += tuple(row.name for row in await session.query(KeysRow, "keys", member))
    student = getattr(
        change.plaintext if isinstance(change.command, Override) else change.command, "student", None
    )
    if student is None:
        return ""
    rows = await session.query(KeysRow, "keys", student)
    if not rows or student >= change.details.first_new_person:  # that number may be somebody else's now
        return _("The student's account was lost too. Add the student again, then redo this change.")
    if rows[0].name == EMPTIED_LINE:
        change.plaintext = None
        return _("This student's data has been erased.")
    change.students = (rows[0].name,)
    return ""


def _check_command(session: Session, change: LostChange, envelope: Envelope) -> str:
    command = change.command
    appoints_staff = isinstance(command, CourseCreate) and [
        slot.person for slot in command.generation.staff
    ] != [envelope.author]
    if appoints_staff or not isinstance(command, RESTORABLE):
        return _(
            "Changes to accounts, keys, roles or membership, and erasures, are never restored. "
            "Redo this one if it is still right."
        )
    if not envelope.verify(session.cluster_id, session.keys.signing.public):
        return _("This was not signed with your current keys. Redo it if it is still right.")
    if type(command) in PLAINTEXT_TYPES and change.plaintext is None:
        return _("Your keys cannot decrypt this change. Redo it if it is still right.")
    return ""


async def _decrypt(
    session: Session, change: LostChange, orphaned_keys: list[SealingKey]
) -> SealedContent | None:
    kind, sealed = PLAINTEXT_TYPES.get(type(change.command)), getattr(change.command, "content", None)
    if kind is None or not isinstance(sealed, Sealed):
        return None
    context = change.place.context(kind.TYPE, change.course, change.details.assignment)
    staff_keys = await _current_key(session, change.course, sealed.staff.key, sealed.group) + orphaned_keys
    candidates = [(sealed.staff, key) for key in staff_keys]
    if sealed.student is not None:
        candidates.append((sealed.student, session.keys.sealing))
    for slot, key in candidates:
        with contextlib.suppress(TrustError):
            item_key = open_slot(slot.box, key, sealed.commitment, context)
            return decode(kind, open_(item_key, sealed.box, context))
    return None


async def _current_key(
    session: Session, course: int, generation: int, group: int | None = None
) -> list[SealingKey]:
    try:
        return [await session.opener.course_key(course, generation, group)]
    except CannotOpen:
        return []


async def _collect_keys(session: Session, command: Command, place: LanePlace, keys: list[SealingKey]) -> None:
    """Add the course and group keys that an orphaned command created and that the person can unwrap."""
    generations: list[tuple[int, Generation]]
    match command:
        case CourseCreate():
            generations = [(place.reference, command.generation)]
        case CourseStaff():
            generations = [
                (command.course, command.generation),
                *((group.group, group.generation) for group in command.groups),
            ]
        case CourseGroup():
            generations = [(command.group or place.reference, command.generation)]
            keys += await _current_key(session, command.course, command.generation.above.key)
        case _:
            return
    for owner, generation in generations:
        published = CourseKey(session.cluster_id, owner, generation.number, generation.public)
        own = [
            (slot.slot.box, session.keys.sealing)
            for slot in generation.staff
            if slot.person == session.person.number
        ]
        for box, key in own or [(generation.above.box, key) for key in keys]:
            with contextlib.suppress(TrustError):
                keys.append(published.open_slot(box, key))
                break
