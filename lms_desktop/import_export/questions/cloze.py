"""Moodle's embedded answers, such as `{2:SHORTANSWER:=ice#Yes~%50%snow}`."""

import re
from collections.abc import Sequence
from html import unescape
from typing import Final

from msgspec.structs import replace

from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.blanks import Blank, FillInBlanks, blank_marker
from lms_desktop.assessment.types.numeric import (
    ANY_NUMBER,
    Numeric,
    NumericAnswer,
    exact_number,
    require_unambiguous,
)
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.import_export.questions.conversion import (
    decimal_question,
    percent_credit,
    range_answer,
    unsupported,
)
from lms_desktop.import_export.questions.html_text import TextImporter

CLOZE: Final = re.compile(r"\{(\d*):([A-Z_]+):((?>(?:[^\\{}]++|\\\}|(?!\{\d*:[A-Z_]+:)[^}])+))\}")
_ANSWER: Final = re.compile(r"\s*(=|%-?[\d.,]+%)?(.*?)(?:(?<![\\&])(?<!&amp;)#(.*))?", re.DOTALL)


def read_cloze(text: str, texts: TextImporter) -> tuple[str, FillInBlanks]:
    """Extract a cloze question's embedded answers. Return its source with blank markers, and the blanks."""
    blanks = []

    def extract(match: re.Match[str]) -> str:
        blanks.append(Blank(_read_blank(match[2], match[3], texts), int(match[1] or 1)))
        return blank_marker(len(blanks))

    return CLOZE.sub(extract, text), FillInBlanks(tuple(blanks))


def _read_blank(kind: str, source: str, texts: TextImporter) -> ShortAnswer | Numeric | SingleChoice:
    answers = []
    for part in re.split(r"(?<!\\)~", source):
        if part.strip() and (match := _ANSWER.fullmatch(part)):
            weight, text, feedback = (re.sub(r'\\([}#~/"])', r"\1", group) for group in match.groups(""))
            credit = FULL_CREDIT if weight == "=" else percent_credit(weight.strip("%") or "0")
            answers.append(WeightedAnswer(text.strip(), credit, texts.convert(feedback)))
    if kind in ("NUMERICAL", "NM"):
        return decimal_question(map(read_numeric_answer, answers))
    if kind in ("SHORTANSWER", "SA", "MW", "SHORTANSWER_C", "SAC", "MWC"):
        return moodle_short_answer(
            [replace(answer, text=unescape(answer.text)) for answer in answers], kind.endswith("C")
        )
    if re.fullmatch("(MULTICHOICE_?|MC)[VH]?S?", kind):
        return SingleChoice(
            tuple(replace(answer, text=texts.convert(answer.text)) for answer in answers), kind.endswith("S")
        )
    raise unsupported(kind)


def moodle_short_answer(answers: Sequence[WeightedAnswer], case_sensitive: bool = False) -> ShortAnswer:
    return ShortAnswer(tuple(answers), case_sensitive, any("*" in answer.text for answer in answers))


def read_numeric_answer(answer: WeightedAnswer) -> NumericAnswer:
    """Read `3.14`, `3.14:0.01`, `3.14:1%` or `1..5`."""
    if ".." in answer.text:
        require_unambiguous(*answer.text.split(".."))
        low, high = map(exact_number, answer.text.split(".."))
        return replace(range_answer(low, high), credit=answer.credit, feedback=answer.feedback)
    value, _colon, tolerance = map(str.strip, answer.text.partition(":"))
    value = value or (ANY_NUMBER if answer.credit <= 0 else "")
    return NumericAnswer(value, credit=answer.credit, feedback=answer.feedback).with_tolerance(tolerance)
