"""The log as the core sees it, a bounded window of recent entries over a durable rest; and how an append fits
into it: nothing that agrees is cut, and nothing that is committed (§3.5).

Indexes run from 1. Four marks rise through it: `base` (up to there all lies in segments, and is not read
here), `stable` (durable here), `handed` (given to the caller to make durable) and `last`. Only at a real
conflict, where the log is cut, do the last three fall.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import deque
from collections.abc import Sequence

from msgspec import Struct, structs

from lms_desktop.node.raft.types import Chain, LogReader, Settings
from lms_desktop.protocol.consensus import AppendEntries, Entry, EntryType, Position, in_order


class RaftLog:
    """Entries from a `LogReader` and, the latest, from memory."""

    def __init__(
        self, base: Position, last: Position, reader: LogReader, chain: Chain, settings: Settings
    ) -> None:
        self._reader = reader
        self._chain = chain
        self._settings = settings
        self._before = last  # the position just before the window
        self._entries: list[Entry] = []
        self._ends: list[int] = []  # payload bytes of the window up to and including each entry
        self._dropped_bytes = 0  # payload bytes that left the window at the front: `_ends` goes on counting
        self.base = base
        self.last = last
        self.stable = last.index
        self.handed = last.index
        self._writes: deque[tuple[int, int]] = deque()  # (seq, last index then), not yet durable
        self._cut: int | None = None
        self._install: Position | None = None

    # --- reading ---------------------------------------------------------------------------------------

    def position(self, index: int) -> Position:
        """Where the log stands after the entry at `index`, base <= index <= last."""
        if index == self.last.index:
            return self.last
        offset = index - self._before.index
        if offset > 0:
            return self._entries[offset - 1].position
        if offset == 0:
            return self._before
        if index == self.base.index:
            return self.base
        return self._reader.entries(index, index + 1, 1)[0].position

    def entries(self, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        """The first of the entries lo .. hi - 1, about `max_bytes` of payload; at least one if lo < hi."""
        before_window = self._before.index
        if lo <= before_window:
            return self._reader.entries(lo, min(hi, before_window + 1), max_bytes)
        start = lo - before_window - 1
        stop = hi - before_window - 1
        before = self._ends[start - 1] if start else self._dropped_bytes
        if self._ends[stop - 1] - before > max_bytes:
            stop = max(start + 1, bisect_right(self._ends, before + max_bytes, start, stop))
        return self._entries[start:stop]

    def bytes_after(self, index: int) -> int:
        """Payload bytes in the window above `index`."""
        if not self._ends:
            return 0
        offset = index - self._before.index
        return self._ends[-1] - (self._ends[offset - 1] if offset > 0 else self._dropped_bytes)

    # --- writing ---------------------------------------------------------------------------------------

    def extend(self, term: int, proposals: Sequence[tuple[int, int, bytes]]) -> None:
        """Append (type, stamp, payload) as the leader of `term`; stamps fall at a CLOCK entry alone."""
        index, head, stamp = self.last.index, self.last.head, self.last.stamp
        chain, entries, ends = self._chain, self._entries, self._ends
        end = ends[-1] if ends else self._dropped_bytes
        for type_, wanted, payload in proposals:
            index += 1
            if wanted > stamp or type_ == EntryType.CLOCK:
                stamp = wanted
            head = chain(head, index, term, type_, stamp, payload)
            entries.append(Entry(index, term, type_, stamp, payload, head))
            end += len(payload)
            ends.append(end)
        self.last = Position(index, term, head, stamp)

    def holds(self, position: Position) -> bool:
        """Whether this log leads to that position, which is not below the base."""
        index = position.index
        return index <= self.last.index and self.position(index).head == position.head

    def check(self, before: Position, entries: Sequence[Entry]) -> tuple[Entry, bytes] | None:
        """The first of `entries`, which are to follow that position, that order, stamp or chain refutes; and
        the head that it should have had."""
        chain = self._chain
        index, term, head, stamp = before.index, before.term, before.head, before.stamp
        for entry in entries:
            index += 1
            ordered = entry.index == index and entry.term >= term and in_order(entry.type, entry.stamp, stamp)
            term = entry.term
            stamp = entry.stamp
            head = chain(head, index, term, entry.type, stamp, entry.payload)
            if not ordered or head != entry.head:
                return entry, head
        return None

    def append(self, entries: Sequence[Entry]) -> None:
        """Append entries of a leader that passed `check`."""
        ends = self._ends
        end = ends[-1] if ends else self._dropped_bytes
        for entry in entries:
            end += len(entry.payload)
            ends.append(end)
        self._entries.extend(entries)
        self.last = entries[-1].position

    def truncate(self, cut: int) -> None:
        """Drop the entries from `cut` on."""
        keep = cut - 1 - self._before.index
        if keep > 0:
            del self._entries[keep:]
            del self._ends[keep:]
            self.last = self._entries[-1].position
        else:
            self._restart(self.position(cut - 1))
        if self.handed >= cut:
            self.handed = cut - 1
            self._cut = cut if self._cut is None else min(cut, self._cut)
        self._unsettle(cut - 1)

    def compact(self, base: Position) -> None:
        """All up to `base`, which is durable here and decided, lies in segments only."""
        if base.index > self.base.index:
            self.base = base

    def install(self, base: Position, commit: int) -> None:
        """Let segments stand for the whole log, up to `base`, which is decided, beyond `commit`, and not in
        this log: what it holds there is void, with all that follows."""
        if self.handed > base.index:
            self._cut = base.index + 1
        self.handed = base.index
        self._install = self.base = base
        self._restart(base)
        self._unsettle(commit)

    def _restart(self, last: Position) -> None:
        """The log ends at `last`, and the window holds nothing."""
        self._entries.clear()
        self._ends.clear()
        self._dropped_bytes = 0
        self.last = self._before = last

    def _unsettle(self, end: int) -> None:
        """What comes after `end` is not what was: a write of entries that are gone must not, when it
        completes, vouch for their replacements."""
        self.stable = min(self.stable, end)
        self._writes = deque((seq, min(at, end)) for seq, at in self._writes)

    # --- durability ------------------------------------------------------------------------------------

    def hand_over(self) -> tuple[Position | None, int | None, Sequence[Entry]]:
        """What the caller must now write: (base to install, truncate from, entries to append)."""
        install, self._install = self._install, None
        cut, self._cut = self._cut, None
        start = self.handed - self._before.index
        self.handed = self.last.index
        return install, cut, self._entries[start:]

    def writing(self, seq: int) -> None:
        """All handed over so far will be durable when write `seq` is."""
        self._writes.append((seq, self.handed))

    @property
    def idle(self) -> bool:
        """Whether nothing waits to become durable."""
        return not self._writes

    def persisted(self, seq: int) -> None:
        """Writes up to `seq` are durable. Completions that are late or out of order say nothing new."""
        writes = self._writes
        while writes and writes[0][0] <= seq:
            self.stable = writes.popleft()[1]

    def shrink(self, commit: int) -> None:
        """Forget the older half of the window once it is too large, as far as it is durable and committed."""
        size = self._ends[-1] - self._dropped_bytes if self._ends else 0
        if len(self._entries) > self._settings.window_entries or size > self._settings.window_bytes:
            self._leave(min(min(self.stable, commit) - self._before.index, len(self._entries) // 2 + 1))

    def forget(self, index: int) -> None:
        """Keep no decided entry up to `index` in memory, as far as it is durable: what is stored of it is not
        what it was, though of the same hash."""
        self._leave(min(self.stable, index) - self._before.index)

    def _leave(self, count: int) -> None:
        """Drop the first entries of the window."""
        if count > 0:
            self._before = self._entries[count - 1].position
            self._dropped_bytes = self._ends[count - 1]
            del self._entries[:count]
            del self._ends[:count]


# --- the consistency check of AppendEntries --------------------------------------------------------------


class Fits(Struct, frozen=True):
    """The log agrees up to where `entries` go on; `cut` is where it was truncated for them. With them it
    holds all that was sent, up to `verified`."""

    entries: Sequence[Entry]
    cut: int | None
    verified: int


class Lacks(Struct, frozen=True):
    """The log does not hold what comes before; `hint` is the last index that it may share with the leader."""

    hint: int


class Contradicts(Struct, frozen=True):
    """The append and the log cannot both come from honest servers: two heads at `index`."""

    index: int
    ours: bytes
    theirs: bytes


def fit_append(log: RaftLog, append: AppendEntries, commit: int) -> Fits | Lacks | Contradicts:
    """Compare an append with the log and cut the log at a real conflict. Up to `commit` it is committed."""
    prev, entries = append.prev_index, append.entries
    if prev < log.base.index:
        return _fit_below(log, append, commit)
    if prev > log.last.index:
        return Lacks(log.last.index)
    before = log.position(prev)
    if before.term != append.prev_term and prev > commit:
        return Lacks(commit)
    if before.head != append.prev_head:
        return Contradicts(prev, before.head, append.prev_head)
    known = _agreeing(log, prev, entries)
    conflict = prev + known + 1
    if known < len(entries) and conflict <= log.last.index:
        ours = log.position(conflict)
        if ours.term == entries[known].term or conflict <= commit:
            return Contradicts(conflict, ours.head, entries[known].head)
    return _fit(log, prev, entries, known)


def fit_decided(log: RaftLog, entries: Sequence[Entry], commit: int) -> Fits | Contradicts | None:
    """The same for entries, at least one, that are proven to be decided, whoever sent them: whatever else the
    log holds above `commit` gives way. None if they do not follow from it."""
    skip = max(log.base.index + 1 - entries[0].index, 0)
    entries = entries[skip:]
    if not entries or entries[0].index > log.last.index + 1:
        return None
    prev = entries[0].index - 1
    known = _agreeing(log, prev, entries)
    conflict = prev + known + 1
    if known < len(entries) and conflict <= commit:
        return Contradicts(conflict, log.position(conflict).head, entries[known].head)
    outcome = _fit(log, prev, entries, known)
    return outcome if isinstance(outcome, Fits) else None


def _fit_below(log: RaftLog, append: AppendEntries, commit: int) -> Fits | Lacks | Contradicts:
    """An append that begins where all is decided and lies in segments: only what comes after is compared."""
    base = log.base
    known = base.index - append.prev_index
    if len(append.entries) < known:
        return Fits((), None, base.index)
    at_base = append.entries[known - 1]
    rest = structs.replace(
        append,
        prev_index=base.index,
        prev_term=at_base.term,
        prev_head=at_base.head,
        entries=append.entries[known:],
    )
    return fit_append(log, rest, commit)


def _agreeing(log: RaftLog, prev: int, entries: Sequence[Entry]) -> int:
    """How many of `entries`, which follow the one at `prev`, the log holds. Heads that are equal stand for
    all that comes before them."""
    if not entries or prev == log.last.index:
        return 0
    overlap = min(len(entries), log.last.index - prev)
    return bisect_left(
        range(overlap), True, key=lambda place: log.position(prev + 1 + place).head != entries[place].head
    )


def _fit(log: RaftLog, prev: int, entries: Sequence[Entry], known: int) -> Fits | Contradicts:
    """Check what follows the first `known` of `entries`, and make room for it."""
    fresh = entries[known:]
    wrong = log.check(log.position(prev + known), fresh) if fresh else None
    if wrong is not None:
        entry, head = wrong
        return Contradicts(entry.index, head, entry.head)
    cut = None
    if fresh and fresh[0].index <= log.last.index:
        cut = fresh[0].index
        log.truncate(cut)
    return Fits(fresh, cut, prev + len(entries))
