"""Observing the demo's cluster from outside: conditions, the leader and receipt verification."""

import asyncio
import subprocess
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import TypeVar

from lms_desktop.demo.seats import PATIENCE_S, DemoError, Seat
from lms_desktop.processes import NO_WINDOW, child_command, child_environment
from lms_desktop.translation import _

POLL_S = 0.05

T = TypeVar("T")


async def until(probe: Callable[[], Awaitable[T | None]], failure: str) -> T:
    """Poll until `probe` returns a true value, and return that value.

    Raises:
        DemoError: With the message `failure`, after `PATIENCE_S` seconds.
    """
    try:
        async with asyncio.timeout(PATIENCE_S):
            while True:
                if result := await probe():
                    return result
                await asyncio.sleep(POLL_S)
    except TimeoutError:
        raise DemoError(failure) from None


async def find_leader(seats: Sequence[Seat]) -> Seat:
    """Wait until all running nodes follow the same running leader, and return it.

    Raises:
        DemoError: No leader was elected in time.
    """

    async def probe() -> Seat | None:
        running = [(seat, await seat.status()) for seat in seats if seat.alive]
        leaders = [seat for seat, status in running if status.role == "leader"]
        agreed = len({status.leader for _seat, status in running}) == 1
        return leaders[0] if agreed and len(leaders) == 1 else None

    return await until(probe, _("The nodes did not elect a leader."))


async def verify_on(receipt: Path, seat: Seat) -> tuple[int, str]:
    """Run `lms-desktop verify` against a node's ledger, and return its exit status and output."""
    result = await asyncio.to_thread(
        subprocess.run,
        child_command("verify", "--data", str(seat.data), str(receipt)),
        env=child_environment() | {"PYTHONIOENCODING": "utf-8"},
        capture_output=True,
        encoding="utf-8",
        creationflags=NO_WINDOW,
    )
    return result.returncode, (result.stdout + result.stderr).strip()
