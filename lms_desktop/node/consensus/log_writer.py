"""Persists the Raft core's updates without blocking the event loop, like etcd raft's async storage writes.

Updates are queued, written to the open transaction in order, committed and then synced on a thread. Those
that arrive during one sync share the next. A sync reports the sequence number of the last update that was
committed before it started, never a log index, so it cannot vouch for entries that replaced its own in the
meantime.
"""

import asyncio
from collections.abc import Callable
from concurrent.futures import Future
from typing import NamedTuple

from lms_desktop.node.raft.types import Update
from lms_desktop.node.storage.log_storage import LogStorage


class _Sync(NamedTuple):
    done: Future[bool]
    seq: int
    waiters: list[asyncio.Event]


class LogWriter:
    """The queue of one host's writes. Raft's flow control bounds it. Methods raise like `LogStorage.commit`.

    Args:
        hash_of: See `LogStorage.write`.
        on_synced: Called on the event loop when a sync has ended. It must call `finish_sync`.

    Attributes:
        hard_state: The core's latest hard state, which may not be durable.
    """

    def __init__(
        self, storage: LogStorage, hash_of: Callable[[int, bytes], bytes], on_synced: Callable[[], None]
    ) -> None:
        storage.enable_background_sync()
        self.hard_state = storage.hard_state()
        self._storage = storage
        self._hash_of = hash_of
        self._on_synced = on_synced
        self._loop = asyncio.get_running_loop()
        self._uncommitted: list[Update] = []
        self._written_count = 0  # How many of `_uncommitted` are in the open transaction.
        self._has_advisory_state = False  # No queued update will write `hard_state`.
        self._is_wal_restarting = False
        self._waiters: list[asyncio.Event] = []
        self._sync: _Sync | None = None

    @property
    def is_syncing(self) -> bool:
        """Whether a sync is in flight. `commit` must wait until it has finished."""
        return self._sync is not None

    @property
    def needs_commit(self) -> bool:
        """Whether anything is waiting for the next commit."""
        return bool(self._uncommitted or self._waiters) or self._is_wal_restarting

    def add(self, update: Update) -> None:
        """Queue an update's changes."""
        if update.hard_state is not None:
            self.hard_state = update.hard_state
            self._has_advisory_state = not update.seq
        if update.seq:
            self._uncommitted.append(update)
        if update.install is not None:
            self.write()  # The core keeps unsynced entries in memory, but reads segments from storage.

    def request_commit(self) -> asyncio.Event:
        """Return an event that is set when the next commit is durable, or by `release_waiters`."""
        self._waiters.append(asyncio.Event())
        return self._waiters[-1]

    def write(self) -> None:
        """Write the queued changes to the open transaction."""
        storage = self._storage
        for update in self._uncommitted[self._written_count :]:
            if update.install is not None:
                storage.install(update.install)
            storage.write(update.hard_state, update.truncate_from, update.entries, self._hash_of)
            self._written_count += 1
        if self._has_advisory_state:
            storage.defer_hard_state(self.hard_state)
            self._has_advisory_state = False

    def commit(self) -> None:
        """Write and commit all changes, and start syncing them."""
        assert self._sync is None
        self.write()
        done = self._storage.commit_in_background()
        self._sync = _Sync(done, self._uncommitted[-1].seq if self._uncommitted else 0, self._waiters)
        self._waiters = []
        self._uncommitted.clear()
        self._written_count = 0
        self._is_wal_restarting = False
        done.add_done_callback(lambda _done: self._loop.call_soon_threadsafe(self._on_synced))

    def finish_sync(self) -> int:
        """Return the sequence number of the last update that the sync made durable, or 0 if it had none."""
        sync = self._sync
        assert sync is not None
        self._is_wal_restarting = sync.done.result()
        self._sync = None
        for waiter in sync.waiters:
            waiter.set()
        return sync.seq

    def restart_wal_if_due(self) -> None:
        """Call this after `finish_sync`, before anything else is written."""
        if self._is_wal_restarting:
            self._storage.restart_wal()

    def on_rollback(self) -> None:
        """Queue the changes of a transaction that was rolled back again."""
        self._written_count = 0
        self._has_advisory_state = True
        self.release_waiters()

    def release_waiters(self) -> None:
        """Wake everyone who waits for a commit, because the host has paused or stopped."""
        for waiter in (*self._waiters, *(self._sync.waiters if self._sync else ())):
            waiter.set()
        self._waiters.clear()
