"""A student's view of one assignment: due date, submissions and grade."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import asdict

from lms_desktop.assessment.annotations import Annotation
from lms_desktop.client.audit.rejections import RejectionNotice, load_author_notices
from lms_desktop.client.courses.course import get_assignment, get_course
from lms_desktop.client.courses.granted_time import excuse_granted_time
from lms_desktop.client.courses.overrides import get_own_permit, load_overrides
from lms_desktop.client.errors import CommandRejectedError, InvalidInputError, UnpublishedError
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.client.statuses import OpenedStatusRow, classify_grades, grade_result, load_grade_results
from lms_desktop.client.submissions.due_dates import StudentDeadline
from lms_desktop.client.submissions.scores import count_own_grades, load_submission_times
from lms_desktop.i18n import _
from lms_desktop.protocol.local import GetEnvelope, OutboxItem
from lms_desktop.school import deadlines
from lms_desktop.school.courses.assignments import (
    AssignmentRow,
    GradingType,
    list_assignments,
)
from lms_desktop.school.courses.overrides import Accommodations
from lms_desktop.school.grading.annotations import AnnotationBatch, merge_batches
from lms_desktop.school.grading.grades import GradeRow, GradeSeen, list_released_grade_history
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.submissions.submission_status import (
    SubmissionStatusRow,
    get_student_status,
    initial_status,
)
from lms_desktop.school.submissions.submissions import (
    Submission,
    SubmissionRow,
    SubmissionWithdraw,
    list_submission_versions,
)
from lms_desktop.school.submissions.work_status import GradeResult
from lms_desktop.school.years import CourseScope
from lms_desktop.trust.envelope import Envelope
from lms_desktop.wire import decode

_SUPERSEDED_GRADE_OUTCOMES = (Outcome.UNKNOWN_GRADE, Outcome.NOT_RELEASED)


@dataclass(frozen=True, slots=True)
class ReleasedGrade:
    """A released grade, decrypted for its student.

    Attributes:
        content: If the grade cannot be decrypted, this has no points and its feedback explains why.
        is_regraded: The grade replaces one that was released earlier for the same submission.
        revisions: All the grades that were released for the assignment, newest first.
        annotations: The released annotations on all of the student's versions.
        annotated_versions: The submissions that have released annotations, newest first.
        late_penalty: The hundredths of a point that the course total deducts from `content.points`.
        is_for_earlier_version: The student's current submission is not the one that counts.
    """

    row: GradeRow
    content: GradeContent
    result: GradeResult
    max_points: int
    is_regraded: bool
    revisions: tuple[GradeRow, ...]
    annotations: tuple[Annotation, ...]
    annotated_versions: tuple[SubmissionRow, ...]
    grading: GradingType = GradingType.POINTS
    late_penalty: int = 0
    is_for_earlier_version: bool = False

    @property
    def is_readable(self) -> bool:
        """False until staff have encrypted the grade to the student's current keys."""
        return not self.result.is_unreadable


@dataclass(frozen=True, slots=True)
class AssignmentDetails:
    """The data for a student's assignment page.

    Attributes:
        versions: The student's committed submissions, newest first.
        pending: Submissions that are still in this computer's outbox, newest first.
        rejection: The notice of their latest rejected submission, until it is resolved or cleared.
        accommodations: The student's extensions and exemptions in the whole course.
    """

    row: AssignmentRow
    deadline: StudentDeadline
    extension_reason: str
    exemption_reason: str
    versions: tuple[SubmissionRow, ...]
    pending: tuple[OutboxItem, ...]
    grade: ReleasedGrade | None
    rejection: RejectionNotice | None = None
    accommodations: Accommodations = ()

    @property
    def graded_version(self) -> SubmissionRow | None:
        """The student's own submission that the released grade is for."""
        graded = self.grade.row.submission if self.grade else None
        return next((version for version in self.versions if version.submission == graded), None)

    @property
    def current_version(self) -> SubmissionRow | None:
        """The version that will be graded, if any."""
        return next((version for version in self.versions if version.is_current), None)

    @property
    def last_version(self) -> SubmissionRow | None:
        """The version from which a resubmission starts. One that lost to a concurrent version is skipped."""
        return next((version for version in self.versions if version.held or not version.conflicting), None)

    @property
    def is_returned_on_paper(self) -> bool:
        """Whether the work was done on paper and its grade is released, so nothing is left to do."""
        return self.row.content.kind.has_scripts and self.grade is not None


