"""Reads QTI 1.2, including Canvas and Common Cartridge exports.

Canvas does not score by the conditions that it exports, so its `question_type` takes precedence over them.
"""

import operator
import re
from collections.abc import Callable
from fractions import Fraction
from functools import cached_property
from html import escape
from typing import Final, Literal

from msgspec.structs import replace

from lms_desktop.assessment.items import AnyBody, QuizItem
from lms_desktop.assessment.numbers import LEADING_NAME, last_place, parse_quantity
from lms_desktop.assessment.types.base import require_correct_answer
from lms_desktop.assessment.types.blanks import blank_marker
from lms_desktop.assessment.types.categorisation import Categorisation, Category
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.file_upload import FileUpload
from lms_desktop.assessment.types.numeric import NumericAnswer, exact_number, require_unambiguous
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.i18n import _
from lms_desktop.import_export.questions.conversion import (
    decimal_question,
    margin_answer,
    range_answer,
    rounding_digits,
    to_hundredths,
    unsupported,
)
from lms_desktop.import_export.questions.html_text import TextImporter, text_to_html
from lms_desktop.import_export.questions.qti12_dialects import (
    declared_type,
    declares_automatic_marking,
    qti_metadata,
    standardise_item,
)
from lms_desktop.import_export.questions.qti_scoring import (
    Interaction,
    Selection,
    derive_item,
    note_lost_feedback,
    without_marking,
)
from lms_desktop.import_export.questions.xml_tree import Element, child_text, inner_html, require_well_formed

_COMPARISONS: Final = {
    "vargt": operator.gt,
    "vargte": operator.ge,
    "varlt": operator.lt,
    "varlte": operator.le,
}
_ACTIONS: Final[dict[str, Callable[[Fraction, Fraction], Fraction]]] = {
    "set": lambda _old, new: new,
    "add": operator.add,
    "subtract": operator.sub,
    "multiply": operator.mul,
    "divide": operator.truediv,
}
_CANVAS_KINDS: Final[dict[str, Literal["single", "multiple", "text", "number"]]] = {
    "multiple_choice_question": "single",
    "true_false_question": "single",
    "multiple_dropdowns_question": "single",
    "matching_question": "single",
    "multiple_answers_question": "multiple",
    "short_answer_question": "text",
    "fill_in_multiple_blanks_question": "text",
    "numerical_question": "number",
}
_UNSCORED: Final[dict[str, Essay | FileUpload | TextOnly]] = {
    "essay_question": Essay(),
    "cc.essay.v0p1": Essay(),
    "file_upload_question": FileUpload(),
    "File Upload": FileUpload(),
    "assFileUpload": FileUpload(),
    "text_only_question": TextOnly(),
}
_NAMED_BLANKS: Final = (
    *("fill_in_multiple_blanks_question", "multiple_dropdowns_question"),  # Canvas
    *("Fill in the Blank Plus", "Jumbled Sentence"),  # Blackboard
)
_SHOWN_TEXTS: Final = (
    "presentation//*[self::mattext or self::matemtext or self::mat_formattedtext][not(ancestor::altmaterial)]"
    "[not(../parent::response_lid)]"  # the name of a blank
)
_BLANK_NAME: Final = re.compile(r"\[[\w -]+\]|`\w+`|##ANSWER\d+##")
_CERTAINLY_HTML: Final = re.compile(r"\A\s*<(p|div)[ >].*</(p|div|[ou]l|table)>|<math xmlns=", re.DOTALL)


def read_qti12_item(item: Element, texts: TextImporter) -> QuizItem:
    require_well_formed(item)
    _correct_text_types(item)
    standardise_item(item, texts.notes)
    texts.expected += (_BLANK_NAME.sub(" ", "".join(text.itertext())) for text in item.xpath(_SHOWN_TEXTS))
    return _Qti12Parser(item, texts).read()


