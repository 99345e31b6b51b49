"""Who finds out that most voters forgot something, whom it believes, and for how long it is known."""

from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.alarms import Alarms
from lms_desktop.node.machine.runs import Run, RunBook
from lms_desktop.node.recovery.forgotten import LOOKS, LOOKS_ALONE, Forgotten
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Server
from lms_desktop.protocol.local import LostRecords
from lms_desktop.protocol.peers import RecordsHolder
from lms_desktop.trust.signed import HeadAnnouncement
from tests.node.ledger_kit import Author, Replica, School

ME, OTHER, THIRD, PUPILS = 2, 4, 6, 8
LIFE = bytes(16)


def head(index: int, salt: int = 0) -> bytes:
    return bytes([index, salt]) * 16


class Class:
    """Three keepers and a pupil's machine, with the ledger that all have."""

    def __init__(self) -> None:
        self.school, replica = School(), Replica()
        self.machines = {each: self.school.add_machine(f"PC-{each}", each) for each in (OTHER, THIRD, PUPILS)}
        replica.apply(self.school.entries)
        self.ledger: Ledger = replica.ledger

    def announce(
        self, index: int, salt: int = 0, *, voter: int = OTHER, signer: Author | None = None
    ) -> bytes:
        """A voter's word that the log is decided up to there, signed by its machine or by another."""
        said = HeadAnnouncement(voter, 1, 1, 0, index, head(index, salt), 0, ())
        return said.sign(self.school.cluster_id, (signer or self.machines[voter]).key).raw


@pytest.fixture
def school() -> Class:
    return Class()


class Node:
    """A machine's `Forgotten`, with what it hears: who leads, how far all are, who was set back."""

    def __init__(self, folder: Path, school: Class, applied: int, leader: int | None) -> None:
        self._school = school
        voters = tuple(Server(each, LIFE) for each in (ME, OTHER, THIRD))
        self.runs = RunBook()
        self.host: Any = SimpleNamespace(
            alarms=Alarms(), ledger=school.ledger, machine=ME, leader=leader, is_leader=leader == ME
        )
        self.host.voters, self.host.full = (ME, OTHER, THIRD), False
        self.host.links = SimpleNamespace(runs=self.runs)
        self.host.entry = lambda index: SimpleNamespace(head=head(index))
        self.host.raft = SimpleNamespace(configuration=SimpleNamespace(voters=voters), log=SimpleNamespace())
        self.host.raft.leader = leader
        self.gossip: Any = SimpleNamespace(news={}, forked=set(), proven=0)
        self.gossip.has_fresh = self.gossip.news.__contains__
        self.feed: Any = SimpleNamespace()
        self.move(applied)
        if leader is not None:
            self.hears(OTHER, applied)
        me = SimpleNamespace(folder=folder, school=SimpleNamespace(epoch=school.ledger.epoch))
        parts: Any = me, self.host, self.gossip, self.feed
        self.looks = Forgotten(*parts)

    def move(self, applied: int) -> None:
        self.host.applied, self.host.raft.log.last = applied, SimpleNamespace(index=applied)
        self.feed.latest = HeadAnnouncement.parse(self._school.announce(applied))

    def hears(
        self, machine: int, applied: int, announced: bytes | None = None, holder: RecordsHolder | None = None
    ) -> None:
        announced = announced or self._school.announce(applied)
        status = SimpleNamespace(applied=applied, announced=announced, holder=holder)
        self.gossip.news[machine] = SimpleNamespace(machine=machine, status=status)

    def after_a_while(self, each: Callable[[], None] = lambda: None, looks: int = LOOKS_ALONE + 1) -> Any:
        """What is told once it had the time that it takes."""
        for _ in range(looks):
            each()
            self.looks.tick()
        return self.looks.lost_records()


def test_a_leader_finds_a_machine_that_shows_more(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 12, ME)
    node.hears(PUPILS, 19)
    assert node.after_a_while(looks=LOOKS - 1) is None, "it may be on its way"
    assert node.after_a_while(looks=1) == LostRecords("PC-8", 19, False)
    assert "“PC-8” still has the records" in node.host.alarms[Alarm.LOST_RECORDS].words


