"""Malformed input to a real node is dropped, counted and reported, without a crash or memory growth."""

import json
import random
import socket
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import psutil
import pytest
import zmq
from msgspec.structs import replace

from lms_desktop.doctor.checks import run_checks
from lms_desktop.node.machine import identity
from lms_desktop.node.storage import log_storage
from lms_desktop.node.transport import peer_transport
from lms_desktop.protocol import peers
from lms_desktop.protocol.local import VERSION, GetStatus, ListDropCounts, Submit
from lms_desktop.protocol.peers import GetKnownBoot, Header
from lms_desktop.protocol.rpc import Request, encode_call
from lms_desktop.trust.primitives import CurveKeys, random_bytes
from lms_desktop.wire import encode
from tests.node.processes import NodeProcess, ProcessCluster
from tests.support.polling import until
from tests.support.timeouts import WAIT_S

pytestmark = pytest.mark.slow

FLOOD = 20_000
CONNECTIONS = 300
GROWTH_BYTES = 48_000_000
PORTS = ("consensus", "files")
GOSSIP = encode([6, 1])
"""A message with too few fields."""
REQUESTS: Sequence[str] = [
    kind.__name__ for kind in vars(peers).values() if isinstance(kind, type) and issubclass(kind, Request)
]


class Impostor:
    """Sends messages with the keys of a cluster member that is offline."""

    def __init__(self, cluster: ProcessCluster, machine: NodeProcess, target: NodeProcess) -> None:
        self._context = cluster.context
        document = json.loads((machine.data / identity.KEY_FILE).read_text())
        self._keys = CurveKeys(bytes.fromhex(document["curve"]))
        key = json.loads((target.data / identity.KEY_FILE).read_text())["curve"]
        self._server = CurveKeys(bytes.fromhex(key)).public
        self._ports = dict(zip(PORTS, (target.port, target.files_port), strict=True))
        number = json.loads((machine.data / "school.json").read_text())["machine"]
        self.header = Header(
            cluster.cluster_id,
            1,
            number,
            bytes.fromhex(document["incarnation"]),
            document["boot"] + 1,
            random_bytes(16),
            document["confirmed"],
        )

    def send(self, port: str, *messages: tuple[bytes, ...]) -> None:
        """Send messages on one connection without waiting for them to be handled."""
        with self._connected(port) as dealer:
            for message in messages:
                dealer.send_multipart(message)

    def request(self, *requests: tuple[bytes, ...]) -> None:
        """Send requests one at a time, because the node drops excess concurrent ones."""
        with self._connected("files") as dealer:
            for request in requests:
                dealer.send_multipart(request)
                assert dealer.poll(int(WAIT_S * 1000)), f"no response to {request[1]!r}"
                dealer.recv_multipart()

    @contextmanager
    def _connected(self, port: str) -> Iterator[zmq.Socket[bytes]]:
        dealer = self._context.socket(zmq.DEALER)
        monitor = dealer.get_monitor_socket(zmq.EVENT_HANDSHAKE_SUCCEEDED)
        for option, value in (
            (zmq.LINGER, 3_000),
            (zmq.SNDHWM, FLOOD),
            (zmq.CURVE_SERVERKEY, self._server),
            (zmq.CURVE_PUBLICKEY, self._keys.public),
            (zmq.CURVE_SECRETKEY, self._keys.seed),
        ):
            dealer.setsockopt(option, value)
        dealer.connect(f"tcp://127.0.0.1:{self._ports[port]}")
        try:
            assert monitor.poll(int(WAIT_S * 1000)), "no handshake"
            yield dealer
        finally:
            dealer.disable_monitor()
            monitor.close()
            dealer.close()


@pytest.fixture
def cluster(three_nodes: ProcessCluster) -> ProcessCluster:
    """Three voters. The third is offline, and the impostor uses its keys."""
    three_nodes.machines[2].kill()
    three_nodes.leader()
    return three_nodes


@pytest.fixture
def impostor(cluster: ProcessCluster) -> Impostor:
    return Impostor(cluster, cluster.machines[2], cluster.machines[0])


def dropped(machine: NodeProcess, *, of_peers: bool = True) -> dict[str, int]:
    counts = machine.call(ListDropCounts())
    return {item.reason: item.count for item in counts if item.from_peers is of_peers}


def doctor_report(machine: NodeProcess) -> str:
    """Return the doctor's findings about dropped messages."""
    return " ".join(item.what for item in run_checks(machine.data) if item.area == "messages")


