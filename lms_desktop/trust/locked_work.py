"""Encrypts the work that is left on a device whose pairing has ended, using only public keys.

    locked value   the number of recipients (1 byte), a sealed box of a random key for each, and then
                   XChaCha20-Poly1305(that key, the value), with the value's name as associated data

The recipients are the student's key and her escrow key. She loses the first in a passphrase reset, which is
what the school does about a stolen phone. The gateway gives the second only to her paired devices.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final

from lms_desktop.trust.errors import DecryptionError
from lms_desktop.trust.primitives import (
    BOX_OVERHEAD,
    KEY_BYTES,
    EncryptionKey,
    SigningKey,
    decrypt,
    domain_tag,
    encrypt,
    encrypt_box,
    keyed_hash,
    random_bytes,
)
from lms_desktop.wire import encode

_BOX_BYTES: Final = KEY_BYTES + BOX_OVERHEAD
_ESCROW_TAG = domain_tag("device-escrow")
_VALUE_TAG = domain_tag("locked-work")


def derive_escrow_key(machine: SigningKey, student: int) -> EncryptionKey:
    """Derive a student's escrow key from the key of the gateway's computer."""
    return EncryptionKey(keyed_hash(machine.seed, _ESCROW_TAG, encode(student)))


def lock_value(recipients: Sequence[bytes], name: str, value: bytes) -> bytes:
    """Encrypt a value to X25519 public keys. Raises `InvalidKeyError`."""
    key = random_bytes(KEY_BYTES)
    boxes = [encrypt_box(public, key) for public in recipients]
    return b"".join([bytes([len(boxes)]), *boxes, encrypt(key, value, _VALUE_TAG + name.encode())])


def unlock_value(keys: Iterable[EncryptionKey], name: str, locked: bytes) -> bytes | None:
    """Reverse `lock_value`, or return None if the value is damaged or for none of the keys."""
    end = 1 + _BOX_BYTES * int.from_bytes(locked[:1])
    for key in keys:
        for start in range(1, end, _BOX_BYTES):
            with suppress(DecryptionError):
                value_key = key.decrypt_box(locked[start : start + _BOX_BYTES])
                return decrypt(value_key, locked[end:], _VALUE_TAG + name.encode())
    return None
