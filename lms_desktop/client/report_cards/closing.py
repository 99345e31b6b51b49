"""Closes terms, and says beforehand what is unfinished."""

from collections import Counter
from collections.abc import Collection, Sequence
from contextlib import suppress

from lms_desktop.client.batch import catch_up, commit, require_online
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.courses.sync_guard import describe_lost_changes, require_synced
from lms_desktop.client.courses.terms import load_closed_terms
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.report_cards.figures import load_figures, load_report_terms, term_end
from lms_desktop.client.report_cards.unresolved import MAX_WARNED, UnresolvedWork, describe_unresolved
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.records import get_records, list_records
from lms_desktop.school.report_cards.cards import SubjectWithoutReports
from lms_desktop.school.report_cards.closed_terms import TermClose, TermReopen
from lms_desktop.school.report_cards.term_reports import list_expected_reports, list_received_reports
from lms_desktop.school.report_cards.tutor_groups import list_tutor_groups
from lms_desktop.school.rollover.promotions import list_unreleased_counts


async def close_terms(session: Session, terms: Sequence[SchoolTerm]) -> None:
    """Close those of `terms` that are open, and wait until that has committed.

    Raises:
        SchoolOfflineError: There is no quorum.
        InvalidInputError: Changes to grades are waiting to sync, or the user's are lost.
        CommandRejectedError: The user is not an administrator.
    """
    closed = await load_closed_terms(session)
    term_ids = tuple(term.id for term in terms if term.id not in closed and not term.deleted)
    if term_ids:
        await require_synced(session, needs_quorum=True)
        await commit(session, await session.send(TermClose(term_ids), label=_("Close term")))


async def reopen_term(session: Session, term: SchoolTerm) -> None:
    """Reopen a term that was closed early, and wait until that has committed.

    Raises:
        SchoolOfflineError: There is no quorum.
        CommandRejectedError: The term has ended, its year is finished, or the user is not an administrator.
    """
    await require_online(session)
    await commit(session, await session.send(TermReopen(term.id), label=_("Reopen term")))


async def count_unissued(session: Session, term: SchoolTerm) -> Counter[str]:
    """Count the grades that classes still expect for a term, by course title. It needs no keys."""
    counts: Counter[str] = Counter()
    for group in {row.course for row in await session.query(list_tutor_groups)}:
        expected = await session.query(list_expected_reports, group, term_end(term, session.zone))
        items = tuple(row.item for row in await session.query(list_received_reports, group, term.id))
        issued = {(row.student, row.course) for row in await session.query(get_records, items)}
        skipped = {
            row.slot for row in await session.query(list_records, SubjectWithoutReports.TYPE, 0, group)
        }
        counts.update(
            row.title
            for row in expected
            if row.course not in skipped and (row.student, row.course) not in issued
        )
    return counts


async def load_unresolved(
    session: Session,
    term: SchoolTerm,
    course_ids: Collection[int] | None = None,
    students: Collection[int] | None = None,
) -> list[UnresolvedWork]:
    """Return a term's draft grades and other unresolved work, in the courses that the user can read.

    Args:
        course_ids: By default, all courses that are not archived.
        students: By default, all of their students.
    """
    unresolved: list[UnresolvedWork] = []
    for row in await list_courses(session, archived=course_ids is not None):
        if row.is_staff and not row.is_class_page and (course_ids is None or row.course in course_ids):
            with suppress(CannotDecryptError):
                unresolved += (await load_figures(session, course=row.course, term=term)).unresolved
    return [work for work in unresolved if students is None or work.student in students]


async def describe_unfinished(session: Session, terms: Sequence[SchoolTerm]) -> str:
    """Return the warning about drafts and other unresolved work before these terms are closed, or "".

    In a course that the user cannot read, it only counts the assignments' unreleased grades, of any term.
    """
    await catch_up(session)
    unresolved: dict[tuple[int, int], UnresolvedWork] = {}
    for term in terms:
        for work in await load_unresolved(session, term):  # Later terms repeat the earlier terms' work.
            unresolved.setdefault((work.student, work.item.id), work)
    counts = {row.course: row.drafts for row in await session.query(list_unreleased_counts)}
    others = []
    for row in await list_courses(session):
        count = counts.get(row.course)
        if count and not row.is_staff and set(terms) & set(await load_report_terms(session, row.course)):
            text = ngettext("{title}: {n} unreleased grade", "{title}: {n} unreleased grades", count)
            others.append(text.format(title=row.content.title, n=count))
    own = describe_unresolved(list(unresolved.values()))
    lost = await describe_lost_changes(session)
    return "\n".join(filter(None, (*lost, own, summarize_names(others, shown=MAX_WARNED))))
