"""PDF previews of office documents, made once at upload so that page numbers agree on every computer."""

import asyncio
import hashlib
import threading
from collections.abc import Sequence

from lms_desktop.client.files.blobs import Progress, read_checked
from lms_desktop.client.files.preflight import CheckedFile
from lms_desktop.documents.office.conversion import convert_document
from lms_desktop.file_types import FileType, file_type
from lms_desktop.school import limits
from lms_desktop.school.courses.materials import Preview


async def make_previews(
    entries: Sequence[CheckedFile], on_progress: Progress | None = None
) -> tuple[tuple[Preview, ...], bytes]:
    """Convert the office documents of an upload. Cancelling the task stops the converter.

    A document gets no preview if it cannot be opened, or if the upload would exceed its size limit.

    Returns:
        The previews, and their concatenated content to append to the blob.

    Raises:
        InvalidFileError: A file has changed since it was checked.
    """
    files = [entry for entry in entries if not entry.is_folder]
    total = sum(entry.file.size for entry in files)
    previews: list[Preview] = []
    content = bytearray()
    stop = threading.Event()

    def convert(entry: CheckedFile) -> tuple[bytes, bytes]:
        pdf = convert_document(entry.file.name, b"".join(read_checked(entry)), stop, use_libreoffice=True).pdf
        return pdf, hashlib.sha256(pdf).digest()

    try:
        for number, entry in enumerate(files):
            if file_type(entry.file.name) is FileType.OFFICE:
                if on_progress is not None:
                    on_progress(sum(earlier.file.size for earlier in files[:number]), total)
                pdf, sha256 = await asyncio.to_thread(convert, entry)
                if pdf and total + len(content) + len(pdf) <= limits.MAX_UPLOAD_BYTES:
                    previews.append(Preview(number, len(pdf), sha256))
                    content += pdf
    finally:
        stop.set()
    return tuple(previews), bytes(content)
