"""Envelope encryption of ledger items and their files, and the keys shared by course staff.

Each item is encrypted once under a random key, which is wrapped for each reader:

    context      where the item belongs: an encoded `EncryptionContext`
    item key     32 random bytes
    ciphertext   XChaCha20-Poly1305(item key, padded, associated = "LMS/v1/item\\0" + context)
      padded     plaintext + 0x80, then zeros up to the next size bucket (see `pad`)
    commitment   in the signed body: BLAKE2b("LMS/v1/item-key\\0" + item key + context)
    wrapped key  112 bytes: sealed box of item key (32) + BLAKE2b("LMS/v1/slot\\0" + context) (32)
    file key     BLAKE2b("LMS/v1/file-key\\0" + item key + context)
    chunk        XChaCha20-Poly1305(file key, up to 1 MiB, associated = "LMS/v1/sealed-chunk\\0" + position)
      position   chunk number u64 + (1 for the last chunk, else 0) u8
      nonce      the first 24 bytes of BLAKE2b, keyed with the file key, of "LMS/v1/chunk-nonce\\0" +
                 position + plaintext. Encryption is deterministic, and distinct chunks never share a nonce.

An extension is private, but includes a commitment that the student can open later:

    permit       BLAKE2b("LMS/v1/permit\\0" + secret (32 random bytes) + student u64 + until u64, ms UTC)
    subject      BLAKE2b("LMS/v1/subject\\0" + BLAKE2b("LMS/v1/subject-secret\\0" + secret) + student u64)

Readers recompute the context from the signed envelope. An item copied into someone else's submission
therefore fails three checks: the context in the wrapped key, the key commitment and the associated data. The
commitment also rules out a ciphertext that decrypts differently for two readers, which Poly1305 alone allows:
an author who chooses two keys can make one ciphertext valid under both.

The staff of a course share an encryption key pair, which is rotated to a new generation when someone leaves.
Each group in a course has its own key pair for its teaching assistants.

    key          identifies a generation of a course or group key: an encoded `CourseKey`
    wrapped key  112 bytes, one per staff member and one for the parent key: sealed box of
                 seed (32) + BLAKE2b("LMS/v1/course-slot\\0" + key)
    parent key   the school's recovery key for a course; the course key for a group
    predecessor  72 bytes, absent in generation 1: the previous seed under XChaCha20-Poly1305 with the key
                 BLAKE2b("LMS/v1/predecessor-key\\0" + seed), associated = "LMS/v1/predecessor\\0" + key

A generation unwraps all earlier ones and no later one. So a departing instructor keeps only what they could
already read, new staff can read past items, and an administrator with the recovery key can appoint a
substitute.
"""

import struct
from collections.abc import Sequence
from typing import Final, Self

from lms_desktop.errors import translatable
from lms_desktop.trust.errors import DecryptionError, InvalidKeyError
from lms_desktop.trust.primitives import (
    AEAD_OVERHEAD,
    KEY_BYTES,
    NONCE_BYTES,
    SEED_BYTES,
    EncryptionKey,
    SigningKey,
    decrypt,
    domain_tag,
    encrypt,
    encrypt_box,
    keyed_hash,
    random_bytes,
    tagged_hash,
    verify_signature,
)
from lms_desktop.wire import Record, encode

CHUNK_BYTES: Final = 1024 * 1024  # of plaintext
ENCRYPTED_CHUNK_BYTES: Final = CHUNK_BYTES + AEAD_OVERHEAD

