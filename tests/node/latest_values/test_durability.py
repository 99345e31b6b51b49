"""When a value counts as durable, and how long it is kept, with real stores and a scripted network."""

import asyncio
import sqlite3
from collections.abc import Collection, Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock, Mock, PropertyMock

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.node.errors import PeerError, RequestRejectedError
from lms_desktop.node.latest_values.service import LatestValueService
from lms_desktop.node.latest_values.store import count_unconfirmed, store_path
from lms_desktop.node.latest_values.unconfirmed import GRACE_MS
from lms_desktop.node.machine.retention_clock import RetentionClock
from lms_desktop.node.machine.runtime import Clock
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.latest_values import GetValues, PutStatus, PutValue, ReplicateValues, ValueAck
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.people.people import PersonSetActive
from lms_desktop.school.quizzes.quizzes import AttemptStart
from lms_desktop.trust.latest_value import KEEP_TTL_S, LatestValue
from lms_desktop.trust.manifest import Manifest
from lms_desktop.wire import RULES_VERSION
from tests.school.world import ADMIN, Classroom, fake_encrypted_item, seed, signing_key_for
from tests.support.polling import eventually

WAIT_MS = 10_000
BLOB = seed("blob")


class Network:
    """Machines numbered from 1. The first three that are not guests vote and are storage nodes.

    Attributes:
        replies: Machines that give this reply instead of storing a value. None means no reply.
    """

    def __init__(self, folder: Path, runner: asyncio.Runner) -> None:
        self.folder, self.run, self.room = folder, runner.run, Classroom()
        self.services: dict[int, LatestValueService] = {}
        self.handlers: dict[int, dict[type, Any]] = {}
        self.replies: dict[int, PutStatus | None] = {}
        self.records: list[SimpleNamespace] = []
        self.alarms: set[Alarm] = set()
        world = self.room.world
        self.retention = RetentionClock(folder, Clock(lambda: world.now, lambda: world.now))
        self.last_entry_ms = world.now
        self.swarm = AsyncMock()
        self.swarm.fetch_manifest.return_value = Manifest(10, 10, (BLOB,)).encode()

    def start(self, count: int, *, guests: Collection[int] = (), removed: Collection[int] = ()) -> None:
        numbers = range(1, count + 1)
        voters = [number for number in numbers if number not in {*guests, *removed}][:3]
        self.records = [
            SimpleNamespace(
                number=number,
                active=number not in removed,
                guest_token=1 if number in guests else None,
                storage_node=number in voters,
                rules_version=RULES_VERSION,
            )
            for number in numbers
        ]
        for number in numbers:
            self.run(self.boot(number))

    async def boot(self, number: int) -> None:
        if number in self.services:
            await self.services[number].close()
        world, voters = self.room.world, [record.number for record in self.records if record.storage_node]
        me = Mock(folder=self.folder / str(number))
        me.folder.mkdir(exist_ok=True)
        me.cluster.cluster_id = world.genesis.cluster_id
        register = self.handlers.setdefault(number, {}).__setitem__

        async def request(machine: int, message: Any, _timeout_s: float) -> Any:
            if machine not in self.replies:
                return await self.handlers[machine][type(message)](Mock(machine=number), message)
            if self.replies[machine] is None:
                raise PeerError("timeout", "switched off")
            return (self.replies[machine],) * len(message.values)

        host = Mock(machine=number, voters=voters, clock=Clock(lambda: world.now, lambda: world.now))
        host.retention = self.retention
        host.alarms = self.alarms
        host.is_only_storage_node = voters == [number]
        host.ledger = Mock(db=world.db, machines=lambda: self.records, is_storage_node=voters.__contains__)
        type(host.ledger).applied = PropertyMock(side_effect=lambda: world.index)
        host.ledger.machine = lambda machine: self.records[machine - 1]
        type(host.ledger).timestamp = PropertyMock(side_effect=lambda: self.last_entry_ms)
        host.transport = Mock(request=request, on_request=register)
        host.transport.is_online = lambda machine: self.replies.get(machine, "on") is not None
        server = Mock(register=register)
        blobs = Mock(complete_blobs=lambda _digests: set())
        pusher = Mock(is_needed=False)
        self.services[number] = LatestValueService(me, host, server, blobs, self.swarm, set, pusher)
        self.services[number].start()
        await eventually(lambda: self.services[number].manifests() is not None)

    def pass_days(self, days: int) -> None:
        async def tick() -> None:
            self.retention.tick()

        for _day in range(days):
            self.room.world.now += DAY
            self.run(tick())

    def sweep(self, machine: int) -> None:
        self.run(self.services[machine]._sweep())

    def put(self, machine: int, *, wait_ms: int = WAIT_MS, signer: str = "ann", **fields: Any) -> ValueAck:
        world = self.room.world
        value = replace(LatestValue("test", 1, self.room.ann, b"", 1, 1, world.now, 60, b"work"), **fields)
        signed = value.sign(world.genesis.cluster_id, signing_key_for(signer))
        ack: ValueAck = self.run(self.handlers[machine][PutValue](PutValue(signed.raw, wait_ms)))
        return ack

    def wait_for_unconfirmed(self, machine: int, count: int) -> None:
        async def has_count() -> bool:
            self.services[machine]._replicator.tick()
            return self.services[machine].unconfirmed_count() == count

        self.run(eventually(has_count, f"{count} unconfirmed on machine {machine}"))

    def store_path(self, machine: int) -> Path:
        return store_path(self.folder / str(machine), self.room.world.genesis.cluster_id)

    def wait_for_counters(self, machine: int, *counters: int) -> None:
        async def has_exactly_these() -> bool:
            page = await self.handlers[machine][GetValues](None, GetValues("test", 1, 0))
            return tuple(LatestValue.parse(raw).counter for raw, _times in page.values) == counters

        self.run(eventually(has_exactly_these, f"{counters} on machine {machine}"))


