"""Autosaves a grader's annotations: to the local disk on every change, then to the ledger."""

import asyncio
import secrets
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Final
from weakref import WeakValueDictionary

from lms_desktop.assessment.annotations import Annotation
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.drafts import run_draft_io
from lms_desktop.client.errors import ClientError, CommandRejectedError
from lms_desktop.client.records import load_records, release_records, save_record
from lms_desktop.client.session import Session
from lms_desktop.school.annotations import AnnotationBatch
from lms_desktop.school.grades import list_released_grade_history
from lms_desktop.trust.wire import Record, encode

MAX_BATCH_BYTES: Final = 40_000


class AnnotationEdit(Record):
    """An addition, change or deletion that has not been sent."""

    student: int
    annotation: Annotation
    is_deletion: bool = False


class _SentBatch(Record):
    """The annotations in a slot, and the ID of the record version that holds them."""

    student: int
    slot: int
    item: int
    annotations: tuple[Annotation, ...]


class _AnnotationDraft(Record):
    """What the ledger lacks: unsent edits, and batches that are still in the outbox."""

    edits: tuple[AnnotationEdit, ...]
    queued: tuple[_SentBatch, ...]


def new_annotation_id() -> int:
    """Return a random ID for an annotation or a batch's slot."""
    return secrets.randbits(52) + 1


