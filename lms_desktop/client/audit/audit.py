"""Page through and export the audit log of accepted and rejected commands."""

from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from pathlib import Path

from msgspec.structs import replace

from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.files import csv_export
from lms_desktop.client.files.printouts import write_stream
from lms_desktop.client.session import Session
from lms_desktop.i18n import N_, _
from lms_desktop.protocol.local import GetCommand
from lms_desktop.school import registry  # noqa: F401  # registers the audit descriptions
from lms_desktop.school.audit.audit import AuditFilter, AuditRow, list_audit_entries, machine_audit_variant
from lms_desktop.school.limits import MAX_NUMBER
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.trust.envelope import Envelope
from lms_desktop.wire import decode

PAGE_SIZE = 200
EXPORT_PAGE_SIZE = 999
DAY_MS = 86_400_000


CATEGORIES = {
    N_("All activity"): (0, MAX_NUMBER),
    N_("People"): (1, 19),
    N_("Classes"): (360, 379),
    N_("Computers"): (20, 39),
    N_("Courses"): (40, 59),
    N_("Materials"): (60, 79),
    N_("Assignments"): (80, 99),
    N_("Submissions"): (100, 119),
    N_("Partners"): (800, 809),
    N_("Grades"): (120, 139),
    N_("Reading activity"): (140, 159),
    N_("School"): (160, 179),
    N_("School years"): (760, 799),
    N_("Year archives"): (820, 829),
    N_("Recovery kit"): (720, 729),
    N_("Report card settings"): (810, 814),
    N_("Tutor"): (180, 199),
    N_("Messages"): (200, 219),
    N_("Announcements"): (220, 239),
    N_("Other course records"): (300, 319),
}
"""The inclusive range of command kinds for each filter category."""


@dataclass(frozen=True, slots=True)
class AuditLogPage:
    """One page of entries, newest first. `next_cursor` fetches the next page, and is None on the last."""

    entries: tuple[AuditRow, ...]
    next_cursor: int | None


async def fetch_page(
    session: Session, criteria: AuditFilter, *, before: int = MAX_NUMBER, limit: int = PAGE_SIZE
) -> AuditLogPage:
    """Return up to `limit` matching entries whose log index is less than `before`."""
    rows = await session.query(list_audit_entries, criteria, before, limit + 1)
    entries = tuple([await _add_command_details(session, row) for row in rows[:limit]])
    return AuditLogPage(entries, entries[-1].position if len(rows) > limit else None)


async def export_csv(
    session: Session,
    criteria: AuditFilter,
    *,
    destination: Path,
    on_progress: Callable[[int], None] = lambda _count: None,
) -> Path:
    """Write all matching entries to a CSV file, newest first, and return its path.

    Args:
        on_progress: Is given the number of entries written so far.

    Raises:
        FileWriteError: The file cannot be written.
    """

    async def blocks() -> AsyncIterator[bytes]:
        yield csv_export.encode_csv((_("Entry"), _("Time"), _("User"), _("Activity"), _("Rejected")), ())
        before: int | None = MAX_NUMBER
        count = 0
        while before is not None:
            page = await fetch_page(session, criteria, before=before, limit=EXPORT_PAGE_SIZE)
            yield csv_export.encode_rows(_csv_row(entry, session.zone) for entry in page.entries)
            before = page.next_cursor
            count += len(page.entries)
            on_progress(count)

    return await write_stream(destination, blocks())


def _csv_row(entry: AuditRow, zone: str) -> tuple[csv_export.Cell, ...]:
    return (
        entry.position,
        csv_export.format_iso_time(entry.timestamp, zone),
        entry.author_label,
        entry.message,
        _("rejected") if entry.is_rejected else "",
    )


async def _add_command_details(session: Session, row: AuditRow) -> AuditRow:
    """Fill in which machine setting an entry changed. Only the log has this, not the ledger tables."""
    if row.kind != MachineUpdate.KIND or row.is_rejected:
        return row
    try:
        raw = await session.link.call(GetCommand(row.position), timeout_s=session.link.timeouts.download_s)
    except NodeRequestError:  # A guest that is offline.
        return row
    if raw is None:
        return row
    return replace(row, count=machine_audit_variant(decode(MachineUpdate, Envelope.parse(raw).body)))
