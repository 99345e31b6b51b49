"""Receipt verification: forgery detection and the durability threshold."""

import dataclasses
from collections.abc import Callable, Sequence

import pytest
from msgspec.structs import replace

from lms_desktop.school.submissions.receipt_verification import (
    ReceiptState,
    ReceiptVerification,
    RecordedEntry,
    VerificationContext,
    verify_receipt,
)
from lms_desktop.school.submissions.submissions import Submission, SubmissionWithdraw
from lms_desktop.trust.envelope import Envelope, envelope_hash
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.receipts import FileEntry, Receipt, StorageAttestation, file_commitment
from lms_desktop.wire import encode
from tests.school.world import fake_encrypted_item

CLUSTER = bytes(range(32))
HEAD = bytes([8]) * 32
TIMESTAMP = 1_700_000_000_000
STUDENT, ORIGIN = 9, 4  # the author, and the machine from which they submit
KEYS = {number: SigningKey(bytes([number]) * 32) for number in range(1, 12)}
COMMITMENT = file_commitment(bytes([6]) * 32, [FileEntry("my work.pdf", 5, bytes(32))])


def envelope(seq: int = 0) -> bytes:
    command = Submission(7, None, ORIGIN, TIMESTAMP, bytes(32), 9, COMMITMENT, fake_encrypted_item(student=1))
    return _signed(Submission.KIND, command.body(), seq)


def _signed(kind: int, body: bytes, seq: int = 0) -> bytes:
    return Envelope(STUDENT, bytes(16), seq, kind, body).sign(CLUSTER, KEYS[STUDENT]).raw


def keys(principal: int) -> Sequence[bytes]:
    return (KEYS[principal].public,) if principal in KEYS else ()


def make_receipt(
    attestations: Sequence[int] = (2, 3),
    voters: Sequence[int] = (2, 3, 5),
    signer: int = 2,
    sent: bytes | None = None,
) -> Receipt:
    raw = sent or envelope()
    scope = CLUSTER + envelope_hash(raw)
    signed = tuple(
        StorageAttestation(storage_node, TIMESTAMP - 1000).sign(scope, KEYS[storage_node]).raw
        for storage_node in attestations
    )
    return Receipt(CLUSTER, 1, 77, HEAD, TIMESTAMP, raw, signed, tuple(voters), signer).sign(
        b"", KEYS[signer]
    )


def entry(sent: bytes, *, head: bytes = HEAD, timestamp: int = TIMESTAMP, code: int = 0) -> RecordedEntry:
    """Return the ledger's record of this envelope."""
    return RecordedEntry(head, timestamp, code, envelope_hash(sent))


RECORDED_ENTRY = entry(envelope())


def check(
    receipt: Receipt,
    *,
    cluster_id: bytes = CLUSTER,
    voters: Sequence[Sequence[int]] = ((2, 3, 5),),
    recorded: RecordedEntry | None = RECORDED_ENTRY,
    lookup_keys: Callable[[int], Sequence[bytes]] = keys,
    machines: Sequence[int] = (2, 3, ORIGIN, 5, 6, 7),
    commitment: bytes | None = COMMITMENT,
) -> ReceiptVerification:
    return verify_receipt(
        receipt, VerificationContext(cluster_id, lookup_keys, machines, voters, recorded), commitment
    )


def failed_checks(result: ReceiptVerification) -> set[str]:
    return {step.name for step in result.checks if step.passed is False}


def test_valid_receipt_is_durable_and_lists_its_storage_nodes() -> None:
    result = check(make_receipt())
    assert result.state is ReceiptState.DURABLE
    assert failed_checks(result) == set()
    assert result.storage_nodes == (2, 3)


@pytest.mark.parametrize(
    ("voters", "attestations", "holders", "state"),
    [
        ((2, 3, 5), (2, 3), (2, 3), ReceiptState.DURABLE),
        ((2, 3, 5), (2,), (2, 3), ReceiptState.ACCEPTED),
        ((2, 3, 5), (2, 3), (2,), ReceiptState.ACCEPTED),
        ((2, 3, 5), (), (2, 3), ReceiptState.INVALID),
        ((2, 3, 5), (2, ORIGIN), (2, 3), ReceiptState.ACCEPTED),
        ((2, 3, ORIGIN), (2, 3), (2, ORIGIN), ReceiptState.ACCEPTED),
        ((2, 3, 5), (2, 3), (2, 7), ReceiptState.ACCEPTED),
        ((2, 3, 5, 6, 7), (2, 3), (2, 3, 5), ReceiptState.ACCEPTED),
        ((2, 3, 5, 6, 7), (2, 3, 5), (2, 3, 5), ReceiptState.DURABLE),
        ((2,), (), (2,), ReceiptState.ACCEPTED),
        ((2,), (2, 3), (2,), ReceiptState.ACCEPTED),
    ],
)
def test_durable_state_requires_enough_copies_besides_the_origin(
    voters: Sequence[int], attestations: Sequence[int], holders: Sequence[int], state: ReceiptState
) -> None:
    assert check(make_receipt(attestations, holders), voters=[voters]).state is state


def altered(**fields: object) -> Receipt:
    """Return a receipt with modified fields and the original signature."""
    genuine = make_receipt()
    return Receipt.parse(genuine.signature + encode(replace(genuine, **fields)))


