"""Cuts excerpts out of layout text (see `documents.text.layout`) and formats them as Markdown."""

import re
import textwrap
from itertools import groupby, takewhile
from typing import Final, NamedTuple

from lms_desktop.documents.text.layout import CELL_MARK, CODE_MARK, without_code_marks
from lms_desktop.trust.tutor_messages import MAX_PASSAGE_LENGTH

_MIN_LINE_WIDTH: Final = 50  # characters; a short excerpt may contain no full line
_FULL_LINE: Final = 0.8  # of the longest line; characters differ in width
_PROSE_OR_FORMULA: Final = re.compile(r"(?<!etc)[.。।][\"”»)]?(?: |$)|[=。]")
_BULLET: Final = re.compile(r"[•◦▪‣⁃●○■□➢✓\uf0a7\uf0b7]\s*|[*-] |[–—] (?=[^\W\d]{2})")
_NUMBER: Final = re.compile(r"\d{1,3}[.)] ")
_LETTER: Final = re.compile(r"\(?[a-z]\) ")
_LINE_TAIL: Final = re.compile(r"^(\w[\w ,]{0,40})\n(?=[A-Z]\w)")  # would be mistaken for a heading
# Code spans and formulas are kept. Other characters are escaped where they could be read as Markdown.
_SPECIAL: Final = re.compile(
    r"(?P<kept>`[^`]+`|\$\$[^$]+\$\$|\$[^\s$](?:[^$]*[^\s$])?\$(?!\d)| \* |(?<=[^\W_])_(?=[^\W_]))"
    r"|[`*_]|\\(?=[^\w\s]|_)|<(?=[A-Za-z/!?])|&(?=#?\w+;)|~(?=~)|(?<=\])[(:]|^[#>+]|^-(?=[- ])"
)


class _Block(NamedTuple):
    """A paragraph, or a list item with its marker."""

    marker: str
    words: list[str]


def excerpt(layout: str, plain: str, start: int, end: int) -> str:
    """Return the part of `layout` that corresponds to `plain[start:end]`.

    The two texts must differ only in whitespace. The result keeps the marks and indentation of its first
    line. If it starts inside a table, an empty row stands in for the header.
    """
    before, length = (sum(map(len, part.split())) for part in (plain[:start], plain[start:end]))
    offsets = visible_offsets(layout)[before : before + length]
    if not offsets:
        return ""
    text = slice_layout(layout, offsets[0], offsets[-1] + 1)
    starts_mid_line = layout[: offsets[0]].endswith(". ")
    return _LINE_TAIL.sub(r"\1 ", text) if starts_mid_line else text


def visible_offsets(text: str) -> list[int]:
    """Return the offsets of the characters that are not whitespace."""
    return [offset for offset, char in enumerate(text) if not char.isspace()]


def slice_layout(layout: str, start: int, end: int) -> str:
    """Like `excerpt`, but with offsets into `layout` itself."""
    line_start = layout.rfind("\n", 0, start) + 1
    head = layout[line_start:start]
    if head.startswith(CELL_MARK):
        has_rows_above = line_start and layout.startswith(
            CELL_MARK, layout.rfind("\n", 0, line_start - 1) + 1
        )
        return f"{CELL_MARK}\n" * bool(has_rows_above) + CELL_MARK * head.count(CELL_MARK) + layout[start:end]
    return head[: len(head) - len(head.lstrip())] + layout[start:end]


def to_markdown(layout: str) -> str:
    """Format layout text as Markdown, dropping final words if it would exceed `MAX_PASSAGE_LENGTH`."""
    while len(markdown := _format(layout)) > MAX_PASSAGE_LENGTH:
        layout = layout[:-1].rsplit(maxsplit=1)[0] if layout[:-1].strip() else ""
    return markdown


def fits_in_quote(layout: str) -> bool:
    """Return whether `to_markdown` would keep all of a text."""
    return len(_format(layout)) <= MAX_PASSAGE_LENGTH


def markdown_span(markdown: str, before: str, part: str) -> tuple[int, int] | None:
    """Return the (start, end) of a part of a text in that text's Markdown, or None if it was cut off.

    Formatting keeps every letter and digit, so those of the plain text `before` the part locate it.
    """
    offsets = [offset for offset, char in enumerate(markdown) if char.isalnum()]
    own = offsets[sum(map(str.isalnum, before)) :][: sum(map(str.isalnum, part))]
    if not own:
        return None
    closing = takewhile(lambda char: not (char.isalnum() or char.isspace()), markdown[own[-1] + 1 :])
    return own[0], own[-1] + 1 + len(list(closing))


