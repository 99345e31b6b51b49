"""Restores a school from a backup: decrypts it with the recovery key and streams it to the local node.

The recovery key and the administrator's keys never leave this process. The node receives only what any member
may hold, and validates every signature and rule again.
"""

import asyncio
import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from lms_desktop.backup import folder as folders
from lms_desktop.backup import format as layout
from lms_desktop.backup.errors import BackupError
from lms_desktop.backup.format import BackupHeader, BackupIndex, BackupPart, PartKind
from lms_desktop.client.errors import InvalidFileError, InvalidInputError, NodeRequestError, SignInError
from lms_desktop.client.formatting import normalize_username
from lms_desktop.client.key_unlock import select_account, unwrap_keys
from lms_desktop.client.machines.disaster_recovery import build_recovery_command
from lms_desktop.client.node_client import NodeClient
from lms_desktop.client.people.recovery_kit import parse_recovery_key, sign_with_kit
from lms_desktop.client.session import CommandRef, sign_command
from lms_desktop.i18n import N_, _
from lms_desktop.protocol.local import (
    BackupContents,
    CancelRestore,
    FinishRestore,
    GetIdentity,
    GetRestoredState,
    ListUnrestoredFiles,
    RestoreChunk,
    RestoredState,
    RestoreEntries,
    RestoreManifest,
    RestoreValues,
    StartRestore,
)
from lms_desktop.school.machines.lifecycle import KitRecovery
from lms_desktop.school.machines.machines import MachineRegistration
from lms_desktop.school.people.people import PersonKeysRow, Role
from lms_desktop.system.drives import list_removable_drives
from lms_desktop.trust import backup_parts
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope
from lms_desktop.trust.keyring import RecoveryKey
from lms_desktop.trust.manifest import chunk_hash
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.wire import decode

STEP_TIMEOUT_S: Final = 120.0
"""The time allowed for the node to apply one backup part of about 1 MiB."""
SCAN_TIMEOUT_S: Final = 3600.0
"""The time allowed for the node to look up every file of the school."""
READ_ATTEMPTS: Final = 2

UNDO_WARNING: Final = N_(
    "Restoring undoes the passphrase resets and changes, deactivations and erasures made after the backup's "
    "date, so old passphrases and invitations work again. Repeat them before other computers join. The "
    "dashboard will offer to reset passphrases."
)
DAMAGED_BACKUPS_WARNING: Final = N_(
    "The latest backup is damaged, so an earlier one will be restored, without the later work. Keep this "
    "drive and the old computer as they are, because they have that work. Use another drive for new backups."
)
DAMAGED_STATE_WARNING: Final = N_(
    "The computer that made this backup had damaged data. The school was rebuilt from its history, which is "
    "intact, but may differ from what that computer showed. Check recent accounts, submissions and grades, "
    "and keep the old computer."
)
MISSING_FILES_WARNING: Final = N_(
    "The school was restored without these files, which are damaged or missing in the backup. Keep the old "
    "computers and your other backups, and ask the authors for their copies."
)

ProgressCallback = Callable[[int, int], None]


@dataclass(frozen=True, slots=True)
class AvailableBackup:
    """A backup found in a folder. If `error` is set, it is unusable and only `path` is meaningful."""

    path: Path
    school: str
    created_ms: int
    contents: BackupContents
    error: str


@dataclass(frozen=True, slots=True)
class RestoreResult:
    """A restored school.

    Attributes:
        epoch: The new epoch. Creating the school started the first.
        missing_files: Localised lines that name what could not be restored.
        was_state_damaged: The log is intact, but the machine that made the backup had derived another state
            from it. Show `DAMAGED_STATE_WARNING`.
    """

    school: str
    epoch: int
    contents: BackupContents
    missing_files: tuple[str, ...]
    was_state_damaged: bool


