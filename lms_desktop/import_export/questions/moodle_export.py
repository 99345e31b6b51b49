"""Writes Moodle XML, and reports whatever Moodle cannot represent."""

import base64
import re
from collections.abc import Iterable
from fractions import Fraction
from html import escape

from lxml import etree
from msgspec.structs import replace

from lms_desktop.assessment.items import PracticeHint, QuizItem, used_images
from lms_desktop.assessment.numbers import format_number
from lms_desktop.assessment.text import item_html, needs_rich_text
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.base import (
    FULL_CREDIT,
    STANDARD_CREDITS,
    ChoiceBody,
    InvalidItemError,
    ItemBody,
    WeightedAnswer,
    credit_fraction,
)
from lms_desktop.assessment.types.blanks import BLANK_MARKER, FillInBlanks, blank_marker
from lms_desktop.assessment.types.categorisation import Categorisation
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.file_upload import FileUpload
from lms_desktop.assessment.types.matching import Matching, MatchingPair
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.numeric import ANY_NUMBER, Numeric, NumericAnswer, exact_number
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.assessment.types.true_false import TrueFalse
from lms_desktop.i18n import _
from lms_desktop.import_export.questions.conversion import ConvertedItem, map_numeric, unsupported
from lms_desktop.import_export.questions.html_text import with_mathjax_delimiters
from lms_desktop.import_export.questions.moodle_numeric import write_numeric_settings
from lms_desktop.import_export.questions.xml_tree import Element, xml_characters


class MoodleExport:
    """Builds one Moodle XML file. `report` lists the questions that had to be changed or left out."""

    def __init__(self) -> None:
        self._root = etree.Element("quiz")
        self._category = ""
        self.report: list[ConvertedItem] = []

    def add(self, items: Iterable[QuizItem]) -> None:
        for item in items:
            if item.category != self._category:
                self._category = item.category
                path = f"$course$/top/{item.category}".rstrip("/").replace("\N{DIVISION SLASH}", "//")
                _add(_add(_add(self._root, "question", type="category"), "category"), "text", path)
            writer = _MoodleWriter(item)
            try:
                self._root.append(writer.write())
            except InvalidItemError as error:
                self.report.append(ConvertedItem(item.title, None, (str(error),)))
            if writer.notes:
                self.report.append(ConvertedItem(item.title, item, tuple(dict.fromkeys(writer.notes))))

    def to_bytes(self) -> bytes:
        return bytes(etree.tostring(self._root, encoding="UTF-8", xml_declaration=True, pretty_print=True))


def _add(parent: Element, tag: str, text: object = "", **attributes: str) -> Element:
    child = etree.SubElement(parent, tag, attributes)
    child.text = xml_characters(str(text)) or None
    return child


def _number(text: str) -> str:
    return (
        text
        if text == ANY_NUMBER or re.fullmatch(r"-?[0-9]+(\.[0-9]+)?(e-?[0-9]+)?", text)
        else format_number(exact_number(text))
    )


def _percent(credit: int) -> str:
    return format_number(Fraction(credit * 100, FULL_CREDIT))


def _pattern(body: ShortAnswer, answer: WeightedAnswer) -> str:
    return answer.text if body.wildcards else answer.text.replace("*", r"\*")


def _escape_cloze(html: str) -> str:
    """Escape the characters that are special in a Moodle cloze answer, as HTML entities.

    Entities work because Moodle decodes them after splitting the answers. It has no backslash escape for a
    tilde.
    """
    return re.sub(r'[}~]|(?<!&)#|\\(?=[/"]|$)', lambda match: f"&#{ord(match[0])};", html)