def test_altering_any_field_invalidates_the_receipt() -> None:
    receipt = make_receipt()
    forgeries = {
        "school": altered(cluster_id=bytes(32)),
        "voter": altered(timestamp=receipt.timestamp - 3_600_000),
        "author": altered(envelope=receipt.envelope[:-1] + bytes([receipt.envelope[-1] ^ 1])),
        "attestations": altered(attestations=(b"garbage",)),
        "ledger": altered(head=bytes(32)),
    }
    for name, forgery in forgeries.items():
        result = check(forgery)
        assert result.state is ReceiptState.INVALID, name
        assert name in failed_checks(result)
    for forgery in (
        altered(index=78),
        altered(epoch=2),
        altered(voters=(2, 3, 5, 6)),
        altered(attestations=receipt.attestations[:1]),
        altered(envelope=b""),
        Receipt.parse(bytes(64) + receipt.raw[64:]),
    ):
        assert check(forgery).state is ReceiptState.INVALID


def test_receipt_is_bound_to_its_files() -> None:
    other = check(
        make_receipt(), commitment=file_commitment(bytes([6]) * 32, [FileEntry("other.pdf", 5, bytes(32))])
    )
    assert failed_checks(other) == {"files"}
    assert check(make_receipt(), commitment=None).state is ReceiptState.DURABLE, "the file check is optional"


def test_signed_receipt_must_match_the_ledger_entry() -> None:
    """A malicious voter could sign a false time, a rejected command or a different entry."""
    genuine = make_receipt()
    for recorded in (
        entry(envelope(), timestamp=TIMESTAMP + 3_600_000),
        entry(envelope(), code=42),
        entry(envelope(seq=1)),
        entry(envelope(), head=bytes(32)),
    ):
        result = check(genuine, recorded=recorded)
        assert result.state is ReceiptState.INVALID
        assert failed_checks(result) == {"ledger"}


def test_voter_added_later_can_sign_a_durable_receipt() -> None:
    later = make_receipt(signer=3, voters=(2, 3, 5))
    assert check(later, voters=[(2,), (2, 3), (2, 3, 5)]).state is ReceiptState.DURABLE
    assert check(make_receipt(signer=2), voters=[(2,)]).state is ReceiptState.ACCEPTED
    assert "voter" in failed_checks(check(later, voters=[(2,)]))


def test_attestations_must_come_from_known_machines() -> None:
    assert "attestations" in failed_checks(check(make_receipt(attestations=(2, STUDENT))))
    assert "attestations" in failed_checks(check(make_receipt(), machines=(2,)))


def test_signer_must_be_a_voter() -> None:
    assert "voter" in failed_checks(check(make_receipt(signer=6)))
    assert "voter" in failed_checks(check(make_receipt(), lookup_keys=lambda principal: ()))


def test_envelope_must_contain_a_submission() -> None:
    withdrawn = _signed(SubmissionWithdraw.KIND, encode(SubmissionWithdraw(5).body()))
    assert {"author", "files"} <= failed_checks(check(make_receipt(sent=withdrawn)))


def test_ledger_check_is_inconclusive_if_the_entry_is_not_replicated_yet() -> None:
    result = check(make_receipt(), recorded=None)
    assert result.state is ReceiptState.DURABLE
    assert [s.passed for s in result.checks if s.name == "ledger"] == [None]


def test_previous_author_key_is_accepted() -> None:
    def renewed(principal: int) -> Sequence[bytes]:
        return (SigningKey.generate().public, *keys(principal))

    assert check(make_receipt(), lookup_keys=renewed).state is ReceiptState.DURABLE


def test_receipt_for_a_submission_lost_in_a_restore_is_reported_as_lost() -> None:
    """Epoch 2 starts at index 60, and the receipt is for index 77 of epoch 1."""
    recorded = entry(envelope(), head=bytes(32))
    facts = VerificationContext(CLUSTER, keys, (2, 3, ORIGIN, 5), [(2, 3, 5), (9,)], recorded, (1, 60))
    result = verify_receipt(make_receipt(), facts, COMMITMENT)
    assert result.state is ReceiptState.LOST
    assert any("earlier point (entry 59)" in step.text for step in result.checks)
    forged = altered(timestamp=TIMESTAMP + 1)
    assert verify_receipt(forged, facts, COMMITMENT).state is ReceiptState.INVALID


def test_receipt_from_an_earlier_epoch_stays_valid() -> None:
    facts = VerificationContext(
        CLUSTER, keys, (2, 3, ORIGIN, 5), [(2, 3, 5), (9,)], entry(envelope()), (1, 90)
    )
    result = verify_receipt(make_receipt(), facts, COMMITMENT)
    assert result.state is ReceiptState.DURABLE
    assert any("version 1" in step.text for step in result.checks)


def test_receipt_beyond_the_quorum_confirmed_log_is_invalid() -> None:
    """The result is inconclusive without a quorum, or for an unknown epoch."""
    facts = VerificationContext(CLUSTER, keys, (2, 3, ORIGIN, 5), [(2, 3, 5)], None, (1,))
    assert verify_receipt(make_receipt(), facts, COMMITMENT).state is not ReceiptState.INVALID
    confirmed = dataclasses.replace(facts, complete=True)
    result = verify_receipt(make_receipt(), confirmed, COMMITMENT)
    assert result.state is ReceiptState.INVALID
    assert any("up to date and do not contain entry 77" in step.text for step in result.checks)
    assert confirmed.is_conclusive(1)
    assert not confirmed.is_conclusive(2)
    assert not facts.is_conclusive(1)