def frames(header: Header, body: bytes) -> tuple[bytes, bytes]:
    return header.frame(), body


def test_doctor_reports_corrupt_ledger_and_its_recovery(cluster: ProcessCluster) -> None:
    machine = cluster.machines[2]
    path = machine.data / log_storage.LEDGER_FILE
    path.write_bytes(bytes(8192) + path.read_bytes()[8192:])
    path.with_name(path.name + "-wal").unlink(missing_ok=True)
    machine.start()
    until(lambda: "was damaged" in machine.alarm)
    findings = run_checks(machine.data)
    (quarantined,) = (item for item in findings if item.area == "quarantine")
    assert f"{log_storage.LEDGER_FILE}.damaged-" in quarantined.fix
    (finding,) = (item for item in findings if item.area == "ledger_corrupt")
    assert "was damaged" in finding.what
    assert "repairs itself" in finding.fix
    machine.kill()


@pytest.mark.parametrize("port", PORTS)
def test_invalid_messages_are_dropped_counted_and_reported(
    cluster: ProcessCluster, impostor: Impostor, port: str
) -> None:
    target, valid_header = cluster.machines[0], impostor.header
    before = dropped(target)
    body = GOSSIP if port == "consensus" else encode([1, 16, 7])
    invalid = {
        peer_transport.UNKNOWN_VERSION: (b"\x63" + valid_header.frame()[1:], body),
        peer_transport.WRONG_CLUSTER: frames(replace(valid_header, cluster_id=random_bytes(32)), body),
        peer_transport.WRONG_EPOCH: frames(replace(valid_header, epoch=9), body),
        peer_transport.SPOOFED_SENDER: frames(replace(valid_header, machine=2), body),
    }
    malformed = [
        (valid_header.frame(),),
        (valid_header.frame(), b"", b""),
        (valid_header.frame(), b"\xc1"),
        (valid_header.frame(), b"\xdd\xff\xff\xff\xff"),  # An array of four billion items.
        (valid_header.frame(), b"\x91" * 5_000 + b"\x01"),
        (valid_header.frame(), b"\x81\x01\x02"),
        (valid_header.frame()[:20], body),
        frames(valid_header, body),
    ]
    impostor.send(port, *invalid.values(), *malformed)

    def counted() -> bool:
        now = dropped(target)
        malformed_now = now.get(peer_transport.MALFORMED, 0) - before.get(peer_transport.MALFORMED, 0)
        others = all(now.get(reason, 0) > before.get(reason, 0) for reason in invalid)
        return others and malformed_now >= len(malformed)

    until(counted)
    report = doctor_report(target)
    assert "another school's ID" in report
    assert "unsupported protocol version" in report
    assert "missed a restore or recovery" in report
    assert peer_transport.SPOOFED_SENDER in report
    assert "were dropped" in until(lambda: target.alarm), "the Computers page shows the alarm"
    cluster.add_person(target, f"after{port}")


@pytest.mark.parametrize("port", PORTS)
def test_oversized_frame_closes_only_its_connection(
    cluster: ProcessCluster, impostor: Impostor, port: str
) -> None:
    target = cluster.machines[0]
    impostor.send(port, (impostor.header.frame(), bytes(3 << 20)))
    impostor.send(port, frames(impostor.header, b"\xc1"))
    cluster.add_person(target, f"large{port}")


def test_fuzzed_messages_do_not_crash_handlers(
    cluster: ProcessCluster, impostor: Impostor, seed: int
) -> None:
    rng = random.Random(seed)
    target = cluster.machines[0]

    def value(depth: int) -> object:
        kind = rng.randrange(7 if depth < 3 else 5)
        small = rng.choice((0, 1, -1, 2, 255, 1 << 31, (1 << 63) - 1, -(1 << 63)))
        plain = (None, True, small, rng.randbytes(rng.choice((0, 16, 32, 40))), "x" * rng.randrange(3))
        return plain[kind] if kind < 5 else [value(depth + 1) for _ in range(rng.randrange(6))]

    consensus = [
        frames(impostor.header, encode([message_type, *(value(0) for _ in range(rng.randrange(10)))]))
        for message_type in (*range(17), 200)
        for _ in range(20)
    ]
    files = [
        frames(impostor.header, encode([1, [message_type, *(value(0) for _ in range(rng.randrange(6)))]]))
        for message_type in (*REQUESTS, "Nonsense")
        for _ in range(5)
    ]
    last = frames(replace(impostor.header, epoch=9), GOSSIP)  # A barrier: it is counted after all the others.
    before = dropped(target).get(peer_transport.WRONG_EPOCH, 0)
    impostor.send("consensus", *consensus, last)
    impostor.request(*files)
    until(lambda: dropped(target).get(peer_transport.WRONG_EPOCH, 0) > before)
    assert target.running
    assert "failed" not in dropped(target), "a handler raised an unexpected exception; see the node's log"
    cluster.add_person(target, "afterfuzz")
    cluster.wait_for_convergence()