def test_a_follower_finds_one_that_does_not_know_the_leader(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 25, OTHER)
    node.gossip.forked.add(PUPILS)
    for word in (school.announce(19), school.announce(26)):
        node.hears(PUPILS, 19, word)
        assert node.after_a_while() is None, "the school has that, or may have it in a moment"
    node.hears(PUPILS, 19, school.announce(19, salt=1))
    assert node.after_a_while(looks=LOOKS) == LostRecords("PC-8", 19, False)


def test_whom_a_voter_names_is_named_at_once(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 12, OTHER)
    holder = RecordsHolder(PUPILS, school.announce(19))
    node.hears(PUPILS, 12, holder=holder)
    assert node.after_a_while() is None, "who does not vote may have picked that word up on its way"
    node.hears(THIRD, 12, holder=holder)
    assert node.after_a_while(looks=1) == LostRecords("PC-8", 19, False)


def test_the_alarm_that_forbids_a_rebuild_does_not_wait_for_a_tick(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 12, OTHER)
    node.looks.hear(RecordsHolder(PUPILS, school.announce(19)))
    assert Alarm.LOST_RECORDS in node.host.alarms


def test_it_stays_known_while_the_tables_are_made_anew(tmp_path: Path, school: Class) -> None:
    Node(tmp_path, school, 12, OTHER).looks.hear(RecordsHolder(PUPILS, school.announce(19)))
    school.ledger.rebuild()
    assert Node(tmp_path, school, 0, OTHER).after_a_while().index == 19


def test_nobody_is_believed_without_a_keepers_word(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 12, ME)
    node.gossip.proven = 12
    pupils = school.machines[PUPILS]
    for word in (
        b"so many",
        school.announce(12),
        school.announce(99, voter=PUPILS),
        school.announce(99, voter=OTHER, signer=pupils),
    ):
        node.hears(PUPILS, 99, word)
        assert node.after_a_while() is None
        node.looks.hear(RecordsHolder(PUPILS, word))
        assert node.looks.lost_records() is None


def test_no_voter_names_a_machine_that_nobody_could_remove(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 12, OTHER)
    node.looks.hear(RecordsHolder(999, school.announce(19)))
    assert node.looks.lost_records() is None


def test_a_leader_whose_disk_is_full_does_not_know_that_it_is_none(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 12, ME)
    node.host.full = True
    node.hears(OTHER, 19)
    assert node.after_a_while() is None


def test_a_leader_judges_nothing_that_it_has_yet_to_apply(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 19, ME)
    node.host.applied = 3
    node.gossip.forked.add(PUPILS)
    node.hears(PUPILS, 1, school.announce(19))
    assert node.after_a_while() is None


def test_what_an_earlier_epoch_announced_is_not_lost(tmp_path: Path, school: Class) -> None:
    school.ledger.epoch = 2
    node = Node(tmp_path, school, 12, OTHER)
    school.ledger.epoch = 1  # its tables are made anew
    node.looks.hear(RecordsHolder(PUPILS, school.announce(19)))
    assert node.looks.lost_records() is None


def test_a_busy_school_forgets_nothing(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 12, ME)

    def more() -> None:
        node.hears(OTHER, node.host.applied + 2)  # its news came before what it tells of
        node.move(node.host.applied + 5)

    assert node.after_a_while(more) is None


def test_a_leader_that_applies_all_anew_forgot_nothing(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 19, OTHER)
    node.hears(OTHER, 3)
    assert node.after_a_while() is None


@pytest.mark.parametrize("leader", [None, ME, OTHER])
def test_who_has_another_history_than_most_voters_names_itself(
    tmp_path: Path, school: Class, leader: int | None
) -> None:
    """Also where it was elected, and they are further."""
    node = Node(tmp_path, school, 19, leader)
    node.hears(OTHER, 25, school.announce(25, salt=1))
    node.gossip.forked.add(OTHER)
    assert node.after_a_while() is None, "one against one: the third will tell which is the school"
    node.hears(THIRD, 25, school.announce(25, salt=1))
    node.gossip.forked.add(THIRD)
    assert node.after_a_while(looks=LOOKS).here


