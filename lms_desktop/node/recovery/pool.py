"""Pools log entries and files from untrusted sources on disk, and replays the histories that they prove.

An entry is kept only if it continues one that is already in the pool, so the pool is a tree that grows from
the genesis. Anyone can grow a branch, because the hash chain has no key. A branch therefore counts only up to
a seal by a machine that is a storage node in that very branch, and never because of its length.

Everything here blocks, and must run on the thread that created the pool.
"""

import shutil
import sqlite3
import threading
from collections.abc import Collection, Iterable, Sequence
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Final

from lms_desktop.errors import Text, translatable
from lms_desktop.node.blobs.reader import BlobReader
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.errors import NodeError
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.ledger.members import MachineRecord
from lms_desktop.node.recovery.sources import read_object
from lms_desktop.node.recovery.unproven import UnprovenEntries, has_content, parse_command
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import ZERO_HEAD, Entry, EntryType, HardState, is_timestamp_in_order
from lms_desktop.protocol.repair import BATCH_BYTES, BATCH_ITEMS, History, LogSeal, batches
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.materials import material_manifests
from lms_desktop.school.machines.lifecycle import get_school, list_epochs, parse_recovery_entry
from lms_desktop.school.records import linked_blob_manifests
from lms_desktop.school.rules import has_trait, select_int
from lms_desktop.school.schema import Trait
from lms_desktop.school.submissions.submissions import encrypted_blob_manifests
from lms_desktop.school.year_archives import is_freed
from lms_desktop.school.year_files import describe_stored_files, iter_needed_files, list_course_years
from lms_desktop.trust.envelope import is_erased, next_head, payload_hash
from lms_desktop.trust.manifest import Manifest, chunk_hash, manifest_hash
from lms_desktop.wire import WireError

DAMAGED_CHUNK_SUFFIX: Final = ".damaged"
"""An empty file with this suffix names a chunk that is corrupt in the machine's own store."""
RESERVE_BYTES: Final = 100 * 10**6
"""Disk space that the pool leaves to the running node."""
MAX_NAMED_FILES: Final = 500
_SCHEMA: Final = """
PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF;
CREATE TABLE entries (idx INTEGER, term, type, timestamp, payload, head BLOB UNIQUE, previous BLOB,
    is_erased);
CREATE INDEX entries_by_index ON entries (idx);
CREATE TABLE branch (idx INTEGER PRIMARY KEY, head BLOB);
CREATE TABLE erasures (history BLOB, idx INTEGER, head BLOB);
CREATE TABLE wanted (hash BLOB, file BLOB, PRIMARY KEY (hash, file)) WITHOUT ROWID;
CREATE TABLE collected (hash BLOB);
CREATE INDEX wanted_by_file ON wanted (file);
"""
_ANCESTORS: Final = """
WITH RECURSIVE ancestors (idx, head, previous) AS (
    SELECT idx, head, previous FROM entries WHERE head = :head
    UNION ALL SELECT e.idx, e.head, e.previous FROM ancestors a JOIN entries e ON e.head = a.previous
    WHERE a.idx > :index)
"""


class RepairError(NodeError):
    """A repair cannot continue. The school and the sources are unchanged."""

    code = "repair_failed"


