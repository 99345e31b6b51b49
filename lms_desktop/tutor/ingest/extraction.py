"""Page-by-page text extraction from course files, with an on-disk cache.

Files are untrusted, so they are parsed in a subprocess (`documents.text_extractor`) with limits on time,
memory and output. PDFium runs first. If it fails or aborts, pypdf reads the remaining pages in a second
subprocess. Scanned pages take seconds each, so their OCR is deferred (see `ocr_job`).
"""

import contextlib
import hashlib
import json
import os
import queue
import re
import threading
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from lms_desktop.documents.text.scripts import looks_garbled, needs_verification, text_key
from lms_desktop.documents.text_extractor import MAX_PAGE_CHARS, MAX_PAGES, MEMORY_LIMIT_BYTES, TIME_LIMIT_S
from lms_desktop.errors import Text, join_texts, translatable
from lms_desktop.system import filesystem
from lms_desktop.system.limited_process import ResourceLimits, ResourceMonitor
from lms_desktop.system.subprocesses import start_limited_subprocess

MAX_DOCUMENT_CHARS: Final = 20_000_000  # the "long" message repeats this number
MAX_CACHE_BYTES: Final = 256 << 20

_MAX_LINE_BYTES: Final = 6 * MAX_PAGE_CHARS + 1024  # JSON escapes a character in at most 6 bytes
_MAX_QUEUED_MESSAGES: Final = 64
_POLL_INTERVAL_S: Final = 0.1
_MAX_GARBLED_PAGES: Final = 0.1  # of a file
_PARTIAL_SUFFIX: Final = ".part"
# No fallback can help with these.
_PERMANENT_PROBLEMS: Final = frozenset({"missing", "empty", "no_text", "encrypted", "legacy"})
_PROBLEM_MESSAGES: Final = {
    "missing": translatable("The file cannot be read on this computer."),
    "empty": translatable("The file is empty. Upload it again."),
    "no_text": translatable("The file contains binary data instead of text."),
    "truncated": translatable("The PDF is incomplete. Save it again and upload the new copy."),
    "encrypted": translatable(
        "The file is password-protected, so the tutor cannot read it. Upload an unprotected copy."
    ),
    "damaged": translatable("The file is damaged. Save it again and upload the new copy."),
    "legacy": translatable(
        "The file has an old Office format. Upload it again from a computer that has LibreOffice, or save it "
        "as .docx, .pptx or PDF."
    ),
    "no_pages": translatable("The file has no pages."),
    "time": translatable("The file took too long to read. Print it to a new PDF and upload that instead."),
    "memory": translatable(
        "The file needs too much memory to read. Print it to a new PDF and upload that instead."
    ),
    "crashed": translatable(
        "The file could not be processed. Print it to a new PDF and upload that instead."
    ),
    "unreadable": translatable(
        "None of the pages could be read. Print the file to a new PDF and upload that instead."
    ),
    "long": translatable("The file is too long. Only the first 20 million characters were read."),
    "unclear": translatable(
        "The tutor cannot read handwriting or blurred text in scans and photos. Upload a sharper scan or "
        "the original document."
    ),
    "no_model": translatable(
        "The tutor cannot read scans because its text recognition (OCR) model is missing. Ask an "
        "administrator to reinstall LMS Desktop on the computer that runs the tutor."
    ),
    "script": translatable(
        "The tutor cannot read scans in this course's language. It reads the Latin, Arabic and Devanagari "
        "scripts. Upload the original document instead."
    ),
}
_CHECK_LANGUAGE_MESSAGE: Final = translatable("Also check that the course has the right language.")
_GARBLED_MESSAGE: Final = translatable(
    "Some pages seem to use an old font that the tutor reads as nonsense. If they are in Hindi or Arabic, "
    "set the course's language and upload them as a PDF. Otherwise, use a Unicode font."
)

