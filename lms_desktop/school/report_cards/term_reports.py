"""What a course's instructors write about a student for a term. The slot of each record is the term's ID."""

from dataclasses import replace
from enum import IntEnum
from fractions import Fraction
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.assessment.grading_scheme import MAX_SCALE_STEPS, MAX_TERM_WEIGHTS, Label, Percent, ScaleStep
from lms_desktop.i18n import N_
from lms_desktop.school.courses.courses import is_enrolled
from lms_desktop.school.courses.memberships import first_roster_time
from lms_desktop.school.encrypted_items import ITEM_COLUMNS, is_live_sql, join_item
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.erasures import is_erased_leaver
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.records import (
    Readers,
    RecordAddress,
    RecordContent,
    RecordPolicy,
    RecordRow,
    RecordSave,
)
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.report_cards.closed_terms import was_enrolled_at_closing
from lms_desktop.school.report_cards.tutor_groups import find_term_class, time_within, tutor_group_of
from lms_desktop.school.rules import CommandContext, require, require_no_row, require_row
from lms_desktop.school.schema import Database, Number, Numbers, length_range, multiline, single_line
from lms_desktop.school.years import course_in_year_sql, is_term_closed, year_of_term
from lms_desktop.wire import Count, Record, encode

MAX_COMMENT_LENGTH: Final = 1_500
MAX_DRAFT_LENGTH: Final = 10_000
"""The character limit of a draft comment.

It exceeds the limit of an issued comment, so that an overlong draft can be saved and then shortened on
another computer.
"""
MAX_OVERRIDE_LENGTH: Final = 30
MAX_REASON_LENGTH: Final = 200
DEFAULT_COEFFICIENT: Final = 100
MAX_COEFFICIENT: Final = 10_000
MAX_TERMS_PER_COURSE: Final = 100
_FIGURES_BYTES: Final = 1_024
"""The padding allowance for all of a term report's fields except the comment, at their largest size."""
_YEAR_TERM_BYTES: Final = 32

Coefficient = Annotated[int, Meta(ge=0, le=MAX_COEFFICIENT)]
"""A subject's weight in the mean of a report card, in hundredths."""
ReportComment = Annotated[str, multiline(MAX_COMMENT_LENGTH)]
OverrideGrade = Annotated[str, single_line(MAX_OVERRIDE_LENGTH, allow_empty=True)]


class ReportedTotal(Record):
    """A total in hundredths of a per cent, and its grade on the course's scale.

    The total is None if no grades count towards it.
    """

    percent: Count | None = None
    label: Label = ""


class AttendanceCounts(Record):
    """How many lessons a student had with each attendance status."""

    present: Count = 0
    late: Count = 0
    absent: Count = 0
    excused: Count = 0

    @property
    def attended(self) -> int:
        """The number of lessons that the student came to, on time or late."""
        return self.present + self.late

    @property
    def expected(self) -> int:
        """The number of lessons that count towards `rate`. Excused absences do not."""
        return self.attended + self.absent

    @property
    def rate(self) -> Fraction | None:
        """The attendance rate of every screen, export and report card, or None if no lesson counts."""
        return Fraction(self.attended, self.expected) if self.expected else None


class TermFigures(Record):
    """One student's grade totals and attendance in a course, for one term.

    Attributes:
        year: The total of this term and the earlier ones of its school year.
        missing: The number of the term's assignments that are overdue, and neither submitted nor graded.
    """

    term: ReportedTotal = ReportedTotal()
    year: ReportedTotal = ReportedTotal()
    missing: Count = 0
    attendance: AttendanceCounts = AttendanceCounts()


class YearMethod(IntEnum):
    """How a course arrived at a student's total for the year."""

    FIXED = 0
    """It is a final override, or is blank because of a typed grade. Earlier terms do not affect it."""
    TERMS = 1
    """It is the weighted mean of the term totals."""
    WORK = 2
    """It is calculated directly from the year's work."""


class YearTerm(Record):
    """An earlier term's weight in a year's total, and the percentage with which it was counted."""

    term_id: Number
    weight: Percent
    percent: Count | None


class YearBasis(Record):
    """What a class teacher's app needs to recalculate a subject's year after an earlier grade has changed.

    Attributes:
        weight: The weight of the report's own term.
        scale: The course's grading scale when the report was issued.
    """

    method: YearMethod = YearMethod.FIXED
    weight: Percent = 0
    earlier: Annotated[tuple[YearTerm, ...], length_range(0, MAX_TERM_WEIGHTS)] = ()
    scale: Annotated[tuple[ScaleStep, ...], length_range(0, MAX_SCALE_STEPS)] = ()


