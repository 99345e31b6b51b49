"""The content of signed report cards. `seals` has the commands that issue and withdraw them."""

from typing import Annotated, Final

from lms_desktop.assessment.grading_scheme import Day
from lms_desktop.i18n import N_
from lms_desktop.school.cohorts.membership_dates import MAX_PERIODS
from lms_desktop.school.encrypted_items import is_live_sql
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.records import (
    RECORDS_SQL,
    Readers,
    RecordBlob,
    RecordContent,
    RecordPolicy,
    RecordRow,
    RecordSave,
)
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.report_cards.card_style import CardStyle
from lms_desktop.school.report_cards.seals import REPORT_CARD, CardCode, validate_card, validate_late_card
from lms_desktop.school.report_cards.term_reports import (
    MAX_TERMS_PER_COURSE,
    AttendanceCounts,
    Coefficient,
    OverrideGrade,
    ReportComment,
    TermCorrection,
    TermFigures,
    TermReport,
)
from lms_desktop.school.report_cards.tutor_groups import list_tutor_groups
from lms_desktop.school.rules import CommandContext, select_int
from lms_desktop.school.schema import Database, Number, Numbers, Timestamp, length_range
from lms_desktop.school.years import CURRENT_COURSES
from lms_desktop.wire import Count, Record, encode

MAX_SUBJECTS: Final = 100
MAX_TABLE_TERMS: Final = 6
_SUBJECT_BYTES: Final = 1_024


class CardMark(Record):
    """A grade as a card prints it. The default is a blank.

    Attributes:
        value: What counts in a mean, in hundredths: the rounded mark, or a level's points. None for a word.
        label: The level, or the word that the teacher typed.
        out_of: The full mark, or 0 if only `label` is printed.
        is_level: It is a typed level, such as "E", which has no `value` on the school's scale.
        voids_mean: It is such a level, in a subject where classmates have numbers. Leaving it out could hide
            a fail, and any number for it would be a guess, so the term has no mean.
    """

    value: Count | None = None
    label: str = ""
    out_of: Count = 0
    is_level: bool = False
    voids_mean: bool = False

    @property
    def is_blank(self) -> bool:
        return self.value is None and not self.label


class SubjectMarks(Record):
    """A subject's row of marks. ``terms`` and ``coefficients`` follow `CardTable.terms`."""

    course: Count
    terms: Annotated[tuple[CardMark, ...], length_range(1, MAX_TABLE_TERMS)]
    year: CardMark
    coefficients: Annotated[tuple[Coefficient, ...], length_range(1, MAX_TABLE_TERMS)]
    class_mean: CardMark = CardMark()

    @property
    def current(self) -> CardMark:
        """The mark of the card's own term."""
        return self.terms[-1]

    @property
    def coefficient(self) -> int:
        """The coefficient in the card's own term."""
        return self.coefficients[-1]


class CardSubject(Record):
    """One course on a report card. ``figures`` is None if the course had not issued a grade."""

    title: str
    teacher: str
    figures: TermFigures | None
    override: OverrideGrade
    comment: ReportComment
    marks: SubjectMarks


class CardPosition(Record):
    """A student's place, from 1, among the ``ranked`` students of their class with a complete mean."""

    place: Count
    ranked: Count
    is_tied: bool


class CardTable(Record):
    """What a card shows around its subjects' marks.

    Attributes:
        terms: The names of the year's earlier terms, and last of the card's own.
        term_ids: The IDs of those terms.
        student_number: The roster's ID, if the school prints it.
        next_term: The first day of the following term, if the school had defined it.
        former_subjects: Subjects that have a mark only in an earlier term.
        year: The name of the school year.
        is_year_end: The card's term is the last of its year.
    """

    style: CardStyle
    terms: Annotated[tuple[str, ...], length_range(1, MAX_TABLE_TERMS)]
    term_ids: Annotated[tuple[Number, ...], length_range(1, MAX_TABLE_TERMS)]
    student_number: str = ""
    next_term: Day | None = None
    position: CardPosition | None = None
    former_subjects: Annotated[tuple[CardSubject, ...], length_range(0, MAX_SUBJECTS)] = ()
    username: str = ""
    year: str = ""
    is_year_end: bool = False


class ClassDays(Record):
    """A part of a term that a student spent in the card's class. Both days are included."""

    first: Day
    last: Day


