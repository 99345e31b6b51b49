"""Helpers for asyncio."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterable
from typing import ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")


async def run_concurrently(items: Iterable[T], action: Callable[[T], Awaitable[None]], *, limit: int) -> None:
    """Await `action` for each item, at most `limit` at a time. The first error cancels the rest."""
    semaphore = asyncio.Semaphore(limit)

    async def run(item: T) -> None:
        async with semaphore:
            await action(item)

    async def run_all() -> None:
        async with asyncio.TaskGroup() as group:
            for item in items:
                group.create_task(run(item))

    try:
        # In Python 3.11.2, a failed group leaves its task marked as cancelled, and each later timeout in that
        # task then raises `CancelledError`. The group therefore gets a task of its own.
        await asyncio.create_task(run_all())
    except ExceptionGroup as errors:
        raise errors.exceptions[0] from errors


async def finish_in_thread(function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
    """Like `asyncio.to_thread`, but a cancellation is raised only once `function` has returned.

    A thread cannot be interrupted. Use this for a short write that the caller's cleanup must not overtake.
    """
    task = asyncio.create_task(asyncio.to_thread(function, *args, **kwargs))
    try:
        return await asyncio.shield(task)
    except asyncio.CancelledError:
        while not task.done():
            with contextlib.suppress(asyncio.CancelledError, Exception):
                await asyncio.shield(task)
        raise


async def sleep_unless(event: asyncio.Event, seconds: float) -> None:
    """Sleep, but wake once `event` is set. Unlike `wait_for` in Python 3.11, never loses a cancellation."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await event.wait()
