"""What one server holds: the log, how far it is decided, who is in the cluster, and what was acknowledged.

The log grows in three ways: by a leader's appends, by whole segments, and by entries that are proven decided.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from itertools import starmap
from typing import Final

from lms_desktop.node.raft.configuration import Configurations
from lms_desktop.node.raft.log import Contradicts, Fits, Lacks, RaftLog, fit_append, fit_decided
from lms_desktop.node.raft.types import Chain, Fed, Fetched, RaftError, Settings, Stored
from lms_desktop.protocol.consensus import (
    CONFIGURING,
    NO_MATCH,
    AppendEntries,
    Configuration,
    Entry,
    MatchIndex,
    Message,
    Position,
    Server,
    VoterMatch,
)

MOST_HELD: Final = 1024


class Matches:
    """What each voter is known to have acknowledged: how a disk that was wiped or rolled back is found out.

    A server makes its own match durable before it acknowledges, so an honest one never speaks with one below
    what anybody knows of it. One that does has forgotten entries, and perhaps votes: it counts for nothing
    until the log that it is sent again brings its match back up.
    """

    def __init__(self, records: Sequence[VoterMatch]) -> None:
        self._matches = {each.machine: each.match for each in records}
        self._records: tuple[VoterMatch, ...] | None = None
        self.news = False  # something was learnt since whoever stores it looked

    def of(self, machine: int) -> MatchIndex:
        """The match of this machine, NO_MATCH if nothing is known."""
        return self._matches.get(machine, NO_MATCH)

    def learn(self, machine: int, match: MatchIndex) -> None:
        """It acknowledged this much."""
        if match > self._matches.get(machine, NO_MATCH):
            self._matches[machine] = match
            self._changed()

    def learn_all(self, records: Sequence[VoterMatch], voters: Collection[int]) -> None:
        """What a leader says of these voters."""
        if records != self._records:
            for each in records:
                if each.machine in voters:
                    self.learn(each.machine, each.match)

    def promote(self, before: Collection[Server], after: Collection[Server]) -> None:
        """Who becomes a voter starts afresh: what is known was said of an earlier incarnation."""
        for server in after:
            if server not in before and self._matches.pop(server.machine, None) is not None:
                self._changed()

    def retain(self, voters: Collection[int]) -> None:
        """Nobody else votes, or can come to vote again without starting afresh."""
        for machine in self._matches.keys() - voters:
            del self._matches[machine]
            self._changed()

    def as_records(self) -> tuple[VoterMatch, ...]:
        """All that is known, as it travels and is stored."""
        if self._records is None:
            self._records = tuple(starmap(VoterMatch, sorted(self._matches.items())))
        return self._records

    def _changed(self) -> None:
        self._records = None
        self.news = True


class Replica:
    """Three flags tell what its owner has to act on, and to take back: `promised` (`match` rose), `noted`
    (the commit index did) and `reconfigured` (another configuration is in force)."""

    def __init__(
        self,
        stored: Stored,
        chain: Chain,
        configuration_of: Callable[[Entry], Configuration],
        settings: Settings,
    ) -> None:
        state, base, last = stored.hard_state, stored.base, stored.last
        self.commit = max(state.commit, base.index)
        if self.commit > last.index:
            raise RaftError(f"entries {last.index + 1} to {self.commit} were committed and are gone")
        self.match = state.match
        self.log = RaftLog(base, last, stored.log, chain, settings)
        self.matches = Matches(state.matches)
        self.configurations = Configurations(stored.history, self.commit)
        self.promised = False
        self.noted = False
        self.reconfigured = True
        self._configuration_of = configuration_of

    def commit_to(self, index: int) -> None:
        """Everything up to `index` is decided."""
        if index > self.commit:
            self.commit = index
            if self.configurations.committed(index):
                self.matches.retain(self.configurations.ever_voting())
            self.noted = True

    def acknowledge(self, index: int) -> None:
        """This server is about to promise that it holds the log up to `index`, not below the base."""
        match = MatchIndex(self.log.position(index).term, index)
        if match > self.match:
            self.match = match
            self.promised = True

    def configure(self, index: int, configuration: Configuration) -> None:
        """The entry at `index`, just appended, brings a configuration."""
        self.matches.promote(self.configurations.current.voters, configuration.voters)
        self.configurations.append(index, configuration)
        self.reconfigured = True

    def take(self, append: AppendEntries) -> Fits | Lacks | Contradicts:
        """A leader's append: fit it in, and commit what it verifies of what the leader has committed."""
        outcome = fit_append(self.log, append, self.commit)
        if isinstance(outcome, Fits):
            self._adopt(outcome)
            self.commit_to(min(append.commit, outcome.verified))
        return outcome

    def take_decided(self, fed: Fed) -> Contradicts | None:
        """Entries that a voter's announcement proves, and what it says of those that are here already."""
        log = self.log
        if fed.commit < log.base.index:
            return None
        entries = fed.entries
        proven = entries[: max(fed.commit + 1 - entries[0].index, 0)] if entries else ()
        if proven and (proven[-1].index, proven[-1].head) == (fed.commit, fed.head):
            outcome = fit_decided(log, proven, self.commit)
            if isinstance(outcome, Contradicts):
                return outcome
            if outcome is not None:
                self._adopt(outcome)
        if fed.commit <= log.last.index:
            ours = log.position(fed.commit).head
            if ours == fed.head:
                self.commit_to(fed.commit)
            elif fed.commit <= self.commit:
                return Contradicts(fed.commit, ours, fed.head)
        return None

    def take_position(self, position: Position) -> bool | Contradicts:
        """A position that is decided: whether this server's log leads there too, or is decided beyond."""
        index, log = position.index, self.log
        if index < log.base.index:
            return True
        if log.holds(position):
            self.commit_to(index)
            return True
        if index <= self.commit:
            return Contradicts(index, log.position(index).head, position.head)
        return False

    def take_segments(self, fetched: Fetched) -> bool | Contradicts:
        """As `take_position`, of segments that are here. Those of a school that forgot what is decided in
        this log must not take its place: it may be the only copy."""
        known = self.take_position(fetched.position)
        if known is False and self.commit:
            ours, theirs = self.log.position(self.commit).head, fetched.head_at(self.commit)
            if ours != theirs:
                return Contradicts(self.commit, ours, theirs)
        return known

    def install(self, fetched: Fetched) -> None:
        """Begin anew with segments that `take_segments` did not find in this log."""
        position = fetched.position
        before = self.configurations.current
        self.log.install(position, self.commit)
        self.configurations = Configurations(fetched.history, position.index)
        self.matches.promote(before.voters, self.configurations.current.voters)
        self.matches.retain(self.configurations.ever_voting())
        self.reconfigured = True
        self.commit_to(position.index)

    def _adopt(self, fits: Fits) -> None:
        """The log was cut as `fits` says: append what goes on from there."""
        if fits.cut is not None and self.configurations.truncate(fits.cut):
            self.reconfigured = True
        if fits.entries:
            self.log.append(fits.entries)
            for entry in fits.entries:
                if entry.type in CONFIGURING:
                    self.configure(entry.index, self._configuration_of(entry))


