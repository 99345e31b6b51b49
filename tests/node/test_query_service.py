"""Queries on the read-only connection: consistency, pagination, erasure and shutdown."""

import asyncio
import sqlite3
import threading
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest
from msgspec import Raw

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.node.errors import NodeError
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.query_service import MAX_CURSORS, QueryService
from lms_desktop.protocol.local import FetchRows, RowsPage, RunQuery
from lms_desktop.school.people.people import PersonRow, list_people
from lms_desktop.school.queries import QUERIES
from lms_desktop.wire import encode
from tests.node.in_process import InProcessNode, in_process_cluster
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.recovery.backups import lose_sector
from tests.support.timeouts import WAIT_S

pytestmark = pytest.mark.timeout(300)

PEOPLE = RunQuery("list_people", Raw(encode(())))


@asynccontextmanager
async def one_row_pages(folder: Path) -> AsyncIterator[tuple[InProcessNode, QueryService]]:
    """Run a node without a quorum, which never commits its open transaction unprompted."""
    async with in_process_cluster(folder, 2, timeouts=Timeouts(flush_delay_s=600.0)) as nodes:
        node = nodes.running[2]
        await eventually(lambda: node.ledger.applied == len(nodes.school.entries))
        node.work._queries._page_bytes = 1
        yield node, node.work._queries


def rename_everyone(node: InProcessNode, name: str) -> None:
    node.storage.db.execute("UPDATE school_people SET name = ?", (name,))


def names(service: QueryService, page: RowsPage | None) -> list[str]:
    assert page is not None
    (row,) = page.decode_rows(PersonRow)
    return [row.name, *(names(service, service.fetch(FetchRows(page.cursor))) if page.cursor else ())]


@async_test
async def test_pages_show_the_state_applied_when_the_query_arrived(tmp_path: Path) -> None:
    async with one_row_pages(tmp_path) as (node, service):
        rename_everyone(node, "Before")
        first = await service.run(PEOPLE)
        assert first.applied == node.ledger.applied
        await node.host.flush()  # The host itself changes no table during a sync.
        rename_everyone(node, "After")
        assert names(service, await service.run(PEOPLE)) == ["After"] * 4
        assert names(service, first) == ["Before"] * 4


@async_test
async def test_cursors_are_bounded_and_do_not_outlive_an_erasure(tmp_path: Path) -> None:
    async with one_row_pages(tmp_path) as (_node, service):
        cursors = [(await service.run(PEOPLE)).cursor or b"" for _ in range(MAX_CURSORS + 1)]
        assert service.fetch(FetchRows(cursors[0])) is None
        assert service.fetch(FetchRows(cursors[1])) is not None
        service.on_purge()
        assert service.fetch(FetchRows(cursors[2])) is None
    assert not list(tmp_path.rglob("ledger.db-wal")), "a connection is still open"


@async_test
async def test_erasure_during_a_query_reaches_the_result_and_the_disk(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    reading, resume = threading.Event(), threading.Event()

    def slow_query(db: sqlite3.Connection) -> list[PersonRow]:
        with pytest.raises(sqlite3.OperationalError, match="readonly"):
            db.execute("DELETE FROM school_people")
        reading.set()
        assert resume.wait(WAIT_S), "the query blocked the event loop"
        return list_people(db)

    monkeypatch.setitem(QUERIES, "list_people", QUERIES["list_people"]._replace(run=slow_query))
    async with one_row_pages(tmp_path) as (node, service):
        rename_everyone(node, "Secret name")
        result = asyncio.create_task(service.run(PEOPLE))
        await eventually(reading.is_set)
        rename_everyone(node, "Erased")
        node.storage.erase(2, node.school.entries[1].payload)
        service.on_purge()
        resume.set()
        assert names(service, await result) == ["Erased"] * 4
        assert b"Secret name" not in (node.folder / "ledger.db-wal").read_bytes()


@async_test
async def test_client_starts_over_when_its_cursor_expires(tmp_path: Path) -> None:
    async with one_row_pages(tmp_path) as (node, service):
        requests = []

        async def call(request: RunQuery | FetchRows) -> RowsPage | None:
            requests.append(type(request))
            if len(requests) == 3:
                service.on_purge()
            return await service.run(request) if isinstance(request, RunQuery) else service.fetch(request)

        rows = await NodeClient.query(cast(NodeClient, SimpleNamespace(call=call)), list_people)
        assert rows == list_people(node.storage.db)
        assert requests.count(RunQuery) == 2


@async_test
async def test_queries_on_a_busy_node_share_the_next_commit(tmp_path: Path) -> None:
    async with one_row_pages(tmp_path) as (node, service):
        host, statements = node.host, list[str]()
        host.timeouts = replace(host.timeouts, reader_commit_delay_s=WAIT_S)
        node.storage.db.set_trace_callback(statements.append)
        rename_everyone(node, "Before")
        queries = asyncio.gather(*(service.run(PEOPLE) for _ in range(3)))
        host.propose(b"in flight", lambda _: None)
        await asyncio.sleep(0)
        host._commit()  # as the next batch would
        rename_everyone(node, "After")
        assert [names(service, page) for page in await queries] == [["Before"] * 4] * 3
        assert statements.count("COMMIT") == 1


@async_test
async def test_query_that_meets_a_damaged_page_asks_for_a_check(tmp_path: Path) -> None:
    async with one_row_pages(tmp_path) as (node, service):
        await node.host.flush()
        await eventually(node.storage.shrink_wal)
        lose_sector(node.folder, "school_people")
        with pytest.raises(NodeError, match="checked and repaired"):
            await service.run(PEOPLE)
        assert node.host.health.suspects_damage
