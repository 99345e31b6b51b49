"""Grades and releases tests on paper through the client API."""

from lms_desktop.assessment.annotations import Annotation, AnnotationColour, AnnotationKind, Point
from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.client.courses.course import add_assignment
from lms_desktop.client.grading.feedback.annotation_store import new_annotation_id
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.paper.annotations import SCRIPT_FILE
from lms_desktop.client.records import save_record
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import Assignment, SubmissionType
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.grading.annotations import AnnotationBatch
from lms_desktop.school.paper.scripts import ScriptPage
from lms_desktop.school.quizzes.quizzes import QuizRow
from tests.support.paper.quiz_scripts import decide, give_points, publish_on_paper, scan_script
from tests.support.polling import eventually
from tests.support.quizzes.quiz_items import sample_quiz

COMMENT = "Name the angle of the axis."
MARKED = {"single_choice": "Venus", "true_false": "True", "matching": "Paris"}


async def add_paper_assignment(staff: Session, course: int) -> int:
    """Publish "Map test", worth 20 points."""
    due = await staff.now_ms() + DAY
    content = Assignment("Map test", "", None, due, staff.zone, 2000, submission_type=SubmissionType.PAPER)
    return (await add_assignment(staff, course=course, content=content)).record_id


async def pin_comment(
    staff: Session, page: ScriptPage, point: Point, *, course: int, assignment: int, student: int
) -> None:
    """Pin `COMMENT` to a page, at a point of its image before it is turned."""
    pin = Annotation(
        new_annotation_id(),
        0,
        (SCRIPT_FILE,),
        staff.person.name,
        AnnotationKind.COMMENT,
        AnnotationColour.RED,
        points=(point,),
        text=COMMENT,
        script_page=page.id,
    )
    batch = AnnotationBatch(0, (pin,), script_page=page.id)
    await save_record(staff, batch, course=course, assignment=assignment, student=student, slot=1)


async def release_grade(staff: Session, assignment: int, student: int, points: int | None = None) -> None:
    """Release a student's draft, after giving it `points` if they are set."""
    if points is not None:
        (row,) = (await load_grading_list(staff, assignment=assignment, students=[student])).rows
        await save_grade_draft(staff, assignment=assignment, row=row, points=points, feedback="")
    preview = await preview_release(staff, assignment=assignment)
    await release_grades(staff, preview=preview.only_for({student}))
    await wait_for_sync(staff)


async def wait_for_sync(staff: Session) -> None:
    async def has_synced() -> bool:
        return not await staff.uncommitted_ids()

    await eventually(has_synced)


async def return_quiz(staff: Session, course: int, student: int, *, show_answers: bool = True) -> QuizRow:
    """Return a quiz with a wrong choice, a mark that staff checked, a half-right matching and an essay."""
    kinds = ("single_choice", "true_false", "text_only", "matching", "essay")
    quiz = await publish_on_paper(
        staff, course, sample_quiz(*kinds, settings=QuizSettings(show_answers=show_answers))
    )
    script = await scan_script(staff, quiz, student, MARKED, unclear=["true_false"])
    await pin_comment(
        staff, script.pages[0], (3_300, 2_800), course=course, assignment=quiz.assignment, student=student
    )
    scorer = QuizScorer(staff, quiz.assignment)
    await decide(scorer, student, "true_false", "False")
    await give_points(scorer, student, "essay", 150, "By how much?")
    await scorer.score()
    await release_grade(staff, quiz.assignment, student)
    return quiz
