"""The layout of a backup folder, and listing, verifying and locking the backups in it.

    FOLDER/lms-backup-<school>/       <school>: the first 16 hex digits of the cluster ID
      backup-<UTC time>-<id>.list     one index per backup, written last
      parts/ab/<hash in hex>          encrypted parts, shared between backups
      copies/<file name>              a second copy of each index, and of each part that is not a chunk
      drive                           a random ID, by which scheduled backups recognise the drive
      writing                         the lock file, naming the writer's host and process

All functions block on the disk: call them from a thread or subprocess.
"""

import contextlib
import errno
import os
import socket
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import psutil

from lms_desktop.backup import format as layout
from lms_desktop.backup.errors import (
    BackupError,
    BackupFolderLockedError,
    BackupFolderUnavailableError,
    CorruptBackupError,
    UnsupportedBackupFormatError,
)
from lms_desktop.backup.format import BackupHeader, BackupIndex, BackupPart, PartKind
from lms_desktop.errors import Text, as_text, join_texts, translatable
from lms_desktop.system import filesystem
from lms_desktop.system.platform_hints import (
    GRANT_BACKUP_ACCESS,
    GRANT_BACKUP_WRITE_ACCESS,
    SERVICE_PATH_LIMITS,
)
from lms_desktop.trust import backup_parts
from lms_desktop.trust.envelope import ZERO_HASH
from lms_desktop.trust.primitives import EncryptionKey

PREFIX: Final = "lms-backup-"
COPIES_DIR: Final = "copies"
LOCK_FILE: Final = "writing"
LOCK_STALE_S: Final = 600.0
"""Another machine's lock is considered abandoned after this long without a refresh."""

PERMISSION_ERRNOS: Final = frozenset({errno.EACCES, errno.EPERM, errno.EROFS})

_held_locks: set[Path] = set()
"""The locks that this process holds. It cannot delete its lock file from a drive that was unplugged."""

ProgressCallback = Callable[[int, int], None]
"""Called with (bytes done, total bytes). It may raise to abort the operation."""


@dataclass(frozen=True, slots=True)
class BackupListing:
    """A backup found in a folder.

    Attributes:
        path: Its index file.
        header: None if the index cannot be read.
        problem: Why the backup cannot be restored, or "" if its index shows no reason.
        parts_unknown: The index is unreadable or has another format but may be valid, so no parts may be
            pruned.
    """

    path: Path
    header: BackupHeader | None
    problem: Text = ""
    parts_unknown: bool = False


def school_folder(folder: Path, cluster_id: bytes) -> Path:
    """Return a school's subfolder within a backup folder, which several schools may share."""
    return folder / f"{PREFIX}{cluster_id.hex()[:16]}"


def index_file_name(header: BackupHeader) -> str:
    """Return the file name of a backup's index. Names sort chronologically."""
    created = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(header.created / 1000))
    return f"backup-{created}-{header.id.hex()[:8]}.list"


def extra_marker_path(index_path: Path) -> Path:
    """Return the path of the empty file that marks a backup as extra (see `writer.write_backup`)."""
    return index_path.with_suffix(".extra")


def part_path(school_dir: Path, hash_of_part: bytes) -> Path:
    """Return the path of a part within a school's subfolder."""
    digits = hash_of_part.hex()
    return school_dir / "parts" / digits[:2] / digits


def part_paths(school_dir: Path, part: BackupPart) -> list[Path]:
    """Return where a part is stored. It has a second copy unless its loss would cost only one file."""
    path = part_path(school_dir, part.hash)
    return [path] if part.kind is PartKind.CHUNK else [path, school_dir / COPIES_DIR / path.name]


def index_copy_path(path: Path) -> Path:
    """Return the path of the second copy of an index."""
    return path.parent / COPIES_DIR / path.name


