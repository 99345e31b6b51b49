"""Warns a class teacher, before she signs, of issued grades that their gradebooks no longer agree with.

For a subject that she teaches, the app compares the figures. She cannot decrypt the others, so there it goes
by what every computer can see: whether a grade or the grading scheme is newer than the report.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress

from lms_desktop.client.batch import catch_up
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.sync_guard import describe_lost_changes
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.gradebook.loading import GradebookLoader
from lms_desktop.client.report_cards.class_cards import CardLine, CardSheet
from lms_desktop.client.report_cards.issuing import load_term_sheet
from lms_desktop.client.report_cards.later_grades import load_later_students
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.gradebook.gradebook import CourseScheme, list_manual_grades
from lms_desktop.school.records import list_records
from lms_desktop.school.submissions.submission_status import list_gradebook_statuses


async def describe_outdated(session: Session, sheet: CardSheet, lines: Sequence[CardLine]) -> list[str]:
    """Return a sentence about lost changes, and one for each subject whose grades may be out of date."""
    await catch_up(session)
    sentences = await describe_lost_changes(session, sheet.course_ids)
    for course_id, subject in sheet.subjects.items():
        if names := [line.tutee.name for line in await find_outdated(session, sheet, course_id, lines)]:
            text = _("{course} ({teachers}): the grades of {names} may be out of date.")
            sentences.append(
                text.format(course=subject.title, teachers=subject.teachers, names=", ".join(names))
            )
    return sentences


async def find_outdated(
    session: Session, sheet: CardSheet, course_id: int, lines: Sequence[CardLine]
) -> list[CardLine]:
    """Return those of `lines` whose issued grade in a course may be out of date."""
    issued = [line for line in lines if course_id in line.cells and line.cells[course_id].report]
    issued_at = {line.student: line.cells[course_id].issued_at for line in issued}
    students = await _find_changed(session, sheet, course_id, issued_at) if issued else set()
    return [line for line in issued if line.student in students]


async def _find_changed(
    session: Session, sheet: CardSheet, course_id: int, issued_at: Mapping[int, int]
) -> set[int]:
    if (await get_course(session, course_id)).is_staff:
        with suppress(CannotDecryptError):
            grades = await load_term_sheet(session, course=course_id, term=sheet.term)
            return {
                line.student for line in grades.lines if grades.changes(line) or grades.late_changes(line)
            }
    changes = await _list_changes(session, sheet, course_id, tuple(issued_at))
    students = {student for student, time in changes if time and time > issued_at[student]}
    return students | await load_later_students(session, course_id, sheet.term)  # Signing ends their notice.


async def _list_changes(
    session: Session, sheet: CardSheet, course_id: int, students: tuple[int, ...]
) -> list[tuple[int, int | None]]:
    """Return (student, Unix ms) for the latest release of each of the term's grades, and for the scheme."""
    book = (await GradebookLoader.open(session, course_id)).book
    if sheet.term not in book.terms:
        return []
    items = {book.columns[number].id: book.columns[number] for number in book.term_members[sheet.term.id]}
    assignments = tuple(item.assignment.assignment for item in items.values() if item.assignment)
    statuses = await session.query(list_gradebook_statuses, students, assignments, (), False)
    manual = await session.query(list_manual_grades, course_id, students)
    schemes = [] if sheet.is_closed else await session.query(list_records, CourseScheme.TYPE, 0, course_id)
    return [
        *((row.student, row.released_at) for row in statuses),
        *((row.student, row.released_at) for row in manual if row.slot in items),
        *((student, row.timestamp) for row in schemes for student in students),
    ]
