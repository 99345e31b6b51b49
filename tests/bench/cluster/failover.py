"""Failover time when the leader is killed, suspended or partitioned under load.

Three real nodes and three etcd 3.4 members fail over alternately, each in its own network namespace on one
bridge. Every surviving machine starts a 340-byte write every 20 ms. The time runs from the fault to the first
acknowledgement of a write started after it.

`handover_*` is the longest gap between acknowledgements during a graceful shutdown. `--long` runs for ten
minutes with all cores busy; `false_elections` must stay 0.

Needs root, `ip`, `iptables` and `tc`. Without etcd, its results are skipped with a notice.
"""

import asyncio
import contextlib
import itertools
import multiprocessing
import os
import signal
import statistics
import tempfile
import time
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from pathlib import Path

from lms_desktop.client.errors import ClientError
from lms_desktop.client.session import CommandRef, Session, sign_command
from lms_desktop.protocol.local import GetCommandResult, Submit
from lms_desktop.school.courses.announcements import Announcement, AnnouncementPublish
from lms_desktop.trust.primitives import random_bytes
from tests.bench.cluster import etcd
from tests.campaign.lab import FILES_PORT, PORT, Lab
from tests.campaign.machines import Machine
from tests.support.machines.network import NamespaceNetwork, Network, can_use_namespaces, pairs

COUNT = 3
WRITE_INTERVAL_S = 0.02
POLL_INTERVAL_S = 0.005
TIMEOUT_S = 30.0
SETTLE_S = 1.5
COMMAND_BYTES = 340
LONG_S = 600.0
FAULTS = ("kill", "stop", "cut", "handover")
TIMES, QUICK_TIMES = 10, 3


class System(ABC):
    """Three machines with one leader."""

    def __init__(self, network: Network) -> None:
        self.network = network
        self._stable_at = 0.0

    @abstractmethod
    async def is_leader(self, index: int) -> bool:
        """Whether that machine leads."""

    @abstractmethod
    async def write(self, index: int) -> bool:
        """Write through a machine and return whether the write was acknowledged."""

    @abstractmethod
    def kill(self, index: int) -> None:
        """SIGKILL."""

    @abstractmethod
    def start(self, index: int) -> None:
        """Restart a machine."""

    @abstractmethod
    def signal(self, index: int, signum: signal.Signals) -> None:
        """SIGSTOP, SIGCONT, SIGTERM."""

    async def leader(self) -> int:
        """Wait until there is exactly one leader, and return its index."""
        deadline = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline:
            leading = [index for index in range(COUNT) if await self.is_leader(index)]
            if len(leading) == 1:
                return leading[0]
            await asyncio.sleep(WRITE_INTERVAL_S)
        raise RuntimeError("no leader was elected")

    async def failover(self, fault: str) -> float:
        """Fail the leader, measure the seconds until the others accept a write, then restore it."""
        leader = await self._stable_leader()
        others = [index for index in range(COUNT) if index != leader]
        links = pairs([leader], others)
        async with _load(self, others) as acknowledged:
            await asyncio.sleep(0.3)
            started_at = time.monotonic()
            match fault:
                case "kill":
                    self.kill(leader)
                case "stop":
                    self.signal(leader, signal.SIGSTOP)
                case "cut":
                    for receiver, sender in links:
                        self.network.cut(receiver, sender)
                    started_at = time.monotonic()  # The partition starts with the last firewall rule.
            try:
                elapsed = await _time_to_first_ack(acknowledged, started_at)
            finally:
                match fault:
                    case "kill":
                        self.start(leader)
                    case "stop":
                        self.signal(leader, signal.SIGCONT)
                    case "cut":
                        self.network.heal()
        await self._wait_for_recovery()
        return elapsed

    async def handover(self) -> float:
        """Stop the leader gracefully and return the longest gap between acknowledgements, in seconds."""
        leader = await self._stable_leader()
        others = [index for index in range(COUNT) if index != leader]
        async with _load(self, others) as acknowledged:
            await asyncio.sleep(0.5)
            started_at = time.monotonic()
            self.signal(leader, signal.SIGTERM)
            await asyncio.sleep(2.0)
        self.kill(leader)
        self.start(leader)
        moments = sorted(ended for _, ended in acknowledged if ended >= started_at - 0.3)
        await self._wait_for_recovery()
        return max(later - earlier for earlier, later in itertools.pairwise(moments))

    async def _wait_for_recovery(self) -> None:
        """Wait until all three machines accept writes."""
        await self.leader()
        deadline = time.monotonic() + TIMEOUT_S
        for index in range(COUNT):
            while not await self.write(index):
                if time.monotonic() > deadline:
                    raise RuntimeError("a machine did not come back")
        self._stable_at = time.monotonic() + SETTLE_S

    async def _stable_leader(self) -> int:
        """Wait for elections to settle and return the leader."""
        await asyncio.sleep(self._stable_at - time.monotonic())
        return await self.leader()

    async def inject(self, fault: str) -> float:
        """Inject one of `FAULTS` and return the outage in seconds."""
        return await (self.handover() if fault == "handover" else self.failover(fault))


