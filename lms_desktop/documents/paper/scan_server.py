"""The scan subprocess (`lms-desktop readscan`), which serves the requests in `scan_messages`.

The response to a request that fails is None.
"""

import io
import os
from typing import TYPE_CHECKING

import msgspec

from lms_desktop.assessment.paper.layout import PrintLayout
from lms_desktop.documents.paper.jpeg_pages import jpegs_to_pdf
from lms_desktop.documents.paper.scan_messages import (
    AppendScanRequest,
    ComposeRequest,
    OpenScanRequest,
    ReadPageRequest,
    ReadPageResult,
    ScanProblem,
    ScanRequest,
    UseLayoutsRequest,
)
from lms_desktop.system.pipe_server import serve_requests

if TYPE_CHECKING:
    from lms_desktop.documents.paper.scan_formats import ImageScan, PdfScan


def main() -> int:
    """Serve requests until the app disconnects."""
    os.environ["OPENBLAS_NUM_THREADS"] = "1"  # its idle threads spin, and the matrices are small
    serve_requests(ScanServer().respond)
    return 0


class ScanServer:
    """Answers the requests of the scan subprocess, for at most one scanned file.

    The scan decoders are imported only when a file is opened, because composing a PDF does not need them.
    """

    def __init__(self) -> None:
        self._file = io.BytesIO()
        self._scan: PdfScan | ImageScan | None = None
        self._layouts: tuple[PrintLayout, ...] = ()

    def respond(self, message: bytes) -> bytes:
        """Return the encoded response to an encoded request."""
        request = msgspec.msgpack.decode(message, type=ScanRequest)
        try:
            response = self._handle(request)
        except Exception:  # a damaged file can make a decoder raise anything
            response = None
        return msgspec.msgpack.encode(response)

    def _handle(self, request: ScanRequest) -> object:
        match request:
            case AppendScanRequest(data):
                self._file.write(data)
            case UseLayoutsRequest(layouts):
                self._layouts = layouts
            case OpenScanRequest():
                return self._open()
            case ReadPageRequest(index):
                return self._read(index)
            case ComposeRequest(pages):
                return jpegs_to_pdf(pages)
        return None

    def _open(self) -> int | ScanProblem:
        from lms_desktop.documents.paper.scan_formats import open_scan

        opened = open_scan(self._file.getvalue())
        if isinstance(opened, str):
            return opened
        self._scan = opened
        return opened.page_count

    def _read(self, index: int) -> list[ReadPageResult]:
        from lms_desktop.documents.paper.page_reader import read_scanned_page

        assert self._scan is not None
        return read_scanned_page(self._scan, index, self._layouts)
