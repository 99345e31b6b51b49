"""Paints a turtle drawing in short steps, so that no drawing can stall the window.

Qt takes seconds for one polygon with a thousand long edges, and PySide holds the GIL meanwhile, so a thread
would not help. Each function here is a generator instead, which yields after a bounded amount of work.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache
from operator import attrgetter
from typing import NamedTuple

from PySide6.QtCore import QPointF, QRectF, QSize, Qt
from PySide6.QtGui import QColor, QFont, QFontDatabase, QImage, QPainter, QPen, QPolygonF, QTransform

from lms_desktop.sandbox.drawing import TurtleFrame, TurtlePicture, TurtleShape, TurtleWindow
from lms_desktop.views.widgets.theme import CODE_FONTS, TURTLE_SANS_FONTS, TURTLE_SERIF_FONTS

MAX_ZOOM = 2
_SETTLE_PASSES = 8
_ALWAYS_LIVE = 30
"""Turtles are the top shapes, and often stand still for a while."""
_STEP_POINTS = 64
_STEP_LENGTH_PX = 3_000
_STEP_TEXT_PX = 20_000
"""Of characters times their size. A longer line is cut, far outside the window."""


class Viewport(NamedTuple):
    """A widget's size in device pixels, and their number per logical pixel."""

    width: int
    height: int
    pixel_ratio: float


def fit(window: TurtleWindow, viewport: Viewport) -> QTransform:
    """Return the map from the canvas to device pixels that shows the whole window."""
    zoom = min(
        viewport.width / window.width, viewport.height / window.height, MAX_ZOOM * viewport.pixel_ratio
    )
    centred = QTransform.fromTranslate(viewport.width / 2, viewport.height / 2)
    return centred.scale(zoom, zoom).translate(-window.x, -window.y)


class TurtleScene:
    """The shapes of a drawing.

    The lowest shapes that have stopped changing are kept as one image, the base. A pass paints only the
    others, the live ones, so its cost does not grow with the drawing.
    """

    def __init__(self) -> None:
        self.window = TurtleWindow()
        self.shapes: dict[int, TurtleShape] = {}
        self._pictures: dict[int, QImage] = {}
        self._live: dict[int, TurtleShape] = {}
        self._changed_in: dict[int, int] = {}
        self._pass = 0
        self._base = QImage()
        self._base_key: object = None
        self._base_z = float("-inf")

    def add_picture(self, picture: TurtlePicture, pixels: bytes) -> None:
        if len(pixels) == 4 * picture.width * picture.height:
            image = QImage(pixels, picture.width, picture.height, QImage.Format.Format_RGBA8888)
            self._pictures[picture.id] = image.convertToFormat(QImage.Format.Format_ARGB32_Premultiplied)

    def apply(self, frame: TurtleFrame) -> None:
        """This may happen during a pass, which goes on with the shapes that it started with."""
        self.window = frame.window
        for shape_id in frame.removed:
            self._remove(shape_id)
            self._changed_in.pop(shape_id, None)
        for shape in frame.shapes:
            if self._remove(shape.id):
                self._changed_in[shape.id] = self._pass
            if shape.z <= self._base_z:
                self._base_key = None
            self.shapes[shape.id] = shape
            self._live[shape.id] = shape

    def _remove(self, shape_id: int) -> bool:
        if self.shapes.pop(shape_id, None) is None:
            return False
        if self._live.pop(shape_id, None) is None:
            self._base_key = None
        return True

    def paint(self, viewport: Viewport) -> Iterator[QImage | None]:
        """Make one pass, whose last step yields the image. Finish it before you start another."""
        self._pass += 1
        window = self.window
        transform = fit(window, viewport)
        key = (viewport, transform, window.background)
        if key != self._base_key:
            self._base_key = key
            self._base_z = float("-inf")
            self._live = dict(self.shapes)
            self._base = QImage(QSize(viewport.width, viewport.height), QImage.Format.Format_RGB32)
            self._base.fill(QColor(window.background or "white"))
        settled, live = self._take_settled()
        yield from self._paint_shapes(self._base, transform, settled)
        image = self._base.copy()
        yield from self._paint_shapes(image, transform, live)
        yield image

    def _take_settled(self) -> tuple[list[TurtleShape], list[TurtleShape]]:
        shapes = sorted(self._live.values(), key=attrgetter("z"))
        recent = self._pass - _SETTLE_PASSES
        self._changed_in = {key: number for key, number in self._changed_in.items() if number > recent}
        candidates = shapes[:-_ALWAYS_LIVE]
        count = next(
            (n for n, shape in enumerate(candidates) if shape.id in self._changed_in), len(candidates)
        )
        if count:
            self._base_z = shapes[count - 1].z
            self._live = {shape.id: shape for shape in shapes[count:]}
        return shapes[:count], shapes[count:]

    def _paint_shapes(
        self, image: QImage, transform: QTransform, shapes: Sequence[TurtleShape]
    ) -> Iterator[None]:
        with QPainter(image) as painter:
            painter.setRenderHints(
                QPainter.RenderHint.Antialiasing | QPainter.RenderHint.SmoothPixmapTransform
            )
            painter.setLayoutDirection(Qt.LayoutDirection.LeftToRight)
            painter.setTransform(transform)
            for shape in shapes:
                if shape.kind == "line":
                    yield from _stroke(painter, shape.points, shape.fill, shape.width)
                elif shape.kind == "polygon":
                    yield from _fill(painter, shape.points, shape.fill)
                    yield from _stroke(
                        painter, (*shape.points, *shape.points[:2]), shape.outline, shape.width
                    )
                elif shape.kind == "text":
                    yield from _write(painter, shape)
                elif (picture := self._pictures.get(shape.picture)) is not None:
                    half = QPointF(picture.width() / 2, picture.height() / 2)
                    painter.drawImage(QPointF(*shape.points[:2]) - half, picture)
                yield None


