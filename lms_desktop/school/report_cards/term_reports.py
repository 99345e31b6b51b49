"""What a course's instructors write about a student for a term. The slot of each record is the term's ID."""

from dataclasses import replace
from fractions import Fraction
from typing import Annotated, Final

from lms_desktop.assessment.grading_scheme import Label
from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.records import Readers, RecordAddress, RecordContent, RecordPolicy, RecordSave
from lms_desktop.school.report_cards.tutor_groups import tutor_group_of
from lms_desktop.school.rules import CommandContext, require
from lms_desktop.school.schema import Database, Number, multiline, single_line
from lms_desktop.wire import Count, Record

MAX_COMMENT_LENGTH: Final = 1_500
MAX_DRAFT_LENGTH: Final = 10_000
"""The character limit of a draft comment.

It exceeds the limit of an issued comment, so that an overlong draft can be saved and then shortened on
another computer.
"""
MAX_OVERRIDE_LENGTH: Final = 30
MAX_TERMS_PER_COURSE: Final = 100
_FIGURES_BYTES: Final = 1_024
"""The padding allowance for all of a term report's fields except the comment, at their largest size."""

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


class TermDraft(RecordContent):
    """An instructor's draft of a student's term report.

    ``override`` replaces the calculated grade unless it is empty.
    """

    TYPE = "term-draft"
    POLICY = RecordPolicy(
        N_("Draft of a term grade"),
        Changes.GRADES,
        per_student=True,
        max_slots=MAX_TERMS_PER_COURSE,
        audited=False,
        since=2,
    )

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


class TermReport(RecordContent):
    """A snapshot of a student's term grade and comment, which a course issues to their tutor group.

    Issuing the report again replaces it.
    """

    TYPE = "term-report"
    POLICY = RecordPolicy(
        N_("Term grade"),
        Changes.GRADES | Changes.COURSES,  # Windows ignore other kinds of change in other people's courses.
        per_student=True,
        readers=Readers.OTHER_COURSE,
        max_slots=MAX_TERMS_PER_COURSE,
        since=2,
    )

    tutor_group: Number
    figures: TermFigures
    override: OverrideGrade
    comment: ReportComment

    @property
    def padding_size(self) -> int:
        """The padded size in bytes, which depends only on the rough length of the comment."""
        return _FIGURES_BYTES + len(self.comment.encode())

    def reading_course(self, slot: int) -> int:
        return self.tutor_group

    @classmethod
    def allowed_reading_course(cls, db: Database, address: RecordAddress) -> int:
        tutor_group = tutor_group_of(db, address.student)
        require(tutor_group, Outcome.NO_TUTOR_GROUP)
        return tutor_group

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Reject a term report that names an assignment, because a report is about the whole course."""
        require(command.assignment is None, Outcome.INVALID)


class ReceivedReportRow(Row):
    """The newest version of a `TermReport`, and the title of the course that issued it."""

    item: int
    title: str


@query
def list_received_reports(db: Database, course: int, term: int) -> list[ReceivedReportRow]:
    """Return the current reports of a term that were issued to the tutor group `course`."""
    sql = """
        SELECT d.item, r.title FROM school_item_recipients k
        CROSS JOIN school_records d ON d.item = k.item AND d.type = :type AND d.slot = :term
        CROSS JOIN school_courses c ON c.course = d.course
        CROSS JOIN school_revisions r ON r.revision = c.revision
        WHERE k.recipient = :course AND k.wrapped_key <> x'00' AND NOT EXISTS (
            SELECT 1 FROM school_records n WHERE n.course = d.course AND n.type = d.type AND n.assignment = 0
                AND n.student = d.student AND n.slot = d.slot AND n.position > d.position)
        ORDER BY d.position"""
    arguments = {"type": TermReport.TYPE, "term": term, "course": course}
    return fetch_rows(ReceivedReportRow, db.execute(sql, arguments))


_TAKES_COURSE_SQL = """(
    ((e.active OR e.timestamp >= :end) AND NOT EXISTS (SELECT 1 FROM school_absences b
        WHERE b.course = e.course AND b.student = e.student AND b.left_at < :end AND b.joined_at >= :end))
    OR (e.active AND NOT EXISTS (SELECT 1 FROM school_enrolments o
        CROSS JOIN school_absences b ON b.course = o.course AND b.student = o.student
        WHERE o.student = e.student AND b.joined_at < :end)))"""
"""The enrolment ``e`` counts for the term that ends at ``:end``. See `list_term_students`."""


class TermStudentRow(Row):
    """A student on whom a course should report."""

    student: int


@query
def list_term_students(db: Database, course: int, term_end: int) -> list[TermStudentRow]:
    """Return the students on whom a course should report for the term that ends at `term_end` (Unix ms).

    These are the students who were enrolled just before the term ended or, for an unfinished term, are
    enrolled now. A student who had no course at all by then is assumed to have been added to the app late, so
    their current courses count.
    """
    sql = f"SELECT e.student FROM school_enrolments e WHERE e.course = :course AND {_TAKES_COURSE_SQL}"
    return fetch_rows(TermStudentRow, db.execute(sql, {"course": course, "end": term_end}))


class ExpectedReportRow(Row):
    """A course that should report on a student of a tutor group."""

    student: int
    course: int
    title: str


@query
def list_expected_reports(db: Database, course: int, term_end: int) -> list[ExpectedReportRow]:
    """Return which courses owe a term report on each student of the tutor group `course`.

    Tutor groups are left out, as are courses that were archived before `term_end` (Unix ms).
    """
    sql = f"""
        SELECT e.student, e.course, r.title FROM school_enrolments own
        CROSS JOIN school_enrolments e ON e.student = own.student
        CROSS JOIN school_courses c ON c.course = e.course
        CROSS JOIN school_revisions r ON r.revision = c.revision
        WHERE own.course = :course AND own.active AND e.course <> :course
            AND e.course NOT IN (SELECT course FROM school_tutor_groups)
            AND (NOT c.archived OR c.archived_at >= :end) AND {_TAKES_COURSE_SQL}
        ORDER BY e.student, e.course"""
    return fetch_rows(ExpectedReportRow, db.execute(sql, {"course": course, "end": term_end}))
