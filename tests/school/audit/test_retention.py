"""Who is past the retention period, and erasures that are conditional on a departure."""

from datetime import date

import pytest

from lms_desktop.school.audit.audit import Purge, list_name_entries
from lms_desktop.school.audit.retention import RetentionSet, list_overdue_leavers
from lms_desktop.school.deadlines import add_months
from lms_desktop.school.machines.lifecycle import shift_timestamps_back
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.erasures import erased_username
from lms_desktop.school.people.people import PersonRename, PersonSetActive
from tests.school.world import ADMIN, DAY, START, Classroom


@pytest.fixture
def room() -> Classroom:
    """Ann and an instructor leave on 1 October."""
    room = Classroom()
    room.world.accept(ADMIN, RetentionSet(1))
    room.world.accept(ADMIN, PersonSetActive(room.ann, False))
    room.world.accept(ADMIN, PersonSetActive(room.other_instructor, False))
    return room


def overdue(room: Classroom, days: int) -> list[int]:
    return [row.person for row in list_overdue_leavers(room.world.db, START + days * DAY)]


def test_periods_are_calendar_months() -> None:
    assert add_months(date(2027, 12, 31), 2) == date(2028, 2, 29)
    assert add_months(date(2027, 6, 15), 18) == date(2028, 12, 15)


def test_students_are_overdue_only_after_the_last_day_of_a_period(room: Classroom) -> None:
    assert overdue(room, 31) == []
    assert overdue(room, 32) == [room.ann]
    room.world.accept(ADMIN, RetentionSet(0))
    assert overdue(room, 9_000) == []


def test_returning_restarts_the_period(room: Classroom) -> None:
    room.world.accept(ADMIN, PersonSetActive(room.ann, True))
    assert overdue(room, 32) == []
    room.world.now += 10 * DAY
    room.world.accept(ADMIN, PersonSetActive(room.ann, False))
    assert overdue(room, 41) == []
    assert overdue(room, 42) == [room.ann]


def test_nodes_reject_an_erasure_that_was_prepared_before_a_return(room: Classroom) -> None:
    world = room.world
    (ann,) = list_overdue_leavers(world.db, START + 32 * DAY)
    purge = Purge((), "Left", ann.person, ann.departure)
    rename = PersonRename(ann.person, "Former", "former", departure=ann.departure)
    for active in (True, False):
        world.accept(ADMIN, PersonSetActive(ann.person, active))
        assert world.reject(ADMIN, purge) is Outcome.PERSON_RETURNED
        assert world.reject(ADMIN, rename) is Outcome.PERSON_RETURNED


def test_a_leaver_stays_listed_until_the_last_step_of_their_erasure(room: Classroom) -> None:
    names = tuple(row.position for row in list_name_entries(room.world.db, room.ann))
    for step in (
        Purge((), "Left", room.ann),
        PersonRename(room.ann, "Former", erased_username(room.ann)),
        Purge(names, "Left", room.ann),
    ):
        assert overdue(room, 32) == [room.ann]
        room.world.accept(ADMIN, step)
    assert overdue(room, 32) == []


def test_a_clock_correction_never_shortens_the_period(room: Classroom) -> None:
    """After 60 days of holidays, the clocks start a year ahead. The correction takes off both."""
    world = room.world
    gap = (60 + 365) * DAY
    world.now += gap
    jumped_to = world.now
    world.accept(ADMIN, PersonSetActive(room.ann, True))
    world.accept(ADMIN, PersonSetActive(room.ann, False))
    shift_timestamps_back(world.db, jumped_to, world.now, gap)
    correction = (world.index + 1, START + 60 * DAY, jumped_to, gap)
    world.db.execute("INSERT INTO school_clock_corrections VALUES (?, ?, ?, ?)", correction)
    assert overdue(room, 61) == []
    assert overdue(room, 92) == [room.ann]


def test_a_recovery_casts_doubt_on_earlier_departures(room: Classroom) -> None:
    def is_in_doubt() -> bool:
        return list_overdue_leavers(room.world.db, START + 32 * DAY)[0].predates_recovery

    assert not is_in_doubt()
    room.world.start_epoch()
    assert is_in_doubt()
    for active in (True, False):
        room.world.accept(ADMIN, PersonSetActive(room.ann, active))
    assert not is_in_doubt()
