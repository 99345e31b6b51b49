"""The symmetric keys with which a class reads a discussion topic.

    topic key    the item key of an item that instructors wrap for each student (see `item_encryption`)
    signature    Ed25519 by its creator, of "LMS/v1/topic-key\\0" + cluster ID + the item's key commitment
    class key    72 bytes: XChaCha20-Poly1305(BLAKE2b("LMS/v1/class-key\\0" + topic key), a post's item key,
                 associated = "LMS/v1/class-key\\0" + the post's context)

Readers check a post's item key against its author's commitment, so a holder of the topic key cannot replace
what someone else wrote.
"""

from lms_desktop.errors import translatable
from lms_desktop.trust.errors import DecryptionError
from lms_desktop.trust.item_encryption import EncryptionContext, key_commitment
from lms_desktop.trust.primitives import (
    SigningKey,
    decrypt,
    domain_tag,
    encrypt,
    tagged_hash,
    verify_signature,
)
from lms_desktop.wire import encode

_SIGNATURE_TAG = domain_tag("topic-key")
_CLASS_KEY_TAG = domain_tag("class-key")


def sign_topic_key(author: SigningKey, cluster_id: bytes, commitment: bytes) -> bytes:
    """Sign a topic key's commitment as its creator, so that devices without the log can trust the key."""
    return author.sign(_SIGNATURE_TAG + cluster_id + commitment)


def is_topic_key_signed_by(author: bytes, cluster_id: bytes, commitment: bytes, signature: bytes) -> bool:
    """Return whether `signature` is the result of `sign_topic_key` for the public key `author`."""
    return verify_signature(author, _SIGNATURE_TAG + cluster_id + commitment, signature)


def wrap_for_class(item_key: bytes, topic_key: bytes, context: EncryptionContext) -> bytes:
    """Encrypt a post's item key for the holders of a topic key."""
    return encrypt(tagged_hash(_CLASS_KEY_TAG, topic_key), item_key, _CLASS_KEY_TAG + encode(context))


def unwrap_for_class(
    class_key: bytes, topic_key: bytes, commitment: bytes, context: EncryptionContext
) -> bytes:
    """Decrypt the output of `wrap_for_class`, and check it against the author's commitment.

    Raises:
        InvalidDataError: It was wrapped with another key or for another post, or does not match.
    """
    key = decrypt(tagged_hash(_CLASS_KEY_TAG, topic_key), class_key, _CLASS_KEY_TAG + encode(context))
    if key_commitment(key, context) != commitment:
        raise DecryptionError(translatable("The wrapped key does not match the author's commitment."))
    return key
