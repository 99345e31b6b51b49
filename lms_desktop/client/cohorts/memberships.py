"""Read and correct the days on which a student belonged to a course or a class."""

from collections.abc import Sequence
from datetime import date, datetime, time, timedelta
from itertools import pairwise
from typing import NamedTuple

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.cohorts.membership_dates import MembershipCorrect, list_dated_members
from lms_desktop.school.courses.memberships import OPEN, MembershipPeriod, list_membership_periods
from lms_desktop.school.deadlines import load_zone, to_local

MembershipDays = tuple[date, date | None]
"""The first and last day of a period, in the school's time zone. An open period has no last day."""


def to_days(period: MembershipPeriod, zone: str) -> MembershipDays:
    """Return the days that a period covers, in whole or in part."""
    first = to_local(period.joined_at, zone).date()
    return first, None if period.is_open else max(first, to_local(period.left_at - 1, zone).date())


class DatedMember(NamedTuple):
    """A current or former student, with their periods, oldest first."""

    student: int
    name: str
    username: str
    days: list[MembershipDays]


async def load_dated_members(session: Session, owner: int) -> list[DatedMember]:
    """Return everyone who ever belonged to the course or class `owner`, by name."""
    members: dict[int, DatedMember] = {}
    for row in await session.query(list_dated_members, owner):
        member = members.setdefault(row.student, DatedMember(row.student, row.name, row.username, []))
        member.days.append(to_days(MembershipPeriod(row.joined_at, row.left_at), session.zone))
    return list(members.values())


async def correct_dates(
    session: Session, *, owner: int, student: int, days: Sequence[MembershipDays]
) -> WriteResult:
    """Replace a student's periods in the course or class `owner`. See `MembershipCorrect`.

    A date that is unchanged keeps its time of day, so that work due on that day counts as it did.

    Raises:
        InvalidInputError: The periods overlap, run backwards or reach into the future.
        CommandRejectedError: The student has joined or left meanwhile, or the user may not correct this.
    """
    zone = session.zone
    now = await session.now_ms()
    days = sorted(days, key=lambda span: (span[0], span[1] or date.max))
    _check_days(days, to_local(now, zone).date())
    stored = await session.query(list_membership_periods, owner, student)
    starts = {to_days(period, zone)[0]: period.joined_at for period in reversed(stored)}
    ends = {to_days(period, zone)[1]: period.left_at for period in stored}
    log_time = (await session.status()).timestamp_ms
    periods: list[MembershipPeriod] = []
    for first, last in days:
        joined_at = starts.get(first, _midnight(first, zone))
        left_at = OPEN
        if last is not None:
            left_at = ends.get(last, _midnight(last + timedelta(days=1), zone))
            if left_at > now:  # Nodes reject a future time, and this computer's clock may be ahead.
                left_at = max(log_time, _midnight(last, zone) + 1)
        if periods and joined_at <= periods[-1].left_at:
            joined_at = periods.pop().joined_at
        periods.append(MembershipPeriod(joined_at, max(joined_at, left_at)))
    return await session.send(MembershipCorrect(owner, student, tuple(periods)), label=_("Correct dates"))


def _check_days(days: Sequence[MembershipDays], today: date) -> None:
    for first, last in days:
        if last is not None and last < first:
            raise InvalidInputError(_("A last day is before its first day. Correct one of them."))
        if (last or first) > today:
            raise InvalidInputError(_("A date is in the future. Choose today or an earlier day."))
    for (_first, last), (next_first, _last) in pairwise(days):
        if last is None or next_first < last:
            raise InvalidInputError(_("Two periods overlap. Change their dates, or remove the break."))


def _midnight(day: date, zone: str) -> int:
    """Return a day's first moment. Unlike `from_local`, this works where daylight saving skips midnight."""
    return int(datetime.combine(day, time.min, load_zone(zone)).timestamp()) * 1000
