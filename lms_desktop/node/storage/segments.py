"""The segments of one log: their heads in its database, their spines and bodies in files beside it.

A segment counts from the transaction that enters it into `raft_segments`; files of others are leftovers or on
their way. What a purge took out of bodies lies in `raft_erasures`, and hides what the file still holds, until
the file is rewritten: so a purge is done with its transaction, whatever crashes.
"""

import sqlite3
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from itertools import pairwise
from typing import Final

from lms_desktop.node.storage import segment_format as layout
from lms_desktop.node.storage.segment_files import Files, SegmentDraft, drafted
from lms_desktop.node.storage.segment_format import (
    SIZE,
    STRIDE,
    SegmentDamaged,
    SegmentUnreadable,
    Spine,
    SpineRecord,
)
from lms_desktop.protocol.consensus import (
    START,
    Configuration,
    Entry,
    Position,
    decode_configuration,
    encode_configuration,
)
from lms_desktop.trust.envelope import next_head
from lms_desktop.trust.primitives import HASH_BYTES, hash_, tag
from lms_desktop.trust.wire import encode

SCHEMA: Final = """
CREATE TABLE IF NOT EXISTS raft_segments (
    number INTEGER PRIMARY KEY, term INTEGER NOT NULL, stamp INTEGER NOT NULL, heads BLOB NOT NULL,
    hash BLOB NOT NULL) STRICT;
CREATE TABLE IF NOT EXISTS raft_history (idx INTEGER PRIMARY KEY, configuration BLOB NOT NULL) STRICT;
CREATE TABLE IF NOT EXISTS raft_erasures (idx INTEGER PRIMARY KEY, payload BLOB NOT NULL) STRICT;
"""
"""`raft_segments`: of each segment the term and stamp of its last entry, its heads, and a hash over these and
its rows of `raft_history`, the configurations that it brought. `raft_erasures`: what a purge left of payloads
whose files still hold them whole."""

ENTRY: Final = "idx, term, type, stamp, payload, head"
"""The columns of `raft_log` that make an `Entry`."""
History = Sequence[tuple[int, Configuration]]
_ROW_TAG: Final = tag("raft-segment")


