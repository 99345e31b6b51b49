"""What a voter checks of a leader's entries before Raft sees them: their stamps, and whom they let in.

A refused entry is cut off with all that follow it. To Raft that is a lost message, and a leader so refused is
heard no more in that term: a refusing majority elects another, a lone refuser is as if switched off.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from msgspec.structs import replace

from lms_desktop.node.ledger.clock import EARLIEST_MS, SetBack
from lms_desktop.node.machine.loop import Clock
from lms_desktop.node.raft.core import Raft
from lms_desktop.node.raft.types import SetClock
from lms_desktop.protocol.consensus import (
    CONFIGURING,
    AppendEntries,
    Configuration,
    Entry,
    EntryType,
    Message,
    decode_configuration,
)
from lms_desktop.trust.envelope import COMMAND, is_erased
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.wire import encode

AHEAD_MS = 120_000
"""How far a stamp that rises may lie beyond the judge's own clock."""

ASTRAY_MS = 30_000
"""A clock this far from the voters' median neither judges nor leads."""

OVERTAKEN_MS = AHEAD_MS + ASTRAY_MS
"""A clock this far behind the class's last stamp is wrong: no leader can bring stamps so far ahead of it."""

FRESH_MS = 10_000
"""For how long a voter's clock, once heard, counts."""

SETTLED_MS = 180_000
"""A computer that was switched on has the time from the network by then, if it ever gets it."""

TERMS_A_MS: Final = 1 << 20
"""So many terms may have come with each millisecond since 1970: there are enough until 2248."""
NEAR_TERMS: Final = 1 << 10
"""So many terms after its own a machine enters whatever its clock says."""


@dataclass(frozen=True, slots=True)
class Cut:
    """Keep the first `keep` entries. `reason` says why the next one is refused; None: it is only too
    early."""

    keep: int
    reason: str | None


class ConfigurationReader(Protocol):
    """Who reads the configuration that an entry brings."""

    def configuration_of(self, entry: Entry) -> Configuration: ...


class Register(ConfigurationReader, Protocol):
    """What the judge asks of the ledger, at the index applied now."""

    @property
    def applied(self) -> int: ...
    def is_keeper(self, machine: int) -> bool: ...
    def is_enrolled(self, machine: int) -> bool: ...


class _Trusting:
    """The register of who has no vote: what it is fed is decided by others, so only the form counts."""

    def __init__(self, reader: ConfigurationReader) -> None:
        self.configuration_of = reader.configuration_of

    applied = 1 << 62

    def is_keeper(self, machine: int) -> bool:
        return True

    def is_enrolled(self, machine: int) -> bool:
        return True


def may_lead(raft: Raft, register: Register, machine: int) -> bool:
    """Whether to hear a machine that leads or asks for votes: a voter as known here, or a keeper, which may
    have become one since. A newcomer knows neither, and is fed until it does."""
    return machine in raft.voters or register.is_keeper(machine)


def leaves_room(raft: Raft, message: Message, utc_ms: int) -> bool:
    """Whether the term of a message may be entered: one that nobody can have reached by now would use the
    terms up. `utc_ms` is the time as the class has it.

    Any other is entered at once, however far ahead, so voters whose terms a lie drove apart find together by
    their next messages. Safety does not rest on it: to enter a later term takes back no vote and no
    acknowledgement, it only ends those to come in earlier ones. Nor does it rest on the clocks. Where they
    are apart, the one that is behind hears so much later of terms that were driven up; where all are behind,
    the next elections still fit in.
    """
    reached = max(utc_ms, EARLIEST_MS) * TERMS_A_MS
    return message.term <= max(reached, raft.term + NEAR_TERMS)


def are_ordinary(entries: Sequence[Entry], now_ms: int) -> bool:
    """Whether `judge_append` has nothing to judge, as nearly always: whole commands, none from the future."""
    latest = now_ms + AHEAD_MS
    return all(
        entry.type == COMMAND and entry.stamp <= latest and not is_erased(entry.payload) for entry in entries
    )


def judge_append(
    raft: Raft,
    append: AppendEntries,
    register: Register,
    now_ms: int | None,
    elsewhere: int | None = None,
    waits: bool = False,
) -> tuple[AppendEntries, str | None]:
    """The append as far as this node accepts it, and why not further if that is the leader's fault.

    `now_ms` is UTC, None where this clock may not judge. `elsewhere` is how far a voter other than the leader
    says that it has applied, None where none is heard: then the leader's word for what is decided must do.
    `waits` says that this machine applies nothing until it has what follows: the leader's word must do, too.
    The append must be the next thing that `raft` is given: one that does not fit its log now is not judged.
    """
    if append.prev_index > raft.log.last.index:
        return append, None
    votes = raft.server in raft.configuration.voters
    decided = max(raft.commit - append.prev_index, 0)
    entries = append.entries[decided:]
    before = append.prev_index + decided

    def previous_stamp() -> int:
        return raft.entries(before, before + 1, 1)[0].stamp if 0 < before <= raft.log.last.index else 0

    word = append.commit if waits else 0
    rulings = [
        judge_configurations(entries, raft.configuration, register if votes else _Trusting(register), word)
    ]
    rulings.append(judge_erased(entries, append.commit, elsewhere if votes else None))
    if votes and now_ms is not None:
        rulings.append(judge_stamps(entries, previous_stamp, now_ms, append.commit, elsewhere))
        rulings.append(judge_clocks(entries, append, elsewhere, now_ms))
    ruling = min((r for r in rulings if r is not None), key=lambda r: r.keep, default=None)
    if ruling is None:
        return append, None
    return cut(append, decided + ruling.keep), ruling.reason


