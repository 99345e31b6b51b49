"""Who is in the school, and what follows from it: who is admitted and dialled, and who votes.

Once a second, and whenever the machines of the ledger changed: the allow-list and the addresses are made
anew, this machine tells the school when it has moved, and the leader asks autopilot for the next
configuration.
"""

import logging
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from types import MappingProxyType

from lms_desktop.node.consensus.applying import NotAccepted, Result
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.consensus.proposals import Proposals
from lms_desktop.node.feed.gossip import Gossip, News
from lms_desktop.node.ledger.roster import MachineRecord
from lms_desktop.node.links.admission import AllowList
from lms_desktop.node.links.school_file import ThisMachine, save
from lms_desktop.node.links.transport import NOTICES_KEY, Place
from lms_desktop.node.membership import guest
from lms_desktop.node.raft.configuration import Member, next_configuration
from lms_desktop.node.raft.replication import PeerStatus
from lms_desktop.node.recovery.notices import notice_keys
from lms_desktop.protocol.consensus import Server
from lms_desktop.protocol.peers import Peer
from lms_desktop.school import limits
from lms_desktop.school.machines import MachineAddress
from lms_desktop.school.rulebook import newest_rules
from lms_desktop.school.schema import Command
from lms_desktop.school.school import RulesRaise
from lms_desktop.trust.envelope import Envelope, make_payload
from lms_desktop.trust.primitives import random_bytes

REFRESH_TICKS = 30
"""Join tokens expire by time, so the list is also made anew without a change of the ledger."""
NEAR = 250
"""Entries: a machine that lags by less catches up while its own entry commits."""
ALIVE_MS = 2_000
HEARD_MS = 3_000
"""Of a machine outside Raft's configuration, which speaks once a second."""
LOST_MS = 600_000
STEADY_TICKS = 10
"""Seconds without a gap after which a keeper may take a lost one's place."""
_log = logging.getLogger(__name__)


