"""WebVTT and SubRip subtitles, shared by the media player and the tutor."""

import html
import io
import re
from pathlib import PurePosixPath
from typing import Final, NamedTuple

from lms_desktop.file_types import file_extension

# Only known tags: SubRip has no escapes, so "x < 3 and y > 4" is text.
_STYLING: Final = re.compile(
    r"</?(?:[bius]|c|ruby|rt)(?:\.[\w.-]+)?>|</?(?:v|lang|font)(?:[ .][^<>]*)?>|<[\d:]+\.\d{3}>|\{\\[^{}]*\}",
    re.IGNORECASE,
)


class Cue(NamedTuple):
    """Plain text that is shown from `start_ms` until `end_ms`. It may have several lines."""

    start_ms: int
    end_ms: int
    text: str


def parse_cues(text: str) -> list[Cue]:
    """Return the cues of a WebVTT or SubRip file in order of time, or none if it is neither."""
    import webvtt

    text = text.lstrip()
    try:
        captions = webvtt.from_buffer(io.StringIO(text), format="vtt" if text.startswith("WEBVTT") else "srt")
    except (webvtt.errors.MalformedFileError, webvtt.errors.MalformedCaptionError):
        return []
    return sorted(
        Cue(_to_ms(*caption.start_time.to_tuple()), _to_ms(*caption.end_time.to_tuple()), words)
        for caption in captions.captions
        if (words := html.unescape(_STYLING.sub("", caption.raw_text)).strip())
    )


def _to_ms(hours: int, minutes: int, seconds: int, milliseconds: int) -> int:
    return ((hours * 60 + minutes) * 60 + seconds) * 1000 + milliseconds


def format_offset(ms: int) -> str:
    """Format a position in a recording, like "2:05" or "1:02:05"."""
    minutes, seconds = divmod(ms // 1000, 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02}:{seconds:02}" if hours else f"{minutes}:{seconds:02}"


def is_subtitle(name: str) -> bool:
    """Return whether a file name is that of subtitles."""
    return file_extension(name) in ("srt", "vtt")


def belongs_to(subtitle_name: str, media_name: str) -> bool:
    """Return whether subtitles are named after a recording, as "talk.en.vtt" is after "talk.mp4"."""
    stem = re.escape(PurePosixPath(media_name).stem)
    pattern = rf"{stem}(?:[._ -]+\(?[a-z][a-z0-9()]{{1,11}}){{0,3}}\.(?:srt|vtt)"
    return re.fullmatch(pattern, PurePosixPath(subtitle_name).name, re.IGNORECASE) is not None
