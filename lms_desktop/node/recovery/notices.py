"""How a machine is told something by one that it takes for a stranger, or that no longer lets it in.

It is knocked at on its files port, with a key that every machine of the school can derive and that lets
nobody do anything but give such a notice (`transport.NOTICES`). What a notice says is therefore proven by an
administrator's signature in it.

So the machines of an earlier epoch are told, when they come back, that their school was restored or
restarted. One that the order names among those that come along sets its ledger aside and follows. Any other
tells IT, and does nothing else: its epoch goes on, apart, until an administrator lets the machine join
again. Whom an administrator took out of the school is told by `membership.removal`.
"""

import asyncio
import logging
import time
from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from lms_desktop.node.consensus.host import Host
from lms_desktop.node.errors import PeerError
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.ledger.roster import MachineRecord
from lms_desktop.node.links.school_file import SchoolFile, ThisMachine
from lms_desktop.node.links.transport import Caller, PeerLinks, Sender
from lms_desktop.node.machine.lifecycle import Lifecycle, State
from lms_desktop.node.machine.loop import end
from lms_desktop.node.recovery.aside import ask_to_follow
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.calls import Request
from lms_desktop.protocol.peers import FOUNDED, Peer, TellRestarted
from lms_desktop.school.people import Role, person_key
from lms_desktop.school.school import SchoolRestart, epochs, read_restart
from lms_desktop.trust.envelope import Envelope, envelope_hash, make_payload, split_payload
from lms_desktop.trust.primitives import CurveKeys, hash_, tag

ANSWER_S: Final = 3.0
_KEY_TAG: Final = tag("restart-notice")
_log = logging.getLogger(__name__)


def notice_keys(cluster_id: bytes) -> CurveKeys:
    """The key with which a machine of the school knocks."""
    return CurveKeys(hash_(_KEY_TAG, cluster_id))


class Notices:
    """Gives notices in the name of a machine of the school."""

    def __init__(self, me: ThisMachine, links: PeerLinks) -> None:
        self._context = links.context
        self._keys = notice_keys(me.school.cluster_id)
        self._header = replace(me.header, machine=0).frame()

    async def give(self, curve_public: bytes, host: str, port: int, notice: Request[None]) -> bool:
        """Tell the machine with that CURVE key, at that host and files port; whether it took it."""
        loop, place = asyncio.get_running_loop(), f"tcp://{host}:{port}"
        try:
            caller = Caller(self._context, loop, self._keys, curve_public, place)
        except PeerError:
            return False
        try:
            await caller.request(self._header, notice, ANSWER_S)
        except PeerError:
            return False  # it is off, as most are, or does not believe it
        finally:
            caller.close()
        return True


def is_administrators(ledger: Ledger, envelope: Envelope) -> bool:
    """Whether an administrator, as this machine's ledger has them, signed this."""
    key = person_key(ledger.db, envelope.author, Role.ADMINISTRATOR)
    return key is not None and ledger.is_signed(envelope)


class RestartNotices:
    """Both ends for one node: its leader tells, every machine listens. `close` ends it."""

    def __init__(self, me: ThisMachine, host: Host, notices: Notices, lifecycle: Lifecycle) -> None:
        self._folder = me.folder
        self._school = me.school
        self._host = host
        self._ledger = host.ledger
        self._links = host.links
        self._notices = notices
        self._lifecycle = lifecycle
        self._task: asyncio.Task[None] | None = None
        host.links.serve(TellRestarted, self._hear)

    def start(self) -> None:
        if self._school.epoch > 1:
            self._task = asyncio.get_running_loop().create_task(self._tell_all())

    async def close(self) -> None:
        await end(self._task)

    # --- telling ---

    async def _tell_all(self) -> None:
        while True:
            try:
                if self._host.is_leader and self._ledger.epoch > 1:
                    await self._tell_those_of_before()
            except Exception:  # a disk that fails now may not at the next round
                _log.exception("the machines of an earlier epoch have to be told later")
            await asyncio.sleep(
                self._host.timeouts.restart_notice_interval_s
                if self._host.is_leader
                else self._host.timeouts.restart_notice_poll_s
            )

    async def _tell_those_of_before(self) -> None:
        """Each time anew: a machine that was started again has forgotten it."""
        began = epochs(self._ledger.db)[-1]
        entry = self._host.entry(began.position)
        assert entry is not None
        raw, _tickets = split_payload(entry.payload)
        machines = self._ledger.machines()
        places = {(each.host, each.files_port) for each in machines if each.active}
        for record in machines:
            if self._is_of_before(record, places):
                try:
                    place = record.curve_public, record.host, record.files_port
                    await self._notices.give(*place, TellRestarted(raw, entry.stamp))
                except Exception:  # whatever one of them answers, the others are told
                    _log.exception("machine %d could not be told of the restart", record.number)

    def _is_of_before(self, record: MachineRecord, places: Collection[tuple[str, int]]) -> bool:
        """Whether a machine may still live in an earlier epoch: none of this one has been heard from it. Who
        is out of the school and had one of the `places` of those in it has mostly joined again."""
        if record.active:
            return record.number != self._school.machine and self._links.run_of(record.number) is None
        return (record.host, record.files_port) not in places

    # --- hearing ---

    def _hear(self, _: Sender, told: TellRestarted) -> None:
        envelope = Envelope.parse(told.envelope)
        command = read_restart(make_payload(told.envelope, []))
        if not is_administrators(self._ledger, envelope) or command.epoch < self._school.epoch:
            raise PeerError("refused", "No administrator of this school signed this")
        began = envelope_hash(told.envelope)[: len(FOUNDED)]
        if command.epoch == self._school.epoch:
            if began != self._school.began:
                # Two administrators restarted one epoch; which school goes on is for people to choose.
                self._be_left_behind(Alarm.RESTARTED_TWICE, machine=command.facts.name)
            return
        if self._school.machine in command.along:
            facts = command.facts
            peer = Peer(facts.curve_public, facts.host, facts.port, facts.files_port)
            school = SchoolFile(
                self._school.cluster_id, command.epoch, self._school.machine, {command.machine: peer}, began
            )
            ask_to_follow(self._folder, school)
            self._lifecycle.begin_again()
            return
        day = time.strftime("%Y-%m-%d", time.gmtime(told.stamp_ms / 1000))
        alarm = Alarm.RESTARTED if self._is_in_place(command) else Alarm.RESTORED
        self._be_left_behind(alarm, day=day, machine=command.facts.name)

    def _be_left_behind(self, alarm: Alarm, **values: str) -> None:
        if not self._lifecycle.state.is_out:
            self._lifecycle.become(State.LEFT_BEHIND)
        self._host.alarms.set(alarm, **values)

    def _is_in_place(self, command: SchoolRestart) -> bool:
        """Whether the school went on from a machine that it had; a restored one is on a new machine, whose
        number the ledger here may have given to another."""
        there = self._ledger.machine(command.machine)
        return there is not None and there.signing_public == command.facts.signing_public
