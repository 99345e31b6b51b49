"""Updates the progress of a transfer at a steady rate, also while nothing arrives."""

import asyncio
import contextlib
from collections.abc import Callable, Iterator
from typing import Final

UPDATE_INTERVAL_S: Final = 1.0


@contextlib.contextmanager
def updating(update: Callable[[], object]) -> Iterator[None]:
    """Call `update` every second until the block ends."""

    async def repeat() -> None:
        while True:
            await asyncio.sleep(UPDATE_INTERVAL_S)
            update()

    task = asyncio.create_task(repeat())
    try:
        yield
    finally:
        task.cancel()
