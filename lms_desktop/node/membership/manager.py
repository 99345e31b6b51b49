"""Keep the transport and the Raft configuration in line with the machines in the ledger.

The allow list and peer addresses are rebuilt whenever those machines change. Once a second, the node
publishes its own address if it has changed, and the leader proposes the next membership change.
"""

import asyncio
import logging
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from types import MappingProxyType

from lms_desktop.node.consensus.apply_queue import ProposalDropped, ProposalResult
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.consensus.proposals import ProposalRouter
from lms_desktop.node.ledger.members import MachineRecord
from lms_desktop.node.membership import guest
from lms_desktop.node.raft.configuration import MemberStatus, next_configuration
from lms_desktop.node.raft.replication import PeerStatus
from lms_desktop.node.replication.gossip import Gossip, PeerReport
from lms_desktop.node.transport.authenticator import AllowList
from lms_desktop.node.transport.cluster_file import ClusterInfo, LocalMachine, save_cluster_info
from lms_desktop.node.transport.peer_transport import NOTICE_TOKEN_ID, Address
from lms_desktop.protocol.consensus import Server
from lms_desktop.protocol.peers import Peer
from lms_desktop.school import limits
from lms_desktop.school.machines.lifecycle import RulesUpgrade
from lms_desktop.school.machines.machines import MachineAddress
from lms_desktop.school.rules import supported_rules_version
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import Envelope, encode_payload
from lms_desktop.trust.keyring import notice_keys
from lms_desktop.trust.primitives import random_bytes

REFRESH_TICKS = 30
"""Seconds between periodic rebuilds of the allow list, which are needed because join tokens expire."""
MAX_LAG_ENTRIES = 250
"""How many entries a machine may lag and still count as having a recent log.

It can then catch up while its promotion commits.
"""
RAFT_LIVENESS_TIMEOUT_MS = 2_000
GOSSIP_LIVENESS_TIMEOUT_MS = 3_000
"""How long a machine outside the Raft configuration may be silent and still count as alive."""
REPLACE_AFTER_MS = 600_000
STABILIZATION_TICKS = 10
"""Seconds that a storage node must be continuously alive before it can replace a lost voter."""
_log = logging.getLogger(__name__)


