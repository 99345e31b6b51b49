"""One machine's copy of the latest-value store."""

import asyncio
import threading
from pathlib import Path

import pytest

from lms_desktop.node.latest_values.store import ValueQuota, ValueStore
from lms_desktop.protocol.latest_values import GetValues, PutStatus
from lms_desktop.trust.latest_value import LatestValue
from lms_desktop.trust.primitives import SigningKey
from tests.node.latest_values.values import CLUSTER, KEY, value
from tests.support.async_tests import async_test

DEFAULT_QUOTA = ValueQuota()


async def put_all(
    folder: Path, *values: LatestValue, quota: ValueQuota = DEFAULT_QUOTA
) -> tuple[list[PutStatus], list[LatestValue]]:
    """Open the store, put the values and return their statuses and the store's contents."""
    store = ValueStore(folder, CLUSTER, lambda: 0, quota)
    statuses = await asyncio.gather(*(store.put(new, KEY.public, is_local=True) for new in values))
    page = await store.read(GetValues("test", 1, 0))
    await store.close()
    return statuses, [LatestValue.parse(raw) for raw, _age in page.values]


@async_test
async def test_revived_computer_cannot_overwrite_a_later_takeover(tmp_path: Path) -> None:
    newer = value(takeover=2)
    await put_all(tmp_path, value(), newer)
    assert await put_all(tmp_path, value(counter=99), newer) == (
        [PutStatus.SUPERSEDED, PutStatus.STORED],
        [newer],
    )


@async_test
async def test_only_the_author_can_write_a_value(tmp_path: Path) -> None:
    assert await put_all(tmp_path, value(SigningKey.generate())) == ([PutStatus.BAD_SIGNATURE], [])


@pytest.mark.parametrize(
    "quota",
    [
        ValueQuota(total_bytes=1000),
        ValueQuota(author_bytes=1000),
        ValueQuota(author_values=1),
        ValueQuota(author_blob_bytes=9),
    ],
)
@async_test
async def test_full_store_refuses_new_values_and_evicts_nothing(tmp_path: Path, quota: ValueQuota) -> None:
    statuses, stored = await put_all(
        tmp_path, value(), value(slot=b"2", blob_bytes=10), value(counter=2), quota=quota
    )
    assert statuses == [PutStatus.STORED, PutStatus.FULL, PutStatus.STORED]
    assert stored == [value(counter=2)]


@async_test
async def test_corrupt_database_is_replaced(tmp_path: Path) -> None:
    await put_all(tmp_path, value())
    (path,) = tmp_path.glob("*.db")
    path.write_bytes(b"damaged" * 1000)
    assert (await put_all(tmp_path, value(counter=2)))[1] == [value(counter=2)]


@pytest.mark.parametrize("part", ["value", "page", "index"])
@async_test
async def test_corruption_loses_only_the_values_that_it_hits(tmp_path: Path, part: str) -> None:
    values = [value(slot=bytes([slot]), ciphertext=bytes(3_000)) for slot in range(10)]  # a page each
    await put_all(tmp_path, *values)
    (path,) = tmp_path.glob("*.db")
    data = path.read_bytes()
    offset = data.index(values[4].raw)
    start = {"value": offset + len(values[4].signature), "page": offset - offset % 4096, "index": 2 * 4096}[
        part
    ]
    path.write_bytes(data[:start] + b"\xc1" * 8 + data[start + 8 :])
    assert (await put_all(tmp_path))[1] == (values if part == "index" else values[:4] + values[5:])


@async_test
async def test_request_during_shutdown_does_not_leave_the_database_open(tmp_path: Path) -> None:
    store = ValueStore(tmp_path, CLUSTER, lambda: 0, DEFAULT_QUOTA)
    requested = threading.Event()
    store._worker.submit(requested.wait)  # keeps `close` from finishing before the request arrives
    both = asyncio.gather(store.close(), store.read(GetValues("test", 1, 0)))
    asyncio.get_running_loop().call_soon(requested.set)
    await both
    assert store.contents() is None
