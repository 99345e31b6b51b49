"""Rasterises SVG in the preview subprocess."""

import re
from typing import Final
from xml.etree import ElementTree

from PySide6.QtCore import QByteArray, Qt
from PySide6.QtGui import QImage, QPainter
from PySide6.QtSvg import QSvgRenderer

from lms_desktop.documents.typeset import init_headless_qt

# The signatures are checked because Qt detects the format from the data, which could be another SVG.
_EMBEDDED_BITMAP: Final = re.compile(r"data:image/(png|jpeg);base64,\s*(iVBORw0KGgo|/9j/)[A-Za-z0-9+/=\s]*")


def rasterize_svg(root: ElementTree.Element, max_pixels: int, *, zoom: float = 1.0) -> QImage:
    """Draw an SVG document, after removing its references to other files.

    Returns:
        An RGB32 image on white, at `zoom` times its own size, or shrunk to `max_pixels` if necessary.

    Raises:
        ValueError: The document is invalid or empty.
    """
    for element in root.iter():
        element.tag = element.tag.rpartition("}")[2]
        element.attrib = {name.rpartition("}")[2]: value for name, value in element.attrib.items()}
        target = element.attrib.pop("xlink:href", element.attrib.pop("href", "")).strip()
        if _EMBEDDED_BITMAP.fullmatch(target) or (target[:1] == "#" and "image" not in element.tag.lower()):
            element.set("xlink:href", target)
    root.set("xmlns:xlink", "http://www.w3.org/1999/xlink")
    init_headless_qt()
    renderer = QSvgRenderer(QByteArray(ElementTree.tostring(root)))
    size = renderer.defaultSize()
    if not renderer.isValid() or size.isEmpty():
        raise ValueError("invalid SVG")
    scale = min((max_pixels / (size.width() * size.height())) ** 0.5, zoom)
    image = QImage(size * scale, QImage.Format.Format_RGB32)
    if image.isNull():
        raise ValueError("empty SVG")
    image.fill(Qt.GlobalColor.white)
    with QPainter(image) as painter:
        renderer.render(painter)
    return image
