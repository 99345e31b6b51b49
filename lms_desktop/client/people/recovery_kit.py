"""Replace, register and suspend the recovery kit, and appoint an administrator with it.

The recovery key and the key pairs that are derived from it never leave this process.
"""

import asyncio
from datetime import UTC, datetime
from pathlib import Path

from lms_desktop.client.batch import commit, settle_outbox
from lms_desktop.client.connection.link import Link
from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.files.printouts import RecoveryKitText
from lms_desktop.client.formatting import normalize_username
from lms_desktop.client.people.names import clean_name, sort_name
from lms_desktop.client.session import (
    Person,
    Role,
    School,
    Session,
    WriteResult,
    encode_command,
    rejection_error,
)
from lms_desktop.client.signin.signin import load_school
from lms_desktop.i18n import _
from lms_desktop.locales import get_locale, printout_language
from lms_desktop.protocol.local import ItemState, Submit
from lms_desktop.school.machines.lifecycle import get_school
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonRename, list_keys_by_username
from lms_desktop.school.people.recovery_kit import (
    AdministratorAppoint,
    KitRegister,
    KitReplace,
    KitState,
    KitStatus,
    KitSuspend,
    PrintedKitRow,
    get_kit,
    list_kits,
)
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope
from lms_desktop.trust.keyring import (
    STAFF_PASSPHRASE_WORDS,
    PersonKeys,
    RecoveryKey,
    generate_passphrase,
    kit_id,
    wrap_person_keys,
)
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.statements import (
    kit_registration_statement,
    kit_replacement_statement,
)
from lms_desktop.wire import InvalidDataError


def parse_recovery_key(text: str) -> RecoveryKey:
    """Parse a typed recovery key. Raises `InvalidInputError` if it is mistyped."""
    try:
        return RecoveryKey.parse(text)
    except InvalidDataError as error:
        raise InvalidInputError(
            str(error), hint=_("Check each group of characters against the recovery kit.")
        ) from error


async def check_recovery_key(link: Link, text: str) -> RecoveryKey:
    """Parse the key of any kit that this school has had.

    Raises:
        InvalidInputError: It is mistyped or another school's.
    """
    recovery = parse_recovery_key(text)
    if await _find_kit(link, recovery) is None:
        (school,) = await link.query(get_school)
        raise InvalidInputError(
            _("This is not the recovery kit for {school}.").format(school=school.name),
            hint=_("Use the key that is printed on this school's recovery kit."),
        )
    return recovery


async def check_current_key(link: Link, text: str) -> RecoveryKey:
    """Like `check_recovery_key`, but accept only the kit that is in effect."""
    recovery = await check_recovery_key(link, text)
    (current,) = (kit for kit in await link.query(list_kits) if kit.status is KitStatus.CURRENT)
    if recovery.encryption.public != current.encryption:
        raise InvalidInputError(
            _("This recovery kit has been replaced, or has not taken effect."),
            hint=use_kit_hint(current.encryption),
        )
    return recovery


def use_kit_hint(*public_keys: bytes) -> str:
    """Return the advice to use one of the kits that have these public encryption keys."""
    return _("Use the recovery kit with the Kit ID {id}.").format(id=" / ".join(map(kit_id, public_keys)))


async def _find_kit(link: Link, recovery: RecoveryKey) -> PrintedKitRow | None:
    kits = await link.query(list_kits)
    return next((kit for kit in kits if kit.encryption == recovery.encryption.public), None)


def build_kit_text(
    recovery: RecoveryKey, school: str, cluster_id: bytes, name: str, username: str, locale_tag: str
) -> RecoveryKitText:
    """Return the sheet of a kit that the administrator `name` prints now."""
    locale = get_locale(locale_tag)
    with printout_language(locale):
        created = _("{now:%Y-%m-%d %H:%M} UTC").format(now=datetime.now(UTC))
    school_id = cluster_id.hex()[:16]
    return RecoveryKitText(
        school, school_id, name, username, created, recovery.text, locale, kit_id(recovery.encryption.public)
    )


def build_replacement(
    cluster_id: bytes, state: KitState, author: int, new: RecoveryKey, old: RecoveryKey | None
) -> KitReplace:
    """Build the command with which the administrator `author` replaces the kit."""
    keys = (new.encryption.public, new.signing.public)
    statement = kit_replacement_statement(cluster_id, state, author, *keys)
    return KitReplace(state, *keys, statement.sign(new.signing), statement.sign(old.signing) if old else None)


async def prepare_new_kit(session: Session) -> RecoveryKitText:
    """Generate a kit for `replace_kit`. Nothing is sent. Raises `SchoolOfflineError` without a quorum."""
    await settle_outbox(session)
    (school,) = await session.query(get_school)
    person = session.person
    return build_kit_text(
        RecoveryKey.generate(), school.name, session.cluster_id, person.name, person.username, school.locale
    )


