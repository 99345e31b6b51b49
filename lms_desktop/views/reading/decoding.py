"""Files without pages, as the child process that opens them shows them: text, notebooks, tables and zips."""

import csv
import io
import json
import re
import zipfile
from base64 import b64decode
from collections.abc import Iterator
from functools import cache
from pathlib import PurePosixPath
from typing import Any, Final

from markdown_it import MarkdownIt
from markdown_it.common.utils import escapeHtml
from pygments.lexers import find_lexer_class_for_filename
from pygments.token import Comment, Generic, Keyword, Name, Number, Operator, String

from lms_desktop.client.files.archives import is_packed_file, packed_name
from lms_desktop.csvfile import csv_reader
from lms_desktop.pictures import upright
from lms_desktop.views.reading.decoded import (
    COLOURS,
    Cells,
    Content,
    Drawing,
    Markup,
    Output,
    Packed,
    PackedFile,
    Part,
    PlainText,
    RichText,
)
from lms_desktop.views.reading.pictures import open_picture
from lms_desktop.views.reading.protocol import CannotShow, Opened, OpenPdf, Request, Unpack, Unpacked

READ: Final = 30_000_000  # bytes
TEXT: Final = 2_000_000  # characters; more would hold the window up
LINE: Final = 50_000  # so would a longer line
LINES: Final = 200_000  # and more lines: each takes half a kilobyte of memory, also where it is empty
MARKDOWN: Final = 50_000  # characters
ELEMENTS: Final = 4_000  # of Markdown: the items of a list take longer the more there are
COLOURED: Final = 100_000  # characters; longer code stands in one colour
PLACES: Final = 1_500  # numbers that tell the colours of one line; the rest of it has none
TABLE_CELLS: Final = 500_000
PACKED_FILES: Final = 5_000
UNPACKED_BYTES: Final = 200_000_000
DEEPEST: Final = 30  # folders in a zip
NOTEBOOK: Final = 300_000  # characters, or what takes as long to show: 1,000 short cells, 100 small drawings
OUTPUT: Final = 10_000  # characters of what one cell printed
CELL_DOTS: Final = 1_000_000  # of what it drew

_BINARY: Final = re.compile(rb"[\0-\x06\x0e-\x1a]")
_TERMINAL: Final = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")  # colours, and what moves a terminal's cursor


class TextFile:
    """A file that is told whole when it is opened."""

    def __init__(self, request: OpenPdf) -> None:
        self._request = request

    def opened(self) -> Opened:
        """Decode it. Raises CannotShow."""
        return Opened(content=content_of(self._request.name, self._request.data))


def content_of(name: str, data: bytes) -> Content:
    """What a file shows that is no PDF, picture or zip. Raises CannotShow."""
    if not data:
        raise CannotShow("empty")
    cut = len(data) > READ
    text = _text(data[: data.rfind(b"\n", 0, READ) + 1 or READ] if cut else data)
    try:
        match PurePosixPath(name).suffix.lower():
            case ".ipynb":
                return _notebook(json.loads(text))
            case ".csv" | ".tsv":
                return _cells(text, cut)
            case ".md" | ".markdown":
                markup, shortened = _markup(text)
                return RichText((markup,), cut or shortened)
    except (ValueError, TypeError, LookupError, AttributeError, RecursionError, csv.Error):
        pass  # it is not what its name says: what it holds can still be read
    return _plain(name, text, cut=cut)


def _text(data: bytes) -> str:
    """Unicode as its first bytes or its form tell, else as Western Windows writes it; lines end alike."""
    if data.startswith((b"\xff\xfe", b"\xfe\xff")):
        text = data.decode("utf-16", "replace")
    elif _BINARY.search(data):
        raise CannotShow("other")
    else:
        try:
            text = data.decode("utf-8-sig")
        except UnicodeDecodeError:
            text = data.decode("cp1252", "replace")
    for end in ("\r\n", "\r", "\u2028", "\u2029"):
        text = text.replace(end, "\n")
    return text


def _plain(name: str, text: str, *, label: str = "", cut: bool = False) -> PlainText:
    """Text or code, of which no more is shown than a window takes at once."""
    text = text.removesuffix("\n")
    shown = "\n".join(line[:LINE] for line in text[:TEXT].split("\n", LINES)[:LINES])
    colours = _coloured(name, shown) if len(shown) <= COLOURED else ()
    return PlainText(shown, colours, label, cut or len(shown) < len(text))


def _coloured(name: str, text: str) -> tuple[tuple[int, ...], ...]:
    """The places of a code's lines that have a colour, as `PlainText` tells them."""
    lexer = find_lexer_class_for_filename(name, text)
    if lexer is None:
        return ()
    lines: list[list[int]] = [[]]
    column = 0
    for _place, kind, value in lexer().get_tokens_unprocessed(text):
        colour = _colour(kind)
        for number, piece in enumerate(value.split("\n")):
            if number:
                lines.append([])
                column = 0
            width = len(piece) if piece.isascii() else len(piece.encode("utf-16-le", "replace")) // 2
            if colour is not None and width and len(lines[-1]) < PLACES:
                lines[-1] += (column, width, colour)
            column += width
    return tuple(map(tuple, lines)) if any(lines) else ()


