"""Add and remove a student's devices, sign in with one, and keep their pinned staff keys current.

A grant is the student's keys, wrapped for one device. A browser's pins are the staff keys that the student's
app signed at school. The browser checks keys against them, so that a gateway cannot substitute its own.
"""

import asyncio
import contextlib
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from lms_desktop.client.connection.link import Link
from lms_desktop.client.courses.overrides import load_overrides
from lms_desktop.client.errors import ClientError, InvalidInputError, SignInError
from lms_desktop.client.session import Person, Session, WriteResult
from lms_desktop.client.signin.signin import load_school
from lms_desktop.i18n import _
from lms_desktop.protocol.pairing import GetDeviceUse
from lms_desktop.school.courses.courses import list_courses, list_staff_keys
from lms_desktop.school.home_access.devices import (
    MAX_DEVICES,
    DeviceGrant,
    DeviceKind,
    DeviceRenew,
    DeviceRevoke,
    DeviceRow,
    GrantRow,
    get_device_pins,
    list_devices,
    list_staff_signers,
)
from lms_desktop.school.home_access.settings import get_access_settings
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import Role, get_person_keys
from lms_desktop.school.years import CURRENT_COURSES
from lms_desktop.trust.devices import MAX_PINS, DeviceKey, PinnedKey, StaffPins
from lms_desktop.wire import InvalidDataError

GRANT_DAYS: Final = 180


async def load_devices(session: Session, person: int) -> list[DeviceRow]:
    """Return a person's valid devices, newest first."""
    return await session.query(list_devices, person, await session.now_ms())


async def load_last_use(session: Session, devices: Iterable[DeviceRow]) -> dict[bytes, int]:
    """Return when the gateway last saw each browser, in Unix milliseconds by public key.

    Unknown times are left out, as are all while the gateway's computer cannot be reached.
    """
    times: dict[bytes, int] = {}
    with contextlib.suppress(ClientError):
        for device in devices:
            if used := await session.link.call(GetDeviceUse(device.public)):
                times[device.public] = used
    return times


async def build_grant(session: Session, device: DeviceKey, kind: DeviceKind, label: str) -> DeviceGrant:
    """Wrap the user's keys for a device.

    Raises:
        InvalidInputError: The rules would reject it. A rejected grant would still put the keys in the log.
    """
    person = session.person
    (settings,) = await session.query(get_access_settings)
    if person.role is not Role.STUDENT or not settings.allows(kind):
        raise InvalidInputError(Outcome.DEVICE_NOT_ALLOWED.message)
    if len(await load_devices(session, person.number)) >= MAX_DEVICES:
        raise InvalidInputError(Outcome.TOO_MANY_DEVICES.message)
    pins = await _sign_pins(session, device.public) if kind is DeviceKind.BROWSER else b""
    wrapped = device.wrap(session.keys, session.cluster_id, person.number)
    return DeviceGrant(device.public, kind, " ".join(label.split()), GRANT_DAYS, wrapped, pins)


async def revoke_device(session: Session, public: bytes) -> WriteResult:
    """End a device's grant. Keys that it has already unwrapped stay valid until a key reset."""
    return await session.send(DeviceRevoke(public), label=_("Remove device"))


async def open_device_session(link: Link, device: DeviceKey, grant: GrantRow, user_data: Path) -> Session:
    """Sign in through a gateway. The session encrypts only to staff keys that the device's pins allow.

    Raises:
        SignInError: The grant does not unlock the student's current keys.
    """
    session = await unlock_grant(link, device, grant, user_data)
    session.pinned_device = device.public
    await load_overrides(session)  # Until then, the gateway hides work for selected students.
    return session


async def unlock_grant(link: Link, device: DeviceKey, grant: GrantRow, user_data: Path) -> Session:
    """Unwrap a student's keys with a device's secret, and return a session for them.

    Unlike `open_device_session`, the session trusts the staff keys that `link` supplies, as suits a local
    node.
    """
    school, rows = await asyncio.gather(load_school(link), link.query(get_person_keys, grant.person))
    try:
        keys = device.unwrap(grant.wrapped, school.cluster_id, grant.person)
    except InvalidDataError:
        keys = None
    for row in rows:
        if keys and (keys.signing.public, keys.encryption.public) == (row.signing, row.encryption):
            person = Person(grant.person, row.username, row.name, Role.STUDENT, row.key)
            return Session(link, school, person, keys.with_earlier(row.earlier_keys), user_data)
    raise SignInError(
        _("This device can no longer open your account."), hint=_("Sign in at school with your passphrase.")
    )


async def refresh_pins(session: Session) -> None:
    """Sign the current staff keys as trusted for each of the user's browsers, if there is a quorum.

    Call it only on a school computer, never with keys that came through the gateway.
    """
    await session.wait_for_keys()
    for device in await load_devices(session, session.person.number):
        if device.kind is DeviceKind.BROWSER and (await session.status()).quorum:
            pins = await _sign_pins(session, device.public)
            stored = await session.query(get_device_pins, device.person, device.public)
            if any(row.pins != pins for row in stored):  # Ed25519 signatures are deterministic.
                await session.send(DeviceRenew(device.public, pins=pins), label=_("Update device"))


async def _sign_pins(session: Session, device: bytes) -> bytes:
    student = session.person.number
    keys = {
        (row.group or course.course, row.generation, row.public)
        for course in await session.query(list_courses, student, scope=CURRENT_COURSES)
        if not course.archived
        for row in await session.query(list_staff_keys, course.course, (0, student))
    }
    signers = await session.query(list_staff_signers, student)
    pins = StaffPins(
        tuple(PinnedKey(*key) for key in sorted(keys)[:MAX_PINS]),
        tuple(row.public for row in signers[:MAX_PINS]),
    )
    return pins.sign(session.cluster_id + device, session.keys.signing).raw
