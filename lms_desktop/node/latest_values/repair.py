"""Anti-entropy: every storage node pulls the values that it lacks from the other replicas.

A node follows each peer's feed of changes, as in CouchDB's replication protocol, so an idle round is one
small request. Cursors are kept in memory: after either store is reopened, everything is compared again.
Repair only adds values or replaces them with higher versions, so it can be interrupted at any point.
"""

import asyncio
import logging
import sqlite3
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.latest_values.store import ValueStore
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.protocol.latest_values import ChangeCursor, FetchValues, ListValueChanges, ValueTimes
from lms_desktop.trust.latest_value import LatestValue, ValueKey
from lms_desktop.wire import WireError

STORAGE_INTERVAL_MS: Final = 5_000
FALLBACK_INTERVAL_MS: Final = 60_000
"""The interval between repair rounds with replicas that are not storage nodes.

Such replicas hold the values that were saved while the storage nodes were off.
"""
REQUEST_TIMEOUT_S: Final = 3.0
MAX_PAGES_PER_ROUND: Final = 200
MAX_MISSING: Final = 20_000
RETRY_BATCH: Final = 4
_log = logging.getLogger(__name__)


@dataclass(slots=True)
class _Peer:
    """The progress of copying from one machine.

    Attributes:
        local_run: The `ValueStore.run` that `cursor` applies to.
        missing: The values that could not be copied yet, in the order in which to retry them.
        is_compared: The last round reached the end of the feed.
    """

    cursor: ChangeCursor = (0, 0)
    local_run: int = 0
    missing: dict[ValueKey, None] = field(default_factory=dict)
    is_compared: bool = False
    due_ms: int = 0
    task: asyncio.Task[None] | None = None


class ValueRepair:
    """Copies missing values from peers. Each peer has its own rounds, so a slow peer delays no other.

    Args:
        replicas: Returns the machines that values are pushed to.
        copy: Takes (value, its times by the local clock, source), and returns False if it must be retried.
    """

    def __init__(
        self,
        host: RaftHost,
        store: ValueStore,
        replicas: Callable[[], Sequence[int]],
        copy: Callable[[LatestValue, ValueTimes, int], Awaitable[bool]],
    ) -> None:
        self._host = host
        self._store = store
        self._replicas = replicas
        self._copy = copy
        self._peers: dict[int, _Peer] = {}
        self._has_compared = False

    @property
    def is_compared(self) -> bool:
        """Whether this node has compared its values with every other storage node that is online.

        If there are other storage nodes, at least one must have been compared since this boot.
        """
        others = self._other_storage_nodes()
        compared = {machine for machine, peer in self._peers.items() if peer.is_compared} & others
        return not others or (
            self._has_compared and not any(map(self._host.transport.is_online, others - compared))
        )

    @property
    def missing(self) -> int:
        """The number of values that other storage nodes are known to have and this machine lacks."""
        others = self._other_storage_nodes() & self._peers.keys()
        return len({key for machine in others for key in self._peers[machine].missing})

    def tick(self) -> None:
        """Start the rounds that are due. Call once a second."""
        host = self._host
        # A ledger that is behind may lack authors and erasures.
        if host.ledger.is_storage_node(host.machine) and host.ledger.applied >= host.raft.commit_index:
            for machine, peer in self._update_peers().items():
                is_awaited = not peer.is_compared and host.ledger.is_storage_node(machine)
                if host.clock.monotonic_ms() >= peer.due_ms or (
                    is_awaited and host.transport.is_online(machine)
                ):
                    self._start(machine, peer)

    async def catch_up(self, timeout_s: float) -> None:
        """Copy missing values from every peer now, even if this machine is not a storage node.

        After `timeout_s` the call returns, and unfinished rounds continue in the background.
        """
        running = {peer.task for peer in self._peers.values() if peer.task}
        # A running round may already have read the end of its feed, so wait for it and start another.
        if running:
            await asyncio.wait(running, timeout=timeout_s / 2)
        if rounds := {self._start(machine, peer) for machine, peer in self._update_peers().items()}:
            await asyncio.wait(rounds, timeout=timeout_s / 2)

    async def close(self) -> None:
        """Cancel all rounds."""
        await cancel_and_wait(*(peer.task for peer in self._peers.values()))

    def _other_storage_nodes(self) -> set[int]:
        return set(self._host.ledger.storage_nodes()) - {self._host.machine}

    def _update_peers(self) -> dict[int, _Peer]:
        online = set(filter(self._host.transport.is_online, self._replicas())) - {self._host.machine}
        machines = online | self._other_storage_nodes()
        for machine in self._peers.keys() - machines:
            if task := self._peers.pop(machine).task:
                task.cancel()
        self._peers |= {machine: _Peer() for machine in machines - self._peers.keys()}
        return self._peers

    def _start(self, machine: int, peer: _Peer) -> asyncio.Task[None]:
        if peer.task is None or peer.task.done():
            is_storage_node = self._host.ledger.is_storage_node(machine)
            interval_ms = STORAGE_INTERVAL_MS if is_storage_node else FALLBACK_INTERVAL_MS
            peer.due_ms = self._host.clock.monotonic_ms() + interval_ms
            peer.task = asyncio.create_task(self._run_round(machine, peer))
        return peer.task

    async def _run_round(self, machine: int, peer: _Peer) -> None:
        try:
            peer.is_compared = await self._follow_feed(machine, peer)
            self._has_compared |= peer.is_compared and machine in self._other_storage_nodes()
            while retries := list(islice(peer.missing, RETRY_BATCH)):
                await self._fetch(machine, peer, retries)
                if all(key in peer.missing for key in retries):
                    break
        except (PeerError, WireError, sqlite3.Error, OSError) as error:
            peer.is_compared = False
            _log.debug("could not compare autosaves with machine %d: %s", machine, error)

    async def _follow_feed(self, machine: int, peer: _Peer) -> bool:
        if peer.local_run != self._store.run:
            peer.local_run = self._store.run
            peer.cursor = (0, 0)
            peer.is_compared = False
        for _page in range(MAX_PAGES_PER_ROUND):
            if len(peer.missing) >= MAX_MISSING:
                break
            page = await self._host.transport.request(
                machine, ListValueChanges(peer.cursor), REQUEST_TIMEOUT_S
            )
            is_witness = self._host.ledger.is_storage_node(machine)
            await self._fetch(machine, peer, await self._store.lacking(page.changes, is_witness=is_witness))
            peer.cursor = page.cursor
            if not page.has_more:
                return True
        return False

    async def _fetch(self, machine: int, peer: _Peer, keys: list[ValueKey]) -> None:
        peer.missing |= dict.fromkeys(keys)
        while keys:
            copies = await self._host.transport.request(machine, FetchValues(tuple(keys)), REQUEST_TIMEOUT_S)
            now = self._host.clock.utc_ms()
            answered = keys[: len(copies)]
            keys = keys[len(copies) :]
            values = [(LatestValue.parse(raw), ages.before(now)) for raw, ages in filter(None, copies)]
            results = await asyncio.gather(*(self._copy(value, times, machine) for value, times in values))
            failed = {
                value.key for (value, _times), is_done in zip(values, results, strict=True) if not is_done
            }
            for key in answered:
                peer.missing.pop(key, None)
                if key in failed:
                    peer.missing[key] = None  # at the end, so that it cannot starve the others