class Segments:
    """Reads and writes them. Methods that say so work on files alone, and may be called from any thread."""

    def __init__(self, db: sqlite3.Connection, files: Files, size: int = SIZE) -> None:
        self._db = db
        self._files = files
        self.size = size

    # --- reading ---

    def base(self) -> Position:
        """The last entry that lies in segments."""
        row = self._db.execute(
            "SELECT number, term, stamp, heads FROM raft_segments ORDER BY number DESC LIMIT 1"
        ).fetchone()
        if row is None:
            return START
        number, term, stamp, heads = row
        return Position((number + 1) * self.size, term, heads[-HASH_BYTES:], stamp)

    def history(self) -> list[tuple[int, Configuration]]:
        """The configurations that segments brought, each with its index, ascending."""
        rows = self._db.execute("SELECT idx, configuration FROM raft_history ORDER BY idx")
        return [(index, decode_configuration(payload)[0]) for index, payload in rows]

    def heads(self, number: int) -> bytes:
        """The heads of a segment that counts. Raises SegmentDamaged where there is none of that number."""
        row = self._db.execute("SELECT heads FROM raft_segments WHERE number = ?", (number,)).fetchone()
        if row is None:
            raise SegmentDamaged(number, "is not here")
        return bytes(row[0])

    def altered(self) -> int | None:
        """The number of the first segment whose rows a disk altered, None where all are right."""
        rows = self._db.execute("SELECT number, term, stamp, heads, hash FROM raft_segments ORDER BY number")
        for expected, (*row, hashed) in enumerate(rows.fetchall()):
            history = self._db.execute(
                "SELECT idx, configuration FROM raft_history WHERE idx > ? AND idx <= ? ORDER BY idx",
                (expected * self.size, (expected + 1) * self.size),
            )
            if row[0] != expected or _row_hash(row, history.fetchall()) != hashed:
                return expected
        return None

    def head_at(self, index: int, heads: bytes | None = None) -> bytes:
        """The head of an entry of a segment; of one that does not count yet, by its `heads`. Raises
        SegmentDamaged."""
        number, place = divmod(index - 1, self.size)
        heads = heads or self.heads(number)
        if (place + 1) % STRIDE == 0 or place + 1 == self.size:
            return layout.head_at(heads, -(-(place + 1) // STRIDE))
        return self._chained(number, heads, place, place + 1)[0][1]

    def entries(self, lo: int, hi: int, max_bytes: int) -> list[Entry]:
        """Entries from `lo` on, to `hi` - 1 or the end of lo's segment, cut after about `max_bytes` of
        payload; at least one. Payloads are as the file has them, not checked. Raises SegmentDamaged."""
        number, start = divmod(lo - 1, self.size)
        stop = min(start + hi - lo, self.size)
        payloads = self.payloads(number, start, stop, max_bytes, self.erasures(lo, lo + stop - start))
        chained = self._chained(number, self.heads(number), start, start + len(payloads))
        return [
            Entry(lo + place, record.term, record.type, record.stamp, payload, head)
            for place, ((record, head), payload) in enumerate(zip(chained, payloads, strict=True))
        ]

    def erasures(self, lo: int, hi: int) -> dict[int, bytes]:
        """What a purge left of entries lo .. hi - 1 whose files hold more."""
        rows = self._db.execute("SELECT idx, payload FROM raft_erasures WHERE idx >= ? AND idx < ?", (lo, hi))
        return dict(rows.fetchall())

    def payloads(
        self, number: int, start: int, stop: int, max_bytes: int, erasures: Mapping[int, bytes]
    ) -> list[bytes]:
        """Payloads start .. stop - 1 of a segment's file, with `erasures` in their place, cut after about
        `max_bytes`; at least one. Files alone. Raises SegmentDamaged."""
        offsets = self._offsets(number, start, stop)
        first = offsets[0]
        count = next(
            (count for count, end in enumerate(offsets[1:], 1) if end - first >= max_bytes), stop - start
        )
        length = offsets[count] - first
        data = self._read(number, _bodies(number), layout.payloads_start(self.size) + first, length)
        if len(data) != length:
            raise SegmentDamaged(number, "has bodies that end early")
        whole = [data[offsets[place] - first : offsets[place + 1] - first] for place in range(count)]
        lo = number * self.size + 1 + start
        return (
            [erasures.get(index, payload) for index, payload in enumerate(whole, lo)] if erasures else whole
        )

    def _offsets(self, number: int, start: int, stop: int) -> Sequence[int]:
        """Where payloads start .. stop - 1 begin among all, and where the last ends."""
        name = _bodies(number)
        layout.check_bodies_start(number, self.size, self._read(number, name, 0, layout.BODIES_START))
        table = self._read(number, name, *layout.offsets_place(self.size, start, stop))
        return layout.decode_offsets(number, stop - start + 1, table)

    def _pieces(self, number: int, erasures: Mapping[int, bytes]) -> Iterator[tuple[int, list[bytes]]]:
        """All payloads in order, as `payloads` has them, some at a time, each time with the place of the
        first."""
        start = 0
        while start < self.size:
            stop = min(start + layout.PIECE_ENTRIES, self.size)
            piece = self.payloads(number, start, stop, layout.PIECE_BYTES, erasures)
            yield start, piece
            start += len(piece)

    def spine(self, number: int) -> bytes:
        """A spine's file, not checked. Files alone. Raises SegmentDamaged where it is not here."""
        return self._read(number, _spine(number), 0, layout.spine_bytes(self.size) + 1)

    def check(self, number: int, head: bytes, erasures: Mapping[int, bytes]) -> Spine:
        """Read all of a segment and prove it by the head after it. Files alone. Raises SegmentDamaged."""
        sealed = layout.prove(number, self.size, self.spine(number), head)
        self.check_bodies(number, sealed.records(), erasures)
        return sealed

    def check_bodies(
        self, number: int, records: Sequence[SpineRecord], erasures: Mapping[int, bytes]
    ) -> list[tuple[int, bytes]]:
        """Check all bodies by the records of their spine; returns the payloads in CONFIGURING with their
        places. Files alone. Raises SegmentDamaged."""
        configuring = []
        for start, payloads in self._pieces(number, erasures):
            part = records[start : start + len(payloads)]
            false = layout.first_false(part, payloads)
            if false is not None:
                raise SegmentDamaged(
                    number, f"has a false body at entry {number * self.size + 1 + start + false}"
                )
            configuring += layout.of_configurations(start, part, payloads)
        return configuring

    def _chained(self, number: int, heads: bytes, start: int, stop: int) -> list[tuple[SpineRecord, bytes]]:
        """Records start .. stop - 1 of a spine with their heads, each proven by the next kept head."""
        stride = start // STRIDE
        place = stride * STRIDE
        head = layout.head_at(heads, stride)
        length = (min(-(-stop // STRIDE) * STRIDE, self.size) - place) * layout.RECORD
        data = self._read(number, _spine(number), layout.SPINE_START + place * layout.RECORD, length)
        if len(data) != length:
            raise SegmentDamaged(number, "has a spine that ends early")
        found = []
        first = number * self.size
        for record in layout.records(data):
            place += 1
            head = next_head(head, first + place, *record)
            if start < place <= stop:
                found.append((record, head))
            if place % STRIDE == 0 or place == self.size:
                stride += 1
                if head != layout.head_at(heads, stride):
                    raise SegmentDamaged(number, f"has a false spine before entry {first + place + 1}")
        return found

    def _read(self, number: int, name: str, start: int, length: int) -> bytes:
        try:
            return self._files.read(name, start, length)
        except FileNotFoundError as error:
            raise SegmentDamaged(number, "is lost") from error
        except OSError as error:
            raise SegmentUnreadable(number, f"cannot be read ({error.strerror or error})") from error

    # --- writing files ---

    def write_spine(self, sealed: Spine) -> None:
        """Make a spine durable. Files alone. Raises OSError."""
        name = _spine(sealed.number)
        draft = self._files.draft(name)
        try:
            self._files.write(draft, 0, sealed.spine)
            self._files.keep(draft, name)
        finally:
            self._files.remove(draft)

    def drafted(self, number: int) -> AbstractContextManager[SegmentDraft]:
        """Bodies on their way, gone at the end unless they were kept."""
        return drafted(self._files, _bodies(number), number, self.size)

    def rewrite(self, number: int, erasures: Mapping[int, bytes]) -> None:
        """Take out of the bodies' file what these replace: first by zeros in its place, so that nothing of it
        stays behind on the disk in a file that is gone, then by a new file. Files alone; begun again it ends
        the same. Raises OSError, SegmentDamaged.
        """
        begin = layout.payloads_start(self.size)
        ranges = [
            (begin + start, end - start)
            for index, (start, end) in enumerate(
                pairwise(self._offsets(number, 0, self.size)), number * self.size + 1
            )
            if index in erasures
        ]
        self._files.zero(_bodies(number), ranges)
        with self.drafted(number) as draft:
            for _, payloads in self._pieces(number, erasures):
                draft.add(payloads)
            draft.keep()

    def set_aside(self, number: int) -> list[str]:
        """Keep a damaged segment's files under other names; returns those. Files alone. Raises OSError."""
        aside = []
        for name in (_spine(number), _bodies(number)):
            try:
                aside.append(self._files.set_aside(name))
            except FileNotFoundError:
                continue
        return aside

    def remove_aside(self, number: int) -> None:
        """The segment is whole again: what was set aside of it may hold content that was erased since. Raises
        OSError."""
        for name in (_spine(number), _bodies(number)):
            self._files.remove_aside(name)

    # --- writing rows: in the open transaction ---

    def enter(self, sealed: Spine, history: History) -> None:
        """A segment whose files are durable counts from now on; `history` has its configurations."""
        last = sealed.last
        row = (sealed.number, last.term, last.stamp, sealed.heads)
        encoded = [(index, encode_configuration(configuration, 0)) for index, configuration in history]
        self._db.execute("INSERT INTO raft_segments VALUES (?, ?, ?, ?, ?)", (*row, _row_hash(row, encoded)))
        self._db.executemany("INSERT INTO raft_history VALUES (?, ?)", encoded)

    def erase(self, index: int, payload: bytes) -> None:
        """From now on this is the payload of the entry at `index`; its file is to be rewritten."""
        self._db.execute("INSERT OR REPLACE INTO raft_erasures VALUES (?, ?)", (index, payload))

    def erased(self, number: int, erasures: Mapping[int, bytes]) -> None:
        """The segment's file was rewritten with these."""
        self._db.executemany(
            "DELETE FROM raft_erasures WHERE idx = ? AND payload = ?", list(erasures.items())
        )

    def to_rewrite(self) -> int | None:
        """The number of a segment whose file holds what was purged, None where none does."""
        row = self._db.execute("SELECT idx FROM raft_erasures ORDER BY idx LIMIT 1").fetchone()
        return None if row is None else (int(row[0]) - 1) // self.size

    def forget(self) -> None:
        """No segment counts any more."""
        for table in ("raft_segments", "raft_history", "raft_erasures"):
            self._db.execute(f"DELETE FROM {table}")

    def remove_files(self) -> None:
        """Delete the files of segments that `forget` made count no more. Raises OSError."""
        self._files.remove_all()


def _row_hash(row: Sequence[int | bytes], history: Sequence[tuple[int, bytes]]) -> bytes:
    return hash_(_ROW_TAG, encode((*row, history)))


def _spine(number: int) -> str:
    return f"{number:06}.spine"


def _bodies(number: int) -> str:
    return f"{number:06}.bodies"


class StoredLog:
    """One log out of two tiers: segments up to the base, rows of `raft_log` after it. Raft's `LogReader`.

    Reads on any connection to the database: the node's own, or one beside a running node, whose log may move
    from rows to a segment between two questions. Raises SegmentDamaged where a segment is not here or not
    whole.
    """

    def __init__(self, db: sqlite3.Connection, segments: Segments) -> None:
        self._db = db
        self._segments = segments

    def entry(self, index: int) -> Entry | None:
        """The entry at `index`, None where there is none."""
        found = self.entries(index, index + 1, 1) if index > 0 else ()
        return found[0] if found else None

    def entries(self, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        """Entries lo .. hi - 1, cut after about `max_bytes` of payload, at least one where any exists."""
        found: list[Entry] = []
        while lo < hi and max_bytes > 0:
            part = self._some(lo, hi, max_bytes)
            if not part:
                break
            found += part
            lo = part[-1].index + 1
            max_bytes -= sum(len(entry.payload) for entry in part)
        return found

    def head_at(self, index: int) -> bytes:
        """The head of the entry at `index`, which exists."""
        if index > self._segments.base().index:
            row = self._db.execute("SELECT head FROM raft_log WHERE idx = ?", (index,)).fetchone()
            if row is not None:
                return bytes(row[0])
        return self._segments.head_at(index)

    def _some(self, lo: int, hi: int, max_bytes: int) -> list[Entry]:
        if lo <= self._segments.base().index:
            return self._segments.entries(lo, hi, max_bytes)
        found = self.rows(lo, hi, max_bytes)
        if not found and lo <= self._segments.base().index:  # it moved between the two questions
            return self._segments.entries(lo, hi, max_bytes)
        return found

    def rows(self, lo: int, hi: int, max_bytes: int) -> list[Entry]:
        """As `entries`, of those that lie in `raft_log` alone."""
        found: list[Entry] = []
        size = 0
        rows = self._db.execute(
            f"SELECT {ENTRY} FROM raft_log WHERE idx >= ? AND idx < ? ORDER BY idx", (lo, hi)
        )
        for row in rows:
            found.append(Entry(*row))
            size += len(found[-1].payload)
            if size >= max_bytes:
                break
        return found
