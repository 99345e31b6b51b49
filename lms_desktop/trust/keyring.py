"""Keys that people and machines get from a secret: passphrase, invitation, join token, recovery key.

A person's keys are wrapped by a passphrase, so that they can be replicated and unwrapped at any seat:

    wrapped      [memory KiB, passes, salt (16), secret key used, box]
    box          XChaCha20-Poly1305(key, signing seed (32) + sealing seed (32)); its associated data are
                 "LMS/v1/wrapped-keys\\0" + cluster_id + [person, memory KiB, passes, salt, secret key used]
    key          BLAKE2b("LMS/v1/wrapping-key\\0" + Argon2id(passphrase, salt) + secret key (16, or nothing))

The cost is authenticated by the box and checked against a floor before anything is computed, so that nobody
can lower it and have the passphrase guessed cheaply.

What lets somebody in once:

    invitation   Ed25519 from the seed BLAKE2b("LMS/v1/invitation\\0" + cluster_id + "word word ...")
    join token   Ed25519 from the seed BLAKE2b("LMS/v1/join-signing\\0" + token),
                 CURVE from the seed BLAKE2b("LMS/v1/join-curve\\0" + token)

An invitation can do one thing, publish the keys that the person's own app has made; then it is dead. Seven
words are 77 bits. Publishing needs both signatures: the invitation's on the envelope, the new key's as proof
that its maker holds it.

The school's recovery key opens every course's keys. Its secret is 128 random bits, X25519's own strength; its
seed is BLAKE2b("LMS/v1/recovery\\0" + secret). On paper it is seven groups of five characters of base32. The
first four of each group are 28 characters: the secret, and 12 bits that check it. The fifth checks the group
and its place, so that a mistyped or misplaced group is named.
"""

import unicodedata
from collections.abc import Callable
from dataclasses import dataclass
from typing import Annotated, Final, TypeAlias

from msgspec import Meta

from lms_desktop.trust.derive import derive_in_child
from lms_desktop.trust.errors import BadKey, SealError, TrustError
from lms_desktop.trust.primitives import (
    SALT_BYTES,
    SEED_BYTES,
    CurveKeys,
    KdfParams,
    SealingKey,
    SigningKey,
    decrypt,
    encrypt,
    hash_,
    random_bytes,
    tag,
)
from lms_desktop.trust.wire import Count, Record, WireError, decode, encode
from lms_desktop.trust.words import (
    BASE32,
    UnknownWord,
    clean_base32,
    from_base32,
    new_words,
    read_words,
    to_base32,
)

STUDENT_WORDS: Final = 5  # 55 bits
STAFF_WORDS: Final = 7  # 77 bits
INVITATION_WORDS: Final = 7
SECRET_KEY_BYTES: Final = 16
TOKEN_BYTES: Final = 32
MAX_WRAPPED: Final = 512
MAX_PASSPHRASE: Final = 1024  # bytes of UTF-8
RECOVERY_BYTES: Final = 16
GROUPS: Final = 7
GROUP: Final = 5

_KEY_TAG = tag("wrapping-key")
_BOX_TAG = tag("wrapped-keys")
_INVITATION_TAG = tag("invitation")
_JOIN_SIGNING_TAG = tag("join-signing")
_JOIN_CURVE_TAG = tag("join-curve")
_RECOVERY_TAG = tag("recovery")
_CHECK_TAG = tag("recovery-check")
_GROUP_TAG = tag("recovery-group")

Derive: TypeAlias = Callable[[bytes, bytes, KdfParams], bytes]


class WrongPassphrase(TrustError):
    """The passphrase (or the secret key beside it) does not open these keys."""


class SecretKeyNeeded(TrustError):
    """These keys open only with the secret key of the person's kit, beside the passphrase."""


class KeyringError(TrustError):
    """Bytes that are not wrapped keys, or a passphrase that cannot be used."""


class InvitationError(TrustError):
    """Words that cannot be an invitation."""


class RecoveryKeyError(TrustError):
    """A recovery key that was not typed as it is printed; the message names the group."""


