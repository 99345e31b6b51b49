"""Setup before anyone signs in: find out whether this machine has a school, create one, or join one."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.errors import (
    InvalidFileError,
    InvalidInputError,
    NodeRequestError,
    NodeUnreachableError,
    file_read_error,
)
from lms_desktop.client.files import printouts
from lms_desktop.client.formatting import normalize_username
from lms_desktop.client.people.names import clean_name, sort_name
from lms_desktop.client.people.recovery_kit import build_kit_text, build_registration
from lms_desktop.client.session import CommandRef, Person, Role, School, Session, sign_command
from lms_desktop.config import ConfigError, Provisioning
from lms_desktop.errors import translatable
from lms_desktop.i18n import _
from lms_desktop.protocol.alarms import EXPIRED_FILE_REASON
from lms_desktop.protocol.local import CreateSchool, GetIdentity, GetStatus, JoinSchool, NodeStatus
from lms_desktop.school import deadlines
from lms_desktop.school.machines.lifecycle import SchoolEdit, get_school
from lms_desktop.school.people.people import PersonRename, WrappedKeysSet
from lms_desktop.school.people.recovery_kit import INITIAL_KIT_STATE
from lms_desktop.school.schema import CommandError
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES
from lms_desktop.trust.genesis import FIRST_ADMINISTRATOR, FirstAdministrator, Genesis, GenesisError
from lms_desktop.trust.keyring import (
    STAFF_PASSPHRASE_WORDS,
    PersonKeys,
    PreparedPassphrase,
    RecoveryKey,
    wrap_with_new_passphrase,
)
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.wordlist import normalise_base32

_CREATE_TIMEOUT_S = 30.0
_POLL_INTERVAL_S = 0.1
_NO_LEDGER_CODES = ("not_ready", "unknown_request")  # a node without a ledger rejects queries


class SetupStage(StrEnum):
    """How far this machine's setup has got, which determines the first screen."""

    NO_SCHOOL = "no_school"  # offer to join, create or restore
    JOINING = "joining"  # downloading the ledger
    READY = "ready"  # sign in


@dataclass(frozen=True, slots=True)
class SetupStatus:
    """This machine's setup stage. `message` is the node's explanation if joining is delayed."""

    stage: SetupStage
    school: str
    machine_name: str
    message: str = ""
    locale: str = ""


@dataclass(frozen=True, slots=True)
class CreatedSchool:
    """A new school: the administrator's session and generated passphrase."""

    session: Session
    passphrase: str = field(repr=False)


async def get_setup_status(link: NodeClient) -> SetupStatus:
    """Ask the local node whether this machine belongs to a school.

    Raises:
        NodeUnreachableError: The node did not respond.
    """
    node = await link.hello()
    status = await link.call(GetStatus())
    message = status.alarm_text
    if node.cluster_id is None:
        stage = SetupStage.JOINING if status.role == "joining" else SetupStage.NO_SCHOOL
        return SetupStatus(stage, "", node.machine_name, message)
    try:
        school = await link.query(get_school)
    except NodeRequestError as error:
        if error.code not in _NO_LEDGER_CODES:
            raise
        school = []
    if not school or node.machine is None:
        return SetupStatus(SetupStage.JOINING, node.school or "", node.machine_name, message)
    return SetupStatus(SetupStage.READY, school[0].name, node.machine_name, locale=school[0].locale)


async def create_school(  # noqa: PLR0913
    link: NodeClient,
    *,
    school: str,
    zone: str,
    administrator_name: str,
    administrator_username: str,
    kit: Path | Callable[[printouts.RecoveryKitText], Awaitable[None]],
    user_data: Path,
    prepared: PreparedPassphrase | None = None,
    locale: str = "",
) -> CreatedSchool:
    """Create a school with this machine as its first member, and sign its administrator in.

    Args:
        zone: An IANA time zone name.
        kit: Where to write the recovery kit PDF, or a function that returns once the user has a copy. The
            school is created only afterwards, so that a crash cannot leave a school without a kit.
        prepared: Used instead of a random passphrase.
        locale: The tag of the school's language and region, if any.

    Raises:
        InvalidInputError: A name or the time zone is invalid.
        FileWriteError: The kit could not be written, so no school was created.
        NodeRequestError: This machine already has a school.
    """
    school = school.strip()
    name = clean_name(administrator_name)
    username = normalize_username(administrator_username)
    _check_names(school, zone, name, username)
    node = await link.hello()
    if node.cluster_id is not None:
        raise NodeRequestError("has_ledger", _("This computer already belongs to a school."))
    keys = PersonKeys.generate()
    recovery = RecoveryKey.generate()
    try:
        genesis = Genesis.create(
            keys.signing,
            rules_version=node.rules_version,
            school=school,
            zone=zone,
            administrator=FirstAdministrator(keys.signing.public, keys.encryption.public),
            machine=await link.call(GetIdentity()),
            recovery_public=recovery.encryption.public,
            recovery_signing_public=recovery.signing.public,
        )
    except GenesisError as error:
        raise InvalidInputError(str(error), hint=_("Shorten the names and try again.")) from error
    cluster_id = genesis.cluster_id
    text = build_kit_text(recovery, school, cluster_id, name, username, locale)
    (passphrase, wrapped), _written = await asyncio.gather(
        asyncio.to_thread(
            wrap_with_new_passphrase,
            keys,
            STAFF_PASSPHRASE_WORDS,
            cluster_id=cluster_id,
            person=FIRST_ADMINISTRATOR,
            prepared=prepared,
        ),
        save_kit(text, kit) if isinstance(kit, Path) else kit(text),
    )
    client_session = random_bytes(CLIENT_SESSION_BYTES)
    registration = build_registration(cluster_id, recovery, INITIAL_KIT_STATE, FIRST_ADMINISTRATOR)
    commands = (
        PersonRename(FIRST_ADMINISTRATOR, name, username, sort_name=sort_name(name)),
        WrappedKeysSet(wrapped),
        *([SchoolEdit(school, zone, locale=locale)] if locale else []),
        registration,
    )
    envelopes = tuple(
        sign_command(cluster_id, keys, CommandRef(FIRST_ADMINISTRATOR, client_session, seq), command).raw
        for seq, command in enumerate(commands)
    )
    await link.call(CreateSchool(genesis.raw, envelopes), timeout_s=_CREATE_TIMEOUT_S)
    await link.hello()
    await _wait_for_first_election(link)
    person = Person(FIRST_ADMINISTRATOR, username, name, Role.ADMINISTRATOR, 1)
    session = Session(
        link,
        School(cluster_id, school, zone, rules_version=node.rules_version, locale=locale),
        person,
        keys,
        user_data,
    )
    return CreatedSchool(session, passphrase)


