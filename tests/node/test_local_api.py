"""The local API of a real node process: responses and error codes."""

import shutil
from collections.abc import Iterator
from itertools import product
from pathlib import Path
from typing import Any

import pytest
from msgspec import Raw, structs

from lms_desktop import __version__
from lms_desktop.protocol import local
from lms_desktop.protocol.local import (
    PROTOCOLS,
    ConfigureBackup,
    CreateSchool,
    Drop,
    FetchChunk,
    FetchManifest,
    GetCommand,
    GetCommandResult,
    GetEntry,
    GetEnvelope,
    GetIdentity,
    GetReceipt,
    Hello,
    ItemState,
    ListOutbox,
    ListStorageSpace,
    PutChunk,
    PutManifest,
    RunAdminRequest,
    RunQuery,
    StopNode,
    Submit,
)
from lms_desktop.protocol.rpc import Request
from lms_desktop.school.machines.lifecycle import Void
from lms_desktop.school.people.people import PersonSetActive, WrappedKeysSet, get_person
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.manifest import Manifest, chunk_hash, manifest_hash
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.trust.signed import SignedRequest
from lms_desktop.wire import RULES_VERSION, decode, encode
from tests.node.blobs.files import manifest_of
from tests.node.processes import CallRejectedError, NodeProcess, ProcessCluster, process_cluster
from tests.support.polling import until
from tests.support.timeouts import WAIT_S


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[ProcessCluster]:
    """A single-node cluster."""
    with process_cluster(tmp_path, "A") as running:
        running.add_person(running.leader(), "barrier")  # Waits until the election's entries are applied.
        yield running


def rejection_code(machine: NodeProcess, request: object) -> str:
    """Send a request that must fail, and return its error code."""
    with pytest.raises(CallRejectedError) as error:
        machine.call_raw(request)
    return str(error.value.args[0])


def signed_stop_request(
    cluster: ProcessCluster, *, scope: bytes | None = None, key: SigningKey | None = None, **changes: Any
) -> RunAdminRequest:
    """Return the administrator's signed stop request, with optional overrides."""
    hello = cluster.machines[0].call(Hello(__version__, *PROTOCOLS))
    assert hello.machine is not None
    stop = structs.replace(SignedRequest(1, hello.machine, hello.nonce, encode(StopNode())), **changes)
    return RunAdminRequest(stop.sign(scope or cluster.cluster_id, key or cluster.keys.signing).raw)


UNPRIVILEGED_REQUESTS = [
    item
    for item in vars(local).values()
    if isinstance(item, type)
    and issubclass(item, Request)
    and item.__module__ == local.__name__
    and not (item.__subclasses__() or issubclass(item, local.AdminRequest))
]


def test_wrongly_typed_arguments_are_rejected_as_malformed(cluster: ProcessCluster) -> None:
    machine = cluster.machines[0]
    bad_arguments: list[list[Any]] = [
        [[[]]],
        [-1, None, b""],
        [b"x" * 100, "y", True, None],
        [None, None],
        ["a", 1, 2, 3, 4],
    ]
    assert UNPRIVILEGED_REQUESTS
    for request, arguments in product(UNPRIVILEGED_REQUESTS, bad_arguments):
        code = rejection_code(machine, [request.__name__, *arguments])
        assert code == "malformed", (request, arguments, code)


def test_hello_and_status_describe_the_node(cluster: ProcessCluster) -> None:
    machine = cluster.machines[0]
    hello = machine.call(Hello(__version__, 1, 9))
    assert (hello.protocol, hello.cluster_id, hello.machine) == (2, cluster.cluster_id, 2)
    assert (hello.machine_name, hello.school, hello.zone) == ("A", "Hill School", "Europe/Oslo")
    assert hello.rules_version == RULES_VERSION
    assert hello.version
    assert len(hello.nonce) == 16
    assert rejection_code(machine, Hello(__version__, 3, 9)) == "unsupported"
    status = machine.status
    assert status.quorum_shortfall is None, "the cluster has a quorum"
    assert (status.unsynced, status.guest) == (0, False)
    assert (status.ahead_ms, status.majority_rollback) == (0, None), "no clock skew and no rollback"
    assert (status.role, status.leader, status.quorum, status.alarm_text) == ("leader", 2, True, "")
    assert status.applied <= status.commit
    entry = machine.call(GetEntry(status.applied))
    assert entry is not None
    assert (entry.head, entry.voters) == (status.head, ((2,),))
    assert machine.call(GetEntry(status.applied + 1_000)) is None