# Control characters other than whitespace, lone surrogates, noncharacters and format characters, including
# bidirectional overrides. ZWJ and ZWNJ are kept because Persian, Arabic and Indic scripts need them.
_UNSAFE_CHARS: Final = re.compile(
    "[\x00-\x08\x0e-\x1b\x7f-\x84\x86-\x9f\xad\u061c\u180e\u200b\u200e\u200f\u202a-\u202e\u2060-\u206f"
    "\ud800-\udfff\ufdd0-\ufdef\ufeff\ufff9-\ufffb\ufffe\uffff\U000e0000-\U000e007f]"
)


def sanitize_text(text: str) -> str:
    """Normalise line endings and strip invisible characters that could spoof displayed text."""
    return _UNSAFE_CHARS.sub("", text.replace("\r\n", "\n").replace("\r", "\n"))


@dataclass(frozen=True, slots=True)
class ExtractedText:
    """The text extracted from one file.

    Attributes:
        pages: Sanitised layout text by 1-based page number, without the text in pictures.
        page_count: Number of pages in the file, or 0 if it could not be opened.
        problem: An error code, or "" if there was no error.
        ocr_pages: The text in the pictures of each scanned page, or None if OCR has not run on it yet.
        unverified: The text of each page that may use a legacy font. It is empty in `pages`, and OCR puts
            its true text into `ocr_pages`.
    """

    pages: Mapping[int, str]
    page_count: int
    problem: str
    ocr_pages: Mapping[int, str | None] = field(default_factory=dict)
    unverified: Mapping[int, str] = field(default_factory=dict)

    @property
    def pending_ocr(self) -> list[int]:
        """The numbers of the scanned pages that still need OCR."""
        return [page for page, text in self.ocr_pages.items() if text is None]

    @property
    def problem_message(self) -> Text:
        """An explanation for course staff of what could not be read, or "" if everything was read."""
        reason = _PROBLEM_MESSAGES.get(self.problem, "")
        if self.problem == "unclear":
            reason = join_texts(reason, _CHECK_LANGUAGE_MESSAGE)
        unread = min(self.page_count, MAX_PAGES) - len(self.pages)
        if not self.pages or not unread or self.problem == "long":
            message = reason
        else:
            summary = translatable(
                "{unread} of {count} pages could not be read.", unread=unread, count=self.page_count
            )
            message = join_texts(summary, reason)
        if self.page_count > MAX_PAGES:
            summary = translatable(
                "Only the first {limit} of {count} pages were read.", limit=MAX_PAGES, count=self.page_count
            )
            message = join_texts(summary, message)
        return join_texts(message, _GARBLED_MESSAGE) if self._looks_garbled() else message

    def _looks_garbled(self) -> bool:
        texts = [text or self.ocr_pages.get(page) or "" for page, text in self.pages.items()]
        return sum(map(looks_garbled, texts)) > _MAX_GARBLED_PAGES * len(texts)


