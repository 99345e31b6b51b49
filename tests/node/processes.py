"""Node processes on loopback for tests, each with its data folder, and a plain client of their local
links."""

import json
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from typing import TypeVar

import msgspec
import zmq

from lms_desktop import files
from lms_desktop.client.link import R
from lms_desktop.config import Provisioning, Seed
from lms_desktop.demo.seats import free_ports, give_back
from lms_desktop.protocol.calls import A, Request, read_answer
from lms_desktop.protocol.local import (
    VERSION,
    CarryOut,
    FoundSchool,
    GetDecision,
    Hello,
    Identify,
    JoinSchool,
    NodeStatus,
    Ordered,
    RunQuery,
    Status,
    Submit,
    replies_in,
)
from lms_desktop.school.machines import TokenAdd
from lms_desktop.school.people import PersonAdd, PersonRename, Role, WrappedKeysSet
from lms_desktop.school.queries import Arguments
from lms_desktop.school.rulebook import newest_rules
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.genesis import FirstAdministrator, Genesis
from lms_desktop.trust.keyring import PersonKeys, token_keys
from lms_desktop.trust.primitives import CurveKeys, SealingKey, SigningKey, random_bytes
from lms_desktop.trust.signed import Order
from lms_desktop.trust.wire import encode

WAIT_S = 90.0
LOOK_MS = 200
T = TypeVar("T")


class Refused(Exception):
    """The node answered a call with an error code."""


