"""Exceptions raised for invalid keys, ciphertexts and other untrusted input."""

from lms_desktop.wire import InvalidDataError


class InvalidKeyError(InvalidDataError):
    """The bytes are not a valid key of the expected type."""


class DecryptionError(InvalidDataError):
    """The key is wrong, or the ciphertext was altered or moved to another context."""


class KdfParamsError(InvalidDataError):
    """The key derivation cost is outside the allowed range."""
