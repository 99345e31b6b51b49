"""A slow link between transports on loopback, made of TCP proxies. It needs no privileges."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Sequence
from functools import partial

from msgspec.structs import replace

from lms_desktop.node.machine.runtime import cancel_and_wait
from tests.node.endpoints import Endpoint

PACKET_BYTES = 1_460


class SlowLink:
    """All connections share `bytes_per_s` in each direction, packet by packet. Its queue is unlimited."""

    def __init__(self, bytes_per_s: float) -> None:
        self.bytes_per_s = bytes_per_s
        self.carried_bytes = 0
        self.is_down = False
        self._free_at = {True: 0.0, False: 0.0}
        self._servers: list[asyncio.Server] = []
        self._connections: set[asyncio.Task[None]] = set()
        self._frozen: set[asyncio.Task[None]] = set()
        self.last_active: asyncio.Task[None] | None = None
        """The connection that last carried a packet."""

    async def put_behind(self, endpoint: Endpoint, others: Sequence[Endpoint]) -> None:
        """Route all traffic between `endpoint` and `others` through the link."""
        for other in others:
            await self._route(endpoint, other, is_outbound=True)
            await self._route(other, endpoint, is_outbound=False)

    def freeze_last_active(self) -> None:
        """Deliver nothing more on one connection, but keep it open."""
        assert self.last_active is not None
        self._frozen.add(self.last_active)

    async def disconnect(self) -> None:
        """Close all connections. New ones succeed unless `is_down`."""
        await cancel_and_wait(*self._connections)

    async def close(self) -> None:
        for server in self._servers:
            server.close()
        await self.disconnect()

    async def _route(self, client: Endpoint, server: Endpoint, is_outbound: bool) -> None:
        peer = replace(
            server.peer(),
            port=await self._listen(server.port, is_outbound),
            files_port=await self._listen(server.files_port, is_outbound),
        )
        client.transport.set_peers({**client.transport.peers, server.number: peer})

    async def _listen(self, target: int, is_outbound: bool) -> int:
        server = await asyncio.start_server(partial(self._accept, target, is_outbound), "127.0.0.1", 0)
        self._servers.append(server)
        return int(server.sockets[0].getsockname()[1])

    def _accept(
        self, target: int, is_outbound: bool, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        if self.is_down:
            writer.close()
            return
        connection = asyncio.create_task(self._relay(target, is_outbound, reader, writer))
        self._connections.add(connection)
        connection.add_done_callback(self._connections.discard)

    async def _relay(
        self, target: int, is_outbound: bool, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        connection = asyncio.current_task()
        assert connection is not None
        with contextlib.closing(writer), contextlib.suppress(OSError):
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", target)
            copies = (
                asyncio.create_task(self._copy(connection, reader, far_writer, is_outbound)),
                asyncio.create_task(self._copy(connection, far_reader, writer, not is_outbound)),
            )
            try:
                await asyncio.wait(copies, return_when=asyncio.FIRST_COMPLETED)
            finally:
                far_writer.close()
                await cancel_and_wait(*copies)

    async def _copy(
        self,
        connection: asyncio.Task[None],
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        is_outbound: bool,
    ) -> None:
        loop = asyncio.get_running_loop()
        with contextlib.suppress(OSError):
            while packet := await reader.read(PACKET_BYTES):
                start = max(loop.time(), self._free_at[is_outbound])
                self._free_at[is_outbound] = start + len(packet) / self.bytes_per_s
                await asyncio.sleep(self._free_at[is_outbound] - loop.time())
                if connection not in self._frozen:
                    self.carried_bytes += len(packet)
                    self.last_active = connection
                    writer.write(packet)


@contextlib.asynccontextmanager
async def behind_slow_link(
    endpoint: Endpoint, others: Sequence[Endpoint], bytes_per_s: float
) -> AsyncIterator[SlowLink]:
    """Yield a link that joins `endpoint` to `others`."""
    link = SlowLink(bytes_per_s)
    try:
        await link.put_behind(endpoint, others)
        yield link
    finally:
        await link.close()
