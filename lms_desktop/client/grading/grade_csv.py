"""CSV export and import of an assignment's grades.

Headings and ISO 8601 times are the same in every language; numbers follow the locale. Students are identified
by username. A blank cell means no grade, never 0. EX means exempt, and UNREADABLE that the user cannot
decrypt the grade. Importing either changes nothing.

`grade_id` identifies the exported grade, so that an import does not overwrite later changes. It has a text
prefix because spreadsheets keep only 15 digits. `version` is the submission that counts (blank for none), so
that the grade is not attributed to a later one. Changing it along with a grade makes another version count.
"""

import asyncio
import csv
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from msgspec.structs import replace

from lms_desktop.client.encryption import GradeContent
from lms_desktop.client.errors import InvalidFileError, InvalidInputError
from lms_desktop.client.files.csv_export import Cell, format_iso_time, parse_exported_csv, save_csv
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.files.name_matching import PersonMatcher
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.grading.grade_drafts import EnteredGrade, save_grade_drafts
from lms_desktop.client.grading.grading_list import GradingList, GradingRow, load_grading_list
from lms_desktop.client.grading.points import format_points, parse_points
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.submissions.work_status import WorkState

EXEMPT_MARKER = "EX"
UNREADABLE_MARKER = "UNREADABLE"
GRADE_HEADINGS = (
    "username",
    "name",
    "points",
    "possible",
    "feedback",
    "state",
    "status",
    "version",
    "submitted",
    "due",
    "grade_id",
)
_GRADE_ID_PREFIX = "grade-"
MAX_BYTES = 8_000_000
MAX_LINES = 10_000


def default_csv_name(grading_list: GradingList) -> str:
    """Return the suggested file name for an assignment's grade export."""
    return portable_name(
        f"{grading_list.course.content.title} - {grading_list.row.content.title}", suffix=".csv"
    )


async def export_grades(session: Session, *, assignment: int, path: Path) -> Path:
    """Write an assignment's grades, including drafts, as CSV and return the path.

    Raises:
        FileWriteError: The file cannot be written.
        CannotDecryptError: The grading data cannot be decrypted.
    """
    grading_list = await load_grading_list(session, assignment=assignment)
    return await save_csv(
        path,
        GRADE_HEADINGS,
        [_export_row(student, grading_list, session.zone) for student in grading_list.rows],
    )


def describe_delivery(student: GradingRow, now: int) -> str:
    """Return how a student's work arrived, or why it has not by `now` (Unix ms), for a CSV file.

    The value is not translated, because schools' scripts read it.
    """
    match state := student.status_at(now).delivery:
        case WorkState.SUBMITTED:
            return "on time"
        case WorkState.NOT_ASSIGNED:
            return "exempt"
        case WorkState.NOT_OPEN | WorkState.NOT_SUBMITTED | WorkState.CLOSED:
            return "missing"
    return state.name.lower().replace("_", " ")


def _export_row(student: GradingRow, grading_list: GradingList, zone: str) -> tuple[Cell, ...]:
    value = student.latest_grade or GradeContent()
    version = student.counted_version
    state = "none" if student.released is None else "released"
    status = describe_delivery(student, now_ms())
    if version is not None and not (version.is_current or student.exempt):
        status = "late" if version.is_late else "on time"  # The row describes this earlier version.
    if student.has_unreleased_changes or student.has_autosave:
        state = "draft"
    points = _format_points(value.points)
    if student.decryption_error and not student.has_autosave:
        points = UNREADABLE_MARKER
        state = "draft" if student.has_draft_grade else "released"
    return (
        student.username,
        student.name,
        EXEMPT_MARKER if student.exempt else points,
        _format_points(student.points),
        value.feedback,
        state,
        status,
        None if version is None else version.number,
        format_iso_time(
            student.penalty_time(student.first_post or student.submission)
            if version is None
            else version.timestamp,
            zone,
        ),
        format_iso_time(student.due, zone),
        f"{_GRADE_ID_PREFIX}{student.grade}" if student.grade else "",
    )


def _format_points(points: int | None) -> str:
    return "" if points is None else format_points(points)


