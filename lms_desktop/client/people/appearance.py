"""Load and save the theme and display size that follow a user between computers."""

from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.people.appearance import AppearanceRow, AppearanceSet, get_appearance


async def load_appearance(session: Session) -> AppearanceRow:
    """Return the user's latest committed choice."""
    return (await session.query(get_appearance, session.person.number))[0]


async def save_appearance(session: Session, appearance: AppearanceRow) -> None:
    """Queue the user's choice without waiting for it to commit."""
    command = AppearanceSet(appearance.scheme, appearance.scale_percent, await session.erasure_stamp())
    await session.send(command, label=_("Appearance"), wait_s=0)