def test_queries_are_validated_and_see_earlier_writes(cluster: ProcessCluster) -> None:
    machine = cluster.machines[0]

    def page(name: str, *arguments: object) -> local.RowsPage:
        return machine.call(RunQuery(name, Raw(encode(arguments))))

    def rows(result: local.RowsPage) -> Any:
        return decode(Any, bytes(result.rows))

    assert rejection_code(machine, RunQuery("no_such_query", Raw(encode(())))) == "unknown"
    assert rejection_code(machine, RunQuery("get_person", Raw(encode(("one",))))) == "malformed"
    assert rejection_code(machine, RunQuery("get_person", Raw(encode(())))) == "malformed"
    result = page("get_person", 1)
    assert (result.applied, result.cursor) == (machine.status.applied, None)
    assert rows(result)[0][:3] == [1, "Ada Admin", "ada"]
    names = sorted(f"student-{number:02}" for number in range(12))
    for name in names:
        cluster.add_person(machine, name)
        assert name in [row[1] for row in rows(page("list_people"))]
    assert machine.call(local.FetchRows(bytes(16))) is None


def test_submit_reports_outcome_and_is_idempotent(cluster: ProcessCluster) -> None:
    machine = cluster.machines[0]
    envelope = cluster.sign(WrappedKeysSet(b"wrapped again"))
    key = envelope.author, envelope.client_session, envelope.seq
    item = machine.call(Submit(envelope.raw, None, "keys"))
    assert (item.key, item.kind, item.label) == (key, WrappedKeysSet.KIND, "keys")
    result = until(lambda: machine.call(GetCommandResult(*key)))
    assert result.code == 0
    entry = machine.call(GetEntry(result.index))
    assert entry is not None
    assert entry.timestamp == result.timestamp_ms
    assert machine.call(GetCommand(result.index)) == envelope.raw
    assert [machine.call(GetCommand(none)) for none in (0, 1, result.index + 1_000)] == [None] * 3
    again = machine.call(Submit(envelope.raw, None, "keys"))
    assert (again.state, again.code) == (ItemState.ACCEPTED, 0)
    assert (again.index, again.timestamp_ms) == (result.index, result.timestamp_ms)
    assert machine.call(ListOutbox(None)) == ()


def test_invalid_commands_are_rejected_with_specific_codes(cluster: ProcessCluster) -> None:
    machine = cluster.machines[0]
    envelope = cluster.sign(WrappedKeysSet(b"x"))
    forged = envelope.raw[:-1] + bytes([envelope.raw[-1] ^ 1])
    assert rejection_code(machine, Submit(forged, None, "keys")) == "bad_signature"
    assert rejection_code(machine, Submit(b"garbage", None, "keys")) == "malformed"
    signed = cluster.cluster_id, cluster.keys.signing
    nonsense = Envelope(1, bytes(16), 0, Void.KIND, encode((bytes(60_000),))).sign(*signed)
    assert rejection_code(machine, Submit(nonsense.raw, None, "")) == "malformed"
    assert rejection_code(machine, Submit(envelope.raw, None, "l" * 1000)) == "malformed"
    assert rejection_code(machine, Submit(envelope.raw, random_bytes(32), "keys")) == "malformed"
    assert rejection_code(machine, Drop(envelope.raw)) == "too_late"
    assert machine.call(GetReceipt(1, bytes(16), 0)) is None


def test_rejected_command_stays_in_its_authors_outbox(cluster: ProcessCluster) -> None:
    machine = cluster.machines[0]
    envelope = cluster.sign(PersonSetActive(99, False))
    machine.call(Submit(envelope.raw, None, "Nobody's account"))
    until(lambda: machine.call(GetCommandResult(envelope.author, envelope.client_session, envelope.seq)))
    (item,) = machine.call(ListOutbox(1))
    assert (item.label, item.state) == ("Nobody's account", ItemState.REJECTED)
    assert machine.call(GetEnvelope(*item.key)) == envelope.raw
    assert machine.call(ListOutbox(99)) == ()


