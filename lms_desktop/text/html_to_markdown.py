"""Converts pasted and imported HTML to our Markdown. It fetches nothing and runs nothing.

Each block is written in the plainest notation that renders back to the same block, and as HTML if there is
none. General-purpose converters do not check: they turn 10<sup>3</sup> into 103 and renumber lettered lists.
"""

import base64
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from html import escape, unescape
from itertools import groupby, pairwise
from typing import Final, NamedTuple
from urllib.parse import unquote_to_bytes

from lms_desktop.file_types import image_format
from lms_desktop.i18n import _, current_language
from lms_desktop.text.html_blocks import Block, HtmlReader, Span, TreeHook, UrlHook, delimit_tex
from lms_desktop.text.markdown import (
    content_to_html,
    escape_markdown,
    formula_markdown,
    image_markdown,
    list_marker,
)
from lms_desktop.text.stray_brackets import escape_stray_brackets
from lms_desktop.text.symbol_fonts import PRIVATE_USE
from lms_desktop.text.word_equations import replace_word_equations

_IN_TEX: Final = r"(?:(?!</?(?:t[dhr]|li|h\d|img|code|pre)[ >]|(?<!\\)\\[(\[]).){1,4000}?"
_TEX_OR_MARKUP: Final = re.compile(
    r'<(pre|code|math|style|script)\b.*?(?:</\1>|\Z)|<span class="math"[^<>]*>\$[^<]*'
    r'|<[a-zA-Z](?>(?:="[^"]*+"|=|[^<>=]++){0,100})>'  # an attribute may hold unescaped TeX or MathML
    r"|<!--.*?(?:-->|\Z)"
    rf"|\\\((?P<inline>{_IN_TEX})\\\)|\\\[(?P<brackets>{_IN_TEX})\\\]|\$\$(?!\$)(?P<dollars>{_IN_TEX})\$\$"
    rf"|\[(?:la)?tex\](?P<inline_tag>{_IN_TEX})\[/(?:la)?tex\]"
    rf"|(?P<environment>\\begin\{{(?P<name>(?:equation|align|gather)\*?)\}}{_IN_TEX}\\end\{{(?P=name)\}})"
    r"|(?<![0-9])\$(?P<inline_dollar>(?![\s,.)])(?:(?!\\\()[^$<>]){1,1000})(?<!\s)\$(?!\w)",
    re.DOTALL,
)
_HAS_MATHS: Final = re.compile(r"<math\b|\\\(|\$(?=[^$<>]{1,300}\$)[^$<>]*(?:\\[a-zA-Z]{2}|\^|_\{)")
_TRANSLATION: Final = re.compile(
    r"\{mlang\s+(?P<codes>[\w, -]{1,50})\}(?P<text>(?>(?:[^{]++|\{(?!mlang))*))\{mlang\s*\}"
    r"""|<span(?=[^<>]*\bmultilang\b)[^<>]*\slang=["']?(?P<code>[\w-]+)[^<>]*>"""
    r"(?P<span>(?>(?:[^<]++|<(?!/?span)|<span\b(?>(?:[^<]++|<(?!/?span))*)</span>)*))</span>",
    re.DOTALL | re.IGNORECASE,
)
_IMAGE_SUFFIXES: Final = {"png": ".png", "jpeg": ".jpg", "gif": ".gif", "bmp": ".bmp", "webp": ".webp"}
_MAX_LISTED_CHARACTERS: Final = 10
_MARKS: Final = ("b", "i", "s", "u", "sup", "sub", "code")
_DELIMITERS: Final = {"b": "**", "i": "*", "s": "~~"}


class Conversion(NamedTuple):
    """The Markdown that HTML was converted to, with a localised note for each thing lost or changed."""

    markdown: str
    notes: tuple[str, ...]


def web_link(url: str) -> str | None:
    """Return `url` if it is an http, https or mailto link, which works anywhere, and otherwise None."""
    return url if url.lower().startswith(("http://", "https://", "mailto:")) else None


def html_to_markdown(
    html: str,
    *,
    image: UrlHook = lambda _url: None,
    link: UrlHook = web_link,
    language: str = "",
    prepare: TreeHook | None = None,
) -> Conversion:
    """Convert a document or fragment, however malformed.

    Args:
        html: The source.
        image: Called for each displayed image. Inline SVG arrives as a `data:` URL.
        link: Called for each link, and for embedded video, audio and frames, which become links.
        language: Which translation to keep of Moodle's multi-language text. The default is the user's.
        prepare: Called with the parsed document before it is converted.
    """
    reader = HtmlReader(image, link)
    html = _keep_one_language(html, language or current_language(), reader.notes)
    html = escape_stray_brackets(_mark_formulas(replace_word_equations(html)))
    markdown = write_blocks(reader.read(html, prepare))
    return Conversion(markdown, (*_note_private_characters(markdown), *dict.fromkeys(reader.notes)))


