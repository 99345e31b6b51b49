"""Replaces the recovery kit through the client API, and supplies rows for its dialogs."""

from lms_desktop.client.courses.key_rotation import approve_kit, list_kit_approvals
from lms_desktop.client.people.recovery_kit import check_current_key, prepare_new_kit, replace_kit
from lms_desktop.client.session import Session
from lms_desktop.school.people.old_key_grants import OldKeyGrantKind, OldKeyGrantRow
from lms_desktop.school.people.recovery_kit import KitStatus, PrintedKitRow

_TIME = 1_795_000_000_000
SAMPLE_KITS = [
    PrintedKitRow(status, bytes(range(status, 32)), b"", status, "Ines Dahl", _TIME) for status in KitStatus
]
SAMPLE_GRANTS = [
    OldKeyGrantRow(OldKeyGrantKind.ADMINISTRATOR, 7, "Eve Stone (eve)", _TIME),
    OldKeyGrantRow(OldKeyGrantKind.MACHINE, 8, "Lab 2", _TIME),
]


async def print_kit(admin: Session, old_key: str = "") -> str:
    """Publish a new kit, and return its recovery key."""
    sheet = await prepare_new_kit(admin)
    await replace_kit(admin, sheet, await check_current_key(admin.link, old_key) if old_key else None)
    return sheet.code


async def confirm_kit(holder: Session) -> None:
    (approval,) = await list_kit_approvals(holder)
    await approve_kit(holder, approval.kit)
