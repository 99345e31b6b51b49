"""Lays out the teacher's answer key: each copy's correct answers, by that copy's question numbers."""

from collections.abc import Iterator, Sequence
from html import escape
from typing import Final

from lms_desktop.assessment.items import option_letter
from lms_desktop.assessment.prompts import AnswerField
from lms_desktop.assessment.quiz import QuizKey
from lms_desktop.assessment.readings import localise_key
from lms_desktop.assessment.types.base import ItemBody, describe_answers
from lms_desktop.assessment.types.blanks import FillInBlanks
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.documents.paper.typesetting.pieces import MM, PT, Piece, PieceGroup, overlay, stack
from lms_desktop.documents.paper.typesetting.questions import QuestionPieces
from lms_desktop.documents.paper.typesetting.text import TextLayouts
from lms_desktop.i18n import _
from lms_desktop.locales import Locale

COLUMNS: Final = 8
KEY_SIZE: Final = 9 * PT

KeyEntries = tuple[tuple[str, str], ...]
"""The printed number and the answer of each field."""


def key_entries(key: QuizKey, questions: Sequence[QuestionPieces], locale: Locale) -> KeyEntries:
    """Return the printed number and the correct answer of each field of one copy's questions."""
    return tuple(
        (question.label(index), _answer(key.items[question.prompt.item].body, index, field, locale))
        for question in questions
        for index, field in enumerate(question.prompt.fields)
    )


def key_group(
    texts: TextLayouts, heading: str, entries: KeyEntries, width: float, student: str = ""
) -> PieceGroup:
    """Lay out one copy's section of the answer key, under `heading` and the student's name."""
    html = " · ".join(escape(part) for part in (heading, student) if part)
    title = stack((texts.tight(f"<b>{html}</b>", width, name=student).whole, Piece(1 * MM)))
    pieces = [texts.in_reading_order(piece, width) for piece in (title, *_rows(texts, entries, width))]
    return PieceGroup(pieces, continued=pieces[0])


def _rows(texts: TextLayouts, entries: KeyEntries, width: float) -> Iterator[Piece]:
    pitch = width / COLUMNS
    row = Piece(0)
    column = 0
    for label, answer in entries:
        bracketed = f"({label})" if texts.is_rtl else f"{label})"
        number = texts.tight(f"<b>{bracketed}</b>", width, KEY_SIZE)
        indent = number.width + 2 * MM
        text = texts.tight(escape(answer), width - indent, KEY_SIZE, _("Answer key"))
        first, *rest = (piece.moved(indent) for piece in text.slices)
        entry = [overlay(number.whole, first), *rest]
        span = min(int((indent + text.width + 3 * MM) // pitch) + 1, COLUMNS)
        if column + span > COLUMNS:
            yield row
            row = Piece(0)
            column = 0
        if span == COLUMNS:
            yield from entry
        else:
            row = overlay(row, stack(entry).moved(column * pitch, 0.5 * MM))
            column += span
    yield row


def _answer(body: ItemBody, index: int, field: AnswerField, locale: Locale) -> str:
    if isinstance(body, FillInBlanks):
        return _answer(body.blanks[index].body, 0, field, locale)
    if not field.options:
        accepted = body.accepted_answers()
        return localise_key(accepted[index], field, locale) if accepted else _("(grade by hand)")
    letters = {
        option: option_letter(position) for position, (option, _text) in enumerate(field.displayed_options)
    }
    if isinstance(body, SingleChoice):
        shares = ((letter, body.options[option].credit) for option, letter in letters.items())
        return describe_answers((letter, credit) for letter, credit in shares if credit > 0)
    correct = body.correct_options(index)
    return " + ".join(letter for option, letter in letters.items() if option in correct)
