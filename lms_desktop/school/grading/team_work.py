"""The records through which a confirmed partner reads the team's work and its annotations.

Nodes have no keys, so a grader's app writes these records (`client.grading.team_sharing`). The queries here
tell any grader's app what is still missing, which completes a step that was interrupted or made offline.

Nodes enforce the rest. They accept the records only for a confirmed partner, remove them in the command that
ends the confirmation, and erase them with the submission. Each names that submission as its only part.
"""

from typing import Annotated, Final

from lms_desktop.i18n import N_
from lms_desktop.school.courses.courses import teaches_student_sql
from lms_desktop.school.encrypted_items import is_live_sql
from lms_desktop.school.grading.annotations import AnnotationBatch
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.records import Readers, RecordContent, RecordPolicy, RecordSave, Writers
from lms_desktop.school.rules import CommandContext, require, require_row
from lms_desktop.school.schema import Database, FileSize, Hash
from lms_desktop.school.submissions.partners import TEAM_ANNOTATIONS, TEAM_WORK
from lms_desktop.school.submissions.team_membership import PartnerState
from lms_desktop.trust.receipts import RunMarks, SubmissionFiles
from lms_desktop.wire import Count, Since


def _require_team_submission(db: Database, command: RecordSave) -> None:
    require(len(command.parts) == 1, Outcome.INVALID)
    sql = f"""
        SELECT 1 FROM school_submissions s CROSS JOIN school_items i ON i.item = s.submission
        CROSS JOIN school_partners w ON w.assignment = s.assignment AND w.submitter = s.student
        WHERE s.submission = ? AND s.assignment = ? AND w.partner = ? AND w.state = {PartnerState.CONFIRMED:d}
            AND w.has_access AND {is_live_sql("i")}"""
    parameters = (command.parts[0], command.assignment, command.student)
    require_row(db, Outcome.UNKNOWN_SUBMISSION, sql, parameters)


class TeamWork(RecordContent):
    """Opens the files of one submission for a partner. The slot is the submission's ID.

    Attributes:
        number: The submission's version number.
        size: The size of its blob in bytes, before encryption.
        file_key: Derived from the submission's key by a hash, so it does not open the submitter's comment.
        file_list_size: If `files` is empty, the list is in this many bytes at the end of the blob.
    """

    TYPE = TEAM_WORK
    EDITABLE = False
    REMOTE = True
    POLICY = RecordPolicy(
        label=N_("Access to a team's work"),
        changes=Changes.SUBMISSIONS,
        per_student=True,
        writers=Writers.GRADERS,
        readers=Readers.RELEASED,
        versions=1,
        audited=False,
        since=3,
    )

    number: Count
    manifest: Hash
    size: FileSize
    file_key: Hash
    files: SubmissionFiles
    file_list_size: Count
    run_marks: Annotated[RunMarks, Since(4)] = ()

    def __repr__(self) -> str:
        return f"TeamWork(number={self.number})"

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        require(command.parts == (command.slot,), Outcome.INVALID)
        _require_team_submission(db, command)


class TeamAnnotations(AnnotationBatch):
    """A partner's copy of one of the submitter's batches, in the same slot. It comes with their own grade."""

    TYPE = TEAM_ANNOTATIONS
    POLICY = RecordPolicy(
        label=N_("Annotations on a team's work"),
        changes=Changes.GRADES,
        per_student=True,
        writers=Writers.GRADERS,
        readers=Readers.WITH_GRADE,
        versions=1,
        audited=False,
        since=3,
    )

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        _require_team_submission(db, command)


_TAUGHT_PAIRS: Final = f"""(
    SELECT a.course, w.assignment, w.submitter, w.partner FROM school_staff f
    CROSS JOIN school_courses k ON k.course = f.course AND NOT k.archived
    CROSS JOIN school_assignments a ON a.course = k.course AND NOT a.archived
    CROSS JOIN school_partners w ON w.assignment = a.assignment AND w.state = {PartnerState.CONFIRMED:d}
        AND w.has_access
    CROSS JOIN school_enrolments e ON e.course = k.course AND e.student = w.partner AND e.active
    WHERE f.person = :person AND :assignment IN (0, a.assignment)
        AND {teaches_student_sql("w.submitter")} AND {teaches_student_sql("w.partner")})"""


