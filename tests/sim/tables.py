"""What the log is applied to: lanes of commands, each to take effect once and in order, and a digest of it
all."""

from __future__ import annotations

import struct
from collections.abc import Iterable
from enum import IntEnum
from functools import lru_cache
from hashlib import blake2b
from typing import NamedTuple

from lms_desktop.protocol.consensus import Entry, EntryType

LANES = 8
_command = struct.Struct(">BIQ")
_outcome = struct.Struct(">QB").pack


class Outcome(IntEnum):
    """What became of a command."""

    DONE = 1
    REPEATED = 2  # a retry of what took effect before
    EARLY = 3  # one before it is missing: it takes no effect
    OTHER = 4  # not a command


class Command(NamedTuple):
    """Command `seq` of a lane; `serial` is another one for each time that it is proposed."""

    lane: int
    seq: int
    serial: int


def encode(command: Command, filler: int) -> bytes:
    """The payload, with so many bytes to fill it."""
    return _command.pack(*command) + b"." * filler


def decode(payload: bytes) -> tuple[int, int, int]:
    """The fields of the command in a payload."""
    return _command.unpack_from(payload)


class Tables(NamedTuple):
    """The state after `applied` entries; `next` is the seq that each lane wants."""

    applied: int = 0
    digest: bytes = bytes(16)
    next: tuple[int, ...] = (0,) * LANES

    def apply(self, entries: Iterable[Entry]) -> Tables:
        """The state after these too."""
        tables = self
        for entry in entries:
            tables = _after(tables, entry)
        return tables


@lru_cache(1 << 10)
def _after(tables: Tables, entry: Entry) -> Tables:
    """The state after this entry: pure, and asked by each machine."""
    applied, digest, wanted = tables
    applied += 1
    assert entry.index == applied, "entries are applied in order, each once"
    outcome = Outcome.OTHER
    if entry.type == EntryType.COMMAND:
        lane, seq, _ = decode(entry.payload)
        outcome = judge(seq, wanted[lane])
        if outcome is Outcome.DONE:
            wanted = (*wanted[:lane], seq + 1, *wanted[lane + 1 :])
    digest = blake2b(digest + _outcome(applied, outcome), digest_size=16).digest()
    return Tables(applied, digest, wanted)


def judge(seq: int, wanted: int) -> Outcome:
    """What becomes of a lane's command `seq` when it wants another."""
    if seq == wanted:
        return Outcome.DONE
    return Outcome.REPEATED if seq < wanted else Outcome.EARLY