class Process:
    """One machine: its folder, ports and, while it runs, its node process, which `module` runs."""

    def __init__(self, folder: Path, context: "zmq.Context[zmq.Socket[bytes]]", module: str = "") -> None:
        self.data = folder / "machine"
        self.data.mkdir(parents=True)
        self.name = folder.name
        self._module = module
        self.host = "127.0.0.1"
        self.port, self.files_port = free_ports(2)
        self._context = context
        self._process: subprocess.Popen[bytes] | None = None
        self._socket: zmq.Socket[bytes] | None = None
        self._link = b""
        self._numbers = count(1)

    def start(
        self, *more: str, ahead_ms: int = 0, module: str = "", program: Sequence[str] = ()
    ) -> "Process":
        """Start the node; `ahead_ms` turns its clock, `module` is another module that runs one, `program` the
        command line of another `lms-desktop`."""
        if self._process is not None:  # what a killed node left; another's that runs here stays
            files.remove(self.data / "link.json", missing_ok=True)
        launcher = ["-m", "tests.node.launch", str(ahead_ms)] if ahead_ms else ["-m", "lms_desktop", "node"]
        launcher = ["-m", module or self._module] if module or self._module else launcher
        command = [*program, "node"] if program else [sys.executable, *launcher]
        self._process = subprocess.Popen(
            [*command, *self.arguments, *more],
            stdin=subprocess.PIPE,
            stderr=subprocess.PIPE,
            cwd=Path(__file__).resolve().parents[2],
        )
        return self

    @property
    def arguments(self) -> list[str]:
        return [
            *("--data", str(self.data), "--name", self.name, "--host", self.host),
            *("--port", str(self.port), "--files-port", str(self.files_port)),
        ]

    @property
    def process(self) -> subprocess.Popen[bytes]:
        assert self._process is not None
        return self._process

    @property
    def running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def move(self, host: str) -> None:
        """Give it another address, and other ports, before it is started again."""
        self.host = host
        self.port, self.files_port = free_ports(2)

    def kill(self) -> None:
        """Cut the power."""
        self.process.kill()
        self._gone()

    def stop(self) -> None:
        """Ask it to end, as a service manager does."""
        self.process.terminate()
        self._gone()

    def refusal(self) -> str:
        """The last line on standard error of a node that does not start, though its input stays open."""
        self.process.wait(WAIT_S)
        _, errors = self.process.communicate(timeout=WAIT_S)
        assert self.process.returncode in (1, 78), errors
        return errors.decode().strip().splitlines()[-1]

    def end_input(self) -> None:
        """What happens to an embedded node's standard input when its app ends."""
        assert self.process.stdin is not None
        self.process.stdin.close()
        self.process.wait(WAIT_S)

    def _gone(self) -> None:
        self.process.wait(WAIT_S)
        for stream in (self.process.stdin, self.process.stderr):
            if stream is not None:
                stream.close()
        if self._socket is not None:
            self._socket.close(linger=0)
            self._socket = None

    def call(self, request: Request[A], timeout_s: float = WAIT_S) -> A:
        """Ask the node, again where it begins again meanwhile; raises Refused with the code it answered."""
        return read_answer(request, self.ask(request, timeout_s))

    def ask(self, request: object, timeout_s: float = WAIT_S) -> msgspec.Raw:
        """`call` of what need not be a request."""
        deadline = time.monotonic() + timeout_s
        while time.monotonic() < deadline:
            socket = self._socket if self._socket and not self._listens_anew() else self._connect()
            number = next(self._numbers)
            socket.send(VERSION + encode((number, request)))
            while not self._listens_anew() and time.monotonic() < deadline:
                if not socket.poll(LOOK_MS):
                    continue
                for reply in replies_in(socket.recv()):
                    if reply.number == number:
                        if reply.refusal is not None:
                            raise Refused(reply.refusal.code, reply.refusal.words)
                        return reply.answer
        raise TimeoutError(f"{self.name} did not answer {request}")

    def rows(self, row: type[R], name: str, *arguments: Arguments) -> list[R]:
        """The rows of a query, from its first page."""
        return list(self.call(RunQuery(name, msgspec.Raw(encode(arguments)))).read(row))

    def _read_link(self) -> bytes:
        """Where the node listens for apps, as it says itself; empty while it does not."""
        try:
            return files.read(self.data / "link.json")
        except FileNotFoundError:
            return b""

    def _listens_anew(self) -> bool:
        """Whether the node says that it listens elsewhere than this socket is connected to."""
        return self._read_link() not in (b"", self._link)

    def _connect(self) -> zmq.Socket[bytes]:
        if self._socket is not None:
            self._socket.close(linger=0)
        until(lambda: self._read_link() or not self.running)
        self._link = self._read_link()
        link = json.loads(self._link)
        keys = CurveKeys.generate()
        socket = self._context.socket(zmq.DEALER)
        socket.setsockopt(zmq.LINGER, 0)
        socket.setsockopt(zmq.CURVE_SERVERKEY, bytes.fromhex(link["public"]))
        socket.setsockopt(zmq.CURVE_PUBLICKEY, keys.public)
        socket.setsockopt(zmq.CURVE_SECRETKEY, keys.seed)
        socket.connect(f"tcp://127.0.0.1:{link['port']}")
        self._socket = socket
        return socket

    @property
    def role(self) -> str:
        return self.status.role

    @property
    def votes(self) -> bool:
        """Whether it is a voter. On a busy machine any voter may be elected at any time."""
        return self.role in ("leader", "voter")

    @property
    def alarm(self) -> str:
        return self.status.alarm

    @property
    def status(self) -> NodeStatus:
        return self.call(Status())

    @property
    def number(self) -> int | None:
        """Its number in its school."""
        return self.call(Hello("test", 1, 1)).machine

    @property
    def state(self) -> tuple[int, bytes, bytes]:
        """Applied index, head, verdict digest."""
        status = self.status
        return status.applied, status.head, status.digest


