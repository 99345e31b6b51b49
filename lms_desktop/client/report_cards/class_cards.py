"""What a tutor group has received for a term, and which of its cards are signed, out of date or released."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from lms_desktop.client.courses.course import get_course
from lms_desktop.client.errors import InvalidInputError, UpdateRequiredError
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.records import LoadedRecord, delete_records, load_records, save_record
from lms_desktop.client.report_cards.checking import find_current_seal
from lms_desktop.client.report_cards.drafts import DraftStore, ReportText, too_long_error
from lms_desktop.client.report_cards.figures import load_attendance_counts, term_end
from lms_desktop.client.report_cards.issuing import find_replaced
from lms_desktop.client.report_cards.tutor_groups import instructor_names, load_tutees
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.records import RecordRow, get_records, list_records
from lms_desktop.school.report_cards.cards import (
    MAX_SUBJECTS,
    CardSubject,
    CardText,
    ReportCard,
    SubjectWithoutReports,
)
from lms_desktop.school.report_cards.term_reports import (
    MAX_COMMENT_LENGTH,
    AttendanceCounts,
    TermReport,
    TutorComment,
    list_expected_reports,
    list_received_reports,
)
from lms_desktop.school.report_cards.tutor_groups import TuteeRow
from lms_desktop.wire import added_fields


class CardState(Enum):
    """Where a student's card stands."""

    UNSIGNED = auto()
    SIGNED = auto()
    RELEASED = auto()
    OUT_OF_DATE = auto()


@dataclass(frozen=True, slots=True)
class ClassSubject:
    """A course that students of the tutor group take. `is_expected` is False if it gives no grades."""

    course: int
    title: str
    teachers: str
    is_expected: bool


@dataclass(frozen=True, slots=True)
class SubjectCell:
    """One student's entry for one course. It is missing if there is no `report`.

    Attributes:
        has_conflict: `report` replaced a different one by a colleague, which its author had not seen.
    """

    report: TermReport | None = None
    author_name: str = ""
    is_unreadable: bool = False
    has_conflict: bool = False


@dataclass(frozen=True, slots=True)
class CardLine:
    """One student of a tutor group.

    Attributes:
        cells: The student's grade from each subject, by course ID.
        card: The last card that was signed.
        seal: The public record of the student's current card for the term. Another tutor group may have
            signed that card.
        is_visible: The student can see it, or an earlier card.
        can_sign: False if the student has left the tutor group, or it is archived.
    """

    tutee: TuteeRow
    cells: Mapping[int, SubjectCell]
    attendance: AttendanceCounts
    card: LoadedRecord[ReportCard] | None
    seal: RecordRow | None
    is_visible: bool
    can_sign: bool

    @property
    def student(self) -> int:
        return self.tutee.student

    @property
    def is_sealed(self) -> bool:
        """Whether `card` is the current one. If not, signing was interrupted or another card replaced it."""
        return self.card is not None and self.seal is not None and self.seal.slot == self.card.content.code

    @property
    def missing(self) -> list[int]:
        """The courses whose grade has not arrived, or cannot be read."""
        return [course for course, cell in self.cells.items() if cell.report is None]