def _correct_text_types(item: Element) -> None:
    """Correct the `texttype` of HTML that an exporter has labelled as plain text.

    This is judged by the question's text and not by its options, because an option may show HTML source on
    purpose.
    """
    stems = item.xpath("(presentation | presentation/flow)/material/mattext[@texttype='text/plain']/text()")
    is_mislabelled = any(map(_CERTAINLY_HTML.search, stems))
    for element in item.xpath(".//mattext[@texttype='text/plain'][text()]"):
        text = element.text or ""
        if is_mislabelled or "<math xmlns=" in text:
            element.set("texttype", "text/html" if _CERTAINLY_HTML.search(text) else "")


class _Qti12Parser:
    def __init__(self, item: Element, texts: TextImporter) -> None:
        self._item = item
        self._texts = texts
        self._type = qti_metadata(item, "question_type")
        self._is_all_or_nothing = item.xpath(
            "normalize-space(.//*[fieldlabel = 'scoring_algorithm']/fieldentry) = 'AllOrNothing'"
        )
        self._conditions = item.xpath("resprocessing[1]/respcondition")
        variables = item.xpath("resprocessing[1]//decvar[@varname='SCORE']") or item.findall(".//decvar")
        self._variable = dict(variables[0].attrib) if variables else {}
        self._feedback = {
            element.get("ident"): texts.convert(_html(element)) for element in item.findall("itemfeedback")
        }
        self._inputs = item.xpath(
            "presentation//*[starts-with(name(), 'response_')]"
            "[not(self::response_label | self::response_na | self::response_extension)]"
        )
        self._label_texts = {
            label.get("ident"): child_text(label, ".//mattext") for label in item.iter("response_label")
        }
        self._parts: dict[str, Interaction] = {}

    def read(self) -> QuizItem:
        item = self._item
        texts = self._texts
        if self._type == "categorization_question":
            result = self._with_feedback(self._categorisation())
            best = Fraction(1)
        elif self._type == "calculated_question" and item.find(".//var_set") is not None:
            result = self._with_feedback(self._first_variant())
            best = Fraction(1)
        elif self._type and self._type not in (*_CANVAS_KINDS, *_UNSCORED):
            raise unsupported(self._type)
        elif (body := self._unscored_body()) is not None:
            feedback = "\n\n".join(dict.fromkeys(filter(None, self._feedback.values())))
            gaps = {element: _with_gap(element, "_____") for element in filter(_is_within_text, self._inputs)}
            result = QuizItem(texts.convert(_html(item.find("presentation"), gaps)), body, feedback=feedback)
            best = exact_number(self._variable.get("maxvalue", "1"))
        else:
            if self._type == "matching_question":  # Canvas exports the unused rows of its form
                self._inputs = [element for element in self._inputs if _html(element).strip()]
            self._parts = {element.get("ident"): self._interaction(element) for element in self._inputs}
            result, best = derive_item(self._text(), list(self._parts.values()), self._process, texts)
            note_lost_feedback(result, self._feedback.values(), texts)
            self._note_unequal_points()
        declared = (
            item.xpath("string(../selection_ordering//points_per_item)").strip(),
            *(qti_metadata(item, name) for name in ("points_possible", "cc_weighting", "qmd_weighting")),
            child_text(item, "itemmetadata/qmd_absolutescore_max"),
            self._variable.get("maxvalue", "1")
            if self._type and self._variable.get("maxvalue") != "100"
            else "",
        )
        points = next(map(exact_number, filter(None, declared)), Fraction(1) if best == 100 else best)
        name = item.get("title", "")
        return replace(
            result,
            text=texts.or_title(result.text, name),
            points=to_hundredths(points, texts),
            name="" if name == "Question" else name,
            category=_category(item),
        )

    def _note_unequal_points(self) -> None:
        """Report that `_canvas_share` ignores the points of each typed answer, if they differ."""
        if self._type not in ("short_answer_question", "numerical_question"):
            return
        awards = {self._apply(condition, Fraction(0)) for condition in self._conditions}
        if sum(award > 0 for award in awards) > 1:
            self._texts.notes.append(_("The answers had different points. Each now earns full credit."))

    def _categorisation(self) -> QuizItem:
        """Read a Canvas categorisation question.

        Canvas writes each category as an input that lists all items, with a scoring condition that names the
        right ones.
        """
        convert = self._texts.convert
        labels = {label.get("ident"): _html(label) for label in self._item.iter("response_label")}
        items = {name: convert(html) for name, html in labels.items()}
        path = (
            "resprocessing/respcondition[setvar > 0]//varequal[@respident=$name][not(ancestor::not)]/text()"
        )
        categories = []
        for element in self._inputs:
            members = (items[key.strip()] for key in self._item.xpath(path, name=element.get("ident")))
            categories.append(Category(convert(_html(element)), tuple(dict.fromkeys(members))))
        require_correct_answer(len(category.items) for category in categories)
        distractors = set(items.values()).difference([""], *(category.items for category in categories))
        return QuizItem(
            convert(_html(self._item.find("presentation"), dict.fromkeys(self._inputs, ""))),
            Categorisation(
                tuple(categories),
                tuple(sorted(distractors)),
                by_category=True,
                all_or_nothing=self._is_all_or_nothing,
            ),
        )

    def _first_variant(self) -> QuizItem:
        """Convert a Canvas formula question to a numeric one, using its first exported set of values."""
        variant = self._item.find(".//var_set")
        html = _html(self._item.find("presentation"))
        for variable in variant.findall("var"):
            for pattern in ("[{}]", "`{}`"):
                html = html.replace(pattern.format(variable.get("name")), child_text(variable, "."))
        value = exact_number(child_text(variant, "answer"))
        tolerance = child_text(self._item, ".//answer_tolerance", "0")
        is_relative = "%" in tolerance or self._item.xpath(".//answer_tolerance/@margin_type = 'percent'")
        answer = margin_answer(value, exact_number(tolerance.rstrip("%")), is_relative=is_relative)
        self._texts.notes.append(_("Every student gets the same numbers instead of random ones."))
        return QuizItem(self._texts.convert(html), decimal_question([answer]))

    def _with_feedback(self, item: QuizItem) -> QuizItem:
        item = replace(
            item,
            feedback=self._feedback.get("general_fb", ""),
            correct_feedback=self._feedback.get("correct_fb", ""),
            incorrect_feedback=self._feedback.get("general_incorrect_fb", ""),
        )
        note_lost_feedback(item, self._feedback.values(), self._texts)
        return item

    def _unscored_body(self) -> AnyBody | None:
        """Return the body of a text or of a question that is graded by hand. None for any other item."""
        kind = self._type or declared_type(self._item)
        tests = self._item.xpath("resprocessing//conditionvar//*[@respident]")
        body = _UNSCORED.get(kind)
        if body is None and not self._type:
            body = self._unscored_by_inputs(has_key=bool(tests))
        if body is None:
            return None
        if isinstance(body, Essay):  # Brightspace's model answer
            body = Essay(self._texts.convert(_html(self._item.find("answer_key"))))
        if tests or declares_automatic_marking(self._item):
            keys = [
                child_text(test, ".")
                for element in self._inputs
                for test in self._find_tests(element.get("ident", ""))[1]
            ]
            if isinstance(body, TextOnly) and kind:
                raise unsupported(kind)
            return without_marking(body, keys, self._texts)
        return body

    def _unscored_by_inputs(self, *, has_key: bool) -> Essay | TextOnly | None:
        if not self._inputs:
            return TextOnly()
        field = self._inputs[0].find("render_fib")
        if len(self._inputs) > 1 or field is None:
            return None
        return Essay() if not has_key or int(field.get("rows") or 1) > 1 else None

    def _interaction(self, element: Element) -> Interaction:
        _require_supported_input(element)
        part = Interaction(element.get("ident"), "text", shuffle=self._is_shuffled(element))
        tests, rewarded = self._find_tests(part.identifier)
        part.correct = tuple(dict.fromkeys(child_text(test, ".") for test in rewarded))
        labels = _option_labels(element, part.correct)
        if self._type:
            part.kind = _CANVAS_KINDS[self._type]
        elif labels:
            part.kind = "multiple" if element.get("rcardinality", "").lower() == "multiple" else "single"
        elif _takes_number(element, tests, part.correct):
            part.kind = "number"
        if part.kind == "number":
            part.ranges = list(dict.fromkeys(map(_range, rewarded if self._type else tests)))
            part.figures = _common_figures(rewarded)
        elif part.kind != "text":
            part.options = self._convert_labels(labels)
        elif labels:
            self._read_canvas_blank(part, element, labels)
        else:
            part.keys = list(dict.fromkeys(child_text(test, ".") for test in tests))
        _require_supported_scoring(element)
        return part

    def _is_shuffled(self, element: Element) -> bool:
        if element.xpath(".//response_label[@rshuffle='No']"):
            return False
        if self._type and not element.xpath("*/@shuffle"):  # Canvas leaves it to the quiz
            return True
        return bool(element.xpath("render_choice[@shuffle='Yes' or @shuffle='yes']"))

    def _find_tests(self, identifier: str) -> tuple[list[Element], list[Element]]:
        """Return the scoring rules' comparisons on one input, and the subset that earns points.

        Negated comparisons are left out.
        """
        path = "conditionvar//*[@respident=$name or ($only and @respident)][count(ancestor::not) mod 2 = 0]"
        tests: list[Element] = []
        rewarded: list[Element] = []
        for condition in self._conditions:
            matches = condition.xpath(path, name=identifier, only=len(self._inputs) == 1)
            tests += matches
            if self._apply(condition, Fraction(0)) > 0:
                rewarded += matches
        return tests, rewarded

    def _convert_labels(self, labels: dict[str, str]) -> dict[str, str]:
        return {name: self._texts.convert(html) for name, html in labels.items()}

    def _read_canvas_blank(self, part: Interaction, element: Element, labels: dict[str, str]) -> None:
        """Fill `part` from a Canvas blank, which is either typed or a drop-down.

        Canvas writes the accepted texts of a typed blank as options too, so `answer_type` decides.
        """
        if element.xpath(".//*[@answer_type and @answer_type != 'openEntry']"):
            part.kind = "single"
            part.options = self._convert_labels(labels)
        else:
            part.keys = [child_text(label, ".//mattext") for label in element.iter("response_label")]
            part.correct = tuple(filter(None, part.keys))

    def _text(self) -> str:
        """Return the question text, with a marker for each input unless there is just one at the end."""
        presentation = self._item.find("presentation")
        declares_named_blanks = (self._type or declared_type(self._item)) in _NAMED_BLANKS
        # Some tools declare Canvas's type, but put each input in its sentence as the standard does.
        has_named_blanks = declares_named_blanks and not any(map(_is_within_text, self._inputs))
        markers = {element: blank_marker(number) for number, element in enumerate(self._inputs, 1)}
        html = _html(presentation, dict.fromkeys(markers, ""))
        if self._type == "matching_question":
            for element, part in zip(self._inputs, self._parts.values(), strict=True):
                part.label = self._texts.convert(_html(element))
        elif has_named_blanks or "##ANSWER1##" in html:
            for number, (element, marker) in enumerate(markers.items(), 1):
                names = (
                    f"[{child_text(element, 'material/mattext')}]",
                    f"[{element.get('ident', '').removeprefix('response_')}]",
                    f"##ANSWER{number}##",
                )
                name = next(filter(html.__contains__, names), "")
                html = html.replace(name, marker, 1) if name else f"{html}<p>{_html(element)} {marker}</p>"
        elif len(markers) > 1 or any(map(_is_within_text, markers)):
            html = _html(
                presentation, {element: _with_gap(element, marker) for element, marker in markers.items()}
            )
        else:
            html = _html(presentation)
        return self._texts.convert(html)

    def _process(self, responses: dict[str, Selection]) -> tuple[Fraction, list[str]]:
        score = exact_number(self._variable.get("defaultval") or "0")
        shown = ["general_fb"]
        matched = False
        for condition in self._conditions:
            if all(
                self._holds(test, responses, matched and not self._type)
                for test in condition.findall("conditionvar")
            ):
                matched |= condition.find("conditionvar/other") is None
                score = self._apply(condition, score)
                shown += [link.get("linkrefid") for link in condition.findall("displayfeedback")]
                if condition.get("continue", "Yes" if len(self._parts) > 1 else "No").lower() == "no":
                    break
        if self._type:
            score = self._canvas_share(responses)
            shown = [name for name in shown if name not in ("correct_fb", "general_incorrect_fb")]
            shown.append("correct_fb" if score == 1 else "general_incorrect_fb")
        else:
            for name, clamp in (("minvalue", max), ("maxvalue", min)):
                score = (
                    clamp(score, exact_number(self._variable[name])) if self._variable.get(name) else score
                )
        shown += self._item.xpath("itemfeedback[solution]/@ident")
        return score, [self._feedback[name] for name in shown if self._feedback.get(name)]

    def _canvas_share(self, responses: dict[str, Selection]) -> Fraction:
        """Return the share of the points that Canvas gives, from 0 to 1."""
        if self._option_points:
            chosen = (option for selection in responses.values() for option in selection)
            points = sum(self._option_points.get(option, 0) for option in chosen)
            return points / max(self._option_points.values())
        earned = sum(_canvas_score(part, responses[name]) for name, part in self._parts.items())
        share = Fraction(earned, len(responses))
        return Fraction(share == 1) if self._is_all_or_nothing else share

    @cached_property
    def _option_points(self) -> dict[str, Fraction]:
        """The points of each rewarded option, if a New Quizzes question varies its points by answer."""
        if self._type != "multiple_choice_question":
            return {}
        points = {}
        for condition in self._conditions:
            award = self._apply(condition, Fraction(0))
            if award > 0:
                for test in condition.xpath("conditionvar//varequal[not(ancestor::not)]"):
                    points[child_text(test, ".")] = award
        return points if len(set(points.values())) > 1 else {}

    def _apply(self, condition: Element, score: Fraction) -> Fraction:
        for change in condition.findall("setvar"):
            if change.get("varname", "SCORE") in ("SCORE", self._variable.get("varname")):
                text = child_text(change, ".", "0").replace("SCORE.max", self._variable.get("maxvalue", "1"))
                score = _ACTIONS[change.get("action", "Set").lower()](score, exact_number(text))
        return score

    def _holds(self, test: Element, responses: dict[str, Selection], matched: bool) -> bool:
        results = (self._holds(child, responses, matched) for child in test)
        match test.tag:
            case "conditionvar" if self._lists_alternatives(test):
                return any(results)
            case "conditionvar" | "and":
                return all(results)
            case "or":
                return any(results)
            case "not":
                return not any(results)
            case "other":
                return not matched
        return self._compare(test, responses)

    def _lists_alternatives(self, test: Element) -> bool:
        """Return whether the comparisons in a `conditionvar` mean "any of" instead of the usual "all of".

        That is so if they compare one single-valued input with several answers, since it cannot equal them
        all.
        """
        if len({(child.tag, child.get("respident")) for child in test}) != 1 or test[0].tag != "varequal":
            return False
        part = self._part(test[0])
        return part is not None and part.kind != "multiple"

    def _compare(self, test: Element, responses: dict[str, Selection]) -> bool:
        if test.tag not in ("varequal", "unanswered", *_COMPARISONS):
            raise unsupported(test.tag)
        part = self._part(test)
        key = child_text(test, ".")
        if part is None:
            return False
        if part.kind == "text":
            key = self._label_texts.get(key) or key
        values = responses[part.identifier]
        if test.tag == "unanswered":
            return not values
        if part.kind == "number":
            return any(
                _COMPARISONS.get(test.tag, operator.eq)(exact_number(value), exact_number(key))
                for value in values
                if key
            )
        if part.options or test.get("case", "").lower().startswith("yes"):
            return key in values
        return key.lower() in map(str.lower, values)

    def _part(self, test: Element) -> Interaction | None:
        return self._parts.get(test.get("respident") if len(self._parts) > 1 else next(iter(self._parts)))


