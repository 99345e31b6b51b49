"""One machine's copy of the latest values, in SQLite with group commit."""

import asyncio
import logging
import sqlite3
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple, TypeVar

from lms_desktop.node.machine.data_dir import quarantine_file
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.storage.database import corruption_error, is_corruption, truncate_wal
from lms_desktop.protocol.latest_values import (
    MAX_BATCH_BYTES,
    MAX_BATCH_VALUES,
    GetValues,
    PutStatus,
    ValuePage,
)
from lms_desktop.trust.latest_value import LatestValue, ValueKey
from lms_desktop.wire import WireError

T = TypeVar("T")

_SCHEMA: Final = """
CREATE TABLE IF NOT EXISTS latest_values (
    topic TEXT NOT NULL, subject INTEGER NOT NULL, author INTEGER NOT NULL, slot BLOB NOT NULL,
    received_ms INTEGER NOT NULL, is_local INTEGER NOT NULL, value BLOB NOT NULL,
    PRIMARY KEY (topic, subject, author, slot)
) STRICT;
"""
_KEY: Final = "(topic, subject, author, slot) = (?, ?, ?, ?)"
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ValueQuota:
    """Limits on what one machine stores. Nothing is evicted to make room."""

    total_bytes: int = 1 << 30
    author_bytes: int = 16 << 20
    author_values: int = 512
    author_blob_bytes: int = 2 << 30


class ValueInfo(NamedTuple):
    """What is kept in memory about a stored value. See `LatestValue`."""

    key: ValueKey
    version: tuple[int, int]
    signature: bytes
    size: int
    log_time: int
    expires_ms: int
    attempt: int
    blobs: tuple[bytes, ...]
    blob_bytes: int

    @classmethod
    def of(cls, value: LatestValue, received_ms: int) -> "ValueInfo":
        """Describe a value that arrived at `received_ms` by the local clock."""
        return cls(
            value.key,
            value.version,
            value.signature,
            len(value.raw),
            value.log_time,
            received_ms + value.ttl_s * 1000,
            value.attempt,
            value.blobs,
            value.blob_bytes,
        )

    @property
    def author(self) -> int:
        """The person who signed the value."""
        return self.key[2]


class _QueuedPut(NamedTuple):
    value: LatestValue
    public_key: bytes
    is_local: bool
    result: asyncio.Future[PutStatus]


