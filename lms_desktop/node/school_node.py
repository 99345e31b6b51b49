"""A node's part in its school, from the day it has a number there: consensus, membership, and people's
work."""

import asyncio
import contextlib
import logging

from msgspec.structs import replace

from lms_desktop import __version__
from lms_desktop.node.backup.last import LastBackup
from lms_desktop.node.backup.nightly import Nightly
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.consensus.reads import LinearizableReads
from lms_desktop.node.errors import PeerError
from lms_desktop.node.feed.feed import FeedClient, FeedServer
from lms_desktop.node.feed.gossip import PERIOD_S, Gossip, Self, Sightings
from lms_desktop.node.feed.missing_content import MissingContent
from lms_desktop.node.feed.upkeep import Upkeep
from lms_desktop.node.ledger.audit import check_tail
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.ledger.roster import MachineRecord
from lms_desktop.node.links.local import LocalServer
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.links.transport import ONLINE_MS, DroppedAlarm, PeerLinks
from lms_desktop.node.machine.awake import Awake
from lms_desktop.node.machine.lifecycle import Lifecycle, State
from lms_desktop.node.machine.loop import to_beat
from lms_desktop.node.membership import guest
from lms_desktop.node.membership.joining import Admitter
from lms_desktop.node.membership.membership import Membership
from lms_desktop.node.membership.removal import Removal
from lms_desktop.node.membership.whereabouts import Whereabouts
from lms_desktop.node.options import Options
from lms_desktop.node.raft.configuration import majority
from lms_desktop.node.raft.types import RaftRole
from lms_desktop.node.recovery.forgotten import Forgotten
from lms_desktop.node.recovery.notices import Notices, RestartNotices
from lms_desktop.node.recovery.rebuilding import Rebuilding
from lms_desktop.node.recovery.renewal import Renewal
from lms_desktop.node.recovery.restarting import Restarting
from lms_desktop.node.recovery.rollback_check import RollbackCheck, remembered
from lms_desktop.node.storage.storage import Storage
from lms_desktop.node.tutoring.tutoring import Tutoring
from lms_desktop.node.work.outbox import Outbox
from lms_desktop.node.work.work import Work
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Server
from lms_desktop.protocol.local import Awaited, MachineSeen, MachinesSeen, NodeStatus, StatusChanged
from lms_desktop.protocol.peers import Sighting

PATIENCE_TICKS = 5
"""Seconds without a leader, after which people are told: whoever is on has been heard by then."""
_log = logging.getLogger(__name__)


