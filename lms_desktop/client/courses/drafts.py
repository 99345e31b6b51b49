"""What staff publish to a course: at once, from a draft that they alone can read, or planned for a time.

What nobody has worked on yet can be taken back, and is a draft again.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Generic, TypeVar

from msgspec.structs import replace

from lms_desktop.client.errors import CannotOpen, NodeRefused, Refused
from lms_desktop.client.files.files import Progress, clear_name, copy_blob, put_files
from lms_desktop.client.files.preflight import Preflight, check_size, inspect_all, usable
from lms_desktop.client.sealed import seal_item
from lms_desktop.client.session import Sent, Session
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.school import limits
from lms_desktop.school.announcements import Announcement, AnnouncementPublish
from lms_desktop.school.assignments import Assignment, AssignmentPublish
from lms_desktop.school.drafts import (
    DraftDrop,
    DraftKeep,
    DraftRow,
    FromDraft,
    Plan,
    SealedBlob,
    Unpublished,
    proof,
)
from lms_desktop.school.machines import MachineRow
from lms_desktop.school.materials import FileSet, Material, MaterialPublish
from lms_desktop.school.schema import packed
from lms_desktop.school.sealed import Slot
from lms_desktop.translation import _
from lms_desktop.trust.manifest import PLAIN_CHUNK_BYTES
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.sealing import SEALED_CHUNK_BYTES, make_slot, new_item_key
from lms_desktop.trust.wire import decode

Content = Assignment | Material | Announcement
C = TypeVar("C", bound=Content, covariant=True)
PATIENCE_MS = 60_000
"""What no keeper has published for so long after its time, staff's apps publish."""
_KEY_BYTES = 32
_KINDS: dict[type[Any], type[Any]] = {
    Assignment: AssignmentPublish,
    Material: MaterialPublish,
    Announcement: AnnouncementPublish,
}
_CONTENTS = {command.KIND: content for content, command in _KINDS.items()}


@dataclass(frozen=True, slots=True)
class Draft(Generic[C]):
    """A draft of a course, opened: what it says, and how that was sealed."""

    row: DraftRow
    content: C
    sealed: Unpublished

    @property
    def number(self) -> int:
        """By which the class knows it."""
        return self.row.draft

    @property
    def files(self) -> SealedBlob | None:
        """Its sealed files, if it has any."""
        row = self.row
        return None if row.manifest is None or row.size is None else SealedBlob(row.manifest, row.size)


async def drafts(session: Session, *, course: int) -> tuple[Draft[Content], ...]:
    """The drafts of a course, in the order of their keeping: for its staff, whose keys open them."""
    rows = await session.query(DraftRow, "drafts", course)
    opened = await session.opener.open_all_as_staff(rows, Unpublished)
    return tuple(
        Draft(row, decode(_CONTENTS[found.kind], found.content), found)
        for row, found in zip(rows, opened, strict=True)
        if not isinstance(found, CannotOpen) and found.kind in _CONTENTS
    )


async def is_conflicting(session: Session, *, course: int, draft: int) -> bool:
    """Whether a draft was to take the place of one that was changed, published or deleted meanwhile."""
    rows = await session.query(DraftRow, "drafts", course)
    return any(row.draft == draft and row.conflicting for row in rows)


async def checked(paths: Sequence[Path]) -> list[Preflight]:
    """Files and folders, looked at; none without paths. Raises BadFile for what cannot be used, BadInput."""
    return [usable(each) for each in await inspect_all(paths)] if paths else []


async def put_clear(
    session: Session, files: Sequence[Preflight], on_progress: Progress | None = None
) -> FileSet:
    """Hand files to the node for everybody to read. Raises BadFile, BadInput."""
    check_size(_size(files), limits.FILE_BYTES)
    manifest = await put_files(session.link, files, on_progress=on_progress)
    return _file_set(manifest, files)


def _file_set(manifest: bytes, entries: Sequence[Preflight]) -> FileSet:
    files = tuple(each.file for each in entries if not each.is_folder)
    return FileSet(manifest, files, tuple(each.file.name for each in entries if each.is_folder))


async def publish(
    session: Session,
    *,
    course: int,
    content: Content,
    files: Sequence[Preflight] = (),
    draft: Draft[Content] | None = None,
    on_progress: Progress | None = None,
) -> Sent:
    """Show something to the students of a course, with `files` in the place of those it had;
    the draft that it was is gone then. Raises BadFile, BadInput, Refused."""
    if files:
        content = _with_files(content, await put_clear(session, files, on_progress))
    elif draft is not None and draft.files is not None and _has_files(content):
        key = draft.sealed.file_key(course)
        await copy_blob(session.link, draft.files.manifest, key.open_chunk, PLAIN_CHUNK_BYTES)
    came = None if draft is None else FromDraft(draft.number, draft.sealed.nonce)
    label = _("New: “{title}”").format(title=content.title)
    return await session.send(_KINDS[type(content)](course, content, came), label=label)