def _format(layout: str) -> str:
    blocks = []
    for mark, group in groupby(
        layout.split("\n"), lambda line: line[:1] * (line[:1] in (CODE_MARK, CELL_MARK))
    ):
        lines = [line.removeprefix(mark) for line in group]
        blocks.append({CODE_MARK: _format_code, CELL_MARK: _format_table, "": _format_prose}[mark](lines))
    return "\n\n".join(filter(None, blocks))


def _format_code(lines: list[str]) -> str:
    code = textwrap.dedent("\n".join(re.sub(r"\s", " ", without_code_marks(line)) for line in lines))
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", code))])
    return f"{fence}\n{code}\n{fence}"


def _format_table(lines: list[str]) -> str:
    rows = [[_escape(cell).replace("|", r"\|") for cell in line.split(CELL_MARK)] for line in lines]
    width = max(map(len, rows))
    rows.insert(1, ["-"] * width)
    return "\n".join(f"| {' | '.join(row + [''] * (width - len(row)))} |" for row in rows)


def _format_prose(lines: list[str]) -> str:
    """Rejoin wrapped lines. A blank line, a list marker or a short last line starts a new block."""
    width = max(_MIN_LINE_WIDTH, *map(len, lines))
    is_slide = sum(map(bool, lines)) > 2 and not any(map(_PROSE_OR_FORMULA.search, lines))
    blocks: list[_Block] = []
    previous = ""
    for line in map(str.strip, lines):
        follows_full_line = not is_slide and len(previous) > width * _FULL_LINE
        is_dash_in_sentence = line.startswith(("–", "—")) and follows_full_line and not blocks[-1].marker
        is_in_brackets = _leaves_bracket_open(previous) and line[:1].isascii()  # "•" is always a bullet
        marker, text = ("", line) if is_dash_in_sentence or is_in_brackets else _split_marker(line)
        if marker or (
            line and not is_in_brackets and _starts_paragraph(previous, line, width, is_slide=is_slide)
        ):
            blocks.append(_Block(marker, text.split()))
        elif line:
            blocks[-1].words.extend(line.split())
        previous = text.lstrip() or line  # a marker may be on a line of its own
    return _join_blocks(blocks)


def _leaves_bracket_open(line: str) -> bool:
    """Return whether a line ends inside brackets. Any kind closes any other, as in the interval [0, 1)."""
    depth = 0
    for bracket in re.findall(r"[()\[\]]", line):
        depth = depth + 1 if bracket in "([" else max(depth - 1, 0)
    return depth > 0


def _split_marker(line: str) -> tuple[str, str]:
    """Return a line's list marker as Markdown, or "", and the rest of the line."""
    if bullet := _BULLET.match(line):
        # Before a number, a hyphen is shown as a minus sign. Only the source's own hyphen may be one.
        return "- " if line.startswith("-") else "* ", line[bullet.end() :]
    if number := _NUMBER.match(line):
        return number[0], line[number.end() :]
    return "", line


def _starts_paragraph(previous: str, line: str, width: int, *, is_slide: bool) -> bool:
    if not previous or _LETTER.match(line):
        return True
    return _ends_block(previous, line, width) or (is_slide and _ends_point(previous, line, width))


def _join_blocks(blocks: list[_Block]) -> str:
    """Put blank lines between blocks, except between the items of one list."""
    parts = []
    for list_kind, group in groupby(blocks, lambda block: block.marker.lstrip("0123456789")):
        separator = "\n" if list_kind else "\n\n"
        parts.append(separator.join(block.marker + _escape(" ".join(block.words)) for block in group))
    return "\n\n".join(parts)


def _ends_block(line: str, following: str, width: int) -> bool:
    """Return whether `line` is too short to have been wrapped, and `following` starts a new sentence."""
    is_complete = line.endswith((".", "?", "!", "؟", "।")) or (line[0].isupper() and line[-1].isalnum())
    return len(line) < width / 2 and is_complete and following[0].isupper()


def _ends_point(line: str, following: str, width: int) -> bool:
    """Return whether `line` ends a point on a slide, which may have neither bullets nor full stops.

    If the next word would have fitted on the line, the line break was deliberate.
    """
    word = following.split(maxsplit=1)[0]
    is_complete = len(line) > 3 and (line[-1].isalnum() or line[-1] in ":)?")
    return is_complete and len(f"{line} {word}") < width * (1 if word.istitle() else _FULL_LINE)


def _escape(text: str) -> str:
    return _SPECIAL.sub(lambda match: match["kept"] or f"\\{match[0]}", text)
