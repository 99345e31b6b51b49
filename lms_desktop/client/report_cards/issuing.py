"""Issues a course's term grades to the students' tutor groups, and finds those that are out of date."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from msgspec.structs import replace

from lms_desktop.client.batch import BatchResult, BatchWrite, send_all
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.book import Gradebook
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.queued_edits import find_queued_edit, remember_edit
from lms_desktop.client.records import LoadedRecord, delete_versions, load_records, prepare_save
from lms_desktop.client.report_cards.drafts import (
    DraftStore,
    ReportText,
    RivalText,
    too_long_error,
)
from lms_desktop.client.report_cards.figures import calculate_figures, load_figures, term_end
from lms_desktop.client.report_cards.tutor_groups import describe_tutor_group, load_tutees
from lms_desktop.client.report_cards.unresolved import UnresolvedWork
from lms_desktop.client.report_cards.wording import describe_change, format_attendance, format_reported
from lms_desktop.client.session import CommandRef, Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.records import RecordAddress, RecordSave, record_label
from lms_desktop.school.report_cards.term_reports import (
    MAX_COMMENT_LENGTH,
    TermDraft,
    TermFigures,
    TermReport,
    list_term_students,
)
from lms_desktop.school.report_cards.tutor_groups import TuteeRow


class IssueState(Enum):
    """Where a student's term grade stands."""

    NOT_ISSUED = auto()
    WAITING = auto()
    """The grade has been issued, but is still waiting in this computer's outbox."""
    ISSUED = auto()
    OUT_OF_DATE = auto()
    CONFLICT = auto()


@dataclass(frozen=True, slots=True)
class TermLine:
    """One student's term grade.

    Attributes:
        is_expected: They took the course at the end of the term.
        figures: The student's current totals and attendance, or None if a grade cannot be decrypted.
        issued: The report that the tutor group has.
        replaced: A colleague's report that `issued` replaced unseen.
        queued: The ID and content of a report that waits in the outbox.
        unresolved: The student's work that staff should settle first.
    """

    tutee: TuteeRow
    is_expected: bool
    figures: TermFigures | None
    issued: LoadedRecord[TermReport] | None
    replaced: LoadedRecord[TermReport] | None
    queued: tuple[int, TermReport] | None
    unresolved: tuple[UnresolvedWork, ...]

    @property
    def student(self) -> int:
        return self.tutee.student

    @property
    def latest(self) -> TermReport | None:
        """The report that the tutor group has, or is about to get."""
        if self.queued:
            return self.queued[1]
        return self.issued.content if self.issued else None

    @property
    def latest_id(self) -> int | None:
        """The ID of `latest`."""
        if self.queued:
            return self.queued[0]
        return self.issued.row.item if self.issued else None


@dataclass(frozen=True, slots=True)
class TermSheet:
    """A course's grades for one term. Its methods include unsaved edits in `drafts`.

    Attributes:
        recipients: Describes each tutor group of its students, by course ID.
        warnings: A summary of everything that the figures leave out.
        notes: Those of the warnings that concern the whole class.
    """

    course: CourseRow
    term: SchoolTerm
    lines: tuple[TermLine, ...]
    drafts: DraftStore
    recipients: Mapping[int, str]
    warnings: tuple[str, ...]
    notes: tuple[str, ...]

    def text(self, line: TermLine) -> ReportText:
        """Return the override and comment that issuing would send."""
        return self.drafts.text(line.student) or (_text_of(line.latest) if line.latest else ReportText())

    def rival(self, line: TermLine) -> RivalText | None:
        """Return the colleague's text that conflicts with `text`, if any."""
        if line.replaced is None or line.queued:
            return self.drafts.rival(line.student)
        issued = RivalText(line.replaced.row.author_name, _text_of(line.replaced.content))
        return self.drafts.rival(line.student) or issued

    def obstacle(self, line: TermLine) -> str:
        """Return why a student's grade cannot be issued, or ""."""
        if line.tutee.candidates > 1:
            return _("Their classes have different tutor groups. Ask an administrator to leave only one.")
        if not line.tutee.tutor_group:
            return _("They have no tutor group. Ask an administrator to choose one for their class.")
        if line.figures is None:
            return _("Some of this student's grades cannot be opened.")
        for work in line.unresolved:
            if work.blocks_issuing:
                text = _("“{title}” has a grade, but would count as zero. {remedy}")
                return text.format(title=work.item.title, remedy=work.remedy)
        if len(self.text(line).cleaned().comment) > MAX_COMMENT_LENGTH:
            return too_long_error().message
        return ""

    def changes(self, line: TermLine) -> list[str]:
        """Return what has changed since a student's grade was issued."""
        old = line.latest
        if old is None:
            return []
        changes = _describe_changes(old.figures, line.figures) if line.figures else []
        if self.text(line).cleaned() != _text_of(old):
            changes.append(_("The grade or comment was edited."))
        if line.tutee.tutor_group not in (0, old.tutor_group):
            changes.append(_("The student has a new tutor group."))
        return changes

    def state(self, line: TermLine) -> IssueState:
        """Return where a student's grade stands."""
        if self.rival(line):
            return IssueState.CONFLICT
        if line.latest is None:
            return IssueState.NOT_ISSUED
        if self.changes(line):
            return IssueState.OUT_OF_DATE
        return IssueState.WAITING if line.queued else IssueState.ISSUED

    def due_lines(self) -> list[TermLine]:
        """Return what "Issue all" sends: out-of-date grades, and the expected ones that are not issued."""
        return [
            line
            for line in self.lines
            if self.state(line) is IssueState.OUT_OF_DATE
            or (self.state(line) is IssueState.NOT_ISSUED and line.is_expected)
        ]


