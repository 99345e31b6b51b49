"""Exceptions raised for invalid keys, ciphertexts and other untrusted input."""


class TrustError(Exception):
    """Base class of this package's errors. The message says what is wrong and what to do."""


class InvalidKeyError(TrustError):
    """The bytes are not a valid key of the expected type."""


class DecryptionError(TrustError):
    """The key is wrong, or the ciphertext was altered or moved to another context."""


class KdfParamsError(TrustError):
    """The key derivation cost is outside the allowed range."""