class TermDraft(RecordContent):
    """An instructor's draft of a student's term report.

    ``override`` replaces the calculated grade unless it is empty. A draft counts for nothing until it is
    issued, so it can still be saved in a closed term, to prepare a correction.
    """

    TYPE = "term-draft"
    SHOWS_RIVALS = True
    POLICY = RecordPolicy(
        N_("Draft of a term grade"),
        Changes.GRADES,
        per_student=True,
        max_slots=MAX_TERMS_PER_COURSE,
        audited=False,
    )
    OUTLIVES_COURSE = True

    override: OverrideGrade = ""
    comment: Annotated[str, multiline(MAX_DRAFT_LENGTH)] = ""

    @property
    def padding_size(self) -> int:
        """The padded size in bytes, which depends only on the rough length of the comment."""
        return _FIGURES_BYTES // 4 + len(self.comment.encode())


class TutorComment(TermDraft):
    """The tutor group's own comment for a report card. It has no ``override``."""

    TYPE = "tutor-comment"
    POLICY = replace(TermDraft.POLICY, label=N_("Comment for a report card"))


class SubjectCoefficient(RecordContent):
    """The coefficient with which a course issues its term grades. Its slot is 0."""

    TYPE = "subject-coefficient"
    POLICY = RecordPolicy(
        N_("Coefficient"), Changes.GRADES, readers=Readers.EVERYONE, max_slots=1, copied=True
    )
    OUTLIVES_AUTHOR = True

    coefficient: Coefficient


class IssuedGrade(RecordContent):
    """The student's copy of the grade in a `TermReport`, from which their app gets the same totals as staff.

    Its only part (`RecordSave.parts`) is that report's ID. It counts only while that report is the current
    one, so it needs no rules of its own for conflicts and withdrawals.
    """

    TYPE = "issued-grade"
    EDITABLE = False
    POLICY = RecordPolicy(
        N_("Issued grade"),
        Changes.GRADES,
        per_student=True,
        per_term=True,
        readers=Readers.RELEASED,
        max_slots=MAX_TERMS_PER_COURSE,
        audited=False,
    )
    OUTLIVES_COURSE = True

    total: ReportedTotal
    is_override: bool

    @property
    def padding_size(self) -> int:
        """The padded size in bytes, which is the same for every grade."""
        return _FIGURES_BYTES // 4

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Give the student no copy of a report that was rejected."""
        if command.content.student is not None:
            for report_id in command.parts:
                require_row(
                    db, Outcome.RELEASE_OUTDATED, "SELECT 1 FROM school_items WHERE item = ?", (report_id,)
                )

    @classmethod
    def validate_amendment(cls, db: Database, command: RecordSave) -> None:
        """Allow only the first copy of the current report."""
        report_id = _find_current_report(db, command.address)
        require(command.parts == (report_id,), Outcome.TERM_CLOSED)
        sql = """SELECT 1 FROM school_records d CROSS JOIN school_record_parts k ON k.item = d.item
            WHERE (d.course, d.assignment, d.student, d.slot) = (?, ?, ?, ?) AND d.type = ? AND k.part = ?"""
        require_no_row(db, Outcome.TERM_CLOSED, sql, (*command.address, cls.TYPE, report_id))


class TermReport(RecordContent):
    """A snapshot of a student's term grade and comment, which a course issues to their tutor group.

    Issuing the report again replaces it, until the term is closed.

    Attributes:
        override: What the teacher typed over the calculated total, or "".
        typed_total: The total that `override` stands for, or None if there is no override.
        reason: Why a `TermCorrection` was made.
    """

    TYPE = "term-report"
    EDITABLE = False
    POLICY = RecordPolicy(
        N_("Term grade"),
        Changes.GRADES | Changes.COURSES,  # Windows ignore other kinds of change in other people's courses.
        per_student=True,
        per_term=True,
        readers=Readers.OTHER_COURSE,
        max_slots=MAX_TERMS_PER_COURSE,
    )
    OUTLIVES_COURSE = True

    tutor_group: Number
    figures: TermFigures
    override: OverrideGrade
    comment: ReportComment
    typed_total: ReportedTotal | None = None
    coefficient: Coefficient = DEFAULT_COEFFICIENT
    year_basis: YearBasis = YearBasis()
    reason: Annotated[str, single_line(MAX_REASON_LENGTH, allow_empty=True)] = ""

    @property
    def total(self) -> ReportedTotal:
        """The term total that was issued."""
        return self.typed_total or self.figures.term

    def for_student(self) -> IssuedGrade:
        """Return the part that the student can read before their card is released."""
        return IssuedGrade(self.total, self.typed_total is not None)

    @property
    def padding_size(self) -> int:
        """The padded size in bytes, which depends on the course and the texts, but not on any grade."""
        basis = _YEAR_TERM_BYTES * len(self.year_basis.earlier) + len(
            encode(YearBasis(scale=self.year_basis.scale))
        )
        return _FIGURES_BYTES + basis + len(self.comment.encode()) + len(self.reason.encode())

    def reading_course(self, slot: int) -> int:
        return self.tutor_group

    @classmethod
    def allowed_reading_course(cls, db: Database, address: RecordAddress) -> int:
        tutor_group = tutor_group_of(db, address.student, address.slot)
        require(tutor_group, Outcome.NO_TUTOR_GROUP)
        return tutor_group

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Reject a report that names an assignment."""
        require(command.assignment is None, Outcome.INVALID)