def test_storage_node_reports_free_space(cluster: ProcessCluster, tmp_path: Path) -> None:
    (space,) = cluster.machines[0].call(ListStorageSpace())
    assert space.storage_node == cluster.machines[0].call(Hello(__version__, *PROTOCOLS)).machine
    assert 0 < space.free_bytes < shutil.disk_usage(tmp_path).total


def test_blob_chunks_are_verified(cluster: ProcessCluster) -> None:
    machine = cluster.machines[0]
    data = bytes(range(256)) * 20
    manifest = manifest_of(data, 2_000)
    chunks = [data[start : start + 2_000] for start in range(0, len(data), 2_000)]
    name = manifest_hash(manifest.encode())
    assert rejection_code(machine, PutChunk(manifest.hashes[0], chunks[1])) == "wrong_hash"
    machine.call(PutChunk(manifest.hashes[0], chunks[0]))
    assert machine.call(PutManifest(manifest.encode())) == manifest.hashes[1:]
    for chunk in chunks[1:]:
        machine.call(PutChunk(chunk_hash(chunk), chunk))
    assert machine.call(PutManifest(manifest.encode())) == ()
    raw = machine.call(FetchManifest(name))
    assert b"".join(machine.call(FetchChunk(item)) for item in Manifest.decode(raw).hashes) == data
    assert rejection_code(machine, FetchManifest(random_bytes(32))) == "unreachable"
    assert rejection_code(machine, PutManifest(b"\x91\x01")) == "malformed"


def test_stop_requires_administrator_signature_for_current_boot(cluster: ProcessCluster) -> None:
    machine = cluster.machines[0]
    cluster.add_person(machine, "no-administrator")
    for changes in (
        {"key": SigningKey.generate()},
        {"author": 2},
        {"author": 3},
        {"author": 99},
        {"machine": 1},
        {"nonce": random_bytes(16)},
        {"scope": random_bytes(32)},
    ):
        assert rejection_code(machine, signed_stop_request(cluster, **changes)) == "not_allowed", changes
    signed = SignedRequest.parse(signed_stop_request(cluster).signed_request)
    for other in (encode(ConfigureBackup("", 2, 3, False)), encode(["StopNode", 1])):
        altered = RunAdminRequest(signed.signature + encode(structs.replace(signed, request=other)))
        assert rejection_code(machine, altered) == "not_allowed", "the request differs from the signed one"
    assert rejection_code(machine, signed_stop_request(cluster, request=b"garbage")) == "malformed"
    assert rejection_code(machine, StopNode()) == "unknown_request", "it has to be signed"
    used = signed_stop_request(cluster)
    machine.call(used)
    assert machine.process.wait(WAIT_S) == 0
    machine._reap()
    machine.start()
    assert rejection_code(machine, used) == "not_allowed"


def test_node_without_school_serves_only_machine_requests(tmp_path: Path) -> None:
    cluster = ProcessCluster(tmp_path, "A")
    try:
        machine = cluster.machines[0].start()
        hello = machine.call(Hello(__version__, *PROTOCOLS))
        assert (hello.cluster_id, hello.machine) == (None, None)
        assert machine.role == "fresh"
        assert machine.call(GetIdentity()).name == "A"
        assert rejection_code(machine, RunQuery("list_people", Raw(encode(())))) == "unknown_request"
        assert rejection_code(machine, CreateSchool(b"garbage", ())) == "malformed"
        unsigned = bytes(64) + encode(SignedRequest(1, 1, bytes(16), encode(StopNode())))
        assert rejection_code(machine, RunAdminRequest(unsigned)) == "not_allowed"
        with pytest.raises(CallRejectedError, match="User not found"):
            cluster.create_school(machine, PersonSetActive(99, False))
        assert machine.call(Hello(__version__, *PROTOCOLS)).cluster_id is None
        cluster.create_school(machine)
        assert machine.rows(get_person, 1)[0].username == "ada"
    finally:
        cluster.close()
