"""What must hold after every step, whatever failed.

 1. Election Safety: one leader a term.
 2. One vote a term for each server, across restarts.
 3. Leader Append-Only: a leader cuts nothing of its log.
 4. Log Matching by the head chain: one (index, term), one head, everywhere and for ever.
 5. Leader Completeness: a new leader holds all that was committed in earlier terms.
 6. State Machine Safety: all commit the same chain, and what is applied has the same digest everywhere.
 7. Committed-On-Quorum: what a leader commits is durable on a majority of its configuration, and the last
    entry of it is of its own term.
 8. Committed-Immutable: no committed entry is cut from any log.
 9. Order: applied <= commit <= last; a server's term never falls, its commit and applied index not within a
    session.
10. Truth: nothing is acknowledged, or held stable, that is not durable; a restart finds what was durable.
11. One change at a time: a leader has at most one uncommitted configuration, and appends it after a commit
    of its term; what is in force is in the log.
12. Match: what a leader believes of a server is so, unless that server follows a later term by now.

Beside these: who slept through an election timeout does not campaign before it has listened; a read is not
older than what was acknowledged when it was asked (`oracle`); a healthy leader stays (`world`).

A disk that was set back or lost breaks 2, 10 and 12 by itself: such a machine promises anew (`Node.memory`),
and the rest must hold all the same.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from lms_desktop.node.raft.configuration import majority
from lms_desktop.node.raft.types import RaftRole
from lms_desktop.protocol.consensus import (
    CONFIGURING,
    AppendReply,
    Entry,
    EntryType,
    Message,
    RequestVote,
    VoteReply,
)
from tests.sim.disk import chain
from tests.sim.tables import Tables
from tests.sim.violation import Violation, require

if TYPE_CHECKING:
    from lms_desktop.node.raft.types import Update
    from tests.sim.node import Node
    from tests.sim.world import World


LAST_TERM = 1 << 62
"""Half of those that a disk can hold."""
_LEADER = RaftRole.LEADER  # looked up once, not at each step


class Checks:
    """The invariants, and the canonical chain of what was committed."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.committed: list[Entry] = []
        self.tables = Tables()
        self._digests = [self.tables.digest]
        self._leaders: dict[int, tuple[int, bytes]] = {}
        self._votes: dict[tuple[Node, int, int], int] = {}
        self._decided_before: dict[int, int] = {}  # term -> how many entries were when it decided its first
        self._heads: dict[tuple[int, int], bytes] = {}
        self._terms: dict[tuple[Node, int], int] = {}  # not by place: one twin may follow another

    def decide(self, entry: Entry) -> None:
        """The canonical chain grows."""
        self.committed.append(entry)
        self.tables = self.tables.apply((entry,))
        self._digests.append(self.tables.digest)
        self._world.oracle.committed(entry)

    def started(self, node: Node) -> None:
        """Judge what a node found on its disk."""
        require(node.raft.log.last.index == len(node.disk.log), "a restart finds what was durable", node)
        self.applied(node)

    def applied(self, node: Node) -> None:
        """Judge the state of a node that applied something."""
        tables = node.tables
        require(tables.applied <= node.raft.commit, "applied <= commit", node)
        require(tables.digest == self._digests[tables.applied], "all apply the same", node)

    def woken(self, node: Node, role: RaftRole) -> None:
        """Judge the first step after a long sleep, in which no leader asked for a campaign."""
        began = role is RaftRole.FOLLOWER and node.raft.role is not RaftRole.FOLLOWER
        alone = len(node.raft.configuration.voters) == 1
        require(alone or not began, "who slept listens first", node)

    def after_step(self, node: Node, update: Update, before: tuple[RaftRole, int, int]) -> None:
        """Judge what a step of `node` did; `before` is its role, term and commit index before it."""
        raft = node.raft
        if update.divergence is not None:
            raise Violation("no head ever differs", update.divergence)
        if update.regressed:
            forgetful = {other.machine for other in self._world.places.values() if other.memory}
            forgetful.add(self._world.traitor.machine)  # it may say so itself
            require(forgetful.issuperset(update.regressed), "nobody forgets", update.regressed)
            self._world.counts["forgetting found out"] += 1
        if update.seq or before != (update.role, update.term, update.commit):
            self._changed(node, update, *before)
        stable = raft.log.stable
        if stable != node.seen_stable:
            node.seen_stable = stable
            require(
                stable <= min(len(node.disk.log), raft.log.last.index), "stable is durable", (node, stable)
            )
            if stable:
                same = node.disk.log[stable - 1].head == raft.log.position(stable).head
                require(same, "stable is durable", node)
        if update.role is _LEADER:
            self._match(node)

    def _changed(self, node: Node, update: Update, role: RaftRole, term: int, commit: int) -> None:
        raft = node.raft
        life = (node, node.memory)
        durable, written = self._terms.get(life, 0), node.disk.hard_state.term
        require(update.term >= max(term, durable) and written >= durable, "terms never fall", node)
        require(update.term < LAST_TERM, "terms do not run out", node)
        self._terms[life] = written
        require(update.commit >= commit, "commit never falls within a session", node)
        require(update.commit <= raft.log.last.index, "commit <= last", node)
        history = raft._replica.configurations._history
        leads, led = update.role is _LEADER, role is _LEADER and update.term == term
        if leads:
            this = node.place, node.session.nonce
            leader = self._leaders.setdefault(update.term, this)
            require(leader == this, "one leader a term", (update.term, leader, node))
            if not led:
                self._world.counts["leaders"] += 1
                self._world.at(self._world.now, self._world.oracle.read, node)
                self._complete(node)
            require(len(history) < 2 or history[-2][0] <= update.commit, "one change at a time", history)
        if update.truncate_from is not None:
            require(not led, "a leader cuts nothing", node)
            self._cut(node, update.truncate_from, commit)
            self._in_force(node, history[-1][0])
        for entry in update.entries:
            self._entry(node, entry)
            if leads and entry.term == update.term and entry.type == EntryType.CONFIG:
                same = raft.log.position(update.commit).term == update.term
                require(same, "a change waits for a commit of the term", (node, entry.index))
        if update.commit > commit:
            self._advance(node, commit, decides=led)

    # --- promises --------------------------------------------------------------------------------------

    def on_send(self, node: Node, target: int, message: Message) -> None:
        """Judge a promise that leaves."""
        if type(message) is AppendReply and message.ok:
            disk = node.disk
            if message.index > len(disk.log):
                raise Violation("acknowledged is durable", (node, message))
            if message.match > disk.hard_state.match:
                raise Violation("its own match is durable first", (node, message))
        elif type(message) is RequestVote and not message.pre:
            self._vote(node, message.term, node.machine)
        elif type(message) is VoteReply and message.granted and not message.pre:
            self._vote(node, message.term, target)

    def _vote(self, node: Node, term: int, candidate: int) -> None:
        first = self._votes.setdefault((node, node.memory, term), candidate)
        require(first == candidate, "one vote a term", (node, term, first, candidate))
        state = node.disk.hard_state
        durable = state.term > term or (state.term == term and state.vote == candidate)
        require(durable, "a vote is durable before it leaves", (node, state))
        known = [each.match for each in state.matches if each.machine == node.machine]
        if term not in self._leaders:  # else that one may have told it while the vote waited for the disk
            require(all(match <= state.match for match in known), "who forgot gives no vote", (node, state))

    # --- the log ---------------------------------------------------------------------------------------

    def _complete(self, node: Node) -> None:
        """Votes may be so long on their way that a later term has decided more meanwhile."""
        later = (before for term, before in self._decided_before.items() if term > node.raft.term)
        index = min(later, default=len(self.committed))
        log = node.raft.log
        require(log.last.index >= index, "a leader holds all that was committed", (node, index))
        if index:
            same = log.position(index).head == self.committed[index - 1].head
            require(same, "a leader holds all that was committed", (node, index))

    def _entry(self, node: Node, entry: Entry) -> None:
        key = (entry.index, entry.term)
        head = self._heads.get(key)
        if head is None:
            before = node.raft.log.position(entry.index - 1).head
            right = chain(before, entry.index, entry.term, entry.type, entry.stamp, entry.payload)
            require(right == entry.head, "the head follows from the log", entry)
            self._heads[key] = entry.head
        else:
            require(head == entry.head, "one (index, term), one head", entry)

    def _cut(self, node: Node, cut: int, commit: int) -> None:
        require(cut > commit, "nothing committed is cut", (node, cut))
        if cut <= min(len(self.committed), len(node.disk.log)):
            same = node.disk.log[cut - 1].head == self.committed[cut - 1].head
            require(not same, "nothing committed is cut", (node, cut))

    def _advance(self, node: Node, commit: int, decides: bool) -> None:
        raft = node.raft
        known = min(len(self.committed), raft.commit)
        if known > commit:  # a chain: who agrees at its end agrees all along
            same = self.committed[known - 1].head == raft.log.position(known).head
            require(same, "all commit the same chain", (node, known))
        for entry in node.read(known + 1, raft.commit):
            require(decides, "only a leader decides", node)
            require(entry.index == len(self.committed) + 1, "commits have no gap", entry)
            self._decided_before.setdefault(raft.term, len(self.committed))
            self.decide(entry)
        if decides:
            self._on_quorum(node)

    def _match(self, node: Node) -> None:
        raft, seen = node.raft, node.seen_match
        assert raft._leadership is not None
        for machine, peer in raft._leadership.peers.items():
            if peer.match != seen.get(machine):
                match = seen[machine] = peer.match
                if match:
                    require(self._may_hold(node, machine, match), "match is true", (node, machine, match))

    def _may_hold(self, leader: Node, machine: int, index: int) -> bool:
        """Whether that machine, or its twin, holds the leader's log up to there, or follows a later term."""
        raft = leader.raft
        head = raft.log.position(index).head
        for other in self._world.of(machine):
            if self._held(leader, other, index, head) or other.disk.hard_state.term > raft.term:
                return True
        return False

    def _held(self, leader: Node, other: Node, index: int, head: bytes) -> bool:
        """Whether `other` holds that durably; or forgot it, and the leader has not heard it speak since."""
        log = other.disk.log
        if len(log) >= index and log[index - 1].head == head:
            return True
        if leader.raft.configuration.server(other.machine) != other.server:
            return other.memory > 0  # what it held in the life that counts is lost
        return other.memory > 0 and leader.latest.get(other.machine, b"") <= other.forgotten

    def _in_force(self, node: Node, index: int) -> None:
        log = node.raft.log
        require(index <= log.last.index, "the configuration in force is in the log", node)
        if index > log.base.index:
            entry = log.entries(index, index + 1, 1)[0]
            require(entry.type in CONFIGURING, "the configuration in force is in the log", (node, entry))

    def _on_quorum(self, node: Node) -> None:
        raft = node.raft
        index = raft.commit
        last = raft.log.position(index)
        require(last.term == raft.term, "a leader decides entries of its own term", (node, index))
        voters = raft.configuration.voters
        holders = 0
        for server in voters:
            for other in self._world.of(server.machine):
                if self._held(node, other, index, last.head):
                    holders += 1
                    break
        require(holders >= majority(len(voters)), "committed is durable on a majority", (node, index))
