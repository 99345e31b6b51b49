"""The GIFT format (https://docs.moodle.org/en/GIFT_format).

Hand-written files also have `~=right`, several gaps, embedded answers and no empty line before a title,
which are accepted too.
"""

import re
from collections.abc import Iterator
from functools import partial
from typing import Final

from msgspec.structs import replace

from lms_desktop.assessment.items import AnyBody, QuizItem
from lms_desktop.assessment.types.base import FULL_CREDIT, InvalidItemError, WeightedAnswer
from lms_desktop.assessment.types.blanks import Blank, FillInBlanks, blank_marker
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.matching import MatchingPair
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.numeric import Numeric
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.assessment.types.true_false import TrueFalse
from lms_desktop.i18n import _
from lms_desktop.import_export.questions.cloze import (
    CLOZE,
    moodle_short_answer,
    read_cloze,
    read_numeric_answer,
)
from lms_desktop.import_export.questions.conversion import (
    ConvertedItem,
    convert_item,
    decimal_question,
    percent_credit,
    source_label,
    unsupported,
)
from lms_desktop.import_export.questions.html_text import FileFinder, TextImporter
from lms_desktop.import_export.questions.moodle_xml import moodle_category, moodle_matching

# Escaped characters are parked on Unicode noncharacters while the syntax is parsed.
_PARKED: Final = {char: chr(0xFDD0 + index) for index, char in enumerate("\\:#={}~n")}
_RESTORED: Final = {ord(parked): "\n" if char == "n" else char for char, parked in _PARKED.items()}
_FORMAT: Final = re.compile(r"\s*\[(html|moodle|plain|markdown)\]")
_HEADING: Final = re.compile(r"\s*(::.*::|\$CATEGORY:)")
_GAP: Final = re.compile(r"\{([^{}]*)\}")
_SYNTAX: Final = re.compile(
    r"\{\s*+(?:[=~#%]|(?:T|F|TRUE|FALSE)\s*[}#]|\d*:[A-Z_]+:)|^[ \t]*+(?:::.*::|\$CATEGORY:)", re.MULTILINE
)
_LETTERED_LINE: Final = re.compile(r"(?m)^[-* \t(]*+[A-Ha-h][.)].*")
_TYPED_QUESTION: Final = re.compile(r"(?im)^[-*# \t(]*+(?:(?:b|q?\d+)[.)]|question \d|answer:)")


def is_gift(text: str) -> bool:
    """Return whether a text is GIFT, and not a typed test that has braces in its code or formulas."""
    typed = len(_TYPED_QUESTION.findall(text))
    if not typed:
        return bool(_SYNTAX.search(text) or re.search(r"\}\s*\Z|\{\s*\}", text))
    return 2 * len(_SYNTAX.findall(_LETTERED_LINE.sub("", text))) > typed


def read_gift(text: str, find_file: FileFinder) -> Iterator[ConvertedItem]:
    lines: list[str] = []
    category = ""
    start = 1
    for number, line in enumerate([*text.split("\n"), ""], 1):
        if lines and (not line.strip() or (re.search(r"(?<!\\)\}$", lines[-1]) and _HEADING.match(line))):
            yield convert_item(
                source_label(lines[0], start), partial(_read_question, "\n".join(lines), category), find_file
            )
            lines = []
        if line.strip().startswith("$CATEGORY:"):
            category = moodle_category(line.partition(":")[2])
        elif line.strip() and not line.strip().startswith("//"):
            start = start if lines else number
            lines.append(line.rstrip())


def _read_question(source: str, category: str, texts: TextImporter) -> QuizItem:
    source = re.sub(r"\\([\\:#={}~n])", lambda match: _PARKED[match[1]], source.strip())
    name = ""
    if re.search(rf"{_PARKED['n']}(eq|abla|otin)\b", source):
        texts.notes.append(_("In GIFT, \\n is a line break. Check the formulas."))
    if title := re.match(r"::(.*?)::", source, re.DOTALL):
        name = title[1].translate(_RESTORED)
        source = source[title.end() :]
    parser = _GiftParser(texts, source)
    text, body = parser.question(source)
    if isinstance(body, TextOnly):
        texts.notes.append(_("It has no answers in braces, so it became a text-only item."))
    return QuizItem(texts.or_title(parser.text(text), name), body, 100, name, category, parser.feedback)