class ValueStore:
    """Keeps the highest version of each key. Disk access and signature checks run on one worker thread."""

    def __init__(self, folder: Path, cluster_id: bytes, now_ms: Callable[[], int], quota: ValueQuota) -> None:
        # Named after the cluster, so that it can stay in place through rebuilds, recoveries and rejoins.
        self._path = folder / f"values-{cluster_id.hex()[:16]}.db"
        self._cluster_id = cluster_id
        self._now_ms = now_ms
        self._quota = quota
        self._worker = ThreadPoolExecutor(1, "latest-values")
        self._connection: sqlite3.Connection | None = None
        self._by_author: dict[int, dict[ValueKey, ValueInfo]] = {}
        self._total_bytes = 0
        self._queue: list[_QueuedPut] = []
        self._flusher: asyncio.Task[None] | None = None

    def put(self, value: LatestValue, public_key: bytes, *, is_local: bool) -> asyncio.Future[PutStatus]:
        """Verify and store a value. Those that arrive during one fsync share the next.

        Args:
            is_local: It was written on this machine, which is responsible for replicating it.
        """
        result: asyncio.Future[PutStatus] = asyncio.get_running_loop().create_future()
        self._queue.append(_QueuedPut(value, public_key, is_local, result))
        if self._flusher is None or self._flusher.done():
            self._flusher = asyncio.create_task(self._flush())
        return result

    async def read(self, request: GetValues) -> ValuePage:
        """Return one page of values."""
        return await self._run(self._read, request)

    async def local_values(self) -> list[LatestValue]:
        """Return the values that were written on this machine."""
        sql = "SELECT value FROM latest_values WHERE is_local"
        return await self._run(lambda db: [LatestValue.parse(raw) for (raw,) in db.execute(sql)])

    def contents(self) -> list[ValueInfo] | None:
        """Describe every stored value, or return None while the database is not open."""
        if self._connection is None:
            return None
        return [info for held in self._by_author.copy().values() for info in held.copy().values()]

    async def delete(self, values: Sequence[ValueInfo]) -> None:
        """Overwrite these values on disk, unless they have been replaced since."""
        await self._run(self._delete, values)

    async def close(self) -> None:
        """Close the database. Values that were not acknowledged may be lost."""
        await cancel_and_wait(self._flusher)
        await asyncio.wrap_future(self._worker.submit(self._disconnect))
        self._worker.shutdown()

    async def _flush(self) -> None:
        while self._queue:
            batch, self._queue = self._queue, []
            try:
                statuses = await self._run(self._write, batch)
            except (sqlite3.Error, OSError) as error:
                _log.error("could not store %d values: %s", len(batch), error)
                statuses = [PutStatus.FULL] * len(batch)
            for put, status in zip(batch, statuses, strict=True):
                if not put.result.done():
                    put.result.set_result(status)

    async def _run(self, operation: Callable[..., T], *args: object) -> T:
        def run() -> T:
            try:
                return operation(self._connection or self._open(), *args)
            except sqlite3.Error:
                self._disconnect()  # Rolls back. The next operation reloads the index from disk.
                raise

        return await asyncio.wrap_future(self._worker.submit(run))

    # The remaining methods run on the worker thread.

    def _open(self) -> sqlite3.Connection:
        try:
            self._connection = self._load()
        except sqlite3.DatabaseError as error:
            if not is_corruption(error):
                raise
            _log.error("moved the corrupt value store to %s", quarantine_file(self._path).name)
            self._connection = self._load()
        return self._connection

    def _load(self) -> sqlite3.Connection:
        self._by_author, self._total_bytes = {}, 0
        self._path.touch(0o600)
        db = sqlite3.connect(self._path)
        try:
            db.executescript(
                f"PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; PRAGMA secure_delete=ON; {_SCHEMA}"
            )
            for raw, received_ms in db.execute("SELECT value, received_ms FROM latest_values"):
                self._index(ValueInfo.of(LatestValue.parse(raw), received_ms))
        except BaseException as error:
            db.close()
            if isinstance(error, WireError):
                raise corruption_error(str(error)) from error
            raise
        return db

    def _disconnect(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def _index(self, info: ValueInfo) -> None:
        held = self._by_author.setdefault(info.author, {})
        self._total_bytes += info.size - (held[info.key].size if info.key in held else 0)
        held[info.key] = info

    def _write(self, db: sqlite3.Connection, batch: Sequence[_QueuedPut]) -> list[PutStatus]:
        with db:
            return [self._write_one(db, put) for put in batch]

    def _write_one(self, db: sqlite3.Connection, put: _QueuedPut) -> PutStatus:
        value, now = put.value, self._now_ms()
        if not value.verify(self._cluster_id, put.public_key):
            return PutStatus.BAD_SIGNATURE
        held = self._by_author.get(value.author, {})
        current, info = held.get(value.key), ValueInfo.of(value, now)
        if current is not None and current.version >= info.version:
            return PutStatus.STORED if current.signature == info.signature else PutStatus.SUPERSEDED
        after, quota = (held | {info.key: info}).values(), self._quota
        if (
            self._total_bytes + info.size - (current.size if current else 0) > quota.total_bytes
            or len(after) > quota.author_values
            or sum(other.size for other in after) > quota.author_bytes
            or sum(other.blob_bytes for other in after) > quota.author_blob_bytes
        ):
            return PutStatus.FULL
        db.execute(
            "INSERT OR REPLACE INTO latest_values VALUES (?, ?, ?, ?, ?, ?, ?)",
            (*value.key, now, put.is_local, value.raw),
        )
        self._index(info)
        return PutStatus.STORED

    def _read(self, db: sqlite3.Connection, request: GetValues) -> ValuePage:
        rows = db.execute(
            "SELECT value, received_ms FROM latest_values WHERE topic = ? AND subject = ? "
            "AND ? IN (0, author) AND (author, slot) > (?, ?) ORDER BY author, slot",
            (request.topic, request.subject, request.author, *request.after),
        )
        values: list[tuple[bytes, int]] = []
        size, now = 0, self._now_ms()
        for raw, received_ms in rows:
            if size >= MAX_BATCH_BYTES or len(values) == MAX_BATCH_VALUES:
                return ValuePage(tuple(values), has_more=True)
            values.append((raw, max(0, now - received_ms)))
            size += len(raw)
        return ValuePage(tuple(values), has_more=False)

    def _delete(self, db: sqlite3.Connection, values: Sequence[ValueInfo]) -> None:
        with db:
            for info in values:
                held = self._by_author.get(info.author, {})
                if held.get(info.key) == info:
                    db.execute(f"DELETE FROM latest_values WHERE {_KEY}", info.key)
                    self._total_bytes -= held.pop(info.key).size
        truncate_wal(db)
