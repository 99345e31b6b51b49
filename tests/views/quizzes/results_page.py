"""Answers a quiz as a student, and reads its results in the instructor's window."""

from lms_desktop.assessment.prompts import Response
from lms_desktop.client.grading.grade_revisions import load_grade_history
from lms_desktop.client.quizzes.attempt import QuizAttempt
from lms_desktop.client.session import Session
from lms_desktop.school.quizzes.quizzes import QuizRow
from lms_desktop.views.quizzes.monitor.students import MonitorRow
from tests.views.actor import Actor


def answer(attempt: QuizAttempt, *values: str) -> QuizAttempt:
    for prompt, value in zip(attempt.prompts, values, strict=False):
        attempt.answer(Response(prompt.item, (value,)))
    return attempt


def mias_row(omar: Actor) -> MonitorRow:
    return next(row for row in omar.page.results.students.rows.values() if row.grading.username == "mia")


def confirm(omar: Actor, dialog: str) -> None:
    omar.press(f"{dialog}.ok")
    omar.wait_until_closed(dialog)


def released_points(omar: Actor, mia: Session, quiz: QuizRow) -> int | None:
    return omar.run(load_grade_history(mia, assignment=quiz.assignment, student=mia.person.number))[
        0
    ].value.points


def previewed(omar: Actor) -> list[tuple[str, str]]:
    """Return the grades before and after each change in the open preview."""
    return [(line.before, line.after) for line in omar.find("grade_changes.table").rows.rows]
