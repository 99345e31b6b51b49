"""Correcting cluster time, and the times recorded meanwhile, after clocks ran ahead."""

import pytest

from lms_desktop.school.courses.materials import MaterialRead
from lms_desktop.school.deadlines import DAY, HOUR, MINUTE, Timing
from lms_desktop.school.machines import machines
from lms_desktop.school.machines.machines import TokenAdd
from lms_desktop.trust.primitives import CurveKeys, SigningKey
from tests.node.ledger.skewed_school import Lab
from tests.node.log_builder import DUE, NOW

YEARS = 73 * 365 * DAY


@pytest.fixture
def lab() -> Lab:
    return Lab()


@pytest.mark.parametrize("ahead", [2 * HOUR, YEARS])
def test_correction_makes_punctual_submissions_on_time(lab: Lab, ahead: int) -> None:
    """Covers submissions before, during and after the clock error."""
    lab.submit(DUE - DAY)
    lab.ahead = ahead
    lab.submit(DUE - HOUR)
    assert lab.versions()[0][0] is Timing.LATE, "the clock error is not known yet"
    lab.correct_clock(DUE - HOUR + MINUTE, observed_step=ahead)
    lab.submit(DUE - HOUR + 2 * MINUTE)
    assert lab.versions() == [
        (Timing.ON_TIME, DUE - HOUR + 2 * MINUTE),
        (Timing.ON_TIME, DUE - HOUR),
        (Timing.ON_TIME, DUE - DAY),
    ]


def test_late_work_stays_late(lab: Lab) -> None:
    lab.submit(DUE + HOUR)
    lab.ahead = 2 * HOUR
    lab.submit(DUE + 10 * HOUR)
    lab.correct_clock(DUE + 10 * HOUR + MINUTE, observed_step=2 * HOUR)
    assert lab.versions() == [(Timing.LATE, DUE + 10 * HOUR), (Timing.LATE, DUE + HOUR)]


def test_unobserved_overnight_correction_makes_nobody_late(lab: Lab) -> None:
    """No machine knows how long the cluster was switched off."""
    lab.submit(DUE - DAY)
    lab.ahead = YEARS
    lab.submit(DUE - HOUR)
    lab.correct_clock(DUE + 15 * HOUR)
    assert [timing for timing, _ in lab.versions()] == [Timing.ON_TIME, Timing.ON_TIME]


def test_school_created_with_fast_clock_is_corrected(lab: Lab) -> None:
    lab.submit(NOW + HOUR)
    lab.correct_clock(NOW - 30 * DAY)
    assert lab.versions() == [(Timing.ON_TIME, NOW - 30 * DAY)]


def test_slow_clocks_do_not_move_cluster_time_back(lab: Lab) -> None:
    """The log has daily entries. Clocks that were ten days fast would have left a ten-day gap."""
    for day in range(30):
        lab.advance_to(NOW + day * DAY)
        lab.school.execute(lab.student, MaterialRead(lab.material, lab.material))
    lab.submit(NOW + 30 * DAY)
    lab.correct_clock(NOW + 20 * DAY)
    lab.submit(NOW + 20 * DAY + HOUR)
    assert lab.versions()[0][1] == lab.versions()[1][1] == NOW + 30 * DAY
    assert lab.replica.ledger.timestamp == NOW + 30 * DAY


@pytest.mark.parametrize("days", [1, 30])
def test_clock_reset_by_flat_battery_is_ignored(lab: Lab, days: int) -> None:
    """A clock that says 2000 does not mean that the school was created with a fast clock."""
    for day in range(days):
        lab.advance_to(NOW + day * DAY)
        lab.school.execute(lab.student, MaterialRead(lab.material, lab.material))
    lab.submit(NOW + days * DAY)
    lab.correct_clock(946_684_800_000)
    assert lab.versions()[0][1] == lab.replica.ledger.timestamp == NOW + days * DAY


def test_clock_earlier_than_an_old_genesis_is_ignored(lab: Lab) -> None:
    """A fast clock at the genesis would have been noticed within a week."""
    for day in range(30):
        lab.advance_to(NOW + day * DAY)
        lab.school.execute(lab.student, MaterialRead(lab.material, lab.material))
    lab.correct_clock(NOW - 30 * DAY)
    lab.versions()
    assert lab.replica.ledger.timestamp == NOW + 29 * DAY


def test_ignored_correction_stays_ignored_when_repeated(lab: Lab) -> None:
    for day in range(30):
        lab.advance_to(NOW + day * DAY)
        lab.school.execute(lab.student, MaterialRead(lab.material, lab.material))
    for attempt in range(3):
        lab.correct_clock(NOW + 10 * DAY + attempt)
    lab.versions()
    assert lab.replica.ledger.timestamp == NOW + 29 * DAY


def test_correction_extends_past_idle_gaps(lab: Lab) -> None:
    """Hour-long gaps between submissions must not be mistaken for the clock's jump."""
    times = [DUE - DAY, DUE - 3 * HOUR, DUE - 2 * HOUR, DUE - HOUR]
    lab.submit(times[0])
    lab.ahead = 2 * HOUR
    for time in times[1:]:
        lab.submit(time)
    lab.correct_clock(DUE + 10 * MINUTE, observed_step=2 * HOUR)
    assert [timestamp for _, timestamp in lab.versions()] == times[::-1]


@pytest.mark.parametrize("observed_step", [0, YEARS])
def test_two_forward_jumps_are_corrected(lab: Lab, observed_step: int) -> None:
    """The clock jumps by a day, then by years. Neither jump alone is as large as the correction."""
    lab.submit(NOW + HOUR)
    lab.ahead = DAY
    lab.submit(NOW + 2 * HOUR)
    lab.ahead = YEARS
    lab.submit(NOW + 3 * HOUR)
    lab.correct_clock(NOW + 4 * HOUR, observed_step=observed_step)
    now = lab.versions()[0][1]
    assert abs(now - NOW) <= DAY
    assert lab.versions()[-1][1] == NOW + HOUR
    assert lab.replica.ledger.timestamp == NOW + 4 * HOUR


def test_correction_moves_token_expiry_back(lab: Lab) -> None:
    lab.advance_to(NOW + DAY)
    lab.ahead = YEARS
    lab.advance_to(NOW + 2 * DAY)
    expires = lab.school.timestamp + 1 + DAY
    command = TokenAdd("a room", SigningKey.generate().public, CurveKeys.generate().public, 1, expires)
    lab.school.execute(lab.school.admin, command)
    lab.correct_clock(NOW + 2 * DAY + HOUR, observed_step=YEARS)
    lab.versions()
    (token,) = machines.list_tokens(lab.replica.db)
    assert token.expires == NOW + 3 * DAY
    lab.advance_to(NOW + 3 * DAY + MINUTE)
    lab.school.execute(lab.student, MaterialRead(lab.material, lab.material))
    lab.versions()
    assert not lab.replica.ledger.token_curve_keys()