class _MoodleWriter:
    def __init__(self, item: QuizItem) -> None:
        self._item = item
        self._question = etree.Element("question")
        self.notes: list[str] = []

    def write(self) -> Element:
        item = map_numeric(self._item.with_attribution_in_text(), self._note_numeric_settings)
        question = self._question
        text = self._html(item.text)
        _add(_add(question, "name"), "text", item.title)
        self._rich(
            question,
            "questiontext",
            self._cloze(text, item.body) if isinstance(item.body, FillInBlanks) else text,
        )
        _add(question, "defaultgrade", format_number(Fraction(item.points, 100)))
        feedback = {
            "general": item.feedback,
            "correct": item.correct_feedback,
            "partiallycorrect": item.incorrect_feedback,
            "incorrect": item.incorrect_feedback,
        }
        for name, text in feedback.items():
            self._rich(question, f"{name}feedback", self._html(text))
        question.set("type", self._body(item.body))
        if (item.correct_feedback or item.incorrect_feedback) and question.get("type") not in (
            "multichoice",
            "matching",
        ):
            self.notes.append(
                _("Moodle ignores feedback for correct and incorrect answers in this question type.")
            )
        if getattr(item.body, "all_or_nothing", False):
            self.notes.append(_("Moodle will give partial credit."))
        for hint in item.hints:
            self._hint(hint)
        if item.hints and isinstance(item.body, TrueFalse):
            self.notes.append(_("Moodle ignores hints in this question type."))
        if item.skills:
            self.notes.append(_("Skills were left out."))
        if self._item.attribution:
            self.notes.append(_("The source and licence were added to the question text."))
        return question

    def _hint(self, hint: PracticeHint) -> None:
        title = f"<p><strong>{escape(hint.title, quote=False)}</strong></p>" if hint.title else ""
        html = title + self._html(BLANK_MARKER.sub("…", hint.text))
        if hint.body is not None:
            self.notes.append(_("Sub-questions became hints, without their answers."))
        if isinstance(hint.body, ChoiceBody):
            # Sort the options, so that their order does not reveal the correct one.
            options = sorted(self._inline(option.text) for option in hint.body.options)
            html += "<ul>" + "".join(f"<li>{option}</li>" for option in options) + "</ul>"
        self._rich(self._question, "hint", html)

    def _body(self, body: ItemBody) -> str:  # noqa: C901 - one case per question type
        """Write the answers and return Moodle's name for the type."""
        match body:
            case SingleChoice() | MultipleChoice():
                self._choice(body)
                return "multichoice"
            case TrueFalse():
                self._answer("true", FULL_CREDIT * body.answer, body.true_feedback)
                self._answer("false", FULL_CREDIT * (not body.answer), body.false_feedback)
                return "truefalse"
            case ShortAnswer():
                self._short_answer(body)
                return "shortanswer"
            case Algebraic():
                self.notes.append(
                    _("Moodle will accept only the listed answers, not equivalent expressions.")
                )
                return self._body(ShortAnswer(body.answers, case_sensitive=True))
            case Numeric():
                self._numeric(body)
                return "numerical"
            case Categorisation():
                self.notes.append(
                    _("It became a matching question, in which each item earns an equal share.")
                )
                return self._body(body.as_matching())
            case Matching():
                self._matching(body)
                return "matching"
            case Essay() | FileUpload():
                self._essay(body)
                return "essay"
            case FillInBlanks():
                return "cloze"
            case TextOnly():
                return "description"
        raise unsupported(_(body.LABEL))

    def _choice(self, body: SingleChoice | MultipleChoice) -> None:
        self._set(single=str(isinstance(body, SingleChoice)).lower(), shuffleanswers=int(body.shuffle))
        for option in body.options:
            self._answer(self._html(option.text), option.credit, option.feedback, "html")

    def _note_accents(self, body: ShortAnswer) -> None:
        if body.ignore_accents:
            self.notes.append(_("Moodle does not ignore accents, so list each spelling that you accept."))

    def _short_answer(self, body: ShortAnswer) -> None:
        self._note_accents(body)
        self._set(usecase=int(body.case_sensitive))
        for answer in body.answers:
            self._answer(_pattern(body, answer), answer.credit, answer.feedback)

    def _matching(self, body: Matching) -> None:
        self._set(shuffleanswers=1)
        for pair in (*body.pairs, *(MatchingPair("", text) for text in body.distractors)):
            subquestion = self._rich(self._question, "subquestion", self._html(pair.prompt))
            _add(_add(subquestion, "answer"), "text", self._inline(pair.answer))
            if needs_rich_text(pair.answer):
                self.notes.append(_("Moodle shows matching answers as plain text."))

    def _essay(self, body: Essay | FileUpload) -> None:
        if isinstance(body, FileUpload):
            self._set(responseformat="noinline", responserequired=0, attachments=-1, attachmentsrequired=1)
        else:
            self._set(responseformat="editor", responserequired=1, attachments=0, attachmentsrequired=0)
        self._rich(self._question, "graderinfo", self._html(body.grading_notes))

    def _note_numeric_settings(self, body: Numeric, blank: int) -> Numeric:
        """Return a numeric question reduced to what Moodle supports, and note what was lost.

        The full settings are written to an element that Moodle ignores, so that this app can import them
        again.
        """
        simplified = replace(body.with_ranges_only(), form="decimal")
        if body.form == "digits":
            self.notes.append(_("Moodle will also accept scientific notation."))
        if body.significant_figures:
            self.notes.append(_("Significant figures became a tolerance, and are not counted."))
        if body.is_percentage or body.percent_is_hundredths:
            self.notes.append(_("Moodle does not read percent signs."))
        if body != simplified or body.is_percentage or (blank and body.units):
            write_numeric_settings(self._question, body, blank)
        return simplified

    def _numeric(self, body: Numeric) -> None:
        for answer in body.answers:
            _add(
                self._answer(_number(answer.value), answer.credit, answer.feedback),
                "tolerance",
                self._tolerance(answer),
            )
        if body.units:
            units = _add(self._question, "units")
            for unit in sorted(body.units, key=lambda unit: exact_number(unit.multiplier) != 1):
                element = _add(units, "unit")
                _add(element, "multiplier", _number(unit.multiplier))
                _add(element, "unit_name", unit.name)
        self._set(
            unitgradingtype=int(bool(body.units and body.unit_penalty)),
            unitpenalty=body.unit_penalty / FULL_CREDIT,
            showunits=0 if body.units else 3,
        )

    def _tolerance(self, answer: NumericAnswer) -> str:
        if answer.excludes_lower or answer.excludes_upper:
            self.notes.append(_("Moodle will also accept both ends of the range."))
        return _number(answer.tolerance)

    def _cloze(self, html: str, body: FillInBlanks) -> str:
        total = sum(blank.weight for blank in body.blanks)
        scale = Fraction(self._item.points, 100 * total)
        if not scale or any((blank.weight * scale).denominator > 1 for blank in body.blanks):
            scale = Fraction(1)
            self.notes.append(
                _("Moodle needs whole points per blank, so the points possible will be {points}.").format(
                    points=total
                )
            )
        for number, blank in enumerate(body.blanks, 1):
            kind, answers = self._blank(blank.body)
            parts = (
                f"%{_percent(credit)}%{_escape_cloze(text)}#{_escape_cloze(self._inline(feedback))}".removesuffix(
                    "#"
                )
                for text, credit, feedback in answers
            )
            html = html.replace(blank_marker(number), f"{{{blank.weight * scale}:{kind}:{'~'.join(parts)}}}")
        return html

    def _blank(self, body: ShortAnswer | Numeric | SingleChoice) -> tuple[str, list[tuple[str, int, str]]]:
        if isinstance(body, SingleChoice):
            kind = (
                "MC" + "V" * any(needs_rich_text(option.text) for option in body.options) + "S" * body.shuffle
            )
            return kind, [(self._inline(key.text), key.credit, key.feedback) for key in body.options]
        if isinstance(body, ShortAnswer):
            self._note_accents(body)
            kind = "SAC" if body.case_sensitive else "SA"
            return kind, [
                (escape(_pattern(body, key), quote=False), key.credit, key.feedback) for key in body.answers
            ]
        if body.units:
            self.notes.append(_("Moodle has no units in blanks, so they were left out."))
        return "NM", [
            (f"{_number(key.value)}:{self._tolerance(key)}".removesuffix(":0"), key.credit, key.feedback)
            for key in body.answers
        ]

    def _answer(self, text: str, credit: int, feedback: str, text_format: str = "plain_text") -> Element:
        nearest = min(STANDARD_CREDITS, key=lambda standard: abs(standard - credit))
        if credit_fraction(nearest) != credit_fraction(credit):
            self.notes.append(
                _("A credit of {old}% became {new}%, the nearest that Moodle accepts.").format(
                    old=_percent(credit), new=_percent(nearest)
                )
            )
        answer = self._rich(self._question, "answer", text)
        answer.attrib.update({"fraction": _percent(nearest), "format": text_format})
        self._rich(answer, "feedback", self._html(feedback))
        return answer

    def _set(self, **values: object) -> None:
        for tag, value in values.items():
            _add(self._question, tag, value)

    def _html(self, text: str) -> str:
        html = with_mathjax_delimiters(item_html(text))
        for image in self._item.images:
            html = html.replace(f'"{image.name}"', f'"@@PLUGINFILE@@/{image.name}"')
        return html

    def _inline(self, text: str) -> str:
        html = self._html(text)
        return re.sub("</?(p|div)>", "", html) if html.count("<p>") == 1 else html

    def _rich(self, parent: Element, tag: str, html: str) -> Element:
        element = _add(parent, tag, format="html")
        _add(element, "text", html)
        for image in used_images(self._item.images, [html]):
            _add(
                element,
                "file",
                base64.b64encode(image.data).decode(),
                name=image.name,
                path="/",
                encoding="base64",
            )
        return element
