"""Keeps the points of a grade consistent with its rubric scores."""

from collections.abc import Iterable

from msgspec.structs import replace

from lms_desktop.assessment.rubrics import Rubric, RubricAssessment, Scores, rescore
from lms_desktop.client.encryption import GradeContent
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Session
from lms_desktop.school.grading.grades import list_conflicting_grades
from lms_desktop.school.grading.rubrics import AssignmentRubric


async def load_rubric(session: Session, *, course: int, assignment: int) -> Rubric | None:
    """Return an assignment's rubric, or None if it has none."""
    records = await load_records(session, AssignmentRubric, course=course, assignment=assignment)
    return next((record.content.rubric for record in records if record.content.rubric.criteria), None)


async def load_concurrent_scores(
    session: Session, assignments: Iterable[int], students: Iterable[int]
) -> dict[tuple[int, int], Scores]:
    """Return, by (assignment, student), the scores in grades that lost a race. They still count."""
    rows = await session.query(list_conflicting_grades, tuple(assignments), tuple(students))
    scores: dict[tuple[int, int], Scores] = {}
    for row, grade in zip(
        rows, await session.decryptor.decrypt_all_as_staff(rows, GradeContent), strict=True
    ):
        if isinstance(grade, GradeContent):
            key = row.assignment, row.student
            scores[key] = scores.get(key, ()) + grade.scores
    return scores


def rescore_grade(
    grade: GradeContent, maximum: int, rubric: Rubric | None = None, scores: Scores = ()
) -> GradeContent:
    """Apply `rescore` to a grade, by default with its own rubric. One without scores is unchanged."""
    before = grade.rubric or (RubricAssessment(rubric) if rubric and scores else None)
    if before is None:
        return grade
    assessment, points = rescore(before, grade.points, rubric or before.rubric, scores, maximum)
    return replace(grade, points=points, rubric=assessment)


def manual_part(grade: GradeContent) -> tuple[GradeContent, int]:
    """Return what cannot be merged: the grade without what its rubric determines, and its adjustment."""
    if grade.rubric is None:
        return grade, 0
    points = grade.points if grade.rubric.points is None else None
    return replace(grade, points=points, rubric=None), grade.rubric.adjustment
