"""Best-effort detection of files that other programs have open. Every function blocks.

An editor that reads a file into memory and closes it leaves no trace, except perhaps on its command line.
"""

import contextlib
import os
import re
import socket
import time
from collections.abc import Collection
from pathlib import Path

from lms_desktop.system import filesystem
from lms_desktop.system.limited_process import HAS_SUBPROCESSES

if HAS_SUBPROCESSES:
    import psutil

STALE_LOCK_S = 12 * 3600
_SWAP_FILE = re.compile(r"^\.(.+)\.(?:sw[nop]|kate-swp)$")


def is_lock_file(path: Path) -> bool:
    """Return whether this is a lock file of LibreOffice or Microsoft Office."""
    return path.name.startswith((".~lock.", "~$"))


def being_edited(paths: Collection[Path]) -> set[Path]:
    """Return the paths that have a live lock file or an open swap file, or are open for writing."""
    oldest = max(psutil.boot_time(), time.time() - STALE_LOCK_S)
    locked = {path for path in paths if _has_lock_file(path, oldest)}
    written = _open_for_writing(paths)
    return locked | written | set(map(_document_of, written)).intersection(paths)


def _document_of(path: Path) -> Path:
    return path.parent / _SWAP_FILE.sub(r"\1", path.name)


def _open_for_writing(paths: Collection[Path]) -> set[Path]:
    if os.name == "nt":  # listing handles is slow and incomplete there
        return set(filter(_has_sharing_violation, paths))
    written: set[str] = set()
    for process in psutil.process_iter():
        with contextlib.suppress(psutil.Error, OSError):
            written.update(file.path for file in process.open_files() if getattr(file, "mode", "w") != "r")
    return {path for path in paths if str(path.resolve()) in written}


def probably_open(paths: Collection[Path]) -> set[Path]:
    """Return the paths that are being edited, or with which a running program was started.

    An open swap file is reported as the document that it belongs to.
    """
    if not paths:
        return set()
    arguments: set[str] = set()
    for process in psutil.process_iter():
        with contextlib.suppress(psutil.Error, OSError):
            arguments.update(process.cmdline())
    edited = set(map(_document_of, being_edited(paths)))
    return edited | {path for path in paths if {str(path), path.absolute().as_uri()} & arguments}


def _has_lock_file(path: Path, oldest: float) -> bool:
    # Word replaces up to two leading characters of a long name.
    for name in (f".~lock.{path.name}#", *(f"~${path.name[skip:]}" for skip in range(3))):
        with contextlib.suppress(OSError):
            if path.with_name(name).stat().st_mtime > oldest and not _is_abandoned(path.with_name(name)):
                return True
    return False


def _is_abandoned(lock: Path) -> bool:
    """Return whether LibreOffice wrote a lock file on this computer and is no longer running."""
    with contextlib.suppress(OSError, IndexError), lock.open("rb") as file:
        host = file.read(4096).decode(errors="replace").split(",")[-3]  # name,account,host,time,profile;
        if host.partition(".")[0].lower() == socket.gethostname().partition(".")[0].lower():
            return not any(
                (process.info["name"] or "").startswith("soffice")
                and process.info["status"] != psutil.STATUS_ZOMBIE
                for process in psutil.process_iter(["name", "status"])
            )
    return False


def _has_sharing_violation(path: Path) -> bool:
    try:
        filesystem.replace(path, path)
    except OSError as error:
        return isinstance(error, PermissionError)
    return False
