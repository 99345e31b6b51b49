"""Protects what a person leaves on a shared computer: autosaves, working copies and a locked session."""

from lms_desktop.trust.item_encryption import pad, unpad
from lms_desktop.trust.keyring import PersonKeys
from lms_desktop.trust.primitives import (
    KEY_BYTES,
    SEED_BYTES,
    EncryptionKey,
    SigningKey,
    decrypt,
    domain_tag,
    encrypt,
    keyed_hash,
    random_bytes,
)

_KEY_TAG = domain_tag("draft-key")
_NAME_TAG = domain_tag("draft-name")
_FOLDER_TAG = domain_tag("working-copy")
_FOLDER_KEY_TAG = domain_tag("working-copy-key")
_PIN_TAG = domain_tag("pin")


class LocalAutosaveKey:
    """Encrypts and names autosave files, with a key that is derived from the user's `secret`.

    Attributes:
        id: Eight hex digits that tell which files belong to this key.
    """

    def __init__(self, secret: bytes) -> None:
        self._key = keyed_hash(secret, _KEY_TAG)
        self.id = keyed_hash(self._key, _KEY_TAG).hex()[:8]

    def hide_name(self, name: str) -> str:
        """Return 32 hex digits that stand for an autosave's name."""
        return keyed_hash(self._key, _NAME_TAG, name.encode()).hex()[:32]

    def encrypt(self, autosave: bytes) -> bytes:
        """Pad and encrypt an encoded autosave."""
        return encrypt(self._key, pad(autosave), b"")

    def decrypt(self, ciphertext: bytes) -> bytes:
        """Reverse `encrypt`. Raises `DecryptionError` for another key or altered data."""
        return unpad(decrypt(self._key, ciphertext, b""))


def working_copy_id(user_key: EncryptionKey, source: bytes) -> str:
    """Return 12 hex digits that name a user's working copy of the files that `source` identifies."""
    return keyed_hash(user_key.seed, _FOLDER_TAG, source).hex()[:12]


def working_copy_key(user_key: EncryptionKey, copy_id: str) -> EncryptionKey:
    """Derive the key that opens only the working copy with this `working_copy_id`."""
    return EncryptionKey(keyed_hash(user_key.seed, _FOLDER_KEY_TAG, copy_id.encode()))


class PinWrappedKeys:
    """A person's keys, encrypted under a PIN. Never store or send it: every PIN can be tried quickly."""

    def __init__(self, pin: str, keys: PersonKeys) -> None:
        self._salt = random_bytes(KEY_BYTES)
        self._ciphertext = encrypt(self._derive_key(pin), keys.signing.seed + keys.encryption.seed, b"")
        self._earlier_keys = keys.wrap_earlier()

    def unwrap(self, pin: str) -> PersonKeys:
        """Return the keys. Raises `DecryptionError` if the PIN is wrong."""
        seeds = decrypt(self._derive_key(pin), self._ciphertext, b"")
        keys = PersonKeys(SigningKey(seeds[:SEED_BYTES]), EncryptionKey(seeds[SEED_BYTES:]))
        return keys.with_earlier(self._earlier_keys)

    def _derive_key(self, pin: str) -> bytes:
        return keyed_hash(self._salt, _PIN_TAG, pin.encode())
