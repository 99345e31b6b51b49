"""A machine of the school that means ill: what it can claim, hold up or fill."""

from functools import partial
from pathlib import Path

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.protocol.peers import Forwarded, Keep, MachineStatus
from lms_desktop.school.materials import FileSet, Material, MaterialPublish
from lms_desktop.trust.envelope import make_payload
from lms_desktop.trust.receipts import Receipt, WorkFile
from lms_desktop.trust.signed import HeadAnnouncement
from tests.node.blobs.files import store_whole
from tests.node.classroom import VOTERS, Classroom, Nodes, classroom
from tests.node.feeding import Place, feeding
from tests.node.ledger_kit import Author
from tests.node.stations import WAIT_S, until
from tests.node.work.handing_in import everywhere, hand_in, keys_set, run


def test_a_machine_cannot_hold_up_a_lane_with_commands_that_nobody_signed(tmp_path: Path) -> None:
    async def story() -> None:
        async with classroom(tmp_path) as nodes:
            hostile, leader = await nodes.follower(), await nodes.leader()
            alice = nodes.school.alice
            impostor = Author(alice.number, nodes.school.bob.key, alice.lane)
            forged = [keys_set(nodes.school, impostor, number) for number in range(3)]
            genuine = [keys_set(nodes.school, alice, number) for number in range(3)]
            payloads = [make_payload(each.raw) for each in (*forged, *genuine)]
            await until(lambda: hostile.station.links.send(leader.number, Forwarded(tuple(payloads))))
            for each in genuine:  # nothing hands them in a second time
                await everywhere(nodes, each)

    run(story())


def test_a_keeper_takes_no_file_that_its_author_may_not_bring(tmp_path: Path) -> None:
    async def story() -> None:
        async with classroom(tmp_path) as nodes:
            node, keeper = await nodes.follower(), await nodes.leader()
            school = nodes.school
            name, manifest = store_whole(node.store, bytes(1_000), 1 << 20)

            async def refusal(author: Author, size: int, seq: int = 0) -> str:
                command = MaterialPublish(
                    school.course, Material("Notes", FileSet(name, (WorkFile("n.pdf", size, bytes(32)),)))
                )
                envelope = school.sign(school.lane(author), command, seq=seq)
                request = Keep(envelope.raw, manifest.encode())
                with pytest.raises(PeerError) as refused:
                    await node.station.links.request(keeper.number, request, WAIT_S)
                return refused.value.code

            assert await refusal(school.alice, 1_000) == "refused"
            assert await refusal(school.teacher, 999) == "too_large"
            assert await refusal(school.teacher, 1_000, seq=7) == "too_early"
            assert keeper.store.raw_manifest(name) is None

    run(story())


def test_a_machine_that_is_no_keeper_makes_no_receipt_safe(tmp_path: Path) -> None:
    async def story() -> None:
        school = Classroom()
        learner = school.add_machine("D", 14)
        nodes = Nodes(tmp_path, school)
        try:
            for number in VOTERS:
                nodes.start(number)
            leader = await nodes.leader()
            node = await nodes.follower()
            envelope, _ = hand_in(school, node, school.alice, bytes(1_000))
            tickets = [
                school.ticket(envelope, Author(leader.number, school.machines[leader.number], b"")),
                school.ticket(envelope, learner),
            ]
            leader.host.propose(make_payload(envelope.raw, tickets), lambda _: None)
            await everywhere(nodes, envelope)
            given = leader.work._receipts._sign((envelope.author, envelope.lane, envelope.seq), tickets)
            receipt = Receipt.parse(given)
            assert receipt.tickets == (tickets[0],)
        finally:
            for number in list(nodes.running):
                await nodes.stop(number)

    run(story())


def _has_told(voter: Place, machine: int, word: bytes | None) -> bool:
    return voter.gossip.news[machine].status.announced == word


def test_a_machine_is_known_to_have_what_keepers_signed_whatever_it_claims(tmp_path: Path) -> None:
    """An administrator who restarts the school is told who has more."""

    async def story() -> None:
        async with feeding(tmp_path, 1) as lab:
            (pupils,) = lab.fed
            index = await lab.write(3)
            voter = next(each for each in lab.places.values() if not each.host.is_leader and each.host.votes)
            await until(lambda: voter.gossip.reached().get(pupils, 0) >= index)
            honest, hostile = voter.gossip.reached()[pupils], lab.places[pupils]
            await hostile.client.close()
            hostile._ticking.cancel()
            own = HeadAnnouncement(pupils, 1, 1, 0, 1 << 40, bytes(32), 1 << 40, ())
            as_voter = HeadAnnouncement(voter.number, 1, 1, 0, 1 << 40, bytes(32), 1 << 40, ())
            key = hostile.me.identity.signing
            for word in (
                None,
                b"more",
                *(each.sign(lab.school.cluster_id, key).raw for each in (own, as_voter)),
            ):
                status = MachineStatus(
                    1 << 40, bytes(32), bytes(32), "voter", 0, 0, "1", 0, "127.0.0.1", 1, 1, (), word
                )
                await until(partial(hostile.station.links.send, voter.number, status))
                await until(partial(_has_told, voter, pupils, word))
                assert voter.gossip.reached().get(pupils, 0) <= honest
                assert voter.gossip.applied(pupils) == voter.ledger.applied, "nobody is shown as behind it"

    run(story())
