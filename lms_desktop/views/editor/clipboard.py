"""Reads what is pasted or dropped. Nothing is fetched from the network, and nothing is run."""

import asyncio
import re
import tempfile
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final, NamedTuple

from PySide6.QtCore import QBuffer, QMimeData, Qt, QUrl
from PySide6.QtGui import QImage, QImageWriter, QPixmap

from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.files.preflight import read_limited
from lms_desktop.documents.office.odf_html import odf_to_html
from lms_desktop.i18n import _
from lms_desktop.school.limits import MAX_UPLOAD_BYTES
from lms_desktop.text.html_to_markdown import Conversion, data_url_bytes, html_to_markdown, web_link
from lms_desktop.text.markdown import IMAGE_URL, ITEM_URL, image_markdown

MAX_PASTED_CHARS: Final = 200_000
MAX_PASTED_IMAGES: Final = 100
OWN_HTML: Final = '<meta name="generator" content="lms-desktop">'
"""The tag that marks clipboard HTML as copied from this editor.

In such HTML, relative image URLs refer to stored attachments.
"""
_MAX_HTML_TAGS: Final = 100_000
_QUICK_HTML_TAGS: Final = 1_500
_MAX_BITMAP_SIDE: Final = 4_000
_IMAGE_TYPES: Final = ("image/png", "image/jpeg", "image/webp", "image/gif", "image/bmp", "image/tiff")
_OFFICE_FOLDER: Final = re.compile(r"msohtmlclip\d*|ksohtml\d*|lu\w+\.tmp")  # Word, WPS and LibreOffice
# On Windows, Qt calls it application/x-qt-windows-mime;value="Star Embed Source (XML)".
_ODF_TYPE: Final = re.compile(r"x-openoffice-embed-source-xml|Star\sEmbed\sSource")

ImageSource = bytes | Path | QImage
ImageSaver = Callable[[bytes], Awaitable[str]]


class Pasted(NamedTuple):
    """A copy of the clipboard's content. The first of `images`, `html` and `text` that is set is pasted.

    Attributes:
        package: The OpenDocument data that LibreOffice puts on the clipboard. It is pasted instead if it
            holds more content.
    """

    text: str = ""
    html: str = ""
    images: tuple[ImageSource, ...] = ()
    package: bytes = b""

    @property
    def is_slow(self) -> bool:
        """Whether the content has images or much HTML, and so needs the async `convert_with_images`."""
        has_images = self.images or self.package or re.search(r"(?i)data:|file:|<svg", self.html)
        return bool(has_images) or self.html.count("<") > _QUICK_HTML_TAGS


def read_clipboard(data: QMimeData) -> Pasted:
    """Choose among the clipboard's formats.

    Text wins over a picture of it, as from a spreadsheet. An image wins over its address, as from a browser.
    """
    if paths := tuple(Path(url.toLocalFile()) for url in data.urls() if url.isLocalFile()):
        return Pasted(images=paths)
    text = data.text()
    odf_type = next(filter(_ODF_TYPE.search, data.formats()), None)
    package = bytes(data.data(odf_type).data()) if odf_type else b""
    if not text.strip() or re.fullmatch(r"(https?|data|blob|file):\S+\s*", text):
        for kind in filter(data.formats().__contains__, _IMAGE_TYPES):
            if encoded := bytes(data.data(kind).data()):  # so that a subprocess decodes it
                return Pasted(images=(encoded,), package=package)
        if isinstance(bitmap := data.imageData(), QImage | QPixmap):
            image = bitmap.toImage() if isinstance(bitmap, QPixmap) else bitmap
            return Pasted(images=(image,), package=package)
    return Pasted(text, data.html(), package=package)