class TermCorrection(TermReport):
    """A report that is issued in a closed term, with a reason. The original report is kept beside it.

    It has its own type so that nodes, which cannot read it, can tell it from a report that was written
    offline before the term was closed.
    """

    TYPE = "term-correction"
    POLICY = replace(TermReport.POLICY, label=N_("Correction of a term grade"), versions=20)

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Also reject a correction in an open term."""
        TermReport.validate(db, command, ctx)
        require(is_term_closed(db, command.slot), Outcome.INVALID)

    @classmethod
    def validate_amendment(cls, db: Database, command: RecordSave) -> None:
        """Allow only a course that issued a grade, or could have done so before the closing."""
        was_enrolled = was_enrolled_at_closing(db, command.slot, command.course, command.address.student)
        require(was_enrolled or _find_current_report(db, command.address), Outcome.NOT_TAUGHT_IN_TERM)


REPORT_TYPES: Final = (TermReport, TermCorrection)
REPORT_TYPES_SQL: Final = f"('{TermReport.TYPE}', '{TermCorrection.TYPE}')"


def is_current_report_sql(record: str) -> str:
    """Return the SQL condition that a ``school_records`` row is a grade's newest report or correction."""
    return f"""{record}.type IN {REPORT_TYPES_SQL} AND NOT EXISTS (
        SELECT 1 FROM school_records n WHERE n.course = {record}.course AND n.type IN {REPORT_TYPES_SQL}
            AND n.assignment = 0 AND n.student = {record}.student AND n.slot = {record}.slot
            AND n.position > {record}.position)"""


def _find_current_report(db: Database, address: RecordAddress) -> int | None:
    sql = f"""SELECT d.item FROM school_records d
        WHERE (d.course, d.assignment, d.student, d.slot) = (?, ?, ?, ?) AND {is_current_report_sql("d")}"""
    return next((item for (item,) in db.execute(sql, address)), None)


def _list_student_records(db: Database, course: int, students: Numbers, condition: str) -> list[RecordRow]:
    sql = f"""
        SELECT d.*, {ITEM_COLUMNS}, ei.author, ei.client_session, ei.seq, ei.timestamp, p.name AS author_name
        FROM school_records d {join_item("d.item", "d.student")}
        JOIN school_people p ON p.person = ei.author
        WHERE d.course = ? AND d.assignment = 0 AND d.student IN {id_list_sql(students)}
            AND {is_live_sql("ei")} AND {condition}
        ORDER BY d.position"""
    return fetch_rows(RecordRow, db.execute(sql, (course,)))


@query
def list_current_reports(db: Database, course: int, students: Numbers) -> list[RecordRow]:
    """Return a course's newest report or correction for each term and each of these students."""
    return _list_student_records(db, course, students, is_current_report_sql("d"))


@query(remote=Remote("students", rows=Scope.OWN_WORK, arguments=Scope.COURSE))
def list_issued_grades(db: Database, course: int, students: Numbers) -> list[RecordRow]:
    """Return the students' copies (`IssuedGrade`) of the rows of `list_current_reports`."""
    condition = f"""d.type = '{IssuedGrade.TYPE}' AND d.is_released AND EXISTS (
        SELECT 1 FROM school_record_parts k CROSS JOIN school_records r ON r.item = k.part
        WHERE k.item = d.item AND (r.course, r.student, r.slot) = (d.course, d.student, d.slot)
            AND {is_current_report_sql("r")})"""
    return _list_student_records(db, course, students, condition)


class ReceivedReportRow(Row):
    """The newest version of a `TermReport`, and the title of the course that issued it."""

    item: int
    title: str


@query
def list_received_reports(db: Database, course: int, term: int) -> list[ReceivedReportRow]:
    """Return the current reports of a term that were issued to the tutor group `course`."""
    sql = f"""
        SELECT d.item, r.title FROM school_item_recipients k
        CROSS JOIN school_records d ON d.item = k.item AND d.slot = :term
        CROSS JOIN school_courses c ON c.course = d.course
        CROSS JOIN school_revisions r ON r.revision = c.revision
        CROSS JOIN school_items i ON i.item = d.item
        WHERE k.recipient = :course AND {is_live_sql("i")} AND {is_current_report_sql("d")}
        ORDER BY d.position"""
    arguments = {"term": term, "course": course}
    return fetch_rows(ReceivedReportRow, db.execute(sql, arguments))


