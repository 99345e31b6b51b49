"""Converts untrusted Markdown to elements.

The tree is built from scratch with allow-listed tags and attributes, and the browser never parses it as HTML.
`documents.preview.sanitizer` does the same for Qt, but needs lxml, which the page does not have.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from html.parser import HTMLParser
from typing import Final
from xml.etree import ElementTree

from lms_desktop.assessment.text import item_html
from lms_desktop.i18n import _
from lms_desktop.text.content_roles import display_class, label_roles, read_role
from lms_desktop.text.html_policy import (
    ALLOWED_TAGS,
    MEDIA_TAGS,
    VOID_TAGS,
    DepthLimiter,
    EndTag,
    StartTag,
    Token,
    allowed_attributes,
    is_displayed,
)
from lms_desktop.text.markdown import (
    IMAGE_URL,
    ITEM_URL,
    TEX,
    content_to_html,
    markdown_to_html,
    read_tex,
)
from lms_desktop.text.mathjax import parse_tex
from lms_desktop.text.mathml import FormulaError, normalise_mathml
from lms_desktop.web.elements import Content, Element, banner, call, h, link
from lms_desktop.web.formulas import math_element

MAX_CHARS: Final = 200_000
MAX_ELEMENTS: Final = 10_000

_CLOSES: Final = {
    "li": ("li",),
    "p": ("p",),
    "td": ("td", "th"),
    "th": ("td", "th"),
    "tr": ("td", "th", "tr"),
}
_EXTERNAL_URL: Final = re.compile(r"(https?://|mailto:)\S{1,2000}", re.IGNORECASE)

type Pictures = Mapping[str, Mapping[str, object]]
"""The attributes that give an `img` its content, by the name that a text uses."""


def render_content(text: str, course: int = 0, files: str = "") -> Element:
    """Render a page, instructions or an announcement.

    Args:
        course: Where `item:` links lead.
        files: The `FilesAddress` in which images with a relative address are looked up.
    """
    return _render(content_to_html(text[:MAX_CHARS]), len(text), course, files)


def render_document(text: str, files: str) -> Element:
    """Render a Markdown file."""
    return _render(markdown_to_html(text[:MAX_CHARS]), len(text), 0, files)


def render_message(text: str) -> Element:
    """Render feedback, an answer or a quote, in which HTML is shown as typed."""
    return _render(markdown_to_html(text[:MAX_CHARS], is_message=True), len(text), 0, "")


def render_item(text: str, pictures: Pictures | None = None) -> Element:
    """Render a question, an option or their feedback. Other images than `pictures` become descriptions."""
    return _render(item_html(text[:MAX_CHARS]), len(text), 0, "", pictures)


def external_link(selector: str, url: str, *content: Content) -> Element:
    """Link to a web or mail address in a new tab. Any other kind of address gives plain content."""
    if not _EXTERNAL_URL.fullmatch(url):
        return h("span", content)
    return h(selector, content, href=url, target="_blank", rel="noopener noreferrer")


def embolden(element: Element, spans: Sequence[tuple[int, int]], offset: int = 0) -> Element:
    """Return a copy in which the ordered (start, end) ranges of `element.text` are bold."""

    def split(text: str, first: int) -> Iterator[Element | str]:
        done = 0
        for start, end in spans:
            start, end = max(start - first, done), min(end - first, len(text))
            if start < end:
                yield from (text[done:start], h("strong", text[start:end]))
                done = end
        yield text[done:]

    children: list[Element | str] = []
    for child in element.children:
        if isinstance(child, str):
            children += split(child, offset)
        else:
            children.append(child if child.tag == "math" else embolden(child, spans, offset))
        offset += len(child if isinstance(child, str) else child.text)
    return Element(element.tag, element.attrs, children)


def truncation_notice() -> Element | None:
    return banner(_("Only the beginning is shown. Open this on a school computer to see all of it."))


def _render(html: str, length: int, course: int, files: str, pictures: Pictures | None = None) -> Element:
    parser = _TreeParser(label_roles(html))
    content = _clean(parser.root, course, files, pictures or {})
    return h("div.prose", content, (parser.is_full or length > MAX_CHARS) and truncation_notice(), dir="auto")


class _TreeParser(HTMLParser):
    """Parses HTML into an unfiltered tree of limited depth, and stops at `MAX_ELEMENTS`."""

    def __init__(self, html: str) -> None:
        super().__init__()
        self._limiter = DepthLimiter()
        self._open: list[str] = []
        self._open_counts: Counter[str] = Counter()
        self._count = 0
        self.feed(html.replace("<![", "<!-["))  # html.parser may raise on a marked section
        self.close()
        if self.is_full:
            self._limiter.discard_open_figure()
        self.root = _build_tree(self._limiter.close())

    @property
    def is_full(self) -> bool:
        return self._count > MAX_ELEMENTS

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self._count += 1
        if self.is_full:
            return
        while self._open and self._open[-1] in _CLOSES.get(tag, ()):
            self._close_innermost()
        self._limiter.start(tag, {name: value or "" for name, value in attrs})
        self._open.append(tag)
        self._open_counts[tag] += 1
        if tag in VOID_TAGS:
            self._close_innermost()

    def handle_endtag(self, tag: str) -> None:
        if self._open_counts[tag] and not self.is_full:
            while self._open[-1] != tag:
                self._close_innermost()
            self._close_innermost()

    def handle_data(self, data: str) -> None:
        if not self.is_full:
            self._limiter.data(data)

    def _close_innermost(self) -> None:
        tag = self._open.pop()
        self._open_counts[tag] -= 1
        self._limiter.end(tag)


def _build_tree(tokens: Sequence[Token]) -> Element:
    ancestors = [Element("", {}, [])]
    for token in tokens:
        if isinstance(token, StartTag):
            element = Element(token.tag, dict(token.attributes), [])
            ancestors[-1].children.append(element)
            ancestors.append(element)
        elif isinstance(token, EndTag):
            ancestors.pop()
        else:
            ancestors[-1].children.append(token)
    return ancestors[0]


def _clean(node: Element | str, course: int, files: str, pictures: Pictures) -> Content:
    if isinstance(node, str):
        return node
    tag = node.tag
    attrs = node.attrs
    classes = attrs.get("class", "").split()
    if not is_displayed(tag, attrs):
        return None
    if tag in MEDIA_TAGS:
        return h("span.omitted", _("Embedded content is not shown."))
    if tag == "img":
        return _image(attrs, files, pictures)
    if tag == "math":
        return _mathml(node)
    if "math" in classes and (tex := TEX.fullmatch(node.text)):
        return _formula(read_tex(tex), attrs.get("data-spoken"))
    return _rebuild(node, [_clean(child, course, files, pictures) for child in node.children], course)


def _rebuild(node: Element, children: Content, course: int) -> Content:
    """Wrap cleaned children in the allowed form of `node`, or in nothing if it has none."""
    tag = node.tag
    attrs = node.attrs
    if tag == "a":
        if course and (item := ITEM_URL.fullmatch(attrs.get("href", ""))):
            return h("a", children, href=link("item", course, item[1]))
        return external_link("a", attrs.get("href", ""), children)
    if re.fullmatch("h[1-6]", tag):  # the screen has the only h1
        return h(max(tag, "h2"), children)
    if tag in ("pre", "table"):
        return h("div.scroll", h(tag, children), tabindex=0)
    if tag in ("div", "p") and (name := display_class(attrs)):
        role = read_role(attrs)
        return h(f"{tag}.{name}", children, role=role and "group", aria_label=role and role.label)
    if tag == "center":
        return h("div", children, align="center")
    return h(ALLOWED_TAGS[tag], children, **allowed_attributes(attrs)) if tag in ALLOWED_TAGS else children


def _image(attrs: dict[str, str], files: str, pictures: Pictures) -> Element:
    url, description, width = (attrs.get(name, "") for name in ("src", "alt", "width"))
    width = width if re.fullmatch("[0-9]{1,4}", width) else ""
    if url in pictures:
        return h("img", alt=description, width=width or None, **pictures[url])
    if not (IMAGE_URL.fullmatch(url) or (files and ":" not in url)):
        return h("span.omitted", description or _("Image"))
    return h("span", part=call("files.image", url=url, files=files, description=description, width=width))


def _formula(tex: str, spoken: str | None) -> Element:
    """Convert TeX to MathML. Invalid TeX stays as typed."""
    try:
        math = math_element(parse_tex(tex))
    except FormulaError:
        return h("code", tex)
    selector = "span.formula.scroll" if tex.startswith("$$") else "span"
    return h(selector, math, role=spoken and "img", aria_label=spoken)


def _mathml(node: Element) -> Element:
    try:
        math = math_element(normalise_mathml(_to_xml(node)))
    except FormulaError:
        return h("span.omitted", f"[{_('Formula not shown')} – {node.text.strip()}]")
    is_display = "display" in math.attrs
    if spoken := node.attrs.get("aria-label"):
        math = h("span", math, role="img", aria_label=spoken)
    return h("span.formula.scroll", math) if is_display else math


def _to_xml(node: Element) -> ElementTree.Element:
    element = ElementTree.Element(node.tag, node.attrs)
    for child in node.children:
        if isinstance(child, Element):
            element.append(_to_xml(child))
        elif len(element):
            element[-1].tail = (element[-1].tail or "") + child
        else:
            element.text = (element.text or "") + child
    return element
