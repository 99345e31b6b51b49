"""Log replication (§3.5): what a leader knows of every other server and sends it, and what a follower does
with that."""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum
from typing import Final

from lms_desktop.node.raft.configuration import Configurations, agreed, check_change
from lms_desktop.node.raft.election import Election
from lms_desktop.node.raft.log import Contradicts, Fits, Lacks
from lms_desktop.node.raft.replica import Promises, Replica
from lms_desktop.node.raft.types import (
    Answer,
    Appended,
    Divergence,
    Fed,
    Fetched,
    ProposeConfiguration,
    RaftError,
    RaftRole,
    Rejected,
    RejectReason,
    Settings,
)
from lms_desktop.protocol.consensus import (
    NO_MATCH,
    AppendEntries,
    AppendReply,
    Configuration,
    ConfigurationError,
    Entry,
    EntryType,
    InstallSegments,
    MatchIndex,
    Message,
    Position,
    Server,
    TimeoutNow,
    encode_configuration,
)

FOREVER: Final = 1 << 62


class FlowState(Enum):
    """How a server is fed."""

    PROBE = "one batch at a time, until one is acknowledged"
    REPLICATE = "a window of batches, bounded in number and in bytes"
    SEGMENTS = "nothing: it is to fetch segments, and is told so with each heartbeat"


class Progress:
    """What a leader knows of one other server: where it stands (`match`), what it is sent next, and what was
    sent and is not answered."""

    __slots__ = (
        "contact",
        "floor",
        "flow",
        "flying",
        "inflight",
        "match",
        "next",
        "paused",
        "round",
        "sent_commit",
        "whole",
    )

    def __init__(self, next_index: int, floor: MatchIndex, now: int) -> None:
        self.next = next_index
        self.match = 0
        self.flow = FlowState.PROBE
        self.paused = False  # its one probe is out, or it fetches segments
        self.inflight: deque[tuple[int, int]] = deque()  # last index and bytes of each batch in flight
        self.flying = 0  # the bytes of all of them
        self.contact = now  # when it last answered, ms
        self.round = 0  # the highest round that it answered
        self.sent_commit = 0
        self.floor = floor  # what it acknowledged in earlier terms and sessions
        self.whole = True  # it holds at least that; otherwise it counts for nothing

    def sent(self, last_index: int, size: int) -> None:
        """A batch up to `last_index` left, of `size` bytes of payload."""
        if self.flow is FlowState.PROBE:
            self.paused = True
        else:
            self.inflight.append((last_index, size))
            self.flying += size
            self.next = last_index + 1

    def acknowledged(self, index: int) -> None:
        """Its log equals ours up to `index`, durably."""
        inflight = self.inflight
        while inflight and inflight[0][0] <= index:
            self.flying -= inflight.popleft()[1]
        if self.flow is not FlowState.REPLICATE and index >= self.next - 1:
            self.flow = FlowState.REPLICATE
            self.paused = False
            self.sent_commit = min(self.sent_commit, self.next - 1)  # what it was told could prove no more
        if index > self.match:
            self.match = index
            if self.next <= index:
                self.next = index + 1

    def rejected(self, prev_index: int, hint: int) -> None:
        """It lacks what came before; stale rejections are recognised and ignored. One that fetches segments
        lacks them until it has them."""
        if prev_index <= self.match or self.flow is FlowState.SEGMENTS:
            return
        if self.flow is FlowState.PROBE and prev_index != self.next - 1:
            return
        self.probe()
        self.next = max(self.match, min(prev_index - 1, hint)) + 1

    def probe(self) -> None:
        """Forget what is in flight and find out where it stands."""
        self._pause(FlowState.PROBE, False)
        self.next = min(self.next, self.match + 1) if self.match else self.next

    def fetch(self, base: int) -> None:
        """It needs entries that lie in segments only: nothing but these, up to `base`, brings it on."""
        self._pause(FlowState.SEGMENTS, True)
        self.next = base + 1

    def restarted(self, floor: MatchIndex) -> None:
        """It was started anew, and is known to have acknowledged `floor` before."""
        self.floor = floor
        self.round = 0
        self.match = 0
        self.probe()

    def remembers(self, match: MatchIndex) -> bool:
        """It says that it acknowledged `match`; whether this shows that it has just forgotten more."""
        was_whole = self.whole
        self.whole = match >= self.floor
        if was_whole and not self.whole:
            self.match = 0
            self.probe()
            return True
        return False

    def _pause(self, flow: FlowState, paused: bool) -> None:
        self.flow = flow
        self.paused = paused
        self.inflight.clear()
        self.flying = 0