async def keep(
    session: Session,
    *,
    course: int,
    content: Content,
    files: Sequence[Preflight] = (),
    at: int | None = None,
    draft: Draft[Content] | None = None,
    on_progress: Progress | None = None,
) -> Sent:
    """Keep a draft, in the place of another one; the keepers publish it `at` a time (ms UTC). Files as in
    `publish`. Raises BadFile, BadInput, Refused."""
    key = random_bytes(_KEY_BYTES) if draft is None or files else draft.sealed.key
    made = Unpublished(_KINDS[type(content)].KIND, b"", random_bytes(_KEY_BYTES), key)
    blob = draft.files if draft is not None and _has_files(content) else None
    if files:
        check_size(_size(files), limits.FILE_BYTES)
        manifest = await put_files(session.link, files, key=made.file_key(course), on_progress=on_progress)
        clear = await asyncio.to_thread(clear_name, files)
        content = _with_files(content, _file_set(clear, files))
        blob = SealedBlob(manifest, _size(files))
    return await _keep(session, course, content, made, blob, at, None if draft is None else draft.number)


async def take_back(session: Session, *, course: int, thing: int, content: Content) -> Sent:
    """Make a draft again of what is published under this number. Raises Refused where somebody has worked on
    it."""
    made = Unpublished(_KINDS[type(content)].KIND, b"", random_bytes(_KEY_BYTES), random_bytes(_KEY_BYTES))
    files, clear = None, None if isinstance(content, Announcement) else content.files
    if clear is not None:
        seal = made.file_key(course).seal_chunk
        files = SealedBlob(
            await copy_blob(session.link, clear.manifest, seal, SEALED_CHUNK_BYTES), clear.size
        )
    return await _keep(session, course, content, made, files, None, thing)


async def drop(session: Session, *, draft: Draft[Content]) -> Sent:
    """Delete a draft."""
    return await session.send(DraftDrop(draft.number), label=_("Draft deleted"))


async def publish_overdue(session: Session, *, course: int) -> None:
    """Publish what was planned and no keeper could: those that had its key may all be gone."""
    planned = {
        row.draft: row.planned
        for row in await session.query(DraftRow, "drafts", course)
        if row.planned is not None
    }
    if not planned:
        return
    status = await session.status()
    if not status.quorum or any(each.alarm is Alarm.CLOCK for each in status.alarms):
        return  # staff may publish at any time: by a clock that is ahead, it would be too early
    late = await session.now_ms() - PATIENCE_MS
    if min(planned.values()) < late:
        for draft in await drafts(session, course=course):
            if planned.get(draft.number, late) < late:
                with suppress(Refused, NodeRefused, CannotOpen):  # done by others, or without its files
                    await publish(session, course=course, content=draft.content, draft=draft)


async def _keep(
    session: Session,
    course: int,
    content: Content,
    made: Unpublished,
    files: SealedBlob | None,
    at: int | None,
    replaces: int | None,
) -> Sent:
    """Hand over a draft in a lane of its own: other writes do not wait for its files."""
    made = replace(made, content=packed(content))
    staff, key, place = await session.opener.staff_reader(course), new_item_key(), session.new_place()
    context = place.context(Unpublished.TYPE, course, 0)
    plan = None
    if at is not None:
        machines = [each for each in await session.query(MachineRow, "machines") if each.keeper]
        slots = [Slot(each.machine, make_slot(key, each.curve_public, context)) for each in machines]
        plan = Plan(at, proof(made.kind, content, made.nonce), tuple(slots[: limits.KEEPERS_TOLD]))
    sealed = seal_item(made, context, staff=staff, student=None, item_key=key)
    command = DraftKeep(course, replaces, sealed, plan, files)
    label = _("Draft of “{title}”").format(title=content.title)
    envelope = session.sign(session.keys, place, command)
    item = await session.hand_over(envelope, None if files is None else files.manifest, label)
    return Sent(await session.outcome(item, label), place.reference)


def _size(files: Sequence[Preflight]) -> int:
    return sum(each.file.size for each in files)


def _has_files(content: Content) -> bool:
    return not isinstance(content, Announcement) and content.files is not None


def _with_files(content: Content, files: FileSet) -> Content:
    assert not isinstance(content, Announcement)
    return replace(content, files=files)