class Membership:
    """Call `tick` every second. `peers` starts from what `school.json` knows and follows ledger and
    gossip."""

    def __init__(self, me: ThisMachine, host: Host, gossip: Gossip, proposals: Proposals) -> None:
        self._folder = me.folder
        self._school = me.school
        self._identity = me.identity
        self._rules = newest_rules()
        self._host = host
        self._ledger = host.ledger
        self._links = host.links
        self._gossip = gossip
        self._proposals = proposals
        self._moved: dict[int, Place] = {}
        self._recorded: dict[int, Place] = {}  # the ledger's addresses at the last refresh
        self._steady: dict[int, int] = {}  # since which tick each has been alive
        self._version = -1
        self._ticks = 0
        self._applied: deque[int] = deque([1 << 62], maxlen=3)
        self._changing = False
        self._untold: dict[Command, Envelope] = {}
        self._allowed: AllowList | None = None
        gossip.on_moved(self._hear_place)
        host.on_applied(lambda entries, outcomes: self._refresh_if_changed())
        self._refresh()

    def tick(self) -> None:
        """What is due every second."""
        self._ticks += 1
        self._applied.append(self._host.applied)
        if self._ticks % REFRESH_TICKS == 0:
            self._refresh()
        self._remember()
        self._speak()
        if self._host.is_leader:
            self._steer()

    def _hear_place(self, news: News) -> None:
        """A machine told where it listens now, which counts more than what the ledger last heard."""
        self._moved[news.machine] = news.place
        self._refresh()

    def places(self, machine: int) -> Sequence[Place]:
        """Where a machine listens by the ledger, and where it last said itself."""
        records = (each for each in self._ledger.machines() if each.number == machine)
        news = self._gossip.news.get(machine)
        places = [(each.host, each.port, each.files_port) for each in records]
        return places if news is None else [*places, news.place]

    def attempt(self, machine: int, place: Place) -> None:
        """Look for a silent machine there: CURVE proves that it is it."""
        self._moved[machine] = place
        self._refresh()

    def mine(self) -> MachineRecord | None:
        """This machine as the ledger has it, None while the ledger has not come that far."""
        return next((each for each in self._ledger.machines() if each.number == self._school.machine), None)

    @property
    def is_over(self) -> bool:
        """Whether a guest seat must join anew, because its record has ended or is about to."""
        mine = self.mine()
        return mine is not None and guest.must_join_anew(
            self._folder, active=mine.active, expires_ms=mine.expires, now_ms=self._host.clock.utc_ms()
        )

    def incarnation(self, record: MachineRecord) -> bytes:
        """The incarnation that a machine runs in: as it says itself, else as the ledger last heard."""
        if record.number == self._school.machine:
            return self._identity.incarnation
        header = self._links.run_of(record.number)
        return header.incarnation if header is not None else record.incarnation

    # --- who is admitted and dialled ---

    def _refresh_if_changed(self) -> None:
        if self._ledger.machines_version != self._version:
            self._refresh()

    def _refresh(self) -> None:
        self._version = self._ledger.machines_version
        records = self._ledger.machines()
        me = self._school.machine
        counted = self._ledger.counted()  # who joined after that is known from earlier runs
        peers = {number: peer for number, peer in self._school.peers.items() if number > counted}
        for record in records:
            if record.takes_part(self._ledger.stamp) and record.number != me:
                recorded = record.host, record.port, record.files_port
                if self._recorded.get(record.number, recorded) != recorded:
                    # Learners do not gossip to the leader, so only the ledger tells it of their moves.
                    self._moved.pop(record.number, None)
                self._recorded[record.number] = recorded
                place = self._moved.get(record.number, recorded)
                peers[record.number] = Peer(record.curve_public, *place)
            else:
                peers.pop(record.number, None)
        self._links.set_peers(peers)
        active_guests = {(row.room, row.name) for row in records if row.room is not None and row.active}
        rebooted = {row.curve_public for row in records if (row.room, row.name) in active_guests}
        self._admit(peers, rebooted)

    def _admit(self, peers: Mapping[int, Peer], rebooted: set[bytes]) -> None:
        machines = {peer.curve_public: number for number, peer in peers.items()}
        tokens = {curve: number for number, curve in self._ledger.token_curve_keys()}
        tokens[notice_keys(self._school.cluster_id).public] = NOTICES_KEY
        allowed = AllowList(MappingProxyType(machines), MappingProxyType(tokens))
        before = self._allowed
        if before == allowed:
            return
        self._allowed = allowed
        self._links.admission.allow(allowed)
        if before is not None:
            for key in before.machines.keys() - machines.keys():
                # A rebooted guest's old connection is dead already, and TCP keepalive removes it.
                self._links.disconnect(key, may_rebind=key not in rebooted)

    def _remember(self) -> None:
        """Keep `school.json` up to date, once a second at most: a machine may say every second that it
        moved."""
        school = replace(self._school, peers=dict(self._links.peers))
        if school != self._school:
            self._school = school
            try:
                save(self._folder, school)
            except OSError as error:
                _log.warning("school.json could not be written: %s", error)

    # --- what this machine tells the school ---

    def _speak(self) -> None:
        """Tell the school, by signed commands, what it does not know yet, until it is noted."""
        mine = self.mine()
        if mine is None or not mine.active:
            return
        self._untold = {
            command: self._untold.get(command) or self._signed(command) for command in self._news(mine)
        }
        envelopes = self._untold.values()
        self._proposals.hand_in([(each, make_payload(each.raw, [])) for each in envelopes])

    def _news(self, mine: MachineRecord) -> Iterator[Command]:
        """Where this machine listens, in which incarnation, which rules it knows; that all know the next."""
        here = MachineAddress(*self._links.place, self._identity.incarnation, self._rules)
        known = MachineAddress(mine.host, mine.port, mine.files_port, mine.incarnation, mine.rules)
        if here != known or self._ledger.stamp - mine.said > limits.MACHINE_SPEAKS_MS:
            yield here
        version = self._ledger.next_rules() if self._host.is_leader else None
        if version is not None:
            yield RulesRaise(version)

    def _signed(self, command: Command) -> Envelope:
        return Envelope(self._school.machine, random_bytes(16), 0, command.KIND, command.body()).sign(
            self._school.cluster_id, self._identity.signing
        )

    # --- who votes ---

    def _steer(self) -> None:
        raft = self._host.raft
        if raft.changing or self._changing:
            return
        named = self._applied[0]  # applied here some seconds ago: what others had the time to tell of
        seen = {peer.machine: peer for peer in raft.peers()}
        members = []
        for record in self._ledger.machines():
            if not record.takes_part(self._ledger.stamp):
                continue
            members.append(self._member(record, seen.get(record.number), named))
        change = next_configuration(raft.configuration, members, self._school.machine)
        if change is not None:
            self._changing = True
            self._host.propose_configuration(change, self._changed)

    def _member(self, record: MachineRecord, peer: PeerStatus | None, named: int) -> Member:
        """A machine as autopilot sees it: by Raft where it is in the configuration, else by its own word."""
        number, incarnation = record.number, self.incarnation(record)
        me = number == self._school.machine
        news = self._gossip.news.get(number)
        if news is not None and news.incarnation != incarnation:
            news = None
        if peer is not None and self._host.raft.configuration.server(number) == Server(number, incarnation):
            silent_ms, match = peer.silent_ms, peer.match if peer.whole else 0
            alive = me or silent_ms <= ALIVE_MS
        else:
            heard = self._links.last_heard_ms(number)
            silent_ms = 0 if heard is None else self._host.clock.utc_ms() - heard
            match = news.status.applied if news is not None else 0
            alive = me or (news is not None and silent_ms <= HEARD_MS)
        near = me or self._host.raft.log.last.index - match <= NEAR
        if not alive:
            self._steady.pop(number, None)
        since = self._steady.setdefault(number, self._ticks) if alive else self._ticks
        return Member(
            machine=number,
            incarnation=incarnation,
            keeper=record.keeper,
            whole=me or (near and news is not None and news.status.whole_upto >= named),
            alive=alive,
            lost=peer is not None and silent_ms > LOST_MS,
            near=near,
            steady=me or self._ticks - since >= STEADY_TICKS,
        )

    def _changed(self, result: Result) -> None:
        self._changing = False
        if isinstance(result, NotAccepted):
            _log.info("a change of the voters was not made: %s", result.reason)
