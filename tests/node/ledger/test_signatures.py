"""Background signature verification, whose results are only hints."""

import threading
from collections.abc import Iterator

import pytest

from lms_desktop.node.ledger import signatures
from lms_desktop.node.ledger.signatures import SignatureVerifier
from lms_desktop.trust.envelope import (
    COMMAND_ENTRY_TYPE,
    ZERO_HASH,
    Envelope,
    encode_payload,
    entry_head,
    payload_hash,
)
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.wire import encode

SCHOOL = random_bytes(32)
AUTHOR = 7


@pytest.fixture
def verifier() -> Iterator[SignatureVerifier]:
    instance = SignatureVerifier()
    yield instance
    instance.close()


def command(key: SigningKey, seq: int = 0, attestations: tuple[bytes, ...] = ()) -> bytes:
    client_session = bytes(16)
    envelope = Envelope(AUTHOR, client_session, seq, 1, encode(("x" * 300,))).sign(SCHOOL, key)
    return encode_payload(envelope.raw, attestations)


def test_batch_is_verified_with_last_known_keys(verifier: SignatureVerifier) -> None:
    key, other = SigningKey.generate(), SigningKey.generate()
    verifier.remember_key(AUTHOR, key.public)
    payloads = [command(other if seq % 3 == 0 else key, seq) for seq in range(64)]
    verifier.prepare(SCHOOL, payloads)
    for seq, payload in enumerate(payloads):
        parsed = verifier.pop(payload)
        assert verifier.is_signed(SCHOOL, parsed, key.public) == (seq % 3 != 0)


def test_current_key_overrides_the_cached_result(verifier: SignatureVerifier) -> None:
    old, new = SigningKey.generate(), SigningKey.generate()
    verifier.remember_key(AUTHOR, old.public)
    payload = command(new)
    verifier.prepare(SCHOOL, [payload])
    parsed = verifier.pop(payload)
    assert verifier.is_signed(SCHOOL, parsed, new.public)
    assert not verifier.is_signed(SCHOOL, parsed, old.public)


def test_unknown_author_is_left_unverified(verifier: SignatureVerifier) -> None:
    payload = command(SigningKey.generate())
    verifier.prepare(SCHOOL, [payload])
    parsed = verifier.pop(payload)
    assert parsed.verification == (b"", False)


@pytest.mark.parametrize("attestations", [(), (b"t" * 100,)])
def test_cached_payload_hash_matches_the_hash_chain(
    verifier: SignatureVerifier, attestations: tuple[bytes, ...]
) -> None:
    payload = command(SigningKey.generate(), attestations=attestations)
    for candidate in (
        payload,
        payload + b"\0",
        payload[:-1],
        b"",
        b"\x92",
        b"\x92\xc4\x00\x90",
        random_bytes(200),
    ):
        assert verifier.parse(candidate).payload_hash == payload_hash(COMMAND_ENTRY_TYPE, candidate)
        assert entry_head(ZERO_HASH, 1, 1, COMMAND_ENTRY_TYPE, 0, candidate) is not None
    assert verifier.parse(payload).attestations == attestations


def test_cache_is_limited_by_count(verifier: SignatureVerifier, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(signatures, "MAX_CACHED_PAYLOADS", 3)
    payloads = [command(SigningKey.generate(), seq) for seq in range(5)]
    cached = [verifier.parse(payload) for payload in payloads]
    assert verifier.parse(payloads[4]) is cached[4]
    assert verifier.parse(payloads[0]) is not cached[0]


def test_cache_is_limited_by_size(verifier: SignatureVerifier, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(signatures, "MAX_CACHED_BYTES", 1000)
    payloads = [command(SigningKey.generate(), seq) for seq in range(4)]
    cached = [verifier.parse(payload) for payload in payloads]
    assert verifier.parse(payloads[3]) is cached[3]
    verifier.pop(payloads[3])
    assert verifier.parse(payloads[0]) is not cached[0]


def test_unprepared_payloads_are_evicted_first(
    verifier: SignatureVerifier, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(signatures, "MAX_CACHED_PAYLOADS", 3)
    key = SigningKey.generate()
    verifier.remember_key(AUTHOR, key.public)
    due = command(key, 0)
    verifier.prepare(SCHOOL, [due])
    prepared = verifier.parse(due)
    for seq in range(1, 9):
        verifier.parse(command(key, seq))
    assert verifier.parse(due) is prepared
    assert verifier.pop(due) is prepared


def test_prepared_payloads_are_evicted_if_never_used(
    verifier: SignatureVerifier, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(signatures, "MAX_CACHED_PAYLOADS", 3)
    payloads = [command(SigningKey.generate(), seq) for seq in range(5)]
    verifier.prepare(SCHOOL, payloads[:3])
    cached = [verifier.parse(payload) for payload in payloads]
    assert verifier.parse(payloads[4]) is cached[4]
    assert verifier.parse(payloads[0]) is not cached[0]


def test_background_failure_falls_back_to_synchronous_check(
    verifier: SignatureVerifier, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = SigningKey.generate()
    verifier.remember_key(AUTHOR, key.public)
    real_verify = Envelope.verify
    main_thread = threading.get_ident()

    def failing(self: Envelope, cluster_id: bytes, public: bytes) -> bool:
        if threading.get_ident() != main_thread:
            raise MemoryError
        return real_verify(self, cluster_id, public)

    monkeypatch.setattr(Envelope, "verify", failing)
    for seq in range(2):
        payload = command(key, seq)
        verifier.prepare(SCHOOL, [payload])
        assert verifier.is_signed(SCHOOL, verifier.pop(payload), key.public)
