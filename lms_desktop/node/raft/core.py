"""The consensus core: `Raft.step(events, now) -> Update`, pure and deterministic. No clock, disk or socket.

**Starting.** Give it what the disk holds (`Stored`), the `chain` of heads, and `configuration_of(entry)`,
which reads the configuration of an entry in `CONFIGURING`. A `Raft` lives from one start of the process to
its end; no write, no event and no `seq` of an earlier one concerns it.

**Driving.** One call at a time. `now` is any monotonic clock in milliseconds. Call `step` with the events
that came (many at once are cheaper than one by one: batches and the commit index are made once a step), and
with none at `next_deadline`. After a gap between calls of more than an election timeout, the node listens for
a full timeout before it may campaign.

**The caller's duties**, for every `Update`, in this order:

1. Send `send` at once: a leader's appends leave before its own fsync, that is where the speed is. Messages
   to several machines may be the same object: encode it once. Promises (votes, acknowledgements) are not
   among them before their write is reported durable: the core holds them back.
2. If `seq` is not 0, make durable in ONE transaction, in this order: `install` (if not None: let the segments
   that were fetched stand for all entries up to that position, and drop the rows up to there), drop the
   entries from `truncate_from` on (if not None), append `entries`, store `hard_state`. Transactions in the
   order of the updates; several updates may share one. Then step `Persisted(seq)` of the last of them, and
   only then: reported too late or out of order it does no harm, reported too early it loses what was
   promised. If `seq` is 0, `hard_state` (if not None) holds nothing that a promise rests on (commit index,
   matches): let it travel with the next transaction.
3. Entries up to `commit` are decided: apply them in order, each once; `Raft.entries` reads them. A decided
   entry may still wait for this node's own fsync: apply it after that, or in the same transaction. Never
   apply what is not decided: it may be cut.
4. `answers` holds one answer for each Propose, ProposeConfiguration, TransferLeadership and ReadIndex, in
   their order. `Appended` is no promise: the command is done when the entry at that index commits *with
   that term*. A read may be answered from tables that have applied the index given for its context in
   `reads`; a context that never comes there was asked of a leader that leads no more: ask again.
5. If `fetch` is not None, fetch the segments up to that position, from whomever has them, check them against
   its head, make them durable beside the log, and step `Fetched`. It comes again with each heartbeat until
   the log reaches there. Meanwhile the node votes and answers as ever.
6. `configuration` is not None when another one is in force: reach its servers, and step `Unreachable` when
   the transport loses one.

**Two tiers.** Entries that are applied and decided may move to segments: make these durable, then drop the
rows and store the new base in one transaction, then step `Compacted`. From then on the core reads only what
comes after; the `LogReader` gives `Raft.entries` the rest, for whoever applies or looks back.

**What comes in.** A message may be lost, doubled, late or reordered, never altered. Hand in only messages of
authenticated senders with well-formed fields, after the host's own checks: stamps, configurations
(`decode_configuration` passes), payloads (`chain` must not fail on them). An entry that the host refuses:
hand in the append cut before it, then `Mute`. What a sender that is known to be set back or copied says is
not handed in at all, nor what one says that may not lead, but for its answers: these count only where it was
asked. Who may lead and stands in no configuration here is followed once no other leader is heard. Any later
term is entered at once, however far ahead: one that leaves no room for others is not handed in. Of `Fed` the
caller checks the announcement's signature, and the core that the entries lead to its head; of `Fetched`
the caller checks that the leader or an announcement named the position and that the bytes lead to it, and
the core that they hold what is decided here.

**What goes wrong.** `divergence` is proof that this log is broken or that of the leader which it names, and
not which of them: tell people, and delete nothing. The core follows that leader no more in that term: a
majority that sees the same elects another, and a machine that alone sees it is as if switched off. So one
machine's word stops nobody; whether this one is the broken one, the majority's heads tell the host.
`regressed` names machines (this one perhaps) that forgot what they had acknowledged: they count for nothing
until the log that they are sent makes them whole again. A `RaftError` from `step` is the caller's own breach
of these duties: stop for good, for what was promised may not hold. After a write that failed nothing more may
be promised: step nothing until it is done, or end the process.

**Where to read on**: `protocol.consensus` for messages and entries, `types` for all else that goes in and
out; `election` (term, vote, role), `replication` (leader and follower), `replica` (what a server holds),
`log` and `configuration` for the parts that this module joins.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

from lms_desktop.node.raft.election import Election
from lms_desktop.node.raft.replica import Promises, Replica
from lms_desktop.node.raft.replication import Follower, Leader, PeerStatus
from lms_desktop.node.raft.types import (
    Answer,
    Appended,
    Boot,
    Chain,
    Compacted,
    Decided,
    Eligible,
    Event,
    Fed,
    Fetched,
    Mute,
    Persisted,
    Propose,
    ProposeConfiguration,
    RaftError,
    RaftRole,
    RandomSource,
    ReadIndex,
    Receive,
    Rejected,
    RejectReason,
    SetClock,
    Settings,
    Stored,
    TransferLeadership,
    Unreachable,
    Update,
)
from lms_desktop.protocol.consensus import (
    AppendEntries,
    AppendReply,
    Configuration,
    Entry,
    EntryType,
    HardState,
    InstallSegments,
    Position,
    RequestVote,
    Server,
    TimeoutNow,
    VoteReply,
)


class Raft:
    """One server of the cluster."""

    def __init__(
        self,
        server: Server,
        stored: Stored,
        chain: Chain,
        configuration_of: Callable[[Entry], Configuration],
        random: RandomSource,
        now: int,
        settings: Settings = Settings(),  # noqa: B008  # frozen
    ) -> None:
        self.server = server
        self._replica = replica = Replica(stored, chain, configuration_of, settings)
        self.log = replica.log
        self._promises = Promises()
        state = stored.hard_state
        self._election = Election(server, state, replica, self._promises, random, settings, now)
        self._follower = Follower(server, replica, self._election, self._promises)
        self._leadership: Leader | None = None
        self._boots: dict[int, Boot] = {}
        self._settings = settings
        self._seq = 0
        self._now = now
        self._update = Update()

    # --- what callers ask ------------------------------------------------------------------------------

    @property
    def term(self) -> int:
        """The latest term that this server knows."""
        return self._election.term

    @property
    def role(self) -> RaftRole:
        """What this server is in it."""
        return self._election.role

    @property
    def leader(self) -> int | None:
        """The machine that leads in it, as far as known."""
        return self._election.leader

    @property
    def commit(self) -> int:
        """How far the log is known to be decided."""
        return self._replica.commit

    @property
    def configuration(self) -> Configuration:
        """The configuration in force."""
        return self._replica.configurations.current

    @property
    def voters(self) -> tuple[int, ...]:
        """The machines that vote by it, ascending."""
        return self._replica.configurations.voters

    @property
    def changing(self) -> bool:
        """Whether a configuration waits to be committed."""
        return self._replica.configurations.index > self._replica.commit

    def entries(self, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        """The first of the entries lo .. hi - 1, about `max_bytes` of payload; at least one if lo < hi."""
        return self.log.entries(lo, hi, max_bytes)

    def forget(self, index: int) -> None:
        """Read the decided entries up to `index` from the `LogReader` from now on: a purge erased some."""
        self.log.forget(min(index, self.commit))

    def peers(self) -> list[PeerStatus]:
        """What the leader knows of the others; empty elsewhere."""
        return self._leadership.status(self._now) if self._leadership is not None else []

    # --- a step ----------------------------------------------------------------------------------------

    def step(self, events: Iterable[Event], now: int) -> Update:
        """Take in what happened, then what time brings; raises RaftError if the caller broke a rule."""
        if now - self._now > self._settings.election_ms:
            self._stalled(now)
        self._now = max(now, self._now)
        for event in events:
            self._take(event)
        if self._replica.reconfigured:
            self._configured()
        self._elapse()
        if self._leadership is not None:
            self._lead(self._leadership)
        return self._finish()

    def _take(self, event: Event) -> None:
        match event:
            case Receive():
                self._receive(event)
            case Persisted(seq):
                self._persisted(seq)
            case Propose(proposals):
                self._ask(lambda leadership: leadership.propose(proposals, self.commit))
            case ReadIndex(context):
                self._ask(lambda leadership: leadership.read(context, self.commit, self._now))
            case TransferLeadership(target):
                self._ask(lambda leadership: leadership.transfer(target, self._now))
            case ProposeConfiguration():
                self._change(event)
            case SetClock(stamp, payload):
                if self._leadership is not None and self._leadership.target is None:
                    self.log.extend(self.term, [(EntryType.CLOCK, stamp, payload)])
            case Compacted(base):
                self._compacted(base)
            case Fetched():
                if self._leadership is None:
                    self._follower.fetched(event, self._now)
            case Fed():
                if self._leadership is None:
                    self._follower.fed(event, self._now)
            case Unreachable(machine):
                self._lost(machine)
            case Mute(leader, term):
                self._election.mute(leader, term)
            case Eligible(eligible):
                self._election.eligible = eligible
            case Decided(term, index):
                self._election.decided = index
                if self.log.last.index < index:
                    self._follow(max(self.term, term + 1), None)

    def _stalled(self, now: int) -> None:
        self._now = now
        self._election.listen(now)
        if self._leadership is not None:
            self._leadership.grace(now)

    def _elapse(self) -> None:
        now = self._now
        leadership = self._leadership
        if leadership is None:
            if now >= self._election.deadline:
                self._election.campaign(now, self._seq + 1, pre=True)
            return
        eligible = self._election.eligible
        if not eligible and leadership.target is None:
            leadership.transfer(None, now)
        if now >= leadership.target_until:
            leadership.give_up_transfer()
            if not eligible:
                self._follow(self.term, None)
                return
        if leadership.heartbeat_due(now) and not leadership.has_quorum(now):
            self._follow(self.term, None)

    def _finish(self) -> Update:
        update, self._update = self._update, Update()
        replica, log, election, follower = self._replica, self.log, self._election, self._follower
        commit = replica.commit
        update.install, update.truncate_from, update.entries = log.hand_over()
        promised = election.promised or replica.promised
        if update.entries or update.truncate_from is not None or update.install is not None or promised:
            self._seq += 1
            update.seq = self._seq
            log.writing(self._seq)
        if update.seq or replica.noted or replica.matches.news:
            matches = replica.matches.as_records()
            update.hard_state = HardState(election.term, election.vote, commit, replica.match, matches)
        election.promised = replica.promised = replica.noted = replica.matches.news = False
        if election.regressed:
            update.regressed, election.regressed = election.regressed, []
        update.fetch, follower.fetch = follower.fetch, None
        update.divergence, follower.divergence = follower.divergence, None
        update.send += self._promises.settle(self._seq, log.idle)
        log.shrink(commit)
        update.commit = commit
        update.term = election.term
        update.role = election.role
        update.leader = election.leader
        if self._leadership is not None:
            update.next_deadline = self._leadership.deadline
        else:
            update.next_deadline = min(election.deadline, self._now + self._settings.election_ms // 2)
        return update

    # --- roles -----------------------------------------------------------------------------------------

    def _follow(self, term: int, leader: int | None) -> None:
        self._election.follow(term, leader, self._now)
        self._leadership = None

    def _begin_to_lead(self) -> None:
        self._leadership = Leader(self.server, self.term, self._replica, self._settings, self._now)
        self._leadership.reconfigure(self.configuration, self._now)
        self.log.extend(self.term, [(EntryType.NOOP, 0, b"")])

    def _configured(self) -> None:
        """A configuration came into force."""
        self._replica.reconfigured = False
        self._update.configuration = self.configuration
        if self._leadership is not None:
            self._leadership.reconfigure(self.configuration, self._now)

    # --- messages --------------------------------------------------------------------------------------

    def _receive(self, event: Receive) -> None:
        message, machine, incarnation = event.message, event.sender.machine, event.sender.incarnation
        leads = type(message) in (AppendEntries, InstallSegments)  # by others' votes: ours may be long ago
        if not leads and self._replica.configurations.incarnations.get(machine, incarnation) != incarnation:
            return
        if not self._hears(machine, event.boot):
            return
        match message:
            case AppendEntries():
                self._follower.on_append_entries(machine, message, self._now)
            case AppendReply():
                self._on_append_reply(machine, message)
            case RequestVote():
                self._election.on_request_vote(machine, message, self._now)
            case VoteReply():
                if self._election.on_vote_reply(machine, message, self._now, self._seq + 1):
                    self._begin_to_lead()
            case InstallSegments():
                self._follower.on_segments(machine, message, self._now)
            case TimeoutNow(term):
                if term == self.term and self.leader == machine and self._leadership is None:
                    self._election.campaign(self._now, self._seq + 1, pre=False, transfer=True)
        if self._leadership is not None and self._election.role is not RaftRole.LEADER:
            self._leadership = None

    def _hears(self, machine: int, boot: Boot) -> bool:
        """Whether what comes in this boot counts; if so it is the machine's current one from now on. What
        an earlier boot sent may arrive late, and is void. Or it is of a disk that was set back or copied:
        such a machine has to raise its counter, and come back in a new incarnation, before it is heard."""
        current = self._boots.get(machine)
        if current is not None and boot != current:
            if boot.boot <= current.boot:
                return False
            if self._leadership is not None:
                self._leadership.restarted(machine)
        self._boots[machine] = boot
        return True

    def _on_append_reply(self, sender: int, reply: AppendReply) -> None:
        if self._leadership is None or sender not in self._leadership.peers:
            return  # not asked: a term that it names ends nothing
        if reply.term > self.term:
            self._follow(reply.term, None)
        elif self._leadership.on_append_reply(sender, reply, self._now):
            self._election.regressed.append(sender)

    # --- the leader's part of a step -------------------------------------------------------------------

    def _lead(self, leadership: Leader) -> None:
        if self.log.last.index > self.log.handed:
            self._replica.acknowledge(self.log.last.index)
        self._replica.commit_to(leadership.decided())
        self._update.reads += leadership.confirmed_reads()
        leaving = not leadership.votes and not self.changing
        if leaving:
            leadership.last_word(self._now)
        leadership.replicate(self._replica.commit, self._now, self._update.send)
        if leaving:
            successor = leadership.successor(self._now)
            if successor is not None:
                self._update.send.append((successor, TimeoutNow(self.term)))
            self._follow(self.term, None)

    # --- what the host asks for, and what it did -------------------------------------------------------

    def _ask(self, answer: Callable[[Leader], Answer]) -> Answer:
        """The answer of the leader, if this node is it."""
        leadership = self._leadership
        given = Rejected(RejectReason.NOT_LEADER, self.leader) if leadership is None else answer(leadership)
        self._update.answers.append(given)
        return given

    def _change(self, event: ProposeConfiguration) -> None:
        configurations = self._replica.configurations
        answer = self._ask(lambda leadership: leadership.change(event, configurations, self.commit))
        if isinstance(answer, Appended):
            self._replica.configure(answer.first, event.configuration)

    def _persisted(self, seq: int) -> None:
        if seq > self._seq:
            raise RaftError(f"write {seq} is reported durable; the last that was asked for is {self._seq}")
        self.log.persisted(seq)
        self._update.send += self._promises.persisted(seq)
        if self._election.persisted(seq, self._now, self._seq + 1):
            self._begin_to_lead()

    def _compacted(self, base: Position) -> None:
        if base.index > min(self.commit, self.log.stable):
            raise RaftError(f"entries up to {base.index} were compacted before they were decided and durable")
        self.log.compact(base)

    def _lost(self, machine: int) -> None:
        if self._leadership is None:
            if machine == self.leader:
                self._election.lose_leader(self._now)
        elif machine in self._leadership.peers:
            self._leadership.peers[machine].probe()
