"""Signed report cards, and their seals: public hashes against which anyone can check a card."""

from collections.abc import Iterable
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.assessment.grading_scheme import Day
from lms_desktop.i18n import N_
from lms_desktop.school.cohorts.membership_dates import MAX_PERIODS
from lms_desktop.school.encrypted_items import EVERYONE, is_live_sql
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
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
from lms_desktop.school.report_cards.term_reports import (
    MAX_TERMS_PER_COURSE,
    AttendanceCounts,
    Coefficient,
    OverrideGrade,
    ReportComment,
    TermCorrection,
    TermFigures,
)
from lms_desktop.school.report_cards.tutor_groups import list_tutor_groups, tutor_group_of
from lms_desktop.school.rules import CommandContext, require, select_int
from lms_desktop.school.schema import Database, Hash, Number, Timestamp, length_range
from lms_desktop.wire import Count, Record, encode

CODE_DIGITS: Final = 12
MAX_SUBJECTS: Final = 100
MAX_TABLE_TERMS: Final = 6
_SUBJECT_BYTES: Final = 1_024

CardCode = Annotated[int, Meta(ge=10 ** (CODE_DIGITS - 1), lt=10**CODE_DIGITS)]


class CardMark(Record):
    """A grade as a card prints it. The default is a blank.

    Attributes:
        value: What counts in a mean, in hundredths: the rounded mark, or a level's points. None for a word.
        label: The level, or the word that the teacher typed.
        out_of: The full mark, or 0 if only `label` is printed.
    """

    value: Count | None = None
    label: str = ""
    out_of: Count = 0


class SubjectMarks(Record):
    """A subject's row of marks. ``terms`` has one for each of `CardTable.terms`."""

    course: Count
    terms: Annotated[tuple[CardMark, ...], length_range(1, MAX_TABLE_TERMS)]
    year: CardMark
    coefficient: Coefficient
    class_mean: CardMark = CardMark()

    @property
    def current(self) -> CardMark:
        """The mark of the card's own term."""
        return self.terms[-1]


class CardSubject(Record):
    """One course on a report card. ``figures`` is None if the course had not issued a grade."""

    title: str
    teacher: str
    figures: TermFigures | None
    override: OverrideGrade
    comment: ReportComment
    marks: SubjectMarks


class CardPosition(Record):
    """A student's place, from 1, among the ``ranked`` students of their class who have a mean."""

    place: Count
    ranked: Count
    is_tied: bool


class CardTable(Record):
    """What a card shows around its subjects' marks.

    Attributes:
        terms: The names of the year's earlier terms, and last of the card's own.
        next_term: The first day of the following term, if the school had defined it.
        former_subjects: Subjects that have a mark only in an earlier term.
    """

    style: CardStyle
    terms: Annotated[tuple[str, ...], length_range(1, MAX_TABLE_TERMS)]
    student_number: str = ""
    next_term: Day | None = None
    position: CardPosition | None = None
    former_subjects: Annotated[tuple[CardSubject, ...], length_range(0, MAX_SUBJECTS)] = ()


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


def _require_tutor_group(db: Database, command: RecordSave, term_ids: Iterable[int]) -> None:
    """Reject a record unless its course is the student's tutor group for one of these terms."""
    require(command.assignment is None, Outcome.INVALID)
    groups = (tutor_group_of(db, command.address.student, term_id) for term_id in term_ids)
    require(command.course in groups, Outcome.NO_TUTOR_GROUP)


class ReportCard(RecordContent):
    """A student's signed report card. The record's slot is the term's ID, and its blob is the card's PDF."""

    TYPE = "report-card"
    POLICY = RecordPolicy(
        N_("Report card"),
        Changes.GRADES,
        per_student=True,
        readers=Readers.RELEASED,
        max_slots=MAX_TERMS_PER_COURSE,
    )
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
        """Reject a report card unless it is saved in the student's tutor group (their homeroom course)."""
        _require_tutor_group(db, command, [command.slot])


