"""Publish course content immediately, save it as a draft, or schedule it.

Drafts are encrypted to the course staff. An item with no student activity can be unpublished, which turns it
back into a draft.

Files lose their hidden content when they are stored, even in a draft, because nodes publish a scheduled draft
as it is. The originals are kept in a Staff only draft of their own. Stored files are checked again whenever
they are published or scheduled (see `stored_files`).
"""

import asyncio
import hashlib
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from msgspec.structs import replace

from lms_desktop.client.autosaves.latest_values import read_replicas
from lms_desktop.client.autosaves.synced_autosaves import TYPED_ANSWER_TOPIC, WORKSPACE_TOPIC
from lms_desktop.client.connection.link import reads_committed
from lms_desktop.client.courses.dates import get_last_deadlines, require_ordered_dates
from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.courses.placement import Placement, hold_place, move, new_plan_id, reserve
from lms_desktop.client.courses.previews import make_previews
from lms_desktop.client.courses.staff_only import load_included, load_marks, save_included, save_marks
from lms_desktop.client.courses.stored_files import HiddenContentError, Reupload, check_stored_files
from lms_desktop.client.courses.versions import list_revisions
from lms_desktop.client.errors import (
    CannotDecryptError,
    ClientError,
    CommandRejectedError,
    InvalidInputError,
    NodeRequestError,
    SchoolOfflineError,
    UpdateRequiredError,
    as_update_required,
)
from lms_desktop.client.files.blobs import (
    Progress,
    StoredFiles,
    copy_blob,
    plaintext_manifest_hash,
    upload_files,
)
from lms_desktop.client.files.hidden_content import find_files_to_clean, find_hidden_content, write_clean_copy
from lms_desktop.client.files.preflight import CheckedFile, check_size, inspect_all, raise_if_invalid
from lms_desktop.client.keys.encryption import encrypt_item
from lms_desktop.client.session import CommandRef, Session, WriteResult, encode_command
from lms_desktop.documents.office.conversion import can_hide_content
from lms_desktop.i18n import _
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.latest_values import GetValues
from lms_desktop.protocol.local import OutboxItem, ValidateCommand
from lms_desktop.school import limits
from lms_desktop.school.courses import drafts as school_drafts
from lms_desktop.school.courses.announcements import Announcement, AnnouncementPublish
from lms_desktop.school.courses.assignments import (
    Assignment,
    AssignmentEdit,
    AssignmentPublish,
    AssignmentRow,
    get_assignment,
    list_assignments,
)
from lms_desktop.school.courses.drafts import (
    DraftContent,
    DraftDelete,
    DraftRow,
    DraftSave,
    PublishSchedule,
    draft_reference,
    schedule_commitment,
)
from lms_desktop.school.courses.earlier_schedules import list_earlier_schedules
from lms_desktop.school.courses.materials import (
    FileSet,
    Material,
    MaterialEdit,
    MaterialPublish,
    MaterialRow,
    Preview,
    get_material,
)
from lms_desktop.school.courses.plan import list_plan_entries
from lms_desktop.school.courses.quiz_definition import QuizDefinition
from lms_desktop.school.courses.sections import Section, SectionPublish
from lms_desktop.school.deadlines import NO_DUE_DATE, end_of_minute
from lms_desktop.school.encrypted_items import EncryptedItem, WrappedKey
from lms_desktop.school.import_history import StaffOnly
from lms_desktop.school.machines.machines import list_machines
from lms_desktop.school.outcomes import Outcome, outcome_message
from lms_desktop.school.schema import AttachedBlob, encode_compact
from lms_desktop.school.years import CourseScope
from lms_desktop.system.filesystem import remove_folder
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.item_encryption import ENCRYPTED_CHUNK_BYTES, generate_item_key, wrap_item_key
from lms_desktop.trust.manifest import PLAIN_CHUNK_BYTES
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.wire import decode, encode

Content = Assignment | Material | Announcement | Section
PUBLISH_GRACE_MS = 60_000
"""How long storage nodes have to publish a scheduled draft before a staff client does it instead."""
_KEY_BYTES = 32
_TITLE_SUFFIX_LENGTH = 30
_PUBLISH_COMMANDS: dict[type[Any], type[Any]] = {
    Assignment: AssignmentPublish,
    Material: MaterialPublish,
    Section: SectionPublish,
    Announcement: AnnouncementPublish,
}
_CONTENT_TYPES = {command.KIND: content for content, command in _PUBLISH_COMMANDS.items()}


