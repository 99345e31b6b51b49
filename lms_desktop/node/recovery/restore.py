"""The node's side of restoring a school from a backup.

The app holds the recovery key and the administrator's keys. It decrypts the backup and sends only what any
machine may store. Entries are applied as they arrive, so every signature and rule is checked again. A final
RESTART entry, signed by an administrator or the recovery kit, makes this machine the only voter and storage
node of a new epoch.

A marker file exists during the restore. A node that finds it at start-up empties its ledger, but keeps the
blobs for the next attempt.
"""

import asyncio
import logging
from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import Any

from msgspec import Raw

from lms_desktop.backup.errors import BackupError
from lms_desktop.backup.format import MAX_CONTENT_BYTES, decode_entries
from lms_desktop.errors import Text, as_text, translatable
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.errors import NodeError
from lms_desktop.node.latest_values.store import ValueQuota, ValueStore
from lms_desktop.node.ledger import tables
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.identity import MachineIdentity
from lms_desktop.node.machine.lifecycle import Lifecycle, MachineState
from lms_desktop.node.machine.runtime import Clock
from lms_desktop.node.recovery.disaster_recovery import build_recovery_entry, sign_recovery_proof
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.transport import cluster_file
from lms_desktop.node.transport.cluster_file import ClusterInfo
from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.protocol import local
from lms_desktop.protocol.consensus import ZERO_HEAD, Entry, HardState, is_timestamp_in_order
from lms_desktop.protocol.latest_values import PutStatus, TimedValues
from lms_desktop.school.machines.lifecycle import parse_recovery_entry
from lms_desktop.school.people.people import list_keys_by_username, list_signing_keys_of
from lms_desktop.school.people.recovery_kit import registered_kit
from lms_desktop.school.rules import next_principal_id
from lms_desktop.school.year_files import describe_stored_files, list_course_years
from lms_desktop.system import filesystem
from lms_desktop.trust.envelope import Envelope, entry_head
from lms_desktop.trust.latest_value import LatestValue
from lms_desktop.trust.manifest import Manifest
from lms_desktop.wire import decode, encode

MARKER_FILE = "restoring"
APPLY_BATCH_SIZE = 128
MAX_NAMED_FILES = 500
READ_BYTES = 1 << 20
_log = logging.getLogger(__name__)


class RestoreFailedError(NodeError):
    """The backup's log is invalid or incomplete, or the recovery command was rejected."""

    code = "restore_failed"


def discard_interrupted_restore(folder: Path, storage: LogStorage) -> None:
    """Empty the ledger at start-up if a restore was interrupted."""
    marker = folder / MARKER_FILE
    if not marker.exists():
        return
    if not (folder / cluster_file.CLUSTER_FILE).exists():  # a restore writes this file last
        tables.drop(storage.db)
        storage.clear()
        _log.warning("a restore was interrupted; start it again")
    filesystem.remove(marker)


