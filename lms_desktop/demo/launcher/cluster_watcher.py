"""Polls the demo's nodes, remembers their elections and times each failover."""

import asyncio
import contextlib
import time
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from lms_desktop.client.errors import ClientError
from lms_desktop.client.machines.lab_health import VOTER_ROLES, Lab, LabComputer
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.school import limits
from lms_desktop.school.audit.audit import AuditFilter, list_audit_entries
from lms_desktop.school.machines.machines import list_machines

STATUS_TIMEOUT_S: Final = 2.0
MAX_ELECTIONS: Final = 50


@dataclass(frozen=True, slots=True)
class WatchedNode:
    """One node at the last poll. A node that is off keeps its last term and log index.

    Attributes:
        role: "off", "starting" or a `NodeStatus.role`.
        applied: The index of the last log entry that it has applied.
    """

    name: str
    role: str = "starting"
    term: int = 0
    applied: int = 0

    @property
    def is_voter(self) -> bool:
        """Whether it is running and takes part in elections."""
        return self.role in VOTER_ROLES


@dataclass(frozen=True, slots=True)
class Failover:
    """The time from the power cut of the leader `lost` until a poll found its successor."""

    lost: str
    seconds: float


@dataclass(frozen=True, slots=True)
class SeenElection:
    """A change of leader or term.

    Attributes:
        after: The highest log index that was seen before it.
        failover: Set if it followed the leader's power cut, and a majority stayed on.
    """

    leader: str
    term: int
    after: int
    failover: Failover | None


class ClusterWatcher:
    """What the nodes last reported.

    Attributes:
        elections: Oldest first.
        latest_change: The newest line of the audit log.
    """

    def __init__(self, nodes: Sequence[DemoNode]) -> None:
        self._nodes = {node.name: node for node in nodes}
        self._started: set[str] = set()
        self._voters: set[str] = set()
        self._described_index = 0
        self._gpu_hosts: set[str] = set()
        self._leader_cut: tuple[str, float] | None = None  # the name and the monotonic time
        self.states = {node.name: WatchedNode(node.name) for node in nodes}
        self.elections: deque[SeenElection] = deque(maxlen=MAX_ELECTIONS)
        self.latest_change = ""

    @property
    def off(self) -> list[str]:
        """The names of the nodes that are powered off."""
        return [state.name for state in self.states.values() if state.role == "off"]

    @property
    def has_majority(self) -> bool:
        """Whether most nodes are powered on."""
        return 2 * len(self.off) < len(self.states)

    @property
    def leader(self) -> WatchedNode | None:
        """The leader of the latest term. None without a majority, even before it has stepped down."""
        leaders = [state for state in self.states.values() if state.role == "leader"]
        return max(leaders, key=lambda state: state.term) if leaders and self.has_majority else None

    @property
    def is_electing(self) -> bool:
        """Whether the leader has lost power, and the others have yet to replace it."""
        return self._leader_cut is not None

    @property
    def lab(self) -> Lab:
        """The nodes' states. The launcher sees them from outside, so it knows at once which are off."""
        leader = self.leader
        computers = tuple(
            LabComputer(
                state.name,
                is_on=state.role != "off",
                is_storage=True,
                is_voter=state.name in self._voters,
                is_leader=state is leader,
                is_joining=not state.is_voter,
                is_gpu_host=state.name in self._gpu_hosts,
            )
            for state in self.states.values()
        )
        return Lab(computers, has_quorum=leader is not None)

    def record_power_cut(self, name: str) -> None:
        """Note that a node is being killed now. If it is the leader, this starts timing the failover."""
        leader = self.leader
        self.states[name] = replace(self.states[name], role="off")
        if not self.has_majority:
            self._leader_cut = None  # The wait for the user to power one on is not part of a failover.
        elif leader is not None and leader.name == name:
            self._leader_cut = (name, time.monotonic())

    @property
    def last_index(self) -> int:
        """The length of the longest log."""
        return max(state.applied for state in self.states.values())

    async def poll(self) -> None:
        """Query every node. One that does not respond in time keeps its last state."""
        index_before = self.last_index
        await asyncio.gather(*map(self._poll_node, self._nodes.values()))
        leader = self.leader
        if leader is not None:
            self._record_election(leader, index_before)
            await self._load_records(leader)

    async def _poll_node(self, node: DemoNode) -> None:
        status = None
        if node.is_alive:
            self._started.add(node.name)
            if node.link.connected:
                with contextlib.suppress(ClientError):
                    status = await node.status(timeout_s=STATUS_TIMEOUT_S)
        old = self.states[node.name]
        if not node.is_alive and node.name in self._started:
            self._update(replace(old, role="off"))
        elif status is not None:
            self._update(WatchedNode(node.name, status.role, status.term, status.applied))
        elif old.role == "off":
            self._update(replace(old, role="starting"))

    def _update(self, state: WatchedNode) -> None:
        self.states[state.name] = state
        if state.is_voter:
            self._voters.add(state.name)

    def _record_election(self, leader: WatchedNode, after: int) -> None:
        if self.elections and self.elections[-1].term >= leader.term:
            return
        failover = None
        if self._leader_cut is not None:
            lost, cut_at = self._leader_cut
            failover = Failover(lost, time.monotonic() - cut_at)
            self._leader_cut = None
        self.elections.append(SeenElection(leader.name, leader.term, after, failover))

    async def _load_records(self, leader: WatchedNode) -> None:
        if leader.applied == self._described_index:
            return
        link = self._nodes[leader.name].link
        with contextlib.suppress(ClientError, TimeoutError):
            async with asyncio.timeout(STATUS_TIMEOUT_S):
                rows = await link.query(list_audit_entries, AuditFilter(), limits.MAX_NUMBER, 1)
                machines = await link.query(list_machines)
            self._described_index = leader.applied
            self._gpu_hosts = {row.name for row in machines if row.gpu_host}
            self.latest_change = rows[0].message if rows else ""