@dataclass(frozen=True, slots=True)
class Draft[C: Content]:
    """A decrypted draft. `payload` holds its serialised content, commitment nonce and file key."""

    row: DraftRow
    content: C
    payload: DraftContent

    @property
    def number(self) -> int:
        """The draft's id."""
        return self.row.draft

    @property
    def is_quiz(self) -> bool:
        """Whether this draft publishes a quiz. See `client.quizzes.bank.quiz_drafts`."""
        return self.payload.quiz is not None

    @property
    def files(self) -> AttachedBlob | None:
        """The blob that holds the encrypted attachments or questions, if there are any."""
        row = self.row
        return None if row.manifest is None or row.size is None else AttachedBlob(row.manifest, row.size)


def get_solved_assignment(content: Content) -> int | None:
    """Return the stable id of the assignment that `content` solves, if it is marked as solutions."""
    if isinstance(content, Material) and content.solutions is not None:
        return content.solutions.assignment
    return None


async def list_drafts(session: Session, *, course: int) -> tuple[Draft[Content], ...]:
    """Return the course's drafts that the user can decrypt, in the order they were saved."""
    return await _decrypt_drafts(session, await session.query(school_drafts.list_drafts, course))


async def read_with_drafts[T](
    session: Session, course: int, read_published: Callable[[], Awaitable[T]]
) -> tuple[T, tuple[Draft[Content], ...]]:
    """Return the result of `read_published` and of `list_drafts`, with each item in exactly one of them.

    Separate queries share no snapshot, and a storage node can publish a scheduled draft between two of them.
    So `read_published` is repeated until the drafts stay the same while it runs. It should be brief.
    """
    before = await session.query(school_drafts.list_drafts, course)
    while True:
        published = await read_published()
        after = await session.query(school_drafts.list_drafts, course)
        if [row.draft for row in before] == [row.draft for row in after]:
            return published, await _decrypt_drafts(session, after)
        before = after


async def _decrypt_drafts(session: Session, rows: Sequence[DraftRow]) -> tuple[Draft[Content], ...]:
    payloads = await session.decryptor.decrypt_all_as_staff(rows, DraftContent)
    drafts = []
    for row, payload in zip(rows, payloads, strict=True):
        if isinstance(payload, DraftContent):
            with suppress(UpdateRequiredError):
                drafts.append(Draft(row, decode_content(payload), payload))
                continue
        if isinstance(payload, DraftContent | UpdateRequiredError):
            await session.decryptor.require_current_app()
    return tuple(drafts)


async def is_conflicting(session: Session, *, course: int, draft: int) -> bool:
    """Return whether a draft replaces one that was concurrently edited, published or deleted."""
    rows = await session.query(school_drafts.list_drafts, course)
    return any(row.draft == draft and row.conflicting for row in rows)


async def validate_files(paths: Sequence[Path]) -> list[CheckedFile]:
    """Inspect files and folders before uploading them.

    Raises:
        InvalidFileError: A file is unreadable or damaged.
        InvalidInputError: The folders contain no files, or too many.
    """
    return [raise_if_invalid(entry) for entry in await inspect_all(paths)] if paths else []


async def upload_unencrypted(
    session: Session, files: Sequence[CheckedFile], on_progress: Progress | None = None
) -> FileSet:
    """Store files and their previews on the local node as one plaintext blob.

    Raises:
        InvalidFileError, InvalidInputError: A file cannot be read, or the size limit is exceeded.
    """
    check_size(_total_size(files), limits.MAX_UPLOAD_BYTES)
    previews, trailer = await make_previews(files, on_progress)
    manifest = await upload_files(session.link, files, on_progress=on_progress, trailer=trailer)
    return _build_file_set(manifest, files, previews)


def _build_file_set(
    manifest: bytes, entries: Sequence[CheckedFile], previews: tuple[Preview, ...]
) -> FileSet:
    files = tuple(entry.file for entry in entries if not entry.is_folder)
    return FileSet(manifest, files, tuple(entry.file.name for entry in entries if entry.is_folder), previews)


