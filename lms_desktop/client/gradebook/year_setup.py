"""Gives school years to a school whose terms are older than them.

Until then, a course has the terms of each year in which it has work. The setup stores exactly those years,
so no total changes. It reads only public data, and saves everything in one command.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop.client.batch import commit, settle_outbox
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.courses.years import check_calendar, describe_year, needs_year_setup, years_named_by
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.loading import GradebookLoader
from lms_desktop.client.gradebook.terms import years_with_work
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.cohorts.cohorts import list_cohorts
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.gradebook.calendar import (
    CalendarSave,
    CourseWithoutYearRow,
    YearCourses,
    list_courses_without_year,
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
    await session.require_supported(CalendarSave)
    if not await needs_year_setup(session):
        raise InvalidInputError(_("There are no school years to confirm."))
    terms = await load_terms(session)
    years = years_named_by(terms)
    check_calendar(years, terms)
    rows = await session.query(list_courses_without_year)
    own_years: dict[int, list[SchoolYear]] = {}
    for done, row in enumerate(rows):
        progress(done, len(rows))
        book = (await GradebookLoader.open(session, row.course)).book
        names = years_with_work(terms, book.items, book.scheme)
        own_years[row.course] = [year for year in years if year.name in names]

    today = to_local(await session.now_ms(), session.zone).date()
    active = [own_years[row.course] for row in rows if row.archived_at is None]
    in_use = {own[-1].id for own in active if own}
    finished = {year.id for year in years[:-1] if year.last_day < today and year.id not in in_use}
    unfinished = [year for year in years if year.id not in finished]
    running = next((year for year in reversed(unfinished) if year.first_day <= today), unfinished[0])

    courses: dict[str, list[CourseWithoutYearRow]] = {year.name: [] for year in years}
    for row in rows:
        for year in own_years[row.course] or _years_by_age(row, years, running, session.zone):
            courses[year.name].append(row)
    return YearSetup(
        tuple(replace(year, finished=year.id in finished) for year in years),
        courses,
        running,
        tuple(cohort.title for cohort in await session.query(list_cohorts)),
    )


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
