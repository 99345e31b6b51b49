"""The helper that checks signatures ahead of apply: what it remembers is only ever a hint."""

import threading
from collections.abc import Iterator

import pytest

from lms_desktop.node.ledger import signatures
from lms_desktop.node.ledger.signatures import SignatureChecker
from lms_desktop.trust.envelope import COMMAND, ZERO, Envelope, entry_head, make_payload, payload_hash
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.trust.wire import encode

SCHOOL = random_bytes(32)
AUTHOR = 7


@pytest.fixture
def checker() -> Iterator[SignatureChecker]:
    made = SignatureChecker()
    yield made
    made.close()


def command(key: SigningKey, seq: int = 0, tickets: tuple[bytes, ...] = ()) -> bytes:
    lane = bytes(16)
    envelope = Envelope(AUTHOR, lane, seq, 1, encode(("x" * 300,))).sign(SCHOOL, key)
    return make_payload(envelope.raw, tickets)


def test_a_batch_is_checked_by_the_helper_with_the_keys_last_seen(checker: SignatureChecker) -> None:
    key, other = SigningKey.generate(), SigningKey.generate()
    checker.learn(AUTHOR, key.public)
    payloads = [command(other if seq % 3 == 0 else key, seq) for seq in range(64)]
    checker.prepare(SCHOOL, payloads)
    for seq, payload in enumerate(payloads):
        checked = checker.take(payload)
        assert checker.is_signed(SCHOOL, checked, key.public) == (seq % 3 != 0)


def test_the_key_of_the_day_decides_not_that_of_the_check(checker: SignatureChecker) -> None:
    old, new = SigningKey.generate(), SigningKey.generate()
    checker.learn(AUTHOR, old.public)
    payload = command(new)
    checker.prepare(SCHOOL, [payload])
    checked = checker.take(payload)
    assert checker.is_signed(SCHOOL, checked, new.public)
    assert not checker.is_signed(SCHOOL, checked, old.public)


def test_nothing_is_believed_of_an_author_whose_key_is_not_known(checker: SignatureChecker) -> None:
    payload = command(SigningKey.generate())
    checker.prepare(SCHOOL, [payload])
    checked = checker.take(payload)
    assert checked.tried == (b"", False)


@pytest.mark.parametrize("tickets", [(), (b"t" * 100,)])
def test_what_is_kept_has_the_hash_that_the_chain_needs(
    checker: SignatureChecker, tickets: tuple[bytes, ...]
) -> None:
    payload = command(SigningKey.generate(), tickets=tickets)
    for each in (
        payload,
        payload + b"\0",
        payload[:-1],
        b"",
        b"\x92",
        b"\x92\xc4\x00\x90",
        random_bytes(200),
    ):
        assert checker.take_apart(each).payload_hash == payload_hash(COMMAND, each)
        assert entry_head(ZERO, 1, 1, COMMAND, 0, each) is not None
    assert checker.take_apart(payload).tickets == tickets


def test_what_nobody_asks_for_again_is_forgotten(
    checker: SignatureChecker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(signatures, "MAX_WAITING", 3)
    payloads = [command(SigningKey.generate(), seq) for seq in range(5)]
    taken = [checker.take_apart(payload) for payload in payloads]
    assert checker.take_apart(payloads[4]) is taken[4]
    assert checker.take_apart(payloads[0]) is not taken[0]


def test_what_is_kept_is_bounded_in_bytes_too(
    checker: SignatureChecker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(signatures, "MAX_WAITING_BYTES", 1000)
    payloads = [command(SigningKey.generate(), seq) for seq in range(4)]
    taken = [checker.take_apart(payload) for payload in payloads]
    assert checker.take_apart(payloads[3]) is taken[3]
    checker.take(payloads[3])
    assert checker.take_apart(payloads[0]) is not taken[0]


def test_what_comes_early_takes_no_place_of_what_is_prepared(
    checker: SignatureChecker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(signatures, "MAX_WAITING", 3)
    key = SigningKey.generate()
    checker.learn(AUTHOR, key.public)
    due = command(key, 0)
    checker.prepare(SCHOOL, [due])
    prepared = checker.take_apart(due)
    for seq in range(1, 9):
        checker.take_apart(command(key, seq))
    assert checker.take_apart(due) is prepared
    assert checker.take(due) is prepared


def test_what_was_prepared_in_vain_is_forgotten_too(
    checker: SignatureChecker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(signatures, "MAX_WAITING", 3)
    payloads = [command(SigningKey.generate(), seq) for seq in range(5)]
    checker.prepare(SCHOOL, payloads[:3])
    taken = [checker.take_apart(payload) for payload in payloads]
    assert checker.take_apart(payloads[4]) is taken[4]
    assert checker.take_apart(payloads[0]) is not taken[0]


def test_a_helper_that_fails_decides_nothing_and_goes_on(
    checker: SignatureChecker, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = SigningKey.generate()
    checker.learn(AUTHOR, key.public)
    right = Envelope.verify
    here = threading.get_ident()

    def failing(self: Envelope, cluster_id: bytes, public: bytes) -> bool:
        if threading.get_ident() != here:
            raise MemoryError
        return right(self, cluster_id, public)

    monkeypatch.setattr(Envelope, "verify", failing)
    for seq in range(2):
        payload = command(key, seq)
        checker.prepare(SCHOOL, [payload])
        assert checker.is_signed(SCHOOL, checker.take(payload), key.public)