class CardText(Record):
    """The content of a report card at the time when it was signed.

    Attributes:
        group: The tutor group's title.
        attendance: The student's attendance in the tutor group's own lessons.
        days_in_class: What ``attendance`` covers, if another class took the rest of the term's attendance.
    """

    school: str
    student: str
    group: str
    term: str
    first: Day
    last: Day
    subjects: Annotated[tuple[CardSubject, ...], length_range(0, MAX_SUBJECTS)]
    attendance: AttendanceCounts
    comment: ReportComment
    table: CardTable
    days_in_class: Annotated[tuple[ClassDays, ...], length_range(0, MAX_PERIODS)] = ()

    def __post_init__(self) -> None:
        lengths = {len(self.table.terms), len(self.table.term_ids)}
        for subject in self.all_subjects:
            lengths |= {len(subject.marks.terms), len(subject.marks.coefficients)}
        if len(lengths) > 1:
            raise ValueError("the rows of the table differ in length")

    @property
    def all_subjects(self) -> tuple[CardSubject, ...]:
        """The rows of the table: this term's subjects, and then those of earlier terms only."""
        return (*self.subjects, *self.table.former_subjects)


class ReportCard(RecordContent):
    """A student's signed report card. The record's slot is the term's ID, and its blob is the card's PDF."""

    TYPE = REPORT_CARD
    POLICY = RecordPolicy(
        N_("Report card"),
        Changes.GRADES,
        per_student=True,
        per_term=True,
        readers=Readers.RELEASED,
        max_slots=MAX_TERMS_PER_COURSE,
    )
    APPEND_ONLY = True
    REMOTE = True
    OUTLIVES_COURSE = True

    text: CardText
    code: CardCode
    signer: str
    signed: Timestamp
    blob: RecordBlob

    @property
    def padding_size(self) -> int:
        """The padded size in bytes, which depends only on the subjects and the rough length of comments."""
        comments = [self.text.comment, *(subject.comment for subject in self.text.subjects)]
        size = sum(_SUBJECT_BYTES // 2 + len(comment.encode()) for comment in comments) + _SUBJECT_BYTES
        table = self.text.table
        return size + len(encode(table.style)) + _SUBJECT_BYTES // 2 * len(table.former_subjects)

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        validate_card(db, command)

    @classmethod
    def validate_amendment(cls, db: Database, command: RecordSave) -> None:
        validate_late_card(db, command)


class SubjectWithoutReports(RecordContent):
    """Marks a course from which a tutor group expects no term grades.

    The record's slot is that course's ID.
    """

    TYPE = "subject-without-reports"
    EDITABLE = False
    POLICY = RecordPolicy(N_("Course without term grades"), Changes.GRADES, versions=1)
    OUTLIVES_AUTHOR = True
    OUTLIVES_COURSE = True


_LIVE = f"d.type = :type AND {is_live_sql('ei')}"


# A student keeps the cards of former tutor groups.
@query(remote=Remote("student", rows=Scope.STUDENT | Scope.ANY_COURSE))
def list_released_cards(db: Database, student: int) -> list[RecordRow]:
    """Return a student's newest released report card for each term, in log order."""
    sql = f"""{RECORDS_SQL}
        WHERE d.course IN (SELECT course FROM school_enrolments WHERE student = :recipient)
            AND {_LIVE} AND d.assignment = 0 AND d.student = :recipient AND er.key NOT NULL
        ORDER BY d.position"""
    rows = fetch_rows(RecordRow, db.execute(sql, {"type": ReportCard.TYPE, "recipient": student, "group": 0}))
    newest = {row.slot: row for row in rows}
    return [row for row in rows if newest[row.slot] is row]


@query(remote=Remote("student", rows=Scope.STUDENT | Scope.ANY_COURSE))
def list_unread_cards(db: Database, student: int) -> list[RecordRow]:
    """Return a student's current released report cards that they have not opened."""
    sql = "SELECT count(*) FROM school_seen_records WHERE item = ?"
    return [row for row in list_released_cards(db, student) if not select_int(db, sql, (row.item,))]


class CorrectedCardRow(Row):
    """A report card (``item``) in the tutor group ``course``, and the time of its latest correction."""

    item: int
    course: int
    title: str
    term: int
    student: int
    name: str
    timestamp: int


@query
def list_corrected_cards(db: Database, person: int) -> list[CorrectedCardRow]:
    """Return the current cards of an instructor's classes that are older than a correction of a grade.

    A card also shows its year's earlier terms, so their corrections count too. So does the withdrawal of
    a correction that the card prints, and a grade of its own term that was issued again.
    """
    is_current = f"""{_LIVE} AND NOT EXISTS (
        SELECT 1 FROM school_records n WHERE n.course = d.course AND n.type = d.type AND n.assignment = 0
            AND n.student = d.student AND n.slot = d.slot AND n.position > d.position)"""
    sql = f"""
        SELECT d.item, d.course, r.title, d.slot AS term, d.student, p.name, max(xi.timestamp) AS timestamp
        FROM school_courses subject
        CROSS JOIN school_records x ON x.course = subject.course AND x.type = :correction
        CROSS JOIN school_item_recipients k ON k.item = x.item
        CROSS JOIN school_staff s ON s.course = k.recipient AND s.person = :person AND s."group" = 0
        CROSS JOIN school_records d ON d.course = s.course AND d.assignment = 0 AND d.student = x.student
            AND d.position < x.position
        CROSS JOIN school_terms xt ON xt.id = x.slot
        CROSS JOIN school_terms dt ON dt.id = d.slot AND dt.year = xt.year AND dt.first >= xt.first
        CROSS JOIN school_items ei ON ei.item = d.item
        CROSS JOIN school_items xi ON xi.item = x.item
        CROSS JOIN school_courses c ON c.course = d.course
        CROSS JOIN school_revisions r ON r.revision = c.revision
        CROSS JOIN school_people p ON p.person = d.student
        WHERE {is_current} GROUP BY d.item ORDER BY d.position"""
    withdrawn_sql = f"""
        SELECT d.item, d.course, r.title, d.slot AS term, d.student, p.name, ei.timestamp
        FROM school_courses subject
        CROSS JOIN school_removed_records x ON x.course = subject.course AND x.type = :correction
        CROSS JOIN school_enrolments e ON e.student = x.student
        CROSS JOIN school_staff s ON s.course = e.course AND s.person = :person AND s."group" = 0
        CROSS JOIN school_records d ON d.course = s.course AND d.assignment = 0 AND d.student = x.student
        CROSS JOIN school_record_parts k ON k.item = d.item AND k.part = x.item
        CROSS JOIN school_items ei ON ei.item = d.item
        CROSS JOIN school_courses c ON c.course = d.course
        CROSS JOIN school_revisions r ON r.revision = c.revision
        CROSS JOIN school_people p ON p.person = d.student
        WHERE {is_current} ORDER BY d.position"""
    reissued_sql = f"""
        SELECT d.item, d.course, r.title, d.slot AS term, d.student, p.name, max(xi.timestamp) AS timestamp
        FROM school_staff s
        CROSS JOIN school_item_recipients k ON k.recipient = s.course
        CROSS JOIN school_records x ON x.item = k.item AND x.type = '{TermReport.TYPE}'
        CROSS JOIN school_records d ON d.course = s.course AND d.assignment = 0 AND d.student = x.student
            AND d.slot = x.slot AND d.position < x.position
        CROSS JOIN school_items ei ON ei.item = d.item
        CROSS JOIN school_items xi ON xi.item = x.item
        CROSS JOIN school_courses c ON c.course = d.course
        CROSS JOIN school_revisions r ON r.revision = c.revision
        CROSS JOIN school_people p ON p.person = d.student
        WHERE s.person = :person AND s."group" = 0 AND {CURRENT_COURSES.sql("s.course")} AND {is_current}
        GROUP BY d.item ORDER BY d.position"""
    arguments = {"type": ReportCard.TYPE, "correction": TermCorrection.TYPE, "person": person}
    rows = fetch_rows(CorrectedCardRow, db.execute(withdrawn_sql, arguments))
    rows += fetch_rows(CorrectedCardRow, db.execute(reissued_sql, arguments))
    rows += fetch_rows(CorrectedCardRow, db.execute(sql, arguments))
    return list({row.item: row for row in rows}.values())


class WithdrawnCorrectionRow(Row):
    """The course and term of a correction that was withdrawn after ``card`` had printed it."""

    card: int
    course: int
    term: int


@query
def list_withdrawn_corrections(db: Database, cards: Numbers) -> list[WithdrawnCorrectionRow]:
    """Return the withdrawn corrections on the report cards with these record IDs."""
    sql = f"""SELECT k.item AS card, x.course, x.slot AS term FROM school_record_parts k
        CROSS JOIN school_removed_records x ON x.item = k.part
        WHERE k.item IN {id_list_sql(cards)} AND x.type = ? ORDER BY k.item, k.part"""
    return fetch_rows(WithdrawnCorrectionRow, db.execute(sql, (TermCorrection.TYPE,)))


class CardCourseRow(Row):
    """A course that has a Report cards tab."""

    course: int


@query
def get_card_course(db: Database, course: int) -> list[CardCourseRow]:
    """Return one row if the course is a tutor group, or still has report cards from when it was one."""
    sql = "SELECT 1 FROM school_records WHERE course = ? AND type = ?"
    has_cards = db.execute(sql, (course, ReportCard.TYPE)).fetchone() is not None
    is_tutor_group = any(row.course == course for row in list_tutor_groups(db))
    return [CardCourseRow(course)] if has_cards or is_tutor_group else []