@pytest.mark.parametrize(("leader", "theirs"), [(None, 12), (None, 25), (THIRD, 12)])
def test_most_voters_name_the_one_with_another_history(
    tmp_path: Path, school: Class, leader: int | None, theirs: int
) -> None:
    """Also where nobody leads, or that one."""
    node = Node(tmp_path, school, 19, leader)
    node.hears(OTHER, 19)
    node.hears(THIRD, theirs, school.announce(theirs, salt=1))
    node.gossip.forked.add(THIRD)
    assert node.after_a_while(looks=LOOKS) == LostRecords("PC-6", theirs, False)


def test_a_name_is_taken_back_when_most_voters_turn_out_to_be_of_its_history(
    tmp_path: Path, school: Class
) -> None:
    """The third was applying all anew, and had not come to where the histories part."""
    node = Node(tmp_path, school, 19, None)
    node.hears(OTHER, 25, school.announce(25, salt=1))
    node.hears(THIRD, 3)
    node.gossip.forked.add(OTHER)
    assert node.after_a_while().machine == "PC-4"
    node.gossip.forked.add(THIRD)
    assert node.after_a_while(looks=LOOKS).here


def test_who_has_no_vote_names_no_voter(tmp_path: Path, school: Class) -> None:
    """The leader does not hear it, so cannot tell it that their histories differ."""
    node = Node(tmp_path, school, 19, OTHER)
    node.host.machine = PUPILS
    node.hears(ME, 19)
    node.hears(THIRD, 12, school.announce(12, salt=1))
    node.gossip.forked.add(THIRD)
    assert node.after_a_while() is None


def test_a_machine_whose_own_log_is_in_doubt_names_nobody_for_that(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 25, OTHER)
    node.host.alarms.set(Alarm.DIVERGENCE, index=13)
    node.gossip.forked.add(PUPILS)
    node.hears(PUPILS, 19)
    assert node.after_a_while() is None


def test_it_takes_most_voters_to_show_that_the_school_has_them_again(tmp_path: Path, school: Class) -> None:
    """That a second machine remembers them does not, whoever it takes for the leader."""
    node = Node(tmp_path, school, 20, OTHER)
    node.gossip.proven = 18
    node.looks.hear(RecordsHolder(THIRD, school.announce(19)))
    assert node.after_a_while() == LostRecords("PC-6", 19, False)
    node.gossip.proven = 19
    assert node.after_a_while(looks=1) is None


def test_who_is_left_alone_by_voters_that_forgot_knows_it(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 19, None)
    for machine in (OTHER, THIRD):
        assert node.after_a_while() is None
        node.runs.judge(machine, Run(LIFE, 7, LIFE))
        node.runs.was_set_back(machine, b"another")
    node.runs.judge(OTHER, Run(bytes([1]) * 16, 8, LIFE))  # one gave its vote up since
    node.hears(OTHER, 12)
    node.hears(PUPILS, 12)
    node.gossip.forked.add(PUPILS)  # so it says, to silence this one
    assert node.after_a_while(looks=LOOKS) is None, "they may catch up by themselves"
    assert node.after_a_while(looks=LOOKS_ALONE).here
    node.gossip.proven = 19
    assert node.after_a_while().here, "they were fed, but can elect nobody"


def test_it_is_known_until_the_school_goes_on_from_there(tmp_path: Path, school: Class) -> None:
    node = Node(tmp_path, school, 12, OTHER)
    node.looks.hear(RecordsHolder(PUPILS, school.announce(19)))
    node.looks.hear(RecordsHolder(THIRD, school.announce(19, salt=1)))
    node.looks.hear(RecordsHolder(OTHER, school.announce(15, salt=1)))
    again = Node(tmp_path, school, 25, ME)
    again.gossip.proven = 25
    assert again.after_a_while() == LostRecords("PC-6", 19, False), "other records are there now"
    again.host.entry = lambda index: SimpleNamespace(head=head(index, salt=1))
    school.ledger.epoch = 2
    assert Node(tmp_path, school, 25, ME).looks.lost_records() is None
    assert again.after_a_while() is None, "it has them after all"
    assert Alarm.LOST_RECORDS not in again.host.alarms
    school.ledger.epoch = 1
    assert Node(tmp_path, school, 12, OTHER).looks.lost_records() is None