def _records_sql(alias: str, record_type: str, student: str) -> str:
    """Return an SQL condition: the record `alias` has this type, and is about `student` of the pair ``t``."""
    return f"""({alias}.course, {alias}.type, {alias}.assignment, {alias}.student)
        = (t.course, '{record_type}', t.assignment, {student})"""


def _has_grade_sql(submission: str, condition: str = "TRUE") -> str:
    return f"""EXISTS (SELECT 1 FROM school_grades g
        WHERE (g.assignment, g.student, g.submission) = (t.assignment, t.partner, {submission})
            AND {condition})"""


class TeamVersionRow(Row):
    """A submission that a partner may read.

    Attributes:
        is_shared: They have a `TeamWork` for it.
        is_graded: They have a released grade for it.
    """

    course: int
    assignment: int
    partner: int
    submission: int
    is_shared: bool
    is_graded: bool


@query
def list_team_versions(db: Database, person: int, assignment: int, unshared: bool) -> list[TeamVersionRow]:
    """Return the submissions that the confirmed partners among `person`'s students may read.

    Those are the current one and any that their grade is for. Other versions may predate the team. A record
    that was erased with the partner's data is never written again.

    Args:
        assignment: 0 for all of the current ones.
        unshared: Return only those that lack a `TeamWork`.
    """
    sql = f"""
        SELECT DISTINCT t.course, t.assignment, t.partner, s.submission, d.item NOT NULL AS is_shared,
            {_has_grade_sql("s.submission", "g.released NOT NULL")} AS is_graded
        FROM {_TAUGHT_PAIRS} t
        CROSS JOIN school_submissions s ON s.assignment = t.assignment AND s.student = t.submitter
        CROSS JOIN school_items i ON i.item = s.submission AND {is_live_sql("i")}
        LEFT JOIN school_submission_status u ON u.assignment = t.assignment AND u.student = t.partner
        LEFT JOIN school_records d ON {_records_sql("d", TEAM_WORK, "t.partner")} AND d.slot = s.submission
        LEFT JOIN school_items r ON r.item = d.item
        WHERE iif(d.item IS NULL, u.submission IS s.submission OR {_has_grade_sql("s.submission")},
            NOT :unshared AND {is_live_sql("r")})"""
    parameters = {"person": person, "assignment": assignment, "unshared": unshared}
    return fetch_rows(TeamVersionRow, db.execute(sql, parameters))


class UncopiedBatchRow(Row):
    """A submitter's `AnnotationBatch`, with the ID ``item``, of which a partner has no up-to-date copy."""

    assignment: int
    partner: int
    item: int


@query
def list_uncopied_batches(db: Database, person: int, assignment: int, drafts: bool) -> list[UncopiedBatchRow]:
    """Return the annotations that are due to be copied. See `list_team_versions` for the arguments.

    A copy is also out of date if it is hidden although both the original and the partner's grade are out.

    Args:
        drafts: Include the annotations that the submitter cannot read yet.
    """
    sql = f"""
        SELECT DISTINCT t.assignment, t.partner, b.item FROM {_TAUGHT_PAIRS} t
        CROSS JOIN school_records b ON {_records_sql("b", AnnotationBatch.TYPE, "t.submitter")}
        CROSS JOIN school_items i ON i.item = b.item AND {is_live_sql("i")}
        WHERE (:drafts OR b.is_released) AND NOT EXISTS (
            SELECT 1 FROM school_records c CROSS JOIN school_record_parts p ON p.item = c.item
            WHERE {_records_sql("c", TEAM_ANNOTATIONS, "t.partner")} AND c.slot = b.slot
                AND c.position > b.position AND (c.is_released OR NOT b.is_released
                    OR NOT {_has_grade_sql("p.part", "g.released NOT NULL")}))
        ORDER BY b.position"""
    parameters = {"person": person, "assignment": assignment, "drafts": drafts}
    return fetch_rows(UncopiedBatchRow, db.execute(sql, parameters))
