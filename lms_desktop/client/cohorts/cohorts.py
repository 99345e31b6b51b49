"""Create and edit classes, and enrol them in courses."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.cohorts.cohorts import (
    CohortDelete,
    CohortLink,
    CohortRow,
    CohortSave,
    EnrolmentRow,
    list_cohort_enrolments,
    list_cohorts,
)
from lms_desktop.school.limits import MAX_STUDENTS_PER_COMMAND


def titles_by_member(cohorts: Iterable[CohortRow]) -> defaultdict[int, list[str]]:
    """Map each person's ID to the titles of their classes."""
    titles: defaultdict[int, list[str]] = defaultdict(list)
    for cohort in cohorts:
        for person in cohort.members:
            titles[person].append(cohort.title)
    return titles


async def check_title_available(session: Session, title: str, cohort: int | None) -> None:
    """Raise `InvalidInputError` if another cohort has this title, by which rosters refer to it."""
    if any(
        row.cohort != cohort and row.title.casefold() == title.casefold()
        for row in await session.query(list_cohorts)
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
) -> int:
    """Create or update a class and return its ID.

    Raises:
        InvalidInputError: The title is invalid.
        CommandRejectedError: The user is not an administrator, or a limit was reached.
    """
    for start in range(0, max(len(added), len(removed), 1), MAX_STUDENTS_PER_COMMAND):
        part = slice(start, start + MAX_STUDENTS_PER_COMMAND)
        command = CohortSave(cohort, title, tuple(sorted(added)[part]), tuple(sorted(removed)[part]))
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
