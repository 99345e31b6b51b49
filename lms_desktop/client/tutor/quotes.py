"""Divides a quoted passage for display: its best sentence first, then a preview of the rest."""

import math
import re
from typing import Final, NamedTuple

from lms_desktop.client.courses.sources import Source
from lms_desktop.school.tutor.tutor import DocumentKind

MAX_LEAD_CHARS: Final = 400
PREVIEW_LINES: Final = 6
_CHARS_PER_LINE: Final = 90
_ELLIPSIS: Final = "…"
_EMPTY_LINE: Final = re.compile(rf"^(?:- |\d+[.)] )?{_ELLIPSIS}(?:\n+|\Z)", re.MULTILINE)


class SplitQuote(NamedTuple):
    """A passage as two pieces of Markdown.

    Attributes:
        lead: The sentence that best answers the question.
        preview: The remaining text if it is short, and otherwise the start of what follows `lead`. An
            ellipsis stands for `lead` if it was part of a paragraph.
        is_complete: `lead` and `preview` together are the whole passage.
    """

    lead: str
    preview: str
    is_complete: bool


def split_quote(source: Source) -> SplitQuote | None:
    """Take the best sentence out of a passage.

    Returns:
        None if that sentence cannot stand alone: it is very long, or part of a table, formula or program.
    """
    quote = source.quote
    # An instructor's answer is never cut: its "No." is rarely the sentence that resembles the question.
    emphasis = None if source.kind is DocumentKind.CLASS_ANSWER else source.emphasis
    start, end = emphasis or (0, len(quote))
    while 0 < start <= len(quote) and not (quote[start - 1].isalnum() or quote[start - 1].isspace()):
        start -= 1  # the emphasis starts after any opening bracket or quotation mark
    before = quote[:start]
    lead = quote[start:end].strip()
    lines = quote[before.rfind("\n") + 1 : end].split("\n")
    is_prose = not any(line.startswith(("|", "```")) for line in lines)
    is_sentence = emphasis is not None or len(lines) == 1
    is_whole = _is_balanced(before) and _is_balanced(lead) and lead.count("`") % 2 == 0
    if not (is_prose and is_sentence and is_whole and 0 < len(lead) <= MAX_LEAD_CHARS):
        return None
    rest = _EMPTY_LINE.sub("", f"{before}{_ELLIPSIS}{quote[end:]}").strip()
    following = quote[end:].strip()
    preview = _first_blocks(following if following and _count_lines(rest) > PREVIEW_LINES else rest)
    return SplitQuote(lead, preview, is_complete=preview == rest)


def _is_balanced(markdown: str) -> bool:
    """Return whether a text closes every code block and displayed formula that it opens."""
    return markdown.count("```") % 2 == 0 and markdown.count("$$") % 2 == 0


def _first_blocks(markdown: str) -> str:
    """Return as many whole blocks as fit in about `PREVIEW_LINES`, and at least the first."""
    ends = [gap.start() for gap in re.finditer(r"\n\n", markdown) if _is_balanced(markdown[: gap.start()])]
    ends.append(len(markdown))
    fitting = [end for end in ends if _count_lines(markdown[:end]) <= PREVIEW_LINES]
    return markdown[: max(fitting, default=ends[0])]


def _count_lines(markdown: str) -> int:
    return sum(math.ceil(len(line) / _CHARS_PER_LINE) for line in markdown.split("\n"))