@pytest.fixture
def network(tmp_path: Path) -> Iterator[Network]:
    with asyncio.Runner() as runner:
        network = Network(tmp_path, runner)
        yield network
        for service in network.services.values():
            runner.run(service.close())


def test_copies_on_guests_are_not_durable(network: Network) -> None:
    network.start(3, guests={3})
    network.replies = {1: PutStatus.STORED, 2: None}
    assert network.put(3, wait_ms=50) == ValueAck(copies=2, durable=False)
    network.replies = {}
    assert network.put(3, counter=2) == ValueAck(copies=3, durable=True)


def test_one_copy_is_enough_only_without_a_second_permanent_machine(network: Network) -> None:
    network.start(3, guests={2}, removed={3})
    network.replies = {1: None, 2: None}
    assert network.put(1) == ValueAck(copies=1, durable=True)
    assert network.put(2, wait_ms=50) == ValueAck(copies=1, durable=False)


@pytest.mark.parametrize("reply", [None, PutStatus.BAD_SIGNATURE, PutStatus.MISSING_BLOBS, PutStatus.ERASED])
def test_only_stored_copies_count_and_two_are_enough(network: Network, reply: PutStatus | None) -> None:
    network.start(3)
    network.replies = {2: reply, 3: reply}
    assert network.put(1, wait_ms=50) == ValueAck(copies=1, durable=False)
    del network.replies[2]
    assert network.put(1, counter=2) == ValueAck(copies=2, durable=True)
    network.wait_for_counters(2, 2)


def test_value_reaches_all_three_storage_nodes(network: Network) -> None:
    network.start(5, guests={1})
    assert network.put(5).durable
    for machine in (2, 3, 4):
        network.wait_for_counters(machine, 1)


def test_other_members_stand_in_for_storage_nodes_that_are_off(network: Network) -> None:
    network.start(4)
    network.replies = {2: None, 3: None}
    assert network.put(1) == ValueAck(copies=2, durable=False)
    network.wait_for_counters(4, 1)


@pytest.mark.parametrize("refusal", [PutStatus.SUPERSEDED, PutStatus.FULL])
def test_refusal_counts_only_from_a_storage_node_and_while_not_durable(
    network: Network, refusal: PutStatus
) -> None:
    network.start(3, guests={3})
    network.replies = {2: None, 3: refusal}
    assert not network.put(1, wait_ms=50).durable
    network.replies = {2: refusal, 3: None}
    with pytest.raises(RequestRejectedError) as error:
        network.put(1, counter=2, wait_ms=50)
    assert error.value.code == refusal.name.lower()
    network.replies = {2: None, 3: None}  # Machine 1 resumes replication while they restart.
    network.start(3)
    network.replies = {2: refusal}
    assert network.put(1, counter=3).durable


def test_replication_resumes_after_a_restart(network: Network) -> None:
    network.start(2)
    network.replies = {2: None}
    network.put(1, wait_ms=50)
    network.replies = {}
    network.run(network.boot(1))
    network.wait_for_counters(2, 1)


