"""Create and edit classes, and enrol them in courses."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable

from msgspec.structs import replace

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.cohorts.cohorts import (
    CohortCreate,
    CohortDelete,
    CohortLink,
    CohortRow,
    CohortSave,
    EnrolmentRow,
    list_cohort_enrolments,
    list_cohorts,
    list_year_cohorts,
)
from lms_desktop.school.courses.courses import get_course
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.limits import MAX_STUDENTS_PER_COMMAND
from lms_desktop.school.years import current_year, list_years, with_year


def titles_by_member(cohorts: Iterable[CohortRow]) -> defaultdict[int, list[str]]:
    """Map each person's ID to the titles of their classes."""
    titles: defaultdict[int, list[str]] = defaultdict(list)
    for cohort in cohorts:
        for person in cohort.members:
            titles[person].append(cohort.title)
    return titles


async def load_cohorts(session: Session, year: int | None = None) -> list[CohortRow]:
    """Return the classes of the school year with this ID, or else of the current year, by title."""
    if not year:
        today = to_local(await session.now_ms(), session.zone).toordinal()
        current = current_year(await session.query(list_years), today)
        year = current.id if current else 0
    return await session.query(list_year_cohorts, year)


async def load_course_cohorts(session: Session, course_id: int) -> list[CohortRow]:
    """Return the classes that a course has or can enrol, with titles as in `load_labelled_cohorts`."""
    rows = await session.query(get_course, course_id, session.person.number)
    years = rows[0].years if rows else ()
    cohorts = [
        row
        for row in await session.query(list_cohorts)
        if not years or row.year in (0, *years) or course_id in row.courses
    ]
    return await _label_years(session, cohorts)


async def load_labelled_cohorts(session: Session) -> list[CohortRow]:
    """Return the unfinished years' classes for display. If their years differ, each title names its year."""
    return await _label_years(session, await session.query(list_cohorts))


async def _label_years(session: Session, cohorts: list[CohortRow]) -> list[CohortRow]:
    if len({row.year for row in cohorts}) < 2:
        return cohorts
    names = {0: ""} | {year.id: year.name for year in await session.query(list_years)}
    return [
        replace(row, title=with_year(row.title, name))
        for year_id, name in names.items()
        for row in cohorts
        if row.year == year_id
    ]


async def check_title_available(session: Session, title: str, cohort: int | None, year: int = 0) -> None:
    """Raise `InvalidInputError` if another cohort of the year has this title, by which rosters name it."""
    if any(
        row.cohort != cohort and row.title.casefold() == title.casefold()
        for row in await load_cohorts(session, year)
    ):
        raise InvalidInputError(_("A class with this name already exists. Choose a different one."))


async def preview_departures(
    session: Session, change: Callable[[CohortRow], CohortRow]
) -> list[EnrolmentRow]:
    """Return the enrolments that would end if `change` were applied to every class's members and courses."""
    before = await session.query(list_cohorts)
    after = [change(row) for row in before]
    covered = {(course, person) for row in after for course in row.courses for person in row.members}
    changed = tuple(old.cohort for old, new in zip(before, after, strict=True) if old != new)
    rows = await session.query(list_cohort_enrolments, changed)
    return [row for row in rows if (row.course, row.student) not in covered]


async def save_cohort(
    session: Session,
    *,
    title: str,
    cohort: int | None = None,
    added: Collection[int] = (),
    removed: Collection[int] = (),
    year: int = 0,
) -> int:
    """Create or update a class and return its ID. A new class belongs to `year`, or else the current year.

    Raises:
        InvalidInputError: The title is invalid.
        CommandRejectedError: The user is not an administrator, or a limit was reached.
    """
    for start in range(0, max(len(added), len(removed), 1), MAX_STUDENTS_PER_COMMAND):
        part = slice(start, start + MAX_STUDENTS_PER_COMMAND)
        joining = tuple(sorted(added)[part])
        command: CohortCreate | CohortSave
        if cohort is None:
            command = CohortCreate(title, joining, year)
        else:
            command = CohortSave(cohort, title, joining, tuple(sorted(removed)[part]))
        sent = await session.send(command, label=_("Save class"))
        cohort = cohort or sent.record_id
    assert cohort is not None
    return cohort


async def delete_cohort(session: Session, *, cohort: int) -> WriteResult:
    """Delete a class. Its members keep their accounts and enrolments."""
    return await session.send(CohortDelete(cohort), label=_("Delete class"))


async def link_cohort(session: Session, *, course: int, cohort: int, linked: bool = True) -> WriteResult:
    """Enrol a class's current and future students in a course, or unenrol them."""
    return await session.send(
        CohortLink(course, cohort, linked), label=_("Enrol class") if linked else _("Unenrol class")
    )
