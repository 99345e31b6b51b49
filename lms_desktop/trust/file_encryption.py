"""Streaming public-key encryption of a local file. The sender is anonymous.

    header   length (u16) + libsodium sealed box of: random file key (32 bytes) + file name
    chunks   XChaCha20-Poly1305 of 1 MiB each, with the chunk number as associated data

The last chunk is the only short one, and may be empty, so truncation is detected.
"""

import itertools
from typing import BinaryIO

from lms_desktop.errors import translatable
from lms_desktop.trust.errors import DecryptionError
from lms_desktop.trust.primitives import (
    AEAD_OVERHEAD,
    KEY_BYTES,
    EncryptionKey,
    decrypt,
    domain_tag,
    encrypt,
    encrypt_box,
    random_bytes,
)

_CHUNK_BYTES = 1 << 20
_TAG = domain_tag("local-file")


def encrypt_file(public: bytes, name: bytes, source: BinaryIO, sink: BinaryIO) -> None:
    """Encrypt a buffered stream and its name to an X25519 public key.

    Raises:
        InvalidKeyError: The public key is invalid.
    """
    key = random_bytes(KEY_BYTES)
    header = encrypt_box(public, key + name)
    sink.write(len(header).to_bytes(2) + header)
    for number in itertools.count():
        chunk = source.read(_CHUNK_BYTES)
        sink.write(encrypt(key, chunk, _TAG + number.to_bytes(8)))
        if len(chunk) < _CHUNK_BYTES:
            break


def decrypt_file(recipient: EncryptionKey, source: BinaryIO, sink: BinaryIO) -> bytes:
    """Decrypt the output of `encrypt_file` into `sink` and return the file name.

    Raises:
        DecryptionError: Wrong key, or altered or truncated data. Discard what was written to `sink`.
    """
    header = recipient.decrypt_box(source.read(int.from_bytes(source.read(2))))
    if len(header) < KEY_BYTES:
        raise DecryptionError(translatable("The header of an encrypted file is too short."))
    for number in itertools.count():
        chunk = decrypt(
            header[:KEY_BYTES], source.read(_CHUNK_BYTES + AEAD_OVERHEAD), _TAG + number.to_bytes(8)
        )
        sink.write(chunk)
        if len(chunk) < _CHUNK_BYTES:
            break
    return header[KEY_BYTES:]