class RestoreService:
    """Handles an app's restore requests, and calls `on_restored` once the school is restored."""

    def __init__(
        self,
        storage: LogStorage,
        ledger: Ledger,
        identity: MachineIdentity,
        server: LocalServer,
        clock: Clock,
        lifecycle: Lifecycle,
        on_restored: Callable[[ClusterInfo], None],
    ) -> None:
        self._folder = storage.path.parent
        self._storage = storage
        self._ledger = ledger
        self._identity = identity
        self._clock = clock
        self._lifecycle = lifecycle
        self._on_restored = on_restored
        self._store: BlobStore | None = None
        self._values: ValueStore | None = None
        self._lock = asyncio.Lock()
        server.register(local.StartRestore, lambda _: self._start())
        server.register(local.RestoreEntries, lambda request: self._restore_entries(request.content))
        server.register(local.GetRestoredState, self._restored_state)
        server.register(local.RestoreManifest, self._manifest)
        server.register(local.RestoreChunk, self._chunk)
        server.register(local.RestoreValues, self._restore_values)
        server.register(local.ListUnrestoredFiles, lambda _: self._list_unrestored_files())
        server.register(local.FinishRestore, lambda request: self._finish(request.envelope))
        server.register(local.CancelRestore, lambda _: self._cancel())

    async def _start(self) -> None:
        async with self._lock:
            self._lifecycle.transition_to(MachineState.RESTORING)
            await self._close_values()
            self._empty()
            filesystem.write_atomically(self._folder / MARKER_FILE, b"", 0o600)
            self._close_store()
            self._store = await asyncio.to_thread(BlobStore, self._folder / "blobs")

    async def _cancel(self) -> None:
        async with self._lock:
            if self._lifecycle.state is MachineState.RESTORING:
                await self._close_values()
                self._empty()
                self._close_store()
                filesystem.remove(self._folder / MARKER_FILE, missing_ok=True)
                self._lifecycle.transition_to(MachineState.FRESH)

    def _empty(self) -> None:
        self._storage.clear()
        self._ledger.rebuild()
        self._storage.commit()

    async def _restore_entries(self, content: bytes) -> int:
        async with self._lock:
            self._require_store()
            try:
                part = decode_entries(content)
            except BackupError as error:
                raise RestoreFailedError(as_text(error)) from error
            first = part.first
            if first <= self._storage.last_index:
                return self._storage.last_index  # a retry after a disconnect
            if first != self._storage.last_index + 1:
                raise RestoreFailedError(
                    translatable(
                        "Entry {index} is missing from the backup", index=self._storage.last_index + 1
                    )
                )
            last = self._storage.entry(first - 1)
            head, term, timestamp = (last.head, last.term, last.timestamp) if last else (ZERO_HEAD, 0, 0)
            entries: list[Entry] = []
            for index, stored in enumerate(part.entries, first):
                if stored.term < term or not is_timestamp_in_order(stored.type, stored.timestamp, timestamp):
                    raise RestoreFailedError(
                        translatable("Entry {index} of the backup is out of order", index=index)
                    )
                term = stored.term
                timestamp = stored.timestamp
                head = entry_head(head, index, term, stored.type, timestamp, stored.payload)
                entries.append(Entry(index, term, stored.type, timestamp, stored.payload, head))
            await self._apply(entries)
            return self._storage.last_index

    async def _apply(self, entries: list[Entry]) -> None:
        ledger = self._ledger
        ledger.prepare(entries)
        self._storage.write(HardState(term=entries[-1].term, commit=entries[-1].index), None, entries)
        while ledger.applied < entries[-1].index:
            first = ledger.applied + 1
            stop = min(ledger.applied + APPLY_BATCH_SIZE, entries[-1].index) + 1
            batch = self._storage.entries(first, stop, READ_BYTES)
            all_applied = len(ledger.apply(batch)) == len(batch)
            if not all_applied and ledger.blocked_index is not None and not ledger.is_scanning_for_purge:
                break  # the purge may be in a later part
            if not all_applied and ledger.blocked_index is None:
                reason = ledger.halt_reason or "an entry could not be applied"
                self._empty()
                raise RestoreFailedError(translatable("The backup is invalid: {reason}", reason=reason))
            await asyncio.sleep(0)
        self._storage.commit()

    def _restored_state(self, request: local.GetRestoredState) -> local.RestoredState:
        self._require_store()
        db = self._storage.db
        ledger = self._ledger
        if ledger.cluster_id is None:
            raise RestoreFailedError(translatable("No data has been restored yet"))
        if ledger.blocked_index is not None:
            raise RestoreFailedError(
                translatable(
                    "The content of entry {index} is missing from the backup, but it was never erased",
                    index=ledger.blocked_index,
                )
            )
        next_id = next_principal_id(db)
        key = db.execute(
            "SELECT public FROM school_principals JOIN school_machines ON machine = number WHERE number = ?",
            (request.machine,),
        ).fetchone()
        people = list_keys_by_username(db, request.username)
        kit = registered_kit(db)
        return local.RestoredState(
            *(ledger.cluster_id, ledger.applied, ledger.head, ledger.digest, ledger.epoch, next_id),
            key[0] if key else None,
            Raw(encode(people)),
            tuple(sign_recovery_proof(ledger, self._identity, row.person) for row in people),
            kit,
            b"" if kit is None else sign_recovery_proof(ledger, self._identity, kit),
        )

    def _manifest(self, request: local.RestoreManifest) -> Coroutine[Any, Any, tuple[bytes, ...]]:
        return asyncio.to_thread(_put_manifest, self._require_store(), request.manifest)

    def _chunk(self, request: local.RestoreChunk) -> Coroutine[Any, Any, None]:
        return asyncio.to_thread(self._require_store().put_chunk, request.digest, request.data)

    async def _restore_values(self, request: local.RestoreValues) -> None:
        async with self._lock:
            self._require_store()
            if self._ledger.cluster_id is None:
                raise RestoreFailedError(translatable("No data has been restored yet"))
            if self._values is None:
                self._values = ValueStore(
                    self._folder, self._ledger.cluster_id, self._clock.utc_ms, ValueQuota()
                )
            puts = []
            for raw, times in decode(TimedValues, request.content, limit=MAX_CONTENT_BYTES):
                value = LatestValue.parse(raw)
                keys = (row.signing for row in list_signing_keys_of(self._storage.db, (value.author,)))
                puts.append(self._values.put(value, *keys, times=times, is_witnessed=True))
            if PutStatus.FULL in await asyncio.gather(*puts):
                raise RestoreFailedError(
                    translatable("Students' saved work could not be written to this computer"),
                    hint=translatable("Free some disk space and try again."),
                )

    async def _list_unrestored_files(self) -> tuple[Text, ...]:
        lines: list[Text] = []
        async with self._lock:
            store = self._require_store()
            for course in list_course_years(self._storage.db):
                files = describe_stored_files(self._storage.db, course.course)
                complete = await asyncio.to_thread(store.complete_blobs, [manifest for manifest, *_ in files])
                for manifest, title, student in files:
                    if manifest not in complete:
                        lines.append(" / ".join(filter(None, (course.title, title, student))))
        if len(lines) > MAX_NAMED_FILES:
            lines[MAX_NAMED_FILES:] = [
                translatable("Other files: {count}", count=len(lines) - MAX_NAMED_FILES)
            ]
        return tuple(lines)

    async def _close_values(self) -> None:
        if self._values is not None:
            await self._values.close()
            self._values = None

    async def _finish(self, raw: bytes) -> None:
        async with self._lock:
            envelope = Envelope.parse(raw)
            outcome = self._ledger.outcome(envelope.author, envelope.client_session, envelope.seq)
            if self._store is None and outcome is not None and not outcome.code:
                return  # a retry after a disconnect
            self._require_store()
            await self._close_values()
            entry = build_recovery_entry(
                self._storage, self._ledger, self._identity, envelope, self._clock.utc_ms()
            )
            command = parse_recovery_entry(entry.payload)
            self._storage.write(HardState(term=entry.term, commit=entry.index), None, [entry])
            ledger = self._ledger
            if len(ledger.apply([entry])) != 1:
                raise RestoreFailedError(
                    ledger.halt_reason or translatable("The school could not be restored")
                )
            self._storage.commit()
            assert ledger.cluster_id is not None
            cluster = ClusterInfo(ledger.cluster_id, command.epoch, command.machine, {}, ledger.epoch_id)
            cluster_file.save_cluster_info(self._folder, cluster)
            filesystem.remove(self._folder / MARKER_FILE)
            self._close_store()
            _log.info("restored the school: machine %d, epoch %d", command.machine, command.epoch)
            self._on_restored(cluster)

    def _close_store(self) -> None:
        if self._store is not None:
            self._store.close()
            self._store = None

    def _require_store(self) -> BlobStore:
        if self._store is None:
            raise RestoreFailedError(
                translatable("No restore is in progress on this computer"),
                hint=translatable("Start the restore again."),
            )
        return self._store


def _put_manifest(store: BlobStore, raw: bytes) -> tuple[bytes, ...]:
    manifest = Manifest.decode(raw)
    store.put_manifest(raw)
    return tuple(manifest.hashes[position] for position in store.missing_chunks(manifest))