@pytest.mark.parametrize(("declared_bytes", "error"), [(10, PeerError("timeout", "switched off")), (9, None)])
def test_replica_keeps_the_previous_version_until_it_has_the_files(
    network: Network, declared_bytes: int, error: Exception | None
) -> None:
    network.start(2)
    assert network.put(1, blobs=(BLOB,), blob_bytes=10).durable
    network.swarm.fetch.side_effect = error
    assert not network.put(1, counter=2, blobs=(seed("new"),), blob_bytes=declared_bytes, wait_ms=200).durable
    network.wait_for_counters(2, 1)
    assert network.services[2].manifests() == {BLOB}


def test_stale_forged_and_deactivated_writes_are_refused(network: Network) -> None:
    network.start(1)
    network.put(1, counter=2)
    for stale in ({"counter": 1}, {"counter": 2, "ciphertext": b"other"}):
        with pytest.raises(RequestRejectedError, match="newer version"):
            network.put(1, **stale)
    with pytest.raises(RequestRejectedError, match="Sign in again"):
        network.put(1, counter=3, signer="bo")
    network.room.world.accept(ADMIN, PersonSetActive(network.room.ann, False))
    with pytest.raises(RequestRejectedError, match="Sign in again"):
        network.put(1, counter=3)
    network.wait_for_counters(1, 2)


def test_values_expire_on_time_unless_their_attempt_is_unsubmitted(network: Network) -> None:
    room, world = network.room, network.room.world
    quiz = world.add_quiz(room.instructor, room.course, QuizSettings())
    attempt = world.accept(room.ann, AttemptStart(quiz, 1, fake_encrypted_item(student=1)))
    network.start(1)
    network.put(1, slot=b"a", counter=1, ttl_s=60)
    network.put(1, slot=b"b", counter=2, ttl_s=61)
    network.put(1, slot=b"c", counter=3, ttl_s=1, attempt=attempt)
    world.now += 60_000
    network.run(network.boot(1))
    network.wait_for_counters(1, 2, 3)
    world.accept(room.ann, replace(world.make_submission(quiz), attempt=attempt))
    network.run(network.boot(1))
    network.wait_for_counters(1)


def test_work_never_expires_and_nothing_else_does_because_of_a_jump(network: Network) -> None:
    network.start(1)
    network.put(1, slot=b"a", counter=1, ttl_s=KEEP_TTL_S)
    network.put(1, slot=b"b", counter=2)
    network.room.world.now += 12 * 365 * DAY
    network.sweep(1)
    network.wait_for_counters(1, 1, 2)
    network.pass_days(100)
    network.sweep(1)
    network.wait_for_counters(1, 1)


def test_workstation_keeps_work_until_every_primary_replica_has_it(network: Network) -> None:
    network.start(4)
    network.replies = {3: None}
    network.put(4, ttl_s=KEEP_TTL_S)
    network.pass_days(100)
    for _sweep in range(2):
        network.sweep(4)
    network.wait_for_counters(4, 1)
    network.replies = {}

    async def is_handed_over() -> bool:
        service = network.services[4]
        service._replicator.tick()
        await service._sweep()
        return service._store.contents() == []

    network.run(eventually(is_handed_over))
    for machine in (1, 2, 3):
        network.sweep(machine)
        network.wait_for_counters(machine, 1)


STORAGE_OFF = {1: None, 2: None, 3: None}


def test_only_work_counts_and_only_once_it_is_late(network: Network) -> None:
    network.start(4)
    network.replies = dict.fromkeys((1, 2, 3), PutStatus.MISSING_BLOBS)
    network.put(4, subject=2, wait_ms=0)
    for counter in (1, 2):
        assert network.services[4].unconfirmed_count() == 0
        network.put(4, counter=counter, ttl_s=KEEP_TTL_S, wait_ms=0)
        network.room.world.now += GRACE_MS // 2
    assert network.services[4].unconfirmed_count() == 1, "typing does not put the warning off"
    network.replies = {}
    network.wait_for_unconfirmed(4, 0)


def test_classmates_copy_is_not_durable_and_is_forwarded(network: Network) -> None:
    network.start(5)
    network.replies = dict(STORAGE_OFF)
    assert network.put(5, ttl_s=KEEP_TTL_S) == ValueAck(copies=2, durable=False)
    assert [network.services[machine].unconfirmed_count() for machine in (4, 5)] == [1, 1]
    network.run(network.services.pop(5).close())
    network.run(network.boot(4))
    assert network.services[4].unconfirmed_count() == 1
    del network.replies[2]
    network.wait_for_unconfirmed(4, 0)
    network.wait_for_counters(2, 1)


