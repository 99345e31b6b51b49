"""Produces snapshots on storage nodes, and offers them to guests.

Snapshots are taken only while a guest token is valid, at indexes that depend only on the log: every
`snapshot_interval_entries`, and after each erasure, change of voters and new guest token. There the host
commits and a second connection opens a read transaction. A thread writes the file from it while Raft goes on.
A newer snapshot cancels an unfinished one, so all voters end up with the same.

Signatures are made on request, over the guest's nonce. A deleted snapshot therefore cannot be replayed.
"""

import asyncio
import contextlib
import logging
import shutil
import sqlite3
import threading
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.ledger.ledger import EntryOutcome, Ledger
from lms_desktop.node.snapshots import files, rows
from lms_desktop.node.snapshots.voter_history import VoterHistory
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.storage.segment_format import SegmentCorruptError
from lms_desktop.node.transport.cluster_file import LocalMachine, load_cluster_info
from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol.alarms import Alarm, Capability
from lms_desktop.protocol.consensus import Entry, EntryType, decode_configuration
from lms_desktop.protocol.peers import GetSnapshotChunk, GetSnapshotOffer, SnapshotManifest, SnapshotOffer
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.machines.machines import GuestTokenAdd, admits_guests
from lms_desktop.school.rules import select_int
from lms_desktop.system import filesystem
from lms_desktop.trust.statements import (
    snapshot_statement,
)
from lms_desktop.wire import WireError

KEPT_SNAPSHOTS: Final = 2
"""The number of snapshots kept on disk.

The previous snapshot is needed for downloads in progress, and until a majority of voters has the new one.
"""
MAX_CONCURRENT_READS: Final = 8
_TRIGGER_KINDS: Final = frozenset((Purge.KIND, GuestTokenAdd.KIND))
_CONFIG: Final = int(EntryType.CONFIG)
_log = logging.getLogger(__name__)


@dataclass(slots=True)
class _SnapshotJob:
    """A snapshot to write from the read transaction of `db`, from loop time `due` on."""

    db: sqlite3.Connection
    manifest: SnapshotManifest
    due: float
    stop: threading.Event = field(default_factory=threading.Event)


def _takes_snapshots(ledger: Ledger, machine: int) -> bool:
    return (
        ledger.is_storage_node(machine)
        and admits_guests(ledger.db, ledger.timestamp)
        and ledger.first_unverified_erasure() is None
    )


def _describe(ledger: Ledger, last: Entry, entry_at: Callable[[int], Entry | None]) -> SnapshotManifest:
    """Return the manifest, without chunks, of a ledger that has just applied `last`."""
    entry = entry_at(select_int(ledger.db, "SELECT max(idx) FROM ledger_voters"))
    assert entry is not None
    return SnapshotManifest(
        ledger.epoch,
        ledger.epoch_id,
        last.position,
        ledger.digest,
        entry.index,
        decode_configuration(entry.payload)[0] if entry.type == _CONFIG else ledger.configuration_of(entry),
        rows.hash_schema(ledger.db),
    )


def last_snapshot_point(db: sqlite3.Connection, applied: int, interval: int) -> int:
    """Return the index of the latest snapshot that was due, or 0. The tables may be another release's."""
    if applied < interval:
        return 0
    index = applied - applied % interval
    with contextlib.suppress(sqlite3.OperationalError):
        index = select_int(
            db,
            f"""SELECT max(idx) FROM (SELECT idx FROM ledger_voters UNION SELECT ? UNION
            SELECT position FROM school_audit
            WHERE position > ? AND kind IN {tuple(_TRIGGER_KINDS)} AND NOT code)""",
            (index, index),
        )
    return index


