"""No sender of proposals can monopolise the leader. Time is a fake clock that signature checks advance."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import pytest

from lms_desktop.node.consensus.proposals import BUDGET_BYTES, MAX_QUEUED, SLICE_S, Proposals
from lms_desktop.node.links.costs import MOST
from lms_desktop.node.links.transport import EXCESSIVE, MALFORMED, Sender
from lms_desktop.protocol.peers import MAX_FORWARDED, Forwarded
from lms_desktop.trust.envelope import make_payload
from tests.node.classroom import VOTERS, Node, classroom
from tests.node.ledger_kit import Author
from tests.node.stations import until
from tests.node.work.handing_in import keys_set, run

CHECKS_PER_SLICE = 4


class Leader:
    def __init__(self, node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
        self.node, self.links, self.now = node, node.station.links, 0.0
        self.hostile, self.honest = (number for number in VOTERS if number != node.number)
        self.proposals = Proposals(node.host, lambda: self.now)
        self.checked: list[bytes] = []
        verify = node.ledger.is_signed_command

        def timed(payload: bytes) -> bool:
            self.checked.append(payload)
            self.now += SLICE_S / (CHECKS_PER_SLICE - 0.5)
            return verify(payload)

        monkeypatch.setattr(node.ledger, "is_signed_command", timed)

    def commands(self, author: Author, count: int) -> list[bytes]:
        return [make_payload(keys_set(self.node.school, author, number).raw) for number in range(count)]

    def receive(self, machine: int, payloads: Sequence[bytes]) -> None:
        self.proposals._forwarded(Sender(machine, 0, self.node.me.header), Forwarded(tuple(payloads)))

    async def drain(self) -> None:
        await until(lambda: not self.proposals._ready)


def test_senders_share_one_time_slice_per_loop_iteration(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario() -> None:
        async with classroom(tmp_path) as nodes:
            leader = Leader(await nodes.leader(), monkeypatch)
            flood, (single,) = leader.commands(nodes.school.alice, 40), leader.commands(nodes.school.bob, 1)
            leader.receive(leader.hostile, flood)
            leader.receive(leader.honest, [single])
            for iteration in range(5):
                assert len(leader.checked) == iteration * CHECKS_PER_SLICE
                await asyncio.sleep(0)
            await leader.drain()
            assert leader.checked == [flood[0], single, *flood[1:]]

    run(scenario())


def test_budgets_are_checked_before_signatures(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario() -> None:
        async with classroom(tmp_path) as nodes:
            leader, school = Leader(await nodes.leader(), monkeypatch), nodes.school
            for spender in (school.alice.number, leader.hostile):
                assert leader.proposals._budget.takes(spender, BUDGET_BYTES)
            forged = leader.commands(Author(school.bob.number, school.alice.key, school.bob.lane), 5)
            for batch in (leader.commands(school.alice, 5), forged[:1], forged[1:]):
                leader.receive(leader.hostile, batch)
                await leader.drain()
            assert leader.checked == forged[:1]
            assert leader.links.dropped.senders[EXCESSIVE] == {leader.hostile}

            leader.now += leader.links.timeouts.peer_ban_s
            leader.receive(leader.hostile, forged[1:])
            await leader.drain()
            assert leader.checked == forged

    run(scenario())


def test_a_flood_is_attributed_to_its_sender_unread(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario() -> None:
        async with classroom(tmp_path) as nodes:
            leader = Leader(await nodes.leader(), monkeypatch)
            batch = [b"junk"] * MAX_FORWARDED
            for _ in range(MOST.commands // MAX_FORWARDED + 1):
                leader.receive(leader.hostile, batch)
            leader.receive(leader.honest, leader.commands(nodes.school.bob, 1))
            assert leader.links.costs.excessive(0.0) == [leader.links.peers[leader.hostile].curve_public]
            await leader.drain()
            assert leader.links.dropped[MALFORMED] == MAX_QUEUED

    run(scenario())
