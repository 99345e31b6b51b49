"""The messages between the app and the media subprocess.

The first request is the file itself. Each later one is a `PlayerControls`. Every response is a `PlayerState`.
"""

from typing import Annotated, Literal

from msgspec import Meta, Struct

BYTES_PER_PIXEL = 4
MAX_FRAME_SIDE = 1920
MAX_POSITION_MS = 2**31 - 1
MAX_SUBTITLE_CHARS = 500
MAX_TRACKS = 50

_Side = Annotated[int, Meta(ge=1, le=MAX_FRAME_SIDE)]
_Position = Annotated[int, Meta(ge=0, le=MAX_POSITION_MS)]
PlayerProblem = Literal["", "format", "video_codec", "subtitles", "no_sound_device"]


class PlayerControls(Struct):
    """What the user has changed since the previous request. None leaves a setting as it is.

    Attributes:
        size: The (width, height) in pixels that frames must fit.
        volume: From 0 to 1, as the user perceives it.
        subtitles: The content of a subtitle file, the index of an embedded track, or -1 for none.
    """

    size: tuple[int, int] | None = None
    is_playing: bool | None = None
    position_ms: int | None = None
    rate: float | None = None
    volume: float | None = None
    subtitles: bytes | int | None = None


class VideoFrame(Struct):
    """A picture in Qt's RGB32 format, without padding."""

    width: _Side
    height: _Side
    pixels: bytes

    def __post_init__(self) -> None:
        if len(self.pixels) != self.width * self.height * BYTES_PER_PIXEL:
            raise ValueError("the pixels do not match the frame's size")


class PlayerState(Struct):
    """The state of playback. `frame` is None if the picture has not changed.

    Attributes:
        tracks: The title or language of each embedded subtitle track, which may be empty.
        problem: Only "format" stops playback.
    """

    position_ms: _Position = 0
    duration_ms: _Position = 0
    is_playing: bool = False
    has_video: bool = False
    subtitle: Annotated[str, Meta(max_length=MAX_SUBTITLE_CHARS)] = ""
    tracks: Annotated[tuple[str, ...], Meta(max_length=MAX_TRACKS)] = ()
    problem: PlayerProblem = ""
    frame: VideoFrame | None = None
