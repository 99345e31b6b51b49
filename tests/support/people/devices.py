"""Gives a device access to a student's account without a pairing link."""

from lms_desktop.client.home_access.devices import build_grant
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.school.home_access.devices import DeviceKind
from lms_desktop.trust.devices import DeviceKey


async def grant_device(session: Session, device: DeviceKey, kind: DeviceKind, label: str) -> WriteResult:
    """Send the same grant that pairing and school sign-in build."""
    return await session.send(await build_grant(session, device, kind, label), label="Add device")