async def find_backups(folder: Path) -> tuple[AvailableBackup, ...]:
    """Return the backups in a folder, most up-to-date first.

    Raises:
        InvalidFileError: The folder cannot be read.
    """
    with _convert_backup_errors():
        backups = await asyncio.to_thread(folders.list_backups, folder)
    return tuple(_to_listing(backup) for backup in backups)


async def find_stick_with_backups() -> Path | None:
    """Return the first removable drive that has backups at its top level, or None."""
    for drive in await asyncio.to_thread(list_removable_drives):
        with contextlib.suppress(InvalidFileError):  # Choosing an unreadable drive by hand reports it.
            if await find_backups(drive):
                return drive
    return None


async def restore_school(
    link: NodeClient,
    *,
    backup: Path,
    recovery_key: str,
    username: str,
    passphrase: str,
    on_progress: ProgressCallback,
) -> RestoreResult:
    """Restore a school onto this unconfigured machine, which becomes its only member.

    On failure the machine is left without a school.

    Args:
        backup: The `path` of a result of `find_backups`.
        username: An administrator at the time of the backup. If empty, the recovery kit authorises the
            restore by itself, and can then appoint an administrator.
        on_progress: Called with the processed and total bytes.

    Raises:
        InvalidInputError: The recovery key is malformed or belongs to another school.
        InvalidFileError: The backup's log is damaged or forged, its drive fails, or it needs another release.
        SignInError: The administrator's credentials are wrong, or the kit is not registered in the backup.
        NodeRequestError: The node rejected a step.
    """
    recovery = parse_recovery_key(recovery_key)
    with _convert_backup_errors():
        backup_index = await asyncio.to_thread(folders.read_restorable_index, backup)
    if recovery.encryption.public not in backup_index.header.kits:
        raise InvalidInputError(
            _("This recovery key is for a different school."),
            hint=_("Use the recovery kit for {school}.").format(school=backup_index.header.school),
        )
    await link.call(StartRestore(), timeout_s=STEP_TIMEOUT_S)  # the node may still be starting
    try:
        with _convert_backup_errors():
            return await _RestoreJob(link, backup.parent, backup_index, recovery, on_progress).run(
                normalize_username(username), passphrase
            )
    except BaseException:
        with contextlib.suppress(Exception):  # do not mask the original error
            await link.call(CancelRestore(), timeout_s=STEP_TIMEOUT_S)
        raise