class LmsCluster(System):
    """Three nodes of the product."""

    def __init__(self, lab: Lab, admin: Session, network: Network) -> None:
        super().__init__(network)
        self.lab = lab
        self._admin = admin

    def _machine(self, index: int) -> Machine:
        return self.lab.machines[index]

    async def is_leader(self, index: int) -> bool:
        with contextlib.suppress(ClientError):
            return (await self._machine(index).status(timeout_s=1.0)).role == "leader"
        return False

    async def write(self, index: int) -> bool:
        command_id = CommandRef(self._admin.person.number, random_bytes(16), 0)
        command = AnnouncementPublish(None, Announcement("A write", "x" * (COMMAND_BYTES - 160)))
        envelope = sign_command(self._admin.cluster_id, self._admin.keys, command_id, command)
        link = self._machine(index).link
        with contextlib.suppress(ClientError):
            await link.call(Submit(envelope.raw, None, ""), timeout_s=TIMEOUT_S)
            while True:
                outcome = await link.call(
                    GetCommandResult(command_id.author, command_id.client_session, command_id.seq),
                    timeout_s=TIMEOUT_S,
                )
                if outcome is not None:
                    return True
                await asyncio.sleep(POLL_INTERVAL_S)
        return False

    def kill(self, index: int) -> None:
        self._machine(index).kill()

    def start(self, index: int) -> None:
        self._machine(index).start()

    def signal(self, index: int, signum: signal.Signals) -> None:
        self._machine(index).signal(signum)


class Etcd(System):
    """Three members of etcd."""

    def __init__(self, members: Sequence[etcd.Member], network: Network) -> None:
        super().__init__(network)
        self._members = members

    async def is_leader(self, index: int) -> bool:
        return await self._members[index].is_leader()

    async def write(self, index: int) -> bool:
        return await self._members[index].write(os.urandom(COMMAND_BYTES))

    def kill(self, index: int) -> None:
        self._members[index].kill()

    def start(self, index: int) -> None:
        self._members[index].start()

    def signal(self, index: int, signum: signal.Signals) -> None:
        self._members[index].signal(signum)


def measure(quick: bool) -> Mapping[str, float]:
    """Return the median and worst time per fault for both systems, and the ratio `kill_of_etcd`."""
    return asyncio.run(_measure(QUICK_TIMES if quick else TIMES))


def measure_long() -> Mapping[str, float]:
    """Ten minutes with every core busy and a light load."""
    return asyncio.run(_soak(LONG_S))


async def _measure(times: int) -> Mapping[str, float]:
    durations: dict[str, list[float]] = {}
    reason = etcd.skip_reason()
    if reason:
        print(f"skipping etcd: {reason}")
    async with _lms_cluster() as lms, _etcd() if not reason else contextlib.nullcontext() as baseline:
        for _ in range(times):
            for fault in FAULTS:
                durations.setdefault(fault, []).append(await lms.inject(fault))
                if baseline is not None and fault != "handover":
                    durations.setdefault(f"etcd_{fault}", []).append(await baseline.failover(fault))
    results = _summarize(durations)
    if not reason:
        results["kill_of_etcd"] = results["kill_median_s"] / results["etcd_kill_median_s"]
    return results


