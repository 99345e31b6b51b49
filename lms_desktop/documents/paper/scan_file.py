"""The app's handle to a scanner's file or a photo, which a limited subprocess reads page by page.

The file reaches the subprocess through its pipe, in parts, so each process holds it once and no unencrypted
copy is written to disk.
"""

import hashlib
import threading
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

import msgspec

from lms_desktop.assessment.paper.layout import PrintLayout
from lms_desktop.assessment.paper.readings import PageProblem, PageReading
from lms_desktop.documents.paper.scan_messages import (
    AppendScanRequest,
    OpenScanRequest,
    ReadPageRequest,
    ReadPageResult,
    ScanProblem,
    ScanRequest,
    UseLayoutsRequest,
)
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import N_, _, format_integer
from lms_desktop.system.limited_process import (
    LimitedProcess,
    ProcessCancelledError,
    ResourceLimitError,
    ResourceLimits,
)

MAX_SCAN_BYTES: Final = 1_000_000_000
MAX_SCAN_PAGES: Final = 5_000
SECONDS_PER_REQUEST: Final = 30.0
WORKING_MEMORY: Final = 1_500_000_000
"""Bytes that the subprocess may use besides the file."""
_PART_BYTES: Final = 8_000_000

_PROBLEMS: Final[dict[ScanProblem, tuple[str, str]]] = {
    "damaged": (N_("The file is damaged"), N_("Copy it from the scanner again, or scan the pages again.")),
    "password": (N_("The file is password-protected"), N_("Scan or save it again without a password.")),
    "unsupported": (
        N_("The file is not a scan or a photo"),
        N_("Choose a PDF, TIFF, JPEG, PNG or HEIC file."),
    ),
    "large": (
        N_("The file is too large: the limit is {size} GB and {pages} pages"),
        N_("Scan fewer pages at a time, in greyscale at 200 dpi."),
    ),
}


@dataclass(frozen=True, slots=True)
class ScannedPage:
    """One page of a `ScanFile`. Both images are empty if its problem is `PageProblem.UNREADABLE`.

    Attributes:
        image: A JPEG. If `PageReading.is_straightened`, it is exactly the printed page, at 150 dpi.
            Otherwise it is the whole scan, in about as many pixels.
        thumbnail: A JPEG of the same image, at most 320 pixels on each side.
        digest: `ScanFile.digest`, or a value derived from it if the image shows several pages.
    """

    reading: PageReading
    image: bytes
    thumbnail: bytes
    digest: bytes


class ScanFile:
    """A PDF, a TIFF or a photo. Its methods block, so call them in a thread, and `close` it afterwards."""

    def __init__(self, data: bytes, name: str) -> None:
        self.name = name
        self._data = data
        self._file_hash = b""
        self._lock = threading.Lock()
        self._closed = threading.Event()
        self._process: LimitedProcess | None = None
        self._sent_layouts: tuple[PrintLayout, ...] = ()

    def open(self) -> int:
        """Start the subprocess, send it the file and return the number of pages.

        Raises:
            UserFacingError: The file is damaged, password-protected, of another type or too large.
            ProcessCancelledError: `close` was called.
        """
        if len(self._data) > MAX_SCAN_BYTES:
            raise self._error("large")
        with self._lock:
            try:
                opened = self._start()
            except ResourceLimitError:
                opened = "damaged"
        if isinstance(opened, int) and opened <= MAX_SCAN_PAGES:
            return opened
        self.close()
        raise self._error("large" if isinstance(opened, int) else opened)

    def digest(self, index: int) -> bytes:
        """Return 32 bytes that identify a 0-based page of this file, without reading the page.

        They depend on the file's content and the index, so blank pages differ, and renaming has no effect.
        """
        if not self._file_hash:
            self._file_hash = hashlib.sha256(self._data).digest()
        return hashlib.sha256(self._file_hash + index.to_bytes(4)).digest()

    def read_page(self, index: int, layouts: Sequence[PrintLayout]) -> list[ScannedPage]:
        """Identify a 0-based page among the print runs in `layouts`, straighten it and read its bubbles.

        The result has one entry, unless the image shows several pages (see `read_scanned_page`).

        A page that cannot be decoded, or that crashes the subprocess, is `PageProblem.UNREADABLE`. The next
        call starts a new subprocess.

        Raises:
            ProcessCancelledError: `close` was called.
        """
        with self._lock:
            try:
                results = self._read(index, tuple(layouts))
            except ResourceLimitError:
                results = None
        results = results or [ReadPageResult(PageReading(None, PageProblem.UNREADABLE), b"", b"")]
        pages = []
        seen = Counter[str]()
        for result in results:
            digest = self.digest(index)
            if len(results) > 1:
                # A position in the list would change if a later import recognised more of the pages.
                code = result.reading.code.text(0) if result.reading.code else ""
                seen[code] += 1
                digest = hashlib.sha256(digest + f"{code}/{seen[code]}".encode()).digest()
            pages.append(ScannedPage(result.reading, result.image, result.thumbnail, digest))
        return pages

    def close(self) -> None:
        """Stop the subprocess, and cancel a call in another thread."""
        self._closed.set()
        if self._process is not None:
            self._process.close()

    def _start(self) -> int | ScanProblem:
        if self._process is not None:
            self._process.close()
        limits = ResourceLimits(SECONDS_PER_REQUEST, WORKING_MEMORY + len(self._data))
        self._process = LimitedProcess("readscan", limits)
        self._sent_layouts = ()
        for start in range(0, len(self._data), _PART_BYTES):
            self._call(AppendScanRequest(self._data[start : start + _PART_BYTES]), None)
        opened: int | ScanProblem = self._call(OpenScanRequest(), int | ScanProblem)
        return opened

    def _read(self, index: int, layouts: tuple[PrintLayout, ...]) -> list[ReadPageResult] | None:
        if self._process is None or not self._process.is_alive:
            self._start()
        if layouts != self._sent_layouts:
            self._call(UseLayoutsRequest(layouts), None)
            self._sent_layouts = layouts
        result: list[ReadPageResult] | None = self._call(ReadPageRequest(index), list[ReadPageResult] | None)
        return result

    def _call(self, request: ScanRequest, response_type: Any) -> Any:
        assert self._process is not None
        if self._closed.is_set():  # possibly while the subprocess was starting
            self._process.close()
            raise ProcessCancelledError
        try:
            response = self._process.call(msgspec.msgpack.encode(request))
            return msgspec.msgpack.decode(response, type=response_type)
        except (ResourceLimitError, msgspec.DecodeError) as error:
            self._process.close()
            if self._closed.is_set():
                raise ProcessCancelledError from error
            raise ResourceLimitError from error

    def _error(self, problem: ScanProblem) -> UserFacingError:
        message, hint = _PROBLEMS[problem]
        limits = {"size": MAX_SCAN_BYTES // 10**9, "pages": format_integer(MAX_SCAN_PAGES)}
        return UserFacingError(_(message).format(**limits), location=self.name, hint=_(hint))