class _RestoreJob:
    """The state of one restore attempt."""

    def __init__(
        self,
        link: NodeClient,
        folder: Path,
        backup: BackupIndex,
        recovery: RecoveryKey,
        on_progress: ProgressCallback,
    ) -> None:
        self._link = link
        self._folder = folder
        self._backup = backup
        self._recovery = recovery
        self._on_progress = on_progress
        self._genesis = b""
        self._damaged: list[PartKind] = []
        self._done = 0
        self._total = sum(part.size for part in backup.parts)

    async def run(self, username: str, passphrase: str) -> RestoreResult:
        header = self._backup.header
        try:
            for part in self._parts(PartKind.ENTRIES):
                await self._restore_entries(part)
            state = await self._link.call(GetRestoredState(username, header.machine))
        except NodeRequestError as error:
            if error.code == "restore_failed" and self._is_other_version():
                raise _other_version_error(header) from error
            raise
        _verify_state(state, header, is_other_version=self._is_other_version())
        envelope = await self._sign_new_epoch(state, username, passphrase)
        await self._restore_blobs()
        await self._restore_values()
        missing_files = await self._list_missing_files()
        await self._link.call(FinishRestore(envelope.raw), timeout_s=STEP_TIMEOUT_S)
        await self._link.hello()
        return RestoreResult(
            header.school,
            state.epoch + 1,
            summarize_contents(header),
            missing_files,
            was_state_damaged=header.digest not in (None, state.digest),
        )

    def _is_other_version(self) -> bool:
        node = self._link.node
        return node is not None and node.version != self._backup.header.program

    def _parts(self, kind: PartKind) -> list[BackupPart]:
        return [part for part in self._backup.parts if part.kind is kind]

    async def _decrypt(self, part: BackupPart) -> bytes:
        return await asyncio.to_thread(
            folders.read_decrypted_part, self._folder, self._backup.header, part, self._recovery.encryption
        )

    async def _read_unless_damaged(self, part: BackupPart) -> bytes | None:
        """Return a part's verified content, or None if it is damaged or on a bad sector.

        Raises:
            BackupError: The whole drive has failed or access is denied, so a later attempt may succeed.
        """
        for _attempt in range(READ_ATTEMPTS):
            try:
                content = await self._decrypt(part)
                layout.verify_part_name(backup_parts.derive_names_key(self._genesis), part, content)
            except BackupError as error:
                if isinstance(error.__cause__, PermissionError):
                    raise
                await self._decrypt(self._backup.parts[0])  # Raises if the drive was unplugged.
            else:
                return content
        self._damaged.append(part.kind)
        return None

    async def _list_missing_files(self) -> tuple[str, ...]:
        if not self._damaged and not self._backup.header.counts.missing:
            return ()
        files = await self._link.call(ListUnrestoredFiles(), timeout_s=SCAN_TIMEOUT_S)
        lines = [str(file) for file in files]
        # The ledger does not list autosaves or their files, so they cannot be named.
        if len(self._damaged) > len(lines) or set(self._damaged) - {PartKind.CHUNK}:
            lines.append(_("Some autosaved work that was not submitted yet may be missing."))
        return tuple(lines)

    def _report_progress(self, part: BackupPart) -> None:
        self._done += part.size
        self._on_progress(self._done, self._total)

    async def _restore_entries(self, part: BackupPart) -> None:
        content = await self._decrypt(part)
        if not self._genesis:
            entries = layout.decode_entries(content).entries
            self._genesis = entries[0].payload if entries else b""
        await self._link.call(RestoreEntries(content), timeout_s=STEP_TIMEOUT_S)
        self._report_progress(part)

    async def _restore_blobs(self) -> None:
        """Send the manifests, then only the chunks that the node lacks after any earlier attempt."""
        missing: set[bytes] = set()
        for part in self._parts(PartKind.MANIFESTS):
            missing |= await self._restore_manifests(part)
            self._report_progress(part)
        if self._damaged:  # One part describes thousands of files. Other backups describe most of them too.
            for part in await asyncio.to_thread(self._other_manifest_parts):
                missing |= await self._restore_manifests(part)
        for part in self._parts(PartKind.CHUNK):
            if part.name in missing and (chunk := await self._read_unless_damaged(part)) is not None:
                await self._link.call(RestoreChunk(chunk_hash(chunk), chunk), timeout_s=STEP_TIMEOUT_S)
            self._report_progress(part)

    async def _restore_manifests(self, part: BackupPart) -> set[bytes]:
        """Send a part's manifests, and return the part names of the chunks that the node lacks."""
        content = await self._read_unless_damaged(part)
        if content is None:
            return set()
        names = backup_parts.derive_names_key(self._genesis)
        return {
            backup_parts.part_name(names, PartKind.CHUNK, chunk)
            for raw in layout.decode_manifests(content)
            for chunk in await self._link.call(RestoreManifest(raw))
        }

    def _other_manifest_parts(self) -> set[BackupPart]:
        listings = folders.list_backups(self._folder)
        indexes = (folders.read_index(listing.path) for listing in listings if listing.header is not None)
        parts = {part for index in indexes for part in index.parts if part.kind is PartKind.MANIFESTS}
        return parts.difference(self._backup.parts)

    async def _restore_values(self) -> None:
        for part in self._parts(PartKind.VALUES):
            if content := await self._read_unless_damaged(part):
                await self._link.call(RestoreValues(content), timeout_s=STEP_TIMEOUT_S)
            self._report_progress(part)

    async def _sign_new_epoch(self, state: RestoredState, username: str, passphrase: str) -> Envelope:
        """Sign the command that starts a new epoch with this machine as the only member."""
        identity = await self._link.call(GetIdentity())
        if username:
            row, proof = await _authenticate_administrator(state, username, passphrase)
            keys = await unwrap_keys(state.cluster_id, row, passphrase)
            command = build_recovery_command(state.epoch + 1, state.next_number, identity, proof)
            command_id = CommandRef(row.person, random_bytes(CLIENT_SESSION_BYTES), 0)
            return sign_command(state.cluster_id, keys, command_id, command)
        if state.kit is None:
            raise SignInError(
                _("The recovery kit was not registered when this backup was made."),
                hint=_("Enter an administrator's username and passphrase, or choose another backup."),
            )
        command = KitRecovery(
            state.epoch + 1, state.next_number, MachineRegistration.from_machine(identity), state.kit_proof
        )
        return sign_with_kit(state.cluster_id, self._recovery, state.kit, command)


