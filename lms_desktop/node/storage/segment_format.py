"""What a segment's two files hold. Integers are big-endian.

A *spine* is the same bytes on every machine, for ever:

    "LMSS\\x01" + first index u64 + count u32 + head before (32)
    then of each entry   term u64 + type u8 + stamp i64 + H(payload) (32)

so that whoever knows the head after its last entry knows that all of it is right: the chain runs through it.

*Bodies* are the payloads; a purge replaces some by what it leaves of them, whose H(payload) is the same:

    "LMSB\\x01" + first index u64 + count u32
    then count + 1 offsets u32, the first 0, into the payloads that follow end to end

Beside both, each machine keeps the *heads* of a segment in its database: the head before it, after each 64th
entry, and after the last. A reader starts at the nearest and goes on by the chain.
"""

import struct
import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final, NamedTuple, TypeVar

from msgspec.structs import astuple

from lms_desktop.node.errors import NodeError
from lms_desktop.protocol.consensus import CONFIGURING, Entry, Position
from lms_desktop.translation import N_
from lms_desktop.trust.envelope import COMMAND, next_head, payload_hash
from lms_desktop.trust.primitives import HASH_BYTES

SIZE: Final = 10_000
"""Entries in a segment, unless a test asks for fewer."""
STRIDE: Final = 64
"""Entries between two of the heads that are kept."""
MAX_BODIES_BYTES: Final = (1 << 32) - 1
MAX_PAYLOAD_BYTES: Final = 2 << 20
"""No message holds a larger one."""
PIECE_BYTES: Final = 1 << 20
"""Payload that is read, checked or written at a time, but for the last of it: a segment can have 640 MB."""
PIECE_ENTRIES: Final = 1024

_Item = TypeVar("_Item")
_SPINE: Final = b"LMSS\x01"
_BODIES: Final = b"LMSB\x01"
_spine_start = struct.Struct(">5sQI32s")
_bodies_start = struct.Struct(">5sQI")
_record = struct.Struct(">QBq32s")
SPINE_START: Final = _spine_start.size
BODIES_START: Final = _bodies_start.size
RECORD: Final = _record.size


class SegmentDamaged(NodeError):
    """A segment's bytes are not what they must be; `number` says of which."""

    def __init__(self, number: int, what: str) -> None:
        super().__init__(
            f"Segment {number} of this machine's ledger {what}",
            next_step=N_("It is fetched again from another machine by itself."),
        )
        self.number = number


class SegmentUnreadable(SegmentDamaged):
    """The disk or the system does not give a segment's bytes now, which proves nothing against them."""


class SpineRecord(NamedTuple):
    """What a spine says of one entry."""

    term: int
    type: int
    stamp: int
    payload_hash: bytes


@dataclass(frozen=True, slots=True)
class Spine:
    """A segment that was made or proven: `spine` as in its file, `heads` as in the database, and where the
    log stands after its last entry."""

    number: int
    spine: bytes
    heads: bytes
    last: Position

    def records(self) -> Sequence[SpineRecord]:
        """What the spine says of each entry."""
        return list(records(self.spine[SPINE_START:]))


def spine_bytes(size: int) -> int:
    """How long the spine of a segment of that size is."""
    return SPINE_START + size * RECORD


class SpineWriter:
    """Makes the segment of that number, which follows the head `before`, of its entries as they come."""

    def __init__(self, number: int, size: int, before: bytes) -> None:
        self._number = number
        self._size = size
        self._spine = bytearray(_spine_start.pack(_SPINE, number * size + 1, size, before))
        self._heads = bytearray(before)
        self._last = Position(number * size, 0, before, 0)

    def add(self, entries: Sequence[Entry], hashes: Sequence[bytes]) -> None:
        """Take the next entries, and what is known as H(payload) of each: that is believed of a command where
        it leads to the head. Raises SegmentDamaged where entries break the chain."""
        before = self._last.head
        for entry, hashed in zip(entries, hashes, strict=True):
            index, term, type_, stamp, payload, head = astuple(entry)
            if type_ != COMMAND or next_head(before, index, term, type_, stamp, hashed) != head:
                hashed = payload_hash(type_, payload)
                if next_head(before, index, term, type_, stamp, hashed) != head:
                    raise SegmentDamaged(self._number, f"cannot be made: entry {index} breaks the head chain")
            self._spine += _record.pack(term, type_, stamp, hashed)
            place, before = index - self._number * self._size, head
            if place % STRIDE == 0 or place == self._size:
                self._heads += head
        self._last = entries[-1].position

    def sealed(self) -> Spine:
        """The whole, once all of its entries came."""
        return Spine(self._number, bytes(self._spine), bytes(self._heads), self._last)


