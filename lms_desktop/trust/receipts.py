"""Storage attestations, arrival proofs and submission receipts.

    commitment   in the submission's signed body: BLAKE2b("LMS/v1/files\\0" + nonce + file list)
    short code   the first 40 bits of BLAKE2b("LMS/v1/short-code\\0" + cluster_id + H(envelope)), in base32

A voter certifies the submission's position in the log without learning what the files are. The student's app
adds the nonce and the file list, which open the commitment. `school/submissions/receipt_verification.py`
verifies receipts against the ledger.
"""

from collections.abc import Collection, Sequence
from functools import cached_property
from typing import Annotated, Final, Self

from msgspec import Meta

from lms_desktop.trust.envelope import (
    MAX_ATTESTATION_BYTES,
    MAX_ENVELOPE_BYTES,
    MAX_PAYLOAD_BYTES,
    Attestations,
    Envelope,
    SignedAttestation,
    envelope_hash,
)
from lms_desktop.trust.primitives import domain_tag, random_bytes, tagged_hash
from lms_desktop.trust.signed import SignedRecord
from lms_desktop.trust.wordlist import to_base32
from lms_desktop.wire import Count, Hash, Number, Record, decode, encode

MAX_RECEIPT_BYTES: Final = MAX_PAYLOAD_BYTES + 1024
MAX_VOTERS: Final = 64
MAX_FILES: Final = 100  # in a file list stored inline in a command
MAX_SUBMISSION_FILES: Final = 5_000
MAX_FILE_LIST_BYTES: Final = 2 * 1024 * 1024

_FILES_TAG = domain_tag("files")
_CODE_TAG = domain_tag("short-code")


class FileEntry(Record):
    """Metadata of one file in a blob, such as a submission or a set of attachments.

    Attributes:
        name: Relative path, such as "web/index.html". Control and bidirectional characters are not allowed,
            because they could disguise the name on screen.
        size: Size in bytes.
        damaged: The author's app found the file blank, truncated or of the wrong type.
        executable: Only ever set on files from staff and in workspaces.
    """

    name: Annotated[
        str,
        Meta(
            min_length=1,
            max_length=250,
            pattern=r"\A[^\u0000-\u001f\u007f-\u009f\u2028-\u202e\u2066-\u2069\ufeff]+\Z",
        ),
    ]
    size: Count
    sha256: Hash
    damaged: bool = False
    executable: bool = False


FileEntries = Annotated[tuple[FileEntry, ...], Meta(min_length=1, max_length=MAX_FILES)]
"""Files in the order in which they are concatenated in their blob."""
SubmissionFiles = Annotated[tuple[FileEntry, ...], Meta(max_length=MAX_SUBMISSION_FILES)]
MAX_RUN_MARKS: Final = 1_500
RunMarks = Annotated[tuple[Annotated[bytes, Meta(max_length=12)], ...], Meta(max_length=MAX_RUN_MARKS)]
"""Identifies the files that are as the editor's Run left them. See `client.submissions.run_marks`."""


class StorageAttestation(SignedRecord):
    """A storage node's signed statement that it durably stores every chunk of a submission.

    `time` is when the blob became durable, as Unix time in ms. The signature's scope is the cluster ID
    followed by the submission's H(envelope).
    """

    TAG = domain_tag("ticket")
    MAX_BYTES = MAX_ATTESTATION_BYTES

    storage_node: Number
    time: Count


class ArrivalProof(SignedRecord, tag="arrival"):
    """A gateway's signed statement that it had every byte of a remote submission at `time` (Unix ms).

    The signature's scope is the cluster ID followed by H(envelope), which covers the author, the assignment
    and the hash of every chunk. In the log, the proof is one of the payload's attestations.
    """

    TAG = domain_tag("arrival")
    MAX_BYTES = MAX_ATTESTATION_BYTES

    gateway: Number
    time: Count


