"""Keeps a student's rejected submission, so that staff can open, accept or dismiss it.

Anyone with one of the student's old keys can cause a rejection. The amount of kept work is therefore limited,
and it never reduces the quota for the student's accepted submissions.

See docs/design/offline-writes.md#work-that-arrives-too-late.
"""

from contextlib import suppress
from typing import NamedTuple

from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import assignment_kind
from lms_desktop.school.courses.courses import require_ever_enrolled
from lms_desktop.school.courses.drafts import find_assignment
from lms_desktop.school.encrypted_items import require_new_item, validate_encrypted_item
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.quizzes.quizzes import is_quiz
from lms_desktop.school.rules import CommandContext, RuleViolationError, require, select_int
from lms_desktop.school.schema import Database
from lms_desktop.school.submissions.submission_status import HELD_SQL
from lms_desktop.school.submissions.submissions import (
    Submission,
    SubmissionPlacement,
    arrival_time,
    require_attestations,
    store_submission,
)


class _Target(NamedTuple):
    course: int
    assignment: int


def keep_rejected_submission(db: Database, command: Submission, ctx: CommandContext, code: int) -> bool:
    """Store a submission that was rejected with `code`, if it can be kept. Return whether it was."""
    try:
        target = _require_keepable(db, command, ctx)
        holders = require_attestations(db, command, ctx)
    except RuleViolationError:
        return False
    arrived = None
    with suppress(RuleViolationError):
        arrived = arrival_time(db, command, ctx)
    placement = SubmissionPlacement(*target, holders, arrived, conflicting=True, held=True, rejection=code)
    store_submission(db, command, ctx, placement)
    return True


def _require_keepable(db: Database, command: Submission, ctx: CommandContext) -> _Target:
    student = ctx.author
    require(command.collected_from is None, Outcome.NOT_OWNER)
    require(ctx.seq == 0, Outcome.INVALID)  # or an old key could take the ID of the student's next command
    require_new_item(db, ctx)
    found = find_assignment(db, command.assignment)
    if found is None:
        raise RuleViolationError(Outcome.UNKNOWN_ASSIGNMENT)
    target = _Target(*found)
    require_ever_enrolled(db, target.course, student)
    require((command.attempt is not None) == is_quiz(db, target.assignment), Outcome.NOT_FOR_QUIZZES)
    require(not assignment_kind(db, target.assignment).has_posts, Outcome.NOT_FOR_TOPICS)
    require(command.details.student is not None, Outcome.WRONG_KEY)
    validate_encrypted_item(db, target.course, student, command.details)
    require(command.size <= limits.MAX_SUBMISSION_BYTES, Outcome.SUBMISSION_TOO_LARGE)
    sql = "SELECT coalesce(sum(size), 0) FROM school_submissions WHERE student = ?"
    used = select_int(db, sql, (student,))
    require(used + command.size <= limits.STUDENT_QUOTA_BYTES, Outcome.QUOTA_EXCEEDED)
    sql = f"""
        SELECT count(*) FROM school_submissions w WHERE student = ? AND rejection AND {HELD_SQL}
            AND position NOT IN (SELECT position FROM school_erased)"""
    require(select_int(db, sql, (student,)) < limits.MAX_KEPT_REJECTIONS, Outcome.TOO_MANY_RECORDS)
    return target
