"""The points that a grade is worth, given the current maximum, due date and late policy."""

from typing import NamedTuple, Self

from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import LatePolicy
from lms_desktop.assessment.rubrics import AttemptScore
from lms_desktop.assessment.scaling import PointScale
from lms_desktop.client.courses.granted_time import load_granted_time
from lms_desktop.client.courses.scheme import load_scheme
from lms_desktop.client.encryption import GradeContent
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.decryption import decrypt_own_grade
from lms_desktop.i18n import _
from lms_desktop.school.gradebook.gradebook import list_submission_times
from lms_desktop.school.grading.grades import GradeRow
from lms_desktop.school.lateness import NO_GRANTED_TIME, GrantedTime, count_late_days
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow


class Score(NamedTuple):
    """A grade's points, in hundredths at `scale`, for work `submitted` at a time (Unix ms).

    `others` are the quiz attempts that count instead if they are better after their own late deduction.
    """

    points: int
    scale: PointScale
    submitted: int | None = None
    others: tuple[AttemptScore, ...] = ()

    @classmethod
    def of(cls, grade: GradeContent, scale: PointScale, submitted: int | None) -> Self | None:
        """Return a grade's score, or None if it has no points. A quiz grade has its own times."""
        if grade.points is None:
            return None
        if (assessment := grade.rubric) is None or not assessment.attempts:
            return cls(grade.points, scale, submitted)
        first, *rest = assessment.attempts
        factor = assessment.rubric.factor
        adjustment = assessment.adjustment
        others = (
            replace(other, points=max(0, factor.apply(other.points) + adjustment))
            for other in rest
            if other.points is not None
        )
        return cls(grade.points, scale, first.submitted, tuple(others))

    def counted(
        self,
        scale: PointScale,
        possible: int,
        due: int,
        late: LatePolicy,
        granted: GrantedTime = NO_GRANTED_TIME,
    ) -> tuple[int, int]:
        """Return the best attempt's points at `scale`, before its deduction, and its days late."""
        factor = scale / self.scale
        first = factor.apply(self.points), count_late_days(late, due, self.submitted, granted)
        if not self.others:
            return first
        others = (
            (
                min(factor.apply(other.points or 0), max(possible, first[0])),
                count_late_days(late, due, other.submitted, granted),
            )
            for other in self.others
        )
        return max(first, *others, key=lambda pair: pair[0] - late.penalty(pair[0], possible, pair[1]))

    def has_unknown_deduction(self, due: int, late: LatePolicy, granted: GrantedTime) -> bool:
        """Return whether the deduction depends on extra time that cannot be decrypted."""
        if not (granted.is_incomplete and late.excuses_granted_time and late.per_day):
            return False
        times = (self.submitted, *(other.submitted for other in self.others))
        return any(count_late_days(late, due, time, granted) for time in times)


async def load_own_grade(session: Session, row: GradeRow, status: SubmissionStatusRow) -> GradeContent:
    """Like `decrypt_own_grade`, with the points that the gradebook shows."""
    stored = decrypt_own_grade(session, row)
    grade = stored.at_scale(status.scale)
    score = Score.of(stored, stored.scale, None)
    if score is None or not score.others:
        return grade
    late = (await load_scheme(session, status.course)).late
    return replace(grade, points=(await _count(session, score, status, late))[0])


async def load_late_penalty(session: Session, row: GradeRow, status: SubmissionStatusRow) -> int:
    """Return the hundredths of a point that the total deducts from the grade of `load_own_grade`."""
    stored = decrypt_own_grade(session, row)
    times = await session.query(list_submission_times, (row.submission,)) if row.submission else []
    score = Score.of(stored, stored.scale, times[0].submitted if times else None)
    if score is None or status.exempt:
        return 0
    late = (await load_scheme(session, status.course)).late
    points, days = await _count(session, score, status, late)
    return late.penalty(points, status.points, days)


async def _count(
    session: Session, score: Score, status: SubmissionStatusRow, late: LatePolicy
) -> tuple[int, int]:
    granted = NO_GRANTED_TIME
    if late.per_day and late.excuses_granted_time:
        loaded = await load_granted_time(session, [status.assignment], [status.student])
        granted = loaded.get((status.assignment, status.student), granted)
    if score.has_unknown_deduction(status.enforced_due, late, granted):
        raise CannotDecryptError(
            _("The late deduction cannot be calculated."),
            location=status.title,
            hint=_("Ask an instructor to restore access to your earlier work."),
        )
    return score.counted(status.scale, status.points, status.enforced_due, late, granted)
