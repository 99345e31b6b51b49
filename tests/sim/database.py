"""A disk that holds the real `Storage`, its segments too: SQLite in memory, whose bytes survive a power cut
as they were at the last commit, or with a write-ahead log that is torn; and files (`files`).

At each start the product's own checks say what is damaged. What they do not find must be as the model of it
(`Disk`) says that it was left: a product that overlooks damage fails, and one that sees some where none is.
"""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import msgpack
from msgspec.structs import replace

from lms_desktop.node.ledger.audit import TAIL, first_altered
from lms_desktop.node.raft.types import Stored
from lms_desktop.node.storage import compaction, database
from lms_desktop.node.storage.segment_format import SegmentDamaged, SpineWriter, prove
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.consensus import Configuration, Entry, Position
from lms_desktop.trust.envelope import payload_hash
from lms_desktop.trust.primitives import HASH_BYTES
from tests.sim.disk import SIZE, Disk, Image, Write, configuration_of
from tests.sim.files import MemoryFiles, PowerCut, spoil
from tests.sim.tables import Tables
from tests.sim.violation import require

_LEDGER = "ledger.db"
_PATH = Path("in memory") / _LEDGER
_SEALED = (".spine", ".bodies")
_TABLE = "CREATE TABLE IF NOT EXISTS sim (id INTEGER PRIMARY KEY, tables BLOB, again BLOB)"


