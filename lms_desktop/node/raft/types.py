"""What goes into the consensus core and what comes out of it, beside the messages (`protocol.consensus`).

Nothing here knows a clock, a disk or a socket. Times are integers in milliseconds of any monotonic clock of
the caller's; `stamp` alone is UTC milliseconds and is only carried. The records are `Struct`s: a step makes
several, and a frozen dataclass takes longer to make.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from enum import Enum
from typing import NamedTuple, Protocol, TypeAlias

from msgspec import Struct, field

from lms_desktop.protocol.consensus import START, Configuration, Entry, HardState, Message, Position, Server


class RaftError(Exception):
    """Input that the core refuses because its caller broke a rule; says which one."""


class Settings(Struct, frozen=True):
    """How fast and how much: times in milliseconds, sizes in bytes of payload.

    A pure Python node beside a busy app may be 300 ms late: shorter election timeouts would depose healthy
    leaders. A bounded, shallow window of batches is as fast on a LAN as a deep pipeline, and recovers sooner.
    """

    heartbeat_ms: int = 150  # three within the shortest election timeout
    election_ms: int = 500  # a node campaigns after this much silence, and up to as much again
    notice_ms: int = 10  # an idle cluster learns of a commit at the latest after this
    batch_entries: int = 256
    batch_bytes: int = 256 * 1024
    inflight: int = 8  # batches sent to one peer and not answered
    inflight_bytes: int = 1024 * 1024  # no further batch while so much is
    window_entries: int = 4096  # recent entries held in memory
    window_bytes: int = 8 * 1024 * 1024
    uncommitted_bytes: int = 8 * 1024 * 1024  # beyond this only what comes while nothing waits is taken


# --- events ----------------------------------------------------------------------------------------------


class Boot(NamedTuple):
    """One boot of a machine: its counter, and a nonce that no other boot has."""

    boot: int
    nonce: bytes


class Receive(Struct, frozen=True):
    """A message of an authenticated sender, in one of its boots."""

    sender: Server
    boot: Boot
    message: Message


class Propose(Struct, frozen=True):
    """Appends (type, stamp, payload) in order, all or none. Answered."""

    proposals: Sequence[tuple[int, int, bytes]]


class SetClock(Struct, frozen=True):
    """Appends a CLOCK entry if this server leads; nothing answers."""

    stamp: int
    payload: bytes


class ProposeConfiguration(Struct, frozen=True):
    """Appends a configuration that differs by one voter at most. Answered."""

    configuration: Configuration
    admitted: int
    stamp: int


class Persisted(Struct, frozen=True):
    """Every write up to and including that of `Update.seq` is durable."""

    seq: int


class Compacted(Struct, frozen=True):
    """The entries up to `base`, all decided and applied, lie in segments only, durably."""

    base: Position


class Fetched(Struct, frozen=True):
    """The segments up to `position` are here, checked to `position.head` and durable, though not yet part of
    this log: `Update.install` makes them that. `position` is decided: the leader asked for it by
    `Update.fetch`, or a voter announced it. `history`: all configurations up to there, as in `Stored`.
    `head_at` gives the head of one of their entries: they count only if they hold what is decided here."""

    position: Position
    history: Sequence[tuple[int, Configuration]]
    head_at: Callable[[int], bytes]


class Fed(Struct, frozen=True):
    """Entries in order, none perhaps, from a machine that need not lead; and what a voter announced under
    its signature: that `head` is the head of the decided entry at `commit`.

    Only what `head` proves is taken in, whoever sent it: of the entries those up to `commit`, if they lead
    there. Anything else is ignored; a leader ignores all."""

    entries: Sequence[Entry]
    commit: int
    head: bytes


class TransferLeadership(Struct, frozen=True):
    """Hand leadership to a voter, None: to the one that holds most. Answered."""

    target: int | None = None


class ReadIndex(Struct, frozen=True):
    """Ask for an index that a linearizable read must wait for. Answered; then found in `Update.reads`."""

    context: int


class Unreachable(Struct, frozen=True):
    """The transport lost a machine: go back to probing it."""

    machine: int


class Mute(Struct, frozen=True):
    """The host refused an entry of `leader` (and handed in the append cut before it): hear nothing more of
    that leader in `term`."""

    leader: int
    term: int


class Eligible(Struct, frozen=True):
    """Whether this machine may lead; False where its clock is wrong, its state differs or its ledger stopped:
    it does not campaign, and hands over."""

    eligible: bool


class Decided(Struct, frozen=True):
    """Somebody remembers that a voter announced, in `term`, that the log is decided up to `index`. A server
    that lacks this may have forgotten more, such as votes: it elects nobody in that term, nor before it is
    fed what it lacks. An index that it has ends the waiting."""

    term: int
    index: int


Event: TypeAlias = (
    Receive
    | Propose
    | SetClock
    | ProposeConfiguration
    | Persisted
    | Compacted
    | Fetched
    | Fed
    | TransferLeadership
    | ReadIndex
    | Unreachable
    | Mute
    | Eligible
    | Decided
)


# --- what the core wants done ----------------------------------------------------------------------------


class RaftRole(Enum):
    FOLLOWER = "follower"
    PRECANDIDATE = "precandidate"
    CANDIDATE = "candidate"
    LEADER = "leader"


class Stored(Struct, frozen=True):
    """What a node finds on its disk. `log` reads the entries; `base` is the last that lies in segments only;
    `history` holds the configurations of the whole log (of its GENESIS, CONFIG and RESTART entries), each
    with its index.

    A school is founded by writing entry 1 (GENESIS, term 1) and `HardState(term=1, commit=1)` before the
    first start, and brought back from a backup by writing one RESTART entry after the last, in a later
    term. A joining machine starts with nothing, and learns who votes from the log that it is sent.
    """

    log: LogReader
    hard_state: HardState = field(default_factory=HardState)
    last: Position = START
    history: Sequence[tuple[int, Configuration]] = ()
    base: Position = START


class RejectReason(Enum):
    """Why a request to the core was refused."""

    NOT_LEADER = "not the leader"
    BUSY = "too much is waiting to be committed"
    TRANSFERRING = "leadership is being handed over"
    TERM_NOT_COMMITTED = "nothing of this term is committed yet"
    CHANGE_PENDING = "another configuration is not committed yet"
    NOT_ALLOWED = "the change is not allowed"
    NO_TARGET = "no such voter to hand over to"


class Appended(Struct, frozen=True):
    """The proposals became entries `first` .. `first + count - 1` of `term`; committed is another matter: an
    entry at that index counts only if its term is this one. `count` 0 for what makes no entry."""

    term: int
    first: int
    count: int


class Rejected(Struct, frozen=True):
    reason: RejectReason
    leader: int | None
    detail: str = ""


Answer: TypeAlias = Appended | Rejected


class Divergence(Struct, frozen=True):
    """Proof that two logs differ where Raft says they cannot: the heads at `index`, ours and theirs. `leader`
    is the machine that said so, 0 where it was the voters' announcement."""

    leader: int
    term: int
    index: int
    ours: bytes
    theirs: bytes


