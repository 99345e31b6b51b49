"""Converts imported HTML to question text: Markdown where that is equivalent, otherwise cleaned HTML."""

import base64
import re
from collections.abc import Callable
from functools import lru_cache
from html import escape, unescape
from typing import Any, Final
from urllib.parse import unquote_to_bytes

import lxml.html
from latex2mathml.converter import convert
from lxml import etree

from lms_desktop.assessment.items import item_image
from lms_desktop.assessment.prompts import ItemImage
from lms_desktop.assessment.text import is_ordinary, item_html
from lms_desktop.formats.markdown import TEX, markdown_to_html
from lms_desktop.i18n import _

FileFinder = Callable[[str], bytes | None]
"""Returns the file in the package that a URL refers to."""

MATH_SPAN: Final = re.compile(r'<span class="math">(\$\$?)([^<]*?)\1</span>')
_TEX_OR_MARKUP: Final = re.compile(
    r'<(pre|code|math|style|script)\b.*?(?:</\1>|\Z)|<span class="math">\$[^<]*|<[a-zA-Z][^<>]*>'
    r"|\\\((?P<inline>.{1,4000}?)\\\)|\\\[(?P<brackets>.{1,4000}?)\\\]|\$\$(?P<dollars>.{1,4000}?)\$\$",
    re.DOTALL,
)
_HAS_TAGS: Final = re.compile(r"</\w+>|<(br|img|hr|p)\b[^<>]*>|&#?\w+;", re.IGNORECASE)
_BLOCKS: Final = r"p|div|pre|blockquote|center|d[dlt]|h[1-6r]|li|[ou]l|table|caption|t[dhr]|br"
_KEPT: Final = re.compile(
    rf"{_BLOCKS}|a|b|code|del|em|i|ins|kbd|mark|s|samp|small|strike|strong|su[bp]|tt|u|var"
)
_STYLE_TAGS: Final = {
    "u": "underline",
    "s": "line-through",
    "b": r"weight:\s*(bold|[6-9]00)",
    "i": "italic",
    "sup": r"align:\s*super",
    "sub": r"align:\s*sub",
}
_IMAGE_SIGNATURES: Final = {
    ".png": rb"\x89PNG",
    ".jpg": rb"\xff\xd8",
    ".gif": rb"GIF8",
    ".bmp": rb"BM",
    ".webp": rb"RIFF....WEBP",
    ".svg": rb".{0,1000}<svg",
}


