"""Helpers for the tests of pairing and school sign-in."""

from lms_desktop.client.home_access.pairing import claim_pairing
from lms_desktop.client.home_access.settings import save_access_settings
from lms_desktop.client.session import Session
from lms_desktop.school.home_access.settings import AccessSettings, get_access_settings
from lms_desktop.trust.devices import DeviceKey
from tests.support.polling import eventually


async def enable_access(admin: Session, student: Session) -> None:
    """Turn everything on, with the administrator's node as the gateway, and wait for the student's node."""
    settings = AccessSettings(True, "https://home.example.org", (await admin.link.hello()).machine, True)
    await save_access_settings(admin, settings)

    async def has_synced() -> bool:
        return await student.query(get_access_settings) == [settings]

    await eventually(has_synced)


async def claim(admin: Session, url: str) -> DeviceKey:
    """Use a pairing link at the administrator's node, as the gateway would."""
    return await claim_pairing(url.partition("#pair=")[2], admin.cluster_id, admin.link.call)
