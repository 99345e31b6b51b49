"""Parses the XML of question files, so that one malformed question does not make the rest unreadable."""

import re
from contextlib import suppress
from functools import partial
from html import escape
from typing import Any, Final

from lxml import etree

from lms_desktop.assessment.types.base import InvalidItemError
from lms_desktop.i18n import _

Element = Any
"""An lxml element without namespaces."""

SYNTAX_ERROR: Final = "syntax-error"


def parse_questions(text: str, tag: str) -> Element:
    """Parse a document whose questions are `tag` elements. Entities are not expanded and no DTD is loaded.

    A malformed question becomes an empty element that `require_well_formed` rejects.

    Raises:
        InvalidItemError: The document is malformed outside its questions.
    """
    text = re.sub(r"<\?xml[^>]*>", "", text, count=1)
    try:
        return _parse(text)
    except etree.XMLSyntaxError as error:
        problem = _syntax_error(error.msg)
    text = re.sub(
        r"(<!\[CDATA\[.*?(?:\]\]>|\Z))|<!--.{0,100000}?-->",
        lambda match: match[1] or "\n" * match[0].count("\n"),
        text,
        flags=re.DOTALL,
    )
    head, *chunks = re.split(rf"(?=<{tag}(?:\s+\w+\s*=|>))", text)
    with suppress(etree.XMLSyntaxError):
        root = _parse(head + "".join(_isolate(chunk, tag) for chunk in chunks), recover=True)
        if root is not None and 0 < len(chunks) == len(list(root.iter(tag))):
            if not re.search(rf"</{root.tag}>\s*\Z", text) and f"</{tag}>" in chunks[-1]:
                etree.SubElement(root, tag, {SYNTAX_ERROR: _("The file is cut off")})
            return root
    raise problem


def _isolate(chunk: str, tag: str) -> str:
    question, end, rest = chunk.partition(f"</{tag}>")
    try:
        _parse(question + end)
    except etree.XMLSyntaxError as error:
        name = re.search(r'(?:<name>(?:\s*<text>)?|title=")([^<"\0-\x1f]*)', question)
        message = " ".join(error.msg.partition(", line")[0].split())
        lines = "\n" * question.count("\n")
        title = escape(name[1]) if name else ""
        return f'<{tag} title="{title}" {SYNTAX_ERROR}="{escape(message)}"/>{lines}{rest}'
    return chunk


def _parse(text: str, *, recover: bool = False) -> Element:
    parser = etree.XMLParser(resolve_entities=False, remove_comments=True, remove_pis=True, recover=recover)
    root = etree.fromstring(text.encode(errors="replace"), parser)
    if root is not None:
        for element in root.iter("*"):
            element.tag = re.split("[}:]", element.tag)[-1]
        etree.cleanup_namespaces(root)
    return root


def _syntax_error(detail: str) -> InvalidItemError:
    return InvalidItemError(
        _("The XML is malformed"), location=detail, hint=_("Correct the file or export it again.")
    )


def require_well_formed(question: Element) -> None:
    if detail := question.get(SYNTAX_ERROR):
        raise _syntax_error(detail)


def child_text(element: Element, path: str, default: str = "") -> str:
    return str(element.findtext(path) or "").strip() or default


def inner_html(element: Element, *, is_escaped: bool = False) -> str:
    """Return an element's content. With `is_escaped`, its text is itself HTML source."""
    as_html = str if is_escaped else partial(escape, quote=False)
    html = as_html(element.text or "")
    for child in element:
        html += etree.tostring(child, encoding="unicode", method="html", with_tail=False)
        html += as_html(child.tail or "")
    return html


def xml_characters(text: str) -> str:
    """Replace the characters that XML 1.0 cannot hold with spaces."""
    return re.sub("[\0-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]", " ", text)
