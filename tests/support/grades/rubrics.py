"""A 20-point rubric, and grading with it."""

from msgspec.structs import replace

from lms_desktop.assessment.rubrics import (
    Criterion,
    CriterionKind,
    Rubric,
    RubricItem,
    RubricSelection,
    set_score,
)
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.rubric_scores import rescore_grade
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.session import Session

STRONG, WEAK = RubricItem(1, "Convincing", 1200), RubricItem(2, "Has gaps", 600)
SPELLING, SOURCES = RubricItem(3, "Spelling", -150), RubricItem(4, "No sources", -300)
ARGUMENT = Criterion(1, "Argument", CriterionKind.LEVELS, 1200, (STRONG, WEAK))
STYLE = Criterion(2, "Style", CriterionKind.DEDUCTIONS, 800, (SPELLING, SOURCES))
RUBRIC = Rubric((ARGUMENT, STYLE))
LENIENT = Rubric((ARGUMENT, replace(STYLE, items=(replace(SPELLING, points=-50), SOURCES))))


async def apply_items(session: Session, row: GradingRow, *items: RubricItem, feedback: str = "") -> None:
    """Save a draft, based on `row`, in which each of these items is the only one of its criterion."""
    grade = row.latest_grade or GradeContent()
    scores = grade.scores
    for item in items:
        criterion = ARGUMENT if item in ARGUMENT.items else STYLE
        scores = set_score(scores, criterion.id, session.person.number, RubricSelection((item.id,)))
    grade = rescore_grade(grade, row.points, RUBRIC, scores)
    await save_grade_draft(
        session,
        assignment=row.assignment,
        row=row,
        points=grade.points,
        feedback=feedback,
        rubric=grade.rubric,
    )
