"""The backup index and part formats: round trips and corruption at every offset."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from lms_desktop.backup import format as layout
from lms_desktop.backup.errors import BackupError, CorruptBackupError, UnsupportedBackupFormatError
from lms_desktop.backup.format import BackedUpEntries, BackedUpEntry, BackupIndex, BackupPart, PartKind
from lms_desktop.trust import backup_parts
from lms_desktop.trust.primitives import EncryptionKey
from lms_desktop.wire import encode
from tests.backup.fake_source import CLUSTER, RECOVERY, FakeSource, source_with_files

PARTS = [BackupPart(PartKind.CHUNK, bytes([n]) * 32, bytes([n + 1]) * 32, 200 + n) for n in range(5)]


def encoded_index(school: FakeSource | None = None) -> bytes:
    source = school or source_with_files()
    return layout.encode_index(source.header, PARTS, source.key)


def test_index_round_trips() -> None:
    decoded = layout.decode_index(encoded_index())
    assert decoded.header == source_with_files().header
    assert list(decoded.parts) == PARTS


def test_corruption_of_any_index_byte_is_detected() -> None:
    raw = encoded_index()
    for offset in range(len(raw)):
        altered = bytearray(raw)
        altered[offset] ^= 0x40
        with pytest.raises(BackupError):
            layout.decode_index(bytes(altered))


def test_truncated_index_is_detected() -> None:
    raw = encoded_index()
    for end in range(len(raw)):
        with pytest.raises(BackupError):
            layout.decode_index(raw[:end])


@pytest.mark.parametrize(
    "change",
    [
        {"created": 1 << 62},
        {"timestamp": 1 << 62},
        {"school": "Hill\x1b[2JSchool"},
        {"school": "x" * 201},
        {"program": "1\n0"},
    ],
)
def test_signed_index_with_undisplayable_header_is_rejected(change: dict[str, Any]) -> None:
    school = source_with_files()
    invalid = encode(BackupIndex(replace(school.header, **change), tuple(PARTS)))
    for body in (invalid, encode(BackupIndex(school.header, tuple(PARTS)))):
        signed = (
            f"LMS backup 4 {school.header.program}\n".encode()
            + school.key.sign(BackupIndex.TAG + body)
            + body
        )
        if body == invalid:
            with pytest.raises(CorruptBackupError):
                layout.decode_index(signed)
        else:
            assert layout.decode_index(signed)


def test_school_name_may_contain_joiners_and_no_break_spaces() -> None:
    school = source_with_files()
    header = replace(school.header, school="École\u00a0नि\u200dः")
    assert layout.decode_index(layout.encode_index(header, PARTS, school.key)).header == header


def test_trailing_bytes_are_rejected() -> None:
    with pytest.raises(CorruptBackupError):
        layout.decode_index(encoded_index() + b"\0")


@pytest.mark.parametrize(
    ("version", "word"),
    [(b"5", "newer"), (b"2", "unknown format"), (b"3", "unknown format"), (b"17", "newer")],
)
def test_other_format_version_is_reported(version: bytes, word: str) -> None:
    with pytest.raises(UnsupportedBackupFormatError, match=word):
        layout.decode_index(encoded_index().replace(b"LMS backup 4", b"LMS backup " + version, 1))


@given(st.binary(max_size=300))
def test_arbitrary_bytes_are_rejected(raw: bytes) -> None:
    for start in (b"", b"LMS backup 4 0.1.0\n"):
        with pytest.raises(BackupError):
            layout.decode_index(start + raw)


def test_part_decrypts_only_with_its_key_and_context() -> None:
    name = bytes(32)
    encrypted = backup_parts.encrypt_part([RECOVERY.public], CLUSTER, PartKind.CHUNK, name, b"content")
    part = BackupPart(PartKind.CHUNK, name, backup_parts.part_hash(encrypted), len(encrypted))
    assert layout.decrypt_part(RECOVERY, CLUSTER, part, encrypted) == b"content"
    others = [
        (EncryptionKey.generate(), CLUSTER, part),
        (RECOVERY, bytes(32), part),
        (RECOVERY, CLUSTER, BackupPart(PartKind.ENTRIES, name, part.hash, part.size)),
        (RECOVERY, CLUSTER, BackupPart(PartKind.CHUNK, bytes([1]) * 32, part.hash, part.size)),
    ]
    for key, cluster_id, claimed in others:
        with pytest.raises(CorruptBackupError):
            layout.decrypt_part(key, cluster_id, claimed, encrypted)


def test_corruption_of_any_part_byte_is_detected() -> None:
    name = bytes(32)
    encrypted = backup_parts.encrypt_part([RECOVERY.public], CLUSTER, PartKind.CHUNK, name, b"content")
    part = BackupPart(PartKind.CHUNK, name, backup_parts.part_hash(encrypted), len(encrypted))
    for offset in range(len(encrypted)):
        altered = bytearray(encrypted)
        altered[offset] ^= 1
        assert backup_parts.part_hash(bytes(altered)) != part.hash
        with pytest.raises(CorruptBackupError):
            layout.decrypt_part(RECOVERY, CLUSTER, part, bytes(altered))


def test_entries_and_manifests_round_trip_and_reject_other_data() -> None:
    entries = BackedUpEntries(7, (BackedUpEntry(1, 3, 0, b"genesis"), BackedUpEntry(1, 1, 5, b"command")))
    assert layout.decode_entries(encode(entries)) == entries
    assert layout.decode_manifests(layout.encode_manifests([b"a", b"b"])) == (b"a", b"b")
    for content in (b"", b"\x90", layout.encode_manifests([b"a"]), b"\xc0" * 20):
        with pytest.raises(CorruptBackupError):
            layout.decode_entries(content)
    with pytest.raises(CorruptBackupError):
        layout.decode_manifests(encode(entries))


def test_newer_index_with_an_added_field_names_its_release() -> None:
    index = bytes(64) + encode((source_with_files().header, PARTS, "added"))
    with pytest.raises(UnsupportedBackupFormatError, match=r"Install version 99\.0\.0"):
        layout.decode_index(b"LMS backup 4 99.0.0\n" + index)
