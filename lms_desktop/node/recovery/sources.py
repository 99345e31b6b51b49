"""Offers whatever is readable in a data folder to a repair on this or another machine.

The readers skip damage and verify little, because the repair checks every entry and object against its hash.
"""

import asyncio
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any

import msgspec

from lms_desktop.node.blobs.reader import BlobReader
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.recovery.archive import archive_folders, is_of_another_school
from lms_desktop.node.recovery.rollback_check import load_announcement
from lms_desktop.node.replication.learner import ReplicationServer
from lms_desktop.node.storage import segment_format
from lms_desktop.node.storage.database import list_quarantined
from lms_desktop.node.storage.log_storage import LEDGER_FILE
from lms_desktop.node.storage.migrations import connect_read_only
from lms_desktop.node.storage.salvage import readable_rows
from lms_desktop.node.storage.segment_files import SEGMENTS_DIR, SegmentDirectory
from lms_desktop.node.storage.segment_format import SegmentCorruptError
from lms_desktop.node.storage.segments import SegmentStore
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol import repair
from lms_desktop.protocol.alarms import Alarm, Capability
from lms_desktop.protocol.consensus import Entry
from lms_desktop.school.people.people import Role
from lms_desktop.school.people.recovery_kit import KitStatus, registered_kit
from lms_desktop.system import filesystem
from lms_desktop.trust.envelope import next_head
from lms_desktop.trust.statements import repair_grant_statement, repair_read_statement


def is_kit_key(db: sqlite3.Connection, public: bytes) -> bool:
    """Return whether this is the signing key of the recovery kit that is in effect."""
    sql = "SELECT 1 FROM school_principals WHERE public = ? AND number = ?"
    return db.execute(sql, (public, registered_kit(db))).fetchone() is not None


def is_administrator_key(db: sqlite3.Connection, public: bytes) -> bool:
    """Return whether this is the current signing key of an active administrator."""
    sql = """SELECT 1 FROM school_principals JOIN school_people ON person = number
        WHERE public = ? AND active AND role = ?"""
    return db.execute(sql, (public, Role.ADMINISTRATOR)).fetchone() is not None


def may_approve_repair(db: sqlite3.Connection, public: bytes) -> bool:
    """Return whether this is the signing key of an administrator, or of any kit that was not cancelled."""
    sql = "SELECT 1 FROM school_kits WHERE signing = ? AND status <> ?"
    return bool(db.execute(sql, (public, KitStatus.CANCELLED)).fetchone()) or is_administrator_key(db, public)


@contextmanager
def last_known_tables(folder: Path, host: RaftHost) -> Iterator[sqlite3.Connection]:
    """Yield this machine's tables or, if it has none, those that it last set aside. Queries may fail."""
    if not host.applied:
        archived = (archive / LEDGER_FILE for archive in archive_folders(folder))
        for path in (*list_quarantined(folder / LEDGER_FILE), *archived):
            if filesystem.exists(path) and not is_of_another_school(path.parent, host.ledger.cluster_id):
                with connect_read_only(path) as db:
                    yield db
                return
    yield host.ledger.db


def authorise_reader(db: sqlite3.Connection, me: LocalMachine, request: repair.SourceRequest[Any]) -> None:
    """Raise `PeerError` unless a member, or a machine that has the kit's grant, addressed this machine."""
    cluster_id = me.cluster.cluster_id
    reader = request.reader
    grant = request.grant
    sql = (
        "SELECT 1 FROM school_principals JOIN school_machines ON machine = number WHERE public = ? AND active"
    )
    is_allowed = db.execute(sql, (reader.public,)).fetchone() or (
        grant is not None
        and is_kit_key(db, grant.public)
        and repair_grant_statement(cluster_id, reader.public).is_signed_by(grant.public, grant.signature)
    )
    statement = repair_read_statement(cluster_id, me.identity.curve.public)
    if not (is_allowed and statement.is_signed_by(reader.public, reader.signature)):
        raise PeerError("not_allowed", "The request is from neither a member nor the recovery kit")


