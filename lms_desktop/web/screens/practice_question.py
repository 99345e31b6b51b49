"""A question of any type as the inputs of a form, and the feedback below it."""

import base64
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop.assessment.items import ItemReview, option_text
from lms_desktop.assessment.prompts import (
    MAX_ANSWER_LENGTH,
    MAX_ESSAY_LENGTH,
    AnswerField,
    ItemImage,
    ItemPrompt,
    Response,
)
from lms_desktop.assessment.readings import written_rules
from lms_desktop.assessment.text import captioned, item_plain_text
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.blanks import BLANK_MARKER, FillInBlanks
from lms_desktop.assessment.types.categorisation import Categorisation
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.matching import Matching
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.numeric import Numeric
from lms_desktop.client.grading.student.item_labels import Verdict, describe_solution, needs_legend
from lms_desktop.documents.preview.content import is_svg
from lms_desktop.i18n import _
from lms_desktop.web.elements import Content, Element, banner, call, h, part
from lms_desktop.web.rich_text import render_item
from lms_desktop.web.screens.files import IMAGE_TYPE


def render_text(text: str, images: Sequence[ItemImage]) -> Element:
    """Render a question's Markdown with its formulas and pictures."""
    return render_item(text, {image.name: _picture(image) for image in images if image.name in text})


def _picture(image: ItemImage) -> dict[str, object]:
    if is_svg(image.data):  # Browsers need its true type, which would let a blob URL run its scripts.
        return {"src": f"data:image/svg+xml;base64,{base64.b64encode(image.data).decode()}"}
    return {"file": {"data": image.data, "type": IMAGE_TYPE}}


def has_reading(field: AnswerField) -> bool:
    """Return whether the student is told how her input is read as she types it."""
    return field.kind in (Numeric.kind(), Algebraic.kind())


def read_form(prompt: ItemPrompt, earlier: Response, values: Mapping[str, str]) -> Response:
    """Return the response in a submitted `QuestionInputs` form."""
    texts = []
    for index, field in enumerate(prompt.fields):
        if field.kind == MultipleChoice.kind():
            ticked = (option for option in range(len(field.options)) if f"field{index}-{option}" in values)
            texts.append(",".join(map(str, ticked)))
        else:
            texts.append(_clean(values.get(f"field{index}", "")))
    return replace(earlier, values=tuple(texts))


def with_input(prompt: ItemPrompt, response: Response, index: int, option: str, text: str) -> Response:
    """Return a response after one input has changed. A check box has an `option`, and no `text` if clear."""
    values = [response.value(each) for each in range(len(prompt.fields))]
    if option:
        others = set(response.chosen(len(prompt.fields[index].options), index)) - {int(option)}
        text = ",".join(map(str, sorted({*others, int(option)} if text else others)))
    values[index] = _clean(text)
    return replace(response, values=tuple(values))


def _clean(text: str) -> str:
    # A form sends line breaks as CRLF, and a keyboard can leave half of a surrogate pair.
    return text.replace("\r\n", "\n").encode(errors="replace").decode()[:MAX_ESSAY_LENGTH]


