"""The text of a PDF or a text file, page by page: read by children that may die of it, and kept on disk.

PDFium reads first; what it left unread, because it failed or aborted, pypdf reads in a second child. Pages
that are pictures take seconds each: Tesseract reads them later (`scans`). None is trusted: the parent bounds
a child's time and memory and what it may send. `pdftext` is the child.
"""

import contextlib
import hashlib
import json
import os
import queue
import re
import threading
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import psutil

from lms_desktop import files
from lms_desktop.processes import start_bounded
from lms_desktop.translation import N_, _, whole
from lms_desktop.tutor.pdftext import MEMORY, PAGE_CHARACTERS, PAGES, SECONDS

DOCUMENT_CHARACTERS: Final = 20_000_000  # "long" says so in words
CACHE_BYTES: Final = 256 << 20

_LINE: Final = 6 * PAGE_CHARACTERS + 1024  # bytes of a page's line: JSON escapes a character in at most 6
_WAITING: Final = 64  # lines
_WATCH_S: Final = 0.1
_IN_PART: Final = ".part"
_FINAL: Final = frozenset({"missing", "empty", "no_text", "encrypted"})  # another engine would say the same
_WORDS: Final = {
    "missing": N_("The file cannot be read on this machine."),
    "empty": N_("The file is empty. Publish it again."),
    "no_text": N_("The tutor cannot read the file: it is no PDF, picture or text."),
    "truncated": N_("The PDF is cut off: its end is missing. Save it again and publish that."),
    "encrypted": N_(
        "The PDF is protected with a password, so the tutor cannot read it. Publish a copy without one."
    ),
    "damaged": N_("The file is damaged. Save or print it as PDF again and publish that."),
    "no_pages": N_("The PDF has no pages."),
    "time": N_("Reading the PDF took too long and was stopped. Print it to a new PDF and publish that."),
    "memory": N_(
        "Reading the PDF took too much memory and was stopped. Print it to a new PDF and publish that."
    ),
    "crashed": N_("Two PDF readers failed on the PDF. Print it to a new PDF and publish that."),
    "unreadable": N_("No page of the PDF can be read. Print it to a new PDF and publish that."),
    "long": N_("The PDF has more than 20 million characters: the rest is not read."),
    "unclear": N_(
        "The tutor reads clear print in scans and photos, but no handwriting and nothing blurred. "
        "Publish a sharper scan, or the text itself."
    ),
}

# Controls but white space, lone surrogates, noncharacters, and format characters (among them those that turn
# the direction of what follows) but the two joiners that Persian, Arabic and Indic scripts are spelt with.
_UNWANTED: Final = re.compile(
    "[\x00-\x08\x0e-\x1b\x7f-\x84\x86-\x9f\xad\u061c\u180e\u200b\u200e\u200f\u202a-\u202e\u2060-\u206f"
    "\ud800-\udfff\ufdd0-\ufdef\ufeff\ufff9-\ufffb\ufffe\uffff\U000e0000-\U000e007f]"
)


def clean(text: str) -> str:
    """Return the text with line ends made "\\n", without what is no text and could mislead on a screen."""
    return _UNWANTED.sub("", text.replace("\r\n", "\n").replace("\r", "\n"))


@dataclass(frozen=True, slots=True)
class Extracted:
    """What could be read: clean text by page, from 1, lines kept.

    The file has `count` pages (0: it does not open); `problem` is a code or empty. `pictures` has what was
    recognised on pages that are pictures, None where that is yet to be tried; `pages` has what little text
    they hold besides.
    """

    pages: Mapping[int, str]
    count: int
    problem: str
    pictures: Mapping[int, str | None] = field(default_factory=dict)

    @property
    def waiting(self) -> list[int]:
        """The pictures that nobody has tried to read yet."""
        return [page for page, text in self.pictures.items() if text is None]

    @property
    def words(self) -> str:
        """What could not be read and why, for the course's staff; empty where all is well."""
        reason = _WORDS.get(self.problem, "")
        unread = min(self.count, PAGES) - len(self.pages)
        if not self.pages or not unread or self.problem == "long":
            words = reason
        else:
            words = (
                _("{unread} of the PDF's {count} pages cannot be read. {reason}")
                .format(unread=whole(unread), count=whole(self.count), reason=reason)
                .rstrip()
            )
        if self.count > PAGES:
            words = (
                _("Only the first {PAGES} of the PDF's {count} pages are read. {words}")
                .format(PAGES=whole(PAGES), count=whole(self.count), words=words)
                .rstrip()
            )
        return words


