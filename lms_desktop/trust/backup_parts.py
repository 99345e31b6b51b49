"""Encryption, names and hashes of the parts of a backup. `backup.format` describes the layout."""

from typing import Final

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

PART_OVERHEAD: Final = BOX_OVERHEAD + KEY_BYTES + AEAD_OVERHEAD
_PART_TAG = domain_tag("backup-part")
_FILE_TAG = domain_tag("backup-file")
_NAME_TAG = domain_tag("backup-name")
_NAMES_TAG = domain_tag("backup-names")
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


def part_hash(ciphertext: bytes) -> bytes:
    """Hash a part's ciphertext, which gives its file name."""
    return tagged_hash(_FILE_TAG, ciphertext)


def encrypt_part(recovery_public: bytes, cluster_id: bytes, kind: int, name: bytes, content: bytes) -> bytes:
    """Encrypt a part with a random key. Return the key wrapped for the recovery key, then the ciphertext."""
    key = random_bytes(KEY_BYTES)
    return encrypt_box(recovery_public, key) + encrypt(key, content, _associated_data(cluster_id, kind, name))


def decrypt_part(key: EncryptionKey, cluster_id: bytes, kind: int, name: bytes, ciphertext: bytes) -> bytes:
    """Decrypt the output of `encrypt_part` with the recovery `key`.

    Raises:
        DecryptionError: The key is wrong, or the part was modified or renamed.
    """
    wrapped_key_size = BOX_OVERHEAD + KEY_BYTES
    part_key = key.decrypt_box(ciphertext[:wrapped_key_size])
    return decrypt(part_key, ciphertext[wrapped_key_size:], _associated_data(cluster_id, kind, name))


def _associated_data(cluster_id: bytes, kind: int, name: bytes) -> bytes:
    return _PART_TAG + encode((cluster_id, kind, name))