def list_backups(folder: Path) -> list[BackupListing]:
    """List the backups in a backup folder or one school's subfolder, most up to date first.

    They are ordered by epoch, log index and then creation time. Creation time alone would mislead: clocks
    can be wrong, and a disconnected machine keeps backing up stale data. An unreadable backup comes first if
    it was created after all readable ones, so that callers can warn of the missing work, and otherwise last.

    Raises:
        BackupFolderUnavailableError: The folder cannot be read.
    """
    paths: list[Path] = []
    failure: BackupFolderUnavailableError | None = None
    try:
        school_dirs = list(filter(filesystem.is_dir, _glob_strict(folder, f"{PREFIX}*"))) or [folder]
    except OSError as error:
        raise unavailable_error(folder, error) from error
    for school_dir in school_dirs:
        try:
            paths += _glob_strict(school_dir, "backup-*.list")
        except OSError as error:
            failure = unavailable_error(school_dir, error)
    if failure is not None and not paths:
        raise failure
    listings = sorted(map(_inspect, paths), key=_sort_key, reverse=True)
    last_readable = max((listing.path.name for listing in listings if listing.header is not None), default="")
    return sorted(listings, key=lambda listing: listing.path.name <= last_readable)


def _sort_key(listing: BackupListing) -> tuple[int, int, int, str]:
    header = listing.header
    if header is None:
        return 0, 0, 0, listing.path.name
    # The name alone would not do, because it has only whole seconds and then a random ID.
    return header.epoch, header.index, header.created, listing.path.name


def _glob_strict(folder: Path, pattern: str) -> list[Path]:
    """Like `Path.glob`, but raise `OSError` for an unreadable folder instead of finding nothing."""
    return [path for path in folder.iterdir() if path.match(pattern)]


def latest_backup(folder: Path) -> Path:
    """Return the index path of the most up-to-date usable backup.

    Raises:
        BackupError: There is none, the folder has backups of several schools, or this release cannot read
            a later backup.
    """
    listings = list_backups(folder)
    usable = [listing for listing in listings if not listing.problem]
    for listing in listings:
        if listing.parts_unknown and (not usable or listing.path.name > usable[0].path.name):
            with contextlib.suppress(BackupFolderUnavailableError):
                read_index(listing.path)  # Raises, instead of silently choosing older data.
    if not usable:
        if listings:
            read_restorable_index(listings[0].path)  # Raises the reason.
        raise CorruptBackupError(
            translatable("This folder contains no LMS Desktop backups"),
            location=str(folder),
            hint=translatable("Choose the folder that contains your backups."),
        )
    if len({listing.header.cluster_id for listing in listings if listing.header is not None}) > 1:
        raise BackupError(
            translatable("This folder has backups of more than one school"),
            location=str(folder),
            hint=translatable("Choose one of its {prefix}... subfolders.", prefix=PREFIX),
        )
    return usable[0].path


def read_index(path: Path) -> BackupIndex:
    """Read a backup's index, or else its second copy, and verify its signature.

    Raises:
        BackupError: The index is unreadable, is corrupt or has an unsupported format.
    """
    return read_signed_index(path)[1]


def read_signed_index(path: Path) -> tuple[bytes, BackupIndex]:
    """Like `read_index`, but also return the bytes of the intact copy."""
    try:
        return _read_index_file(path)
    except BackupError:
        with contextlib.suppress(BackupError):
            return _read_index_file(index_copy_path(path))
        raise


def require_readable(path: Path) -> None:
    """Raise `BackupFolderUnavailableError` unless the drive still returns the index at `path`."""
    try:
        with contextlib.suppress(OSError):
            _read_uncached(index_copy_path(path), 1)
            return
        _read_uncached(path, 1)
    except OSError as error:
        raise unavailable_error(path, error) from error


def _read_uncached(path: Path, max_bytes: int) -> bytes:
    with filesystem.retry_if_locked(path.open, "rb") as file:
        drop_page_cache(file.fileno())
        return file.read(max_bytes)


def _read_index_file(path: Path) -> tuple[bytes, BackupIndex]:
    try:
        with filesystem.retry_if_locked(path.open, "rb") as file:
            size = path.stat().st_size  # `read` allocates as much as it is asked for.
            raw = file.read(min(size, layout.MAX_INDEX_BYTES) + 1)
    except OSError as error:
        raise unavailable_error(path, error) from error
    if len(raw) > layout.MAX_INDEX_BYTES:
        raise CorruptBackupError(translatable("The backup index is too large"), location=str(path))
    try:
        return raw, layout.decode_index(raw)
    except BackupError as error:
        error.location = error.location or path.name
        raise