def check_size(pasted: Pasted) -> None:
    """Raise `InvalidInputError` if there is too much to edit."""
    if (
        len(pasted.text) > MAX_PASTED_CHARS
        or len(pasted.images) > MAX_PASTED_IMAGES
        or len(pasted.html) > MAX_UPLOAD_BYTES
        or pasted.html.count("<") > _MAX_HTML_TAGS
    ):
        raise InvalidInputError(
            _("This is too much to paste at once."), hint=_("Paste a part of it, or upload it as a file.")
        )


def convert_html(html: str, find_image: Callable[[str], str | None] = lambda _url: None) -> Conversion:
    """Convert HTML, keeping our own images and links. Raises like `check_size`."""
    is_own = OWN_HTML in html
    conversion = html_to_markdown(
        html,
        image=lambda url: url if IMAGE_URL.fullmatch(url) or (is_own and ":" not in url) else find_image(url),
        link=lambda url: url if ITEM_URL.fullmatch(url) else web_link(url),
    )
    check_size(Pasted(conversion.markdown))
    return conversion


async def convert_with_images(
    pasted: Pasted, save: ImageSaver, on_progress: Callable[[int, int], None]
) -> Conversion:
    """Store the pasted images and convert the rest. An image that fails is reported in the notes."""
    notes: list[str] = []
    if pasted.package:
        document = await asyncio.to_thread(odf_to_html, pasted.package, has_picture=bool(pasted.images))
        notes += document.notes
        if document.html:
            pasted = Pasted(html=document.html)
            check_size(pasted)
    sources = {str(number): image for number, image in enumerate(pasted.images)}

    def collect(url: str) -> None:
        if len(sources) < MAX_PASTED_IMAGES and (source := data_url_bytes(url) or _office_image(url)):
            sources[url] = source

    await asyncio.to_thread(convert_html, pasted.html, collect)
    urls = {}
    for done, (name, source) in enumerate(sources.items()):
        on_progress(done, len(sources))
        try:
            urls[name] = await save(await asyncio.to_thread(read_pasted_image, source))
        except ClientError as error:
            note = f"{error.message} {error.hint}"
            notes.append(f"{source.name}: {note}" if isinstance(source, Path) else note)
    if pasted.images:
        return Conversion("\n\n".join(map(image_markdown, urls.values())), tuple(notes))
    conversion = await asyncio.to_thread(convert_html, pasted.html, urls.get)
    return Conversion(conversion.markdown, (*dict.fromkeys(notes), *conversion.notes))


def linked_image(url: str) -> bytes | None:
    """Return the content of an image in pasted HTML, if it came with the clipboard. Blocking."""
    source = data_url_bytes(url) or _office_image(url)
    try:
        return read_pasted_image(source) if source else None
    except ClientError:
        return None


def _office_image(url: str) -> Path | None:
    """Return the path of a pasted image's URL if it is a word processor's temporary file, or else None.

    Other paths are refused, because HTML from a web page could name any local file or network share.
    """
    name = QUrl(url.replace("\\", "/")).toLocalFile()
    temporary = Path(tempfile.gettempdir()).resolve()
    if not name or "\0" in name or Path(name).anchor.lower() != temporary.anchor.lower():
        return None
    path = Path(name).resolve()
    is_inside = temporary in path.parents and _OFFICE_FOLDER.fullmatch(path.relative_to(temporary).parts[0])
    return path if is_inside else None


def read_pasted_image(source: ImageSource) -> bytes:
    """Return an image as a file's content. Raises `ClientError` if its file is unreadable. Blocking."""
    if isinstance(source, Path):
        return read_limited(source, MAX_UPLOAD_BYTES)
    if isinstance(source, bytes):
        return source
    if max(source.width(), source.height()) > _MAX_BITMAP_SIDE:
        modes = Qt.AspectRatioMode.KeepAspectRatio, Qt.TransformationMode.SmoothTransformation
        source = source.scaled(_MAX_BITMAP_SIDE, _MAX_BITMAP_SIDE, *modes)
    writer = QImageWriter(buffer := QBuffer(), b"png")
    writer.setQuality(100)  # uncompressed
    writer.write(source)
    return bytes(buffer.data().data())