class Pool:
    """The pool in `folder`, which is inside a data folder. Setting `cancelled` interrupts long work.

    Attributes:
        storage, ledger: The branch that was replayed last. They become the machine's own in a new epoch.
        programs: The version that made each backup, by its head.
    """

    def __init__(self, folder: Path, cluster_id: bytes, cancelled: threading.Event) -> None:
        self.folder = folder
        self.programs: dict[bytes, str] = {}
        self._cancelled = cancelled
        self._verdicts: dict[LogSeal, History | None] = {}
        self._storage_keys: dict[bytes, dict[int, bytes]] = {}  # by head, then by machine
        self._last_purge: dict[bytes, int] = {}  # the index of a history's last purge by a person, by head
        self._last_repair: dict[bytes, int] = {}  # the index at which a history's epoch began, by head
        self._last_work: dict[bytes, LogSeal] = {}  # by head
        self._invalid_heads: set[bytes] = set()
        with ExitStack() as stack:
            self._db = stack.enter_context(closing(sqlite3.connect(folder / "pool.db")))
            self._db.executescript(_SCHEMA)
            self.storage = stack.enter_context(closing(LogStorage.open(folder)))
            self.ledger = stack.enter_context(
                closing(Ledger(self.storage.db, self.storage, pinned=cluster_id))
            )
            self._own_files = stack.enter_context(closing(BlobReader(folder.parent / "blobs")))
            self._new_files = stack.enter_context(closing(BlobStore(folder / "blobs")))
            self.forget_unproven()
            self.close = stack.pop_all().close

    def check_can_continue(self) -> None:
        """Raise `RepairError` if the repair was cancelled or the disk is nearly full."""
        if self._cancelled.is_set():
            raise RepairError(translatable("The repair was cancelled"))
        if shutil.disk_usage(self.folder).free < RESERVE_BYTES:
            raise RepairError(
                translatable("There is not enough disk space for the repair"),
                hint=translatable("Free some disk space and try again."),
            )

    # --- Entries ---

    def last_index(self) -> int:
        """Return the length of the longest branch."""
        return select_int(self._db, "SELECT coalesce(max(idx), 0) FROM entries")

    def size(self) -> int:
        """Return the number of entries."""
        return select_int(self._db, "SELECT coalesce(max(rowid), 0) FROM entries")

    def contains(self, head: bytes, position: LogSeal | History | Entry) -> bool:
        """Return whether the branch that ends at `head` passes through `position`."""
        sql = f"{_ANCESTORS} SELECT head FROM ancestors WHERE idx = :index"
        return (position.head,) in self._db.execute(sql, {"head": head, "index": position.index}).fetchall()

    def complete(self, seals: Iterable[LogSeal]) -> list[LogSeal]:
        """Return the seals whose whole log is in the pool, highest index first."""
        return sorted(
            (seal for seal in seals if self.contains(seal.head, seal)), key=lambda seal: -seal.index
        )

    def add_entries(self, entries: Sequence[Entry]) -> Entry | None:
        """Keep the entries that continue a branch. Return the last one whose head is now in the pool.

        A whole entry is preferred to its erased form, which has no signature. A real purge erases it again.
        The hash chain does not cover an erased form, so the first one stays unless it has failed to replay.
        """
        self.check_can_continue()
        for entry in entries:
            fields = entry.index, entry.term, entry.type, entry.timestamp
            digest = payload_hash(entry.type, entry.payload)
            sql = "SELECT head, term, timestamp FROM entries WHERE idx = ?"
            parents = self._db.execute(sql, (entry.index - 1,)).fetchall()
            for head, term, timestamp in parents if entry.index > 1 else [(ZERO_HEAD, 0, 0)]:
                is_in_order = entry.term >= term and is_timestamp_in_order(
                    entry.type, entry.timestamp, timestamp
                )
                if is_in_order and next_head(head, *fields, digest) == entry.head:
                    has_failed = entry.head in self._invalid_heads
                    self._db.execute(
                        "INSERT INTO entries VALUES (?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT (head) DO UPDATE"
                        " SET payload = excluded.payload, is_erased = excluded.is_erased"
                        " WHERE is_erased AND (NOT excluded.is_erased OR ?)",
                        (*fields, entry.payload, entry.head, head, is_erased(entry.payload), has_failed),
                    )
        return next((entry for entry in reversed(entries) if self.contains(entry.head, entry)), None)

    def replay(self, head: bytes) -> int | None:
        """Make `ledger` the branch that ends at `head`. Return the first invalid entry's index, if any."""
        storage = self.storage
        ledger = self.ledger
        is_sound = ledger.applied == storage.last_index and ledger.first_unverified_erasure() is None
        if not (is_sound and self.contains(head, LogSeal(ledger.applied, ledger.head))):
            storage.clear()
            ledger.rebuild()
            self._db.execute("DELETE FROM branch")
        sql = f"{_ANCESTORS} INSERT OR IGNORE INTO branch SELECT idx, head FROM ancestors"
        self._db.execute(sql, {"head": head, "index": ledger.applied})
        sql = """SELECT b.idx, term, type, timestamp, payload, head FROM branch b JOIN entries USING (head)
            WHERE b.idx > ? ORDER BY b.idx"""
        entries = (Entry(*row) for row in self._db.execute(sql, (ledger.applied,)))
        for batch in batches(entries, lambda entry: len(entry.payload)):
            self.check_can_continue()
            storage.write(HardState(term=batch[-1].term, commit=batch[-1].index), None, batch)
        while ledger.applied < storage.last_index:
            self.check_can_continue()
            pending = storage.entries(ledger.applied + 1, ledger.applied + 1 + BATCH_ITEMS, BATCH_BYTES)
            ledger.prepare(pending)
            if not ledger.apply(pending) and not (ledger.blocked_index and ledger.is_scanning_for_purge):
                break
        storage.commit()
        if ledger.outdated:  # An older seal must not win because this release cannot read the newer one.
            raise self._outdated_error(head)
        invalid = ledger.first_unverified_erasure() or (None if ledger.head == head else ledger.applied + 1)
        sql = "SELECT head FROM branch JOIN entries USING (idx, head) WHERE idx >= ? AND is_erased"
        self._invalid_heads = {each for (each,) in self._db.execute(sql, (invalid,))}
        return invalid

    def _outdated_error(self, head: bytes) -> RepairError:
        hint = translatable(Alarm.OUTDATED.remedy)
        if program := self.programs.get(head):
            hint = translatable(
                "Restore it with version {version}, which made it, or choose another backup.", version=program
            )
        return RepairError(translatable(Alarm.OUTDATED.message), hint=hint)

    def fork_with(self, head: bytes) -> int:
        """Return the last index that the branch at `head` shares with the replayed one."""
        sql = """WITH RECURSIVE own (idx, head) AS (
                SELECT idx, head FROM entries WHERE head = ?
                UNION ALL SELECT own.idx - 1, previous FROM own JOIN entries USING (head)
                WHERE NOT EXISTS (SELECT 1 FROM branch b WHERE b.idx = own.idx AND b.head = own.head))
            SELECT min(idx) FROM own"""
        return select_int(self._db, sql, (head,))

    def first_purged_since(self, head: bytes) -> int | None:
        """Return the first tombstone whose purge the replayed branch has, and the branch at `head` lacks."""
        fork = self.fork_with(head)
        purged = "SELECT position FROM school_erased WHERE position <= ?1 AND purge > ?1 ORDER BY position"
        sql = "SELECT count(*) FROM branch b JOIN entries USING (head) WHERE b.idx = ? AND is_erased"
        for (index,) in self.ledger.db.execute(purged, (fork,)).fetchall() if self.ledger.applied else ():
            if select_int(self._db, sql, (index,)):
                return int(index)
        return None

    def head_at_time(self, until_ms: int) -> bytes:
        """Return the head that the replayed branch had at a time. Raises `RepairError` before its start."""
        sql = """SELECT head FROM branch WHERE idx < coalesce(
            (SELECT min(b.idx) FROM branch b JOIN entries USING (head) WHERE timestamp > ?), idx + 1)
            ORDER BY idx DESC LIMIT 1"""
        row = self._db.execute(sql, (until_ms,)).fetchone()
        if row is None:
            raise RepairError(translatable("The school did not exist yet on that date"))
        return bytes(row[0])

    # --- Histories ---

    def list_histories(self, seals: Iterable[LogSeal], excluded: Collection[int]) -> list[History]:
        """Return the sealed histories that no other one continues.

        A workstation's backup is listed too, but it never hides a history that a storage node sealed.
        """
        histories: list[History] = []
        for seal in self.complete(seals):
            end = self._without_no_ops(seal) if histories else seal
            later = [history for history in histories if self.contains(history.head, end)]
            if any(self._supersedes(history, seal) for history in later):
                continue
            history = self._verdict(seal)
            if history and history.signer not in excluded and (history.is_from_storage or not later):
                histories = [*(other for other in histories if other.head != history.head), history]
        return histories

    def _supersedes(self, later: History, seal: LogSeal) -> bool:
        """Return whether a history that continues a seal's log may be offered in its place.

        A forged tombstone can add an administrator, who signs its purge and then adds a storage node. After a
        purge, the signer must therefore have been a storage node already.
        """
        if not later.is_from_storage:
            return False
        if self._last_purge[later.head] <= seal.index or self._verdict(seal) is None:
            return True
        return self._was_storage_node(later, seal.head)

    def _was_storage_node(self, later: History, head: bytes) -> bool:
        return self._storage_keys[later.head][later.signer] in self._storage_keys[head].values()

    def is_overtaken(self, history: History, others: Iterable[History]) -> bool:
        """Return whether nobody has worked since a history's repair, and a backup has more work before it.

        That repair used the wrong drive, so nobody need choose. Only a backup counts, because a person
        supplied it. A machine on the network may be a stolen one that the repair removed.
        """
        work = self._last_work[history.head]
        return self._last_repair[history.head] > work.index and any(
            other.head in self.programs
            and other.is_from_storage
            and self._last_work[other.head].index > work.index
            and self.contains(other.head, work)
            and (self._last_purge[other.head] <= work.index or self._was_storage_node(other, history.head))
            for other in others
        )

    def _find_last_work(self) -> LogSeal:
        """Return the position of the replayed branch's last entry that somebody would miss."""
        for index in range(self.ledger.applied, 1, -1):
            entry = self.storage.entry(index)
            assert entry is not None
            if self._is_work(entry):
                return LogSeal(index, entry.head)
        (genesis,) = self.storage.entries(1, 2, 1)
        return LogSeal(1, genesis.head)

    def _is_work(self, entry: Entry) -> bool:
        if entry.type == EntryType.RESTART:
            recovery = parse_recovery_entry(entry.payload)
            return recovery.goes_back or bool(recovery.erased_entries)
        if entry.type != EntryType.COMMAND:
            return False
        command = parse_command(entry)
        if command is None or command.kind == Purge.KIND:
            return True
        return self.ledger.machine(command.author) is None and not has_trait(command.kind, Trait.BOOKKEEPING)

    def _verdict(self, seal: LogSeal) -> History | None:
        if seal not in self._verdicts:
            self._verdicts[seal] = self._verify(seal)
        return self._verdicts[seal]

    def _without_no_ops(self, seal: LogSeal) -> LogSeal:
        """Leaders that lose their quorum leave different no-ops behind, which are no conflict."""
        sql = "SELECT idx - 1, previous FROM entries WHERE head = ? AND type = ?"
        while row := self._db.execute(sql, (seal.head, int(EntryType.NOOP))).fetchone():
            seal = LogSeal(*row)
        return seal

    def _verify(self, seal: LogSeal) -> History | None:
        ledger = self.ledger
        if self.replay(seal.head) is not None:
            return None
        sql = "SELECT coalesce(max(position), 0) FROM school_audit WHERE kind = ? AND code = 0"
        self._last_purge[seal.head] = select_int(ledger.db, sql, (Purge.KIND,))
        self._last_repair[seal.head] = list_epochs(ledger.db)[-1].position if ledger.epoch > 1 else 0
        self._last_work[seal.head] = self._find_last_work()
        self._storage_keys[seal.head] = {
            each.number: each.signing_public for each in ledger.machines() if each.storage_node
        }
        announcement = ledger.verify_announcement(seal.announcement)
        for machine in ledger.machines():
            if (
                (announcement is not None and announcement.voter == machine.number)
                or (machine.storage_node and seal.key == machine.curve_public)
                or (machine.active and seal.key == machine.signing_public)
            ):
                erased = ledger.db.execute("SELECT ?, position FROM school_erased", (seal.head,))
                self._db.executemany(
                    "INSERT INTO erasures SELECT ?, idx, head FROM branch WHERE idx = ?", erased
                )
                return self._describe(machine)
        return None

    def _describe(self, signer: MachineRecord) -> History:
        ledger = self.ledger
        return History(
            index=ledger.applied,
            head=ledger.head,
            timestamp=ledger.timestamp,
            epoch=ledger.epoch,
            signer=signer.number,
            signer_name=signer.name,
            is_from_storage=signer.storage_node,
            repaired_at=list_epochs(ledger.db)[-1].timestamp if ledger.epoch > 1 else 0,
            submissions=select_int(ledger.db, "SELECT count(*) FROM school_submissions"),
            zone=get_school(ledger.db)[0].zone,
        )

    def undoes_erasure(self, other: History) -> bool:
        """Return whether the replayed branch still holds what `other` erased."""
        sql = "SELECT idx FROM erasures JOIN branch USING (idx, head) WHERE history = ?"
        for (index,) in self._db.execute(sql, (other.head,)):
            entry = self.storage.entry(index)
            command = parse_command(entry) if entry else None
            if command and has_content(self.ledger, index, command.kind):
                return True
        return False

    def forget_unproven(self) -> None:
        """Start `unproven` afresh, to compare logs with the branch that is now replayed."""
        self.unproven = UnprovenEntries(self._db, self.ledger)

    # --- Files ---

    def forget_files(self) -> None:
        """Delete the collected files, because another choice of history may have erased some of them."""
        self._new_files.delete_objects(
            [digest for (digest,) in self._db.execute("SELECT hash FROM collected")]
        )
        self._db.executescript("DELETE FROM wanted; DELETE FROM collected")

    def want_ledger_files(self) -> None:
        """Start collecting the files of the replayed branch. Erased and freed files are not among them."""
        db = self.ledger.db
        files = {*material_manifests(db), *linked_blob_manifests(db)}
        files.update(manifest for manifest, _position in encrypted_blob_manifests(db))
        freed = {file for file in files if is_freed(db, file)}
        for needed in iter_needed_files(db) if freed else ():
            freed.difference_update(needed)
        self.want_files(files - freed)

    def want_files(self, files: Iterable[bytes]) -> None:
        """Look for whatever this machine lacks of the files with these manifest hashes."""
        for file in files:
            self.check_can_continue()
            raw = self._new_files.raw_manifest(file) or read_object(self._own_files, file)
            lacking = [file]
            if manifest_hash(raw) == file:
                lacking = [digest for digest in Manifest.decode(raw).hashes if not self._has_chunk(digest)]
            self._db.executemany(
                "INSERT OR IGNORE INTO wanted VALUES (?, ?)", ((each, file) for each in lacking)
            )

    def _has_chunk(self, digest: bytes) -> bool:
        data = self._new_files.chunk(digest) or read_object(self._own_files, digest)
        is_intact = chunk_hash(data) == digest
        if data and not is_intact:
            (self.folder / f"{digest.hex()}{DAMAGED_CHUNK_SUFFIX}").touch()
        return is_intact

    def list_wanted(self, after: bytes) -> tuple[bytes, ...]:
        """Return the next batch of missing manifests' and chunks' hashes."""
        sql = "SELECT DISTINCT hash FROM wanted WHERE hash > ? ORDER BY hash LIMIT ?"
        return tuple(digest for (digest,) in self._db.execute(sql, (after, BATCH_ITEMS)))

    def add_objects(self, objects: Iterable[bytes]) -> None:
        """Keep the manifests and chunks that are wanted. Raises `DiskFullError`."""
        for data in objects:
            sql = (
                "SELECT hash FROM wanted WHERE hash = ? AND hash = file OR hash = ? AND hash <> file LIMIT 1"
            )
            file = manifest_hash(data)
            for (digest,) in self._db.execute(sql, (file, chunk_hash(data))).fetchall():
                with suppress(WireError):  # A modified app can submit a malformed manifest.
                    if digest == file:
                        self.want_files([self._new_files.put_manifest(data)])
                    else:
                        self._new_files.put_chunk(digest, data, essential=True)
                    self._db.execute("DELETE FROM wanted WHERE hash = ?", (digest,))
                    self._db.execute("INSERT INTO collected VALUES (?)", (digest,))

    def list_missing_files(self) -> tuple[Text, ...]:
        """Name the incomplete files by course, title and student, and count those that have no name."""
        lines: list[Text] = []
        named = set()
        for course in list_course_years(self.ledger.db):
            for file, title, student in describe_stored_files(self.ledger.db, course.course):
                is_missing = self._db.execute("SELECT 1 FROM wanted WHERE file = ?", (file,)).fetchone()
                if is_missing and len(lines) < MAX_NAMED_FILES:
                    named.add(file)
                    lines.append(" / ".join(filter(None, (course.title, title, student))))
        if others := select_int(self._db, "SELECT count(DISTINCT file) FROM wanted") - len(named):
            lines.append(translatable("Other files: {count}", count=others))
        return tuple(lines)
