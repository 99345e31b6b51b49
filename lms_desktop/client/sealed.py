"""Sealing for a course's staff and students, and opening with the signed-in person's keys."""

import asyncio
import contextlib
import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, TypeVar

from msgspec import Meta

from lms_desktop.client.errors import CannotOpen, ContentErased, EarlierKeys
from lms_desktop.client.link import Link
from lms_desktop.school import limits
from lms_desktop.school.courses import (
    Generation,
    GenerationRow,
    GroupRow,
    StaffKeyRow,
    StaffSlot,
    StaffSlotRow,
)
from lms_desktop.school.overrides import OverrideRow
from lms_desktop.school.people import KeysRow
from lms_desktop.school.questions import Citation
from lms_desktop.school.rewrap import ItemSlot, StaleItemRow
from lms_desktop.school.schema import EMPTIED_BOX, Stamp
from lms_desktop.school.sealed import Sealed, SealedContent, SealedRow, Slot
from lms_desktop.translation import _, overheard
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.keyring import PersonKeys
from lms_desktop.trust.primitives import SealingKey
from lms_desktop.trust.receipts import MAX_LIST, SubmissionFiles, WorkFiles
from lms_desktop.trust.sealing import (
    CourseKey,
    SealingContext,
    commit,
    make_slot,
    new_item_key,
    open_,
    open_slot,
    seal,
)
from lms_desktop.trust.wire import Count, Hash, Number, Record, Whole, WireError, decode, encode

SUBMISSION, GRADE, OVERRIDE = "submission", "grade", "override"
EXCHANGE, QUESTION, POST = "exchange", "question", "post"
COMMENT, GRADE_FILE = "comment", "gradefile"
"""What a sealed item is: the `type` of its context, part of the format."""
ASK_STEP, ANSWER_STEP = 2_500, 8_250
"""An exchange's ask and answer are sealed as if they were as long as the next multiple, in bytes. An answer
of three quotes takes one step, in Greek or Cyrillic too, and the longest ask and answer still fit an item."""
FRAME = 9
"""What the record around them takes."""


class FileListRef(Record):
    """The list of a large submission's `count` files: the last `size` bytes of its blob."""

    count: Count
    size: Annotated[int, Meta(ge=1, le=MAX_LIST)]


class WorkDetails(SealedContent):
    """A submission's files, the student's note, and the nonce of the commitment to the files.

    A short list of files is stored here, so that every computer can read it without a storage node. For a
    long one, `file_list` is set and `files` is empty until `work.load_file_list` has fetched it.
    """

    TYPE = SUBMISSION

    files: SubmissionFiles
    note: str
    nonce: Hash
    file_list: FileListRef | None = None


class Returned(Record):
    """Files that staff gave back with a grade. The `key` of their blob stands inside the sealed grade, so
    that whoever can open the grade can open them; `file` numbers the command that names the blob.
    """

    file: Number
    files: WorkFiles
    key: Hash

    def __repr__(self) -> str:
        return f"Returned(file={self.file})"

    @property
    def names(self) -> tuple[str, ...]:
        """What the files are called."""
        return tuple(each.name for each in self.files)


class GradeContent(SealedContent):
    """What a grade says: points in hundredths (None: not given yet), feedback, files given back."""

    TYPE = GRADE

    points: Count | None = None
    feedback: str = ""
    returned: Returned | None = None


class OverrideContent(SealedContent):
    """What staff decided about a student of an assignment: until when they may hand in (None: as everybody),
    whether they are excused, and why.

    `replaces` is the override of the student that its author saw, `key` the count of the student's keys to
    which it is sealed as well (0: they had none), `group` that of its assistants. `secret` is its permit's.
    """

    TYPE = OVERRIDE

    student: Number
    key: Count
    replaces: Number | None
    secret: Hash
    until: Stamp | None = None
    extension_reason: str = ""
    excused: bool = False
    excuse_reason: str = ""
    group: Number | None = None


class BankComment(SealedContent):
    """A sentence that staff write again and again; points in hundredths, None for one without."""

    TYPE = COMMENT

    text: str
    points: Whole | None