class Database(Disk):
    """As `Disk`, with everything in the real Storage too."""

    def __init__(self, counts: Counter[str]) -> None:
        super().__init__(counts)
        self._kept: dict[str, bytes] = {}
        self._image: bytes | None = None  # the database's bytes while the power is off
        self._steps: compaction.Steps | None = None
        self._job: compaction.Job | None = None  # what a step of it does to files, under way

    def found(self, payload: bytes) -> None:
        super().found(payload)
        self._begin()
        self._storage.write(self.hard_state, None, self.log)
        self._storage.commit()
        self._shut()

    def _begin(self) -> None:
        db = sqlite3.connect(":memory:", isolation_level=None)
        if self._image is not None:
            db.deserialize(self._image)
        try:
            database.begin(_PATH, db)
            self._files = MemoryFiles(self._kept)
            self._storage = Storage(_PATH, db, self._files, SIZE)
            if self._storage.segments.altered() is not None:
                raise database.damage("rows of a segment were altered")
            db.execute(_TABLE)
        except BaseException:
            db.close()
            raise
        self._image = None

    def _shut(self) -> None:
        """The process is gone: what was not committed never was."""
        db = self._storage.db
        db.execute("ROLLBACK")
        self._image = db.serialize()
        db.close()
        self._steps = self._job = None

    # --- writing ---------------------------------------------------------------------------------------

    def complete(self) -> int:
        write = self.pending[0]
        if write.install is not None:
            self._steps = self._job = None  # what was being made lies in a fetched segment
            self._storage.install(write.install)
        _put(self._storage, write)
        self._storage.commit()
        return super().complete()

    def cut_off(self, random: Random) -> None:
        if self._job is not None:
            self._files.fail_after(random.randrange(5))
            try:
                self._job()
            except PowerCut:
                self.counts["segments half written"] += 1
        lost, torn = self._files.leave(random)
        self.counts["segment files lost"] += lost
        self.counts["segment files torn"] += torn
        self._shut()
        if self.pending and self.pending[0].install is None:
            self._tear(self.pending[0], random)
            self.counts["transactions torn"] += 1

    def _tear(self, write: Write, random: Random) -> None:
        """Of the transaction a part is in SQLite's write-ahead log: none of it may come back, and all before
        it must."""
        assert self._image is not None
        with TemporaryDirectory() as folder:
            path = Path(folder, _LEDGER)
            wal = path.with_name(_LEDGER + "-wal")
            path.write_bytes(self._image)
            db = sqlite3.connect(path, isolation_level=None)
            db.execute("PRAGMA journal_mode=WAL")
            database.begin(path, db)
            db.execute("COMMIT")
            db.execute("PRAGMA synchronous=OFF")
            db.execute("BEGIN IMMEDIATE")
            storage = Storage(path, db, MemoryFiles(dict(self._kept)), SIZE)
            db.execute(_TABLE)
            storage.write(storage.hard_state(), None, ())
            storage.commit()
            before = wal.stat().st_size
            _put(storage, write)
            storage.commit()
            main, log = path.read_bytes(), wal.read_bytes()
            db.close()
            end = random.randrange(before, len(log))
            path.write_bytes(main)
            wal.write_bytes(log[:end] + random.randbytes(random.choice((0, 0, 512, 4096))))
            try:
                db = database.connect(path)
            except sqlite3.DatabaseError as error:
                require(False, "a torn transaction is no damage", error)
            db.execute("ROLLBACK")
            db.execute("PRAGMA journal_mode=DELETE")
            self._image = db.serialize()
            db.close()

    # --- segments --------------------------------------------------------------------------------------

    def compact(self, applied: int, wanted: int | None) -> Position | None:
        """A step of the real compaction, which takes several: a job on files is done when the next begins."""
        if self._job is not None:
            job, self._job = self._job, None
            job()
        if self._steps is None and compaction.due(self._storage, applied, wanted):
            self._steps = compaction.compact(self._storage, configuration_of)
        if self._steps is None:
            return None
        before = self._storage.base
        try:
            self._job = next(self._steps)
        except StopIteration:
            self._steps = None
        if self._storage.base == before:
            return None
        self._storage.commit()
        self.base = self._storage.base.index
        self.hard_state = replace(self.hard_state, commit=max(self.hard_state.commit, self.base))
        return self._storage.base

    def stage(self, entries: Sequence[Entry]) -> None:
        number = entries[0].index // SIZE
        self._fetched(number, self.staged_head(self.staged), entries)
        proven = prove(number, SIZE, self._storage.segments.spine(number), entries[-1].head)
        self._storage.stage(proven, compaction.configurations(entries, configuration_of))
        super().stage(entries)

    def staged_head(self, index: int) -> bytes:
        head = super().staged_head(index)
        if index > self.base:
            require(self._storage.staged_head(index) == head, "staged heads are true", index)
        return head

    def _fetched(self, number: int, before: bytes, entries: Sequence[Entry]) -> None:
        """Make a segment's files of what another machine gave."""
        sealing = SpineWriter(number, SIZE, before)
        sealing.add(entries, [payload_hash(entry.type, entry.payload) for entry in entries])
        segments = self._storage.segments
        segments.write_spine(sealing.sealed())
        with segments.drafted(number) as draft:
            draft.add([entry.payload for entry in entries])
            draft.keep()

    def heal(self, entries: Sequence[Entry]) -> None:
        number = entries[0].index // SIZE
        segments = self._storage.segments
        self._fetched(number, segments.heads(number)[:HASH_BYTES], entries)
        segments.check(number, segments.heads(number)[-HASH_BYTES:], {})
        super().heal(entries)

    def staged_history(self, position: Position) -> Sequence[tuple[int, Configuration]]:
        return self._storage.staged_history(position)

    def segment(self, end: int) -> Sequence[Entry]:
        return self._storage.entries(end - SIZE + 1, end + 1, 1 << 30)

    # --- what befalls it while the power is off --------------------------------------------------------

    def image(self) -> Image:
        image = super().image()
        image.files.update(self._kept)
        image.files[_LEDGER] = self._storage.db.serialize() if self._image is None else self._image
        return image

    def restore(self, image: Image) -> None:
        super().restore(image)
        self._kept = dict(image.files)
        self._image = self._kept.pop(_LEDGER, None)

    def spoil(self, held: int, random: Random) -> bool:
        numbers = [n for n in range(min(self.base, held) // SIZE) if n not in self.missing]
        if not numbers:
            return False
        spoil(self._kept, f"{random.choice(numbers):06}{random.choice(_SEALED)}", random)
        self.spoilt = True
        return True

    def _sealed(self) -> int:
        """How many segments the log has."""
        return self.base // SIZE

    def damage(self, random: Random) -> bool:
        """A byte, or some, or a whole page, are not what they were; more often where there is something."""
        if self._image is None:
            return False
        data = bytearray(self._image)
        places = [random.randrange(len(data)) for _ in range(4)]
        place = next((place for place in places if data[place]), places[0])
        length = random.choice((1, 64, 4096))
        start = place // length * length
        data[start : start + length] = random.randbytes(len(data[start : start + length]))
        self._image = bytes(data)
        self.damaged = True
        return True

    def adopt(self, incarnation: bytes) -> None:
        super().adopt(incarnation)
        self._begin()
        self._storage.adopt(incarnation)
        self._shut()

    # --- the next start --------------------------------------------------------------------------------

    def open(self) -> bool:
        self.boot += 1
        damaged, self.damaged = self.damaged, False
        wrong = self._what_is_wrong()
        if wrong:
            require(damaged, "no damage is seen where none is", wrong)
            self.counts["damage found"] += 1
            self.wipe()
            self._begin()
            return False
        if self.spoilt:
            self.spoilt = False
            self._check_segments()
        try:
            as_it_was = self._is_as_it_was()
        except sqlite3.DatabaseError:
            as_it_was = False
        require(as_it_was, "what was damaged is found" if damaged else "what was durable is there")
        return True

    def _what_is_wrong(self) -> str:
        """What the checks of the product, and of the tables, find at a start."""
        try:
            self._begin()
        except sqlite3.DatabaseError as error:
            if not database.is_damage(error):
                raise
            return str(error)
        storage = self._storage
        first = max(storage.base.index, storage.last_index - TAIL) + 1
        altered = first_altered(storage, first, storage.last_index)
        if altered is not None:
            return f"entry {altered} was altered"
        try:
            row = storage.db.execute("SELECT id, tables, again FROM sim").fetchone()
        except sqlite3.DatabaseError as error:  # the damage is in the names of its columns
            return str(error)
        return "the tables were altered" if row and row != (1, row[1], row[1]) else ""

    def _check_segments(self) -> None:
        """What the slow pass over segments does, before anybody reads them."""
        segments = self._storage.segments
        for number in range(self._sealed()):
            try:
                segments.check(number, segments.heads(number)[-HASH_BYTES:], {})
            except SegmentDamaged:
                if number not in self.missing:
                    self.counts["damaged segments found"] += 1
                    self.missing.add(number)
                    segments.set_aside(number)

    def _is_as_it_was(self) -> bool:
        """Whether the real one gives back what the model of it holds."""
        storage = self._storage
        if (storage.base.index, storage.last_index) != (self.base, len(self.log)):
            return False
        for number in range(self._sealed()):
            first = number * SIZE + 1
            if number not in self.missing and self._differs(first, first + SIZE - 1):
                return False
        stored = storage.stored(configuration_of)
        model = super().stored()
        row = storage.db.execute("SELECT tables FROM sim").fetchone()
        tables = Tables(*msgpack.unpackb(row[0], use_list=False)) if row else Tables()
        return bool(
            not self._differs(self.base + 1, len(self.log))
            and (stored.hard_state, stored.last) == (model.hard_state, model.last)
            and [*stored.history] == [*model.history]
            and tables == self.tables
        )

    def _differs(self, first: int, last: int) -> bool:
        return [*self.read(first, last)] != self.log[first - 1 : last]

    def stored(self) -> Stored:
        return self._storage.stored(configuration_of)

    def read(self, first: int, last: int) -> Sequence[Entry]:
        found: list[Entry] = []
        while first + len(found) <= last:
            part = self._storage.entries(first + len(found), last + 1, 1 << 20)
            if not part:
                break
            found += part
        return found

    def entries(self, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        require(1 <= lo < hi <= len(self.log) + 1, "the core reads what is durable", lo)
        return self._storage.entries(lo, hi, max_bytes)


def _put(storage: Storage, write: Write) -> None:
    """All of a transaction; the tables twice, because no check of the product's knows them."""
    storage.write(write.hard_state, write.truncate_from, write.entries)
    if write.tables is not None:
        packed = msgpack.packb(write.tables)
        storage.db.execute("INSERT OR REPLACE INTO sim VALUES (1, ?, ?)", (packed, packed))
