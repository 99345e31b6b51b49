"""A student's workspace for one assignment: a working copy that is replicated.

Local changes are pushed continuously. Changes from other computers are merged only when the student opens,
submits or exports the workspace, so that files do not change under an editor.
"""

import asyncio
import contextlib
import hashlib
import os
import secrets
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from lms_desktop.client.autosaves.latest_values import ReceivedValue
from lms_desktop.client.autosaves.synced_autosaves import (
    AutosaveSlot,
    SavedValues,
    own_erasure,
    read_saved,
    release_slot,
)
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.courses.starter_files import StarterFiles, load_starter_files
from lms_desktop.client.errors import ClientError, FileWriteError, InvalidFileError
from lms_desktop.client.files.autosave_kinds import AutosaveKind
from lms_desktop.client.files.blobs import Progress, upload_files, year_archive_notice
from lms_desktop.client.files.file_names import portable_paths
from lms_desktop.client.files.preflight import CheckedFile, read_limited
from lms_desktop.client.session import Session
from lms_desktop.client.submissions import working_copies
from lms_desktop.client.submissions.run_marks import load_local_marks, save_local_marks, without_names
from lms_desktop.client.workspaces import storage
from lms_desktop.client.workspaces.buffers import EditBuffers, UnwrittenCode
from lms_desktop.client.workspaces.folder import FolderListing, WorkspaceFolder, unreadable_text
from lms_desktop.client.workspaces.state import (
    CONFLICT_MARKER,
    MAX_FOLDERS,
    WorkspaceFile,
    WorkspaceState,
    merge,
    starter_state,
)
from lms_desktop.client.workspaces.submitted import read_newer_files
from lms_desktop.config import is_reset_at_boot
from lms_desktop.i18n import _
from lms_desktop.school.audit.audit import LastErasureRow
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow
from lms_desktop.school.records import blob_file_key
from lms_desktop.school.workspaces.workspaces import Dot, WorkspaceCheckpoint
from lms_desktop.trust.item_encryption import generate_item_key
from lms_desktop.trust.receipts import FileEntry
from lms_desktop.wire import Count, Record

CHECKPOINT_INTERVAL_S: Final = 600
AUTOSAVE_PREFIX: Final = AutosaveKind.WORKSPACE.prefix
_RUN_TIMEOUT_S: Final = 10.0


class LocalWorkspace(Record):
    """The state that this computer's folder is based on. `is_stored`: it is durable and checkpointed."""

    state: WorkspaceState
    is_stored: bool
    erasure_stamp: Count = 0


def locate_workspace(session: Session, assignment: int, title: str = "") -> Path:
    """Return a workspace's folder, which may not exist yet. Blocking."""
    return working_copies.locate(session, f"{AUTOSAVE_PREFIX}{assignment}".encode(), title)


