"""Counts the days for which a late policy deducts points. All times are Unix time in milliseconds.

Totals, students' pages, previews, exports and reports all use `count_late_days`.
"""

from datetime import date, datetime, time, timedelta
from typing import NamedTuple

from lms_desktop.assessment.grading_scheme import LatePolicy
from lms_desktop.school.deadlines import MINUTE, days_late, has_passed, to_local

_DAY = timedelta(days=1)
_SECOND = timedelta(seconds=1)


class GrantedTime(NamedTuple):
    """How the extra time that staff granted moves back one student's submission times for one quiz.

    Attributes:
        times: (actual time, time that counts for lateness) of each submission.
        is_incomplete: The student's extra time cannot be decrypted, so the times that count may be too late.
    """

    times: tuple[tuple[int, int], ...] = ()
    is_incomplete: bool = False

    def counted_time(self, submitted: int) -> int:
        """Return the time that counts for lateness, after deducting granted time from `submitted`."""
        return dict(self.times).get(submitted, submitted)


NO_GRANTED_TIME = GrantedTime()


def count_late_days(
    policy: LatePolicy, due: int, submitted: int | None, granted: GrantedTime = NO_GRANTED_TIME
) -> int:
    """Return how many days late work is under a late policy, rounded up. It is 0 if `submitted` is None.

    The count pauses from midnight to midnight on the days that the policy skips. So with weekends skipped,
    work that is due on Friday at 09:00 is one day late until Monday at 09:00. Work that is due on Friday at
    23:59 is one day late throughout Monday.
    """
    if submitted is None:
        return 0
    if policy.excuses_granted_time:
        submitted = granted.counted_time(submitted)
    if not policy.zone or not has_passed(due, submitted):
        return days_late(due, submitted)
    start = _wall_clock(due // MINUTE * MINUTE, policy.zone) + timedelta(minutes=1)
    end = max(start, _wall_clock(submitted, policy.zone)) + _SECOND
    counted = end - start - _skipped_time(policy, start, end)
    return -(-counted // _DAY)


def _wall_clock(moment: int, zone: str) -> datetime:
    """Convert Unix time in ms to naive local time.

    When daylight saving ends and an hour repeats, the result stands still, so that lateness never decreases.
    """
    while (local := to_local(moment, zone)).fold:
        moment -= MINUTE
    return local.replace(tzinfo=None)


def _skipped_time(policy: LatePolicy, start: datetime, end: datetime) -> timedelta:
    skipped = timedelta()
    if policy.skipped_weekdays or policy.holidays:
        for ordinal in range(start.toordinal(), end.toordinal() + 1):
            day = date.fromordinal(ordinal)
            if policy.skips(day):
                midnight = datetime.combine(day, time())
                skipped += min(end, midnight + _DAY) - max(start, midnight)
    return skipped
