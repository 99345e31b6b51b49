"""Measures how fast peers can send to this machine, which is how a node finds the others in its room."""

import asyncio
import math
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.transport.peer_selector import PeerSelector
from lms_desktop.protocol.peers import PROBE_BYTES, ProbeSpeed
from lms_desktop.trust.manifest import PLAIN_CHUNK_BYTES

MEASUREMENT_TTL_S: Final = 120.0
MAX_PROBED_PEERS: Final = 3
"""The most peers whose speed is measured in one search for a nearby peer.

Probing a distant peer loads the same slow link that the search is meant to avoid.
"""
REPEATED_PROBES: Final = 3
"""How many more times the fastest peer is measured if it seems distant, as a busy computer can."""
PROBE_TIMEOUT_S: Final = 3.0
ROUND_TRIPS_PER_PROBE: Final = 4
"""About how many round trips a speed probe takes, because the transport's send window starts small."""
_PROBES_PER_CHUNK: Final = PLAIN_CHUNK_BYTES / PROBE_BYTES


@dataclass(frozen=True, slots=True)
class _Measurement:
    chunk_s: float
    expires_at: float


class PeerSpeeds:
    """Remembers for two minutes how many seconds a chunk would take to come from each peer.

    Args:
        nearby_s: A peer counts as nearby if it could send a chunk within this many seconds.
    """

    def __init__(self, selector: PeerSelector, nearby_s: float) -> None:
        self._selector = selector
        self._nearby_s = nearby_s
        self._measurements: dict[int, _Measurement] = {}

    def mark_unusable(self, machine: int) -> None:
        """Record that a peer failed to deliver a chunk in a reasonable time, whatever its probes say."""
        self._record(machine, math.inf)

    def is_unusable(self, machine: int) -> bool:
        """Return whether a peer recently failed to deliver a chunk in time, or to answer a speed probe."""
        return self._chunk_s(machine) == math.inf

    async def could_send_within(self, machine: int, chunk_s: float) -> bool:
        """Measure a peer's speed, and return whether it could send a chunk within `chunk_s` seconds.

        The probe is skipped if a recent one or the peer's latency already rules that out.
        """
        if (self._chunk_s(machine) or 0.0) >= chunk_s:
            return False
        latency_s = await self._time_probe(machine, 0)
        if latency_s * ROUND_TRIPS_PER_PROBE * _PROBES_PER_CHUNK >= chunk_s:
            return False
        return await self._measure(machine) < chunk_s

    async def find_nearby(self, machines: Sequence[int]) -> int | None:
        """Return one of these peers that is fast enough to count as nearby, or None if none is found."""
        if (known := next(filter(self._is_nearby, machines), None)) is not None:
            return known
        probed = await self._probe_until_nearby(
            [machine for machine in machines if not self._chunk_s(machine)]
        )
        fastest = min(probed, key=lambda machine: self._chunk_s(machine) or math.inf, default=None)
        if fastest is None:
            return None
        for _attempt in range(REPEATED_PROBES):
            if not self._is_nearby(fastest) and not self.is_unusable(fastest):
                await self._measure(fastest)
        return fastest if self._is_nearby(fastest) else None

    async def _probe_until_nearby(self, machines: Sequence[int]) -> list[int]:
        """Probe peers in order of latency, and return those that were probed."""
        pings = [asyncio.create_task(self._ping(machine)) for machine in machines]
        probed: list[int] = []
        try:
            for ping in asyncio.as_completed(pings):
                machine = await ping
                if not self.is_unusable(machine):
                    probed.append(machine)
                    if await self._measure(machine) <= self._nearby_s or len(probed) == MAX_PROBED_PEERS:
                        break
        finally:
            await cancel_and_wait(*pings)
        return probed

    async def _ping(self, machine: int) -> int:
        """Wait for one round trip, which also opens the connection, and return `machine`."""
        if await self._time_probe(machine, 0) == math.inf:
            self.mark_unusable(machine)
        return machine

    async def _measure(self, machine: int) -> float:
        chunk_s = await self._time_probe(machine, PROBE_BYTES) * _PROBES_PER_CHUNK
        self._record(machine, chunk_s)
        return chunk_s

    async def _time_probe(self, machine: int, size: int) -> float:
        """Return the seconds that a peer takes to send `size` bytes: infinite if it does not."""
        started_at = time.perf_counter()
        try:
            async with asyncio.timeout(PROBE_TIMEOUT_S):
                data = await self._selector.request(machine, ProbeSpeed(size))
        except PeerError, TimeoutError:
            return math.inf
        return time.perf_counter() - started_at if len(data) == size else math.inf

    def _chunk_s(self, machine: int) -> float | None:
        measurement = self._measurements.get(machine)
        if measurement is None or measurement.expires_at < time.monotonic():
            return None
        return measurement.chunk_s

    def _is_nearby(self, machine: int) -> bool:
        chunk_s = self._chunk_s(machine)
        return chunk_s is not None and chunk_s <= self._nearby_s

    def _record(self, machine: int, chunk_s: float) -> None:
        self._measurements[machine] = _Measurement(chunk_s, time.monotonic() + MEASUREMENT_TTL_S)
        for peer in [peer for peer in self._measurements if self._chunk_s(peer) is None]:
            del self._measurements[peer]