class Lab:
    """A school on several node processes, and its administrator's keys."""

    def __init__(self, folder: Path, names: str, module: str = "") -> None:
        self.context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self.folder = folder
        self._module = module
        self.machines = [Process(folder / name, self.context, module) for name in names]
        self.keys = PersonKeys.generate()
        self.genesis: Genesis | None = None

    @property
    def cluster_id(self) -> bytes:
        assert self.genesis is not None
        return self.genesis.cluster_id

    def add(self, name: str) -> Process:
        """Another machine, not started."""
        process = Process(self.folder / name, self.context, self._module)
        self.machines.append(process)
        return process

    def found(self, machine: Process, *refused: Command) -> None:
        """Found a school on a running machine; with a command that is `refused` there is none."""
        self.genesis = Genesis.create(
            self.keys.signing,
            rules_version=newest_rules(),
            school="Hill School",
            zone="Europe/Oslo",
            administrator=FirstAdministrator(self.keys.signing.public, self.keys.sealing.public),
            machine=machine.call(Identify()),
            recovery_public=SealingKey.generate().public,
        )
        commands = (PersonRename(1, "Ada Admin", "ada"), WrappedKeysSet(b"wrapped"), *refused)
        machine.call(FoundSchool(self.genesis.raw, tuple(self.sign(command).raw for command in commands)))

    def sign(self, command: Command) -> Envelope:
        """The administrator's envelope, in a lane of its own."""
        return Envelope(1, random_bytes(16), 0, command.KIND, command.body()).sign(
            self.cluster_id, self.keys.signing
        )

    def order(self, machine: Process, request: Ordered) -> CarryOut:
        """The administrator's signed order to a running node."""
        about = machine.call(Hello("test", 1, 1))
        assert about.machine is not None
        order = Order(1, about.machine, about.nonce, encode(request))
        return CarryOut(order.sign(self.cluster_id, self.keys.signing).raw)

    def write(self, machine: Process, command: Command) -> int:
        """Hand a command in on a machine and wait until it is applied there; returns the outcome's code."""
        envelope = self.sign(command)
        machine.call(Submit(envelope.raw, None, ""))
        outcome = until(lambda: machine.call(GetDecision(envelope.author, envelope.lane, envelope.seq)))
        return outcome.code

    def add_person(self, machine: Process, login: str) -> None:
        code = self.write(machine, PersonAdd(login, login, Role.STUDENT, SigningKey.generate().public))
        assert code == 0

    def provisioning(self, machine: Process, *, known: bool = True) -> bytes:
        """A provisioning file with a new token; `known` False: one that the school never heard of."""
        token = random_bytes(32)
        signing, curve = token_keys(token)
        if known:
            expires = time.time_ns() // 1_000_000 + 86_400_000
            assert self.write(machine, TokenAdd("lab", signing.public, curve.public, 10, expires)) == 0
        key = CurveKeys(bytes.fromhex(json.loads((machine.data / "machine.key").read_text())["curve"])).public
        seed = Seed("127.0.0.1", machine.port, machine.files_port, key)
        return Provisioning(self.cluster_id, (seed,), token).to_json()

    def open(self) -> "Lab":
        """Start all, found on the first, let the others join, and wait until all vote."""
        first, *others = [machine.start() for machine in self.machines]
        self.found(first)
        if others:
            file = self.provisioning(first)
            for other in others:
                other.call(JoinSchool(file))
            until(lambda: all(machine.votes for machine in self.machines))
        return self

    def leader(self) -> Process:
        """The running machine that leads, once there is one."""
        return until(
            lambda: next((each for each in self.machines if each.running and each.role == "leader"), None)
        )

    def agree(self, at_least: int = 0) -> int:
        """Wait until all running machines have the same applied index, head and digest; returns the index."""

        def same() -> int:
            states = {machine.state for machine in self.machines if machine.running}
            applied, _, _ = states.pop()
            return 0 if states or applied < at_least else applied

        return until(same)

    def close(self) -> None:
        for machine in self.machines:
            if machine.running:
                machine.kill()
            elif machine._process is not None:
                machine._gone()
            give_back(machine.port, machine.files_port)
        self.context.destroy(linger=0)


@contextmanager
def lab(folder: Path, names: str, module: str = "") -> Iterator[Lab]:
    """Machines of these one-letter names, with a school on them."""
    made = Lab(folder, names, module)
    try:
        yield made.open()
    finally:
        made.close()


def until(condition: Callable[[], T | None], seconds: float = WAIT_S) -> T:
    """Wait until it gives something true, and return that; fails at the deadline."""
    deadline = time.monotonic() + seconds
    while not (found := condition()):
        assert time.monotonic() < deadline, "the condition did not come true in time"
        time.sleep(0.02)
    return found
