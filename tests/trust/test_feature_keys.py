"""Each feature's ciphertext opens only with its own key and in its own context."""

import pytest

from lms_desktop.trust.embargo import EMBARGOED_KEY_BYTES, unwrap_embargoed_key, wrap_embargoed_key
from lms_desktop.trust.errors import DecryptionError
from lms_desktop.trust.images import decrypt_image, encrypt_image
from lms_desktop.trust.primitives import EncryptionKey
from lms_desktop.trust.quizzes import decrypt_attempt_value, decrypt_questions, encrypt_attempt_value

KEY, SECRET, COMMITMENT, OTHER = (bytes([number]) * 32 for number in range(4))


def test_embargoed_key_is_bound_to_its_draft_and_item() -> None:
    wrapped = wrap_embargoed_key(KEY, SECRET, COMMITMENT)
    assert len(wrapped) == EMBARGOED_KEY_BYTES
    assert unwrap_embargoed_key(wrapped, SECRET, COMMITMENT) == KEY
    for secret, commitment in ((OTHER, COMMITMENT), (SECRET, OTHER)):
        with pytest.raises(DecryptionError):
            unwrap_embargoed_key(wrapped, secret, commitment)


def test_image_key_repeats_only_for_the_same_author_and_image() -> None:
    author = EncryptionKey(SECRET)
    key, ciphertext = encrypt_image(author, b"image")
    assert decrypt_image(key, ciphertext) == b"image"
    assert encrypt_image(author, b"image") == (key, ciphertext)
    assert encrypt_image(author, b"another")[0] != key
    assert encrypt_image(EncryptionKey(OTHER), b"image")[0] != key


def test_attempt_value_is_bound_to_its_topic() -> None:
    ciphertext = encrypt_attempt_value(KEY, "answers", b"value", 0)
    assert decrypt_attempt_value(KEY, "answers", ciphertext) == b"value"
    with pytest.raises(DecryptionError):
        decrypt_attempt_value(KEY, "presence", ciphertext)
    with pytest.raises(DecryptionError):
        decrypt_questions(KEY, ciphertext)


def test_key_of_the_wrong_size_is_a_decryption_error() -> None:
    """The author of a public record chooses the length of its disclosed key."""
    with pytest.raises(DecryptionError):
        decrypt_image(bytes(EMBARGOED_KEY_BYTES), bytes(100))
