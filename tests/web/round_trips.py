"""Counts how many times the web page waits for a reply from the school."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

import pytest

from lms_desktop.client.connection.link import Link
from lms_desktop.protocol.rpc import Request

TURNS_UNTIL_IDLE = 100


async def count_round_trips(link: Link, work: Coroutine[Any, Any, object]) -> int:
    """Run `work` in lockstep: hold its calls until it can make no more, then answer them all at once."""
    send = link.call
    held: list[tuple[Request[Any], asyncio.Future[Any]]] = []

    async def hold(request: Request[Any], **_options: object) -> Any:
        reply = asyncio.get_running_loop().create_future()
        held.append((request, reply))
        return await reply

    async def run_inline(_executor: object, function: Callable[..., object], *arguments: object) -> object:
        return function(*arguments)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(link, "call", hold)
        patch.setattr(asyncio.get_running_loop(), "run_in_executor", run_inline)  # as in the browser
        task = asyncio.create_task(work)
        round_trips = 0
        while held or not task.done():
            for _turn in range(TURNS_UNTIL_IDLE):
                await asyncio.sleep(0)
            round_trips += not task.done()
            batch = held.copy()
            held.clear()
            responses = await asyncio.gather(*(send(request) for request, _reply in batch))
            for (_request, reply), response in zip(batch, responses, strict=True):
                reply.set_result(response)
    await task
    return round_trips
