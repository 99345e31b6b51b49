"""Identifiers, commitments and checksums. Each is a 32-byte BLAKE2b hash with its own domain tag."""

from lms_desktop.trust.primitives import EncryptionKey, domain_tag, keyed_hash, tagged_hash

_COMMAND_ID_TAG = domain_tag("reference")
_ORPHAN_ID_TAG = domain_tag("orphan-lane")
_STRANDED_SUBMISSION_TAG = domain_tag("reencrypted-submission")
_SCHEDULED_CONTENT_TAG = domain_tag("planned")
_ROSTER_IDENTIFIER_TAG = domain_tag("roster-identifier")
_ERASED_PAYLOAD_TAG = domain_tag("remains")
_MAC_ADDRESS_TAG = domain_tag("hardware-trait")
_HARDWARE_TAG = domain_tag("hardware")
_PROVISIONING_FILE_TAG = domain_tag("join-again")
_SNAPSHOT_CHUNK_TAG = domain_tag("snapshot-chunk")
_SNAPSHOT_SCHEMA_TAG = domain_tag("snapshot-schema")
_HARD_STATE_TAG = domain_tag("raft-state")
_SEGMENT_ROW_TAG = domain_tag("raft-segment")
_ADVERTISED_SCHOOL_TAG = domain_tag("discovery-school")
_ADVERTISED_KEY_TAG = domain_tag("discovery-key")


def hash_command_id(author: int, client_session: bytes, seq: int) -> bytes:
    """Return the hash from which the ID of a command's record is taken."""
    return tagged_hash(_COMMAND_ID_TAG, author.to_bytes(8), client_session, seq.to_bytes(8))


def hash_orphan_id(record_id: int) -> bytes:
    """Return the hash from which the client session of a lost command's replacement is taken."""
    return tagged_hash(_ORPHAN_ID_TAG, record_id.to_bytes(8))


def hash_stranded_submission(key: EncryptionKey, envelope: bytes) -> bytes:
    """Return the hash that names a submission's re-encrypted copy. Only the owner of `key` can derive it."""
    return keyed_hash(key.seed, _STRANDED_SUBMISSION_TAG, envelope)


def hash_scheduled_content(nonce: bytes, kind: int, content: bytes) -> bytes:
    """Return a commitment to a draft's content, which hides it for as long as the `nonce` is secret."""
    return tagged_hash(_SCHEDULED_CONTENT_TAG, nonce, kind.to_bytes(8), content)


def hash_roster_identifier(cluster_id: bytes, identifier: str) -> bytes:
    """Hash an email address or external ID. Anyone who has the ledger can confirm a guess."""
    return tagged_hash(_ROSTER_IDENTIFIER_TAG, cluster_id, identifier.encode())


def hash_erased_payload(payload: bytes) -> bytes:
    """Hash what remains of a log entry after a purge."""
    return tagged_hash(_ERASED_PAYLOAD_TAG, payload)


def hash_mac_address(address: bytes) -> bytes:
    """Hash a network adapter's address, given as ASCII text."""
    return tagged_hash(_MAC_ADDRESS_TAG, address)


def hash_hardware(*traits: bytes) -> bytes:
    """Combine 32-byte values, such as hashed MAC addresses, into a machine's hardware fingerprint."""
    return tagged_hash(_HARDWARE_TAG, *traits)


def hash_provisioning_file(provisioning: bytes) -> bytes:
    """Identify the provisioning file with which a machine may join again."""
    return tagged_hash(_PROVISIONING_FILE_TAG, provisioning)


def hash_snapshot_chunk(chunk: bytes) -> bytes:
    """Return the hash by which a snapshot's manifest names a chunk."""
    return tagged_hash(_SNAPSHOT_CHUNK_TAG, chunk)


def hash_snapshot_schema(schema: bytes) -> bytes:
    """Hash the encoded definitions of a snapshot's tables."""
    return tagged_hash(_SNAPSHOT_SCHEMA_TAG, schema)


def hash_hard_state(state: bytes) -> bytes:
    """Return the checksum of Raft's encoded hard state."""
    return tagged_hash(_HARD_STATE_TAG, state)


def hash_segment_row(row: bytes) -> bytes:
    """Return the checksum of a log segment's encoded database row."""
    return tagged_hash(_SEGMENT_ROW_TAG, row)


def hash_advertised_school(cluster_id: bytes) -> bytes:
    """Return the hash that stands for a cluster ID in mDNS."""
    return tagged_hash(_ADVERTISED_SCHOOL_TAG, cluster_id)


def hash_advertised_key(cluster_id: bytes, curve_public: bytes) -> bytes:
    """Return the hash that stands for a machine's CURVE public key in mDNS."""
    return tagged_hash(_ADVERTISED_KEY_TAG, cluster_id, curve_public)
