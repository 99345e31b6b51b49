"""Carries passages' vectors between workers, so that a school embeds each book once.

The sources are the GPU hosts and then the storage nodes, in the same order on every machine. A machine asks
the first source that is online, and a source asks only those before it. So one machine embeds, and no two
wait for each other. If no source can help, the worker embeds for itself.
"""

import asyncio
import itertools
import logging
import sqlite3
import time
from collections.abc import Callable
from typing import Final

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.transport.peer_transport import PeerTransport, Sender
from lms_desktop.node.tutoring.supervisor import WorkerSupervisor
from lms_desktop.protocol.peers import GetVectors
from lms_desktop.protocol.tutor import (
    MAX_VECTOR_BATCH_BYTES,
    FetchVectors,
    ReadVectors,
    VectorBatch,
    VectorQuery,
    VectorsFetched,
    VectorsRead,
)
from lms_desktop.school.machines.machines import gpu_host_ids, storage_node_ids

MAX_OPEN_READS: Final = 64
DEMAND_S: Final = 120.0
"""How long a source keeps its worker running after a request."""
_PENDING: Final = VectorBatch((), is_pending=True)
_log = logging.getLogger(__name__)


class VectorSharing:
    """Both ends of `GetVectors`. Create it on the event loop.

    Args:
        activate: Has this machine index a course.
    """

    def __init__(
        self,
        machine: int,
        db: sqlite3.Connection,
        transport: PeerTransport,
        supervisor: WorkerSupervisor,
        activate: Callable[[int], None],
    ) -> None:
        self._machine = machine
        self._db = db
        self._transport = transport
        self._supervisor = supervisor
        self._activate = activate
        self._numbers = itertools.count()
        self._reads: dict[int, asyncio.Future[VectorBatch | None]] = {}
        self._fetch_task: asyncio.Task[None] | None = None
        self._avoid_until: dict[int, float] = {}
        self._rejected: set[int] = set()
        self._demand_until = 0.0
        transport.on_request(GetVectors, self._serve)

    @property
    def is_in_demand(self) -> bool:
        """Whether another machine has recently asked this one for vectors."""
        return time.monotonic() < self._demand_until

    @property
    def embeds_for_school(self) -> bool:
        """Whether this machine is the first source that is online."""
        return self._machine in self._sources() and not self._earlier_sources()

    async def close(self) -> None:
        """Cancel any fetch in progress."""
        await cancel_and_wait(self._fetch_task)

    def on_worker_exit(self) -> None:
        """Abandon the worker's fetch, and let the machines that wait for it ask again."""
        if self._fetch_task is not None:
            self._fetch_task.cancel()
        for number in list(self._reads):
            self.resolve(VectorsRead(number, _PENDING))

    def _sources(self) -> list[int]:
        return list(dict.fromkeys(sorted(gpu_host_ids(self._db)) + sorted(storage_node_ids(self._db))))

    def _earlier_sources(self) -> list[int]:
        earlier = itertools.takewhile(lambda source: source != self._machine, self._sources())
        return [source for source in earlier if self._transport.is_online(source)]

    # --- Fetching ---

    def fetch(self, request: FetchVectors) -> None:
        """Start the local worker's request. It gets `VectorsFetched`, unless it sends another first."""
        for source in set(request.rejected) - self._rejected:
            _log.warning(
                "machine %d sent damaged tutor vectors or stalled; indexing continues without it", source
            )
        self._rejected = set(request.rejected)
        if self._fetch_task is not None:
            self._fetch_task.cancel()
        self._fetch_task = asyncio.create_task(self._fetch(request))

    async def _fetch(self, request: FetchVectors) -> None:
        for source in self._earlier_sources():
            if source in request.rejected or time.monotonic() < self._avoid_until.get(source, 0.0):
                continue
            batch = await self._ask(source, request.query)
            if batch is not None:
                self._supervisor.send(VectorsFetched(request.number, source, batch))
                return
            self._avoid_until[source] = time.monotonic() + self._transport.timeouts.vector_source_backoff_s
        self._supervisor.send(VectorsFetched(request.number, 0, None))

    async def _ask(self, source: int, query: VectorQuery) -> VectorBatch | None:
        timeout_s = self._transport.timeouts.vector_request_timeout_s
        try:
            async with asyncio.timeout(timeout_s):
                batch = await self._transport.request(source, GetVectors(query), timeout_s)
        except PeerError, TimeoutError:
            return None
        if batch is None or sum(len(packed) for _, packed in batch.matrices) > MAX_VECTOR_BATCH_BYTES:
            return None
        return batch

    # --- Serving ---

    async def _serve(self, _: Sender, request: GetVectors) -> VectorBatch | None:
        if self._machine not in self._sources() or self._supervisor.is_down:
            return None
        course_id = request.query.course
        if not self._db.execute(
            "SELECT 1 FROM school_courses WHERE course = ? AND NOT archived", (course_id,)
        ).fetchone():
            return VectorBatch((), is_pending=False)
        self._demand_until = time.monotonic() + DEMAND_S
        self._activate(course_id)
        number = next(self._numbers)
        if len(self._reads) >= MAX_OPEN_READS or not self._supervisor.send(
            ReadVectors(number, request.query)
        ):
            return _PENDING
        self._reads[number] = asyncio.get_running_loop().create_future()
        try:
            return await asyncio.wait_for(
                self._reads[number], self._transport.timeouts.vector_request_timeout_s / 3
            )
        except TimeoutError:
            return _PENDING  # the indexer runs at low priority
        finally:
            del self._reads[number]

    def resolve(self, report: VectorsRead) -> None:
        """Deliver the vectors that the local worker has read for another machine."""
        future = self._reads.get(report.number)
        if future is not None and not future.done():
            future.set_result(report.batch)
