"""Three node processes on loopback, and a client of their local links."""

import contextlib
import json
import subprocess
import sys
import time
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import psutil
import zmq

from lms_desktop.demo.seats import free_ports
from lms_desktop.node.machine import identity as identities
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.calls import A, Request, call, read_answer
from lms_desktop.protocol.consensus import (
    Configuration,
    Entry,
    HardState,
    Server,
    encode_configuration,
)
from lms_desktop.protocol.local import VERSION, replies_in
from lms_desktop.trust.primitives import CurveKeys
from lms_desktop.trust.wire import encode
from tests.bench.plan import GetLeader, Machine, Plan, Propose

ROOT = Path(__file__).resolve().parents[2]
WAIT_S = 30.0
ACCEPTED = encode(0)


class NotAccepted(RuntimeError):
    """A command was refused: where another machine leads by now, all that is under way is."""


class Client:
    """One connection to one node's local link: a DEALER, many requests under way."""

    def __init__(self, context: "zmq.Context[zmq.Socket[bytes]]", folder: Path) -> None:
        link = json.loads((folder / "link.json").read_bytes())
        keys = CurveKeys.generate()
        self._socket = context.socket(zmq.DEALER)
        for option, value in (
            (zmq.LINGER, 0),
            (zmq.SNDHWM, 4096),
            (zmq.RCVHWM, 4096),
            (zmq.CURVE_SERVERKEY, bytes.fromhex(link["public"])),
            (zmq.CURVE_PUBLICKEY, keys.public),
            (zmq.CURVE_SECRETKEY, keys.seed),
        ):
            self._socket.setsockopt(option, value)
        self._socket.connect(f"tcp://127.0.0.1:{link['port']}")
        self._number = 0

    def close(self) -> None:
        self._socket.close(linger=0)

    def ask(self, request: Request[A], timeout_s: float = WAIT_S) -> A | None:
        """The answer to a request; None when none comes in time."""
        self._number += 1
        self._socket.send(VERSION + call(self._number, request))
        if not self._socket.poll(int(timeout_s * 1000)):
            return None
        (reply,) = replies_in(self._socket.recv())
        assert (reply.number, reply.refusal) == (self._number, None)
        return read_answer(request, reply.answer)

    def load(self, payloads: Iterator[bytes], outstanding: int, seconds: float) -> tuple[float, list[float]]:
        """Keep `outstanding` commands under way; returns commits per second and each one's latency in s."""
        socket_, clock = self._socket, time.perf_counter
        sent: deque[float] = deque()  # answers come in the order of the requests
        latencies: list[float] = []

        def send(count: int) -> None:
            """Each command is a frame; those that may leave now leave in one message."""
            for left in range(count, 0, -1):
                self._number += 1
                sent.append(clock())
                frame = VERSION + call(self._number, Propose(next(payloads)))
                socket_.send(frame, zmq.SNDMORE if left > 1 else 0)

        def receive() -> int:
            """Take the answers that are there, one at least; how many."""
            before = len(latencies)
            if not socket_.poll(int(WAIT_S * 1000)):
                raise RuntimeError("a command was not answered")
            with contextlib.suppress(zmq.Again):
                while True:
                    for reply in replies_in(socket_.recv(zmq.NOBLOCK)):
                        if bytes(reply.answer) != ACCEPTED:
                            raise NotAccepted(f"a command was not accepted: {reply}")
                        latencies.append(clock() - sent.popleft())
            return len(latencies) - before

        send(outstanding)
        start = clock()
        while clock() - start < seconds:
            send(receive())
        elapsed = clock() - start
        done = len(latencies)
        while sent:
            receive()
        return done / elapsed, latencies


class Cluster:
    """Three nodes that all vote. `entries` is their log before the first start, without the configuration."""

    def __init__(self, folder: Path, mode: str, numbers: Sequence[int]) -> None:
        self._folder = folder
        ports = iter(free_ports(2 * len(numbers)))
        self.plan = Plan(
            mode, tuple(_machine(folder / str(each), each, next(ports), next(ports)) for each in numbers)
        )
        self._plan_file = folder / "plan.json"
        self._plan_file.write_text(json.dumps(self.plan.to_json()), encoding="ascii")
        self._context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self._processes: dict[int, subprocess.Popen[bytes]] = {}

    def configuration(self, admitted: int) -> bytes:
        """The payload of the entry that makes all three vote."""
        servers = [Server(each.number, bytes.fromhex(each.incarnation)) for each in self.plan.machines]
        return encode_configuration(Configuration.of(servers), admitted)

    def write(self, entries: Sequence[Entry], machines: Sequence[Machine] = ()) -> None:
        """Give these nodes, or all, this log, committed."""
        for machine in machines or self.plan.machines:
            storage = Storage.open(Path(machine.folder))
            storage.adopt(bytes.fromhex(machine.incarnation))
            storage.write(HardState(term=1, commit=len(entries)), None, entries)
            storage.commit()
            storage.close()

    def start(self, number: int) -> None:
        """Start a node that is not running."""
        machine = next(each for each in self.plan.machines if each.number == number)
        (Path(machine.folder) / "link.json").unlink(missing_ok=True)
        self._processes[number] = subprocess.Popen(
            [sys.executable, "-m", "tests.bench.cluster_node", str(self._plan_file), str(number)], cwd=ROOT
        )

    def start_all(self) -> None:
        for machine in self.plan.machines:
            self.start(machine.number)

    def client(self, number: int) -> Client:
        """A new connection to a node, once it has announced its link."""
        folder = Path(next(each for each in self.plan.machines if each.number == number).folder)
        deadline = time.monotonic() + WAIT_S
        while not (folder / "link.json").exists():
            if time.monotonic() > deadline or self._processes[number].poll() is not None:
                raise RuntimeError(f"node {number} did not start")
            time.sleep(0.01)
        return Client(self._context, folder)

    def leader(self) -> int:
        """The number of the leader, once all running nodes name the same."""
        clients = {number: self.client(number) for number in self._processes}
        try:
            deadline = time.monotonic() + WAIT_S
            while time.monotonic() < deadline:
                named = {client.ask(GetLeader(), 1.0) for client in clients.values()}
                (leader, *others) = named
                if leader is not None and not others:
                    return leader
                time.sleep(0.05)
        finally:
            for client in clients.values():
                client.close()
        raise RuntimeError("no leader was elected")

    def kill(self, number: int) -> None:
        """SIGKILL, and wait until it is gone."""
        process = self._processes.pop(number)
        process.kill()
        process.wait()

    def memory_mb(self) -> float:
        """Resident memory of the largest node, in MB."""
        return max(psutil.Process(each.pid).memory_info().rss for each in self._processes.values()) / 1e6

    def cpu_s(self) -> float:
        """Processor time of all nodes since they started, in s."""
        return cpu_s(self._processes.values())

    def close(self) -> None:
        for process in self._processes.values():
            process.terminate()
        for process in self._processes.values():
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(10)
            process.kill()
            process.wait()
        self._context.destroy(linger=0)


def _machine(folder: Path, number: int, port: int, files_port: int) -> Machine:
    """Make a machine's folder with its key."""
    folder.mkdir()
    identity = identities.start(folder)
    return Machine(
        number,
        identity.curve.public.hex(),
        identity.incarnation.hex(),
        port,
        files_port,
        str(folder),
    )


def cpu_s(processes: "Iterable[subprocess.Popen[bytes]]") -> float:
    """Processor time that these have taken together, in s."""
    times = (psutil.Process(each.pid).cpu_times() for each in processes)
    return sum(each.user + each.system for each in times)