class Promises:
    """Votes and acknowledgements on their way out: none leaves before what it promises is durable. Those of
    the current step, and of earlier ones whose write is under way."""

    def __init__(self) -> None:
        self._new: list[tuple[int, Message]] = []
        self._held: list[tuple[int, int, Message]] = []  # (seq of the write, receiver, message)

    def make(self, machine: int, message: Message) -> None:
        """Say this to that machine once all that was handed over in this step and before is durable."""
        self._new.append((machine, message))

    def void(self) -> None:
        """A later term may undo what was promised in an earlier one: what has not left never does."""
        self._new.clear()
        self._held.clear()

    def settle(self, seq: int, durable: bool) -> list[tuple[int, Message]]:
        """The step ends, its last write is `seq`: what may leave at once, if all is `durable` already."""
        new, self._new = self._new, []
        if durable:
            return new
        self._held += [(seq, machine, message) for machine, message in new]
        del self._held[:-MOST_HELD]  # a disk that hangs: what is lost here is asked for again
        return []

    def persisted(self, seq: int) -> list[tuple[int, Message]]:
        """Writes up to `seq` are durable: what may leave now."""
        ready = [(machine, message) for at, machine, message in self._held if at <= seq]
        if ready:
            self._held = [held for held in self._held if held[0] > seq]
        return ready