class TextImporter:
    """Converts the texts of one question, collecting its `images` and `notes` on anything that is lost."""

    def __init__(self, find_file: FileFinder) -> None:
        self.find_file = find_file
        self.images: list[ItemImage] = []
        self.notes: list[str] = []

    def convert(self, text: str, text_format: str = "html") -> str:
        """Convert "html", "markdown" or "plain" text. Any other format is HTML if it looks like it."""
        if is_ordinary(text := text.strip()):
            return text
        if text_format == "markdown":
            text = markdown_to_html(text)
        elif text_format != "html":
            text = text_to_html(text, guess=not text_format.startswith("plain"))
        source = "<body>" + _TEX_OR_MARKUP.sub(_mark_formula, text)
        parser = lxml.html.HTMLParser(encoding="utf-8", remove_comments=True, remove_pis=True)
        html = _tidy(self._element(lxml.html.document_fromstring(source.encode(errors="replace"), parser)))
        for _delimiter, tex in MATH_SPAN.findall(html):
            for command in filter(_is_unknown_command, re.findall(r"\\\\|\\[a-zA-Z]+", tex)):
                self.notes.append(
                    _("The formula command {command} will be shown as text.").format(command=command)
                )
        markdown = _to_markdown(html)
        return markdown if _tidy(item_html(markdown)) == html else f"<div>{html}</div>".replace("\n", "&#10;")

    def _element(self, element: Any) -> str:
        tag, style = element.tag, element.get("style", "").lower()
        if (
            tag in ("head", "title", "style")
            or "hidden" in element.attrib
            or re.search(r"display:\s*none|visibility:\s*hidden", style)
        ):
            return ""
        if (replacement := self._replace(element)) is not None:
            return replacement
        content = _text(element.text) + "".join(self._element(child) + _text(child.tail) for child in element)
        for name, pattern in _STYLE_TAGS.items() if style else ():
            content = f"<{name}>{content}</{name}>" if re.search(pattern, style) else content
        if content.strip() and _is_coloured(f"{style};color:{element.get('color', '').lower()}"):
            self.notes.append(_("Text colours were removed."))
        if tag == "a" and not element.get("href", "#").startswith(("http:", "https:", "mailto:", "#")):
            self.notes.append(_("A linked file was left out. Add it to the course materials."))
        elif _KEPT.fullmatch(tag):
            names = filter(element.get, ("colspan", "rowspan", "start", "type", "href"))
            attributes = "".join(f' {name}="{escape(element.get(name))}"' for name in names)
            if (
                tag == "ol"
                and (numbering := re.search(r"(lower|upper)-(alpha|latin|roman)", style))
                and not element.get("type")
            ):
                letter = "i" if numbering[2] == "roman" else "a"
                attributes += f' type="{letter.upper() if numbering[1] == "upper" else letter}"'
            if tag == "div":
                is_wrapper = element.xpath("parent::body[count(node()) = 1]")
                if is_wrapper or re.fullmatch(
                    r"\s*<(p|div|pre|table)>.*</(p|div|pre|table)>\s*", content, re.DOTALL
                ):
                    return content
                tag = "div" if re.search(rf"</({_BLOCKS})>", content) else "p"
            return f"<{tag}{attributes}>{content}</{tag}>"
        return content

    def _replace(self, element: Any) -> str | None:
        """Return the output for an element whose children are not copied, or None for any other."""
        match element.tag:
            case "br" | "hr":
                return f"<{element.tag} />"
            case "pre":
                for line_break in element.iter("br"):
                    line_break.text = "\n"
                classes = " ".join(element.xpath("@class | code/@class"))
                language = re.search(r"(?:language-|sourceCode )(\w+)", classes)
                attribute = f' class="language-{language[1]}"' if language else ""
                code = escape(element.text_content().strip("\n"), quote=False)
                return f"<pre><code{attribute}>{code}\n</code></pre>"
            case "math":
                if tex := element.xpath(
                    "string(.//annotation[contains(translate(@encoding, 'TX', 'tx'), 'tex')])"
                ):
                    return _formula(tex, element.get("display") == "block")
                return " ".join(etree.tostring(element, encoding="unicode", with_tail=False).split())
            case "span" if element.get("class") == "math" and (element.text or "").startswith("$"):
                return f'<span class="math">{_text(element.text)}</span>'
            case "img" if "equation_image" in element.classes or element.get("data-equation-content"):
                tex = element.get("data-equation-content") or element.get("title") or element.get("alt", "")
                return _formula(tex.removeprefix("LaTeX:"), False)
            case "img":
                return self._image(element.get("src", ""), element.get("alt", ""))
            case "object" if element.get("type", "").startswith("image/"):
                return self._image(element.get("data", ""), element.text_content())
            case "audio" | "video" | "iframe" | "object" | "embed" | "applet" | "script" | "svg" | "canvas":
                self.notes.append(_("Embedded content ({kind}) was left out.").format(kind=element.tag))
                return None if element.tag == "embed" else ""
        return None

    def _image(self, url: str, description: str) -> str:
        data: bytes | None
        if url.startswith("data:"):
            header, _comma, payload = url.partition(",")
            data = unquote_to_bytes(payload)
            data = base64.b64decode(data + b"==") if "base64" in header else data
        else:
            data = self.find_file(url)
        for suffix, signature in _IMAGE_SIGNATURES.items():
            if data and re.match(signature, data, re.DOTALL):
                self.images.append(item_image(data, suffix))
                url = self.images[-1].name
                break
        else:
            url = url[:200]
            self.notes.append(
                _("The image {name} is missing or unreadable. Add it in the editor.").format(name=url)
            )
        return f'<img src="{escape(url)}" alt="{escape(" ".join(description.split()))}" />'