def _note_private_characters(text: str) -> list[str]:
    codes = [f"U+{ord(character):X}" for character in dict.fromkeys(PRIVATE_USE.findall(text))]
    listed = ", ".join(codes[:_MAX_LISTED_CHARACTERS]) + "…" * (len(codes) > _MAX_LISTED_CHARACTERS)
    note = _("Some symbols need their original font and will look wrong ({codes}). Type them again.")
    return [note.format(codes=listed)] if codes else []


def data_url_bytes(url: str) -> bytes | None:
    """Return the content of a `data:` URL, or None if it is damaged or another kind of URL."""
    header, _comma, payload = url.partition(",")
    if not header.startswith("data:"):
        return None
    try:
        data = unquote_to_bytes(payload)
        return base64.b64decode(data + b"==") if "base64" in header else data
    except ValueError:
        return None


def image_suffix(data: bytes) -> str | None:
    """Return the file name suffix, such as ".png", of an image in a format of the web."""
    if kind := image_format(data):
        return _IMAGE_SUFFIXES.get(kind)
    return ".svg" if re.match(rb".{0,1000}<svg", data, re.DOTALL) else None


def _keep_one_language(html: str, language: str, notes: list[str]) -> str:
    """Reduce Moodle's multi-language markup to one language.

    Of each group of translations, keep the one in `language`, or else the fallback ("other"), or else the
    first.
    """
    parts: list[tuple[str, dict[str, str]]] = []
    position = 0
    for match in _TRANSLATION.finditer(html):
        before = html[position : match.start()]
        position = match.end()
        codes = re.findall(r"([a-z]+)[\w-]*", (match["codes"] or match["code"]).lower()) or ["other"]
        if not parts or re.sub(r"</?(p|br)\b[^<>]*>|&nbsp;|\s", "", before) or codes[0] in parts[-1][1]:
            parts.append((before, {}))
        parts[-1][1].update(dict.fromkeys(codes, match["text"] or match["span"] or ""))
    output = ""
    for before, texts in parts:
        code = next(code for code in (language[:2], "other", *texts) if code in texts)
        output += before + texts[code]
        if len(set(texts.values())) > 1:
            notes.append(_("Only one language ({language}) was kept.").format(language=code))
    return output + html[position:]


def _mark_formulas(html: str) -> str:
    """Escape TeX before the HTML is parsed, because `a<b` would open a tag."""
    html = re.sub(r"(?i)&#(x24|36|x5c|92|x5e|94);", lambda entity: unescape(entity[0]), html)
    return _TEX_OR_MARKUP.sub(partial(_mark_formula, bool(_HAS_MATHS.search(html))), html)


def _mark_formula(has_maths: bool, match: re.Match[str]) -> str:
    """Wrap matched TeX in a math span, and return any other match unchanged.

    Text between single dollar signs is TeX only if the document clearly has formulas (`has_maths`). Otherwise
    it is money or code.
    """
    if match.lastgroup is None or (match.lastgroup == "inline_dollar" and not has_maths):
        return match[0]
    tags = re.compile(r"</?(?:br|span|p|div|font|strong|em)(?:\s[^<>]*=[^<>]*| ?/?)>")
    source = match[match.lastgroup]
    tex = delimit_tex(unescape(tags.sub(" ", source)), not match.lastgroup.startswith("inline"))
    unbalanced = "".join(tag for tag in tags.findall(source) if not tag.startswith("<br"))
    return _span_html(Span("tex", tex)) + unbalanced


def write_block(block: Block) -> str:
    """Return the Markdown of a block from `HtmlReader`."""
    if block.tag == "div":
        return _enclose(block, write_blocks(block.children))
    notations = (_Notation(), _Notation(escapes=True), _Notation(escapes=True, tags=True))
    for markdown in (notation.block(block) for notation in notations):
        if HtmlReader(str, str).read(content_to_html(markdown)) == (block,):
            return markdown
    return block_html(block)


def write_blocks(blocks: Sequence[Block], write: Callable[[Block], str] = write_block) -> str:
    """Return the Markdown of a document.

    A numbered list that directly follows another is written as HTML, because Markdown would merge the two.
    """
    return "\n\n".join(
        block_html(block) if block.tag == previous.tag == "ol" else write(block)
        for previous, block in pairwise((Block(""), *blocks))
    )


def _enclose(block: Block, markdown: str) -> str:
    """Put the tags of a role around its content. Between empty lines, that content is read as Markdown."""
    return f"{_start_tag(block)}\n\n{markdown}\n\n</div>"


def _start_tag(block: Block) -> str:
    attributes = "".join(f' {name}="{escape(value)}"' for name, value in block.attributes)
    return f"<{block.tag}{attributes}>"