_SMALLEST_BUCKET = 256
_LARGEST_STEP = 4_096
_PADDING_MARKER = b"\x80"
# Each use has its own tag, so that no hash, key or ciphertext is valid for another. Stored data depends on
# these strings, so they keep their old wording.
_ITEM_TAG = domain_tag("item")
_COMMIT_TAG = domain_tag("item-key")
_WRAPPED_KEY_TAG = domain_tag("slot")
_FILE_TAG = domain_tag("file-key")
_CHUNK_TAG = domain_tag("sealed-chunk")
_NONCE_TAG = domain_tag("chunk-nonce")
_STAFF_KEY_TAG = domain_tag("staff-key")
_WRAPPED_COURSE_KEY_TAG = domain_tag("course-slot")
_PREDECESSOR_TAG = domain_tag("predecessor")
_RECOVERED_KEYS_TAG = domain_tag("recovered-keys")
_PREDECESSOR_KEY_TAG = domain_tag("predecessor-key")
_PERMIT_TAG = domain_tag("permit")
_SUBJECT_TAG = domain_tag("subject")
_SUBJECT_SECRET_TAG = domain_tag("subject-secret")
_pack_chunk_position = struct.Struct(">QB").pack
_pack_permit = struct.Struct(">QQ").pack


class EncryptionContext(Record):
    """The associated data that binds an encrypted item to its position in the ledger.

    `author`, `client_session` and `seq` are those of the envelope that carries the item.
    """

    type: str
    course: int
    assignment: int
    author: int
    client_session: bytes
    seq: int


def generate_item_key() -> bytes:
    """Generate a random item key. A key derived from the content would let others confirm a guess."""
    return random_bytes(KEY_BYTES)