# --- a person's keys -------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True, repr=False)
class PersonKeys:
    """A person's two key pairs. Only the person's own app ever holds them."""

    signing: SigningKey
    sealing: SealingKey

    @classmethod
    def generate(cls) -> "PersonKeys":
        """Make the keys of a person who signs in for the first time."""
        return cls(SigningKey.generate(), SealingKey.generate())

    def __repr__(self) -> str:
        return f"PersonKeys({self.signing!r}, {self.sealing!r})"


class WrappedKeys(Record):
    """The seeds of a person's keys in a box, and what its key was derived with besides the passphrase."""

    memory_kib: Count
    passes: Count
    salt: Annotated[bytes, Meta(min_length=SALT_BYTES, max_length=SALT_BYTES)]
    with_secret: bool
    box: bytes

    def associated(self, cluster_id: bytes, person: int) -> bytes:
        """What the box is bound to."""
        said = (person, self.memory_kib, self.passes, self.salt, self.with_secret)
        return _BOX_TAG + cluster_id + encode(said)


def new_passphrase(words: int) -> str:
    """Return a generated passphrase: five words for a student, seven for staff."""
    return new_words(words)


def normalise(passphrase: str) -> bytes:
    """Return the bytes that are derived from: words of the list, whole, in whatever case and spacing and with
    however many letters from the fourth on they were typed; else the text in NFKC.

    Raises KeyringError for an empty or overlong passphrase.
    """
    text = passphrase.strip()
    try:
        words = read_words(passphrase)
    except UnknownWord:
        words = ()
    if len(words) >= STUDENT_WORDS:
        text = " ".join(words)
    try:
        data = unicodedata.normalize("NFKC", text).encode()
    except UnicodeEncodeError as error:
        raise KeyringError("This passphrase holds a character that cannot be used.") from error
    if not 0 < len(data) <= MAX_PASSPHRASE:
        raise KeyringError(f"A passphrase has 1 to {MAX_PASSPHRASE} characters.")
    return data


def wrap(
    keys: PersonKeys,
    passphrase: str,
    *,
    cluster_id: bytes,
    person: int,
    secret_key: bytes = b"",
    derive: Derive | None = None,
) -> bytes:
    """Return the wrapped keys of this person (a principal's number) of this school.

    Takes about half a second. Raises KeyringError for an unusable passphrase, DeriveFailed.
    """
    params, salt = KdfParams(), random_bytes(SALT_BYTES)
    wrapped = WrappedKeys(params.memory_kib, params.passes, salt, bool(secret_key), b"")
    key = _wrapping_key(passphrase, salt, params, secret_key, derive)
    box = encrypt(key, keys.signing.seed + keys.sealing.seed, wrapped.associated(cluster_id, person))
    return encode(WrappedKeys(params.memory_kib, params.passes, salt, bool(secret_key), box))


def unwrap(
    wrapped: bytes,
    passphrase: str,
    *,
    cluster_id: bytes,
    person: int,
    secret_key: bytes = b"",
    derive: Derive | None = None,
) -> PersonKeys:
    """Return the keys; takes about half a second.

    Raises WrongPassphrase, SecretKeyNeeded, WeakParameters (before deriving), KeyringError, DeriveFailed.
    """
    try:
        found = decode(WrappedKeys, wrapped, limit=MAX_WRAPPED)
    except WireError as error:
        raise KeyringError(
            "These are not wrapped keys: the copy on this machine is damaged, or of a newer LMS Desktop."
        ) from error
    params = KdfParams(found.memory_kib, found.passes)
    params.check()
    if found.with_secret and not secret_key:
        raise SecretKeyNeeded("Enter the secret key of your kit beside your passphrase.")
    key = _wrapping_key(passphrase, found.salt, params, secret_key if found.with_secret else b"", derive)
    try:
        seeds = decrypt(key, found.box, found.associated(cluster_id, person))
    except SealError as error:
        raise WrongPassphrase("This passphrase does not open your keys. Check it and try again.") from error
    return PersonKeys(SigningKey(seeds[:SEED_BYTES]), SealingKey(seeds[SEED_BYTES:]))


