"""A machine that an administrator took out of the school learns it, and may join again.

The others cut it off before it could see the entry. It goes on dialling them; one that refuses it shows it
the order (`recovery.notices`). It joins again, as does one that a restarted school left behind, once IT puts
a provisioning file into its folder.

Whoever hears that checks the signature by its own ledger, and tells IT and the people who work there. One
signed by an administrator whom its ledger does not know raises no alarm; it may join again all the same,
because that takes somebody who may write its data folder, and a provisioning file.
"""

import asyncio
import logging
from typing import Final

from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.errors import PeerError
from lms_desktop.node.ledger import roster
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.links.transport import Sender
from lms_desktop.node.machine.lifecycle import Lifecycle, State
from lms_desktop.node.machine.loop import end, to_beat
from lms_desktop.node.membership.joining import find_provisioning
from lms_desktop.node.recovery.aside import ask_to_set_aside
from lms_desktop.node.recovery.notices import Notices, is_administrators
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.peers import Attempt, TellRemoved
from lms_desktop.school.machines import MachineSet
from lms_desktop.trust.envelope import Envelope, split_payload
from lms_desktop.trust.wire import decode

LOOK_S: Final = 2.0
_log = logging.getLogger(__name__)


class Removal:
    """Both ends for one node: it tells whom it refuses, and listens. `close` ends it."""

    def __init__(
        self,
        me: ThisMachine,
        host: Host,
        notices: Notices,
        lifecycle: Lifecycle,
    ) -> None:
        self._folder = me.folder
        self._school = me.school
        self._host = host
        self._ledger = host.ledger
        self._notices = notices
        self._lifecycle = lifecycle
        self._refused: frozenset[Attempt] = frozenset()
        self._orders: dict[int, bytes | None] = {}
        self._task: asyncio.Task[None] | None = None
        host.links.serve(TellRemoved, self._hear)

    def start(self) -> None:
        self._task = asyncio.get_running_loop().create_task(self._run())

    async def close(self) -> None:
        await end(self._task)

    async def _run(self) -> None:
        while self._lifecycle.state is not State.REBUILDING:
            try:
                mine = self._ledger.machine(self._school.machine)
                if mine is not None and not mine.active and mine.room is None:  # it led when it was removed
                    self._be_removed()
                if self._lifecycle.state.is_out:
                    self._join_by_file()
                await self._tell_refused()
            except Exception:  # a disk that fails now may not at the next round
                _log.exception("removed machines have to be told later")
            await asyncio.sleep(to_beat(LOOK_S))

    def _join_by_file(self) -> None:
        """A provisioning file that IT put into the folder lets this machine in."""
        if (self._folder / PROVISIONING_FILE).exists():
            file = find_provisioning(self._folder, None, joined=True)
            if file is not None and file.cluster_id == self._school.cluster_id:
                ask_to_set_aside(self._folder)
                self._lifecycle.begin_again()

    def _be_removed(self) -> None:
        self._lifecycle.become(State.REMOVED)
        self._host.alarms.set(Alarm.REMOVED)

    # --- telling ---

    async def _tell_refused(self) -> None:
        """Tell the removed machines that tried to connect since the last time. Whom that does not reach tries
        again."""
        refused = frozenset(self._host.links.admission.attempts)
        addresses = {attempt.key: attempt.address for attempt in refused - self._refused}
        self._refused = refused
        for record in self._ledger.machines() if addresses else ():
            address = addresses.get(record.curve_public)
            if address is None or record.active or record.room is not None:
                continue
            order = self._order(record.number)
            if order is not None:
                await self._notices.give(record.curve_public, address, record.files_port, TellRemoved(order))

    def _order(self, machine: int) -> bytes | None:
        """The administrator's command that took a machine out; None where a restart of the school did."""
        if machine not in self._orders:
            self._orders[machine] = self._find_order(machine)
        return self._orders[machine]

    def _find_order(self, machine: int) -> bytes | None:
        for position in roster.changes_of_machines(self._ledger.db):
            entry = self._host.entry(position)
            if entry is not None:
                raw, _tickets = split_payload(entry.payload)
                command = decode(MachineSet, Envelope.parse(raw).body)
                if command.machine == machine and command.retire:
                    return raw
        return None

    # --- hearing ---

    def _hear(self, sender: Sender, told: TellRemoved) -> None:
        envelope = Envelope.parse(told.envelope)
        if envelope.kind != MachineSet.KIND:
            raise PeerError("refused", "Another command than MachineSet removes no machine")
        command = decode(MachineSet, envelope.body)
        settled = self._ledger.outcome(envelope.author, envelope.lane, envelope.seq)
        if (
            (command.machine, command.retire) != (self._school.machine, True)
            or (sender.header.epoch, sender.header.began) != (self._school.epoch, self._school.began)
            or (settled is not None and settled.code)  # the class refused it
        ):
            raise PeerError("refused", "This does not take this machine out of its school")
        if is_administrators(self._ledger, envelope):
            self._be_removed()
        elif not self._lifecycle.state.is_out:
            self._lifecycle.become(State.LEFT_BEHIND)
