"""Changing a passphrase, which replaces the person's keys.

Wrapping the same keys again would not be enough: the log and its backups keep them wrapped under the old
passphrase for ever. The new keys carry the earlier decryption keys, so their owner loses no access.
"""

from typing import Annotated

from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import (
    Role,
    WrappedKeysBytes,
    close_invitations_from,
    close_tokens_from,
    keep_wrapped_keys,
    register_person_keys,
)
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    require,
    require_unused_signing_key,
    rule,
    select_int,
)
from lms_desktop.school.schema import Command, Database, PublicKey, Signature, length_range
from lms_desktop.trust.primitives import is_valid_encryption_key
from lms_desktop.trust.statements import (
    passphrase_change_statement,
)
from lms_desktop.wire import Record

MAX_EARLIER_KEYS_BYTES = 16_384
"""Fits the keys of about 500 passphrase changes. A reset starts again with none."""


class ReplacementKeys(Record):
    """A person's new public keys, with the private keys ``wrapped`` under the new passphrase.

    Attributes:
        earlier_keys: The output of `PersonKeys.wrap_earlier`.
    """

    signing: PublicKey
    encryption: PublicKey
    wrapped: WrappedKeysBytes
    earlier_keys: Annotated[bytes, length_range(1, MAX_EARLIER_KEYS_BYTES)]


class PassphraseChange(Command):
    """Replace the author's keys. ``proof`` is the new key's signature of `passphrase_change_statement`."""

    keys: ReplacementKeys
    proof: Signature


@rule(
    PassphraseChange,
    19,
    N_("{who} tried to change their passphrase."),
    N_("{who} changed their passphrase."),
)
def _apply_passphrase_change(db: Database, command: PassphraseChange, ctx: CommandContext) -> RuleResult:
    keys = command.keys
    require_unused_signing_key(db, keys.signing)
    require(is_valid_encryption_key(keys.encryption), Outcome.INVALID)
    epoch = select_int(db, "SELECT max(epoch) FROM school_epochs")
    sql = "SELECT key, first_key FROM school_people WHERE person = ?"
    replaces, first_key = db.execute(sql, (ctx.author,)).fetchone()
    statement = passphrase_change_statement(ctx.cluster_id, epoch, ctx.author, replaces, keys)
    require(statement.is_signed_by(keys.signing, command.proof), Outcome.BAD_KEY_PROOF)
    keep_wrapped_keys(db, ctx.author)
    key = register_person_keys(db, ctx.author, keys.signing, keys.encryption, ctx.timestamp)
    db.execute(
        "UPDATE school_people SET wrapped = ?, earlier_keys = ?, first_key = ? WHERE person = ?",
        (keys.wrapped, keys.earlier_keys, first_key, ctx.author),
    )
    close_invitations_from(db, ctx.author, ctx, roles=(Role.ADMINISTRATOR, Role.INSTRUCTOR))
    changes = Changes.PEOPLE | close_tokens_from(db, ctx.author)
    return RuleResult((ctx.author, key), changes, person=ctx.author)