@dataclass(frozen=True, slots=True)
class CardSheet:
    """A tutor group's report cards for one term. Its methods include unsaved edits in `comments`.

    Attributes:
        subjects: The courses that the students take, by ID, in the order of their titles.
        warning: What the tutor group's own attendance leaves out, and which grades conflict.
    """

    school: str
    course: CourseRow
    term: SchoolTerm
    subjects: Mapping[int, ClassSubject]
    lines: tuple[CardLine, ...]
    comments: DraftStore
    warning: str

    def comment(self, line: CardLine) -> ReportText:
        """Return the tutor's comment as it is typed."""
        return self.comments.text(line.student) or ReportText()

    def card_text(self, line: CardLine) -> CardText:
        """Return what a card that is signed now would say."""
        subjects = []
        for course, subject in self.subjects.items():
            cell = line.cells.get(course)
            if cell and (report := cell.report):
                figures = (report.figures, report.override, report.comment)
                subjects.append(CardSubject(subject.title, cell.author_name, *figures))
            elif cell:
                subjects.append(CardSubject(subject.title, subject.teachers))
        return CardText(
            school=self.school,
            student=line.tutee.name,
            group=self.course.content.title,
            term=self.term.full_name,
            first=self.term.first,
            last=self.term.last,
            subjects=tuple(subjects),
            attendance=line.attendance,
            comment=self.comment(line).cleaned().comment,
        )

    def obstacle(self, line: CardLine) -> str:
        """Return why a new card cannot be signed, or ""."""
        if unreadable := [self.subjects[key].title for key, cell in line.cells.items() if cell.is_unreadable]:
            text = _("The grade from {courses} cannot be opened. Ask for it to be issued again.")
            return text.format(courses=", ".join(unreadable))
        if line.seal and line.seal.course != self.course.course and (line.missing or not line.cells):
            text = _(
                "{name} has already signed a card for this term in another tutor group. To replace it, ask "
                "every teacher to issue their grade again."
            )
            return text.format(name=line.seal.author_name)
        if self.comments.rival(line.student):
            return _("There are two versions of the comment. Choose one.")
        if len(self.comment(line).cleaned().comment) > MAX_COMMENT_LENGTH:
            return too_long_error().message
        if len(line.cells) > MAX_SUBJECTS:
            return _("The student takes too many courses. Mark those that give no grades.")
        return ""

    def state(self, line: CardLine) -> CardState:
        """Return whether a student's card is unsigned, signed, released or out of date.

        A card is never out of date if no replacement can be signed, as when the student has left the group.
        """
        if line.card is None:
            return CardState.UNSIGNED
        if line.can_sign and not (line.is_sealed and line.card.content.text == self.card_text(line)):
            return CardState.OUT_OF_DATE
        return CardState.RELEASED if line.card.row.is_released else CardState.SIGNED

    def count_missing(self, course: int) -> int:
        """Return for how many current students a course's grade is missing."""
        return sum(course in line.missing for line in self.lines if line.can_sign)


def new_cards_count_excused(session: Session) -> bool:
    """Return `ReportCard.counts_excused` for a card that is signed now.

    It stays true until every computer is updated, because an older app would contradict the card's PDF.
    """
    return session.rules_version < added_fields(ReportCard)["counts_excused"].version


async def _load_cells(
    session: Session, course: int, term: SchoolTerm
) -> tuple[dict[int, dict[int, SubjectCell]], dict[int, str]]:
    """Return the cells by student and course, and the courses' titles."""
    cells: dict[int, dict[int, SubjectCell]] = defaultdict(dict)
    titles = {}
    for expected in await session.query(list_expected_reports, course, term_end(term, session.zone)):
        cells[expected.student][expected.course] = SubjectCell()
        titles[expected.course] = expected.title
    received = {row.item: row.title for row in await session.query(list_received_reports, course, term.id)}
    rows = await session.query(get_records, tuple(received), course)
    reports = await session.decryptor.decrypt_all_as_staff(rows, TermReport)
    if any(isinstance(report, UpdateRequiredError) for report in reports):
        await session.decryptor.require_current_app()
    for row, report in zip(rows, reports, strict=True):
        readable = report if isinstance(report, TermReport) else None
        has_conflict = row.conflicting and await _has_conflict(session, course, row)
        cells[row.student][row.course] = SubjectCell(
            readable, row.author_name, readable is None, has_conflict
        )
        titles[row.course] = received[row.item]
    return cells, titles


async def _has_conflict(session: Session, course: int, newest: RecordRow) -> bool:
    """Return whether `newest` overwrote a colleague's different report without its author having seen it.

    Only the versions that were issued to the tutor group `course` are compared.
    """
    address = (newest.course, 0, newest.student, newest.slot)
    versions = await session.query(list_records, TermReport.TYPE, 0, *address, history=True)
    rows = await session.query(get_records, tuple(row.item for row in versions), course)
    reports = zip(rows, await session.decryptor.decrypt_all_as_staff(rows, TermReport), strict=True)
    readable = [LoadedRecord(row, report) for row, report in reports if isinstance(report, TermReport)]
    return find_replaced(readable) is not None