async def load_assignment_details(
    session: Session, *, assignment: int, unsent_reasons: Mapping[int, str] | None = None
) -> AssignmentDetails:
    """Load an assignment with the signed-in student's due date, submissions and grade.

    Args:
        unsent_reasons: See `load_author_notices`.

    Raises:
        InvalidInputError: The assignment does not exist or is only for others, or the student is not
            enrolled in its course.
    """
    student = session.person.number
    row, override_set, now = await asyncio.gather(
        get_assignment(session, assignment),
        load_overrides(session, CourseScope(course_of=assignment)),
        session.now_ms(),
    )
    notices, statuses, versions = await asyncio.gather(
        load_author_notices(session, unsent_reasons),
        session.query(get_student_status, assignment, student, override_set.accommodations),
        session.query(list_submission_versions, assignment, student, override_set.accommodations),
    )
    if not statuses:
        raise InvalidInputError(
            _("You are not enrolled in this assignment's course."), location=row.content.title
        )
    committed_ids = {(version.author, version.client_session, version.seq) for version in versions}
    (status,), versions = await asyncio.gather(
        excuse_granted_time(session, statuses), excuse_granted_time(session, versions)
    )
    pending, grade = await asyncio.gather(
        _pending_submissions(session, assignment, committed_ids),
        load_released_grade(session, status, versions),
    )
    if not (status.is_listed or versions or pending):
        raise _not_assigned_error(status)
    if grade is not None:
        status = OpenedStatusRow(
            **asdict(status), released_result=grade.result, draft_result=GradeResult.NONE
        )
    override = override_set.effective.get((assignment, student))
    return AssignmentDetails(
        row,
        StudentDeadline(status, row.content.due, now, session.zone),
        override.content.extension_reason if override else "",
        override.content.exemption_reason if override else "",
        tuple(versions),
        pending,
        grade,
        next(
            (each for each in notices if each.is_for_submission and each.row.assignment == assignment), None
        ),
        override_set.accommodations,
    )


def _not_assigned_error(status: SubmissionStatusRow) -> InvalidInputError:
    if status.is_selection_unreadable:
        return InvalidInputError(
            _("This is for selected students. Ask your instructor whether you are one of them.")
        )
    return InvalidInputError(
        _("This is not assigned to you. It is not due and does not count towards your grade.")
    )


async def find_current_id(session: Session, row: AssignmentRow) -> int:
    """Return the ID of an assignment that was loaded earlier. Publishing it again gives it a new one.

    Raises:
        UnpublishedError: It is no longer published.
    """
    for current in await session.query(list_assignments, row.course):
        if current.stable_id == row.stable_id:
            return current.assignment
    raise UnpublishedError


async def load_assignment_preview(session: Session, *, assignment: int) -> AssignmentDetails:
    """Load an assignment for staff as a student who has submitted nothing would see it."""
    row = await get_assignment(session, assignment)
    status = initial_status(row, await get_course(session, row.course))
    deadline = StudentDeadline(status, row.content.due, await session.now_ms(), session.zone)
    return AssignmentDetails(row, deadline, "", "", (), (), None)


async def mark_grade_seen(session: Session, *, assignment: int) -> None:
    """Mark the student's released grade as read, unless they cannot decrypt it yet."""
    statuses = await session.query(get_student_status, assignment, session.person.number, ())
    if statuses and statuses[0].has_unread_grade and statuses[0].released is not None:
        if (await session.status()).is_offline_guest:
            return
        grade_id = statuses[0].released
        if (await load_grade_results(session, [grade_id]))[grade_id] is GradeResult.AWAITS_KEY:
            return
        command = GradeSeen(grade_id)
        try:
            await session.send(command, label=_("Viewed grade for “{title}”").format(title=statuses[0].title))
        except CommandRejectedError as error:  # If it was regraded concurrently, the new grade stays unread.
            if error.code not in _SUPERSEDED_GRADE_OUTCOMES:
                raise


