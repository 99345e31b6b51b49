"""The points that a grade is worth, given the current maximum, due date and late policy."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple, Self

from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import LatePolicy
from lms_desktop.assessment.rubrics import AttemptScore
from lms_desktop.assessment.scaling import PointScale
from lms_desktop.client.courses.granted_time import load_granted_time
from lms_desktop.client.courses.scheme import load_late_policy
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.decryption import decrypt_own_grade
from lms_desktop.i18n import _
from lms_desktop.school.deadlines import has_passed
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
        """Return a grade's score, or None if it has no points.

        A quiz grade stores the time of each attempt, which is used instead of `submitted`.
        """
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

    def may_be_late(self, due: int) -> bool:
        """Return whether any attempt was submitted after `due`. If not, no late policy deducts anything."""
        return any(time is not None and has_passed(due, time) for time in self._times)

    @property
    def _times(self) -> tuple[int | None, ...]:
        return self.submitted, *(other.submitted for other in self.others)

    def has_unknown_deduction(self, due: int, late: LatePolicy, granted: GrantedTime) -> bool:
        """Return whether the deduction depends on extra time that cannot be decrypted."""
        if not (granted.is_incomplete and late.excuses_granted_time and late.per_day):
            return False
        return any(count_late_days(late, due, time, granted) for time in self._times)


class OwnGrade(NamedTuple):
    """A student's decrypted grade, with the points that the gradebook shows.

    `late_penalty` is the hundredths of a point that the course total deducts from them.
    """

    content: GradeContent
    late_penalty: int = 0


async def load_submission_times(session: Session, grades: Iterable[GradeRow]) -> dict[int, int]:
    """Return the time that decides each grade's late deduction (Unix ms), by the ID of its submission."""
    submissions = tuple(row.submission for row in grades if row.submission)
    rows = await session.query(list_submission_times, submissions) if submissions else []
    return {row.submission: row.submitted for row in rows}


async def count_own_grades(
    session: Session, grades: Sequence[tuple[GradeRow, SubmissionStatusRow]], times: Mapping[int, int]
) -> list[OwnGrade]:
    """Decrypt the signed-in student's released grades, and apply their courses' late policies.

    Args:
        times: From `load_submission_times`.

    Raises:
        CannotDecryptError: A grade, or the extra time that its deduction depends on, cannot be decrypted.
    """
    scored = []
    for row, status in grades:
        stored = decrypt_own_grade(session, row)
        scored.append((stored, Score.of(stored, stored.scale, times.get(row.submission or 0)), status))
    late = [status for _stored, score, status in scored if score and score.may_be_late(status.enforced_due)]
    courses = list({status.course for status in late})
    late_policies = await asyncio.gather(*(load_late_policy(session, course) for course in courses))
    policies = dict(zip(courses, late_policies, strict=True))
    excused = [
        status.assignment
        for status in late
        if policies[status.course].per_day and policies[status.course].excuses_granted_time
    ]
    granted = await load_granted_time(session, excused, [session.person.number])
    return [
        _count_grade(
            stored,
            score,
            status,
            policies.get(status.course, LatePolicy()),
            granted.get((status.assignment, status.student), NO_GRANTED_TIME),
        )
        for stored, score, status in scored
    ]


def _count_grade(
    stored: GradeContent,
    score: Score | None,
    status: SubmissionStatusRow,
    late: LatePolicy,
    granted: GrantedTime,
) -> OwnGrade:
    grade = stored.at_scale(status.scale)
    if score is None or (status.exempt and not score.others):
        return OwnGrade(grade)
    if score.has_unknown_deduction(status.enforced_due, late, granted):
        raise CannotDecryptError(
            _("The late deduction cannot be calculated."),
            location=status.title,
            hint=_("Ask an instructor to restore access to your earlier work."),
        )
    points, days = score.counted(status.scale, status.points, status.enforced_due, late, granted)
    penalty = 0 if status.exempt else late.penalty(points, status.points, days)
    return OwnGrade(replace(grade, points=points) if score.others else grade, penalty)
