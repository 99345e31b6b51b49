"""Shifting due dates across daylight saving changes, and previewing who a new due date affects."""

from datetime import UTC, datetime

import pytest
from msgspec.structs import replace

from lms_desktop.client.courses.dates import shift_by_days
from lms_desktop.client.courses.submission_list import SubmissionList, describe_due_date_change
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow, SubmissionType
from lms_desktop.school.deadlines import DAY, HOUR, Timing, from_local, to_local
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow

NOW = 1_795_881_600_000


@pytest.mark.parametrize(
    ("zone", "start", "days", "expected", "moved"),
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
def test_shifted_due_date_keeps_its_local_time(
    zone: str, start: datetime, days: int, expected: datetime, moved: bool
) -> None:
    due, skipped = shift_by_days(from_local(start, zone), days, zone)
    assert to_local(due, zone).replace(tzinfo=None) == expected
    assert skipped is moved


EMPTY_STATUS = SubmissionStatusRow(*[None] * len(SubmissionStatusRow.__struct_fields__))  # type: ignore[arg-type]
ROW = AssignmentRow(1, 1, 1, Assignment("T", "", None, NOW, "UTC", 100), False, False, NOW, NOW, 1)


def status_row(
    due: int, *, submitted: int | None = None, extended: int | None = None, exempt: bool = False
) -> SubmissionStatusRow:
    timing = None if submitted is None else Timing.LATE if submitted > due else Timing.ON_TIME
    return replace(
        EMPTY_STATUS,
        name="Mia",
        due=due,
        submitted=submitted,
        queued_at=submitted,
        timing=timing,
        extended=extended,
        exempt=exempt,
        submission_type=SubmissionType.FILES,
    )


def describe_change(new_due: int, *rows: SubmissionStatusRow, due: int = NOW) -> str:
    row = replace(ROW, content=replace(ROW.content, due=due))
    return " ".join(describe_due_date_change(SubmissionList(row, rows, {}, {}, NOW), new_due, NOW))


def test_later_due_date_reports_who_is_no_longer_overdue_or_late() -> None:
    due = NOW - HOUR
    text = describe_change(
        NOW + DAY,
        status_row(due),
        status_row(due, submitted=NOW - 1),
        status_row(due, submitted=due - 1),
        status_row(due, exempt=True),
        due=due,
    )
    assert text == (
        "3 students have more time (Mia, Mia, Mia). 1 submission will no longer be marked missing (Mia). "
        "1 late submission will be marked on time (Mia)."
    )


def test_many_students_are_counted_instead_of_named() -> None:
    rows = [status_row(NOW + DAY) for _number in range(4)]
    assert describe_change(NOW + 2 * DAY, *rows, due=NOW + DAY) == "4 students have more time."


def test_earlier_due_date_reports_overdue_students_and_extensions() -> None:
    due = NOW + 2 * DAY
    text = describe_change(
        NOW - HOUR,
        status_row(due),
        status_row(due, submitted=NOW - 1),
        status_row(due + DAY, extended=due + DAY),
        due=due,
    )
    assert text == (
        "2 students have an earlier due date (Mia, Mia). 1 student keeps an extension (Mia). "
        "1 submission will be marked missing (Mia). 1 on-time submission will be marked late (Mia)."
    )
    assert "1 extension ends before the new due date" in describe_change(
        due + 2 * DAY, status_row(due + DAY, extended=due + DAY), due=due
    )


def test_the_same_minute_changes_nothing() -> None:
    assert describe_change(NOW + 59_000, status_row(NOW)) == ""
    assert datetime.fromtimestamp(NOW / 1000, UTC).second == 0
