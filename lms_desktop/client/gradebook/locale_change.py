"""Rereads the numbers in a course's submitted answers when its language and region change.

A response records the locale that its student saw, so the change alone alters no score.
"""

import asyncio
from dataclasses import dataclass

from lms_desktop.client.gradebook.changes import GradeChange
from lms_desktop.client.gradebook.quiz_changes import preview_rescorings
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults, QuizScorer
from lms_desktop.client.session import Session
from lms_desktop.locales import Locale
from lms_desktop.school.courses.assignments import list_assignments


@dataclass(frozen=True, slots=True, repr=False)
class Rereading:
    """A preview of how quiz scores would change if typed numbers were read in another locale.

    `quizzes` has the results of each affected quiz, before and after.
    """

    changes: list[GradeChange]
    quizzes: dict[QuizScorer, tuple[QuizResults, QuizResults]]

    async def apply(self) -> None:
        """Save the new scores as drafts, once staff have accepted `changes`.

        If this is interrupted, staff can accept the remaining scores on each quiz's page.
        """
        for scorer, (before, after) in self.quizzes.items():
            await scorer.accept_rereading(before, after)
            await scorer.score()


async def preview_rereading(session: Session, course: int, locale: Locale) -> Rereading:
    """Score the course's quizzes in `locale` without saving anything. Raises like `QuizScorer.load`."""
    quizzes = {}
    for row in await session.query(list_assignments, course):
        if row.quiz is None or row.quiz.practice or row.archived or not row.content.kind.has_attempts:
            continue
        scorer = QuizScorer(session, row.assignment)
        before = await scorer.load()
        after = await asyncio.to_thread(before.with_locale, locale)
        if after is not before:
            quizzes[scorer] = before, after
    return Rereading(await preview_rescorings(session, course, quizzes.values()), quizzes)
