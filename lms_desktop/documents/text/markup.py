"""Reads the layout text of Markdown, HTML, notebooks, CSV files, source code and plain text."""

import json
import re
from collections.abc import Callable, Iterator
from typing import Any, Final

from lms_desktop.documents.text.blocks import add_markers, has_roles, mark_blocks
from lms_desktop.documents.text.layout import (
    CELL_MARK,
    TIME_MARK,
    Line,
    code_block,
    join_lines,
    parenthesize,
    script,
    table_row,
    without_code_marks,
)
from lms_desktop.file_types import FileType, file_type
from lms_desktop.text.csv_table import csv_reader
from lms_desktop.text.html_parser import parse_html
from lms_desktop.text.html_policy import (
    BLOCK_TAGS,
    MEDIA_TAGS,
    is_displayed,
    is_hidden_element,
)
from lms_desktop.text.html_styles import apply_styles, read_count
from lms_desktop.text.markdown import content_to_html, list_marker, markdown_to_html
from lms_desktop.text.mathml import split_scripts
from lms_desktop.text.subtitles import Cue, is_subtitle, parse_cues

_MAX_OUTPUT_CHARS: Final = 500  # longer notebook outputs are data or logs
_OBJECT_REPR: Final = re.compile(r"\[?<(Figure size .*|.* at 0x\w+|[\w.]+ object)>\]?")


def read_text_document(name: str, text: str) -> str:
    """Return a file's visible content as layout text. A malformed notebook or CSV file raises an error."""
    if is_subtitle(name) and (cues := parse_cues(text)):
        return "\n".join(_read_cues(cues))
    match file_type(name):
        case FileType.MARKDOWN:
            return read_markdown(text)
        case FileType.HTML:
            root = parse_html(text).root
            apply_styles(root)
            return read_visible(root)
        case FileType.NOTEBOOK:
            return "\n\n".join(_read_notebook(json.loads(text)))
        case FileType.TABLE:
            return "\n".join(map(table_row, csv_reader(text)))
        case FileType.CODE:
            return code_block(text)
    return join_lines([Line(line) for line in text.expandtabs(4).split("\n")])


def _read_cues(cues: list[Cue]) -> Iterator[str]:
    """Yield the timed lines of a transcript, without the lines that roll-up captions repeat."""
    previous: list[str] = []
    for cue in cues:
        lines = [" ".join(line.split()) for line in cue.text.splitlines() if line.strip()]
        yield from (f"{TIME_MARK}{cue.start_ms} {line}" for line in lines if line not in previous)
        previous = lines


def read_markdown(text: str) -> str:
    """Return Markdown as layout text. Inline code keeps its backticks, and TeX its dollar signs."""
    return _read_html(markdown_to_html(text, lettered_lists=True))


def read_content(text: str) -> str:
    """Like `read_markdown`, for a page or an assignment's instructions, which keep their line breaks."""
    return _read_html(content_to_html(text))


def message_to_plain_text(text: str) -> str:
    """Return an answer or quote without its Markdown, keeping lines, indentation, bullets and TeX."""
    html = re.sub(r"</?code\b[^>]*>", "", markdown_to_html(text, is_message=True))
    lines = without_code_marks(_read_html(html)).split("\n")
    return "\n".join(line.removeprefix(CELL_MARK).replace(CELL_MARK, " | ") for line in lines)


def find_hidden_content(name: str, text: str) -> list[str]:
    """Return the kinds of hidden content (notes, cells or text) in a notebook, Markdown or HTML file."""
    if file_type(name) is FileType.NOTEBOOK:
        kinds = set()
        for cell in json.loads(text)["cells"]:
            if hidden_cell_parts(cell):
                kinds.add("notes" if _slide_type(cell) == "notes" else "cells")
            elif cell["cell_type"] == "markdown":
                kinds.update(find_hidden_content("cell.md", "".join(cell["source"])))
        return sorted(kinds)
    root = parse_html(text if file_type(name) is FileType.HTML else markdown_to_html(text)).root
    hidden = (element for element in root.iter("*") if is_hidden(element) and element.text_content().strip())
    return sorted({"notes" if "notes" in element.classes else "text" for element in hidden})


def hidden_cell_parts(cell: dict[str, Any]) -> set[str]:
    """Return which of a notebook cell's "source" and "outputs" are flagged as not for display."""
    return {"source", "outputs"} if _slide_type(cell) in ("notes", "skip") else _tagged_parts(cell, "remove")


def _collapsed_cell_parts(cell: dict[str, Any]) -> set[str]:
    """Return which of a notebook cell's "source" and "outputs" are collapsed.

    Collapsed parts often hold solutions, so the tutor does not quote them. Previews still show them, because
    graders must see them.
    """
    flags = cell.get("metadata", {}).get("jupyter", {})
    return _tagged_parts(cell, "hide") | {
        part for part in ("source", "outputs") if flags.get(f"{part}_hidden")
    }


def _slide_type(cell: dict[str, Any]) -> str:
    return str(cell.get("metadata", {}).get("slideshow", {}).get("slide_type", ""))


def _tagged_parts(cell: dict[str, Any], action: str) -> set[str]:
    """Return the parts of a cell ("source", "outputs") that Jupyter Book's tags apply `action` to.

    For example, the tag "remove-input" applies the action "remove" to "source".
    """
    tags = {tag.replace("_", "-") for tag in cell.get("metadata", {}).get("tags", ())}
    names = {"source": "input", "outputs": "output"}
    return {part for part, name in names.items() if tags & {f"{action}-cell", f"{action}-{name}"}}


