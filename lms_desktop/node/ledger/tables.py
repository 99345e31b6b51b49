"""The tables that are a view of the ledger: made and dropped. The log itself is not among them."""

import sqlite3
from typing import Final

from lms_desktop.node.ledger.erasing import ERASURES
from lms_desktop.node.ledger.lanes import SCHEMA as LANES_SCHEMA
from lms_desktop.school import rulebook
from lms_desktop.trust.envelope import ZERO

_SCHEMA: Final = (
    """CREATE TABLE ledger_state (
        id INTEGER PRIMARY KEY CHECK (id = 1), applied INTEGER NOT NULL, head BLOB NOT NULL,
        digest BLOB NOT NULL, stamp INTEGER NOT NULL, genesis BLOB) STRICT""",
    """CREATE TABLE ledger_voters (idx INTEGER PRIMARY KEY, voters BLOB NOT NULL) STRICT""",
    """CREATE TABLE ledger_unproven (idx INTEGER PRIMARY KEY) STRICT""",
    *LANES_SCHEMA,
)
_OURS: Final = "(name GLOB 'ledger_*' OR name GLOB 'school_*')"


def create(db: sqlite3.Connection) -> None:
    """Make the empty tables, as before the first entry."""
    for statement in _SCHEMA:
        db.execute(statement)
    db.execute("INSERT INTO ledger_state VALUES (1, 0, ?, ?, 0, NULL)", (ZERO, ZERO))
    rulebook.create(db)
    db.execute(ERASURES)


def drop(db: sqlite3.Connection) -> None:
    """Remove them all, whichever version of this program made them."""
    for name in _names(db):
        db.execute(f"DROP TABLE {name}")


def are_current(db: sqlite3.Connection) -> bool:
    """Tell whether the tables are there and as this version makes them."""
    found = _shape(db)
    if not found:
        return False
    scratch = sqlite3.connect(":memory:")
    try:
        create(scratch)
        return _shape(scratch) == found
    finally:
        scratch.close()


def _names(db: sqlite3.Connection) -> list[str]:
    rows = db.execute(f"SELECT name FROM sqlite_master WHERE type = 'table' AND {_OURS} ORDER BY name")
    return [name for (name,) in rows]


def _shape(db: sqlite3.Connection) -> list[tuple[str, str | None]]:
    return db.execute(f"SELECT name, sql FROM sqlite_master WHERE {_OURS} ORDER BY name").fetchall()
