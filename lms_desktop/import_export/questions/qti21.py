"""Reads QTI 2.1 items. Versions 2.0 and 2.2 use the same elements, and `qti3` renames those of 3.0."""

from collections import defaultdict
from fractions import Fraction
from typing import Final

from lxml import etree
from msgspec.structs import replace

from lms_desktop.assessment.items import AnyBody, QuizItem
from lms_desktop.assessment.types.blanks import blank_marker
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.file_upload import FileUpload
from lms_desktop.assessment.types.numeric import NumericAnswer, exact_number
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.i18n import _
from lms_desktop.import_export.questions.conversion import range_answer, to_hundredths, unsupported
from lms_desktop.import_export.questions.html_text import TextImporter
from lms_desktop.import_export.questions.qti21_processing import (
    Qti21Processor,
    equal_range,
    rounded_figures,
    rounded_range,
)
from lms_desktop.import_export.questions.qti_scoring import (
    Interaction,
    Selection,
    derive_item,
    note_lost_feedback,
    without_marking,
)
from lms_desktop.import_export.questions.xml_tree import Element, child_text, inner_html, require_well_formed

_INPUTS: Final = "itemBody//*[@responseIdentifier]"


def read_qti21_item(item: Element, texts: TextImporter) -> QuizItem:
    require_well_formed(item)
    for element in item.xpath(
        "templateProcessing[*] | itemBody//printedVariable | itemBody//include | assessmentStimulusRef"
    ):
        raise unsupported(element.tag)
    if item.get("adaptive") == "true":
        raise unsupported("adaptive")
    return _Qti21Parser(item, texts).read()