class ReportedTermRow(Row):
    """A term in which a student has grades, her tutor group for it, and the newest grade's log position."""

    term: int
    tutor_group: int
    position: int


@query
def list_reported_terms(db: Database, student: int) -> list[ReportedTermRow]:
    """Return the terms for which any course has issued or corrected a grade of a student."""
    sql = f"""
        SELECT d.slot, max(d.position) FROM school_enrolments e
        CROSS JOIN school_records d ON d.course = e.course AND d.type IN {REPORT_TYPES_SQL}
            AND d.assignment = 0 AND d.student = e.student
        WHERE e.student = ? GROUP BY d.slot ORDER BY d.slot"""
    return [
        ReportedTermRow(term_id, tutor_group_of(db, student, term_id), position)
        for term_id, position in db.execute(sql, (student,)).fetchall()
    ]


def _find_term(db: Database, term_end: int) -> tuple[int, int]:
    """Return the ID of the term that ends at `term_end`, and a time on its first day. Both are 0 if none."""
    for term_id, first in db.execute(
        "SELECT id, first FROM school_terms WHERE NOT deleted ORDER BY first DESC"
    ):
        if time_within(first) < term_end:
            return term_id, time_within(first)
    return 0, 0


def _list_ever_enrolled(db: Database, course: int) -> list[int]:
    sql = "SELECT student FROM school_enrolments WHERE course = ? ORDER BY student"
    return [student for (student,) in db.execute(sql, (course,))]


def _find_term_courses(db: Database, student: int, term_end: int) -> set[int]:
    """Return the IDs of the courses that report on a student for a term. See `list_term_students`."""
    if is_erased_leaver(db, student):
        return set()
    term_id, _start = _find_term(db, term_end)
    left_class = find_term_class(db, student, term_id).left_at
    sql = """SELECT b.owner, b.joined_at, b.left_at FROM school_memberships b
        CROSS JOIN school_courses c ON c.course = b.owner WHERE b.student = ?"""
    periods = db.execute(sql, (student,)).fetchall()
    if any(joined_at < term_end for _course, joined_at, _left_at in periods):
        moment = min(term_end, left_class)
        return {course for course, joined_at, left_at in periods if joined_at < moment <= left_at}
    return {
        course
        for course, _joined_at, left_at in periods
        if left_at >= left_class and first_roster_time(db, course) >= term_end
    }


class TermStudentRow(Row):
    """A student on whom a course should report."""

    student: int


@query
def list_term_students(db: Database, course: int, term_end: int) -> list[TermStudentRow]:
    """Return the students on whom a course should report for the term that ends at `term_end` (Unix ms).

    These are its students at the end of the term, and those who took it until they left their last class
    during the term. A course that was entered into the app only after the term reports on the students who
    had no course before or, if there are none, on its current students.
    """
    students = _list_ever_enrolled(db, course)
    expected = [each for each in students if course in _find_term_courses(db, each, term_end)]
    if not expected and first_roster_time(db, course) >= term_end:
        expected = [each for each in students if is_enrolled(db, course, each)]
    return list(map(TermStudentRow, expected))


class ExpectedReportRow(Row):
    """A course that should report on a student of a tutor group."""

    student: int
    course: int
    title: str


@query
def list_expected_reports(db: Database, course: int, term_end: int) -> list[ExpectedReportRow]:
    """Return which courses owe a term report on each student of the tutor group `course`.

    The term ends at `term_end` (Unix ms). Tutor groups and the courses of other years are left out, as are
    courses that were archived before the term began.
    """
    term_id, start = _find_term(db, term_end)
    sql = f"""
        SELECT e.student, e.course, r.title FROM school_enrolments e
        CROSS JOIN school_courses c ON c.course = e.course
        CROSS JOIN school_revisions r ON r.revision = c.revision
        WHERE e.student = :student AND e.course NOT IN school_class_pages
            AND (NOT c.archived OR c.archived_at > :start) AND {course_in_year_sql("e.course", ":year")}
        ORDER BY e.course"""
    expected = []
    for student in _list_ever_enrolled(db, course):
        if tutor_group_of(db, student, term_id) == course:
            taken = _find_term_courses(db, student, term_end)
            cursor = db.execute(sql, {"student": student, "start": start, "year": year_of_term(db, term_id)})
            expected += [row for row in fetch_rows(ExpectedReportRow, cursor) if row.course in taken]
    return expected
