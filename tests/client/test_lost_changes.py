"""Which lost commands the app can decrypt, in order to sign them again after a recovery."""

from msgspec.structs import fields

from lms_desktop.client.recovery.lost_changes import PLAINTEXT_TYPES
from lms_desktop.school import registry  # noqa: F401
from lms_desktop.school.encrypted_items import EncryptedItem
from lms_desktop.school.records import RecordSave
from lms_desktop.school.rules import COMMAND_SPECS
from lms_desktop.school.schema import Trait


def test_every_restorable_command_with_encrypted_content_has_a_plaintext_type() -> None:
    """Ciphertext is bound to its command's ID, so a copy under a new ID could never be decrypted."""
    commands = {
        spec.command
        for spec in COMMAND_SPECS.values()
        if Trait.RESTORABLE in spec.command.TRAITS
        and not issubclass(spec.command, RecordSave)  # It names its own type.
        and any(field.type is EncryptedItem for field in fields(spec.command))
    }
    assert commands == PLAINTEXT_TYPES.keys()
