"""A grade that was given with the demo's rubric."""

from lms_desktop.assessment.rubrics import RubricSelection, Scores, set_score
from lms_desktop.client.grading import regrade_requests
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.grading.rubric_scores import rescore_grade
from lms_desktop.client.grading.rubrics import rubrics
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.session import Session
from lms_desktop.demo.content.annotations import annotate_sample
from lms_desktop.demo.content.rubric import SAMPLE_RUBRIC

REGRADE_WINDOW_MS = 7 * 24 * 3_600_000


async def grade_sample(instructor: Session, course: int, assignment: int, student: int) -> None:
    """Add the rubric to a 20-point assignment, release one grade and allow regrade requests."""
    await rubrics.save_rubric(instructor, course=course, assignment=assignment, rubric=SAMPLE_RUBRIC)
    grading_list = await load_grading_list(instructor, assignment=assignment)
    row = next(row for row in grading_list.rows if row.student == student)
    scores: Scores = ()
    for criterion in SAMPLE_RUBRIC.criteria:
        scores = set_score(
            scores, criterion.id, instructor.person.number, RubricSelection((criterion.items[0].id,))
        )
    grade = rescore_grade(GradeContent(), row.points, SAMPLE_RUBRIC, scores)
    feedback = "A clear trace. In question 2 say why the loop ends."
    await save_grade_draft(
        instructor,
        assignment=assignment,
        row=row,
        points=grade.points,
        feedback=feedback,
        rubric=grade.rubric,
    )
    await annotate_sample(instructor, row)
    preview = await preview_release(instructor, assignment=assignment)
    await release_grades(instructor, preview=preview)
    until = row.due + REGRADE_WINDOW_MS
    await regrade_requests.allow_regrade_requests(instructor, assignment=assignment, until=until)
