"""The warning that a storage node will be full within a term."""

from lms_desktop.client.machines.year_space import TERM_DAYS, YearSpace, format_space_forecast
from lms_desktop.school.years import SchoolYear

GB = 10**9
FREE = [("Small", 9 * GB), ("Large", 11 * GB)]


def test_the_forecast_uses_the_higher_rate_of_this_year_and_the_last() -> None:
    last = YearSpace(SchoolYear(1, "Last", 100, 100 + 3 * TERM_DAYS), stored_bytes=GB, freed_bytes=29 * GB)
    year = SchoolYear(2, "This", 500, 800)
    assert format_space_forecast([YearSpace(year, GB, 0)], FREE, today=500) == ""
    assert "on Small, because" in format_space_forecast([last, YearSpace(year, GB, 0)], FREE, today=500)
    assert "on Small, Large," in format_space_forecast([last, YearSpace(year, 6 * GB, 0)], FREE, today=560)
