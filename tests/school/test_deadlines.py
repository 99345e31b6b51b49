"""Effective deadlines, lateness, time zones and due date formatting."""

import zoneinfo
from datetime import UTC, datetime
from importlib.resources import files
from pathlib import Path

import pytest
import tzdata

from lms_desktop.school import deadlines
from lms_desktop.school.deadlines import DAY, HOUR, MINUTE, Deadline, DeadlineSource, DueBucket, Timing

OSLO = "Europe/Oslo"


def utc(*clock: int) -> int:
    """Return Unix time in ms for a UTC date and time."""
    return int(datetime(*clock, tzinfo=UTC).timestamp()) * 1000  # type: ignore[misc, arg-type]


def oslo(*clock: int) -> int:
    """Return Unix time in ms for a date and time in Oslo."""
    return deadlines.from_local(datetime(*clock), OSLO)  # type: ignore[arg-type]


def test_extension_never_shortens_deadline() -> None:
    assert deadlines.effective_deadline(100, None) == Deadline(100, DeadlineSource.ASSIGNMENT)
    assert deadlines.effective_deadline(100, 200) == Deadline(200, DeadlineSource.EXTENSION)
    assert deadlines.effective_deadline(300, 200) == Deadline(300, DeadlineSource.ASSIGNMENT)
    assert deadlines.effective_deadline(200, 200) == Deadline(200, DeadlineSource.ASSIGNMENT)


@pytest.mark.parametrize(
    ("accepted", "queued_at", "timing"),
    [
        ("01:20:00", "01:19:00", Timing.ON_TIME),
        ("01:20:59", "01:20:58", Timing.ON_TIME),
        ("01:20:59", "02:00:00", Timing.ON_TIME),
        ("01:21:00", "01:20:59", Timing.QUEUED_ON_TIME),
        ("01:21:00", "01:21:00", Timing.LATE),
    ],
)
def test_cluster_time_decides_lateness(accepted: str, queued_at: str, timing: Timing) -> None:
    def at(clock: str) -> int:
        return oslo(2026, 12, 22, *map(int, clock.split(":")))

    deadline = Deadline(at("01:20:00"), DeadlineSource.ASSIGNMENT)
    assert deadlines.classify_timing(deadline, at(accepted), at(queued_at)) is timing
    assert (deadlines.format_lateness(deadline.due, at(accepted)) == "") == (timing is Timing.ON_TIME)


def test_due_date_includes_its_whole_minute() -> None:
    due = oslo(2026, 12, 22, 1, 20)
    assert deadlines.format_time_left(due, due + 59_999, OSLO) == "less than a minute left"
    assert deadlines.due_bucket(due, due + 59_999, OSLO) is DueBucket.TODAY
    assert deadlines.format_time_left(due, due + MINUTE, OSLO) == "1 minute overdue"
    assert deadlines.due_bucket(due, due + MINUTE, OSLO) is DueBucket.OVERDUE


def test_local_time_converts_across_daylight_saving_changes() -> None:
    assert oslo(2026, 3, 28, 23, 59) == utc(2026, 3, 28, 22, 59)
    assert oslo(2026, 3, 29, 23, 59) == utc(2026, 3, 29, 21, 59)
    assert oslo(2025, 10, 25, 23, 59) == utc(2025, 10, 25, 21, 59)
    assert oslo(2025, 10, 26, 23, 59) == utc(2025, 10, 26, 22, 59)


def test_nonexistent_time_is_rejected_with_suggestion() -> None:
    with pytest.raises(
        deadlines.NonexistentTimeError, match=r"02:30 does not exist on Sun 29 Mar 2026.*Use 03:30"
    ):
        oslo(2026, 3, 29, 2, 30)


def test_ambiguous_time_uses_first_occurrence() -> None:
    assert oslo(2025, 10, 26, 2, 30) == utc(2025, 10, 26, 0, 30)


def test_unknown_zone_is_rejected() -> None:
    for name in ("Mars/Olympus", "", "../etc/passwd"):
        with pytest.raises(deadlines.UnknownTimeZoneError, match="Europe/Oslo"):
            deadlines.load_zone(name)


def test_system_zone_data_is_ignored(tmp_path: Path) -> None:
    """Replace the system's data for Oslo with Tokyo's and expect no effect."""
    original_path = zoneinfo.TZPATH
    (tmp_path / "Europe").mkdir()
    tokyo = files(tzdata).joinpath("zoneinfo", "Asia", "Tokyo").read_bytes()
    (tmp_path / "Europe" / "Oslo").write_bytes(tokyo)
    zoneinfo.reset_tzpath((tmp_path,))
    zoneinfo.ZoneInfo.clear_cache()
    deadlines.load_zone.cache_clear()
    try:
        assert deadlines.format_time_with_zone(utc(2026, 7, 1, 12), OSLO).endswith(
            "14:00 (Europe/Oslo, UTC+02:00)"
        )
        assert oslo(2026, 7, 1, 14) == utc(2026, 7, 1, 12)
    finally:
        zoneinfo.reset_tzpath(original_path)
        zoneinfo.ZoneInfo.clear_cache()


