"""A turtle drawing as a stream of frames, and the limits that the sandbox subprocess puts on it.

A frame holds only what has changed. The subprocess checks each frame and decodes each picture, so the app
gets a bounded number of typed shapes and raw pixels, and never parses a program's files.
"""

import hashlib
import io
from typing import Annotated, Literal

import msgspec
from msgspec import Meta, Struct

MAX_SHAPES = 50_000
MAX_SHAPE_POINTS = 50_000
MAX_NUMBERS = 2_000_000
"""The coordinates and characters of all shapes together."""
MAX_FRAME_CHARS = 2 << 20
MAX_PICTURES = 1_000
MAX_PICTURE_PIXELS = 4_200_000
MAX_TOTAL_PIXELS = 25_000_000
_PICTURE_FORMATS = ("GIF", "PNG", "PPM")
"""The formats that Tk reads."""

Coordinate = Annotated[float, Meta(ge=-1e7, le=1e7)]
Extent = Annotated[float, Meta(ge=1, le=1e7)]
Colour = Annotated[str, Meta(pattern=r"\A(#[0-9a-f]{6})?\Z")]
"""Empty for none."""
ItemNumber = Annotated[int, Meta(ge=-(2**53), le=2**53)]
FontStyle = Literal["normal", "roman", "bold", "italic", "underline", "overstrike"]


class DrawingLimitError(Exception):
    """A frame or a picture is past a limit, or malformed."""


class TurtleShape(Struct, frozen=True, gc=False):
    """A Tk canvas item.

    Attributes:
        z: A shape covers those with a lower one.
        points: x and y in turn. y grows downwards.
        width: Of the line or outline, or the size of a text's font, in pixels.
        picture: The `TurtlePicture.id` of an image.
    """

    id: ItemNumber
    z: ItemNumber
    kind: Literal["line", "polygon", "text", "image"]
    points: Annotated[tuple[Coordinate, ...], Meta(min_length=2, max_length=2 * MAX_SHAPE_POINTS)]
    width: Annotated[float, Meta(ge=0, le=2_000)] = 1
    fill: Colour = ""
    outline: Colour = ""
    text: Annotated[str, Meta(max_length=10_000)] = ""
    anchor: Literal["n", "ne", "e", "se", "s", "sw", "w", "nw", "center"] = "sw"
    font: Annotated[str, Meta(max_length=100)] = ""
    styles: Annotated[tuple[FontStyle, ...], Meta(max_length=6)] = ()
    picture: ItemNumber = 0


class TurtleWindow(Struct, frozen=True):
    """The state of the program's window. `x` and `y` are its centre on the canvas.

    Attributes:
        has_own_size: Whether the program chose the size. A game then hides things beyond the edges.
        is_waiting: Whether the program has nothing to do until a key or a click arrives.
    """

    title: Annotated[str, Meta(max_length=200)] = ""
    background: Colour = "#ffffff"
    x: Coordinate = 0
    y: Coordinate = 0
    width: Extent = 800
    height: Extent = 600
    has_own_size: bool = False
    wants_keys: bool = False
    is_waiting: bool = False


class TurtleFrame(Struct):
    """The JSON text of a "drawing" event: the shapes that are gone, and those that are new or changed."""

    window: TurtleWindow
    removed: Annotated[list[ItemNumber], Meta(max_length=MAX_SHAPES)] = []
    shapes: Annotated[list[TurtleShape], Meta(max_length=1_000)] = []


class TurtlePicture(Struct, array_like=True, frozen=True):
    """The JSON text of a "picture" event, whose data is RGBA pixels."""

    id: int
    width: int
    height: int


def decode_frame(text: str) -> TurtleFrame:
    """Raises `msgspec.DecodeError`, unless `DrawingLimits` has accepted the frame."""
    return msgspec.json.decode(text, type=TurtleFrame)


class DrawingLimits:
    """Follows the size of one run's drawing. Its methods raise `DrawingLimitError`."""

    def __init__(self) -> None:
        self._sizes: dict[int, int] = {}
        self._numbers = 0
        self._pictures: dict[bytes, TurtlePicture] = {}
        self._pixels = 0

    def check_frame(self, text: str) -> None:
        if len(text) > MAX_FRAME_CHARS:
            raise DrawingLimitError
        try:
            frame = decode_frame(text)
        except (msgspec.DecodeError, RecursionError) as error:
            raise DrawingLimitError from error
        for shape_id in frame.removed:
            self._numbers -= self._sizes.pop(shape_id, 0)
        for shape in frame.shapes:
            size = len(shape.points) + len(shape.text)
            self._numbers += size - self._sizes.get(shape.id, 0)
            self._sizes[shape.id] = size
        if len(self._sizes) > MAX_SHAPES or self._numbers > MAX_NUMBERS:
            raise DrawingLimitError

    def add_picture(self, data: bytes) -> tuple[TurtlePicture, bytes] | None:
        """Decode a file, or return None if it is no picture. The pixels are empty if it was added before."""
        from PIL import Image  # Few runs need it, and it is slow to import.

        digest = hashlib.sha256(data).digest()
        if digest in self._pictures:
            return self._pictures[digest], b""
        try:
            image = Image.open(io.BytesIO(data), formats=_PICTURE_FORMATS)
            self._reserve(image.width * image.height)
            pixels = image.convert("RGBA").tobytes()
        except (DrawingLimitError, Image.DecompressionBombError) as error:
            raise DrawingLimitError from error
        except Exception:  # A malicious file can make a decoder raise anything.
            return None
        picture = TurtlePicture(len(self._pictures) + 1, image.width, image.height)
        self._pictures[digest] = picture
        return picture, pixels

    def _reserve(self, pixels: int) -> None:
        self._pixels += pixels
        is_full = len(self._pictures) >= MAX_PICTURES or self._pixels > MAX_TOTAL_PIXELS
        if is_full or pixels > MAX_PICTURE_PIXELS:
            raise DrawingLimitError
