"""Creates and drops the tables derived from the log. The log's own tables are not touched."""

import re
import sqlite3
from contextlib import closing
from functools import lru_cache
from typing import Final

from lms_desktop.node.ledger.client_sessions import SCHEMA as CLIENT_SESSIONS_SCHEMA
from lms_desktop.school import rules
from lms_desktop.trust.envelope import ZERO_HASH

_SCHEMA: Final = (
    """CREATE TABLE ledger_state (
        id INTEGER PRIMARY KEY CHECK (id = 1), applied INTEGER NOT NULL, head BLOB NOT NULL,
        digest BLOB NOT NULL, timestamp INTEGER NOT NULL, genesis BLOB) STRICT""",
    """CREATE TABLE ledger_voters (idx INTEGER PRIMARY KEY, voters BLOB NOT NULL) STRICT""",
    """CREATE TABLE ledger_unverified_erasures (idx INTEGER PRIMARY KEY) STRICT""",
    *CLIENT_SESSIONS_SCHEMA,
)
_IS_DERIVED: Final = "(name GLOB 'ledger_*' OR name GLOB 'school_*')"
_SQL_TOKEN: Final = re.compile(r"--.*|'[^']*'|\w+|[^\s\"]")
"""A comment, a string, a word or a symbol other than the quotes around a name."""


def create(db: sqlite3.Connection) -> None:
    """Create the derived tables in their state before the first entry."""
    for statement in _SCHEMA:
        db.execute(statement)
    db.execute("INSERT INTO ledger_state VALUES (1, 0, ?, ?, 0, NULL)", (ZERO_HASH, ZERO_HASH))
    rules.create_tables(db)


def drop(db: sqlite3.Connection) -> None:
    """Drop all derived tables, whichever program version created them."""
    for name in table_names(db):
        db.execute(f"DELETE FROM {name}")  # DROP alone would copy the table to a journal in memory.
        db.execute(f"DROP TABLE {name}")


def are_current(db: sqlite3.Connection) -> bool:
    """Return whether the derived tables exist and match this version's schema."""
    actual = read_schema(db)
    if not actual:
        return False
    return actual == current_schema()


def current_schema() -> list[tuple[str, str]]:
    """Return what `read_schema` finds in a database that this version has created."""
    return list(_schema_of((*_SCHEMA, *rules.registered_table_statements())))


@lru_cache(maxsize=1)
def _schema_of(statements: tuple[str, ...]) -> tuple[tuple[str, str], ...]:
    """The result is cached because a starting node checks its schema several times."""
    with closing(sqlite3.connect(":memory:")) as scratch:
        for statement in statements:
            scratch.execute(statement)
        return tuple(read_schema(scratch))


def table_names(db: sqlite3.Connection) -> list[str]:
    """Return the names of the derived tables, sorted."""
    rows = db.execute(f"SELECT name FROM sqlite_master WHERE type = 'table' AND {_IS_DERIVED} ORDER BY name")
    return [name for (name,) in rows]


def read_schema(db: sqlite3.Connection) -> list[tuple[str, str]]:
    """Return (name, normalised SQL) of the derived tables and their indexes, sorted."""
    rows = db.execute(f"SELECT name, sql FROM sqlite_master WHERE {_IS_DERIVED} ORDER BY name")
    return [(name, _normalise(sql)) for name, sql in rows]


def _normalise(sql: str) -> str:
    """Remove comments, spacing and quoting, in which a table that was altered differs from a new one."""
    return " ".join(token for token in _SQL_TOKEN.findall(sql) if not token.startswith("--"))
