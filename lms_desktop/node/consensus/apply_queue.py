"""Batch committed entries for the state machine, and deliver outcomes to waiting proposers."""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

from msgspec import Struct

from lms_desktop.node.raft.types import Appended, RequestResult
from lms_desktop.protocol.consensus import Entry

READ_AHEAD_ENTRIES: Final = 2048
"""How far signature verification may run ahead of the applied index."""
READ_AHEAD_BYTES: Final = 8 << 20
CHUNK_ENTRIES = 256
CHUNK_BYTES = 1 << 20
CHUNKS_PER_BATCH = 2
"""The limits of one log read, and the number of reads per batch."""
INITIAL_BATCH_SIZE = 64
MIN_BATCH_SIZE = 32
MAX_BATCH_SIZE = 512
TARGET_BATCH_S: Final = 0.02
"""The time budget for applying one batch, which keeps a node responsive while it catches up."""


class ApplyQueue:
    """Prefetches committed entries for signature verification and returns them in adaptive batches.

    Args:
        read: Given (lo, hi, max_bytes), returns entries in [lo, hi).
        prepare: Starts verifying the entries' signatures in the background.
    """

    def __init__(
        self,
        read: Callable[[int, int, int], Sequence[Entry]],
        prepare: Callable[[Sequence[Entry]], None],
    ) -> None:
        self._read = read
        self._prepare = prepare
        self._prefetched: deque[Entry] = deque()
        self._bytes = 0
        self._batch_size = INITIAL_BATCH_SIZE

    def on_appended(self, entries: Sequence[Entry], applied: int) -> None:
        """Start verifying new entries, unless they are so far ahead that they would delay earlier ones."""
        if entries[-1].index <= applied + READ_AHEAD_ENTRIES:
            self._prepare(entries)

    def next_batch(self, applied: int, commit: int) -> Sequence[Entry]:
        """Return the next entries to apply, from the index range (applied, commit], which is not empty."""
        if self._prefetched and self._prefetched[0].index != applied + 1:  # Applied index rolled back.
            self._prefetched.clear()
            self._bytes = 0
        if not self._prefetched and commit - applied <= self._batch_size:  # `on_appended` prepared these.
            return self._read(applied + 1, commit + 1, CHUNK_BYTES)
        self._prefetch(applied, commit)
        batch = [self._prefetched.popleft() for _ in range(min(self._batch_size, len(self._prefetched)))]
        self._bytes -= sum(len(entry.payload) for entry in batch)
        return batch

    def _prefetch(self, applied: int, commit: int) -> None:
        last = self._prefetched[-1].index if self._prefetched else applied
        for _ in range(CHUNKS_PER_BATCH):
            if (
                last >= commit
                or len(self._prefetched) >= READ_AHEAD_ENTRIES
                or self._bytes >= READ_AHEAD_BYTES
            ):
                return
            chunk = self._read(last + 1, min(commit, last + CHUNK_ENTRIES) + 1, CHUNK_BYTES)
            self._prepare(chunk)
            self._prefetched += chunk
            self._bytes += sum(len(entry.payload) for entry in chunk)
            last = chunk[-1].index

    def record_batch_time(self, count: int, seconds: float) -> None:
        """Adapt the batch size to the measured apply rate. It shrinks at once and at most doubles."""
        if count >= MIN_BATCH_SIZE:
            ideal_size = int(count * TARGET_BATCH_S / max(seconds, 1e-6))
            self._batch_size = max(MIN_BATCH_SIZE, min(MAX_BATCH_SIZE, 2 * self._batch_size, ideal_size))


class ProposalApplied(Struct, frozen=True, gc=False):
    """A proposal was committed at `index` and applied with `outcome`."""

    index: int
    term: int
    timestamp: int
    outcome: object


@dataclass(frozen=True, slots=True)
class ProposalDropped:
    """A proposal was rejected or its entry was overwritten. It can be retried."""

    reason: str
    leader: int | None


ProposalResult = ProposalApplied | ProposalDropped
ProposalCallback = Callable[[ProposalResult], None]


class PendingProposals:
    """Tracks proposals until they are applied or dropped, and calls each one's callback once."""

    def __init__(self) -> None:
        self._requests: deque[Sequence[ProposalCallback]] = deque()
        self._entries: dict[int, tuple[int, ProposalCallback]] = {}

    def __len__(self) -> int:
        return len(self._entries)

    def add_request(self, callbacks: Sequence[ProposalCallback]) -> None:
        """Register the callbacks for one request to the core, which returns results in order."""
        self._requests.append(callbacks)

    def on_result(self, result: RequestResult) -> None:
        """Handle the result of the oldest request. Acceptance without an entry triggers no callback."""
        callbacks = self._requests.popleft()
        if isinstance(result, Appended):
            for offset, on_done in enumerate(callbacks[: result.count]):
                self._entries[result.first_index + offset] = result.term, on_done
        else:
            reason = f"{result.reason.value}: {result.detail}" if result.detail else result.reason.value
            for on_done in callbacks:
                on_done(ProposalDropped(reason, result.leader))

    def on_truncated(self, index: int, leader: int | None) -> None:
        """Fail the proposals from `index` on, which a new leader has overwritten."""
        for dropped_index in [pending_index for pending_index in self._entries if pending_index >= index]:
            self._entries.pop(dropped_index)[1](ProposalDropped("leader changed", leader))

    def on_applied(self, entries: Sequence[Entry], outcomes: Sequence[object], leader: int | None) -> None:
        """Report outcomes, failing any proposal whose index was committed in a different term."""
        if not self._entries:
            return
        for entry, outcome in zip(entries, outcomes, strict=True):
            pending = self._entries.pop(entry.index, None)
            if pending is None:
                continue
            term, on_done = pending
            if term == entry.term:
                on_done(ProposalApplied(entry.index, term, entry.timestamp, outcome))
            else:
                on_done(ProposalDropped("leader changed", leader))

    def fail_requests(self, reason: str) -> None:
        """Fail the requests that the core has not processed yet."""
        while self._requests:
            for on_done in self._requests.popleft():
                on_done(ProposalDropped(reason, None))

    def fail_all(self, reason: str) -> None:
        """Fail all pending proposals on shutdown. Those already appended may still commit."""
        self.fail_requests(reason)
        while self._entries:
            self._entries.popitem()[1][1](ProposalDropped(reason, None))
