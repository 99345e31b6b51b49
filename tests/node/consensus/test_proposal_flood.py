"""No sender of proposals can monopolise the leader. Time is a fake clock that signature checks advance."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import pytest

from lms_desktop.node.consensus.proposals import MAX_QUEUED, QUOTA_BYTES, SLICE_S, ProposalRouter
from lms_desktop.node.transport.peer_transport import MALFORMED, RATE_LIMITED, Sender
from lms_desktop.node.transport.usage import USAGE_LIMIT
from lms_desktop.protocol.peers import MAX_FORWARDED_COMMANDS, ForwardedCommands
from lms_desktop.trust.envelope import encode_payload
from tests.node.in_process import VOTERS, InProcessNode, in_process_cluster
from tests.node.log_builder import Author
from tests.node.outbox.helpers import small_command
from tests.support.async_tests import async_test
from tests.support.polling import eventually

pytestmark = pytest.mark.timeout(300)

CHECKS_PER_SLICE = 4


class Leader:
    def __init__(self, node: InProcessNode, monkeypatch: pytest.MonkeyPatch) -> None:
        self.node, self.transport, self.now = node, node.endpoint.transport, 0.0
        self.hostile, self.honest = (number for number in VOTERS if number != node.number)
        self.proposals = ProposalRouter(node.host, lambda: self.now)
        self.checked: list[bytes] = []
        verify = node.ledger.is_signed_command

        def timed(payload: bytes) -> bool:
            self.checked.append(payload)
            self.now += SLICE_S / (CHECKS_PER_SLICE - 0.5)
            return verify(payload)

        monkeypatch.setattr(node.ledger, "is_signed_command", timed)

    def commands(self, author: Author, count: int) -> list[bytes]:
        return [
            encode_payload(small_command(self.node.school, author, number).raw) for number in range(count)
        ]

    def receive(self, machine: int, payloads: Sequence[bytes]) -> None:
        self.proposals._on_forwarded(
            Sender(machine, 0, self.node.local_machine.header), ForwardedCommands(tuple(payloads))
        )

    async def drain(self) -> None:
        await eventually(lambda: not self.proposals._ready)


@async_test
async def test_senders_share_one_time_slice_per_loop_iteration(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with in_process_cluster(tmp_path) as nodes:
        leader = Leader(await nodes.leader(), monkeypatch)
        flood, (single,) = leader.commands(nodes.school.alice, 40), leader.commands(nodes.school.bob, 1)
        leader.receive(leader.hostile, flood)
        leader.receive(leader.honest, [single])
        for iteration in range(5):
            assert len(leader.checked) == iteration * CHECKS_PER_SLICE
            await asyncio.sleep(0)
        await leader.drain()
        assert leader.checked == [flood[0], single, *flood[1:]]


@async_test
async def test_quotas_are_checked_before_signatures(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with in_process_cluster(tmp_path) as nodes:
        leader, school = Leader(await nodes.leader(), monkeypatch), nodes.school
        for spender in (school.alice.number, leader.hostile):
            assert leader.proposals._quota.try_charge(spender, QUOTA_BYTES)
        forged = leader.commands(Author(school.bob.number, school.alice.key, school.bob.client_session), 5)
        for batch in (leader.commands(school.alice, 5), forged[:1], forged[1:]):
            leader.receive(leader.hostile, batch)
            await leader.drain()
        assert leader.checked == forged[:1]
        assert leader.transport.dropped.senders[RATE_LIMITED] == {leader.hostile}

        leader.now += leader.transport.timeouts.peer_ban_s
        leader.receive(leader.hostile, forged[1:])
        await leader.drain()
        assert leader.checked == forged


@async_test
async def test_flood_is_charged_to_sender_before_parsing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with in_process_cluster(tmp_path) as nodes:
        leader = Leader(await nodes.leader(), monkeypatch)
        batch = [b"junk"] * MAX_FORWARDED_COMMANDS
        for _ in range(USAGE_LIMIT.commands // MAX_FORWARDED_COMMANDS + 1):
            leader.receive(leader.hostile, batch)
        leader.receive(leader.honest, leader.commands(nodes.school.bob, 1))
        assert leader.transport.usage.pop_over_limit(0.0) == [
            leader.transport.peers[leader.hostile].curve_public
        ]
        await leader.drain()
        assert leader.transport.dropped[MALFORMED] == MAX_QUEUED