async def unsubmit(session: Session, *, version: SubmissionRow) -> WriteResult:
    """Withdraw the current submission. It stays in the submission history.

    Raises:
        CommandRejectedError: The due date has passed, or a grade for the submission has been released.
    """
    row = await get_assignment(session, version.assignment)
    now = await session.now_ms()
    needs_permit = row.availability.has_closed(now) or deadlines.has_passed(row.content.due, now)
    permit = await get_own_permit(session, row.assignment) if needs_permit else None
    command = SubmissionWithdraw(version.submission, permit)
    return await session.send(command, label=_("Unsubmit “{title}”").format(title=version.title))


async def load_released_grade(
    session: Session,
    status: SubmissionStatusRow,
    versions: Sequence[SubmissionRow],
    times: Mapping[int, int] | None = None,
) -> ReleasedGrade | None:
    """Decrypt the signed-in student's grade for an assignment, or return None if none is released.

    Args:
        versions: Their submissions to the assignment, newest first.
        times: The result of `load_submission_times` for this grade, if the caller already has it.

    Raises:
        CannotDecryptError: The grade cannot be decrypted.
    """
    if status.released is None:
        return None
    history, annotations = await asyncio.gather(
        session.query(list_released_grade_history, status.assignment, session.person.number),
        load_released_annotations(session, course=status.course, assignment=status.assignment),
    )
    position = next((index for index, row in enumerate(history) if row.grade == status.released), None)
    if position is None:
        return None
    row, *earlier = history[position:]
    if times is None:
        times = await load_submission_times(session, [row])
    (grade,) = await count_own_grades(session, [(row, status)], times)
    # A grade that awaits the student's new keys has an explanation as its feedback, but is not feedback.
    results = await classify_grades(session, [row] if grade.content.points is None else [])
    annotated = {annotation.submission for annotation in annotations}
    return ReleasedGrade(
        row=row,
        content=grade.content,
        result=results.get(row.grade, grade_result(grade.content)),
        max_points=status.points,
        is_regraded=row.correction or any(old.submission == row.submission for old in earlier),
        revisions=tuple(history),
        annotations=tuple(annotations),
        annotated_versions=tuple(version for version in versions if version.submission in annotated),
        grading=status.grading,
        late_penalty=grade.late_penalty,
        is_for_earlier_version=row.submission is not None and status.submission not in (None, row.submission),
    )


async def load_released_annotations(session: Session, *, course: int, assignment: int) -> list[Annotation]:
    """Return the annotations on all of the student's versions, skipping any that await a rewrap."""
    records = await load_records(
        session, AnnotationBatch, course=course, assignment=assignment, skip_locked=True
    )
    return list(merge_batches({record.row.slot: record.content for record in records}))


async def _pending_submissions(
    session: Session, assignment: int, committed_ids: set[tuple[int, bytes, int]]
) -> tuple[OutboxItem, ...]:
    """Return the assignment's uncommitted submissions in the outbox, newest first."""
    pending = []
    for item in reversed(await session.pending()):
        is_new = item.kind == Submission.KIND and item.key not in committed_ids
        if is_new and await get_outbox_assignment(session, item) == assignment:
            pending.append(item)
    return tuple(pending)


async def list_queued_assignments(session: Session) -> set[int]:
    """Return the IDs of the assignments for which the student has a submission that has yet to commit."""
    items = [
        item for item in await session.outbox() if item.kind == Submission.KIND and not item.state.is_settled
    ]
    assignment_ids = [await get_outbox_assignment(session, item) for item in items]
    return set(filter(None, assignment_ids))


async def get_outbox_assignment(session: Session, item: OutboxItem) -> int | None:
    """Return the assignment ID of a queued submission, or None if it has left the outbox."""
    raw = await session.link.call(GetEnvelope(*item.key))
    return decode(Submission, Envelope.parse(raw).body).assignment if raw else None
