"""Sealed items: what only the named readers open, and only in the place for which it was sealed.

    context      where the item belongs: a `SealingContext`, encoded
    item key     32 random bytes, one per item
    sealed       XChaCha20-Poly1305(item key, padded, associated = "LMS/v1/item\\0" + context)
      padded     plaintext + 0x80, then zeros up to the next size bucket (see `pad`)
    commitment   in the signed body: BLAKE2b("LMS/v1/item-key\\0" + item key + context)
    slot         112 bytes: sealed box of item key (32) + BLAKE2b("LMS/v1/slot\\0" + context) (32)
    file key     BLAKE2b("LMS/v1/file-key\\0" + item key + context)
    chunk        XChaCha20-Poly1305(file key, up to 1 MiB, associated = "LMS/v1/sealed-chunk\\0" + place)
      place      number u64 + (1 for the last chunk, else 0) u8
      nonce      the first 24 bytes of BLAKE2b, keyed with the file key, of "LMS/v1/chunk-nonce\\0" + place +
                 plaintext: the same chunk always seals to the same bytes, another never under the same nonce

An override of a due time proves later what it says now only to its readers:

    permit       BLAKE2b("LMS/v1/permit\\0" + secret (32 random bytes) + student u64 + until u64, ms UTC)

A reader recomputes the context from the signed envelope. A sealed item and its slots, copied into another's
submission, then fail three times: the slot names another context, the key does not match the commitment,
and the associated data differ. The commitment also forbids one ciphertext that opens differently for two
readers.

A course's staff share a sealing key pair, renewed when somebody leaves: its generations. A group of a course
has such keys too, for its assistants.

    key          which generation of which course or group: a `CourseKey`, encoded
    slot         112 bytes, one for each member of the staff, one for the key above: sealed box of
                 seed (32) + BLAKE2b("LMS/v1/course-slot\\0" + key)
    key above    the school's recovery key for a course, the course's own for a group
    predecessor  72 bytes, none in generation 1: the previous seed, sealed by XChaCha20-Poly1305 under
                 BLAKE2b("LMS/v1/predecessor-key\\0" + seed), associated = "LMS/v1/predecessor\\0" + key

Who opens one generation opens all before it, and none after: a leaving instructor keeps what was already
shown, a newcomer reads the past, and with the recovery kit an administrator can appoint a substitute.
"""

import struct
from typing import Final, Self

from lms_desktop.trust.errors import BadKey, SealError
from lms_desktop.trust.primitives import (
    KEY_BYTES,
    NONCE_BYTES,
    SEAL_OVERHEAD,
    SEED_BYTES,
    SealingKey,
    decrypt,
    encrypt,
    hash_,
    keyed_hash,
    random_bytes,
    seal_box,
    tag,
)
from lms_desktop.trust.wire import Record, encode

CHUNK_BYTES: Final = 1024 * 1024  # of plaintext
SEALED_CHUNK_BYTES: Final = CHUNK_BYTES + SEAL_OVERHEAD

_SMALLEST_BUCKET = 256
_LARGEST_STEP = 4_096
_END = b"\x80"
_ITEM_TAG = tag("item")
_COMMIT_TAG = tag("item-key")
_SLOT_TAG = tag("slot")
_FILE_TAG = tag("file-key")
_CHUNK_TAG = tag("sealed-chunk")
_NONCE_TAG = tag("chunk-nonce")
_COURSE_SLOT_TAG = tag("course-slot")
_PREDECESSOR_TAG = tag("predecessor")
_PREDECESSOR_KEY_TAG = tag("predecessor-key")
_PERMIT_TAG = tag("permit")
_chunk_place = struct.Struct(">QB").pack
_allowed = struct.Struct(">QQ").pack


class SealingContext(Record):
    """Where a sealed item belongs. `author`, `lane` and `seq` are those of the envelope that carries it."""

    type: str
    course: int
    assignment: int
    author: int
    lane: bytes
    seq: int


def new_item_key() -> bytes:
    """Return a random item key. Never derived from content: that would let others confirm a guess."""
    return random_bytes(KEY_BYTES)


