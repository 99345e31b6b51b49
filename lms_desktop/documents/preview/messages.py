"""Requests and responses between the app and the preview subprocess. Pages are 0-based.

This module must not import Qt or anything else that would slow down the subprocess's startup.
"""

import msgspec

from lms_desktop.documents.preview.content import CodeBlock, Formula, PreviewContent

Rect = tuple[float, float, float, float]
"""(left, top, width, height) in points, from the top left of the displayed page."""


class OpenRequest(msgspec.Struct, tag=True):
    """Open a file. The response is an `OpenResult`.

    An empty `name` means a PDF. `rotations` gives the clockwise quarter turns of each page. `appended`
    repeats the images of earlier `AppendImageRequest`s when an image is reopened.
    """

    name: str
    data: bytes
    rotations: dict[int, int]
    appended: tuple[bytes, ...] = ()


class AppendImageRequest(msgspec.Struct, tag=True):
    """Add an image's pages after those of the open image. The response is an `OpenResult` for all pages."""

    data: bytes


class RenderRequest(msgspec.Struct, tag=True):
    """Render a page at this size in pixels. The response is a `RenderedPage`."""

    page: int
    width: int
    height: int


class TextRequest(msgspec.Struct, tag=True):
    """Get the text of a page. The response is a `str`. For an image, `script` selects the OCR model."""

    page: int
    script: str = ""


class FindRequest(msgspec.Struct, tag=True):
    """Search a page. The response is a `list[TextSpan]`."""

    page: int
    query: str


class LocateRequest(msgspec.Struct, tag=True):
    """Find a quote, or part of it, on a page. The response is a `TextSpan`, empty if there is no match."""

    page: int
    quote: str


class SelectRequest(msgspec.Struct, tag=True):
    """Select the text between two points on a page. The response is a `TextSpan`."""

    page: int
    first: tuple[float, float]
    last: tuple[float, float]


class ExtractRequest(msgspec.Struct, tag=True):
    """Extract a ZIP member by its index. The response is an `ExtractResult`."""

    number: int


class EmbedRequest(msgspec.Struct, tag=True):
    """Typeset a formula or highlight code, without a file. The response is `FormulaImage | Markup | None`."""

    embed: Formula | CodeBlock


class ShrinkImageRequest(msgspec.Struct, tag=True):
    """Convert an image for use in course content. The response is a PNG or JPEG file, or None.

    Unless ``logo_bytes`` is 0, the result is instead a small square JPEG file of at most that size.
    """

    data: bytes
    logo_bytes: int = 0


class DecodeScanRequest(msgspec.Struct, tag=True):
    """Decode a JPEG to at most `max_side` pixels each way. The response is `ImageOutput | None`."""

    data: bytes
    max_side: int


class ExportRequest(msgspec.Struct, tag=True):
    """Export the file with an encoded list of `Annotation`. The response is a PDF, as `bytes`."""

    annotations: bytes


class BlockPagesRequest(msgspec.Struct, tag=True):
    """Lay out blocks of Qt rich text as a PDF, without a file. The response is a `BlockPages`.

    ``table_headings`` gives, for a block that continues a table, what precedes it at the top of a page.
    """

    title: str
    footer: str
    missing_font_footer: str
    sections: list[list[str]]
    is_right_to_left: bool
    table_headings: dict[str, str] = {}


class BlockPages(msgspec.Struct):
    """A PDF, and the characters that it shows as boxes because no font has them."""

    pdf: bytes
    missing_glyphs: str = ""


PreviewRequest = (
    OpenRequest
    | AppendImageRequest
    | RenderRequest
    | TextRequest
    | FindRequest
    | LocateRequest
    | SelectRequest
    | ExtractRequest
    | EmbedRequest
    | ShrinkImageRequest
    | DecodeScanRequest
    | ExportRequest
    | BlockPagesRequest
)


class OpenResult(msgspec.Struct):
    """A description of an opened file.

    Attributes:
        sizes: The width and height of each page, in points.
        is_xfa_form: The PDF is a dynamic XFA form, whose pages do not show its answers.
        attachments: The names of the files embedded in the PDF.
        problem: "" on success; otherwise password, security, damaged, empty, large, or other (an unsupported
            type).
        is_image: The file is a single image.
        content: The decoded content of a file that has no pages.
        margins: By page, how much of its width is a margin added for the PDF's own comments.
    """

    sizes: list[tuple[float, float]] = []
    is_xfa_form: bool = False
    attachments: list[str] = []
    problem: str = ""
    is_image: bool = False
    content: PreviewContent | None = None
    margins: dict[int, float] = {}


class RenderedPage(msgspec.Struct):
    """A page's pixels (BGRX, four bytes each) and its internal links as (rectangle, target page)."""

    pixels: bytes
    links: list[tuple[Rect, int]]


class ExtractResult(msgspec.Struct):
    """The content of a ZIP member, or a `problem`: password, damaged or large."""

    data: bytes = b""
    problem: str = ""


class TextSpan(msgspec.Struct):
    """A character range in a page's text, with a rectangle for each line that it covers."""

    start: int = 0
    end: int = 0
    lines: list[Rect] = []


class PreviewError(Exception):
    """Raised in the subprocess when a file cannot be opened. The message is an `OpenResult.problem` code."""
