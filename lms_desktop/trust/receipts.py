"""What keepers and voters sign of a submission, and what its student keeps to show.

    commitment   in the submission's signed body: BLAKE2b("LMS/v1/files\\0" + nonce + the list of its files)
    short code   the first 40 bits of BLAKE2b("LMS/v1/short-code\\0" + cluster_id + H(envelope)), in base32

The voter vouches for the order, and never learns what the files are: the student's app adds the nonce and the
list, which the commitment proves.
"""

from collections.abc import Collection, Sequence
from functools import cached_property
from typing import Annotated, Final, Self

from msgspec import Meta

from lms_desktop.trust.envelope import MAX_ENVELOPE, MAX_PAYLOAD, MAX_TICKET, Tickets, envelope_hash
from lms_desktop.trust.primitives import hash_, random_bytes, tag
from lms_desktop.trust.signed import Signed
from lms_desktop.trust.wire import Count, Hash, Number, Record, decode, encode
from lms_desktop.trust.words import to_base32

MAX_RECEIPT: Final = MAX_PAYLOAD + 1024
MAX_VOTERS: Final = 64
MAX_FILES: Final = 100  # in a list that is part of a command
MAX_SUBMISSION_FILES: Final = 5_000
MAX_LIST: Final = 2 * 1024 * 1024  # bytes of a list of files

_FILES_TAG = tag("files")
_CODE_TAG = tag("short-code")


class WorkFile(Record):
    """A file of a hand-in: its name with the folders above it ("web/index.html"), its bytes, its SHA-256.

    No name holds what would hide a part of it, or turn it around, where it is shown. `damaged` is set if the
    author's app found it blank, truncated or of the wrong type. Only files from staff are `executable`.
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


WorkFiles = Annotated[tuple[WorkFile, ...], Meta(min_length=1, max_length=MAX_FILES)]
"""Files in the order in which they lie in their blob, one after the other."""
SubmissionFiles = Annotated[tuple[WorkFile, ...], Meta(max_length=MAX_SUBMISSION_FILES)]


class Ticket(Signed):
    """A keeper's word that all chunks of a submission are durable on its disk, since `time` (ms UTC).

    Its scope is the cluster id and the submission's H(envelope).
    """

    TAG = tag("ticket")
    LIMIT = MAX_TICKET

    keeper: Number
    time: Count


class Receipt(Signed):
    """What a voter, `signer`, says of an accepted submission once it is committed: where it stands in the
    log, since when (`stamp`, ms UTC), and which voters hold the entry.

    Its scope is empty: it names the school itself.
    """

    TAG = tag("receipt")
    LIMIT = MAX_RECEIPT

    cluster_id: Hash
    epoch: Count
    index: Number
    head: Hash
    stamp: Count
    envelope: Annotated[bytes, Meta(max_length=MAX_ENVELOPE)]
    tickets: Tickets
    voters: Annotated[tuple[Number, ...], Meta(max_length=MAX_VOTERS)]
    signer: Number

    @property
    def code(self) -> str:
        """The submission's code for people, like `K7QF-2M9X`: the same on all its receipts."""
        return short_code(self.cluster_id, self.envelope)


class FileReceipt(Record, dict=True):
    """A receipt as its student keeps it: with the list of the files, and the nonce that proves it. Where they
    are not known there are no files; an unknown nonce is zeros."""

    receipt: Annotated[bytes, Meta(max_length=MAX_RECEIPT)]
    nonce: Hash
    files: SubmissionFiles

    @classmethod
    def parse(cls, raw: bytes) -> Self:
        """Read one; whether it is true is another question. Raises WireError."""
        found = decode(cls, raw, limit=MAX_RECEIPT + MAX_LIST)
        found.__dict__["signed"] = Receipt.parse(found.receipt)
        return found

    @cached_property
    def signed(self) -> Receipt:
        """The voter's part."""
        return Receipt.parse(self.receipt)

    @property
    def commitment(self) -> bytes:
        """What the submission must say of these files."""
        return file_commitment(self.nonce, self.files)


def tickets_needed(voters: int) -> int:
    """Return how many keepers besides the author's machine must hold a submission before it is accepted.

    As many as the voters may lose: one of three or four, two of five, none below.
    """
    return max(0, (voters - 1) // 2)


def is_safe(voters: int, keepers: Collection[int], holders: Collection[int]) -> bool:
    """Tell whether an accepted submission outlives its author's machine and, besides, a minority of the
    voters.

    `keepers` gave valid tickets and `holders` are voters that hold the entry, both without the author's
    machine.
    """
    lost = tickets_needed(voters)
    return lost > 0 and min(len(keepers), len(holders)) > lost


def new_file_nonce() -> bytes:
    """Return a nonce for `file_commitment`; the student's app keeps it sealed in the submission."""
    return random_bytes(32)


def file_commitment(nonce: bytes, files: Sequence[WorkFile]) -> bytes:
    """Return what the submission's body says of its files: a bare hash would let others confirm a guess."""
    assert len(nonce) == 32
    return hash_(_FILES_TAG, nonce, encode(tuple(files)))


def short_code(cluster_id: bytes, envelope: bytes) -> str:
    """Return `Receipt.code` of a submission's signed bytes."""
    code = to_base32(int.from_bytes(hash_(_CODE_TAG, cluster_id, envelope_hash(envelope))[:5], "big"), 8)
    return f"{code[:4]}-{code[4:]}"