@asynccontextmanager
async def without_hidden_content(
    session: Session,
    course: int,
    plan_id: int,
    title: str,
    files: Sequence[CheckedFile],
    unchanged: Collection[bytes],
) -> AsyncIterator[Sequence[CheckedFile]]:
    """Yield an item's files as students get them, and keep the originals of those that had to be cleaned.

    Save the item within the block, since the cleaned copies are temporary. The originals are saved first,
    because they may be the only copy. If the block is cancelled or fails before a new item is saved, they are
    deleted again.

    Args:
        unchanged: The SHA-256 hashes of the files that the user has chosen to hand out as they are.

    Raises:
        InvalidFileError: Another file has hidden content that cannot be left out.
    """
    originals = await find_files_to_clean(files, unchanged)
    await _record_choices(session, course, plan_id, [each for each in files if each.file.sha256 in unchanged])
    if not originals:
        yield files
        return
    folder = session.private_dir / f"cleaned-{new_plan_id()}"
    try:
        copies = {entry: await write_clean_copy(entry, folder, str(n)) for n, entry in enumerate(originals)}
        target = await _find_originals(session, course, plan_id, title, originals)
        original_id = target.plan_id
        try:
            await _save_originals(session, course, target, plan_id, originals)
            yield [copies.get(entry, entry) for entry in files]
        except Exception, asyncio.CancelledError:
            if target.earlier is None:  # Shielded, because a closing dialog can cancel its tasks again.
                await asyncio.shield(_delete_lone_originals(session, course, plan_id, original_id))
            raise
    finally:
        await asyncio.to_thread(remove_folder, folder, ignore_errors=True)
    order = [entry.plan_id for entry in await session.query(list_plan_entries, course)]
    if plan_id in order:
        following = (key for key in order[order.index(plan_id) + 1 :] if key != original_id)
        await move(session, course=course, items=[original_id], before=next(following, None))


async def _record_choices(session: Session, course: int, plan_id: int, files: Sequence[CheckedFile]) -> None:
    """Record the files that keep their hidden content, unless they do so because the item is Staff only."""
    hashes = [content.entry.file.sha256 for content in await find_hidden_content(files) if content.kinds]
    if hashes and (await load_marks(session, course, [plan_id])).get(plan_id) is not StaffOnly.HIDDEN_CONTENT:
        await save_included(session, course, hashes)


@asynccontextmanager
async def _checking_stored_files(
    session: Session, course: int, plan_id: int | None, content: Content, source: Draft[Content] | None
) -> AsyncIterator[Reupload | None]:
    """See `check_stored_files`. `source` is the draft that holds the files, or None if they are published."""
    files = get_files(content)
    if files is None:
        yield None
        return
    if source is None or source.files is None:
        stored = StoredFiles(session.link, files.manifest, None, files.files, files.empty_folders)
    else:
        stored = get_draft_files(session, source)
    async with check_stored_files(session, course, plan_id, stored) as reupload:
        yield reupload


class _OriginalsDraft(NamedTuple):
    """Where an item's originals go: a plan ID, the draft that has it now, and the title for a new one."""

    plan_id: int
    earlier: Draft[Content] | None
    title: str


async def _find_originals(
    session: Session, course: int, plan_id: int, title: str, files: Sequence[CheckedFile]
) -> _OriginalsDraft:
    """Choose the draft for an item's originals. A new upload replaces the originals with the same names.

    A file that the item already has does not. An earlier release may have made it from one of those, by
    removing only some kinds of hidden content, and so it lacks the teacher's notes.
    """
    records = {entry.plan_id: entry.record for entry in await session.query(list_plan_entries, course)}

    async def find_draft(record: int | None) -> Draft[Content] | None:
        listed = await list_drafts(session, course=course) if record else ()
        return next((draft for draft in listed if draft.number == record), None)

    async def locate(identity: object, template: str) -> _OriginalsDraft:
        original_id = (int.from_bytes(hashlib.sha256(encode(identity)).digest()[:8]) >> 2) + 1
        earlier = await find_draft(records.get(original_id))
        if earlier is None and records.get(original_id):  # Staff have published it.
            original_id = new_plan_id()
        short_title = title[: limits.MAX_TITLE_LENGTH - _TITLE_SUFFIX_LENGTH].rstrip()
        return _OriginalsDraft(original_id, earlier, template.format(title=short_title))

    names = sorted(entry.file.name for entry in files)
    hashes = {entry.file.sha256 for entry in files}
    originals = await locate((plan_id, names), _("{title} (original)"))
    if originals.earlier is None or _hashes_of(originals.earlier.content) == hashes:
        return originals
    record = records.get(plan_id)
    item = await find_draft(record) or await _find_published(session, record)
    is_stored = any(entry.is_carried_over for entry in files) or (item and hashes & _hashes_of(item.content))
    return await locate((plan_id, names, sorted(hashes)), _("{title} (copy)")) if is_stored else originals


