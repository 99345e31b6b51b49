"""File operations that retry on transient Windows sharing violations.

Windows cannot rename, delete or open a file while a virus scanner or backup program has it open. These
functions retry for up to `RETRY_TIMEOUT_S`, then raise the OSError. On other platforms they never retry.
"""

import asyncio
import errno
import os
import shutil
import time
from collections.abc import Callable
from pathlib import Path
from typing import ParamSpec, TypeVar

RETRY_TIMEOUT_S = 1.0
"""Matches SQLite's retry period on Windows (`winIoerrRetry`)."""
EVENT_LOOP_RETRY_TIMEOUT_S = 0.25
"""Retries block the event loop, and peers consider a node down after half a second."""
INITIAL_DELAY_S = 0.001
LOCKED_ERRNOS = frozenset({errno.EACCES, errno.ENOTEMPTY})
"""Reported for a file that is open or pending deletion, and for a folder that contains one."""

P = ParamSpec("P")
T = TypeVar("T")


def replace(path: Path, target: Path) -> None:
    """Rename `path` to `target`, overwriting it. Retries while either file is locked."""
    retry_if_locked(path.replace, target)


def remove(path: Path, *, missing_ok: bool = False) -> None:
    """Delete a file, retrying while it is locked."""
    retry_if_locked(path.unlink, missing_ok=missing_ok)


def remove_folder(path: Path, *, ignore_errors: bool = False) -> None:
    """Delete a folder recursively. With `ignore_errors`, delete as much as possible and never raise."""
    try:
        retry_if_locked(shutil.rmtree, path)
    except OSError:
        if not ignore_errors:
            raise
        shutil.rmtree(path, ignore_errors=True)


def read(path: Path) -> bytes:
    """Read a whole file, retrying while it is locked."""
    return retry_if_locked(path.read_bytes)


def retry_if_locked(operation: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
    """Call `operation`, retrying with exponential backoff while Windows reports a locked file.

    Raises:
        OSError: The timeout expired, or the operation failed for another reason.
    """
    delay = INITIAL_DELAY_S
    deadline = time.monotonic() + (
        EVENT_LOOP_RETRY_TIMEOUT_S if _is_event_loop_running() else RETRY_TIMEOUT_S
    )
    while True:
        try:
            return operation(*args, **kwargs)
        except OSError as error:
            is_locked = hasattr(error, "winerror") and error.errno in LOCKED_ERRNOS  # Windows only
            if not is_locked or time.monotonic() + delay > deadline:
                raise
        time.sleep(delay)
        delay *= 2


def _is_event_loop_running() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


def is_writable(folder: Path) -> bool:
    """Return whether this user can create files in `folder`. Unlike `os.access`, honours Windows ACLs."""
    if os.name != "nt":
        return os.access(folder, os.W_OK)
    flags = os.O_CREAT | os.O_EXCL | os.O_WRONLY | getattr(os, "O_TEMPORARY", 0)  # deleted on close
    try:
        os.close(os.open(folder / f".{os.urandom(8).hex()}.probe", flags))
    except OSError:
        return False
    return True