def test_storage_node_answers_for_a_value_while_the_others_are_off(network: Network) -> None:
    network.start(4)
    network.replies = {2: None, 3: None}
    assert network.put(4, ttl_s=KEEP_TTL_S).durable
    assert [network.services[machine].unconfirmed_count() for machine in (1, 4)] == [1, 0]
    network.replies = {}
    network.wait_for_unconfirmed(1, 0)


def test_confirmed_values_raise_no_alarm_when_workstations_start_first(network: Network) -> None:
    network.start(5)
    assert network.put(5, ttl_s=KEEP_TTL_S).durable
    network.replies = dict(STORAGE_OFF)
    network.run(network.boot(5))
    network.run(eventually(lambda: network.services[5]._replicator._pending))
    network.wait_for_unconfirmed(5, 0)
    network.wait_for_counters(4)
    assert count_unconfirmed(network.store_path(5)) == 0


def test_confirmed_values_count_again_once_a_restore_has_left_the_workstation_out(network: Network) -> None:
    network.start(5)
    network.replies = {3: None}  # So the value stays pending, although it is confirmed.
    assert network.put(5, ttl_s=KEEP_TTL_S).durable
    network.replies = dict(STORAGE_OFF)
    network.alarms.add(Alarm.NEWER_RECORDS)

    def is_counted() -> bool:
        network.services[5].tick()
        return network.services[5].unconfirmed_count() == 1

    network.run(eventually(is_counted))
    assert count_unconfirmed(network.store_path(5)) == 1, "a reset must refuse"
    network.replies = {3: None}
    network.wait_for_unconfirmed(5, 0)


def test_a_confirmation_that_was_on_its_way_does_not_outlast_being_left_out(network: Network) -> None:
    network.start(5)
    service = network.services[5]
    may_answer = asyncio.Event()
    has_answered = asyncio.Event()

    async def answer_late(_sender, message):
        await may_answer.wait()
        has_answered.set()
        return (PutStatus.STORED,) * len(message.values)

    network.handlers[2][ReplicateValues] = answer_late
    network.replies = {3: None}
    assert network.put(5, ttl_s=KEEP_TTL_S).durable
    network.replies = dict(STORAGE_OFF)
    network.alarms.add(Alarm.NEWER_RECORDS)
    network.run(eventually(lambda: service.tick() or service.unconfirmed_count()))
    may_answer.set()
    network.run(has_answered.wait())
    assert service.unconfirmed_count() == 1


def test_save_that_is_repeated_after_a_restart_still_gets_a_second_copy(network: Network) -> None:
    network.start(5)
    assert network.put(5, ttl_s=KEEP_TTL_S).durable
    network.replies = dict(STORAGE_OFF)
    network.run(network.boot(5))
    network.run(eventually(lambda: network.services[5]._replicator._pending))
    assert network.put(5, ttl_s=KEEP_TTL_S).copies == 2


def test_value_that_a_storage_node_knows_to_be_erased_stops_counting(network: Network) -> None:
    network.start(4)
    network.replies = dict(STORAGE_OFF)
    network.put(4, ttl_s=KEEP_TTL_S, wait_ms=0)
    network.wait_for_unconfirmed(4, 1)
    network.replies[1] = PutStatus.ERASED
    network.wait_for_unconfirmed(4, 0)


def test_saves_from_before_the_update_are_checked_without_a_false_alarm(network: Network) -> None:
    world = network.room.world
    network.start(4)
    network.replies = dict(STORAGE_OFF)
    network.put(4, subject=2, ttl_s=KEEP_TTL_S, wait_ms=0)
    network.last_entry_ms = world.now + 1
    world.now += 2
    network.put(4, ttl_s=KEEP_TTL_S, wait_ms=0)
    network.run(network.services.pop(4).close())
    with closing(sqlite3.connect(network.store_path(4))) as db:
        db.executescript("""
            DROP INDEX latest_values_unconfirmed; ALTER TABLE latest_values DROP COLUMN confirmation;
            PRAGMA user_version=101""")
    assert count_unconfirmed(network.store_path(4)) == 2, "a reset waits for the check"

    network.run(network.boot(4))
    network.wait_for_unconfirmed(4, 1)  # Only the save that no log entry has followed.
    network.replies[1] = PutStatus.MISSING_BLOBS

    async def counts_both() -> bool:
        network.services[4]._replicator.tick()
        world.now += GRACE_MS
        return network.services[4].unconfirmed_count() == 2

    network.run(eventually(counts_both))
    network.replies = {}
    network.wait_for_unconfirmed(4, 0)
    network.run(network.services.pop(4).close())
    assert count_unconfirmed(network.store_path(4)) == 0
