"""Signed command envelopes, their erased form, and the log's hash chains.

    envelope     a signed record: author, client session, seq, kind, body
    payload      the content of a command's log entry: the envelope and its storage attestations
    H(payload)   BLAKE2b("LMS/v1/payload\\0" + H(envelope) + H(attestations) + command ID).
                 An erased entry keeps these inputs, so the chain can still be verified.
    head         commits to the order: BLAKE2b("LMS/v1/head\\0" + previous head + index u64 +
                 term u64 + type u8 + timestamp i64 + H(payload))
    digest       commits to the results: BLAKE2b("LMS/v1/digest\\0" + previous digest +
                 index u64 + code i64 + H(effects))
    H(effects)   BLAKE2b("LMS/v1/effects\\0" + envelope signature + effects). The signature is a salt:
                 once the envelope is erased, a guess at its effects cannot be confirmed.

Hashes are 32 bytes and integers are big-endian. The head and the digest start as 32 zero bytes.
"""

import struct
from collections.abc import Sequence
from typing import Annotated, Final, Self

from msgspec import Meta

from lms_desktop.trust.primitives import HASH_BYTES, SIGNATURE_BYTES, domain_tag, tagged_hash
from lms_desktop.trust.signed import SignedRecord
from lms_desktop.wire import Count, Hash, Int64, Number, Record, WireError, decode, encode

CLIENT_SESSION_BYTES: Final = 16
MAX_ENVELOPE_BYTES: Final = 64 * 1024
MAX_ATTESTATIONS: Final = 16
MAX_ATTESTATION_BYTES: Final = 128
MAX_PAYLOAD_BYTES: Final = MAX_ENVELOPE_BYTES + MAX_ATTESTATIONS * (MAX_ATTESTATION_BYTES + 3) + 16
COMMAND_ENTRY_TYPE: Final = 1  # carries a `Payload`; other entry types are hashed as opaque bytes
ZERO_HASH: Final = bytes(HASH_BYTES)

_ENVELOPE_TAG = domain_tag("envelope")
_ATTESTATIONS_TAG = domain_tag("tickets")
_PAYLOAD_TAG = domain_tag("payload")
_OPAQUE_TAG = domain_tag("opaque")
_HEAD_TAG = domain_tag("head")
_DIGEST_TAG = domain_tag("digest")
_EFFECTS_TAG = domain_tag("effects")
_NO_ATTESTATIONS_HASH = tagged_hash(_ATTESTATIONS_TAG, encode(()))
_ERASED_PREFIX = b"\x9a\xc0"  # msgpack array of ten starting with nil, which no payload does
_pack_entry_header = struct.Struct(">QQBq").pack
_pack_outcome = struct.Struct(">Qq").pack

ClientSessionId = Annotated[bytes, Meta(min_length=CLIENT_SESSION_BYTES, max_length=CLIENT_SESSION_BYTES)]
SignedAttestation = Annotated[bytes, Meta(max_length=MAX_ATTESTATION_BYTES)]
"""A raw `StorageAttestation` or `ArrivalProof`."""
Attestations = Annotated[tuple[SignedAttestation, ...], Meta(max_length=MAX_ATTESTATIONS)]


class Envelope(SignedRecord):
    """A command signed by its author.

    Attributes:
        author: ID of the principal who signed it.
        client_session: 16 random bytes, generated at each sign-in.
        seq: Sequence number within the client session, starting at 0.
        kind: Numeric command type.
        body: The encoded command. Decode it only after verifying the signature.
    """

    TAG = domain_tag("cmd")
    MAX_BYTES = MAX_ENVELOPE_BYTES

    author: Number
    client_session: ClientSessionId
    seq: Count
    kind: Count
    body: bytes


class Payload(Record):
    """The content of a command's log entry."""

    envelope: Annotated[bytes, Meta(max_length=MAX_ENVELOPE_BYTES)]
    attestations: Attestations


def encode_payload(envelope: bytes, attestations: Sequence[bytes] = ()) -> bytes:
    """Encode a signed envelope and its storage attestations as a log entry payload.

    Raises:
        WireError: A size limit is exceeded.
    """
    payload = encode(Payload(envelope, tuple(attestations)))
    decode_payload(payload)
    return payload


def decode_payload(payload: bytes) -> tuple[bytes, tuple[bytes, ...]]:
    """Decode a log entry payload into (raw envelope, raw attestations).

    Raises:
        WireError: The payload is malformed or erased.
    """
    decoded = decode(Payload, payload, limit=MAX_PAYLOAD_BYTES)
    return decoded.envelope, decoded.attestations


def envelope_hash(raw: bytes) -> bytes:
    """Return the hash by which storage attestations refer to a signed envelope."""
    return tagged_hash(_ENVELOPE_TAG, raw)


def attestations_hash(attestations: Sequence[bytes]) -> bytes:
    """Return the hash of a payload's raw storage attestations."""
    return (
        tagged_hash(_ATTESTATIONS_TAG, encode(tuple(attestations))) if attestations else _NO_ATTESTATIONS_HASH
    )


