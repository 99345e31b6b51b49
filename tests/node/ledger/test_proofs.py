"""Entries that came without their content: applied only with a purge at hand, and else fetched whole."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.node.consensus.judge import judge_erased
from lms_desktop.node.consensus.leadership import FRESH_MS, Leadership
from lms_desktop.node.feed.missing_content import PATIENCE
from lms_desktop.node.machine.loop import Clock, Listeners
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, Server
from lms_desktop.school.grades import CommentKeep
from lms_desktop.school.ledger import Purge
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people import PersonAdd, Role
from lms_desktop.school.school import Void
from lms_desktop.trust.envelope import Erased, Residue, erase, make_payload
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.wire import encode
from tests.node.ledger.test_purge import Written, _Host, cast, watching
from tests.node.ledger_kit import Replica, School
from tests.node.stations import stations, until
from tests.school.test_authority import Cast
from tests.school.world import ADMIN

__all__ = ["cast"]


def _forged(entry: Entry, body: bytes) -> Entry:
    """The entry, erased by nobody, with a body of the forger's."""
    left = erase(entry.payload, Outcome.ACCEPTED, bytes(32), Residue(body, ()))
    return replace(entry, payload=encode(left))


def test_a_forged_administrator_is_not_applied() -> None:
    """The head chain fits, as it binds the hash of an envelope that the forger never shows."""
    school = School()
    slip = SigningKey(school.bytes32()).public
    school.do(school.admin, PersonAdd("Stu Dent", "stu", Role.STUDENT, slip))
    at = len(school.entries)
    school.do(school.admin, Void())
    evil = PersonAdd("Stu Dent", "stu", Role.ADMINISTRATOR, SigningKey(school.bytes32()).public)
    replica = Replica()
    replica.apply([*school.entries[: at - 1], _forged(school.entries[at - 1], evil.body())])
    assert (replica.ledger.applied, replica.ledger.waits_for) == (at - 1, at)
    assert replica.ledger.halted is None
    replica.apply(school.entries)
    assert (replica.ledger.applied, replica.ledger.waits_for) == (at + 1, None)


def test_a_kind_without_content_is_never_taken_erased() -> None:
    """Not even where a purge names it, which the rules refuse."""
    school = School()
    school.do(school.admin, Void())
    at = len(school.entries)
    school.do(school.admin, Purge((at,), "Nothing to erase"))
    replica = Replica()
    log = [*school.entries[: at - 1], _forged(school.entries[at - 1], encode(())), school.entries[at]]
    replica.apply(log)
    assert (replica.ledger.applied, replica.ledger.waits_for) == (at - 1, at)


def test_a_purge_that_a_machine_signed_is_none() -> None:
    school = School()
    lab = school.add_machine("lab-02", 4)
    slip = SigningKey(school.bytes32()).public
    school.do(school.admin, PersonAdd("Stu Dent", "stu", Role.STUDENT, slip))
    at = len(school.entries)
    school.do(lab, Purge((at,), "By a machine"))
    body = PersonAdd("-", "stu", Role.STUDENT, slip).body()
    log = [*school.entries[: at - 1], _forged(school.entries[at - 1], body), school.entries[at]]
    replica = Replica()
    replica.apply(log)
    assert replica.ledger.waits_for == at


def test_a_purge_that_is_not_decided_proves_nothing(cast: Cast, monkeypatch: pytest.MonkeyPatch) -> None:
    written = Written(cast.class_.world)
    written.say(cast.class_.teacher, cast.commands[CommentKeep])
    at = written.replica.ledger.applied
    written.say(ADMIN, Purge((at,), "It was asked for"))
    monkeypatch.setattr(Replica, "decided", at)
    replica = written.again(list(written.replica.log.values())[:at])
    assert replica.ledger.waits_for == at
    monkeypatch.setattr(Replica, "decided", at + 1)
    replica.log[at + 1] = written.replica.log[at + 1]
    replica.apply([replica.log[at], replica.log[at + 1]])
    assert replica.ledger.applied == at + 1


def test_an_entry_that_somebody_left_out_is_fetched_whole() -> None:
    """From whoever has it, and only under the hash that the chain holds."""
    school = School()
    slip = SigningKey(school.bytes32()).public
    school.do(school.admin, PersonAdd("Stu Dent", "stu", Role.STUDENT, slip))
    at = len(school.entries)
    whole = school.entries[-1]
    other = make_payload(school.sign(school.admin, Void()).raw)

    async def play() -> None:
        async with stations(1, 2, 3, 4) as made:
            replicas = [Replica() for _ in made]
            erased = _forged(whole, encode(()))
            for replica, last in zip(replicas, (erased, erased, whole, whole), strict=True):
                replica.apply([*school.entries[:-1], last])
            replicas[2].log[at] = replace(whole, payload=other)
            hosts = [
                _Host(replica, station.links, station.number)
                for station, replica in zip(made, replicas, strict=True)
            ]
            made[0].links.online = lambda: (2, 3, 4)  # type: ignore[method-assign]
            watches = [watching(host, {}) for host in hosts]
            for _ in range(PATIENCE + 1):
                assert Erased.parse(replicas[0].log[at].payload), "the purge may be on its way"
                watches[0].tick()
            assert f"Entry {at}" in hosts[0].alarms[Alarm.CONTENT_AWAITED].words
            await until(lambda: replicas[0].log[at] == whole)
            replicas[0].apply([replicas[0].log[at]])
            watches[0].tick()
            assert replicas[0].ledger.applied == at
            assert not hosts[0].alarms
            for watch in watches:
                await watch.close()

    asyncio.run(play())


def test_a_voter_takes_what_is_erased_only_as_far_as_another_voter_has_applied() -> None:
    school = School()
    school.do(school.admin, Void())
    entry = _forged(school.entries[-1], encode(()))
    assert entry.type == EntryType.COMMAND
    assert judge_erased([entry], entry.index + 1, entry.index + 1) is None
    late = judge_erased([entry], entry.index + 1, entry.index)
    assert late is not None
    assert (late.keep, late.reason) == (0, None)


def test_the_leader_is_not_its_own_witness() -> None:
    voters = [Server(machine, bytes(16)) for machine in (1, 3, 4, 5)]
    raft: Any = SimpleNamespace(
        server=voters[0], configuration=Configuration.of(voters), voters=(1, 3, 4, 5), leader=3, role=None
    )
    now = [0]
    leadership = Leadership(raft, Clock(lambda: now[0], lambda: now[0]), Listeners())
    leadership.reached(3, 900)
    leadership.reached(4, 7)
    assert leadership.applied_elsewhere() == 7
    now[0] += FRESH_MS + 1
    assert leadership.applied_elsewhere() is None
