"""A disk that loses what was not yet durable when the power fails, and can be set back, wiped and damaged."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from random import Random

from msgspec import Struct

from lms_desktop.node.machine.runs import RunBook
from lms_desktop.node.raft.types import Stored, Update
from lms_desktop.protocol.consensus import (
    CONFIGURING,
    START,
    ZERO_HEAD,
    Configuration,
    Entry,
    EntryType,
    HardState,
    Position,
    decode_configuration,
)
from lms_desktop.trust.envelope import entry_head
from tests.sim.tables import Tables
from tests.sim.violation import require

SIZE = 16
"""Entries in a segment, so that a short run has many."""

chain = lru_cache(1 << 12)(entry_head)
"""Pure, and asked by each machine for the same entries."""

_decoded = lru_cache(1 << 8)(decode_configuration)


def configuration_of(entry: Entry) -> Configuration:
    """GENESIS entries carry a configuration too, here."""
    return _decoded(entry.payload)[0]


def copy_of(book: RunBook) -> RunBook:
    """The same memory, with nothing new in it. What it holds never changes."""
    copy = RunBook()
    copy._known.update(book._known)
    return copy


class Write(Struct):
    """One transaction under way."""

    seq: int
    truncate_from: int | None
    entries: Sequence[Entry]
    hard_state: HardState | None
    tables: Tables | None = None
    install: Position | None = None


@dataclass(frozen=True, slots=True)
class Image:
    """A copy of all that was durable at some time; `files` are a database's, by name."""

    log: tuple[Entry, ...] = ()
    base: int = 0
    hard_state: HardState = field(default_factory=HardState)
    tables: Tables = field(default_factory=Tables)
    boot: int = 0
    confirmed: int = 0
    runs: RunBook = field(default_factory=RunBook)
    files: dict[str, bytes] = field(default_factory=dict)