def judge_fed(entries: Sequence[Entry], current: Configuration, reader: ConfigurationReader) -> str | None:
    """Why entries that another machine passed on cannot be decided ones: only the form counts."""
    ruling = judge_configurations(entries, current, _Trusting(reader))
    return ruling.reason if ruling is not None else None


def judge_stamps(
    entries: Sequence[Entry],
    previous: Callable[[], int],
    now_ms: int,
    commit: int = 0,
    elsewhere: int | None = None,
) -> Cut | None:
    """Refuse the first entry whose stamp exceeds both the one before it and `now_ms` (UTC) plus two minutes.

    `previous` gives the stamp of the entry before the first; asked only if it matters. What is decided up to
    `commit`, as the leader says, is taken as in `judge_clocks`: all clocks may have been ahead while this
    machine was off.
    """
    if all(entry.stamp <= now_ms + AHEAD_MS for entry in entries):
        return None
    before = previous()
    for place, entry in enumerate(entries):
        decided = entry.index <= commit and (elsewhere is None or entry.index <= elsewhere)
        if entry.stamp > max(before, now_ms + AHEAD_MS) and not decided:
            if entry.index <= commit:
                return Cut(place, None)
            ahead = (entry.stamp - now_ms) // 1000
            return Cut(place, f"its clock is {ahead} s ahead of this machine's")
        before = entry.stamp
    return None


def judge_clocks(
    entries: Sequence[Entry], append: AppendEntries, elsewhere: int | None, now_ms: int
) -> Cut | None:
    """Refuse the first entry by which the leader sets the class's time to another than `now_ms` (UTC).

    One that it calls decided was right in its time, if another voter has applied it; what none has yet is cut
    off without blame. One of an earlier term, too, waited for a majority: whoever leads then cannot take it
    back, and how far it reaches is for the ledger to judge (`ledger.clock`).
    """
    for place, entry in enumerate(entries):
        if entry.type != EntryType.CLOCK or entry.term < append.term:
            continue
        off = (entry.stamp - now_ms) // 1000
        if abs(off) <= AHEAD_MS // 1000:
            continue
        if entry.index > append.commit:
            return Cut(place, f"it sets the class's time {off} s from this machine's clock")
        if elsewhere is not None and entry.index > elsewhere:
            return Cut(place, None)
    return None


def judge_erased(entries: Sequence[Entry], commit: int, elsewhere: int | None = None) -> Cut | None:
    """Refuse the first entry without its content that the leader does not call decided: only a purge after it
    can have erased that. What no other voter has applied yet is cut off without blame: news come late."""
    for place, entry in enumerate(entries):
        if not is_erased(entry.payload) or entry.type != EntryType.COMMAND:
            continue
        if entry.index >= commit:
            return Cut(place, f"it leaves out the content of entry {entry.index}, which nobody erased")
        if elsewhere is not None and entry.index >= elsewhere:
            return Cut(place, None)
    return None


def judge_configurations(
    entries: Sequence[Entry], current: Configuration, register: Register, word: int = 0
) -> Cut | None:
    """Refuse a configuration that lets in as a voter who is no enrolled keeper, or as a learner who is not
    enrolled.

    One that names an index beyond what is applied here is cut off without blame: it will be judged when it
    returns. Up to `word` only the form is judged.
    """
    for place, entry in enumerate(entries):
        if entry.type not in CONFIGURING:
            continue
        if entry.type == EntryType.RESTART and not isinstance(register, _Trusting):
            return Cut(place, f"it restarts the school at entry {entry.index}, while this machine votes")
        try:
            if entry.type in (EntryType.GENESIS, EntryType.RESTART):
                current = register.configuration_of(entry)
                continue
            proposed, admitted = decode_configuration(entry.payload)
        except TrustError as error:
            return Cut(place, f"its configuration at entry {entry.index} is not valid ({error})")
        if admitted >= entry.index:
            return Cut(place, f"its configuration at entry {entry.index} refers to a later one")
        if entry.index <= word:
            current = proposed
            continue
        if admitted > register.applied:
            return Cut(place, None)
        voters = {server.machine for server in current.voters}
        known = voters | {server.machine for server in current.learners}
        for server in proposed.voters:
            if server.machine not in voters and not register.is_keeper(server.machine):
                return Cut(place, f"it wants machine {server.machine} to vote, which is no keeper")
        for server in proposed.learners:
            if server.machine not in known and not register.is_enrolled(server.machine):
                return Cut(place, f"it wants to feed machine {server.machine}, which is not enrolled")
        current = proposed
    return None