class _GiftParser:
    def __init__(self, texts: TextImporter, source: str) -> None:
        self._texts = texts
        self._format = match[1] if (match := _FORMAT.match(source)) else "moodle"
        self.feedback = ""

    def text(self, source: str) -> str:
        match = _FORMAT.match(source)
        return self._texts.convert(
            source[match.end() if match else 0 :].translate(_RESTORED), match[1] if match else self._format
        )

    def question(self, source: str) -> tuple[str, AnyBody]:
        parts = _GAP.split(source)
        around = parts[::2]
        gaps = parts[1::2]
        if gaps and len(CLOZE.findall(source)) == len(gaps):
            return read_cloze(source.translate(_RESTORED), self._texts)
        if re.search(r"[{}]", "".join(around)) or (
            len(gaps) > 1
            and (re.search(r"\n\s*::", source) or not all(re.match(r"\s*[=~#]", gap) for gap in gaps))
        ):
            raise InvalidItemError(
                _("The braces do not enclose one set of answers"),
                hint=_("Put a backslash before other braces, and empty lines only between questions."),
            )
        if not gaps:
            return source, TextOnly()
        if len(gaps) == 1:
            return "_____".join(around) if around[1].strip() else around[0], self._body(gaps[0])
        text = around[0]
        blanks = []
        for body, after in zip(map(self._body, gaps), around[1:], strict=True):
            if not isinstance(body, ShortAnswer | Numeric | SingleChoice):
                raise unsupported(f"{_(FillInBlanks.LABEL)} + {_(body.LABEL)}")
            blanks.append(Blank(body))
            text += blank_marker(len(blanks)) + after
        return text, FillInBlanks(tuple(blanks))

    def _body(self, source: str) -> AnyBody:
        source, _separator, feedback = map(str.strip, source.partition("####"))
        self.feedback = f"{self.feedback}\n\n{self.text(feedback)}".strip()
        if not source:
            return Essay()
        if source.startswith("#"):
            return decimal_question(map(read_numeric_answer, self._answers(source[1:])))
        if "~" in source:
            answers = self._answers(re.sub(r"~=(?=\s*[^\s~])", "=", source), unmarked=0)
            options = tuple(replace(answer, text=self.text(answer.text)) for answer in answers)
            if sum(option.credit == FULL_CREDIT for option in options) > 1:
                self._texts.notes.append(
                    _("Several options earn full credit. Check for a = that needs a backslash.")
                )
            return SingleChoice(options) if "=" in source else MultipleChoice(options)
        if "=" in source and "->" in source:
            sides = (part.split("->", 1) for part in source.split("=") if part.strip())
            return moodle_matching([MatchingPair(self.text(left), self.text(right)) for left, right in sides])
        key, wrong, right, *_rest = map(str.strip, [*source.split("#", 2), "", ""])
        if key in ("T", "TRUE"):
            return TrueFalse(True, self.text(right), self.text(wrong))
        if key in ("F", "FALSE"):
            return TrueFalse(False, self.text(wrong), self.text(right))
        return moodle_short_answer(self._answers(source))

    def _answers(self, source: str, unmarked: int = FULL_CREDIT) -> list[WeightedAnswer]:
        answers = []
        for marker, percent, rest in re.findall(r"(?:([=~])|\A)\s*(?:%(-?[\d.,]+)%)?([^=~]*)", source):
            if rest.strip():
                text, _hash, feedback = rest.partition("#")
                credit = (
                    percent_credit(percent) if percent else {"=": FULL_CREDIT, "~": 0, "": unmarked}[marker]
                )
                answers.append(WeightedAnswer(text.strip().translate(_RESTORED), credit, self.text(feedback)))
        return answers
