"""Start, stop and kill node processes on loopback ports."""

import asyncio
import atexit
import contextlib
import random
import socket
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from subprocess import PIPE, Popen, TimeoutExpired

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.connection.timeouts import UNATTENDED, ClientTimeouts
from lms_desktop.client.errors import ClientError, NodeUnreachableError
from lms_desktop.i18n import _
from lms_desktop.protocol.local import GetStatus, NodeStatus
from lms_desktop.system.logs import LOG_FOLDER, NODE_LOG
from lms_desktop.system.subprocesses import (
    start_subprocess,
    subprocess_command,
)

DEMO_TIMEOUT_S = 240.0
"""Timeout for each step. Generous, so that the demo works on a busy computer."""
STOP_TIMEOUT_S = 5.0
SHOWN_ERRORS = 3
HOST = "127.0.0.1"
PORTS = range(20_000, 32_000)


class DemoError(ClientError):
    """The demo cannot start, or one of its steps failed."""


@dataclass(slots=True)
class DemoNode:
    """One simulated computer: a node process, its data folders and a client connected to it."""

    name: str
    folder: Path
    port: int
    files_port: int
    command: tuple[str, ...]  # argv prefix that runs a node
    process: Popen[bytes] | None = None
    host: str = HOST
    timeouts: ClientTimeouts = UNATTENDED
    link: NodeClient = field(init=False)

    def __post_init__(self) -> None:
        self.link = NodeClient(self.data, self.timeouts)
        self.link.start()

    @property
    def data(self) -> Path:
        """The node's data folder."""
        return self.folder / "machine"

    @property
    def user_data(self) -> Path:
        """The app's data folder on this simulated computer."""
        return self.folder / "user"

    @property
    def pid(self) -> int | None:
        """The process ID, or None if the node is not running."""
        process = self.process
        return process.pid if process is not None and process.poll() is None else None

    @property
    def is_alive(self) -> bool:
        """Whether the node's process is running."""
        return self.pid is not None

    def start(self) -> None:
        """Start the process if it is not running, without waiting for it."""
        if self.is_alive:
            return
        self._reap()
        self.data.mkdir(parents=True, exist_ok=True)
        arguments = (
            "--embedded",  # exits when this process does
            *("--data", str(self.data)),
            *("--name", self.name),
            *("--host", self.host),
            *("--port", str(self.port)),
            *("--files-port", str(self.files_port)),
        )
        with (self.folder / "node.out").open("ab") as output:
            command = (*self.command, *arguments)
            self.process = start_subprocess(command, stdin=PIPE, stdout=output, stderr=output)

    async def wait_until_ready(self, *, timeout_s: float = DEMO_TIMEOUT_S) -> None:
        """Wait until the node responds.

        Raises:
            NodeUnreachableError: It exited or timed out. The message includes its last line of output.
        """
        hello = asyncio.ensure_future(self.link.hello(timeout_s=timeout_s))
        try:
            while not hello.done():
                await asyncio.wait({hello}, timeout=0.2)
                if not self.is_alive and not hello.done():
                    break
            if hello.done():
                hello.result()
                return
        except NodeUnreachableError:
            pass
        finally:
            hello.cancel()
            await asyncio.gather(hello, return_exceptions=True)
        raise NodeUnreachableError(
            _("Computer {name} failed to start: {output}").format(
                name=self.name, output=self._last_output_line()
            ),
            location=str(self.data),
        )

    def kill(self) -> int | None:
        """Kill the node to simulate a power cut. Returns its PID, or None if it was not running."""
        pid = self.pid
        process = self.process
        if pid is None or process is None:
            return None
        process.kill()
        self._reap()
        return pid

    def request_stop(self) -> None:
        """Start a graceful shutdown without waiting for it."""
        if self.process is not None and self.is_alive:
            assert self.process.stdin is not None
            self.process.stdin.close()

    def stop(self) -> None:
        """Stop the node gracefully, killing it after a timeout."""
        if self.process is not None and self.is_alive:
            self.request_stop()
            try:
                self.process.wait(STOP_TIMEOUT_S)
            except TimeoutExpired:
                self.process.kill()
        self._reap()

    async def restart(self) -> None:
        """Start the node and wait until it responds."""
        self.start()
        await self.wait_until_ready()

    async def status(self, *, timeout_s: float = DEMO_TIMEOUT_S) -> NodeStatus:
        """Query the node's status."""
        return await self.link.call(GetStatus(), timeout_s=timeout_s)

    def close(self) -> None:
        """Stop the node, close the client and release the ports."""
        self.stop()
        self.link.close()
        release_ports(self.port, self.files_port)

    def _reap(self) -> None:
        """Wait for the process to exit and close its stdin."""
        process = self.process
        self.process = None
        if process is not None:
            process.wait()
            assert process.stdin is not None
            process.stdin.close()

    def _last_output_line(self) -> str:
        with contextlib.suppress(OSError):
            lines = (self.folder / "node.out").read_text("utf-8", "replace").splitlines()
            if lines:
                return lines[-1]
        return _("no output.")


