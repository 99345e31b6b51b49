"""Several writes at once: all handed over before the class's decision on any of them is waited for."""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from lms_desktop.client.session import LanePlace, Sent, Session, refusal
from lms_desktop.protocol.local import ItemState
from lms_desktop.school.schema import Command

_LOOK_S = 0.5  # past the deadline: what is decided by then is still told


@dataclass(frozen=True, slots=True)
class Write:
    """One write: its command, or what makes it for its place; `name` says to people which of them it is."""

    what: Command | Callable[[LanePlace], Command]
    label: str
    name: str


@dataclass(frozen=True, slots=True)
class BatchResult:
    """What became of several writes, in their order: `refused` holds names and reasons, `waiting` is how many
    the class decides later, by itself."""

    sent: tuple[Sent, ...]
    refused: tuple[tuple[str, str], ...]
    waiting: int

    @property
    def done(self) -> int:
        """How many the class has accepted."""
        return len(self.sent) - len(self.refused) - self.waiting


async def send_all(session: Session, writes: Sequence[Write]) -> BatchResult:
    """Hand over every write, then wait until they are decided or ten seconds are over.

    Raises NodeUnreachable, BadInput; those handed over by then stand.
    """
    handed = [(write.name, await session.send(write.what, label=write.label, wait_s=0)) for write in writes]
    return await wait_for_all(session, handed)


async def wait_for_all(session: Session, writes: Sequence[tuple[str, Sent]]) -> BatchResult:
    """Wait until named writes are committed, for one commit timeout in total. Raises NodeUnreachable."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + (session.link.timeouts.commit_s if (await session.status()).quorum else _LOOK_S)
    sent: list[Sent] = []
    refused: list[tuple[str, str]] = []
    waiting = 0
    for name, one in writes:
        left = max(deadline - loop.time(), _LOOK_S if waiting == 0 else 0)
        item = await session.follow(one.item, until=ItemState.ACCEPTED, timeout_s=left)
        sent.append(replace(one, item=item))
        if item.state is ItemState.REFUSED:
            refused.append((name, refusal(item, name).what))
        elif not item.state.settled:
            waiting += 1
    return BatchResult(tuple(sent), tuple(refused), waiting)