def prove(number: int, size: int, spine: bytes, head: bytes) -> Spine:
    """Return the segment that the bytes of a spine stand for. Raises SegmentDamaged unless it is that one,
    and `head` the head after it."""
    before = head_before(number, size, spine)
    heads, after, index = [before], before, number * size
    record = SpineRecord(0, 0, 0, b"")
    for count, record in enumerate(_breathing(records(spine[SPINE_START:])), 1):
        after = next_head(after, index + count, *record)
        if count % STRIDE == 0 or count == size:
            heads.append(after)
    if after != head:
        raise SegmentDamaged(number, "has a spine that its head does not prove")
    last = Position(index + size, record.term, after, record.stamp)
    return Spine(number, spine, b"".join(heads), last)


def head_before(number: int, size: int, spine: bytes) -> bytes:
    """Return the head before the first entry, as the spine claims. Raises SegmentDamaged."""
    if len(spine) != spine_bytes(size):
        raise SegmentDamaged(number, "has a spine of another length")
    mark, first, count, before = _spine_start.unpack_from(spine)
    if (mark, first, count) != (_SPINE, number * size + 1, size):
        raise SegmentDamaged(number, "has a spine of something else")
    return bytes(before)


def records(data: bytes) -> Iterator[SpineRecord]:
    """What whole records, without a start, say."""
    return map(SpineRecord._make, _record.iter_unpack(data))


def bodies_start(number: int, size: int, offsets: Sequence[int]) -> bytes:
    """Return what a bodies' file has before its payloads. Raises SegmentDamaged where they are too large for
    one."""
    if offsets[-1] > MAX_BODIES_BYTES:
        raise SegmentDamaged(number, "cannot be made: its payloads are over 4 GiB")
    start = _bodies_start.pack(_BODIES, number * size + 1, size)
    return start + struct.pack(f">{len(offsets)}I", *offsets)


def check_bodies_start(number: int, size: int, data: bytes) -> None:
    """Raise SegmentDamaged unless these bytes begin the bodies of that segment."""
    if data[:BODIES_START] != _bodies_start.pack(_BODIES, number * size + 1, size):
        raise SegmentDamaged(number, "has bodies of something else")


def offsets_place(size: int, start: int, stop: int) -> tuple[int, int]:
    """Where in a bodies' file the offsets of entries start .. stop lie: (place, bytes)."""
    return BODIES_START + 4 * start, 4 * (stop - start + 1)


def payloads_start(size: int) -> int:
    """Where in a bodies' file the payloads begin."""
    return BODIES_START + 4 * (size + 1)


def decode_offsets(number: int, count: int, data: bytes) -> tuple[int, ...]:
    """The `count` offsets in these bytes. Raises SegmentDamaged where some are missing, one falls, or a
    payload would be too large."""
    if len(data) != 4 * count:
        raise SegmentDamaged(number, "has bodies that end early")
    offsets = struct.unpack(f">{count}I", data)
    if not all(0 <= end - start <= MAX_PAYLOAD_BYTES for start, end in pairwise(offsets)):
        raise SegmentDamaged(number, "has bodies with a broken table")
    return offsets


def first_false(spine_records: Iterable[SpineRecord], payloads: Sequence[bytes]) -> int | None:
    """Return the place of the first payload that is not what its record says, None where all are."""
    for place, (record, payload) in enumerate(_breathing(zip(spine_records, payloads, strict=True))):
        if payload_hash(record.type, payload) != record.payload_hash:
            return place
    return None


def of_configurations(
    start: int, spine_records: Sequence[SpineRecord], payloads: Sequence[bytes]
) -> list[tuple[int, bytes]]:
    """The payloads of the types in CONFIGURING, each with its place; the first's is `start`."""
    pairs = enumerate(zip(spine_records, payloads, strict=True), start)
    return [(place, payload) for place, (record, payload) in pairs if record.type in CONFIGURING]


def head_at(heads: bytes, place: int) -> bytes:
    """The kept head number `place`: 0 is the one before the segment."""
    return heads[place * HASH_BYTES : (place + 1) * HASH_BYTES]


def _breathing(items: Iterable[_Item]) -> Iterator[_Item]:
    """The items, letting other threads have the interpreter every few: they would get it only each 5 ms, and
    the node's thread asks for it again after every statement of SQLite's."""
    for count, item in enumerate(items, 1):
        if count % 16 == 0:
            time.sleep(0)
        yield item