def test_replayed_messages_are_ignored(cluster: ProcessCluster, impostor: Impostor) -> None:
    """The messages are vote requests from an old term and a superseded boot."""
    target = cluster.machines[0]
    state = target.state
    header = impostor.header
    later = replace(header, boot=header.boot + 5, nonce=random_bytes(16), confirmed=header.boot)
    votes = [frames(header, encode([1, 1, False, True, 1 << 40, 1 << 40, [1, 1]]))] * 50
    impostor.request(
        frames(header, encode_call(1, GetKnownBoot(confirmed=True))),
        frames(later, encode_call(2, GetKnownBoot())),
    )
    impostor.send("consensus", *votes)
    until(lambda: dropped(target).get(peer_transport.SUPERSEDED, 0) >= 50)
    assert "rolled back or cloned" in doctor_report(target)
    cluster.add_person(target, "afterreplay")
    assert target.state[0] > state[0]
    cluster.wait_for_convergence()


def test_flood_does_not_stop_node_or_grow_memory(cluster: ProcessCluster, impostor: Impostor) -> None:
    target = cluster.machines[0]
    process = psutil.Process(target.process.pid)
    impostor.send("consensus", frames(impostor.header, b"\xc1"))
    before = process.memory_info().rss
    idle_sockets = []
    try:
        for number in range(CONNECTIONS):
            idle_sockets.append(
                socket.create_connection(("127.0.0.1", (target.port, target.files_port)[number % 2]))
            )
        cluster.add_person(target, "withstrangers")
        for port in PORTS:
            impostor.send(port, *[frames(impostor.header, b"\xc1" * 200)] * FLOOD)
        cluster.add_person(target, "afterflood")
        assert process.memory_info().rss - before < GROWTH_BYTES
        files = process.num_fds()
        until(lambda: process.num_fds() < files - CONNECTIONS // 2 or process.num_fds() < CONNECTIONS)
    finally:
        for item in idle_sockets:
            item.close()


def test_local_api_tolerates_malformed_input(cluster: ProcessCluster) -> None:
    target = cluster.machines[0]
    link = json.loads((target.data / "link.json").read_bytes())
    keys = CurveKeys.generate()
    app = cluster.context.socket(zmq.DEALER)
    for option, value in (
        (zmq.LINGER, 3_000),
        (zmq.CURVE_SERVERKEY, bytes.fromhex(link["public"])),
        (zmq.CURVE_PUBLICKEY, keys.public),
        (zmq.CURVE_SECRETKEY, keys.seed),
    ):
        app.setsockopt(option, value)
    app.connect(f"tcp://127.0.0.1:{link['port']}")
    try:
        for frame in (
            b"",
            b"\x07" + encode_call(1, GetStatus()),
            VERSION,
            VERSION + b"\xc1",
            VERSION + b"\xdd\xff\xff\xff\xff",
            VERSION + b"\x91" * 5_000,
            VERSION + encode_call(0, GetStatus()),
            VERSION + encode([1, 2, 3]),
            VERSION + encode([1, ["nonsense"]]),
            VERSION + encode_call(1, Submit(b"\xc1", None, "")),
            VERSION + encode([1, ["RunQuery", "list_people", [1], -1]]),
        ):
            app.send(frame)
        app.send_multipart([VERSION + b"\xc1"] * 50)
        until(lambda: dropped(target, of_peers=False).get("malformed", 0) >= 54)
        assert dropped(target, of_peers=False)["unknown version"] >= 2
        for _ in range(5_000):
            app.send(VERSION + encode_call(1, GetStatus()))  # The replies are never read.
        cluster.add_person(target, "afterapp")
    finally:
        app.close(linger=0)
    # The node first has to drain 5,000 replies.
    until(lambda: "from programs on this computer" in doctor_report(target))