def cut(append: AppendEntries, keep: int) -> AppendEntries:
    """The append with its first `keep` entries only."""
    return replace(append, entries=append.entries[:keep])


class VotersClocks:
    """How far the other voters' clocks are from ours, as heard with their gossip."""

    def __init__(self) -> None:
        self._offsets: dict[int, tuple[int, int]] = {}

    def heard(self, machine: int, their_utc_ms: int, our_utc_ms: int, now_ms: int) -> None:
        """A machine told the time; `now_ms` is monotonic."""
        self._offsets[machine] = their_utc_ms - our_utc_ms, now_ms

    def astray_by(self, voters: Sequence[int], me: int, now_ms: int, behind_ms: int) -> int:
        """How many ms this machine's clock is from the median of the voters', being `behind_ms` behind the
        class's last stamp.

        Of two that differ the one is wrong that the class's time has overtaken, as after a battery ran empty.
        Else nobody can tell, but the stamps of the one ahead would be refused: that one counts as astray, or
        the two would never again agree on an entry. Who does not vote is right if either agrees.
        """
        offsets = self._fresh(voters, me, now_ms)
        if len(offsets) >= 3:
            return abs(offsets[len(offsets) // 2])
        if me not in voters:
            return min(map(abs, offsets), default=0)
        other = sum(offsets)  # this machine's own is 0
        overtaken = behind_ms > OVERTAKEN_MS
        if overtaken != (behind_ms - other > OVERTAKEN_MS):
            return abs(other) if overtaken else 0
        return max(0, -other)

    def class_ahead_by(self, voters: Sequence[int], me: int, now_ms: int) -> int:
        """How many ms the voters' median is ahead of this machine's clock; 0 where nobody can tell."""
        offsets = self._fresh(voters, me, now_ms)
        known = len(offsets) >= 3 or (offsets and me not in voters)
        return offsets[len(offsets) // 2] if known else 0

    def agree(self, voters: Sequence[int], me: int, now_ms: int) -> bool:
        """Whether a majority of all voters, this machine among them, have the same time."""
        same = [offset for offset in self._fresh(voters, me, now_ms) if abs(offset) <= ASTRAY_MS]
        return 2 * len(same) > len(voters)

    def _fresh(self, voters: Sequence[int], me: int, now_ms: int) -> list[int]:
        offsets = [
            known[0]
            for machine in voters
            if machine != me and (known := self._offsets.get(machine)) and now_ms - known[1] <= FRESH_MS
        ]
        return sorted([*offsets, 0] if me in voters else offsets)


class OwnClock:
    """Whether this machine's clock agrees with the voters': while `right` is False it neither judges nor
    leads. `astray_ms` is how far the two are apart."""

    def __init__(self, clock: Clock, machine: int) -> None:
        self._clock = clock
        self._machine = machine
        self._voters = VotersClocks()
        self.right = True
        self.compared = False
        """Whether another voter ever told its time."""
        self.astray_ms = 0
        self.class_ahead_ms = 0
        """By whole minutes, as last heard: what people are told of due times goes by the class's clock."""
        self._since_start = clock.utc_ms() - clock.monotonic_ms()

    def heard(self, machine: int, utc_ms: int, voters: Sequence[int], stamp: int) -> bool:
        """A machine told its time, and `stamp` is the class's last; returns whether `right` changed."""
        now, here = self._clock.monotonic_ms(), self._clock.utc_ms()
        self._voters.heard(machine, utc_ms, here, now)
        self.compared = self.compared or machine in voters
        self.astray_ms = self._voters.astray_by(voters, self._machine, now, stamp - here)
        before, self.right = self.right, self.astray_ms <= ASTRAY_MS
        ahead = self._voters.class_ahead_by(voters, self._machine, now)
        self.class_ahead_ms = round(ahead / 60_000) * 60_000
        return self.right != before

    def correction(self, stamp: int, voters: Sequence[int]) -> SetClock | None:
        """What sets the class's time right where its last stamp lies in the future; None while it does not,
        while no majority of the voters agrees on the time, and while this computer cannot know it yet.

        The payload is by how many ms this clock was set back in this run of the node, 0 where it was not.
        """
        now, running = self._clock.utc_ms(), self._clock.monotonic_ms()
        if stamp <= now + AHEAD_MS:
            self._since_start = now - running
        elif (
            now >= EARLIEST_MS
            and running >= SETTLED_MS
            and self._voters.agree(voters, self._machine, running)
        ):
            return SetClock(now, encode(SetBack(max(0, self._since_start - (now - running)))))
        return None
