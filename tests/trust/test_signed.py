"""Signed records: domain separation, limits and backward compatibility."""

import pytest

from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.signed import SignedRecord
from lms_desktop.wire import WireError

SCHOOL = bytes(32)


class Note(SignedRecord):
    TAG = b"LMS/v1/test-note\0"
    MAX_BYTES = 100

    text: str


class OtherNote(Note):
    TAG = b"LMS/v1/test-other-note\0"


class LaterNote(Note):
    mood: str = "calm"


def test_signature_is_bound_to_key_type_and_cluster(signer: SigningKey) -> None:
    raw = Note("hello").sign(SCHOOL, signer).raw
    assert Note.parse(raw) == Note("hello")
    assert Note.parse(raw).verify(SCHOOL, signer.public)
    assert not Note.parse(raw).verify(bytes([1]) * 32, signer.public)
    assert not Note.parse(raw).verify(SCHOOL, SigningKey.generate().public)
    assert not OtherNote.parse(raw).verify(SCHOOL, signer.public)


def test_older_record_verifies_and_newer_record_is_rejected(signer: SigningKey) -> None:
    old = LaterNote.parse(Note("hello").sign(SCHOOL, signer).raw)
    assert old == LaterNote("hello", "calm")
    assert old.verify(SCHOOL, signer.public)
    with pytest.raises(WireError):
        Note.parse(LaterNote("hello", "cross").sign(SCHOOL, signer).raw)


def test_oversized_or_invalid_record_cannot_be_signed(signer: SigningKey) -> None:
    with pytest.raises(WireError, match="limit"):
        Note("x" * 100).sign(SCHOOL, signer)
    with pytest.raises(WireError):
        Note(5).sign(SCHOOL, signer)  # type: ignore[arg-type]
