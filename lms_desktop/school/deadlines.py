"""Due dates, lateness and their display. All times are Unix time in milliseconds.

Every screen, rule and export uses `effective_deadline` and `has_passed`. Lateness is computed from timestamps
and never stored.

Local times use the bundled tzdata rather than the operating system's, so that every computer shows the same
due date.
"""

from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta, tzinfo
from enum import IntEnum
from functools import cache

from lms_desktop.i18n import _, format_short_date, ngettext
from lms_desktop.school.limits import MAX_TIMESTAMP

MINUTE = 60_000
HOUR = 60 * MINUTE
DAY = 24 * HOUR
NO_DUE_DATE = MAX_TIMESTAMP
"""The due date of an assignment that has none. Like PostgreSQL's ``infinity``, it never passes."""
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class UnknownTimeZoneError(ValueError):
    """The name is not an IANA time zone."""


class NonexistentTimeError(ValueError):
    """The local time is skipped by a daylight saving transition."""


class DeadlineSource(IntEnum):
    """Whether a deadline comes from the assignment or from an extension."""

    ASSIGNMENT = 0
    EXTENSION = 1


@dataclass(frozen=True, slots=True)
class Deadline:
    """A student's effective due date and where it comes from."""

    due: int
    reason: DeadlineSource


def effective_deadline(assignment_due: int, extension_due: int | None) -> Deadline:
    """Return the later of an assignment's due date and a student's extension."""
    if extension_due is not None and extension_due > assignment_due:
        return Deadline(extension_due, DeadlineSource.EXTENSION)
    return Deadline(assignment_due, DeadlineSource.ASSIGNMENT)


Absences = tuple[tuple[int, int], ...]
"""The (start, end) of the periods in which a student was not enrolled in a course."""


def enforced_due(due: int, absences: Absences) -> int:
    """Return `due`, or `NO_DUE_DATE` if the student was not enrolled in the course at that time.

    Work counts as missing or loses points only after the returned date.
    """
    return NO_DUE_DATE if absences and any(start <= due < end for start, end in absences) else due


def has_passed(due: int, now: int) -> bool:
    """Return whether a due date is over. It includes its whole minute, so 23:59 lasts until midnight."""
    return now >= end_of_minute(due)


