"""Converts Markdown and HTML to `Markup`.

The output is written from scratch with allow-listed tags and attributes. None of them can name a resource,
so Qt has nothing to load.
"""

import re
from collections.abc import Callable
from html import escape
from typing import Any, Final
from urllib.parse import unquote

from lxml import etree

from lms_desktop.documents.preview.content import (
    AttachedImage,
    CodeBlock,
    Embed,
    Formula,
    Markup,
    OmittedContent,
    RichText,
)
from lms_desktop.documents.text.markup import is_hidden, read_element
from lms_desktop.text.content_roles import display_class, label_roles
from lms_desktop.text.html_parser import parse_html
from lms_desktop.text.html_policy import (
    ALLOWED_TAGS,
    MEDIA_TAGS,
    allowed_attributes,
    is_displayed,
)
from lms_desktop.text.html_styles import apply_styles
from lms_desktop.text.markdown import IMAGE_URL, TEX, content_to_html, markdown_to_html, read_tex
from lms_desktop.text.svg import svg_data_url, svg_description

MAX_SOURCE_CHARS: Final = 5_000_000  # including embedded images
MAX_VISIBLE_CHARS: Final = 100_000
MAX_HTML_ELEMENTS: Final = 4_000  # laying out a list takes superlinear time
MAX_TABLE_DEPTH: Final = 3  # and nested tables take exponential time

ImageDecoder = Callable[[str], Embed | None]
"""Decodes a `data:` or `attachment:` URL. Returns None if that fails."""

_QT_SUBSTITUTES: Final = {
    **dict.fromkeys(("details", "figure"), "div"),
    **dict.fromkeys(("caption", "figcaption", "summary"), "p"),
    **dict.fromkeys(("tbody", "tfoot", "thead"), ""),
    "del": "s",
    "ins": "u",
    "kbd": "code",
    "mark": "b",
}
"""Replacements for allowed tags that Qt does not display as a browser does. "" keeps only the content."""
_LINK: Final = re.compile("(https?://|mailto:|item:|#).{0,2000}", re.IGNORECASE)
_PIXELS: Final = re.compile(r"([0-9]{1,4})(?:px)?")
_LANGUAGE: Final = re.compile(r"language-\{?([\w+#.-]+)")
_DATA_URL: Final = re.compile(r";base64,[\w+/=]+")


def render_message(text: str) -> RichText:
    """Render feedback, an answer or a quote. Decodes no images, so it may run in the app."""
    return _Sanitizer(lambda _url: None, is_file=False).run(markdown_to_html(text, is_message=True))


def render_content(text: str) -> RichText:
    """Render a page, instructions or an announcement. Decodes no images, so it may run in the app."""
    return _Sanitizer(lambda _url: None, is_file=False).run(content_to_html(text))


def render_markdown(text: str, decode_image: ImageDecoder) -> RichText:
    """Render a Markdown document, which may contain HTML."""
    limit = min(MAX_VISIBLE_CHARS + sum(map(len, _DATA_URL.findall(text))), MAX_SOURCE_CHARS)
    content = _Sanitizer(decode_image, is_file=False).run(markdown_to_html(text[:limit]))
    return RichText(content.parts, content.is_truncated or len(text) > limit)


def render_html(html: str, decode_image: ImageDecoder, *, is_file: bool = True) -> RichText:
    """Render HTML without its scripts and hidden elements.

    Unlike the HTML that we make, a file can have unmarked TeX, and styles that change its meaning.
    """
    return _Sanitizer(decode_image, is_file=is_file).run(html)


def read_formula(element: Any) -> Formula | None:
    """Return the formula of a `math` element or of Markdown's `<span class="math">`, and otherwise None."""
    if element.tag == "math":
        tex = element.xpath("string(.//annotation[@encoding='application/x-tex'])").strip()
        etree.strip_elements(element, "annotation", "annotation-xml", with_tail=False)
        text = f"${tex}$" if tex else read_element(element).strip()
        return Formula(text[:MAX_VISIBLE_CHARS], _to_xml(element), element.get("aria-label", ""))
    if "math" in element.classes and (match := TEX.fullmatch(element.text or "")):
        return Formula(read_tex(match), spoken=element.get("data-spoken", ""))
    return None