def _with_gap(element: Element, marker: str) -> str:
    """Return the HTML of an input's own text, with `marker` where students answer."""
    field = element.find("render_fib")
    if field is None:
        return f" {_html(element)} {marker} "
    gap = f"{_html(field)} {marker} "
    return f" {_html(element, {field: gap})}"


def _is_within_text(element: Element) -> bool:
    """Return whether an input is a blank after which the question's text goes on."""
    following = element.xpath("ancestor-or-self::*[ancestor::presentation]/following-sibling::*//mattext")
    following += element.xpath("render_fib/following-sibling::*//mattext")
    is_blank = element.tag != "response_lid" and element.get("rcardinality") != "Multiple"
    return is_blank and any(text.xpath("normalize-space()") for text in following)


def _require_supported_input(element: Element) -> None:
    if (
        element.tag not in ("response_lid", "response_str", "response_num")
        or element.get("rcardinality") == "Ordered"
    ):
        raise unsupported(f"{element.tag} {element.get('rcardinality', '')}".strip())
    renderers = element.xpath("render_hotspot | render_slider | render_extension")
    if renderers:
        raise unsupported(renderers[0].tag)


def _require_supported_scoring(element: Element) -> None:
    algorithms = element.xpath(
        ".//@scoring_algorithm[. = 'TextRegex' or . = 'TextCloseEnough' or . = 'TextContainsAnswer']"
    )
    if algorithms:
        raise unsupported(algorithms[0])


