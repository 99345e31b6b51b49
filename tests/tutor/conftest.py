"""What the tests of the tutor share."""

import pytest

from lms_desktop.tutor.encoder import Encoder, load_encoder


@pytest.fixture(scope="session")
def encoder() -> Encoder:
    """The published one, run by numpy: it takes a second to load."""
    return load_encoder(prefer_addon=False)
