"""Changes by staff that arrived under a revoked, replaced or deactivated key.

Such a change may be a teacher's offline work or a thief's, so it is rejected and *held* for the course's
instructors to review. Its content stays in the log and never takes effect. To accept it, an instructor signs
a copy. This module keeps the review's state in ``school_rejections``.

See docs/design/offline-writes.md#work-that-arrives-too-late.
"""

from enum import IntEnum
from typing import Annotated, Final

from lms_desktop.i18n import N_
from lms_desktop.school.attendance.attendance import LessonChange
from lms_desktop.school.courses.courses import reject_keyless_staff, require_staff
from lms_desktop.school.gradebook.gradebook import ManualGrade
from lms_desktop.school.grading.annotations import AnnotationBatch
from lms_desktop.school.grading.grades import GradeCorrect, GradeDraft
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.quizzes.quiz_records import QuizMark
from lms_desktop.school.records import RECORD_TYPES, RecordSave
from lms_desktop.school.report_cards.term_reports import TermDraft
from lms_desktop.school.rules import CommandContext, RuleResult, rule, select_int
from lms_desktop.school.schema import Command, Database, Number, Trait, length_range

_GRADING_RECORDS: Final = (LessonChange, ManualGrade, QuizMark, TermDraft, AnnotationBatch)
MAX_HELD_CHANGES: Final = 2_000
"""The most undecided changes per author and course. Further ones are only reported to their author."""


class Review(IntEnum):
    """What a course's instructors have decided about a rejected command."""

    NOT_HELD = 0
    UNDECIDED = 1
    ACCEPTED = 2
    DISCARDED = 3


class HeldChangesDecide(Command):
    """End the review of held changes (instructors). Those that are already decided are skipped.

    Attributes:
        changes: The record IDs of the rejected commands.
        is_accepted: The author has saved a copy of each. Otherwise they are discarded.
    """

    TRAITS = Trait.RESTORABLE

    course: Number
    changes: Annotated[tuple[Number, ...], length_range(1, MAX_HELD_CHANGES)]
    is_accepted: bool


IS_UNDECIDED_SQL: Final = f"""j.review = {Review.UNDECIDED:d}
    AND j.position NOT IN (SELECT position FROM school_erased)
    AND j.position NOT IN (SELECT position FROM school_scheduled_erasures)"""
"""An SQL condition: the ``school_rejections`` row aliased ``j`` awaits review."""


def is_grading_or_attendance(kind: int, record_type: str) -> bool:
    """Return whether instructors can accept a held command of this kind, instead of having to redo it."""
    if kind == RecordSave.KIND:
        return record_type in RECORD_TYPES and issubclass(RECORD_TYPES[record_type], _GRADING_RECORDS)
    return kind in (GradeDraft.KIND, GradeCorrect.KIND)


def hold_change(db: Database, course: int, code: int, ctx: CommandContext, *, is_grading: bool) -> bool:
    """Hold the rejection that was just recorded with outcome `code`, if it qualifies. Return whether it did.

    Former staff qualify too, because a course is often handed over before its teacher's laptop syncs.
    For the same reason, a grade or attendance mark (`is_grading`) is held if its course has been archived.
    """
    is_late = is_grading and code == Outcome.COURSE_ARCHIVED
    if not (is_late or code in (Outcome.BAD_SIGNATURE, Outcome.AUTHOR_INACTIVE)):
        return False
    sql = """
        SELECT count(*) FROM school_staff_wrapped_keys
        WHERE owner IN (SELECT ?1 UNION SELECT "group" FROM school_groups WHERE course = ?1)
            AND person = ?2"""
    if not select_int(db, sql, (course, ctx.author)):
        return False
    sql = f"SELECT count(*) FROM school_rejections j WHERE course = ? AND author = ? AND {IS_UNDECIDED_SQL}"
    if select_int(db, sql, (course, ctx.author)) >= MAX_HELD_CHANGES:
        return False
    db.execute("UPDATE school_rejections SET review = ? WHERE position = ?", (Review.UNDECIDED, ctx.index))
    return True


@rule(
    HeldChangesDecide,
    740,
    N_("{who} tried to decide on held changes."),
    N_("{who} discarded held changes in “{course}”."),
    N_("{who} accepted a held change in “{course}”."),
)
def _apply_held_changes_decide(db: Database, command: HeldChangesDecide, ctx: CommandContext) -> RuleResult:
    """Record the decision, even in an archived course. An author is told if a colleague discards her work."""
    require_staff(db, command.course, ctx)
    reject_keyless_staff(db, command.course, ctx)  # They would discard grades that they cannot read.
    review = Review.ACCEPTED if command.is_accepted else Review.DISCARDED
    sql = f"""
        UPDATE school_rejections SET review = ?, is_seen = (? OR author = ?), decision = ?
        WHERE rejection IN {id_list_sql(command.changes)} AND course = ? AND review = {Review.UNDECIDED:d}
        RETURNING position"""
    decided = db.execute(sql, (review, command.is_accepted, ctx.author, ctx.index, command.course)).fetchall()
    return RuleResult(
        (command.course, len(decided), command.is_accepted),
        Changes.GRADES | Changes.PROGRESS,
        course=command.course,
        count=int(command.is_accepted),
    )


class HeldChangeRow(Row):
    """A change that awaits review.

    Attributes:
        position: The log index of its command.
        timestamp: When it arrived, in cluster time.
        record_type: The `RecordContent.TYPE` that it would have saved, or "".
        title: The title of its assignment, or "".
        student_name: The name of the student whom it is about, or "".
    """

    position: int
    timestamp: int
    kind: int
    record_type: str
    course: int
    course_title: str
    title: str
    author_name: str
    student_name: str


@query
def list_held_changes(
    db: Database, instructor: int, course: int = 0, position: int = 0
) -> list[HeldChangeRow]:
    """Return the oldest `MAX_HELD_CHANGES` that await an instructor's review.

    A nonzero `course` or `position` (a log index) narrows the result.
    """
    sql = f"""
        SELECT j.*, c.title AS course_title, coalesce(r.title, '') AS title, p.name AS author_name,
            coalesce(s.name, '') AS student_name
        FROM school_staff f CROSS JOIN school_rejections j ON j.course = f.course
        JOIN school_courses k ON k.course = j.course
        JOIN school_revisions c ON c.revision = k.revision
        JOIN school_people p ON p.person = j.author
        LEFT JOIN school_people s ON s.person = j.student
        LEFT JOIN school_assignments a ON a.assignment = j.assignment
        LEFT JOIN school_revisions r ON r.revision = a.revision
        WHERE f.person = ? AND f."group" = 0 AND ? IN (0, f.course) AND ? IN (0, j.position)
            AND {IS_UNDECIDED_SQL}
        ORDER BY j.position LIMIT {MAX_HELD_CHANGES}"""
    return fetch_rows(HeldChangeRow, db.execute(sql, (instructor, course, position)))
