"""A gateway in front of a real node, and native devices that use the browser's client."""

import asyncio
import contextlib
import random
import ssl
import subprocess
from collections.abc import AsyncIterator, Awaitable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Self

import aiohttp

from lms_desktop.client.connection.timeouts import UNATTENDED
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.home_access.devices import open_device_session
from lms_desktop.client.home_access.gateway_client import GatewayClient
from lms_desktop.client.home_access.settings import save_access_settings
from lms_desktop.client.session import Session
from lms_desktop.gateway.limits import GatewayLimits
from lms_desktop.gateway.server import run_gateway
from lms_desktop.protocol.gateway import API_PATH, Refusal
from lms_desktop.protocol.local import CatchUp
from lms_desktop.school.home_access.settings import AccessSettings, DeviceKind
from lms_desktop.system.subprocesses import start_subprocess, subprocess_command
from lms_desktop.trust.devices import DeviceKey
from tests.e2e.lab import Classroom
from tests.support.people.devices import grant_device
from tests.support.polling import eventually


@dataclass
class NativeSocket:
    """The `Socket` of `GatewayClient` on aiohttp."""

    raw: aiohttp.ClientWebSocketResponse

    async def send(self, message: bytes, /) -> None:
        await self.raw.send_bytes(message)

    async def receive(self) -> bytes:
        message = await self.raw.receive()
        if message.type is not aiohttp.WSMsgType.BINARY:
            raise ConnectionError
        return bytes(message.data)

    async def close(self) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(1):  # After a flood, replies keep arriving for minutes.
                await self.raw.close()


class GatewayProcess:
    """`lms-desktop gateway` as a context manager. It keeps its port across restarts."""

    def __init__(self, data: Path, site: Path) -> None:
        self.port = 0
        self.log = data.with_name("gateway.log")
        self._options = ("--embedded", "--data", str(data), "--site", str(site))

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_error: object) -> None:
        self.kill()

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    @property
    def command(self) -> list[str]:
        return subprocess_command("gateway", *self._options, "--port", str(self.port))

    def start(self) -> None:
        """Start it and wait until it listens."""
        with self.log.open("ab") as log:
            self.process = start_subprocess(
                self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log
            )
        assert self.process.stdout is not None
        line = self.process.stdout.readline()
        assert line, self.log.read_text("utf-8")
        self.port = int(line.rpartition(b":")[2])

    def kill(self) -> None:
        with self.process:
            self.process.kill()


@dataclass
class Home:
    """The outside of the gateway at `url`."""

    admin: Session
    url: str
    http: aiohttp.ClientSession
    folder: Path
    links: list[GatewayClient] = field(default_factory=list)
    sockets: list[NativeSocket] = field(default_factory=list)

    async def open_socket(self, address: str = "192.0.2.1") -> NativeSocket:
        """Connect as if through a proxy, from `address`."""
        try:
            socket = NativeSocket(
                await self.http.ws_connect(
                    self.url + API_PATH,
                    headers={"X-Forwarded-For": address},
                )
            )
        except aiohttp.ClientError as error:
            raise ConnectionError from error
        self.sockets.append(socket)
        return socket

    def link(self, device: DeviceKey) -> GatewayClient:
        """Return a client that is not yet connected."""
        self.links.append(GatewayClient(self.open_socket, self.url, device, UNATTENDED))
        return self.links[-1]

    async def pair(self, student: Session, device: DeviceKey | None = None) -> Session:
        """Grant a device to a student who is signed in at school, and return its session."""
        device = device or DeviceKey.generate()
        await student.link.call(CatchUp())
        await grant_device(student, device, DeviceKind.BROWSER, "Phone")
        await self.admin.link.call(CatchUp())
        return await eventually(lambda: self._sign_in_if_paired(device))

    async def _sign_in_if_paired(self, device: DeviceKey) -> Session | None:
        """The gateway learns of a grant that it did not deliver from an event, which can be late."""
        try:
            return await self.sign_in(device)
        except NodeRequestError as error:
            if error.code != Refusal.NOT_PAIRED:
                raise
        await self.links.pop().close()
        return None

    async def sign_in(self, device: DeviceKey) -> Session:
        link = self.link(device)
        return await open_device_session(
            link, device, await link.connect(), self.folder / device.public.hex()[:8]
        )


async def enable_gateway(admin: Session, url: str) -> None:
    """Turn on home access, with the administrator's machine as the gateway."""
    await save_access_settings(admin, AccessSettings(True, url, (await admin.link.hello()).machine))


@contextlib.asynccontextmanager
async def connect_home(
    admin: Session, url: str, folder: Path, tls: ssl.SSLContext | bool = True
) -> AsyncIterator[Home]:
    """Enable the gateway that runs at `url`, and close all devices afterwards."""
    await enable_gateway(admin, url)
    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0, ssl=tls)) as http:
        home = Home(admin, url, http, folder)
        try:
            yield home
        finally:
            await asyncio.gather(*(link.close() for link in home.links))
            await asyncio.gather(*(socket.close() for socket in home.sockets))


def sample_site(folder: Path) -> Path:
    """Write a one-file site in `folder`."""
    (site := folder / "site").mkdir(exist_ok=True)
    (site / "index.html").write_text("<title>Homework</title>", "utf-8")
    return site


@contextlib.asynccontextmanager
async def open_home(classroom: Classroom, limits: GatewayLimits | None = None) -> AsyncIterator[Home]:
    """Run an enabled gateway for the classroom's first machine on this event loop."""
    data = classroom.school.nodes[0].data
    async with (
        run_gateway(data, sample_site(data.parent), limits=limits) as port,
        connect_home(classroom.admin, f"http://127.0.0.1:{port}", data.parent) as home,
    ):
        yield home


async def refusal_of(call: Awaitable[Any]) -> str | None:
    """Return the code with which a call fails, or None if it succeeds."""
    try:
        await call
    except NodeRequestError as error:
        return error.code
    return None


def write_work(folder: Path, name: str, size: int = 1000) -> Path:
    """Write a file whose content depends on its name."""
    (path := folder / f"{name}.bin").write_bytes(random.Random(name).randbytes(size))
    return path
