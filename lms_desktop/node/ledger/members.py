"""Queries for the cluster's machines and join tokens in the applied state."""

import sqlite3
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from lms_desktop.protocol.peers import Peer
from lms_desktop.school.machines.machines import MachineUpdate


@dataclass(frozen=True, slots=True)
class MachineRecord:
    """An enrolled machine. Keys are 32 raw bytes and times are UTC milliseconds.

    Attributes:
        active: False once it has been removed.
        rules_version: The newest version of the rules that it supports, as of `reported_at`.
        guest_token: For a guest, the number of the token that it joined with.
        expires: For a guest that is not yet retired, when its membership ends.
    """

    number: int
    signing_public: bytes
    curve_public: bytes
    name: str
    host: str
    port: int
    files_port: int
    incarnation: bytes
    storage_node: bool
    gpu_host: bool
    active: bool
    rules_version: int
    reported_at: int
    guest_token: int | None = None
    expires: int | None = None

    @property
    def peer(self) -> Peer:
        """The machine's last recorded address and its CURVE key."""
        return Peer(self.curve_public, self.host, self.port, self.files_port)

    def is_member_at(self, timestamp: int) -> bool:
        """Return whether the machine is active and unexpired at `timestamp` (UTC milliseconds)."""
        return self.active and (self.expires is None or timestamp < self.expires)


_SELECT_MACHINES = (
    "SELECT number, public, curve, name, host, port, files_port, incarnation, storage_node, gpu_host, active,"
    " rules, reported_at, room, expires"
    " FROM school_machines JOIN school_principals ON machine = number"
)


def list_machines(db: sqlite3.Connection) -> tuple[MachineRecord, ...]:
    """Return all machines, including removed ones but not former guests, ordered by number."""
    return tuple(_record_from_row(row) for row in db.execute(f"{_SELECT_MACHINES} ORDER BY number"))


def get_machine(db: sqlite3.Connection, number: int) -> MachineRecord | None:
    """Return the machine with this principal number, or None if there is none."""
    row = db.execute(f"{_SELECT_MACHINES} WHERE machine = ?", (number,)).fetchone()
    return _record_from_row(row) if row else None


def get_storage_node(db: sqlite3.Connection, number: int) -> MachineRecord | None:
    """Return the machine with this number if it is an active storage node, otherwise None."""
    record = get_machine(db, number)
    return record if record is not None and record.active and record.storage_node else None


def machine_change_indexes(db: sqlite3.Connection) -> Iterator[int]:
    """Yield the log indexes at which administrators changed or removed machines, newest first."""
    rows = db.execute(
        "SELECT position FROM school_audit WHERE kind = ? AND code = 0 ORDER BY position DESC",
        (MachineUpdate.KIND,),
    )
    return (position for (position,) in rows)


def token_curve_keys(db: sqlite3.Connection, timestamp: int) -> tuple[tuple[int, bytes], ...]:
    """Return (principal, CURVE key) of each join token valid at `timestamp` (UTC milliseconds)."""
    rows = db.execute(
        "SELECT token, curve FROM school_tokens JOIN school_principals ON token = number"
        " WHERE active AND (uses IS NULL OR used < uses) AND expires > ? ORDER BY token",
        (timestamp,),
    )
    return tuple((token, curve) for token, curve in rows)


def _record_from_row(row: tuple[Any, ...]) -> MachineRecord:
    return MachineRecord(*row[:8], *map(bool, row[8:11]), *row[11:])
