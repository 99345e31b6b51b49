"""Reading pages that are pictures: scans, photos, and text that was drawn.

Tesseract takes two seconds or more for a page, so a long scan takes minutes. What was recognised is kept each
minute, and whoever goes on later begins there.
"""

import time
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from lms_desktop.tutor.documents import Extracted, ExtractorProcess, TextCache, clean

FAILURES: Final = 3  # of Tesseract on one file: then the rest of it is left
SAVE_S: Final = 60.0


class Recognition:
    """The reading of a file's pictures, step by step: call `poll` until there is a `result`, or `close`."""

    def __init__(
        self, path: Path, sha256: bytes, cache: TextCache, found: Extracted, save_interval_s: float = SAVE_S
    ) -> None:
        """`found`: what `Extraction` read of the file. Progress is cached every `save_interval_s`."""
        self._save_interval_s = save_interval_s
        self._path = path
        self._sha256 = sha256
        self._cache = cache
        self._pages = dict(found.pages)
        self._pictures = dict(found.pictures)
        self._found = replace(found, pages=self._pages, pictures=self._pictures)
        self._child: ExtractorProcess | None = None
        self._failures = 0
        self._is_missing = False
        self._saved = time.monotonic()
        self.result: Extracted | None = None if found.waiting else found

    def poll(self, timeout_s: float) -> None:
        """Take what has been recognised, waiting at most this long for something to come."""
        if self.result is not None:
            return
        if self._child is None:
            known = {*range(1, self._found.count + 1)}.difference(self._found.waiting)
            self._child = ExtractorProcess(self._path, "tesseract", sorted(known))
        for line in self._child.lines(timeout_s):
            self._take(line, self._child)
        if self._child.over:
            self._conclude(has_failed=bool(self._child.problem))
        elif time.monotonic() > self._saved + self._save_interval_s:
            self._save()

    def close(self) -> None:
        """End the child, if one runs, and keep what was recognised."""
        if self._child is not None:
            self._child.kill()
            self._child = None
            self._save()

    def _take(self, line: dict[str, Any], child: ExtractorProcess) -> None:
        match line:
            case {"problem": "missing"}:
                self._is_missing = True
            case {"page": int(page), "text": str(text), "picture": bool(unclear)}:
                if page in self._found.waiting:
                    child.give_time()
                    self._settle(page, None if unclear else clean(text))

    def _settle(self, page: int, text: str | None) -> None:
        """Note what a page says. Where nothing on it is clear, that is what little text it has besides."""
        besides = self._pages[page]
        if text is not None or besides.strip():
            self._pictures[page] = text or besides
        else:
            del self._pages[page], self._pictures[page]
            self._found = replace(self._found, problem=self._found.problem or "unclear")

    def _conclude(self, *, has_failed: bool) -> None:
        """The child has ended: all is read, or it died of a page, and another one reads what follows."""
        self._child = None
        if self._is_missing:
            self.result = Extracted({}, 0, "missing")
            return
        self._failures += has_failed
        left = self._found.waiting
        for page in left[:1] if has_failed and self._failures < FAILURES else left:
            self._settle(page, None)
        if not self._found.waiting:
            self._save()
            self.result = self._found

    def _save(self) -> None:
        self._saved = time.monotonic()
        self._cache.put(self._sha256, self._found)