def pad(plaintext: bytes, minimum: int = 0) -> bytes:
    """Pad a record so that its ciphertext reveals only a size bucket (ISO/IEC 7816-4 padding).

    The buckets are 256, 512, 1,024 and 2,048 bytes, then multiples of 4,096. A plaintext shorter than
    `minimum` bytes is padded as if it had that length.
    """
    length = max(len(plaintext), minimum) + len(_PADDING_MARKER)
    step = min(max(1 << (length - 1).bit_length(), _SMALLEST_BUCKET), _LARGEST_STEP)
    return (plaintext + _PADDING_MARKER).ljust(-(-length // step) * step, b"\0")


def unpad(padded: bytes) -> bytes:
    """Remove the padding added by `pad`.

    Raises:
        DecryptionError: The padding is malformed.
    """
    # The marker protects any zeros at the end of the plaintext itself.
    marked = padded.rstrip(b"\0")
    if not marked.endswith(_PADDING_MARKER):
        raise DecryptionError(translatable("The encrypted item has invalid padding."))
    return marked.removesuffix(_PADDING_MARKER)


def encrypt_item(key: bytes, plaintext: bytes, context: EncryptionContext, min_size: int = 0) -> bytes:
    """Pad `plaintext` as if it had at least `min_size` bytes, and encrypt it. Encryption adds 40 bytes."""
    return encrypt(key, pad(plaintext, min_size), _ITEM_TAG + encode(context))


def decrypt_item(key: bytes, ciphertext: bytes, context: EncryptionContext) -> bytes:
    """Decrypt and unpad the output of `encrypt_item`.

    Raises:
        DecryptionError: The key or context is wrong, or the ciphertext was altered.
    """
    return unpad(decrypt(key, ciphertext, _ITEM_TAG + encode(context)))


def key_commitment(key: bytes, context: EncryptionContext) -> bytes:
    """Return a 32-byte commitment that binds a signed command to its item key without revealing it."""
    if len(key) != KEY_BYTES:
        raise InvalidKeyError(f"An item key must be {KEY_BYTES} bytes, not {len(key)}.")
    return tagged_hash(_COMMIT_TAG, key, encode(context))


def permit_commitment(secret: bytes, student: int, until: int) -> bytes:
    """Return a 32-byte hiding commitment to a student's extension.

    Args:
        secret: 32 random bytes. Only someone who is shown them can verify the commitment.
        student: The student's ID.
        until: The extended due date, as Unix time in ms.
    """
    if len(secret) != KEY_BYTES:
        raise InvalidKeyError(f"A permit secret must be {KEY_BYTES} bytes, not {len(secret)}.")
    return tagged_hash(_PERMIT_TAG, secret, _pack_permit(student, until))


def subject_secret(permit_secret: bytes) -> bytes:
    """Derive the 32 bytes that open a `subject_commitment`. They do not open the permit."""
    return tagged_hash(_SUBJECT_SECRET_TAG, permit_secret)


def subject_commitment(secret: bytes, student: int) -> bytes:
    """Return a 32-byte hiding commitment to the student of an override, given its `subject_secret`."""
    return tagged_hash(_SUBJECT_TAG, secret, student.to_bytes(8, "big"))


def wrap_item_key(key: bytes, recipient_public: bytes, context: EncryptionContext) -> bytes:
    """Encrypt an item key to one reader's public key. The result is 112 bytes.

    Raises:
        InvalidKeyError: The public key is invalid.
    """
    # A sealed box has no associated data, so the context's hash goes inside it.
    return encrypt_box(recipient_public, key + tagged_hash(_WRAPPED_KEY_TAG, encode(context)))


def unwrap_item_key(
    wrapped_key: bytes, encryption_key: EncryptionKey, commitment: bytes, context: EncryptionContext
) -> bytes:
    """Decrypt a wrapped item key and check it against the author's commitment.

    Raises:
        DecryptionError: It was wrapped for another reader or context, or does not match `commitment`.
    """
    plaintext = encryption_key.decrypt_box(wrapped_key)
    key = plaintext[:KEY_BYTES]
    context_hash = plaintext[KEY_BYTES:]
    if context_hash != tagged_hash(_WRAPPED_KEY_TAG, encode(context)):
        raise DecryptionError(
            translatable("The wrapped key belongs to another item and may have been copied.")
        )
    # Anyone can seal a box for a reader. Only the signed commitment shows that the author chose this key.
    if key_commitment(key, context) != commitment:
        raise DecryptionError(translatable("The wrapped key does not match the author's commitment."))
    return key


def encrypted_size(size: int) -> int:
    """Return the size in bytes, after encryption, of a file of `size` bytes."""
    # An empty file has one chunk too, or removing all of a file's chunks would go unnoticed.
    return size + max(1, -(-size // CHUNK_BYTES)) * AEAD_OVERHEAD


class FileKey:
    """Encrypts and decrypts a file in chunks, detecting reordering and truncation.

    Encryption is deterministic, so an upload can resume without storing the ciphertext.
    """

    __slots__ = ("_key",)

    def __init__(self, item_key: bytes, context: EncryptionContext) -> None:
        if len(item_key) != KEY_BYTES:
            raise InvalidKeyError(f"An item key must be {KEY_BYTES} bytes, not {len(item_key)}.")
        self._key = tagged_hash(_FILE_TAG, item_key, encode(context))

    def export(self) -> bytes:
        """Return the 32 secret bytes. They open the file but not its item, whose key they are a hash of."""
        return self._key

    @classmethod
    def from_export(cls, exported: bytes) -> Self:
        """Return the key that `export` was called on."""
        key = cls.__new__(cls)
        key._key = exported
        return key

    def encrypt_chunk(self, number: int, plaintext: bytes, *, last: bool) -> bytes:
        """Encrypt a chunk of up to 1 MiB. `number` is its zero-based index in the file."""
        if len(plaintext) > CHUNK_BYTES:
            raise ValueError(f"a chunk holds at most {CHUNK_BYTES} bytes, not {len(plaintext)}")
        position = _pack_chunk_position(number, last)
        # The file may change before an upload resumes. A nonce from the position alone would then be reused
        # for different plaintext, which reveals how the two differ.
        nonce = keyed_hash(self._key, _NONCE_TAG, position, plaintext)[:NONCE_BYTES]
        return encrypt(self._key, plaintext, _CHUNK_TAG + position, nonce)

    def decrypt_chunk(self, number: int, ciphertext: bytes, *, last: bool) -> bytes:
        """Decrypt the chunk with the zero-based index `number`.

        Raises:
            DecryptionError: The chunk was altered or moved, or the file was truncated or extended.
        """
        return decrypt(self._key, ciphertext, _CHUNK_TAG + _pack_chunk_position(number, last))


class CourseKey(Record):
    """The public half of one generation of a staff key.

    Attributes:
        course: ID of the course or group that owns the key.
        number: The generation, starting at 1.
        public: The published X25519 key.
    """

    cluster_id: bytes
    course: int
    number: int
    public: bytes

    @classmethod
    def create(cls, cluster_id: bytes, course: int, number: int) -> tuple[Self, EncryptionKey]:
        """Create generation `number` of a course key and return (public record, key pair)."""
        key = EncryptionKey.generate()
        return cls(cluster_id, course, number, key.public), key

    def sign(self, author: SigningKey) -> bytes:
        """Sign this public key as its creator, so that devices without a copy of the log can trust it."""
        return author.sign(_STAFF_KEY_TAG + encode(self))

    def is_signed_by(self, author: bytes, signature: bytes) -> bool:
        """Return whether `signature` is the result of `sign` for the public key `author`."""
        return verify_signature(author, _STAFF_KEY_TAG + encode(self), signature)

    def wrap(self, key: EncryptionKey, recipient_public: bytes) -> bytes:
        """Encrypt this generation's private `key` to a staff member or to the parent key.

        Raises:
            InvalidKeyError: The recipient's public key is invalid.
        """
        assert key.public == self.public
        return encrypt_box(recipient_public, key.seed + tagged_hash(_WRAPPED_COURSE_KEY_TAG, encode(self)))

    def unwrap(self, wrapped_key: bytes, recipient_key: EncryptionKey) -> EncryptionKey:
        """Decrypt the output of `wrap` and return this generation's key pair.

        Raises:
            DecryptionError: It was wrapped for another recipient, course or generation.
        """
        plaintext = recipient_key.decrypt_box(wrapped_key)
        seed = plaintext[:SEED_BYTES]
        context_hash = plaintext[SEED_BYTES:]
        if context_hash != tagged_hash(_WRAPPED_COURSE_KEY_TAG, encode(self)):
            raise DecryptionError(translatable("The wrapped key belongs to another course or generation."))
        return _verified_key_pair(seed, self.public)

    def wrap_predecessor(self, key: EncryptionKey, previous: EncryptionKey) -> bytes:
        """Encrypt the previous generation's private key under this generation's `key`."""
        assert key.public == self.public
        associated_data = _PREDECESSOR_TAG + encode(self)
        return encrypt(tagged_hash(_PREDECESSOR_KEY_TAG, key.seed), previous.seed, associated_data)

    def unwrap_predecessor(
        self, ciphertext: bytes, key: EncryptionKey, previous_public: bytes
    ) -> EncryptionKey:
        """Decrypt the previous generation's key pair with this generation's `key`.

        Raises:
            DecryptionError: Decryption failed, or the result does not match `previous_public`.
        """
        seed = decrypt(
            tagged_hash(_PREDECESSOR_KEY_TAG, key.seed), ciphertext, _PREDECESSOR_TAG + encode(self)
        )
        return _verified_key_pair(seed, previous_public)

    def wrap_recovered(self, key: EncryptionKey, recovered: Sequence[EncryptionKey]) -> bytes:
        """Encrypt earlier private keys, which a forged generation cut off, under this generation's `key`."""
        seeds = b"".join(each.seed for each in recovered)
        return encrypt(tagged_hash(_RECOVERED_KEYS_TAG, key.seed), seeds, encode(self))

    def unwrap_recovered(self, ciphertext: bytes, key: EncryptionKey) -> list[EncryptionKey]:
        """Decrypt the output of `wrap_recovered`. Raises `InvalidDataError` if it is damaged."""
        seeds = decrypt(tagged_hash(_RECOVERED_KEYS_TAG, key.seed), ciphertext, encode(self))
        return [
            EncryptionKey(seeds[start : start + SEED_BYTES]) for start in range(0, len(seeds), SEED_BYTES)
        ]


def _verified_key_pair(seed: bytes, public: bytes) -> EncryptionKey:
    """Nodes cannot check what was wrapped, so only the reader can notice that it is some other key."""
    if len(seed) == SEED_BYTES:
        key = EncryptionKey(seed)
        if key.public == public:
            return key
    raise DecryptionError(translatable("The course key does not match the published public key."))