class ImportState(StrEnum):
    """The result of validating a CSV row. Only CHANGE rows are written."""

    CHANGE = "change"
    SAME = "same"
    STALE = "stale"
    REJECTED = "rejected"


@dataclass(frozen=True, slots=True)
class ImportLine:
    """A CSV row with the student's grade before and after the import.

    Attributes:
        note: The reason for a rejection, or a warning.
        student: The matched student, with the row's version as the graded one.
    """

    line: int
    username: str
    name: str
    state: ImportState
    before: GradeContent
    after: GradeContent
    note: str = ""
    student: GradingRow | None = None


@dataclass(frozen=True, slots=True)
class GradeImportPlan:
    """The changes that an import would make. `absent` counts the students missing from the file."""

    assignment: int
    lines: tuple[ImportLine, ...]
    absent: int

    @property
    def changes(self) -> tuple[ImportLine, ...]:
        """The lines that would be written."""
        return tuple(line for line in self.lines if line.state is ImportState.CHANGE)


async def preview_import(session: Session, *, assignment: int, path: Path) -> GradeImportPlan:
    """Validate a CSV file of grades and report what importing it would change, without writing.

    Raises:
        InvalidFileError: The file is unreadable, too large or lacks the required columns.
    """
    grading_list = await load_grading_list(session, assignment=assignment)
    lines = await asyncio.to_thread(_read_csv, path)
    people = PersonMatcher(grading_list.rows)
    matches = [_match_students(line, people) for _number, line in lines]
    row_counts = Counter(candidates[0].student for candidates in matches if len(candidates) == 1)
    results = tuple(
        _validate_row(
            number, line, candidates, len(candidates) == 1 and row_counts[candidates[0].student] > 1
        )
        for (number, line), candidates in zip(lines, matches, strict=True)
    )
    return GradeImportPlan(assignment, results, len(grading_list.rows) - len(row_counts))


def _match_students(line: dict[str, str], people: PersonMatcher[GradingRow]) -> tuple[GradingRow, ...]:
    """Return the students that a row may refer to.

    Spreadsheets turn the username 00123 into 123. If both exist, the name breaks the tie.
    """
    candidates = people.by_username(line.get("username", "").strip())
    if len(candidates) < 2:
        return candidates
    name_matches = people.by_name(line.get("name", ""))
    return tuple(candidate for candidate in candidates if candidate in name_matches) or candidates


async def import_grades(
    session: Session, *, preview: GradeImportPlan, on_progress: Callable[[int], None] = lambda done: None
) -> tuple[tuple[str, str], ...]:
    """Save the previewed changes as draft grades.

    A grade that a colleague has written since the preview is not replaced.

    Args:
        on_progress: Called with the number of finished rows.

    Returns:
        The (student name, reason) of each grade that was rejected or lost a conflict.

    Raises:
        NodeUnreachableError: The local node is not responding.
    """
    grades = [
        EnteredGrade.of_points(line.student, line.after.points, line.after.feedback)
        for line in preview.changes
        if line.student is not None
    ]
    errors = await save_grade_drafts(
        session, assignment=preview.assignment, grades=grades, on_progress=on_progress
    )
    return tuple((row.name, errors[row.student]) for row, _content in grades if row.student in errors)


def _validate_row(
    number: int, line: dict[str, str], candidates: tuple[GradingRow, ...], is_duplicate: bool
) -> ImportLine:
    username = line.get("username", "")
    name = line.get("name", "")
    student = candidates[0] if len(candidates) == 1 else None
    before = (student and student.latest_grade) or GradeContent()

    def result(state: ImportState, after: GradeContent, note: str = "") -> ImportLine:
        display_name = student.name if student is not None else name
        return ImportLine(number, username, display_name, state, before, after, note, student)

    rejected = ImportState.REJECTED
    if student is None:
        return result(rejected, before, _describe_unmatched(candidates))
    if is_duplicate:
        return result(rejected, before, _("This username appears in more than one row."))
    if name and not PersonMatcher((student,)).by_name(name):
        note = _("The username and name do not match: {username} is {name}.")
        return result(rejected, before, note.format(username=username, name=student.name))
    try:
        after = _apply_row(line, before, student.points)
    except InvalidInputError as error:
        return result(rejected, before, f"{error.message} {error.hint}".strip())
    if after == before:
        return result(ImportState.SAME, before)
    if "grade_id" in line and line["grade_id"].removeprefix(_GRADE_ID_PREFIX) != str(student.grade or ""):
        return result(ImportState.STALE, before, _("The grade has changed since this file was exported."))
    try:
        student, warning = _for_listed_version(student, line)
    except (KeyError, ValueError):
        return result(rejected, before, _("This student has no submission with that version number."))
    return result(ImportState.CHANGE, after, warning)


