"""Reads Moodle XML (https://docs.moodle.org/en/Moodle_XML_format), with Moodle's defaults."""

import base64
import re
from collections.abc import Callable, Iterator, Sequence
from fractions import Fraction
from functools import partial
from typing import Final
from urllib.parse import unquote

from msgspec.structs import replace

from lms_desktop.assessment.items import MARKED_TYPES, AnyBody, PracticeHint, QuizItem
from lms_desktop.assessment.numbers import parse_quantity
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer, require_correct_answer
from lms_desktop.assessment.types.blanks import Blank, FillInBlanks, blank_marker
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.file_upload import FileUpload
from lms_desktop.assessment.types.matching import Matching, MatchingPair
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.numeric import Numeric, NumericUnit, exact_number
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.assessment.types.true_false import TrueFalse
from lms_desktop.i18n import _
from lms_desktop.import_export.questions.cloze import moodle_short_answer, read_cloze, read_numeric_answer
from lms_desktop.import_export.questions.conversion import (
    ConvertedItem,
    convert_item,
    decimal_question,
    map_numeric,
    percent_credit,
    source_label,
    to_hundredths,
    unsupported,
)
from lms_desktop.import_export.questions.html_text import FileFinder, TextImporter
from lms_desktop.import_export.questions.moodle_numeric import read_numeric_settings
from lms_desktop.import_export.questions.xml_tree import Element, child_text, inner_html, require_well_formed

_PENALTY_OF_MAXIMUM: Final = "2"
"""The `unitgradingtype` with which Moodle takes the unit penalty from the maximum (`UNITGRADEDOUTOFMAX`)."""


def read_moodle_xml(root: Element, find_file: FileFinder) -> Iterator[ConvertedItem]:
    category = ""
    for question in root.iter("question"):
        if question.get("type") == "category":
            category = moodle_category(child_text(question, "category/text"))
        else:
            source = source_label(
                child_text(question, "name/text", question.get("title", "")), question.sourceline or 0
            )
            yield convert_item(source, partial(read_moodle_question, question, category), find_file)


def moodle_category(path: str) -> str:
    """Return a Moodle category path without its prefix, such as "$course$/top/".

    Moodle writes a slash within a name as "//". It becomes a division slash (∕), so that it does not split
    the path.
    """
    return re.sub(r"^(\$\w+\$(/|$))?(top(/|$))?", "", path.strip()).replace("//", "\N{DIVISION SLASH}")


def moodle_matching(pairs: Sequence[MatchingPair]) -> Matching:
    """Build a matching question from Moodle's pairs, in which an answer without a prompt is a distractor."""
    return Matching(
        tuple(pair for pair in pairs if pair.prompt),
        tuple(pair.answer for pair in pairs if pair.answer and not pair.prompt),
    )


def read_moodle_question(question: Element, category: str, texts: TextImporter) -> QuizItem:
    require_well_formed(question)
    item = map_numeric(_MoodleParser(question, texts).item(), partial(read_numeric_settings, question))
    return replace(item, category=category)