class AskedAndAnswered(SealedContent):
    """An ask of the tutor and its answer, both signed (`trust.asks`). One that ended without an answer
    has an empty one, what had been streamed until then, and the code of its end.

    Ask and answer take whole steps: how long a question and the conversation before it were can be guessed
    from the size, and not whether the answer quoted pages or was a refusal."""

    TYPE = EXCHANGE

    ask: bytes
    answer: bytes
    partial: str
    code: str

    @property
    def room(self) -> int:
        """Whole steps of the ask, and of the answer."""
        steps = -(-len(self.ask) // ASK_STEP) * ASK_STEP, -(-len(self.answer) // ANSWER_STEP) * ANSWER_STEP
        return sum(steps) + FRAME


class QuestionContent(SealedContent):
    """A question to the instructors, with the pages that it cites."""

    TYPE = QUESTION

    text: str
    pages: Annotated[tuple[Citation, ...], Meta(max_length=limits.CITATIONS)]


class PostContent(QuestionContent):
    """What is written under a question."""

    TYPE = POST


C = TypeVar("C", bound=SealedContent)
log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Reader:
    """Somebody to seal to: a public key, and which of theirs it is (generation, or count of the keys).
    `group`: they are the staff of a course's group."""

    key: int
    public: bytes
    group: int | None = None


def seal_item(
    content: SealedContent,
    context: SealingContext,
    *,
    staff: Reader,
    student: Reader | None,
    item_key: bytes | None = None,
) -> Sealed:
    """Seal it in a context, for the staff and, where there is one, the student."""
    key = item_key if item_key is not None else new_item_key()
    return Sealed(
        box=seal(key, encode(content), context, content.room),
        commitment=commit(key, context),
        staff=Slot(staff.key, make_slot(key, staff.public, context)),
        student=None if student is None else Slot(student.key, make_slot(key, student.public, context)),
        group=staff.group,
    )


def new_generation(
    cluster_id: bytes,
    owner: int,
    number: int,
    staff: Mapping[int, Reader],
    above: Reader,
    previous: SealingKey | None = None,
) -> Generation:
    """The key generation of a course or a group for these members of staff; `above` is the school's recovery
    key (number 1), or a group's course, and `previous` the key pair of the generation before."""
    made, key = CourseKey.create(cluster_id, owner, number)
    return Generation(
        number=number,
        public=made.public,
        staff=tuple(
            StaffSlot(person, Slot(staff[person].key, made.slot(key, staff[person].public)))
            for person in sorted(staff)
        ),
        above=Slot(above.key, made.slot(key, above.public)),
        predecessor=None if previous is None else made.carry(key, previous),
    )


class Opener:
    """Opens sealed rows for one person; keeps the course keys and overrides that it has opened until it is
    dropped."""

    def __init__(self, link: Link, cluster_id: bytes, person: int, keys: PersonKeys, key: int) -> None:
        """`key`: which of the person's key pairs these are, counted from 1."""
        self._link = link
        self._cluster_id = cluster_id
        self._person = person
        self._keys = keys
        self._key = key
        self._staff_keys: dict[tuple[int, int], SealingKey] = {}  # by course or group, and generation
        self._overrides: dict[int, tuple[OverrideRow, OverrideContent] | None] = {}

    async def staff_reader(self, course: int, student: int = 0) -> Reader:
        """Whom to seal to what the staff of a course read: of a `student` also the assistants of their group.
        Raises CannotOpen for an unknown course."""
        found = await self._link.query(StaffKeyRow, "staff_key", course, student)
        if not found:
            raise CannotOpen(
                _("There is no such course on this computer yet."),
                next_step=_("Wait until this computer has caught up."),
            )
        return Reader(found[0].generation, found[0].public, found[0].group)

    async def student_reader(self, student: int) -> Reader:
        """A student's present sealing key. Raises CannotOpen while the student has never signed in."""
        found = await self._link.query(KeysRow, "keys", student)
        if not found or found[0].sealing is None:
            name = found[0].name if found else _("This student")
            raise CannotOpen(
                _("{name} has not signed in yet, so nothing can be sealed to them.").format(name=name),
                next_step=_("It can be released as soon as they have signed in once."),
            )
        return Reader(found[0].key, found[0].sealing)

    def own_reader(self) -> Reader:
        """The signed-in person's own key."""
        return Reader(self._key, self._keys.sealing.public)

    async def course_key(self, course: int, generation: int, group: int | None = None) -> SealingKey:
        """The key pair of one generation of a course, or of a group of it. Raises CannotOpen."""
        if (group or course, generation) not in self._staff_keys:
            await self._open_keys(course, group)
        key = self._staff_keys.get((group or course, generation))
        if key is None:
            raise CannotOpen(
                _("Your keys do not open this course's sealed work."),
                next_step=_("Another instructor of the course has to hand you its key."),
            )
        return key

    async def item_key_as_staff(self, row: SealedRow, kind: str) -> bytes:
        """The item key by the staff's slot. Raises CannotOpen."""
        key = await self.course_key(row.course, row.staff_key, row.staff_group)
        return self._slot(row.staff_box, key, row, kind)

    async def open_as_staff(self, row: SealedRow, kind: type[C]) -> C:
        """What is sealed, by the staff's slot. Raises CannotOpen."""
        (opened,) = await self.open_all_as_staff([row], kind)
        if isinstance(opened, CannotOpen):
            raise opened
        return opened

    async def open_all_as_staff(self, rows: Sequence[SealedRow], kind: type[C]) -> list[C | CannotOpen]:
        """What is sealed in each row, by the staff's slot, opened in a worker thread.

        One row that does not open has the reason in its place: it must not hide the others.
        """
        keys: dict[tuple[int, int, int | None], SealingKey | CannotOpen] = {}
        sealed_to = [(row.course, row.staff_key, row.staff_group) for row in rows]
        for each in set(sealed_to):
            try:
                keys[each] = await self.course_key(*each)
            except CannotOpen as error:
                keys[each] = error
        return await asyncio.to_thread(
            lambda: [self._try_open(row, keys[each], kind) for row, each in zip(rows, sealed_to, strict=True)]
        )

    def _try_open(self, row: SealedRow, key: SealingKey | CannotOpen, kind: type[C]) -> C | CannotOpen:
        if isinstance(key, CannotOpen):
            return key
        try:
            return self._content(self._slot(row.staff_box, key, row, kind.TYPE), row, kind)
        except CannotOpen as error:
            return error

    async def resealed(self, items: Sequence[StaleItemRow], reader: Reader) -> tuple[ItemSlot, ...]:
        """The keys of items, as staff open them, in new slots for a reader; without what does not open."""
        keys = []
        for item in items:
            try:
                keys.append((item, await self.item_key_as_staff(item, item.kind)))
            except CannotOpen:
                log.info("an item does not open and stays as it is")
        return await asyncio.to_thread(_slots, keys, reader)

    def item_key_as_student(self, row: SealedRow, kind: str) -> bytes:
        """The item key by the signed-in student's own slot. Raises CannotOpen, EarlierKeys."""
        if row.student_box is None:
            raise CannotOpen(_("This has not been released to you."))
        if row.student_key != self._key:
            raise EarlierKeys
        return self._slot(row.student_box, self._keys.sealing, row, kind)

    def open_as_student(self, row: SealedRow, kind: type[C]) -> C:
        """What is sealed, by the signed-in student's own slot. Raises CannotOpen, EarlierKeys."""
        return self._content(self.item_key_as_student(row, kind.TYPE), row, kind)

    def open_all_as_student(self, rows: Sequence[SealedRow], kind: type[C]) -> list[C | CannotOpen]:
        """What is sealed in each row, by the signed-in student's own slot; call it in a worker thread.

        One row that does not open has the reason in its place: it must not hide the others.
        """
        found: list[C | CannotOpen] = []
        for row in rows:
            try:
                found.append(self.open_as_student(row, kind))
            except CannotOpen as error:
                found.append(error)
        return found

    async def open_overrides(
        self, numbers: Sequence[int], *, as_student: bool
    ) -> list[tuple[OverrideRow, OverrideContent]]:
        """Those of these overrides that the person can open, with what they say: the rest is about others.
        Each is fetched and tried once."""
        new = tuple(number for number in numbers if number not in self._overrides)
        rows = await self._link.query(OverrideRow, "overrides", new) if new else []
        groups = {}
        if not as_student:
            groups = {course: await self._assisted(course) for course in {row.course for row in rows}}
        slots: list[list[tuple[bytes, SealingKey]]] = []
        for row in rows:
            if as_student:
                slots.append([(row.student_box or b"", self._keys.sealing)])
                continue
            slots.append([(row.assistants, key) for key in groups[row.course]])
            if not slots[-1]:
                with contextlib.suppress(CannotOpen):  # who has been invited anew may be handed the key yet
                    slots[-1].append((row.staff_box, await self.course_key(row.course, row.staff_key)))
        opened = await asyncio.to_thread(lambda: list(map(self._try_slots, rows, slots)))
        for row, tried, content in zip(rows, slots, opened, strict=True):
            if tried:
                self._overrides[row.override] = None if content is None else (row, content)
        return [found for number in numbers if (found := self._overrides.get(number)) is not None]

    async def _assisted(self, course: int) -> list[SealingKey]:
        """Every key of the groups of a course that the person assists."""
        found: list[SealingKey] = []
        for row in await self._link.query(GroupRow, "groups", course):
            if self._person in row.assistants:
                with contextlib.suppress(CannotOpen):
                    await self.course_key(course, row.generation, row.group)
                found += [key for (owner, _), key in self._staff_keys.items() if owner == row.group]
        return found

    def _try_slots(
        self, row: OverrideRow, slots: Sequence[tuple[bytes, SealingKey]]
    ) -> OverrideContent | None:
        for box, key in slots:
            with contextlib.suppress(CannotOpen):
                return self._content(self._slot(box, key, row, OVERRIDE), row, OverrideContent)
        return None

    def _slot(self, box: bytes, key: SealingKey, row: SealedRow, kind: str) -> bytes:
        if box == EMPTIED_BOX:
            raise ContentErased
        try:
            return open_slot(box, key, row.commitment, context_of(row, kind))
        except TrustError as error:
            raise CannotOpen(
                overheard(str(error)), next_step=_("Tell your instructor or administrator.")
            ) from error

    def _content(self, item_key: bytes, row: SealedRow, kind: type[C]) -> C:
        try:
            return decode(kind, open_(item_key, row.box, context_of(row, kind.TYPE)))
        except WireError as error:
            raise CannotOpen(
                _("This is not written as it must be."), next_step=_("Tell an administrator.")
            ) from error
        except TrustError as error:
            raise CannotOpen(
                overheard(str(error)), next_step=_("Tell your instructor or administrator.")
            ) from error

    async def _open_keys(self, course: int, group: int | None) -> None:
        owner = group or course
        slots = await self._link.query(StaffSlotRow, "staff_slots", owner, self._person)
        generations = await self._link.query(GenerationRow, "generations", owner)
        # Slots for keys that the person had before do not open; a newer generation carries those keys on.
        mine = {slot.generation: (slot.box, self._keys.sealing) for slot in slots if slot.key == self._key}
        newest = generations[0] if generations else None
        if group is not None and newest is not None and newest.generation not in mine:
            with contextlib.suppress(CannotOpen):  # no staff of the whole course
                above = await self.course_key(course, newest.above_key)
                mine[newest.generation] = newest.above, above
        key: SealingKey | None = None
        for place, row in enumerate(generations):  # the newest first: each opens the one before it
            published = CourseKey(self._cluster_id, owner, row.generation, row.public)
            try:
                if row.generation in mine:
                    key = published.open_slot(*mine[row.generation])
                if key is None:
                    continue
                self._staff_keys[owner, row.generation] = key
                if place + 1 < len(generations) and row.predecessor is not None:
                    before = generations[place + 1].public
                    key = published.open_predecessor(row.predecessor, key, before)
            except TrustError as error:
                raise CannotOpen(overheard(str(error)), next_step=_("Tell your administrator.")) from error


def _slots(keys: Sequence[tuple[StaleItemRow, bytes]], reader: Reader) -> tuple[ItemSlot, ...]:
    return tuple(
        ItemSlot(item.item, Slot(reader.key, make_slot(key, reader.public, context_of(item, item.kind))))
        for item, key in keys
    )


def context_of(row: SealedRow, kind: str) -> SealingContext:
    """The context that a sealed row's envelope gives it."""
    return SealingContext(kind, row.course, row.assignment, row.author, row.lane, row.seq)
