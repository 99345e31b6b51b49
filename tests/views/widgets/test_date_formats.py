"""Absolute and relative date formatting in the school's time zone."""

from datetime import UTC, datetime

from lms_desktop.client.formatting import (
    format_datetime,
    format_day,
    format_exact_time,
    format_time_ago,
)


def ms(*parts: int) -> int:
    return int(datetime(*parts, tzinfo=UTC).timestamp() * 1000)


def test_relative_days_use_school_time_zone() -> None:
    late_evening = ms(2026, 11, 22, 23, 30)
    assert format_day(late_evening, "UTC", ms(2026, 11, 22, 12)) == "today"
    assert format_day(late_evening, "Europe/Oslo", ms(2026, 11, 22, 12)) == "tomorrow"
    assert format_day(ms(2026, 11, 21, 12), "Europe/Oslo", ms(2026, 11, 22, 12)) == "yesterday"


def test_distant_dates_include_weekday_and_year_if_different() -> None:
    now = ms(2026, 11, 22, 12)
    assert format_datetime(ms(2026, 11, 27, 16), "Europe/Berlin", now) == "Fri 27 Nov, 17:00"
    assert format_datetime(ms(2027, 1, 4, 16), "Europe/Berlin", now) == "Mon 4 Jan 2027, 17:00"


def test_time_respects_daylight_saving() -> None:
    assert format_exact_time(ms(2026, 7, 1, 15), "Europe/Berlin").startswith("Wed 1 Jul 2026, 17:00:00")
    assert format_exact_time(ms(2026, 12, 1, 15), "Europe/Berlin").startswith("Tue 1 Dec 2026, 16:00:00")


def test_recent_times_are_relative() -> None:
    now = ms(2026, 11, 22, 12)
    assert format_time_ago(now - 20_000, "UTC", now) == "just now"
    assert format_time_ago(now - 60_000, "UTC", now) == "1 minute ago"
    assert format_time_ago(now - 59 * 60_000, "UTC", now) == "59 minutes ago"
    assert format_time_ago(now - 3 * 3_600_000, "UTC", now) == "today, 09:00"
    assert format_time_ago(now + 3 * 3_600_000, "UTC", now) == "today, 15:00"