class TextCache:
    """Extracted text in a folder, by the SHA-256 of the PDF; the least recently used goes when it grows.

    It only saves time: what is damaged counts as not there, and a disk that takes no more is no error. Once
    SHA256.json is there, the file itself is needed no more.
    """

    def __init__(self, folder: Path, max_bytes: int = CACHE_BYTES) -> None:
        self._folder = folder
        self._max_bytes = max_bytes

    def get(self, sha256: bytes) -> Extracted | None:
        """Return the text of the PDF with this hash, if it was kept."""
        path = self._path(sha256)
        if not path.exists():
            path = path.with_suffix(_IN_PART)
        try:
            seal, _, body = files.read(path).partition(b"\n")
            if seal != _seal(body):
                raise ValueError("its hash is another")
            count, problem, pages, pictures = json.loads(body)
            os.utime(path)
            return Extracted(dict(pages), count, problem, dict(pictures))
        except OSError:
            return None
        except (ValueError, TypeError):
            with contextlib.suppress(OSError):
                files.remove(path)
            return None

    def put(self, sha256: bytes, extracted: Extracted) -> None:
        """Keep a text, and drop the oldest ones that are too many."""
        pages, pictures = ([*each.items()] for each in (extracted.pages, extracted.pictures))
        body = json.dumps([extracted.count, extracted.problem, pages, pictures]).encode()
        path = self._path(sha256)
        with contextlib.suppress(OSError):
            self._folder.mkdir(parents=True, exist_ok=True)
            part = path.with_suffix(_IN_PART)
            part.write_bytes(_seal(body) + b"\n" + body)
            if not extracted.waiting:
                files.replace(part, path)
            size = 0
            for each in sorted(self._folder.iterdir(), key=lambda one: one.stat().st_mtime_ns, reverse=True):
                size += each.stat().st_size
                if size > self._max_bytes:
                    files.remove(each)

    def _path(self, sha256: bytes) -> Path:
        return self._folder / f"{sha256.hex()}.json"


def _seal(body: bytes) -> bytes:
    return hashlib.sha256(body).hexdigest().encode()


def extract(path: Path, sha256: bytes, cache: TextCache, timeout_s: float = SECONDS) -> Extracted:
    """Read a PDF, or take its text from the cache. Blocks for at most `timeout_s` per engine (two)."""
    extraction = Extraction(path, sha256, cache, timeout_s)
    while extraction.result is None:
        extraction.poll(_WATCH_S)
    return extraction.result


