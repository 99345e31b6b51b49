"""Test peers with a real transport and blob store, sharing one event loop."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.transport.peer_transport import PeerTransport
from lms_desktop.protocol.peers import RequestChunk, StoreBlob
from lms_desktop.protocol.rpc import Request
from lms_desktop.trust.manifest import chunk_hash
from tests.node.blobs.files import temporary_store
from tests.node.endpoints import connected_endpoints


@dataclass
class BlobPeer:
    """One machine's transport and blob store."""

    number: int
    transport: PeerTransport
    store: BlobStore


class ChunkCopy(NamedTuple):
    """A chunk that went from one machine to another."""

    source: int
    target: int
    digest: bytes


def record_copies(*transports: PeerTransport) -> list[ChunkCopy]:
    """Return a list that records every chunk that these machines download or push."""
    copies: list[ChunkCopy] = []

    def watch(transport: PeerTransport) -> None:
        request = transport.request
        me = transport.header.machine

        async def recorded(machine: int, rpc: Request[Any], *args: Any, **options: Any) -> Any:
            response = await request(machine, rpc, *args, **options)
            if isinstance(rpc, RequestChunk) and isinstance(response, bytes):
                copies.append(ChunkCopy(machine, me, rpc.digest))
            elif isinstance(rpc, StoreBlob) and rpc.chunk is not None:
                copies.append(ChunkCopy(me, machine, chunk_hash(rpc.chunk[1])))
            return response

        transport.request = recorded  # type: ignore[method-assign, assignment]

    for transport in transports:
        watch(transport)
    return copies


def before_requests(transport: PeerTransport, hook: Callable[[int, Request[Any]], Awaitable[None]]) -> None:
    """Await `hook(machine, request)` before each request that the transport sends."""
    request = transport.request

    async def hooked(machine: int, rpc: Request[Any], *args: Any, **options: Any) -> Any:
        await hook(machine, rpc)
        return await request(machine, rpc, *args, **options)

    transport.request = hooked  # type: ignore[method-assign, assignment]


@asynccontextmanager
async def connected_blob_peers(
    folder: Path, count: int, timeouts: Timeouts = DEFAULT_TIMEOUTS
) -> AsyncIterator[list[BlobPeer]]:
    """Yield fully connected peers with the machine IDs 1 to `count`."""
    async with connected_endpoints(*range(1, count + 1), timeouts=timeouts) as endpoints:
        yield [
            BlobPeer(
                endpoint.number,
                endpoint.transport,
                temporary_store(folder / str(endpoint.number) / "blobs", reserve_bytes=0),
            )
            for endpoint in endpoints
        ]
