"""Writes test values to the latest-value store of real nodes."""

from lms_desktop.client.autosaves.latest_values import ValueWriter
from lms_desktop.client.session import Session


def writer(session: Session, slot: bytes = b"") -> ValueWriter:
    return ValueWriter(session=session, topic="test", subject=1, ttl_s=3600, slot=slot)
