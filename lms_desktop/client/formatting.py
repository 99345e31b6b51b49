"""Localised formatting of times and file sizes. Times are Unix time in milliseconds."""

import contextlib
import time
from collections.abc import Iterator
from contextvars import ContextVar

from lms_desktop.i18n import _, format_long_date, format_short_date, ngettext
from lms_desktop.school import deadlines
from lms_desktop.school.courses.work_kinds import WorkKind
from lms_desktop.school.deadlines import NO_DUE_DATE, to_local
from lms_desktop.text.folding import fold_digits
from lms_desktop.text.sizes import format_size as format_size  # defined lower down, for the tutor

MINUTE_MS = 60_000
HOUR_MS = 60 * MINUTE_MS

_clock_offset_ms = 0
_is_for_later = ContextVar("is_for_later", default=False)


def set_cluster_clock_offset(offset_ms: int) -> None:
    """Set how far cluster time is ahead of the local clock. `now_ms` adds this offset."""
    global _clock_offset_ms
    _clock_offset_ms = offset_ms


def now_ms() -> int:
    """Return the estimated cluster time as Unix time in ms. For display only, never for enforcement."""
    return time.time_ns() // 1_000_000 + _clock_offset_ms


@contextlib.contextmanager
def absolute_dates() -> Iterator[None]:
    """Within this context, format times with dates instead of "today", and leave out the time remaining.

    Use it for text that is stored and may be read on another day.
    """
    token = _is_for_later.set(True)
    try:
        yield
    finally:
        _is_for_later.reset(token)


def format_unsubmitted(due: int, zone: str, now_ms: int, kind: WorkKind) -> str:
    """Return the status of work that is not submitted, which is normally the time left."""
    if due == NO_DUE_DATE or _is_for_later.get():
        return _("not posted") if kind.has_posts else _("not submitted")
    return deadlines.format_time_left(due, now_ms, zone)


def format_day(ms: int, zone: str, now_ms: int) -> str:
    """Format as "today", "tomorrow", "yesterday" or "Fri 27 Nov", adding the year if it differs."""
    moment = to_local(ms, zone)
    now = to_local(now_ms, zone)
    relative = {0: _("today"), 1: _("tomorrow"), -1: _("yesterday")}.get((moment.date() - now.date()).days)
    if relative and not _is_for_later.get():
        return relative
    return format_short_date(moment, year=moment.year != now.year)


def format_full_date(ms: int, zone: str) -> str:
    """Format a timestamp like "Friday, 27 November 2026"."""
    return format_long_date(to_local(ms, zone))


def format_datetime(ms: int, zone: str, now_ms: int) -> str:
    """Format a timestamp like "today, 17:05" or "Fri 27 Nov, 17:05"."""
    if ms == NO_DUE_DATE:
        return _("No due date")
    return _("{day}, {time}").format(day=format_day(ms, zone, now_ms), time=f"{to_local(ms, zone):%H:%M}")


def format_due(ms: int, zone: str, now_ms: int) -> str:
    """Format a due date for a summary line: "due today, 17:05" or "no due date"."""
    if ms == NO_DUE_DATE:
        return _("no due date")
    return _("due {time}").format(time=format_datetime(ms, zone, now_ms))


def format_deadline(ms: int, zone: str) -> str:
    """Format like "Fri 3 Oct 2025, 23:59". The zone is added if this computer's clock reads otherwise."""
    if ms == NO_DUE_DATE or not is_local_time(ms, zone):
        return deadlines.format_time_with_zone(ms, zone)
    moment = to_local(ms, zone)
    return _("{day}, {time}").format(day=format_short_date(moment), time=f"{moment:%H:%M}")


def is_local_time(ms: int, zone: str) -> bool:
    """Return whether a time can be shown without naming `zone`.

    It can if this computer has the same UTC offset, and the hour is not repeated when daylight saving ends.
    """
    moment = to_local(ms, zone)
    if moment.replace(fold=0).utcoffset() != moment.replace(fold=1).utcoffset():
        return False
    try:
        return moment.astimezone().utcoffset() == moment.utcoffset()
    except OSError, OverflowError:  # Windows converts only the years 1970 to 3000.
        return False


def format_period(start_ms: int, end_ms: int, zone: str, now_ms: int) -> str:
    """Format two timestamps like "today, 17:05 – 17:30", naming the second day only if it differs."""
    end = to_local(end_ms, zone)
    is_same_day = end.date() == to_local(start_ms, zone).date()
    end_text = f"{end:%H:%M}" if is_same_day else format_datetime(end_ms, zone, now_ms)
    return f"{format_datetime(start_ms, zone, now_ms)} – {end_text}"


def format_exact_time(ms: int, zone: str) -> str:
    """Format a timestamp like "Fri 27 Nov 2026, 17:05:09 Europe/Berlin", with a non-breaking zone name."""
    moment = to_local(ms, zone)
    unbroken = zone.replace("/", "/\u2060").replace("_", "\u00a0")
    return _("{day}, {time}").format(day=format_short_date(moment), time=f"{moment:%H:%M:%S} {unbroken}")


def format_time_ago(ms: int, zone: str, now_ms: int) -> str:
    """Format as "just now" or "5 minutes ago" within the past hour, and otherwise as a date and time."""
    elapsed = now_ms - ms
    if 0 <= elapsed < MINUTE_MS:
        return _("just now")
    if 0 <= elapsed < HOUR_MS:
        minutes = elapsed // MINUTE_MS
        return ngettext("{n} minute ago", "{n} minutes ago", minutes).format(n=minutes)
    return format_datetime(ms, zone, now_ms)


def format_collected(saved_ms: int, zone: str, now_ms: int) -> str:
    """Say that a submission was collected, and when the student's device claims that it was last changed."""
    text = _("Collected by staff. The device claims that it was last saved {when}.")
    return text.format(when=format_datetime(saved_ms, zone, now_ms))


def format_last_deadline(deadline: int | None, zone: str) -> str:
    """Say until when students can submit. See `format_release_warning`."""
    if deadline is None:
        return _("The assignment is not published.")
    if deadline == deadlines.NO_DUE_DATE:
        return _("The assignment has no due date.")
    if deadlines.has_passed(deadline, now_ms()):
        return _("The due date and all extensions have passed.")
    return _("Students have until {time}, including extensions.").format(
        time=format_datetime(deadline, zone, now_ms())
    )


def format_schedule(publish_at: int, zone: str) -> str:
    """Say when a draft will be published (Unix ms)."""
    return _("Scheduled for {time}").format(time=format_datetime(publish_at, zone, now_ms()))


def format_availability(availability: deadlines.Availability, now: int, zone: str) -> str:
    """Return a label such as "Closed" for work that cannot be submitted at `now` (Unix ms), or else ""."""
    if availability.has_closed(now):
        return _("Closed")
    if availability.opens is not None and availability.is_upcoming(now):
        return _("Opens {time}").format(time=format_datetime(availability.opens, zone, now))
    return ""


def normalize_username(typed: str) -> str:
    """Return a username as it is stored: in lower case, with the digits 0 to 9."""
    return fold_digits(typed).strip().lower()