def _to_polygon(numbers: Sequence[float]) -> QPolygonF:
    return QPolygonF([*map(QPointF, numbers[::2], numbers[1::2], strict=False)])


def _split(numbers: Sequence[float]) -> Iterator[QPolygonF]:
    """Yield a path in pieces, of which each starts where the last has ended."""
    for start in range(0, max(len(numbers) - 2, 1), 2 * _STEP_POINTS):
        yield _to_polygon(numbers[start : start + 2 * _STEP_POINTS + 2])


def _stroke(painter: QPainter, numbers: Sequence[float], colour: str, width: float) -> Iterator[None]:
    if not colour:
        return
    zoom = painter.transform().m11()
    pen = QPen(QColor(colour), max(width, 1 / zoom))  # A thinner line would fade.
    pen.setCapStyle(Qt.PenCapStyle.RoundCap)  # Round ends also hide where the pieces meet.
    pen.setJoinStyle(Qt.PenJoinStyle.RoundJoin)
    painter.setPen(pen)
    for piece in _split(numbers):
        box = piece.boundingRect()
        if box.isNull():
            painter.drawPoint(box.topLeft())  # turtle.dot() is a line of length 0
        else:
            longest_px = zoom * (box.width() + box.height() + 3 * width)
            step = max(1, int(_STEP_LENGTH_PX / max(longest_px, 1)))
            for start in range(0, piece.size() - 1, step):
                painter.drawPolyline(QPolygonF(piece.mid(start, step + 1)))
                yield None
        yield None


def _fill(painter: QPainter, numbers: Sequence[float], colour: str) -> Iterator[None]:
    if not colour:
        return
    if len(numbers) <= 2 * _STEP_POINTS:
        painter.setPen(Qt.PenStyle.NoPen)
        painter.setBrush(QColor(colour))
        # Smoothing costs the square of the edges' length. Their line usually covers them anyway.
        length = sum(abs(end - start) for start, end in zip(numbers, numbers[2:], strict=False))
        is_smooth = painter.transform().m11() * length <= 2 * _STEP_LENGTH_PX
        painter.setRenderHint(QPainter.RenderHint.Antialiasing, is_smooth)
        painter.drawPolygon(_to_polygon(numbers))
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        return
    # Tk fills by the even-odd rule. The polygon is then the exclusive or of a fan of smaller ones.
    layer = QImage(painter.viewport().size(), QImage.Format.Format_ARGB32_Premultiplied)
    layer.fill(Qt.GlobalColor.transparent)
    with QPainter(layer) as toggler:
        toggler.setTransform(painter.transform())
        toggler.setCompositionMode(QPainter.CompositionMode.CompositionMode_Xor)
        toggler.setPen(Qt.PenStyle.NoPen)
        toggler.setBrush(QColor(colour))
        for piece in _split(numbers):
            piece.append(QPointF(*numbers[:2]))
            toggler.drawPolygon(piece)
            yield None
    painter.setWorldMatrixEnabled(False)
    painter.drawImage(0, 0, layer)
    painter.setWorldMatrixEnabled(True)


def _write(painter: QPainter, shape: TurtleShape) -> Iterator[None]:
    size = max(1, round(shape.width))
    font = QFont(_choose_families(shape.font))
    font.setPixelSize(size)
    font.setBold("bold" in shape.styles)
    font.setItalic("italic" in shape.styles)
    font.setUnderline("underline" in shape.styles)
    font.setStrikeOut("overstrike" in shape.styles)
    painter.setFont(font)
    painter.setPen(QColor(shape.fill or "transparent"))
    metrics = painter.fontMetrics()
    lines = [line[: _STEP_TEXT_PX // max(size, 20)] for line in shape.text.expandtabs().split("\n")]
    box = QRectF(0, 0, 0, len(lines) * metrics.height())
    for line in lines:
        box.setWidth(max(box.width(), metrics.horizontalAdvance(line)))
        yield None
    sides = Counter(shape.anchor.removesuffix("center"))
    box.moveCenter(QPointF(*shape.points[:2]))
    box.translate((sides["w"] - sides["e"]) * box.width() / 2, (sides["n"] - sides["s"]) * box.height() / 2)
    for number, line in enumerate(lines):
        painter.drawText(QPointF(box.left(), box.top() + number * metrics.height() + metrics.ascent()), line)
        yield None


@cache
def _installed_families() -> dict[str, str]:
    return {family.casefold(): family for family in QFontDatabase.families()}


def _choose_families(name: str) -> list[str]:
    """Looking up an unknown family is slow, so map those to a few that are alike."""
    if family := _installed_families().get(name.casefold()):
        return [family]
    if re.search("(?i)courier|mono|consol", name):
        return list(CODE_FONTS)
    return list(TURTLE_SERIF_FONTS if re.search("(?i)times|georgia", name) else TURTLE_SANS_FONTS)
