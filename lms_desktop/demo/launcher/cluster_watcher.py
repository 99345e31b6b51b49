"""Polls the demo's nodes, and remembers elections, which are over too quickly to be watched."""

import asyncio
import contextlib
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from lms_desktop.client.errors import ClientError
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.school.audit.audit import AuditFilter, list_audit_entries

STATUS_TIMEOUT_S: Final = 2.0
MAX_EVENTS: Final = 3
MAX_ELECTIONS: Final = 50
VOTER_ROLES: Final = ("leader", "voter")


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
class SeenElection:
    """A change of leader or term.

    Attributes:
        after: The highest log index that was seen before it.
        is_failover: The previous leader was off.
    """

    leader: str
    term: int
    after: int
    is_failover: bool


class ClusterWatcher:
    """What the nodes last reported.

    Attributes:
        elections: Oldest first.
        events: The latest power cuts and elections in words, oldest first.
        latest_change: The newest line of the audit log.
    """

    def __init__(self, nodes: Sequence[DemoNode]) -> None:
        self._nodes = {node.name: node for node in nodes}
        self._started: set[str] = set()
        self._described_index = 0
        self.states = {node.name: WatchedNode(node.name) for node in nodes}
        self.elections: deque[SeenElection] = deque(maxlen=MAX_ELECTIONS)
        self.events: deque[str] = deque(maxlen=MAX_EVENTS)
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
            await self._load_latest_change(leader)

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
        was_off = self.states[state.name].role == "off"
        self.states[state.name] = state
        if state.role == "off" and not was_off:
            self.events.append(_("Computer {name} lost power.").format(name=state.name))
        elif state.role != "off" and was_off:
            self.events.append(_("Computer {name} was powered on.").format(name=state.name))

    def _record_election(self, leader: WatchedNode, after: int) -> None:
        previous = self.elections[-1] if self.elections else None
        if previous is not None and previous.term >= leader.term:
            return
        is_failover = previous is not None and previous.leader in self.off
        self.elections.append(SeenElection(leader.name, leader.term, after, is_failover))
        self.events.append(
            _("Computer {name} won election {number}.").format(name=leader.name, number=leader.term)
        )

    async def _load_latest_change(self, leader: WatchedNode) -> None:
        if leader.applied == self._described_index:
            return
        link = self._nodes[leader.name].link
        with contextlib.suppress(ClientError, TimeoutError):
            async with asyncio.timeout(STATUS_TIMEOUT_S):
                rows = await link.query(list_audit_entries, AuditFilter(), limits.MAX_NUMBER, 1)
            self._described_index = leader.applied
            self.latest_change = rows[0].message if rows else ""
