"""Previews a corrected key, a withdrawn question, new quiz settings or an update's new scores."""

import asyncio

from lms_desktop.client.gradebook.changes import GradeChange, preview_changes, set_grades
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.grading.quiz_scoring import QuizResults
from lms_desktop.client.session import Session
from lms_desktop.i18n import _


async def preview_rescoring(session: Session, before: QuizResults, after: QuizResults) -> list[GradeChange]:
    """Return how released grades change once they are released again, followed by the drafts that change.

    Ungraded responses count as 0. Students whose answers cannot be opened are listed as such.
    """
    quiz = before.quiz
    if quiz.settings.practice:
        return []
    rows = before.active_rows
    grades = await asyncio.to_thread(
        lambda: [(row, before.grade_for(row), after.grade_for(row)) for row in rows]
    )
    released, others, draft = [], [], _("{points} (draft)")
    for row, old, new in grades:
        if old is None or new is None:
            others.append(GradeChange(row.student, row.name, quiz.title, _("Cannot be opened")))
        elif row.released and old != new:
            released.append((row, new))
        elif old.points != new.points:
            texts = (draft.format(points=format_points(grade.points)) for grade in (old, new))
            others.append(GradeChange(row.student, row.name, quiz.title, *texts))
    if not released:
        return others
    return await preview_changes(session, quiz.course, set_grades(quiz.assignment, released)) + others
