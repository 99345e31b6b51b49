"""Learner replication keeps working when upstream peers fail, stall or send forged data."""

import asyncio
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK, Clock
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.raft.types import SetClock
from lms_desktop.node.replication import learner
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.transport.peer_transport import FORGED_ENTRIES
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, Server, encode_configuration
from lms_desktop.protocol.peers import PulledEntries, PullEntries, PullRedirect, SegmentsAvailable
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.people.people import PersonAdd, Role
from lms_desktop.trust.envelope import encode_payload
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.trust.signed import CommitAnnouncement
from tests.node.endpoints import now_ms
from tests.node.in_process import VOTERS
from tests.node.learner_cluster import LearnerCluster, ReplicatingNode, learner_cluster
from tests.node.log_builder import Author
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S


@async_test
async def test_learners_form_a_tree_that_excludes_the_leader(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(learner, "MAX_DOWNSTREAM_PEERS", 2)
    timeouts = Timeouts(replication_leader_fallback_s=600.0)  # Disable the fallback to the leader.
    async with learner_cluster(tmp_path, 7, timeouts=timeouts) as cluster:
        await cluster.wait_for_applied(await cluster.write(3))
        learners = [cluster.nodes[number] for number in cluster.learners]

        def is_tree_formed() -> bool:
            """Look up the leader each time, because it can change on a busy machine."""
            leader = next((node for node in cluster.nodes.values() if node.host.is_leader), None)
            return (
                leader is not None
                and not leader.server.downstream
                # Seven learners, but four slots on voters.
                and any(node.server.downstream for node in learners)
                and all(node.client.upstream and node.host.leader == leader.number for node in learners)
                and all(len(node.host.voters_with_entry(node.host.applied)) >= 2 for node in learners)
            )

        await eventually(is_tree_formed)
        assert all(len(node.server.downstream) <= 2 for node in cluster.nodes.values())
        assert not any(node.host.is_voter for node in learners)
        assert not any(node.host.raft.configuration.learners for node in cluster.nodes.values())


@async_test
async def test_announcements_reach_all_learners_in_idle_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(learner, "MAX_DOWNSTREAM_PEERS", 1)
    timeouts = Timeouts(replication_leader_fallback_s=600.0)
    async with learner_cluster(tmp_path, 3, timeouts=timeouts) as cluster:
        await cluster.wait_for_applied(await cluster.write())
        idle_since, learners = now_ms(), [cluster.nodes[number] for number in cluster.learners]

        def announcement_times() -> list[int]:
            return [node.server.latest.timestamp if node.server.latest else 0 for node in learners]

        await eventually(lambda: min(announcement_times()) > idle_since + 1000)
        assert any(node.server.downstream for node in learners), (
            "three learners, but only two slots on voters"
        )


@async_test
async def test_guest_with_a_snapshot_gets_entries_instead_of_segments(tmp_path: Path) -> None:
    async with learner_cluster(tmp_path, 1) as cluster:
        await cluster.wait_for_applied(await cluster.write())
        voter, guest = await cluster.leader(), cluster.nodes[cluster.learners[0]]
        head = voter.host.raft.log.position(2).head
        voter.host.raft.log.compact(voter.host.raft.log.position(5))
        for from_snapshot, expected in ((False, SegmentsAvailable), (True, PulledEntries)):
            request = PullEntries(2, head, 0, True, from_snapshot)
            reply = await guest.endpoint.transport.request(voter.number, request, WAIT_S)
            assert isinstance(reply, expected)


@async_test
async def test_learner_applies_clock_correction(tmp_path: Path) -> None:
    async with learner_cluster(tmp_path, 1) as cluster:
        leader = await cluster.leader()
        leader.host.clock = Clock(leader.host.clock.monotonic_ms, lambda: now_ms() + 100_000)
        await cluster.wait_for_applied(await cluster.write())
        leader.host.clock = SYSTEM_CLOCK
        leader.host.step(SetClock(now_ms(), b""))
        await cluster.wait_for_applied(await cluster.write())
        assert all(node.ledger.timestamp < now_ms() + 50_000 for node in cluster.nodes.values())


@async_test
async def test_learner_switches_when_upstream_stops(tmp_path: Path) -> None:
    async with learner_cluster(tmp_path, 1) as cluster:
        (number,) = cluster.learners
        await cluster.wait_for_applied(await cluster.write())
        client = cluster.nodes[number].client
        await eventually(lambda: client.upstream)
        upstream = client.upstream
        assert upstream in VOTERS
        await cluster.stop(upstream)
        await cluster.wait_for_applied(await cluster.write())
        await eventually(lambda: client.upstream not in (None, upstream))


@async_test
async def test_learner_follows_a_rolling_restart_without_waiting_for_a_timeout(tmp_path: Path) -> None:
    timeouts = Timeouts(replication_request_timeout_s=600.0, upstream_unreachable_backoff_s=600.0)
    async with learner_cluster(tmp_path, 1, timeouts=timeouts) as cluster:
        (number,) = cluster.learners
        for _ in VOTERS:
            await cluster.wait_for_applied(await cluster.write())
            upstream = await eventually(lambda: cluster.nodes[number].client.upstream)
            await cluster.stop(upstream)
            await cluster.wait_for_applied(await cluster.write())
            cluster.start(upstream)


@async_test
async def test_learner_that_knows_only_the_leader_replicates_from_it(tmp_path: Path) -> None:
    timeouts = Timeouts(replication_leader_fallback_s=0.5)
    async with learner_cluster(tmp_path, 1, timeouts=timeouts) as cluster:
        node, leader = cluster.nodes[cluster.learners[0]], await cluster.leader()
        node.endpoint.transport.set_peers({leader.number: leader.endpoint.peer()})
        await cluster.wait_for_applied(await cluster.write())


@async_test
async def test_unresponsive_peers_cannot_starve_a_learner(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(learner, "MAX_DOWNSTREAM_PEERS", 2)
    timeouts = Timeouts(
        replication_leader_fallback_s=0.5,
        replication_poll_ms=200,
        replication_request_timeout_s=0.8,
        upstream_busy_backoff_s=0.1,
        upstream_unreachable_backoff_s=0.1,
    )
    async with learner_cluster(tmp_path, 5, timeouts=timeouts) as cluster:
        leader = await cluster.leader()
        *silent, late = cluster.learners
        await cluster.stop(late)
        for number in silent:
            cluster.nodes[number].endpoint.transport.on_request(
                PullEntries, lambda *_: asyncio.sleep(60, PullRedirect(()))
            )
        voters = [cluster.nodes[number] for number in VOTERS if number != leader.number]
        await eventually(lambda: all(len(node.server.downstream) == 2 for node in voters))
        cluster.start(late)
        await cluster.wait_for_applied(await cluster.write())


@async_test
async def test_lagging_learner_catches_up_from_learners_and_voters(tmp_path: Path) -> None:
    async with learner_cluster(tmp_path, 2) as cluster:
        late, other = cluster.learners
        await cluster.stop(late)
        index = 0
        for _ in range(5):
            index = await cluster.write(300)
        await cluster.wait_for_applied(index)
        node = cluster.start(late)
        node.client._redirects = [other]
        await cluster.wait_for_applied(index)


@async_test
async def test_conflict_in_compacted_log_is_reported_to_learner(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(LogStorage, "open", partial(LogStorage.open, size=8))
    async with learner_cluster(tmp_path, 1) as cluster:
        await cluster.wait_for_applied(await cluster.write(16))
        leader, transport = await cluster.leader(), cluster.nodes[cluster.learners[0]].endpoint.transport
        voter = next(cluster.nodes[number] for number in VOTERS if number != leader.number)
        await voter.maintenance._compact_and_purge()
        await eventually(lambda: voter.host.raft.log.base.index >= 8)
        head = voter.storage.head_at(5)
        response = await transport.request(voter.number, PullEntries(5, head, 0, False), WAIT_S)
        assert isinstance(response, SegmentsAvailable)
        response = await transport.request(voter.number, PullEntries(5, bytes(32), 0, False), WAIT_S)
        assert isinstance(response, PulledEntries)
        announcement = CommitAnnouncement.parse(response.announcement or b"")
        assert (announcement.index, announcement.head) == (5, head)


Forgery = Callable[[LearnerCluster, ReplicatingNode, ReplicatingNode, int], PulledEntries | SegmentsAvailable]


def _announcement(
    signer: ReplicatingNode, at: int, key: SigningKey | None = None, **overrides: object
) -> CommitAnnouncement:
    """Build a voter's announcement of index `at`, optionally with altered fields or another key."""
    entry = signer.host.entry(at)
    assert entry is not None
    fields: dict[str, object] = {
        "voter": signer.number,
        "epoch": 1,
        "term": signer.host.raft.term,
        "leader": signer.host.leader or 0,
        "index": at,
        "head": entry.head,
        "timestamp": now_ms(),
        "holders": signer.host.voter_match_indexes(),
    } | overrides
    signing = key or signer.endpoint.identity.signing
    return CommitAnnouncement(**fields).sign(signer.school.cluster_id, signing)  # type: ignore[arg-type]


def _entries(voter: ReplicatingNode, after: int, index: int) -> tuple[Entry, ...]:
    return tuple(voter.storage.entries(after + 1, index + 1, 1 << 20))


def _altered(
    cluster: LearnerCluster, voter: ReplicatingNode, attacker: ReplicatingNode, after: int
) -> PulledEntries:
    entries = [
        replace(entry, timestamp=entry.timestamp + 1) for entry in _entries(voter, after, voter.host.applied)
    ]
    return PulledEntries(tuple(entries), _announcement(voter, voter.host.applied).raw)


def _omitted(
    cluster: LearnerCluster, voter: ReplicatingNode, attacker: ReplicatingNode, after: int
) -> PulledEntries:
    entries = _entries(voter, after, voter.host.applied)
    return PulledEntries(entries[1:], _announcement(voter, voter.host.applied).raw)


def _truncated(
    cluster: LearnerCluster, voter: ReplicatingNode, attacker: ReplicatingNode, after: int
) -> PulledEntries:
    entries = _entries(voter, after, voter.host.applied - 1)
    return PulledEntries(entries, _announcement(voter, voter.host.applied).raw)


def _beyond(
    cluster: LearnerCluster, voter: ReplicatingNode, attacker: ReplicatingNode, after: int
) -> PulledEntries:
    return PulledEntries(_entries(voter, after, voter.host.applied), _announcement(voter, after).raw)


def _forged(
    cluster: LearnerCluster, voter: ReplicatingNode, attacker: ReplicatingNode, after: int
) -> PulledEntries:
    announcement = _announcement(voter, voter.host.applied, SigningKey.generate())
    return PulledEntries(_entries(voter, after, voter.host.applied), announcement.raw)


def _from_non_storage_node(
    cluster: LearnerCluster, voter: ReplicatingNode, attacker: ReplicatingNode, after: int
) -> PulledEntries:
    announcement = _announcement(
        voter, voter.host.applied, attacker.endpoint.identity.signing, voter=attacker.number
    )
    return PulledEntries(_entries(voter, after, voter.host.applied), announcement.raw)


def _wrong_epoch(
    cluster: LearnerCluster, voter: ReplicatingNode, attacker: ReplicatingNode, after: int
) -> PulledEntries:
    announcement = _announcement(voter, voter.host.applied, epoch=2)
    return PulledEntries(_entries(voter, after, voter.host.applied), announcement.raw)


def _malformed(
    cluster: LearnerCluster, voter: ReplicatingNode, attacker: ReplicatingNode, after: int
) -> PulledEntries:
    return PulledEntries(("x",), _announcement(voter, voter.host.applied).raw)  # type: ignore[arg-type]


def _bad_payload(
    cluster: LearnerCluster, voter: ReplicatingNode, attacker: ReplicatingNode, after: int
) -> PulledEntries:
    (entry,) = _entries(voter, after, after + 1)
    return PulledEntries((replace(entry, payload=b"\xc1"),), _announcement(voter, after + 1).raw)


def _forged_heartbeat(
    cluster: LearnerCluster, voter: ReplicatingNode, attacker: ReplicatingNode, after: int
) -> PulledEntries:
    announcement = _announcement(
        voter, after, SigningKey.generate(), leader=attacker.number, timestamp=1 << 61
    )
    return PulledEntries((), announcement.raw)


def _no_segment(
    cluster: LearnerCluster, voter: ReplicatingNode, attacker: ReplicatingNode, after: int
) -> SegmentsAvailable:
    return SegmentsAvailable(_announcement(voter, voter.host.applied).raw, voter.host.raft.term, now_ms())


FORGERIES: tuple[Forgery, ...] = (
    _altered,
    _omitted,
    _truncated,
    _beyond,
    _forged,
    _from_non_storage_node,
    _wrong_epoch,
    _malformed,
    _bad_payload,
    _forged_heartbeat,
    _no_segment,
)


@async_test
async def test_forging_peer_is_detected_avoided_and_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("lms_desktop.node.replication.learner.MAX_UNKNOWN_SIGNER_STRIKES", 1)
    async with learner_cluster(tmp_path, 2) as cluster:
        attacker, victim = (cluster.nodes[number] for number in cluster.learners)
        voter = cluster.nodes[VOTERS[0]]
        await cluster.wait_for_applied(await cluster.write(2))
        forgery = FORGERIES[0]

        attacker.endpoint.transport.on_request(
            PullEntries, lambda _, request: forgery(cluster, voter, attacker, request.after)
        )
        for forgery in FORGERIES:
            index = await cluster.leave_behind(victim.number, 3)
            victim = cluster.start(victim.number)
            leaders: set[int | None] = set()
            victim.host.on_role_change(lambda: leaders.add(victim.host.leader))  # noqa: B023
            victim.client._redirects = [attacker.number]
            await eventually(lambda: victim.client.forgery_counts[attacker.number] == 1)  # noqa: B023  # awaited at once
            assert victim.endpoint.transport.dropped[FORGED_ENTRIES] == 1, forgery
            assert (
                f"Computer {attacker.number}" in victim.host.alarms[Alarm.BAD_REPLICATION_SOURCE].message
            ), forgery
            await cluster.wait_for_applied(index)
            assert victim.client.forgery_counts == {attacker.number: 1}, forgery
            assert victim.client.upstream != attacker.number, forgery
            assert victim.host.raft.log.last.head == voter.host.raft.log.last.head, forgery
            assert attacker.number not in leaders, forgery


@async_test
async def test_unknown_signer_is_not_immediately_treated_as_forgery(tmp_path: Path) -> None:
    async with learner_cluster(tmp_path, 2) as cluster:
        honest, victim = (cluster.nodes[number] for number in cluster.learners)
        voter = cluster.nodes[VOTERS[0]]
        await cluster.wait_for_applied(await cluster.write())
        index = await cluster.leave_behind(victim.number)
        requested = asyncio.Event()

        def respond(_: object, request: PullEntries) -> PulledEntries:
            requested.set()
            return _from_non_storage_node(cluster, voter, honest, request.after)

        honest.endpoint.transport.on_request(PullEntries, respond)
        victim = cluster.start(victim.number)
        victim.client._redirects = [honest.number]
        await requested.wait()
        await cluster.wait_for_applied(index)
        assert not victim.client.forgery_counts
        assert Alarm.BAD_REPLICATION_SOURCE not in victim.host.alarms


@async_test
async def test_learner_leaves_upstream_with_stale_announcements(tmp_path: Path) -> None:
    timeouts = Timeouts(replication_stale_after_s=0.3)
    async with learner_cluster(tmp_path, 2, timeouts=timeouts) as cluster:
        stale, victim = (cluster.nodes[number] for number in cluster.learners)
        await cluster.wait_for_applied(await cluster.write())
        await cluster.stop(victim.number)
        old = _announcement(cluster.nodes[VOTERS[0]], cluster.nodes[VOTERS[0]].host.applied).raw
        requested = asyncio.Event()

        async def respond(*_: object) -> PulledEntries:
            requested.set()
            await asyncio.sleep(0.05)
            return PulledEntries((), old)

        stale.endpoint.transport.on_request(PullEntries, respond)
        victim = cluster.start(victim.number)
        victim.client._redirects = [stale.number]
        index = await cluster.write()
        await requested.wait()
        await cluster.wait_for_applied(index)
        assert victim.client.upstream != stale.number
        assert not victim.client.forgery_counts, "an honest but partitioned peer is stale too"


@async_test
async def test_leader_claim_from_non_storage_node_is_ignored(tmp_path: Path) -> None:
    timeouts = Timeouts(replication_stale_after_s=0.5)
    async with learner_cluster(tmp_path, 2, timeouts=timeouts) as cluster:
        impostor, victim = (cluster.nodes[number] for number in cluster.learners)
        await cluster.wait_for_applied(await cluster.write())
        await cluster.stop(victim.number)
        requested: list[int] = []

        def respond(_: object, request: PullEntries) -> PulledEntries:
            requested.append(request.after)
            key, number = impostor.endpoint.identity.signing, impostor.number
            overrides: dict[str, object] = {"voter": number, "leader": number, "holders": ((number, 1),)}
            return PulledEntries((), _announcement(impostor, request.after, key, **overrides).raw)

        impostor.endpoint.transport.on_request(PullEntries, respond)
        victim = cluster.start(victim.number)
        leaders: set[int | None] = set()
        victim.host.on_role_change(lambda: leaders.add(victim.host.leader))
        victim.client._redirects = [impostor.number]
        await eventually(lambda: requested and victim.client.upstream != impostor.number)
        await cluster.wait_for_applied(await cluster.write())
        await eventually(lambda: victim.host.leader is not None)
        assert impostor.number not in leaders


@async_test
async def test_learner_leaves_upstream_whose_segments_never_arrive(tmp_path: Path) -> None:
    timeouts = Timeouts(replication_segment_timeout_s=1.0)
    async with learner_cluster(tmp_path, 2, timeouts=timeouts) as cluster:
        source, victim = (cluster.nodes[number] for number in cluster.learners)
        voter = cluster.nodes[VOTERS[0]]
        await cluster.wait_for_applied(await cluster.write())
        index = await cluster.leave_behind(victim.number)
        requested = asyncio.Event()

        def respond(*_: object) -> SegmentsAvailable:
            requested.set()
            return SegmentsAvailable(_announcement(voter, index).raw, voter.host.raft.term, now_ms())

        source.endpoint.transport.on_request(PullEntries, respond)
        victim = cluster.start(victim.number)
        victim.client._fetch = lambda position: True  # as if a segment ended there
        victim.client._redirects = [source.number]
        await requested.wait()
        await cluster.wait_for_applied(index)
        assert not victim.client.forgery_counts


@pytest.mark.parametrize("is_voter", [True, False])
@async_test
async def test_isolated_node_does_not_trust_unknown_signer(tmp_path: Path, is_voter: bool) -> None:
    timeouts = Timeouts(isolation_timeout_s=0.5, voter_leader_timeout_ms=300, upstream_stale_backoff_s=0.2)
    async with learner_cluster(tmp_path, 2, timeouts=timeouts) as cluster:
        index = await cluster.write()
        await cluster.wait_for_applied(index)
        leader = await cluster.leader()
        last = next(cluster.nodes[number] for number in VOTERS if number != leader.number)
        impostor, learner = (cluster.nodes[number] for number in cluster.learners)
        victim = last if is_voter else learner
        author = Author(cluster.school.admin.number, cluster.school.admin.key, random_bytes(16))
        person = PersonAdd("forged", "forged", Role.STUDENT, SigningKey.generate().public)
        payload = encode_payload(cluster.school.sign(author, person).raw, [])

        def respond(_: object, request: PullEntries) -> PulledEntries:
            before = impostor.host.entry(request.after)
            assert before is not None
            fields = before.index + 1, before.term, 1, now_ms(), payload
            entry = Entry(*fields, victim.ledger.entry_head(before.head, *fields))
            junk: dict[str, object] = {"voter": 999, "index": entry.index, "head": entry.head}
            return PulledEntries((entry,), _announcement(impostor, before.index, None, **junk).raw)

        impostor.endpoint.transport.on_request(PullEntries, respond)
        for number in {*VOTERS, learner.number} - {victim.number}:
            await cluster.stop(number)
        head = victim.host.raft.log.last.head
        await eventually(lambda: Alarm.STRANDED in victim.host.alarms)
        assert "can: 999." in victim.host.alarms[Alarm.STRANDED].message
        assert (victim.host.raft.commit_index, victim.host.raft.log.last.head) == (index, head)


@async_test
async def test_empty_node_replicates_from_genesis(tmp_path: Path) -> None:
    async with learner_cluster(tmp_path, 1) as cluster:
        (number,) = cluster.learners
        await cluster.wait_for_applied(await cluster.write(5))
        await cluster.stop(number)
        entries, cluster.school.entries = cluster.school.entries, []
        for path in (tmp_path / str(number)).glob("ledger.db*"):
            path.unlink()
        node = cluster.start(number)
        cluster.school.entries = entries
        assert node.host.applied == 0
        index = await cluster.write()
        await cluster.wait_for_applied(index)
        assert node.ledger.is_enrolled(number)
        assert not node.client.forgery_counts


@async_test
async def test_wiped_founder_replicates_from_later_storage_nodes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its own enrolment is the first entry, long before the log names the current storage nodes."""
    monkeypatch.setattr(learner, "MAX_PULL_ENTRIES", 4)
    cluster = LearnerCluster(tmp_path, 3)
    school, founder = cluster.school, VOTERS[0]
    for number in cluster.learners:
        school.execute(school.admin, MachineUpdate(number, None, True, None, False))
    for number in VOTERS[1:]:
        school.execute(school.admin, MachineUpdate(number, None, None, None, True))
    voters = [Server(number, school.identities[number].incarnation) for number in cluster.learners]
    school.append(EntryType.CONFIG, encode_configuration(Configuration.of(voters), len(school.entries)))
    try:
        for number in cluster.learners:
            cluster.start(number)
        await cluster.leader()
        entries, school.entries = school.entries, []
        lost = cluster.start(founder)
        school.entries = entries
        assert lost.host.applied == 0
        await cluster.wait_for_applied(await cluster.write())
        assert not lost.client.forgery_counts
    finally:
        for number in list(cluster.nodes):
            await cluster.nodes.pop(number).stop()


@async_test
async def test_malformed_pull_requests_are_rejected(tmp_path: Path) -> None:
    async with learner_cluster(tmp_path, 1) as cluster:
        await cluster.leader()
        transport = cluster.nodes[cluster.learners[0]].endpoint.transport
        for request in (
            PullEntries(1, b"short", 0, False),
            PullEntries(-1, bytes(32), 0, False),
            PullEntries(1, bytes(32), 1 << 40, False),
            PullEntries(1, bytes(32), 0, 0),  # type: ignore[arg-type]
        ):
            with pytest.raises(PeerError) as raised:
                await transport.request(VOTERS[0], request, WAIT_S)
            assert raised.value.code == "malformed"


@async_test
async def test_learner_leaves_a_workstation_that_stalls_its_reply(tmp_path: Path) -> None:
    timeouts = Timeouts(replication_request_timeout_s=600.0, replication_relay_timeout_s=0.2)
    async with learner_cluster(tmp_path, 2, timeouts=timeouts) as cluster:
        await cluster.wait_for_applied(await cluster.write())
        node, staller = (cluster.nodes[number] for number in cluster.learners)
        await node.client.close()
        staller.endpoint.transport.on_request(PullEntries, lambda *_: asyncio.sleep(600, PullRedirect(())))
        await asyncio.wait_for(node.client._replicate_from(staller.number), WAIT_S)
        assert staller.number in node.client._backoff_until
