"""Lets staff test a course's tutor. Trial questions are handled like students' but never stored."""

import asyncio
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from lms_desktop.client.errors import InvalidFileError, InvalidInputError, file_read_error
from lms_desktop.client.files.csv_export import save_csv
from lms_desktop.client.session import Session
from lms_desktop.client.tutor import safety
from lms_desktop.client.tutor.conversations import format_generated_text
from lms_desktop.client.tutor.exchanges import Exchange
from lms_desktop.client.tutor.tutor import UnsavedRequest
from lms_desktop.documents.text.markup import message_to_plain_text
from lms_desktop.i18n import _
from lms_desktop.protocol.question_lists import (
    TrialQuestion,
    read_questions,
    validate_questions,
    verdict_label,
)
from lms_desktop.text.csv_table import CsvFormatError

TrialResult = tuple[TrialQuestion, Exchange]
CSV_COLUMNS = ("question", "previous", "verdict", "reason", "quotes", "answer")


async def read_questions_csv(path: Path) -> str:
    """Read a CSV file of trial questions and return them in the text format of `parse_questions`.

    Raises:
        InvalidFileError: The file is unreadable or malformed.
    """
    try:
        questions = await asyncio.to_thread(read_questions, path)
    except OSError as error:
        raise file_read_error(path.name, error) from error
    except CsvFormatError as error:
        raise InvalidFileError(str(error), location=path.name) from error
    return "\n".join("\t".join(filter(None, question)) for question in questions)


def parse_questions(text: str) -> list[TrialQuestion]:
    """Parse one trial question per line, each optionally followed by a tab and the preceding question.

    Raises:
        InvalidInputError: The list is not valid.
    """
    lines = (line.partition("\t") for line in text.splitlines())
    questions = [TrialQuestion(question.strip(), previous.strip()) for question, _tab, previous in lines]
    try:
        return validate_questions([trial for trial in questions if trial.question])
    except CsvFormatError as error:
        raise InvalidInputError(str(error)) from error


async def try_question(
    session: Session, *, course: int, assignment: int | None, question: TrialQuestion
) -> Exchange:
    """Ask a trial question and return the exchange. If it is unfinished, its `reason` says why.

    Raises:
        ClientError: The tutor is busy, or the request failed to start; see `TutorRequest`.
    """
    detected = asyncio.Event()
    await safety.check_message(session, question.question, detected.set)
    exchange = await UnsavedRequest(session, course, assignment, *question).result()
    if detected.is_set():
        note = _("Students see the safety message first and are not shown a refusal.")
        return replace(exchange, reason=f"{note} {exchange.reason}".strip())
    return exchange


async def export_results(path: Path, results: Iterable[TrialResult]) -> Path:
    """Write trial results as CSV and return the path written.

    Raises:
        FileWriteError: The file could not be written.
    """
    return await save_csv(path, CSV_COLUMNS, [_to_csv_row(*result) for result in results])


def _to_csv_row(question: TrialQuestion, exchange: Exchange) -> tuple[str, ...]:
    quotes = "\n".join(
        f"{source.location}: “{message_to_plain_text(source.quote)}”" for source in exchange.sources
    )
    answer = format_generated_text(exchange)
    return (*question, verdict_label(exchange.status, exchange.reason_code), exchange.reason, quotes, answer)