async def _find_published(session: Session, record: int | None) -> MaterialRow | AssignmentRow | None:
    if record is None:
        return None
    materials = await session.query(get_material, record, session.person.number)
    rows: Sequence[MaterialRow | AssignmentRow] = materials or await session.query(get_assignment, record)
    return rows[0] if rows else None


def _hashes_of(content: Content) -> set[bytes]:
    files = get_files(content)
    return {file.sha256 for file in files.files} if files else set()


async def _save_originals(
    session: Session, course: int, target: _OriginalsDraft, before: int, files: Sequence[CheckedFile]
) -> None:
    """Save files as a Staff only draft. A new one goes above the item with the plan ID `before`."""
    await save_marks(session, course, {target.plan_id: StaffOnly.HIDDEN_CONTENT})
    await save_draft(
        session,
        course=course,
        content=target.earlier.content if target.earlier else Material(target.title),
        files=files,
        draft=target.earlier,
        place=Placement(target.plan_id, before=before),
        unchanged={entry.file.sha256 for entry in files},
    )


async def _delete_lone_originals(session: Session, course: int, plan_id: int, original_id: int) -> None:
    """Delete the draft with an item's originals, unless the plan has that item."""
    with suppress(ClientError):  # The draft then stays Staff only, and the caller reports its own error.
        records = {entry.plan_id: entry.record for entry in await session.query(list_plan_entries, course)}
        draft_id = records.get(original_id)
        if draft_id and not records.get(plan_id):
            await session.send(DraftDelete(draft_id), label=_("Draft deleted"))


async def find_plan_id(session: Session, course: int, record: int) -> int:
    """Return the plan ID of a draft or a published item, or a new one if it has been removed."""
    entries = await session.query(list_plan_entries, course)
    return next((entry.plan_id for entry in entries if entry.record == record), new_plan_id())


async def publish(  # noqa: PLR0913
    session: Session,
    *,
    course: int,
    content: Content,
    files: Sequence[CheckedFile] = (),
    draft: Draft[Content] | None = None,
    on_progress: Progress | None = None,
    place: Placement | None = None,
    unchanged: Collection[bytes] = (),
) -> WriteResult:
    """Publish an assignment, material, section or announcement to a course's students.

    New solutions are saved as a draft instead. Publishing that draft releases them.

    Args:
        files: If not empty, these replace the content's attachments.
        unchanged: See `without_hidden_content`.
        draft: The draft being published, which is then deleted.
        place: Where a new item goes in the plan.

    Raises:
        InvalidFileError, InvalidInputError: A file or field is invalid.
        CommandRejectedError: The command was rejected.
    """
    _validate_dates(content)
    if draft is None and get_solved_assignment(content) is not None:
        return await save_draft(
            session,
            course=course,
            content=content,
            files=files,
            on_progress=on_progress,
            place=place,
            unchanged=unchanged,
        )
    place = place or Placement()
    plan_id = await _find_plan_id_for_files(session, content, files, draft, place)
    async with AsyncExitStack() as stack:
        if not files:
            check = _checking_stored_files(session, course, plan_id, content, draft)
            reupload = await stack.enter_async_context(check)
            if reupload is not None:
                files, unchanged = reupload
        if files:
            cleaning = without_hidden_content(session, course, plan_id, content.title, files, unchanged)
            cleaned = await stack.enter_async_context(cleaning)
            content = _with_files(content, await upload_unencrypted(session, cleaned, on_progress))
        elif draft is not None and (draft.is_quiz or _has_files(content)):
            await decrypt_files(session, draft)
        return await _send_publish(session, course, content, draft, place)


async def _find_plan_id_for_files(
    session: Session,
    content: Content,
    files: Sequence[CheckedFile],
    draft: Draft[Content] | None,
    place: Placement,
) -> int:
    """Return an item's plan ID. A draft's takes a query, so it is only looked up if there are files."""
    if draft is not None and (files or _has_files(content)):
        return await find_plan_id(session, draft.row.course, draft.number)
    return place.plan_id


