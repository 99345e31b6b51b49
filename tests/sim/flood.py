"""One machine, a voter or an outsider, sends the voters as much as they can take: in messages, in bytes, or
in what is slow to answer. Here that takes time, in which a voter does nothing else.

Each machine counts all that it gets with the product's `Costs`. Promised:

1. Who stays within the limits is never shut out, for however long it does.
2. Who goes beyond one is shut out, and so named, by every voter that it floods.
3. The school goes on for most of the time, however often the flood comes back.

Sockets are played here; real ones are dropped in `tests/node/links/test_flood.py`.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Final

from lms_desktop.node.links.costs import Cost, Costs
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS
from lms_desktop.protocol.consensus import Message
from lms_desktop.trust.wire import encode
from tests.sim.liars import OUTSIDER
from tests.sim.node import Node
from tests.sim.violation import require
from tests.sim.world import Report, World

FLOODS: Final = (
    Cost(messages=3_500, size=200_000, thread_s=0.03),
    Cost(messages=40, size=40 << 20, thread_s=0.01),
    Cost(messages=1, size=100, thread_s=0.1),
)
"""Each takes all of a machine for `STEP_MS`, and goes beyond one limit alone."""
STEP_MS: Final = 100
BEARABLE: Final = 3
"""A flood at every so many steps stays within the limits."""
HONEST_S: Final = 0.001
"""Of the thread, for a message of the core."""
REBIND_MS: Final = 300
"""For so long a machine that shuts one out hears none."""
BEARABLE_S, FLOOD_S = 20, 90
STOPPED_S: Final = FLOOD_S // 3
"""In so many seconds of a flood at most nobody gets a receipt."""


class Flood(World):
    """A school in which nothing else goes wrong."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.steward.resting = True
        voters = [node for node in self.places.values() if node.disk.log]
        spared = len(voters) > 2 and self._random.random() < 0.5
        self._flooder = self._random.choice(voters).machine if spared else OUTSIDER
        self._flooded = [node for node in voters if node.machine != self._flooder]
        self._flood = FLOODS[seed % len(FLOODS)]
        self._pause = BEARABLE * STEP_MS
        self._costs: defaultdict[int, Costs] = defaultdict(Costs)
        self._shut_out: dict[tuple[int, int], int] = {}  # (by whom, who) -> until

    def run(self) -> Report:
        """Raises Violation."""
        for node in self.places.values():
            node.start()
        for ongoing in (self._client, self._each_second, self._upkeep, self._pour):
            ongoing()
        self._pass(BEARABLE_S * 1000)
        require(not self._shut_out, "who keeps the limits is heard", self._shut_out)
        self._pause = STEP_MS
        for _ in range(FLOOD_S):
            self.counts["seconds without a receipt"] += not self._has_receipts(1000)
            goes_on = self.counts["seconds without a receipt"] <= STOPPED_S
            require(goes_on, "no machine stops the school", self._flooded)
        flooded = {(node.machine, self._flooder) for node in self._flooded}
        require(set(self._shut_out) == flooded, "who floods is named, and nobody else", self._shut_out)
        self.oracle.judge()
        return self._report()

    def send(self, source: Node, target: int, message: Message) -> None:
        if not self._are_apart(source.machine, target):
            self._costs[target].add(bytes([source.machine]), len(encode(message)), HONEST_S)
            super().send(source, target, message)

    def _has_receipts(self, within_ms: int) -> bool:
        before = len(self.oracle.receipts)
        self._pass(within_ms)
        return len(self.oracle.receipts) > before

    def _are_apart(self, one: int, other: int) -> bool:
        return max(self._shut_out.get((one, other), 0), self._shut_out.get((other, one), 0)) > self.now

    def _pour(self) -> None:
        flood, key = self._flood, bytes([self._flooder])
        size, thread_s = flood.size // flood.messages, flood.thread_s / flood.messages
        for node in self._flooded:
            if not self._are_apart(node.machine, self._flooder):
                node.stalled_until = self.now + STEP_MS + 1
                for _ in range(flood.messages):
                    self._costs[node.machine].add(key, size, thread_s)
        self.at(self.now + self._pause, self._pour)

    def _each_second(self) -> None:
        """As `links.flood` does, which gets its turn between the messages."""
        super()._each_second()
        for machine, costs in self._costs.items():
            for (sender,) in costs.excessive(self.now / 1000):
                self.counts["machines shut out"] += 1
                self._shut_out[machine, sender] = self.now + int(DEFAULT_TIMEOUTS.peer_ban_s * 1000)
                for place in self.places:
                    self.network.cut(place, machine, self.now + REBIND_MS)
