"""A TCP proxy that limits the bandwidth between a browser and the gateway."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from dataclasses import dataclass


@dataclass
class Line:
    """A TCP proxy. While it is slow, all its connections share 256 kbit/s in each direction."""

    url: str = ""
    is_slow: bool = False
    uploaded: int = 0


@contextlib.asynccontextmanager
async def open_line(port: int) -> AsyncIterator[Line]:
    line = Line()
    uplink = asyncio.Lock()
    downlink = asyncio.Lock()

    async def relay(source: asyncio.StreamReader, target: asyncio.StreamWriter, wire: asyncio.Lock) -> None:
        with contextlib.closing(target), contextlib.suppress(OSError):
            while data := await source.read(4_000 if line.is_slow else 1 << 20):
                async with wire:
                    await asyncio.sleep(len(data) / 32_000 if line.is_slow else 0)
                line.uploaded += len(data) if wire is uplink else 0
                target.write(data)
                await target.drain()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        replies, requests = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(relay(reader, requests, uplink), relay(replies, writer, downlink))

    with contextlib.closing(await asyncio.start_server(serve, "127.0.0.1", 0)) as server:
        line.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        yield line
