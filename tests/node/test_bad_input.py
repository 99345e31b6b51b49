"""What a machine of the school could send to a real node's ports, and a program to its local link: dropped,
counted, told by the doctor; the node goes on, and its memory stays."""

import json
import random
import socket
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import psutil
import pytest
import zmq
from msgspec.structs import replace

from lms_desktop.doctor.command import examine
from lms_desktop.node.links import transport
from lms_desktop.node.machine import identity
from lms_desktop.node.storage import storage
from lms_desktop.protocol import peers
from lms_desktop.protocol.calls import Request, call
from lms_desktop.protocol.local import ListDropped, Status, Submit
from lms_desktop.protocol.peers import GetKnownRun, Header
from lms_desktop.trust.primitives import CurveKeys, random_bytes
from lms_desktop.trust.wire import encode
from tests.node.processes import WAIT_S, Lab, Process, until

pytestmark = pytest.mark.slow

FLOOD = 20_000
CONNECTIONS = 300
GROWTH_BYTES = 48_000_000
PORTS = ("consensus", "files")
GOSSIP = encode([6, 1])
"""A verb with too few fields."""
REQUESTS: Sequence[str] = [
    kind.__name__ for kind in vars(peers).values() if isinstance(kind, type) and issubclass(kind, Request)
]


class Impostor:
    """Speaks with the keys of a machine of the school that is switched off."""

    def __init__(self, made: Lab, machine: Process, target: Process) -> None:
        self._context = made.context
        document = json.loads((machine.data / identity.FILE).read_text())
        self._keys = CurveKeys(bytes.fromhex(document["curve"]))
        key = json.loads((target.data / identity.FILE).read_text())["curve"]
        self._server = CurveKeys(bytes.fromhex(key)).public
        self._ports = dict(zip(PORTS, (target.port, target.files_port), strict=True))
        number = json.loads((machine.data / "school.json").read_text())["machine"]
        self.header = Header(
            made.cluster_id,
            1,
            number,
            bytes.fromhex(document["incarnation"]),
            document["boot"] + 1,
            random_bytes(16),
            document["confirmed"],
        )

    def send(self, port: str, *messages: tuple[bytes, ...]) -> None:
        """Send these on one connection; the node may take them later."""
        with self._dialled(port) as dialler:
            for message in messages:
                dialler.send_multipart(message)

    def ask(self, *requests: tuple[bytes, ...]) -> None:
        """Send each when the one before is answered: of many at once the node drops all but a few."""
        with self._dialled("files") as dialler:
            for request in requests:
                dialler.send_multipart(request)
                assert dialler.poll(int(WAIT_S * 1000)), f"no answer to {request[1]!r}"
                dialler.recv_multipart()

    @contextmanager
    def _dialled(self, port: str) -> Iterator[zmq.Socket[bytes]]:
        dialler = self._context.socket(zmq.DEALER)
        monitor = dialler.get_monitor_socket(zmq.EVENT_HANDSHAKE_SUCCEEDED)
        for option, value in (
            (zmq.LINGER, 3_000),
            (zmq.SNDHWM, FLOOD),
            (zmq.CURVE_SERVERKEY, self._server),
            (zmq.CURVE_PUBLICKEY, self._keys.public),
            (zmq.CURVE_SECRETKEY, self._keys.seed),
        ):
            dialler.setsockopt(option, value)
        dialler.connect(f"tcp://127.0.0.1:{self._ports[port]}")
        try:
            assert monitor.poll(int(WAIT_S * 1000)), "no handshake"
            yield dialler
        finally:
            dialler.disable_monitor()
            monitor.close()
            dialler.close()


@pytest.fixture
def school(three: Lab) -> Lab:
    """Three voters, the third of which is switched off: its keys are the impostor's."""
    three.machines[2].kill()
    three.leader()
    return three


@pytest.fixture
def impostor(school: Lab) -> Impostor:
    return Impostor(school, school.machines[2], school.machines[0])


