"""Dates as students read them."""

import time
from collections.abc import Iterator
from datetime import UTC, datetime

import pytest

from lms_desktop.client.formatting import format_deadline


@pytest.fixture
def computer_in_paris() -> Iterator[None]:
    if not hasattr(time, "tzset"):
        pytest.skip("a process cannot change its time zone on Windows")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.usefixtures("computer_in_paris")
@pytest.mark.parametrize(
    ("moment", "zone", "ending"),
    [
        (datetime(2025, 10, 3, 15, tzinfo=UTC), "Europe/Oslo", "17:00"),
        (datetime(2025, 10, 3, 15, tzinfo=UTC), "Europe/London", "16:00 (Europe/London, UTC+01:00)"),
        (datetime(2025, 10, 26, 0, 30, tzinfo=UTC), "Europe/Oslo", "02:30 (Europe/Oslo, UTC+02:00)"),
    ],
)
def test_deadline_names_its_zone_only_if_the_clock_could_mislead(
    moment: datetime, zone: str, ending: str
) -> None:
    assert format_deadline(int(moment.timestamp() * 1000), zone).endswith(ending)
