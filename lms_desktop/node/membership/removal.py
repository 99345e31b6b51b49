"""Notify machines that an administrator has removed, and let them join again.

A removed machine is disconnected before it can see the entry that removes it, so it keeps reconnecting. A
peer that rejects it sends it the signed removal command (see `recovery.notices`). The machine verifies the
signature against its own ledger and raises an alarm. If it does not know the administrator, it raises no
alarm but can still rejoin, since that requires write access to its data directory.

Like a machine left behind by disaster recovery, it rejoins once a provisioning file is placed there.
"""

import asyncio
import logging
from typing import Final

from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.ledger import members
from lms_desktop.node.machine.lifecycle import Lifecycle, MachineState
from lms_desktop.node.machine.runtime import cancel_and_wait, seconds_to_next_tick
from lms_desktop.node.membership.join import find_provisioning
from lms_desktop.node.recovery.archive import schedule_rejoin
from lms_desktop.node.recovery.notices import NoticeSender, is_signed_by_administrator
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.peers import NotifyRemoved, RejectedConnection
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.system import filesystem
from lms_desktop.trust.envelope import Envelope, decode_payload
from lms_desktop.wire import decode

CHECK_INTERVAL_S: Final = 2.0
_log = logging.getLogger(__name__)


class RemovalMonitor:
    """Sends removal notices to removed peers, and handles this machine's own removal."""

    def __init__(
        self,
        local_machine: LocalMachine,
        host: RaftHost,
        notices: NoticeSender,
        lifecycle: Lifecycle,
    ) -> None:
        self._folder = local_machine.folder
        self._cluster = local_machine.cluster
        self._host = host
        self._ledger = host.ledger
        self._notices = notices
        self._lifecycle = lifecycle
        self._seen_attempts: frozenset[RejectedConnection] = frozenset()
        self._removal_commands: dict[int, bytes | None] = {}
        self._task: asyncio.Task[None] | None = None
        host.transport.on_request(NotifyRemoved, self._on_removal_notice)

    def start(self) -> None:
        self._task = asyncio.get_running_loop().create_task(self._run())

    async def close(self) -> None:
        await cancel_and_wait(self._task)

    async def _run(self) -> None:
        while self._lifecycle.state is not MachineState.REBUILDING:
            try:
                own_record = self._ledger.machine(self._cluster.machine)
                # Removed while it was leader.
                if own_record is not None and not own_record.active and own_record.guest_token is None:
                    self._mark_removed()
                if self._lifecycle.state.is_excluded:
                    self._rejoin_if_provisioned()
                await self._notify_removed_peers()
            except Exception:  # A disk error may be transient.
                _log.exception("removal check failed; will retry")
            await asyncio.sleep(seconds_to_next_tick(CHECK_INTERVAL_S))

    def _rejoin_if_provisioned(self) -> None:
        """Restart as a new machine if the data directory has a provisioning file for this cluster."""
        if filesystem.exists(self._folder / PROVISIONING_FILE):
            file = find_provisioning(self._folder, None, has_joined=True)
            if file is not None and file.cluster_id == self._cluster.cluster_id:
                schedule_rejoin(self._folder)
                self._lifecycle.restart()

    def _mark_removed(self) -> None:
        self._lifecycle.transition_to(MachineState.REMOVED)
        self._host.alarms.set(Alarm.REMOVED)

    # --- Sending notices ---

    async def _notify_removed_peers(self) -> None:
        """Notify removed machines that tried to connect since the last check.

        Their next attempt retries it.
        """
        rejected = frozenset(self._host.transport.authenticator.rejected_attempts)
        addresses = {attempt.key: attempt.address for attempt in rejected - self._seen_attempts}
        self._seen_attempts = rejected
        for record in self._ledger.machines() if addresses else ():
            address = addresses.get(record.curve_public)
            if address is None or record.active or record.guest_token is not None:
                continue
            command = self._removal_command(record.number)
            if command is not None:
                await self._notices.send(
                    record.curve_public, address, record.files_port, NotifyRemoved(command)
                )

    def _removal_command(self, machine: int) -> bytes | None:
        """Return the signed command that removed a machine, or None if disaster recovery removed it."""
        if machine not in self._removal_commands:
            self._removal_commands[machine] = self._find_removal_command(machine)
        return self._removal_commands[machine]

    def _find_removal_command(self, machine: int) -> bytes | None:
        for index in members.machine_change_indexes(self._ledger.db):
            entry = self._host.entry(index)
            if entry is not None:
                raw, _attestations = decode_payload(entry.payload)
                command = decode(MachineUpdate, Envelope.parse(raw).body)
                if command.machine == machine and command.retire:
                    return raw
        return None

    # --- Receiving notices ---

    def _on_removal_notice(self, sender: Sender, notice: NotifyRemoved) -> None:
        envelope = Envelope.parse(notice.envelope)
        if envelope.kind != MachineUpdate.KIND:
            raise PeerError("rejected", "The notice does not contain a removal command")
        command = decode(MachineUpdate, envelope.body)
        outcome = self._ledger.outcome(envelope.author, envelope.client_session, envelope.seq)
        if (
            (command.machine, command.retire) != (self._cluster.machine, True)
            or (sender.header.epoch, sender.header.epoch_id) != (self._cluster.epoch, self._cluster.epoch_id)
            or (outcome is not None and outcome.code)  # The command was rejected.
        ):
            raise PeerError("rejected", "The command does not remove this machine")
        if is_signed_by_administrator(self._ledger, envelope):
            self._mark_removed()
        elif not self._lifecycle.state.is_excluded:
            self._lifecycle.transition_to(MachineState.LEFT_BEHIND)
