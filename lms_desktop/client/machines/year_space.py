"""The space that each school year's files take, and a forecast of when a storage node will be full."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from lms_desktop.client.formatting import format_size
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.year_files import get_course_space, list_course_years
from lms_desktop.school.years import SchoolYear, list_years

TERM_DAYS: Final = 122
MIN_OBSERVED_DAYS: Final = 30
"""A year's growth is spread over at least this long, because course files arrive in its first days."""


@dataclass(frozen=True, slots=True)
class YearSpace:
    """The approximate bytes of a year's files on each storage node, and in its year archive."""

    year: SchoolYear
    stored_bytes: int
    freed_bytes: int


async def load_year_space(session: Session) -> list[YearSpace]:
    """Return the space of every year in date order. This takes one query per course, so do not poll it."""
    stored = Counter[int]()
    freed = Counter[int]()
    years = await session.query(list_years)
    for course in await session.query(list_course_years) if years else ():
        (space,) = await session.query(get_course_space, course.course)
        stored[course.year] += space.stored_bytes
        freed[course.year] += space.freed_bytes
    return [YearSpace(year, stored[year.id], freed[year.id]) for year in years]


def format_space_forecast(
    years: Sequence[YearSpace], free_bytes: Sequence[tuple[str, int]], today: int
) -> str:
    """Return a warning if a storage node will be full within a term, and otherwise "".

    Files are assumed to arrive at the rate of this year or of the last, whichever is higher.

    Args:
        years: In date order.
        free_bytes: Each storage node's name, and the space that it has left for files.
        today: A date's ordinal.
    """
    begun = [space for space in years if space.year.first <= today]
    needed = max((_bytes_per_term(space, today) for space in begun[-2:]), default=0)
    names = [name for name, free in free_bytes if free < needed]
    if not names:
        return ""
    return _(
        "Storage may be full within a term on {names}, because a term adds about {size}. Archive a finished "
        "year's files, or use a computer with a larger disk for storage."
    ).format(names=", ".join(names), size=format_size(needed))


def _bytes_per_term(space: YearSpace, today: int) -> int:
    days = max(min(today, space.year.last) - space.year.first, MIN_OBSERVED_DAYS)
    return (space.stored_bytes + space.freed_bytes) * TERM_DAYS // days
