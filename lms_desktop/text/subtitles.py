"""WebVTT and SubRip subtitles, shared by the media player and the tutor."""

import html
import re
from itertools import dropwhile, takewhile
from pathlib import PurePosixPath
from typing import Final, NamedTuple

from lms_desktop.file_types import file_extension

_TIME: Final = r"(?:\d{1,4}:)?\d{1,2}:\d{1,2}(?:[.,]\d+)?"
_TIMING: Final = re.compile(rf"(?P<start>{_TIME})\s*-->\s*(?P<end>{_TIME})")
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
    # Editors differ in cue numbers, headers and spacing, so only the timing lines are relied on.
    lines = text.removeprefix("\N{BYTE ORDER MARK}").splitlines()
    timings = [(index, timing) for index, line in enumerate(lines) if (timing := _TIMING.match(line.strip()))]
    ends = [index for index, _timing in timings[1:]] + [len(lines)]
    cues = []
    for (index, timing), end in zip(timings, ends, strict=False):
        # Automatic captions start with a line that has only a space, which does not end the cue.
        below = dropwhile(str.isspace, lines[index + 1 : end])
        body = [line.strip() for line in takewhile(str.strip, below)]
        touches_next_cue = end < len(lines) and all(map(str.strip, lines[index:end]))
        if touches_next_cue and len(body) > 1 and body[-1].isdecimal():
            body.pop()  # the next cue's number
        if words := html.unescape(_STYLING.sub("", "\n".join(body))).strip():
            cues.append(Cue(_to_ms(timing["start"]), _to_ms(timing["end"]), words))
    return sorted(cues)


def _to_ms(time: str) -> int:
    clock, _point, fraction = time.replace(",", ".").partition(".")
    seconds = 0
    for part in clock.split(":"):
        seconds = seconds * 60 + int(part)
    return seconds * 1000 + int(fraction[:3].ljust(3, "0"))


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
