"""Run coroutines with limited concurrency."""

import asyncio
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
