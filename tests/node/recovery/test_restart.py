"""The RESTART entry: the first of a new epoch, an administrator's, and nobody's way to take a school over."""

import asyncio
import contextlib
import shutil
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest
from msgspec import structs

from lms_desktop.node.consensus.judge import judge_configurations
from lms_desktop.node.errors import PeerError
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.links import school_file
from lms_desktop.node.links.school_file import SchoolFile
from lms_desktop.node.machine import identity
from lms_desktop.node.machine.alarms import Alarms
from lms_desktop.node.machine.identity import Identity
from lms_desktop.node.machine.lifecycle import Lifecycle, State
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.recovery import aside, restarting
from lms_desktop.node.recovery.notices import RestartNotices
from lms_desktop.node.recovery.restarting import Restarting, RestartRefused, carry_out_order
from lms_desktop.node.storage.storage import Storage
from lms_desktop.node.work import outbox_file
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, HardState, Server
from lms_desktop.protocol.local import GetRestartFacts, RestartSchool
from lms_desktop.protocol.peers import Peer, TellRestarted
from lms_desktop.school.machines import MachineFacts
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people import PersonAdd, PersonSetActive, Role
from lms_desktop.school.school import RestartError, SchoolRestart, read_restart, restart_message
from lms_desktop.trust.envelope import Envelope, entry_head, envelope_hash, make_payload
from lms_desktop.trust.primitives import CurveKeys, SigningKey
from tests.node.consensus.test_judge import Register
from tests.node.ledger_kit import Replica, School
from tests.node.stations import until

MACHINE = SigningKey(bytes([5]) * 32)
LIFE = bytes([6]) * 16


@pytest.fixture
def replica() -> Replica:
    return Replica()


def restart(school: School, *, author: int = 1, epoch: int = 2, machine: int = 3) -> SchoolRestart:
    curve = CurveKeys(bytes([4]) * 32).public
    facts = MachineFacts(MACHINE.public, curve, "New", "10.0.0.9", 1, 2, LIFE, bytes(32))
    proof = MACHINE.sign(restart_message(school.genesis.cluster_id, author, epoch, facts))
    return SchoolRestart(epoch, machine, facts, proof)


def entry_of(school: School, type_: EntryType, envelope: Envelope) -> Entry:
    """The entry that would follow the school's last one, in a later term."""
    last, payload = school.entries[-1], make_payload(envelope.raw, [])
    place = (last.index + 1, last.term + 1, type_, last.stamp + 1, payload)
    return Entry(*place, entry_head(last.head, *place))


def signed(school: School, command: SchoolRestart | PersonAdd, key: SigningKey | None = None) -> Envelope:
    return Envelope(1, bytes(16), 0, command.KIND, command.body()).sign(
        school.genesis.cluster_id, key or school.admin_keys.signing
    )


def test_a_restart_begins_an_epoch_with_the_new_machine_alone(replica: Replica) -> None:
    school, ledger = School(), replica.ledger
    replica.apply(school.entries)
    entry = entry_of(school, EntryType.RESTART, signed(school, restart(school)))
    (outcome,) = ledger.apply([entry])
    assert (outcome.code, ledger.epoch, ledger.voters) == (0, 2, (3,))
    assert ledger.configuration_of(entry) == Configuration.of([Server(3, LIFE)])
    assert [(each.number, each.active, each.keeper) for each in ledger.machines()] == [
        (2, False, False),
        (3, True, True),
    ]
    ledger.reload()
    assert (ledger.epoch, ledger.voters) == (2, (3,))


def test_a_restart_as_an_ordinary_command_is_refused_and_changes_nothing(replica: Replica) -> None:
    """Else who holds one signed restart, of a drill on a spare machine, could end a living school with it."""
    school, ledger = School(), replica.ledger
    replica.apply(school.entries)
    (outcome,) = ledger.apply([entry_of(school, EntryType.COMMAND, signed(school, restart(school)))])
    assert outcome.code == Outcome.INVALID
    assert outcome.final
    assert (ledger.epoch, ledger.voters, ledger.halted) == (1, (2,), None)


