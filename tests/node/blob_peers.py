"""Test peers with a real transport and blob store, sharing one event loop."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.transport.peer_transport import PeerTransport
from tests.node.blobs.files import temporary_store
from tests.node.endpoints import connected_endpoints


@dataclass
class BlobPeer:
    """One machine's transport and blob store."""

    number: int
    transport: PeerTransport
    store: BlobStore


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
