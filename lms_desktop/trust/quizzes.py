"""Encryption of a quiz's questions and autosaves, and the values that are derived from their keys."""

from lms_desktop.trust.item_encryption import pad, unpad
from lms_desktop.trust.primitives import (
    decrypt,
    domain_tag,
    encrypt,
    keyed_hash,
)
from lms_desktop.wire import encode

_CONTENT_TAG = domain_tag("quiz-content")
_SEED_TAG = domain_tag("attempt-seed")
_FINGERPRINT_TAG = domain_tag("question-set")
_VALUE_TAG = domain_tag("attempt-value")
_MARK_TAG = domain_tag("quiz-mark")
_SLOT_BYTES = 6


def encrypt_questions(content_key: bytes, questions: bytes) -> bytes:
    """Pad and encrypt a quiz's encoded questions."""
    return encrypt(content_key, pad(questions), _CONTENT_TAG)


def decrypt_questions(content_key: bytes, ciphertext: bytes) -> bytes:
    """Reverse `encrypt_questions`. Raises `DecryptionError` for another key or altered data."""
    return unpad(decrypt(content_key, ciphertext, _CONTENT_TAG))


def attempt_seed(content_key: bytes, student: int, number: int) -> bytes:
    """Derive the 32-byte seed from which the questions of a student's attempt `number` are drawn."""
    return keyed_hash(content_key, _SEED_TAG, encode((student, number)))


def questions_fingerprint(content_key: bytes) -> bytes:
    """Derive 32 bytes that identify a set of questions without revealing their key."""
    return keyed_hash(content_key, _FINGERPRINT_TAG)


def encrypt_attempt_value(key: bytes, topic: str, value: bytes, min_size: int) -> bytes:
    """Pad an attempt's autosave or heartbeat to at least `min_size` bytes, and encrypt it for one `topic`."""
    return encrypt(key, pad(value, min_size), _VALUE_TAG + topic.encode())


def decrypt_attempt_value(key: bytes, topic: str, ciphertext: bytes) -> bytes:
    """Reverse `encrypt_attempt_value`. Raises `DecryptionError` for another key or topic, or altered data."""
    return unpad(decrypt(key, ciphertext, _VALUE_TAG + topic.encode()))


def derive_mark_slot(key: bytes, marked: object) -> int:
    """Derive the 48-bit record slot of a mark. Without `key`, it reveals nothing about what is `marked`."""
    return int.from_bytes(keyed_hash(key, _MARK_TAG, encode(marked))[:_SLOT_BYTES])
