"""Storage attestations, receipts and file commitments."""

import pytest
from msgspec.structs import replace

from lms_desktop.trust.envelope import Envelope, envelope_hash
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.receipts import (
    FileEntry,
    FileReceipt,
    Receipt,
    StorageAttestation,
    file_commitment,
    required_attestations,
    short_code,
)
from lms_desktop.wire import WireError, decode, encode

CLIENT_SESSION = bytes(16)


def make_envelope(signer: SigningKey, kind: int = 100) -> bytes:
    return Envelope(9, CLIENT_SESSION, 0, kind, encode(())).sign(bytes(32), signer).raw


def make_receipt(signer: SigningKey) -> Receipt:
    raw = make_envelope(signer)
    return Receipt(bytes(32), 1, 77, bytes(32), 5, raw, (b"ticket",), (2, 3), 2).sign(b"", signer)


@pytest.mark.parametrize(("voters", "needed"), [(1, 0), (2, 0), (3, 1), (4, 1), (5, 2)])
def test_required_attestations_equal_tolerated_failures(voters: int, needed: int) -> None:
    assert required_attestations(voters) == needed


def test_attestation_is_bound_to_envelope_cluster_and_time(cluster_id: bytes, signer: SigningKey) -> None:
    scope = cluster_id + envelope_hash(b"envelope")
    raw = StorageAttestation(2, 1000).sign(scope, signer).raw
    attestation = StorageAttestation.parse(raw)
    assert attestation == StorageAttestation(2, 1000)
    assert attestation.verify(scope, signer.public)
    assert not attestation.verify(bytes(32) + envelope_hash(b"envelope"), signer.public)
    assert not attestation.verify(cluster_id + envelope_hash(b"other"), signer.public)
    assert not attestation.verify(scope, SigningKey.generate().public)
    assert not StorageAttestation.parse(raw[:64] + encode(StorageAttestation(2, 999))).verify(
        scope, signer.public
    )


@pytest.mark.parametrize(
    "fields", [(), (2,), (2, 3, 4), (True, 3), (2, False), (0, 3), (2, -1), (2, 1 << 63), 7]
)
def test_malformed_attestation_is_rejected(fields: object) -> None:
    assert StorageAttestation.parse(bytes(64) + encode((2, 3)))
    with pytest.raises(WireError):
        StorageAttestation.parse(bytes(64) + encode(fields))


def test_file_receipt_commits_to_exact_file_list(signer: SigningKey) -> None:
    signed, nonce = make_receipt(signer), bytes([6]) * 32
    page, style = FileEntry("web/index.html", 10, bytes([7]) * 32), FileEntry("web/look.css", 0, bytes(32))
    file_receipt = FileReceipt.parse(encode(FileReceipt(signed.raw, nonce, (page, style))))
    assert file_receipt.signed == signed
    assert file_receipt.signed.verify(b"", signer.public)
    assert file_receipt.commitment == file_commitment(nonce, (page, style))
    for others in (
        (page,),
        (style, page),
        (page, replace(style, name="web/other.css")),
        (page, replace(style, damaged=True)),
        (page, replace(style, executable=True)),
    ):
        assert file_receipt.commitment != file_commitment(nonce, others)


@pytest.mark.parametrize("name", ["", "a\nb", "x" * 300, "gpj.\u202eexe", "\x1b[2J", "a\u2028b"])
def test_deceptive_file_names_are_rejected(name: str) -> None:
    assert decode(FileEntry, encode(FileEntry("Übung – 3 (נ).py", 1, bytes(32))))
    with pytest.raises(WireError):
        decode(FileEntry, encode(FileEntry(name, 1, bytes(32))))


@pytest.mark.parametrize("field_index", range(9))
def test_malformed_receipt_is_rejected(field_index: int, signer: SigningKey) -> None:
    valid = make_receipt(signer)
    fields: list[object] = [getattr(valid, name) for name in Receipt.__struct_fields__]
    fields[field_index] = (
        (1, "x") if isinstance(fields[field_index], tuple) else b"short" if field_index in (0, 3) else None
    )
    for wrong in (fields, fields[:-1], [*fields, 1]):
        raw = valid.signature + encode(wrong)
        with pytest.raises(WireError):
            Receipt.parse(raw)
        with pytest.raises(WireError):
            FileReceipt.parse(encode(FileReceipt(raw, bytes(32), ())))


def test_short_code_identifies_submission(signer: SigningKey) -> None:
    code = make_receipt(signer).code
    assert code == short_code(bytes(32), make_envelope(signer))
    assert len(code) == 9
    assert code[4] == "-"
    assert short_code(bytes(32), make_envelope(signer, kind=101)) != code