async def _send_publish(
    session: Session, course: int, content: Content, draft: Draft[Content] | None, place: Placement
) -> WriteResult:
    origin = None if draft is None else draft_reference(draft.number, draft.payload)
    label = _("New: “{title}”").format(title=content.title)
    command = _PUBLISH_COMMANDS[type(content)](course, content, origin)
    if draft is None and not isinstance(content, Announcement):
        command = replace(command, plan_id=await reserve(session, course, place))
    if draft is not None and draft.is_quiz:
        command = replace(command, quiz=draft.payload.quiz)
    sent = await session.send(command, label=label)
    if draft is None and _has_files(content):
        await hold_place(session, course, place, sent)
    return sent


def get_draft_files(session: Session, draft: Draft[Content]) -> StoredFiles:
    """Return the attachments of a draft that has some."""
    files = get_files(draft.content)
    assert files is not None
    assert draft.files is not None
    return StoredFiles(
        session.link,
        draft.files.manifest,
        draft.payload.file_key(draft.row.course),
        files.files,
        files.empty_folders,
    )


async def decrypt_files(session: Session, draft: Draft[Content]) -> None:
    """Decrypt a draft's attachments, if any, and store the plaintext blob that students will download."""
    if draft.files is not None:
        key = draft.payload.file_key(draft.row.course)
        await copy_blob(session.link, draft.files.manifest, key.decrypt_chunk, PLAIN_CHUNK_BYTES)


async def publish_stored_files(
    session: Session, course: int, plan_id: int, content: Content, source: Draft[Content] | None
) -> Content:
    """Make another item's files ready for a published item, and return `content` with what students get.

    Args:
        source: The draft that holds the files of `content`. None if they are published.

    Raises:
        InvalidFileError: A file has hidden content that cannot be left out.
        CannotDecryptError, NodeRequestError: The files are not available.
    """
    async with _checking_stored_files(session, course, None, content, source) as reupload:
        if reupload is not None:
            async with without_hidden_content(session, course, plan_id, content.title, *reupload) as cleaned:
                return _with_files(content, await upload_unencrypted(session, cleaned))
    if source is not None:
        await decrypt_files(session, source)
    return content


async def save_draft(  # noqa: PLR0913
    session: Session,
    *,
    course: int,
    content: Content,
    files: Sequence[CheckedFile] = (),
    publish_at: int | None = None,
    draft: Draft[Content] | None = None,
    on_progress: Progress | None = None,
    place: Placement | None = None,
    unchanged: Collection[bytes] = (),
) -> WriteResult:
    """Save content as a draft that is encrypted to the course staff.

    Args:
        files: If not empty, these replace the content's attachments.
        unchanged: See `without_hidden_content`.
        publish_at: When the storage nodes should publish it, in ms UTC. None leaves it unscheduled.
        draft: The draft to replace.
        place: Where a new item goes in the plan.

    Raises:
        InvalidFileError, InvalidInputError: A file or field is invalid.
        CommandRejectedError: The command was rejected.
    """
    key = random_bytes(_KEY_BYTES) if draft is None or files else draft.payload.key
    nonce = random_bytes(_KEY_BYTES) if draft is None else draft.payload.nonce
    quiz = None if draft is None else draft.payload.quiz
    payload = DraftContent(_PUBLISH_COMMANDS[type(content)].KIND, b"", nonce, key, quiz)
    blob = draft.files if draft is not None and _has_files(content) else None
    place = place or Placement()
    plan_id = await _find_plan_id_for_files(session, content, files, draft, place)
    async with AsyncExitStack() as stack:
        if publish_at is not None and not files:
            check = _checking_stored_files(session, course, plan_id, content, draft)
            reupload = await stack.enter_async_context(check)
            if reupload is not None:
                files, unchanged = reupload
        cleaning = without_hidden_content(session, course, plan_id, content.title, files, unchanged)
        cleaned = await stack.enter_async_context(cleaning)
        if cleaned:
            check_size(_total_size(cleaned), limits.MAX_UPLOAD_BYTES)
            previews, trailer = await make_previews(cleaned, on_progress)
            manifest = await upload_files(
                session.link, cleaned, key=payload.file_key(course), on_progress=on_progress, trailer=trailer
            )
            plaintext_manifest = await asyncio.to_thread(plaintext_manifest_hash, cleaned, trailer)
            content = _with_files(content, _build_file_set(plaintext_manifest, cleaned, previews))
            blob = AttachedBlob(manifest, _total_size(cleaned) + len(trailer))
        return await _send_draft(
            session,
            course,
            content,
            (payload, blob),
            publish_at,
            None if draft is None else draft.number,
            place=None if draft else place,
        )


