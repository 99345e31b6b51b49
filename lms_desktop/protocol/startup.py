"""`startup.json`, in which a node that does not serve requests yet tells other local programs why not."""

import contextlib
import os
from pathlib import Path
from typing import Final

import msgspec

from lms_desktop.errors import Text
from lms_desktop.system import filesystem

STARTUP_FILE: Final = "startup.json"


class StartupStatus(msgspec.Struct, frozen=True):
    """The progress of the process `pid` in updating its data or, if `failed`, why it gave up."""

    message: Text
    failed: bool
    pid: int


def write_startup_status(data_dir: Path, message: Text, *, failed: bool = False) -> None:
    """Publish this process's status to all accounts, unless the disk is full."""
    with contextlib.suppress(OSError):
        content = msgspec.json.encode(StartupStatus(message, failed, os.getpid()))
        # It is not synced, so that it can also report a failing fsync.
        filesystem.write_atomically(data_dir / STARTUP_FILE, content, 0o644, durable=False)


def clear_startup_status(data_dir: Path) -> None:
    """Withdraw the status, if there is one."""
    with contextlib.suppress(OSError):
        filesystem.remove(data_dir / STARTUP_FILE)


def read_startup_status(data_dir: Path) -> StartupStatus | None:
    """Return the node's status, or None if it has none or was killed during an update."""
    try:
        status = msgspec.json.decode(filesystem.read(data_dir / STARTUP_FILE), type=StartupStatus)
    except OSError, msgspec.DecodeError:
        return None
    import psutil  # rarely needed, and slow to import

    return status if status.failed or psutil.pid_exists(status.pid) else None