def _read_notebook(notebook: dict[str, Any]) -> Iterator[str]:
    readers: dict[str, Callable[[str], str]] = {"markdown": read_markdown, "code": code_block}
    for cell in notebook["cells"]:
        hidden = hidden_cell_parts(cell) | _collapsed_cell_parts(cell)
        if "source" not in hidden and cell["cell_type"] in readers:
            yield readers[cell["cell_type"]]("".join(cell["source"]))
        for output in () if "outputs" in hidden else cell.get("outputs", ()):
            text = "".join(output.get("text") or output.get("data", {}).get("text/plain", ""))
            if output["output_type"] == "error":
                text = f"{output['ename']}: {output['evalue']}"
            if 0 < len(text) <= _MAX_OUTPUT_CHARS and "\x1b" not in text and not _OBJECT_REPR.fullmatch(text):
                yield code_block(text, is_output=True)


def is_hidden(element: Any) -> bool:
    """Apply `is_hidden_element` to an lxml element."""
    return is_hidden_element(element.tag, element.attrib)


def _read_html(html: str) -> str:
    return read_visible(parse_html(html).root)


def read_visible(root: Any) -> str:
    """Return the layout text of an HTML element, after removing the descendants that are not displayed."""
    mark_blocks(root)
    for element in list(root.iterdescendants("*")):
        if element.tag in MEDIA_TAGS or not is_displayed(element.tag, element.attrib):
            element.drop_tree()
    text = "\n".join(line.strip(" ") for line in read_element(root).split("\n"))
    return re.sub(r"\n{3,}", "\n\n", text).strip("\n")


def read_element(element: Any) -> str:
    """Return the layout text of an HTML or MathML element."""
    return add_markers(element, _read_unmarked(element))


def _is_grid(table: Any) -> bool:
    """Return whether each row of a table can be read as one line."""
    return not table.xpath(".//pre | .//table | .//tr//tr") and not has_roles(table)


def _read_unmarked(element: Any) -> str:
    match element.tag:
        case "pre":
            return _read_preformatted(element)
        case "code" | "kbd" if element.text_content().strip():
            return f"`{element.text_content()}`"
        case "table" if _is_grid(element):
            outside_cells = _collapse(" ".join(element.xpath("(. | tbody | .//tr)/text()"))).strip()
            captions = "".join(map(read_element, element.iter("caption")))
            rows = "\n".join(table_row(map(read_element, row)) for row in element.iter("tr"))
            return f"\n\n{outside_cells}\n\n{captions}{rows}\n\n"
        case "mfrac":
            return f" {'/'.join(parenthesize(read_element(part).strip()) for part in element)} "
        case "msup" | "msub" | "msubsup" if len(element) > 1:
            base, first, *rest = (read_element(part).strip() for part in element)
            return base + script(first, raised=element.tag == "msup") + script("".join(rest), raised=True)
        case "mroot" | "mmultiscripts" | "mfenced" | "mtable" | "mphantom":
            return _read_math_layout(element)
        case "mspace" if not element.get("width", "").startswith("-"):
            return " "
        case "ol" | "ul":
            _set_markers(element)
    children = [read_element(child) + _collapse(child.tail) for child in element]
    return _format_element(element, _collapse(element.text) + "".join(children))


def _read_math_layout(element: Any) -> str:
    """Read a MathML element whose parts would mean something else if they were simply joined."""
    parts = [read_element(part).strip() for part in element]
    match element.tag, parts:
        case "mroot", [base, degree]:
            return f" {script(degree, raised=True)}√{parenthesize(base)}"
        case "mmultiscripts", [base, *_scripts]:
            before, after = split_scripts(element)
            return f" {_read_scripts(before)}{base}{_read_scripts(after)}"
        case "mfenced", _:
            separator = element.get("separators", ",")[:1]
            return f"{element.get('open', '(')}{separator.join(parts)}{element.get('close', ')')}"
        case "mtable", _:
            rows = (" ".join(map(read_element, row)).strip() for row in element)
            return "; ".join(filter(None, rows))
        case "mphantom", _:
            return " "
    return " ".join(parts)


def _read_scripts(scripts: list[Any]) -> str:
    texts = (read_element(part).strip() for part in scripts)
    return "".join(script(text, raised=number % 2 == 1) for number, text in enumerate(texts))


def _read_preformatted(element: Any) -> str:
    for line_break in element.iter("br"):
        line_break.text = "\n"
    is_output = bool(element.xpath("samp | code[@class='language-output']"))
    return f"\n\n{code_block(element.text_content(), is_output=is_output)}\n\n"


def _set_markers(list_element: Any) -> None:
    """Give each item its number, letter or bullet, as the attribute "marker"."""
    first = read_count(list_element.get("start", ""), 1)
    suffix = ")" if list_element.get("data-suffix") == ")" else "."
    items = (item for item in list_element.iter("li") if next(item.iterancestors("ol", "ul")) is list_element)
    for number, item in enumerate(items, first):
        marker = list_marker(list_element.get("type", "1"), number) + suffix
        item.set("marker", marker if list_element.tag == "ol" else "•")


def _format_element(element: Any, text: str) -> str:
    """Return the layout text of an element whose content has been read as `text`."""
    match element.tag:
        case "br":
            return "\n"
        case "sup" | "sub":
            return script(text, raised=element.tag == "sup")
        case "msqrt":
            return f"√{parenthesize(text.strip())}"
        case "li":
            first = text.lstrip(" \n")
            return f"\n\n{element.get('marker', '•')} {text if first[:1].isspace() else first}\n\n"
    return f"\n\n{text}\n\n" if element.tag in BLOCK_TAGS else text


def _collapse(text: str | None) -> str:
    return re.sub(r"\s+", " ", text or "")