def close_nodes(nodes: Iterable[DemoNode]) -> None:
    """Stop all nodes in parallel."""
    all_nodes = tuple(nodes)
    for node in all_nodes:
        node.request_stop()
    for node in all_nodes:
        node.close()


def keep_logs(folder: Path) -> list[str]:
    """Copy the logs of the nodes in `folder` to a new temporary folder, which outlives the demo.

    Returns:
        Lines for the user: each node's last errors, and where the logs are. Empty if no node was started.
    """
    logs = sorted([*folder.glob("*/node.out"), *folder.glob(f"*/machine/{LOG_FOLDER}/{NODE_LOG}")])
    if not logs:
        return []
    target = Path(tempfile.mkdtemp(prefix="lms-logs-"))
    lines = []
    for log in logs:
        name = log.relative_to(folder).parts[0]
        text = log.read_text("utf-8", "replace")
        (target / f"{name}-{log.name}").write_text(text, "utf-8")
        lines += [f"{name}: {line}" for line in text.splitlines() if " ERROR " in line][-SHOWN_ERRORS:]
    return [*lines, _("The nodes' logs are in {folder}").format(folder=target)]


def create_demo_nodes(
    folder: Path,
    names: tuple[str, ...],
    *,
    command: tuple[str, ...] | None = None,
    timeouts: ClientTimeouts = UNATTENDED,
) -> tuple[DemoNode, ...]:
    """Create one stopped node per name, with its own folder and ports.

    `command` overrides the argv prefix.
    """
    ports = reserve_ports(2 * len(names))
    argv = tuple(subprocess_command("node")) if command is None else command
    return tuple(
        DemoNode(name, folder / name, ports[2 * index], ports[2 * index + 1], argv, timeouts=timeouts)
        for index, name in enumerate(names)
    )


_reserved_ports: dict[int, socket.socket] = {}
"""Nodes listen on TCP, so a UDP socket on the same port number serves as a cross-process reservation.

It also holds while the node is stopped.
"""


def reserve_ports(count: int) -> list[int]:
    """Reserve free ports below the ephemeral range until `release_ports` or process exit.

    Raises:
        DemoError: Not enough ports are free.
    """
    free: list[int] = []
    for port in random.sample(PORTS, len(PORTS)):
        if _try_reserve(port):
            free.append(port)
        if len(free) == count:
            return free
    raise DemoError(_("Not enough network ports are available."), hint=_("Close other programs."))


def release_ports(*ports: int) -> None:
    """Release ports obtained from `reserve_ports`."""
    for port in ports:
        if port in _reserved_ports:
            _reserved_ports.pop(port).close()


atexit.register(lambda: release_ports(*_reserved_ports))


def _try_reserve(port: int) -> bool:
    reservation = socket.socket(type=socket.SOCK_DGRAM)
    try:
        reservation.bind((HOST, port))
        with socket.socket() as probe:
            probe.bind((HOST, port))
    except OSError:
        reservation.close()
        return False
    _reserved_ports[port] = reservation
    return True
