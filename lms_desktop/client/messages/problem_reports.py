"""Students' reports of problems with practice questions. Each is a private thread with the staff."""

from typing import Final

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.assessment.types.blanks import BLANK_MARKER
from lms_desktop.assessment.walkthrough import Walkthrough
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.messages.threads import ask_instructor
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.client.tutor.practice import plain_answer
from lms_desktop.client.tutor.practice_queue import QuizQuestion
from lms_desktop.i18n import _

_EXCERPT_LENGTH: Final = 300


def describe_question(
    question: QuizQuestion, response: Response | None, walkthrough: Walkthrough | None
) -> str:
    """Return text that quotes a practice question, the student's answer and how many hints they saw.

    The text does not include the answer key.
    """
    text = BLANK_MARKER.sub("____", item_plain_text(question.prompt.text))
    lines = [_("Practice question: {text}").format(text=_excerpt(text))]
    if response is not None and (answer := plain_answer(question.prompt, response)):
        lines.append(_("My answer: {answer}").format(answer=_excerpt(answer)))
    if walkthrough is not None:
        lines.append(_("Last hint shown: {number}").format(number=len(walkthrough.shown)))
    return "\n".join(lines)


async def report_problem(
    session: Session, question: QuizQuestion, description: str, comment: str
) -> WriteResult:
    """Send the student's `comment`, followed by the result of `describe_question`.

    Raises:
        InvalidInputError: The comment is empty or too long.
        CommandRejectedError: The cluster rejected the command.
    """
    if not comment.strip():
        raise InvalidInputError(_("Describe the problem first."))
    return await ask_instructor(
        session,
        course=question.quiz.course,
        assignment=question.quiz.assignment,
        text=f"{comment.strip()}\n\n{description}",
        quiz_item=question.prompt.item,
    )


def _excerpt(text: str) -> str:
    return text if len(text) <= _EXCERPT_LENGTH else text[: _EXCERPT_LENGTH - 1] + "…"