@dataclass(frozen=True, slots=True)
class PeerStatus:
    """A leader's view of another machine: `silent_ms` since its last answer; `whole`: it forgot nothing."""

    machine: int
    match: int
    silent_ms: int
    whole: bool


class Leader:
    """One leadership: from the election, in `term`, to whatever ends it.

    `first` is the index of the entry that it began with: nothing before it is committed by counting (§3.6.2).
    """

    def __init__(self, server: Server, term: int, replica: Replica, settings: Settings, now: int) -> None:
        self.term = term
        self.first = replica.log.last.index + 1
        self.peers: dict[int, Progress] = {}
        self.target: int | None = None  # the voter that leadership is being handed to
        self._target_notified = False
        self.target_until = FOREVER
        self._me = server
        self._log = replica.log
        self._matches = replica.matches
        self._settings = settings
        self._round = 0
        self._reads: deque[tuple[int, int, int]] = deque()  # (round, context, index)
        self._heartbeat_at = now
        self._notice_at = FOREVER
        self._servers: dict[int, Server] = {}
        self._begun = False
        self._voters: tuple[int, ...] = ()
        self.votes = False  # whether this leader is itself a voter

    def reconfigure(self, configuration: Configuration, now: int) -> None:
        """This configuration is in force now."""
        servers = {s.machine: s for s in configuration.voters + configuration.learners if s != self._me}
        for machine in list(self.peers):
            if servers.get(machine) != self._servers[machine]:
                del self.peers[machine]
        for machine in servers:
            if machine not in self.peers:
                # What is known of a peer of this leadership may be newer than its answers on their way.
                floor = NO_MATCH if self._begun else self._matches.of(machine)
                self.peers[machine] = Progress(self._log.last.index + 1, floor, now)
        self._begun = True
        self._servers = servers
        self._voters = tuple(s.machine for s in configuration.voters if s != self._me)
        self.votes = self._me in configuration.voters
        if self.target not in self._voters:
            self.give_up_transfer()

    # --- what the others answered ----------------------------------------------------------------------

    def restarted(self, machine: int) -> None:
        """That machine speaks in a new session: it may have lost what it had not made durable, or more."""
        if machine in self.peers:
            self.peers[machine].restarted(self._matches.of(machine))

    def on_append_reply(self, machine: int, reply: AppendReply, now: int) -> bool:
        """Note a reply, if it is of this term; whether the machine has forgotten what it acknowledged."""
        peer = self.peers.get(machine)
        if peer is None or reply.term != self.term:
            return False
        if reply.match > MatchIndex(self.term, self._log.last.index):
            return False  # nobody acknowledged what no leader had yet: it would be held against it for ever
        peer.contact = now
        if reply.round > peer.round:
            peer.round = reply.round
        forgot = peer.remembers(reply.match)
        if reply.ok:
            if reply.index <= self._log.last.index:
                peer.acknowledged(reply.index)
        else:
            peer.rejected(reply.prev_index, reply.index)
        if machine in self._voters and peer.whole:
            self._matches.learn(machine, reply.match)
        return forgot

    def decided(self) -> int:
        """The highest index that a majority of the voters holds durably; 0 before that is of this term."""
        matches = [peer.match if peer.whole else 0 for peer in self._voting()]
        if self.votes:
            stable = self._log.stable
            matches.append(stable)
            if stable >= self.first:  # what holds it holds our own match too
                self._matches.learn(self._me.machine, MatchIndex(self.term, stable))
        index = agreed(matches)
        return index if index >= self.first else 0

    def _agreed_round(self) -> int:
        """The last round that a majority of the voters answered."""
        rounds = [peer.round if peer.whole else 0 for peer in self._voting()]
        if self.votes:
            rounds.append(self._round)
        return agreed(rounds)

    def has_quorum(self, now: int) -> bool:
        """Whether a majority of the voters answered within an election timeout (§6.2)."""
        contacts = [peer.contact if peer.whole else 0 for peer in self._voting()]
        if self.votes:
            contacts.append(now)
        return now - agreed(contacts) <= self._settings.election_ms

    def grace(self, now: int) -> None:
        """After a stall of this node nobody's silence counts."""
        for peer in self.peers.values():
            peer.contact = now

    def status(self, now: int) -> list[PeerStatus]:
        """What is known of each."""
        return [PeerStatus(m, peer.match, now - peer.contact, peer.whole) for m, peer in self.peers.items()]

    def _voting(self) -> list[Progress]:
        return [self.peers[machine] for machine in self._voters]

    # --- what they are sent ----------------------------------------------------------------------------

    @property
    def deadline(self) -> int:
        """When there is something to send even if nothing happens."""
        return min(self._heartbeat_at, self._notice_at, self.target_until)

    def heartbeat_due(self, now: int) -> bool:
        """Whether it is time to prove to all that the leader lives."""
        return now >= self._heartbeat_at

    def last_word(self, now: int) -> None:
        """Make this step a heartbeat: all are to learn the commit that ends this leadership."""
        self._heartbeat_at = now

    def replicate(self, commit: int, now: int, out: list[tuple[int, Message]]) -> None:
        """Send each peer what its windows allow; a heartbeat or news of the commit if there is nothing."""
        heartbeat = now >= self._heartbeat_at
        notice = now >= self._notice_at
        if heartbeat:
            self._heartbeat_at = now + self._settings.heartbeat_ms
        made: dict[tuple[int, bool], AppendEntries] = {}
        base, last = self._log.base, self._log.last.index
        segments: InstallSegments | None = None
        most, most_bytes = self._settings.inflight, self._settings.inflight_bytes
        behind = False
        for machine, peer in self.peers.items():
            quiet = True
            if peer.next <= base.index:
                peer.fetch(base.index)
                quiet = False
            if peer.flow is FlowState.SEGMENTS:
                if heartbeat or not quiet:
                    segments = segments or InstallSegments(
                        self.term, self._round, base, self._matches.as_records()
                    )
                    out.append((machine, segments))
                continue
            while (
                peer.next <= last
                and not peer.paused
                and len(peer.inflight) < most
                and peer.flying < most_bytes
            ):
                message = self._batch(peer.next, commit, made)
                out.append((machine, message))
                entries = message.entries
                peer.sent(message.prev_index + len(entries), sum([len(entry.payload) for entry in entries]))
                peer.sent_commit = commit
                quiet = False
            if quiet and (heartbeat or (notice and peer.sent_commit < commit)):
                out.append((machine, self._empty(peer.next - 1, commit, made)))
                peer.sent_commit = commit
            if peer.sent_commit < commit:
                behind = True
        if not behind:
            self._notice_at = FOREVER
        elif notice or self._notice_at == FOREVER:
            self._notice_at = now + self._settings.notice_ms
        if self.target is not None and not self._target_notified and self.peers[self.target].match == last:
            self._target_notified = True
            out.append((self.target, TimeoutNow(self.term)))

    def _batch(self, start: int, commit: int, made: dict[tuple[int, bool], AppendEntries]) -> AppendEntries:
        message = made.get((start - 1, True))
        if message is None:
            stop = min(start + self._settings.batch_entries, self._log.last.index + 1)
            entries = self._log.entries(start, stop, self._settings.batch_bytes)
            message = made[start - 1, True] = self._append(start - 1, commit, entries)
        return message

    def _empty(self, prev: int, commit: int, made: dict[tuple[int, bool], AppendEntries]) -> AppendEntries:
        message = made.get((prev, False))
        if message is None:
            message = made[prev, False] = self._append(prev, commit, ())
        return message

    def _append(self, prev: int, commit: int, entries: Sequence[Entry]) -> AppendEntries:
        before, told = self._log.position(prev), self._matches.as_records()
        return AppendEntries(
            self.term, self._round, prev, before.term, before.head, commit, told, tuple(entries)
        )

    # --- what the host asks for ------------------------------------------------------------------------

    def propose(self, proposals: Sequence[tuple[int, int, bytes]], commit: int) -> Answer:
        """Append commands; RaftError if they are anything else."""
        size = 0
        for type_, _, payload in proposals:
            if type_ != EntryType.COMMAND:
                raise RaftError("only commands are proposed; configurations have an event of their own")
            size += len(payload)
        if self.target is not None:
            return self._refused(RejectReason.TRANSFERRING)
        waiting = self._log.bytes_after(commit)
        if waiting and waiting + size > self._settings.uncommitted_bytes:
            return self._refused(RejectReason.BUSY)
        first = self._log.last.index + 1
        self._log.extend(self.term, proposals)
        return Appended(self.term, first, len(proposals))

    def change(self, event: ProposeConfiguration, configurations: Configurations, commit: int) -> Answer:
        """Append a configuration, if this is the time for it and the step is small enough (§4.1)."""
        if self.target is not None:
            return self._refused(RejectReason.TRANSFERRING)
        if commit < self.first:
            return self._refused(RejectReason.TERM_NOT_COMMITTED)
        if configurations.index > commit:
            return self._refused(RejectReason.CHANGE_PENDING)
        try:
            check_change(configurations.current, event.configuration)
        except ConfigurationError as error:
            return self._refused(RejectReason.NOT_ALLOWED, str(error))
        first = self._log.last.index + 1
        payload = encode_configuration(event.configuration, event.admitted)
        self._log.extend(self.term, [(EntryType.CONFIG, event.stamp, payload)])
        return Appended(self.term, first, 1)

    def read(self, context: int, commit: int, now: int) -> Answer:
        """Begin the round that confirms a read (§6.4); until this term commits, `commit` may be old."""
        if commit < self.first:
            return self._refused(RejectReason.TERM_NOT_COMMITTED)
        self._round += 1
        self._heartbeat_at = now
        self._reads.append((self._round, context, commit))
        return Appended(self.term, commit, 0)

    def confirmed_reads(self) -> list[tuple[int, int]]:
        """(context, index) of the reads whose round, which began after the question, a majority answered."""
        done: list[tuple[int, int]] = []
        if self._reads:
            agreed_round = self._agreed_round()
            while self._reads and self._reads[0][0] <= agreed_round:
                _, context, index = self._reads.popleft()
                done.append((context, index))
        return done

    def transfer(self, target: int | None, now: int) -> Answer:
        """Stop proposing; tell `target` (None: whoever holds most) to campaign once it holds everything
        (§3.10)."""
        if target is None:
            target = self.successor(now)
        if target not in self._voters:
            return self._refused(RejectReason.NO_TARGET)
        self.target = target
        self._target_notified = False
        self.target_until = now + self._settings.election_ms
        return Appended(self.term, self._log.last.index, 0)

    def give_up_transfer(self) -> None:
        """The hand-over came to nothing: lead on."""
        self.target = None
        self.target_until = FOREVER

    def successor(self, now: int) -> int | None:
        """The voter that holds most, among those that answered lately; None if there is none."""
        recent = [
            machine
            for machine in self._voters
            if self.peers[machine].whole and now - self.peers[machine].contact <= self._settings.election_ms
        ]
        return max(recent, key=lambda machine: (self.peers[machine].match, -machine), default=None)

    def _refused(self, reason: RejectReason, detail: str = "") -> Rejected:
        return Rejected(reason, self._me.machine, detail)


