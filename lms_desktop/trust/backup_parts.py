"""Encryption, names and hashes of the parts of a backup. `backup.format` describes the layout."""

from collections.abc import Sequence
from typing import Final

from lms_desktop.trust.errors import DecryptionError
from lms_desktop.trust.primitives import (
    AEAD_OVERHEAD,
    BOX_OVERHEAD,
    KEY_BYTES,
    EncryptionKey,
    decrypt,
    domain_tag,
    encrypt,
    encrypt_box,
    keyed_hash,
    random_bytes,
    tagged_hash,
)
from lms_desktop.wire import encode

MAX_KITS: Final = 2
_SLOT_BYTES: Final = BOX_OVERHEAD + KEY_BYTES
_SLOTS_BYTES: Final = MAX_KITS * _SLOT_BYTES
PART_OVERHEAD: Final = _SLOTS_BYTES + AEAD_OVERHEAD
_PART_TAG = domain_tag("backup-part")
_FILE_TAG = domain_tag("backup-file")
_NAME_TAG = domain_tag("backup-name")
_NAMES_TAG = domain_tag("backup-names")
_LISTED_FILE_TAG = domain_tag("backup-listed-file")
_CONTENT_TAG = domain_tag("backup-content")


def derive_names_key(genesis: bytes) -> bytes:
    """Derive the key for `part_name` from a school's serialised genesis."""
    return tagged_hash(_NAMES_TAG, genesis)


def content_hash(content: bytes) -> bytes:
    """Hash the content of a part. Chunks use `manifest.chunk_hash` instead."""
    return tagged_hash(_CONTENT_TAG, content)


def part_name(key: bytes, kind: int, hash_of_content: bytes) -> bytes:
    """Return a part's deduplication name: a hash of its content, keyed by `derive_names_key`."""
    return keyed_hash(key, _NAME_TAG, bytes([kind]), hash_of_content)


def file_name(key: bytes, hash_of_manifest: bytes) -> bytes:
    """Return the name under which an index lists a file, keyed by `derive_names_key`."""
    return keyed_hash(key, _LISTED_FILE_TAG, hash_of_manifest)


def part_hash(ciphertext: bytes) -> bytes:
    """Hash a part's ciphertext, which gives its file name."""
    return tagged_hash(_FILE_TAG, ciphertext)


def encrypt_part(kits: Sequence[bytes], cluster_id: bytes, kind: int, name: bytes, content: bytes) -> bytes:
    """Encrypt a part with a random key, for the public keys of one or two recovery kits.

    Returns:
        Two slots for the wrapped key, then the ciphertext. An unused slot is filled with zeros.
    """
    key = random_bytes(KEY_BYTES)
    slots = b"".join(encrypt_box(public, key) for public in kits).ljust(_SLOTS_BYTES, b"\0")
    return slots + encrypt(key, content, _associated_data(cluster_id, kind, name) + slots)


def decrypt_part(key: EncryptionKey, cluster_id: bytes, kind: int, name: bytes, ciphertext: bytes) -> bytes:
    """Decrypt the output of `encrypt_part` with the recovery `key`.

    Raises:
        DecryptionError: The key is wrong, or the part was modified or renamed.
    """
    slots = ciphertext[:_SLOTS_BYTES]
    try:
        part_key = key.decrypt_box(slots[:_SLOT_BYTES])
    except DecryptionError:
        part_key = key.decrypt_box(slots[_SLOT_BYTES:])
    return decrypt(part_key, ciphertext[_SLOTS_BYTES:], _associated_data(cluster_id, kind, name) + slots)


def _associated_data(cluster_id: bytes, kind: int, name: bytes) -> bytes:
    return _PART_TAG + encode((cluster_id, kind, name))