def pad(plaintext: bytes, minimum: int = 0) -> bytes:
    """Pad a record so that its ciphertext reveals only a size bucket (ISO/IEC 7816-4 padding).

    The buckets are 256, 512, 1,024 and 2,048 bytes, then multiples of 4,096. A plaintext shorter than
    `minimum` bytes is padded as if it had that length.
    """
    length = max(len(plaintext), minimum) + len(_END)
    step = min(max(1 << (length - 1).bit_length(), _SMALLEST_BUCKET), _LARGEST_STEP)
    return (plaintext + _END).ljust(-(-length // step) * step, b"\0")


def unpad(padded: bytes) -> bytes:
    """Undo `pad`. Raises SealError if the padding is malformed."""
    marked = padded.rstrip(b"\0")
    if not marked.endswith(_END):
        raise SealError("This sealed item has no end.")
    return marked.removesuffix(_END)


def seal(key: bytes, plaintext: bytes, context: SealingContext, room: int = 0) -> bytes:
    """Pad a record as if it had at least `room` bytes, and encrypt it. Encryption adds 40 bytes."""
    return encrypt(key, pad(plaintext, room), _ITEM_TAG + encode(context))


def open_(key: bytes, box: bytes, context: SealingContext) -> bytes:
    """Return what `seal` sealed in this context; raises SealError."""
    return unpad(decrypt(key, box, _ITEM_TAG + encode(context)))


def commit(key: bytes, context: SealingContext) -> bytes:
    """Return the 32 bytes by which the signed body names its item key without telling it."""
    if len(key) != KEY_BYTES:
        raise BadKey(f"An item key has {KEY_BYTES} bytes, not {len(key)}.")
    return hash_(_COMMIT_TAG, key, encode(context))


def commit_permit(secret: bytes, student: int, until: int) -> bytes:
    """Return the 32 bytes by which an override tells who is shown the secret, and nobody else, until when a
    student may hand in (ms UTC)."""
    if len(secret) != KEY_BYTES:
        raise BadKey(f"The secret of a permit has {KEY_BYTES} bytes, not {len(secret)}.")
    return hash_(_PERMIT_TAG, secret, _allowed(student, until))


def make_slot(key: bytes, recipient_public: bytes, context: SealingContext) -> bytes:
    """Seal the item key for one reader: 112 bytes; raises BadKey."""
    return seal_box(recipient_public, key + hash_(_SLOT_TAG, encode(context)))


def open_slot(slot: bytes, sealing_key: SealingKey, commitment: bytes, context: SealingContext) -> bytes:
    """Return the item key; raises SealError: another's slot, another context, or a key not committed to."""
    plain = sealing_key.open_box(slot)
    key, place = plain[:KEY_BYTES], plain[KEY_BYTES:]
    if place != hash_(_SLOT_TAG, encode(context)):
        raise SealError("This key slot was made for another item: it may have been copied.")
    if commit(key, context) != commitment:
        raise SealError("This key slot holds another key than its author signed for.")
    return key


def sealed_size(size: int) -> int:
    """Return how many bytes a file of that size has once it is sealed."""
    return size + max(1, -(-size // CHUNK_BYTES)) * SEAL_OVERHEAD


class FileKey:
    """Seals and opens one file, chunk by chunk; a chunk opens only at its place, and the last only as last.

    Sealing the same chunk again gives the same bytes, so that an upload resumes without keeping them.
    """

    __slots__ = ("_key",)

    def __init__(self, item_key: bytes, context: SealingContext) -> None:
        if len(item_key) != KEY_BYTES:
            raise BadKey(f"An item key has {KEY_BYTES} bytes, not {len(item_key)}.")
        self._key = hash_(_FILE_TAG, item_key, encode(context))

    def seal_chunk(self, number: int, plaintext: bytes, *, last: bool) -> bytes:
        """Seal up to 1 MiB; `number` counts from 0."""
        if len(plaintext) > CHUNK_BYTES:
            raise ValueError(f"a chunk holds at most {CHUNK_BYTES} bytes, not {len(plaintext)}")
        place = _chunk_place(number, last)
        nonce = keyed_hash(self._key, _NONCE_TAG, place, plaintext)[:NONCE_BYTES]
        return encrypt(self._key, plaintext, _CHUNK_TAG + place, nonce)

    def open_chunk(self, number: int, box: bytes, *, last: bool) -> bytes:
        """Return the plaintext; raises SealError, also when the file was cut off here or goes on."""
        return decrypt(self._key, box, _CHUNK_TAG + _chunk_place(number, last))


class CourseKey(Record):
    """Which generation of which course, or group of one, in which school, by its published X25519 key."""

    cluster_id: bytes
    course: int
    number: int
    public: bytes

    @classmethod
    def create(cls, cluster_id: bytes, course: int, number: int) -> tuple[Self, SealingKey]:
        """Make the key pair of a course's generation `number`."""
        key = SealingKey.generate()
        return cls(cluster_id, course, number, key.public), key

    def slot(self, key: SealingKey, recipient_public: bytes) -> bytes:
        """Seal the generation's key pair for one of the staff, or for the key above it; raises BadKey."""
        assert key.public == self.public
        return seal_box(recipient_public, key.seed + hash_(_COURSE_SLOT_TAG, encode(self)))

    def open_slot(self, slot: bytes, opener: SealingKey) -> SealingKey:
        """Return the generation's key pair by a slot and the key it was made for; raises SealError."""
        plain = opener.open_box(slot)
        seed, place = plain[:SEED_BYTES], plain[SEED_BYTES:]
        if place != hash_(_COURSE_SLOT_TAG, encode(self)):
            raise SealError("This course key slot was made for another course or generation.")
        return _expect(seed, self.public)

    def carry(self, key: SealingKey, previous: SealingKey) -> bytes:
        """Seal the previous generation's key pair for who holds this one."""
        assert key.public == self.public
        associated = _PREDECESSOR_TAG + encode(self)
        return encrypt(hash_(_PREDECESSOR_KEY_TAG, key.seed), previous.seed, associated)

    def open_predecessor(self, box: bytes, key: SealingKey, previous_public: bytes) -> SealingKey:
        """Return the previous generation's key pair, given this one's; raises SealError."""
        seed = decrypt(hash_(_PREDECESSOR_KEY_TAG, key.seed), box, _PREDECESSOR_TAG + encode(self))
        return _expect(seed, previous_public)


def _expect(seed: bytes, public: bytes) -> SealingKey:
    if len(seed) == SEED_BYTES:
        key = SealingKey(seed)
        if key.public == public:
            return key
    raise SealError("This course key is not the one that was published.")
