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

from lms_desktop.node.membership.join import JoinCredentials
from lms_desktop.protocol.peers import ForwardedCommands
from lms_desktop.school.machines.lifecycle import Void
from lms_desktop.trust.envelope import Envelope, encode_payload
from lms_desktop.trust.primitives import SigningKey, random_bytes
from tests.bench.writes import measure_writes
from tests.node.joined_peer import guest_credentials, joined_peer
from tests.node.processes import process_cluster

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
        process_cluster(Path(folder), "ABC") as school,
        ThreadPoolExecutor(1) as thread,
    ):
        key, body = SigningKey.generate() if forged else school.keys.signing, Void().body()

        def command() -> bytes:
            return encode_payload(
                Envelope(1, random_bytes(16), 0, Void.KIND, body).sign(school.cluster_id, key).raw
            )

        batches = [ForwardedCommands(tuple(command() for _ in range(BATCH))) for _ in range(DISTINCT_BATCHES)]
        leader = school.leader()
        flooding = thread.submit(
            asyncio.run, _flood(guest_credentials(school), leader.number or 0, batches, rate, seconds)
        )
        figures = measure_writes(school, flooding.done)
        return {"sent": flooding.result(), "named": int(NAME in leader.alarm), **figures}


async def _flood(
    entry: JoinCredentials, leader: int, batches: Sequence[ForwardedCommands], rate: int, seconds: int
) -> int:
    sent = 0
    async with joined_peer(entry, NAME) as station:
        started = time.monotonic()
        for number in range(rate * seconds // BATCH):
            station.transport.set_peers(station.transport.peers)  # Reconnects after a rejection.
            sent += BATCH * station.transport.send(leader, batches[number % len(batches)])
            await asyncio.sleep(started + (number + 1) * BATCH / rate - time.monotonic())
    return sent