def _text_of(report: TermReport) -> ReportText:
    return ReportText(report.override, report.comment)


def _describe_changes(old: TermFigures, new: TermFigures) -> list[str]:
    pairs = (
        (_("Term total"), format_reported(old.term), format_reported(new.term)),
        (_("Year so far"), format_reported(old.year), format_reported(new.year)),
        (_("Missing work"), str(old.missing), str(new.missing)),
        (_("Attendance"), format_attendance(old.attendance), format_attendance(new.attendance)),
    )
    return [describe_change(name, before, after) for name, before, after in pairs if before != after]


def _queue_name(course: int, term: int, student: int) -> str:
    return f"{TermReport.TYPE}/{course}/{term}/{student}"


def find_replaced(versions: Sequence[LoadedRecord[TermReport]]) -> LoadedRecord[TermReport] | None:
    """Return a colleague's different report that the last version overwrote without having seen it."""
    if not versions or not versions[-1].row.conflicting:
        return None
    newest = versions[-1]
    other = next((old for old in reversed(versions) if old.row.author != newest.row.author), None)
    return other if other and other.content != newest.content else None


async def _load_versions(
    session: Session, course: int, term: SchoolTerm
) -> defaultdict[int, list[LoadedRecord[TermReport]]]:
    """Return the kept versions of a term's reports by student, oldest first."""
    versions = defaultdict(list)
    for record in await load_records(session, TermReport, course=course, slot=term.id, history=True):
        versions[record.row.student].append(record)
    return versions


async def _list_expected(
    session: Session, course: int, term: SchoolTerm, tutees: Sequence[TuteeRow]
) -> set[int]:
    """Return the students who should get a grade: those who were enrolled at the end of the term.

    If there were none, as in a course that was set up after the term, the current students are returned.
    """
    rows = await session.query(list_term_students, course, term_end(term, session.zone))
    return {row.student for row in rows} or {row.student for row in tutees if row.is_enrolled}


async def load_term_sheet(
    session: Session, *, course: int, term: SchoolTerm, drafts: DraftStore | None = None
) -> TermSheet:
    """Load the grades of a course's students, and of former ones who took it or have a total in the term.

    Args:
        drafts: The store of an earlier sheet of this term, which has what is being typed.

    Raises:
        InvalidInputError: The user is not an instructor of the course.
        CannotDecryptError: They lack its key.
    """
    drafts = drafts or DraftStore(session, TermDraft, course, term.id)
    tutees = await load_tutees(session, course)
    figures = await load_figures(session, course=course, term=term)
    if not figures.course.is_staff:
        raise InvalidInputError(_("Only the course's instructors can issue term grades."))
    await drafts.load()
    queued = {
        row.student: await find_queued_edit(session, _queue_name(course, term.id, row.student), TermReport)
        for row in tutees
    }
    versions = await _load_versions(session, course, term)
    expected = await _list_expected(session, course, term, tutees)
    lines = []
    for row in sorted(tutees, key=lambda row: not row.is_enrolled):
        own = versions[row.student]
        current = figures.students.get(row.student)
        has_total = current is not None and current.term.percent is not None
        is_expected = row.student in expected
        unresolved = tuple(work for work in figures.unresolved if work.student == row.student)
        if row.is_enrolled or is_expected or has_total or own or unresolved or drafts.text(row.student):
            issued = own[-1] if own else None
            lines.append(
                TermLine(
                    row, is_expected, current, issued, find_replaced(own), queued[row.student], unresolved
                )
            )
    groups = {line.tutee.tutor_group for line in lines} - {0}
    recipients = {group: await describe_tutor_group(session, group) for group in sorted(groups)}
    return TermSheet(figures.course, term, tuple(lines), drafts, recipients, figures.warnings, figures.notes)