class _MoodleParser:
    def __init__(self, question: Element, texts: TextImporter) -> None:
        self._question = question
        self._texts = texts
        self._find_in_package = texts.find_file
        self._stem = self._owner = question.find("questiontext")
        self._format = question.xpath("string(questiontext/@format)")
        texts.find_file = self._find_file

    def item(self) -> QuizItem:
        question = self._question
        source = _source(self._stem)
        kind = question.get("type", "")
        points = exact_number(child_text(question, "defaultgrade", "1"))
        body: AnyBody
        if kind in ("cloze", "multianswer"):
            source, body = read_cloze(source, self._texts)
            points = Fraction(sum(blank.weight for blank in body.blanks))
        elif kind in ("gapselect", "ddwtos"):
            source, body = self._drop_downs(source)
        else:
            body = self._body(kind)
        if image := child_text(question, "image_base64"):
            source += f'<p><img src="data:;base64,{image}"></p>'
        general, correct, incorrect = (
            self._text(question.find(f"{name}feedback")) for name in ("general", "correct", "incorrect")
        )
        partly = _source(question.find("partiallycorrectfeedback"))
        is_distinct = partly not in ("", _source(question.find("incorrectfeedback")))
        if is_distinct and isinstance(body, MultipleChoice | Matching | FillInBlanks):
            self._texts.notes.append(_("Partly correct answers get the feedback for incorrect ones."))
        if _source(question.find("responsetemplate")):
            self._texts.notes.append(_("The answer template was left out."))
        name = child_text(question, "name/text")
        text = self._texts.or_title(self._text(self._stem, source), name)
        hundredths = to_hundredths(points, self._texts)
        hints = self._hints(body)
        return QuizItem(text, body, hundredths, name, "", general, correct, incorrect, hints=hints)

    def _hints(self, body: AnyBody) -> tuple[PracticeHint, ...]:
        """Read the question's hints. Empty ones are skipped: they only hold Moodle's own settings."""
        hints = [hint for hint in self._question.findall("hint") if _source(hint)]
        if hints and not isinstance(body, MARKED_TYPES):
            self._texts.notes.append(_("Hints were left out, because this type is not marked automatically."))
            return ()
        return tuple(PracticeHint(text) for text in map(self._text, hints) if text)

    def _body(self, kind: str) -> AnyBody:
        shuffle = self._flag("shuffleanswers", True)
        match kind:
            case "multichoice" if self._flag("single", True):
                return SingleChoice(self._answers(self._text), shuffle)
            case "multichoice" | "multichoiceset":
                return MultipleChoice(self._answers(self._text), shuffle, kind == "multichoiceset")
            case "truefalse":
                true, false = self._answers(_source)
                if true.text.lower() == "false":
                    true, false = false, true
                require_correct_answer((true.credit, false.credit))
                return TrueFalse(true.credit > false.credit, true.feedback, false.feedback)
            case "shortanswer":
                return moodle_short_answer(self._answers(_source), self._flag("usecase", False))
            case "numerical":
                return self._numeric()
            case "matching" | "match" | "ddmatch":
                pairs = self._question.findall("subquestion")
                return moodle_matching(
                    [
                        MatchingPair(self._text(pair), self._text(pair.find("answer"), default="auto"))
                        for pair in pairs
                    ]
                )
            case "essay":
                return self._essay()
            case "description":
                return TextOnly()
        raise unsupported(kind)

    def _essay(self) -> Essay | FileUpload:
        notes = self._text(self._question.find("graderinfo"))
        if child_text(self._question, "responseformat") == "noinline":
            return FileUpload(notes)
        if self._flag("attachmentsrequired", False) and not self._flag("responserequired", True):
            self._texts.notes.append(_("The optional text box was left out."))
            return FileUpload(notes)
        if self._flag("attachments", False):
            self._texts.notes.append(_("Essays take no attachments. Add a file upload question for them."))
        return Essay(notes)

    def _numeric(self) -> Numeric:
        question = self._question
        answers = self._answers(lambda answer: f"{_source(answer)}:{child_text(answer, 'tolerance')}")
        units = tuple(
            NumericUnit(child_text(unit, "unit_name"), child_text(unit, "multiplier", "1"))
            for unit in question.findall("units/unit")
            if child_text(unit, "unit_name")
        )
        penalty = (
            exact_number(child_text(question, "unitpenalty", "0.1"))
            if units and self._flag("unitgradingtype", False)
            else 0
        )
        if units and child_text(question, "showunits") in ("1", "2"):
            self._texts.notes.append(_("Students type the unit instead of choosing it."))
        if self._flag("unitsleft", False) and not all(parse_quantity(f"{unit.name}1") for unit in units):
            self._texts.notes.append(_("Students type the unit after the number."))
        has_partial_credit = any(0 < answer.credit < FULL_CREDIT for answer in answers)
        if penalty and has_partial_credit and child_text(question, "unitgradingtype") == _PENALTY_OF_MAXIMUM:
            self._texts.notes.append(
                _("The unit penalty is a share of the answer's credit, not of all points.")
            )
        body = decimal_question(map(read_numeric_answer, answers))
        return replace(body, units=units, unit_penalty=round(penalty * FULL_CREDIT))

    def _drop_downs(self, source: str) -> tuple[str, FillInBlanks]:
        choices = [
            (child_text(choice, "group"), self._text(choice, default="auto"))
            for choice in self._question.xpath("selectoption | dragbox")
        ]
        if self._question.get("type") == "ddwtos":
            self._texts.notes.append(_("Drag and drop was replaced with drop-downs."))
        blanks = []

        def extract(match: re.Match[str]) -> str:
            key = choices[int(match[1]) - 1]
            options = (
                WeightedAnswer(text, FULL_CREDIT * (text == key[1]))
                for group, text in dict.fromkeys(choices)
                if group == key[0]
            )
            blanks.append(Blank(SingleChoice(tuple(options), self._flag("shuffleanswers", True))))
            return blank_marker(len(blanks))

        return re.sub(r"\[\[([1-9]\d*)\]\]", extract, source), FillInBlanks(tuple(blanks))

    def _answers(self, read: Callable[[Element], str]) -> tuple[WeightedAnswer, ...]:
        """Read the question's answers. Like Moodle, skip the empty ones left by unused rows of its form."""
        answers = (
            WeightedAnswer(
                read(answer),
                percent_credit(answer.get("fraction") or "0"),
                self._text(answer.find("feedback")),
            )
            for answer in self._question.findall("answer")
        )
        return tuple(answer for answer in answers if answer.text or answer.credit > 0)

    def _flag(self, name: str, default: bool) -> bool:
        return child_text(self._question, name, str(default)).lower() not in ("0", "false")

    def _text(self, element: Element, source: str = "", default: str = "") -> str:
        if element is None:
            return ""
        self._owner = element
        return self._texts.convert(source or _source(element), element.get("format", default or self._format))

    def _find_file(self, url: str) -> bytes | None:
        """Return the content of the embedded or packaged file that a URL names, or None.

        The current text's own files are searched first, because two options may each have an "image.png".
        """
        path = unquote(url.partition("?")[0]).removeprefix("@@PLUGINFILE@@")
        for file in (*self._owner.findall("file"), *self._question.iter("file")):
            if path in (file.get("path", "/") + file.get("name", ""), "/" + file.get("name", "")):
                return base64.b64decode(file.text or "")
        return self._find_in_package(url)


def _source(element: Element) -> str:
    if element is None:
        return ""
    text = element.find("text")
    return (element.text or "" if text is None else inner_html(text, is_escaped=True)).strip()
