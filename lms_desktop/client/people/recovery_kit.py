"""Register and revoke the recovery kit, and appoint an administrator with it.

The recovery key and the key pairs that are derived from it never leave this process.
"""

import asyncio
from pathlib import Path

from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.formatting import normalize_username
from lms_desktop.client.link import Link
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
from lms_desktop.client.signin import load_school
from lms_desktop.i18n import _
from lms_desktop.protocol.local import ItemState, Submit
from lms_desktop.school.machines.lifecycle import get_school
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonRename, list_keys_by_username
from lms_desktop.school.people.recovery_kit import (
    AdministratorAppoint,
    KitRegister,
    KitRevoke,
    KitState,
    get_kit,
)
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope
from lms_desktop.trust.keyring import (
    STAFF_PASSPHRASE_WORDS,
    PersonKeys,
    RecoveryKey,
    generate_passphrase,
    wrap_person_keys,
)
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.statements import (
    kit_registration_statement,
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
    """Parse this school's recovery key. Raises `InvalidInputError` if it is mistyped or another school's."""
    recovery = parse_recovery_key(text)
    (school,) = await link.query(get_school)
    if recovery.encryption.public != school.recovery:
        raise InvalidInputError(
            _("This is not the recovery key for {school}.").format(school=school.name),
            hint=_("Use the key that was printed when this school was set up."),
        )
    return recovery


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
    recovery = await check_recovery_key(session.link, recovery_key)
    (kit,) = await session.query(get_kit)
    command = build_registration(session.cluster_id, recovery, kit.state, session.person.number)
    return await session.send(command, label=_("Register the recovery kit"))


async def revoke_kit(session: Session) -> WriteResult:
    """Undo `register_kit`. It needs no recovery key, because the kit may have been lost or stolen."""
    (kit,) = await session.query(get_kit)
    return await session.send(KitRevoke(kit.state), label=_("Revoke the recovery kit"))


class Appointment:
    """An administrator's account that does not exist yet. Show `passphrase` before calling `publish`."""

    def __init__(self, link: Link, school: School, recovery: RecoveryKey, name: str, username: str) -> None:
        self.name = name
        self.username = username
        self.passphrase = generate_passphrase(STAFF_PASSPHRASE_WORDS)
        self._link = link
        self._school = school
        self._recovery = recovery
        self._keys = PersonKeys.generate()
        self._signed: tuple[Person, Envelope] | None = None

    async def publish(self, user_data: Path) -> Session:
        """Create the account and sign it in. After an error, it is safe to call this again.

        Raises:
            ClientError: The appointment was rejected, or has not committed yet. The message says which.
        """
        self._signed = self._signed or await self._sign()
        person, envelope = self._signed
        session = Session(self._link, self._school, person, self._keys, user_data)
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

    async def _sign(self) -> tuple[Person, Envelope]:
        cluster_id = self._school.cluster_id
        (kit,) = await self._link.query(get_kit)
        if kit.principal is None:
            raise InvalidInputError(Outcome.KIT_NOT_REGISTERED.message)
        person = Person(kit.next_principal, self.username, self.name, Role.ADMINISTRATOR, 1)
        wrapped = await asyncio.to_thread(
            wrap_person_keys, self._keys, self.passphrase, cluster_id=cluster_id, person=person.number
        )
        command = AdministratorAppoint(
            kit.state,
            person.number,
            self.name,
            self.username,
            sort_name(self.name),
            self._keys.signing.public,
            self._keys.encryption.public,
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
    recovery = await check_recovery_key(link, recovery_key)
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
