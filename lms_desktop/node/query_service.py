"""Runs apps' queries on a read-only connection in a worker thread, so that they cannot stall Raft.

The host applies entries in a transaction that stays open. A query waits for its commit, so it sees
everything that the node had applied when the request arrived (read-your-writes). If its user has edits in
the outbox, `tentative_reads` runs it instead.

A query runs once, in one read transaction. Further pages are served from memory through a cursor. They are
therefore consistent, and a slow app holds no lock that would keep erased data in the write-ahead log.
"""

import asyncio
import sqlite3
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Final, NamedTuple

from msgspec import Raw

from lms_desktop.errors import translatable
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import NodeError, RequestRejectedError
from lms_desktop.node.tentative_reads import TentativeReads
from lms_desktop.protocol.local import FetchRows, RowsPage, RunQuery
from lms_desktop.protocol.rpc import MAX_MESSAGE_BYTES
from lms_desktop.school.queries import QUERIES, Query, Row
from lms_desktop.system import filesystem
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.wire import encode

PAGE_BYTES: Final = MAX_MESSAGE_BYTES - 1024
MAX_CURSORS: Final = 8
CURSOR_TIMEOUT_S: Final = 30.0


class _QueryCursor(NamedTuple):
    applied: int
    pages: Sequence[bytes]
    expiry: asyncio.TimerHandle


class QueryService:
    """Serves `RunQuery`, one at a time, and `FetchRows`. Close it before the host's storage."""

    def __init__(self, host: RaftHost, tentative: TentativeReads) -> None:
        self._tentative = tentative
        self._host = host
        self._page_bytes = PAGE_BYTES
        self._db: sqlite3.Connection | None = None
        self._worker = ThreadPoolExecutor(1, thread_name_prefix="lms-query")
        self._lock = asyncio.Lock()
        self._cursors: dict[bytes, _QueryCursor] = {}
        self._purge_count = 0
        self._closed = False

    async def run(self, request: RunQuery) -> RowsPage:
        """Run a query and return its first page.

        Raises:
            RequestRejectedError: There is no such query.
            NodeError: It met a damaged page, which starts a check and a repair.
            WireError: The arguments do not match its signature.
            asyncio.CancelledError: The node is stopping. The app resends the request when it reconnects.
        """
        query = QUERIES.get(request.name)
        if query is None:
            raise RequestRejectedError(
                "unknown",
                translatable("Unknown query “{name}”", name=request.name),
                hint=translatable("Restart LMS Desktop. If the problem persists, update it."),
            )
        try:
            return await self._run_query(query, request)
        except sqlite3.DatabaseError as error:
            if getattr(error, "sqlite_errorcode", 0) & 0xFF != sqlite3.SQLITE_CORRUPT:
                raise
            self._host.health.suspects_damage = True
            raise NodeError(
                translatable("This computer's copy of the school's records is damaged"),
                hint=translatable("It is being checked and repaired. Try again in a few minutes."),
            ) from error

    async def _run_query(self, query: Query, request: RunQuery) -> RowsPage:
        if request.author is not None:
            rows = await self._tentative.read(request.author, query, bytes(request.arguments))
            if rows is not None:
                return self._next_page(self._host.ledger.applied, _paginate(rows, self._page_bytes))
        while not self._closed:
            purge_count = self._purge_count
            await self._host.commit_for_reader()
            async with self._lock:
                if self._closed:
                    break  # type: ignore[unreachable]  # closed while waiting
                await self._host.purge_wal()  # Back-to-back reads would keep erased data in the WAL.
                applied, pages = await asyncio.wrap_future(
                    self._worker.submit(self._read, query, bytes(request.arguments))
                )
                if purge_count == self._purge_count:  # Otherwise the rows may contain erased data.
                    return self._next_page(applied, pages)
        raise asyncio.CancelledError

    def fetch(self, request: FetchRows) -> RowsPage | None:
        """Return a cursor's next page, or None if the cursor has expired."""
        if request.cursor not in self._cursors:
            return None
        cursor = self._pop_cursor(request.cursor)
        return self._next_page(cursor.applied, cursor.pages)

    def on_purge(self) -> None:
        """Discard every result that was read before an erasure."""
        self._purge_count += 1
        self._drop_cursors()

    async def close(self) -> None:
        """Wait for the running query and release the database file, which a rebuild may then move."""
        self._closed = True
        async with self._lock:
            await asyncio.to_thread(self._worker.shutdown)
            self._drop_cursors()
            if self._db is not None:
                self._db.close()

    def _next_page(self, applied: int, pages: Sequence[bytes]) -> RowsPage:
        key = None
        if len(pages) > 1:
            if len(self._cursors) >= MAX_CURSORS:
                self._pop_cursor(next(iter(self._cursors)))
            key = random_bytes(16)
            expiry = asyncio.get_running_loop().call_later(CURSOR_TIMEOUT_S, self._pop_cursor, key)
            self._cursors[key] = _QueryCursor(applied, pages[1:], expiry)
        return RowsPage(applied, Raw(pages[0]), key)

    def _pop_cursor(self, key: bytes) -> _QueryCursor:
        cursor = self._cursors.pop(key)
        cursor.expiry.cancel()
        return cursor

    def _drop_cursors(self) -> None:
        for key in list(self._cursors):
            self._pop_cursor(key)

    def _read(self, query: Query, encoded_arguments: bytes) -> tuple[int, list[bytes]]:
        """Return the applied index and the encoded pages. Runs on the worker thread."""
        arguments = query.decode_arguments(encoded_arguments)
        if self._db is None:
            uri = f"{filesystem.sqlite_uri(self._host.storage.path)}?mode=ro"
            self._db = sqlite3.connect(
                uri, uri=True, isolation_level=None, check_same_thread=False, cached_statements=256
            )
        self._db.execute("BEGIN")
        try:
            (applied,) = self._db.execute("SELECT applied FROM ledger_state").fetchone()
            rows = query.run(self._db, *arguments)
        finally:
            self._db.rollback()
        return applied, _paginate(rows, self._page_bytes)


def _paginate(rows: Sequence[Row], page_bytes: int) -> list[bytes]:
    pages: list[list[Raw]] = [[]]
    size = 0
    for row in map(encode, rows):
        if pages[-1] and size + len(row) > page_bytes:
            pages.append([])
            size = 0
        pages[-1].append(Raw(row))
        size += len(row)
    return [encode(page) for page in pages]