async def count_outdated(session: Session, book: Gradebook) -> dict[SchoolTerm, int]:
    """Count, by term, the issued grades that conflict, or differ from the year's fully loaded gradebook."""
    if not (book.terms and book.course.is_staff) or book.course.archived:
        return {}
    records = await load_records(session, TermReport, course=book.course.course, skip_locked=True)
    if records and book.include_drafts:
        book = await load_gradebook(session, course=book.course.course)
    counts = {}
    for term in book.terms:
        issued = [record for record in records if record.row.slot == term.id]
        if issued and (students := await _find_outdated(session, book, term, issued)):
            counts[term] = len(students)
    return counts


async def _find_outdated(
    session: Session, book: Gradebook, term: SchoolTerm, issued: Sequence[LoadedRecord[TermReport]]
) -> set[int]:
    current = (await calculate_figures(session, book, term)).students
    reported = {record.row.student: record.content.figures for record in issued}
    students = {student for student, figures in reported.items() if current.get(student, figures) != figures}
    if any(record.row.conflicting for record in issued):
        versions = await _load_versions(session, book.course.course, term)
        students |= {student for student, own in versions.items() if find_replaced(own)}
    return students


async def issue_reports(session: Session, sheet: TermSheet, lines: Sequence[TermLine]) -> BatchResult:
    """Issue these students' grades exactly as `sheet` shows them. Without a quorum they wait in the outbox.

    It resolves the conflicts that `sheet` shows. A student whose tutor group has changed since is rejected.

    Raises:
        InvalidInputError: One of them has an obstacle. Nothing was issued.
    """
    reports = [_build_report(sheet, line) for line in lines]
    if not sheet.course.archived:
        for line in lines:
            if sheet.drafts.rival(line.student):
                await sheet.drafts.resolve(line.student, sheet.text(line))
        await sheet.drafts.save()
    pairs = list(zip(lines, reports, strict=True))
    edited_at = await session.edit_time()
    writes = [await _prepare(session, sheet, line, report, edited_at) for line, report in pairs]
    batch = await send_all(session, writes)
    for (line, report), sent in zip(pairs, batch.sent, strict=True):
        await remember_edit(
            session, _queue_name(sheet.course.course, sheet.term.id, line.student), sent, report
        )
    return batch


def _build_report(sheet: TermSheet, line: TermLine) -> TermReport:
    if obstacle := sheet.obstacle(line):
        raise InvalidInputError(obstacle, location=line.tutee.name)
    assert line.figures is not None
    return TermReport(line.tutee.tutor_group, line.figures, *sheet.text(line).cleaned())


async def _prepare(
    session: Session, sheet: TermSheet, line: TermLine, report: TermReport, edited_at: int
) -> BatchWrite:
    address = RecordAddress(sheet.course.course, 0, line.student, sheet.term.id)
    replaces = line.issued.row.item if line.issued else None
    encrypt = await prepare_save(session, report, address, replaces, release=False)

    def build(command_id: CommandRef) -> RecordSave:
        return replace(encrypt(command_id), edited_at=edited_at)

    return BatchWrite(build, record_label(report.TYPE), line.tutee.name)


async def withdraw_reports(
    session: Session, sheet: TermSheet, lines: Sequence[TermLine]
) -> list[WriteResult]:
    """Withdraw these students' issued or waiting grades. Comments stay as drafts. Signed cards stay too.

    Raises:
        CommandRejectedError: The course is archived.
    """
    for line in lines:
        if line.latest and sheet.drafts.text(line.student) is None:
            sheet.drafts.edit(line.student, sheet.text(line))
    await sheet.drafts.save()
    items = [line.latest_id for line in lines if line.latest_id]
    return await delete_versions(session, TermReport.TYPE, sheet.course.course, items)
