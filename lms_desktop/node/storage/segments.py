"""The segment store: metadata in the database, and index and payload files next to it.

A segment becomes part of the log when it is registered in `raft_segments`. Any other files are leftovers or
still in progress. A purge writes tombstones to `raft_erasures`, which mask the file's contents until it is
rewritten, so the purge takes effect atomically with its transaction.
"""

import sqlite3
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from itertools import pairwise
from typing import Final

from lms_desktop.node.storage import segment_format
from lms_desktop.node.storage.segment_files import PayloadWriter, SegmentFileSystem, open_payload_writer
from lms_desktop.node.storage.segment_format import (
    CHECKPOINT_INTERVAL,
    SEGMENT_SIZE,
    IndexRecord,
    SegmentCorruptError,
    SegmentIndex,
    SegmentReadError,
)
from lms_desktop.protocol.consensus import (
    LOG_START,
    Configuration,
    Entry,
    Position,
    decode_configuration,
    encode_configuration,
)
from lms_desktop.trust.envelope import next_head
from lms_desktop.trust.hashes import hash_segment_row
from lms_desktop.trust.primitives import HASH_BYTES
from lms_desktop.wire import encode

ENTRY_COLUMNS: Final = "idx, term, type, timestamp, payload, head"
"""The `raft_log` columns, in the order of `Entry`'s fields."""
IndexedConfigurations = Sequence[tuple[int, Configuration]]


