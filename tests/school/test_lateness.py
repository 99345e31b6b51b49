"""Counting late days, and the extra time that applied to an attempt."""

from datetime import date, datetime

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradingScheme, Holiday, LatePolicy
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.settings import check_scheme, format_holidays, parse_holidays
from lms_desktop.school.deadlines import DAY, HOUR, MINUTE, NO_DUE_DATE, from_local
from lms_desktop.school.lateness import GrantedTime, count_late_days
from lms_desktop.school.quizzes.quiz_records import MAX_EXTRA_TIME_CHANGES, ExtraTime
from lms_desktop.wire import encode

OSLO = LatePolicy(1000, zone="Europe/Oslo")
WEEKENDS = replace(OSLO, skipped_weekdays=(5, 6))
HOLIDAYS = replace(WEEKENDS, holidays=parse_holidays("2027-01-11 – 2027-01-12\n2027-01-12"))


def at(text: str, zone: str = OSLO.zone) -> int:
    return from_local(datetime.fromisoformat(f"2027-{text}"), zone)


@pytest.mark.parametrize(
    ("due", "submitted", "by_clock", "by_24_hours"),
    [
        ("10-29 09:00", "11-01 08:30", 3, 4),
        ("10-29 09:00", "11-01 09:00:59", 3, 4),
        ("10-29 09:00", "11-01 09:01", 4, 4),
        ("03-26 09:00", "03-29 09:30", 4, 3),
        ("03-27 02:30", "03-28 03:00", 2, 1),
        ("03-28 01:59", "03-29 02:00", 2, 1),
        ("01-08 23:59", "01-08 23:59:59", 0, 0),
        ("01-08 23:59", "01-09 00:00", 1, 1),
    ],
)
def test_days_follow_the_clock_only_if_the_policy_says_so(
    due: str, submitted: str, by_clock: int, by_24_hours: int
) -> None:
    assert count_late_days(OSLO, at(due), at(submitted)) == by_clock
    assert count_late_days(LatePolicy(1000), at(due), at(submitted)) == by_24_hours


@pytest.mark.parametrize(
    ("zone", "due"),
    [
        ("Europe/Oslo", "10-30 02:29"),
        ("Europe/Oslo", "10-31 02:29"),
        ("Australia/Lord_Howe", "04-03 01:44"),
        ("America/Santiago", "04-02 23:29"),
    ],
)
def test_lateness_never_decreases_while_the_clocks_go_back(zone: str, due: str) -> None:
    start = at(due, zone)
    times = range(start + MINUTE, start + 2 * DAY, 5 * MINUTE)
    days = [count_late_days(LatePolicy(zone=zone), start, time) for time in times]
    assert days == sorted(days)
    assert set(days) == {1, 2}


@pytest.mark.parametrize(
    ("policy", "due", "submitted", "days"),
    [  # 8 January is a Friday
        (WEEKENDS, "01-08 23:59", "01-10 23:59:59", 0),
        (WEEKENDS, "01-08 23:59", "01-11 00:00", 1),
        (WEEKENDS, "01-08 23:59", "01-12 00:00", 2),
        (WEEKENDS, "01-08 09:00", "01-09 12:00", 1),
        (WEEKENDS, "01-08 09:00", "01-11 09:00", 1),
        (WEEKENDS, "01-08 09:00", "01-11 09:01", 2),
        (WEEKENDS, "01-09 12:00", "01-11 23:00", 1),
        (WEEKENDS, "01-07 23:59", "01-09 12:00", 1),
        (WEEKENDS, "10-29 09:00", "11-01 08:30", 1),
        (replace(OSLO, skipped_weekdays=(4, 5)), "01-07 23:59", "01-10 12:00", 1),
        (HOLIDAYS, "01-08 23:59", "01-12 23:00", 0),
        (HOLIDAYS, "01-08 23:59", "01-18 08:00", 4),
    ],
)
def test_count_pauses_on_skipped_days(policy: LatePolicy, due: str, submitted: str, days: int) -> None:
    assert count_late_days(policy, at(due), at(submitted)) == days


def test_work_without_a_time_or_due_date_is_not_late() -> None:
    assert count_late_days(HOLIDAYS, at("01-08 09:00"), None) == 0
    assert count_late_days(HOLIDAYS, NO_DUE_DATE, at("01-08 09:00")) == 0


def test_granted_time_is_excused_only_if_the_policy_says_so() -> None:
    due = at("01-08 09:00")
    granted = GrantedTime(((due + HOUR, due),))
    assert count_late_days(OSLO, due, due + HOUR, granted) == 1
    assert count_late_days(LatePolicy(excuses_granted_time=True), due, due + HOUR, granted) == 0


def test_attempt_has_the_extra_time_of_its_own_period() -> None:
    record = ExtraTime(0).changed_to(50, 100).changed_to(25, 200).changed_to(0, 300)
    periods = [(10, 90), (90, 110), (190, 210), (210, 290), (290, 310), (310, 400)]
    assert [record.highest_percent(*period) for period in periods] == [0, 50, 50, 25, 25, 0]


def test_size_of_extra_time_reveals_neither_percentage_nor_changes() -> None:
    record = ExtraTime(0)
    for change in range(2 * MAX_EXTRA_TIME_CHANGES):
        record = record.changed_to(300 - change, NO_DUE_DATE)
    assert len(encode(record)) <= record.padding_size == ExtraTime(0).padding_size


def test_holidays_survive_formatting() -> None:
    holidays = parse_holidays(" 2027-12-20 - 2028-01-02\n\n2027-05-01\n2027-05-01/2027-05-01")
    assert format_holidays(holidays) == "2027-05-01\n2027-12-20 – 2028-01-02"
    assert parse_holidays(format_holidays(holidays)) == holidays


@pytest.mark.parametrize("line", ["Easter", "01/05/2027", "2027-02-30", "2027-05-02 2027-05-01"])
def test_malformed_holiday_is_named(line: str) -> None:
    with pytest.raises(InvalidInputError, match=line):
        parse_holidays(f"2027-01-01\n{line}")


MONDAY = date(2027, 1, 4).toordinal()


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"holidays": parse_holidays("2027-01-01 2027-12-31")}, "days in a row"),
        ({"holidays": parse_holidays("0001-01-01 9999-12-31")}, "days in a row"),
        ({"holidays": parse_holidays("2026-09-01 2026-12-31\n2027-01-01 2027-06-30")}, "days in a row"),
        ({"holidays": tuple(Holiday(MONDAY + 7 * n, MONDAY + 7 * n + 4) for n in range(52))}, "in a row"),
        ({"holidays": tuple(Holiday(MONDAY + n, MONDAY + n) for n in range(365))}, "at most"),
        ({"skipped_weekdays": tuple(range(7))}, "At least one day"),
        ({"zone": ""}, "school's clock"),
    ],
)
def test_policy_that_skips_too_much_is_refused(changes: dict[str, object], message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        check_scheme(GradingScheme(late=replace(WEEKENDS, **changes)))


def test_long_summer_break_is_accepted() -> None:
    late = replace(WEEKENDS, holidays=parse_holidays("2027-05-15 2027-09-15"))
    check_scheme(GradingScheme(late=late))
    assert count_late_days(late, at("05-14 23:59"), at("09-16 08:00")) == 1
