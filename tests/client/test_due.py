"""Due times that move: by days over changes of summer time, and what a new one means for whom."""

from datetime import UTC, datetime

import pytest
from msgspec.structs import replace

from lms_desktop.client.courses.copy import shift
from lms_desktop.client.courses.roll import Roll, effects
from lms_desktop.school.assignments import Assignment, AssignmentRow
from lms_desktop.school.deadlines import DAY, HOUR, Timing, from_local, local
from lms_desktop.school.standings import StandingRow

NOW = 1_795_881_600_000


@pytest.mark.parametrize(
    ("zone", "clock", "days", "then", "moved"),
    [
        ("Europe/Oslo", datetime(2026, 9, 25, 23, 59), 182, datetime(2027, 3, 26, 23, 59), False),
        ("Europe/Oslo", datetime(2026, 9, 25, 23, 59), 35, datetime(2026, 10, 30, 23, 59), False),
        ("Europe/Oslo", datetime(2027, 3, 21, 2, 30), 7, datetime(2027, 3, 28, 3, 30), True),
        ("America/New_York", datetime(2026, 10, 25, 1, 30), 7, datetime(2026, 11, 1, 1, 30), False),
        ("Pacific/Apia", datetime(2011, 12, 23, 12, 0), 7, datetime(2011, 12, 31, 12, 0), True),
        ("Asia/Kolkata", datetime(2026, 1, 31, 8, 0), 0, datetime(2026, 1, 31, 8, 0), False),
        ("UTC", datetime(2028, 2, 22, 12, 0), 7, datetime(2028, 2, 29, 12, 0), False),
    ],
)
def test_a_due_time_keeps_its_time_by_the_clock(
    zone: str, clock: datetime, days: int, then: datetime, moved: bool
) -> None:
    due, skipped = shift(from_local(clock, zone), days, zone)
    assert local(due, zone).replace(tzinfo=None) == then
    assert skipped is moved


NOBODY = StandingRow(*[None] * len(StandingRow.__struct_fields__))  # type: ignore[arg-type]
ROW = AssignmentRow(1, 1, 1, Assignment("T", "", None, NOW, "UTC", 100), False, False, NOW, NOW, 1)


def line(
    due: int, *, submitted: int | None = None, extended: int | None = None, excused: bool = False
) -> StandingRow:
    timing = None if submitted is None else Timing.LATE if submitted > due else Timing.IN_TIME
    return replace(
        NOBODY,
        name="Mia",
        due=due,
        submitted=submitted,
        queued_at=submitted,
        timing=timing,
        extended=extended,
        excused=excused,
    )


def said(new_due: int, *lines: StandingRow, due: int = NOW) -> str:
    row = replace(ROW, content=replace(ROW.content, due=due))
    return " ".join(effects(Roll(row, lines, {}, {}, NOW), new_due, NOW))


def test_more_time_tells_who_is_no_longer_overdue_and_which_late_work_is_in_time() -> None:
    due = NOW - HOUR
    text = said(
        NOW + DAY,
        line(due),
        line(due, submitted=NOW - 1),
        line(due, submitted=due - 1),
        line(due, excused=True),
        due=due,
    )
    assert text == (
        "3 students have more time (Mia, Mia, Mia). 1 is no longer overdue (Mia). "
        "1 late hand-in counts as in time (Mia)."
    )


def test_more_than_a_few_are_counted_and_not_named() -> None:
    lines = [line(NOW + DAY) for _number in range(4)]
    assert said(NOW + 2 * DAY, *lines, due=NOW + DAY) == "4 students have more time."


def test_less_time_tells_who_is_overdue_at_once_and_what_an_extension_is_then_worth() -> None:
    due = NOW + 2 * DAY
    text = said(
        NOW - HOUR,
        line(due),
        line(due, submitted=NOW - 1),
        line(due + DAY, extended=due + DAY),
        due=due,
    )
    assert text == (
        "2 students have less time (Mia, Mia). 1 keeps an extension (Mia). "
        "1 becomes overdue at once (Mia). 1 hand-in that was in time counts as late (Mia)."
    )
    assert "1 extension ends before this time" in said(
        due + 2 * DAY, line(due + DAY, extended=due + DAY), due=due
    )


def test_the_same_minute_changes_nothing() -> None:
    assert said(NOW + 59_000, line(NOW)) == ""
    assert datetime.fromtimestamp(NOW / 1000, UTC).second == 0
