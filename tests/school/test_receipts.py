"""Whether a receipt is true: each lie is named, and safe means what it says."""

import dataclasses
from collections.abc import Callable, Sequence

import pytest
from msgspec.structs import replace

from lms_desktop.school.receipts import (
    CheckedReceipt,
    LedgerFacts,
    ReceiptState,
    RecordedEntry,
    check_receipt,
)
from lms_desktop.school.submissions import Submission, SubmissionWithdraw
from lms_desktop.trust.envelope import Envelope, envelope_hash
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.receipts import Receipt, Ticket, WorkFile, file_commitment
from lms_desktop.trust.wire import encode
from tests.school.world import sealed

CLUSTER = bytes(range(32))
HEAD = bytes([8]) * 32
STAMP = 1_700_000_000_000
STUDENT, SEAT = 9, 4  # the author, and the machine from which they submit
KEYS = {number: SigningKey(bytes([number]) * 32) for number in range(1, 12)}
COMMITMENT = file_commitment(bytes([6]) * 32, [WorkFile("my work.pdf", 5, bytes(32))])


def envelope(seq: int = 0) -> bytes:
    command = Submission(7, None, SEAT, STAMP, bytes(32), 9, COMMITMENT, sealed(student=1))
    return _signed(Submission.KIND, command.body(), seq)


def _signed(kind: int, body: bytes, seq: int = 0) -> bytes:
    return Envelope(STUDENT, bytes(16), seq, kind, body).sign(CLUSTER, KEYS[STUDENT]).raw


def keys(principal: int) -> Sequence[bytes]:
    return (KEYS[principal].public,) if principal in KEYS else ()


def make(
    tickets: Sequence[int] = (2, 3),
    voters: Sequence[int] = (2, 3, 5),
    signer: int = 2,
    sent: bytes | None = None,
) -> Receipt:
    raw = sent or envelope()
    scope = CLUSTER + envelope_hash(raw)
    given = tuple(Ticket(keeper, STAMP - 1000).sign(scope, KEYS[keeper]).raw for keeper in tickets)
    return Receipt(CLUSTER, 1, 77, HEAD, STAMP, raw, given, tuple(voters), signer).sign(b"", KEYS[signer])


def entry(sent: bytes, *, head: bytes = HEAD, stamp: int = STAMP, code: int = 0) -> RecordedEntry:
    """What a ledger has where this envelope took its place."""
    return RecordedEntry(head, stamp, code, envelope_hash(sent))


AT = entry(envelope())


def check(
    receipt: Receipt,
    *,
    cluster_id: bytes = CLUSTER,
    voters: Sequence[Sequence[int]] = ((2, 3, 5),),
    at: RecordedEntry | None = AT,
    known: Callable[[int], Sequence[bytes]] = keys,
    machines: Sequence[int] = (2, 3, SEAT, 5, 6, 7),
    commitment: bytes | None = COMMITMENT,
) -> CheckedReceipt:
    return check_receipt(receipt, LedgerFacts(cluster_id, known, machines, voters, at), commitment)


def false_statements(verdict: CheckedReceipt) -> set[str]:
    return {statement.name for statement in verdict.statements if statement.holds is False}


def test_a_true_receipt_is_safe_and_says_who_holds_it() -> None:
    verdict = check(make())
    assert verdict.state is ReceiptState.SAFE
    assert false_statements(verdict) == set()
    assert verdict.keepers == (2, 3)


@pytest.mark.parametrize(
    ("voters", "tickets", "holders", "state"),
    [
        ((2, 3, 5), (2, 3), (2, 3), ReceiptState.SAFE),
        ((2, 3, 5), (2,), (2, 3), ReceiptState.ACCEPTED),
        ((2, 3, 5), (2, 3), (2,), ReceiptState.ACCEPTED),
        ((2, 3, 5), (), (2, 3), ReceiptState.FALSE),
        ((2, 3, 5), (2, SEAT), (2, 3), ReceiptState.ACCEPTED),
        ((2, 3, SEAT), (2, 3), (2, SEAT), ReceiptState.ACCEPTED),
        ((2, 3, 5), (2, 3), (2, 7), ReceiptState.ACCEPTED),
        ((2, 3, 5, 6, 7), (2, 3), (2, 3, 5), ReceiptState.ACCEPTED),
        ((2, 3, 5, 6, 7), (2, 3, 5), (2, 3, 5), ReceiptState.SAFE),
        ((2,), (), (2,), ReceiptState.ACCEPTED),
        ((2,), (2, 3), (2,), ReceiptState.ACCEPTED),
    ],
)
def test_safe_survives_the_seat_and_a_voter_less(
    voters: Sequence[int], tickets: Sequence[int], holders: Sequence[int], state: ReceiptState
) -> None:
    assert check(make(tickets, holders), voters=[voters]).state is state


def altered(**fields: object) -> Receipt:
    """A receipt with other fields under the old signature."""
    honest = make()
    return Receipt.parse(honest.signature + encode(replace(honest, **fields)))