# --- Erased commands ---


class Tombstone(Record):
    """The minimum needed to replay a command after its content has been erased.

    Attributes:
        body: The encoded command with its content fields blanked.
        attestations: (machine, time in ms) of each attestation that was counted.
        arrival: The same for its arrival proof.
    """

    body: bytes
    attestations: Annotated[tuple[tuple[Number, Int64], ...], Meta(max_length=MAX_ATTESTATIONS)]
    arrival: tuple[Number, Int64] | None = None


class ErasedPayload(Record):
    """The record that replaces a command's payload when its content is erased.

    `code` and `effects` (a hash) record the command's result. H(payload) covers neither these nor the
    tombstone. They are authenticated by the state digest and by the effects of the purge that erased the
    entry.
    """

    marker: None
    author: Number
    client_session: ClientSessionId
    seq: Count
    kind: Count
    envelope_hash: Hash
    attestations_hash: Hash
    code: Int64
    effects: Hash
    tombstone: Tombstone | None

    @classmethod
    def parse(cls, payload: bytes) -> Self | None:
        """Decode an erased payload, or return None for any other bytes."""
        if not is_erased(payload):
            return None
        try:
            return decode(cls, payload, limit=MAX_PAYLOAD_BYTES)
        except WireError:
            return None


AnyCommand = Envelope | ErasedPayload
"""An intact or erased command. Both have an author, client session, sequence number and kind."""
CommandId = tuple[int, bytes, int, int]
"""(author, client session, sequence number, kind)."""


def is_erased(payload: bytes) -> bool:
    """Return whether a payload starts with the prefix of an `ErasedPayload`."""
    return payload.startswith(_ERASED_PREFIX)


def erase_payload(payload: bytes, code: int, effects: bytes, tombstone: Tombstone | None) -> ErasedPayload:
    """Return the erased form of a command's payload, which has the same `payload_hash`.

    Args:
        payload: The intact payload.
        code: The command's outcome code.
        effects: The hash of its effects.
        tombstone: The data needed to replay it, if it changed the tables.

    Raises:
        WireError: The payload is not a command.
    """
    raw, attestations = decode_payload(payload)
    command = Envelope.parse(raw)
    return ErasedPayload(
        None,
        command.author,
        command.client_session,
        command.seq,
        command.kind,
        envelope_hash(raw),
        attestations_hash(attestations),
        code,
        effects,
        tombstone,
    )


# --- Hash chains ---


def command_id_of(command: AnyCommand) -> CommandId:
    """Return a command's (author, client session, sequence number, kind)."""
    return command.author, command.client_session, command.seq, command.kind


def command_hash(command_id: CommandId, hash_of_envelope: bytes, hash_of_attestations: bytes) -> bytes:
    """Compute H(payload) from the parts of an already decoded command."""
    return tagged_hash(_PAYLOAD_TAG, hash_of_envelope, hash_of_attestations, encode(command_id))


def payload_hash(entry_type: int, payload: bytes) -> bytes:
    """Return H(payload) for any log entry. Anything but a valid command is hashed as opaque bytes."""
    if entry_type == COMMAND_ENTRY_TYPE:
        erased = ErasedPayload.parse(payload)
        if erased is not None:
            return command_hash(command_id_of(erased), erased.envelope_hash, erased.attestations_hash)
        try:
            raw, attestations = decode_payload(payload)
            return command_hash(
                command_id_of(Envelope.parse(raw)), envelope_hash(raw), attestations_hash(attestations)
            )
        except WireError:
            pass
    return tagged_hash(_OPAQUE_TAG, payload)


def next_head(
    head: bytes, index: int, term: int, entry_type: int, timestamp: int, hash_of_payload: bytes
) -> bytes:
    """Extend the log's hash chain by one entry, whose `timestamp` is Unix time in ms.

    Returns:
        The new head, or empty bytes if an integer is out of range, which indicates disk corruption.
    """
    try:
        header = _pack_entry_header(index, term, entry_type, timestamp)
    except struct.error:
        return b""
    return tagged_hash(_HEAD_TAG, head, header, hash_of_payload)


def entry_head(head: bytes, index: int, term: int, entry_type: int, timestamp: int, payload: bytes) -> bytes:
    """Hash a payload and return `next_head`. This is the chain function passed to the Raft core."""
    return next_head(head, index, term, entry_type, timestamp, payload_hash(entry_type, payload))


def effects_hash(effects: Sequence[object], signature: bytes = bytes(SIGNATURE_BYTES)) -> bytes:
    """Hash an entry's effects, salted with its envelope's signature (zeros if it is not a command)."""
    return tagged_hash(_EFFECTS_TAG, signature, encode(tuple(effects)))


def next_digest(digest: bytes, index: int, code: int, hash_of_effects: bytes) -> bytes:
    """Extend the state digest with the outcome code and effects of the entry at `index`."""
    return tagged_hash(_DIGEST_TAG, digest, _pack_outcome(index, code), hash_of_effects)
