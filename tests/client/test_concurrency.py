"""Running several actions at once."""

import asyncio

import pytest

from lms_desktop.client.concurrency import run_concurrently
from tests.support.async_tests import async_test


@async_test
async def test_the_callers_timeouts_still_work_after_an_action_fails() -> None:
    async def fail(name: str) -> None:
        raise FileNotFoundError(name)

    with pytest.raises(FileNotFoundError):
        await run_concurrently(["essay.pdf"], fail, limit=1)
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0):
            await asyncio.Event().wait()
