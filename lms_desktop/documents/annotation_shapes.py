"""Draws graders' annotations, in page points. The viewer and the PDF export share this, so they agree."""

from typing import Final

from PySide6.QtCore import QPointF, QRectF, Qt
from PySide6.QtGui import QColor, QPainter, QPainterPath, QPen, QPolygonF

from lms_desktop.assessment.annotations import UNITS_PER_POINT, Annotation, AnnotationColour, AnnotationKind

INK_WIDTH_PT: Final = 1.8
HIGHLIGHT_ALPHA: Final = 80
_COLOURS: Final = {  # (highlight, ink)
    AnnotationColour.YELLOW: ("#ffd000", "#9a6700"),
    AnnotationColour.RED: ("#ff5a5a", "#c62828"),
    AnnotationColour.GREEN: ("#2ecc71", "#1b7a3d"),
    AnnotationColour.BLUE: ("#3d9bff", "#1d55c9"),
}


def highlight_colour(colour: AnnotationColour) -> QColor:
    """Return the translucent shade for highlights."""
    shade = QColor(_COLOURS[colour][0])
    shade.setAlpha(HIGHLIGHT_ALPHA)
    return shade


def ink_colour(colour: AnnotationColour) -> QColor:
    """Return the opaque shade for strokes and pins, which contrasts with white."""
    return QColor(_COLOURS[colour][1])


def annotation_path(annotation: Annotation) -> QPainterPath:
    """Return the rectangles of a highlight, or else the line through the annotation's points."""
    points = [QPointF(*point) / UNITS_PER_POINT for point in annotation.points]
    path = QPainterPath()
    path.setFillRule(Qt.FillRule.WindingFill)
    if annotation.kind is AnnotationKind.HIGHLIGHT:
        for corner, opposite in zip(points[::2], points[1::2], strict=False):
            path.addRect(QRectF(corner, opposite).normalized())
    else:
        path.addPolygon(QPolygonF([*points, points[-1] + QPointF(0.05, 0)]))  # a single point makes a dot
    return path


def pin_position(annotation: Annotation) -> QPointF:
    """Return the centre of the pin that shows the comment's number."""
    if annotation.kind is AnnotationKind.COMMENT:
        return QPointF(*annotation.points[0]) / UNITS_PER_POINT
    return annotation_path(annotation).boundingRect().topRight() + QPointF(6, -3)


def draw_shape(painter: QPainter, annotation: Annotation, min_width_pt: float = 0) -> None:
    """Draw a highlight or a stroke. Other annotations have only a pin."""
    if annotation.kind is AnnotationKind.HIGHLIGHT:
        painter.fillPath(annotation_path(annotation), highlight_colour(annotation.colour))
    elif annotation.kind is AnnotationKind.INK:
        pen = QPen(ink_colour(annotation.colour), max(INK_WIDTH_PT, min_width_pt))
        pen.setCapStyle(Qt.PenCapStyle.RoundCap)
        pen.setJoinStyle(Qt.PenJoinStyle.RoundJoin)
        painter.strokePath(annotation_path(annotation), pen)


def draw_pin(painter: QPainter, centre: QPointF, radius: int, number: int, colour: AnnotationColour) -> None:
    """Draw a numbered disc, in the painter's units and font family."""
    box = QRectF(centre.x() - radius, centre.y() - radius, 2 * radius, 2 * radius)
    painter.save()
    font = painter.font()
    font.setPixelSize(radius + 2 if number < 100 else radius)
    painter.setFont(font)
    painter.setPen(QColor("white"))
    painter.setBrush(ink_colour(colour))
    painter.drawEllipse(box)
    painter.drawText(box, Qt.AlignmentFlag.AlignCenter, str(number))
    painter.restore()