def end_of_minute(due: int) -> int:
    """Return the first time in ms at which `has_passed` is true for `due`."""
    return (due // MINUTE + 1) * MINUTE


def days_late(due: int, submitted: int | None) -> int:
    """Return how many days late a submission is, rounded up. It is 0 if `submitted` is on time or None."""
    if submitted is None or not has_passed(due, submitted):
        return 0
    return (submitted - end_of_minute(due)) // DAY + 1


@dataclass(frozen=True, slots=True)
class Availability:
    """When one student may submit work or start a quiz attempt. Rules and screens both use it.

    Attributes:
        opens: The assignment's opening date, if any.
        closes: Its closing date, if any. Like a due date, it includes its whole minute.
        extension: The end of the student's extension, if any.
        closed: Staff have closed the assignment by hand.
    """

    deadline: Deadline
    opens: int | None
    closes: int | None
    extension: int | None
    closed: bool

    @property
    def closing(self) -> int | None:
        """The student's closing date. An extension that ends after the regular one replaces it."""
        return None if self.closes is None else max(self.closes, self.extension or 0)

    @property
    def transitions(self) -> list[int]:
        """The times (Unix ms) at which the work opens, becomes overdue or closes.

        Each change takes effect at the end of the minute that contains the time.
        """
        opening = None if self.opens is None else self.opens - 1
        return [time for time in (opening, self.deadline.due, self.closing) if time is not None]

    def is_upcoming(self, now: int) -> bool:
        """Return whether the opening date is still to come."""
        return self.opens is not None and now < self.opens

    def is_past_closing(self, now: int) -> bool:
        """Return whether the student's closing date is over."""
        return self.closing is not None and has_passed(self.closing, now)

    def is_closed_by_staff(self, now: int) -> bool:
        """Return whether staff have closed the assignment, and the student has no unexpired extension."""
        if self.extension is None or has_passed(self.extension, now):
            return self.closed
        extends_due_date = self.deadline.reason is DeadlineSource.EXTENSION
        return self.closed and not (extends_due_date or self.closing != self.closes)

    def has_closed(self, now: int) -> bool:
        """Return whether staff have closed the assignment, or the student's closing date has passed."""
        return self.is_closed_by_staff(now) or self.is_past_closing(now)

    def is_open(self, now: int) -> bool:
        """Return whether the student may submit at `now`: the assignment has opened and has not closed."""
        return not (self.is_upcoming(now) or self.has_closed(now))


def dates_are_ordered(opens: int | None, due: int, closes: int | None) -> bool:
    """Return whether opening, due and closing dates are in that order. Absent ones are skipped."""
    dates = [time for time in (opens, due, closes) if time and time != NO_DUE_DATE]
    return dates == sorted(dates)


class Timing(IntEnum):
    """Whether a submission met its deadline."""

    ON_TIME = 0
    QUEUED_ON_TIME = 1
    """Late, although the device claims that it was queued in time. Show it like `LATE`, with the claim."""
    LATE = 2


def classify_timing(deadline: Deadline, accepted: int, queued_at: int) -> Timing:
    """Classify a submission as on time or late.

    Args:
        deadline: The student's effective deadline.
        accepted: Cluster time of acceptance or of arrival at the gateway, which is authoritative.
        queued_at: Time on the student's computer. It is untrusted, so at best it gives `QUEUED_ON_TIME`.
    """
    if not has_passed(deadline.due, accepted):
        return Timing.ON_TIME
    return Timing.LATE if has_passed(deadline.due, queued_at) else Timing.QUEUED_ON_TIME


@cache
def zone_names() -> frozenset[str]:
    """Return the names of all IANA time zones."""
    from importlib import resources  # imported lazily, so that the sign-in screen appears sooner

    import tzdata

    return frozenset(resources.files(tzdata).joinpath("zones").read_text("utf-8").split()) - {"Factory"}


@cache
def load_zone(name: str) -> tzinfo:
    """Load a time zone from the bundled tzdata.

    Raises:
        UnknownTimeZoneError: There is no zone with this name.
    """
    from importlib import resources
    from zoneinfo import ZoneInfo

    import tzdata

    if name not in zone_names():
        raise UnknownTimeZoneError(
            _("Unknown time zone “{name}”. Enter a name such as Europe/Oslo.").format(name=name)
        )
    with resources.files(tzdata).joinpath("zoneinfo", *name.split("/")).open("rb") as data:
        return ZoneInfo.from_file(data, key=name)


def to_local(time: int, zone_name: str) -> datetime:
    """Convert Unix time in ms to an aware datetime. An unknown zone falls back to UTC."""
    time_zone = load_zone(zone_name) if zone_name in zone_names() else UTC
    # fromtimestamp fails after 3000 on Windows
    return (_EPOCH + timedelta(seconds=time // 1000)).astimezone(time_zone)


def from_local(clock: datetime, zone_name: str) -> int:
    """Convert a naive local datetime to Unix time in ms. An ambiguous time means its first occurrence.

    Raises:
        NonexistentTimeError: Daylight saving skips this time.
        UnknownTimeZoneError: There is no zone with this name.
    """
    aware = clock.replace(tzinfo=load_zone(zone_name), fold=0)
    round_trip = aware.astimezone(UTC).astimezone(aware.tzinfo)
    if round_trip.replace(tzinfo=None) != clock:
        raise NonexistentTimeError(
            _(
                "{time} does not exist on {date} in {zone} because the clocks go forward. Use {later} "
                "instead."
            ).format(
                time=f"{clock:%H:%M}",
                date=format_short_date(clock),
                zone=zone_name,
                later=f"{round_trip:%H:%M}",
            )
        )
    return int(aware.timestamp()) * 1000


class DaySpan:
    """A mixin for records that store a `first` and a `last` day as in `date.toordinal`. Both are included."""

    __slots__ = ()
    first: int
    last: int

    @property
    def first_day(self) -> date:
        return date.fromordinal(self.first)

    @property
    def last_day(self) -> date:
        return date.fromordinal(self.last)

    def contains(self, day: date) -> bool:
        """Return whether a day belongs to the span."""
        return self.first <= day.toordinal() <= self.last


class DueBucket(IntEnum):
    """The sections of the dashboard's to-do list, in display order."""

    OVERDUE = 0
    TODAY = 1
    THIS_WEEK = 2
    UPCOMING = 3


def due_bucket(due: int, now: int, zone_name: str) -> DueBucket:
    """Return the dashboard section for a due date. `THIS_WEEK` is the seven days starting today."""
    if has_passed(due, now):
        return DueBucket.OVERDUE
    days = _days_between(now, due, zone_name)
    if days == 0:
        return DueBucket.TODAY
    return DueBucket.THIS_WEEK if days < 7 else DueBucket.UPCOMING


def format_time_left(due: int, now: int, zone_name: str) -> str:
    """Describe a due date for a student, such as "3 days left" or "1 day overdue"."""
    if due == NO_DUE_DATE:
        return _("No due date")
    if has_passed(due, now):
        return _("{span} overdue").format(span=format_interval(due, now, zone_name))
    return _("{span} left").format(span=format_interval(now, due, zone_name))


def format_interval(start: int, end: int, zone_name: str) -> str:
    """Format the approximate time between two timestamps, such as "3 days" or "less than a minute"."""
    days = _days_between(start, end, zone_name)
    elapsed = end - start
    if days >= 2 or (days == 1 and elapsed >= 23 * HOUR):
        return _format_days(days)
    return _format_short_interval(elapsed)


def format_lateness(due: int, accepted: int) -> str:
    """Return text such as "2 hours late", or "" for a submission that was on time."""
    if not has_passed(due, accepted):
        return ""
    elapsed = accepted - due
    if elapsed >= 2 * DAY:
        return _("{span} late").format(span=_format_days(elapsed // DAY))
    return _("{span} late").format(span=_format_short_interval(elapsed))


def format_time_with_zone(time: int, zone_name: str) -> str:
    """Format Unix time in ms as, for example, "Fri 3 Oct 2025, 23:59 (Europe/Oslo, UTC+02:00)"."""
    if time == NO_DUE_DATE:
        return _("No due date")
    moment = to_local(time, zone_name)
    offset = moment.strftime("%z")
    return _("{date}, {time} ({zone}, UTC{offset})").format(
        date=format_short_date(moment),
        time=f"{moment:%H:%M}",
        zone=zone_name,
        offset=f"{offset[:3]}:{offset[3:5]}",
    )


def _days_between(start: int, end: int, zone_name: str) -> int:
    """Count calendar days, so that a 23- or 25-hour day counts as one."""
    return (to_local(end, zone_name).date() - to_local(start, zone_name).date()) // timedelta(days=1)


def _format_short_interval(elapsed: int) -> str:
    if elapsed >= HOUR:
        hours = elapsed // HOUR
        return ngettext("{n} hour", "{n} hours", hours).format(n=hours)
    if elapsed >= MINUTE:
        minutes = elapsed // MINUTE
        return ngettext("{n} minute", "{n} minutes", minutes).format(n=minutes)
    return _("less than a minute")


def _format_days(number: int) -> str:
    return ngettext("{n} day", "{n} days", number).format(n=number)


def add_months(start: date, months: int) -> date:
    """Return the same day so many months later, or the end of that month if it is shorter."""
    year, month_index = divmod(start.year * 12 + start.month + months, 12)
    end_of_month = date(year, month_index + 1, 1) - timedelta(days=1)
    return end_of_month.replace(day=min(start.day, end_of_month.day))
