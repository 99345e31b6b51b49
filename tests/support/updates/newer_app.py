"""Writes encrypted content as a newer release would, so that this build cannot read it."""

from contextlib import AbstractContextManager
from unittest.mock import patch

from msgspec.structs import astuple

from lms_desktop import wire
from lms_desktop.client.keys import encryption


def newer_app() -> AbstractContextManager[object]:
    """Append an unknown field to everything that is encrypted."""
    return patch.object(encryption, "encode", lambda content: wire.encode((*astuple(content), 5)))