class SchoolNode:
    """Create on the node's loop, then `start`; `close` ends it, handing leadership over.

    It makes the parts of all rooms, and keeps what of them is to be started, called each second and ended."""

    def __init__(
        self,
        me: ThisMachine,
        storage: Storage,
        ledger: Ledger,
        links: PeerLinks,
        server: LocalServer,
        options: Options,
        lifecycle: Lifecycle,
    ) -> None:
        self._me = me
        self._ledger = ledger
        self._links = links
        self._server = server
        self._options = options
        self._lifecycle = lifecycle
        clock, begin_again = options.clock, lifecycle.begin_again
        check_tail(storage, ledger, storage.last_index)
        links.introduce(me.header)
        incarnation = me.identity.incarnation
        self.host = host = Host(
            storage, ledger, Server(me.school.machine, incarnation), links, clock, lifecycle.fail
        )
        host.on_role_change(self._tell_status)
        LinearizableReads(host, server)

        store = BlobStore(me.folder / "blobs")
        tutoring = Tutoring(me, storage.db, store, links, server, clock.utc_ms)
        self._work = work = Work(me, host, server, store, self._open_outbox(), tutoring)

        self._gossip = gossip = Gossip(host, self._describe)
        self.sightings = Sightings(links, gossip, clock)
        upkeep = Upkeep(host, begin_again)
        self._feed_server = feed_server = FeedServer(me, host, remembered(me.folder))
        feed_client = FeedClient(me, host, gossip, feed_server, upkeep.fetch)
        missing = MissingContent(host, gossip)

        notices = Notices(me, links)
        self._forgotten = forgotten = Forgotten(me, host, gossip, feed_server)
        renewal = Renewal(me, host, forgotten, begin_again)
        rollback_check = RollbackCheck(me, host, feed_server, begin_again)
        restarted = RestartNotices(me, host, notices, lifecycle)
        Restarting(me, host, gossip, forgotten, server, work.unsafe, begin_again)
        rebuilding = Rebuilding(me, host, gossip, server, begin_again)

        self._membership = membership = Membership(me, host, gossip, work.proposals)
        removal = Removal(me, host, notices, lifecycle)
        Admitter(host, work.proposals)
        discovers = options.discovers(me.school.discovery)
        whereabouts = Whereabouts(me, host, membership, options.locate, discovers=discovers)

        known = LastBackup(me.folder, host.machine, storage.db, links, clock.utc_ms)
        nightly = Nightly(me.folder, clock.utc_ms, host.alarms, known, lambda: lifecycle.state.is_out, server)

        self._awake = Awake()
        self._ticker: asyncio.TimerHandle | None = None
        self._published_status: NodeStatus | None = None
        self._unled_ticks = 0
        starting = work, host, feed_client, tutoring, restarted, removal, upkeep, renewal, rollback_check
        self._starts = tuple(part.start for part in starting)
        # The evidence first: gossip may end the alarm that it is kept for.
        ticking = rebuilding, gossip, forgotten, feed_server, membership, whereabouts, missing, nightly
        dropped = DroppedAlarm(links.dropped, host.alarms, self._name_of)
        self._ticks = *(part.tick for part in ticking), work.planned.tick, dropped.tick
        closing = renewal, rollback_check, restarted, removal, upkeep, missing, nightly, tutoring, whereabouts
        last = feed_client.close, feed_server.close, host.hand_over, work.close
        self._closes = *(part.close for part in closing), *last

    def _open_outbox(self) -> Outbox:
        options = self._options
        outbox = Outbox.open(self._me.folder, now_ms=options.clock.utc_ms, trace=options.trace)
        if outbox.set_aside is not None:
            self.host.alarms.set(Alarm.OUTBOX, file=outbox.set_aside.name)
        return outbox

    def start(self) -> None:
        """Take part."""
        for start in self._starts:
            start()
        self._tick()

    async def close(self) -> None:
        """Stop taking part; leadership is handed over within 2 s."""
        if self._ticker is not None:
            self._ticker.cancel()
        self._awake.close()
        for close in self._closes:
            await close()
        self.host.close()

    def status(self) -> NodeStatus:
        """How this node stands, as apps are told of it."""
        ledger, host = self._ledger, self.host
        return NodeStatus(
            self._role,
            host.leader,
            host.raft.term,
            ledger.applied,
            host.raft.commit,
            ledger.head,
            ledger.digest,
            ledger.stamp,
            host.leader is not None,
            tuple(host.alarms),
            self._work.unsafe(),
            self._lifecycle.state is State.GUEST,
            self._awaits(),
            host.fitness.clock.class_ahead_ms,
            self._forgotten.lost_records(),
        )

    def _awaits(self) -> Awaited | None:
        """What the school waits for, once nobody has led it for some seconds."""
        host = self.host
        is_led = host.leader is not None or self._unled_ticks < PATIENCE_TICKS
        if is_led or self._lifecycle.state is State.REMOVED:
            return None
        voters = host.raft.configuration.voters
        on = {host.machine, *filter(self._links.is_set_back, host.voters)}
        on.update(filter(self._links.is_online, host.voters))
        off = [each.machine for each in voters if each.machine not in on]
        there = sum(record.number in on and self._votes(record) for record in self._ledger.machines())
        count = min(majority(len(voters)) - there, len(off))
        return Awaited(count, tuple(sorted(map(self._name_of, off)))) if count > 0 else Awaited(0, ())

    def _votes(self, record: MachineRecord) -> bool:
        """Whether it is a voter in its present incarnation: a later one has no vote until somebody leads."""
        server = Server(record.number, self._membership.incarnation(record))
        return server in self.host.raft.configuration.voters

    async def machines(self) -> MachinesSeen:
        """Every machine as seen from here, and the attempts of strangers. Of those that did not tell this
        machine themselves just now it is told by one that hears them: a leader is told by few.
        """
        seen = self.sightings.newest(await self._voter_sightings())
        records = self._ledger.machines()
        names = {record.curve_public: record.name for record in records}
        return MachinesSeen(
            tuple(
                self._machine_seen(record, seen.get(record.number))
                for record in records
                if record.active or record.room is None  # a guest seat leaves a retired record each day
            ),
            tuple(
                replace(attempt, address=f"{names[attempt.key]} ({attempt.address})")
                if attempt.key in names
                else attempt
                for attempt in self._gossip.attempts()
            ),
        )

    def _name_of(self, machine: int) -> str:
        record = self._ledger.machine(machine)
        return record.name if record is not None else str(machine)

    async def _voter_sightings(self) -> tuple[Sighting, ...]:
        """What a voter that does not lead hears, where this machine is none; nothing where none answers."""
        if self.host.votes and not self.host.is_leader:
            return ()
        for voter in sorted(self.host.voters, key=lambda machine: machine == self.host.leader):
            if voter != self.host.machine and self._links.is_online(voter):
                with contextlib.suppress(PeerError):
                    return await self.sightings.of(voter)
        return ()

    def _machine_seen(self, record: MachineRecord, seen: Sighting | None) -> MachineSeen:
        number = record.number
        news = self._gossip.news[number] if self._gossip.has_fresh(number) else None
        now, here = self._options.clock.utc_ms(), number == self.host.machine
        if not record.active:
            seen = None
        elif here:
            differs = self._gossip.suspects.get(number, 0)
            seen = Sighting(number, 0, self._ledger.applied, self._work.unsafe(), __version__, 0, differs)
        silent = seen.silent_ms if seen is not None else None
        role = "leader" if number == self.host.leader else "voter" if self._votes(record) else "learner"
        place = news.place if news else (record.host, record.port, record.files_port)
        return MachineSeen(
            number,
            record.name,
            silent is not None and silent <= ONLINE_MS,
            None if silent is None else now - silent,
            role if record.active else "removed",
            seen.applied if seen is not None else 0,
            seen.differs if seen is not None else 0,
            seen.version if seen is not None else "",
            *place,
            record.keeper,
            seen.unsafe if seen is not None else 0,
            seen.ahead_ms if seen is not None else 0,
            here,
            record.gpu_host,
            record.room is not None,
            record.rules,
            self._links.is_set_back(number),
        )

    @property
    def _role(self) -> str:
        if self._lifecycle.state is State.REMOVED:
            return "removed"
        if self.host.raft.role is RaftRole.LEADER:
            return "leader"
        return "voter" if self.host.votes else "learner"

    def _describe(self) -> Self:
        whole = self._work.replicator.held_up_to(self._ledger.applied)
        latest = self._feed_server.latest
        announced = latest.raw if latest is not None else None
        return Self(self._role, whole, self._work.unsafe(), announced, self._forgotten.holder)

    def _tick(self) -> None:
        self._ticker = asyncio.get_running_loop().call_later(to_beat(PERIOD_S), self._tick)
        for tick in self._ticks:
            tick()
        self._unled_ticks = self._unled_ticks + 1 if self.host.leader is None else 0
        self.host.fitness.look_for_fork(self._options.clock.utc_ms())
        self._awake.hold(self._work.unsafe() > 0)
        self._links.protocols.tell(self.host.alarms)
        if self._work.full:
            self.host.alarms.set(Alarm.FILES, reason=self._work.full)
        else:
            self.host.alarms.clear(Alarm.FILES)
        self._tell_status()
        if self._lifecycle.state is State.GUEST and self._membership.is_over:
            _log.info("this guest seat's record has ended: it joins anew")
            guest.forget(self._me.folder)  # who it was; its file lets it in
            self._lifecycle.begin_again()

    def _tell_status(self) -> None:
        status = self.status()
        if status != self._published_status:
            self._published_status = status
            self._server.publish(StatusChanged(status))
