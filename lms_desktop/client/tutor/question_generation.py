"""Quiz questions that the tutor's language model generates from a material. None is saved here."""

import re
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Final

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.text import literal_text
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.client.courses.sources import Source
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.exchanges import GENERATIVE_ENGINE
from lms_desktop.client.tutor.tutor import StudyKind, StudyTask, get_tutor_state, run_study_task
from lms_desktop.i18n import _
from lms_desktop.protocol.tutor import DRAFTS_PER_DOCUMENT as DRAFTS_PER_DOCUMENT

_LINE: Final = re.compile(r"^[ *-]*(Question|Correct|Wrong)[^:\n]{0,12}:[ *]*(\S.*?)[. ]*$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class GeneratedQuestion:
    """An unreviewed question, and the passage that it was written from. Its feedback cites that passage."""

    item: QuizItem
    source: Source


async def generate_questions(
    session: Session, *, course: int, material: int
) -> AsyncIterator[GeneratedQuestion | None]:
    """Yield a question for each of up to `DRAFTS_PER_DOCUMENT` passages, or None for unusable output.

    Raises:
        InvalidInputError: No language model is running, or the material has no text.
        ClientError: The user is not on the course staff, or the tutor is off, busy or unreachable.
    """
    if (await get_tutor_state(session, course=course)).engine != GENERATIVE_ENGINE:
        raise InvalidInputError(
            _("The tutor is not running a language model."),
            hint=_("Ask your administrator to install one, or wait until it has loaded."),
        )
    for offset in range(DRAFTS_PER_DOCUMENT):
        task = StudyTask(StudyKind.QUESTION_DRAFT, material, offset=offset)
        exchange = await run_study_task(session, course=course, task=task)
        if exchange.sources:
            yield None if exchange.is_extractive else parse_question(exchange.text, exchange.sources[0])
        elif offset:
            return
        else:
            raise InvalidInputError(
                _("The tutor has no text from this material."), hint=_("Choose another one.")
            )


def parse_question(text: str, source: Source) -> GeneratedQuestion | None:
    """Read the model's "Question:", "Correct:" and "Wrong:" lines. Return None if any kind is missing."""
    lines: dict[str, list[str]] = {"Question": [], "Correct": [], "Wrong": []}
    for kind, value in _LINE.findall(text):
        if kind == "Question" and lines[kind]:
            break
        if not any(value.casefold() == seen.casefold() for seen in lines["Correct"] + lines["Wrong"]):
            lines[kind].append(value)
    if not all(lines.values()):
        return None
    options = (
        WeightedAnswer(literal_text(lines["Correct"][0]), FULL_CREDIT),
        *(WeightedAnswer(literal_text(wrong)) for wrong in lines["Wrong"][:3]),
    )
    feedback = f"{source.quote}\n\n({literal_text(source.location)})"
    item = QuizItem(
        literal_text(lines["Question"][0]), SingleChoice(options), category=source.title, feedback=feedback
    )
    return GeneratedQuestion(item, source)
