"""The class's time goes back once its clocks are right again, and what was written meanwhile with it."""

import pytest

from lms_desktop.node.ledger.clock import SetBack
from lms_desktop.protocol.consensus import EntryType
from lms_desktop.school import machines, submissions
from lms_desktop.school.deadlines import DAY, HOUR, MINUTE, Timing, effective, timing
from lms_desktop.school.machines import TokenAdd
from lms_desktop.school.materials import MaterialRead
from lms_desktop.school.people import Role
from lms_desktop.trust.primitives import CurveKeys, SigningKey
from lms_desktop.trust.wire import encode
from tests.node.ledger_kit import DUE, NOW, Replica, School

MACHINE = 2
YEARS = 73 * 365 * DAY


class Lab:
    """A school of one machine, whose clock is `ahead` by so many ms; the assignment is due at DUE."""

    def __init__(self) -> None:
        self.school = School()
        self.school.store_admin_keys()
        self.teacher = self.school.add_person("teacher", Role.INSTRUCTOR, 3)
        self.student = self.school.add_person("student", Role.STUDENT, 5)
        self.course, self.key = self.school.create_course(self.teacher, [self.student])
        self.assignment = self.school.publish_assignment(self.teacher, self.course)
        self.material = self.school.publish_material(self.teacher, self.course)
        self.ahead = 0
        self.replica = Replica()

    def at(self, time: int) -> None:
        """It is so late now, whatever the clock says."""
        self.school.stamp = max(self.school.stamp, time + self.ahead - 1)

    def hand_in(self, time: int) -> None:
        self.at(time)
        student = self.school.author(self.student.number, self.student.key)
        args = (self.course, self.assignment, self.key, b"details", MACHINE)
        self.school.do(student, self.school.submission(student, *args))

    def set_right(self, time: int, seen: int = 0) -> None:
        """The leader's clock is right again; it saw it go back by `seen`."""
        self.ahead, self.school.stamp = 0, time - 1
        self.school.append(EntryType.CLOCK, encode(SetBack(seen)))

    def versions(self) -> list[tuple[Timing, int]]:
        """How each version stands to the due time, and when it was accepted; the newest first."""
        assert not any(outcome.code for outcome in self.replica.apply(self.school.entries))
        found = submissions.submissions(self.replica.db, self.assignment, self.student.number)
        due = effective(DUE, None)
        return [(timing(due, row.stamp, row.queued_at), row.stamp) for row in found]


@pytest.fixture
def lab() -> Lab:
    return Lab()


@pytest.mark.parametrize("ahead", [2 * HOUR, YEARS])
def test_work_in_time_is_not_late_by_the_classes_clock(lab: Lab, ahead: int) -> None:
    """Handed in before the clocks went wrong, while they were, and after; each an hour before it is due."""
    lab.hand_in(DUE - DAY)
    lab.ahead = ahead
    lab.hand_in(DUE - HOUR)
    assert lab.versions()[0][0] is Timing.LATE, "nobody can know it yet"
    lab.set_right(DUE - HOUR + MINUTE, seen=ahead)
    lab.hand_in(DUE - HOUR + 2 * MINUTE)
    assert lab.versions() == [
        (Timing.IN_TIME, DUE - HOUR + 2 * MINUTE),
        (Timing.IN_TIME, DUE - HOUR),
        (Timing.IN_TIME, DUE - DAY),
    ]


def test_late_work_stays_late(lab: Lab) -> None:
    lab.hand_in(DUE + HOUR)
    lab.ahead = 2 * HOUR
    lab.hand_in(DUE + 10 * HOUR)
    lab.set_right(DUE + 10 * HOUR + MINUTE, seen=2 * HOUR)
    assert lab.versions() == [(Timing.LATE, DUE + 10 * HOUR), (Timing.LATE, DUE + HOUR)]


def test_nobody_is_late_by_a_night_in_which_the_clocks_were_set(lab: Lab) -> None:
    """For how long the machines were off between is known to none of them."""
    lab.hand_in(DUE - DAY)
    lab.ahead = YEARS
    lab.hand_in(DUE - HOUR)
    lab.set_right(DUE + 15 * HOUR)
    assert [timing for timing, _ in lab.versions()] == [Timing.IN_TIME, Timing.IN_TIME]


def test_a_school_that_was_founded_ahead_comes_back(lab: Lab) -> None:
    lab.hand_in(NOW + HOUR)
    lab.set_right(NOW - 30 * DAY)
    assert lab.versions() == [(Timing.IN_TIME, NOW - 30 * DAY)]