def _option_labels(element: Element, correct: Selection) -> dict[str, str]:
    """Return the HTML of each option. An empty one is kept only if it is correct."""
    labels = {
        label.get("ident"): _html(label) or label.text or ""
        for label in element.findall("render_choice//response_label")
    }
    return {name: html for name, html in labels.items() if html.strip() or name in correct}


def _takes_number(element: Element, tests: list[Element], correct: Selection) -> bool:
    if element.tag == "response_num" or any(test.tag in _COMPARISONS for test in tests):
        return True
    is_numeric_field = bool(element.xpath("render_fib[@fibtype and @fibtype != 'String']"))
    return is_numeric_field and all(map(_is_number, correct))


def _canvas_score(part: Interaction, selection: Selection) -> Fraction:
    if part.kind == "number":
        return Fraction(
            any(answer.accepts(exact_number(value)) for answer in part.ranges for value in selection)
        )
    if part.kind == "text":
        return Fraction(any(key.lower() == value.lower() for key in part.correct for value in selection))
    net = sum(1 if option in part.correct else -1 for option in selection)
    return Fraction(max(net, 0), max(len(part.correct), 1) if part.kind == "multiple" else 1)


def _is_number(text: str) -> bool:
    quantity = parse_quantity(text)
    return quantity is not None and not quantity.unit and not LEADING_NAME.match(text)


