"""What people and machines sign: the base of it all, and the records that only travel between them."""

from typing import Annotated, ClassVar, Final, Self

from msgspec import Meta

from lms_desktop.trust.primitives import SIGNATURE_BYTES, SigningKey, tag, verify
from lms_desktop.trust.wire import DEFAULT_LIMIT, Count, Hash, Number, Record, decode, encode

NONCE_BYTES: Final = 16
MAX_REQUEST: Final = 16 * 1024


class Signed(Record, dict=True):
    """The base of records that somebody signs.

        signed    = signature (64) + record
        signature   Ed25519 over the tag of the kind + scope + record

    The scope is what a record holds for, and of one length in each kind: the school's cluster id, unless the
    kind says otherwise. The bytes are kept as they came, so that a record of before, which lacks the newest
    fields, stays as genuine as it was.
    """

    TAG: ClassVar[bytes]
    LIMIT: ClassVar[int] = DEFAULT_LIMIT
    """Bytes of a signed record."""

    @classmethod
    def parse(cls, raw: bytes) -> Self:
        """Read one; nothing in it is believed before `verify`. Raises WireError."""
        record = decode(cls, raw[SIGNATURE_BYTES:], limit=cls.LIMIT - SIGNATURE_BYTES)
        record.__dict__["raw"] = raw
        return record

    def sign(self, scope: bytes, key: SigningKey) -> Self:
        """The record with its signature. Raises WireError where a field does not hold what it must."""
        record = encode(self)
        return self.parse(key.sign(self.TAG + scope + record) + record)

    def verify(self, scope: bytes, public: bytes) -> bool:
        """Whether the holder of this key signed exactly these bytes, for this scope."""
        raw = self.raw
        return verify(public, self.TAG + scope + raw[SIGNATURE_BYTES:], raw[:SIGNATURE_BYTES])

    @property
    def raw(self) -> bytes:
        """The signed bytes; there are none before `sign`."""
        raw: bytes = self.__dict__["raw"]
        return raw

    @property
    def signature(self) -> bytes:
        """The first 64 of them."""
        return self.raw[:SIGNATURE_BYTES]


class Order(Signed):
    """A signed order to one node, such as to stop: given over the local link, never entered in the ledger.

    It says what a person (`author`) asks of one `machine`; `request` are the bytes of what is asked.

    The nonce is the node's own, new at each start of it, so that an order can neither be kept for later nor
    carried to another machine. Its scope is the cluster id.
    """

    TAG = tag("order")
    LIMIT = MAX_REQUEST + 256

    author: Number
    machine: Number
    nonce: Annotated[bytes, Meta(min_length=NONCE_BYTES, max_length=NONCE_BYTES)]
    request: Annotated[bytes, Meta(max_length=MAX_REQUEST)]


class HeadAnnouncement(Signed):
    """A voter's word how far the ledger is decided, for machines that others feed.

    The log is decided up to `index`, and durable at the `voter`, who signs with its machine's key.

    `leader` leads in `term` as the voter knows; 0: nobody does. Each of a voter's announcements has a later
    `stamp`, ms UTC by its clock. `holders` are voters known to hold the entries up to an index, by ascending
    machine. Whoever passes entries on can leave out nothing and alter nothing: the `head` would be another.
    """

    TAG = tag("announcement")
    LIMIT = 4096

    voter: Count
    epoch: Count
    term: Count
    leader: Count
    index: Count
    head: Hash
    stamp: Count
    holders: Annotated[tuple[tuple[Count, Count], ...], Meta(max_length=64)]

    def __post_init__(self) -> None:
        if list(self.holders) != sorted(self.holders):
            raise ValueError("the holders are not in order")