class Update(Struct):
    """What one step wants done; the duties that go with each field are in `core`'s docstring."""

    seq: int = 0
    hard_state: HardState | None = None
    install: Position | None = None
    truncate_from: int | None = None
    entries: Sequence[Entry] = ()
    send: list[tuple[int, Message]] = field(default_factory=list)
    commit: int = 0
    term: int = 0
    role: RaftRole = RaftRole.FOLLOWER
    leader: int | None = None
    next_deadline: int = 0
    answers: list[Answer] = field(default_factory=list)
    reads: list[tuple[int, int]] = field(default_factory=list)
    configuration: Configuration | None = None
    fetch: Position | None = None
    divergence: Divergence | None = None
    regressed: list[int] = field(default_factory=list)


class LogReader(Protocol):
    """The part of the log that is already durable. The core itself reads only above the base."""

    def entries(self, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        """Entries lo .. hi - 1, which exist, cut after about `max_bytes` of payload; at least one."""


class RandomSource(Protocol):
    """Where election timeouts are drawn from: random.Random is one."""

    def randrange(self, stop: int, /) -> int:
        """A number from 0 up to, not including, `stop`."""


Chain: TypeAlias = Callable[[bytes, int, int, int, int, bytes], bytes]
"""The head after an entry, from (head before, index, term, type, stamp, payload); pure."""
