"""What each fault does to the lab, and how it ends."""

import asyncio
import contextlib
import signal
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from random import Random

from lms_desktop.client.errors import ClientError
from lms_desktop.node.links import school_file
from tests.campaign.machines import Machine
from tests.campaign.network import Network, pairs
from tests.campaign.schedule import CLOCK_MS, LEADER, OF_ALL, Fault, Kind

LOOK_S = 0.5
DAMAGED_BYTES = 8192


class Faults:
    """Does one fault at a time, or two on different machines. `rejoin` brings a machine with an empty disk,
    or too old a one, back into the school; `quiet` waits until all machines are whole."""

    def __init__(
        self,
        machines: Sequence[Machine],
        network: Network,
        seed: int,
        rejoin: Callable[[Machine], Awaitable[None]],
        quiet: Callable[[], Awaitable[None]],
    ) -> None:
        self._machines = machines
        self._network = network
        self._random = Random(seed ^ 0x5EED)
        self._rejoin = rejoin
        self._quiet = quiet
        self._busy: set[str] = set()
        self._does: dict[Kind, Callable[[Machine, Fault], Awaitable[None]]] = {
            Kind.KILL: self._kill,
            Kind.KILL_ALL: self._kill_all,
            Kind.POWER_CUT: self._cut_power,
            Kind.POWER_CUT_ALONE: self._cut_power_alone,
            Kind.BLACKOUT: self._cut_all_power,
            Kind.RESTART: self._restart,
            Kind.PAUSE: self._pause,
            Kind.PAUSE_ALL: self._pause_all,
            Kind.ISOLATE: self._isolate,
            Kind.ONE_WAY_IN: self._hear_nobody,
            Kind.ONE_WAY_OUT: self._heard_by_nobody,
            Kind.PARTIAL: self._cut_one_link,
            Kind.SPLIT: self._split,
            Kind.SLOW: self._slow,
            Kind.FULL_DISK: self._fill_disk,
            Kind.CLOCK: self._turn_clock,
            Kind.DAMAGE: self._lose_disk,
            Kind.SET_BACK: self._lose_disk,
            Kind.WIPE: self._lose_disk,
            Kind.TWO_LOST: self._lose_two,
        }

    async def do(self, fault: Fault) -> None:
        """Do it, wait, and end it: the machine runs again, on a sound network."""
        machine = await self._victim(fault)
        taken = {each.name for each in self._machines} if fault.kind in OF_ALL else {machine.name}
        self._busy |= taken
        try:
            await self._does[fault.kind](machine, fault)
        finally:
            self._busy -= taken

    async def _victim(self, fault: Fault) -> Machine:
        free = [each for each in self._machines if each.name not in self._busy]
        if fault.machine != LEADER:
            wanted = self._machines[fault.machine]
            return wanted if wanted in free else free[0]
        for each in free:
            with contextlib.suppress(ClientError):
                if each.alive and (await each.status(timeout_s=LOOK_S)).role == "leader":
                    return each
        return free[0]

    def _others(self, machine: Machine) -> list[int]:
        return [each.place for each in self._machines if each is not machine]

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
        for each in self._machines:
            each.kill()
        await self._start_all(fault)

    async def _cut_all_power(self, _: Machine, fault: Fault) -> None:
        await asyncio.gather(*(asyncio.to_thread(each.cut_power) for each in self._machines))
        await self._start_all(fault)

    async def _start_all(self, fault: Fault) -> None:
        await asyncio.sleep(fault.hold_s)
        for each in self._random.sample(self._machines, len(self._machines)):
            each.start()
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
        for each in self._machines:
            each.signal(signal.SIGSTOP)
        await asyncio.sleep(fault.hold_s)
        for each in self._machines:
            each.signal(signal.SIGCONT)

    # --- links ---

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
            await asyncio.to_thread(self._network.mend)

    async def _isolate(self, machine: Machine, fault: Fault) -> None:
        async with self._cut(fault, pairs([machine.place], self._others(machine))):
            pass

    async def _cut_power_alone(self, machine: Machine, fault: Fault) -> None:
        """What people wrote meanwhile is on this disk alone, and stays."""
        async with self._cut(fault, pairs([machine.place], self._others(machine))):
            await asyncio.sleep(fault.hold_s)
            await asyncio.to_thread(machine.cut_power)
        machine.start()

    async def _hear_nobody(self, machine: Machine, fault: Fault) -> None:
        async with self._cut(fault, [(machine.place, other) for other in self._others(machine)]):
            pass

    async def _heard_by_nobody(self, machine: Machine, fault: Fault) -> None:
        async with self._cut(fault, [(other, machine.place) for other in self._others(machine)]):
            pass

    async def _cut_one_link(self, machine: Machine, fault: Fault) -> None:
        other = fault.other if fault.other != machine.place else self._others(machine)[0]
        async with self._cut(fault, pairs([machine.place], [other])):
            pass

    async def _split(self, machine: Machine, fault: Fault) -> None:
        others = self._others(machine)
        beside = others[: (len(self._machines) - 1) // 2 - 1]
        minority = [machine.place, *beside]
        async with self._cut(fault, pairs(minority, [other for other in others if other not in beside])):
            pass

    async def _slow(self, machine: Machine, fault: Fault) -> None:
        async with self._cut(fault, ()):
            await asyncio.to_thread(self._network.slow, machine.place)

    # --- disks and clocks ---

    async def _fill_disk(self, machine: Machine, fault: Fault) -> None:
        await asyncio.to_thread(machine.fill_up)
        await asyncio.sleep(fault.hold_s)
        await asyncio.to_thread(machine.make_room)
        while machine.alive:
            with contextlib.suppress(ClientError):
                await machine.status(timeout_s=LOOK_S)
                return
            await asyncio.sleep(LOOK_S)
        machine.start()  # it was starting: without room that ends, and its service manager tries again

    async def _turn_clock(self, machine: Machine, fault: Fault) -> None:
        machine.kill()
        machine.set_clock(CLOCK_MS)
        machine.start()
        await asyncio.sleep(fault.hold_s)
        machine.kill()
        machine.set_clock(0)
        machine.start()

    async def _lose_disk(self, machine: Machine, fault: Fault) -> None:
        await self._lose([(machine, fault.kind)], fault.hold_s)

    async def _lose_two(self, machine: Machine, fault: Fault) -> None:
        kinds = self._random.choices((Kind.DAMAGE, Kind.SET_BACK, Kind.WIPE), k=2)
        await self._lose(list(zip((machine, self._machines[fault.other]), kinds, strict=True)), fault.hold_s)

    async def _lose(self, losses: Sequence[tuple[Machine, Kind]], hold_s: float) -> None:
        """Let these machines lose their disks at the same moment; one is set back by at least `hold_s`."""
        await self._quiet()
        for machine, kind in losses:
            if kind is Kind.SET_BACK and machine.image is None:
                machine.kill()
                machine.keep_image()
                machine.start()
                await asyncio.sleep(hold_s)
                await self._quiet()
        for machine, _ in losses:
            machine.kill()
        for machine, kind in losses:
            if kind is Kind.DAMAGE:
                machine.damage(self._random.randbytes(DAMAGED_BYTES))
            elif kind is Kind.SET_BACK:
                machine.set_back()
            else:
                machine.wipe()
            machine.start()
        strangers = [
            machine
            for machine, kind in losses
            if kind is Kind.WIPE or (kind is Kind.SET_BACK and self._knows_nobody(machine))
        ]
        for machine in strangers:  # all at first: none of them is the way in for another
            machine.image = None  # of a machine that is none any more
            machine.unsettle()
        for machine in strangers:
            await self._rejoin(machine)
            machine.unsettled = False
        await self._quiet()

    def _knows_nobody(self, machine: Machine) -> bool:
        """Whether all others were wiped, and joined anew, since its image was made."""
        assert machine.image is not None
        then = school_file.load(machine.image)
        now = [school_file.load(other.data) for other in self._machines if other is not machine]
        return then is not None and not any(each is not None and each.machine in then.peers for each in now)
