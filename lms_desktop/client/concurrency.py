"""Helpers for asyncio."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterable


async def run_concurrently[T](
    items: Iterable[T], action: Callable[[T], Awaitable[None]], *, limit: int
) -> None:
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


async def finish_in_thread[**P, T](function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
    """Like `asyncio.to_thread`, but a cancellation is raised only once `function` has returned.

    A thread cannot be interrupted. Use this for a short write that the caller's cleanup must not overtake.
    """
    return await finish(asyncio.to_thread(function, *args, **kwargs))


async def finish[T](work: Awaitable[T]) -> T:
    """Await `work`. A cancellation does not interrupt it, and is raised only once it has ended."""
    task = asyncio.ensure_future(work)
    try:
        return await asyncio.shield(task)
    except asyncio.CancelledError:
        while not task.done():
            with contextlib.suppress(asyncio.CancelledError, Exception):
                await asyncio.shield(task)
        raise


async def sleep_unless(event: asyncio.Event, seconds: float) -> None:
    """Sleep, but wake once `event` is set."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await event.wait()