@pytest.mark.parametrize(
    "make",
    [
        lambda school: signed(school, restart(school), MACHINE),
        lambda school: signed(school, restart(school, epoch=3)),
        lambda school: signed(school, restart(school, machine=4)),
        lambda school: signed(school, PersonAdd("Bo", "bo", Role.STUDENT, MACHINE.public)),
    ],
    ids=["not the administrator's", "an epoch too far", "another number", "another command"],
)
def test_a_restart_that_is_not_right_halts_the_node(
    replica: Replica, make: Callable[[School], Envelope]
) -> None:
    school, ledger = School(), replica.ledger
    replica.apply(school.entries)
    assert not ledger.apply([entry_of(school, EntryType.RESTART, make(school))])
    assert ledger.halted is not None
    assert (ledger.epoch, ledger.applied) == (1, school.entries[-1].index)


def test_a_voter_takes_no_restart_whoever_leads() -> None:
    school = School()
    entry = entry_of(school, EntryType.RESTART, signed(school, restart(school)))
    ruling = judge_configurations([entry], Configuration((), ()), Register(99, {1, 2, 3}, {1, 2, 3}))
    assert ruling is not None
    assert ruling.keep == 0
    assert ruling.reason is not None
    assert "restarts the school" in ruling.reason


def test_a_knock_counts_when_an_administrator_of_the_time_signed_it(replica: Replica) -> None:
    school = School()
    boss = school.add_person("boss", Role.ADMINISTRATOR, 3)
    replica.apply(school.entries)
    alarms = Alarms()
    command = restart(school, author=3, epoch=3, machine=9)
    past = school.sign(boss, structs.replace(command, epoch=2))
    began = envelope_hash(past.raw)[:16]
    life = Lifecycle(State.MEMBER)
    ear = listening(SchoolFile(school.cluster_id, 2, 2, {}, began), replica, alarms, life)

    def knock(envelope: Envelope) -> None:
        ear._hear(cast(Any, None), TellRestarted(envelope.raw, 1_700_000_000_000))

    machines = school.sign(school.author(2, school.machine_keys), command)
    dismissed = school.sign(boss, command)
    with pytest.raises(PeerError):
        knock(machines)
    knock(past)  # it began this very epoch
    school.do(school.admin, PersonSetActive(3, False))
    replica.apply(school.entries)
    with pytest.raises(PeerError):
        knock(dismissed)
    assert (len(alarms), life.state) == (0, State.MEMBER)
    knock(school.sign(school.admin, restart(school, epoch=3, machine=9)))
    assert life.state is State.LEFT_BEHIND
    assert Alarm.RESTORED in alarms
    knock(school.sign(school.admin, restart(school, epoch=2, machine=8)))
    assert Alarm.RESTARTED_TWICE in alarms, "two restarts of one epoch are told apart"


def listening(
    school: SchoolFile, replica: Replica, alarms: Alarms, lifecycle: Lifecycle, folder: Path = Path()
) -> RestartNotices:
    """A machine's ear."""
    links = SimpleNamespace(serve=lambda verb, hear: None)
    host: Any = SimpleNamespace(ledger=replica.ledger, alarms=alarms, links=links)
    me: Any = SimpleNamespace(folder=folder, school=school)
    nobody: Any = None
    return RestartNotices(me, host, nobody, lifecycle)


def first_epoch(school: School) -> SchoolFile:
    """What machine 2 knows of its school in the first epoch."""
    return SchoolFile(school.cluster_id, 1, 2, {})


@pytest.mark.parametrize("in_place", [True, False], ids=["in place", "from a backup"])
def test_a_machine_that_stays_out_is_told_what_happened(replica: Replica, in_place: bool) -> None:
    school, alarms = School(), Alarms()
    key = school.add_machine("Lab-5", 4).key
    replica.apply(school.entries)
    order = restart(school, machine=4)
    if in_place:  # else 4 is another machine in the restored school
        order = structs.replace(order, facts=structs.replace(order.facts, signing_public=key.public))
    ear = listening(first_epoch(school), replica, alarms, Lifecycle(State.MEMBER))
    ear._hear(cast(Any, None), TellRestarted(school.sign(school.admin, order).raw, 1_700_000_000_000))
    (raised,) = alarms
    told = f"{raised.words} {raised.remedy}"
    assert ("restarted on 2023-11-14 from the machine “New”, without this machine" in told) is in_place
    assert ("restored from a backup" in told) is not in_place
    assert "join again" in told