class CardSeal(RecordContent):
    """The public hash of a signed report card, with which anyone can check that a card is genuine.

    The record's slot is the card's code. ``sha256`` is the hash of the whole file. The file contains a random
    ID, so the hash cannot confirm a guess of the grades. ``signed`` orders a student's cards, because a
    disaster recovery can restore seals in another order.
    """

    TYPE = "card-seal"
    POLICY = RecordPolicy(
        N_("Signature of a report card"),
        Changes.GRADES,
        per_student=True,
        readers=Readers.EVERYONE,
        versions=1,
        audited=False,
    )
    OUTLIVES_COURSE = True

    term: Number
    sha256: Hash
    signed: Timestamp

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Reject a seal that is not from the student's tutor group, or whose card code is already in use."""
        # Rules cannot read the seal's term, which is erasable, so any term of the student's cards will do.
        sql = (
            "SELECT slot FROM school_records WHERE course = ? AND type = ? AND assignment = 0 AND student = ?"
        )
        cards = db.execute(sql, (command.course, ReportCard.TYPE, command.student)).fetchall()
        _require_tutor_group(db, command, [0, *(term_id for (term_id,) in cards)])
        require(not find_seal(db, command.slot), Outcome.DUPLICATE)


class SubjectWithoutReports(RecordContent):
    """Marks a course from which a tutor group expects no term grades.

    The record's slot is that course's ID.
    """

    TYPE = "subject-without-reports"
    POLICY = RecordPolicy(N_("Course without term grades"), Changes.GRADES, versions=1)
    OUTLIVES_AUTHOR = True
    OUTLIVES_COURSE = True


_LIVE = f"d.type = :type AND {is_live_sql('ei')}"


@query
def find_seal(db: Database, code: int) -> list[RecordRow]:
    """Return the public hash (seal) of the report card with this code.

    An unknown, withdrawn or erased seal gives no rows.
    """
    sql = f"""{RECORDS_SQL}
        WHERE d.course IN (SELECT course FROM school_courses) AND {_LIVE} AND d.slot = :code"""
    arguments = {"type": CardSeal.TYPE, "code": code, "recipient": EVERYONE, "group": 0}
    return fetch_rows(RecordRow, db.execute(sql, arguments))


def _list_own_records(db: Database, record_type: str, student: int, recipient: int) -> list[RecordRow]:
    """Return the versions about a student, in any course, that `recipient` has a key to, in log order."""
    sql = f"""{RECORDS_SQL}
        WHERE d.course IN (SELECT course FROM school_enrolments WHERE student = :student)
            AND {_LIVE} AND d.assignment = 0 AND d.student = :student AND er.key NOT NULL
        ORDER BY d.position"""
    arguments = {"type": record_type, "student": student, "recipient": recipient, "group": 0}
    return fetch_rows(RecordRow, db.execute(sql, arguments))


@query
def list_seals(db: Database, student: int) -> list[RecordRow]:
    """Return the public hashes (seals) of a student's report cards from every tutor group, in log order."""
    return _list_own_records(db, CardSeal.TYPE, student, EVERYONE)


# A student keeps the cards of former tutor groups.
@query(remote=Remote("student", rows=Scope.STUDENT | Scope.ANY_COURSE))
def list_released_cards(db: Database, student: int) -> list[RecordRow]:
    """Return a student's newest released report card for each term, in log order."""
    rows = _list_own_records(db, ReportCard.TYPE, student, student)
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
    """Return the current cards of an instructor's classes that are older than a correction of a grade."""
    sql = f"""
        SELECT d.item, d.course, r.title, d.slot AS term, d.student, p.name, max(xi.timestamp) AS timestamp
        FROM school_courses subject
        CROSS JOIN school_records x ON x.course = subject.course AND x.type = :correction
        CROSS JOIN school_item_recipients k ON k.item = x.item
        CROSS JOIN school_staff s ON s.course = k.recipient AND s.person = :person AND s."group" = 0
        CROSS JOIN school_records d ON d.course = s.course AND d.assignment = 0 AND d.student = x.student
            AND d.slot = x.slot AND d.position < x.position
        CROSS JOIN school_items ei ON ei.item = d.item
        CROSS JOIN school_items xi ON xi.item = x.item
        CROSS JOIN school_courses c ON c.course = d.course
        CROSS JOIN school_revisions r ON r.revision = c.revision
        CROSS JOIN school_people p ON p.person = d.student
        WHERE {_LIVE} AND NOT EXISTS (
            SELECT 1 FROM school_records n WHERE n.course = d.course AND n.type = d.type AND n.assignment = 0
                AND n.student = d.student AND n.slot = d.slot AND n.position > d.position)
        GROUP BY d.item ORDER BY d.position"""
    arguments = {"type": ReportCard.TYPE, "correction": TermCorrection.TYPE, "person": person}
    return fetch_rows(CorrectedCardRow, db.execute(sql, arguments))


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