@pytest.mark.parametrize(
    ("now", "due", "expected"),
    [
        (oslo(2025, 10, 1, 12), oslo(2025, 10, 4, 23, 59), "3 days left"),
        (oslo(2025, 10, 1, 23, 59), oslo(2025, 10, 4, 0, 1), "3 days left"),
        (oslo(2025, 10, 1, 12), oslo(2025, 10, 2, 12), "1 day left"),
        (oslo(2025, 10, 1, 23), oslo(2025, 10, 2, 8), "9 hours left"),
        (oslo(2025, 10, 1, 12), oslo(2025, 10, 1, 13), "1 hour left"),
        (oslo(2025, 10, 1, 12), oslo(2025, 10, 1, 12, 59), "59 minutes left"),
        (oslo(2025, 10, 1, 12), oslo(2025, 10, 1, 12), "less than a minute left"),
        (oslo(2025, 10, 25, 23, 59), oslo(2025, 10, 28, 23, 59), "3 days left"),
        (oslo(2026, 3, 28, 23, 59), oslo(2026, 3, 29, 23, 59), "1 day left"),
        (oslo(2026, 3, 27, 23, 59), oslo(2026, 3, 30, 23, 59), "3 days left"),
        (oslo(2025, 10, 2, 0, 10), oslo(2025, 10, 1, 23, 59), "11 minutes overdue"),
        (oslo(2025, 10, 5, 12), oslo(2025, 10, 1, 23, 59), "4 days overdue"),
    ],
)
def test_format_time_left(now: int, due: int, expected: str) -> None:
    assert deadlines.format_time_left(due, now, OSLO) == expected


@pytest.mark.parametrize(
    ("due", "group"),
    [
        (oslo(2025, 10, 1, 11, 59), DueBucket.OVERDUE),
        (oslo(2025, 10, 1, 12), DueBucket.TODAY),
        (oslo(2025, 10, 1, 23, 59), DueBucket.TODAY),
        (oslo(2025, 10, 2, 0, 0), DueBucket.THIS_WEEK),
        (oslo(2025, 10, 7, 23, 59), DueBucket.THIS_WEEK),
        (oslo(2025, 10, 8, 0, 0), DueBucket.UPCOMING),
    ],
)
def test_due_buckets(due: int, group: DueBucket) -> None:
    assert deadlines.due_bucket(due, oslo(2025, 10, 1, 12), OSLO) is group


def test_today_uses_school_time_zone() -> None:
    now = utc(2025, 10, 1, 22, 30)  # 00:30 on the 2nd in Oslo
    assert deadlines.due_bucket(utc(2025, 10, 2, 21, 0), now, OSLO) is DueBucket.TODAY
    assert deadlines.due_bucket(utc(2025, 10, 2, 21, 0), now, "UTC") is DueBucket.THIS_WEEK


def test_format_lateness() -> None:
    deadline = Deadline(10 * DAY, DeadlineSource.ASSIGNMENT)
    late = {
        late: deadlines.format_lateness(deadline.due, 10 * DAY + late)
        for late in (0, 5 * MINUTE, 26 * HOUR, 3 * DAY)
    }
    assert late == {0: "", 5 * MINUTE: "5 minutes late", 26 * HOUR: "26 hours late", 3 * DAY: "3 days late"}


def test_format_time_with_zone() -> None:
    assert deadlines.format_time_with_zone(oslo(2025, 10, 3, 23, 59), OSLO) == (
        "Fri 3 Oct 2025, 23:59 (Europe/Oslo, UTC+02:00)"
    )
    assert deadlines.format_time_with_zone(oslo(2025, 12, 3, 8, 5), OSLO).endswith(
        "08:05 (Europe/Oslo, UTC+01:00)"
    )
    assert deadlines.format_time_with_zone(utc(2025, 1, 1), "Asia/Kathmandu").endswith(
        "05:45 (Asia/Kathmandu, UTC+05:45)"
    )


def test_format_interval() -> None:
    assert deadlines.format_interval(0, 3 * DAY, "Europe/Oslo") == "3 days"
    assert deadlines.format_interval(0, 2 * HOUR, "Europe/Oslo") == "2 hours"
    assert deadlines.format_interval(MINUTE, 0, "Europe/Oslo") == "less than a minute"


@pytest.mark.parametrize("clock", [(1900, 1, 1), (3500, 12, 31)])
def test_distant_dates_round_trip(clock: tuple[int, int, int]) -> None:
    """The Windows time functions only cover 1970 to 3000."""
    assert deadlines.to_local(deadlines.from_local(datetime(*clock), "Etc/UTC"), "Etc/UTC") == datetime(
        *clock, tzinfo=UTC
    )
