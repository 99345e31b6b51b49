"""The per-signer write quota limits log growth without losing commands."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop.node.consensus import proposals
from lms_desktop.node.consensus.proposals import DAY_S, QUOTA_BYTES, WriteQuota
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.protocol.peers import ForwardedCommands
from lms_desktop.trust.envelope import encode_payload
from tests.node.in_process import in_process_cluster
from tests.node.log_builder import Author
from tests.node.outbox.helpers import small_command, wait_for_outcome
from tests.support.async_tests import async_test
from tests.support.polling import eventually

pytestmark = pytest.mark.timeout(300)


def test_quota_refills_in_one_day() -> None:
    now = 0.0
    quota = WriteQuota(lambda: now)
    assert quota.try_charge(1, QUOTA_BYTES)
    assert not quota.try_charge(1, 1_000)
    assert quota.try_charge(2, 1_000), "each signer has a separate quota"
    now += DAY_S / 2
    assert not quota.try_charge(1, QUOTA_BYTES // 2 + 1_000)
    assert quota.try_charge(1, QUOTA_BYTES // 2)
    now += 10 * DAY_S
    assert quota.try_charge(1, QUOTA_BYTES)
    assert not quota.try_charge(1, 1_000), "unused quota does not accumulate"


@async_test
async def test_signer_over_quota_is_delayed_without_blocking_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(proposals, "QUOTA_BYTES", 1_000)
    timeouts = Timeouts(proposal_retry_s=0.2, proposal_retry_max_s=0.2)
    async with in_process_cluster(tmp_path, timeouts=timeouts) as nodes:
        node, school = await nodes.follower(), nodes.school
        many = [small_command(school, school.alice, number) for number in range(12)]
        await asyncio.gather(*(node.work._dispatcher.submit(envelope.raw, None, "keys") for envelope in many))
        other = small_command(school, school.bob, 1)
        await node.work._dispatcher.submit(other.raw, None, "keys")
        await wait_for_outcome(nodes, many[0])
        await wait_for_outcome(nodes, other)
        assert node.ledger.outcome(many[-1].author, many[-1].client_session, many[-1].seq) is None
        monkeypatch.setattr(proposals, "QUOTA_BYTES", QUOTA_BYTES)
        for envelope in many:
            await wait_for_outcome(nodes, envelope)


@async_test
async def test_forged_commands_are_charged_to_forwarding_machine(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(proposals, "QUOTA_BYTES", 1_000)
    async with in_process_cluster(tmp_path) as nodes:
        hostile, leader, school = await nodes.follower(), await nodes.leader(), nodes.school
        impostor = Author(school.alice.number, school.bob.key, school.alice.client_session)
        forged = [small_command(school, impostor, number) for number in range(30)]
        genuine = small_command(school, school.alice, 1)
        before = leader.ledger.applied
        payloads = [encode_payload(envelope.raw) for envelope in (*forged, genuine)]
        await eventually(
            lambda: hostile.endpoint.transport.send(leader.number, ForwardedCommands(tuple(payloads)))
        )
        await wait_for_outcome(nodes, genuine)
        assert leader.ledger.applied - before < len(forged)
