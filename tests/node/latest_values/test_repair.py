"""Anti-entropy between two real stores."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any
from unittest.mock import Mock

from lms_desktop.node.latest_values.repair import ValueRepair
from lms_desktop.node.latest_values.store import ValueQuota, ValueStore
from lms_desktop.node.machine.runtime import Clock
from lms_desktop.protocol.latest_values import MAX_BATCH_VALUES, FetchValues, GetValues, PutStatus, ValueTimes
from lms_desktop.trust.latest_value import LatestValue
from tests.node.latest_values.values import CLUSTER, KEY, value
from tests.support.async_tests import async_test
from tests.support.timeouts import WAIT_S


class Pair:
    """Two storage nodes whose clocks differ. `ours` copies from `theirs`, except for `refused` slots."""

    def __init__(self, folder: Path) -> None:
        (folder / "theirs").mkdir(exist_ok=True)
        self.now, self.fetched, self.refused = 1_000_000, 0, set[bytes]()
        self.ours = ValueStore(folder, CLUSTER, lambda: self.now, ValueQuota())
        self.theirs = ValueStore(folder / "theirs", CLUSTER, lambda: self.now + 777_000, ValueQuota())
        host = Mock(machine=1, clock=Clock(lambda: self.now, lambda: self.now))
        host.ledger.storage_nodes.return_value, host.transport.request = (1, 2), self._request
        self.repair = ValueRepair(host, self.ours, lambda: (1, 2), self._copy)

    async def _request(self, _machine: int, request: Any, _timeout_s: float) -> object:
        if isinstance(request, FetchValues):
            self.fetched += len(request.keys)
            return await self.theirs.fetch(request.keys)
        return await self.theirs.changes(request.after)

    async def _copy(self, new: LatestValue, times: ValueTimes, _source: int) -> bool:
        return new.slot not in self.refused and (
            await self.ours.put(new, KEY.public, times=times, is_witnessed=True) is PutStatus.STORED
        )

    async def run_round(self) -> dict[bytes, ValueTimes]:
        """Repair, and return the ages of our first page of values."""
        await self.repair.catch_up(WAIT_S)
        return dict((await self.ours.read(GetValues("test", 1, 0))).values)


@asynccontextmanager
async def open_pair(folder: Path) -> AsyncIterator[Pair]:
    pair = Pair(folder)
    try:
        yield pair
    finally:
        for part in (pair.repair, pair.ours, pair.theirs):
            await part.close()


@async_test
async def test_only_missing_and_newer_values_are_copied(tmp_path: Path) -> None:
    async with open_pair(tmp_path) as pair:
        values = [value(author=author) for author in range(1, MAX_BATCH_VALUES + 10)]
        await asyncio.gather(*(pair.theirs.put(new, KEY.public) for new in values))
        await pair.ours.put(value(counter=2), KEY.public)
        assert not pair.repair.is_compared
        assert value(counter=2).raw in await pair.run_round()
        await pair.theirs.put(value(counter=3), KEY.public)
        assert value(counter=3).raw in await pair.run_round()
        assert len(pair.ours.contents() or ()) == pair.fetched == len(values)
        assert (pair.repair.is_compared, pair.repair.missing) == (True, 0)


@async_test
async def test_copies_keep_their_age_and_their_order_of_arrival(tmp_path: Path) -> None:
    async with open_pair(tmp_path) as pair:
        first, second = value(slot=b"1", attempt=5), value(slot=b"2", attempt=5)
        for new in (first, second):
            await pair.theirs.put(new, KEY.public)
            pair.now += 10_000
        await pair.ours.put(first, KEY.public)  # pushed late, because this machine was off
        assert await pair.run_round() == {
            first.raw: ValueTimes(0, 20_000, 10_000),
            second.raw: ValueTimes(10_000, 10_000),
        }


@async_test
async def test_values_that_cannot_be_copied_are_counted_and_starve_no_others(tmp_path: Path) -> None:
    async with open_pair(tmp_path) as pair:
        pair.refused = {bytes([slot]) for slot in range(10)}
        for slot in range(11):
            await pair.theirs.put(value(slot=bytes([slot])), KEY.public)
        assert (len(await pair.run_round()), pair.repair.missing) == (1, 10)
        pair.refused.remove(bytes([9]))
        await pair.run_round()
        assert (len(await pair.run_round()), pair.repair.missing) == (2, 9)


@async_test
async def test_full_disk_during_repair_loses_nothing(tmp_path: Path) -> None:
    async with open_pair(tmp_path) as pair:
        newer = value(counter=2, ciphertext=bytes(100_000))
        await pair.ours.put(value(), KEY.public)
        await pair.theirs.put(newer, KEY.public)
        load = pair.ours._load

        def limit(db: Any) -> Any:
            db.execute("PRAGMA max_page_count = 1")  # Growing now fails with SQLITE_FULL.
            return db

        await pair.ours._run(limit)
        pair.ours._load = lambda: limit(load())  # type: ignore[method-assign]
        assert (list(await pair.run_round()), pair.repair.missing) == ([value().raw], 1)
        del pair.ours._load
        assert (list(await pair.run_round()), pair.repair.missing) == ([newer.raw], 0)
