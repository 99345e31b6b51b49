"""The lines of a typed test, and the notation for their formatting.

The notation is Markdown's emphasis, code, images, tables and TeX, plus BBCode-style tags such as `[u]..[/u]`.
A Markdown parser would not do, because it renumbers lists, and swallows the tags and backslashes that a
computing test asks about. Text within `[plain]..[/plain]` is not read as Markdown.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from html import unescape
from itertools import groupby, takewhile
from textwrap import dedent
from typing import Final, Self

from lms_desktop.assessment.text import is_ordinary
from lms_desktop.text.html_blocks import Block, HtmlReader, Span
from lms_desktop.text.html_to_markdown import block_html, write_blocks
from lms_desktop.text.markdown import TEX, content_to_html, read_tex

OBJECT: Final = "\N{OBJECT REPLACEMENT CHARACTER}"
COLOURS: Final = frozenset({"mark", "color"})
_TAGS: Final = ("mark", "color", "b", "i", "u", "s", "sup", "sub", "code")  # outermost first
_TAG: Final = "|".join((*_TAGS, "plain"))
_MARKDOWN_SIGN: Final = re.compile(r"[*`$\\]|<[a-z/]|!\[|^\s*[#|]")
_ENTITY: Final = re.compile(r"&#(?:38|91);")
_INLINE: Final = re.compile(
    rf"\[(?P<tag>{_TAG})\](?P<tagged>(?:(?!\[(?P=tag)\]).)*?)\[/(?P=tag)\]"
    r"|<(?P<script>su[bp])>(?P<scripted>[^<]+)</(?P=script)>"
    r"|(?<![\w`])(?P<ticks>`{1,3})(?P<code>[^`]+)(?P=ticks)"
    r"|(?<![\w*])\*\*(?P<b>(?![\s,)]).{1,2000}?)(?<![\s(])\*\*(?!\*)"
    r"|(?<![^\s(])\*(?P<i>[^\W\d_][^*=;]{0,500}[\w.?:])\*(?![\w*(])"
    r"|!\[(?P<alt>[^\[\]]*)\]\((?P<url>[^\s()]+)\)(?:\{width=(?P<width>\d{1,4})\})?"
    r"|(?P<mathml><math[\s>].{1,20000}?</math>)"
    rf"|(?P<tex>{TEX.pattern})"
    r"|\\(?P<escaped>_)"
)
_FENCE: Final = re.compile(r"\s*(`{3,})\s*([\w+#-]*)\s*")
_DISPLAY_TEX: Final = {"$$": "$$", "\\[": "\\]"}
_TABLE_RULE: Final = re.compile(r"\s*\|[ :|-]{3,}")
_INVISIBLE: Final = re.compile("[\0-\x08\x0b-\x1f\u200b\ufeff\ufffc]")
_DISCLOSURE: Final = re.compile(r"\s*</?(?:details|summary)>")


@dataclass(frozen=True)
class TypedLine:
    """A line, or a part of one.

    Attributes:
        number: Its line number in the text, from 1.
        text: Without markup. A picture, formula or block is one `OBJECT`.
        styles: For each character, the span that it is part of.
        heading_level: How many `#` signs were removed from its start.
        block: The code or table that the line stands for.
    """

    number: int
    text: str
    styles: tuple[Span, ...]
    follows_gap: bool = False
    heading_level: int = 0
    block: Block | None = None

    @property
    def indent(self) -> int:
        return len(self.text[: len(self.text) - len(self.text.lstrip())].expandtabs(4))

    def cut(self, start: int, end: int | None = None) -> Self:
        follows_gap = self.follows_gap and not start
        return replace(
            self, text=self.text[start:end], styles=self.styles[start:end], follows_gap=follows_gap
        )

    def with_comment_sign(self) -> Self:
        """Restore a single `#`. Within a question it starts a comment in a program, not a heading."""
        if self.heading_level != 1:
            return self
        return replace(self, text=f"# {self.text}", styles=(Span("text"), Span("text"), *self.styles))

    def with_colours_as_bold(self) -> Self:
        styles = (
            style._replace(marks=style.marks | {"b"}) if style.marks & COLOURS else style
            for style in self.styles
        )
        return replace(self, styles=tuple(styles))

    def spans(self, without: frozenset[str] = COLOURS) -> Iterator[Span]:
        """Yield the content, with the marks in `without` removed."""
        styles = (
            Span("text", marks=style.marks - without) if style.kind == "text" else style
            for style in self.styles
        )
        for style, run in groupby(zip(styles, self.text, strict=True), lambda pair: pair[0]):
            text = "".join(character for _style, character in run)
            if style.kind == "text":
                yield style._replace(text=text)
            else:
                yield from [style._replace(marks=frozenset())] * len(text)


def read_lines(text: str) -> list[TypedLine]:
    """Return the lines that are not empty."""
    sources = _INVISIBLE.sub("", text).replace("\xa0", " ").split("\n")
    lines = []
    index = 0
    follows_gap = True
    while index < len(sources):
        line, length = _read_block(sources, index) or (_read_line(sources[index], index + 1), 1)
        if line.text.strip():
            lines.append(replace(line, follows_gap=follows_gap))
        follows_gap = not line.text.strip()
        index += length
    return lines


def _read_block(sources: Sequence[str], index: int) -> tuple[TypedLine, int] | None:
    """Return the code, table or displayed formula that starts at a line, and how many lines it takes."""
    first = sources[index].strip()
    following = (sources[later] for later in range(index + 1, len(sources)))
    fence = _FENCE.fullmatch(first)
    if closing := fence[1] if fence else _DISPLAY_TEX.get(first):
        body = list(takewhile(lambda source: source.strip() != closing, following))
        length = len(body) + 2
        if index + length > len(sources):
            return None
        if not fence:
            return _read_line(f"$${' '.join(body)}$$", index + 1), length
        html = content_to_html("\n".join((first, dedent("\n".join(body)), closing)))
    elif first.startswith("|") and _TABLE_RULE.fullmatch("".join(sources[index + 1 : index + 2])):
        rows = [first, *takewhile(lambda row: row.startswith("|"), map(str.strip, following))]
        length = len(rows)
        html = content_to_html("\n".join(rows))
    elif first.startswith("<table><tr>") and first.endswith("</table>"):
        length = 1
        html = first
    else:
        return None
    blocks = HtmlReader(str, str).read(html)
    if len(blocks) != 1:
        return None
    return TypedLine(index + 1, OBJECT, (Span("text"),), block=blocks[0]), length


def _read_line(source: str, number: int) -> TypedLine:
    if _DISCLOSURE.match(source):  # Markdown's way to fold an answer away
        source = re.sub(r"</?\w+>", " ", source)
    heading = re.match(r"(#{1,6}) +", source)
    text = ""
    styles: list[Span] = []
    for span in _read_spans(source[heading.end() :] if heading else source, frozenset()):
        characters = span.text if span.kind == "text" else OBJECT
        text += characters
        styles += [span] * len(characters)
    level = len(heading[1]) if heading else 0
    return TypedLine(number, text, tuple(styles), heading_level=level).cut(0, len(text.rstrip()))


def _read_spans(source: str, marks: frozenset[str]) -> Iterator[Span]:
    position = 0
    for match in () if "code" in marks else _INLINE.finditer(source):
        yield _literal(source[position : match.start()], marks)
        position = match.end()
        match kind := str(match.lastgroup):
            case "tagged" if match["tag"] == "plain":
                yield _literal(match[kind], marks)
            case "tagged" | "scripted" | "code" | "b" | "i":
                yield from _read_spans(match[kind], marks | {match["tag"] or match["script"] or kind})
            case "url" | "width":
                yield Span("image", match["alt"], marks, src=match["url"], width=int(match["width"] or 0))
            case "mathml":
                yield Span("mathml", match[0], marks)
            case "tex":
                yield Span("tex", TEX.sub(read_tex, match[0]), marks)
            case _:
                yield Span("text", match[kind], marks)
    yield _literal(source[position:], marks)


def _literal(source: str, marks: frozenset[str]) -> Span:
    return Span("text", _ENTITY.sub(lambda entity: unescape(entity[0]), source), marks)


def write_spans(spans: Iterable[Span]) -> str:
    """Return a paragraph in the notation that `read_lines` reads."""
    output = ""
    for (kind, marks), run in groupby(spans, lambda span: (span.kind, span.marks)):
        text = "".join(map(_write_span, run))
        if kind == "text":
            text = re.sub(rf"&(?=#\d+;)|\[(?=/?(?:{_TAG})\])", lambda match: f"&#{ord(match[0])};", text)
            # The source's formatting arrives as marks, so these signs are part of its text.
            if "code" not in marks and _MARKDOWN_SIGN.search(text):
                text = f"[plain]{text}[/plain]"
        if "u" in marks and text.isspace() and len(text.expandtabs()) > 2:
            text = "_" * len(text.expandtabs())  # a line to write on
        elif text.strip():
            for tag in filter(marks.__contains__, reversed(_TAGS)):
                text = f"[{tag}]{text}[/{tag}]"
        output += text
    return output


def _write_span(span: Span) -> str:
    if span.kind == "image":
        description = re.sub(r"[\s\[\]]+", " ", span.text)
        return f"![{description}]({span.src})" + (f"{{width={span.width}}}" if span.width else "")
    return "\n" if span.kind == "break" else span.text.replace("\n", " ")


def to_markdown(lines: Sequence[TypedLine], without: frozenset[str] = COLOURS) -> str:
    """Return lines as the text of a question or option, with the marks in `without` removed."""
    lines = [line for line in lines if line.text.strip()]
    is_plain = all(style.marks <= without for line in lines for style in line.styles)
    if is_plain and len(lines) == 1 and is_ordinary(lines[0].text):
        return " ".join(lines[0].text.split())
    return write_blocks(HtmlReader(str, str).read(to_html(lines, without)))


def to_html(lines: Sequence[TypedLine], without: frozenset[str] = COLOURS) -> str:
    """Return lines as HTML on one line. Several lines in a monospaced font become a block of code."""
    blocks = []
    for (block, is_code), group in groupby(lines, lambda line: (line.block, _is_code(line))):
        run = list(group)
        if block:
            blocks += [block] * len(run)
        elif is_code and len(run) > 1:
            code = dedent("\n".join(line.text for line in run))
            blocks.append(Block("pre", spans=(Span("text", code),)))
        else:
            blocks.append(_paragraph(run, without))
    return "".join(map(block_html, blocks)).replace("\n", "")


def _is_code(line: TypedLine) -> bool:
    styles = (style for character, style in zip(line.text, line.styles, strict=True) if character.strip())
    return all("code" in style.marks and style.marks.isdisjoint({"sup", "sub"}) for style in styles)


def _paragraph(lines: Sequence[TypedLine], without: frozenset[str]) -> Block:
    margin = min(line.indent for line in lines)
    spans: list[Span] = []
    for line in lines:
        if spans:
            spans += [Span("break")] * (1 + line.follows_gap)
            spans.append(Span("text", "\xa0" * (line.indent - margin)))
        spans += line.cut(len(line.text) - len(line.text.lstrip())).spans(without)
    return Block("p", spans=tuple(spans))
