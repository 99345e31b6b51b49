"""The Raft host with a real transport and storage: proposals, validation, full disks and crashes."""

import asyncio
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.node.consensus.apply_queue import ProposalApplied, ProposalDropped, ProposalResult
from lms_desktop.node.consensus.validation import MAX_FUTURE_MS
from lms_desktop.node.ledger.clock_correction import ClockCorrection
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK, TIME_SYNC_GRACE_MS, Clock
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.transport.peer_transport import IMPLAUSIBLE_TERM, Sender
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import (
    NO_MATCH,
    AppendEntries,
    Configuration,
    Entry,
    EntryType,
    Server,
    VoteReply,
)
from lms_desktop.wire import decode
from tests.bench.cluster.opaque import chain_hash
from tests.node.endpoints import Endpoint, LoopTime
from tests.node.raft_hosts import HostNode, host_cluster, wait_for_leader
from tests.support.async_tests import async_test
from tests.support.polling import eventually


def limit_pages(node: HostNode, more: int | None) -> None:
    """Simulate a full disk after `more` pages, or lift the limit if it is None."""
    db = node.storage.db
    (pages,) = db.execute("PRAGMA page_count").fetchone()
    db.execute(f"PRAGMA max_page_count={pages + more if more is not None else 1 << 30}")


