"""Ahead of need: what the ledger names arrives by itself, is repaired, and is known to be held."""

import logging
import random
import time
from pathlib import Path

import pytest

from lms_desktop.node.blobs import wanted
from lms_desktop.node.blobs.store import KEEP_UNREFERENCED_S, stored_path
from lms_desktop.node.blobs.swarm import Swarm
from lms_desktop.node.blobs.wanted import Replicator, Wanted
from lms_desktop.node.machine.timeouts import Timeouts
from tests.node.blobs.files import store_whole
from tests.node.blobs.test_swarm import run
from tests.node.lab import lab
from tests.node.stations import until


def test_named_files_arrive_and_lost_ones_are_repaired(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, wanted.__name__)

    async def story() -> None:
        async with lab(tmp_path, 2) as machines:
            swarms = [Swarm(machine.store, machine.links) for machine in machines]
            source, store = machines[0].store, machines[1].store
            material, _ = store_whole(source, random.Random(1).randbytes(9_000), 1_000)
            submission, sent = store_whole(source, random.Random(2).randbytes(9_000), 1_000)
            nowhere = bytes(32)
            named: list[tuple[bytes, int]] = []
            keeper = Replicator(
                store,
                swarms[1],
                lambda after: Wanted([material], [each for each in named if each[1] > after]),
                lambda: {material, submission, nowhere},
                lambda: [1],
            )
            assert keeper.held_up_to(40) == 40
            keeper.start()
            await until(lambda: keeper.holds(material))
            named += [(nowhere, 7), (submission, 9)]
            assert keeper.held_up_to(41) == 6
            keeper.poke()
            await until(lambda: keeper.holds(submission))
            assert keeper.held_up_to(41) == 6, "what comes before is not held"
            assert "Switch on" in caplog.text
            late, _ = store_whole(source, b"late", 1_000)
            named.append((late, 12))
            keeper.poke()
            await until(lambda: keeper.holds(late))

            (tmp_path / "2/blobs/chunks").rename(tmp_path / "lost")  # the disk lost all chunks
            (tmp_path / "2/blobs/chunks").mkdir()
            path = tmp_path / "lost" / (digits := sent.hashes[0].hex())[:2] / digits[2:4] / digits
            damaged = tmp_path / "2/blobs/chunks" / digits[:2] / digits[2:4]
            damaged.mkdir(parents=True)
            whole = path.read_bytes()
            (damaged / digits).write_bytes(whole[:-1] + bytes([whole[-1] ^ 1]))
            assert store.chunk(sent.hashes[0]) is None, "the damage is found by whoever reads"
            keeper.poke()
            await until(lambda: store.missing(sent) == [])
            assert store.damaged(sent) == []
            await keeper.close()
            for swarm in swarms:
                await swarm.close()

    run(story())


def test_what_is_named_no_more_is_missed_no_more(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    """Else a keeper that catches up misses the files of drafts that are long gone, and never gets a vote."""
    caplog.set_level(logging.INFO, wanted.__name__)
    timeouts = Timeouts(blob_retry_interval_s=0.05)

    async def story() -> None:
        async with lab(tmp_path, 2, timeouts=timeouts) as machines:
            swarm, gone = Swarm(machines[1].store, machines[1].links), bytes(32)
            named = {gone: 7}
            keeper = Replicator(
                machines[1].store,
                swarm,
                lambda after: Wanted([], [each for each in named.items() if each[1] > after]),
                lambda: set(named),
                lambda: [1],
            )
            keeper.start()
            await until(lambda: "is missing here" in caplog.text)
            assert keeper.held_up_to(40) == 6
            named.clear()
            await until(lambda: keeper.held_up_to(41) == 41)
            await keeper.close()
            await swarm.close()

    run(story())


def test_a_damaged_list_of_parts_does_not_keep_for_ever_what_nothing_names(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The machine need not hold that file, so nothing else would ever look for its list."""
    timeouts = Timeouts(blob_gc_interval_s=0.05)

    async def story() -> None:
        async with lab(tmp_path, 2, timeouts=timeouts) as machines:
            swarms = [Swarm(machine.store, machine.links) for machine in machines]
            store = machines[1].store
            named, manifest = store_whole(machines[0].store, b"named", 1_000)
            store_whole(store, b"named", 1_000)
            store_whole(store, b"nothing names this", 1_000)
            stored_path(tmp_path / "2/blobs", "manifests", named).write_bytes(bytes(len(manifest.encode())))
            now = time.time() + KEEP_UNREFERENCED_S + 3600
            monkeypatch.setattr(store, "_now", lambda: now)
            replicator = Replicator(
                store, swarms[1], lambda after: Wanted([], []), lambda: {named}, lambda: [1]
            )
            replicator.start()
            await until(lambda: store.used_bytes == len(b"named") + len(manifest.encode()))
            assert store.manifest(named) == manifest
            await replicator.close()
            for swarm in swarms:
                await swarm.close()

    run(story())
