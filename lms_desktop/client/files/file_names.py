"""File names made of what people wrote: one part of a path that every file system takes, and nothing else.

Windows forbids the most (its characters, its device names, a dot or a space at the end), macOS compares
decomposed and without case, Linux counts bytes: a name made here means the same file on all three.
"""

import os
import re
import unicodedata
from collections.abc import Sequence
from pathlib import PurePosixPath

from lms_desktop.translation import _

PART_BYTES = 180
"""A part of a path, in UTF-8: below every system's limit, with room for a folder before it on Windows."""
PATH_BYTES = 240
"""A path below a folder: one that is longer loses its first folders."""
SAVED_PATH_BYTES = 150 if os.name == "nt" else PATH_BYTES
"""The same for copies on this computer: Windows limits a whole path to 260 characters."""

_FORBIDDEN = re.compile(r'[<>:"/\\|?*]')
_DEVICES = re.compile(
    r"(con|prn|aux|nul|con(in|out)\$|com[0-9¹²³]|lpt[0-9¹²³]) *(\..*)?", re.IGNORECASE | re.DOTALL
)
_JOINERS = "\u200c\u200d"  # invisible, but scripts need them to spell


def portable(text: str, *, end: str = "", longest: int = PART_BYTES, fallback: str = "_") -> str:
    """One part of a path that shows `text` (or `fallback` where nothing of it can stand), shortened where it
    must be, and then all of `end`.

    Without separators, control and formatting characters (which could hide or reorder an ending), device
    names, and dots or spaces at its ends; at most `longest` bytes of UTF-8. Never empty, "." or "..".
    """
    tail = _clean(end)
    head = shortened(_clean(text).strip(". "), max(longest - len(tail.encode()), 0)) or fallback
    name = shortened(head + tail, longest).rstrip(" .")
    return f"_{name}" if _DEVICES.fullmatch(name) else name


def portable_paths(names: Sequence[str], longest: int = PATH_BYTES) -> list[str]:
    """Where files of these names may lie below one folder, in their order: parts that every system takes,
    divided by slashes, and none that leads out of it.

    No two are one file on any system, and none is the folder of another: the later has a number behind its
    name. What came out of here goes through again unchanged.
    """
    paths = [_portable_path(name, longest) for name in names]
    taken = {folded("/".join(parts[:depth])) for parts in paths for depth in range(1, len(parts))}
    found = []
    for *folders, last in paths:
        name, path, number = PurePosixPath(last), "/".join((*folders, last)), 1
        while folded(path) in taken:
            number += 1
            path = "/".join((*folders, portable(name.stem, end=f" ({number}){name.suffix}")))
        taken.add(folded(path))
        found.append(path)
    return found


def _portable_path(name: str, longest: int) -> list[str]:
    parts = [_portable_part(part) for part in name.split("/") if part.strip(". ")] or [_portable_part(name)]
    while len(parts) > 1 and len("/".join(parts).encode()) > longest:
        del parts[0]
    return parts


def _portable_part(part: str) -> str:
    """A part with its ending whole; one that begins with a dot (`.gitignore`) still does."""
    dot = "." if part.startswith(".") and part.strip(". ") else ""
    name = PurePosixPath(portable(part, longest=len(part.encode(errors="replace")) + 1))
    whole = len(name.name.encode()) < PART_BYTES
    return dot + (name.name if whole else portable(name.stem, end=name.suffix))


def in_short(names: Sequence[str]) -> str:
    """One name, or the first of several and how many more there are."""
    if len(names) < 2:
        return "".join(names)
    return _("{name} and {n} more").format(name=names[0], n=len(names) - 1)


def folded(name: str) -> str:
    """What two names have in common that some file system takes for the same file."""
    return unicodedata.normalize("NFC", name).casefold()


def shortened(text: str, longest: int) -> str:
    """The beginning of `text` in at most `longest` bytes of UTF-8, never a letter without its marks."""
    raw = text.encode()
    if len(raw) <= longest:
        return text
    kept = raw[:longest].decode(errors="ignore")
    while kept and unicodedata.combining(text[len(kept)]):  # the cut would part a letter from its marks
        kept = kept[:-1]
    return kept.rstrip()


def _clean(text: str) -> str:
    shown = (
        "" if unicodedata.category(char) in ("Cc", "Cf", "Cs", "Co", "Cn") and char not in _JOINERS else char
        for char in re.sub(r"\s", " ", text)
    )
    return _FORBIDDEN.sub("_", re.sub(" +", " ", unicodedata.normalize("NFC", "".join(shown))))