class AnnotationStore:
    """All graders' annotations for one assignment, with this user's unsent edits. See `annotation_store`."""

    def __init__(self, session: Session, assignment: int) -> None:
        self._session = session
        self._assignment = assignment
        self._draft_name = f"annotations/{assignment}"
        self._course = 0
        self._batches: dict[int, dict[int, _SentBatch]] = {}  # by student, then slot
        self._edits: dict[int, AnnotationEdit] = {}  # by annotation ID
        self._queued: list[_SentBatch] = []
        self._released: set[int | None] = set()  # submissions
        self._releasing: set[int] = set()  # record versions
        self._read_lock, self._send_lock = asyncio.Lock(), asyncio.Lock()

    def annotations(self, student: int) -> list[Annotation]:
        """Return the annotations on all of a student's versions as of `load`, with later local edits."""
        batches = self._batches.get(student, {}).values()
        edits = self._edits_of(student)
        stored = {annotation.id: annotation for batch in batches for annotation in batch.annotations}
        return list(_apply((stored | {key: edit.annotation for key, edit in edits.items()}).values(), edits))

    def is_released(self, submission: int) -> bool:
        """Return whether, as of `load`, the student sees a version's annotations as soon as they are sent."""
        return submission in self._released

    def edit(self, edit: AnnotationEdit) -> None:
        """Apply an edit in memory. Follow it with `save_draft` and eventually `send`."""
        self._edits[edit.annotation.id] = edit

    async def load(self, student: int) -> None:
        """Read a student's annotations from the ledger, skipping any that cannot be decrypted.

        Also release those that missed the grade's release, for example because their author was offline.
        """
        await self._restore_draft()
        async with self._read_lock:
            if self._queued:
                uncommitted = await self._session.uncommitted_ids()
                self._queued = [batch for batch in self._queued if batch.item in uncommitted]
            records = await load_records(
                self._session,
                AnnotationBatch,
                course=self._course,
                assignment=self._assignment,
                student=student,
            )
            batches = [
                _SentBatch(student, record.row.slot, record.row.item, record.content.annotations)
                for record in records
            ]
            self._batches[student] = {
                batch.slot: batch for batch in batches + self._queued if batch.student == student
            }
        grades = await self._session.query(list_released_grade_history, self._assignment, student)
        rows = [
            (record.row, first.submission) for record in records for first in record.content.annotations[:1]
        ]
        self._released |= {grade.submission for grade in grades}
        self._released |= {submission for row, submission in rows if row.is_released}
        missed = [
            row
            for row, submission in rows
            if self.is_released(submission) and not row.is_released and row.item not in self._releasing
        ]
        self._releasing |= {row.item for row in missed}
        with suppress(CommandRejectedError):  # retried when the page is next opened
            await release_records(self._session, missed, wait_s=0)

    async def save_draft(self) -> None:
        """Write what the ledger lacks to the local disk, encrypted. Raises `FileWriteError`."""
        drafts = self._session.drafts
        await self._restore_draft()
        if self._edits or self._queued:
            draft = _AnnotationDraft(tuple(self._edits.values()), tuple(self._queued))
            await run_draft_io(drafts.save, self._draft_name, draft)
        else:
            await run_draft_io(drafts.delete, self._draft_name)

    async def send(self) -> None:
        """Send all edits, including any that a crash left on this computer.

        Raises:
            ClientError: A student's edits could not be sent. They stay in the draft; the others are sent.
        """
        await self._restore_draft()
        errors = []
        async with self._send_lock:
            for student in {edit.student for edit in self._edits.values()}:
                try:
                    await self._send_edits(student)
                except ClientError as error:
                    errors.append(error)
                await self.save_draft()
        if errors:
            raise errors[0]

    def _edits_of(self, student: int) -> dict[int, AnnotationEdit]:
        return {key: edit for key, edit in self._edits.items() if edit.student == student}

    async def _restore_draft(self) -> None:
        if self._course:
            return
        course = (await get_assignment(self._session, self._assignment)).course
        draft = await run_draft_io(self._session.drafts.load, self._draft_name, _AnnotationDraft)
        if draft is not None and not self._course:
            self._edits = {edit.annotation.id: edit for edit in draft.edits} | self._edits
            self._queued = list(draft.queued)
        self._course = course

    async def _send_edits(self, student: int) -> None:
        await self.load(student)
        edits, batches = self._edits_of(student), list(self._batches[student].values())
        stored = {annotation.id for batch in batches for annotation in batch.annotations}
        added = _apply((edit.annotation for key, edit in edits.items() if key not in stored), edits)
        for submission in {annotation.submission for annotation in added}:
            for part in _split(annotation for annotation in added if annotation.submission == submission):
                await self._write(student, submission, part, None)
        for batch in batches:
            if (edited := _apply(batch.annotations, edits)) != batch.annotations:
                first, *overflow = _split(edited)
                for part in overflow:
                    await self._write(student, part[0].submission, part, None)
                await self._write(student, batch.annotations[0].submission, first, batch)
        self._edits = {key: edit for key, edit in self._edits.items() if edit is not edits.get(key)}

    async def _write(
        self, student: int, submission: int, annotations: tuple[Annotation, ...], replaces: _SentBatch | None
    ) -> None:
        slot = replaces.slot if replaces else new_annotation_id()
        sent = await save_record(
            self._session,
            AnnotationBatch(annotations),
            course=self._course,
            assignment=self._assignment,
            student=student,
            slot=slot,
            replaces=replaces.item if replaces else None,
            release=self.is_released(submission),
        )
        async with self._read_lock:  # a concurrent load may predate this write
            batch = self._batches[student][slot] = _SentBatch(student, slot, sent.record_id, annotations)
            if sent.is_pending:
                self._queued = [*(other for other in self._queued if other.slot != slot), batch]


_stores: WeakValueDictionary[tuple[Session, int], AnnotationStore] = WeakValueDictionary()


def annotation_store(session: Session, assignment: int) -> AnnotationStore:
    """Return an assignment's store. It is shared with saves still in flight, which use the same draft."""
    return _stores.setdefault((session, assignment), AnnotationStore(session, assignment))


def _apply(annotations: Iterable[Annotation], edits: Mapping[int, AnnotationEdit]) -> tuple[Annotation, ...]:
    pairs = ((annotation, edits.get(annotation.id)) for annotation in annotations)
    return tuple(edit.annotation if edit else old for old, edit in pairs if not (edit and edit.is_deletion))


def _split(annotations: Iterable[Annotation]) -> Iterator[tuple[Annotation, ...]]:
    """Yield at least one group, each small enough for a record."""
    group: list[Annotation] = []
    total = 0
    for annotation in annotations:
        size = len(encode(annotation))
        if group and total + size > MAX_BATCH_BYTES:
            yield tuple(group)
            group, total = [], 0
        group.append(annotation)
        total += size
    yield tuple(group)