def _verify_state(state: RestoredState, header: BackupHeader, *, is_other_version: bool) -> None:
    """Raise `InvalidFileError` unless the replayed log matches the backup's signed header.

    If the same release derives another state digest from an intact log, the writer's tables were damaged.
    That is accepted, because a lone machine cannot notice it, and all its later backups have the same fault.
    """
    message = ""
    if (state.cluster_id, state.index, state.head) != (header.cluster_id, header.index, header.head):
        message = _("The backup's contents do not match its index.")
    elif header.digest not in (None, state.digest) and is_other_version:  # The rules may differ.
        raise _other_version_error(header)
    elif state.machine_key != header.machine_public:
        message = _("The backup was not made by one of the school's computers.")
    if message:
        raise InvalidFileError(
            message, location=folders.index_file_name(header), hint=_("Choose another backup.")
        )


def _other_version_error(header: BackupHeader) -> InvalidFileError:
    return InvalidFileError(
        _("This version of LMS Desktop cannot reproduce the records in this backup."),
        location=folders.index_file_name(header),
        hint=_("Restore it with version {version}, which made it, or choose another backup.").format(
            version=header.program
        ),
    )


async def _authenticate_administrator(
    state: RestoredState, username: str, passphrase: str
) -> tuple[PersonKeysRow, bytes]:
    """Return the administrator's keys row and the node's proof for them."""
    people = decode(tuple[PersonKeysRow, ...], bytes(state.people))
    proofs = {
        row: proof
        for row, proof in zip(people, state.proofs, strict=True)
        if row.role == Role.ADMINISTRATOR and row.active and not row.is_revoked
    }
    if not proofs:
        raise SignInError(
            _("The backup has no administrator with this username."),
            location=username,
            hint=_("Use an account that was an administrator when the backup was made."),
        )
    row = await select_account(state.cluster_id, tuple(proofs), passphrase)
    return row, proofs[row]


def _to_listing(backup: folders.BackupListing) -> AvailableBackup:
    header = backup.header
    if header is None or backup.problem:
        return AvailableBackup(backup.path, "", 0, BackupContents(*[0] * 9), str(backup.problem))
    return AvailableBackup(backup.path, header.school, header.created, summarize_contents(header), "")


def summarize_contents(header: BackupHeader) -> BackupContents:
    """Return the log position and the counts recorded in a backup's header."""
    counts = header.counts
    return BackupContents(
        header.index,
        header.timestamp,
        counts.people,
        counts.courses,
        counts.assignments,
        counts.submissions,
        counts.files,
        counts.bytes,
        counts.missing,
    )


@contextlib.contextmanager
def _convert_backup_errors() -> Iterator[None]:
    """Re-raise `BackupError` as the client's `InvalidFileError`."""
    try:
        yield
    except BackupError as error:
        raise InvalidFileError(f"{error.message}.", location=error.location, hint=error.hint) from error
