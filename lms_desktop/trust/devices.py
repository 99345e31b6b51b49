"""Device keys, which unlock a student's keys without a passphrase, and the codes that pair a browser.

    device secret   32 random bytes
    signing key     Ed25519 from the seed BLAKE2b(key=secret, "LMS/v1/device-signing\\0")
    wrapped keys    XChaCha20-Poly1305(BLAKE2b(key=secret, "LMS/v1/device-wrapping\\0"), the person's signing
                    seed + encryption seed), with associated data cluster_id + encoded person ID

A pairing code has 100 random bits, and derives a signing key and a key that wraps a new device secret. It
unlocks nothing that is stored: the wrapped secret exists only in the memory of the gateway's node.
"""

from typing import Annotated, Final, Self

from msgspec import Meta

from lms_desktop.trust.errors import InvalidKeyError
from lms_desktop.trust.item_encryption import CourseKey
from lms_desktop.trust.keyring import PersonKeys
from lms_desktop.trust.primitives import (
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
)
from lms_desktop.trust.signed import SignedRecord
from lms_desktop.trust.wordlist import BASE32, normalise_base32
from lms_desktop.wire import Hash, Number, Record, encode

SECRET_BYTES: Final = 32
MAX_PINS: Final = 256
MAX_PAIRING_LIFETIME_S: Final = 3_600

_CODE_LENGTH = 20
_SIGNING_TAG = domain_tag("device-signing")
_WRAPPING_TAG = domain_tag("device-wrapping")
_CODE_SIGNING_TAG = domain_tag("pairing-signing")
_CODE_WRAPPING_TAG = domain_tag("pairing-wrapping")


class DeviceKey:
    """A device's `secret`, and the `signing` key whose `public` half identifies it.

    Raises:
        InvalidKeyError: The secret is not 32 bytes.
    """

    def __init__(self, secret: bytes) -> None:
        if len(secret) != SECRET_BYTES:
            raise InvalidKeyError(f"A device secret must be {SECRET_BYTES} bytes, not {len(secret)}.")
        self.secret = secret
        self.signing = SigningKey(keyed_hash(secret, _SIGNING_TAG))
        self.public = self.signing.public
        self._wrapping_key = keyed_hash(secret, _WRAPPING_TAG)

    @classmethod
    def generate(cls) -> Self:
        """Generate a random device key."""
        return cls(random_bytes(SECRET_BYTES))

    def wrap(self, keys: PersonKeys, cluster_id: bytes, person: int) -> bytes:
        """Encrypt a person's private keys for this device."""
        seeds = keys.signing.seed + keys.encryption.seed
        return encrypt(self._wrapping_key, seeds, cluster_id + encode(person))

    def unwrap(self, wrapped: bytes, cluster_id: bytes, person: int) -> PersonKeys:
        """Decrypt the output of `wrap`. Raises `InvalidDataError` for another device, school or person."""
        seeds = decrypt(self._wrapping_key, wrapped, cluster_id + encode(person))
        return PersonKeys(SigningKey(seeds[:SEED_BYTES]), EncryptionKey(seeds[SEED_BYTES:]))


class DeviceProof(SignedRecord):
    """A device's answer to the challenge of the gateway at `origin`, signed with the key `public`."""

    TAG = domain_tag("device-proof")
    MAX_BYTES = 1024

    public: Hash
    nonce: Hash
    origin: Annotated[str, Meta(max_length=300)]


class PinnedKey(Record):
    """A staff public key that a device trusts: one generation of the key of the course or group `owner`."""

    owner: Number
    generation: Number
    public: Hash


class StaffPins(SignedRecord):
    """The staff keys that a student saw in the lab, signed by the student for one of their devices.

    The signature's scope is the cluster ID followed by the device's public key, so a gateway cannot replay
    pins from before the device was paired. It can still hide a rotation that was made since they were signed,
    or direct work to the genuine key of another course or group.

    Attributes:
        signers: The signing keys of the student's instructors and of the administrators.
    """

    TAG = domain_tag("staff-pins")
    MAX_BYTES = 24 * 1024

    keys: Annotated[tuple[PinnedKey, ...], Meta(max_length=MAX_PINS)]
    signers: Annotated[tuple[Hash, ...], Meta(max_length=MAX_PINS)]

    def trusts(self, key: CourseKey, signature: bytes) -> bool:
        """Return whether a device may encrypt to a staff key.

        The key must either be pinned, or be newer than any pinned key of its course and be signed by one of
        `signers`.
        """
        for pin in self.keys:
            if pin.owner == key.course and pin.generation >= key.number:
                return (pin.generation, pin.public) == (key.number, key.public)
        return any(key.is_signed_by(signer, signature) for signer in self.signers)


class PairingCode:
    """A one-time code. Case, spaces and hyphens in `text` are ignored.

    Raises:
        InvalidKeyError: The text is not 20 base32 characters.
    """

    def __init__(self, text: str, cluster_id: bytes) -> None:
        code = normalise_base32(text)
        if len(code) != _CODE_LENGTH or not set(code) <= set(BASE32):
            raise InvalidKeyError(f"A pairing code must have {_CODE_LENGTH} base32 characters.")
        self.text = "-".join(code[start : start + 5] for start in range(0, _CODE_LENGTH, 5))
        self.signing = SigningKey(tagged_hash(_CODE_SIGNING_TAG, cluster_id, code.encode()))
        self._wrapping_key = tagged_hash(_CODE_WRAPPING_TAG, cluster_id, code.encode())

    @classmethod
    def generate(cls, cluster_id: bytes) -> Self:
        """Generate a random code."""
        return cls("".join(BASE32[byte & 31] for byte in random_bytes(_CODE_LENGTH)), cluster_id)

    def wrap(self, device: DeviceKey) -> bytes:
        """Encrypt a device's secret."""
        return encrypt(self._wrapping_key, device.secret, b"")

    def open_answer(self, answer: bytes, recipient: EncryptionKey) -> DeviceKey:
        """Decrypt a `PairingClaim.answer`. Raises `InvalidDataError` for another code or recipient."""
        wrapped = recipient.decrypt_box(answer)
        return DeviceKey(decrypt(self._wrapping_key, wrapped, b""))


class PairingOffer(SignedRecord):
    """Offers a new device key to the first browser that presents a pairing code.

    The offer is signed by the student who is the author of `grant`.

    Attributes:
        code: The code's public key.
        grant: The envelope of the device's grant, which is committed only if the code is used.
    """

    TAG = domain_tag("pairing-offer")
    MAX_BYTES = 32 * 1024

    code: Hash
    wrapped_secret: Annotated[bytes, Meta(max_length=256)]
    grant: bytes
    lifetime_s: Annotated[int, Meta(ge=1, le=MAX_PAIRING_LIFETIME_S)]


class PairingClaim(SignedRecord):
    """A browser's request for the device secret in a `PairingOffer`.

    It is signed with the key derived from the pairing code, whose public half is `code`.

    The answer is encrypted to the browser's ephemeral X25519 key `recipient`, so a recorded or replayed
    exchange is useless, even with the code.
    """

    TAG = domain_tag("pairing-claim")
    MAX_BYTES = 512

    code: Hash
    recipient: Hash

    def answer(self, offer: PairingOffer) -> bytes:
        """Encrypt the offer's wrapped secret to `recipient`. Raises `InvalidKeyError` if that is invalid."""
        return encrypt_box(self.recipient, offer.wrapped_secret)