class _Qti21Parser:
    def __init__(self, item: Element, texts: TextImporter) -> None:
        self._item = item
        self._texts = texts
        self._processor = Qti21Processor(item)
        self._feedback = [
            (dict(element.attrib), self._take(element))
            for element in item.xpath(".//modalFeedback | .//feedbackInline | .//feedbackBlock")
        ]
        self._staff_notes = "\n\n".join(
            map(self._take, item.xpath(".//rubricBlock[not(contains(@view, 'candidate'))]"))
        )
        etree.strip_elements(item, "endAttemptInteraction", with_tail=False)  # a button that shows a hint
        texts.expected += map(inner_html, item.findall("itemBody"))

    def read(self) -> QuizItem:
        inputs = self._item.xpath(_INPUTS)
        texts = self._texts
        tags = [element.tag for element in inputs]
        feedback = [text for _condition, text in self._feedback]
        declared = sum(self._processor.variables.get("MAXSCORE", ()))
        if tags in ([], ["extendedTextInteraction"], ["uploadInteraction"]):
            body = self._unscored_body(tags)
            result = QuizItem(
                self._text([]), body, feedback="\n\n".join(dict.fromkeys(filter(None, feedback)))
            )
            best = exact_number(
                self._item.xpath("string(outcomeDeclaration[@identifier='SCORE']/@normalMaximum)") or "1"
            )
        else:
            parts = (
                self._pairs(inputs[0])
                if tags == ["matchInteraction"]
                else list(map(self._interaction, inputs))
            )
            result, best = derive_item(self._text(inputs), parts, self._process, texts)
            if self._processor.rules_omit_score:
                texts.notes.append(_("Its scoring rules award no points, so its stated answer is used."))
        note_lost_feedback(result, [*feedback, self._staff_notes], texts)
        name = self._item.get("title", "")
        return replace(
            result,
            text=texts.or_title(result.text, name),
            points=to_hundredths(Fraction(declared or best), texts),
            name="" if name.isdigit() else name,
        )

    def _unscored_body(self, tags: list[str]) -> AnyBody:
        body: Essay | FileUpload | TextOnly = TextOnly()
        if tags:
            body = (FileUpload if tags == ["uploadInteraction"] else Essay)(self._staff_notes)
        keys = [key for element in self._item.findall("responseDeclaration") for key in _correct(element)]
        comparisons = self._item.xpath("responseProcessing//stringMatch | responseProcessing//patternMatch")
        return without_marking(body, keys, self._texts) if any(keys) or comparisons else body

    def _take(self, element: Element) -> str:
        """Convert an element's content and remove it from the question."""
        text = self._texts.convert(inner_html(element))
        element.clear(keep_tail=True)
        return text

    def _interaction(self, element: Element) -> Interaction:
        if element.tag not in ("choiceInteraction", "inlineChoiceInteraction", "textEntryInteraction"):
            raise unsupported(element.tag)
        name = element.get("responseIdentifier")
        declaration = self._processor.declarations[name]
        part = Interaction(name, "text", correct=_correct(declaration))
        if element.tag != "textEntryInteraction":
            self._read_choices(part, element, declaration)
            return part
        tests = self._item.xpath("responseProcessing//*[variable/@identifier=$name]", name=name)
        keys = _typed_keys(part.correct, declaration, tests)
        if declaration.get("baseType") == "string":
            part.keys = keys
        else:
            self._read_numbers(part, keys, tests)
        return part

    def _read_choices(self, part: Interaction, element: Element, declaration: Element) -> None:
        limit = int(element.get("maxChoices", "0"))
        part.kind = "single" if declaration.get("cardinality") == "single" or limit == 1 else "multiple"
        part.shuffle = element.get("shuffle") == "true" and not element.xpath("*[@fixed='true']")
        part.options = {
            choice.get("identifier"): self._take(choice)
            for choice in element.xpath("simpleChoice | inlineChoice")
        }
        if part.kind == "multiple" and 0 < limit < len(part.options):
            self._texts.notes.append(
                _("Students can select any number of options. Check the credit for wrong ones.")
            )

    def _read_numbers(self, part: Interaction, keys: list[str], tests: list[Element]) -> None:
        part.kind = "number"
        part.ranges = [NumericAnswer(key) for key in keys]
        bounds = []
        for test in tests:
            for operand in test.xpath("*[not(self::variable and @identifier=$name)]", name=part.identifier):
                if test.tag == "equal":
                    part.ranges.append(equal_range(test, self._processor.evaluate(operand)[0]))
                elif test.tag == "equalRounded":
                    part.ranges.append(rounded_range(test, self._processor.evaluate(operand)[0]))
                elif test.tag in ("lt", "lte", "gt", "gte"):
                    bounds.append(self._processor.evaluate(operand)[0])
        if len(bounds) % 2:
            raise unsupported("gt/lt")
        part.ranges += map(range_answer, bounds[::2], bounds[1::2])
        figures = {rounded_figures(test) for test in tests if test.tag != "isNull"}
        if len(figures) > 1:
            raise unsupported("equalRounded")
        part.figures = next(iter(figures), None)

    def _pairs(self, element: Element) -> list[Interaction]:
        """Convert a `matchInteraction` to one single-choice input per prompt.

        Each option's identifier is QTI's directed pair, "prompt answer".
        """
        name = element.get("responseIdentifier")
        prompts, answers = (
            {choice.get("identifier"): self._take(choice) for choice in side}
            for side in element.findall("simpleMatchSet")
        )
        correct = _correct(self._processor.declarations[name])
        if len({pair.split()[0] for pair in correct}) != len(correct):
            raise unsupported("matchMax > 1")
        return [
            Interaction(
                f"{name} {prompt}",
                "single",
                {f"{prompt} {answer}": text for answer, text in answers.items()},
                correct=correct,
                label=label,
            )
            for prompt, label in prompts.items()
        ]

    def _text(self, inputs: list[Element]) -> str:
        (body,) = self._item.findall("itemBody")
        for prompt in body.iter("prompt"):
            prompt.tag = "div"
        for number, element in enumerate(inputs, 1):
            is_inline = element.tag in ("textEntryInteraction", "inlineChoiceInteraction")
            if len(inputs) > 1 or (
                is_inline
                and "".join(
                    element.xpath(
                        "following-sibling::node()/descendant-or-self::text()"
                        " | ancestor::*[ancestor::itemBody]/following-sibling::*//text()"
                    )
                ).strip()
            ):
                element.tail = blank_marker(number) + (element.tail or "")
        return self._texts.convert(inner_html(body))

    def _process(self, responses: dict[str, Selection]) -> tuple[Fraction, list[str]]:
        merged: dict[str, Selection] = defaultdict(tuple)
        for name, selection in responses.items():
            merged[name.split()[0]] += selection
        score = self._processor.run(merged)
        variables = self._processor.variables
        return score, [
            text
            for condition, text in self._feedback
            if text
            and (condition.get("identifier") in variables.get(condition.get("outcomeIdentifier", ""), ()))
            != (condition.get("showHide") == "hide")
        ]


def _typed_keys(correct: Selection, declaration: Element, tests: list[Element]) -> list[str]:
    """Return every distinct value with which a typed response is compared."""
    keys = [
        *correct,
        *map(str, declaration.xpath("mapping/*/@mapKey")),
        *(child_text(test, "baseValue") for test in tests),
        *(str(key) for test in tests for key in test.xpath("multiple/baseValue/text()")),
    ]
    return list(dict.fromkeys(filter(None, map(str.strip, keys))))


def _correct(declaration: Element) -> Selection:
    values = declaration.xpath("correctResponse/value/text()") or declaration.xpath(
        "mapping/*[@mappedValue > 0]/@mapKey"
    )
    return tuple(" ".join(value.split()) for value in values)