def test_machines_are_told_again_and_one_that_cannot_be_ends_nothing(replica: Replica) -> None:
    timeouts = Timeouts(restart_notice_interval_s=0.0, restart_notice_poll_s=0.0)
    school, told, rounds = School(), list[int](), list[int]()
    school.add_machine("B", 4)
    school.add_machine("C", 6)
    replica.apply(school.entries)
    replica.ledger.apply([entry_of(school, EntryType.RESTART, signed(school, restart(school, machine=7)))])
    links: Any = SimpleNamespace(serve=lambda verb, hear: None, run_of=lambda machine: None)

    def entry(index: int) -> Entry:
        rounds.append(index)
        if len(rounds) == 1:
            raise OSError("the disk fails")
        return school.entries[1]

    numbers = {each.curve_public: each.number for each in replica.ledger.machines()}

    async def give(curve_public: bytes, *_place_and_notice: object) -> bool:
        told.append(numbers[curve_public])
        if told[-1] == 4:
            raise ValueError("no address")
        return True

    host: Any = SimpleNamespace(
        is_leader=True, entry=entry, ledger=replica.ledger, links=links, timeouts=timeouts
    )
    me: Any = SimpleNamespace(folder=Path(), school=SchoolFile(school.cluster_id, 2, 7, {}))
    voice: Any = SimpleNamespace(give=give)
    mouth = RestartNotices(me, host, voice, Lifecycle(State.MEMBER))

    async def run() -> None:
        mouth.start()
        await until(lambda: len(told) >= 6)
        await mouth.close()

    asyncio.run(run())
    assert told[:6] == [2, 4, 6, 2, 4, 6]
    assert len(rounds) >= 3


def test_a_machine_that_the_order_names_follows_it(tmp_path: Path, replica: Replica) -> None:
    school = School()
    replica.apply(school.entries)
    order = school.sign(school.admin, structs.replace(restart(school, machine=9), along=(2,)))

    async def follow() -> None:
        life = Lifecycle(State.MEMBER)
        ear = listening(first_epoch(school), replica, Alarms(), life, tmp_path)
        ear._hear(cast(Any, None), TellRestarted(order.raw, 1_700_000_000_000))
        assert life.state is State.REBUILDING

    asyncio.run(follow())
    there = school_file.load(tmp_path / aside.FOLLOW)
    assert there is not None
    assert (there.epoch, there.machine, there.began) == (2, 2, envelope_hash(order.raw)[:16])
    assert [(number, peer.host) for number, peer in there.peers.items()] == [(9, "10.0.0.9")]


def test_what_is_no_restart_is_not_read_as_one() -> None:
    school = School()
    other = signed(school, PersonAdd("Bo", "bo", Role.STUDENT, MACHINE.public))
    for payload in (b"", b"\x90", make_payload(other.raw, []), school.entries[-1].payload):
        with pytest.raises(RestartError):
            read_restart(payload)


def test_no_school_goes_on_from_a_ledger_that_is_not_sound(tmp_path: Path, replica: Replica) -> None:
    school, handlers = School(), dict[type, Any]()
    replica.apply(school.entries)
    alarms = Alarms()
    links = SimpleNamespace(serve=lambda verb, answer: None)
    host: Any = SimpleNamespace(leader=None, alarms=alarms, ledger=replica.ledger, storage=None, links=links)
    server: Any = SimpleNamespace(on=handlers.__setitem__)
    unused: Any = None
    Restarting(unused, host, unused, unused, server, lambda: 0, lambda: None)
    order = school.sign(school.admin, restart(school))

    def ask_both(why: str) -> None:
        for asked in (GetRestartFacts(1), RestartSchool(order.raw)):
            with pytest.raises(RestartRefused, match=why):
                handlers[type(asked)](asked)

    for alarm, values, why in (
        (Alarm.HALTED, {"reason": "Its records were altered."}, "were altered"),
        (Alarm.DIFFERS, {"index": 7}, "differs"),
        (Alarm.ALTERED, {"reason": "entry 7"}, "damaged"),
        (Alarm.REMOVED, {}, "took this machine out"),
        (Alarm.OUTDATED, {}, "Nothing on it is broken"),
    ):
        alarms.set(alarm, **values)
        ask_both(why)
        alarms.clear(alarm)
    assert not (tmp_path / restarting.ORDER).exists()


