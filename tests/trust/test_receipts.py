"""Tickets and receipts: what was signed, for whom, and what a student keeps."""

import pytest
from msgspec.structs import replace

from lms_desktop.trust.envelope import Envelope, envelope_hash
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.receipts import (
    FileReceipt,
    Receipt,
    Ticket,
    WorkFile,
    file_commitment,
    short_code,
    tickets_needed,
)
from lms_desktop.trust.wire import WireError, decode, encode

LANE = bytes(16)


def envelope(signer: SigningKey, kind: int = 100) -> bytes:
    return Envelope(9, LANE, 0, kind, encode(())).sign(bytes(32), signer).raw


def receipt(signer: SigningKey) -> Receipt:
    raw = envelope(signer)
    return Receipt(bytes(32), 1, 77, bytes(32), 5, raw, (b"ticket",), (2, 3), 2).sign(b"", signer)


@pytest.mark.parametrize(("voters", "needed"), [(1, 0), (2, 0), (3, 1), (4, 1), (5, 2)])
def test_tickets_needed_are_the_voters_that_may_be_lost(voters: int, needed: int) -> None:
    assert tickets_needed(voters) == needed


def test_a_ticket_is_for_one_envelope_of_one_school_at_one_time(
    cluster_id: bytes, signer: SigningKey
) -> None:
    scope = cluster_id + envelope_hash(b"envelope")
    raw = Ticket(2, 1000).sign(scope, signer).raw
    ticket = Ticket.parse(raw)
    assert ticket == Ticket(2, 1000)
    assert ticket.verify(scope, signer.public)
    assert not ticket.verify(bytes(32) + envelope_hash(b"envelope"), signer.public)
    assert not ticket.verify(cluster_id + envelope_hash(b"other"), signer.public)
    assert not ticket.verify(scope, SigningKey.generate().public)
    assert not Ticket.parse(raw[:64] + encode(Ticket(2, 999))).verify(scope, signer.public)


@pytest.mark.parametrize(
    "fields", [(), (2,), (2, 3, 4), (True, 3), (2, False), (0, 3), (2, -1), (2, 1 << 63), 7]
)
def test_what_is_not_a_ticket_is_refused(fields: object) -> None:
    assert Ticket.parse(bytes(64) + encode((2, 3)))
    with pytest.raises(WireError):
        Ticket.parse(bytes(64) + encode(fields))


def test_a_receipt_is_kept_with_what_proves_its_file(signer: SigningKey) -> None:
    given, nonce = receipt(signer), bytes([6]) * 32
    page, look = WorkFile("web/index.html", 10, bytes([7]) * 32), WorkFile("web/look.css", 0, bytes(32))
    kept = FileReceipt.parse(encode(FileReceipt(given.raw, nonce, (page, look))))
    assert kept.signed == given
    assert kept.signed.verify(b"", signer.public)
    assert kept.commitment == file_commitment(nonce, (page, look))
    for others in (
        (page,),
        (look, page),
        (page, replace(look, name="web/other.css")),
        (page, replace(look, damaged=True)),
        (page, replace(look, executable=True)),
    ):
        assert kept.commitment != file_commitment(nonce, others)


@pytest.mark.parametrize("name", ["", "a\nb", "x" * 300, "gpj.\u202eexe", "\x1b[2J", "a\u2028b"])
def test_no_name_of_a_file_hides_what_it_is(name: str) -> None:
    assert decode(WorkFile, encode(WorkFile("Übung – 3 (נ).py", 1, bytes(32))))
    with pytest.raises(WireError):
        decode(WorkFile, encode(WorkFile(name, 1, bytes(32))))


@pytest.mark.parametrize("place", range(9))
def test_what_is_not_a_receipt_is_refused(place: int, signer: SigningKey) -> None:
    whole = receipt(signer)
    fields: list[object] = [getattr(whole, name) for name in Receipt.__struct_fields__]
    fields[place] = (1, "x") if isinstance(fields[place], tuple) else b"short" if place in (0, 3) else None
    for wrong in (fields, fields[:-1], [*fields, 1]):
        raw = whole.signature + encode(wrong)
        with pytest.raises(WireError):
            Receipt.parse(raw)
        with pytest.raises(WireError):
            FileReceipt.parse(encode(FileReceipt(raw, bytes(32), ())))


def test_the_short_code_is_the_submissions_own(signer: SigningKey) -> None:
    code = receipt(signer).code
    assert code == short_code(bytes(32), envelope(signer))
    assert len(code) == 9
    assert code[4] == "-"
    assert short_code(bytes(32), envelope(signer, kind=101)) != code
