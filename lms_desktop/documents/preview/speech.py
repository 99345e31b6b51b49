"""Rich text as the words that a screen reader should speak."""

import re
from dataclasses import dataclass
from typing import Any, Final

from lms_desktop.documents.preview.content import (
    AttachedImage,
    CodeBlock,
    Embed,
    Formula,
    Markup,
    OmittedContent,
    RichText,
)
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.text.html_parser import parse_html
from lms_desktop.text.html_policy import BLOCK_TAGS
from lms_desktop.text.markdown import list_marker
from lms_desktop.text.math_speech import speak_mathml, speak_power, speak_prose, speak_subscript, speak_tex

_ORDINAL_SUFFIXES: Final = ("st", "nd", "rd", "th", "e", "er")
_WORDINGS: Final = {
    "s": N_("struck out: {text}, end struck out,"),
    "u": N_("underlined: {text}, end underlined,"),
    "blockquote": N_("Quote: {text} End of quote."),
    "table": N_("Table. {text} End of table."),
    **dict.fromkeys(("ol", "ul"), N_("{text} End of list.")),
    **dict.fromkeys(("h1", "h2", "h3", "h4", "h5", "h6"), N_("Heading: {text}")),
}
_EMPHASIS_WORDINGS: Final = {
    **dict.fromkeys(("b", "strong"), N_("bold: {text}, end bold,")),
    **dict.fromkeys(("i", "em"), N_("italic: {text}, end italic,")),
}


def spoken_text(content: RichText, *, with_emphasis: bool = False) -> str:
    """Return the text on one line, with formulas, images, lists, tables and struck-out text in words.

    Args:
        with_emphasis: Also say which words are bold or italic, because a question may refer to them.
    """
    markups = (part for part in content.parts if isinstance(part, Markup))
    return " ".join(_Speaker(markup, with_emphasis).speak() for markup in markups)


def speak_embed(embed: Embed) -> str:
    """Return the words for a formula, an image or a code block. The author's wording takes precedence."""
    match embed:
        case Formula(text, mathml, spoken):
            return spoken or speak_mathml(mathml) or speak_tex(text)
        case CodeBlock(text):
            return text
        case AttachedImage(_source, description) | OmittedContent(_source, description) if description:
            return _("Image: {description}").format(description=description)
    return _("Image without a description")


@dataclass(frozen=True, slots=True)
class _Speaker:
    """Walks sanitised HTML. Texts whose formatting gives them different meanings must sound different."""

    markup: Markup
    with_emphasis: bool

    def speak(self) -> str:
        html = re.sub(r"<embed\s(\d+)>", r'<img data-embed="\1">', self.markup.html)
        words = speak_prose(self._element(parse_html(html).root))
        return re.sub(r",? ([.,?])(?= |$)", r"\1", words)

    def _element(self, element: Any) -> str:
        text = (element.text or "") + "".join(self._element(child) + (child.tail or "") for child in element)
        words = self._describe(element, text.strip())
        return text if words is None else f" {words} "

    def _describe(self, element: Any, text: str) -> str | None:
        """Return the words for an element that contains `text`, or None if that simply runs on."""
        match element.tag:
            case "img":
                return speak_embed(self.markup.embeds[int(element.get("data-embed"))])
            case "sup" if text not in _ORDINAL_SUFFIXES:
                return speak_power(_speak_script(text))
            case "sub":
                return speak_subscript("", _speak_script(text))
            case tag if tag in BLOCK_TAGS or tag == "br":
                return _describe_block(element, text)
            case tag if tag in _WORDINGS:
                return _(_WORDINGS[tag]).format(text=text or _("blank"))
            case tag if tag in _EMPHASIS_WORDINGS and self.with_emphasis and _is_stressed(text):
                return _(_EMPHASIS_WORDINGS[tag]).format(text=text)
        return None


def _is_stressed(text: str) -> bool:
    """Return False for a one-letter variable and for a caption, which are italic or bold by convention."""
    return len(text) > 1 and not text.endswith(":")


def _describe_block(element: Any, text: str) -> str:
    match element.tag:
        case "li":
            return f"{_list_marker(element)}: {_as_sentence(text)}"
        case "tr":
            number = element.getparent().index(element) + 1
            return _("Row {number}: {cells}").format(number=number, cells=_as_sentence(text))
        case "td" | "th":
            return _describe_cell(element, text)
        case tag if tag in _WORDINGS:
            return _(_WORDINGS[tag]).format(text=_as_sentence(text))
    return text


def _list_marker(item: Any) -> str:
    parent = item.getparent()
    if parent.tag != "ol":
        return _("Bullet")
    number = int(parent.get("start", "1")) + int(item.xpath("count(preceding-sibling::li)"))
    return _("Item {number}").format(number=list_marker(parent.get("type", "1"), number))


def _describe_cell(cell: Any, text: str) -> str:
    parts = [text.rstrip(",") or _("blank")]
    if (columns := int(cell.get("colspan", "1"))) > 1:
        parts.append(ngettext("spans {n} column", "spans {n} columns", columns).format(n=columns))
    if (rows := int(cell.get("rowspan", "1"))) > 1:
        parts.append(ngettext("spans {n} row", "spans {n} rows", rows).format(n=rows))
    return ", ".join(parts) + ","


def _as_sentence(text: str) -> str:
    """End a text with a full stop, so that the voice pauses."""
    text = text.rstrip(", ")
    return text if text.endswith((".", "?", "!", ":")) else f"{text}."


def _speak_script(text: str) -> str:
    return re.sub(r"[-−+]", lambda sign: f" {speak_tex(sign[0])} ", text)