async def revise_draft(
    session: Session, draft: Draft[Content], content: Content, source: Draft[Content] | None
) -> WriteResult:
    """Replace a draft's content and keep its schedule. Raises like `publish_stored_files`.

    Args:
        source: If `content` has other files, the draft that holds them. None if they are published.
    """
    course = draft.row.course
    encrypted = draft.payload, draft.files
    if getattr(content, "files", None) != getattr(draft.content, "files", None):
        if draft.row.scheduled_at is not None:
            async with _checking_stored_files(session, course, None, content, source) as reupload:
                if reupload is not None:
                    return await save_draft(
                        session,
                        course=course,
                        content=content,
                        files=reupload.files,
                        publish_at=draft.row.scheduled_at,
                        draft=draft,
                        unchanged=reupload.unchanged,
                    )
        payload, files = await _reencrypt_files(session, course, content, source)
        encrypted = replace(payload, nonce=draft.payload.nonce), files
    return await _send_draft(session, course, content, encrypted, draft.row.scheduled_at, draft.number)


async def unpublish(
    session: Session, *, course: int, item_id: int, content: Content, quiz: QuizDefinition | None = None
) -> WriteResult:
    """Turn a published item back into a draft.

    Raises:
        CommandRejectedError: The item already has student activity.
        SchoolOfflineError: It is an assignment, and students' autosaves are out of reach.
    """
    if isinstance(content, Assignment) and quiz is None:
        await _require_no_autosaves(session, item_id)
    payload, files = await _reencrypt_files(session, course, content)
    return await _send_draft(session, course, content, (replace(payload, quiz=quiz), files), None, item_id)


async def undo_publish(session: Session, *, course: int, sent: WriteResult, kind: type[Any]) -> WriteResult:
    """Turn an item that was just published into a draft, keeping its uploaded files.

    Args:
        sent: The result of `publish`.
        kind: The class of the item's content.

    Raises:
        InvalidInputError: The item is not currently published.
        CommandRejectedError: The item already has student activity.
    """
    revisions = await list_revisions(session, kind, sent.record_id)
    if not revisions:
        raise InvalidInputError(
            _("This item is not currently published."), hint=_("Wait a moment and try again.")
        )
    return await unpublish(session, course=course, item_id=sent.record_id, content=revisions[0].content)


async def copy_as_draft(
    session: Session,
    *,
    course: int,
    content: Content,
    source: Draft[Content] | None = None,
    publish_at: int | None = None,
    place: Placement | None = None,
    restores: int | None = None,
) -> WriteResult:
    """Save stored content as a new draft.

    Args:
        source: The draft that holds the content's files, in any course. None if they are published.
        publish_at: When to publish it, in ms UTC.
        restores: The removed draft or unpublished item whose extensions it takes over.

    Raises:
        CannotDecryptError, NodeRequestError: The files are not available.
        CommandRejectedError: The draft was rejected.
    """
    place = place or Placement()
    if publish_at is not None:
        async with _checking_stored_files(session, course, place.plan_id, content, source) as reupload:
            if reupload is not None:
                return await save_draft(
                    session,
                    course=course,
                    content=content,
                    publish_at=publish_at,
                    files=reupload.files,
                    place=place,
                    unchanged=reupload.unchanged,
                )
    encrypted = await _reencrypt_files(session, course, content, source)
    return await _send_draft(
        session, course, content, encrypted, publish_at, None, place=place, restores=restores
    )


def new_payload(content: Content) -> DraftContent:
    """Return an empty `DraftContent` with a new nonce and file key. `encrypt_draft` fills in the content."""
    kind = _PUBLISH_COMMANDS[type(content)].KIND
    return DraftContent(kind, b"", random_bytes(_KEY_BYTES), random_bytes(_KEY_BYTES))


async def _reencrypt_files(
    session: Session, course: int, content: Content, source: Draft[Content] | None = None
) -> tuple[DraftContent, AttachedBlob | None]:
    """Generate keys for a new draft and encrypt the content's stored files under them."""
    payload = new_payload(content)
    if isinstance(content, Announcement | Section) or content.files is None:
        return payload, None

    def encrypt(number: int, chunk: bytes, /, *, last: bool) -> bytes:
        if source is not None:
            chunk = source.payload.file_key(source.row.course).decrypt_chunk(number, chunk, last=last)
        return payload.file_key(course).encrypt_chunk(number, chunk, last=last)

    stored = content.files if source is None or source.files is None else source.files
    manifest = await copy_blob(session.link, stored.manifest, encrypt, ENCRYPTED_CHUNK_BYTES)
    return payload, AttachedBlob(manifest, stored.size)


