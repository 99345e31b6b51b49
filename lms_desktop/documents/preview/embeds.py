"""Renders the formulas, code blocks and attached images of rich text in subprocesses."""

import asyncio
import base64
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final

import msgspec

from lms_desktop.documents.preview.content import (
    CodeBlock,
    Formula,
    FormulaImage,
    ImageOutput,
    Markup,
    RichText,
    is_svg,
)
from lms_desktop.documents.preview.document import PREVIEW_LIMITS, PreviewDocument, open_file
from lms_desktop.documents.preview.messages import (
    BlockPages,
    BlockPagesRequest,
    DecodeScanRequest,
    EmbedRequest,
    PreviewRequest,
    RenderedPage,
    RenderRequest,
    ShrinkImageRequest,
)
from lms_desktop.system.limited_process import LimitedProcess, ResourceLimits

IDLE_TIMEOUT_S: Final = 60.0
MAX_IMAGE_SIDE: Final = 1_000  # pixels
PIXELS_PER_POINT: Final = 96 / 72
SECRET_PAGES_LIMITS: Final = ResourceLimits(seconds=300.0, memory=PREVIEW_LIMITS.memory)
"""The limits for laying out a PDF that contains secrets, such as the invitations of a whole school."""


class _SharedProcess:
    """One preview subprocess for all widgets. It starts on demand and stops when idle."""

    def __init__(self) -> None:
        self.executor = ThreadPoolExecutor(1, "embeds")
        self._process: LimitedProcess | None = None
        self._idle_timer: threading.Timer | None = None

    def call(self, request: bytes) -> bytes:
        if self._idle_timer is not None:
            self._idle_timer.cancel()
            self._idle_timer.join()
        if self._process is None or not self._process.is_alive:
            self._process = LimitedProcess("openfile", PREVIEW_LIMITS)
        response = self._process.call(request)
        self._idle_timer = threading.Timer(IDLE_TIMEOUT_S, self._process.close)
        self._idle_timer.daemon = True
        self._idle_timer.start()
        return response


_shared: Final = _SharedProcess()


async def _request(request: PreviewRequest, response_type: Any) -> Any:
    encoded = msgspec.msgpack.encode(request)
    response = await asyncio.get_running_loop().run_in_executor(_shared.executor, _shared.call, encoded)
    return msgspec.msgpack.decode(response, type=response_type)


async def render_block_pages(request: BlockPagesRequest, *, is_secret: bool = False) -> BlockPages:
    """Lay out rich text as a PDF. Raises `ResourceLimitError` if the subprocess fails.

    With `is_secret`, the text goes to a new subprocess that ends afterwards, instead of the shared one, which
    also handles other people's untrusted content.
    """
    if not is_secret:
        pages: BlockPages = await _request(request, BlockPages)
        return pages
    process = await asyncio.to_thread(LimitedProcess, "openfile", SECRET_PAGES_LIMITS)
    try:
        response = await asyncio.to_thread(process.call, msgspec.msgpack.encode(request))
    finally:
        process.close()
    return msgspec.msgpack.decode(response, type=BlockPages)


async def render_embed(embed: Formula | CodeBlock) -> FormulaImage | Markup | None:
    """Typeset a formula or highlight code. Returns None for an invalid formula or an unknown language.

    Raises:
        ResourceLimitError: The subprocess crashed or exceeded a limit.
    """
    result: FormulaImage | Markup | None = await _request(EmbedRequest(embed), FormulaImage | Markup | None)
    return result


async def shrink_image_file(data: bytes) -> bytes | None:
    """Convert an image to a small PNG or JPEG file, or return None. Raises like `render_embed`."""
    result: bytes | None = await _request(ShrinkImageRequest(data), bytes | None)
    return result


async def make_logo_file(data: bytes, max_bytes: int) -> bytes | None:
    """Convert an image to a small square JPEG file, or return None. Raises like `render_embed`."""
    result: bytes | None = await _request(ShrinkImageRequest(data, max_bytes), bytes | None)
    return result


async def render_scan(data: bytes, max_side: int) -> ImageOutput | None:
    """Decode a scanned page's JPEG to at most `max_side` pixels each way, or return None.

    Unlike `render_image_file`, it starts no subprocess per image. Raises like `render_embed`.
    """
    result: ImageOutput | None = await _request(DecodeScanRequest(data, max_side), ImageOutput | None)
    return result


async def _render_svg(data: bytes) -> ImageOutput | None:
    """Rasterise an SVG file by wrapping it in an HTML page. A bare SVG would be previewed as source code."""
    page = b'<img src="data:image/svg+xml;base64,%s">' % base64.b64encode(data)
    document, opened = await open_file(page, "image.html")
    document.close()
    match opened.content:
        case RichText(parts=[Markup(embeds=[ImageOutput() as image])]):
            return image
    return None


async def render_image_file(data: bytes) -> ImageOutput | None:
    """Decode an image file, or return None if it is not one. Raises like `render_embed`."""
    if is_svg(data):
        return await _render_svg(data)
    document, opened = await open_file(data, "image")
    try:
        if not opened.is_image:
            return None
        scale = min(PIXELS_PER_POINT, MAX_IMAGE_SIDE / max(opened.sizes[0]))
        return await _render_first_page(document, opened.sizes[0], scale)
    finally:
        document.close()


async def render_thumbnail(data: bytes, name: str, max_side: int) -> ImageOutput | None:
    """Render a photo or the first page of a PDF, at most `max_side` pixels each way.

    Returns None if the file has no pages. Raises like `render_embed`.
    """
    document, opened = await open_file(data, name)
    try:
        if opened.problem or not opened.sizes:
            return None
        return await _render_first_page(document, opened.sizes[0], max_side / max(opened.sizes[0]))
    finally:
        document.close()


async def _render_first_page(
    document: PreviewDocument, size: tuple[float, float], scale: float
) -> ImageOutput:
    width, height = (max(round(side * scale), 1) for side in size)
    page = await asyncio.to_thread(document.request, RenderRequest(0, width, height), RenderedPage)
    return ImageOutput(page.pixels, width, height)
