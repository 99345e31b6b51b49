"""Converts the ledger's tables to snapshot chunks and back, whichever tables are registered.

A chunk is a MessagePack stream: a table's name, then one array per row. Tables are ordered by name and rows
by key, so every replica produces the same bytes. No SQL is ever taken from a snapshot.
"""

import sqlite3
from collections.abc import Iterator
from typing import Final

import msgpack

from lms_desktop.node.ledger import tables
from lms_desktop.node.storage.database import insert_all
from lms_desktop.node.storage.migrations import read_version
from lms_desktop.trust.hashes import hash_snapshot_schema
from lms_desktop.wire import WireError, encode

CHUNK_BYTES: Final = 256 << 10
"""A chunk ends with the first row that takes it past this size."""
SMALL_CHUNKS: Final = 4096
LARGE_CHUNK_BYTES: Final = 1 << 20
"""The size of the chunks after the first `SMALL_CHUNKS`, so that a manifest's 16,384 chunks hold 14 GB."""


def hash_schema(db: sqlite3.Connection) -> bytes:
    """Return a hash that differs between program versions with different tables or migrations."""
    return hash_snapshot_schema(encode((read_version(db), tables.read_schema(db))))


def dump_chunks(db: sqlite3.Connection) -> Iterator[bytes]:
    """Yield the rows of every table that is derived from the log. Call this in a read transaction."""
    pack = msgpack.Packer().pack
    full_chunks = 0
    for table in tables.table_names(db):
        name = pack(table)
        chunk = bytearray()
        for row in read_table(db, table):
            chunk += pack(row)
            if len(chunk) >= (CHUNK_BYTES if full_chunks < SMALL_CHUNKS else LARGE_CHUNK_BYTES):
                full_chunks += 1
                yield name + chunk
                chunk.clear()
        if chunk:
            yield name + chunk


def read_table(db: sqlite3.Connection, table: str) -> sqlite3.Cursor:
    """Return a table's rows in the order of a snapshot."""
    columns = db.execute("SELECT name, pk FROM pragma_table_info(?) ORDER BY cid", (table,)).fetchall()
    values = [f'"{name}"' for name, _ in columns]
    (without_rowid,) = db.execute("SELECT wr FROM pragma_table_list(?)", (table,)).fetchone()
    key = [f'"{name}"' for name, rank in sorted(columns, key=lambda column: column[1]) if rank]
    order = ", ".join(key) if without_rowid else "rowid"
    return db.execute(f"SELECT {', '.join(values)} FROM {table} ORDER BY {order}")


def prepare_load(db: sqlite3.Connection) -> list[str]:
    """Empty the derived tables and drop their indexes and triggers, in the open transaction.

    Returns:
        The statements that recreate them. Building an index afterwards is faster than maintaining it.
    """
    statements = []
    for table in tables.table_names(db):
        sql = (
            "SELECT type, name, sql FROM sqlite_master WHERE tbl_name = ? AND type <> 'table' AND sql NOTNULL"
        )
        for kind, name, statement in db.execute(sql, (table,)).fetchall():
            db.execute(f"DROP {kind} {name}")
            statements.append(statement)
        db.execute(f"DELETE FROM {table}")
    return statements


def load_chunk(db: sqlite3.Connection, chunk: bytes) -> None:
    """Insert the rows of a chunk whose hash has been verified.

    Raises:
        WireError: The chunk is malformed, or its table is not derived from the log.
        sqlite3.Error: The rows do not fit the table, or the disk is full.
    """
    unpacker = msgpack.Unpacker(use_list=False)
    unpacker.feed(chunk)
    try:
        table, *rows = unpacker
        if table not in tables.table_names(db):
            raise WireError("A snapshot chunk is for an unknown table.")
        insert_all(db, table, rows)
    except (ValueError, TypeError, OverflowError) as error:
        raise WireError(f"Malformed snapshot chunk: {error}.") from error