@contextlib.contextmanager
def stage_snapshot(storage: LogStorage, ledger: Ledger) -> Iterator[None]:
    """Take a snapshot during a replay, on a storage node. It is kept only if the block succeeds."""
    folder = storage.path.parent
    last = storage.entry(ledger.applied)
    cluster = load_cluster_info(folder)
    path = files.snapshot_path(folder / files.SNAPSHOTS_DIR, ledger.applied)
    staged = path.with_suffix(".staged")  # After a crash, it is deleted like any stale file.
    try:
        if cluster is not None and last is not None and _takes_snapshots(ledger, cluster.machine):
            manifest = _describe(ledger, last, storage.entry)
            files.write_snapshot(staged, manifest, rows.dump_chunks(ledger.db), threading.Event())
    except OSError as error:
        _log.warning("could not write a snapshot at entry %d: %s", ledger.applied, error)
    try:
        yield
        with contextlib.suppress(OSError):
            filesystem.replace(staged, path)
    finally:
        filesystem.remove(staged, missing_ok=True)


class SnapshotProducer:
    """Writes, serves and deletes this machine's snapshots. Create it before the host starts."""

    def __init__(self, me: LocalMachine, host: RaftHost) -> None:
        self._me = me
        self._host = host
        self._ledger = host.ledger
        self._loop = asyncio.get_running_loop()
        self._folder = me.folder / files.SNAPSHOTS_DIR
        self._interval = host.timeouts.snapshot_interval_entries
        self._voters = VoterHistory(me, host)
        self._manifests = self._load_manifests()
        self._has_stale_files = filesystem.exists(self._folder)
        self._waiting: _SnapshotJob | None = None
        self._running: _SnapshotJob | None = None
        self._task: asyncio.Task[None] | None = None
        self._active_reads = 0
        host.ledger.ends_batch = self._is_snapshot_point
        host.on_applied(self._on_applied)
        host.transport.on_request(GetSnapshotOffer, self._offer)
        host.transport.on_request(GetSnapshotChunk, self._serve_chunk)

    def tick(self) -> None:
        """Delete obsolete files and start a snapshot that is due. Call once a second."""
        self._voters.tick()
        self._host.alarms.set_if(self._is_large_for_guests(), Alarm.SNAPSHOTS_LARGE)
        if self._task is not None and not self._task.done():
            return
        if self._has_stale_files:
            self._task = asyncio.create_task(self._delete_stale_files())
        elif self._waiting is not None and self._loop.time() >= self._waiting.due:
            self._running = self._waiting
            self._waiting = None
            self._task = asyncio.create_task(self._produce(self._running))

    def _is_large_for_guests(self) -> bool:
        latest = self._manifests[-1].chunks if self._manifests else ()
        is_large = sum(size for size, _ in latest) > self._host.timeouts.large_snapshot_bytes
        return is_large and _takes_snapshots(self._ledger, self._host.machine)

    async def close(self) -> None:
        """Abandon any unfinished snapshot, and wait for its thread to release the database."""
        self._interval = 1 << 62  # The host may apply more entries before it stops.
        self._cancel_jobs()
        if self._task is not None:
            await asyncio.gather(self._task, return_exceptions=True)
        await self._voters.close()

    # --- Producing ---

    def _is_snapshot_point(self, outcome: EntryOutcome) -> bool:
        return (
            outcome.index % self._interval == 0
            or outcome.type == _CONFIG
            or (outcome.kind in _TRIGGER_KINDS and not outcome.code)
        )

    def _on_applied(self, entries: Sequence[Entry], outcomes: Sequence[object]) -> None:
        last = outcomes[-1] if outcomes else None
        if not isinstance(last, EntryOutcome) or not self._is_snapshot_point(last):
            return
        host = self._host
        ledger = self._ledger
        self._cancel_jobs()
        if last.kind == Purge.KIND and not last.code:
            self._manifests = []
            self._has_stale_files = True
        if last.index >= self._interval > host.raft.commit_index - last.index and _takes_snapshots(
            ledger, host.machine
        ):
            host.commit_applied()
            if not host.is_disk_full:
                try:
                    self._schedule(entries[-1])
                except (SegmentCorruptError, sqlite3.Error) as error:
                    # An uncaught error would stop the node.
                    _log.warning("could not start a snapshot at entry %d: %s", last.index, error)

    def _cancel_jobs(self) -> None:
        if self._waiting is not None:
            self._waiting.db.close()
            self._waiting = None
        if self._running is not None:
            self._running.stop.set()

    def _schedule(self, last: Entry) -> None:
        host = self._host
        manifest = _describe(self._ledger, last, host.entry)
        uri = f"{filesystem.sqlite_uri(host.storage.path)}?mode=ro"
        db = sqlite3.connect(uri, uri=True, isolation_level=None, check_same_thread=False)
        db.execute("BEGIN")
        db.execute("SELECT applied FROM ledger_state").fetchall()  # The first read fixes what it sees.
        self._waiting = _SnapshotJob(db, manifest, self._loop.time() + host.timeouts.snapshot_delay_s)

    async def _produce(self, job: _SnapshotJob) -> None:
        try:
            manifest = await asyncio.to_thread(self._write, job)
            if manifest is not None and not job.stop.is_set():
                self._manifests = [*self._manifests, manifest][-KEPT_SNAPSHOTS:]
                _log.info("wrote a snapshot at entry %d", manifest.position.index)
        except (OSError, sqlite3.Error) as error:
            _log.warning("could not write a snapshot at entry %d: %s", job.manifest.position.index, error)
        finally:
            self._running = None
        await self._delete_stale_files()

    def _write(self, job: _SnapshotJob) -> SnapshotManifest | None:
        with contextlib.closing(job.db):
            if shutil.disk_usage(self._me.folder).free < 2 * self._host.storage.path.stat().st_size:
                raise OSError("the remaining disk space is needed for the log")
            path = files.snapshot_path(self._folder, job.manifest.position.index)
            return files.write_snapshot(path, job.manifest, rows.dump_chunks(job.db), job.stop)

    # --- Files ---

    def _load_manifests(self) -> list[SnapshotManifest]:
        """Return the stored snapshots that match this ledger and predate no erasure, oldest first."""
        ledger = self._ledger
        manifests = []
        for path in self._folder.glob("*.snapshot"):
            with contextlib.suppress(OSError, WireError):
                manifest = files.read_manifest(path)
                index = manifest.position.index
                if (
                    (manifest.epoch_id, manifest.state_digest) == (ledger.epoch_id, ledger.digest_at(index))
                    and manifest.schema == rows.hash_schema(ledger.db)
                    and index >= select_int(ledger.db, "SELECT coalesce(max(purge), 0) FROM school_erased")
                ):
                    manifests.append(manifest)
        return sorted(manifests, key=lambda manifest: manifest.position.index)[-KEPT_SNAPSHOTS:]

    async def _delete_stale_files(self) -> None:
        self._has_stale_files = False
        kept = {files.snapshot_path(self._folder, manifest.position.index) for manifest in self._manifests}
        try:
            for path in set(self._folder.glob("*")) - kept:
                await asyncio.to_thread(filesystem.remove, path, missing_ok=True)
        except OSError as error:
            self._has_stale_files = True
            _log.warning("could not delete an old snapshot; will retry: %s", error)

    # --- Serving ---

    def _offer(self, _: Sender, request: GetSnapshotOffer) -> SnapshotOffer | None:
        genesis = self._ledger.genesis
        key = self._me.identity.signing
        if genesis is None or not self._host.alarms.allows(Capability.REPLICATE):
            return None
        signed = tuple(
            (manifest, snapshot_statement(genesis.cluster_id, request.nonce, manifest).sign(key))
            for manifest in self._manifests
        )
        return SnapshotOffer(genesis.raw, self._voters.chain(), signed, bool(self._waiting or self._running))

    async def _serve_chunk(self, _: Sender, request: GetSnapshotChunk) -> bytes | None:
        manifest = next((kept for kept in self._manifests if kept.position.index == request.index), None)
        if manifest is None or request.chunk >= len(manifest.chunks):
            return None
        if self._active_reads >= MAX_CONCURRENT_READS:
            raise PeerError("busy", "Too many snapshot transfers are in progress")
        self._active_reads += 1
        try:
            return await asyncio.to_thread(files.read_chunk, self._folder, manifest, request.chunk)
        except OSError:
            return None
        finally:
            self._active_reads -= 1
