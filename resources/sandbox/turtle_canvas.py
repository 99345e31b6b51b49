"""The items of a Tk canvas, and the frames that tell the host what has changed (`sandbox/drawing.py`)."""

import base64
import itertools
import json
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from snapshot import load
from wit_world import call

FRAME_SHAPES = 500
FRAME_NUMBERS = 20_000
"""A larger change is sent as several frames, so that the app can read each without a stall."""
MAX_COORDINATE = 1e7
MAX_SIZE = 2_000
PIXELS_PER_POINT = 4 / 3
FONT_STYLES = ("normal", "roman", "bold", "italic", "underline", "overstrike")
to_rgb = load("turtle_colours").to_rgb

type Item = dict[str, Any]


class TclError(Exception):
    __module__ = "_tkinter"


class Font(NamedTuple):
    family: str
    pixels: float
    styles: list[str]


def to_hex(colour: str) -> str:
    """Return "#rrggbb", or "" for no colour. Raises `TclError` for an unknown name."""
    if colour == "":
        return ""
    rgb = to_rgb(str(colour))
    if rgb is None:
        raise TclError(f'unknown color name "{colour}"')
    return f"#{rgb.hex()}"


def parse_font(font: object) -> Font:
    """Read ("Arial", 12, "bold") or "Arial 12 bold". A negative size is in pixels."""
    if isinstance(font, tuple | list):
        words = [str(word) for word in font]
    else:
        words = [word.strip("{}") for word in re.findall(r"\{.*?\}|\S+", str(font))]
    size = words[1] if len(words) > 1 else "0"
    if not re.fullmatch(r"\s*-?\d+(\.\d*)?\s*", size):
        raise TclError(f'expected integer but got "{size}"')
    styles = " ".join(words[2:]).split()
    for style in styles:
        if style not in FONT_STYLES:
            raise TclError(f'unknown font style "{style}"')
    points = float(size) or 10
    pixels = points * PIXELS_PER_POINT if points > 0 else -points
    return Font("".join(words[:1])[:100], pixels, sorted(set(styles)))


def estimate_width(text: str, font: Font) -> float:
    """Return a text's width in pixels. Only the app has the fonts."""

    def ems(character: str) -> float:
        if character >= "\u2e80":  # Chinese, Japanese, Korean and emoji
            return 1
        if re.search("(?i)courier|mono|consol", font.family):
            return 0.6
        if character in "fijlrtI.,:;!|' ":
            return 0.3
        if character in "mwMW":
            return 0.87
        return 0.7 if character.isupper() else 0.56

    return font.pixels * max(sum(map(ems, line)) for line in text.split("\n"))


def read_picture(file: str) -> tuple[int, int, int]:
    """Have the host decode a picture. Return its number, width and height."""
    try:
        data = Path(file).read_bytes()
    except OSError as error:
        raise TclError(f'couldn\'t open "{file}": {error.strerror.lower()}') from None
    answer = call("picture", base64.b64encode(data).decode())
    if not answer:
        raise TclError(f'couldn\'t recognize data in image file "{file}"')
    return tuple(json.loads(answer))


def flatten(points: Sequence[Any]) -> Sequence[float]:
    while points and isinstance(points[0], tuple | list):
        points = [number for part in points for number in part]
    return points


def clamp(number: float, limit: float) -> float:
    """Keep infinity and NaN out of a frame."""
    return max(-limit, min(limit, float(number)))


def is_visible(item: Item) -> bool:
    if item["kind"] == "image":
        return bool(item.get("image") and item["image"].number)
    return bool(item["points"] and (item.get("fill") or item.get("outline")))


