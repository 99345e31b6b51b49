"""A TCP proxy that limits, stalls or cuts the connection between a browser and the gateway."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from dataclasses import dataclass, field


@dataclass
class Line:
    """A TCP proxy. While it is slow, all its connections share 256 kbit/s in each direction."""

    url: str = ""
    is_slow: bool = False
    uploaded: int = 0
    is_cut: bool = False
    is_flowing: asyncio.Event = field(default_factory=asyncio.Event)
    connections: list[asyncio.StreamWriter] = field(default_factory=list)

    def cut(self) -> None:
        """Drop all connections, and refuse new ones until `is_cut` is reset."""
        self.is_cut = True
        while self.connections:
            self.connections.pop().close()


@contextlib.asynccontextmanager
async def open_line(port: int) -> AsyncIterator[Line]:
    line = Line()
    line.is_flowing.set()
    uplink = asyncio.Lock()
    downlink = asyncio.Lock()

    async def relay(source: asyncio.StreamReader, target: asyncio.StreamWriter, wire: asyncio.Lock) -> None:
        with contextlib.closing(target), contextlib.suppress(OSError):
            while data := await source.read(4_000 if line.is_slow else 1 << 20):
                await line.is_flowing.wait()
                async with wire:
                    await asyncio.sleep(len(data) / 32_000 if line.is_slow else 0)
                line.uploaded += len(data) if wire is uplink else 0
                target.write(data)
                await target.drain()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if line.is_cut:
            writer.close()
            return
        line.connections.append(writer)
        replies, requests = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(relay(reader, requests, uplink), relay(replies, writer, downlink))

    with contextlib.closing(await asyncio.start_server(serve, "127.0.0.1", 0)) as server:
        line.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        yield line
