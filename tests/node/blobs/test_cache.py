"""The cache of a workstation evicts only what storage nodes hold."""

import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from lms_desktop.node.blobs.cache import BlobCache
from lms_desktop.node.blobs.chunk_files import chunk_path
from lms_desktop.node.blobs.recently_used import RecentlyUsed
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.errors import DiskFullError
from lms_desktop.protocol.peers import VerifyBlob
from lms_desktop.trust.manifest import chunk_hash
from tests.node.blob_peers import BlobPeer, connected_blob_peers
from tests.node.blobs.files import LARGE, store_blob, temporary_store
from tests.support.async_tests import async_test

pytestmark = pytest.mark.timeout(120)

FILES = [random.Random(number).randbytes(LARGE) for number in range(4)]


@dataclass
class Policy:
    is_storage: bool = False
    settled: bool = True
    limit: float = 0
    blobs: list[bytes] = field(default_factory=list)
    in_use: list[bytes] = field(default_factory=list)
    unsent: set[bytes] = field(default_factory=set)
    storage: tuple[int, ...] = (1, 2)

    def cache_limit(self) -> float:
        return self.limit

    def course_files(self) -> dict[bytes, int]:
        return dict.fromkeys(self.in_use, LARGE)

    def eviction_classes(self) -> list[list[bytes]]:
        return [self.blobs]

    def pinned(self) -> set[bytes]:
        return self.unsent

    def storage_nodes(self) -> tuple[int, ...]:
        return self.storage

    def is_storage_node(self) -> bool:
        return self.is_storage

    def is_settled(self) -> bool:
        return self.settled


@dataclass
class Workstation:
    """It has `FILES`, like both storage nodes, and space for ten."""

    store: BlobStore
    cache: BlobCache
    policy: Policy
    storage: list[BlobPeer]
    storage_policy: Policy

    def held(self) -> list[int]:
        return [number for number, data in enumerate(FILES) if self.store.chunk(chunk_hash(data))]


@asynccontextmanager
async def workstation(folder: Path) -> AsyncIterator[Workstation]:
    async with connected_blob_peers(folder, 3) as (*storage, machine):
        store, storage_policy = (
            temporary_store(folder / "cache", quota_bytes=10 * LARGE),
            Policy(is_storage=True),
        )
        policy = Policy(blobs=[store_blob(store, data, LARGE)[0] for data in FILES])
        for peer in storage:
            BlobCache(peer.store, peer.transport, storage_policy)
            for data in FILES:
                store_blob(peer.store, data, LARGE)
            assert await machine.transport.request(peer.number, VerifyBlob(policy.blobs[0]), 60)
        yield Workstation(store, BlobCache(store, machine.transport, policy), policy, storage, storage_policy)


@async_test
async def test_most_useful_files_stay_within_the_limit(tmp_path: Path) -> None:
    async with workstation(tmp_path) as machine:
        machine.policy.in_use, machine.policy.limit = machine.policy.blobs[1:], 2.5 * LARGE
        await machine.cache.trim()
        assert machine.held() == [1, 2]
        assert machine.cache.wanted() == machine.policy.blobs[1:3], "nothing is fetched again"


@async_test
async def test_file_stays_if_a_copy_is_lost_or_corrupt_or_unsent_work_shares_it(tmp_path: Path) -> None:
    async with workstation(tmp_path) as machine:
        chunk_path(tmp_path / "1/blobs", chunk_hash(FILES[0])).unlink()
        chunk_path(tmp_path / "2/blobs", chunk_hash(FILES[1])).write_bytes(bytes(LARGE))
        machine.policy.unsent = {store_blob(machine.store, FILES[2] + b"more", LARGE)[0]}
        await machine.cache.trim()
        assert machine.held() == [0, 1, 2]


@pytest.mark.parametrize("reason", ["recovering", "storage recovering", "storage off", "promoted meanwhile"])
@async_test
async def test_nothing_is_evicted(tmp_path: Path, reason: str) -> None:
    async with workstation(tmp_path) as machine:

        def promote(*_: object) -> bool:
            machine.policy.is_storage = True
            return True

        machine.policy.settled = reason != "recovering"
        machine.storage_policy.settled = reason != "storage recovering"
        if reason == "storage off":
            machine.policy.storage = (1, 9)
        if reason == "promoted meanwhile":
            machine.storage[0].transport.on_request(VerifyBlob, promote)
        await machine.cache.trim()
        assert machine.held() == [0, 1, 2, 3]


@async_test
async def test_work_displaces_even_files_in_use(tmp_path: Path) -> None:
    async with workstation(tmp_path) as machine:
        machine.policy.in_use, machine.policy.limit = machine.policy.blobs, 10 * LARGE
        work = random.Random(9).randbytes(9 * LARGE)
        name, _ = await machine.cache.write(lambda: store_blob(machine.store, work, LARGE))
        with pytest.raises(DiskFullError):
            await machine.cache.write(lambda: store_blob(machine.store, bytes(LARGE), LARGE))
        assert machine.store.complete_blobs([name]) == {name}
        assert not machine.cache.wanted()


@async_test
async def test_used_courses_survive_a_restart_and_expire(tmp_path: Path) -> None:
    def on_day(day: int) -> RecentlyUsed:
        return RecentlyUsed(tmp_path / "used-courses.json", lambda: day * 86_400_000)

    await on_day(0).add([1, 2])
    await on_day(10).add([2, 3])
    assert (on_day(30).current(), on_day(31).current()) == ([2, 3, 1], [2, 3])
