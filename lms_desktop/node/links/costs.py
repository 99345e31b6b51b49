"""What each machine costs this one: messages, their bytes, and the time that the node's thread takes for
them. All verbs of both ports count; how many requests are served at once is bounded beside.
"""

import types
from collections import defaultdict
from collections.abc import Callable, Coroutine, Generator
from dataclasses import dataclass
from time import thread_time
from typing import Any, Final

SPAN_S: Final = 10.0


@dataclass(slots=True)
class Cost:
    """Of one machine within a span."""

    messages: int = 0
    size: int = 0
    thread_s: float = 0.0
    commands: int = 0

    def exceeds(self, most: "Cost") -> bool:
        """Whether it is more in any way."""
        return (
            self.messages > most.messages
            or self.size > most.size
            or self.thread_s > most.thread_s
            or self.commands > most.commands
        )


MOST: Final = Cost(messages=200_000, size=2 << 30, thread_s=SPAN_S / 2, commands=60_000)
"""In a span. No work of a school comes near: see `tests/bench`. A full outbox that is retried every
2 s forwards 50,000 commands."""


class Costs:
    """By the CURVE key of whom each message came from, for the present span."""

    def __init__(self) -> None:
        self._spent: defaultdict[bytes, Cost] = defaultdict(Cost)
        self._since = 0.0

    def add(self, key: bytes, size: int, thread_s: float) -> None:
        """A message came, and this was done for it at once."""
        cost = self._spent[key]
        cost.messages += 1
        cost.size += size
        cost.thread_s += thread_s

    def charge(self, key: bytes, commands: int, thread_s: float) -> None:
        """Count forwarded commands, and CPU seconds spent after their message was handled."""
        cost = self._spent[key]
        cost.commands += commands
        cost.thread_s += thread_s

    def excessive(self, now_s: float) -> list[bytes]:
        """Who went beyond `MOST`: to be asked each second of a monotonic clock. They begin anew then."""
        found = [key for key, cost in self._spent.items() if cost.exceeds(MOST)]
        for key in found:
            del self._spent[key]
        if now_s - self._since >= SPAN_S:
            self._spent.clear()
            self._since = now_s
        return found

    async def of(self, key: bytes, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Do this work, and count what each step of it takes."""
        await self._steps(key, work())

    @types.coroutine
    def _steps(self, key: bytes, work: Coroutine[Any, Any, None]) -> Generator[Any, Any, None]:
        go_on, given = work.send, None
        while True:
            began = thread_time()
            try:
                awaited = go_on(given)
            except StopIteration:
                return
            finally:
                self._spent[key].thread_s += thread_time() - began
            try:
                go_on, given = work.send, (yield awaited)
            except BaseException as error:  # as where it is cancelled
                go_on, given = work.throw, error
