"""Loads the issued term grades that take the place of calculated term totals.

An issued grade does so if its term is closed, or if the teacher typed it over the total. Staff read the
reports themselves. A student reads an `IssuedGrade`, which leaves out the comment until the card is released.
"""

from collections import defaultdict
from collections.abc import Sequence

from lms_desktop.assessment.term_totals import IssuedTotal
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.records import decrypt_records
from lms_desktop.client.session import Role, Session
from lms_desktop.school.records import RecordRow
from lms_desktop.school.report_cards.closed_terms import list_closed_terms
from lms_desktop.school.report_cards.term_reports import (
    REPORT_TYPES,
    IssuedGrade,
    TermReport,
    list_current_reports,
    list_issued_grades,
)


async def decrypt_reports(
    session: Session, rows: Sequence[RecordRow]
) -> list[TermReport | CannotDecryptError]:
    """Decrypt reports and corrections as staff, and return the content or error of each row."""
    contents: dict[int, TermReport | CannotDecryptError] = {}
    for kind in REPORT_TYPES:
        own = [row for row in rows if row.type == kind.TYPE]
        contents.update(
            zip((row.item for row in own), await decrypt_records(session, own, kind), strict=True)
        )
    return [contents[row.item] for row in rows]


async def load_issued_totals(
    session: Session, course_id: int, students: tuple[int, ...]
) -> dict[int, list[IssuedTotal]]:
    """Return the totals by student. One that cannot be decrypted is marked unreadable."""
    if session.person.role is Role.STUDENT:
        rows = await session.query(list_issued_grades, course_id, students)
        grades = await decrypt_records(session, rows, IssuedGrade)
    else:
        rows = await session.query(list_current_reports, course_id, students)
        reports = await decrypt_reports(session, rows)
        grades = [report.for_student() if isinstance(report, TermReport) else report for report in reports]
    totals = defaultdict(list)
    for row, total in await _select_totals(session, rows, grades):
        totals[row.student].append(total)
    return totals


async def open_own_issued_totals(session: Session, rows: Sequence[RecordRow]) -> dict[int, list[IssuedTotal]]:
    """Return the totals in a student's rows of `list_issued_grades`, by course."""
    totals = defaultdict(list)
    for row, total in await _select_totals(session, rows, await decrypt_records(session, rows, IssuedGrade)):
        totals[row.course].append(total)
    return totals


async def _select_totals(
    session: Session, rows: Sequence[RecordRow], grades: Sequence[IssuedGrade | CannotDecryptError]
) -> list[tuple[RecordRow, IssuedTotal]]:
    closed_at = {row.term: row.timestamp for row in await session.query(list_closed_terms)} if rows else {}
    totals = []
    for row, grade in zip(rows, grades, strict=True):
        if isinstance(grade, CannotDecryptError):
            totals.append((row, IssuedTotal(row.slot, unreadable=True)))
        elif grade.is_override or row.slot in closed_at:
            since = row.timestamp if grade.is_override else max(row.timestamp, closed_at[row.slot])
            totals.append((row, IssuedTotal(row.slot, grade.total.percent, grade.total.label, since)))
    return totals