def test_clocks_that_are_behind_now_take_no_time_back(lab: Lab) -> None:
    """The school went on every day: had it been ten days ahead, there were a pause of ten days in it."""
    for day in range(30):
        lab.at(NOW + day * DAY)
        lab.school.do(lab.student, MaterialRead(lab.material, lab.material))
    lab.hand_in(NOW + 30 * DAY)
    lab.set_right(NOW + 20 * DAY)
    lab.hand_in(NOW + 20 * DAY + HOUR)
    assert lab.versions()[0][1] == lab.versions()[1][1] == NOW + 30 * DAY
    assert lab.replica.ledger.stamp == NOW + 30 * DAY


@pytest.mark.parametrize("days", [1, 30])
def test_a_computer_with_an_empty_battery_takes_no_time_back(lab: Lab, days: int) -> None:
    """It starts in 2000: the school is younger than that, but was not founded ahead."""
    for day in range(days):
        lab.at(NOW + day * DAY)
        lab.school.do(lab.student, MaterialRead(lab.material, lab.material))
    lab.hand_in(NOW + days * DAY)
    lab.set_right(946_684_800_000)
    assert lab.versions()[0][1] == lab.replica.ledger.stamp == NOW + days * DAY


def test_a_clock_behind_the_schools_founding_takes_no_time_back(lab: Lab) -> None:
    """Had the school been founded ahead, somebody would have seen it within a week."""
    for day in range(30):
        lab.at(NOW + day * DAY)
        lab.school.do(lab.student, MaterialRead(lab.material, lab.material))
    lab.set_right(NOW - 30 * DAY)
    lab.versions()
    assert lab.replica.ledger.stamp == NOW + 29 * DAY


def test_time_that_was_not_taken_back_is_not_the_second_time_either(lab: Lab) -> None:
    for day in range(30):
        lab.at(NOW + day * DAY)
        lab.school.do(lab.student, MaterialRead(lab.material, lab.material))
    for again in range(3):
        lab.set_right(NOW + 10 * DAY + again)
    lab.versions()
    assert lab.replica.ledger.stamp == NOW + 29 * DAY


def test_a_morning_goes_back_whole_though_there_was_a_break_in_it(lab: Lab) -> None:
    """The clocks are right again more than an hour after the last hand-in, and nobody wrote for an hour."""
    times = [DUE - DAY, DUE - 3 * HOUR, DUE - 2 * HOUR, DUE - HOUR]
    lab.hand_in(times[0])
    lab.ahead = 2 * HOUR
    for time in times[1:]:
        lab.hand_in(time)
    lab.set_right(DUE + 10 * MINUTE, seen=2 * HOUR)
    assert [stamp for _, stamp in lab.versions()] == times[::-1]


@pytest.mark.parametrize("seen", [0, YEARS])
def test_clocks_that_went_wrong_in_two_steps_come_back(lab: Lab, seen: int) -> None:
    """A day first, then years: neither step alone is as long as the way back."""
    lab.hand_in(NOW + HOUR)
    lab.ahead = DAY
    lab.hand_in(NOW + 2 * HOUR)
    lab.ahead = YEARS
    lab.hand_in(NOW + 3 * HOUR)
    lab.set_right(NOW + 4 * HOUR, seen=seen)
    now = lab.versions()[0][1]
    assert abs(now - NOW) <= DAY
    assert lab.versions()[-1][1] == NOW + HOUR
    assert lab.replica.ledger.stamp == NOW + 4 * HOUR


def test_a_token_made_meanwhile_does_not_outlive_its_day(lab: Lab) -> None:
    lab.at(NOW + DAY)
    lab.ahead = YEARS
    lab.at(NOW + 2 * DAY)
    expires = lab.school.stamp + 1 + DAY
    made = TokenAdd("a room", SigningKey.generate().public, CurveKeys.generate().public, 1, expires)
    lab.school.do(lab.school.admin, made)
    lab.set_right(NOW + 2 * DAY + HOUR, seen=YEARS)
    lab.versions()
    (token,) = machines.tokens(lab.replica.db)
    assert token.expires == NOW + 3 * DAY
    lab.at(NOW + 3 * DAY + MINUTE)
    lab.school.do(lab.student, MaterialRead(lab.material, lab.material))
    lab.versions()
    assert not lab.replica.ledger.token_curve_keys()