class Workspace:
    """Syncs one folder. Methods raise `ClientError`, and leave the student's files intact if they do.

    Attributes:
        is_durable: `state` is on enough computers to survive the loss of this one.
        is_complete: No newer work is known to be out of reach.
        archive_notice: Names the year archive if such work is in one, and is otherwise "".
        warning: Why earlier work may be missing from the folder, or "". That work is never overwritten.
        quarantined: Saves from before a passphrase reset that await `resolve_quarantined`.
        error: Why the last sync failed, or "".
        uploaded_bytes: How much has been uploaded so far.
        run_lock: Held from when a run in the editor reads the files until its changes are in the folder.
        written_by_runs: The names that such runs have written since sign-in. .gitignore does not apply.
    """

    def __init__(
        self, session: Session, row: AssignmentRow, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self.session = session
        self.row = row
        self.folder = WorkspaceFolder(locate_workspace(session, row.assignment, row.content.title))
        self.buffers = EditBuffers(
            self.folder, self.notice_change, lambda: working_copies.unsent_edit(session, self.folder.path)
        )
        self.state = WorkspaceState()
        self.listing = FolderListing()
        self.starter = StarterFiles()
        self._starter_source: Assignment | None = None
        self.is_open = False
        self.is_durable = self.is_complete = True
        self.archive_notice = ""
        self.error = self.warning = ""
        self.quarantined: list[tuple[ReceivedValue, WorkspaceState]] = []
        self.uploaded_bytes = 0
        self.run_lock = asyncio.Lock()
        self.written_by_runs: frozenset[str] = frozenset()
        self._unrecorded_marks: set[bytes] = set()  # those of files that `state` does not have yet
        self._local_marks: set[bytes] = set()  # as last stored on this computer
        self._clock = clock
        self._lock = asyncio.Lock()
        self._replica = secrets.randbits(52) + 1
        self._counter = 0
        self._draft = f"{AUTOSAVE_PREFIX}{row.assignment}"
        self._unwritten = f"{AutosaveKind.UNWRITTEN_CODE.prefix}{row.assignment}"
        self._has_restored_unwritten = False
        self._has_unwritten = False  # that autosave exists, and its text is in `buffers`
        self._slot = AutosaveSlot(session)
        self._stored: dict[str, bytes] = {}  # the SHA-256 of each file in the last durable state
        self._on_disk: set[str] = set()  # only files seen since sign-in can count as deleted
        self._folders_on_disk: set[str] = set()
        self._changes_noticed = self._changes_recorded = 0
        self._on_node: set[bytes | None] = set()
        self._needs_checkpoint = False
        self._checkpoint_due = 0.0
        self._erasure_stamp = 0  # The folder has nothing that an erasure up to this log index covers.

    @property
    def unsynced(self) -> dict[str, str]:
        """The reason by name for each file that would be lost with this computer."""
        files = self.listing.files.items()
        waiting = (name for name, entry in files if self._stored.get(name) != entry.sha256)
        reason = (
            _("Lost if this computer restarts") if is_reset_at_boot() else _("Saved on this computer only")
        )
        return dict.fromkeys(waiting, reason) | self.listing.problems

    @property
    def is_syncing(self) -> bool:
        """Whether a change is waiting to be read or replicated."""
        has_changes = self._changes_noticed != self._changes_recorded or self.buffers.is_dirty
        return has_changes or not self.is_durable

    def notice_change(self) -> None:
        """Note that the folder has changed, so that `is_syncing` is true until it is scanned again."""
        self._changes_noticed += 1

    @property
    def conflicts(self) -> list[str]:
        """The names of the copies that were kept because a file was changed in two places."""
        return [name for name in self.state.by_name if CONFLICT_MARKER in name]

    @property
    def run_marks(self) -> set[bytes]:
        """Which files are as a run left them. See `client.submissions.run_marks`."""
        return self._unrecorded_marks.union(self.state.run_marks)

    async def expect_run_files(self, marks: Mapping[str, bytes | None]) -> None:
        """Store the marks, by name, of files that are about to be written. Raises `FileWriteError`.

        They come first, so that neither a sync nor a power cut can make the files pass for the student's.
        """
        self.written_by_runs = self.written_by_runs.union(marks)
        self._unrecorded_marks = without_names(self._unrecorded_marks, marks)
        self._unrecorded_marks.update(filter(None, marks.values()))
        await self._store_marks()

    async def _store_marks(self) -> None:
        if (marks := self.run_marks) != self._local_marks:
            await save_local_marks(self.session, self.row.assignment, marks)
            self._local_marks = marks

    async def wait_for_run(self) -> None:
        """Wait until a run that has just been stopped has saved its files."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_RUN_TIMEOUT_S), self.run_lock:
                pass

    async def exists(self) -> bool:
        """Return whether the student has started on any computer, and bring `warning` up to date."""
        if self.is_open and self.warning:
            async with self._lock:
                if self.warning:  # `open` may have cleared it meanwhile
                    await self._read_saved(thorough=False)
                    self._ask_to_reopen()
        if self.is_open:
            return True
        saved, history = await self._read_saved(thorough=False)
        return bool(saved.values or self.quarantined or saved.unreadable or history)

    async def history(self) -> list[WorkspaceCheckpoint]:
        """Return the versions that can be restored, newest first."""
        return (await storage.list_checkpoints(self.session, self.row, self.session.person.number))[0]

    async def open(self, on_progress: Progress | None = None) -> None:
        """Create or update the folder from the student's saved and submitted work, and the starter files."""
        try:
            await self._pull(on_progress)
        except asyncio.CancelledError, ClientError:
            self._ask_to_reopen()
            raise
        with contextlib.suppress(ClientError):  # `error` reports it, and the student can work meanwhile
            await self.sync()

    def _ask_to_reopen(self) -> None:
        if self.is_open and not self.warning:
            self.warning = _("Some of your work may not be in this folder yet. Choose Open folder to get it.")

    async def _pull(self, on_progress: Progress | None, confirmed: Sequence[WorkspaceState] = ()) -> None:
        session = self.session
        async with self._lock:
            self.row = await get_assignment(session, self.row.assignment)
            await asyncio.to_thread(working_copies.protect, session, self.folder.path)
            if not self.is_open:
                await self._resume_local_state()
                await asyncio.to_thread(working_copies.mark_sent, self.folder.path, {})
                self.is_open = True
            await self._record_changes()
            saved, history = await self._read_saved(thorough=True)
            states, errors = await storage.find_new_states(
                session, [*saved.of(session.person.number), *confirmed], history, self.state
            )
            self.is_complete = not errors
            self.archive_notice = year_archive_notice(*errors)
            merged = await self._merge([*states, await self._load_starter()])
            await self._check_out(merged, on_progress)
            for state in states:
                self._on_node.update(state.blobs)
                self._checkpoint_due = 0.0  # An editor that is still open may overwrite what was merged.
            if history and any(
                state.dot == history[0].dot and state.has_same_content(merged) for state in states
            ):
                self._needs_checkpoint = False  # Merely looking must not push older versions out.
            saves = [*saved.values, *saved.quarantined]
            self._slot.supersede(received.value for received, state in saves if merged.has_seen(state.dot))
            await asyncio.to_thread(self.folder.make_folders, self.starter.folders)
            keys = {
                key for state in (merged, *(state for _received, state in saves)) for key in state.folder_keys
            }
            await asyncio.to_thread(working_copies.adopt_earlier_folders, session, self.folder.path, keys)
            await self._take_submitted_files()
            await self._restore_unwritten()

    def keep_unwritten(self) -> None:
        """Autosave the typing that could not be written, as on a full disk. Call it before the keys go."""
        files = self.buffers.unwritten
        if files or self._has_unwritten:
            self.session.local_autosaves.save_soon(self._unwritten, UnwrittenCode(files) if files else None)
            self._has_unwritten = bool(files)
            self._has_restored_unwritten = True

    async def _restore_unwritten(self) -> None:
        if not self._has_restored_unwritten:
            if code := await self.session.local_autosaves.load(self._unwritten, UnwrittenCode):
                await self.buffers.restore(code.files)
                self._has_unwritten = True
            self._has_restored_unwritten = True

    async def _take_submitted_files(self) -> None:
        """Continue from a version that was uploaded. Her own older files are kept as conflicts."""
        try:
            newer = await read_newer_files(self.session, self.row, self.state)
        except storage.UNAVAILABLE as error:
            self.is_complete = False
            self.archive_notice = self.archive_notice or year_archive_notice(error)
            return
        if newer is None:
            return
        await self._record_changes()  # What she saved during the download must not be dated earlier.
        self._unrecorded_marks |= newer.run_marks
        untouched = {file.entry.name: file.entry.sha256 for file in self.state.files if file.is_starter}
        for entry, data in newer.contents.items():
            (name,) = portable_paths([entry.name])
            await asyncio.to_thread(self.folder.write, replace(entry, name=name), data, untouched.get(name))
        # Dated now, they would look like changes that have yet to be submitted or collected.
        await self._record_changes(saved_at=max(newer.submitted_at, self.state.time))

    async def _resume_local_state(self) -> None:
        session = self.session
        local = await session.local_autosaves.load(self._draft, LocalWorkspace)
        stamp = await session.erasure_stamp()
        erasure = await own_erasure(session)
        is_erased = local is not None and erasure.covers(local.state.time, local.erasure_stamp)
        await asyncio.to_thread(self._load, None if is_erased else local)
        self._local_marks = set(await load_local_marks(session, self.row.assignment))
        if not is_erased:
            self._unrecorded_marks = self._local_marks.difference(local.state.run_marks if local else ())
        else:
            await self._store_marks()
        if local and is_erased:
            await self._remove_erased_files(local.state.files, local.erasure_stamp, erasure)
        self._erasure_stamp = stamp
        if self._needs_checkpoint:  # A power cut, or the next user, may have overwritten these files.
            with contextlib.suppress(ClientError):
                await storage.fetch_files(session, self.state)
                await storage.save_checkpoint(session, self.row, self.state)
                self._needs_checkpoint = False

    async def _remove_erased_files(
        self, files: Sequence[WorkspaceFile], stamp: int, erasure: LastErasureRow
    ) -> None:
        """Files that have changed since the erasure count as new. `stamp` is that of the files' state."""
        await self.session.local_autosaves.delete(self._unwritten)
        for file in files:
            await asyncio.to_thread(self.folder.remove, file.entry)
        # The state lacks the edits that were made while the node was stopped. Only their times tell, and
        # only the first time, because a file that is copied in later can have an old time too.
        if stamp < erasure.mark:
            erased_at = (erasure.timestamp - (await self.session.status()).ahead_ms) / 1000
            await asyncio.to_thread(self.folder.remove_saved_before, self.row.content, erased_at)

    async def _drop_if_erased(self) -> bool:
        """Start afresh and return True if the student's data has been erased while the folder was open.

        Otherwise her next change would send all the erased files again.
        """
        stamp = await self.session.erasure_stamp()
        if stamp <= self._erasure_stamp:  # It is lower while the node downloads the log again.
            return False
        erasure = await own_erasure(self.session)
        if erasure.mark <= self._erasure_stamp:
            self._erasure_stamp = stamp
            return False
        # An offline computer learns of an erasure late, and what she has written since then is new.
        earlier = [file for file in self.state.files if file.time <= erasure.timestamp]
        await self._remove_erased_files(earlier, self._erasure_stamp, erasure)
        await asyncio.to_thread(self.folder.remove_empty_folders, self.state.all_folders)
        await asyncio.to_thread(working_copies.mark_stored, self.folder.path, {})
        self.state = WorkspaceState()
        self.is_durable = True
        self._needs_checkpoint = False
        self._stored = {}
        for known in (self._on_disk, self._folders_on_disk, self._on_node, self._unrecorded_marks):
            known.clear()
        self._erasure_stamp = max(stamp, erasure.mark)
        await self._save_locally(is_stored=True)
        return True

    async def _merge(self, states: Sequence[WorkspaceState]) -> WorkspaceState:
        """Return `state` with whatever is new in `states`, and with the key of this folder."""
        now = await self.session.now_ms()
        merged = self.state
        for state in states:
            if not merged.clock or not all(map(merged.has_seen, state.clock)):
                merged = await asyncio.to_thread(merge, merged, state, self._next_dot(), now)
        keyed = merged.with_folder_keys([self._folder_key()])
        if keyed != merged:
            return keyed.advance(keyed.files, self._next_dot(), keyed.time)
        return merged

    async def sync(self, *, checkpoint: bool = False, wait_s: float = 3.0) -> None:
        """Replicate the folder's changes, waiting up to `wait_s` for them to be durable.

        Args:
            checkpoint: Record any changes in the log even if the last checkpoint is recent.
        """
        await self.buffers.flush()  # at once, because another sync may be waiting for the network
        if self._has_restored_unwritten and (self.buffers.errors or not self.buffers.is_dirty):
            self.keep_unwritten()  # which deletes the autosave once all is written
        async with self._lock:
            was_syncing = self.is_syncing
            try:
                await self._record_changes()
                is_pending = not self.is_durable
                try:
                    if is_pending:
                        await self._replicate(wait_s)
                finally:  # The log does not depend on the value store having space.
                    if self._needs_checkpoint and (checkpoint or self._clock() >= self._checkpoint_due):
                        await storage.save_checkpoint(self.session, self.row, self.state)
                        self._needs_checkpoint = False
                        is_pending = True
                        self._checkpoint_due = self._clock() + CHECKPOINT_INTERVAL_S
                if is_pending and self.is_durable and not self._needs_checkpoint:
                    await self._save_locally(is_stored=True)
            except Exception as error:
                fallback = _("Your workspace could not be synced. Keep a copy of your files.")
                self.error = str(error) if isinstance(error, ClientError) else fallback
                await asyncio.to_thread(working_copies.update_markers, self.session)
                raise
            self.error = ""
            if was_syncing or is_pending:
                await asyncio.to_thread(working_copies.update_markers, self.session)

    async def restore(self, checkpoint: WorkspaceCheckpoint) -> None:
        """Go back to an earlier version. The current one is checkpointed first, so this can be undone."""
        earlier = await storage.read_checkpoint(self.session, checkpoint)
        await storage.fetch_files(self.session, earlier)
        await self._checkpoint_current_version()
        async with self._lock:
            dot = self._next_dot()
            now = await self.session.now_ms()
            files = (replace(file, dot=dot, time=now) for file in earlier.files)
            folders = dict.fromkeys(dict(earlier.folders), dot)
            restored = self.state.advance(files, dot, now).with_folders(folders)
            await self._check_out(restored.with_run_marks(earlier.run_marks), None)
        await self.sync()

    async def resolve_quarantined(self, *, keep: bool) -> None:
        """Merge the `quarantined` saves, or delete them. Merging is undone by restoring a checkpoint."""
        saves = self.quarantined
        if keep:
            await self._checkpoint_current_version()
            await self._pull(None, confirmed=[state for _received, state in saves])
            await self.sync()
        else:
            for received, _state in saves:
                await release_slot(self.session, received.value)
        async with self._lock:
            await self._read_saved(thorough=False)

    async def add_if_missing(self, name: str, data: bytes) -> Path:
        """Write a file into the open folder unless it exists, and return its path. `name` is sanitised."""
        (name,) = portable_paths([name])
        path = self.folder.path / name
        if not await asyncio.to_thread(path.is_file):
            digest = (await asyncio.to_thread(hashlib.sha256, data)).digest()
            await asyncio.to_thread(self.folder.write, FileEntry(name, len(data), digest), data, None)
        return path

    async def delete_file(self, name: str) -> bytes:
        """Delete a file from the open folder, and return its content."""
        await self.buffers.forget(name)
        path = self.folder.path / name
        data = await asyncio.to_thread(read_limited, path, self.row.content.max_bytes)
        digest = (await asyncio.to_thread(hashlib.sha256, data)).digest()
        await asyncio.to_thread(self.folder.remove, FileEntry(name, len(data), digest))
        await self.sync()
        return data

    async def _checkpoint_current_version(self) -> None:
        await self.open()
        await self.sync(checkpoint=True)

    async def _read_saved(
        self, *, thorough: bool
    ) -> tuple[SavedValues[WorkspaceState], list[WorkspaceCheckpoint]]:
        session = self.session
        student = self.session.person.number
        saved = await read_saved(session, self.row, WorkspaceState, student, thorough=thorough)
        history, has_unreadable = await storage.list_checkpoints(session, self.row, student)
        if has_unreadable:
            saved.unreadable.add(student)
        known = [self.state, *saved.of(student)]
        self.quarantined = [
            (received, state)
            for received, state in saved.quarantined
            if not any(other.has_seen(state.dot) for other in known)
        ]
        self.warning = saved.warning(session)
        if self.quarantined:
            self.warning = _(
                "Files saved with your old passphrase arrived after the reset. "
                "They are not in your workspace yet."
            )
        return saved, history

    async def _load_starter(self) -> WorkspaceState:
        content = self.row.content
        if content != self._starter_source:
            try:
                self.starter = await load_starter_files(self.session, content)
                self._starter_source = content
            except storage.UNAVAILABLE:  # The student's own files must still open.
                self.is_complete = False
                return WorkspaceState()
        return starter_state(content, self.starter.files.values(), self.row.timestamp)

    def _folder_key(self) -> bytes:
        return working_copies.folder_key(self.session.keys.encryption, self.folder.path).seed

    def _next_dot(self) -> Dot:
        self._counter += 1
        return self._replica, self._counter

    def _load(self, saved: LocalWorkspace | None) -> None:
        with contextlib.suppress(FileWriteError):  # sign-in reports it, but may still be decrypting
            working_copies.restore(self.session)
        if saved:  # They may have been deleted on another computer. The others are checked out again.
            self.folder.remove_empty_folders(saved.state.all_folders)
        if saved and (not saved.is_stored or working_copies.has_own_files(self.folder.path)):
            self.state = saved.state.advance(saved.state.files, self._next_dot(), saved.state.time)
            self.is_durable = False
            self._needs_checkpoint = not saved.is_stored

    async def _save_locally(self, *, is_stored: bool) -> None:
        local = LocalWorkspace(self.state, is_stored, self._erasure_stamp)
        with contextlib.suppress(FileWriteError):  # An outdated base causes a needless conflict at worst.
            await self.session.local_autosaves.save(self._draft, local)
            await self._store_marks()

    async def _set_state(self, state: WorkspaceState) -> None:
        if state is not self.state:
            self._needs_checkpoint |= not (self.state.clock and state.has_same_content(self.state))
            self.state = state
            self._unrecorded_marks.difference_update(state.run_marks)
            self.is_durable = False
            await self._save_locally(is_stored=False)

    async def _record_changes(self, saved_at: int = 0) -> None:
        """Upload changed files to the local node. One that cannot be read keeps its previous version.

        Args:
            saved_at: When the changes were made (Unix ms), if that was not just now.
        """
        await self.buffers.flush()
        files = self.state.by_name
        noticed = self._changes_noticed
        listing = await asyncio.to_thread(self.folder.scan, self.row.content, files, self.written_by_runs)
        self.listing = listing  # first, so that changes are listed as unsynced even if the node is down
        if await self._drop_if_erased():
            await self._record_changes(saved_at)
            return
        if files and not listing.files:  # The folder was wiped, which must not wipe it on other computers.
            self._on_disk.clear()
            self._folders_on_disk.clear()
        deleted = await self._find_deleted(listing)
        dot = self._next_dot()
        now = saved_at or await self.session.now_ms()
        await self._update_files(files, listing, dot, now)
        files = {name: file for name, file in files.items() if name not in deleted}
        self._on_disk = (self._on_disk | listing.files.keys()) - deleted
        folders = await self._scan_folders(dot)
        known = self.state.by_name
        changed = {name for name in files.keys() | known.keys() if files.get(name) != known.get(name)}
        if changed or folders != dict(self.state.folders):
            state = await asyncio.to_thread(self.state.advance, files.values(), dot, self.state.time)
            state = state.with_folders(folders).with_run_marks(self._unrecorded_marks)
            # Merely running old code must not make it look newer than what she has submitted elsewhere.
            if changed - state.output_names(self.row.content):
                state = replace(state, time=now)
            await self._set_state(state)
        self._changes_recorded = noticed

    async def _find_deleted(self, listing: FolderListing) -> set[str]:
        missing = self._on_disk - listing.files.keys() - listing.problems.keys()
        if missing:
            missing = await asyncio.to_thread(self.folder.confirm_deleted, missing)
        return missing | listing.respelled

    async def _update_files(
        self, files: dict[str, WorkspaceFile], listing: FolderListing, dot: Dot, now: int
    ) -> None:
        """Put the listed files into `files`, uploading any content that the node lacks."""
        by_content = {file.entry.sha256: file for file in files.values() if not file.is_starter}
        for name, entry in listing.files.items():
            is_unchanged = name in files and files[name].entry.sha256 == entry.sha256
            file = files[name] if is_unchanged else by_content.get(entry.sha256)
            if file is None or not (file.is_starter or file.manifest in self._on_node):
                # The same key gives the same blob, which repairs a node that has lost it.
                key = file.key if file and file.key else generate_item_key()
                try:
                    file = WorkspaceFile(entry, dot, now, await self._upload(entry, key), key)
                except InvalidFileError:
                    listing.problems[name] = unreadable_text()
                    continue
                by_content[entry.sha256] = file
            if not is_unchanged or files[name].entry.executable != entry.executable:
                files[name] = replace(file, entry=entry, dot=dot, time=now)

    async def _scan_folders(self, dot: Dot) -> dict[str, Dot]:
        """Return the state's folders, with new empty ones and without those deleted since sign-in."""
        known = dict(self.state.folders)
        new = sorted(self.listing.empty_folders - known.keys())[: MAX_FOLDERS - len(known)]
        folders = known | dict.fromkeys(new, dot)
        existing = await asyncio.to_thread(self.folder.existing_folders, folders)
        deleted = self._folders_on_disk - existing
        self._folders_on_disk = existing
        return {name: added for name, added in folders.items() if name not in deleted}

    async def _upload(self, entry: FileEntry, key: bytes) -> bytes | None:
        if not entry.size:
            return None
        source = CheckedFile(os.fsencode(self.folder.path / entry.name), entry)
        self.uploaded_bytes += entry.size
        manifest = await upload_files(self.session.link, [source], key=blob_file_key(key))
        self._on_node.add(manifest)
        return manifest

    async def _check_out(self, target: WorkspaceState, on_progress: Progress | None) -> None:
        """Make the folder match `target`. If this is interrupted, what was written counts as local edits."""
        before = self.state.by_name
        present = self.listing.files.keys() | self.listing.problems.keys()
        hashes = {name: file.entry.sha256 for name, file in before.items() if name in present}
        changed = [
            file
            for file in target.files
            if hashes.get(file.entry.name) != file.entry.sha256
            or before[file.entry.name].entry.executable != file.entry.executable
        ]
        for name in before.keys() - target.by_name.keys():
            self._on_disk.discard(name)
            await asyncio.to_thread(self.folder.remove, before[name].entry)
        await asyncio.to_thread(self.folder.remove_empty_folders, self.state.all_folders - target.all_folders)
        done = 0
        total = sum(file.entry.size for file in changed)
        # New names first: a conflict copy must exist before its original is replaced.
        for file in sorted(changed, key=lambda file: file.entry.name in hashes):
            try:
                data = await storage.read_file(self.session, file)
            except storage.UNAVAILABLE:
                if file.entry.name in hashes:
                    raise
                self.is_complete = False
                continue
            await asyncio.to_thread(self.folder.write, file.entry, data, hashes.get(file.entry.name))
            done += len(data)
            if on_progress is not None:
                on_progress(done, total)
        await asyncio.to_thread(self.folder.make_folders, dict(target.folders))
        await self._set_state(target)

    async def _replicate(self, wait_s: float) -> None:
        state = self.state
        hashes = {name: file.entry.sha256 for name, file in state.by_name.items()}
        if not await self._slot.save(self.row, state, wait_s, state.blobs):
            await asyncio.to_thread(working_copies.mark_sent, self.folder.path, hashes)
            return
        self._stored = hashes
        await asyncio.to_thread(working_copies.mark_stored, self.folder.path, self._stored)
        if (key := self._folder_key()) in state.folder_keys:
            await asyncio.to_thread(working_copies.use_folder_key, self.folder.path, key)
        self.is_durable = True