async def replace_kit(session: Session, sheet: RecoveryKitText, old: RecoveryKey | None = None) -> KitStatus:
    """Publish a kit of which the user has a copy. After an error, it is safe to call this again.

    Args:
        old: The result of `check_current_key`, or None if the old kit is lost.

    Raises:
        SchoolOfflineError: There is no quorum. The kit may still be published, so the copy must be kept.
        CommandRejectedError: The user may not replace the kit.
    """
    new = RecoveryKey.parse(sheet.code)
    await settle_outbox(session)
    if await _find_kit(session.link, new) is None:
        (kit,) = await session.query(get_kit)
        command = build_replacement(session.cluster_id, kit.state, session.person.number, new, old)
        await commit(session, await session.send(command, label=_("New recovery kit")))
    published = await _find_kit(session.link, new)
    assert published is not None
    return published.status


def sign_with_kit(cluster_id: bytes, recovery: RecoveryKey, principal: int, command: Command) -> Envelope:
    """Sign a command as the recovery kit, which is registered under the ID `principal`."""
    envelope = Envelope(
        principal, random_bytes(CLIENT_SESSION_BYTES), 0, command.KIND, encode_command(command)
    )
    return envelope.sign(cluster_id, recovery.signing)


def build_registration(cluster_id: bytes, recovery: RecoveryKey, state: KitState, author: int) -> KitRegister:
    """Build the command with which the administrator `author` registers the kit."""
    return KitRegister(state, kit_registration_statement(cluster_id, state, author).sign(recovery.signing))


async def register_kit(session: Session, *, recovery_key: str) -> WriteResult:
    """Let the recovery kit appoint administrators, and restore the backups that are made from now on.

    Raises:
        InvalidInputError: The recovery key is mistyped or belongs to another school.
        CommandRejectedError: The user is not an administrator.
    """
    recovery = await check_current_key(session.link, recovery_key)
    (kit,) = await session.query(get_kit)
    command = build_registration(session.cluster_id, recovery, kit.state, session.person.number)
    return await session.send(command, label=_("Register the recovery kit"))


async def suspend_kit(session: Session) -> WriteResult:
    """Undo `register_kit`. It needs no recovery key, because the kit may have been lost or stolen."""
    (kit,) = await session.query(get_kit)
    return await session.send(KitSuspend(kit.state), label=_("Suspend the recovery kit"))


class Appointment:
    """An administrator's account that does not exist yet. Show `passphrase` before calling `publish`."""

    def __init__(self, link: Link, school: School, recovery: RecoveryKey, name: str, username: str) -> None:
        self.name = name
        self.username = username
        self.passphrase = generate_passphrase(STAFF_PASSPHRASE_WORDS)
        self._link = link
        self._school = school
        self._recovery = recovery
        self.keys = PersonKeys.generate()
        self._signed: tuple[Person, Envelope] | None = None

    async def publish(self, user_data: Path) -> Session:
        """Create the account and sign it in. After an error, it is safe to call this again.

        Raises:
            ClientError: The appointment was rejected, or has not committed yet. The message says which.
        """
        self._signed = self._signed or await self.sign()
        person, envelope = self._signed
        session = Session(self._link, self._school, person, self.keys, user_data)
        label = _("Appoint an administrator")
        timeouts = self._link.timeouts
        item = await self._link.call(Submit(envelope.raw, None, label), timeout_s=timeouts.outbox_s)
        item = await session.wait_for_state(
            item, until=ItemState.ACCEPTED, timeout_s=timeouts.first_sign_in_s
        )
        if not item.state.is_settled:
            raise ClientError(
                _("Your account setup is waiting for the school network."),
                hint=_("It will finish automatically. Sign in with your passphrase later."),
            )
        if item.state not in (ItemState.ACCEPTED, ItemState.DURABLE):
            self._signed = None
            raise rejection_error(item, label)
        session.watch_access()
        return session

    async def sign(self) -> tuple[Person, Envelope]:
        """Return the new administrator, and the kit's command that creates the account."""
        cluster_id = self._school.cluster_id
        (kit,) = await self._link.query(get_kit)
        if kit.principal is None:
            raise InvalidInputError(Outcome.KIT_NOT_REGISTERED.message)
        person = Person(kit.next_principal, self.username, self.name, Role.ADMINISTRATOR, 1)
        wrapped = await asyncio.to_thread(
            wrap_person_keys, self.keys, self.passphrase, cluster_id=cluster_id, person=person.number
        )
        command = AdministratorAppoint(
            kit.state,
            person.number,
            self.name,
            self.username,
            sort_name(self.name),
            self.keys.signing.public,
            self.keys.encryption.public,
            wrapped,
        )
        return person, sign_with_kit(cluster_id, self._recovery, kit.principal, command)


async def prepare_appointment(link: Link, *, recovery_key: str, name: str, username: str) -> Appointment:
    """Check the recovery key and the names, and generate the new administrator's keys. Nothing is sent.

    Raises:
        InvalidInputError: The recovery key is wrong or unregistered, a name is invalid, or the username is
            taken.
    """
    school = await load_school(link)
    recovery = await check_current_key(link, recovery_key)
    if (await link.query(get_kit))[0].principal is None:
        raise InvalidInputError(Outcome.KIT_NOT_REGISTERED.message)
    name = clean_name(name)
    username = normalize_username(username)
    encode_command(PersonRename(1, name, username))  # Validates both names before the passphrase is shown.
    if await link.query(list_keys_by_username, username):
        raise InvalidInputError(
            _("Another account has this username."),
            hint=_("The recovery kit creates a new account, so choose another one."),
        )
    return Appointment(link, school, recovery, name, username)