class Extraction:
    """The reading of one PDF, step by step: call `poll` until there is a `result`, or `close`."""

    def __init__(self, path: Path, sha256: bytes, cache: TextCache, timeout_s: float = SECONDS) -> None:
        self._timeout_s = timeout_s
        self._path = path
        self._sha256 = sha256
        self._cache = cache
        self._engines = ["pypdf", "pdfium"]
        self._child: ExtractorProcess | None = None
        self._pages: dict[int, str] = {}
        self._pictures: list[int] = []
        self._characters = 0
        self._count = 0
        self._cut = False
        self._problem = ""
        self.result: Extracted | None = cache.get(sha256)

    def poll(self, timeout_s: float) -> None:
        """Take what has been read, waiting at most this long for something to come."""
        if self.result is not None:
            return
        if self._child is None:
            self._child = ExtractorProcess(
                self._path, self._engines.pop(), sorted(self._pages), self._timeout_s
            )
        for line in self._child.lines(timeout_s):
            self._take(line)
        if self._child.over:
            self._problem = self._child.problem or self._problem
            self._child = None
            self._conclude()
        elif self._characters > DOCUMENT_CHARACTERS:
            self.close()
            self._problem = "long"
            self._finish()

    def close(self) -> None:
        """End the child, if one runs. What was read is forgotten."""
        if self._child is not None:
            self._child.kill()
            self._child = None

    def _take(self, line: dict[str, Any]) -> None:
        match line:
            case {"problem": str(problem)}:
                self._problem = problem
            case {"count": int(count), "cut": bool(cut)} if count > 0:
                self._count, self._cut, self._problem = count, cut, ""
            case {"page": int(number), "text": str(text), "picture": bool(picture)} if 0 < number <= PAGES:
                self._pages[number] = clean(text[:PAGE_CHARACTERS])
                self._characters += len(text)
                self._pictures += [number] * picture

    def _conclude(self) -> None:
        """A child has ended: the text is whole, or another engine tries, or this is all there is."""
        is_whole = self._count and len(self._pages) >= min(self._count, PAGES)
        if is_whole:
            self._problem = "truncated" if self._cut else ""
        if is_whole or self._problem in _FINAL or not self._engines:
            self._finish()

    def _finish(self) -> None:
        pages = dict(sorted(self._pages.items()))
        problem = self._problem or ("" if pages else "unreadable")
        self.result = Extracted(pages, self._count, problem, dict.fromkeys(sorted(self._pictures)))
        if problem != "missing":
            self._cache.put(self._sha256, self.result)


class ExtractorProcess:
    """One engine at work: `over` once it ended and all it said is given out; `problem`: why it failed."""

    def __init__(self, path: Path, engine: str, skip: list[int], timeout_s: float = SECONDS) -> None:
        self._timeout_s = timeout_s
        self.over = False
        self.problem = ""
        self._request = json.dumps({"path": os.fspath(path.absolute()), "engine": engine, "skip": skip})
        self._said: queue.Queue[dict[str, Any] | None] = queue.Queue(_WAITING)
        self.give_time()
        self._process = start_bounded(MEMORY, "tutor", "extract")
        self._thread = threading.Thread(target=self._listen, name="extraction", daemon=True)
        self._thread.start()

    def lines(self, timeout_s: float) -> Iterator[dict[str, Any]]:
        """Yield what it has said, waiting at most this long for it to speak; end it if it passes a limit."""
        for taken in range(_WAITING):
            try:
                line = self._said.get(timeout=0 if taken else timeout_s)
            except queue.Empty:
                break
            if line is None:
                self._reap()
                if self._process.returncode:
                    self.problem = "crashed"
                return
            yield line
        if time.monotonic() > self._deadline:
            self.problem = "time"
        elif _memory(self._process.pid) > MEMORY:
            self.problem = "memory"
        if self.problem:
            self.kill()

    def give_time(self) -> None:
        """Restart the timeout."""
        self._deadline = time.monotonic() + self._timeout_s

    def kill(self) -> None:
        """End the process now; what it said and nobody has taken is lost."""
        self._process.kill()
        while self._said.get() is not None:
            pass
        self._reap()

    def _reap(self) -> None:
        self.over = True
        self._thread.join()
        self._process.wait()

    def _listen(self) -> None:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        try:
            with self._process.stdin as requests, self._process.stdout as answers:
                requests.write(self._request.encode() + b"\n")
                requests.flush()  # and it stays open: the child ends when it is closed
                for line in iter(lambda: answers.readline(_LINE), b""):
                    said = json.loads(line)
                    if not isinstance(said, dict):
                        raise ValueError("not what it should say")
                    self._said.put(said)
        except (OSError, ValueError):  # it died as it was asked, or says what we never wrote
            self._process.kill()
        finally:
            self._said.put(None)


def _memory(pid: int) -> int:
    try:
        return int(psutil.Process(pid).memory_info().rss)
    except psutil.Error:
        return 0