class _Sanitizer:
    def __init__(self, decode_image: ImageDecoder, *, is_file: bool) -> None:
        self._decode_image = decode_image
        self._is_file = is_file
        self._embeds: list[Embed] = []
        self._chars_left = MAX_VISIBLE_CHARS
        self._elements_left = MAX_HTML_ELEMENTS

    def run(self, html: str) -> RichText:
        document = parse_html(label_roles(html))
        if self._is_file:
            apply_styles(document.root)
        output = self._element(document.root).strip()
        return RichText((Markup(output, tuple(self._embeds)),), self._is_full or document.is_cut)

    @property
    def _is_full(self) -> bool:
        return self._chars_left < 0 or self._elements_left <= 0

    def _element(self, element: Any) -> str:
        if self._is_full or not is_displayed(element.tag, element.attrib):
            return ""
        if (replacement := self._replace(element)) is not None:
            self._elements_left -= 1
            return replacement
        tag = ALLOWED_TAGS.get(element.tag, "")
        tag = _QT_SUBSTITUTES.get(tag, tag)
        if tag in ("table", "tr", "td", "th") and (
            element.xpath("count(ancestor-or-self::table)") > MAX_TABLE_DEPTH
        ):
            tag = "div"
        is_kept = bool(tag)
        self._elements_left -= is_kept
        caption = ""
        content = self._text(element.text, element)
        for child in element:
            if child.tag == "caption":
                caption += self._element(child)
            else:
                content += self._element(child) + self._text(child.tail, element)
        if tag in ("br", "hr"):
            return f"<{tag}>"
        if not is_kept or (tag in ("p", "div") and not content.strip()):
            return caption + content
        return f"{caption}<{tag}{_attributes(element)}>{content}</{tag}>"

    def _replace(self, element: Any) -> str | None:
        """Return the HTML that replaces a code block, formula, image or media element, or None for others."""
        match element.tag:
            case "pre":
                for line_break in element.iter("br"):
                    line_break.text = "\n"
                for hidden in list(filter(is_hidden, element.iterdescendants("*"))):
                    hidden.drop_tree()
                code = self._take(element.text_content().strip("\n"))
                language = _LANGUAGE.search(" ".join(element.xpath("@class | code/@class")))
                return f"<pre>{self._embed(CodeBlock(code, language[1])) if language else escape(code)}</pre>"
            case "math" | "span" if formula := read_formula(element):
                self._chars_left -= len(formula.text)  # Never truncate a formula: that changes its meaning.
                return self._formula(formula, element)
            case "img":
                return self._image(element.get("src", ""), element.get("alt", ""), element.get("width", ""))
            case "svg":
                return self._image(svg_data_url(element), svg_description(element))
            case tag if tag in MEDIA_TAGS:
                return self._embed(OmittedContent("interactive"))
        return None

    def _formula(self, formula: Formula, element: Any) -> str:
        parent = element.getparent()
        is_display = formula.text.startswith("$$") or element.get("display") == "block"
        is_only_child = element.getprevious() is None and element.getnext() is None
        is_alone = is_only_child and not f"{parent.text or ''}{element.tail or ''}".strip()
        if is_display and is_alone and parent.tag == "p":
            parent.set("align", "center")
        return self._embed(formula)

    def _image(self, url: str, description: str, width: str = "") -> str:
        if url.startswith(("data:", "attachment:")):
            return self._embed(self._decode_image(url) or OmittedContent("image", self._take(description)))
        if (":" in url or url.startswith(("/", "\\"))) and not IMAGE_URL.fullmatch(url):
            return self._embed(OmittedContent("image", self._take(description or url[:200])))
        pixels = _PIXELS.fullmatch(width)
        return self._embed(
            AttachedImage(unquote(url), self._take(description), int(pixels[1]) if pixels else 0)
        )

    def _text(self, text: str | None, parent: Any) -> str:
        text = self._take(re.sub(r"[ \t\n]+", " ", text or ""))
        output = ""
        position = 0
        for match in TEX.finditer(text) if self._is_file and parent.tag != "code" else ():
            if self._elements_left <= 0:
                break
            self._elements_left -= 1
            output += escape(text[position : match.start()]) + self._embed(Formula(read_tex(match)))
            position = match.end()
        return output + escape(text[position:])

    def _take(self, text: str) -> str:
        """Charge `text` to the document's character budget, and return the part that still fits."""
        allowed = text[: max(self._chars_left, 0)]
        self._chars_left -= len(text)
        return allowed

    def _embed(self, embed: Embed) -> str:
        self._embeds.append(embed)
        return f"<embed {len(self._embeds) - 1}>"


def _attributes(element: Any) -> str:
    values = allowed_attributes(element.attrib)
    if name := display_class(element.attrib):
        values["class"] = name
    if _LINK.fullmatch(element.get("href", "")):
        values["href"] = element.get("href")
    suffix = " style=\"-qt-list-number-suffix: ')'\"" if element.get("data-suffix") == ")" else ""
    return suffix + "".join(f' {name}="{escape(value)}"' for name, value in values.items())


def _to_xml(element: Any) -> str:
    return str(etree.tostring(element, encoding="unicode", with_tail=False))
