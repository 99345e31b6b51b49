"""A non-voting machine offers the leader 12,000 commands a second for 30 s.

Three node processes on loopback, and a new school for each kind of flood: `forged_*` commands have invalid
signatures, `signed_*` ones are valid. `sent` counts those that left before the leader disconnected the
sender; `named` is 1 if the leader's alarm names it. `slow_*` is a signed flood at 5,000 a second, below the
limit for a ban.
"""

import asyncio
import tempfile
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lms_desktop.node.membership.joining import Pass
from lms_desktop.protocol.peers import Forwarded
from lms_desktop.school.school import Void
from lms_desktop.trust.envelope import Envelope, make_payload
from lms_desktop.trust.primitives import SigningKey, random_bytes
from tests.bench.writes import measure_writes
from tests.node.newcomer import guest_pass, newcomer
from tests.node.processes import lab

BATCH = 500
DISTINCT_BATCHES = 120
NAME = "Flooder"


def measure(quick: bool) -> Mapping[str, float]:
    floods = [("forged", 12_000), ("signed", 12_000), ("slow", 5_000)]
    return {
        f"{kind}_{name}": value
        for kind, rate in (floods[:1] if quick else floods)
        for name, value in _run(rate, 15 if quick else 30, forged=kind == "forged").items()
    }


def _run(rate: int, seconds: int, *, forged: bool) -> Mapping[str, float]:
    with (
        tempfile.TemporaryDirectory(prefix="lms-bench-") as folder,
        lab(Path(folder), "ABC") as school,
        ThreadPoolExecutor(1) as thread,
    ):
        key, body = SigningKey.generate() if forged else school.keys.signing, Void().body()

        def command() -> bytes:
            return make_payload(
                Envelope(1, random_bytes(16), 0, Void.KIND, body).sign(school.cluster_id, key).raw
            )

        batches = [Forwarded(tuple(command() for _ in range(BATCH))) for _ in range(DISTINCT_BATCHES)]
        leader = school.leader()
        flooding = thread.submit(
            asyncio.run, _flood(guest_pass(school), leader.number or 0, batches, rate, seconds)
        )
        figures = measure_writes(school, flooding.done)
        return {"sent": flooding.result(), "named": int(NAME in leader.alarm), **figures}


async def _flood(entry: Pass, leader: int, batches: Sequence[Forwarded], rate: int, seconds: int) -> int:
    sent = 0
    async with newcomer(entry, NAME) as station:
        started = time.monotonic()
        for number in range(rate * seconds // BATCH):
            station.links.set_peers(station.links.peers)  # dials again if it was refused
            sent += BATCH * station.links.send(leader, batches[number % len(batches)])
            await asyncio.sleep(started + (number + 1) * BATCH / rate - time.monotonic())
    return sent
