"""What one signer may add to the ledger is bounded, and nobody loses anything for it."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop.node.consensus import proposals
from lms_desktop.node.consensus.proposals import BUDGET_BYTES, DAY_S, Budget
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.protocol.peers import Forwarded
from lms_desktop.trust.envelope import make_payload
from tests.node.classroom import classroom
from tests.node.ledger_kit import Author
from tests.node.stations import until
from tests.node.work.handing_in import everywhere, keys_set, run


def test_a_budget_fills_up_again_in_a_day() -> None:
    now = 0.0
    counted = Budget(lambda: now)
    assert counted.takes(1, BUDGET_BYTES)
    assert not counted.takes(1, 1_000)
    assert counted.takes(2, 1_000), "each has a budget of their own"
    now += DAY_S / 2
    assert not counted.takes(1, BUDGET_BYTES // 2 + 1_000)
    assert counted.takes(1, BUDGET_BYTES // 2)
    now += 10 * DAY_S
    assert counted.takes(1, BUDGET_BYTES)
    assert not counted.takes(1, 1_000), "what is not used is not saved up"


def test_who_writes_too_much_waits_alone_and_loses_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(proposals, "BUDGET_BYTES", 1_000)
    timeouts = Timeouts(proposal_retry_s=0.2, proposal_retry_max_s=0.2)

    async def story() -> None:
        async with classroom(tmp_path, timeouts=timeouts) as nodes:
            node, school = await nodes.follower(), nodes.school
            many = [keys_set(school, school.alice, number) for number in range(12)]
            await asyncio.gather(*(node.work._delivery.submit(each.raw, None, "keys") for each in many))
            other = keys_set(school, school.bob, 1)
            await node.work._delivery.submit(other.raw, None, "keys")
            await everywhere(nodes, many[0])
            await everywhere(nodes, other)
            assert node.ledger.outcome(many[-1].author, many[-1].lane, many[-1].seq) is None
            monkeypatch.setattr(proposals, "BUDGET_BYTES", BUDGET_BYTES)
            for each in many:
                await everywhere(nodes, each)

    run(story())


def test_a_machine_fills_the_log_with_forgeries_at_its_own_cost(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(proposals, "BUDGET_BYTES", 1_000)

    async def story() -> None:
        async with classroom(tmp_path) as nodes:
            hostile, leader, school = await nodes.follower(), await nodes.leader(), nodes.school
            impostor = Author(school.alice.number, school.bob.key, school.alice.lane)
            forged = [keys_set(school, impostor, number) for number in range(30)]
            genuine = keys_set(school, school.alice, 1)
            before = leader.ledger.applied
            payloads = [make_payload(each.raw) for each in (*forged, genuine)]
            await until(lambda: hostile.station.links.send(leader.number, Forwarded(tuple(payloads))))
            await everywhere(nodes, genuine)
            assert leader.ledger.applied - before < len(forged)

    run(story())