class TextCache:
    """An on-disk LRU cache of extracted text, keyed by the `text_key` of the source file.

    The cache is best effort: a corrupt entry is a miss, and a full disk is not an error. Once KEY.json
    exists, the source file is no longer needed. Entries with pending OCR are named KEY.part.
    """

    def __init__(self, folder: Path, max_bytes: int = MAX_CACHE_BYTES) -> None:
        self._folder = folder
        self._max_bytes = max_bytes

    def get(self, key: bytes) -> ExtractedText | None:
        """Return the cached text of the file with this key, or None on a miss."""
        path = self._path(key)
        if not path.exists():
            path = path.with_suffix(_PARTIAL_SUFFIX)
        try:
            checksum, _, body = filesystem.read(path).partition(b"\n")
            if checksum != _checksum(body):
                raise ValueError("checksum mismatch")
            count, problem, pages, ocr_pages, unverified = json.loads(body)
            os.utime(path)
            return ExtractedText(dict(pages), count, problem, dict(ocr_pages), dict(unverified))
        except OSError:
            return None
        except ValueError, TypeError:
            with contextlib.suppress(OSError):
                filesystem.remove(path)
            return None

    def put(self, key: bytes, extracted: ExtractedText) -> None:
        """Store an entry and evict the least recently used ones that exceed the size limit."""
        texts = ([*pages.items()] for pages in (extracted.pages, extracted.ocr_pages, extracted.unverified))
        body = json.dumps([extracted.page_count, extracted.problem, *texts]).encode()
        path = self._path(key)
        with contextlib.suppress(OSError):
            self._folder.mkdir(parents=True, exist_ok=True)
            part = path.with_suffix(_PARTIAL_SUFFIX)
            part.write_bytes(_checksum(body) + b"\n" + body)
            if not extracted.pending_ocr:
                filesystem.replace(part, path)
            size = 0
            for entry in sorted(
                self._folder.iterdir(), key=lambda path: path.stat().st_mtime_ns, reverse=True
            ):
                size += entry.stat().st_size
                if size > self._max_bytes:
                    filesystem.remove(entry)

    def _path(self, key: bytes) -> Path:
        return self._folder / f"{key.hex()}.json"


def _checksum(body: bytes) -> bytes:
    return hashlib.sha256(body).hexdigest().encode()


def extract_text(
    path: Path, sha256: bytes, cache: TextCache, timeout_s: float = TIME_LIMIT_S
) -> ExtractedText:
    """Extract the text of a file, or return it from the cache. Does not run OCR.

    Each of the two parsers gets `timeout_s` on a `ProcessTimer`. Failures are reported in the result's
    `problem`.
    """
    extraction = ExtractionJob(path, sha256, cache, timeout_s)
    while extraction.result is None:
        extraction.poll(_POLL_INTERVAL_S)
    return extraction.result


class ExtractionJob:
    """Incremental text extraction from one file. Call `poll` until `result` is set, or `close` to cancel."""

    def __init__(
        self, path: Path, sha256: bytes, cache: TextCache, timeout_s: float = TIME_LIMIT_S, script: str = ""
    ) -> None:
        self._timeout_s = timeout_s
        self._path = path
        self._script = script
        self._key = text_key(sha256, script)
        self._cache = cache
        self._engines = ["pypdf", "pdfium"]
        self._extractor: ExtractorProcess | None = None
        self._pages: dict[int, str] = {}
        self._scanned_pages: list[int] = []
        self._char_count = 0
        self._page_count = 0
        self._is_truncated = False
        self._problem = ""
        self.result: ExtractedText | None = cache.get(self._key)

    def poll(self, timeout_s: float) -> None:
        """Process the extractor's output, waiting at most `timeout_s` for some to arrive."""
        if self.result is not None:
            return
        if self._extractor is None:
            self._extractor = ExtractorProcess(
                self._path, self._engines.pop(), sorted(self._pages), self._timeout_s
            )
        for message in self._extractor.read_messages(timeout_s):
            self._handle_message(message)
        if self._extractor.is_finished:
            self._problem = self._extractor.problem or self._problem
            self._extractor = None
            self._on_extractor_exit()
        elif self._char_count > MAX_DOCUMENT_CHARS:
            self.close()
            self._problem = "long"
            self._finish()

    def close(self) -> None:
        """Kill the subprocess if it is running. Partial results are not cached."""
        if self._extractor is not None:
            self._extractor.kill()
            self._extractor = None

    def _handle_message(self, message: dict[str, Any]) -> None:
        match message:
            case {"problem": str(problem)}:
                self._problem = problem
            case {"count": int(count), "truncated": bool(is_truncated)} if count > 0:
                self._page_count = count
                self._is_truncated = is_truncated
                self._problem = ""
            case {"page": int(number), "text": str(text), "scanned": bool(is_scanned)} if (
                0 < number <= MAX_PAGES
            ):
                self._pages[number] = sanitize_text(text[:MAX_PAGE_CHARS])
                self._char_count += len(text)
                self._scanned_pages += [number] * is_scanned

    def _on_extractor_exit(self) -> None:
        """Finish, unless pages are missing that the next parser might be able to read."""
        is_complete = self._page_count and len(self._pages) >= min(self._page_count, MAX_PAGES)
        if is_complete:
            self._problem = "truncated" if self._is_truncated else ""
        if is_complete or self._problem in _PERMANENT_PROBLEMS or not self._engines:
            self._finish()

    def _finish(self) -> None:
        pages = dict(sorted(self._pages.items()))
        problem = self._problem or ("" if pages else "unreadable")
        is_pdf = self._path.suffix.lower() == ".pdf"
        unverified = {
            page: text for page, text in pages.items() if is_pdf and needs_verification(text, self._script)
        }
        pages |= dict.fromkeys(unverified, "")
        ocr_pages = dict.fromkeys(sorted({*self._scanned_pages, *unverified}))
        self.result = ExtractedText(pages, self._page_count, problem, ocr_pages, unverified)
        if problem != "missing":
            self._cache.put(self._key, self.result)


