"""Only storage nodes that hold the ledger and every submission are promoted to voters."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.consensus.proposals import ProposalRouter
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.identity import MachineIdentity
from lms_desktop.node.membership.manager import STABILIZATION_TICKS, MembershipManager
from lms_desktop.node.replication.gossip import Gossip, LocalStatus
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.transport.cluster_file import ClusterInfo, LocalMachine
from lms_desktop.protocol.consensus import HardState, Server
from lms_desktop.protocol.peers import Peer
from lms_desktop.school.machines.machines import MachineAddress
from lms_desktop.school.rules import supported_rules_version
from lms_desktop.trust.envelope import Envelope, encode_payload
from lms_desktop.trust.primitives import CurveKeys, random_bytes
from tests.node.endpoints import Endpoint, connect_all, now_ms, raise_failure
from tests.node.log_builder import LogBuilder
from tests.support.async_tests import async_test
from tests.support.polling import eventually

FIRST, OTHERS = 2, (4, 6)


class MemberNode:
    """A real host with the full ledger. `holds_upto` is the index up to which it claims all blobs."""

    def __init__(self, folder: Path, endpoint: Endpoint, school: LogBuilder) -> None:
        folder.mkdir()
        self.endpoint = endpoint
        self.holds_upto: Callable[[], int] = lambda: 0
        self.storage = LogStorage.open(folder)
        self.storage.set_incarnation(endpoint.identity.incarnation)
        self.storage.write(HardState(term=1, commit=len(school.entries)), None, school.entries)
        self.storage.commit()
        self.ledger = Ledger(self.storage.db, self.storage, pinned=school.cluster_id)
        server = Server(endpoint.number, endpoint.identity.incarnation)
        self.host = RaftHost(
            self.storage, self.ledger, server, endpoint.transport, endpoint.clock, raise_failure
        )
        self.gossip = Gossip(self.host, lambda: LocalStatus("storage_node", self.holds_upto(), 0))
        self.host.start()

    def close(self) -> None:
        self.host.close()
        self.ledger.close()
        self.storage.close()


def founder(school: LogBuilder) -> MachineIdentity:
    """Return the identity of the machine in the genesis entry."""
    return MachineIdentity(school.machine_keys, CurveKeys.generate(), bytes(16), 1, random_bytes(16), ())


@asynccontextmanager
async def storage_nodes(
    folder: Path, remembered: Sequence[int] = ()
) -> AsyncIterator[tuple[MembershipManager, Sequence[MemberNode]]]:
    """Yield the sole voter's membership manager and three storage nodes.

    The voter also knows the `remembered` peers from an earlier boot.
    """
    school = LogBuilder(timestamp=now_ms() - 90_000)
    endpoints = [Endpoint(FIRST, identity=founder(school)), *map(Endpoint, OTHERS)]
    for endpoint in endpoints[1:]:
        school.add_machine(f"pc {endpoint.number}", endpoint.number, endpoint.identity)
    # The genesis does not say which rules version its machine supports, so it would report that first.
    school.execute(
        school.author(FIRST, school.machine_keys),
        MachineAddress("127.0.0.1", 47400, 47401, bytes(16), supported_rules_version()),
    )
    connect_all(endpoints)
    nodes = [MemberNode(folder / str(endpoint.number), endpoint, school) for endpoint in endpoints]
    first = nodes[0]
    peers = dict(first.endpoint.transport.peers)
    peers |= {number: Peer(CurveKeys.generate().public, "127.0.0.1", 1, 1) for number in remembered}
    first.endpoint.transport.address = "127.0.0.1", 47400, 47401  # as the genesis says
    this_machine = LocalMachine(
        folder, first.endpoint.identity, ClusterInfo(school.cluster_id, 1, FIRST, peers)
    )
    membership = MembershipManager(this_machine, first.host, first.gossip, ProposalRouter(first.host))
    for endpoint in endpoints[1:]:
        membership.try_address(endpoint.number, ("127.0.0.1", endpoint.port, endpoint.files_port))
    try:
        yield membership, nodes
    finally:
        for node in nodes:
            node.close()
        for endpoint in endpoints:
            await endpoint.close()


@async_test
async def test_peers_not_yet_in_the_ledger_are_retained(tmp_path: Path) -> None:
    """Otherwise a rebuilding node would drop every peer that joined after it, and could not catch up."""

    async with storage_nodes(tmp_path, remembered=(5, 99)) as (_, (first, *_others)):
        assert {*first.endpoint.transport.peers} == {*OTHERS, 5, 99}
        await eventually(lambda: first.ledger.is_enrolled(OTHERS[-1]))
        assert {*first.endpoint.transport.peers} == {*OTHERS, 99}


@async_test
async def test_storage_node_is_promoted_only_once_it_holds_all_submissions(tmp_path: Path) -> None:
    async with storage_nodes(tmp_path) as (membership, (first, *others)):
        await eventually(
            lambda: first.host.is_leader and first.host.applied == first.host.raft.log.last.index
        )
        ledger = first.host.applied
        for node in others:
            node.holds_upto = lambda: ledger - 1

        async def tick() -> None:
            """Simulate one second: all nodes gossip, then the leader updates membership."""
            since = now_ms()

            def has_gossiped() -> bool:
                for node in (first, *others):
                    node.gossip.tick()
                news = first.gossip.reports
                return all(machine in news and news[machine].received_ms > since for machine in OTHERS)

            await eventually(has_gossiped)
            membership.tick()

        for _ in range(STABILIZATION_TICKS + 3):
            await tick()
        assert first.host.applied == ledger
        assert (*first.host.voters,) == (FIRST,)

        for node in others:
            node.holds_upto = lambda: first.host.applied
        async with asyncio.timeout(120):
            while {*first.host.voters} != {FIRST, *OTHERS}:
                await tick()


@async_test
async def test_a_newly_committed_address_replaces_one_learned_earlier(tmp_path: Path) -> None:
    async with storage_nodes(tmp_path) as (_, (first, other, _third)):
        await eventually(lambda: first.host.is_leader and first.ledger.is_enrolled(OTHERS[-1]))
        number, identity = other.endpoint.number, other.endpoint.identity
        assert first.endpoint.transport.peers[number].port == other.endpoint.port
        assert first.ledger.cluster_id is not None

        moved = MachineAddress("127.0.0.1", 9, 10, identity.incarnation, supported_rules_version())
        envelope = Envelope(number, bytes(16), 0, moved.KIND, moved.body())
        signed = envelope.sign(first.ledger.cluster_id, identity.signing)
        first.host.propose(encode_payload(signed.raw), lambda _: None)

        await eventually(lambda: first.endpoint.transport.peers[number].port == 9)
