"""Decodes text, Markdown, notebooks, CSV files and ZIP archives in the preview subprocess."""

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

from lms_desktop.documents.archives import is_file_entry, zip_entry_name
from lms_desktop.documents.images import normalize_image
from lms_desktop.documents.preview.content import (
    TOKEN_CLASSES,
    ArchiveListing,
    ArchiveMember,
    CsvContent,
    ImageOutput,
    Markup,
    PlainText,
    PreviewContent,
    RichText,
    RichTextPart,
    TextOutput,
)
from lms_desktop.documents.preview.image_render import open_image
from lms_desktop.documents.preview.messages import (
    ExtractRequest,
    ExtractResult,
    OpenRequest,
    OpenResult,
    PreviewError,
    PreviewRequest,
)
from lms_desktop.formats.csv_table import csv_reader

MAX_INPUT_BYTES: Final = 30_000_000
MAX_TEXT_CHARS: Final = 2_000_000  # more would freeze the UI
MAX_LINE_CHARS: Final = 50_000  # likewise
MAX_LINES: Final = 200_000  # each line costs 0.5 kB in Qt, even if it is empty
MAX_MARKDOWN_CHARS: Final = 50_000
MAX_HTML_ELEMENTS: Final = 4_000  # laying out a list takes superlinear time
MAX_HIGHLIGHTED_CHARS: Final = 100_000  # longer files are not highlighted
MAX_HIGHLIGHT_VALUES: Final = 1_500  # per line, three for each token
MAX_TABLE_CELLS: Final = 500_000
MAX_ARCHIVE_FILES: Final = 5_000
MAX_EXTRACTED_BYTES: Final = 200_000_000
MAX_ARCHIVE_DEPTH: Final = 30
MAX_NOTEBOOK_COST: Final = 300_000  # see `_render_cost`: 1,000 short cells or 100 small images
MAX_OUTPUT_CHARS: Final = 10_000  # per notebook output
MAX_OUTPUT_PIXELS: Final = 1_000_000

_BINARY: Final = re.compile(rb"[\0-\x06\x0e-\x1a]")
_ANSI_ESCAPE: Final = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")


class TextHandler:
    """Handles files whose entire content is returned when they are opened."""

    def __init__(self, request: OpenRequest) -> None:
        self._request = request

    def describe(self) -> OpenResult:
        """Decode the file, or raise `PreviewError`."""
        return OpenResult(content=decode_content(self._request.name, self._request.data))


def decode_content(name: str, data: bytes) -> PreviewContent:
    """Decode a text-based file according to its extension, falling back to plain text.

    Raises:
        PreviewError: The file is empty or binary.
    """
    if not data:
        raise PreviewError("empty")
    is_truncated = len(data) > MAX_INPUT_BYTES
    text = _decode_text(
        data[: data.rfind(b"\n", 0, MAX_INPUT_BYTES) + 1 or MAX_INPUT_BYTES] if is_truncated else data
    )
    try:
        match PurePosixPath(name).suffix.lower():
            case ".ipynb":
                return _decode_notebook(json.loads(text))
            case ".csv" | ".tsv":
                return _decode_csv(text, is_truncated)
            case ".md" | ".markdown":
                markup, shortened = _render_markdown(text)
                return RichText((markup,), is_truncated or shortened)
    except (ValueError, TypeError, LookupError, AttributeError, RecursionError, csv.Error):
        pass  # the content does not match the extension, so show it as plain text
    return _plain_text(name, text, is_truncated=is_truncated)


def _decode_text(data: bytes) -> str:
    """Decode UTF-16 with a BOM, UTF-8 or otherwise Windows-1252, and normalise line endings."""
    if data.startswith((b"\xff\xfe", b"\xfe\xff")):
        text = data.decode("utf-16", "replace")
    elif _BINARY.search(data):
        raise PreviewError("other")
    else:
        try:
            text = data.decode("utf-8-sig")
        except UnicodeDecodeError:
            text = data.decode("cp1252", "replace")
    for end in ("\r\n", "\r", "\u2028", "\u2029"):
        text = text.replace(end, "\n")
    return text


def _plain_text(name: str, text: str, *, label: str = "", is_truncated: bool = False) -> PlainText:
    """Truncate text to the display limits and highlight it."""
    text = text.removesuffix("\n")
    visible = "\n".join(
        line[:MAX_LINE_CHARS] for line in text[:MAX_TEXT_CHARS].split("\n", MAX_LINES)[:MAX_LINES]
    )
    highlights = _highlight(name, visible) if len(visible) <= MAX_HIGHLIGHTED_CHARS else ()
    return PlainText(visible, highlights, label, is_truncated or len(visible) < len(text))


def _highlight(name: str, text: str) -> tuple[tuple[int, ...], ...]:
    """Return syntax highlighting in the format of `PlainText.highlights`."""
    lexer = find_lexer_class_for_filename(name, text)
    if lexer is None:
        return ()
    lines: list[list[int]] = [[]]
    column = 0
    for _offset, kind, value in lexer().get_tokens_unprocessed(text):
        token_class = _token_class(kind)
        for number, piece in enumerate(value.split("\n")):
            if number:
                lines.append([])
                column = 0
            width = len(piece) if piece.isascii() else len(piece.encode("utf-16-le", "replace")) // 2
            if token_class is not None and width and len(lines[-1]) < MAX_HIGHLIGHT_VALUES:
                lines[-1] += (column, width, token_class)
            column += width
    return tuple(map(tuple, lines)) if any(lines) else ()


