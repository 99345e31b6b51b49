"""Which machines to ask for what many have: at random, but for those that rest."""

import random
import time
from collections.abc import Callable, Sequence
from typing import Final

from lms_desktop.node.errors import PeerError
from lms_desktop.node.links.transport import PeerLinks
from lms_desktop.protocol.calls import A, Request

LIAR_S: Final = 600.0
BUSY_S: Final = 0.1

Sources = Callable[[], Sequence[int]]


class SourceChoice:
    """Asks machines. One that does not answer in time rests for `silent_s`, one that is busy for
    a moment, and one whose bytes prove false for ten minutes."""

    def __init__(self, links: PeerLinks, silent_s: float, chance: random.Random | None = None) -> None:
        self._links = links
        self._silent_s = silent_s
        self.chance = chance or random.Random()
        self._resting: dict[int, float] = {}

    def among(self, sources: Sources) -> list[int]:
        """Those that may be asked now, in any order."""
        machines = [machine for machine in sources() if self.is_awake(machine)]
        self.chance.shuffle(machines)
        return machines

    def is_awake(self, machine: int) -> bool:
        """Whether it may be asked now."""
        return time.monotonic() >= self._resting.get(machine, 0.0)

    async def ask(self, machine: int, request: Request[A]) -> A:
        """Its answer. Raises PeerError, and lets it rest."""
        try:
            return await self._links.request(
                machine, request, self._links.timeouts.transfer_request_timeout_s
            )
        except PeerError as error:
            busy_s = BUSY_S * (1 + self.chance.random())
            self.rest(machine, busy_s if error.code == "busy" else self._silent_s)
            raise

    def rest(self, machine: int, seconds: float | None = None) -> None:
        """Do not ask it for so long, or for as long as a silent one."""
        until = time.monotonic() + (self._silent_s if seconds is None else seconds)
        self._resting[machine] = max(self._resting.get(machine, 0.0), until)
