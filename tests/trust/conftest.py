"""Fixed keys, so that failures are reproducible."""

import pytest

from lms_desktop.trust.primitives import EncryptionKey, SigningKey


@pytest.fixture
def cluster_id() -> bytes:
    return bytes(range(32))


@pytest.fixture
def signer() -> SigningKey:
    return SigningKey(bytes([1]) * 32)


@pytest.fixture
def alice() -> EncryptionKey:
    return EncryptionKey(bytes([2]) * 32)


@pytest.fixture
def bob() -> EncryptionKey:
    return EncryptionKey(bytes([3]) * 32)
