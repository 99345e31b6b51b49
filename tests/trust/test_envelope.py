"""Command envelopes, payloads, erasure and the hash chains."""

import contextlib

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from lms_desktop.trust.envelope import (
    COMMAND_ENTRY_TYPE,
    MAX_ATTESTATIONS,
    MAX_ENVELOPE_BYTES,
    ZERO_HASH,
    Envelope,
    ErasedPayload,
    Tombstone,
    attestations_hash,
    command_hash,
    command_id_of,
    decode_payload,
    effects_hash,
    encode_payload,
    entry_head,
    envelope_hash,
    erase_payload,
    next_digest,
    next_head,
    payload_hash,
)
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.wire import WireError, encode

CLIENT_SESSION = bytes(range(16))
CLUSTER = bytes(32)
KEY = SigningKey(bytes([7]) * 32)


def make_envelope(body: tuple[object, ...] = (1, "a"), seq: int = 0, kind: int = 5) -> Envelope:
    return Envelope(3, CLIENT_SESSION, seq, kind, encode(body)).sign(CLUSTER, KEY)


def test_envelope_round_trips() -> None:
    envelope = make_envelope((1, "ä", b"\0", None, True, (2, (3,))), seq=9, kind=44)
    parsed = Envelope.parse(envelope.raw)
    assert parsed == envelope
    assert parsed.raw == envelope.raw
    assert (parsed.author, parsed.client_session, parsed.seq, parsed.kind) == (3, CLIENT_SESSION, 9, 44)
    assert parsed.body == encode((1, "ä", b"\0", None, True, (2, (3,))))
    assert parsed.verify(CLUSTER, KEY.public)


def test_signature_covers_cluster_key_and_every_field() -> None:
    envelope = make_envelope()
    assert not envelope.verify(bytes([1]) * 32, KEY.public), "another school"
    assert not envelope.verify(CLUSTER, SigningKey.generate().public), "another key"
    for altered in (
        replace(envelope, author=4),
        replace(envelope, client_session=bytes(16)),
        replace(envelope, seq=1),
        replace(envelope, kind=6),
        replace(envelope, body=encode((1, "b"))),
    ):
        assert not Envelope.parse(envelope.signature + encode(altered)).verify(CLUSTER, KEY.public)


