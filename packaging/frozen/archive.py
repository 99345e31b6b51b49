"""PyInstaller runtime hook: memory-map the module archive once.

By default it is reopened for each of several hundred imports. That slows start-up on Windows, and breaks lazy
imports in a running app after an upgrade has replaced the file.
"""

import mmap
from functools import cache
from pathlib import Path

import pyimod01_archive  # type: ignore[import-not-found]  # PyInstaller's archive reader


class Archive:
    """A minimal file object backed by a memory map."""

    def __init__(self, mapped: mmap.mmap) -> None:
        self._mapped = mapped
        self._offset = 0

    def __enter__(self) -> "Archive":
        return self

    def __exit__(self, *_: object) -> None:
        """Keep the mapping open."""

    def seek(self, offset: int) -> None:
        self._offset = offset

    def read(self, size: int) -> bytes:
        return self._mapped[self._offset : self._offset + size]


@cache
def mapped(path: str) -> mmap.mmap:
    with Path(path).open("rb") as file:
        return mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)


pyimod01_archive.open = lambda path, _mode: Archive(mapped(path))
