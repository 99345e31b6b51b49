"""Checks an imported question as students will see it, whichever format it came from."""

import re
from collections.abc import Iterator
from string import ascii_lowercase
from typing import Final

from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.text import is_ordinary, item_html, item_plain_text
from lms_desktop.assessment.types.base import ChoiceBody, InvalidItemError
from lms_desktop.assessment.types.blanks import BLANK_MARKER, FillInBlanks
from lms_desktop.documents.preview.formula_check import formula_problems
from lms_desktop.i18n import _
from lms_desktop.text.html_parser import parse_html

_KEY: Final = re.compile(
    r"\{\s*[\d.]*\s*:\s*(?:MULTICHOICE|MULTIRESPONSE|SHORTANSWER|NUMERICAL|M[CRW]|SA|NM)[_CHSV]*\s*[:=~%]",
    re.IGNORECASE,
)
_MARKUP: Final = re.compile(
    r"</[a-zA-Z][\w:]*>|<(?:br|hr|p|div|span|img) ?/?>|<\w+ [\w:-]+=[\"'“”]"
    r"|\b(?:style|src|class)=\"|<!\[CDATA\[|<!--"
    r"|&(?:[a-zA-Z]{2,8}|#\d+|#x[0-9a-fA-F]+);|;base64,|\bmso-[a-z]+"
    r"|\\[()\[\]]|\$\$|\\[a-zA-Z]+\{|(?<![\w:\\])\\(?:times|cdot|pi|alpha|theta|mu|Delta|circ|[lg]eq?)\b"
    r"|(?<![\w$])\$[\w(-][^$]{0,60}(?<!\s)\$(?!\w)|\*\*[^\W\d][^*]{2,80}\w\*\*|```|!\[[^\[\]]*\]\("
    r"|@@\w+@@|\$@\w+|\$IMS.CC|##ANSWER|\{#\d+\}|\{mlang|\[\[(?:input|validation):|\[(?:html|markdown)\]"
    r"|\{\s*[=~][^{}]+\}|~(?:=|%-?[\d.]+%)[^{}]*\}|\bANSWER: *[A-Z]\b"
)
_LETTERS: Final = re.compile(
    r"(?:\w{2,12} ){0,3}((?:\(?[a-h]\)?, ?)*\(?[a-h]\)?,? (?:and|n?or|&|et|ou|ni|y|und|oder) \(?[a-h]\b\)?)"
    r"(?: \w{2,12}){0,3}\.?",
    re.IGNORECASE,
)


def check_student_view(item: QuizItem) -> Iterator[str]:
    """Yield a note for leftover markup, a formula that cannot be drawn, and options that look alike.

    Markup is only reported, because a question about HTML or TeX shows it on purpose.

    Raises:
        InvalidItemError: The text shows the source of a blank, and therefore its answer.
    """
    labels = (text for field in item.body.fields() for text in (field.label, *field.options))
    leftovers: list[str] = []
    for text in dict.fromkeys((item.text, *labels)):
        if not is_ordinary(text):
            root = parse_html(f"<body>{item_html(text)}").root
            if _KEY.search(root.text_content()):
                raise InvalidItemError(
                    _("Students would see the answer to a blank"),
                    hint=_("Check the question's type and the braces of its blanks."),
                )
            yield from formula_problems(item_html(text))
            formulas = root.xpath("//span[@class='math']/text()")
            leftovers += (str(tex) for tex in formulas if _has_markup(tex))
            text = " ".join(root.xpath("//text()[not(ancestor::code | ancestor::pre | ../@class[.='math'])]"))
        leftovers += _MARKUP.findall(text)
    if leftovers:
        yield _("Students will see “{text}” as it is written here. Check that this is intended.").format(
            text=leftovers[0][:60]
        )
    for body in (
        [blank.body for blank in item.body.blanks] if isinstance(item.body, FillInBlanks) else [item.body]
    ):
        options = (
            {(key.text, key.credit > 0) for key in body.options} if isinstance(body, ChoiceBody) else set()
        )
        if len(options) > len(dict(options)):
            yield _("A correct option and a wrong one look the same. Edit one of them.")


def _has_markup(tex: str) -> bool:
    return bool(BLANK_MARKER.search(tex) or re.search(r"</\w+>", tex))


def letter_options(item: QuizItem, notes: list[str]) -> QuizItem:
    """Label the options and fix their order if one of them refers to others, as "Both a and b" does."""
    if not isinstance(body := item.body, ChoiceBody) or len(body.options) > len(ascii_lowercase):
        return item
    texts = [item_plain_text(option.text) for option in body.options]
    for index, match in enumerate(map(_LETTERS.fullmatch, texts)):
        if match:
            letters = re.findall(r"\b[a-hA-H]\b", match[1])
            # If earlier options have letters too, these name something else, such as points in a figure.
            has_letters = any(re.search(r"\b[b-hB-H]\b", text) for text in texts[:index])
            if has_letters or ascii_lowercase.index(max(map(str.lower, letters))) >= index:
                break
            alphabet = ascii_lowercase.upper() if letters[-1].isupper() else ascii_lowercase
            options = tuple(
                replace(option, text=f"({letter})" + ("\n\n" if "\n" in option.text else " ") + option.text)
                for letter, option in zip(alphabet, body.options, strict=False)
            )
            notes.append(_("An option refers to others by letter, so they are lettered and never shuffled."))
            return replace(item, body=replace(body, options=options, shuffle=False))
    return item
