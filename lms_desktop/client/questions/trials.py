"""Trying a course's tutor, by those who teach it: a question goes the way of a student's, but is not kept."""

import asyncio
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from lms_desktop.client.errors import BadFile, BadInput, ClientError, unreadable
from lms_desktop.client.files.sheets import save_sheet
from lms_desktop.client.questions import safety
from lms_desktop.client.questions.exchanges import Exchange, Facts
from lms_desktop.client.questions.tutor import Asking, TutorAnswered, TutorFailed
from lms_desktop.client.sealed import AskedAndAnswered
from lms_desktop.client.session import Sent, Session
from lms_desktop.csvfile import BadTable
from lms_desktop.protocol.trials import VERDICTS, TrialQuestion, checked, read_questions
from lms_desktop.translation import _
from lms_desktop.trust.asks import Ask

Tried = tuple[TrialQuestion, Exchange]
HEADINGS = ("question", "previous", "verdict", "reason", "quotes", "answer")


class _Trying(Asking):
    """An ask of no conversation but the question before it, which is handed in nowhere."""

    def __init__(
        self, session: Session, course: int, assignment: int | None, question: TrialQuestion
    ) -> None:
        super().__init__(session, course, assignment, b"", question.question, False)
        self._previous = question.previous

    async def _history(self) -> list[tuple[str, str]]:
        return [(self._previous, "")] if self._previous else []

    async def _keep(self, facts: Facts, question: Ask, content: AskedAndAnswered) -> tuple[Sent | None, str]:
        return None, ""


async def open_questions(path: Path) -> str:
    """Return the questions of a CSV file as `typed_questions` reads them. Raises BadFile."""
    try:
        questions = await asyncio.to_thread(read_questions, path)
    except OSError as error:
        raise unreadable(path.name, error) from error
    except BadTable as error:
        raise BadFile(str(error), where=path.name) from error
    return "\n".join("\t".join(filter(None, question)) for question in questions)


def typed_questions(text: str) -> list[TrialQuestion]:
    """Return what was typed or pasted: a question a line, after a tab the one before it. Raises BadInput."""
    lines = (line.partition("\t") for line in text.splitlines())
    questions = [TrialQuestion(asked.strip(), before.strip()) for asked, _tab, before in lines]
    try:
        return checked([each for each in questions if each.question])
    except BadTable as error:
        raise BadInput(str(error), where="questions") from error


async def try_question(
    session: Session, *, course: int, assignment: int | None, question: TrialQuestion
) -> Exchange:
    """Return what the tutor says to it; an UNFINISHED exchange says why it says nothing.

    Raises what `Asking` raises, and ClientError where too many ask.
    """
    detected = asyncio.Event()
    await safety.check(session, question.question, detected.set)
    found: Exchange | None = None
    async for update in _Trying(session, course, assignment, question):
        if isinstance(update, TutorAnswered | TutorFailed):
            found = update.exchange
    if found is None:
        raise ClientError(
            _("The tutor did not take the question."), next_step=_("Try it again in a few minutes.")
        )
    if detected.is_set():
        note = _("Students see the safety message first, and no refusal.")
        return replace(found, reason=f"{note} {found.reason}".strip())
    return found


async def save_tried(path: Path, tried: Iterable[Tried]) -> Path:
    """Write what came of the questions as a CSV file. Raises DocumentFailed."""
    return await save_sheet(path, HEADINGS, [_line(*each) for each in tried])


def _line(question: TrialQuestion, exchange: Exchange) -> tuple[str, ...]:
    quotes = "\n".join(f"{source.place}: “{source.quote}”" for source in exchange.sources)
    answer = "" if exchange.extractive else exchange.text
    return (*question, VERDICTS[exchange.verdict], exchange.reason, quotes, answer)