class SegmentStore:
    """Reads and writes the segments of one log, each of `size` entries.

    Methods marked thread-safe use only the files. The others must run on the database's thread. Reads raise
    `SegmentCorruptError` if a segment is missing or corrupt, and file writes raise `OSError`.
    """

    def __init__(self, db: sqlite3.Connection, files: SegmentFileSystem, size: int = SEGMENT_SIZE) -> None:
        self._db = db
        self._files = files
        self.size = size

    # --- Reading ---

    def base(self) -> Position:
        """Return the position of the last entry stored in a segment, or index 0 if there is none."""
        row = self._db.execute(
            "SELECT number, term, timestamp, checkpoints FROM raft_segments ORDER BY number DESC LIMIT 1"
        ).fetchone()
        if row is None:
            return LOG_START
        number, term, timestamp, checkpoints = row
        return Position((number + 1) * self.size, term, checkpoints[-HASH_BYTES:], timestamp)

    def history(self) -> list[tuple[int, Configuration]]:
        """Return (index, configuration) for every configuration in the segments, in log order."""
        rows = self._db.execute("SELECT idx, configuration FROM raft_history ORDER BY idx")
        return [(index, decode_configuration(payload)[0]) for index, payload in rows]

    def checkpoints(self, number: int) -> bytes:
        """Return the concatenated checkpoint hashes of a registered segment."""
        row = self._db.execute("SELECT checkpoints FROM raft_segments WHERE number = ?", (number,)).fetchone()
        if row is None:
            raise SegmentCorruptError(number, "is not registered")
        return bytes(row[0])

    def find_corrupt_metadata(self) -> int | None:
        """Return the number of the first segment whose database rows fail their hash check, if any."""
        rows = self._db.execute(
            "SELECT number, term, timestamp, checkpoints, hash FROM raft_segments ORDER BY number"
        )
        for expected, (*row, digest) in enumerate(rows.fetchall()):
            history = self._db.execute(
                "SELECT idx, configuration FROM raft_history WHERE idx > ? AND idx <= ? ORDER BY idx",
                (expected * self.size, (expected + 1) * self.size),
            )
            if row[0] != expected or _row_hash(row, history.fetchall()) != digest:
                return expected
        return None

    def head_at(self, index: int, checkpoints: bytes | None = None) -> bytes:
        """Return the head hash at a log index. Pass `checkpoints` if the segment is not registered yet."""
        number, offset = divmod(index - 1, self.size)
        checkpoints = checkpoints or self.checkpoints(number)
        if (offset + 1) % CHECKPOINT_INTERVAL == 0 or offset + 1 == self.size:
            return segment_format.checkpoint_at(checkpoints, -(-(offset + 1) // CHECKPOINT_INTERVAL))
        return self._read_verified_records(number, checkpoints, offset, offset + 1)[0][1]

    def entries(self, lo: int, hi: int, max_bytes: int) -> list[Entry]:
        """Return entries in [lo, hi), stopping at the end of the segment or after about `max_bytes`.

        At least one entry is returned. Payloads are not verified.
        """
        number, start = divmod(lo - 1, self.size)
        stop = min(start + hi - lo, self.size)
        payloads = self.payloads(number, start, stop, max_bytes, self.erasures(lo, lo + stop - start))
        chained = self._read_verified_records(number, self.checkpoints(number), start, start + len(payloads))
        return [
            Entry(lo + offset, record.term, record.type, record.timestamp, payload, head)
            for offset, ((record, head), payload) in enumerate(zip(chained, payloads, strict=True))
        ]

    def erasures(self, lo: int, hi: int) -> dict[int, bytes]:
        """Return the tombstones in [lo, hi) that are not yet written to the files, by log index."""
        rows = self._db.execute("SELECT idx, payload FROM raft_erasures WHERE idx >= ? AND idx < ?", (lo, hi))
        return dict(rows.fetchall())

    def payloads(
        self, number: int, start: int, stop: int, max_bytes: int, erasures: Mapping[int, bytes]
    ) -> list[bytes]:
        """Read at least one unverified payload from a segment. Thread-safe.

        Args:
            number: The segment number.
            start: The first entry, as a 0-based offset within the segment.
            stop: The offset after the last entry.
            max_bytes: Stop once this much payload has been read.
            erasures: Tombstones to return in place of the stored payloads, by log index.
        """
        offsets = self._offsets(number, start, stop)
        first = offsets[0]
        count = next(
            (count for count, end in enumerate(offsets[1:], 1) if end - first >= max_bytes), stop - start
        )
        length = offsets[count] - first
        data = self._read(
            number, _payloads_filename(number), segment_format.payloads_start(self.size) + first, length
        )
        if len(data) != length:
            raise SegmentCorruptError(number, "has a truncated payload file")
        stored = [data[offsets[offset] - first : offsets[offset + 1] - first] for offset in range(count)]
        lo = number * self.size + 1 + start
        return (
            [erasures.get(index, payload) for index, payload in enumerate(stored, lo)] if erasures else stored
        )

    def _offsets(self, number: int, start: int, stop: int) -> Sequence[int]:
        """Return the start offsets of payloads [start, stop), followed by the end of the last."""
        name = _payloads_filename(number)
        segment_format.check_payloads_header(
            number, self.size, self._read(number, name, 0, segment_format.PAYLOADS_HEADER_BYTES)
        )
        table = self._read(number, name, *segment_format.offset_table_range(self.size, start, stop))
        return segment_format.decode_offsets(number, stop - start + 1, table)

    def _iter_batches(self, number: int, erasures: Mapping[int, bytes]) -> Iterator[tuple[int, list[bytes]]]:
        """Yield all payloads in order, as (offset of the first entry, batch)."""
        start = 0
        while start < self.size:
            stop = min(start + segment_format.BATCH_ENTRIES, self.size)
            batch = self.payloads(number, start, stop, segment_format.BATCH_BYTES, erasures)
            yield start, batch
            start += len(batch)

    def read_index(self, number: int) -> bytes:
        """Return the unverified contents of a segment's index file. Thread-safe."""
        return self._read(number, _index_filename(number), 0, segment_format.index_file_size(self.size) + 1)

    def verify(self, number: int, head: bytes, erasures: Mapping[int, bytes]) -> SegmentIndex:
        """Verify a segment's index and payloads against the head hash of its last entry. Thread-safe."""
        segment = segment_format.verify_index(number, self.size, self.read_index(number), head)
        self.verify_payloads(number, segment.records(), erasures)
        return segment

    def verify_payloads(
        self, number: int, records: Sequence[IndexRecord], erasures: Mapping[int, bytes]
    ) -> list[tuple[int, bytes]]:
        """Verify every payload against its index record. Thread-safe.

        Returns:
            (offset in segment, payload) for each configuration entry.
        """
        configurations = []
        for start, payloads in self._iter_batches(number, erasures):
            batch = records[start : start + len(payloads)]
            invalid = segment_format.find_invalid_payload(batch, payloads)
            if invalid is not None:
                raise SegmentCorruptError(
                    number, f"has a corrupt payload at entry {number * self.size + 1 + start + invalid}"
                )
            configurations += segment_format.configuration_payloads(start, batch, payloads)
        return configurations

    def _read_verified_records(
        self, number: int, checkpoints: bytes, start: int, stop: int
    ) -> list[tuple[IndexRecord, bytes]]:
        """Return (record, head hash) for entries [start, stop), verified against the next checkpoint."""
        checkpoint = start // CHECKPOINT_INTERVAL
        offset = checkpoint * CHECKPOINT_INTERVAL
        head = segment_format.checkpoint_at(checkpoints, checkpoint)
        length = (
            min(-(-stop // CHECKPOINT_INTERVAL) * CHECKPOINT_INTERVAL, self.size) - offset
        ) * segment_format.RECORD_BYTES
        data = self._read(
            number,
            _index_filename(number),
            segment_format.INDEX_HEADER_BYTES + offset * segment_format.RECORD_BYTES,
            length,
        )
        if len(data) != length:
            raise SegmentCorruptError(number, "has a truncated index")
        verified = []
        first = number * self.size
        for record in segment_format.decode_records(data):
            offset += 1
            head = next_head(head, first + offset, *record)
            if start < offset <= stop:
                verified.append((record, head))
            if offset % CHECKPOINT_INTERVAL == 0 or offset == self.size:
                checkpoint += 1
                if head != segment_format.checkpoint_at(checkpoints, checkpoint):
                    raise SegmentCorruptError(
                        number, f"has a corrupt index before entry {first + offset + 1}"
                    )
        return verified

    def _read(self, number: int, name: str, start: int, length: int) -> bytes:
        try:
            return self._files.read(name, start, length)
        except FileNotFoundError as error:
            raise SegmentCorruptError(number, "is missing") from error
        except OSError as error:
            raise SegmentReadError(number, f"cannot be read ({error.strerror or error})") from error

    # --- Writing files ---

    def write_index(self, segment: SegmentIndex) -> None:
        """Durably write a segment's index file. Thread-safe."""
        name = _index_filename(segment.number)
        temp_name = self._files.create_temp(name)
        try:
            self._files.write(temp_name, 0, segment.data)
            self._files.commit(temp_name, name)
        finally:
            self._files.discard(temp_name)

    def payload_writer(self, number: int) -> AbstractContextManager[PayloadWriter]:
        """Open a writer for a segment's payloads. Its output is discarded on exit unless committed."""
        return open_payload_writer(self._files, _payloads_filename(number), number, self.size)

    def rewrite(self, number: int, erasures: Mapping[int, bytes]) -> None:
        """Replace purged payloads with their tombstones in a segment's file. Thread-safe and idempotent.

        The payloads are first zeroed in place, so that they do not survive in the old file's freed blocks.
        """
        data_start = segment_format.payloads_start(self.size)
        ranges = [
            (data_start + start, end - start)
            for index, (start, end) in enumerate(
                pairwise(self._offsets(number, 0, self.size)), number * self.size + 1
            )
            if index in erasures
        ]
        self._files.zero(_payloads_filename(number), ranges)
        with self.payload_writer(number) as writer:
            for _, payloads in self._iter_batches(number, erasures):
                writer.add(payloads)
            writer.commit()

    def quarantine(self, number: int) -> list[str]:
        """Rename a corrupt segment's files and return their new names. Thread-safe."""
        new_names = []
        for name in (_index_filename(number), _payloads_filename(number)):
            try:
                new_names.append(self._files.quarantine(name))
            except FileNotFoundError:
                continue
        return new_names

    def remove_quarantined(self, number: int) -> None:
        """Delete a repaired segment's quarantined files, which may contain data that was since purged."""
        for name in (_index_filename(number), _payloads_filename(number)):
            self._files.remove_quarantined(name)

    # --- Writing metadata (in the open transaction) ---

    def register(self, segment: SegmentIndex, history: IndexedConfigurations) -> None:
        """Record a segment and its configurations. Its files must already be durable."""
        last = segment.last
        row = (segment.number, last.term, last.timestamp, segment.checkpoints)
        encoded = [(index, encode_configuration(configuration, 0)) for index, configuration in history]
        self._db.execute("INSERT INTO raft_segments VALUES (?, ?, ?, ?, ?)", (*row, _row_hash(row, encoded)))
        self._db.executemany("INSERT INTO raft_history VALUES (?, ?)", encoded)

    def erase(self, index: int, payload: bytes) -> None:
        """Mask the entry at `index` with the tombstone `payload` until its file is rewritten."""
        self._db.execute("INSERT OR REPLACE INTO raft_erasures VALUES (?, ?)", (index, payload))

    def clear_erasures(self, number: int, erasures: Mapping[int, bytes]) -> None:
        """Delete pending tombstones that have been written to the segment's file."""
        self._db.executemany(
            "DELETE FROM raft_erasures WHERE idx = ? AND payload = ?", list(erasures.items())
        )

    def next_to_rewrite(self) -> int | None:
        """Return the number of the first segment whose file still contains purged data, if any."""
        row = self._db.execute("SELECT idx FROM raft_erasures ORDER BY idx LIMIT 1").fetchone()
        return None if row is None else (int(row[0]) - 1) // self.size

    def unregister_all(self) -> None:
        """Delete the metadata of all segments, leaving their files in place."""
        for table in ("raft_segments", "raft_history", "raft_erasures"):
            self._db.execute(f"DELETE FROM {table}")

    def remove_files(self) -> None:
        """Delete all segment files. Call this after `unregister_all` is committed."""
        self._files.remove_all()


def _row_hash(row: Sequence[int | bytes], history: Sequence[tuple[int, bytes]]) -> bytes:
    return hash_segment_row(encode((*row, history)))


def _index_filename(number: int) -> str:
    return f"{number:06}.index"


def _payloads_filename(number: int) -> str:
    return f"{number:06}.data"


class TieredLogReader:
    """A `LogReader` over both tiers: segments up to the base and `raft_log` rows after it.

    It works on any connection to the database, even while a running node compacts the log between two
    queries. Reads raise `SegmentCorruptError` if a segment is missing or corrupt.
    """

    def __init__(self, db: sqlite3.Connection, segments: SegmentStore) -> None:
        self._db = db
        self._segments = segments

    def entry(self, index: int) -> Entry | None:
        """Return the entry at `index`, or None if there is none."""
        entries = self.entries(index, index + 1, 1) if index > 0 else ()
        return entries[0] if entries else None

    def entries(self, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        """Return entries in [lo, hi), limited to about `max_bytes` but at least one if any exist."""
        entries: list[Entry] = []
        while lo < hi and max_bytes > 0:
            batch = self._read_batch(lo, hi, max_bytes)
            if not batch:
                break
            entries += batch
            lo = batch[-1].index + 1
            max_bytes -= sum(len(entry.payload) for entry in batch)
        return entries

    def head_at(self, index: int) -> bytes:
        """Return the head hash of the entry at `index`, which must exist."""
        if index > self._segments.base().index:
            row = self._db.execute("SELECT head FROM raft_log WHERE idx = ?", (index,)).fetchone()
            if row is not None:
                return bytes(row[0])
        return self._segments.head_at(index)

    def _read_batch(self, lo: int, hi: int, max_bytes: int) -> list[Entry]:
        if lo <= self._segments.base().index:
            return self._segments.entries(lo, hi, max_bytes)
        entries = self.read_rows(lo, hi, max_bytes)
        if not entries and lo <= self._segments.base().index:  # Compacted between the two queries.
            return self._segments.entries(lo, hi, max_bytes)
        return entries

    def read_rows(self, lo: int, hi: int, max_bytes: int) -> list[Entry]:
        """Like `entries`, but read only from the `raft_log` table."""
        entries: list[Entry] = []
        size = 0
        rows = self._db.execute(
            f"SELECT {ENTRY_COLUMNS} FROM raft_log WHERE idx >= ? AND idx < ? ORDER BY idx", (lo, hi)
        )
        for row in rows:
            entries.append(Entry(*row))
            size += len(entries[-1].payload)
            if size >= max_bytes:
                break
        return entries
