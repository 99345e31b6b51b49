"""Decodes text, Markdown, HTML, notebooks, CSV files and ZIP archives in the preview subprocess."""

import csv
import io
import json
import re
import zipfile
from base64 import b64decode
from collections.abc import Callable, Iterator
from functools import cache, partial
from html import escape
from typing import Any, Final
from urllib.parse import unquote, unquote_to_bytes

from pygments.lexers import get_lexer_by_name
from pygments.token import Comment, Generic, Keyword, Name, Number, Operator, String

from lms_desktop.documents.archives import describe_excess_members, is_file_entry, zip_entry_name
from lms_desktop.documents.images import normalize_image
from lms_desktop.documents.preview.content import (
    TOKEN_CLASSES,
    ArchiveListing,
    ArchiveMember,
    CodeBlock,
    CsvContent,
    Formula,
    ImageOutput,
    Markup,
    OmittedContent,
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
from lms_desktop.documents.preview.sanitizer import render_html, render_markdown
from lms_desktop.documents.preview.svg import rasterize_svg
from lms_desktop.documents.text.markup import hidden_cell_parts
from lms_desktop.file_types import LEXERS, FileType, file_extension, file_type
from lms_desktop.text.csv_table import csv_reader
from lms_desktop.text.encoding import decode_file
from lms_desktop.text.prose import as_prose

MAX_INPUT_BYTES: Final = 30_000_000
MAX_TEXT_CHARS: Final = 2_000_000  # more would freeze the UI
MAX_LINE_CHARS: Final = 50_000  # a longer line would freeze the UI too
MAX_LINES: Final = 200_000  # each line costs 0.5 kB in Qt, even if it is empty
MAX_HIGHLIGHTED_CHARS: Final = 100_000  # longer files are not highlighted
MAX_HIGHLIGHT_VALUES: Final = 1_500  # per line, three for each token
MAX_TABLE_CELLS: Final = 500_000
MAX_ARCHIVE_FILES: Final = 5_000
MAX_EXTRACTED_BYTES: Final = 200_000_000
MAX_ARCHIVE_DEPTH: Final = 30
MAX_NOTEBOOK_COST: Final = 300_000  # see `_render_cost`: 1,000 short cells or 100 small images
MAX_OUTPUT_CHARS: Final = 10_000  # per notebook output
MAX_OUTPUT_PIXELS: Final = 1_000_000
MAX_DOCUMENT_PIXELS: Final = 30_000_000  # of all images in one document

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
    text = decode_file(
        name, data[: data.rfind(b"\n", 0, MAX_INPUT_BYTES) + 1 or MAX_INPUT_BYTES] if is_truncated else data
    )
    if text is None:
        raise PreviewError("other")
    if (prose := as_prose(name, text)) is not None:
        return PlainText(prose, is_truncated=is_truncated, is_prose=True)
    try:
        match file_type(name):
            case FileType.NOTEBOOK:
                return _decode_notebook(json.loads(text))
            case FileType.TABLE:
                return _decode_csv(text, is_truncated)
            case FileType.MARKDOWN | FileType.HTML as kind:
                render = render_html if kind is FileType.HTML else render_markdown
                page = render(text, _EmbeddedImages().from_url)
                return RichText(page.parts, is_truncated or page.is_truncated, _plain_text(name, text))
    except ValueError, TypeError, LookupError, AttributeError, RecursionError, csv.Error:
        pass  # the content does not match the extension, so show it as plain text
    return _plain_text(name, text, is_truncated=is_truncated)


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
    lexer = LEXERS.get(file_extension(name))
    if lexer is None:
        return ()
    lines: list[list[int]] = [[]]
    column = 0
    for _offset, kind, value in get_lexer_by_name(lexer).get_tokens_unprocessed(text):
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


def highlight_block(code: CodeBlock) -> Markup | None:
    """Return code as spans whose classes are `TOKEN_CLASSES`, or None if its language is unknown."""
    language = code.language.lower()
    language = LEXERS.get(language, {"c++": "cpp", "c#": "csharp", "shell": "bash"}.get(language, language))
    if language not in LEXERS.values():
        return None
    return Markup(
        "".join(
            escape(value)
            if (index := _token_class(kind)) is None
            else f'<span class="{TOKEN_CLASSES[index]}">{escape(value)}</span>'
            for kind, value in get_lexer_by_name(language, ensurenl=False).get_tokens(code.text)
        )
    )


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
        if describe_excess_members(data):
            raise PreviewError("large")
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


class _EmbeddedImages:
    """Decodes the images stored in one document. A damaged image, or one over the limit, gives None."""

    def __init__(self) -> None:
        self._pixels_left = MAX_DOCUMENT_PIXELS

    def from_url(self, url: str, attachments: dict[str, Any] | None = None) -> ImageOutput | None:
        if url.startswith("attachment:"):
            return self.from_bundle((attachments or {}).get(unquote(url.partition(":")[2]), {}))
        header, _, payload = url.partition(",")
        return self._decode(header, unquote_to_bytes(payload))

    def from_bundle(self, bundle: dict[str, Any]) -> ImageOutput | None:
        for mime_type in sorted(bundle):
            if mime_type.startswith("image/") and (
                image := self._decode(mime_type, _join_lines(bundle[mime_type]).encode())
            ):
                return image
        return None

    def _decode(self, mime_type: str, payload: bytes) -> ImageOutput | None:
        if self._pixels_left <= 0:
            return None
        try:
            data = payload if b"<" in payload else b64decode(payload)
            if "svg" in mime_type:
                image = rasterize_svg(data, MAX_OUTPUT_PIXELS)
            else:
                image = normalize_image(open_image(data, ("PNG", "JPEG", "GIF", "WEBP")), MAX_OUTPUT_PIXELS)
            output = ImageOutput(image.tobytes("raw", "BGRX"), *image.size)
        except Exception:  # a damaged image can make a decoder raise anything
            return None
        self._pixels_left -= output.width * output.height
        return output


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
    images = _EmbeddedImages()
    for cell in notebook["cells"]:
        source = _join_lines(cell["source"])
        hidden = hidden_cell_parts(cell)
        if "source" in hidden:
            yield OmittedContent("hidden")
        elif cell["cell_type"] == "markdown":
            decode_image = partial(images.from_url, attachments=cell.get("attachments"))
            yield from _cell_parts(render_markdown(source, decode_image))
        else:
            label = f"[{cell.get('execution_count') or ' '}]" if cell["cell_type"] == "code" else ""
            yield _plain_text(f"cell{extension}", source, label=label)
            if "outputs" in hidden:
                yield OmittedContent("output")
        for output in () if "outputs" in hidden else cell.get("outputs", ()):
            yield from _decode_output(output, images)


def _cell_parts(content: RichText) -> tuple[RichTextPart, ...]:
    return (*content.parts, TextOutput("...")) if content.is_truncated else content.parts


def _render_cost(part: RichTextPart) -> int:
    """Estimate the cost of displaying a part, in equivalent characters of plain text."""
    match part:
        case Markup():
            embedded = sum(len(embed.text) for embed in part.embeds if isinstance(embed, CodeBlock | Formula))
            return 300 + len(part.html) + 10 * part.html.count("</") + embedded
        case OmittedContent():
            return 300
        case ImageOutput():
            return 300 + len(part.pixels) // 400
    return 300 + len(part.text)


def _decode_output(output: dict[str, Any], images: _EmbeddedImages) -> Iterator[RichTextPart]:
    if output["output_type"] == "error":
        text = "\n".join(output["traceback"]) or f"{output['ename']}: {output['evalue']}"
        yield TextOutput(_clean_output(text), is_error=True)
    elif output["output_type"] == "stream":
        yield TextOutput(_clean_output(_join_lines(output["text"])), is_error=output["name"] == "stderr")
    else:
        yield from _decode_bundle(output["data"], images)


def _decode_bundle(bundle: dict[str, Any], images: _EmbeddedImages) -> Iterator[RichTextPart]:
    """Yield the richest representation that can be displayed, or else name the ones that cannot."""
    if image := images.from_bundle(bundle):
        yield image
        return
    renderers: dict[str, Callable[..., RichText]] = {
        "text/html": render_html,
        "text/markdown": render_markdown,
        "text/latex": render_markdown,
    }
    for mime_type, render in renderers.items():
        if mime_type in bundle:
            content = render(_join_lines(bundle[mime_type]), images.from_url)
            if content.parts != (Markup(""),):
                yield from _cell_parts(content)
                return
    if "application/json" in bundle:
        yield TextOutput(_clean_output(json.dumps(bundle["application/json"], indent=2, ensure_ascii=False)))
        return
    yield TextOutput(_clean_output(_join_lines(bundle.get("text/plain", ""))))
    if others := sorted(bundle.keys() - {"text/plain"}):
        yield OmittedContent("output", ", ".join(others)[:200])


def _clean_output(text: str) -> str:
    """Remove colours and overwritten progress bars. Long output keeps its start and its end."""
    lines = _ANSI_ESCAPE.sub("", text).strip("\n").split("\n")
    plain = "\n".join(line.rstrip("\r").rpartition("\r")[2] for line in lines)
    half = MAX_OUTPUT_CHARS // 2
    return plain if len(plain) <= MAX_OUTPUT_CHARS else f"{plain[:half]}\n...\n{plain[-half:]}"


def _join_lines(text: str | list[str]) -> str:
    """Read an nbformat multiline string, which is either a string or a list of lines."""
    return text if isinstance(text, str) else "".join(text)
