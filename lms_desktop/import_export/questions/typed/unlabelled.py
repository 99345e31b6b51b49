"""Finds what could be a question's options where they have no letters, numbers or bullets.

Only the layout is used: the question's last paragraph, or its table. That is weak evidence, so `structure`
accepts it only if most of the test has the same shape.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from lms_desktop.import_export.questions.typed.lines import OBJECT, TypedLine, read_lines, write_spans
from lms_desktop.text.html_blocks import Block

_MAX_OPTIONS: Final = 6


class UnlabelledSplit(NamedTuple):
    """A question's own text, and the lines of each of its options."""

    stem: list[TypedLine]
    options: list[list[TypedLine]]


def split_options(stem: Sequence[TypedLine]) -> UnlabelledSplit | None:
    """Split a question above its last block, or return None if that cannot be two to six options."""
    lines = [line for line in stem if line.text]
    if len(lines) < 2:
        return None
    table = read_option_table(lines[-1])
    split = table._replace(stem=lines[:-1] + table.stem) if table else _split_last_paragraph(lines)
    is_list = 2 <= len(split.options) <= _MAX_OPTIONS and all(map(is_prose, split.options))
    return split if is_list else None


def is_prose(lines: Sequence[TypedLine]) -> bool:
    """Return whether no line is code, a table or a line to write on."""
    return not any(line.block or line.text.endswith((";", "{", "__")) for line in lines)


def _split_last_paragraph(lines: list[TypedLine]) -> UnlabelledSplit:
    is_picture = lines[-1].text.strip() == OBJECT
    is_double_spaced = lines[-1].follows_gap
    start = len(lines)
    while start > 1:
        line = lines[start - 1]
        if line.block or line.text.endswith("?") or (line.text.strip() == OBJECT) != is_picture:
            break
        start -= 1
        if line.follows_gap and not is_double_spaced:
            break
    return UnlabelledSplit(lines[:start], [[line] for line in lines[start:]])


def read_option_table(line: TypedLine) -> UnlabelledSplit | None:
    """Read a table with a column of options and one of empty boxes. Its heading, if any, is the `stem`."""
    rows = line.block.children if line.block else ()
    grid = [[list(_cell_lines(cell, line.number)) for cell in row.children] for row in rows]
    if {len(cells) for cells in grid} != {2}:
        return None
    for options, boxes in ((0, 1), (1, 0)):
        heading = grid[0] if grid[0][boxes] else []
        body = grid[1:] if heading else grid
        if all(cells[options] and not cells[boxes] for cells in body):
            stem = [part for cell in heading for part in cell]
            return UnlabelledSplit(stem, [cells[options] for cells in body])
    return None


def _cell_lines(block: Block, number: int) -> Iterator[TypedLine]:
    for line in read_lines(write_spans(block.spans)):
        yield replace(line, number=number, follows_gap=False)
    for child in block.children:
        yield from _cell_lines(child, number)