def read_restorable_index(path: Path) -> BackupIndex:
    """Like `read_index`, but also raise `CorruptBackupError` for a backup that is marked as damaged."""
    backup = read_index(path)
    if backup.header.is_damaged:
        raise _damaged_log_error(path)
    return backup


def drop_page_cache(descriptor: int) -> None:
    """Make the next read come from the disk."""
    if hasattr(os, "posix_fadvise"):
        with contextlib.suppress(OSError):
            os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)


def read_part(school_dir: Path, part: BackupPart) -> bytes:
    """Read a part's ciphertext from its first intact copy.

    Raises:
        CorruptBackupError: Every copy is missing, is on a bad sector, or has the wrong size or hash.
        BackupFolderUnavailableError: The folder cannot be read.
    """
    *others, last = part_paths(school_dir, part)
    for path in others:
        with contextlib.suppress(CorruptBackupError):
            return read_part_copy(school_dir, part, path)
    return read_part_copy(school_dir, part, last)


def read_part_copy(school_dir: Path, part: BackupPart, path: Path) -> bytes:
    """Like `read_part`, for one of the `part_paths`."""
    try:
        ciphertext = _read_uncached(path, part.size + 1)
    except OSError as error:
        if isinstance(error, PermissionError) or not os.path.isdir(school_dir):  # noqa: PTH112 (never raises)
            raise unavailable_error(path, error) from error
        raise _corrupt_part_error(
            translatable("Part of the backup is missing or unreadable"), path
        ) from error
    if len(ciphertext) != part.size or backup_parts.part_hash(ciphertext) != part.hash:
        raise _corrupt_part_error(translatable("Part of the backup is damaged"), path)
    return ciphertext


def read_decrypted_part(
    school_dir: Path, header: BackupHeader, part: BackupPart, key: EncryptionKey
) -> bytes:
    """Read a part and decrypt it with the recovery `key`. Raises like `read_part`."""
    return layout.decrypt_part(key, header.cluster_id, part, read_part(school_dir, part))


def verify_backup(path: Path, progress: ProgressCallback, key: EncryptionKey | None = None) -> BackupIndex:
    """Verify every part of the backup whose index is at `path`, and return the index.

    Args:
        key: The recovery key. If given, each part is also decrypted and checked against its name, and
            the log's hash chain is recomputed. Otherwise the writer's signed check of the chain is trusted.

    Raises:
        CorruptBackupError: A part is missing or corrupt, or the log is damaged.
        BackupFolderUnavailableError: The folder cannot be read.
    """
    backup = read_restorable_index(path)
    total = sum(part.size for part in backup.parts)
    done = 0
    progress(done, total)
    names_key = b""
    head = ZERO_HASH
    for part in backup.parts:
        if key is None:
            read_part(path.parent, part)
        else:
            content = read_decrypted_part(path.parent, backup.header, part, key)
            names_key = names_key or backup_parts.derive_names_key(_genesis(part, content))
            layout.verify_part_name(names_key, part, content)
            if part.kind is PartKind.ENTRIES:
                head = layout.extend_chain(head, layout.decode_entries(content))
        done += part.size
        progress(done, total)
    if key is not None and head != backup.header.head:
        raise _damaged_log_error(path)
    return backup


def _genesis(part: BackupPart, content: bytes) -> bytes:
    """Extract the genesis payload from the first part. Raises `CorruptBackupError`."""
    if part.kind is PartKind.ENTRIES:
        batch = layout.decode_entries(content)
        if batch.first == 1 and batch.entries:
            return batch.entries[0].payload
    raise CorruptBackupError(translatable("The backup index is damaged or has been tampered with"))


