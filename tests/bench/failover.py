"""The leader is killed, stopped or cut off under load: how long until the others accept the next write.

Three real nodes with a school on them, and in the same run three etcd 3.4 members, each machine in a network
namespace of its own on one bridge; one failover of each in turn. The load is a new write of 340 bytes every
20 ms on each machine that is left; the time runs from the fault to the first acknowledgement of a write that
was handed in after it. `handover_*`: the leader is stopped in good order; the longest time without an
acknowledgement. `--long`: ten minutes with both cores busy; `false_elections` must stay 0.

Needs root, `ip`, `iptables` and `tc`; without etcd its figures are left out, and it says so.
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
from lms_desktop.client.session import LanePlace, Session, sign_command
from lms_desktop.protocol.local import GetDecision, Submit
from lms_desktop.school.announcements import Announcement, AnnouncementPublish
from lms_desktop.trust.primitives import random_bytes
from tests.bench import etcd
from tests.campaign.lab import FILES_PORT, PORT, Lab
from tests.campaign.machines import Machine
from tests.campaign.network import Namespaces, Network, namespaces_work, pairs

COUNT = 3
EACH_S = 0.02
OUTCOME_S = 0.005
GIVE_UP_S = 30.0
PEACE_S = 1.5
COMMAND_BYTES = 340
LONG_S = 600.0
FAULTS = ("kill", "stop", "cut", "handover")
TIMES, QUICK_TIMES = 30, 3


class System(ABC):
    """Three machines with one leader."""

    def __init__(self, network: Network) -> None:
        self.network = network
        self._calm_at = 0.0

    @abstractmethod
    async def leads(self, place: int) -> bool:
        """Whether that machine leads."""

    @abstractmethod
    async def write(self, place: int) -> bool:
        """Hand one write in there and wait for its acknowledgement; False where it was refused."""

    @abstractmethod
    def kill(self, place: int) -> None:
        """SIGKILL."""

    @abstractmethod
    def start(self, place: int) -> None:
        """Switch it on again."""

    @abstractmethod
    def signal(self, place: int, which: signal.Signals) -> None:
        """SIGSTOP, SIGCONT, SIGTERM."""

    async def leader(self) -> int:
        """The one machine that leads, once there is one."""
        give_up = time.monotonic() + GIVE_UP_S
        while time.monotonic() < give_up:
            leading = [place for place in range(COUNT) if await self.leads(place)]
            if len(leading) == 1:
                return leading[0]
            await asyncio.sleep(EACH_S)
        raise RuntimeError("no leader was elected")

    async def failover(self, fault: str) -> float:
        """Take the leader away; seconds until the others accept a write. Then bring it back."""
        leader = await self._calm()
        others = [place for place in range(COUNT) if place != leader]
        links = pairs([leader], others)
        async with _load(self, others) as acknowledged:
            await asyncio.sleep(0.3)
            began = time.monotonic()
            match fault:
                case "kill":
                    self.kill(leader)
                case "stop":
                    self.signal(leader, signal.SIGSTOP)
                case "cut":
                    for receiver, sender in links:
                        self.network.cut(receiver, sender)
                    began = time.monotonic()  # the last rule counts: it took a while to set them all
            try:
                took = await _first(acknowledged, began)
            finally:
                match fault:
                    case "kill":
                        self.start(leader)
                    case "stop":
                        self.signal(leader, signal.SIGCONT)
                    case "cut":
                        self.network.mend()
        await self._peace()
        return took

    async def handover(self) -> float:
        """Stop the leader in good order; the longest time without an acknowledgement, in s."""
        leader = await self._calm()
        others = [place for place in range(COUNT) if place != leader]
        async with _load(self, others) as acknowledged:
            await asyncio.sleep(0.5)
            began = time.monotonic()
            self.signal(leader, signal.SIGTERM)
            await asyncio.sleep(2.0)
        self.kill(leader)
        self.start(leader)
        moments = sorted(ended for _, ended in acknowledged if ended >= began - 0.3)
        await self._peace()
        return max(later - earlier for earlier, later in itertools.pairwise(moments))

    async def _peace(self) -> None:
        """All three are there again."""
        await self.leader()
        give_up = time.monotonic() + GIVE_UP_S
        for place in range(COUNT):
            while not await self.write(place):
                if time.monotonic() > give_up:
                    raise RuntimeError("a machine did not come back")
        self._calm_at = time.monotonic() + PEACE_S

    async def _calm(self) -> int:
        """The leader, once none is about to campaign."""
        await asyncio.sleep(self._calm_at - time.monotonic())
        return await self.leader()

    async def suffer(self, fault: str) -> float:
        """One of `FAULTS`; its time in s."""
        return await (self.handover() if fault == "handover" else self.failover(fault))


class Ours(System):
    """Three nodes of the product."""

    def __init__(self, lab: Lab, admin: Session, network: Network) -> None:
        super().__init__(network)
        self.lab = lab
        self._admin = admin

    def _machine(self, place: int) -> Machine:
        return self.lab.machines[place]

    async def leads(self, place: int) -> bool:
        with contextlib.suppress(ClientError):
            return (await self._machine(place).status(timeout_s=1.0)).role == "leader"
        return False

    async def write(self, place: int) -> bool:
        at = LanePlace(self._admin.person.number, random_bytes(16), 0)
        command = AnnouncementPublish(None, Announcement("A write", "x" * (COMMAND_BYTES - 160)))
        envelope = sign_command(self._admin.cluster_id, self._admin.keys, at, command)
        link = self._machine(place).link
        with contextlib.suppress(ClientError):
            await link.call(Submit(envelope.raw, None, ""), timeout_s=GIVE_UP_S)
            while True:
                outcome = await link.call(GetDecision(at.author, at.lane, at.seq), timeout_s=GIVE_UP_S)
                if outcome is not None:
                    return True
                await asyncio.sleep(OUTCOME_S)
        return False

    def kill(self, place: int) -> None:
        self._machine(place).kill()

    def start(self, place: int) -> None:
        self._machine(place).start()

    def signal(self, place: int, which: signal.Signals) -> None:
        self._machine(place).signal(which)


class Etcd(System):
    """Three members of etcd."""

    def __init__(self, members: Sequence[etcd.Member], network: Network) -> None:
        super().__init__(network)
        self._members = members

    async def leads(self, place: int) -> bool:
        return await self._members[place].leads()

    async def write(self, place: int) -> bool:
        return await self._members[place].write(os.urandom(COMMAND_BYTES))

    def kill(self, place: int) -> None:
        self._members[place].kill()

    def start(self, place: int) -> None:
        self._members[place].start()

    def signal(self, place: int, which: signal.Signals) -> None:
        self._members[place].signal(which)


def measure(quick: bool) -> Mapping[str, float]:
    """`<fault>_median_s` and `_worst_s` of ours, `etcd_...` of etcd's, `kill_of_etcd` their ratio."""
    return asyncio.run(_measure(QUICK_TIMES if quick else TIMES))


