"""Exports a course's attendance as CSV: a row per student, with their totals and a column per lesson."""

from pathlib import Path

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.merging import Lesson
from lms_desktop.client.attendance.register import COUNTED_MARKS, Attendee, Register, mark_label
from lms_desktop.client.files.csv_export import Cell, save_csv
from lms_desktop.i18n import _, format_decimal


async def export_attendance(register: Register, path: Path) -> Path:
    """Write the file and return its path. Raises `FileWriteError` on an I/O error."""
    lessons = register.lessons
    headings = [_("Name"), _("Username"), *map(mark_label, COUNTED_MARKS), _("Attendance (%)")]
    headings += [_heading(lesson.key) for lesson in lessons]
    rows = []
    for attendee, summary in register.student_totals():
        row: list[Cell] = [attendee.name, attendee.username, *map(summary.count, COUNTED_MARKS)]
        row.append(None if summary.percent is None else format_decimal(summary.percent / 100, 2))
        row += [_cell(attendee, lesson) for lesson in lessons]
        rows.append(row)
    return await save_csv(path, headings, rows)


def _heading(key: LessonKey) -> str:
    return key.day.isoformat() if key.number == 1 else f"{key.day.isoformat()} ({key.number})"


def _cell(attendee: Attendee, lesson: Lesson) -> str:
    return mark_label(lesson.mark_of(attendee.student)) if attendee.is_listed_in(lesson) else ""