def unavailable_error(
    path: Path, error: OSError, *, is_writing: bool = False
) -> BackupFolderUnavailableError:
    """Convert an `OSError` on a backup path to an error with advice for the user."""
    step = translatable(
        "Check that the drive or network share is connected and that this computer can write to it."
    )
    if error.errno in PERMISSION_ERRNOS:
        step = translatable(GRANT_BACKUP_WRITE_ACCESS if is_writing else GRANT_BACKUP_ACCESS)
    return BackupFolderUnavailableError(
        translatable("Cannot access the backup folder ({strerror})", strerror=error.strerror or error),
        location=str(path),
        hint=join_texts(step, translatable(SERVICE_PATH_LIMITS)),
    )


@contextlib.contextmanager
def write_lock(school_dir: Path) -> Iterator[Callable[[], None]]:
    """Hold the exclusive write lock on a school's subfolder.

    Yields:
        A function to call regularly so that the lock does not go stale. It raises `OSError` if the lock
        file is gone, which means that the drive was unplugged or another one is now at the same path.

    Raises:
        BackupFolderLockedError: Another writer holds the lock.
    """
    path = school_dir / LOCK_FILE
    owner = f"{socket.gethostname()} {os.getpid()} {_process_start_time(os.getpid())}"
    with contextlib.suppress(FileNotFoundError):
        _break_stale_lock(path)
    try:
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    except FileExistsError as error:
        raise _locked_error(path) from error
    touched = time.monotonic()

    def refresh() -> None:
        nonlocal touched
        path.stat()
        if time.monotonic() - touched > LOCK_STALE_S / 20:
            touched = time.monotonic()
            os.utime(path)

    _held_locks.add(path)
    try:
        with os.fdopen(descriptor, "wb") as file:
            file.write(owner.encode())
            filesystem.fsync(file)  # An empty lock file would block the next backup until it went stale.
        yield refresh
    finally:
        _held_locks.discard(path)
        with contextlib.suppress(OSError):
            filesystem.remove(path)


def _break_stale_lock(path: Path) -> None:
    """Remove the lock if its local owner is dead or its remote owner stopped refreshing it."""
    host, _, process = filesystem.read(path).decode("utf-8", "replace").partition(" ")
    pid, _, start_time = process.partition(" ")
    if host == socket.gethostname() and pid == str(os.getpid()):
        dead = path not in _held_locks
    elif host == socket.gethostname() and pid.isdigit():
        dead = _process_start_time(int(pid)) != start_time
    else:
        probe = path.with_name(f"{LOCK_FILE}.{os.getpid()}.new")  # to read the file server's clock
        probe.write_bytes(b"")
        dead = probe.stat().st_mtime - path.stat().st_mtime > LOCK_STALE_S
        filesystem.remove(probe)
    if not dead:
        raise _locked_error(path)
    filesystem.remove(path)


def _process_start_time(pid: int) -> str:
    """Return a process's start time, which detects PID reuse, or "" if it does not exist."""
    try:
        return f"{psutil.Process(pid).create_time():.0f}"
    except psutil.Error:
        return ""


def _locked_error(path: Path) -> BackupFolderLockedError:
    return BackupFolderLockedError(
        translatable("Another backup is being saved to this folder"),
        location=str(path.parent),
        hint=translatable("Wait for it to finish. If it was interrupted, try again in ten minutes."),
    )


def _inspect(path: Path) -> BackupListing:
    try:
        header = read_index(path).header
        return BackupListing(path, header, as_text(_damaged_log_error(path)) if header.is_damaged else "")
    except (CorruptBackupError, UnsupportedBackupFormatError, BackupFolderUnavailableError) as error:
        return BackupListing(
            path,
            None,
            as_text(error),
            isinstance(error, UnsupportedBackupFormatError | BackupFolderUnavailableError),
        )


def _corrupt_part_error(message: Text, path: Path) -> CorruptBackupError:
    return CorruptBackupError(
        message,
        location=str(path),
        hint=translatable("Choose another backup, or make a new one."),
    )


def _damaged_log_error(path: Path) -> CorruptBackupError:
    return CorruptBackupError(
        translatable("This backup was made from damaged records, and cannot restore the school by itself"),
        location=path.name,
        hint=translatable("Keep it. A repair combines it with your other backups and computers."),
    )
