"""Reads one file out of a blob, in which it may be a compressed member of a ZIP file."""

import asyncio
import hashlib
import zlib

from lms_desktop.client.files.archives import PackedFile
from lms_desktop.client.files.blobs import StoredFiles, hash_mismatch_error


async def read_packed(stored: StoredFiles | None, file: PackedFile) -> bytes:
    """Return a file's verified content. An empty file needs no blob. Raises as `StoredFiles.read`."""
    data = b""
    if stored is not None and file.entry.size:
        # Staff read sizes that a student declared. Deflate never doubles a file.
        size = min(file.deflated_size, 2 * file.entry.size + 1024) or file.entry.size
        data = b"".join([block async for block in stored.read_range(file.offset, size)])
        if file.deflated_size:
            inflater = zlib.decompressobj(-zlib.MAX_WBITS)
            try:
                data = await asyncio.to_thread(inflater.decompress, data, file.entry.size)
            except zlib.error as error:
                raise hash_mismatch_error() from error
    digest = (await asyncio.to_thread(hashlib.sha256, data)).digest()
    if (digest, len(data)) != (file.entry.sha256, file.entry.size):
        raise hash_mismatch_error()
    return data