@cache
def _token_class(kind: Any) -> int | None:
    kinds = {
        "number": (Number, Keyword.Constant, Name.Constant, Name.Entity),
        "keyword": (Comment.Preproc, Keyword, Operator.Word),
        "comment": (Comment, String.Doc),
        "string": (String, Name.Attribute),
        "name": (Name.Function, Name.Class, Name.Tag, Name.Decorator, Generic.Heading, Generic.Subheading),
        "removed": (Generic.Deleted,),
        "added": (Generic.Inserted,),
    }
    matches = (
        TOKEN_CLASSES.index(name)
        for name, parents in kinds.items()
        if any(kind in parent for parent in parents)
    )
    return next(matches, None)


def _decode_csv(text: str, is_truncated: bool) -> CsvContent:
    rows: list[tuple[str, ...]] = []
    count = 0
    for row in csv_reader(text):
        count += len(row) + 1
        if count > MAX_TABLE_CELLS:
            return CsvContent(tuple(rows), is_truncated=True)
        rows.append(tuple(row))
    return CsvContent(tuple(rows), is_truncated)


class ArchiveHandler:
    """Handles ZIP archives. The constructor raises `BadZipFile` if the archive is invalid."""

    def __init__(self, data: bytes) -> None:
        self._zip = zipfile.ZipFile(io.BytesIO(data))

    def describe(self) -> OpenResult:
        """List the archive's files, up to the limits on their number and depth."""
        files = [
            ArchiveMember(name, info.file_size, number)
            for number, info in enumerate(self._zip.infolist())
            if is_file_entry(name := zip_entry_name(info))
        ]
        visible = [file for file in files if file.name.count("/") <= MAX_ARCHIVE_DEPTH][:MAX_ARCHIVE_FILES]
        return OpenResult(content=ArchiveListing(tuple(visible), is_truncated=len(visible) < len(files)))

    def handle(self, request: PreviewRequest) -> ExtractResult:
        """Extract one file into memory."""
        assert isinstance(request, ExtractRequest)
        info = self._zip.infolist()[request.number]
        if info.flag_bits & 0x1:
            return ExtractResult(problem="password")
        try:
            with self._zip.open(info) as file:
                content = file.read(MAX_EXTRACTED_BYTES + 1)
        except Exception:  # a malicious archive can make zipfile raise anything
            return ExtractResult(problem="damaged")
        return (
            ExtractResult(content) if len(content) <= MAX_EXTRACTED_BYTES else ExtractResult(problem="large")
        )


def _render_markdown(text: str) -> tuple[Markup, bool]:
    """Return Markdown as HTML within the display limits, and whether it was truncated.

    Raw HTML is escaped, and images are replaced with their alt text.
    """
    parser = MarkdownIt("commonmark", {"html": False}).enable(["table", "strikethrough"])
    parser.add_render_rule("image", lambda _self, tokens, index, *_rest: escapeHtml(tokens[index].content))
    visible = text[:MAX_MARKDOWN_CHARS]
    while (html := str(parser.render(visible))).count("</") > MAX_HTML_ELEMENTS:
        visible = visible[: len(visible) // 2]
    return Markup(html), len(visible) < len(text)


def _decode_notebook(notebook: dict[str, Any]) -> RichText:
    """Decode the cells and saved outputs of a Jupyter notebook (nbformat 4)."""
    parts: list[RichTextPart] = []
    budget = MAX_NOTEBOOK_COST
    for part in _notebook_parts(notebook):
        budget -= _render_cost(part)
        if budget < 0:
            return RichText(tuple(parts), is_truncated=True)
        parts.append(part)
    return RichText(tuple(parts))


def _notebook_parts(notebook: dict[str, Any]) -> Iterator[RichTextPart]:
    extension = str(notebook["metadata"].get("language_info", {}).get("file_extension", ".py"))
    for cell in notebook["cells"]:
        source = _join_lines(cell["source"])
        if cell["cell_type"] == "markdown":
            yield _render_markdown(source)[0]
            continue
        label = f"[{cell.get('execution_count') or ' '}]" if cell["cell_type"] == "code" else ""
        yield _plain_text(f"cell{extension}", source, label=label)
        yield from map(_decode_output, cell.get("outputs", ()))


def _render_cost(part: RichTextPart) -> int:
    """Estimate the cost of displaying a part, in equivalent characters of plain text."""
    match part:
        case Markup():
            return 300 + 5 * len(part.html)
        case ImageOutput():
            return 300 + len(part.pixels) // 400
    return 300 + len(part.text)


def _decode_output(output: dict[str, Any]) -> RichTextPart:
    if output["output_type"] == "error":
        text = "\n".join(output["traceback"]) or f"{output['ename']}: {output['evalue']}"
        return TextOutput(_clean_output(text), is_error=True)
    if output["output_type"] == "stream":
        return TextOutput(_clean_output(_join_lines(output["text"])), is_error=output["name"] == "stderr")
    bundle = output["data"]
    for mime_type in ("image/png", "image/jpeg"):
        if mime_type in bundle:
            image = normalize_image(
                open_image(b64decode(_join_lines(bundle[mime_type])), ("PNG", "JPEG")), MAX_OUTPUT_PIXELS
            )
            return ImageOutput(image.tobytes("raw", "BGRX"), *image.size)
    return TextOutput(_clean_output(_join_lines(bundle.get("text/plain", ""))))


def _clean_output(text: str) -> str:
    plain = _ANSI_ESCAPE.sub("", text).strip("\n")
    return plain if len(plain) <= MAX_OUTPUT_CHARS else f"{plain[:MAX_OUTPUT_CHARS]}\n..."


def _join_lines(text: str | list[str]) -> str:
    """Read an nbformat multiline string, which is either a string or a list of lines."""
    return text if isinstance(text, str) else "".join(text)
