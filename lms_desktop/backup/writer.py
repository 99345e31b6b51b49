"""Writes incremental backups. New parts are encrypted, written, then read back and verified.

The index is written last and renamed into place, so a backup appears atomically. A journal on the local disk
lists the parts of an interrupted backup, which the next one reuses.
"""

import contextlib
import errno
import os
import secrets
import shutil
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol

from msgspec.structs import replace

from lms_desktop.backup import folder as folders
from lms_desktop.backup import format as layout
from lms_desktop.backup.errors import BackupError, BackupFolderFullError, CorruptBackupError
from lms_desktop.backup.folder import ProgressCallback, part_path, school_folder
from lms_desktop.backup.format import BackupHeader, BackupPart, PartKind
from lms_desktop.errors import translatable
from lms_desktop.system import filesystem
from lms_desktop.trust.manifest import Manifest
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.wire import WireError, decode, encode

MARGIN_BYTES: Final = 64 << 20
"""Extra free space required for indexes and filesystem overhead."""
TARGET_PART_BYTES: Final = 1 << 20
MAX_MANIFESTS_PER_PART: Final = 4096
_DISK_FULL_ERRNOS = {errno.ENOSPC, errno.EFBIG} | ({errno.EDQUOT} if hasattr(errno, "EDQUOT") else set())


class BackupSource(Protocol):
    """A snapshot of a school's log and blobs at one log index."""

    @property
    def header(self) -> BackupHeader:
        """The backup's header. The writer fills in `counts.missing`."""

    genesis: bytes
    key: SigningKey

    def trusts(self, machine_public: bytes) -> bool:
        """Return whether parts from an index signed with this key may be reused without decrypting them."""

    def entries(self) -> Iterator[bytes]:
        """Yield the contents of the log parts, split at the same points every time."""

    def entries_bytes(self) -> int:
        """Estimate the total size of `entries`."""

    def values(self) -> Iterator[bytes]:
        """Yield the contents of the parts that hold autosaves."""

    def manifests(self) -> Iterator[bytes]:
        """Yield each referenced manifest that is stored locally, in a stable order."""

    def chunk(self, name: bytes) -> bytes | None:
        """Return a chunk by hash, or None if it is not stored locally."""

    @property
    def missing(self) -> int:
        """The number of referenced manifests and autosaves that are not stored locally."""


@dataclass(frozen=True, slots=True)
class WrittenBackup:
    """A finished backup: its index path, its header, and the size of its newly written parts."""

    path: Path
    header: BackupHeader
    new_bytes: int


def write_backup(
    folder: Path,
    source: BackupSource,
    journal: Path,
    progress: ProgressCallback,
    *,
    keep: int | None,
    reuse_unchanged: bool = False,
) -> WrittenBackup:
    """Write a backup to `folder`, then prune old backups and unreferenced parts.

    Args:
        journal: A local file that lets an interrupted backup resume.
        keep: How many of the school's most up-to-date backups to retain, or None to prune nothing.
        reuse_unchanged: If a backup has the same contents, verify it and return its path instead of adding
            one, which could push out an older one. The returned header still has the time of this call.

    Raises:
        BackupError: The backup failed. Existing backups are unaffected.
    """
    school_dir = school_folder(folder, source.header.cluster_id)
    try:
        if not folder.is_dir():
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))
        (school_dir / "parts").mkdir(parents=True, exist_ok=True)
        with folders.write_lock(school_dir) as refresh_lock:
            return _Writer(school_dir, source, journal, progress, refresh_lock).write(keep, reuse_unchanged)
    except OSError as error:
        raise _to_backup_error(school_dir, error) from error


