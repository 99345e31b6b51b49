"""What a key signs when its signature is a field of another record, as in a proof of possession.

The signer and the verifier both build the statement from what they know, so it is never sent. Each kind has
its own domain tag and is bound to the cluster ID. For records that are signed as a whole, see `signed`.
"""

from dataclasses import dataclass

from lms_desktop.trust.genesis import FirstMachine
from lms_desktop.trust.primitives import SigningKey, domain_tag, tagged_hash, verify_signature
from lms_desktop.wire import Record, encode

_ACCEPTANCE_TAG = domain_tag("accept")
_PASSPHRASE_CHANGE_TAG = domain_tag("passphrase-change")
_JOIN_TAG = domain_tag("join")
_RECOVERY_TAG = domain_tag("restart")
_KIT_REGISTRATION_TAG = domain_tag("kit-registration")
_KIT_REPLACEMENT_TAG = domain_tag("kit-replacement")
_KEY_REPAIR_TAG = domain_tag("key-repair")
_REPAIR_READ_TAG = domain_tag("repair-read")
_REPAIR_GRANT_TAG = domain_tag("repair-grant")
_REPAIR_APPROVAL_TAG = domain_tag("repair-approval")
_CONTINUATION_TAG = domain_tag("continuation")
_SNAPSHOT_TAG = domain_tag("snapshot")


@dataclass(frozen=True, slots=True)
class Statement:
    """A domain-separated message for a detached Ed25519 signature."""

    message: bytes

    def sign(self, key: SigningKey) -> bytes:
        """Return the 64-byte signature."""
        return key.sign(self.message)

    def is_signed_by(self, public: bytes, signature: bytes) -> bool:
        """Return whether `signature` is the result of `sign` for the key whose public half is `public`."""
        return verify_signature(public, self.message, signature)


def acceptance_statement(
    cluster_id: bytes, person: int, signing: bytes, encryption: bytes, wrapped: bytes
) -> Statement:
    """Return what a person's new signing key signs when they accept an invitation."""
    return Statement(
        tagged_hash(_ACCEPTANCE_TAG, cluster_id, person.to_bytes(8), signing, encryption, wrapped)
    )


def passphrase_change_statement(
    cluster_id: bytes, epoch: int, person: int, replaces: int, keys: Record
) -> Statement:
    """Return what the signing key among a person's new `keys` signs. `replaces` is the old generation."""
    return Statement(tagged_hash(_PASSPHRASE_CHANGE_TAG, cluster_id, encode((epoch, person, replaces, keys))))


def join_statement(cluster_id: bytes, token: int, info: FirstMachine) -> Statement:
    """Return what a machine signs when it joins with the token whose principal ID is `token`."""
    return Statement(tagged_hash(_JOIN_TAG, cluster_id, token.to_bytes(8), _identity_bytes(info)))


def recovery_statement(cluster_id: bytes, author: int, epoch: int, info: FirstMachine) -> Statement:
    """Return what a machine signs to become the first voter of the epoch that `author` starts."""
    numbers = author.to_bytes(8) + epoch.to_bytes(8)
    return Statement(tagged_hash(_RECOVERY_TAG, cluster_id, numbers, _identity_bytes(info)))


def kit_registration_statement(cluster_id: bytes, state: Record, author: int) -> Statement:
    """Return what the recovery kit signs so that the administrator `author` can register it in `state`."""
    return Statement(tagged_hash(_KIT_REGISTRATION_TAG, cluster_id, encode((state, author))))


def kit_replacement_statement(
    cluster_id: bytes, state: Record, author: int, encryption: bytes, signing: bytes
) -> Statement:
    """Return what a new recovery kit with these public keys signs, and the old kit too if it is at hand."""
    fields = (state, author, encryption, signing)
    return Statement(tagged_hash(_KIT_REPLACEMENT_TAG, cluster_id, encode(fields)))


def key_repair_statement(cluster_id: bytes, repair: bytes) -> Statement:
    """Return what the recovery kit signs to approve the encoded `repair` of a course's keys."""
    return Statement(tagged_hash(_KEY_REPAIR_TAG, cluster_id, repair))


def repair_read_statement(cluster_id: bytes, source_curve: bytes) -> Statement:
    """Return what a repairing machine signs to read from one other machine, which cannot reuse it."""
    return Statement(tagged_hash(_REPAIR_READ_TAG, cluster_id, source_curve))


def repair_grant_statement(cluster_id: bytes, reader: bytes) -> Statement:
    """Return what the recovery kit signs so that the machine with this signing key may read like a member."""
    return Statement(tagged_hash(_REPAIR_GRANT_TAG, cluster_id, reader))


def repair_approval_statement(cluster_id: bytes, token: bytes, info: FirstMachine, head: bytes) -> Statement:
    """Return what an administrator or the kit signs to finish a repair with the log that ends at `head`."""
    return Statement(tagged_hash(_REPAIR_APPROVAL_TAG, cluster_id, token, _identity_bytes(info), head))


def continuation_statement(cluster_id: bytes, epoch_id: bytes, head: bytes) -> Statement:
    """Return what a storage node signs to say that the log of its epoch contains the entry with `head`."""
    return Statement(tagged_hash(_CONTINUATION_TAG, cluster_id, epoch_id, head))


def snapshot_statement(cluster_id: bytes, nonce: bytes, manifest: Record) -> Statement:
    """Return what a voter signs to vouch for a snapshot to the guest that chose `nonce`."""
    return Statement(_SNAPSHOT_TAG + cluster_id + nonce + tagged_hash(_SNAPSHOT_TAG, encode(manifest)))


def _identity_bytes(info: FirstMachine) -> bytes:
    return info.signing_public + info.curve_public + info.hardware + info.incarnation
