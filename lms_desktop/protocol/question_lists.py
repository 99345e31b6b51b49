"""The question list and result labels shared by `lms-desktop tutor try` and the app's tutor test."""

from pathlib import Path
from types import MappingProxyType
from typing import Final, NamedTuple

from lms_desktop.i18n import _, format_integer, ngettext
from lms_desktop.protocol.tutor import RelevanceReason
from lms_desktop.text.csv_table import MAX_BYTES, CsvFormatError, read_columns
from lms_desktop.trust.tutor_messages import MAX_QUESTION_LENGTH, AnswerStatus

MAX_QUESTIONS: Final = 1_000
VERDICT_LABELS: Final = MappingProxyType(
    {
        AnswerStatus.ANSWERED: "answer",
        AnswerStatus.BORDERLINE: "ask",
        AnswerStatus.DECLINED: "decline",
        AnswerStatus.UNFINISHED: "failed",
    }
)


class TrialQuestion(NamedTuple):
    """A test question. For a follow-up, `previous` is the preceding question."""

    question: str
    previous: str = ""


def read_questions(path: Path) -> list[TrialQuestion]:
    """Read a CSV file with a `question` column and an optional `previous` column.

    Raises:
        CsvFormatError: The file is malformed or fails `validate_questions`.
        OSError: The file cannot be read.
    """
    with path.open("rb") as file:
        data = file.read(MAX_BYTES + 1)
    return validate_questions([TrialQuestion(*cells) for cells in read_columns(data, "question", "previous")])


def validate_questions(questions: list[TrialQuestion]) -> list[TrialQuestion]:
    """Check the number and length of the questions, and return them unchanged.

    Raises:
        CsvFormatError: There are none, there are too many, or one is too long.
    """
    if not questions:
        raise CsvFormatError(_("The list contains no questions."))
    if len(questions) > MAX_QUESTIONS:
        raise CsvFormatError(
            ngettext(
                "The list contains {count} question. The maximum is {most}.",
                "The list contains {count} questions. The maximum is {most}.",
                len(questions),
            ).format(count=format_integer(len(questions)), most=format_integer(MAX_QUESTIONS))
        )
    for text in (text for question in questions for text in question):
        if len(text) > MAX_QUESTION_LENGTH:
            raise CsvFormatError(
                _("“{text} ...” is longer than {most} characters.").format(
                    text=text[:40], most=format_integer(MAX_QUESTION_LENGTH)
                )
            )
    return questions


def verdict_label(status: AnswerStatus, reason: str) -> str:
    """Return the one of `VERDICT_LABELS` for a response. A question that has no answer counts as declined."""
    return VERDICT_LABELS[AnswerStatus.DECLINED if reason == RelevanceReason.NO_ANSWER else status]
