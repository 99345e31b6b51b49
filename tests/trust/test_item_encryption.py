"""Encryption of items, file chunks and course keys."""

import pytest

from lms_desktop.trust.errors import DecryptionError, InvalidKeyError
from lms_desktop.trust.item_encryption import (
    CHUNK_BYTES,
    ENCRYPTED_CHUNK_BYTES,
    CourseKey,
    EncryptionContext,
    FileKey,
    decrypt_item,
    encrypt_item,
    generate_item_key,
    key_commitment,
    unwrap_item_key,
    wrap_item_key,
)
from lms_desktop.trust.primitives import EncryptionKey
from tests.support.files.encrypted_chunks import encrypt_chunks

CONTEXT = EncryptionContext("submission", 10, 20, 3, bytes(16), 0)
OTHER_CONTEXTS = [
    EncryptionContext("grade", 10, 20, 3, bytes(16), 0),
    EncryptionContext("submission", 11, 20, 3, bytes(16), 0),
    EncryptionContext("submission", 10, 21, 3, bytes(16), 0),
    EncryptionContext("submission", 10, 20, 4, bytes(16), 0),
    EncryptionContext("submission", 10, 20, 3, bytes([1]) * 16, 0),
    EncryptionContext("submission", 10, 20, 3, bytes(16), 1),
]


def decrypt_chunks(key: FileKey, chunks: list[bytes]) -> bytes:
    """Decrypt chunks as a complete file."""
    return b"".join(
        key.decrypt_chunk(number, ciphertext, last=number == len(chunks) - 1)
        for number, ciphertext in enumerate(chunks)
    )


def test_item_is_bound_to_key_and_context() -> None:
    key = generate_item_key()
    ciphertext = encrypt_item(key, b"note", CONTEXT)
    assert decrypt_item(key, ciphertext, CONTEXT) == b"note"
    with pytest.raises(DecryptionError):
        decrypt_item(generate_item_key(), ciphertext, CONTEXT)
    for context in OTHER_CONTEXTS:
        with pytest.raises(DecryptionError):
            decrypt_item(key, ciphertext, context)


@pytest.mark.parametrize("plaintext", [b"", b"note", b"note\0\0", b"note\x80", bytes(99)])
def test_padding_hides_plaintext_length(plaintext: bytes) -> None:
    key = generate_item_key()
    ciphertext = encrypt_item(key, plaintext, CONTEXT, min_size=100)
    assert len(ciphertext) == len(encrypt_item(key, bytes(100), CONTEXT))
    assert decrypt_item(key, ciphertext, CONTEXT) == plaintext


def test_wrapped_key_is_bound_to_reader_and_context(alice: EncryptionKey, bob: EncryptionKey) -> None:
    key = generate_item_key()
    wrapped_key = wrap_item_key(key, alice.public, CONTEXT)
    assert len(wrapped_key) == 112
    assert unwrap_item_key(wrapped_key, alice, key_commitment(key, CONTEXT), CONTEXT) == key
    with pytest.raises(DecryptionError):
        unwrap_item_key(wrapped_key, bob, key_commitment(key, CONTEXT), CONTEXT)
    for context in OTHER_CONTEXTS:
        with pytest.raises(DecryptionError, match="another item"):
            unwrap_item_key(wrapped_key, alice, key_commitment(key, context), context)


def test_wrapped_key_must_match_commitment(alice: EncryptionKey) -> None:
    wrapped_key = wrap_item_key(generate_item_key(), alice.public, CONTEXT)
    with pytest.raises(DecryptionError, match="commitment"):
        unwrap_item_key(wrapped_key, alice, key_commitment(generate_item_key(), CONTEXT), CONTEXT)


def test_item_key_must_be_32_bytes(alice: EncryptionKey) -> None:
    with pytest.raises(InvalidKeyError):
        key_commitment(b"short", CONTEXT)
    with pytest.raises(InvalidKeyError):
        FileKey(b"short", CONTEXT)


