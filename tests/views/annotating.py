"""Draws annotations and types their comments on the grading page."""

from PySide6.QtCore import QPointF, Qt
from PySide6.QtTest import QTest

from tests.views.actor import Actor


def drag(actor: Actor, *points: tuple[float, float]) -> None:
    """Drag through positions on the first page, in points. A single position is a click."""
    canvas = actor.page.reader.view
    pixels = [canvas.page_transform(0).map(QPointF(*point)).toPoint() for point in points]
    QTest.mousePress(canvas.viewport(), Qt.MouseButton.LeftButton, pos=pixels[0])
    for pixel in pixels[1:]:
        QTest.mouseMove(canvas.viewport(), pixel)
    QTest.mouseRelease(canvas.viewport(), Qt.MouseButton.LeftButton, pos=pixels[-1])


def comment(actor: Actor, text: str) -> None:
    actor.type("annotation.text", text)
    actor.press_keys("Esc")
