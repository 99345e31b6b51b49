"""Limits on what a malicious cluster member can claim, block or store."""

from functools import partial
from pathlib import Path

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.protocol.peers import ForwardedCommands, MachineStatus, StoreBlob
from lms_desktop.school.courses.materials import FileSet, Material, MaterialPublish
from lms_desktop.trust.envelope import encode_payload
from lms_desktop.trust.receipts import FileEntry, Receipt
from lms_desktop.trust.signed import CommitAnnouncement
from tests.node.blobs.files import store_blob
from tests.node.in_process import VOTERS, InProcessCluster, SeededSchool, in_process_cluster
from tests.node.learner_cluster import ReplicatingNode, learner_cluster
from tests.node.log_builder import Author
from tests.node.outbox.helpers import make_submission, small_command, wait_for_outcome
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S

pytestmark = pytest.mark.timeout(300)


@async_test
async def test_forged_commands_cannot_block_a_client_session(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path) as nodes:
        hostile, leader = await nodes.follower(), await nodes.leader()
        alice = nodes.school.alice
        impostor = Author(alice.number, nodes.school.bob.key, alice.client_session)
        forged = [small_command(nodes.school, impostor, number) for number in range(3)]
        genuine = [small_command(nodes.school, alice, number) for number in range(3)]
        payloads = [encode_payload(item.raw) for item in (*forged, *genuine)]
        await eventually(
            lambda: hostile.endpoint.transport.send(leader.number, ForwardedCommands(tuple(payloads)))
        )
        for item in genuine:  # These are never retried.
            await wait_for_outcome(nodes, item)


@async_test
async def test_storage_node_rejects_blob_its_author_may_not_upload(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path) as nodes:
        node, storage_node = await nodes.follower(), await nodes.leader()
        school = nodes.school
        name, manifest = store_blob(node.store, bytes(1_000), 1 << 20)

        async def rejection_code(author: Author, size: int, seq: int = 0) -> str:
            command = MaterialPublish(
                school.course, Material("Notes", FileSet(name, (FileEntry("n.pdf", size, bytes(32)),)))
            )
            envelope = school.sign(school.new_session(author), command, seq=seq)
            request = StoreBlob(envelope.raw, manifest.encode())
            with pytest.raises(PeerError) as raised:
                await node.endpoint.transport.request(storage_node.number, request, WAIT_S)
            return raised.value.code

        assert await rejection_code(school.alice, 1_000) == "rejected"
        assert await rejection_code(school.instructor, 999) == "too_large"
        assert await rejection_code(school.instructor, 1_000, seq=7) == "too_early"
        assert storage_node.store.raw_manifest(name) is None


@async_test
async def test_receipt_excludes_attestation_from_non_storage_node(tmp_path: Path) -> None:
    school = SeededSchool()
    learner = school.add_machine("D", 14)
    nodes = InProcessCluster(tmp_path, school)
    try:
        for number in VOTERS:
            nodes.start(number)
        leader = await nodes.leader()
        node = await nodes.follower()
        envelope, _ = make_submission(school, node, school.alice, bytes(1_000))
        attestations = [
            school.attestation(envelope, Author(leader.number, school.machines[leader.number], b"")),
            school.attestation(envelope, learner),
        ]
        leader.host.propose(encode_payload(envelope.raw, attestations), lambda _: None)
        await wait_for_outcome(nodes, envelope)
        raw_receipt = leader.work._receipts._sign(
            (envelope.author, envelope.client_session, envelope.seq), attestations
        )
        receipt = Receipt.parse(raw_receipt)
        assert receipt.attestations == (attestations[0],)
    finally:
        for number in list(nodes.running):
            await nodes.stop(number)


def _has_reported(voter: ReplicatingNode, machine: int, announcement: bytes | None) -> bool:
    return voter.gossip.reports[machine].status.announcement == announcement


@async_test
async def test_unsigned_progress_claims_are_not_trusted(tmp_path: Path) -> None:
    """Disaster recovery relies on these indexes to tell which machine has the longest log."""
    async with learner_cluster(tmp_path, 1) as cluster:
        (learner,) = cluster.learners
        index = await cluster.write(3)
        voter = next(
            item for item in cluster.nodes.values() if not item.host.is_leader and item.host.is_voter
        )
        await eventually(lambda: voter.gossip.verified_indexes().get(learner, 0) >= index)
        honest, hostile = voter.gossip.verified_indexes()[learner], cluster.nodes[learner]
        await hostile.client.close()
        hostile._tick_task.cancel()
        own = CommitAnnouncement(learner, 1, 1, 0, 1 << 40, bytes(32), 1 << 40, ())
        as_voter = CommitAnnouncement(voter.number, 1, 1, 0, 1 << 40, bytes(32), 1 << 40, ())
        key = hostile.local_machine.identity.signing
        for announcement in (
            None,
            b"more",
            *(item.sign(cluster.school.cluster_id, key).raw for item in (own, as_voter)),
        ):
            status = MachineStatus(
                1 << 40, bytes(32), bytes(32), "voter", 0, 0, "1", 0, "127.0.0.1", 1, 1, (), announcement
            )
            await eventually(partial(hostile.endpoint.transport.send, voter.number, status))
            await eventually(partial(_has_reported, voter, learner, announcement))
            assert voter.gossip.verified_indexes().get(learner, 0) <= honest
            assert voter.gossip.applied_index(learner) == voter.ledger.applied, (
                "no machine may appear to lag behind a false claim"
            )
