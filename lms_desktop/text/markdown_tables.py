"""Parses GitHub-style Markdown tables, with one change: a row never loses text.

GitHub Flavored Markdown (section 4.10) ends a cell at every unescaped bar, even in `$|x|$`, and drops the
cells that the header has no column for. A row that fits is read as on GitHub: `| $5 | 6$ |` is two prices.
"""

import re
from typing import Final

from markdown_it.rules_block import StateBlock, table

_DELIMITER_ROW: Final = re.compile(r"[-:| \t]+")
_BAR: Final = re.compile(r"(?<!\\)\|")
_MASK: Final = "\0"  # the parser has already removed it from the source


def parse_table(verbatim: re.Pattern[str], state: StateBlock, first: int, end: int, silent: bool) -> bool:
    """A block rule for markdown-it-py. `verbatim` matches the formulas and code that may contain bars."""
    if first + 1 >= end or not _DELIMITER_ROW.fullmatch(_line(state, first + 1)):
        return False
    columns = len(_split(_line(state, first + 1)))
    first_token = len(state.tokens)
    source = state.src
    header = _mask_bars(_line(state, first), columns, verbatim)
    if _MASK in header:
        header_end = state.eMarks[first]
        state.src = source[: header_end - len(header)] + header + source[header_end:]
    is_table = table(state, first, end, silent)
    state.src = source
    cells: list[str] = []
    for token in state.tokens[first_token:]:
        if token.type == "tr_open" and token.map:
            row = _mask_bars(_line(state, token.map[0]), columns, verbatim)
            cells = _fit(_split(row), columns)
        elif token.type == "inline" and cells:
            token.content = cells.pop(0).replace(r"\|", "|").replace(_MASK, "|").strip()
    return is_table


def _line(state: StateBlock, number: int) -> str:
    return state.src[state.bMarks[number] + state.tShift[number] : state.eMarks[number]]


def _split(row: str) -> list[str]:
    cells = _BAR.split(row.strip().removeprefix("|"))
    return cells if cells[-1] else cells[:-1]


def _mask_bars(row: str, columns: int, verbatim: re.Pattern[str]) -> str:
    if len(_split(row)) <= columns:
        return row
    return verbatim.sub(lambda match: _BAR.sub(_MASK, match[0]), row)


def _fit(cells: list[str], columns: int) -> list[str]:
    """Return one cell for each column. The last one takes any surplus."""
    last = columns - 1
    if "".join(cells[columns:]).strip():
        return [*cells[:last], "|".join(cells[last:])]
    return (cells + [""] * columns)[:columns]
