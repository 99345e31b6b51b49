"""Encryption of the images in rich text. The key travels in the URL, inside the text that shows the image."""

from lms_desktop.trust.primitives import NONCE_BYTES, EncryptionKey, decrypt, domain_tag, encrypt, keyed_hash

_IMAGE_TAG = domain_tag("image")


def encrypt_image(author: EncryptionKey, image: bytes) -> tuple[bytes, bytes]:
    """Return (key, ciphertext). The same author and image always give the same result, to store it once.

    This is convergent encryption, keyed with the author's private key so that nobody can confirm a guess.
    """
    key = keyed_hash(author.seed, _IMAGE_TAG, image)
    # The key depends on the plaintext, so the fixed nonce is never used for two messages.
    return key, encrypt(key, image, _IMAGE_TAG, bytes(NONCE_BYTES))


def decrypt_image(key: bytes, ciphertext: bytes) -> bytes:
    """Decrypt the output of `encrypt_image`. Raises `DecryptionError` if either part is damaged."""
    return decrypt(key, ciphertext, _IMAGE_TAG)