def text_to_html(text: str, *, guess: bool) -> str:
    """Keep line breaks and indentation. With `guess`, text that already has tags is not escaped."""
    if guess and _HAS_TAGS.search(text):
        return re.sub(r"(?<!>)\n(?![^<>]*>|\s*<)", "<br>", text)
    text = escape(text, quote=False).expandtabs(4)
    return re.sub(r"\n( *)", lambda match: "<br>" + "&nbsp;" * len(match[1]), text)


def _text(text: str | None) -> str:
    return escape(re.sub(r"[ \t\r\n]+", " ", text or ""), quote=False)


def _formula(tex: str, is_display: bool) -> str:
    tex = " ".join(re.sub(r"(?<!\\)\\\s+$", "", tex).split())
    delimiter = "$$" if is_display or not TEX.fullmatch(f"${tex}$") else "$"
    return f'<span class="math">{delimiter}{_text(tex)}{delimiter}</span>' if tex else ""


def _mark_formula(match: re.Match[str]) -> str:
    """Escape TeX before the HTML is parsed, because `a<b` would open a tag."""
    if not (tex := match["inline"] or match["brackets"] or match["dollars"]):
        return match[0]
    return _formula(unescape(re.sub(r"</?(br|span|p)\b[^<>]*>", " ", tex)), not match["inline"])


@lru_cache(maxsize=2_000)
def _is_unknown_command(command: str) -> bool:
    if command in (r"\\", r"\begin", r"\end", r"\hline", r"\label", r"\tag", r"\nonumber", r"\notag"):
        return False
    try:
        return command in convert(f"x{command}{{a}}{{b}}")
    except Exception:  # it is known, and needs other arguments; the library's errors have no base class
        return False


def _is_coloured(style: str) -> bool:
    """Ignore the greys that pasting from a word processor leaves behind."""
    colours = [list(bytes.fromhex(digits)) for digits in re.findall(r"color:\s*#([0-9a-f]{6})", style)]
    colours += [list(map(int, rgb)) for rgb in re.findall(r"color:\s*rgba?\((\d+), *(\d+), *(\d+)", style)]
    return any(max(rgb) - min(rgb) > 80 for rgb in colours) or bool(
        re.search(r"color:\s*(red|green|blue|yellow|orange|purple)", style)
    )


def _tidy(html: str) -> str:
    """Normalise the spacing and quoting that make no visible difference."""
    html = re.sub(
        r"<[^<>]*>|&quot;|&#x27;", lambda match: match[0] if match[0][0] == "<" else unescape(match[0]), html
    )
    html = re.sub(rf"[ \n]{{0,9}}(</?(?:{_BLOCKS})\b[^<>]*>)[ \n]*", r"\1", html.strip())
    html = re.sub("(<br />){1,9}</p>", "</p>", html).replace("<p></p>", "")
    return html if not html or re.search(rf"</({_BLOCKS})>", html) else f"<p>{html}</p>"


def _to_markdown(html: str) -> str:
    """Guess the Markdown for cleaned HTML. The caller checks the guess."""
    for pattern, replacement in (
        (r'<pre><code(?: class="language-(\w+)")?>([^<]*)</code></pre>', r"```\1\n\2```\n\n"),
        (MATH_SPAN.pattern, r"\1\2\1"),
        (r'<img src="([^"]*)" alt="([^"]*)" />', r"![\2](\1)"),
        ("</?code>", "`"),
        ("</?strong>", "**"),
        ("</?em>", "*"),
        ("<br />", "\n"),
        ("<p>", ""),
        ("</p>", "\n\n"),
    ):
        html = re.sub(pattern, replacement, html)
    return unescape(html).strip(" \n")