def _latest_term_in(message: AppendEntries | InstallSegments) -> int:
    """Of those that a leader speaks of; its entries ascend."""
    if isinstance(message, AppendEntries):
        latest = message.entries[-1].term if message.entries else 0
    else:
        latest = message.position.term
    for each in message.matches:
        if each.match.term > latest:
            latest = each.match.term
    return latest


class Follower:
    """What a server does with what it is given while it does not lead: appends, segments, and entries that
    are proven decided. It answers the leader; `fetch` (the segments that it lacks) and `divergence` are for
    the owner to take back."""

    def __init__(self, server: Server, replica: Replica, election: Election, promises: Promises) -> None:
        self.fetch: Position | None = None
        self.divergence: Divergence | None = None
        self._server = server
        self._replica = replica
        self._election = election
        self._promises = promises

    def on_append_entries(self, sender: int, append: AppendEntries, now: int) -> None:
        """A leader's entries, or its heartbeat."""
        if not self._is_led(sender, append, now):
            return
        outcome = self._replica.take(append)
        if isinstance(outcome, Fits):
            self._replica.acknowledge(outcome.verified)
            self._reply(sender, append.round, True, append.prev_index, outcome.verified)
        elif isinstance(outcome, Lacks):
            self._reply(sender, append.round, False, append.prev_index, outcome.hint)
        else:
            self._contradicted(sender, outcome)

    def on_segments(self, sender: int, message: InstallSegments, now: int) -> None:
        """A leader says that what comes next lies in segments."""
        if not self._is_led(sender, message, now):
            return
        position = message.position
        known = self._replica.take_position(position)
        if isinstance(known, Contradicts):
            self._contradicted(sender, known)
        elif known:
            self._acknowledge_commit(sender, message.round, position.index)
        else:
            self.fetch = position
            self._reply(sender, message.round, False, position.index, self._replica.commit)

    def fetched(self, event: Fetched, now: int) -> None:
        """The segments are here. What is decided is never rolled back, so stale ones change nothing."""
        position, election = event.position, self._election
        known = self._replica.take_segments(event)
        if isinstance(known, Contradicts):
            self._contradicted(election.leader or 0, known)
            return
        if not known:
            if position.term > election.term or election.role is not RaftRole.FOLLOWER:
                election.follow(max(election.term, position.term), None, now)
            self._replica.install(event)
        if election.leader is not None:
            self._acknowledge_commit(election.leader, 0, position.index)

    def fed(self, event: Fed, now: int) -> None:
        """Entries that an announcement proves. Nobody is answered: whoever sent them leads nobody."""
        found = self._replica.take_decided(event)
        if found is not None:
            self._contradicted(0, found)
        elif self._replica.configurations.votes(self._server):
            self._replica.acknowledge(self._replica.commit)  # so the others see that it has forgotten nothing
        term = self._replica.log.last.term
        if term > self._election.term:
            self._election.follow(term, None, now)

    def _is_led(self, sender: int, message: AppendEntries | InstallSegments, now: int) -> bool:
        """Follow whoever sent this, if it leads; whether what it says counts."""
        election, matches = self._election, self._replica.matches
        if message.term < election.term:
            self._reply(sender, 0, False, 0, 0)  # tells the term, and answers no round of another term
            return False
        if _latest_term_in(message) > message.term:
            return False  # nobody acknowledged, wrote or decided anything in a term to come
        if not election.accept_leader(sender, message.term, now):
            return False
        was_whole = election.whole
        matches.learn_all(message.matches, self._replica.configurations.voters)
        if was_whole and not election.whole:
            election.regressed.append(self._server.machine)
        return True

    def _acknowledge_commit(self, leader: int, round_: int, prev_index: int) -> None:
        """What is decided is in the leader's log as well."""
        index = self._replica.commit
        self._replica.acknowledge(index)
        self._reply(leader, round_, True, prev_index, index)

    def _reply(self, leader: int, round_: int, ok: bool, prev_index: int, index: int) -> None:
        match = self._replica.match
        self._promises.make(leader, AppendReply(self._election.term, round_, ok, prev_index, index, match))

    def _contradicted(self, source: int, found: Contradicts) -> None:
        """What `source` (0: a voter's announcement) says and this log cannot both be true."""
        term = self._election.term
        self.divergence = Divergence(source, term, found.index, found.ours, found.theirs)
        if source:
            self._election.mute(source, term)
