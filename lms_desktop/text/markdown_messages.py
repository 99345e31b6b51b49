"""Keeps the numbers and signs of text that was written without a preview, such as feedback.

CommonMark takes "2.", "5." and "9." for a list and shows 2, 3 and 4. It takes the sign in "- 2 for units"
for a bullet, and the one in "> 5 is too many" for a quotation. If a marker would lose its meaning anywhere in
a message, it is plain text throughout that message, so that lines which were typed alike look alike.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Final

from markdown_it import MarkdownIt, rules_block
from markdown_it.rules_block import StateBlock
from markdown_it.rules_core import StateCore, block
from markdown_it.rules_inline import StateInline
from markdown_it.token import Token

_LITERAL_MARKERS: Final = "literal_markers"  # a key of the parser's environment
_NUMBERED: Final = "1"  # stands for the marker of every numbered item
_MAX_ITEM_NUMBER: Final = 99  # A longer number, such as a year, does not fit in a list's margin.
_QUANTITY: Final = re.compile(r"[=*_( .,]*+[$€£¥₹]? ?[\d¼-¾⅐-⅞√π∞]|=|[a-zA-Z] ?[-+=^/²³]")
_SIGN_IN_TEXT: Final = re.compile(
    r"(?<=\d)\$(?![\w\\^$])|\$(?=[\d.,]++ [^\W\d]{2}[^$\\^_=]{0,200}\d\$)"  # "5$, 6$" and "$3 and a book 4$"
    r"|(?<=[\d)] )\*(?=[\d(])"  # "2 *3 + 4* 5"
)
_WORD: Final = re.compile(r"[A-Za-z]{3}")  # Every address has one, if only its scheme or file type.
_INTERRUPTS: Final = ["paragraph", "reference", "blockquote"]

_BlockRule = Callable[[StateBlock, int, int, bool], bool]


def keep_numbers_and_signs(parser: MarkdownIt) -> None:
    """Change a parser so that it never renumbers a line, or takes a sign for a marker."""
    parser.core.ruler.at("block", _parse_blocks)
    for name, rule, interrupts in (
        ("list", rules_block.list_block, _INTERRUPTS),
        ("heading", rules_block.heading, _INTERRUPTS),
        ("blockquote", rules_block.blockquote, [*_INTERRUPTS, "list"]),
    ):
        parser.block.ruler.at(name, partial(_unless_literal, rule), {"alt": interrupts})
    parser.inline.ruler.before("formula", "sign", _sign_in_text)
    # "[2](3)" is a product. As a link, it would show only the 2.
    is_safe = parser.validateLink
    parser.validateLink = lambda url: is_safe(url) and bool(_WORD.search(url))  # type: ignore[method-assign]


def _parse_blocks(state: StateCore) -> None:
    """Parse again until no marker is misread. Each pass rules out one of five markers, or is the last."""
    literal: set[str] = set()
    state.env[_LITERAL_MARKERS] = literal
    block(state)
    while misread := set(_misread_markers(state.tokens)) - literal:
        literal |= misread
        state.tokens.clear()
        block(state)


def _unless_literal(rule: _BlockRule, state: StateBlock, first: int, end: int, silent: bool) -> bool:
    start = state.bMarks[first] + state.tShift[first]
    character = state.src[start : start + 1]
    marker = _NUMBERED if character.isdigit() else character
    return marker not in state.env[_LITERAL_MARKERS] and rule(state, first, end, silent)


def _sign_in_text(state: StateInline, silent: bool) -> bool:
    """Keep currency and multiplication signs from opening a formula or emphasis."""
    match = _SIGN_IN_TEXT.match(state.src, state.pos, state.posMax)
    if match is None:
        return False
    if not silent:
        state.pending += match[0]
    state.pos = match.end()
    return True


def _misread_markers(tokens: Sequence[Token]) -> Iterator[str]:
    next_numbers: dict[int, int] = {}  # by the level of a list's items
    for index, token in enumerate(tokens):
        if token.type == "ordered_list_open":
            next_numbers[token.level + 1] = int(token.attrs.get("start", 1))
        elif token.type == "list_item_open" and token.info:
            number = next_numbers[token.level]
            next_numbers[token.level] += 1
            is_shown_as_typed = token.info == str(number) and 0 < number <= _MAX_ITEM_NUMBER
            # Qt draws no number for an item that does not start with text.
            if not (is_shown_as_typed and _opening_text(tokens, index)):
                yield _NUMBERED
        elif token.type == "list_item_open" and token.markup == "+":
            yield from "+-"  # as in "+ clear graph" above "- no units"
        elif token.type in ("list_item_open", "blockquote_open") and token.markup != "*":
            text = _opening_text(tokens, index)
            if not text or _QUANTITY.match(text):
                yield token.markup
        elif token.type == "heading_open" and token.markup == "#":
            text = tokens[index + 1].content
            if not text or text[0].isdigit():
                yield token.markup


def _opening_text(tokens: Sequence[Token], index: int) -> str:
    """Return the paragraph with which an item or a quotation starts, or "" if it starts otherwise."""
    return tokens[index + 2].content if tokens[index + 1].type == "paragraph_open" else ""
