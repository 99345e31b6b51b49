"""Makes PDFs of scanned pages' JPEGs, in one shared, limited subprocess, because starting one is slow."""

import threading
from collections.abc import Sequence
from contextlib import suppress
from functools import cache
from typing import Final

import msgspec

from lms_desktop.documents.paper.scan_messages import ComposeRequest, PageImage
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.system.limited_process import LimitedProcess, ResourceLimitError, ResourceLimits

__all__ = ["PageImage", "compose_pdf"]

PAGE_IMAGE_LIMITS: Final = ResourceLimits(seconds=20.0, memory=1_000_000_000)

_lock = threading.Lock()


def compose_pdf(pages: Sequence[PageImage]) -> bytes:
    """Return a PDF with one page for each JPEG, which is not encoded again. Blocks.

    Raises:
        UserFacingError: An image is damaged, or there are none.
    """
    request = ComposeRequest(tuple(pages))
    result: bytes | None = None
    with _lock:
        if not _shared_process().is_alive:
            _shared_process.cache_clear()
        with suppress(ResourceLimitError, msgspec.DecodeError):
            response = _shared_process().call(msgspec.msgpack.encode(request))
            result = msgspec.msgpack.decode(response, type=bytes | None)
    if result is None:
        raise UserFacingError(_("A scanned page cannot be shown"), hint=_("It needs to be scanned again."))
    return result


@cache
def _shared_process() -> LimitedProcess:
    return LimitedProcess("readscan", PAGE_IMAGE_LIMITS)