async def delete_draft(session: Session, *, draft: Draft[Content]) -> WriteResult:
    """Delete a draft, cancelling its publication if it is scheduled."""
    return await session.send(DraftDelete(draft.number), label=_("Draft deleted"))


def can_cancel_upload(item: OutboxItem) -> bool:
    """Return whether `Session.cancel` can still withdraw a draft, material or assignment with its files.

    Other uploads, such as images and returned files, are part of a later change that needs them.
    """
    commands = (DraftSave, MaterialPublish, MaterialEdit, AssignmentPublish, AssignmentEdit)
    return not item.state.is_settled and item.kind in (command.KIND for command in commands)


async def publish_overdue(session: Session, *, course: int) -> None:
    """Publish scheduled drafts that are past their publication time.

    This is the fallback for when every storage node that holds a draft's key is gone, or has held it back
    (`node.scheduled_publisher`). It does nothing without a quorum or during a clock alarm.
    """
    scheduled = {
        row.draft: row.scheduled_at
        for row in await session.query(school_drafts.list_drafts, course)
        if row.scheduled_at is not None
    }
    if not scheduled:
        return
    status = await session.status()
    if not status.quorum or any(active.alarm is Alarm.CLOCK_SKEW for active in status.alarms):
        return  # Staff may publish at any time, so a fast clock would publish early.
    cutoff = await session.now_ms() - PUBLISH_GRACE_MS
    if min(scheduled.values()) < cutoff:
        earlier = {row.draft for row in await session.query(list_earlier_schedules, session.person.number)}
        for draft in await list_drafts(session, course=course):
            if draft.number in earlier and await find_undecided_files(session, draft):
                continue  # `clean_scheduled_files` runs at the same time, and tells the instructor.
            if scheduled.get(draft.number, cutoff) < cutoff:
                # The draft may have been published meanwhile, or its files may be unavailable.
                with suppress(CommandRejectedError, NodeRequestError, CannotDecryptError, HiddenContentError):
                    await _publish_or_postpone(session, draft)


async def _publish_or_postpone(session: Session, draft: Draft[Content]) -> None:
    """Publish an overdue draft. Solutions are scheduled again if a student still has time for the work."""
    course_id = draft.row.course
    solved = get_solved_assignment(draft.content)
    if solved is not None:
        assignments = await session.query(list_assignments, course_id)
        accommodations = await load_accommodations(session, CourseScope(course=course_id))
        deadline = get_last_deadlines(assignments, accommodations).get(solved, NO_DUE_DATE)
        release_at = end_of_minute(deadline)
        if deadline != NO_DUE_DATE and await session.now_ms() < release_at:
            await save_draft(
                session, course=course_id, content=draft.content, publish_at=release_at, draft=draft
            )
            return
    await publish(session, course=course_id, content=draft.content, draft=draft)


async def find_undecided_files(session: Session, draft: Draft[Content]) -> set[bytes]:
    """Return the SHA-256 hashes of a draft's files that can hide content, unless staff have accepted them."""
    file_set = None if draft.is_quiz else get_files(draft.content)
    hashes = {file.sha256 for file in (file_set.files if file_set else ()) if can_hide_content(file.name)}
    return hashes - await load_included(session, draft.row.course, hashes)


def _validate_dates(content: Content) -> None:
    if isinstance(content, Assignment):
        require_ordered_dates(content)


