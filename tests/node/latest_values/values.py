"""Builds signed values for the latest-value store."""

from msgspec.structs import replace

from lms_desktop.trust.latest_value import LatestValue
from lms_desktop.trust.primitives import SigningKey

CLUSTER = bytes(32)
KEY = SigningKey(bytes(32))


def value(key: SigningKey = KEY, **fields: object) -> LatestValue:
    """Return a signed value. `fields` replace its defaults."""
    return replace(LatestValue("test", 1, 7, b"", 1, 1, 0, 60, bytes(500)), **fields).sign(CLUSTER, key)
