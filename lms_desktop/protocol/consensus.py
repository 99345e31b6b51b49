"""What machines say to each other to agree on one log: Raft's messages, and the entries that they carry.

Raft is that of Ongaro's dissertation, "Consensus: Bridging Theory and Practice" (2014), to whose sections
"§" refers. Two things are added. The head of each entry is a hash over the whole log up to it: whoever agrees
on a head agrees on all before it. And each server tells how far it ever acknowledged the log (`MatchIndex`):
one whose disk was set back is found out by that.
"""

from collections.abc import Sequence
from enum import IntEnum
from typing import Annotated, Final, TypeAlias

from msgspec import Meta

from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.wire import Count, Hash, Number, Record, decode, encode

ZERO_HEAD: Final = bytes(32)
"""The head before entry 1."""

Stamp = Annotated[int, Meta(le=(1 << 63) - 1)]
Incarnation = Annotated[bytes, Meta(min_length=16, max_length=16)]


class EntryType(IntEnum):
    """What an entry is for."""

    NOOP = 0
    COMMAND = 1
    CONFIG = 2
    GENESIS = 3
    RESTART = 4
    CLOCK = 5
    """The class's time was ahead: it goes on from this entry's stamp, which may be earlier than the last."""


CONFIGURING: Final = frozenset((EntryType.CONFIG, EntryType.GENESIS, EntryType.RESTART))
"""The types of the entries that bring a configuration."""


class Position(Record, gc=False):
    """A place in the log, and what proves all of it up to there."""

    index: Count
    term: Count
    head: Hash
    stamp: Stamp


START: Final = Position(0, 0, ZERO_HEAD, 0)
"""Before entry 1."""


class Entry(Record, gc=False):
    """One entry of the log. `type` is one of EntryType, `stamp` UTC ms, and `head` the hash chain up to and
    including this entry."""

    index: Number
    term: Number
    type: Annotated[int, Meta(ge=0, le=5)]
    stamp: Stamp
    payload: bytes
    head: Hash

    @property
    def position(self) -> Position:
        """Where the log stands after this entry."""
        return Position(self.index, self.term, self.head, self.stamp)


def in_order(type_: int, stamp: int, before: int) -> bool:
    """Whether an entry may have this stamp after the one `before`: they fall at a CLOCK entry alone."""
    return stamp >= before or type_ == EntryType.CLOCK


class MatchIndex(Record, order=True, gc=False):
    """The last entry that a server ever acknowledged.

    Compared term first: an honest server's match never falls, though its bare index may."""

    term: Count
    index: Count


NO_MATCH: Final = MatchIndex(0, 0)


class VoterMatch(Record, gc=False):
    """What is known of a voter's match."""

    machine: Count
    match: MatchIndex


MAX_VOTERS: Final = 64
VoterMatches = Annotated[tuple[VoterMatch, ...], Meta(max_length=MAX_VOTERS)]
"""Of each voter of whom something is known, by ascending machine."""


class HardState(Record):
    """What a server must find again after a crash, beside its log. `match` is its own; `matches` is what
    leaders said of the voters, itself included."""

    term: Count = 0
    vote: Count = 0
    commit: Count = 0
    match: MatchIndex = NO_MATCH
    matches: VoterMatches = ()


# --- who votes -------------------------------------------------------------------------------------------


class ConfigurationError(TrustError, ValueError):
    """A configuration, or a change of it, that is not allowed."""


class Server(Record, order=True, gc=False):
    """One incarnation of a machine: `machine` is its principal number, `incarnation` 16 random bytes."""

    machine: Number
    incarnation: Incarnation


Servers = Annotated[tuple[Server, ...], Meta(max_length=1024)]


class Configuration(Record):
    """Who votes and who only listens. Both tuples ascend by machine; no machine is in both. Making another
    one raises ConfigurationError."""

    voters: Servers
    learners: Servers

    def __post_init__(self) -> None:
        machines = {server.machine for server in self.voters + self.learners}
        if len(machines) < len(self.voters) + len(self.learners):
            raise ConfigurationError("a machine is named twice in the configuration")
        if any(list(servers) != sorted(servers) for servers in (self.voters, self.learners)):
            raise ConfigurationError("the servers of a configuration must ascend by machine number")

    @classmethod
    def of(cls, voters: Sequence[Server], learners: Sequence[Server] = ()) -> "Configuration":
        """The configuration of these servers, in any order."""
        return cls(tuple(sorted(voters)), tuple(sorted(learners)))

    def server(self, machine: int) -> Server | None:
        """The voter or learner of that number, None if there is none."""
        return next((each for each in self.voters + self.learners if each.machine == machine), None)


class ConfigurationChange(Record):
    """The payload of a CONFIG entry. `admitted` is the index, applied by the leader, at which the server that
    is added is an enrolled keeper."""

    admitted: Count
    configuration: Configuration


def encode_configuration(configuration: Configuration, admitted: int) -> bytes:
    """The bytes of a ConfigurationChange."""
    return encode(ConfigurationChange(admitted, configuration))


def decode_configuration(payload: bytes) -> tuple[Configuration, int]:
    """The configuration and its admitted index. Raises WireError."""
    change = decode(ConfigurationChange, payload)
    return change.configuration, change.admitted


# --- messages: who sends one is told by its connection ---------------------------------------------------


class RequestVote(Record, tag=1):
    """Asks for a vote in `term`, or (`pre`) whether one would be given (§9.6). It is itself the sender's vote
    for itself, so it carries the sender's own match. `transfer`: the leader asked for this campaign."""

    term: Count
    pre: bool
    transfer: bool
    last_index: Count
    last_term: Count
    match: MatchIndex


class VoteReply(Record, tag=2):
    """`term` is the campaign's where granted, else the sender's own. `match` is the sender's own."""

    term: Count
    pre: bool
    granted: bool
    match: MatchIndex


class AppendEntries(Record, tag=3):
    """Entries after `prev_index`, none for a heartbeat. `round` rises within a term and is echoed."""

    term: Count
    round: Count
    prev_index: Count
    prev_term: Count
    prev_head: Hash
    commit: Count
    matches: VoterMatches
    entries: Annotated[tuple[Entry, ...], Meta(max_length=1024)]


class AppendReply(Record, tag=4):
    """`ok`: the sender's log equals the leader's up to `index`, durably. Else `index` is what to try next.

    `prev_index` and `round` echo the append; `match` is the sender's own."""

    term: Count
    round: Count
    ok: bool
    prev_index: Count
    index: Count
    match: MatchIndex


class TimeoutNow(Record, tag=5):
    """The leader of `term` hands over: the receiver campaigns at once (§3.10)."""

    term: Count


class InstallSegments(Record, tag=7):
    """What the receiver lacks, its leader holds in segments only: up to `position`, which is decided. Sent in
    place of heartbeats until the receiver has it; answered by an AppendReply whose `prev_index` is
    `position.index`."""

    term: Count
    round: Count
    position: Position
    matches: VoterMatches


Message: TypeAlias = RequestVote | VoteReply | AppendEntries | AppendReply | TimeoutNow | InstallSegments
