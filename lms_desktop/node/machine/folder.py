"""The data folder: on a local disk, held by one node at a time, its small files replaced durably."""

import contextlib
import itertools
import logging
import os
import sqlite3
import stat
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Protocol

import psutil

from lms_desktop import files
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.node.errors import FolderInUse, NetworkFolder, RoamingFolder
from lms_desktop.node.machine.loop import SYSTEM, Clock
from lms_desktop.translation import N_

LOCK_FILE = "lock.db"
_log = logging.getLogger(__name__)
NETWORK_FILE_SYSTEMS = frozenset(
    {
        "9p",
        "afpfs",
        "afs",
        "beegfs",
        "ceph",
        "cifs",
        "davfs",
        "fuse.glusterfs",
        "fuse.sshfs",
        "glusterfs",
        "gpfs",
    }
    | {"lustre", "ncpfs", "nfs", "nfs4", "prl_fs", "smb2", "smb3", "smbfs", "vboxsf", "webdav"}
)


class Partition(Protocol):
    """What is read of a mounted file system (psutil's `sdiskpart` has it)."""

    @property
    def mountpoint(self) -> str: ...
    @property
    def fstype(self) -> str: ...
    @property
    def opts(self) -> str: ...


class DataFolder:
    """A data folder that this process holds; `close` lets it go (so does the end of the process)."""

    def __init__(self, path: Path, lock: sqlite3.Connection) -> None:
        self.path = path
        self._lock = lock

    @classmethod
    def open(cls, path: Path, partitions: Iterable[Partition] | None = None) -> "DataFolder":
        """Create the folder if needed and hold it.

        Raises NetworkFolder, RoamingFolder, FolderInUse, OSError where it cannot be made or written.
        """
        path = path.resolve()
        refuse_network(path, psutil.disk_partitions(all=True) if partitions is None else partitions)
        refuse_roaming(path, os.environ.get("APPDATA"))
        path.mkdir(mode=0o755, parents=True, exist_ok=True)
        return cls(path, _hold(path))

    def close(self) -> None:
        self._lock.close()


def close_to_others(path: Path) -> None:
    """Let other accounts find `link.json` in a data folder; all else is the node's alone. Raises OSError."""
    if os.name == "posix":
        path.chmod(0o755)
        return
    from lms_desktop.windows import access

    if others := access.others(path, access.WRITE):
        _log.warning("%s could be changed by %s, and is closed now", path, ", ".join(others))
        access.close(path)


def reset(path: Path) -> None:
    """Empty a data folder that no node runs on, but for a provisioning file. Raises OSError."""
    for part in path.iterdir():
        if part.name == PROVISIONING_FILE:
            continue
        if part.is_dir() and not part.is_symlink():
            files.remove_folder(part)
        else:
            files.remove(part)


def file_system(path: Path, partitions: Iterable[Partition]) -> Partition | None:
    """The mounted file system that `path` lies on, without asking that itself, which may not answer."""
    home: Partition | None = None
    for partition in partitions:
        mount = Path(partition.mountpoint)
        if (path == mount or mount in path.parents) and (
            home is None or len(mount.parts) >= len(Path(home.mountpoint).parts)
        ):
            home = partition
    return home


def refuse_network(path: Path, partitions: Iterable[Partition]) -> None:
    """Raise NetworkFolder when `path` lies on a network file system: SQLite's locks and fsync fail there."""
    home = file_system(path, partitions)
    unc = str(path).startswith("\\\\")
    mounted = home is not None and (
        home.fstype.lower() in NETWORK_FILE_SYSTEMS or "remote" in home.opts.split(",")
    )
    if unc or mounted:
        kind = home.fstype if home is not None and mounted else "network share"
        raise NetworkFolder(
            f"The data folder is on a network file system ({kind}), where a ledger would be damaged",
            where=str(path),
            next_step=N_("Choose a folder on a disk of this machine (--data DIR)."),
        )


def refuse_roaming(path: Path, roaming: str | None) -> None:
    """Raise RoamingFolder when `path` lies in `roaming` (Windows' APPDATA): two machines would share keys."""
    if roaming and path.is_relative_to(Path(roaming).resolve()):
        raise RoamingFolder(
            N_("The data folder is in a roaming profile, which Windows copies to other machines"),
            where=str(path),
            next_step=N_("Choose a folder that stays on this machine (--data DIR)."),
        )


def _hold(path: Path) -> sqlite3.Connection:
    """SQLite's own lock on `lock.db`: the same on every system, and gone with the process, however it
    ends."""
    lock = sqlite3.connect(path / LOCK_FILE, timeout=0, isolation_level=None)
    try:
        lock.execute("PRAGMA journal_mode=DELETE")
        lock.execute("BEGIN EXCLUSIVE")
    except sqlite3.OperationalError as error:
        lock.close()
        if error.sqlite_errorcode & 0xFF not in (sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED):
            raise OSError(f"cannot write in {path}: {error}") from error
        raise FolderInUse(
            N_("Another node is running on this data folder"),
            where=str(path),
            next_step=N_("Use that one, stop it first, or give this one a folder of its own (--data DIR)."),
        ) from error
    return lock


def replace_file(path: Path, data: bytes, mode: int) -> None:
    """Replace a small file so that, after any crash, it holds the old or the new bytes; durable on return."""
    draft = path.with_name(path.name + ".new")
    files.remove(draft, missing_ok=True)
    descriptor = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL | getattr(os, "O_BINARY", 0), mode)
    with os.fdopen(descriptor, "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    draft.chmod(mode)  # the process's umask may have taken bits away that the mode names
    if os.name == "nt" and mode & stat.S_IROTH:
        from lms_desktop.windows import access

        access.open_to_all(draft)
    files.replace(draft, path)
    sync_folder(path.parent)


def set_aside(path: Path, clock: Clock = SYSTEM) -> Path:
    """Rename a damaged file, and what belongs to it if it is a database; returns its new name."""
    aside = dated(path.with_name(path.name + ".damaged"), clock)
    for suffix in ("", "-wal", "-shm"):
        part = path.with_name(path.name + suffix)
        if part.exists():
            files.replace(part, aside.with_name(aside.name + suffix))
    return aside


def dated(path: Path, clock: Clock = SYSTEM) -> Path:
    """`path` with the time at its end, in UTC, as nothing is called yet, so that it replaces nothing."""
    stamped = path.with_name(path.name + time.strftime("-%Y%m%d-%H%M%S", time.gmtime(clock.utc_ms() // 1000)))
    again = (stamped.with_name(f"{stamped.name}-{count}") for count in itertools.count(2))
    return next(name for name in itertools.chain([stamped], again) if not name.exists())


def sync_folder(path: Path) -> None:
    """Make renames in a folder durable, where the system lets a folder be opened (Windows does it by
    itself)."""
    with contextlib.suppress(PermissionError):
        descriptor = os.open(path, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
