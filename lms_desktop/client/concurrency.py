"""Helpers for asyncio."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterable
from typing import TypeVar

T = TypeVar("T")


async def run_concurrently(items: Iterable[T], action: Callable[[T], Awaitable[None]], *, limit: int) -> None:
    """Await `action` for each item, at most `limit` at a time. The first error cancels the rest."""
    semaphore = asyncio.Semaphore(limit)

    async def run(item: T) -> None:
        async with semaphore:
            await action(item)

    try:
        async with asyncio.TaskGroup() as group:
            for item in items:
                group.create_task(run(item))
    except ExceptionGroup as errors:
        raise errors.exceptions[0] from errors


async def sleep_unless(event: asyncio.Event, seconds: float) -> None:
    """Sleep, but wake once `event` is set. Unlike `wait_for` in Python 3.11, never loses a cancellation."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await event.wait()
