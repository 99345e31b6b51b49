"""School sign-in: a device secret in a student's home folder replaces their passphrase at lab computers.

An OS account is linked only to the one student whose username is its login name, apart from any "@domain".
That rules out shared accounts, and a classmate who signs in on someone else's desktop.
"""

from contextlib import suppress
from pathlib import Path
from typing import Final

from lms_desktop.client.connection.link import Link
from lms_desktop.client.errors import SignInError
from lms_desktop.client.home_access.devices import (
    GRANT_DAYS,
    build_grant,
    load_devices,
    revoke_device,
    unlock_grant,
)
from lms_desktop.client.session import Role, Session
from lms_desktop.client.signin.signin import load_school
from lms_desktop.i18n import _
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.home_access.devices import DeviceKind, DeviceRenew, get_grant
from lms_desktop.school.home_access.settings import get_access_settings
from lms_desktop.school.people.people import list_people
from lms_desktop.system.os_account import NotPrivateError, OsAccount
from lms_desktop.trust.devices import DeviceKey
from lms_desktop.wire import Hash, Record, WireError, decode, encode

RENEW_AFTER_DAYS: Final = 30
MAX_HOME_FOLDERS: Final = 3
"""How many home folders can be linked to one student.

Without roaming profiles each computer has its own folder, which would use up the student's device limit.
"""


class DeviceFile(Record):
    """The device secret that is stored in a student's home folder, and that unlocks their keys."""

    secret: Hash


async def sign_in_with_account(link: Link, account: OsAccount, user_data: Path) -> Session | None:
    """Return a session of the account's student, or None if school sign-in is off or was never set up.

    Raises:
        SignInError: The home folder is unreachable or not private, or its secret has no valid grant.
    """
    if not (await link.query(get_access_settings))[0].school_sign_in:
        return None
    stored = await _read_device(account, (await load_school(link)).cluster_id)
    if stored is None:
        return None
    device, is_private = stored
    if not is_private:
        raise _folder_error(NotPrivateError())
    if device is not None:
        for grant in await link.query(get_grant, device.public):
            session = await unlock_grant(link, device, grant, user_data)
            if (
                grant.kind is DeviceKind.SCHOOL_ACCOUNT
                and grant.expires > await session.now_ms()
                and _is_named_after(account, session.person.username)
            ):
                session.has_school_account = True
                return session
    raise SignInError(
        _("Your school account is no longer linked."),
        hint=_("Sign in with your passphrase to link it again."),
    )


async def link_account(session: Session, account: OsAccount) -> bool:
    """Link the OS account to the user if it is theirs, or renew its grant. Changes need a quorum.

    Returns:
        Whether a new link was made.

    Raises:
        SignInError: The home folder is unreachable or not private. An exposed secret is revoked first.
        InvalidInputError: The user has too many devices.
    """
    if not await _may_link(session, account):
        return False
    device, is_private = await _read_device(account, session.cluster_id) or (None, True)
    devices = await load_devices(session, session.person.number)
    linked = [row for row in devices if row.kind is DeviceKind.SCHOOL_ACCOUNT]
    current = next((row for row in linked if device and row.public == device.public), None)
    session.has_school_account = current is not None and is_private
    if not (await session.status()).quorum:
        return False
    if current is not None:
        if not is_private:
            await revoke_device(session, current.public)
            raise SignInError(
                _("Other people could read your sign-in key, so your school account has been unlinked."),
                hint=_("Tell IT, and ask your instructor for a new invitation to reset your keys."),
            )
        if current.expires < await session.now_ms() + (GRANT_DAYS - RENEW_AFTER_DAYS) * DAY:
            await session.send(DeviceRenew(current.public, GRANT_DAYS), label=_("Update device"))
        return False
    device = DeviceKey.generate()
    grant = await build_grant(session, device, DeviceKind.SCHOOL_ACCOUNT, account.name)
    try:
        await account.write(_file_name(session.cluster_id), encode(DeviceFile(device.secret)))
    except OSError as error:
        raise _folder_error(error) from error
    await session.send(grant, label=_("Add device"))
    session.has_school_account = True
    for row in sorted(linked, key=lambda row: -row.expires)[MAX_HOME_FOLDERS - 1 :]:
        await revoke_device(session, row.public)
    return True


def _is_named_after(account: OsAccount, username: str) -> bool:
    return username.partition("@")[0] == account.name


async def _may_link(session: Session, account: OsAccount) -> bool:
    (settings,) = await session.query(get_access_settings)
    if session.person.role is not Role.STUDENT or not settings.school_sign_in:
        return False
    people = await session.query(list_people)
    owners = [row.person for row in people if row.active and _is_named_after(account, row.username)]
    return owners == [session.person.number]


def _file_name(cluster_id: bytes) -> str:
    return f"{cluster_id.hex()[:16]}.key"


async def _read_device(account: OsAccount, cluster_id: bytes) -> tuple[DeviceKey | None, bool] | None:
    """Return (the key or None if it is damaged, whether it is private), or None if there is no file."""
    try:
        stored = await account.read(_file_name(cluster_id))
    except OSError as error:
        raise _folder_error(error) from error
    if stored is None:
        return None
    data, is_private = stored
    with suppress(WireError):
        return DeviceKey(decode(DeviceFile, data).secret), is_private
    return None, is_private


def _folder_error(error: OSError) -> SignInError:
    return SignInError(
        _("School sign-in is unavailable because other people can read your home folder.")
        if isinstance(error, NotPrivateError)
        else _("School sign-in is unavailable because your home folder cannot be reached or is full."),
        hint=_("Use your passphrase for now, and tell IT."),
    )