class Disk:
    """What is durable: the log, in two tiers of which the older ends at `base`, and beside it; and the
    transactions under way, of which several may be. Also the core's LogReader.
    """

    def __init__(self, counts: Counter[str]) -> None:
        self.counts = counts
        self.log: list[Entry] = []
        self.base = 0
        self.hard_state = HardState()
        self.tables = Tables()
        self.boot = 0
        self.confirmed = 0
        self.runs = RunBook()
        self.pending: list[Write] = []
        self.damaged = False
        self.spoilt = False  # a segment is damaged, and not found yet
        self.missing: set[int] = set()  # the numbers of segments that were found damaged
        self._staged: list[Entry] = []
        self._unwritten: HardState | None = None

    def found(self, payload: bytes) -> None:
        """Write the genesis, as the first start of a school does."""
        self.log.append(Entry(1, 1, EntryType.GENESIS, 0, payload, chain(ZERO_HEAD, 1, 1, 3, 0, payload)))
        self.hard_state = HardState(term=1, commit=1)

    # --- writing ---------------------------------------------------------------------------------------

    def accept(self, update: Update, tables: Tables | None = None) -> None:
        """Begin the transaction that an update asks for; what was applied before it travels with it."""
        if update.hard_state is not None:
            self._unwritten = update.hard_state
        if update.seq:
            self.pending.append(
                Write(
                    update.seq,
                    update.truncate_from,
                    update.entries,
                    self._unwritten,
                    tables,
                    update.install,
                )
            )
            self._unwritten = None

    def complete(self) -> int:
        """The oldest transaction is durable now; its seq."""
        write = self.pending.pop(0)
        if write.install is not None:
            end = write.install.index
            self.log = [*self._staged[:end], *self.log[end:]]
            self.base = max(self.base, end)
        if write.truncate_from is not None:
            require(write.truncate_from > self.base, "a segment is for good", write)
            del self.log[write.truncate_from - 1 :]
        if write.entries:
            require(write.entries[0].index == len(self.log) + 1, "nothing is written after a gap", write)
        self.log.extend(write.entries)
        if write.hard_state is not None:
            self.hard_state = write.hard_state
        if write.tables is not None:
            self.tables = write.tables
        return write.seq

    def power_fails(self, random: Random) -> int:
        """Some of what is under way, in order, still gets to the disk; how many transactions are lost."""
        for _ in range(random.randint(0, len(self.pending))):
            self.complete()
        lost = len(self.pending)
        self.cut_off(random)
        self.pending.clear()
        self._staged = []
        self._unwritten = None
        return lost

    def cut_off(self, random: Random) -> None:
        """The first of what is left may be half written: nothing of it counts."""

    # --- segments --------------------------------------------------------------------------------------

    def compact(self, applied: int, wanted: int | None) -> Position | None:
        """One segment more leaves the newer tier, if it is time or `wanted` is its number; the new base."""
        if applied < self.base + (SIZE if wanted == self.base // SIZE else 2 * SIZE):
            return None
        self.base += SIZE
        return self.log[self.base - 1].position

    def has_segment(self, end: int) -> bool:
        """Whether the segment that ends at this index is here, and whole."""
        return self.base >= end and end // SIZE - 1 not in self.missing

    def segment(self, end: int) -> Sequence[Entry]:
        """The segment that ends at this index, and is here."""
        return self.log[end - SIZE : end]

    def heal(self, entries: Sequence[Entry]) -> None:
        """Another machine gave a segment that was damaged here."""
        self.missing.remove(entries[0].index // SIZE)

    def readable(self, after: int) -> int:
        """The last index that can be read from the one after this on."""
        if not self.missing:
            return len(self.log)
        ends = (max(number * SIZE, after) for number in self.missing if (number + 1) * SIZE > after)
        return min(ends, default=len(self.log))

    def stage(self, entries: Sequence[Entry]) -> None:
        """A segment was fetched: durable, but not yet part of the log."""
        if len(self._staged) <= self.base:
            self._staged = self.log[: self.base]
        self._staged += entries

    @property
    def staged(self) -> int:
        """Up to where segments are here, counting those that were fetched."""
        return max(len(self._staged), self.base)

    def staged_head(self, index: int) -> bytes:
        """The head of an entry of those."""
        log = self._staged if index > self.base else self.log
        return log[index - 1].head if index else ZERO_HEAD

    def staged_history(self, position: Position) -> Sequence[tuple[int, Configuration]]:
        """All configurations up to there."""
        entries = self._staged[: position.index]
        return [(entry.index, configuration_of(entry)) for entry in entries if entry.type in CONFIGURING]

    # --- what befalls it while the power is off --------------------------------------------------------

    def image(self) -> Image:
        """A copy of what is durable."""
        starts = self.boot, self.confirmed, copy_of(self.runs)
        return Image(tuple(self.log), self.base, self.hard_state, self.tables, *starts)

    def restore(self, image: Image) -> None:
        """Be again as that copy is."""
        self.log, self.base = list(image.log), image.base
        self.boot, self.confirmed = image.boot, image.confirmed
        self.hard_state, self.tables, self.runs = image.hard_state, image.tables, copy_of(image.runs)
        self.missing = set()
        self.spoilt = False

    def wipe(self) -> None:
        """Nothing is left of the ledger; what lies beside it is."""
        self.restore(Image(boot=self.boot, confirmed=self.confirmed, runs=self.runs))

    def damage(self, random: Random) -> bool:
        """Bytes of the ledger change, where bytes are real; whether there were any."""
        return False

    def spoil(self, held: int, random: Random) -> bool:
        """Bytes of a segment up to `held` change, where bytes are real; whether there was one."""
        return False

    def adopt(self, incarnation: bytes) -> None:
        """Give the log to another life of this machine, which promised nothing."""
        self.hard_state = HardState(term=self.hard_state.term, commit=self.hard_state.commit)

    # --- the next start --------------------------------------------------------------------------------

    def open(self) -> bool:
        """The machine starts: whether the ledger is there. One found damaged is set aside."""
        self.boot += 1
        return True

    def stored(self) -> Stored:
        """What a node finds at its start."""
        history = [(e.index, configuration_of(e)) for e in self.log if e.type in CONFIGURING]
        last = self.log[-1].position if self.log else START
        base = self.log[self.base - 1].position if self.base else START
        return Stored(self, self.hard_state, last, history, base)

    def read(self, first: int, last: int) -> Sequence[Entry]:
        """The entries first .. last, through both tiers."""
        return self.log[first - 1 : last]

    def entries(self, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        require(1 <= lo < hi <= len(self.log) + 1, "the core reads what is durable", lo)
        taken = self.log[lo - 1 : lo]
        size = len(taken[0].payload)
        for entry in self.log[lo : hi - 1]:
            size += len(entry.payload)
            if size > max_bytes:
                break
            taken.append(entry)
        return taken