class MembershipManager:
    """Maintains the peer table from `school.json`, the ledger and gossip, and manages the voters."""

    def __init__(
        self, local_machine: LocalMachine, host: RaftHost, gossip: Gossip, proposals: ProposalRouter
    ) -> None:
        self._folder = local_machine.folder
        self._cluster = local_machine.cluster
        self._identity = local_machine.identity
        self._rules = supported_rules_version()
        self._host = host
        self._ledger = host.ledger
        self._transport = host.transport
        self._gossip = gossip
        self._proposals = proposals
        self._address_overrides: dict[int, Address] = {}
        self._ledger_addresses: dict[int, Address] = {}  # As of the last refresh.
        self._alive_since_tick: dict[int, int] = {}
        self._version = -1
        self._ticks = 0
        self._applied: deque[int] = deque([1 << 62], maxlen=3)
        self._is_change_pending = False
        self._pending_commands: dict[Command, Envelope] = {}
        self._allow_list: AllowList | None = None
        gossip.on_address_change(self._on_address_change)
        host.on_applied(lambda entries, outcomes: self._refresh_if_changed())
        self._saving: asyncio.Task[None] | None = None
        self._refresh()

    @property
    def is_saving(self) -> bool:
        """Whether a thread is writing `school.json`."""
        return self._saving is not None and not self._saving.done()

    async def close(self) -> None:
        """Wait until `school.json` is written, because the next boot may replace it."""
        if self._saving is not None:
            await self._saving

    def tick(self) -> None:
        """Save the peer table, publish local changes and reconcile the voters. Call once a second."""
        self._ticks += 1
        self._applied.append(self._host.applied)
        if self._ticks % REFRESH_TICKS == 0:
            self._refresh()
        self._save_peers()
        self._submit_updates()
        if self._host.is_leader:
            self._reconcile_voters()

    def _on_address_change(self, report: PeerReport) -> None:
        """Use a peer's self-reported address in preference to the one in the ledger."""
        self._address_overrides[report.machine] = report.address
        self._refresh()

    def known_addresses(self, machine: int) -> Sequence[Address]:
        """Return a machine's address in the ledger, followed by the one it last gossiped, if any."""
        records = (record for record in self._ledger.machines() if record.number == machine)
        report = self._gossip.reports.get(machine)
        addresses = [(record.host, record.port, record.files_port) for record in records]
        return addresses if report is None else [*addresses, report.address]

    def try_address(self, machine: int, address: Address) -> None:
        """Connect to an unreachable machine at an unverified address. CURVE authenticates it."""
        self._address_overrides[machine] = address
        self._refresh()

    def local_record(self) -> MachineRecord | None:
        """Return this machine's ledger record, or None before its enrolment and for a former guest."""
        return next(
            (record for record in self._ledger.machines() if record.number == self._cluster.machine), None
        )

    @property
    def must_rejoin(self) -> bool:
        """Whether this guest must join again because its record has expired or is about to."""
        own_record = self.local_record()
        return self._cluster.machine <= self._ledger.max_principal_number() and guest.must_rejoin(
            self._folder,
            active=own_record is not None and own_record.active,
            expires_ms=None if own_record is None else own_record.expires,
            now_ms=self._host.clock.utc_ms(),
            cluster_ms=self._host.cluster_time_ms(),
        )

    def incarnation(self, record: MachineRecord) -> bytes:
        """Return a machine's current incarnation, from its latest message or else from the ledger."""
        if record.number == self._cluster.machine:
            return self._identity.incarnation
        header = self._transport.last_header(record.number)
        return header.incarnation if header is not None else record.incarnation

    # --- Peer table and allow list ---

    def _refresh_if_changed(self) -> None:
        if self._ledger.machines_version != self._version:
            self._refresh()

    def _refresh(self) -> None:
        self._version = self._ledger.machines_version
        records = self._ledger.machines()
        self_id = self._cluster.machine
        last_known_id = self._ledger.max_principal_number()  # Higher IDs are known only from `school.json`.
        peers = {number: peer for number, peer in self._cluster.peers.items() if number > last_known_id}
        for record in records:
            if record.is_member_at(self._ledger.timestamp) and record.number != self_id:
                recorded = record.host, record.port, record.files_port
                if self._ledger_addresses.get(record.number, recorded) != recorded:
                    # Learners do not gossip to the leader, so only the ledger tells it of their moves.
                    self._address_overrides.pop(record.number, None)
                self._ledger_addresses[record.number] = recorded
                if self_id > last_known_id and (saved := self._cluster.peers.get(record.number)):
                    # The log before this machine's enrolment has older addresses than it joined with.
                    recorded = saved.host, saved.port, saved.files_port
                address = self._address_overrides.get(record.number, recorded)
                peers[record.number] = Peer(record.curve_public, *address)
            else:
                peers.pop(record.number, None)
        self._transport.set_peers(peers)
        self._update_allow_list(peers, {record.curve_public for record in records})
        known = {*peers, *(record.number for record in records)}
        self._forget([number for number in self._ledger_addresses if number not in known])

    def _forget(self, former_guests: Sequence[int]) -> None:
        for machine in former_guests:
            del self._ledger_addresses[machine]
            self._address_overrides.pop(machine, None)
            self._alive_since_tick.pop(machine, None)
            self._gossip.forget(machine)
            self._transport.boots.forget(machine)

    def _update_allow_list(self, peers: Mapping[int, Peer], recorded_keys: set[bytes]) -> None:
        machines = {peer.curve_public: number for number, peer in peers.items()}
        tokens = {curve: number for number, curve in self._ledger.token_curve_keys()}
        tokens[notice_keys(self._cluster.cluster_id).public] = NOTICE_TOKEN_ID
        allow_list = AllowList(MappingProxyType(machines), MappingProxyType(tokens))
        previous = self._allow_list
        if previous == allow_list:
            return
        self._allow_list = allow_list
        self._transport.authenticator.set_allow_list(allow_list)
        if previous is not None:
            for key in previous.machines.keys() - machines.keys():
                # A former guest's connection is already dead, and TCP keepalive removes it.
                self._transport.disconnect(key, may_rebind=key in recorded_keys)

    def _save_peers(self) -> None:
        """Write changed peer addresses to `school.json`. Runs once per tick to limit disk writes."""
        cluster = replace(self._cluster, peers=dict(self._transport.peers))
        if cluster != self._cluster and not self.is_saving:
            self._cluster = cluster
            self._saving = asyncio.create_task(self._save(cluster))

    async def _save(self, cluster: ClusterInfo) -> None:
        try:
            await asyncio.to_thread(save_cluster_info, self._folder, cluster)
        except OSError as error:
            _log.warning("school.json could not be written: %s", error)

    # --- Publishing local changes ---

    def _submit_updates(self) -> None:
        """Submit this machine's pending commands until the ledger reflects them."""
        own_record = self.local_record()
        if own_record is None or not own_record.active:
            return
        self._pending_commands = {
            command: self._pending_commands.get(command) or self._sign(command)
            for command in self._needed_commands(own_record)
        }
        envelopes = self._pending_commands.values()
        self._proposals.submit([(envelope, encode_payload(envelope.raw, [])) for envelope in envelopes])

    def _needed_commands(self, own_record: MachineRecord) -> Iterator[Command]:
        """Yield an address update if one is due and, on the leader, any possible rules upgrade."""
        current = MachineAddress(*self._transport.address, self._identity.incarnation, self._rules)
        recorded = MachineAddress(
            own_record.host,
            own_record.port,
            own_record.files_port,
            own_record.incarnation,
            own_record.rules_version,
        )
        if (
            current != recorded
            or self._ledger.timestamp - own_record.reported_at > limits.MACHINE_REPORT_INTERVAL_MS
        ):
            yield current
        version = self._ledger.next_rules_version() if self._host.is_leader else None
        if version is not None:
            yield RulesUpgrade(version)

    def _sign(self, command: Command) -> Envelope:
        return Envelope(self._cluster.machine, random_bytes(16), 0, command.KIND, command.body()).sign(
            self._cluster.cluster_id, self._identity.signing
        )

    # --- Choosing voters ---

    def _reconcile_voters(self) -> None:
        raft = self._host.raft
        if raft.has_pending_configuration or self._is_change_pending:
            return
        required_index = self._applied[0]  # A few seconds old, to allow for gossip delay.
        statuses = {peer.machine: peer for peer in raft.peer_statuses()}
        members = []
        for record in self._ledger.machines():
            if not record.is_member_at(self._ledger.timestamp):
                continue
            members.append(self._member_status(record, statuses.get(record.number), required_index))
        change = next_configuration(raft.configuration, members, self._cluster.machine)
        if change is not None:
            self._is_change_pending = True
            self._host.propose_configuration(change, self._on_change_done)

    def _member_status(
        self, record: MachineRecord, peer: PeerStatus | None, required_index: int
    ) -> MemberStatus:
        """Build a machine's status from Raft progress if it is in the configuration, or else from gossip."""
        number = record.number
        incarnation = self.incarnation(record)
        is_self = number == self._cluster.machine
        report = self._gossip.reports.get(number)
        if report is not None and report.incarnation != incarnation:
            report = None
        if peer is not None and self._host.raft.configuration.server(number) == Server(number, incarnation):
            silent_ms = peer.silent_ms
            match = peer.match_index if peer.is_intact else 0
            alive = is_self or silent_ms <= RAFT_LIVENESS_TIMEOUT_MS
        else:
            seen_ms = self._transport.last_seen_ms(number)
            silent_ms = 0 if seen_ms is None else self._host.clock.utc_ms() - seen_ms
            match = report.status.applied if report is not None else 0
            alive = is_self or (report is not None and silent_ms <= GOSSIP_LIVENESS_TIMEOUT_MS)
        has_recent_log = is_self or self._host.raft.log.last.index - match <= MAX_LAG_ENTRIES
        if not alive:
            self._alive_since_tick.pop(number, None)
        since = self._alive_since_tick.setdefault(number, self._ticks) if alive else self._ticks
        return MemberStatus(
            machine=number,
            incarnation=incarnation,
            is_storage_node=record.storage_node,
            is_caught_up=is_self
            or (
                has_recent_log and report is not None and report.status.blobs_complete_index >= required_index
            ),
            is_alive=alive,
            is_lost=peer is not None and silent_ms > REPLACE_AFTER_MS,
            has_recent_log=has_recent_log,
            is_stable=is_self or self._ticks - since >= STABILIZATION_TICKS,
        )

    def _on_change_done(self, result: ProposalResult) -> None:
        self._is_change_pending = False
        if isinstance(result, ProposalDropped):
            _log.info("configuration change failed: %s", result.reason)