async def _wait_for_first_election(link: NodeClient) -> None:
    """Until then the school counts as offline, which would refuse the administrator's first steps.

    It gives up quietly, because the school exists and its passphrase must be shown.
    """
    deadline = time.monotonic() + _CREATE_TIMEOUT_S
    while time.monotonic() < deadline:
        with suppress(NodeUnreachableError, NodeRequestError):
            if (await link.call(GetStatus())).quorum:
                return
        await asyncio.sleep(_POLL_INTERVAL_S)


async def join_school(link: NodeClient, *, provisioning: Path, timeout_s: float = 60.0) -> SetupStatus:
    """Join a school with a provisioning file, and wait until this machine has the ledger.

    Raises:
        InvalidFileError: The file is unreadable, malformed or expired.
        NodeRequestError: The cluster rejected the machine, or did not admit it within `timeout_s`.
    """
    try:
        data = await asyncio.to_thread(provisioning.read_bytes)
        Provisioning.from_json(data)
    except OSError as error:
        raise file_read_error(provisioning.name, error) from error
    except ConfigError as error:
        raise InvalidFileError(str(error), location=provisioning.name) from error
    deadline = time.monotonic() + timeout_s
    await link.call(JoinSchool(data), timeout_s=timeout_s)
    while True:
        status = await get_setup_status(link)
        if status.stage is SetupStage.READY:
            return status
        if _has_file_expired(await link.call(GetStatus())):
            raise InvalidFileError(
                _(EXPIRED_FILE_REASON), location=provisioning.name, hint=_("Use a new provisioning file.")
            )
        if time.monotonic() > deadline:
            raise NodeRequestError(
                "not_joined",
                _("This computer has not been able to join the school yet."),
                hint=_(
                    "It will keep trying. Check that the school's computers are on. If the provisioning "
                    "file has expired or is used up, choose a new one."
                ),
            )
        await asyncio.sleep(_POLL_INTERVAL_S)


def _has_file_expired(status: NodeStatus) -> bool:
    """Only the node can tell, by trying: a computer whose clock is ahead can join with a valid file."""
    return any(("reason", translatable(EXPIRED_FILE_REASON)) in active.values for active in status.alarms)


def is_end_of_key(typed: str, kit: printouts.RecoveryKitText, *, groups: int) -> bool:
    """Return whether `typed` is the end of the recovery key, and covers at least `groups` of its groups."""
    required = "".join(kit.code.split("-")[-groups:])
    characters = normalise_base32(typed)
    return len(characters) >= len(required) and normalise_base32(kit.code).endswith(characters)


async def save_kit(text: printouts.RecoveryKitText, destination: Path) -> None:
    """Write the recovery kit as a PDF. Raises `FileWriteError` if the file cannot be written."""
    pdf = await printouts.render_recovery_kit(text)
    await asyncio.to_thread(printouts.write_file, destination, pdf)


def _check_names(school: str, zone: str, name: str, username: str) -> None:
    try:
        PersonRename(FIRST_ADMINISTRATOR, name, username).body()
        deadlines.load_zone(zone)
    except CommandError as error:
        raise InvalidInputError(
            _("Your {field} {problem}.").format(field=_(error.field), problem=error.problem)
        ) from error
    except deadlines.UnknownTimeZoneError as error:
        raise InvalidInputError(str(error)) from error
    if not school:
        raise InvalidInputError(_("The school name is required."), hint=_("Enter a name."))
