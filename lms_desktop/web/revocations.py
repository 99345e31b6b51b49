"""Tells the school that a device was removed, even if that happened offline.

Removal deletes the device's secret at once, so it cannot sign in afterwards. The command that revokes it is
therefore signed beforehand, and becomes due when the device's secret is no longer stored.
"""

import contextlib
from typing import Final

from lms_desktop.client.errors import FileWriteError, NodeRequestError
from lms_desktop.client.home_access.gateway_client import OpenSocket, remove_device
from lms_desktop.client.session import Session
from lms_desktop.protocol.gateway import Refusal
from lms_desktop.school.home_access.devices import DeviceRevoke
from lms_desktop.web.storage import DeviceStorage

_PREFIX: Final = "revocation/"


def revocation_key(public: bytes) -> str:
    return _PREFIX + public.hex()


async def prepare_revocation(storage: DeviceStorage, session: Session, public: bytes) -> None:
    """Store the signed command that revokes this device, unless it is stored or the device is full."""
    key = revocation_key(public)
    if not await storage.read(key):
        envelope = session.sign(session.keys, session.new_command_id(), DeviceRevoke(public))
        with contextlib.suppress(FileWriteError):
            await storage.write({key: envelope.raw})


async def list_revocations(storage: DeviceStorage) -> list[str]:
    """Return the keys of all stored commands, including that of the current pairing."""
    return await storage.names(_PREFIX)


async def send_revocation(storage: DeviceStorage, open_socket: OpenSocket, key: str) -> None:
    """Send a stored command and delete it. Raises `ClientError` if it must be sent again later."""
    try:
        if envelope := await storage.read(key):
            await remove_device(open_socket, envelope)
    except NodeRequestError as error:
        if error.code not in (Refusal.NOT_PAIRED, Refusal.NOT_ALLOWED):
            raise
    await storage.write({key: None})
