"""Notices between machines that no longer accept each other's connections.

A notice goes to the files port with a key that every machine of the school can derive and that permits
nothing else (`NOTICE_REQUESTS`). Its content must be signed by an administrator or the recovery kit.

This is how machines from an earlier epoch learn of a restore or disaster recovery. One that the recovery
command includes archives its ledger and follows. Any other raises an alarm and stays in its old epoch until
an administrator adds it again. Removal notices are sent by `membership.removal`.
"""

import asyncio
import logging
import time
from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.ledger.members import MachineRecord
from lms_desktop.node.machine.lifecycle import Lifecycle, MachineState
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.recovery.archive import schedule_resync
from lms_desktop.node.transport.clients import RpcClient
from lms_desktop.node.transport.cluster_file import ClusterInfo, LocalMachine
from lms_desktop.node.transport.peer_transport import PeerTransport, Sender
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.peers import GENESIS_EPOCH_ID, NotifyNewEpoch, Peer
from lms_desktop.protocol.rpc import Request
from lms_desktop.school.machines.lifecycle import SchoolRecovery, list_epochs, parse_recovery_entry
from lms_desktop.school.people.people import Role, active_signing_key
from lms_desktop.school.people.recovery_kit import registered_kit
from lms_desktop.trust.envelope import Envelope, decode_payload, encode_payload, envelope_hash
from lms_desktop.trust.keyring import notice_keys

REQUEST_TIMEOUT_S: Final = 3.0
_log = logging.getLogger(__name__)


class NoticeSender:
    """Sends notices over one-off connections."""

    def __init__(self, me: LocalMachine, transport: PeerTransport) -> None:
        self._context = transport.context
        self._keys = notice_keys(me.cluster.cluster_id)
        self._header = replace(me.header, machine=0).frame()

    async def send(self, curve_public: bytes, host: str, port: int, notice: Request[None]) -> bool:
        """Send a notice to a machine's files port. Return whether it was accepted."""
        address = f"tcp://{host}:{port}"
        try:
            caller = RpcClient(self._context, self._keys, curve_public, address)
        except PeerError:
            return False
        try:
            await caller.request(self._header, notice, REQUEST_TIMEOUT_S)
        except PeerError:
            return False  # usually offline; otherwise it rejected the notice
        finally:
            caller.close()
        return True


def is_signed_by_administrator(ledger: Ledger, envelope: Envelope) -> bool:
    """Return whether the envelope is signed by an administrator known to the local ledger."""
    key = active_signing_key(ledger.db, envelope.author, Role.ADMINISTRATOR)
    return key is not None and ledger.is_signed(envelope)


class EpochNotifier:
    """Tells machines from earlier epochs about the current one (as leader), and handles such notices."""

    def __init__(self, me: LocalMachine, host: RaftHost, notices: NoticeSender, lifecycle: Lifecycle) -> None:
        self._folder = me.folder
        self._cluster = me.cluster
        self._host = host
        self._ledger = host.ledger
        self._transport = host.transport
        self._notices = notices
        self._lifecycle = lifecycle
        self._task: asyncio.Task[None] | None = None
        host.transport.on_request(NotifyNewEpoch, self._handle_notice)

    def start(self) -> None:
        """Start sending notices in the background, unless the school is in its first epoch."""
        if self._cluster.epoch > 1:
            self._task = asyncio.get_running_loop().create_task(self._notify_loop())

    async def close(self) -> None:
        await cancel_and_wait(self._task)

    # --- Sending ---

    async def _notify_loop(self) -> None:
        while True:
            try:
                if self._host.is_leader and self._ledger.epoch > 1:
                    await self._notify_stale_machines()
            except Exception:  # disk errors may be transient
                _log.exception("could not notify machines from earlier epochs; will retry")
            await asyncio.sleep(
                self._host.timeouts.epoch_notice_interval_s
                if self._host.is_leader
                else self._host.timeouts.epoch_notice_poll_s
            )

    async def _notify_stale_machines(self) -> None:
        """Announce the current epoch to the machines that may still be in an earlier one.

        This is repeated every round, because a machine forgets the notice when it restarts.
        """
        epoch = list_epochs(self._ledger.db)[-1]
        entry = self._host.entry(epoch.position)
        assert entry is not None
        raw, _attestations = decode_payload(entry.payload)
        machines = self._ledger.machines()
        addresses = {(machine.host, machine.files_port) for machine in machines if machine.active}
        for record in machines:
            if self._may_be_stale(record, addresses):
                try:
                    target = record.curve_public, record.host, record.files_port
                    await self._notices.send(*target, NotifyNewEpoch(raw, entry.timestamp))
                except Exception:  # one failure must not stop the rest
                    _log.exception("could not notify machine %d of the new epoch", record.number)

    def _may_be_stale(self, record: MachineRecord, addresses: Collection[tuple[str, int]]) -> bool:
        """Return whether a machine may still be in an earlier epoch.

        That applies to a member that has not been heard from in the current epoch, and to removed machines.
        However, a removed machine whose address is among the members' `addresses` has probably rejoined.
        """
        if record.active:
            return (
                record.number != self._cluster.machine and self._transport.last_header(record.number) is None
            )
        return (record.host, record.files_port) not in addresses

    # --- Receiving ---

    def _handle_notice(self, _: Sender, notice: NotifyNewEpoch) -> None:
        envelope = Envelope.parse(notice.envelope)
        command = parse_recovery_entry(encode_payload(notice.envelope, []))
        is_from_kit = envelope.author == registered_kit(self._ledger.db) and self._ledger.is_signed(envelope)
        is_authorised = is_from_kit or is_signed_by_administrator(self._ledger, envelope)
        if not is_authorised or command.epoch < self._cluster.epoch:
            raise PeerError("rejected", "The notice is not signed by an administrator")
        epoch_id = envelope_hash(notice.envelope)[: len(GENESIS_EPOCH_ID)]
        if command.epoch == self._cluster.epoch:
            if epoch_id != self._cluster.epoch_id:
                # Two recoveries started the same epoch. An administrator must choose between them.
                self._mark_left_behind(Alarm.EPOCH_CONFLICT, machine=command.info.name)
            return
        if self._cluster.machine in command.retained_machines:
            info = command.info
            peer = Peer(info.curve_public, info.host, info.port, info.files_port)
            cluster = ClusterInfo(
                self._cluster.cluster_id,
                command.epoch,
                self._cluster.machine,
                {command.machine: peer},
                epoch_id,
            )
            schedule_resync(self._folder, cluster)
            self._lifecycle.restart()
            return
        day = time.strftime("%Y-%m-%d", time.gmtime(notice.timestamp_ms / 1000))
        alarm = Alarm.RECOVERED_ELSEWHERE if self._is_in_place(command) else Alarm.RESTORED_ELSEWHERE
        self._mark_left_behind(alarm, day=day, machine=command.info.name)

    def _mark_left_behind(self, alarm: Alarm, **values: str) -> None:
        if not self._lifecycle.state.is_excluded:
            self._lifecycle.transition_to(MachineState.LEFT_BEHIND)
        self._host.alarms.set(alarm, **values)

    def _is_in_place(self, command: SchoolRecovery) -> bool:
        """Return whether the school was recovered on an existing machine rather than restored.

        Keys are compared, because the local ledger may have given a new machine's number to another.
        """
        record = self._ledger.machine(command.machine)
        return record is not None and record.signing_public == command.info.signing_public
