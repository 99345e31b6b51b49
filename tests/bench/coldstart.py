"""Cold start: the time from the boot that completes a quorum until a leader is elected.

- `python_*`: process start until the node listens, which counts as booted.
- `leader_*`, `write_*`: time to a leader and to the first accepted write, for three real nodes that are
  killed together and restarted in random order within 3 s.
- `patient_leader_s`: the same when the second node starts 15 s late, after reconnects have backed off.
- `morning_*`: 30 machines with 5 voters boot within a minute. Raft cores run in virtual time, with connection
  delays of up to one reconnect interval.
- `room_*`: power returns to 90 machines and one of three storage nodes stays down (`coldstart_room`). Skipped
  by `--quick`.
"""

import asyncio
import statistics
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from random import Random

from lms_desktop.demo.nodes import reserve_ports
from lms_desktop.node.transport.peer_transport import MIN_RECONNECT_INTERVAL_S
from tests.bench import coldstart_room
from tests.bench.failover import LmsCluster
from tests.campaign.lab import Lab
from tests.campaign.network import Network
from tests.node.raft.cluster import Cluster, FixedTimeouts
from tests.support.polling import eventually

NODE_COUNT = 3
BOOT_WINDOW_S = 3.0
LATE_BOOT_S = 15.0
MACHINES, VOTERS = 30, 5
MORNING_MS = 60_000
MAX_CONNECT_DELAY_MS = int(MIN_RECONNECT_INTERVAL_S * 1000) + 200


def measure(quick: bool) -> Mapping[str, float]:
    """Return median and worst times in seconds."""
    metrics = asyncio.run(_measure_real_nodes(3 if quick else 20))
    mornings = [simulate_morning(seed) for seed in range(20 if quick else 300)]
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        full_lab = {} if quick else coldstart_room.measure(Path(folder), 6)
    return {
        **metrics,
        **full_lab,
        "morning_leader_median_s": statistics.median(mornings) / 1000,
        "morning_leader_worst_s": max(mornings) / 1000,
    }


async def _measure_real_nodes(times: int) -> Mapping[str, float]:
    random = Random(times)
    free = reserve_ports(2 * NODE_COUNT)
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        network = Network()
        lab = Lab(Path(folder), network, "ABC", list(zip(free[::2], free[1::2], strict=True)), disks=False)
        try:
            classroom = await lab.open(students=1)
            cluster = LmsCluster(lab, classroom.admin, network)
            durations = [
                await _cold_start(
                    cluster, sorted(random.uniform(0, BOOT_WINDOW_S) for _ in range(NODE_COUNT)), random
                )
                for _ in range(times)
            ]
            long_wait = await _cold_start(cluster, (0.0, LATE_BOOT_S, LATE_BOOT_S + BOOT_WINDOW_S), random)
        finally:
            lab.close()
    metrics: dict[str, float] = {}
    for name, values in zip(("python", "leader", "write"), zip(*durations, strict=True), strict=True):
        metrics[f"{name}_median_s"] = statistics.median(values)
        metrics[f"{name}_worst_s"] = max(values)
    metrics["patient_leader_s"] = long_wait[1]
    return metrics


async def _cold_start(
    cluster: LmsCluster, delays: Sequence[float], random: Random
) -> tuple[float, float, float]:
    """Kill all nodes and restart them after `delays`.

    Returns:
        Seconds until the second node listens, and from then until a leader and until an accepted write.
    """
    machines = cluster.lab.machines
    for machine in machines:
        machine.kill()
        (machine.data / "link.json").unlink(missing_ok=True)
    order = random.sample(range(NODE_COUNT), NODE_COUNT)
    started_at = time.monotonic()

    async def switch_on() -> None:
        for index, delay in zip(order, delays, strict=True):
            await asyncio.sleep(started_at + delay - time.monotonic())
            cluster.start(index)

    switching = asyncio.create_task(switch_on())
    second = started_at + delays[1]

    def up(index: int) -> bool:
        return (machines[index].data / "link.json").exists()

    async def listens() -> bool:
        return up(order[1])

    async def leads() -> bool:  # includes the third node, which may boot before the election
        return any([await cluster.is_leader(index) for index in order if up(index)])

    async def writes() -> bool:
        return await cluster.write(order[1])

    elapsed = []
    for condition in (listens, leads, writes):
        await eventually(condition)
        elapsed.append(time.monotonic() - second)
    await switching
    await cluster.lab.wait_converged()
    listened, led, wrote = elapsed
    return listened, led - listened, wrote - listened


class _RandomTimeouts(FixedTimeouts):
    def __init__(self, random: Random) -> None:
        super().__init__()
        self._random = random

    def randrange(self, stop: int, /) -> int:
        return self._random.randrange(stop)


class _Voters(Cluster):
    """Raft cores with randomised election timeouts after a restart."""

    def __init__(self, random: Random) -> None:
        self._random = random
        super().__init__(range(1, VOTERS + 1))

    def add(self, machine: int) -> None:
        super().add(machine)
        self._timeouts[machine] = _RandomTimeouts(self._random)


def simulate_morning(seed: int) -> int:
    """Return the virtual ms from the third voter's boot until a leader is elected."""
    random = Random(seed)
    boots = {machine: random.randrange(MORNING_MS) // 10 * 10 for machine in range(1, MACHINES + 1)}
    cluster = _Voters(random)
    for machine in list(cluster.nodes):
        cluster.stop(machine)
    up = {
        pair: max(boots[pair[0]], boots[pair[1]]) + random.randrange(MAX_CONNECT_DELAY_MS)
        for pair in (
            (sender, receiver) for sender in range(1, VOTERS + 1) for receiver in range(1, VOTERS + 1)
        )
    }
    cluster.is_partitioned = lambda source, target: cluster.now < up[source, target]
    quorum = sorted(boots[machine] for machine in range(1, VOTERS + 1))[VOTERS // 2]
    while not cluster.leaders():
        for machine in range(1, VOTERS + 1):
            if machine not in cluster.nodes and boots[machine] <= cluster.now:
                cluster.start(machine)
        cluster.run(10)
    return cluster.now - quorum
