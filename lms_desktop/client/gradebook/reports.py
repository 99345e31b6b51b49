"""Printable grade reports, signed by the instructor who issues them."""

import asyncio
import hashlib
import io
from collections.abc import Callable, Iterable
from datetime import date
from pathlib import Path

from lms_desktop.client.attendance.register import load_attendance, mark_label
from lms_desktop.client.connection.link import reads_committed
from lms_desktop.client.courses.sync_guard import require_synced
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.exports import remember_export
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.files.printouts import render_grade_report, write_file
from lms_desktop.client.formatting import format_full_date
from lms_desktop.client.gradebook.book import Gradebook, GradebookLine
from lms_desktop.client.gradebook.explanation import (
    ExplainedItem,
    explain_items,
    explain_scheme,
    explain_total,
    format_result,
)
from lms_desktop.client.gradebook.false_zeros import list_false_zeros, require_no_false_zeros
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.terms import describe_period, narrow_to_term
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.locales import printout_language
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.deadlines import NO_DUE_DATE, effective_deadline, format_time_with_zone
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.report_cards.term_reports import AttendanceCounts
from lms_desktop.trust.grade_reports import GradeReport


def report_name(line: GradebookLine, period: SchoolTerm | None = None) -> str:
    """Return a file name that differs for each student of the school, and for each term."""
    name = f"{line.username} - {line.name}"
    return portable_name(f"{name} - {period.full_name}" if period else name, suffix=".pdf")


@reads_committed
async def load_book_to_sign(
    session: Session, course_id: int, term_id: int | None, student_id: int = 0
) -> Gradebook:
    """Load the committed grades of a course's students, or of one current or former student.

    Raises:
        InvalidInputError: Changes to the grades are waiting to sync.
    """
    await require_synced(session, [course_id])
    book = await load_gradebook(session, course=course_id, student=student_id, former=bool(student_id))
    return narrow_to_term(book, term_id)


async def create_report(session: Session, book: Gradebook, line: GradebookLine) -> bytes:
    """Return a signed PDF of a student's released grades in the period of `book`.

    The grades are loaded again, because `book` may show changes that were since rejected or replaced.

    Raises:
        CannotDecryptError: One of the grades is unreadable, so the total would be wrong.
        InvalidInputError: The total has a false zero, or changes to the grades are waiting to sync.
    """
    term_id = book.period.id if book.period else None
    current = await load_book_to_sign(session, book.course.course, term_id, line.student)
    if not current.lines:
        raise InvalidInputError(_("This student is no longer in the course."))
    attendance = await _load_attendance_counts(session, current)
    return await _sign_line(session, current, current.lines[0], attendance.get(line.student))


async def _load_attendance_counts(session: Session, book: Gradebook) -> dict[int, AttendanceCounts]:
    """Return the course's attendance in the period of `book`, by student."""
    first, last = (book.period.first_day, book.period.last_day) if book.period else (date.min, date.max)
    summaries = await load_attendance(session, course=book.course.course, first=first, last=last)
    return {student: summary.counts for student, summary in summaries.items()}


async def _sign_line(
    session: Session, book: Gradebook, line: GradebookLine, attendance: AttendanceCounts | None = None
) -> bytes:
    assert not book.include_drafts
    if line.unreadable:
        raise CannotDecryptError(
            _("Some of this student's grades cannot be opened."),
            location=line.name,
            hint=_("Enter and release them again."),
        )
    require_no_false_zeros(book, [line])
    now = await session.now_ms()
    with printout_language(book.course.locale, session.school_locale):
        return await _render_and_sign(session, book, line, _format_attendance(attendance), now)


def _format_attendance(counts: AttendanceCounts | None) -> str:
    """Return "" if attendance was never taken."""
    if counts is None or counts == AttendanceCounts():
        return ""
    by_mark = {
        Mark.PRESENT: counts.present,
        Mark.LATE: counts.late,
        Mark.ABSENT: counts.absent,
        Mark.EXCUSED: counts.excused,
    }
    return " · ".join(f"{mark_label(mark)}: {count}" for mark, count in by_mark.items())


def _format_due(row: ExplainedItem, zone: str) -> str:
    """Return the student's own due date, or ""."""
    if row.item.assignment is None:
        return ""
    due = effective_deadline(row.item.assignment.content.due, row.cell.extended).due
    return "" if due == NO_DUE_DATE else _("due {time}").format(time=format_full_date(due, zone))


async def _render_and_sign(
    session: Session, book: Gradebook, line: GradebookLine, attendance: str, now: int
) -> bytes:
    period = describe_period(book)
    summary = (
        (_("School"), session.school),
        (_("Course"), book.title),
        (_("Student"), f"{line.name} ({line.username})"),
        *([(_("Period"), period)] if period else []),
        (_("Total"), format_result(book.scheme, line)),
        *([(_("Attendance"), attendance)] if attendance else []),
        (_("Issued"), format_time_with_zone(now, session.zone)),
        (_("Instructor"), session.person.name),
    )
    grades = [
        (
            row.item.title,
            " · ".join(filter(None, (row.score, row.category, row.note, _format_due(row, session.zone)))),
        )
        for row in explain_items(book, line)
    ]
    pdf = await render_grade_report(summary, grades, explain_total(book, line), explain_scheme(book.scheme))
    report = GradeReport(session.person.number, book.course.course, hashlib.sha256(pdf).digest(), summary)
    return report.sign(session.cluster_id, session.keys.signing).append_to(pdf)


async def save_reports(
    session: Session, book: Gradebook, folder: Path, on_progress: Callable[[int], None] = lambda done: None
) -> list[Path]:
    """Write each student's report into `folder`, and return the paths. `book` is from `load_book_to_sign`.

    Students with an unreadable grade or a false zero are skipped, which the caller must report.

    Raises:
        FileWriteError: A file cannot be written.
    """
    paths = []
    attendance = await _load_attendance_counts(session, book)
    for done, line in enumerate(book.lines, 1):
        if not (line.unreadable or list_false_zeros(book, line)):
            pdf = await _sign_line(session, book, line, attendance.get(line.student))
            paths.append(await asyncio.to_thread(write_file, folder / report_name(line, book.period), pdf))
            await remember_export(session, paths[-1], folder=folder)
        on_progress(done)
    return paths


def merge_reports(files: Iterable[Path | io.BytesIO], *, is_duplex: bool = False) -> bytes:
    """Join reports into one unsigned PDF for a single print job. Blocks.

    Args:
        is_duplex: Add blank pages, so that no two reports share a sheet.
    """
    from pypdf import PdfWriter  # slow to import

    writer = PdfWriter()
    output = io.BytesIO()
    for file in files:
        writer.append(file)
        if is_duplex and len(writer.pages) % 2:
            writer.add_blank_page()
    writer.write(output)
    return output.getvalue()