def measure_long() -> Mapping[str, float]:
    """Ten minutes with every core busy and a light load."""
    return asyncio.run(_endure(LONG_S))


async def _measure(times: int) -> Mapping[str, float]:
    spans: dict[str, list[float]] = {}
    reason = etcd.missing()
    if reason:
        print(f"etcd's figures are left out: {reason}")
    async with _ours() as ours, _etcd() if not reason else contextlib.nullcontext() as theirs:
        for _ in range(times):
            for fault in FAULTS:
                spans.setdefault(fault, []).append(await ours.suffer(fault))
                if theirs is not None and fault != "handover":
                    spans.setdefault(f"etcd_{fault}", []).append(await theirs.failover(fault))
    figures = _figures(spans)
    if not reason:
        figures["kill_of_etcd"] = figures["kill_median_s"] / figures["etcd_kill_median_s"]
    return figures


def _figures(spans: Mapping[str, Sequence[float]]) -> dict[str, float]:
    figures: dict[str, float] = {}
    for name, values in spans.items():
        figures |= {f"{name}_median_s": statistics.median(values), f"{name}_worst_s": max(values)}
    return figures


async def _endure(seconds: float) -> Mapping[str, float]:
    async with _ours() as ours:
        leader = await ours.leader()
        machines = ours.lab.machines
        term = (await machines[leader].status()).term
        slowest = 0.0
        with _busy_cores():
            give_up = time.monotonic() + seconds
            while time.monotonic() < give_up:
                began = time.monotonic()
                await ours.write(leader)
                slowest = max(slowest, time.monotonic() - began)
                await asyncio.sleep(0.2)
            ended = (await machines[leader].status(timeout_s=GIVE_UP_S)).term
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
async def _ours() -> AsyncIterator[Ours]:
    if not namespaces_work():
        raise RuntimeError("this benchmark needs root, ip, iptables and tc, to cut links")
    network = Namespaces(COUNT)
    try:
        with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
            lab = Lab(Path(folder), network, "ABC", [(PORT, FILES_PORT)] * COUNT, disks=False)
            try:
                room = await lab.open(students=1)
                yield Ours(lab, room.admin, network)
            finally:
                lab.close()
    finally:
        network.close()


@contextlib.asynccontextmanager
async def _etcd() -> AsyncIterator[Etcd]:
    network = Namespaces(COUNT)
    try:
        with tempfile.TemporaryDirectory(prefix="etcd-bench-") as folder:
            members = [etcd.Member(Path(folder, str(each)), network, each, COUNT) for each in range(COUNT)]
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
async def _load(system: System, places: Sequence[int]) -> AsyncIterator[list[tuple[float, float]]]:
    """New writes all the time; gives the list of (began, ended) of those that were accepted."""
    acknowledged: list[tuple[float, float]] = []
    writes: set[asyncio.Task[None]] = set()

    async def one(place: int) -> None:
        began = time.monotonic()
        if await system.write(place):
            acknowledged.append((began, time.monotonic()))

    async def feed() -> None:
        while True:
            for place in places:
                task = asyncio.create_task(one(place))
                writes.add(task)
                task.add_done_callback(writes.discard)
            await asyncio.sleep(EACH_S)

    feeding = asyncio.create_task(feed())
    try:
        yield acknowledged
    finally:
        feeding.cancel()
        for task in [*writes]:
            task.cancel()
        await asyncio.gather(feeding, *writes, return_exceptions=True)


async def _first(acknowledged: Sequence[tuple[float, float]], since: float) -> float:
    """Seconds from `since` to the first acknowledgement of a write handed in after it."""
    give_up = time.monotonic() + GIVE_UP_S
    while time.monotonic() < give_up:
        ended = [ended for began, ended in acknowledged if began >= since]
        if ended:
            return min(ended) - since
        await asyncio.sleep(OUTCOME_S)
    raise RuntimeError("nobody took over")