@given(st.data())
@settings(max_examples=200)
def test_single_bit_flip_is_detected(data: st.DataObject) -> None:
    raw = bytearray(make_envelope((1, "text", b"bytes")).raw)
    bit = data.draw(st.integers(0, len(raw) * 8 - 1))
    raw[bit // 8] ^= 1 << bit % 8
    with contextlib.suppress(WireError):
        assert not Envelope.parse(bytes(raw)).verify(CLUSTER, KEY.public)


@given(st.binary(max_size=300))
def test_arbitrary_bytes_raise_only_wire_error(data: bytes) -> None:
    with contextlib.suppress(WireError):
        Envelope.parse(data)
    with contextlib.suppress(WireError):
        decode_payload(data)
    assert len(payload_hash(COMMAND_ENTRY_TYPE, data)) == 32


VALID_FIELDS = (3, CLIENT_SESSION, 0, 5, encode(()))


@pytest.mark.parametrize(
    "fields",
    [
        VALID_FIELDS[:-1],
        (*VALID_FIELDS, 1),
        (True, *VALID_FIELDS[1:]),
        ("3", *VALID_FIELDS[1:]),
        (0, *VALID_FIELDS[1:]),
        (None, *VALID_FIELDS[1:]),
        (1 << 63, *VALID_FIELDS[1:]),
        (3, CLIENT_SESSION[:-1], *VALID_FIELDS[2:]),
        (3, "x" * 16, *VALID_FIELDS[2:]),
        (3, CLIENT_SESSION, -1, *VALID_FIELDS[3:]),
        (3, CLIENT_SESSION, 0, -1, *VALID_FIELDS[4:]),
        (3, CLIENT_SESSION, 0, 5, "body"),
        (3, CLIENT_SESSION, 0, 5, ()),
        (3, CLIENT_SESSION, 0, 5, None),
    ],
)
def test_malformed_envelope_is_rejected(fields: tuple[object, ...]) -> None:
    assert Envelope.parse(bytes(64) + encode(VALID_FIELDS))
    with pytest.raises(WireError):
        Envelope.parse(bytes(64) + encode(fields))


def test_truncated_signature_is_rejected() -> None:
    for raw in (b"", bytes(63), make_envelope().raw[1:]):
        with pytest.raises(WireError):
            Envelope.parse(raw)


def test_envelope_is_limited_to_64_kib() -> None:
    max_body = MAX_ENVELOPE_BYTES - len(make_envelope((b"x" * 60_000,)).raw) + 60_000
    assert len(make_envelope((b"x" * max_body,)).raw) == MAX_ENVELOPE_BYTES
    with pytest.raises(WireError, match="limit"):
        make_envelope((b"x" * (max_body + 1),))
    with pytest.raises(WireError, match="limit"):
        Envelope.parse(bytes(MAX_ENVELOPE_BYTES + 1))
    with pytest.raises(WireError):
        encode_payload(bytes(MAX_ENVELOPE_BYTES + 1))


def test_payload_round_trips_within_limits() -> None:
    raw = make_envelope().raw
    assert decode_payload(encode_payload(raw)) == (raw, ())
    assert decode_payload(encode_payload(raw, [b"t1", b"t2"])) == (raw, (b"t1", b"t2"))
    with pytest.raises(WireError):
        encode_payload(raw, [b"t"] * (MAX_ATTESTATIONS + 1))
    with pytest.raises(WireError):
        encode_payload(raw, [b"t" * 200])


@pytest.mark.parametrize(
    "value",
    [
        (),
        (b"",),
        (b"", (), ()),
        ("", ()),
        (b"", b""),
        (b"", (1,)),
        (b"", (b"t" * 200,)),
        (b"", (b"",) * 17),
        5,
    ],
)
def test_malformed_payload_is_hashed_as_opaque_bytes(value: object) -> None:
    payload = encode(value)
    with pytest.raises(WireError):
        decode_payload(payload)
    assert payload_hash(COMMAND_ENTRY_TYPE, payload) == payload_hash(0, payload)


TOMBSTONE = Tombstone(b"body", ((2, 1_700_000_000_000),))


def test_erasure_preserves_payload_hash() -> None:
    envelope, attestations = make_envelope(), (b"ticket",)
    payload = encode_payload(envelope.raw, attestations)
    hashes = envelope_hash(envelope.raw), attestations_hash(attestations)
    assert payload_hash(COMMAND_ENTRY_TYPE, payload) == command_hash(command_id_of(envelope), *hashes)
    for tombstone in (TOMBSTONE, None):
        erased = erase_payload(payload, 7, b"e" * 32, tombstone)
        encoded = encode(erased)
        assert payload_hash(COMMAND_ENTRY_TYPE, encoded) == payload_hash(COMMAND_ENTRY_TYPE, payload)
        assert ErasedPayload.parse(encoded) == erased
        assert (erased.envelope_hash, erased.attestations_hash) == hashes
        assert (erased.author, erased.client_session, erased.seq, erased.kind) == (3, CLIENT_SESSION, 0, 5)
        assert envelope.body not in encoded
        assert envelope.signature not in encoded
    assert ErasedPayload.parse(payload) is None


@pytest.mark.parametrize("field_index", range(10))
def test_malformed_erased_payload_is_not_parsed(field_index: int) -> None:
    fields = list(
        msgspec.msgpack.decode(
            encode(erase_payload(encode_payload(make_envelope().raw), 7, b"e" * 32, TOMBSTONE))
        )
    )
    fields[field_index] = True
    payload = encode(fields)
    assert ErasedPayload.parse(payload) is None
    assert payload_hash(COMMAND_ENTRY_TYPE, payload) == payload_hash(0, payload)


def test_only_commands_can_be_erased() -> None:
    with pytest.raises(WireError):
        erase_payload(b"noise", 0, b"e" * 32, None)


def test_head_covers_previous_head_and_every_entry_field() -> None:
    payload = encode_payload(make_envelope().raw)
    head = entry_head(ZERO_HASH, 2, 3, COMMAND_ENTRY_TYPE, 1_700_000_000_000, payload)
    assert head == next_head(
        ZERO_HASH, 2, 3, COMMAND_ENTRY_TYPE, 1_700_000_000_000, payload_hash(COMMAND_ENTRY_TYPE, payload)
    )
    others = {
        entry_head(b"\1" * 32, 2, 3, COMMAND_ENTRY_TYPE, 1_700_000_000_000, payload),
        entry_head(ZERO_HASH, 3, 3, COMMAND_ENTRY_TYPE, 1_700_000_000_000, payload),
        entry_head(ZERO_HASH, 2, 4, COMMAND_ENTRY_TYPE, 1_700_000_000_000, payload),
        entry_head(ZERO_HASH, 2, 3, 0, 1_700_000_000_000, payload),
        entry_head(ZERO_HASH, 2, 3, COMMAND_ENTRY_TYPE, 1_700_000_000_001, payload),
        entry_head(
            ZERO_HASH,
            2,
            3,
            COMMAND_ENTRY_TYPE,
            1_700_000_000_000,
            encode_payload(make_envelope().raw, [b"t"]),
        ),
    }
    assert len(others) == 6
    assert head not in others


def test_state_digest_covers_code_effects_and_signature() -> None:
    digest = next_digest(ZERO_HASH, 5, 0, effects_hash((1, "a"), b"s" * 64))
    assert digest != next_digest(ZERO_HASH, 5, 1, effects_hash((1, "a"), b"s" * 64))
    assert digest != next_digest(ZERO_HASH, 5, 0, effects_hash((1, "b"), b"s" * 64))
    assert digest != next_digest(ZERO_HASH, 5, 0, effects_hash((1, "a"), b"t" * 64))
    assert digest != next_digest(ZERO_HASH, 6, 0, effects_hash((1, "a"), b"s" * 64))