class ArrivalReceipt(Record, tag="arrival"):
    """A student's evidence of when work from home reached the gateway. It needs no quorum.

    Like `FileReceipt`, it includes the file list and the nonce that prove which files were sent.
    """

    cluster_id: Hash
    envelope: Annotated[bytes, Meta(max_length=MAX_ENVELOPE_BYTES)]
    proof: SignedAttestation
    nonce: Hash
    files: SubmissionFiles

    @classmethod
    def parse(cls, raw: bytes) -> Self:
        """Decode a receipt without verifying it.

        Raises:
            WireError: The receipt, its envelope or its proof is malformed.
        """
        receipt = decode(cls, raw, limit=MAX_RECEIPT_BYTES + MAX_FILE_LIST_BYTES)
        Envelope.parse(receipt.envelope)
        ArrivalProof.parse(receipt.proof)
        return receipt

    @property
    def time(self) -> int:
        """When the submission arrived, as Unix time in ms."""
        return ArrivalProof.parse(self.proof).time

    @property
    def code(self) -> str:
        """The confirmation code, which the later `Receipt` shares."""
        return short_code(self.cluster_id, self.envelope)


class Receipt(SignedRecord):
    """A voter's signed statement that a submission was accepted and committed.

    The signature's scope is empty, because the record includes the cluster ID.

    Attributes:
        index: Log index of the submission.
        timestamp: Timestamp of that entry, as Unix time in ms.
        voters: The voters that store the entry.
        signer: The voter that issued the receipt.
        arrived: When it reached the gateway, if the ledger accepted an `ArrivalProof` for it.
    """

    TAG = domain_tag("receipt")
    MAX_BYTES = MAX_RECEIPT_BYTES

    cluster_id: Hash
    epoch: Count
    index: Number
    head: Hash
    timestamp: Count
    envelope: Annotated[bytes, Meta(max_length=MAX_ENVELOPE_BYTES)]
    attestations: Attestations
    voters: Annotated[tuple[Number, ...], Meta(max_length=MAX_VOTERS)]
    signer: Number
    arrived: Count | None = None

    @property
    def code(self) -> str:
        """The confirmation code, such as `K7QF-2M9X`. All receipts for a submission share it."""
        return short_code(self.cluster_id, self.envelope)


class FileReceipt(Record, dict=True):
    """The student's copy of a receipt, with the file list and the nonce that open its commitment.

    `files` is empty if the list is unknown, and `nonce` is all zeros if it is unknown.
    """

    receipt: Annotated[bytes, Meta(max_length=MAX_RECEIPT_BYTES)]
    nonce: Hash
    files: SubmissionFiles

    @classmethod
    def parse(cls, raw: bytes) -> Self:
        """Decode a receipt without verifying it.

        Raises:
            WireError: The receipt is malformed.
        """
        file_receipt = decode(cls, raw, limit=MAX_RECEIPT_BYTES + MAX_FILE_LIST_BYTES)
        file_receipt.__dict__["signed"] = Receipt.parse(file_receipt.receipt)
        return file_receipt

    @cached_property
    def signed(self) -> Receipt:
        """The part that the voter signed."""
        return Receipt.parse(self.receipt)

    @property
    def commitment(self) -> bytes:
        """The commitment to `files`, which must match the one in the submission."""
        return file_commitment(self.nonce, self.files)


def required_attestations(voters: int) -> int:
    """Return how many storage nodes besides the author's machine must attest to a submission.

    This is the number of voter failures that the cluster tolerates: none for one or two voters, one for three
    or four, and two for five.
    """
    return max(0, (voters - 1) // 2)


def is_durably_replicated(voters: int, storage_nodes: Collection[int], holders: Collection[int]) -> bool:
    """Return whether a submission survives the loss of its author's machine and a minority of voters.

    Args:
        voters: Number of voters in the cluster.
        storage_nodes: Machines that issued valid attestations, excluding the author's.
        holders: Voters that store the log entry, excluding the author's machine.
    """
    tolerated_failures = required_attestations(voters)
    return tolerated_failures > 0 and min(len(storage_nodes), len(holders)) > tolerated_failures


def generate_file_nonce() -> bytes:
    """Generate a nonce for `file_commitment`. The app stores it encrypted in the submission."""
    return random_bytes(32)


def file_commitment(nonce: bytes, files: Sequence[FileEntry]) -> bytes:
    """Return a hiding commitment to a file list. The 32-byte nonce stops others confirming a guess."""
    assert len(nonce) == 32
    return tagged_hash(_FILES_TAG, nonce, encode(tuple(files)))


def short_code(cluster_id: bytes, envelope: bytes) -> str:
    """Return the confirmation code, such as `K7QF-2M9X`, of a submission's signed envelope."""
    code = to_base32(
        int.from_bytes(tagged_hash(_CODE_TAG, cluster_id, envelope_hash(envelope))[:5], "big"), 8
    )
    return f"{code[:4]}-{code[4:]}"