class ExtractorProcess:
    """A resource-limited subprocess that runs one parser or OCR engine on one file.

    Attributes:
        is_finished: True once the process has exited and its output has been consumed.
        problem: "crashed", "time" or "memory" if the process failed, otherwise "".
    """

    def __init__(
        self,
        path: Path,
        engine: str,
        skip: list[int],
        timeout_s: float = TIME_LIMIT_S,
        *,
        script: str = "",
        whole: Sequence[int] = (),
    ) -> None:
        self._limits = ResourceLimits(timeout_s, MEMORY_LIMIT_BYTES)
        self.is_finished = False
        self.problem = ""
        self._request = json.dumps(
            {
                "path": os.fspath(path.absolute()),
                "engine": engine,
                "skip": skip,
                "script": script,
                "whole": whole,
            }
        )
        self._messages: queue.Queue[dict[str, Any] | None] = queue.Queue(_MAX_QUEUED_MESSAGES)
        self._process = start_limited_subprocess(MEMORY_LIMIT_BYTES, "tutor", "extract")
        self.reset_deadline()
        self._thread = threading.Thread(target=self._read_output, name="extraction", daemon=True)
        self._thread.start()

    def read_messages(self, timeout_s: float) -> Iterator[dict[str, Any]]:
        """Yield queued messages, waiting at most `timeout_s` for the first.

        Kills the process if it has exceeded its time or memory limit.
        """
        for received in range(_MAX_QUEUED_MESSAGES):
            try:
                message = self._messages.get(timeout=0 if received else timeout_s)
            except queue.Empty:
                break
            if message is None:
                self._reap()
                if self._process.returncode:
                    self.problem = "crashed"
                return
            yield message
        self.problem = self._monitor.exceeded_limit()
        if self.problem:
            self.kill()

    def reset_deadline(self) -> None:
        """Allow the process another full timeout, starting now."""
        self._monitor = ResourceMonitor(self._process.pid, self._limits, wall_clock_factor=1)

    def kill(self) -> None:
        """Kill the process and discard its unread messages."""
        self._process.kill()
        while self._messages.get() is not None:
            pass
        self._reap()

    def _reap(self) -> None:
        self.is_finished = True
        self._thread.join()
        self._process.wait()

    def _read_output(self) -> None:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        try:
            with self._process.stdin as requests, self._process.stdout as responses:
                requests.write(self._request.encode() + b"\n")
                requests.flush()  # stdin stays open, because the subprocess exits on EOF
                for line in iter(lambda: responses.readline(_MAX_LINE_BYTES), b""):
                    message = json.loads(line)
                    if not isinstance(message, dict):
                        raise ValueError("expected a JSON object")
                    self._messages.put(message)
        except OSError, ValueError:  # the subprocess died or sent malformed output
            self._process.kill()
        finally:
            self._messages.put(None)