@async_test
async def test_proposals_complete_once_in_order_and_apply_everywhere(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        results = await asyncio.gather(*(leader.propose(b"%d" % n) for n in range(200)))
        applied = [result for result in results if isinstance(result, ProposalApplied)]
        assert len(applied) == 200
        assert [item.index for item in applied] == sorted({item.index for item in applied})
        assert [item.timestamp for item in applied] == sorted(item.timestamp for item in applied)
        expected = [b"%d" % n for n in range(200)]
        await eventually(lambda: all(node.rows() == expected for node in nodes))
        index = applied[-1].index
        await eventually(lambda: all(len(node.host.voters_with_entry(index)) == 3 for node in nodes))
        assert all(node.host.entry(index) == leader.host.entry(index) for node in nodes)


@async_test
async def test_follower_rejects_proposal_with_leader_hint(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        follower = next(node for node in nodes if node is not leader)
        await eventually(lambda: follower.host.leader is not None)
        result = await follower.propose(b"x")
        assert result == ProposalDropped("not the leader", leader.endpoint.number)


@async_test
async def test_high_term_is_adopted_but_implausible_term_is_dropped(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        attacker = next(node for node in nodes if node is not leader)
        leader_id, transport = leader.endpoint.number, leader.endpoint.transport
        last, far = (1 << 63) - 1, 1 << 40
        await eventually(
            lambda: attacker.endpoint.transport.send(leader_id, VoteReply(last, False, False, NO_MATCH))
        )
        await eventually(lambda: transport.dropped.senders[IMPLAUSIBLE_TERM] == {attacker.endpoint.number})
        assert leader.host.raft.term < far
        assert attacker.endpoint.transport.send(leader_id, VoteReply(far, False, False, NO_MATCH))
        await eventually(lambda: all(node.host.raft.term > far for node in nodes))
        result = await (await wait_for_leader(nodes)).propose(b"x")
        assert isinstance(result, ProposalApplied)


@async_test
async def test_new_incarnation_does_not_inherit_vote(tmp_path: Path) -> None:
    endpoint = Endpoint(1)
    earlier = Server(1, bytes(16))
    node = HostNode(tmp_path, endpoint, [earlier, Server(2, bytes(16))])
    assert node.host.voters == (1, 2)
    assert not node.host.is_voter
    node.close()
    await endpoint.close()


@async_test
async def test_isolated_leader_steps_down_without_committing(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        others = [node for node in nodes if node is not leader]
        for node in others:
            await node.endpoint.transport.close()
        done: list[ProposalResult] = []
        leader.host.propose(b"alone", done.append)
        await eventually(lambda: not leader.host.is_leader)
        assert not leader.rows()
        assert not [result for result in done if isinstance(result, ProposalApplied)]


@async_test
async def test_unsynced_state_is_reapplied_after_crash(tmp_path: Path) -> None:
    timeouts = Timeouts(flush_delay_s=600.0)  # The log becomes durable, but the applied state does not.
    async with host_cluster(tmp_path, 1, timeouts=timeouts) as (node,):
        await wait_for_leader([node])
        await asyncio.gather(*(node.propose(b"%d" % n) for n in range(10)))
        rows = node.rows()
        node.crash()
        node.open()
        assert node.state_machine.applied < 12
        await eventually(lambda: node.rows() == rows)


@async_test
async def test_applied_state_is_flushed_when_idle(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 1) as (node,):
        await wait_for_leader([node])
        for number in range(10):
            await node.propose(b"%d" % number)
        with closing(sqlite3.connect(node.storage.path)) as reader:
            await eventually(lambda: reader.execute("SELECT count(*) FROM opaque").fetchone() == (10,))


@async_test
async def test_full_disk_raises_alarm_and_recovers_without_loss(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 1) as (node,):
        await wait_for_leader([node])
        await node.propose(b"before")
        limit_pages(node, 4)
        results = [await node.propose(bytes(4000))]
        done: list[ProposalResult] = []
        while not node.host.is_disk_full:
            node.host.propose(bytes(4000), done.append)
            await asyncio.sleep(0)
        assert "disk is full" in node.host.alarms[Alarm.DISK_FULL].message
        assert "resume automatically" in node.host.alarms[Alarm.DISK_FULL].remedy
        rejected = await node.propose(b"meanwhile")
        assert isinstance(rejected, ProposalDropped)
        assert "disk is full" in rejected.reason
        limit_pages(node, None)
        await eventually(lambda: not node.host.is_disk_full)
        await eventually(lambda: node.host.is_leader)
        results.append(await node.propose(b"after"))
        assert Alarm.DISK_FULL not in node.host.alarms
        rows = node.rows()
        assert (rows[0], rows[-1]) == (b"before", b"after")
        assert b"meanwhile" not in rows
        accepted = [item.index for item in results + done if isinstance(item, ProposalApplied)]
        assert len(rows) >= len(accepted) + 1
        assert len(set(accepted)) == len(accepted)


@async_test
async def test_a_follower_with_a_full_disk_catches_up(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        await leader.propose(b"before")
        follower = next(node for node in nodes if node is not leader)
        await eventually(lambda: follower.rows() == [b"before"])
        limit_pages(follower, 2)
        for _ in range(20):
            assert isinstance(await leader.propose(bytes(4000)), ProposalApplied)
        await eventually(lambda: follower.host.is_disk_full)
        limit_pages(follower, None)
        await eventually(lambda: follower.rows() == leader.rows())


@async_test
async def test_step_down_transfers_leadership(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        others = [node for node in nodes if node is not leader]
        await eventually(lambda: all(node.host.leader is not None for node in others))
        await leader.host.step_down(timeout_s=60.0)
        assert not leader.host.is_leader
        await eventually(lambda: any(node.host.is_leader for node in others))


@async_test
async def test_leader_with_halted_ledger_steps_down(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        await leader.propose(b"x")
        leader.state_machine.halt_reason = "an entry needs a newer version"
        leader.host.health.on_ledger_halted()
        others = [node for node in nodes if node is not leader]
        new_leader = await wait_for_leader(others)
        assert isinstance(await new_leader.propose(b"y"), ProposalApplied)
        assert not leader.host.is_leader


@async_test
async def test_promotion_of_non_storage_node_is_rejected(tmp_path: Path) -> None:
    """The followers raise an alarm and ignore the leader for the rest of its term."""
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        await leader.propose(b"x")
        others = [node for node in nodes if node is not leader]
        await eventually(
            lambda: all(node.state_machine.applied == leader.state_machine.applied for node in nodes)
        )
        for node in others:
            node.state_machine.electable = {1, 2, 3}
        outsider = Server(9, bytes(16))
        current = leader.host.raft.configuration
        leader.host.propose_configuration(
            Configuration.of([*current.voters, outsider], current.learners), lambda result: None
        )
        await eventually(
            lambda: any(
                "promotes machine 9" in active.message for node in others for active in node.host.alarms
            )
        )
        await eventually(lambda: any(node.host.is_leader for node in others))
        assert all(9 not in node.host.voters for node in others)


@pytest.mark.parametrize("ahead_s", [60, 7200])
@async_test
async def test_leader_clock_skew_is_tolerated_only_up_to_limit(tmp_path: Path, ahead_s: int) -> None:
    """One minute is accepted. At two hours, the entry is discarded and another leader is elected."""
    offset = [0]
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        await leader.propose(b"x")
        leader.host.clock = Clock(leader.host.clock.monotonic_ms, lambda: SYSTEM_CLOCK.utc_ms() + offset[0])
        offset[0] = ahead_s * 1000
        done: list[ProposalResult] = []
        leader.host.propose(b"ahead", done.append)
        if ahead_s == 60:
            await eventually(lambda: done and isinstance(done[0], ProposalApplied))
            return
        others = [node for node in nodes if node is not leader]
        term = leader.host.raft.term

        def another_leads() -> bool:
            if leader.host.is_leader and leader.host.raft.term > term and len(leader.host._pending) == 0:
                # It was re-elected, and stays leader until it writes again.
                leader.host.propose(b"ahead", done.append)
            return any(node.host.is_leader for node in others)

        await eventually(another_leads)
        new_leader = next(node for node in others if node.host.is_leader)
        result = await new_leader.propose(b"right")
        assert isinstance(result, ProposalApplied)
        assert abs(result.timestamp - SYSTEM_CLOCK.utc_ms()) < 60_000
        await eventually(lambda: all(node.rows() == [b"x", b"right"] for node in nodes))


@async_test
async def test_append_is_validated_when_its_predecessor_is_still_queued(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        follower = next(node for node in nodes if node is not leader)
        await leader.propose(b"x")
        await eventually(lambda: follower.rows() == [b"x"])
        received: list[tuple[Sender, AppendEntries]] = []
        follower.endpoint.transport.on_message(
            AppendEntries, lambda sender, append: received.append((sender, append))
        )
        await eventually(lambda: received)
        sender, heartbeat = received[-1]
        term, last = heartbeat.term, follower.host.raft.log.last
        for timestamp in (SYSTEM_CLOCK.utc_ms(), SYSTEM_CLOCK.utc_ms() + 2 * MAX_FUTURE_MS):
            head = chain_hash(last.head, last.index + 1, term, EntryType.COMMAND, timestamp, b"y")
            entry = Entry(last.index + 1, term, EntryType.COMMAND, timestamp, b"y", head)
            append = AppendEntries(term, heartbeat.round, last.index, term, last.head, 0, (), (entry,))
            follower.host._receive(sender, append)
            last = entry.position
        await eventually(lambda: follower.host.raft.log.last.index >= last.index - 1)
        assert follower.host.raft.log.last.index == last.index - 1
        assert any("s ahead" in active.message for active in follower.host.alarms)


@pytest.mark.parametrize("machines", [1, 3])
@async_test
async def test_cluster_time_is_corrected_once_clocks_are_fixed(tmp_path: Path, machines: int) -> None:
    """All clocks were two hours fast. A majority must agree, and a node that was offline catches up."""
    ahead = [2 * 3_600_000]
    uptime = LoopTime()
    clock = Clock(lambda: uptime.now_ms() + TIME_SYNC_GRACE_MS, lambda: SYSTEM_CLOCK.utc_ms() + ahead[0])
    async with host_cluster(tmp_path, machines, clock) as nodes:
        leader = await wait_for_leader(nodes)
        await leader.propose(b"all are on")
        away = next((node for node in nodes if node is not leader), None)
        if away is not None:
            away.close()
        await leader.propose(b"ahead")
        ahead[0] = 0
        if machines > 1:
            early = await leader.propose(b"nobody else was heard yet")
            assert isinstance(early, ProposalApplied)
            assert early.timestamp > SYSTEM_CLOCK.utc_ms() + MAX_FUTURE_MS
            leader.host.health.on_peer_clock(leader.endpoint.number % 3 + 1, clock.utc_ms(), (1, 2, 3))
            assert away is not None
            away.open()
        await leader.propose(b"now it is known")
        result = await leader.propose(b"right")
        assert isinstance(result, ProposalApplied)
        assert abs(result.timestamp - SYSTEM_CLOCK.utc_ms()) < MAX_FUTURE_MS
        await eventually(lambda: all(node.rows() == leader.rows() for node in nodes))
        last = nodes[-1].host
        log = [last.entry(index) for index in range(1, last.raft.log.last.index + 1)]
        (payload,) = [item.payload for item in log if item is not None and item.type == EntryType.CLOCK]
        assert abs(decode(ClockCorrection, payload).step_ms - 2 * 3_600_000) < MAX_FUTURE_MS