@cache
def _colour(kind: Any) -> int | None:
    kinds = {
        "number": (Number, Keyword.Constant, Name.Constant, Name.Entity),
        "keyword": (Comment.Preproc, Keyword, Operator.Word),
        "comment": (Comment, String.Doc),
        "string": (String, Name.Attribute),
        "name": (Name.Function, Name.Class, Name.Tag, Name.Decorator, Generic.Heading, Generic.Subheading),
        "removed": (Generic.Deleted,),
        "added": (Generic.Inserted,),
    }
    found = (COLOURS.index(name) for name, over in kinds.items() if any(kind in one for one in over))
    return next(found, None)


def _cells(text: str, cut: bool) -> Cells:
    rows: list[tuple[str, ...]] = []
    count = 0
    for row in csv_reader(text):
        count += len(row) + 1
        if count > TABLE_CELLS:
            return Cells(tuple(rows), cut=True)
        rows.append(tuple(row))
    return Cells(tuple(rows), cut)


class ArchiveTree:
    """A zip, to be looked into. Raises BadZipFile."""

    def __init__(self, data: bytes) -> None:
        self._zip = zipfile.ZipFile(io.BytesIO(data))

    def opened(self) -> Opened:
        """List its files."""
        files = [
            PackedFile(name, info.file_size, number)
            for number, info in enumerate(self._zip.infolist())
            if is_packed_file(name := packed_name(info))
        ]
        shown = [file for file in files if file.name.count("/") <= DEEPEST][:PACKED_FILES]
        return Opened(content=Packed(tuple(shown), cut=len(shown) < len(files)))

    def answer(self, request: Request) -> Unpacked:
        """Take one out."""
        assert isinstance(request, Unpack)
        info = self._zip.infolist()[request.number]
        if info.flag_bits & 0x1:
            return Unpacked(problem="password")
        try:
            with self._zip.open(info) as file:
                content = file.read(UNPACKED_BYTES + 1)
        except Exception:  # whatever a hostile zip provokes means: it is damaged
            return Unpacked(problem="damaged")
        return Unpacked(content) if len(content) <= UNPACKED_BYTES else Unpacked(problem="large")


def _markup(text: str) -> tuple[Markup, bool]:
    """Markdown as HTML, no more than a window takes at once, and whether it was cut.

    What is HTML in it is text, and a picture is its description.
    """
    reader = MarkdownIt("commonmark", {"html": False}).enable(["table", "strikethrough"])
    reader.add_render_rule("image", lambda _self, tokens, at, *_rest: escapeHtml(tokens[at].content))
    shown = text[:MARKDOWN]
    while (html := str(reader.render(shown))).count("</") > ELEMENTS:
        shown = shown[: len(shown) // 2]
    return Markup(html), len(shown) < len(text)


def _notebook(notebook: dict[str, Any]) -> RichText:
    """The cells of a Jupyter notebook with what they had printed (nbformat 4)."""
    parts: list[Part] = []
    room = NOTEBOOK
    for part in _parts(notebook):
        room -= _weight(part)
        if room < 0:
            return RichText(tuple(parts), cut=True)
        parts.append(part)
    return RichText(tuple(parts))


def _parts(notebook: dict[str, Any]) -> Iterator[Part]:
    ending = str(notebook["metadata"].get("language_info", {}).get("file_extension", ".py"))
    for cell in notebook["cells"]:
        source = _joined(cell["source"])
        if cell["cell_type"] == "markdown":
            yield _markup(source)[0]
            continue
        label = f"[{cell.get('execution_count') or ' '}]" if cell["cell_type"] == "code" else ""
        yield _plain(f"cell{ending}", source, label=label)
        yield from map(_output, cell.get("outputs", ()))


def _weight(part: Part) -> int:
    """What a part asks of the window, in characters of plain text."""
    match part:
        case Markup():
            return 300 + 5 * len(part.html)
        case Drawing():
            return 300 + len(part.dots) // 400
    return 300 + len(part.text)


def _output(output: dict[str, Any]) -> Part:
    if output["output_type"] == "error":
        text = "\n".join(output["traceback"]) or f"{output['ename']}: {output['evalue']}"
        return Output(_printed(text), failed=True)
    if output["output_type"] == "stream":
        return Output(_printed(_joined(output["text"])), failed=output["name"] == "stderr")
    shown = output["data"]
    for kind in ("image/png", "image/jpeg"):
        if kind in shown:
            drawn = upright(open_picture(b64decode(_joined(shown[kind])), ("PNG", "JPEG")), CELL_DOTS)
            return Drawing(drawn.tobytes("raw", "BGRX"), *drawn.size)
    return Output(_printed(_joined(shown.get("text/plain", ""))))


def _printed(text: str) -> str:
    plain = _TERMINAL.sub("", text).strip("\n")
    return plain if len(plain) <= OUTPUT else f"{plain[:OUTPUT]}\n..."


def _joined(text: str | list[str]) -> str:
    """Notebooks have a text whole, or as a list of its lines."""
    return text if isinstance(text, str) else "".join(text)
