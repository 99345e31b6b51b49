"""Gives school years to a school whose terms are older than them.

Until then, a course has the terms of each year in which it has work. The setup stores exactly those years,
so no total changes. It reads only public data, and saves everything in one command.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from lms_desktop.client.batch import commit, settle_outbox
from lms_desktop.client.courses.years import describe_year
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.gradebook.calendar import (
    CalendarSave,
    CourseWithoutYearRow,
    YearCourses,
)
from lms_desktop.school.years import SchoolYear

Progress = Callable[[int, int], None]
"""Receives the number of courses that have been read, and the number of all courses."""


@dataclass(frozen=True, slots=True)
class YearSetup:
    """The years that an existing school would get.

    Attributes:
        courses: The courses of each year, by the year's name. A course can be in several.
        running: The year that is being taught, which gets all `classes` (their titles).
    """

    years: tuple[SchoolYear, ...]
    courses: Mapping[str, Sequence[CourseWithoutYearRow]]
    running: SchoolYear
    classes: tuple[str, ...]


async def preview_years(session: Session, progress: Progress = lambda _done, _total: None) -> YearSetup:
    """Work out the school's years from its terms, without saving anything.

    A year is finished if it has ended, a later year exists, and finishing it would archive no course.

    Raises:
        InvalidInputError: The school has years already, has no terms, or its years would overlap.
    """
    raise InvalidInputError(_("There are no school years to confirm."))


def _years_by_age(
    row: CourseWithoutYearRow, years: Sequence[SchoolYear], running: SchoolYear, zone: str
) -> list[SchoolYear]:
    """Return the year of a course without work in any term, or none if it was used outside all years."""
    if row.archived_at is None:
        return [running]
    middle = to_local((row.created_at + row.archived_at) // 2, zone).date()
    return [year for year in years if year.contains(middle)]


def describe_setup(setup: YearSetup) -> list[str]:
    """Return the lines of the preview: each year, newest first, followed by its classes and courses."""
    lines = []
    for year in reversed(setup.years):
        lines.append(describe_year(year))
        if year == setup.running:
            lines += ["    " + _("Class: {title}").format(title=title) for title in setup.classes]
        lines += ["    " + _("Course: {title}").format(title=row.title) for row in setup.courses[year.name]]
    return lines


async def confirm_years(
    session: Session, setup: YearSetup, progress: Progress = lambda _done, _total: None
) -> None:
    """Save the years of a preview, and wait until that has committed.

    Raises:
        InvalidInputError: The preview is out of date, or there is no quorum.
        CommandRejectedError: The user is not an administrator.
    """
    await settle_outbox(session)
    if (await preview_years(session, progress)).courses != setup.courses:
        raise InvalidInputError(
            _("Courses have changed since this preview was made."), hint=_("Open the preview again.")
        )
    courses = tuple(
        YearCourses(year.id, tuple(row.course for row in setup.courses[year.name])) for year in setup.years
    )
    command = CalendarSave(setup.years, courses=courses, default_year=setup.running.id)
    await commit(session, await session.send(command, label=_("School calendar")))
