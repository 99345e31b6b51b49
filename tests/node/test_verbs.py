"""The requests of the local link on a real node process: what they refuse, and what their answers hold."""

import shutil
from collections.abc import Iterator
from itertools import product
from pathlib import Path
from typing import Any

import pytest
from msgspec import Raw, structs

from lms_desktop.protocol import local
from lms_desktop.protocol.calls import Request
from lms_desktop.protocol.local import (
    CarryOut,
    Drop,
    FetchChunk,
    FetchManifest,
    FoundSchool,
    GetCommand,
    GetDecision,
    GetEntry,
    GetEnvelope,
    GetReceipt,
    Hello,
    Identify,
    ItemState,
    ListOutbox,
    ListRoom,
    PutChunk,
    PutManifest,
    RunQuery,
    SetBackup,
    StopNode,
    Submit,
)
from lms_desktop.school.people import PersonRow, PersonSetActive, WrappedKeysSet
from lms_desktop.school.school import Void
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.manifest import Manifest, chunk_hash, manifest_hash
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.trust.signed import Order
from lms_desktop.trust.wire import decode, encode
from tests.node.blobs.files import manifest_of
from tests.node.processes import WAIT_S, Lab, Process, Refused, lab, until


@pytest.fixture
def school(tmp_path: Path) -> Iterator[Lab]:
    """One machine with a school of its own."""
    with lab(tmp_path, "A") as made:
        made.add_person(made.leader(), "barrier")  # the entries of its election are applied
        yield made


def refused(machine: Process, request: object) -> str:
    """The code of the error that a call is answered with."""
    with pytest.raises(Refused) as error:
        machine.ask(request)
    return str(error.value.args[0])


def order(
    made: Lab, *, scope: bytes | None = None, key: SigningKey | None = None, **changes: Any
) -> CarryOut:
    """The administrator's order to stop, but for what is changed."""
    hello = made.machines[0].call(Hello("test", 1, 1))
    assert hello.machine is not None
    stop = structs.replace(Order(1, hello.machine, hello.nonce, encode(StopNode())), **changes)
    return CarryOut(stop.sign(scope or made.cluster_id, key or made.keys.signing).raw)


OF_EVERY_NODE = [
    each
    for each in vars(local).values()
    if isinstance(each, type)
    and issubclass(each, Request)
    and each.__module__ == local.__name__
    and not (each.__subclasses__() or issubclass(each, local.Ordered))
]


def test_arguments_of_another_shape_are_named_as_such(school: Lab) -> None:
    machine = school.machines[0]
    wrong: list[list[Any]] = [
        [[[]]],
        [-1, None, b""],
        [b"x" * 100, "y", True, None],
        [None, None],
        ["a", 1, 2, 3, 4],
    ]
    assert OF_EVERY_NODE
    for request, arguments in product(OF_EVERY_NODE, wrong):
        code = refused(machine, [request.__name__, *arguments])
        assert code == "malformed", (request, arguments, code)


def test_who_the_node_is_and_how_it_stands(school: Lab) -> None:
    machine = school.machines[0]
    hello = machine.call(Hello("0.0", 1, 9))
    assert (hello.protocol, hello.cluster_id, hello.machine) == (1, school.cluster_id, 2)
    assert (hello.machine_name, hello.school, hello.zone) == ("A", "Hill School", "Europe/Oslo")
    assert hello.rules_version == 1
    assert hello.version
    assert len(hello.nonce) == 16
    assert refused(machine, Hello("0.0", 2, 9)) == "unsupported"
    status = machine.status
    assert status.awaits is None, "the class can write"
    assert (status.unsafe, status.guest) == (0, False)
    assert (status.ahead_ms, status.forgotten) == (0, None), "no clock is ahead, and nothing was forgotten"
    assert (status.role, status.leader, status.quorum, status.alarm) == ("leader", 2, True, "")
    assert status.applied <= status.commit
    entry = machine.call(GetEntry(status.applied))
    assert entry is not None
    assert (entry.head, entry.voters) == (status.head, ((2,),))
    assert machine.call(GetEntry(status.applied + 1_000)) is None


def test_questions_are_checked_and_answered_in_pages(school: Lab) -> None:
    machine = school.machines[0]

    def page(name: str, *arguments: object, start: int = 0) -> local.RowsPage:
        return machine.call(RunQuery(name, Raw(encode(arguments)), start))

    def rows(found: local.RowsPage) -> Any:
        return decode(Any, bytes(found.rows))

    assert refused(machine, RunQuery("no_such_query", Raw(encode(())))) == "unknown"
    assert refused(machine, RunQuery("person", Raw(encode(("one",))))) == "malformed"
    assert refused(machine, RunQuery("person", Raw(encode(())))) == "malformed"
    found = page("person", 1)
    assert (found.applied, found.following) == (machine.status.applied, None)
    assert rows(found)[0][:3] == [1, "Ada Admin", "ada"]
    names = sorted(f"student-{number:02}" for number in range(12))
    for name in names:
        school.add_person(machine, name)
    rest = page("people", start=5)
    assert (rows(rest), rest.following) == (rows(page("people"))[5:], None)
    assert rows(page("people", start=10_000)) == []


def test_a_write_is_told_its_outcome_and_is_the_same_when_repeated(school: Lab) -> None:
    machine = school.machines[0]
    envelope = school.sign(WrappedKeysSet(b"wrapped again"))
    key = envelope.author, envelope.lane, envelope.seq
    item = machine.call(Submit(envelope.raw, None, "keys"))
    assert (item.key, item.kind, item.label) == (key, WrappedKeysSet.KIND, "keys")
    decided = until(lambda: machine.call(GetDecision(*key)))
    assert decided.code == 0
    entry = machine.call(GetEntry(decided.index))
    assert entry is not None
    assert entry.stamp == decided.stamp_ms
    assert machine.call(GetCommand(decided.index)) == envelope.raw
    assert [machine.call(GetCommand(none)) for none in (0, 1, decided.index + 1_000)] == [None] * 3
    again = machine.call(Submit(envelope.raw, None, "keys"))
    assert (again.state, again.code) == (ItemState.ACCEPTED, 0)
    assert (again.index, again.stamp_ms) == (decided.index, decided.stamp_ms)
    assert machine.call(ListOutbox(None)) == ()


