"""Linearizable reads using Raft's ReadIndex protocol (§6.4).

A node that has applied the read index has applied everything committed before the request, so anything it
still lacks was not committed. Without a quorum, the request times out.
"""

import asyncio
from itertools import count

from lms_desktop.errors import translatable
from lms_desktop.node.consensus.apply_queue import ProposalDropped, ProposalResult
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.protocol.local import CatchUp
from lms_desktop.protocol.peers import GetReadIndex

READ_TIMEOUT_S = 5.0
RETRY_DELAY_S = 0.1
MAX_PENDING_READS = 256


class LinearizableReads:
    """Requests read indexes from the leader, and serves them while this node is the leader."""

    def __init__(self, host: RaftHost, server: LocalServer) -> None:
        self._host = host
        self._transport = host.transport
        self._contexts = count(1)
        self._pending: dict[int, asyncio.Future[int]] = {}
        self._progress = asyncio.Event()
        host.on_read_index(self._on_read_index)
        host.on_role_change(self._on_role_change)
        host.on_applied(lambda entries, outcomes: self._progress.set())
        host.transport.on_request(GetReadIndex, lambda sender, request: self._local_read_index())
        server.register(CatchUp, lambda _: self.read_barrier())

    async def read_barrier(self, timeout_s: float = READ_TIMEOUT_S) -> int:
        """Wait until this node has applied everything committed before the call.

        Returns:
            The read index that a quorum confirmed.

        Raises:
            PeerError: With code `timeout` if that takes longer than `timeout_s`.
        """
        try:
            async with asyncio.timeout(timeout_s):
                index = await self._request_read_index(timeout_s)
                while self._host.applied < index:
                    self._progress.clear()
                    await self._progress.wait()
                return index
        except TimeoutError as error:
            raise PeerError(
                "timeout",
                translatable("Too few storage computers are responding to confirm the latest changes"),
                hint=translatable("Turn on the storage computers listed on the Computers page."),
            ) from error

    async def _request_read_index(self, timeout_s: float) -> int:
        """Get a read index from the current leader, retrying until one responds."""
        while True:
            leader = self._host.leader
            try:
                if self._host.is_leader:
                    return await self._local_read_index()
                if leader is not None:
                    return await self._transport.request(leader, GetReadIndex(), timeout_s)
            except PeerError:
                pass  # Deposed or unreachable. Retry with the next leader.
            await asyncio.sleep(RETRY_DELAY_S)

    async def _local_read_index(self) -> int:
        """Return the commit index once a quorum confirms our leadership, or raise `PeerError`."""
        if len(self._pending) >= MAX_PENDING_READS:
            raise PeerError("busy", "Too many reads are waiting for a quorum")
        context = next(self._contexts)
        future: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._pending[context] = future
        try:
            self._host.read_index(context, lambda result: _reject(future, result))
            return await asyncio.wait_for(future, READ_TIMEOUT_S)
        except TimeoutError as error:
            raise PeerError("timeout", "A quorum of voters did not respond") from error
        finally:
            del self._pending[context]

    def _on_read_index(self, context: int, index: int) -> None:
        future = self._pending.get(context)
        if future is not None and not future.done():
            future.set_result(index)

    def _on_role_change(self) -> None:
        """Fail pending reads after losing leadership, since they can never be confirmed."""
        if not self._host.is_leader:
            for future in self._pending.values():
                _reject(future, ProposalDropped("leader changed", self._host.leader))


def _reject(future: asyncio.Future[int], result: ProposalResult) -> None:
    if isinstance(result, ProposalDropped) and not future.done():
        future.set_exception(PeerError("not_leading", result.reason))
