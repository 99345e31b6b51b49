"""Exports an annotated file as a PDF."""

import asyncio
from collections.abc import Sequence
from contextlib import closing, suppress

from lms_desktop.assessment.annotations import Annotation
from lms_desktop.client.errors import FileWriteError
from lms_desktop.documents.preview.document import open_file
from lms_desktop.documents.preview.messages import ExportRequest
from lms_desktop.i18n import _
from lms_desktop.system.limited_process import ResourceLimitError
from lms_desktop.wire import encode


async def export_annotated_pdf(name: str, data: bytes, annotations: Sequence[Annotation]) -> bytes:
    """Return a PDF, office document, image or text file as a PDF that includes its annotations.

    Raises:
        FileWriteError: The file is of another type, is damaged, or exceeds the preview limits.
    """
    document, _opened = await open_file(data, name)
    pdf = b""
    with closing(document), suppress(ResourceLimitError):
        pdf = await asyncio.to_thread(document.request, ExportRequest(encode(annotations)), bytes)
    if not pdf:
        raise FileWriteError(
            _("This file cannot be exported with annotations."),
            location=name,
            hint=_("Its type is not supported or it is too complex. Save a copy of the original instead."),
        )
    return pdf