def dropped(machine: Process, *, of_peers: bool = True) -> dict[str, int]:
    found = machine.call(ListDropped())
    return {each.reason: each.count for each in found if each.of_machines is of_peers}


def told(machine: Process) -> str:
    """What the doctor says about messages."""
    return " ".join(each.what for each in examine(machine.data) if each.area == "messages")


def frames(header: Header, body: bytes) -> tuple[bytes, bytes]:
    return header.frame(), body


def test_a_damaged_ledger_is_told_with_what_becomes_of_it(school: Lab) -> None:
    machine = school.machines[2]
    path = machine.data / storage.FILE
    path.write_bytes(bytes(8192) + path.read_bytes()[8192:])
    path.with_name(path.name + "-wal").unlink(missing_ok=True)
    machine.start()
    until(lambda: "was damaged" in machine.alarm)
    findings = examine(machine.data)
    (aside,) = (each for each in findings if each.area == "aside")
    assert f"{storage.FILE}.damaged-" in aside.fix
    (finding,) = (each for each in findings if each.area == "ledger")
    assert "was damaged" in finding.what
    assert "fetches what it lacks" in finding.fix
    machine.kill()


@pytest.mark.parametrize("port", PORTS)
def test_what_no_machine_in_order_sends_is_dropped_counted_and_told(
    school: Lab, impostor: Impostor, port: str
) -> None:
    target, right = school.machines[0], impostor.header
    before = dropped(target)
    numbered = GOSSIP if port == "consensus" else encode([1, 16, 7])
    wrong = {
        transport.UNKNOWN_VERSION: (b"\x63" + right.frame()[1:], numbered),
        transport.OTHER_SCHOOL: frames(replace(right, cluster_id=random_bytes(32)), numbered),
        transport.OTHER_EPOCH: frames(replace(right, epoch=9), numbered),
        transport.OTHER_MACHINE: frames(replace(right, machine=2), numbered),
    }
    malformed = [
        (right.frame(),),
        (right.frame(), b"", b""),
        (right.frame(), b"\xc1"),
        (right.frame(), b"\xdd\xff\xff\xff\xff"),  # an array of four billion
        (right.frame(), b"\x91" * 5_000 + b"\x01"),
        (right.frame(), b"\x81\x01\x02"),
        (right.frame()[:20], numbered),
        frames(right, numbered),
    ]
    impostor.send(port, *wrong.values(), *malformed)

    def counted() -> bool:
        now = dropped(target)
        malformed_now = now.get(transport.MALFORMED, 0) - before.get(transport.MALFORMED, 0)
        others = all(now.get(reason, 0) > before.get(reason, 0) for reason in wrong)
        return others and malformed_now >= len(malformed)

    until(counted)
    said = told(target)
    assert "of another school" in said
    assert "does not speak" in said
    assert "as it was before it was restored or restarted" in said
    assert transport.OTHER_MACHINE in said
    assert "were dropped" in until(lambda: target.alarm), "Machines shows it"
    school.add_person(target, f"after{port}")


@pytest.mark.parametrize("port", PORTS)
def test_a_frame_beyond_the_limit_ends_its_connection_alone(
    school: Lab, impostor: Impostor, port: str
) -> None:
    target = school.machines[0]
    impostor.send(port, (impostor.header.frame(), bytes(3 << 20)))
    impostor.send(port, frames(impostor.header, b"\xc1"))
    school.add_person(target, f"large{port}")


