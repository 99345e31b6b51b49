"""`ledger.db`: hard state, the newer tier of the Raft log and the heads of the older one (`segments`), and
beside them the tables that the ledger keeps, on one connection.

Everything is written inside the one open transaction: `commit` makes it durable (one fsync) and opens the
next. Rows that are applied after a commit travel with the next one, together with the applied index that they
stand for.
"""

import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from msgspec import structs

from lms_desktop.node.errors import DiskFull, NodeError
from lms_desktop.node.machine.folder import set_aside
from lms_desktop.node.raft.types import Stored
from lms_desktop.node.storage import database
from lms_desktop.node.storage.database import FILE as FILE
from lms_desktop.node.storage.segment_files import FOLDER, Files, FolderFiles
from lms_desktop.node.storage.segment_format import SIZE, Spine
from lms_desktop.node.storage.segments import ENTRY, History, Segments, StoredLog
from lms_desktop.protocol.consensus import CONFIGURING, START, Configuration, Entry, HardState, Position
from lms_desktop.translation import N_
from lms_desktop.trust.envelope import payload_hash
from lms_desktop.trust.errors import TrustError


class Storage:
    """The open database; owned by the thread that opened it. Implements Raft's `LogReader`.

    `set_aside` names the damaged database that was moved out of the way, if one was found.
    """

    def __init__(
        self,
        path: Path,
        db: sqlite3.Connection,
        files: Files,
        size: int = SIZE,
        set_aside: Path | None = None,
    ) -> None:
        self.path = path
        self.db = db
        self.set_aside = set_aside
        self.segments = Segments(db, files, size)
        self._tiers = StoredLog(db, self.segments)
        self._noted: HardState | None = None
        self._sealing: int | None = None
        self._wal_holds_erased = False
        self._staged: dict[int, tuple[Spine, History, Sequence[int]]] = {}
        self._look()

    @classmethod
    def open(cls, folder: Path, size: int = SIZE) -> "Storage":
        """Open or make the database, with segments of `size` entries. A damaged one is renamed, never
        deleted, and a new one made in its place.

        Raises NewerDatabase, DiskFull.
        """
        path, files = folder / FILE, FolderFiles(folder / FOLDER)
        files.remove_drafts()
        try:
            if database.is_distrusted(path):
                raise database.damage("damage was found while it was open")
            db = database.connect(path)
            storage = cls(path, db, files, size)
            altered = storage.segments.altered()
            if altered is None:
                return storage
            db.close()
            raise database.damage(f"what it says of segment {altered} was altered")
        except sqlite3.DatabaseError as error:
            if not database.is_damage(error):
                raise
        aside = set_aside(path)
        return cls(path, database.connect(path), files, size, aside)

    def _look(self) -> None:
        """Read again from the tables what is kept in memory of them."""
        self.base = self.segments.base()
        self.last_index = self._last_index()

    def close(self) -> None:
        """Commit what is open and close."""
        self._write_noted()
        self.db.execute("COMMIT")
        self.db.close()

    # --- the incarnation that this log belongs to ---

    @property
    def incarnation(self) -> bytes | None:
        """Whose votes and acknowledgements these are; None for a database that was just made."""
        row = self.db.execute("SELECT incarnation FROM raft_meta").fetchone()
        found: bytes | None = row[0]
        return found

    def adopt(self, incarnation: bytes) -> None:
        """Give the log to another incarnation of this machine, which voted for nobody and acknowledged
        nothing; durable."""
        self.db.execute("UPDATE raft_meta SET incarnation = ?", (incarnation,))
        self.write(HardState(term=self.hard_state().term, commit=self.hard_state().commit), None, ())
        self.commit()

    def empty(self) -> None:
        """Remove the whole log, which this machine never took part in; durable."""
        self.segments.forget()
        self.base = START
        self.write(HardState(), 1, ())
        self.commit()
        self.segments.remove_files()

    # --- writing ---

    def write(
        self,
        hard_state: HardState | None,
        truncate_from: int | None,
        entries: Sequence[Entry],
        hash_of: Callable[[int, bytes], bytes] = payload_hash,
    ) -> None:
        """Put term, vote, commit, matches and log changes into the open transaction. `hash_of` is what knows
        `payload_hash` best. Raises DiskFull."""
        with self._refusing_full():
            if truncate_from is not None:
                if truncate_from <= self.base.index:
                    raise ValueError(f"entry {truncate_from} lies in a segment, for good")
                self.db.execute("DELETE FROM raft_log WHERE idx >= ?", (truncate_from,))
                self.last_index = min(self.last_index, truncate_from - 1)
            if entries:
                rows = [(*structs.astuple(each), hash_of(each.type, each.payload)) for each in entries]
                database.insert_all(self.db, "raft_log", rows)
                self.last_index = entries[-1].index
            if hard_state is not None:
                self._noted = None
                database.write_state(self.db, hard_state)

    def note(self, hard_state: HardState) -> None:
        """Keep a hard state that no promise rests on (its commit index or matches are news) for the next
        `commit`: on the hottest path there are several for each."""
        self._noted = hard_state

    def _write_noted(self) -> None:
        if self._noted is not None:
            self.write(self._noted, None, ())

    def commit(self) -> None:
        """Make the open transaction durable and open the next. Raises DiskFull, after which nothing of it is
        left."""
        self._write_noted()
        with self._refusing_full():
            self.db.execute("COMMIT")
            self.db.execute("BEGIN IMMEDIATE")

    @contextmanager
    def _refusing_full(self) -> Iterator[None]:
        """On a full disk: roll the whole open transaction back, open an empty one, raise DiskFull."""
        try:
            yield
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode & 0xFF != sqlite3.SQLITE_FULL:
                raise
            self.rollback()
            raise disk_full(self.path) from error

    def rollback(self) -> None:
        """Drop the open transaction: the tables are again as at the last `commit`."""
        if self.db.in_transaction:
            self.db.execute("ROLLBACK")
        self.db.execute("BEGIN IMMEDIATE")
        self._look()

    # --- the older tier: in the open transaction ---

    @contextmanager
    def sealing(self, number: int) -> Iterator[None]:
        """While a segment's files are being made of rows, what is erased of these is remembered for the files
        too."""
        self._sealing = number
        try:
            yield
        finally:
            self._sealing = None

    def enter(self, sealed: Spine, history: History) -> None:
        """The segment after the base, whose files are durable, becomes part of the log: the base moves to its
        end. `history` has its configurations. What rows say beyond, on another line, goes. Raises
        DiskFull."""
        if sealed.number * self.segments.size != self.base.index:
            raise ValueError(f"segment {sealed.number} does not follow entry {self.base.index}")
        last = sealed.last
        with self._refusing_full():
            row = self.db.execute("SELECT head FROM raft_log WHERE idx = ?", (last.index,)).fetchone()
            if row is not None and row[0] != last.head:
                self.db.execute("DELETE FROM raft_log WHERE idx > ?", (last.index,))
            self.segments.enter(sealed, history)
            state = self.hard_state()
            if state.commit < last.index:
                self.write(structs.replace(state, commit=last.index), None, ())
            self._look()

    def stage(self, sealed: Spine, history: History, erased: Sequence[int] = ()) -> None:
        """Remember a fetched segment, whose files are durable and proven, until `install` enters it. The
        entries at the indexes `erased` are so in their rows here, and stay so whatever the files hold."""
        entered = self.base.index // self.segments.size
        self._staged = {number: one for number, one in self._staged.items() if number >= entered}
        self._staged[sealed.number] = replace(sealed, spine=b""), history, erased

    def staged_history(self, position: Position) -> History:
        """All configurations up to there, as in `Stored`, once the segments on the way are staged."""
        numbers = range(self.base.index // self.segments.size, position.index // self.segments.size)
        return [*self.segments.history(), *(one for number in numbers for one in self._staged[number][1])]

    def staged_head(self, index: int) -> bytes:
        """The head of an entry as it will be once what is staged was entered. Raises SegmentDamaged."""
        if index <= self.base.index:
            return self.head_at(index)
        return self.segments.head_at(index, self._staged[(index - 1) // self.segments.size][0].heads)

    def install(self, position: Position) -> None:
        """Enter all staged segments up to `position`, the end of one. Raises DiskFull."""
        while self.base.index < position.index:
            sealed, history, erased = self._staged[self.base.index // self.segments.size]
            left = [entry for entry in map(self.entry, erased) if entry is not None]
            self.enter(sealed, history)
            for entry in left:
                self.erase(entry.index, entry.payload)

    def drop_moved(self, count: int) -> bool:
        """Drop up to `count` rows of entries that lie in segments; whether any was there. Raises DiskFull."""
        (first,) = self.db.execute("SELECT min(idx) FROM raft_log").fetchone()
        if first is None or first > self.base.index:
            return False
        with self._refusing_full():
            last = min(self.base.index, first + count - 1)
            self.db.execute("DELETE FROM raft_log WHERE idx <= ?", (last,))
        return True

    def erase(self, index: int, payload: bytes) -> None:
        """Put what a purge leaves of an entry in its payload's place, which has the same hash. A segment's
        file is rewritten afterwards (`storage.compaction.purge`), also after a crash. Raises DiskFull."""
        with self._refusing_full():
            self.db.execute("UPDATE raft_log SET payload = ? WHERE idx = ?", (payload, index))
            if index <= self.base.index or (index - 1) // self.segments.size == self._sealing:
                self.segments.erase(index, payload)
        self._wal_holds_erased = True

    def forget_erased(self) -> bool:
        """Make the open transaction durable, and take what was erased out of SQLite's write-ahead log too;
        whether that is done: a reader may stand in the way, then try again. Raises DiskFull."""
        if not self._wal_holds_erased:
            return True
        with self._refusing_full():
            self.db.execute("COMMIT")
            try:
                self._wal_holds_erased = not database.truncate_wal(self.db)
            finally:
                self.db.execute("BEGIN IMMEDIATE")
        return not self._wal_holds_erased

    # --- reading ---

    def hard_state(self) -> HardState:
        """What a restart goes on from."""
        return self._noted or database.read_state(self.db)

    @property
    def decided(self) -> int:
        """Up to where this log is known to be decided."""
        return self.hard_state().commit

    def stored(self, configuration_of: Callable[[Entry], Configuration]) -> Stored:
        """What Raft goes on from; `configuration_of` reads the entries that bring one. Raises NodeError where
        one was altered: the next start sets the database aside."""
        last = self.entry(self.last_index) if self.last_index > self.base.index else None
        position = last.position if last else self.base
        history = self.segments.history()
        for entry in self.of_types(*sorted(CONFIGURING)):
            try:
                history.append((entry.index, configuration_of(entry)))
            except TrustError as error:
                database.distrust(self.path)
                raise NodeError(
                    f"Entry {entry.index} of this machine's ledger was altered on its disk: {error}",
                    where=str(self.path),
                    next_step=N_("Start the node again: it sets the ledger aside and fetches a new one."),
                ) from error
        return Stored(self, self.hard_state(), position, history, base=self.base)

    def entry(self, index: int) -> Entry | None:
        """The entry at `index`, None where there is none. Raises SegmentDamaged."""
        return self._tiers.entry(index)

    def head_at(self, index: int) -> bytes:
        """The head of the entry at `index`, which exists. Raises SegmentDamaged."""
        return self._tiers.head_at(index)

    def entries(self, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        """Entries lo .. hi - 1, cut after about `max_bytes` of payload, at least one where any exists. Raises
        SegmentDamaged."""
        return self._tiers.entries(lo, hi, max_bytes)

    def with_hashes(self, lo: int, hi: int, max_bytes: int) -> tuple[list[Entry], list[bytes]]:
        """As `entries`, of those that lie in rows; and H(payload) of each, as it was when they came."""
        entries, hashes = [], []
        for index, term, type_, stamp, payload, head, hashed in self.db.execute(
            f"SELECT {ENTRY}, hash FROM raft_log WHERE idx >= ? AND idx < ? ORDER BY idx", (lo, hi)
        ):
            entries.append(Entry(index, term, type_, stamp, payload, head))
            hashes.append(hashed)
            max_bytes -= len(payload)
            if max_bytes <= 0:
                break
        return entries, hashes

    def of_types(self, *types: int) -> Sequence[Entry]:
        """All entries of these types above the base, ascending."""
        marks = ", ".join("?" * len(types))
        rows = self.db.execute(
            f"SELECT {ENTRY} FROM raft_log WHERE type IN ({marks}) AND idx > ? ORDER BY idx",
            (*types, self.base.index),
        )
        return [Entry(*row) for row in rows]

    def _last_index(self) -> int:
        row = self.db.execute("SELECT max(idx) FROM raft_log").fetchone()
        return max(int(row[0] or 0), self.base.index)


def disk_full(path: Path) -> DiskFull:
    """The error for a write that found no room."""
    return DiskFull(
        N_("The disk is full, so nothing new can be saved"),
        where=str(path.parent),
        next_step=N_("Free some space: the node goes on by itself, and nothing was lost."),
    )