def _describe_unmatched(candidates: tuple[GradingRow, ...]) -> str:
    if not candidates:
        return _("No student in this course has this username.")
    usernames = ", ".join(candidate.username for candidate in candidates)
    return _("This username matches several students: {usernames}.").format(usernames=usernames)


def _for_listed_version(student: GradingRow, line: dict[str, str]) -> tuple[GradingRow, str]:
    """Return the row for the version that a line names, if any, and a warning.

    Raises:
        KeyError, ValueError: There is no such version.
    """
    if "version" not in line:
        return student, ""
    row, warning = student.for_version(int(line["version"]) if line["version"] else None)
    if row.grade and row.submission != student.submission:
        warning = " ".join(filter(None, (_("This changes which version counts."), warning)))
    return row, warning


def _apply_row(line: dict[str, str], before: GradeContent, maximum: int) -> GradeContent:
    """Apply a row to a grade; blank cells change nothing. Raises InvalidInputError for invalid points."""
    points_cell = line.get("points", "")
    feedback = line.get("feedback", "")
    points = before.points
    if points_cell and points_cell.upper() not in (EXEMPT_MARKER, UNREADABLE_MARKER):
        points = parse_points(points_cell, maximum=maximum)
    return replace(before, points=points, feedback=feedback or before.feedback)


def _read_csv(path: Path) -> list[tuple[int, dict[str, str]]]:
    """Return (line number, cells by heading) for each non-blank row. Raises InvalidFileError."""
    try:
        with path.open("rb") as file:
            raw = file.read(MAX_BYTES + 1)
    except OSError as error:
        message = _("The file cannot be read: {reason}.").format(reason=error.strerror or error)
        raise InvalidFileError(
            message, location=path.name, hint=_("Check that it has not been moved or deleted.")
        ) from error
    if len(raw) > MAX_BYTES:
        raise InvalidFileError(_("The file is too large to import."), location=path.name)
    utf16 = raw.startswith((b"\xff\xfe", b"\xfe\xff"))
    try:
        text = raw.decode("utf-16" if utf16 else "utf-8-sig")
    except UnicodeDecodeError as error:
        raise InvalidFileError(
            _("The file is not UTF-8 text."),
            location=path.name,
            hint=_("In the spreadsheet choose “Save as: CSV UTF-8”."),
        ) from error
    try:
        rows = parse_exported_csv(text)
    except csv.Error as error:
        message = _("The file cannot be read as CSV: {reason}.").format(reason=error)
        raise InvalidFileError(message, location=path.name, hint=_("Check its quotation marks.")) from error
    return _rows_by_heading(rows, path.name)


def _rows_by_heading(rows: list[list[str]], file_name: str) -> list[tuple[int, dict[str, str]]]:
    lines = [(number, row) for number, row in enumerate(rows, start=1) if any(cell.strip() for cell in row)]
    headings = [cell.strip().casefold() for cell in lines[0][1]] if lines else []
    if "username" not in headings or "points" not in headings or len(set(headings)) != len(headings):
        raise InvalidFileError(
            _("The first row must contain unique column names, including “username” and “points”."),
            location=file_name,
            hint=_("Use “Export grades” to create a template."),
        )
    if len(lines) > MAX_LINES:
        raise InvalidFileError(
            _("The file has more than {limit} lines.").format(limit=MAX_LINES), location=file_name
        )
    return [(number, dict(zip(headings, row, strict=False))) for number, row in lines[1:]]