async def _send_draft(  # noqa: PLR0913
    session: Session,
    course: int,
    content: Content,
    encrypted: tuple[DraftContent, AttachedBlob | None],
    publish_at: int | None,
    replaces: int | None,
    *,
    place: Placement | None = None,
    restores: int | None = None,
) -> WriteResult:
    """Send a draft in its own client session, so that other commands do not wait for its files."""
    # Nodes cannot check encrypted content, and an invalid draft could never be decoded again.
    encode_command(_PUBLISH_COMMANDS[type(content)](course, content))
    _validate_dates(content)
    payload, files = encrypted
    if isinstance(content, Material) and content.solutions is not None:  # chosen at each release
        content = replace(content, solutions=replace(content.solutions, opened=False))
    command_id = session.new_command_id()
    ciphertext, schedule = await encrypt_draft(session, course, content, payload, publish_at, command_id)
    place = place or Placement()
    plan_id = None if isinstance(content, Announcement) else await reserve(session, course, place)
    is_section = isinstance(content, Section) and not content.is_subheading
    command = DraftSave(course, replaces, ciphertext, schedule, files, plan_id, is_section, restores)
    label = _("Draft")  # no title: the outbox is not encrypted, and is handed to other machines
    envelope = session.sign(session.keys, command_id, command)
    if replaces is not None:
        await _require_no_activity(session, envelope)
    item = await session.enqueue(envelope, None if files is None else files.manifest, label)
    sent = WriteResult(await session.wait_for_outcome(item, label), command_id.reference)
    if replaces is None and files is not None:
        await hold_place(session, course, place, sent)
    return sent


async def _require_no_activity(session: Session, envelope: Envelope) -> None:
    """Raise `CommandRejectedError` if the command would unpublish an item that students have used.

    The cluster would reject it too, but that would also leave a rejection notice in the user's inbox.
    """
    code = await session.link.call(ValidateCommand(envelope.raw))
    if code == Outcome.HAS_STUDENT_ACTIVITY:
        raise CommandRejectedError(code, outcome_message(code))


@reads_committed
async def _require_no_autosaves(session: Session, assignment_id: int) -> None:
    """Refuse to unpublish an assignment for which a student has a typed answer or a workspace.

    They belong to its ID, which unpublishing ends. The rules cannot see them, as they are not in the log.
    """
    if not await session.query(get_assignment, assignment_id):  # Its publication is still waiting to sync.
        return
    for topic in (TYPED_ANSWER_TOPIC, WORKSPACE_TOPIC):
        query = GetValues(topic, assignment_id, 0)
        saves, is_complete = await read_replicas(session, query, thorough=False, with_quarantined=True)
        if any(save.value.is_work for save in saves):
            code = Outcome.HAS_STUDENT_ACTIVITY
            raise CommandRejectedError(code, outcome_message(code))
        if not is_complete:
            raise SchoolOfflineError(
                _("This computer cannot check whether students have started this assignment."),
                hint=_("Unpublish it when the school's other computers are on, or archive it now."),
            )


async def encrypt_draft(
    session: Session,
    course: int,
    content: Content,
    draft: DraftContent,
    publish_at: int | None,
    command_id: CommandRef,
) -> tuple[EncryptedItem, PublishSchedule | None]:
    """Encrypt a draft to the course staff and, if it is scheduled, to the storage nodes.

    Args:
        publish_at: Publication time in ms UTC, or None.
        command_id: Id of the command that will carry the draft. The ciphertext is bound to it.

    Returns:
        The encrypted draft, and its schedule if `publish_at` is given.
    """
    await session.require_supported(content)
    draft = replace(draft, content=encode_compact(content))
    staff = await session.decryptor.staff_recipient(course)
    key = generate_item_key()
    context = command_id.context(DraftContent.TYPE, course, 0)
    schedule = None
    if publish_at is not None:
        machines = [node for node in await session.query(list_machines) if node.storage_node]
        wrapped_keys = [
            WrappedKey(node.machine, wrap_item_key(key, node.curve_public, context)) for node in machines
        ]
        schedule = PublishSchedule(
            publish_at,
            schedule_commitment(draft.kind, content, draft.nonce, draft.quiz),
            tuple(wrapped_keys[: limits.MAX_SCHEDULE_RECIPIENTS]),
        )
    return encrypt_item(draft, context, staff=staff, student=None, item_key=key), schedule


def decode_content(draft: DraftContent) -> Content:
    """Decode the assignment, material, section or announcement in a draft. Raises `UpdateRequiredError`."""
    if draft.kind not in _CONTENT_TYPES:
        raise UpdateRequiredError
    with as_update_required():
        content: Content = decode(_CONTENT_TYPES[draft.kind], draft.content)
    return content


def _total_size(files: Sequence[CheckedFile]) -> int:
    return sum(entry.file.size for entry in files)


def get_files(content: Content) -> FileSet | None:
    """Return an item's attachments, if it has any."""
    return None if isinstance(content, Announcement | Section) else content.files


def _has_files(content: Content) -> bool:
    return get_files(content) is not None


def _with_files(content: Content, files: FileSet) -> Content:
    assert not isinstance(content, Announcement | Section)
    return replace(content, files=files)