def test_what_cannot_be_taken_is_refused_with_its_reason(school: Lab) -> None:
    machine = school.machines[0]
    envelope = school.sign(WrappedKeysSet(b"x"))
    forged = envelope.raw[:-1] + bytes([envelope.raw[-1] ^ 1])
    assert refused(machine, Submit(forged, None, "keys")) == "bad_signature"
    assert refused(machine, Submit(b"garbage", None, "keys")) == "malformed"
    signed = school.cluster_id, school.keys.signing
    nonsense = Envelope(1, bytes(16), 0, Void.KIND, encode((bytes(60_000),))).sign(*signed)
    assert refused(machine, Submit(nonsense.raw, None, "")) == "malformed"
    assert refused(machine, Submit(envelope.raw, None, "l" * 1000)) == "malformed"
    assert refused(machine, Submit(envelope.raw, random_bytes(32), "keys")) == "malformed"
    assert refused(machine, Drop(envelope.raw)) == "too_late"
    assert machine.call(GetReceipt(1, bytes(16), 0)) is None


def test_a_refusal_of_the_rules_stays_in_the_outbox_for_its_author(school: Lab) -> None:
    machine = school.machines[0]
    envelope = school.sign(PersonSetActive(99, False))
    machine.call(Submit(envelope.raw, None, "Nobody's account"))
    until(lambda: machine.call(GetDecision(envelope.author, envelope.lane, envelope.seq)))
    (item,) = machine.call(ListOutbox(1))
    assert (item.label, item.state) == ("Nobody's account", ItemState.REFUSED)
    assert machine.call(GetEnvelope(*item.key)) == envelope.raw
    assert machine.call(ListOutbox(99)) == ()


def test_a_keeper_tells_how_much_room_it_has(school: Lab, tmp_path: Path) -> None:
    (told,) = school.machines[0].call(ListRoom())
    assert told.keeper == school.machines[0].call(Hello("test", 1, 1)).machine
    assert 0 < told.room < shutil.disk_usage(tmp_path).total


def test_files_are_checked_chunk_by_chunk(school: Lab) -> None:
    machine = school.machines[0]
    data = bytes(range(256)) * 20
    manifest = manifest_of(data, 2_000)
    chunks = [data[start : start + 2_000] for start in range(0, len(data), 2_000)]
    name = manifest_hash(manifest.encode())
    assert refused(machine, PutChunk(manifest.hashes[0], chunks[1])) == "wrong_hash"
    machine.call(PutChunk(manifest.hashes[0], chunks[0]))
    assert machine.call(PutManifest(manifest.encode())) == manifest.hashes[1:]
    for chunk in chunks[1:]:
        machine.call(PutChunk(chunk_hash(chunk), chunk))
    assert machine.call(PutManifest(manifest.encode())) == ()
    raw = machine.call(FetchManifest(name))
    assert b"".join(machine.call(FetchChunk(each)) for each in Manifest.decode(raw).hashes) == data
    assert refused(machine, FetchManifest(random_bytes(32))) == "unreachable"
    assert refused(machine, PutManifest(b"\x91\x01")) == "malformed"


def test_only_an_administrators_order_for_this_run_stops_the_node(school: Lab) -> None:
    machine = school.machines[0]
    school.add_person(machine, "no-administrator")
    for changes in (
        {"key": SigningKey.generate()},
        {"author": 2},
        {"author": 3},
        {"author": 99},
        {"machine": 1},
        {"nonce": random_bytes(16)},
        {"scope": random_bytes(32)},
    ):
        assert refused(machine, order(school, **changes)) == "not_allowed", changes
    signed = Order.parse(order(school).order)
    for other in (encode(SetBackup("", 2, 3, False)), encode(["StopNode", 1])):
        altered = CarryOut(signed.signature + encode(structs.replace(signed, request=other)))
        assert refused(machine, altered) == "not_allowed", "another request than was signed"
    assert refused(machine, order(school, request=b"garbage")) == "malformed"
    assert refused(machine, StopNode()) == "unknown_verb", "it has to be signed"
    used = order(school)
    machine.call(used)
    assert machine.process.wait(WAIT_S) == 0
    machine._gone()
    machine.start()
    assert refused(machine, used) == "not_allowed"


def test_without_a_school_only_the_machine_answers(tmp_path: Path) -> None:
    made = Lab(tmp_path, "A")
    try:
        machine = made.machines[0].start()
        hello = machine.call(Hello("test", 1, 1))
        assert (hello.cluster_id, hello.machine) == (None, None)
        assert machine.role == "fresh"
        assert machine.call(Identify()).name == "A"
        assert refused(machine, RunQuery("people", Raw(encode(())))) == "unknown_verb"
        assert refused(machine, FoundSchool(b"garbage", ())) == "malformed"
        unsigned = bytes(64) + encode(Order(1, 1, bytes(16), encode(StopNode())))
        assert refused(machine, CarryOut(unsigned)) == "not_allowed"
        with pytest.raises(Refused, match="no such person"):
            made.found(machine, PersonSetActive(99, False))
        assert machine.call(Hello("test", 1, 1)).cluster_id is None
        made.found(machine)
        assert machine.rows(PersonRow, "person", 1)[0].login == "ada"
    finally:
        made.close()
