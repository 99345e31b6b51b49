"""Requests and responses between the app and the scan subprocess. Pages of a file are 0-based."""

from typing import Literal

import msgspec

from lms_desktop.assessment.paper.layout import PrintLayout
from lms_desktop.assessment.paper.readings import PageReading

ScanProblem = Literal["damaged", "password", "unsupported", "large"]


class AppendScanRequest(msgspec.Struct, tag=True):
    """Add the next part of the file. The response is None."""

    data: bytes


class OpenScanRequest(msgspec.Struct, tag=True):
    """Open the file. The response is its page count or a `ScanProblem`."""


class UseLayoutsRequest(msgspec.Struct, tag=True):
    """Set the print runs that later pages may belong to. The response is None."""

    layouts: tuple[PrintLayout, ...]


class ReadPageRequest(msgspec.Struct, tag=True):
    """Read one page of the file. The response has a `ReadPageResult` for each printed page on it."""

    index: int


class ReadPageResult(msgspec.Struct):
    """The fields of a `ScannedPage` that come from the subprocess."""

    reading: PageReading
    image: bytes
    thumbnail: bytes


class PageImage(msgspec.Struct, frozen=True):
    """A page's JPEG, and how to show it.

    Attributes:
        quarter_turns: Clockwise.
        size: Width and height in points, before turning. Pass the printed page's size for a straightened
            image. By default, the longer side is that of A4.
    """

    jpeg: bytes
    quarter_turns: int = 0
    size: tuple[float, float] | None = None


class ComposeRequest(msgspec.Struct, tag=True):
    """Make a PDF. The response is `bytes`."""

    pages: tuple[PageImage, ...]


ScanRequest = AppendScanRequest | OpenScanRequest | UseLayoutsRequest | ReadPageRequest | ComposeRequest