class _Writer:
    def __init__(
        self,
        school_dir: Path,
        source: BackupSource,
        journal: Path,
        progress: ProgressCallback,
        refresh_lock: Callable[[], None],
    ) -> None:
        self._school_dir = school_dir
        self._source = source
        self._journal = journal
        self._progress = progress
        self._refresh_lock = refresh_lock
        self._names_key = layout.derive_names_key(source.genesis)
        self._reusable: dict[bytes, BackupPart] = {}
        self._parts: dict[bytes, BackupPart] = {}
        self._new: list[BackupPart] = []
        self._incomplete_blobs = 0
        self._done = 0
        self._total = 0

    def write(self, keep: int | None, reuse_unchanged: bool) -> WrittenBackup:
        for leftover in (*self._school_dir.glob("*.new"), *self._school_dir.glob("parts/*/*.new")):
            filesystem.remove(leftover, missing_ok=True)
        self._find_reusable_parts()
        self._check_space()
        for content in self._source.entries():
            self._put(PartKind.ENTRIES, layout.content_hash(content), content)
        for content in self._source.values():
            self._put(PartKind.VALUES, layout.content_hash(content), content)
        for batch in _batches(self._source.manifests()):
            content = layout.encode_manifests(batch)
            self._put(PartKind.MANIFESTS, layout.content_hash(content), content)
        for raw in self._source.manifests():
            self._put_blob(Manifest.decode(raw))
        for part in self._new:
            folders.read_part(self._school_dir, part)
            self._advance(part.size)
        header = self._source.header
        counts = replace(header.counts, missing=self._source.missing + self._incomplete_blobs)
        header = replace(header, counts=counts)
        identical = self._find_identical(header) if reuse_unchanged else None
        path = identical or self._write_index(header)
        filesystem.remove(self._journal, missing_ok=True)
        if keep is not None:
            self._prune(path, keep)
        self._progress(self._total, self._total)
        return WrittenBackup(path, header, sum(part.size for part in self._new))

    # --- Planning ---

    def _find_reusable_parts(self) -> None:
        """Collect the parts in trusted indexes and in the journal of an interrupted backup."""
        for listing in folders.list_backups(self._school_dir):
            if listing.header is not None and self._source.trusts(listing.header.machine_public):
                self._reusable |= {part.name: part for part in folders.read_index(listing.path).parts}
        with contextlib.suppress(FileNotFoundError, ValueError, WireError):  # the last line may be truncated
            for line in filesystem.read(self._journal).decode("ascii").splitlines():
                part = decode(BackupPart, bytes.fromhex(line))
                self._reusable[part.name] = part

    def _check_space(self) -> None:
        """Estimate the work, and fail before writing anything if it will not fit."""
        new = stored = sum(map(len, self._source.values()))
        for raw in self._source.manifests():
            manifest = Manifest.decode(raw)
            new += len(raw)
            for position, name in enumerate(manifest.hashes):
                size = manifest.chunk_size_at(position) + layout.PART_OVERHEAD
                known = self._reusable.get(layout.part_name(self._names_key, PartKind.CHUNK, name))
                stored += size
                new += size if known is None else 0
        entries = self._source.entries_bytes()
        existing = sum(part.size for part in self._reusable.values() if part.kind is PartKind.ENTRIES)
        needed = new + max(0, entries - existing) + MARGIN_BYTES
        free = shutil.disk_usage(self._school_dir).free
        if free < needed:
            raise BackupFolderFullError(
                translatable(
                    "The backup needs about {needed} bytes, but only {free} are available",
                    needed=needed,
                    free=free,
                ),
                location=str(self._school_dir),
                hint=translatable("Free up space, keep fewer backups, or choose another folder."),
            )
        self._total = stored + entries + new + max(0, entries - existing)
        self._progress(0, self._total)

    # --- Parts ---

    def _put_blob(self, manifest: Manifest) -> None:
        is_complete = True
        for name in manifest.hashes:
            part_name = layout.part_name(self._names_key, PartKind.CHUNK, name)
            if part_name in self._parts or self._reuse(part_name):
                continue
            chunk = self._source.chunk(name)
            if chunk is None:
                is_complete = False
            else:
                self._write_part(PartKind.CHUNK, part_name, chunk)
        self._incomplete_blobs += not is_complete

    def _put(self, kind: PartKind, hash_of_content: bytes, content: bytes) -> None:
        name = layout.part_name(self._names_key, kind, hash_of_content)
        if name not in self._parts and not self._reuse(name):
            self._write_part(kind, name, content)

    def _reuse(self, name: bytes) -> bool:
        """Reuse an existing part if it is intact. Return whether it was reused."""
        part = self._reusable.get(name)
        if part is None:
            return False
        try:
            folders.read_part(self._school_dir, part)
        except CorruptBackupError:
            return False
        self._parts[name] = part
        self._advance(part.size)
        return True

    def _write_part(self, kind: PartKind, name: bytes, content: bytes) -> None:
        header = self._source.header
        ciphertext = layout.encrypt_part(header.recovery_public, header.cluster_id, kind, name, content)
        part = BackupPart(kind, name, layout.part_hash(ciphertext), len(ciphertext))
        path = part_path(self._school_dir, part.hash)
        path.parent.mkdir(exist_ok=True)
        _write_file(path, ciphertext)
        with self._journal.open("ab") as journal:
            journal.write(encode(part).hex().encode("ascii") + b"\n")
        self._parts[name] = part
        self._new.append(part)
        self._advance(part.size)

    def _advance(self, size: int) -> None:
        self._refresh_lock()
        self._done += size
        self._progress(min(self._done, self._total), self._total)

    # --- Index and pruning ---

    def _find_identical(self, header: BackupHeader) -> Path | None:
        """Return the most up-to-date backup if it differs from this one only in its ID and time."""
        for latest in folders.list_backups(self._school_dir)[:1]:
            is_same = latest.header and replace(latest.header, id=header.id, created=header.created) == header
            if is_same and folders.read_index(latest.path).parts == tuple(self._parts.values()):
                return latest.path
        return None

    def _write_index(self, header: BackupHeader) -> Path:
        path = self._school_dir / folders.index_file_name(header)
        try:
            raw = layout.encode_index(header, tuple(self._parts.values()), self._source.key)
        except WireError as error:
            raise BackupError(
                translatable("The school has too much data for one backup"), location=str(self._school_dir)
            ) from error
        _write_file(path, raw, read_back=True)
        return path

    def _prune(self, newest: Path, keep: int) -> None:
        """Delete all but the `keep` most up-to-date backups, then any unreferenced parts.

        No part is deleted while there is an index whose parts are unknown.
        """
        listings = folders.list_backups(self._school_dir)
        usable = [listing.path for listing in listings if listing.header is not None]
        for path in usable[keep:]:
            if path != newest:
                filesystem.remove(path, missing_ok=True)
        if any(listing.parts_unknown for listing in listings):
            return
        referenced = {part.hash.hex() for part in self._parts.values()}
        for path in usable[:keep]:
            referenced.update(part.hash.hex() for part in folders.read_index(path).parts)
        for path in self._school_dir.glob("parts/??/*"):
            if path.name not in referenced:
                filesystem.remove(path, missing_ok=True)


