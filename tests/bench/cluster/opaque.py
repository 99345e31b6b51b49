"""A minimal state machine that stores raw payloads, for benchmarking consensus without the ledger."""

import sqlite3
import struct
from collections.abc import Sequence

from lms_desktop.node.ledger.members import MachineRecord
from lms_desktop.protocol.consensus import (
    Configuration,
    Entry,
    EntryType,
    Server,
    decode_configuration,
)
from lms_desktop.trust.primitives import domain_tag, tagged_hash

_HEAD = domain_tag("bench-head")
_pack_header = struct.Struct(">QQBq").pack


def chain_hash(head: bytes, index: int, term: int, entry_type: int, timestamp: int, payload: bytes) -> bytes:
    """Return the next hash chain head, covering every field of the entry."""
    return tagged_hash(_HEAD, head, _pack_header(index, term, entry_type, timestamp), payload)


class OpaqueStateMachine:
    """Inserts one row per command in the host's transaction. `founders` are the initial voters."""

    def __init__(self, db: sqlite3.Connection, founders: Sequence[Server]) -> None:
        self._db = db
        self._founders = Configuration.of(founders)
        self.halt_reason: str | None = None
        self.outdated = False
        self.blocked_index: int | None = None
        self.is_scanning_for_purge = False
        self.electable: set[int] | None = None
        """The machines that may vote, or None for all."""
        db.execute(
            "CREATE TABLE IF NOT EXISTS opaque (idx INTEGER PRIMARY KEY, payload BLOB NOT NULL) STRICT"
        )
        db.execute("CREATE TABLE IF NOT EXISTS opaque_applied (idx INTEGER NOT NULL) STRICT")
        if db.execute("SELECT count(*) FROM opaque_applied").fetchone() == (0,):
            db.execute("INSERT INTO opaque_applied VALUES (0)")
        self.applied = self.timestamp = 0
        self.reload()

    entry_head = staticmethod(chain_hash)

    def payload_hash(self, entry_type: int, payload: bytes) -> bytes:
        """Return an empty hash, because this log is never compacted into segments."""
        return b""

    def prepare(self, entries: Sequence[Entry]) -> None:
        """Do nothing, because there are no signatures to verify."""

    def apply(self, entries: Sequence[Entry]) -> Sequence[int]:
        self._db.executemany(
            "INSERT INTO opaque VALUES (?, ?)",
            [(entry.index, entry.payload) for entry in entries if entry.type == EntryType.COMMAND],
        )
        self.applied, self.timestamp = entries[-1].index, entries[-1].timestamp
        self._db.execute("UPDATE opaque_applied SET idx = ?", (self.applied,))
        return [0] * len(entries)

    def reload(self) -> None:
        (self.applied,) = self._db.execute("SELECT idx FROM opaque_applied").fetchone()

    def configuration_of(self, entry: Entry) -> Configuration:
        if entry.type == EntryType.GENESIS:
            return self._founders
        return decode_configuration(entry.payload)[0]

    def is_storage_node(self, machine: int) -> bool:
        return self.electable is None or machine in self.electable

    def is_enrolled(self, machine: int) -> bool:
        return True

    def storage_nodes(self) -> Sequence[int]:
        return ()

    def machines(self) -> Sequence[MachineRecord]:
        return ()
