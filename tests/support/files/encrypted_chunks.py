"""Encrypts a file in memory, chunk by chunk."""

from lms_desktop.trust.item_encryption import CHUNK_BYTES, FileKey


def encrypt_chunks(key: FileKey, content: bytes) -> list[bytes]:
    """Encrypt a whole file. An empty file has one empty chunk."""
    starts = range(0, max(len(content), 1), CHUNK_BYTES)
    return [
        key.encrypt_chunk(number, content[offset : offset + CHUNK_BYTES], last=offset == starts[-1])
        for number, offset in enumerate(starts)
    ]
