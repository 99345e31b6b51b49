"""Manifests of content-addressed blobs: the ordered list of a blob's chunk hashes.

The app creates manifests, and nodes store and fetch the chunks that they list. Only the manifest's hash is
recorded in the ledger.
"""

from typing import Annotated, Final, Self

from msgspec import Meta

from lms_desktop.trust.primitives import AEAD_OVERHEAD, domain_tag, tagged_hash
from lms_desktop.wire import Count, Hash, Record, WireError, decode, encode

PLAIN_CHUNK_BYTES: Final = 1 << 20
MAX_CHUNK_BYTES: Final = PLAIN_CHUNK_BYTES + AEAD_OVERHEAD
MAX_MANIFEST_BYTES: Final = 64 * 1024

_CHUNK_TAG = domain_tag("chunk")
_MANIFEST_TAG = domain_tag("manifest")


def chunk_hash(data: bytes) -> bytes:
    """Return the 32-byte content address of a chunk."""
    return tagged_hash(_CHUNK_TAG, data)


def manifest_hash(raw: bytes) -> bytes:
    """Return the 32-byte hash of an encoded manifest, by which commands refer to the blob."""
    return tagged_hash(_MANIFEST_TAG, raw)


class Manifest(Record):
    """The ordered chunk hashes of a blob. Every chunk but the last has exactly `chunk_size` bytes."""

    total_size: Count
    chunk_size: Annotated[int, Meta(ge=1, le=MAX_CHUNK_BYTES)]
    hashes: Annotated[tuple[Hash, ...], Meta(max_length=MAX_MANIFEST_BYTES // 32)]

    def __post_init__(self) -> None:
        if self.chunk_size > 0 and len(self.hashes) != -(-self.total_size // self.chunk_size):
            raise ValueError(f"{len(self.hashes)} chunks cannot hold exactly {self.total_size} bytes")

    def chunk_size_at(self, position: int) -> int:
        """Return the expected size in bytes of the chunk at a zero-based position."""
        if not 0 <= position < len(self.hashes):
            raise IndexError(position)
        return min(self.chunk_size, self.total_size - position * self.chunk_size)

    def encode(self) -> bytes:
        """Serialise the manifest.

        Raises:
            WireError: The result would exceed `MAX_MANIFEST_BYTES`.
        """
        raw = encode(self)
        if len(raw) > MAX_MANIFEST_BYTES:
            raise WireError(f"The file has {len(self.hashes)} chunks, more than a manifest may list.")
        return raw

    @classmethod
    def decode(cls, raw: bytes) -> Self:
        """Deserialise a manifest.

        Raises:
            WireError: The bytes are not a valid manifest.
        """
        return decode(cls, raw, limit=MAX_MANIFEST_BYTES)