def contains(item: Item, x: float, y: float) -> bool:
    """Return whether a click hits a turtle's shape."""
    if not is_visible(item):
        return False
    points = item["points"]
    if item["kind"] == "image":
        image = item["image"]
        return abs(x - points[0]) <= image.width() / 2 and abs(y - points[1]) <= image.height() / 2
    corners = list(itertools.batched(points, 2, strict=False))
    crossings = sum(
        (y1 > y) != (y2 > y) and x < x1 + (y - y1) * (x2 - x1) / (y2 - y1)
        for (x1, y1), (x2, y2) in itertools.pairwise([*corners, corners[0]])
    )
    return crossings % 2 == 1


def to_shape(number: int, item: Item) -> dict[str, Any]:
    points = item["points"]
    if not sum(map(abs, points)) < MAX_COORDINATE:
        points = [clamp(coordinate, MAX_COORDINATE) for coordinate in points]
    shape = {
        "id": number,
        "z": item["z"],
        "kind": item["kind"],
        "points": [round(coordinate * 10) / 10 for coordinate in points],
        "width": abs(clamp(item.get("width", 1), MAX_SIZE)),
        "fill": item.get("fill", ""),
        "outline": item.get("outline", ""),
    }
    if item["kind"] == "image":
        shape["picture"] = item["image"].number
    elif item["kind"] == "text":
        font = item["font"]
        shape["width"] = clamp(font.pixels, MAX_SIZE)
        shape["font"] = font.family
        shape["styles"] = font.styles
        shape["text"] = str(item.get("text", "")).encode(errors="replace").decode()
        shape["anchor"] = item.get("anchor", "center")
    return shape


class Items:
    """A canvas's items by number.

    Tk shows a change only when the program updates the window, which is how games avoid flicker. `commit`
    marks that moment, and `send` may follow later.
    """

    def __init__(self) -> None:
        self.by_number: dict[int, Item] = {}
        self._counter = itertools.count(1)
        self._changed: set[int] = set()
        self._committed: dict[int, Item | None] = {}
        self._shown: set[int] = set()
        self._sent_window: dict[str, Any] = {}

    def create(self, kind: str, points: Sequence[Any], options: Item) -> int:
        number = next(self._counter)
        self.by_number[number] = {"kind": kind, "z": number}
        self.change(number, {"points": flatten(points), **options})
        return number

    def change(self, number: int, options: Item) -> None:
        if number not in self.by_number:
            return
        for name in ("fill", "outline"):
            if name in options:
                options[name] = to_hex(options[name])
        if "font" in options:
            options["font"] = parse_font(options["font"])
        self.by_number[number].update(options)
        self._changed.add(number)

    def restack(self, number: int, *, is_on_top: bool) -> None:
        z = next(self._counter)
        self.change(number, {"z": z if is_on_top else -z})

    def delete(self, number: int) -> None:
        if self.by_number.pop(number, None):
            self._changed.add(number)

    def commit(self) -> None:
        for number in self._changed:
            item = self.by_number.get(number)
            if item and is_visible(item):
                self._committed[number] = item.copy()
            elif number in self._shown:
                self._committed[number] = None
            else:
                self._committed.pop(number, None)
        self._changed.clear()

    def send(self, window: dict[str, Any]) -> None:
        """Send what has been committed, with the window's state, unless the host has both already."""
        if not self._committed and window == self._sent_window:
            return
        removed = [number for number, item in self._committed.items() if item is None]
        self._shown.update(self._committed)
        self._shown.difference_update(removed)
        for shapes in self._batches():
            call("drawing", json.dumps({"window": window, "removed": removed, "shapes": shapes}))
            removed = []
        self._committed.clear()
        self._sent_window = window

    def _batches(self) -> Iterator[list[dict[str, Any]]]:
        shapes = []
        size = 0
        for number, item in self._committed.items():
            if item is None:
                continue
            shape = to_shape(number, item)
            shape_size = len(shape["points"]) + len(shape.get("text", ""))
            if shapes and (len(shapes) == FRAME_SHAPES or size + shape_size > FRAME_NUMBERS):
                yield shapes
                shapes = []
                size = 0
            shapes.append(shape)
            size += shape_size
        yield shapes
