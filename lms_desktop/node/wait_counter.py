"""Counts waiting periods on a storage node, without trusting its clock.

A day counts once the node has run for an hour and the date has moved on. It also credits the time since the
last counted day, but only up to a weekend, so setting the clock forward gains little. Counting needs no
quorum. Losing the counts only makes the waits longer. If the date does not move on, as when a flat battery
resets the clock at every start, 24 hours of running count as a day.

The folder ``waits`` holds the unfinished counts in one file, and an empty file for each finished count. The
first is padded and written in advance, so that it can be overwritten in place once the disk is full.

See docs/design/keys.md#waiting-periods.
"""

import asyncio
import contextlib
import logging
import sqlite3
import zlib
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Final, Protocol

import msgspec

from lms_desktop.node.machine.runtime import Clock, Listeners, cancel_and_wait
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.waits import (
    WAIT_MS,
    WaitKind,
    WaitRow,
    WaitWitness,
    awaited_witnesses,
    ended_waits,
    list_waits,
)
from lms_desktop.system import filesystem

FOLDER_NAME: Final = "waits"
COUNTS_FILE: Final = "counts"
COUNTS_FILE_BYTES: Final = 16_384
STORAGE_MARKER: Final = "keep-all-files"
"""This file exists on a storage node, and for one waiting period after the node has lost that role."""
REQUIRED_DAYS: Final = 15
MIN_RUN_PER_DAY_MS: Final = 3_600_000
MIN_DAY_LENGTH_MS: Final = 20 * 3_600_000
MAX_CREDIT_PER_DAY_MS: Final = 3 * DAY
STEP_INTERVAL_S: Final = 1.0
IDLE_INTERVAL_S: Final = 300.0
"""How often an idle counter looks for waits that arrived without an event, as in a snapshot."""
MAX_STEP_MS: Final = 5_000
"""A longer pause between two steps means that the computer was asleep."""
SAVE_INTERVAL_MS: Final = 300_000
RESEND_INTERVAL_MS: Final = 10_000
_log = logging.getLogger(__name__)


class DayCount(msgspec.Struct):
    """One node's progress through one waiting period.

    Attributes:
        counted_at: The wall time of the last counted day, or of the start, as Unix time in ms.
        run_ms: How long the node has run since then.
    """

    counted_at: int
    run_ms: int = 0
    days: int = 0
    credited_ms: int = 0

    @property
    def is_complete(self) -> bool:
        """Whether a whole waiting period has been counted."""
        return self.days >= REQUIRED_DAYS and self.credited_ms >= WAIT_MS

    def advance(self, run_ms: int, now: int) -> None:
        """Add running time that ended at the wall time `now`."""
        self.run_ms += run_ms
        if self.run_ms < MIN_RUN_PER_DAY_MS:
            return
        elapsed = now - self.counted_at
        if abs(elapsed) < MIN_DAY_LENGTH_MS:
            if self.run_ms < DAY:
                return
            elapsed = DAY
        if elapsed > 0:  # A clock that was set back earns nothing, but must not stall the count.
            self.days += 1
            self.credited_ms += min(elapsed, MAX_CREDIT_PER_DAY_MS)
        self.counted_at = now
        self.run_ms = 0


def count_name(wait: WaitRow) -> str:
    """Return the name of a wait's count. It changes when the wait restarts."""
    return f"{wait.wait}-{wait.start_id}"


class CounterPolicy(Protocol):
    """What the counter needs to know about the cluster. See `BlobPolicy`."""

    def is_storage_node(self) -> bool: ...
    def is_settled(self) -> bool: ...