@dataclass(frozen=True, slots=True)
class QuestionInputs:
    """A question's text with an input for each field.

    Attributes:
        name: The start of the inputs' IDs. The browser keeps what was entered for as long as it is the same.
        target: The arguments by which `practice_round.enter` finds the question.
    """

    prompt: ItemPrompt
    response: Response
    name: str
    target: Mapping[str, object]
    is_locked: bool

    def build(self) -> Element:
        prompt = self.prompt
        text = self._text(prompt.text)
        inputs: Content
        if prompt.kind == FillInBlanks.kind():
            inputs = self._blanks(text)
        elif prompt.kind in (Matching.kind(), Categorisation.kind()):
            inputs = self._pairs()
        elif not prompt.fields:
            inputs = None
        elif prompt.fields[0].options:
            inputs = self._choices()
        else:
            inputs = self._typed_answer()
        text.attrs["id"] = f"{self.name}-text"
        if not prompt.fields:
            return text
        return h(
            "fieldset.stack.asked", text, inputs, aria_labelledby=text.attrs["id"], disabled=self.is_locked
        )

    def _text(self, markdown: str) -> Element:
        return render_text(markdown, self.prompt.images)

    def _attrs(self, index: int, option: int | None = None) -> dict[str, object]:
        """Return what connects an input to its field. `option` is that of a check box."""
        name = f"field{index}" if option is None else f"field{index}-{option}"
        action = call(
            "practice_round.enter", **self.target, field=index, option="" if option is None else option
        )
        # A locked input is a new node, so it shows the answer that was marked, even in another tab.
        return {"id": f"{self.name}-{name}{'-locked' * self.is_locked}", "name": name, "input": action}

    def _choices(self) -> Content:
        field = self.prompt.fields[0]
        is_multiple = field.kind == MultipleChoice.kind()
        chosen = self.response.chosen(len(field.options))
        choices = []
        for option, _source in field.displayed_options:
            attrs = self._attrs(0, option if is_multiple else None)
            attrs["id"] = f"{attrs['id']}-{option}"
            kind = "checkbox" if is_multiple else "radio"
            box = h("input", type=kind, value=str(option), checked=option in chosen, **attrs)
            choices.append(h("label.choice", box, self._text(option_text(field, option))))
        return is_multiple and h("p.muted", _("Choose all that apply.")), h("div.group", choices)

    def _typed_answer(self) -> Content:
        field = self.prompt.fields[0]
        if field.kind == Essay.kind():
            value = self.response.value()
            box = h("textarea", value=value, rows=6, maxlength=MAX_ESSAY_LENGTH, dir="auto", **self._attrs(0))
        else:
            box = self._input(0, _("Your answer"))
        rules = written_rules(field) if field.kind == Algebraic.kind() else ""
        return (
            rules and h("p.muted", rules),
            h("label.field", h("span", _("Your answer")), box),
            self._reading(0),
        )

    def _pairs(self) -> Iterator[Element | None]:
        yield self._legend(self.prompt.fields[0])
        for index, field in enumerate(self.prompt.fields):
            yield h("label.field.pair", self._text(field.label), self._input(index, ""))

    def _blanks(self, text: Element) -> Content:
        """Put the inputs into `text`, and return what goes below it."""
        titles = [_("Blank {number}").format(number=index + 1) for index in range(len(self.prompt.fields))]
        unplaced = {str(index + 1): self._input(index, title) for index, title in enumerate(titles)}
        _replace_markers(text, unplaced)
        below = []
        for index, field in enumerate(self.prompt.fields):
            if box := unplaced.get(str(index + 1)):  # Its marker is inside a formula.
                below.append(h("label.field", h("span", titles[index]), box))
            below += filter(None, (self._legend(field, titles[index]), self._reading(index, titles[index])))
        return below

    def _input(self, index: int, label: str) -> Element:
        """Build a drop-down or a one-line input."""
        field = self.prompt.fields[index]
        value = self.response.value(index)
        attrs = self._attrs(index) | {"aria_label": label or None}
        if not field.options:
            # Corrections and suggestions would change a formula, or give a spelling away.
            plain = {
                "autocomplete": "off",
                "autocapitalize": "off",
                "autocorrect": "off",
                "spellcheck": "false",
            }
            direction = "ltr" if has_reading(field) else None
            return h("input", value=value, maxlength=MAX_ANSWER_LENGTH, dir=direction, **plain, **attrs)
        is_numbered = needs_legend(field)
        options = [h("option", _("Choose ..."), value="")]
        for number, (option, _source) in enumerate(field.displayed_options, 1):
            title = _option_title(number) if is_numbered else item_plain_text(option_text(field, option))
            options.append(h("option", title, value=str(option), selected=value == str(option)))
        return h("select", options, **attrs)

    def _legend(self, field: AnswerField, caption: str = "") -> Element | None:
        if not needs_legend(field):
            return None
        options = enumerate(field.displayed_options, 1)
        legend = "".join(
            captioned(_option_title(n), option_text(field, option)) for n, (option, _s) in options
        )
        return self._text(captioned(caption, legend) if caption else legend)

    def _reading(self, index: int, caption: str = "") -> Element | None:
        if self.is_locked or not has_reading(self.prompt.fields[index]):
            return None
        reading = part(
            "practice_round.reading", "practice-input", **self.target, field=index, caption=caption
        )
        return h("div.reading", reading)


def _option_title(number: int) -> str:
    return _("Option {number}").format(number=number)


def _replace_markers(element: Element, unplaced: dict[str, Element]) -> None:
    """Move each blank's input from `unplaced`, where it is listed by number, to its marker in `element`."""
    children: list[Element | str] = []
    for child in element.children:
        if isinstance(child, Element):
            if child.tag != "math":
                _replace_markers(child, unplaced)
            children.append(child)
            continue
        texts = BLANK_MARKER.split(child)
        children.append(texts[0])
        for number, following in zip(texts[1::2], texts[2::2], strict=True):
            children += h("span.blank", unplaced.pop(str(int(number)), None)), following
    element.children = children


def feedback(prompt: ItemPrompt, response: Response, review: ItemReview, verdict: Verdict) -> Element:
    """Build the verdict, and whatever `review` has of the correct answer and the author's feedback."""
    text = describe_solution(review, prompt, response.number_locale) + review.feedback
    explanation = render_text(text, prompt.images + review.images) if text else None
    return h("div.stack", banner(*verdict), explanation, data_announce=True)


def attribution(prompt: ItemPrompt) -> Element | None:
    if not prompt.attribution:
        return None
    return h("div.muted", render_text(captioned(_("Source"), prompt.attribution), prompt.images))