def test_each_altered_field_makes_a_statement_false() -> None:
    receipt = make()
    lies = {
        "school": altered(cluster_id=bytes(32)),
        "voter": altered(stamp=receipt.stamp - 3_600_000),
        "author": altered(envelope=receipt.envelope[:-1] + bytes([receipt.envelope[-1] ^ 1])),
        "tickets": altered(tickets=(b"garbage",)),
        "ledger": altered(head=bytes(32)),
    }
    for name, lie in lies.items():
        verdict = check(lie)
        assert verdict.state is ReceiptState.FALSE, name
        assert name in false_statements(verdict)
    for lie in (
        altered(index=78),
        altered(epoch=2),
        altered(voters=(2, 3, 5, 6)),
        altered(tickets=receipt.tickets[:1]),
        altered(envelope=b""),
        Receipt.parse(bytes(64) + receipt.raw[64:]),
    ):
        assert check(lie).state is ReceiptState.FALSE


def test_it_is_of_one_file() -> None:
    other = check(make(), commitment=file_commitment(bytes([6]) * 32, [WorkFile("other.pdf", 5, bytes(32))]))
    assert false_statements(other) == {"files"}
    assert check(make(), commitment=None).state is ReceiptState.SAFE, "who does not know the file cannot tell"


def test_a_voters_word_counts_only_for_what_the_ledger_has_there() -> None:
    """One hostile voter signs whatever it likes: of another time, of what was refused, of what stands
    elsewhere.
    """
    honest = make()
    for at in (
        entry(envelope(), stamp=STAMP + 3_600_000),
        entry(envelope(), code=42),
        entry(envelope(seq=1)),
        entry(envelope(), head=bytes(32)),
    ):
        verdict = check(honest, at=at)
        assert verdict.state is ReceiptState.FALSE
        assert false_statements(verdict) == {"ledger"}


def test_a_receipt_of_a_later_voter_counts_and_may_say_safe() -> None:
    later = make(signer=3, voters=(2, 3, 5))
    assert check(later, voters=[(2,), (2, 3), (2, 3, 5)]).state is ReceiptState.SAFE
    assert check(make(signer=2), voters=[(2,)]).state is ReceiptState.ACCEPTED
    assert "voter" in false_statements(check(later, voters=[(2,)]))


def test_tickets_of_whoever_is_no_machine_do_not_count() -> None:
    assert "tickets" in false_statements(check(make(tickets=(2, STUDENT))))
    assert "tickets" in false_statements(check(make(), machines=(2,)))


def test_who_is_no_voter_signs_no_receipt() -> None:
    assert "voter" in false_statements(check(make(signer=6)))
    assert "voter" in false_statements(check(make(), known=lambda principal: ()))


def test_another_kind_of_command_is_no_submission() -> None:
    withdrawn = _signed(SubmissionWithdraw.KIND, encode(SubmissionWithdraw(5).body()))
    assert {"author", "files"} <= false_statements(check(make(sent=withdrawn)))


def test_a_ledger_that_does_not_reach_it_cannot_tell_and_does_not_deny() -> None:
    verdict = check(make(), at=None)
    assert verdict.state is ReceiptState.SAFE
    assert [s.holds for s in verdict.statements if s.name == "ledger"] == [None]


def test_an_earlier_key_of_the_author_still_counts() -> None:
    def renewed(principal: int) -> Sequence[bytes]:
        return (SigningKey.generate().public, *keys(principal))

    assert check(make(), known=renewed).state is ReceiptState.SAFE


def test_a_receipt_of_work_that_a_restore_lost_stays_a_claim_to_honour() -> None:
    """Epoch 2 began at entry 60; the receipt is of epoch 1, entry 77."""
    here = entry(envelope(), head=bytes(32))
    known = LedgerFacts(CLUSTER, keys, (2, 3, SEAT, 5), [(2, 3, 5), (9,)], here, (1, 60))
    verdict = check_receipt(make(), known, COMMITMENT)
    assert verdict.state is ReceiptState.LOST
    assert any("restarted from entry 59" in statement.text for statement in verdict.statements)
    forged = altered(stamp=STAMP + 1)
    assert check_receipt(forged, known, COMMITMENT).state is ReceiptState.FALSE


def test_a_receipt_from_before_a_restore_is_true_after_it_and_names_its_epoch() -> None:
    known = LedgerFacts(CLUSTER, keys, (2, 3, SEAT, 5), [(2, 3, 5), (9,)], entry(envelope()), (1, 90))
    verdict = check_receipt(make(), known, COMMITMENT)
    assert verdict.state is ReceiptState.SAFE
    assert any("epoch 1" in statement.text for statement in verdict.statements)


def test_a_receipt_of_an_entry_that_a_majority_does_not_have_is_false() -> None:
    """Without a majority nobody can tell, nor can they of an epoch that is unknown there."""
    known = LedgerFacts(CLUSTER, keys, (2, 3, SEAT, 5), [(2, 3, 5)], None, (1,))
    assert check_receipt(make(), known, COMMITMENT).state is not ReceiptState.FALSE
    whole = dataclasses.replace(known, complete=True)
    verdict = check_receipt(make(), whole, COMMITMENT)
    assert verdict.state is ReceiptState.FALSE
    assert any("ends before entry 77, as a majority" in statement.text for statement in verdict.statements)
    assert whole.reaches(1)
    assert not whole.reaches(2)
    assert not known.reaches(1)
