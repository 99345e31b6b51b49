"""Injects each kind of fault and heals it afterwards."""

import asyncio
import contextlib
import signal
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from random import Random

from lms_desktop.client.errors import ClientError
from lms_desktop.node.transport import cluster_file
from tests.campaign.machines import Machine
from tests.campaign.schedule import CLOCK_SKEW_MS, CLUSTER_WIDE, LEADER, Fault, FaultKind
from tests.support.machines.link_delay import delayed
from tests.support.machines.network import DOWN, Network, Shape, pairs
from tests.support.machines.slow_disk import LOG_FILES, STALLED_MS

POLL_INTERVAL_S = 0.5
DAMAGED_BYTES = 8192
RATES_MBIT_PER_S = (0.256, 2, 20)
QUEUES_MS = (50, 1000)
LOSSES = (0.01, 0.05)
ROUND_TRIPS_MS = (100, 400, 800)
FSYNC_DELAYS_MS = (30, 200, 1000)
FADING_SHAPES = (Shape(20), Shape(2, loss=0.01), Shape(0.256, loss=0.01), DOWN, Shape(2))
"""A laptop is carried out of range and back."""


class FaultInjector:
    """Injects one fault at a time, or two on different machines.

    `rejoin` re-adds a machine whose disk is empty or too old. `wait_healthy` waits for all to recover.
    """

    def __init__(
        self,
        machines: Sequence[Machine],
        network: Network,
        seed: int,
        rejoin: Callable[[Machine], Awaitable[None]],
        wait_healthy: Callable[[], Awaitable[None]],
    ) -> None:
        self._machines = machines
        self._network = network
        self._random = Random(seed ^ 0x5EED)
        self._rejoin = rejoin
        self._wait_healthy = wait_healthy
        self._busy: set[str] = set()
        self._handlers: dict[FaultKind, Callable[[Machine, Fault], Awaitable[None]]] = {
            FaultKind.KILL: self._kill,
            FaultKind.KILL_ALL: self._kill_all,
            FaultKind.POWER_CUT: self._cut_power,
            FaultKind.POWER_CUT_ISOLATED: self._cut_power_alone,
            FaultKind.BLACKOUT: self._cut_all_power,
            FaultKind.RESTART: self._restart,
            FaultKind.PAUSE: self._pause,
            FaultKind.PAUSE_ALL: self._pause_all,
            FaultKind.ISOLATE: self._isolate,
            FaultKind.ONE_WAY_IN: self._drop_inbound,
            FaultKind.ONE_WAY_OUT: self._drop_outbound,
            FaultKind.PARTIAL: self._cut_one_link,
            FaultKind.SPLIT: self._split,
            FaultKind.SLOW: self._slow,
            FaultKind.LOSSY: self._lose_packets,
            FaultKind.FADING: self._fade,
            FaultKind.DELAYED: self._delay,
            FaultKind.SLOW_DISK: self._slow_disk,
            FaultKind.STALLED_DISK: self._slow_disk,
            FaultKind.STALLED_BLACKOUT: self._cut_all_power_during_stall,
            FaultKind.FULL_DISK: self._fill_disk,
            FaultKind.CLOCK: self._skew_clock,
            FaultKind.CORRUPTION: self._lose_disk,
            FaultKind.ROLLBACK: self._lose_disk,
            FaultKind.WIPE: self._lose_disk,
            FaultKind.TWO_LOST: self._lose_two,
        }

    async def inject(self, fault: Fault) -> None:
        """Inject a fault, hold it, then heal it, leaving the machine running and connected."""
        machine = await self._victim(fault)
        affected = (
            {member.name for member in self._machines} if fault.kind in CLUSTER_WIDE else {machine.name}
        )
        self._busy |= affected
        try:
            await self._handlers[fault.kind](machine, fault)
        finally:
            self._busy -= affected

    async def _victim(self, fault: Fault) -> Machine:
        free = [member for member in self._machines if member.name not in self._busy]
        if fault.machine != LEADER:
            target = self._machines[fault.machine]
            return target if target in free else free[0]
        for member in free:
            with contextlib.suppress(ClientError):
                if member.is_alive and (await member.status(timeout_s=POLL_INTERVAL_S)).role == "leader":
                    return member
        return free[0]

    def _others(self, machine: Machine) -> list[int]:
        return [member.index for member in self._machines if member is not machine]

    # --- processes ---

    async def _kill(self, machine: Machine, fault: Fault) -> None:
        machine.kill()
        await asyncio.sleep(fault.hold_s)
        machine.start()

    async def _cut_power(self, machine: Machine, fault: Fault) -> None:
        await asyncio.to_thread(machine.cut_power)
        await asyncio.sleep(fault.hold_s)
        machine.start()

    async def _kill_all(self, _: Machine, fault: Fault) -> None:
        for member in self._machines:
            member.kill()
        await self._start_all(fault)

    async def _cut_all_power(self, _: Machine, fault: Fault) -> None:
        await asyncio.gather(*(asyncio.to_thread(member.cut_power) for member in self._machines))
        await self._start_all(fault)

    async def _cut_all_power_during_stall(self, machine: Machine, fault: Fault) -> None:
        """Stall the logs of all other machines, and sometimes this one's, before a blackout.

        Outboxes keep working, so commands keep arriving. One that is acknowledged too early is lost, because
        the other machines start first and elect a leader.
        """
        await self._wait_healthy()
        others = [member for member in self._machines if member is not machine]
        with contextlib.ExitStack() as stalls:
            for member in self._random.choice((others, self._machines)):
                assert member.slow_disk is not None
                stalls.enter_context(member.slow_disk.fault(delay_ms=STALLED_MS, paths=LOG_FILES))
            await asyncio.sleep(fault.hold_s)
            await asyncio.gather(*(asyncio.to_thread(member.cut_power) for member in self._machines))
        await asyncio.gather(*(member.restart() for member in others))
        await asyncio.sleep(fault.hold_s)
        machine.start()

    async def _start_all(self, fault: Fault) -> None:
        await asyncio.sleep(fault.hold_s)
        for member in self._random.sample(self._machines, len(self._machines)):
            member.start()
            await asyncio.sleep(self._random.uniform(0, 0.3))

    async def _restart(self, machine: Machine, fault: Fault) -> None:
        await asyncio.to_thread(machine.stop)
        await asyncio.sleep(fault.hold_s)
        machine.start()

    async def _pause(self, machine: Machine, fault: Fault) -> None:
        machine.signal(signal.SIGSTOP)
        await asyncio.sleep(fault.hold_s)
        machine.signal(signal.SIGCONT)

    async def _pause_all(self, _: Machine, fault: Fault) -> None:
        for member in self._machines:
            member.signal(signal.SIGSTOP)
        await asyncio.sleep(fault.hold_s)
        for member in self._machines:
            member.signal(signal.SIGCONT)

    # --- network ---

    @contextlib.asynccontextmanager
    async def _cut(self, fault: Fault, links: Sequence[tuple[int, int]]) -> AsyncIterator[None]:
        def cut() -> None:
            for receiver, sender in links:
                self._network.cut(receiver, sender)

        await asyncio.to_thread(cut)
        try:
            yield
            await asyncio.sleep(fault.hold_s)
        finally:
            await asyncio.to_thread(self._network.heal)

    async def _isolate(self, machine: Machine, fault: Fault) -> None:
        async with self._cut(fault, pairs([machine.index], self._others(machine))):
            pass

    async def _cut_power_alone(self, machine: Machine, fault: Fault) -> None:
        """Isolate the machine first, so that recent writes exist only on its disk and must survive there."""
        async with self._cut(fault, pairs([machine.index], self._others(machine))):
            await asyncio.sleep(fault.hold_s)
            await asyncio.to_thread(machine.cut_power)
        machine.start()

    async def _drop_inbound(self, machine: Machine, fault: Fault) -> None:
        async with self._cut(fault, [(machine.index, other) for other in self._others(machine)]):
            pass

    async def _drop_outbound(self, machine: Machine, fault: Fault) -> None:
        async with self._cut(fault, [(other, machine.index) for other in self._others(machine)]):
            pass

    async def _cut_one_link(self, machine: Machine, fault: Fault) -> None:
        other = fault.other if fault.other != machine.index else self._others(machine)[0]
        async with self._cut(fault, pairs([machine.index], [other])):
            pass

    async def _split(self, machine: Machine, fault: Fault) -> None:
        others = self._others(machine)
        allies = others[: (len(self._machines) - 1) // 2 - 1]
        minority = [machine.index, *allies]
        async with self._cut(fault, pairs(minority, [other for other in others if other not in allies])):
            pass

    async def _slow(self, machine: Machine, fault: Fault) -> None:
        shape = Shape(self._random.choice(RATES_MBIT_PER_S), queue_ms=self._random.choice(QUEUES_MS))
        await self._shape(machine, fault, [shape])

    async def _lose_packets(self, machine: Machine, fault: Fault) -> None:
        shape = Shape(self._random.choice(RATES_MBIT_PER_S), loss=self._random.choice(LOSSES))
        await self._shape(machine, fault, [shape])

    async def _fade(self, machine: Machine, fault: Fault) -> None:
        await self._shape(machine, fault, FADING_SHAPES)

    async def _delay(self, machine: Machine, fault: Fault) -> None:
        with delayed(machine.cable, self._random.choice(ROUND_TRIPS_MS)):
            await asyncio.sleep(fault.hold_s)

    async def _shape(self, machine: Machine, fault: Fault, shapes: Sequence[Shape]) -> None:
        """Give the machine's link each shape in turn, for equal parts of the fault's duration."""
        try:
            for shape in shapes:
                await asyncio.to_thread(self._network.shape, machine.cable, shape)
                await asyncio.sleep(fault.hold_s / len(shapes))
        finally:
            await asyncio.to_thread(self._network.heal)

    # --- disks and clocks ---

    async def _slow_disk(self, machine: Machine, fault: Fault) -> None:
        assert machine.slow_disk is not None
        is_stalled = fault.kind is FaultKind.STALLED_DISK
        delay_ms = STALLED_MS if is_stalled else self._random.choice(FSYNC_DELAYS_MS)
        with machine.slow_disk.fault(delay_ms=delay_ms):
            await asyncio.sleep(fault.hold_s)

    async def _fill_disk(self, machine: Machine, fault: Fault) -> None:
        await asyncio.to_thread(machine.fill_up)
        await asyncio.sleep(fault.hold_s)
        await asyncio.to_thread(machine.free_space)
        while machine.is_alive:
            with contextlib.suppress(ClientError):
                await machine.status(timeout_s=POLL_INTERVAL_S)
                return
            await asyncio.sleep(POLL_INTERVAL_S)
        machine.start()  # it exited while starting on a full disk; restart it as a service manager would

    async def _skew_clock(self, machine: Machine, fault: Fault) -> None:
        machine.kill()
        machine.set_clock(CLOCK_SKEW_MS)
        machine.start()
        await asyncio.sleep(fault.hold_s)
        machine.kill()
        machine.set_clock(0)
        machine.start()

    async def _lose_disk(self, machine: Machine, fault: Fault) -> None:
        await self._lose_disks([(machine, fault.kind)], fault.hold_s)

    async def _lose_two(self, machine: Machine, fault: Fault) -> None:
        kinds = self._random.choices((FaultKind.CORRUPTION, FaultKind.ROLLBACK, FaultKind.WIPE), k=2)
        await self._lose_disks(
            list(zip((machine, self._machines[fault.other]), kinds, strict=True)), fault.hold_s
        )

    async def _lose_disks(self, losses: Sequence[tuple[Machine, FaultKind]], hold_s: float) -> None:
        """Corrupt, wipe or roll back several disks at once. A rollback loses at least `hold_s` of writes."""
        await self._wait_healthy()
        for machine, kind in losses:
            if kind is FaultKind.ROLLBACK and machine.image is None:
                machine.kill()
                machine.take_snapshot()
                machine.start()
                await asyncio.sleep(hold_s)
                await self._wait_healthy()
        for machine, _ in losses:
            machine.kill()
        for machine, kind in losses:
            if kind is FaultKind.CORRUPTION:
                machine.corrupt_ledger(self._random.randbytes(DAMAGED_BYTES))
            elif kind is FaultKind.ROLLBACK:
                machine.roll_back()
            else:
                machine.wipe()
            machine.start()
        stranded = [
            machine
            for machine, kind in losses
            if kind is FaultKind.WIPE or (kind is FaultKind.ROLLBACK and self._has_no_known_peers(machine))
        ]
        for machine in stranded:  # mark them all first, so that none is used as a seed
            machine.image = None  # the image belongs to its old identity
            machine.mark_disrupted()
        for machine in stranded:
            await self._rejoin(machine)
            machine.is_disrupted = False
        await self._wait_healthy()

    def _has_no_known_peers(self, machine: Machine) -> bool:
        """Return whether every peer has been wiped and has rejoined since the machine's image was taken."""
        assert machine.image is not None
        old_config = cluster_file.load_cluster_info(machine.image)
        current_configs = [
            cluster_file.load_cluster_info(other.data) for other in self._machines if other is not machine
        ]
        return old_config is not None and not any(
            member is not None and member.machine in old_config.peers for member in current_configs
        )
