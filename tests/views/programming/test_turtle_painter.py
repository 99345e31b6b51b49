"""A drawing that is painted in steps and from a cache looks like one that is painted at once."""

import math
import random

import pytest
from PySide6.QtCore import QPointF
from PySide6.QtGui import QImage, QPolygonF, Qt

from lms_desktop.sandbox.drawing import TurtleFrame, TurtlePicture, TurtleShape, TurtleWindow
from lms_desktop.views.programming.turtle_painter import TurtleScene, Viewport

pytestmark = pytest.mark.usefixtures("qapp")
WINDOW = TurtleWindow(width=200, height=200)
VIEWPORT = Viewport(200, 200, 1)


def scene_of(*shapes: TurtleShape) -> TurtleScene:
    scene = TurtleScene()
    scene.apply(TurtleFrame(WINDOW, [], list(shapes)))
    return scene


def paint(scene: TurtleScene) -> QImage:
    *_steps, image = scene.paint(VIEWPORT)
    return image


def colour_at(image: QImage, x: int, y: int) -> str:
    return image.pixelColor(100 + x, 100 + y).name()


def test_any_order_of_changes_gives_the_same_picture(seed: int) -> None:
    choices = random.Random(seed)
    scene = TurtleScene()
    for number in range(300):
        shape_id = choices.choice([number] * 8 + [choices.randrange(number + 1)])
        z = choices.choice([number] * 30 + [-number])
        points = tuple(choices.uniform(-99, 99) for _n in range(6))
        shape = TurtleShape(shape_id, z, "polygon", points, fill=f"#{choices.getrandbits(24):06x}")
        removed = [choices.randrange(number + 1)] if number % 25 == 0 else []
        steps = scene.paint(VIEWPORT)
        next(steps)  # A frame may arrive in the middle of a pass.
        scene.apply(TurtleFrame(WINDOW, removed, [shape]))
        list(steps)
        if number % 10 == 0:
            assert paint(scene) == paint(scene_of(*scene.shapes.values()))


def test_a_finished_part_of_a_drawing_is_not_painted_again() -> None:
    scene = scene_of(*(TurtleShape(n, n, "line", (0, 0, n, 9), fill="#000000") for n in range(2_000)))
    first, second = (len(list(scene.paint(VIEWPORT))) for _pass in range(2))
    assert second < first / 20


def test_a_long_outline_is_filled_in_steps_by_the_even_odd_rule() -> None:
    angles = [2 * math.pi * n / 500 for n in range(1_500)]
    radii = [90 - n / 25 for n in range(1_500)]  # a spiral of three turns
    corners = [(r * math.cos(a), r * math.sin(a)) for a, r in zip(angles, radii, strict=True)]
    scene = scene_of(TurtleShape(1, 1, "polygon", sum(corners, ()), fill="#ff0000"))
    *steps, image = scene.paint(VIEWPORT)
    assert len(steps) > 20
    outline = QPolygonF([QPointF(*corner) for corner in corners])
    for x in range(-95, 0, 10):
        is_inside = outline.containsPoint(QPointF(x, 5), Qt.FillRule.OddEvenFill)
        assert colour_at(image, x, 5) == ("#ff0000" if is_inside else "#ffffff")


def test_dots_pictures_and_text_stand_where_tk_puts_them() -> None:
    scene = scene_of(
        TurtleShape(1, 1, "line", (-50, 50, -50, 50), width=10, fill="#00ff00"),
        TurtleShape(2, 2, "image", (50, 50), picture=7),
        TurtleShape(3, 3, "text", (0, 0), width=30, fill="#000000", text="MM", anchor="se"),
    )
    scene.add_picture(TurtlePicture(7, 4, 4), b"\0\0\xff\xff" * 16)
    image = paint(scene)
    assert [colour_at(image, *place) for place in ((-50, 50), (48, 48), (53, 53))] == [
        "#00ff00",
        "#0000ff",
        "#ffffff",
    ]
    ink = [(x, y) for x in range(-99, 99) for y in range(-99, 30) if colour_at(image, x, y) == "#000000"]
    assert ink
    assert all(x < 0 and y < 0 for x, y in ink)