class WaitCounter:
    """The background task that counts waits and witnesses their ends. Create it on the event loop.

    Args:
        send: Proposes a command in this machine's name, without a guarantee of delivery.

    Attributes:
        on_freed: Notified when files may have become deletable.
    """

    def __init__(
        self,
        data_dir: Path,
        db: sqlite3.Connection,
        machine: int,
        clock: Clock,
        policy: CounterPolicy,
        send: Callable[[WaitWitness], None],
    ) -> None:
        self._folder = data_dir / FOLDER_NAME
        self._db = db
        self._machine = machine
        self._clock = clock
        self._policy = policy
        self._send = send
        self._counts: dict[str, DayCount] = {}
        with contextlib.suppress(OSError, msgspec.DecodeError):
            checksum, _, saved = filesystem.read(self._folder / COUNTS_FILE).rstrip().partition(b" ")
            if checksum == b"%d" % zlib.crc32(saved):  # A power cut can tear a write in place.
                self._counts = msgspec.json.decode(saved, type=dict[str, DayCount])
        self._markers = self._list_markers()
        self._unwritten: set[str] = set()
        self._stepped_at = self._saved_at = clock.monotonic_ms()
        self._resend_at: dict[str, int] = {}
        self._freed_state = (0, True)
        self._woken = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self.on_freed = Listeners()

    def start(self) -> None:
        """Start counting."""
        self._task = asyncio.create_task(self._run())

    async def close(self) -> None:
        """Stop counting, and save the counts."""
        await cancel_and_wait(self._task)
        if self._counts:
            await self._save()

    def wake(self) -> None:
        """Report that the waits or this machine's role may have changed."""
        self._woken.set()

    def keeps_all_files(self) -> bool:
        """Return whether this is a storage node, or was one less than a waiting period ago.

        A stolen key could otherwise give the role to modified computers alone, which only pretend to store
        files. The honest computers would then evict the only copies.
        """
        return self._policy.is_storage_node() or STORAGE_MARKER in self._markers

    def may_delete_freed(self) -> bool:
        """Return whether freed files may be deleted here. Other machines' witnesses could be forged."""
        if not self.keeps_all_files():
            return True
        return all(count_name(wait) in self._markers for wait in ended_waits(self._db, WaitKind.FREE))

    async def _run(self) -> None:
        while True:
            self._woken.clear()
            try:
                if not await self.step():
                    with contextlib.suppress(TimeoutError):
                        async with asyncio.timeout(IDLE_INTERVAL_S):
                            await self._woken.wait()
                    continue
            except sqlite3.Error:
                _log.exception("could not read the waiting periods; will retry")
            await asyncio.sleep(STEP_INTERVAL_S)

    async def step(self) -> bool:
        """Count the time since the last step, and witness what is due. Return whether more is to be done."""
        is_storage_node = self._policy.is_storage_node()
        if is_storage_node:
            self._unwritten |= {STORAGE_MARKER} - self._markers
            if self._counts.pop(STORAGE_MARKER, None) or STORAGE_MARKER not in self._markers:
                await self._save()
        if self.keeps_all_files():
            self._markers = await asyncio.to_thread(self._sync_markers)
        running = list_waits(self._db) if is_storage_node else []
        freed = ended_waits(self._db, WaitKind.FREE)
        names: set[str] = set()
        if self.keeps_all_files():
            names = {count_name(wait) for wait in (*running, *freed)} - self._markers
            if not is_storage_node:
                names.add(STORAGE_MARKER)
        self._witness([wait for wait in running if count_name(wait) in self._markers])
        await self._count(names)
        state = (len(freed), self.may_delete_freed())
        if state != self._freed_state:
            self._freed_state = state
            self.on_freed.notify()
        return bool(names or running)

    async def _count(self, names: Collection[str]) -> None:
        monotonic_ms = self._clock.monotonic_ms()
        run_ms = min(monotonic_ms - self._stepped_at, MAX_STEP_MS)
        self._stepped_at = monotonic_ms
        if self._policy.is_settled():  # A ledger that is being rebuilt lacks the latest waits.
            kept = {*names, *self._unwritten}
            self._counts = {name: count for name, count in self._counts.items() if name in kept}
        now = self._clock.utc_ms()
        for name in names:
            count = self._counts.setdefault(name, DayCount(now))
            count.advance(run_ms, now)
            if count.is_complete and name == STORAGE_MARKER:
                self._unwritten.discard(name)
                with contextlib.suppress(OSError):
                    await asyncio.to_thread(filesystem.remove, self._folder / name)
            elif count.is_complete:
                self._unwritten.add(name)
        if names and monotonic_ms - self._saved_at >= SAVE_INTERVAL_MS:
            await self._save()

    def _witness(self, waits: Collection[WaitRow]) -> None:
        if not self._policy.is_settled():
            return
        now = self._clock.monotonic_ms()
        self._resend_at = {name: due for name, due in self._resend_at.items() if due > now}
        for wait in waits:
            name = count_name(wait)
            if name not in self._resend_at and self._machine in awaited_witnesses(self._db, wait.wait):
                self._resend_at[name] = now + RESEND_INTERVAL_MS
                self._send(WaitWitness(wait.wait, wait.start_id))

    def _list_markers(self) -> set[str]:
        try:
            return {path.name for path in self._folder.iterdir()}
        except OSError:
            return set()

    def _sync_markers(self) -> set[str]:
        """Return all markers. Those that a full disk refuses still count, so that files can be freed."""
        self._unwritten = {name for name in self._unwritten if not self._write(name, b"")}
        return self._list_markers() | self._unwritten

    async def _save(self) -> None:
        self._saved_at = self._clock.monotonic_ms()
        await asyncio.to_thread(self._write_counts, msgspec.json.encode(self._counts))

    def _write_counts(self, counts: bytes) -> None:
        data = (b"%d %s" % (zlib.crc32(counts), counts)).ljust(COUNTS_FILE_BYTES)
        if not self._write(COUNTS_FILE, data):
            with contextlib.suppress(OSError), (self._folder / COUNTS_FILE).open("r+b") as file:
                file.write(data)
                file.truncate()
                filesystem.fsync(file)

    def _write(self, name: str, data: bytes) -> bool:
        try:
            self._folder.mkdir(exist_ok=True)
            filesystem.write_atomically(self._folder / name, data)
        except OSError:
            return False
        return True
