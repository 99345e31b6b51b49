"""Previews how grades change when a quiz is scored again.

The cause can be a corrected answer key, a withdrawn question, new settings or a new release of the app.
"""

import asyncio
from collections.abc import Iterable

from lms_desktop.client.gradebook.changes import GradeChange, preview_changes, set_grades
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.session import Session
from lms_desktop.i18n import _


async def preview_rescoring(session: Session, before: QuizResults, after: QuizResults) -> list[GradeChange]:
    """Return how released grades change once they are released again, followed by the drafts that change.

    A released grade does not change while a response awaits staff, so that student is listed with the drafts.
    Students whose answers cannot be opened are listed as such.
    """
    if before.quiz.settings.practice:
        return []
    return await preview_rescorings(session, before.quiz.course, [(before, after)])


async def preview_rescorings(
    session: Session, course: int, quizzes: Iterable[tuple[QuizResults, QuizResults]]
) -> list[GradeChange]:
    """Return how grades would change if several quizzes were rescored. See `preview_rescoring`.

    `quizzes` has each quiz's results before and after.
    """
    edits = []
    others = []
    for before, after in quizzes:
        released, unreleased = await asyncio.to_thread(_compare, before, after)
        others += unreleased
        if released:
            edits.append(set_grades(before.quiz.assignment, released))
    if not edits:
        return others
    return await preview_changes(session, course, *edits) + others


def _compare(
    before: QuizResults, after: QuizResults
) -> tuple[list[tuple[GradingRow, GradeContent]], list[GradeChange]]:
    """Return the grades that would replace released ones, and all other changes."""
    released = []
    others = []
    for row in before.active_rows:
        old = before.grade_for(row)
        new = after.grade_for(row)
        if old is None or new is None:
            others.append(GradeChange(row.student, row.name, before.quiz.title, _("Cannot be opened")))
        elif row.released and old != new and new.points is not None:
            released.append((row, new))
        elif (was := _describe(before, row, old)) != (now := _describe(after, row, new)):
            others.append(GradeChange(row.student, row.name, before.quiz.title, was, now))
    return released, others


def _describe(results: QuizResults, row: GradingRow, grade: GradeContent) -> str:
    if grade.points is not None:
        points = format_points(grade.points)
        return points if row.released else _("{points} (draft)").format(points=points)
    attempt = results.counted(row.student)
    assert attempt is not None
    if any(scored.points is None and scored.review_reason for scored in attempt.responses):
        return _("Needs review")
    return _("{points} so far").format(points=format_points(row.scale.apply(attempt.graded_total)))
