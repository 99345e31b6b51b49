"""The base class of signed records, and the signed records that are never stored in the ledger."""

from typing import Annotated, ClassVar, Final, Self

from msgspec import Meta

from lms_desktop.trust.primitives import SIGNATURE_BYTES, SigningKey, domain_tag, verify_signature
from lms_desktop.wire import DEFAULT_MAX_BYTES, Count, Hash, Number, Record, decode, encode

NONCE_BYTES: Final = 16
MAX_REQUEST_BYTES: Final = 16 * 1024


class SignedRecord(Record, dict=True):
    """Base class of records with an Ed25519 signature.

        raw         signature (64) + record
        signature   Ed25519 over the subclass's domain tag + scope + record

    The scope is the context in which the signature is valid. It has a fixed length for each subclass and is
    the cluster ID unless the subclass says otherwise. The original bytes are retained, so an older record
    that lacks the newest fields still verifies.
    """

    TAG: ClassVar[bytes]
    MAX_BYTES: ClassVar[int] = DEFAULT_MAX_BYTES
    """Maximum encoded size, including the signature."""

    @classmethod
    def parse(cls, raw: bytes) -> Self:
        """Decode a signed record. Its fields are untrusted until `verify` succeeds.

        Raises:
            WireError: The record is malformed or too large.
        """
        record = decode(cls, raw[SIGNATURE_BYTES:], limit=cls.MAX_BYTES - SIGNATURE_BYTES)
        record.__dict__["raw"] = raw
        return record

    def sign(self, scope: bytes, key: SigningKey) -> Self:
        """Return a signed copy of the record.

        Raises:
            WireError: A field violates its constraints.
        """
        record = encode(self)
        return self.parse(key.sign(self.TAG + scope + record) + record)

    def verify(self, scope: bytes, public: bytes) -> bool:
        """Return whether the signature is valid for this scope and public key."""
        raw = self.raw
        return verify_signature(public, self.TAG + scope + raw[SIGNATURE_BYTES:], raw[:SIGNATURE_BYTES])

    @property
    def raw(self) -> bytes:
        """The signature followed by the encoded record. Only set on the result of `sign` or `parse`."""
        raw: bytes = self.__dict__["raw"]
        return raw

    @property
    def signature(self) -> bytes:
        """The 64-byte Ed25519 signature."""
        return self.raw[:SIGNATURE_BYTES]


class SignedRequest(SignedRecord):
    """A privileged request to one node, such as to stop.

    Sent over the local link and never logged in Raft.

    The signature's scope is the cluster ID.

    Attributes:
        author: The person making the request.
        machine: The machine that it is addressed to.
        nonce: Chosen by the node at each boot, to prevent replay later or on another machine.
        request: The encoded request.
    """

    TAG = domain_tag("order")
    MAX_BYTES = MAX_REQUEST_BYTES + 256

    author: Number
    machine: Number
    nonce: Annotated[bytes, Meta(min_length=NONCE_BYTES, max_length=NONCE_BYTES)]
    request: Annotated[bytes, Meta(max_length=MAX_REQUEST_BYTES)]


class CommitAnnouncement(SignedRecord):
    """A voter's signed statement of the commit index, which lets learners replicate from any peer.

    Attributes:
        voter: The machine that signed it.
        leader: The leader of `term` as far as the voter knows, or 0 if there is none.
        index: The log is committed, and durable on the voter, up to this index.
        head: The chain hash at `index`. It exposes any entry that a relaying peer omits or alters.
        timestamp: Unix time in ms on the voter's clock. Strictly increasing for each voter.
        holders: (voter, highest index it is known to store), sorted by voter.
    """

    TAG = domain_tag("announcement")
    MAX_BYTES = 4096

    voter: Count
    epoch: Count
    term: Count
    leader: Count
    index: Count
    head: Hash
    timestamp: Count
    holders: Annotated[tuple[tuple[Count, Count], ...], Meta(max_length=64)]

    def __post_init__(self) -> None:
        if list(self.holders) != sorted(self.holders):
            raise ValueError("holders must be sorted")
