"""Reports when this computer last checked its files and its tables, for `doctor` and the metrics."""

from typing import Final, NamedTuple

from lms_desktop.client.connection.link import Link
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.formatting import format_datetime
from lms_desktop.client.machines.diagnostics import Finding, Health
from lms_desktop.i18n import _
from lms_desktop.protocol import local
from lms_desktop.school.deadlines import DAY

AREA: Final = "checks"
GRACE_MS: Final = 14 * DAY
"""How long a check may be overdue without a note. A pass takes time, and computers are off in holidays."""


class LastCheck(NamedTuple):
    """A recurring check. Users' alert rules depend on `name`. `finished_ms` is 0 if it has never finished."""

    name: str
    title: str
    finished_ms: int
    interval_ms: int


async def load_check_state(link: Link) -> local.CheckState | None:
    """Return the state of the node's checks, or None if it has no school yet."""
    try:
        return await link.call(local.GetCheckState())
    except NodeRequestError:
        return None


def list_last_checks(state: local.CheckState) -> list[LastCheck]:
    """Return the checks that apply to the machine."""
    checks = (
        ("file_sizes", _("Search for missing files"), state.sizes_ms, local.SIZE_CHECK_INTERVAL_MS),
        ("file_contents", _("Search for damaged files"), state.contents_ms, local.CONTENT_CHECK_INTERVAL_MS),
        ("tables", _("Check of the database"), state.tables_ms, local.TABLE_CHECK_INTERVAL_MS),
    )
    return [
        LastCheck(name, title, finished_ms, interval_ms)
        for name, title, finished_ms, interval_ms in checks
        if finished_ms is not None
    ]


def assess_checks(state: local.CheckState, now_ms: int, zone: str) -> list[Finding]:
    """Say when each check last finished. What a check found is reported by the node's alarms."""
    findings = [_assess_check(check, now_ms, zone) for check in list_last_checks(state)]
    if state.table_error:
        text = _("The database could not be checked: {reason}.").format(reason=state.table_error)
        fix = _("It is tried again every hour. For details, run: lms-desktop admin check --tables")
        findings.append(Finding(AREA, Health.NOTE, text, fix))
    return findings


def _assess_check(check: LastCheck, now_ms: int, zone: str) -> Finding:
    if not check.finished_ms:
        text = _("{check}: not finished yet. It runs by itself.")
        return Finding(AREA, Health.OK, text.format(check=check.title))
    when = format_datetime(check.finished_ms, zone, now_ms)
    text = _("{check}: last finished {when}.").format(check=check.title, when=when)
    if now_ms - check.finished_ms > check.interval_ms + GRACE_MS:
        return Finding(AREA, Health.NOTE, text, _("Leave this computer on while nobody uses it."))
    return Finding(AREA, Health.OK, text)
