"""Remembers which files this process has found to have no hidden content.

A file is checked when it is chosen, saved and published, and each check would start a process.
"""

from collections import OrderedDict
from typing import Final

from lms_desktop.file_types import file_extension
from lms_desktop.trust.receipts import FileEntry

_MAX_REMEMBERED: Final = 20_000
_clean: OrderedDict[tuple[str, bytes], None] = OrderedDict()


def remember_clean(file: FileEntry) -> None:
    """Record that a file has no hidden content. Any thread may call this."""
    _clean[_key(file)] = None
    if len(_clean) > _MAX_REMEMBERED:
        _clean.popitem(last=False)


def is_known_clean(file: FileEntry) -> bool:
    """Return whether `remember_clean` was called for a file of this type and content."""
    return _key(file) in _clean


def _key(file: FileEntry) -> tuple[str, bytes]:
    return file_extension(file.name), file.sha256