def test_an_order_that_cannot_be_carried_out_is_given_up(tmp_path: Path) -> None:
    """Else no start of this machine would ever succeed again."""
    school = School()
    storage = Storage.open(tmp_path)
    storage.write(HardState(term=1, commit=1), None, school.entries)
    storage.commit()
    ledger = Ledger(storage.db, storage, pinned=school.cluster_id)
    ledger.apply(school.entries)
    school.append(
        EntryType.COMMAND, make_payload(school.sign(school.admin, PersonSetActive(1, True)).raw, [])
    )
    storage.write(HardState(term=1, commit=1), None, school.entries[1:])
    storage.commit()
    ledger.halt_altered(2)
    (tmp_path / restarting.ORDER).write_bytes(school.sign(school.admin, restart(school)).raw)
    mine = Identity(MACHINE, CurveKeys(bytes([4]) * 32), LIFE, 1, bytes(16), ())
    with pytest.raises(RestartRefused):
        carry_out_order(tmp_path, storage, ledger, mine, 0)
    assert carry_out_order(tmp_path, storage, ledger, mine, 0) is None
    assert storage.hard_state().commit == 1
    ledger.close()
    storage.close()


@pytest.mark.parametrize("lost", ["nothing", "before the mark goes", "after the rest went"])
def test_a_machine_that_follows_keeps_its_key_and_outbox_wherever_it_crashes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, lost: str
) -> None:
    school = SchoolFile(bytes(32), 2, 2, {}, bytes([1]) * 16)
    for name in (identity.FILE, outbox_file.NAME):
        (tmp_path / name).write_bytes(b"mine")
    aside.ask_to_follow(tmp_path, school)

    def crash(*_given: object, **_named: object) -> None:
        raise KeyboardInterrupt

    remove = shutil.rmtree

    def half(path: Path, **_named: object) -> None:
        remove(path)
        raise KeyboardInterrupt

    all_: dict[str, list[tuple[Any, str, Any]]] = {
        "nothing": [],
        "before the mark goes": [(Path, "unlink", crash)],
        "after the rest went": [(shutil, "rmtree", half)],
    }
    crashes = all_[lost]
    with monkeypatch.context() as patched:
        for place, name, instead in crashes:
            patched.setattr(place, name, instead)
        with pytest.raises(KeyboardInterrupt) if crashes else contextlib.nullcontext():
            aside.set_aside_if_asked(tmp_path)
    aside.set_aside_if_asked(tmp_path)
    assert school_file.load(tmp_path) == school
    for name in (identity.FILE, outbox_file.NAME):
        assert (tmp_path / name).read_bytes() == b"mine"


@pytest.mark.parametrize("epoch", [1, 2], ids=["rebuilt", "into a later epoch"])
def test_a_machine_that_follows_knows_the_others_still(tmp_path: Path, epoch: int) -> None:
    """Else a founder that is rebuilt reaches nobody: at its start there was nobody."""
    told, moved, since = (Peer(b"key", f"10.0.0.{place}", 1, 2) for place in (1, 2, 3))
    school_file.save(tmp_path, SchoolFile(bytes(32), 1, 2, {4: moved, 6: since}))
    school = SchoolFile(bytes(32), epoch, 2, {4: told})
    aside.ask_to_follow(tmp_path, school)
    aside.set_aside_if_asked(tmp_path)
    there = told if epoch > 1 else moved  # what it knew of a machine at its own start is older
    assert school_file.load(tmp_path) == replace(school, peers={4: there, 6: since})


def test_what_a_crash_left_to_follow_does_not_turn_joining_again_into_following(tmp_path: Path) -> None:
    (tmp_path / identity.FILE).write_bytes(b"mine")
    aside.ask_to_follow(tmp_path, SchoolFile(bytes(32), 2, 2, {}))
    (tmp_path / aside.MARK).unlink()
    aside.ask_to_set_aside(tmp_path)
    aside.set_aside_if_asked(tmp_path)
    assert not (tmp_path / identity.FILE).exists()
    assert school_file.load(tmp_path) is None