def _common_figures(tests: list[Element]) -> int | None:
    """Return the significant digits of Canvas's "precise response", if every answer has the same."""
    keys = [test for test in tests if test.tag == "varequal"]
    precisions = {(key.get("precisiontype"), key.get("precision")) for key in keys}
    has_plain_range = any(not test.xpath("ancestor::conditionvar//varequal") for test in tests)
    if len(precisions) != 1 or has_plain_range:
        return None
    kind, digits = precisions.pop()
    return int(digits) if kind == "significantDigits" else None


def _precision_range(test: Element, value: Fraction) -> NumericAnswer:
    """Return the bounds that Canvas writes for a "precise response": half of the last place either way."""
    digits = rounding_digits(test.get("precision"))
    match test.get("precisiontype"):
        case "significantDigits":
            place = last_place(value, digits)
        case "decimals":
            place = Fraction(1, 10**digits)
        case other:
            raise unsupported(other)
    return replace(range_answer(value - place / 2, value + place / 2), excludes_lower=True)


def _range(test: Element) -> NumericAnswer:
    """Return the accepted range for a numeric comparison. A lower bound is paired with its upper bound."""
    require_unambiguous(child_text(test, "."))
    if test.tag == "varequal":
        value = exact_number(test.text or "")
        margin = exact_number(test.get("margin") or "0")
        if test.get("precisiontype") and not test.xpath("..//varlte | ..//varlt"):
            return _precision_range(test, value)
        return margin_answer(value, margin, is_relative=test.get("margintype") == "percent")
    path = "../*[starts-with(name(), $prefix) and @respident=$name]"
    lows, highs = (
        test.xpath(path, prefix=prefix, name=test.get("respident")) for prefix in ("vargt", "varlt")
    )
    if not lows or not highs:
        raise unsupported(test.tag)
    answer = range_answer(exact_number(lows[0].text or ""), exact_number(highs[0].text or ""))
    return replace(answer, excludes_lower=lows[0].tag == "vargt", excludes_upper=highs[0].tag == "varlt")


