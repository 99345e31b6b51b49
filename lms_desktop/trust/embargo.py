"""Encrypts an item key under a secret that is revealed when a draft is published.

secret          BLAKE2b("LMS/v1/embargo-secret\\0" + the draft's nonce)
embargoed key   XChaCha20-Poly1305(BLAKE2b(key=secret, "LMS/v1/embargo-key\\0"), item key), with the
                item's key commitment as associated data
"""

from typing import Final

from lms_desktop.trust.primitives import (
    AEAD_OVERHEAD,
    KEY_BYTES,
    decrypt,
    domain_tag,
    encrypt,
    keyed_hash,
    tagged_hash,
)

EMBARGOED_KEY_BYTES: Final = KEY_BYTES + AEAD_OVERHEAD

_SECRET_TAG = domain_tag("embargo-secret")
_ID_TAG = domain_tag("embargo-id")
_KEY_TAG = domain_tag("embargo-key")


def embargo_secret(nonce: bytes) -> bytes:
    """Derive the 32-byte secret that hides a draft's public records until publication.

    The draft's nonce cannot be the secret itself, because a purge erases the nonce from the log.
    """
    return tagged_hash(_SECRET_TAG, nonce)


def embargo_id(secret: bytes) -> int:
    """Return a positive number that names a secret without revealing it."""
    return (int.from_bytes(tagged_hash(_ID_TAG, secret)[:8]) >> 2) + 1


def wrap_embargoed_key(key: bytes, secret: bytes, commitment: bytes) -> bytes:
    """Encrypt the `key` of the item that has this key `commitment`. The result is 72 bytes."""
    return encrypt(keyed_hash(secret, _KEY_TAG), key, commitment)


def unwrap_embargoed_key(wrapped_key: bytes, secret: bytes, commitment: bytes) -> bytes:
    """Decrypt the output of `wrap_embargoed_key`. Raises `DecryptionError` for another secret or item."""
    return decrypt(keyed_hash(secret, _KEY_TAG), wrapped_key, commitment)