def test_verbs_with_any_fields_do_no_harm(school: Lab, impostor: Impostor, seed: int) -> None:
    dice = random.Random(seed)
    target = school.machines[0]

    def value(depth: int) -> object:
        kind = dice.randrange(7 if depth < 3 else 5)
        small = dice.choice((0, 1, -1, 2, 255, 1 << 31, (1 << 63) - 1, -(1 << 63)))
        plain = (None, True, small, dice.randbytes(dice.choice((0, 16, 32, 40))), "x" * dice.randrange(3))
        return plain[kind] if kind < 5 else [value(depth + 1) for _ in range(dice.randrange(6))]

    consensus = [
        frames(impostor.header, encode([verb, *(value(0) for _ in range(dice.randrange(10)))]))
        for verb in (*range(17), 200)
        for _ in range(20)
    ]
    files = [
        frames(impostor.header, encode([1, [verb, *(value(0) for _ in range(dice.randrange(6)))]]))
        for verb in (*REQUESTS, "Nonsense")
        for _ in range(5)
    ]
    last = frames(replace(impostor.header, epoch=9), GOSSIP)  # once it is counted, all before it were handled
    before = dropped(target).get(transport.OTHER_EPOCH, 0)
    impostor.send("consensus", *consensus, last)
    impostor.ask(*files)
    until(lambda: dropped(target).get(transport.OTHER_EPOCH, 0) > before)
    assert target.running
    assert "failed" not in dropped(target), "each handler knows what is malformed: see the node's log"
    school.add_person(target, "afterfuzz")
    school.agree()


def test_old_messages_played_again_change_nothing(school: Lab, impostor: Impostor) -> None:
    """Votes of a term long past, in a run that a later one supersedes."""
    target = school.machines[0]
    state = target.state
    header = impostor.header
    later = replace(header, boot=header.boot + 5, nonce=random_bytes(16), confirmed=header.boot)
    votes = [frames(header, encode([1, 1, False, True, 1 << 40, 1 << 40, [1, 1]]))] * 50
    impostor.ask(frames(header, call(1, GetKnownRun(confirmed=True))), frames(later, call(2, GetKnownRun())))
    impostor.send("consensus", *votes)
    until(lambda: dropped(target).get(transport.SUPERSEDED, 0) >= 50)
    assert "its disk was set back" in told(target) or "a disk was set back" in told(target)
    school.add_person(target, "afterreplay")
    assert target.state[0] > state[0]
    school.agree()


def test_floods_are_borne_and_memory_stays(school: Lab, impostor: Impostor) -> None:
    target = school.machines[0]
    process = psutil.Process(target.process.pid)
    impostor.send("consensus", frames(impostor.header, b"\xc1"))
    before = process.memory_info().rss
    silent = []
    try:
        for number in range(CONNECTIONS):  # connected, and never a word
            silent.append(
                socket.create_connection(("127.0.0.1", (target.port, target.files_port)[number % 2]))
            )
        school.add_person(target, "withstrangers")
        for port in PORTS:
            impostor.send(port, *[frames(impostor.header, b"\xc1" * 200)] * FLOOD)
        school.add_person(target, "afterflood")
        assert process.memory_info().rss - before < GROWTH_BYTES
        files = process.num_fds()
        until(lambda: process.num_fds() < files - CONNECTIONS // 2 or process.num_fds() < CONNECTIONS)
    finally:
        for each in silent:
            each.close()


def test_the_local_link_bears_the_same(school: Lab) -> None:
    target = school.machines[0]
    link = json.loads((target.data / "link.json").read_bytes())
    keys = CurveKeys.generate()
    app = school.context.socket(zmq.DEALER)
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
            b"\x07" + call(1, Status()),
            b"\x01",
            b"\x01\xc1",
            b"\x01\xdd\xff\xff\xff\xff",
            b"\x01" + b"\x91" * 5_000,
            b"\x01" + call(0, Status()),
            b"\x01" + encode([1, 2, 3]),
            b"\x01" + encode([1, ["nonsense"]]),
            b"\x01" + call(1, Submit(b"\xc1", None, "")),
            b"\x01" + encode([1, ["RunQuery", "people", [1], -1]]),
        ):
            app.send(frame)
        app.send_multipart([b"\x01\xc1"] * 50)
        until(lambda: dropped(target, of_peers=False).get("malformed", 0) >= 54)
        assert dropped(target, of_peers=False)["of an unknown version"] >= 2
        for _ in range(5_000):
            app.send(b"\x01" + call(1, Status()))  # and never reads
        school.add_person(target, "afterapp")
    finally:
        app.close(linger=0)
    until(lambda: "of programs on this computer" in told(target))  # it has 5,000 answers to get rid of
