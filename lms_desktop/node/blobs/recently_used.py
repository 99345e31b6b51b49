"""Remembers across restarts the courses and staff that used this computer, to prefetch their files."""

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

import msgspec

from lms_desktop.system import filesystem

RETENTION_DAYS: Final = 30
MAX_IDS: Final = 1_000


class RecentlyUsed:
    """The IDs of the courses or staff that used this computer in the last 30 days, saved in a file.

    Losing the file only delays prefetching until the next sign-in.
    """

    def __init__(self, path: Path, now_ms: Callable[[], int]) -> None:
        self._path = path
        self._today: Callable[[], int] = lambda: now_ms() // 86_400_000
        self._saving = asyncio.Lock()
        self._days: dict[int, int] = {}  # ID -> day of its latest use, most recent first
        with contextlib.suppress(OSError, ValueError, msgspec.DecodeError):
            self._days = msgspec.json.decode(filesystem.read(self._path), type=dict[int, int])

    def current(self) -> list[int]:
        """Return the IDs, most recently used first."""
        return [course for course, day in self._days.items() if self._today() - day <= RETENTION_DAYS]

    async def add(self, ids: Sequence[int]) -> None:
        """Record that these IDs are in use now."""
        before = self._days
        used = dict.fromkeys(ids, self._today())
        self._days = dict(list((used | before | used).items())[:MAX_IDS])
        if self._days != before:
            async with self._saving:
                with contextlib.suppress(OSError):
                    data = msgspec.json.encode(self._days)
                    await asyncio.to_thread(filesystem.write_atomically, self._path, data)