def _wrapping_key(
    passphrase: str, salt: bytes, params: KdfParams, secret_key: bytes, derive: Derive | None
) -> bytes:
    if secret_key and len(secret_key) != SECRET_KEY_BYTES:
        raise BadKey(f"A secret key has {SECRET_KEY_BYTES} bytes, not {len(secret_key)}.")
    derive = derive or derive_in_child
    return hash_(_KEY_TAG, derive(normalise(passphrase), salt, params), secret_key)


# --- invitations and join tokens -------------------------------------------------------------------------


def new_invitation() -> str:
    """Return seven words for a printed slip."""
    return new_words(INVITATION_WORDS)


def invitation_key(cluster_id: bytes, words: str) -> SigningKey:
    """Return the key that the words stand for in this school; case, blanks and hyphens do not matter,
    and four letters of each are enough.

    Raises UnknownWord, and InvitationError for more or fewer than seven words.
    """
    typed = read_words(words)
    if len(typed) != INVITATION_WORDS:
        raise InvitationError(f"An invitation has {INVITATION_WORDS} words; {len(typed)} were typed.")
    return SigningKey(hash_(_INVITATION_TAG, cluster_id, " ".join(typed).encode("ascii")))


def new_token() -> bytes:
    """Return a new join token for a provisioning file."""
    return random_bytes(TOKEN_BYTES)


def token_keys(token: bytes) -> tuple[SigningKey, CurveKeys]:
    """Return the two key pairs with which the token's holder may join, and do nothing else."""
    if len(token) != TOKEN_BYTES:
        raise InvitationError(f"A join token has {TOKEN_BYTES} bytes, not {len(token)}. Ask for a new file.")
    return SigningKey(hash_(_JOIN_SIGNING_TAG, token)), CurveKeys(hash_(_JOIN_CURVE_TAG, token))


# --- the recovery key ------------------------------------------------------------------------------------


class RecoveryKey:
    """The key that opens every course's keys. Made once, at the school's founding, and kept offline."""

    __slots__ = ("_secret", "sealing")

    def __init__(self, secret: bytes) -> None:
        assert len(secret) == RECOVERY_BYTES
        self._secret = secret
        self.sealing = SealingKey(hash_(_RECOVERY_TAG, secret))

    @classmethod
    def generate(cls) -> "RecoveryKey":
        """Make a school's recovery key; its `sealing.public` goes into the genesis."""
        return cls(random_bytes(RECOVERY_BYTES))

    @property
    def text(self) -> str:
        """The key as it is printed: `XXXXX-XXXXX-...`, seven groups."""
        number = int.from_bytes(self._secret, "big") << 12 | _checksum(self._secret)
        characters = to_base32(number, GROUPS * (GROUP - 1))
        groups = (characters[start : start + GROUP - 1] for start in range(0, len(characters), GROUP - 1))
        return "-".join(group + _check_character(place, group) for place, group in enumerate(groups, 1))

    @classmethod
    def parse(cls, typed: str) -> "RecoveryKey":
        """Read a typed key, in any case and spacing; raises RecoveryKeyError."""
        text = clean_base32(typed)
        if len(text) != GROUPS * GROUP:
            raise RecoveryKeyError(
                f"A recovery key has {GROUPS} groups of {GROUP} characters; {len(text)} were typed."
            )
        data = ""
        for place in range(1, GROUPS + 1):
            group = text[(place - 1) * GROUP : place * GROUP]
            if not set(group) <= set(BASE32) or _check_character(place, group[:-1]) != group[-1]:
                raise RecoveryKeyError(f"Group {place} of the recovery key, “{group}”, is mistyped.")
            data += group[:-1]
        number = from_base32(data)
        secret = (number >> 12).to_bytes(RECOVERY_BYTES, "big")
        if number & 0xFFF != _checksum(secret):
            raise RecoveryKeyError("The recovery key is mistyped. Compare each group with the paper.")
        return cls(secret)

    def __repr__(self) -> str:
        return f"RecoveryKey({self.sealing!r})"

    def __reduce__(self) -> str:
        raise TypeError("A private key is not pickled.")


def _checksum(secret: bytes) -> int:
    return int.from_bytes(hash_(_CHECK_TAG, secret)[:2], "big") >> 4


def _check_character(place: int, group: str) -> str:
    return BASE32[hash_(_GROUP_TAG, bytes([place]), group.encode("ascii"))[0] & 31]
