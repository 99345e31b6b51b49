"""Runs a blob transfer scenario with a timeout, so that a stalled transfer fails its test."""

import asyncio
from collections.abc import Coroutine
from typing import Any


def run(scenario: Coroutine[Any, Any, None]) -> None:
    async def with_timeout() -> None:
        async with asyncio.timeout(120):
            await scenario

    asyncio.run(with_timeout())
