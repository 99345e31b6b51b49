"""Identity handling for guests: machines whose disk is reset on every reboot.

A guest keeps its provisioning file, which has the room's join token. After each OS boot it generates new keys
and joins again, and its previous record is retired, because a disk image could contain old keys. The outbox
and ledger are reused if they survived. `guest.json` records the OS boot and time of the last join.
"""

import json
from pathlib import Path

import psutil

from lms_desktop.node.machine import identity
from lms_desktop.node.transport import cluster_file
from lms_desktop.system import filesystem

GUEST_FILE = "guest.json"
MIN_REJOIN_INTERVAL_MS = 600_000
"""The minimum time between two joins of a guest.

Without it, two guests with the same hardware ID would fill the log by retiring each other in turn.
"""
RENEW_BEFORE_EXPIRY_MS = 3_600_000
_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
_BOOT_TIME_TOLERANCE_S = 120


def clear_stale_identity(folder: Path) -> None:
    """Delete the guest's identity unless it joined during the current OS boot."""
    try:
        boot_id = json.loads(filesystem.read(folder / GUEST_FILE))["run"]
    except FileNotFoundError, ValueError, KeyError, TypeError:
        boot_id = None
    if not _is_current_os_boot(boot_id):
        clear_identity(folder)


def clear_identity(folder: Path) -> None:
    """Delete the keys and machine ID from the data directory, so that it joins as a new machine."""
    for name in (GUEST_FILE, cluster_file.CLUSTER_FILE, identity.KEY_FILE):
        filesystem.remove(folder / name, missing_ok=True)


def record_join(folder: Path, now_ms: int) -> None:
    """Record that the guest joined during the current OS boot, at `now_ms` (UTC)."""
    filesystem.write_atomically(
        folder / GUEST_FILE, json.dumps({"run": _os_boot_id(), "joined_ms": now_ms}).encode("ascii"), 0o600
    )


def has_joined(folder: Path) -> bool:
    """Return whether the identity in the data directory is a guest's."""
    return filesystem.exists(folder / GUEST_FILE)


def read_join_time(folder: Path) -> int:
    """Return when the guest joined, in UTC milliseconds, or 0 if unknown."""
    try:
        return int(json.loads(filesystem.read(folder / GUEST_FILE))["joined_ms"])
    except OSError, ValueError, KeyError, TypeError:
        return 0


def must_rejoin(folder: Path, *, active: bool, expires_ms: int | None, now_ms: int, cluster_ms: int) -> bool:
    """Return whether the guest's record is retired or about to expire, and a rejoin is allowed now.

    Args:
        now_ms: The local time, which may be wrong.
        cluster_ms: Cluster time, in which the record expires.
    """
    if active and (expires_ms is None or cluster_ms < expires_ms - RENEW_BEFORE_EXPIRY_MS):
        return False
    # The clock may have been fast at the time.
    return abs(now_ms - read_join_time(folder)) >= MIN_REJOIN_INTERVAL_MS


def _os_boot_id() -> str | float:
    """Return the kernel's boot ID on Linux, or the boot time elsewhere."""
    try:
        return _BOOT_ID.read_text("ascii").strip()
    except OSError:
        return psutil.boot_time()


def _is_current_os_boot(recorded: object) -> bool:
    current = _os_boot_id()
    if isinstance(current, str) or not isinstance(recorded, int | float):
        return recorded == current
    # The reported boot time shifts when the clock is set.
    return abs(recorded - current) <= _BOOT_TIME_TOLERANCE_S