def _summarize(durations: Mapping[str, Sequence[float]]) -> dict[str, float]:
    results: dict[str, float] = {}
    for name, values in durations.items():
        results |= {f"{name}_median_s": statistics.median(values), f"{name}_worst_s": max(values)}
    return results


async def _soak(seconds: float) -> Mapping[str, float]:
    async with _lms_cluster() as lms:
        leader = await lms.leader()
        machines = lms.lab.machines
        term = (await machines[leader].status()).term
        slowest = 0.0
        with _busy_cores():
            deadline = time.monotonic() + seconds
            while time.monotonic() < deadline:
                started_at = time.monotonic()
                await lms.write(leader)
                slowest = max(slowest, time.monotonic() - started_at)
                await asyncio.sleep(0.2)
            ended = (await machines[leader].status(timeout_s=TIMEOUT_S)).term
    return {"minutes": seconds / 60, "false_elections": ended - term, "slowest_write_s": slowest}


@contextlib.contextmanager
def _busy_cores() -> Iterator[None]:
    burners = [
        multiprocessing.get_context("spawn").Process(target=_burn, daemon=True)
        for _ in range(os.cpu_count() or 1)
    ]
    for burner in burners:
        burner.start()
    try:
        yield
    finally:
        for burner in burners:
            burner.kill()
            burner.join()


def _burn() -> None:
    while True:
        sum(range(10_000))


@contextlib.asynccontextmanager
async def _lms_cluster() -> AsyncIterator[LmsCluster]:
    if not can_use_namespaces():
        raise RuntimeError("this benchmark needs root, ip, iptables and tc, to cut links")
    network = NamespaceNetwork(COUNT)
    try:
        with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
            lab = Lab(Path(folder), network, "ABC", [(PORT, FILES_PORT)] * COUNT, disks=False)
            try:
                classroom = await lab.open(students=1)
                yield LmsCluster(lab, classroom.admin, network)
            finally:
                lab.close()
    finally:
        network.close()


@contextlib.asynccontextmanager
async def _etcd() -> AsyncIterator[Etcd]:
    network = NamespaceNetwork(COUNT)
    try:
        with tempfile.TemporaryDirectory(prefix="etcd-bench-") as folder:
            members = [etcd.Member(Path(folder, str(index)), network, index, COUNT) for index in range(COUNT)]
            try:
                for member in members:
                    member.start()
                yield Etcd(members, network)
            finally:
                for member in members:
                    member.close()
    finally:
        network.close()


@contextlib.asynccontextmanager
async def _load(system: System, indexes: Sequence[int]) -> AsyncIterator[list[tuple[float, float]]]:
    """Generate writes continuously, and yield a growing list of accepted writes' (start, end) times."""
    acknowledged: list[tuple[float, float]] = []
    writes: set[asyncio.Task[None]] = set()

    async def timed_write(index: int) -> None:
        started_at = time.monotonic()
        if await system.write(index):
            acknowledged.append((started_at, time.monotonic()))

    async def generate() -> None:
        while True:
            for index in indexes:
                task = asyncio.create_task(timed_write(index))
                writes.add(task)
                task.add_done_callback(writes.discard)
            await asyncio.sleep(WRITE_INTERVAL_S)

    generator = asyncio.create_task(generate())
    try:
        yield acknowledged
    finally:
        generator.cancel()
        for task in [*writes]:
            task.cancel()
        await asyncio.gather(generator, *writes, return_exceptions=True)


async def _time_to_first_ack(acknowledged: Sequence[tuple[float, float]], since: float) -> float:
    """Return the seconds from `since` to the first acknowledgement of a write started after it."""
    deadline = time.monotonic() + TIMEOUT_S
    while time.monotonic() < deadline:
        ended = [ended for started_at, ended in acknowledged if started_at >= since]
        if ended:
            return min(ended) - since
        await asyncio.sleep(POLL_INTERVAL_S)
    raise RuntimeError("no new leader accepted a write")