def _runs(spans: Sequence[Span]) -> Iterator[tuple[str, str, list[Span]]]:
    """Yield (tag, href, spans without that tag) for the outermost link or mark of each run."""

    def outermost(span: Span) -> tuple[str, str]:
        return "a" if span.href else next(filter(span.marks.__contains__, _MARKS), ""), span.href

    for (tag, href), run in groupby(spans, outermost):
        yield tag, href, [span._replace(href="", marks=span.marks - {tag}) for span in run]


@dataclass(frozen=True)
class _Notation:
    """One way of writing a block as Markdown. `write_block` tries several, and checks each result.

    Attributes:
        escapes: Whether punctuation is escaped.
        tags: Whether emphasis is written with HTML tags instead of asterisks.
    """

    escapes: bool = False
    tags: bool = False

    def block(self, block: Block) -> str:
        attributes = dict(block.attributes)
        match block.tag:
            case "hr":
                return "---"
            case "pre":
                code = block.spans[0].text
                fence = _backticks(code, 3)
                return f"{fence}{attributes.get('class', '').removeprefix('language-')}\n{code}\n{fence}"
            case "div":
                return _enclose(block, self._children(block))
            case "blockquote":
                return re.sub("(?m)^", "> ", self._children(block))
            case "ul" | "ol":
                kind = attributes.get("type")
                items = []
                for number, item in enumerate(block.children, int(attributes.get("start", 1))):
                    marker = f"{list_marker(kind, number)}) " if kind else f"{number}. "
                    marker = "- " if block.tag == "ul" else marker
                    items.append(marker + re.sub("\n(?!\n)", "\n" + " " * len(marker), self._children(item)))
                return "\n".join(items)
            case "table":
                rows = [list(map(self._cell, row.children)) for row in block.children]
                rows.insert(1, ["---"] * len(rows[0]))
                return "\n".join(f"| {' | '.join(row)} |" for row in rows)
        text = re.sub(r"(?m)^[^\S\n]", lambda space: f"&#{ord(space[0])};", self._spans(block.spans))
        if block.tag != "p":
            return f"{'#' * int(block.tag[1])} " + text.replace("\n", "<br>")
        return text

    def _children(self, block: Block) -> str:
        return "".join(
            ("\n" if child.tag in ("ul", "ol") and not self.tags else "\n\n") + self.block(child)
            for child in block.children
        ).lstrip("\n")

    def _cell(self, cell: Block) -> str:
        return self._children(cell).replace("\n", "<br>").replace("|", r"\|")

    def _spans(self, spans: Sequence[Span]) -> str:
        output = ""
        for tag, href, run in _runs(spans):
            if not tag:
                output += "".join(map(self._span, run))
            elif href:
                output += f"[{self._spans(run)}]({href})"
            elif tag == "code" and not self.tags:
                code = "".join(span.text for span in run)
                output += _backticks(code, 1) + code + _backticks(code, 1)
            elif tag in _DELIMITERS and not self.tags:
                output += _DELIMITERS[tag] + self._spans(run) + _DELIMITERS[tag]
            else:
                output += f"<{tag}>{self._spans(run)}</{tag}>"
        return output

    def _span(self, span: Span) -> str:
        if span.kind == "image":
            return image_markdown(span.src, span.text, span.width)
        if span.kind == "text" and self.escapes:
            return escape_markdown(span.text)
        if span.kind == "tex" and self.tags and not span.text.startswith("$$"):  # as before a digit
            return formula_markdown(rf"\({span.text[1:-1]}\)", span.spoken)
        return "\n" if span.kind == "break" else formula_markdown(span.text, span.spoken)


def _backticks(code: str, minimum: int) -> str:
    return "`" * max([minimum, *(len(run) + 1 for run in re.findall("`+", code))])


def block_html(block: Block) -> str:
    """Write a block without empty lines, which would end the HTML in Markdown."""
    if block.tag in ("li", "td", "th") and [child.tag for child in block.children] == ["p"]:
        content = _spans_html(block.children[0].spans)
    else:
        separator = "\n" * (block.tag in ("table", "ul", "ol"))
        content = _spans_html(block.spans) + separator.join(("", *map(block_html, block.children), ""))
    return "<hr>" if block.tag == "hr" else f"{_start_tag(block)}{content}</{block.tag}>"


def _spans_html(spans: Sequence[Span]) -> str:
    output = ""
    for tag, href, run in _runs(spans):
        attribute = f' href="{escape(href)}"' if href else ""
        output += f"<{tag}{attribute}>{_spans_html(run)}</{tag}>" if tag else "".join(map(_span_html, run))
    return output


def _span_html(span: Span) -> str:
    match span.kind:
        case "break":
            return "<br>"
        case "mathml":
            return span.text
        case "image":
            width = f' width="{span.width}"' if span.width else ""
            return f'<img src="{escape(span.src)}" alt="{escape(span.text)}"{width}>'
    text = escape(span.text, quote=False).replace("\n", "&#10;")
    spoken = f' data-spoken="{escape(span.spoken)}"' if span.spoken else ""
    return f'<span class="math"{spoken}>{text}</span>' if span.kind == "tex" else text