def _html(element: Element, replacements: dict[Element, str] | None = None) -> str:
    """Return the text and images inside a QTI element as HTML, without the answer options."""
    parts = []
    for child in () if element is None else element:
        if replacements and child in replacements:
            parts.append(replacements[child])
        elif child.tag in ("mattext", "matemtext", "mat_formattedtext"):
            text = inner_html(child, is_escaped=True)
            media_type = child.get("texttype", child.get("type", "")).lower()
            parts.append(
                text
                if "html" in media_type or len(child)
                else text_to_html(text.strip(), guess=not media_type) + " "
            )
        elif child.tag == "matimage":
            if url := _image_url(child):
                parts.append(f'<img src="{escape(url)}">')
        elif child.tag in ("mataudio", "matvideo", "matapplet", "matapplication"):
            parts.append("<object></object>")
        elif child.tag == "matbreak":
            parts.append("<p></p>")
        elif child.tag == "response_label":
            parts.append(
                " _____ "
                if element.tag == "render_fib" and child.xpath("following-sibling::material")
                else ""
            )
        elif child.tag != "altmaterial":
            parts.append(_html(child, replacements))
    return "".join(parts)


def _image_url(image: Element) -> str:
    content = child_text(image, ".")
    if content and "." not in content:  # Brightspace puts a file name where others embed Base64.
        return f"data:;base64,{content}"
    return str(image.get("uri") or image.get("entityref") or content).replace("\\", "/")


def _category(item: Element) -> str:
    """Return a question's category path: the title of its quiz or bank, then that of its random group."""
    names = [
        owner.get("title") or qti_metadata(owner, "bank_title")
        for owner in item.iterancestors("assessment", "objectbank")
    ]
    for group in item.xpath("parent::section[selection_ordering//selection_number and item[2]]"):
        title = group.get("title", "")
        if not title or len(group.xpath("../section[@title=$title]", title=title)) > 1:
            title += f" {len(group.xpath('preceding-sibling::section')) + 1}"
        names.append(title)
    return "/".join(names)