@pytest.mark.parametrize(
    "size", [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, 2 * CHUNK_BYTES, 2_500_000]
)
def test_chunked_file_round_trips(size: int) -> None:
    content = bytes(range(251)) * (size // 251 + 1)
    content = content[:size]
    key = FileKey(bytes(32), CONTEXT)
    chunks = encrypt_chunks(key, content)
    assert len(chunks) == max(1, -(-size // CHUNK_BYTES))
    assert all(len(ciphertext) == ENCRYPTED_CHUNK_BYTES for ciphertext in chunks[:-1])
    assert decrypt_chunks(key, chunks) == content


def test_reordered_repeated_or_missing_chunks_are_detected() -> None:
    key = FileKey(bytes(32), CONTEXT)
    chunks = encrypt_chunks(key, bytes(3 * CHUNK_BYTES))
    for wrong in (
        chunks[:-1],
        chunks[:1],
        [chunks[1], chunks[0], chunks[2]],
        [chunks[0], chunks[0], chunks[1], chunks[2]],
        [*chunks, chunks[2]],
    ):
        with pytest.raises(DecryptionError):
            decrypt_chunks(key, wrong)
    with pytest.raises(DecryptionError):
        decrypt_chunks(FileKey(bytes(32), OTHER_CONTEXTS[3]), chunks)
    with pytest.raises(ValueError, match="at most"):
        key.encrypt_chunk(0, bytes(CHUNK_BYTES + 1), last=True)


def test_chunk_encryption_is_deterministic_without_nonce_reuse() -> None:
    key = FileKey(bytes(32), CONTEXT)
    ciphertext = key.encrypt_chunk(4, b"page", last=False)
    assert key.encrypt_chunk(4, b"page", last=False) == ciphertext
    nonces = {
        ciphertext[:24],
        key.encrypt_chunk(4, b"pagf", last=False)[:24],
        key.encrypt_chunk(5, b"page", last=False)[:24],
        key.encrypt_chunk(4, b"page", last=True)[:24],
        FileKey(bytes([1]) * 32, CONTEXT).encrypt_chunk(4, b"page", last=False)[:24],
    }
    assert len(nonces) == 5


def test_course_key_unwraps_for_staff_recovery_and_successor(
    cluster_id: bytes, alice: EncryptionKey, bob: EncryptionKey
) -> None:
    recovery = EncryptionKey.generate()
    first, first_key = CourseKey.create(cluster_id, 50, 1)
    wrapped_key = first.wrap(first_key, alice.public)
    assert first.unwrap(wrapped_key, alice).seed == first_key.seed
    assert first.unwrap(first.wrap(first_key, recovery.public), recovery).seed == first_key.seed
    with pytest.raises(DecryptionError):
        first.unwrap(wrapped_key, bob)

    second, second_key = CourseKey.create(cluster_id, 50, 2)
    predecessor = second.wrap_predecessor(second_key, first_key)
    assert second.unwrap_predecessor(predecessor, second_key, first.public).seed == first_key.seed
    with pytest.raises(DecryptionError):
        second.unwrap_predecessor(predecessor, first_key, first.public)
    with pytest.raises(DecryptionError):
        second.unwrap(wrapped_key, alice)


def test_course_key_must_match_published_key(cluster_id: bytes, alice: EncryptionKey) -> None:
    real, real_key = CourseKey.create(cluster_id, 50, 1)
    wrapped_key = real.wrap(real_key, alice.public)
    for wrong in (
        CourseKey(cluster_id, 51, 1, real.public),
        CourseKey(cluster_id, 50, 2, real.public),
        CourseKey(bytes(32), 50, 1, real.public),
        CourseKey(cluster_id, 50, 1, alice.public),
    ):
        with pytest.raises(DecryptionError):
            wrong.unwrap(wrapped_key, alice)
    second, second_key = CourseKey.create(cluster_id, 50, 2)
    predecessor = second.wrap_predecessor(second_key, EncryptionKey.generate())
    with pytest.raises(DecryptionError, match="published"):
        second.unwrap_predecessor(predecessor, second_key, real.public)
