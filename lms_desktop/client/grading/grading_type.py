"""Guards existing grades when an assignment's grading type changes."""

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow, GradingType


async def check_grading_change(session: Session, row: AssignmentRow, content: Assignment) -> None:
    """Raise InvalidInputError if editing an assignment would change what its grades or rubric mean."""
    old = row.content
    if content.grading is GradingType.POINTS or (content.grading, content.points) == (
        old.grading,
        old.points,
    ):
        return
    grading_list = await load_grading_list(session, assignment=row.assignment)
    if grading_list.rubric is not None:
        raise InvalidInputError(
            _("An assignment with a rubric is graded with points."), hint=_("Remove the rubric first.")
        )
    scores = {
        grade.points
        for student in grading_list.rows
        for grade in (student.latest_grade, student.released_grade)
        if grade
    }
    if scores - {None, 0, old.points if content.points else 0}:
        raise InvalidInputError(
            _("Some students already have points that do not fit this grading."),
            hint=_("Clear their points first, or grade with points."),
        )