def _describe_conflicts(lines: Sequence[CardLine], titles: Mapping[int, str]) -> str:
    names = [
        _("{name} ({course})").format(name=line.tutee.name, course=titles[course])
        for line in lines
        for course, cell in line.cells.items()
        if cell.has_conflict
    ]
    text = _("Two teachers issued different grades for {names}. Ask them to choose one before you sign.")
    return text.format(names=summarize_names(names)) if names else ""


async def load_card_sheet(
    session: Session, *, course: int, term: SchoolTerm, comments: DraftStore | None = None
) -> CardSheet:
    """Load a tutor group's students, and those who have left it but have a card for the term.

    Args:
        comments: The store of an earlier sheet of this term, which has what is being typed.

    Raises:
        InvalidInputError: The user is not an instructor of the course.
        CannotDecryptError: They lack its key.
    """
    row = await get_course(session, course)
    if not row.is_staff:
        raise InvalidInputError(_("Only the tutor group's instructors can see its report cards."))
    comments = comments or DraftStore(session, TutorComment, course, term.id)
    await comments.load()
    await session.decryptor.course_key(course, row.generation)
    cells, titles = await _load_cells(session, course, term)
    skipped = {
        record.slot for record in await session.query(list_records, SubjectWithoutReports.TYPE, 0, course)
    }
    cards = {
        record.row.student: record
        for record in await load_records(session, ReportCard, course=course, slot=term.id)
    }
    versions = await session.query(list_records, ReportCard.TYPE, 0, course, slot=term.id, history=True)
    visible = {version.student for version in versions if version.is_released}
    attendance, disputes = await load_attendance_counts(session, course=course, term=term)
    lines = []
    for tutee in await load_tutees(session, course):
        card = cards.get(tutee.student)
        if tutee.tutor_group == course or card:
            own = {
                key: cell for key, cell in cells[tutee.student].items() if cell.report or key not in skipped
            }
            line = CardLine(
                tutee=tutee,
                cells=own,
                attendance=attendance.get(tutee.student, AttendanceCounts()),
                card=card,
                seal=await find_current_seal(session.query, tutee.student, term.id),
                is_visible=tutee.student in visible,
                can_sign=tutee.tutor_group == course,
            )
            lines.append(line)
    taken = {key for line in lines for key in cells[line.student]}
    subjects = {
        key: ClassSubject(key, titles[key], await instructor_names(session, key), key not in skipped)
        for key in sorted(taken, key=lambda key: (titles[key].casefold(), key))
    }
    warning = " ".join(filter(None, (disputes, _describe_conflicts(lines, titles))))
    return CardSheet(session.school, row, term, subjects, tuple(lines), comments, warning)


async def reload_cards(session: Session, sheet: CardSheet) -> CardSheet:
    """Reload a sheet, keeping the comments that are being typed. Raises like `load_card_sheet`."""
    return await load_card_sheet(
        session, course=sheet.course.course, term=sheet.term, comments=sheet.comments
    )


async def find_last_term(session: Session, course: int) -> int | None:
    """Return the term of an archived tutor group's last card. It is None for an active one."""
    if not (await get_course(session, course)).archived:
        return None
    rows = await session.query(list_records, ReportCard.TYPE, 0, course)
    return rows[-1].slot if rows else None


async def set_subject_expected(session: Session, *, course: int, subject: int, is_expected: bool) -> None:
    """Declare whether the tutor group `course` expects grades from `subject`, in every term.

    A grade that it issues anyway still appears on the card.
    """
    if is_expected:
        rows = await session.query(list_records, SubjectWithoutReports.TYPE, 0, course, slot=subject)
        await delete_records(session, rows)
    else:
        await save_record(session, SubjectWithoutReports(), course=course, slot=subject)
