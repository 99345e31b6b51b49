"""The genesis record: the payload of the first log entry and the school's root of trust.

    genesis       a record signed by the first administrator, with an empty scope
    cluster_id    BLAKE2b("LMS/v1/genesis\\0" + genesis)

Every other key in the school is ultimately certified by the keys in this record. It can never be erased, so
it contains no personal names. The administrator's name is set by their first commands.
"""

from typing import Annotated, Final, Self

from msgspec import Meta

from lms_desktop.errors import translatable
from lms_desktop.trust.primitives import SigningKey, domain_tag, random_bytes, tagged_hash
from lms_desktop.trust.signed import SignedRecord
from lms_desktop.wire import Hash, InvalidDataError, Number, Record, WireError

MAX_TEXT_LENGTH: Final = 200
INCARNATION_BYTES: Final = 16
FIRST_ADMINISTRATOR: Final = 1  # IDs of the two principals that the genesis record creates
FIRST_MACHINE: Final = 2

_GENESIS_TAG = domain_tag("genesis")

Text = Annotated[str, Meta(min_length=1, max_length=MAX_TEXT_LENGTH)]
Port = Annotated[int, Meta(ge=1, le=65_535)]


class GenesisError(InvalidDataError):
    """The genesis record is malformed or not signed by its administrator."""


class FirstAdministrator(Record):
    """The public keys of the person who creates the school."""

    signing_public: Hash
    encryption_public: Hash


class FirstMachine(Record):
    """The machine on which the school is created, initially its only voter and storage node."""

    signing_public: Hash
    curve_public: Hash
    name: Text
    host: Text
    port: Port
    files_port: Port
    incarnation: Annotated[bytes, Meta(min_length=INCARNATION_BYTES, max_length=INCARNATION_BYTES)]
    hardware: Hash


class Genesis(SignedRecord):
    """The record that creates a school.

    Attributes:
        salt: Random bytes that distinguish schools with the same name.
        recovery_public: The recovery kit's X25519 key, for which course keys and backups are encrypted.
        recovery_signing_public: The recovery kit's Ed25519 key.
    """

    TAG = domain_tag("genesis-signature")
    MAX_BYTES = 4096

    rules_version: Number
    salt: Hash
    school: Text
    zone: Text
    administrator: FirstAdministrator
    machine: FirstMachine
    recovery_public: Hash
    recovery_signing_public: Hash

    @property
    def cluster_id(self) -> bytes:
        """The hash that identifies the school. Every signature in the school is bound to it."""
        return tagged_hash(_GENESIS_TAG, self.raw)

    @classmethod
    def create(  # noqa: PLR0913  # one keyword for each field
        cls,
        key: SigningKey,
        *,
        rules_version: int,
        school: str,
        zone: str,
        administrator: FirstAdministrator,
        machine: FirstMachine,
        recovery_public: bytes,
        recovery_signing_public: bytes,
    ) -> Self:
        """Create a genesis record and sign it with the administrator's `key`.

        Raises:
            GenesisError: A field is invalid, or `key` is not the administrator's.
        """
        salt = random_bytes(32)
        genesis = cls(
            rules_version,
            salt,
            school,
            zone,
            administrator,
            machine,
            recovery_public,
            recovery_signing_public,
        )
        try:
            return genesis.sign(b"", key)
        except WireError as error:
            raise GenesisError(translatable("Names must be between 1 and 200 characters long.")) from error

    @classmethod
    def parse(cls, raw: bytes) -> Self:
        """Decode a genesis record and verify its signature.

        Raises:
            GenesisError: The record is malformed or the signature is invalid.
        """
        try:
            genesis = super().parse(raw)
        except WireError as error:
            raise GenesisError(
                translatable(
                    "The school's setup data is invalid or needs a newer version. Update LMS Desktop "
                    "on this computer."
                )
            ) from error
        if not genesis.verify(b"", genesis.administrator.signing_public):
            raise GenesisError(translatable("The school's setup data is not signed by its administrator."))
        return genesis