class DataFolderSource:
    """Answers each `SourceRequest` from this machine's data folder."""

    def __init__(self, me: LocalMachine, host: RaftHost, replication: ReplicationServer) -> None:
        self._me = me
        self._folder = me.folder
        self._host = host
        self._replication = replication
        for request_type in repair.SourceRequest.__subclasses__():
            host.transport.on_request(request_type, self._answer_peer)

    @property
    def is_sound(self) -> bool:
        """Whether no alarm says that this machine's log or tables are damaged."""
        alarms = self._host.alarms
        is_log_damaged = Alarm.BACKUP_DAMAGED in alarms or Alarm.SEGMENT_CORRUPT in alarms
        return alarms.allows(Capability.REPLICATE) and not is_log_damaged

    async def _answer_peer(self, _: Sender, request: repair.SourceRequest[Any]) -> Any:
        try:
            with last_known_tables(self._folder, self._host) as db:
                authorise_reader(db, self._me, request)
        except sqlite3.DatabaseError as error:
            raise PeerError("not_allowed", "This machine cannot read its list of members") from error
        response = await self.answer(request)
        if isinstance(request, repair.ReadLogCopy):
            return tuple(map(self._apply_erasure, response))
        return response

    def _apply_erasure(self, entry: Entry) -> Entry:
        """Return the erased form, if there is one. Archived and damaged copies still have the content."""
        sql = "SELECT 1 FROM school_erased WHERE position = ?"
        with suppress(sqlite3.DatabaseError, SegmentCorruptError):
            if self._host.ledger.db.execute(sql, (entry.index,)).fetchone():
                current = self._host.entry(entry.index)
                if current is not None and current.head == entry.head:
                    return current
        return entry

    async def answer(self, request: repair.SourceRequest[Any]) -> Any:
        """Return the response to an authorised request."""
        if isinstance(request, repair.ReadObjects):
            return await asyncio.to_thread(self._read_objects, request.hashes)
        copies = await asyncio.to_thread(self._list_copies)
        if isinstance(request, repair.ReadLogCopy):
            if request.copy >= len(copies):
                return ()
            return await asyncio.to_thread(_read_log, copies[request.copy], request.first)
        host = self._host
        announcement = None
        with suppress(OSError, sqlite3.Error):
            announcement = self._replication.latest or load_announcement(self._folder)
        # A node that has just started can learn of a dead leader from an old announcement that a peer kept.
        leader = host.leader
        hears_leader = leader is not None and (
            not host.leadership.needs_upstream or host.transport.is_online(leader)
        )
        return repair.Offer(
            self._me.cluster.epoch_id,
            is_working=self.is_sound and hears_leader and Alarm.MAJORITY_ROLLBACK not in host.alarms,
            announcement=announcement.raw if announcement else None,
            copies=tuple(path.parent == self._folder for path in copies),
        )

    def _list_copies(self) -> list[Path]:
        return [
            path
            for folder in (self._folder, *archive_folders(self._folder))
            if not is_of_another_school(folder, self._me.cluster.cluster_id)
            for pattern in (SEGMENTS_DIR, LEDGER_FILE, f"{LEDGER_FILE}.damaged-*[0-9]")
            for path in sorted(folder.glob(pattern), reverse=True)
        ][: repair.MAX_LOG_COPIES]

    def _read_objects(self, hashes: tuple[bytes, ...]) -> tuple[bytes, ...]:
        with closing(BlobReader(self._folder / "blobs")) as reader:
            return next(repair.batches((read_object(reader, digest) for digest in hashes), len), ())


def read_object(reader: BlobReader, digest: bytes) -> bytes:
    """Return an unverified manifest or chunk, or no bytes if it cannot be read."""
    with suppress(OSError):
        return reader.chunk(digest) or b""
    return b""


def _read_log(path: Path, first: int) -> tuple[Entry, ...]:
    def entries() -> Iterator[Entry]:
        with suppress(sqlite3.Error, OSError):
            for row in (
                _segment_rows(path, first)
                if filesystem.is_dir(path)
                else readable_rows(path, "raft_log", first)
            ):
                with suppress(msgspec.ValidationError):
                    yield msgspec.convert(row[: len(Entry.__struct_fields__)], Entry)

    return next(repair.batches(entries(), lambda entry: len(entry.payload)), ())


def _segment_rows(folder: Path, first: int) -> Iterator[tuple[object, ...]]:
    """Yield the entries of segment files, even if the database that registered them is lost."""
    with closing(
        sqlite3.connect(f"{filesystem.sqlite_uri(folder.parent / LEDGER_FILE)}?mode=ro", uri=True)
    ) as db:
        for path in sorted(folder.glob("[0-9]" * 6 + ".index")):
            size = (path.stat().st_size - segment_format.INDEX_HEADER_BYTES) // segment_format.RECORD_BYTES
            number = int(path.stem)
            if (number + 1) * size >= first:
                with suppress(SegmentCorruptError):
                    yield from _read_segment(SegmentStore(db, SegmentDirectory(folder), size), number, first)


def _read_segment(store: SegmentStore, number: int, first: int) -> Iterator[tuple[object, ...]]:
    data = store.read_index(number)
    head = segment_format.read_previous_head(number, store.size, data)
    checkpoints = b""
    with suppress(sqlite3.Error, SegmentCorruptError):
        checkpoints = store.checkpoints(number)
    if checkpoints:  # The index holds no heads, so a damaged one would pass for another history.
        segment_format.verify_index(number, store.size, data, checkpoints[-len(head) :])
    for offset, record in enumerate(segment_format.decode_records(data[segment_format.INDEX_HEADER_BYTES :])):
        index = number * store.size + offset + 1
        head = next_head(head, index, *record)
        if index >= first:
            with suppress(SegmentCorruptError):
                (payload,) = store.payloads(number, offset, offset + 1, 1, {})
                yield index, record.term, record.type, record.timestamp, payload, head