def _batches(manifests: Iterator[bytes]) -> Iterator[list[bytes]]:
    """Group manifests into batches of about 1 MiB, which are stable because the list is append-only."""
    batch: list[bytes] = []
    size = 0
    for raw in manifests:
        batch.append(raw)
        size += len(raw)
        if size >= TARGET_PART_BYTES or len(batch) == MAX_MANIFESTS_PER_PART:
            yield batch
            batch = []
            size = 0
    if batch:
        yield batch


def _write_file(path: Path, data: bytes, *, read_back: bool = False) -> None:
    """Write a file atomically and durably. With `read_back`, verify it before the rename."""
    temporary = path.with_name(f"{secrets.token_hex(8)}.new")
    try:
        with temporary.open("xb") as file:
            file.write(data)
            filesystem.fsync(file)
            _drop_page_cache(file.fileno())
        if read_back and filesystem.read(temporary) != data:
            raise CorruptBackupError(
                translatable("Data written to the backup folder could not be read back correctly"),
                location=str(path.parent),
            )
        filesystem.replace(temporary, path)
    except BaseException:
        with contextlib.suppress(OSError):
            filesystem.remove(temporary, missing_ok=True)
        raise


def _drop_page_cache(descriptor: int) -> None:
    """Make the next read come from the disk."""
    if hasattr(os, "posix_fadvise"):
        with contextlib.suppress(OSError):
            os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)


def _to_backup_error(school_dir: Path, error: OSError) -> BackupError:
    if error.errno in _DISK_FULL_ERRNOS:
        return BackupFolderFullError(
            translatable("The backup folder is full"),
            location=str(school_dir),
            hint=translatable("Free up space. The next backup will resume where this one stopped."),
        )
    return folders.unavailable_error(school_dir, error)
