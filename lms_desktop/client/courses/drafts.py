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

from lms_desktop.client.courses.versions import versions
from lms_desktop.client.errors import BadInput, CannotOpen, NodeRefused, Refused
from lms_desktop.client.files.files import Progress, clear_name, copy_blob, put_files
from lms_desktop.client.files.preflight import Preflight, check_size, inspect_all, usable
from lms_desktop.client.sealed import seal_item
from lms_desktop.client.session import LanePlace, Sent, Session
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
from lms_desktop.school.sealed import Sealed, Slot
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


def solutions_of(content: Content) -> int | None:
    """Return the stable id of the assignment that `content` solves, if it is marked as solutions."""
    if isinstance(content, Material) and content.solutions is not None:
        return content.solutions.assignment
    return None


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
    the draft that it was is gone then. New solutions are saved as a draft instead: publishing that draft
    releases them. Raises BadFile, BadInput, Refused."""
    if draft is None and solutions_of(content) is not None:
        return await keep(session, course=course, content=content, files=files, on_progress=on_progress)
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
    return await _keep(session, course, content, (made, blob), at, None if draft is None else draft.number)


async def take_back(session: Session, *, course: int, thing: int, content: Content) -> Sent:
    """Make a draft again of what is published under this number. Raises Refused where somebody has worked on
    it."""
    return await _keep(session, course, content, await _encrypt_again(session, course, content), None, thing)


async def undo_publish(session: Session, *, course: int, sent: Sent, kind: type[Any]) -> Sent:
    """Turn what `publish` sent into a draft, with its uploaded files. `kind` is the type of its content.

    Raises:
        BadInput: It is not published yet, or not any more.
        Refused: Somebody has worked on it.
    """
    revisions = await versions(session, kind, sent.made)
    if not revisions:
        raise BadInput(_("It is not published at the moment."), next_step=_("Wait a moment and try again."))
    return await take_back(session, course=course, thing=sent.made, content=revisions[0].content)


async def keep_copy(
    session: Session,
    *,
    course: int,
    content: Content,
    source: Draft[Content] | None = None,
    at: int | None = None,
) -> Sent:
    """Save stored content as a new draft that reserves its position at the end of the course.

    Args:
        source: The draft that has the content's files, in any course. None if they are published.
        at: When to publish it, in ms UTC.

    Raises:
        CannotOpen, NodeRefused: Its files are not available.
        Refused: The course does not accept the draft.
    """
    encrypted = await _encrypt_again(session, course, content, source)
    return await _keep(session, course, content, encrypted, at, None, reserves_place=True)


async def _encrypt_again(
    session: Session, course: int, content: Content, source: Draft[Content] | None = None
) -> tuple[Unpublished, SealedBlob | None]:
    """Make the keys of a new draft, and encrypt the content's stored files under them."""
    made = Unpublished(_KINDS[type(content)].KIND, b"", random_bytes(_KEY_BYTES), random_bytes(_KEY_BYTES))
    if isinstance(content, Announcement) or content.files is None:
        return made, None

    def encrypt(number: int, chunk: bytes, /, *, last: bool) -> bytes:
        if source is not None:
            chunk = source.sealed.file_key(source.row.course).open_chunk(number, chunk, last=last)
        return made.file_key(course).seal_chunk(number, chunk, last=last)

    stored = content.files if source is None or source.files is None else source.files
    manifest = await copy_blob(session.link, stored.manifest, encrypt, SEALED_CHUNK_BYTES)
    return made, SealedBlob(manifest, stored.size)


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
    encrypted: tuple[Unpublished, SealedBlob | None],
    at: int | None,
    replaces: int | None,
    *,
    reserves_place: bool = False,
) -> Sent:
    """Hand over a draft in a lane of its own: other writes do not wait for its files."""
    made, files = encrypted
    if isinstance(content, Material) and content.solutions is not None:  # each release decides this again
        content = replace(content, solutions=replace(content.solutions, opened=False))
    place = session.new_place()
    sealed, plan = await encrypt_draft(session, course, content, made, at, place)
    command = DraftKeep(course, replaces, sealed, plan, files, reserves_place)
    label = _("Draft of “{title}”").format(title=content.title)
    envelope = session.sign(session.keys, place, command)
    item = await session.hand_over(envelope, None if files is None else files.manifest, label)
    return Sent(await session.outcome(item, label), place.reference)


async def encrypt_draft(
    session: Session, course: int, content: Content, draft: Unpublished, at: int | None, place: LanePlace
) -> tuple[Sealed, Plan | None]:
    """Encrypt a draft to the staff and, if scheduled `at` a time (ms UTC), to the storage nodes."""
    draft = replace(draft, content=packed(content))
    staff, key = await session.opener.staff_reader(course), new_item_key()
    context = place.context(Unpublished.TYPE, course, 0)
    plan = None
    if at is not None:
        machines = [each for each in await session.query(MachineRow, "machines") if each.keeper]
        slots = [Slot(each.machine, make_slot(key, each.curve_public, context)) for each in machines]
        plan = Plan(at, proof(draft.kind, content, draft.nonce), tuple(slots[: limits.KEEPERS_TOLD]))
    return seal_item(draft, context, staff=staff, student=None, item_key=key), plan


def content_of(draft: Unpublished) -> Content:
    """Decode what a decrypted draft would publish."""
    content: Content = decode(_CONTENTS[draft.kind], draft.content)
    return content


def _size(files: Sequence[Preflight]) -> int:
    return sum(each.file.size for each in files)


def _has_files(content: Content) -> bool:
    return not isinstance(content, Announcement) and content.files is not None


def _with_files(content: Content, files: FileSet) -> Content:
    assert not isinstance(content, Announcement)
    return replace(content, files=files)
