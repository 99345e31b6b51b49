"""A network that delays, loses, doubles and reorders, and whose links can be cut one way or both."""

from __future__ import annotations

from collections import Counter
from random import Random

QUIET = (1, 2)  # ms
RARE = 0.01  # how often a message comes twice even then
LATE = 5_000  # ms: how long the second of two may linger
_GOOD = 0.0, RARE, QUIET  # loss, doubling, delay


class Network:
    """When, and how often, a message arrives. Places, not machines, have links: a twin has its own."""

    def __init__(self, random: Random, counts: Counter[str]) -> None:
        self._random = random
        self._counts = counts
        self._cut: dict[tuple[int, int], int] = {}
        self._last: dict[tuple[int, int], int] = {}
        self._bad_until = 0
        self._bad = _GOOD

    def cut(self, source: int, target: int, until: int) -> None:
        """Nothing gets from `source` to `target` until then."""
        self._cut[source, target] = max(until, self._cut.get((source, target), 0))

    def turn_bad(self, loss: float, doubling: float, delay: tuple[int, int], until: int) -> None:
        """All links are like that until then."""
        self._bad, self._bad_until = (loss, doubling, delay), until

    def heal(self) -> None:
        """All links work, and work well."""
        self._cut.clear()
        self._bad_until = 0

    def reaches(self, source: int, target: int, now: int) -> bool:
        """Whether anything gets from `source` to `target`."""
        return self._cut.get((source, target), 0) <= now

    def whole(self, now: int) -> bool:
        """Whether all links work, and work well."""
        return self._bad_until <= now and all(until <= now for until in self._cut.values())

    def arrivals(self, source: int, target: int, now: int) -> tuple[int, ...]:
        """The times at which a message sent now arrives: none, one or two."""
        link = (source, target)
        if self._cut and self._cut.get(link, 0) > now:
            self._counts["messages cut off"] += 1
            return ()
        random = self._random.random
        loss, doubling, (low, high) = self._bad if now < self._bad_until else _GOOD
        if loss and random() < loss:
            self._counts["messages lost"] += 1
            return ()
        time = now + low + int(random() * (high - low + 1))
        if time < self._last.get(link, 0):
            self._counts["messages reordered"] += 1
        else:
            self._last[link] = time
        if doubling and random() < doubling:
            self._counts["messages doubled"] += 1
            return (time, now + low + int(random() * LATE))
        return (time,)
