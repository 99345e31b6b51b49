"""The local content-addressed store of chunks and manifests.

File names are hex digits of hashes, so no name from a user or peer ever becomes a path. Writes are atomic
(temporary file, fsync, rename, directory fsync) and every read verifies the hash. All methods block on the
disk and are thread-safe: call them from a worker thread, never on the event loop.

A stored file may be the last copy of someone's work. An unreadable file is therefore left in place and a
corrupt one is quarantined. Both count as missing and are deleted only once a good copy arrives.
"""

import contextlib
import errno
import logging
import os
import secrets
import shutil
import threading
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from pathlib import Path

from lms_desktop.errors import Text, translatable
from lms_desktop.node.errors import DiskFullError, NodeError
from lms_desktop.system import filesystem
from lms_desktop.trust.manifest import (
    MAX_CHUNK_BYTES,
    MAX_MANIFEST_BYTES,
    Manifest,
    chunk_hash,
    manifest_hash,
)
from lms_desktop.trust.primitives import HASH_BYTES
from lms_desktop.wire import WireError

GC_GRACE_PERIOD_S = 30 * 86400
DEFAULT_QUOTA_BYTES = 200 * 10**9
DEFAULT_RESERVE_BYTES = 500 * 10**6
_QUARANTINE_SUFFIX = ".damaged"
_HEX_DIGITS = 2 * HASH_BYTES
_log = logging.getLogger(__name__)
_DISK_FULL_ERRNOS = {errno.ENOSPC, errno.EFBIG} | ({errno.EDQUOT} if hasattr(errno, "EDQUOT") else set())


def stored_path(folder: Path, kind: str, digest: bytes) -> Path:
    """Return the path for a hash in the store at `folder`. `kind` is "chunks" or "manifests"."""
    digits = digest.hex()
    return folder / kind / digits[:2] / digits[2:4] / digits


class BlobError(NodeError):
    """A chunk or manifest could not be stored or read."""


class UnreadableManifestsError(BlobError):
    """The manifests with these `hashes` are corrupt or currently unreadable."""

    hashes: Sequence[bytes] = ()


class HashMismatchError(BlobError):
    """The data does not match its hash."""

    code = "wrong_hash"


class BlobStore:
    """Stores chunks and manifests under `folder`. Opening it deletes leftovers of interrupted writes.

    Args:
        quota_bytes: The maximum total size of the store.
        reserve_bytes: Disk space to leave free for other uses.
        now: Returns Unix time in seconds.

    Attributes:
        used_bytes: The total size of all stored files.
        loss_count: The number of files found corrupt or unreadable since the store was opened.
    """

    def __init__(
        self,
        folder: Path,
        *,
        quota_bytes: int = DEFAULT_QUOTA_BYTES,
        reserve_bytes: int = DEFAULT_RESERVE_BYTES,
        now: Callable[[], float] = time.time,
    ) -> None:
        self._folder = folder
        self._quota = quota_bytes
        self._reserve = reserve_bytes
        self._now = now
        self._lock = threading.Lock()
        self._rename_lock = threading.Lock()
        """Held while a file is moved into or out of its final path."""
        self._unreadable: set[Path] = set()
        """Files whose latest read failed."""
        self.loss_count = 0
        self.full_reason: Text = ""
        """Why the latest write did not fit, or "" if it did."""
        self._temp_folder = folder / "tmp"
        filesystem.remove_folder(self._temp_folder, ignore_errors=True)
        self._temp_folder.mkdir(parents=True, exist_ok=True)
        for kind in ("chunks", "manifests"):
            (folder / kind).mkdir(exist_ok=True)
        self.used_bytes = sum(
            path.stat().st_size for kind in ("chunks", "manifests") for path in self._files(kind)
        )

    def free_bytes(self) -> int:
        """Return how many more bytes fit within the quota and the disk reserve."""
        return max(min(self._quota - self.used_bytes, self._disk_free_bytes() - self._reserve), 0)

    def put_chunk(self, digest: bytes, data: bytes) -> None:
        """Store a chunk durably.

        Raises:
            HashMismatchError: `data` is too large or does not hash to `digest`.
            DiskFullError: The quota or the disk is exhausted.
        """
        if len(data) > MAX_CHUNK_BYTES or chunk_hash(data) != digest:
            raise HashMismatchError(
                f"The {len(data):,} bytes received do not match chunk {digest.hex()[:16]}",
                hint="Send the chunk again.",
            )
        self._put("chunks", digest, data)

    def put_manifest(self, raw: bytes) -> bytes:
        """Store a serialised manifest durably and return its hash.

        Raises:
            WireError: The manifest is malformed.
            DiskFullError: The quota or the disk is exhausted.
        """
        if len(raw) > MAX_MANIFEST_BYTES:
            raise WireError("The manifest is too long.")
        Manifest.decode(raw)
        digest = manifest_hash(raw)
        self._put("manifests", digest, raw)
        return digest

    def chunk(self, digest: bytes) -> bytes | None:
        """Return a chunk, or None if it is missing, corrupt or unreadable."""
        return self._get("chunks", digest, chunk_hash)

    def raw_manifest(self, digest: bytes) -> bytes | None:
        """Return a serialised manifest, or None if it is missing, corrupt or unreadable."""
        return self._get("manifests", digest, manifest_hash)

    def manifest(self, digest: bytes) -> Manifest | None:
        """Return a parsed manifest, or None if it is missing, corrupt or unreadable."""
        raw = self.raw_manifest(digest)
        return None if raw is None else Manifest.decode(raw)

    def missing_chunks(self, manifest: Manifest) -> list[int]:
        """Return the positions of the manifest's chunks that are not stored, in ascending order."""
        present: dict[bytes, bool] = {}
        for digest in manifest.hashes:
            if digest not in present:
                path = self._path("chunks", digest)
                present[digest] = path.is_file() and (
                    path not in self._unreadable or self.chunk(digest) is not None
                )
        return [position for position, digest in enumerate(manifest.hashes) if not present[digest]]

    def complete_blobs(self, digests: Iterable[bytes]) -> set[bytes]:
        """Return those of the manifest hashes whose manifest and chunks are all stored."""
        return {
            digest
            for digest in digests
            if (manifest := self.manifest(digest)) is not None and not self.missing_chunks(manifest)
        }

    def damaged_chunks(self, manifest: Manifest) -> list[int]:
        """Like `missing_chunks`, but also read every chunk and verify its hash."""
        return [position for position, digest in enumerate(manifest.hashes) if self.chunk(digest) is None]

    def collect_garbage(self, referenced: Iterable[bytes]) -> int:
        """Delete unreferenced files that were last stored over 30 days ago, and return the bytes freed.

        Args:
            referenced: The hashes of the manifests to keep, along with their chunks.

        Raises:
            UnreadableManifestsError: One of them is unreadable, so its chunks would look unreferenced.
        """
        manifests = set(referenced)
        chunks = self._chunks_of(manifests)
        cutoff = self._now() - GC_GRACE_PERIOD_S
        freed = 0
        for kind, keep in (("manifests", manifests), ("chunks", chunks)):
            for path in self._files(kind):
                stat = path.stat()
                if bytes.fromhex(path.name[:_HEX_DIGITS]) not in keep and stat.st_mtime < cutoff:
                    filesystem.remove(path, missing_ok=True)
                    freed += stat.st_size
        with self._lock:
            self.used_bytes -= freed
        return freed

    def delete(self, manifests: Collection[bytes], referenced: Collection[bytes]) -> int:
        """Delete blobs now, except for chunks shared with `referenced` blobs. Return the bytes freed.

        If one of `manifests` is corrupt, its chunks are left for garbage collection.

        Raises:
            UnreadableManifestsError: A manifest in either collection is unreadable.
        """
        chunks = self._chunks_of(manifests, skip_corrupt=True)
        if chunks:
            chunks -= self._chunks_of(referenced)
        paths = [*(self._path("chunks", chunk) for chunk in chunks)]
        freed = 0
        for path in (*paths, *(self._path("manifests", digest) for digest in manifests)):  # manifests last
            for copy in (path, _quarantine_path(path)):
                with contextlib.suppress(FileNotFoundError):
                    size = copy.stat().st_size
                    filesystem.remove(copy)
                    freed += size
        with self._lock:
            self.used_bytes -= freed
        return freed

    def _chunks_of(self, manifests: Iterable[bytes], *, skip_corrupt: bool = False) -> set[bytes]:
        """Return the chunk hashes of those manifests that are stored.

        Raises:
            UnreadableManifestsError: One is unreadable, or is corrupt and `skip_corrupt` is false.
        """
        chunks: set[bytes] = set()
        unreadable: list[bytes] = []
        for digest in manifests:
            manifest, path = self.manifest(digest), self._path("manifests", digest)
            if manifest is not None:
                chunks.update(manifest.hashes)
            elif path.exists() or (_quarantine_path(path).exists() and not skip_corrupt):
                unreadable.append(digest)
        if unreadable:
            error = UnreadableManifestsError(
                f"Manifest {unreadable[0].hex()[:16]} cannot be read, so nothing was deleted",
                location=str(self._folder),
            )
            error.hashes = unreadable
            raise error
        return chunks

    def _path(self, kind: str, digest: bytes) -> Path:
        return stored_path(self._folder, kind, digest)

    def _files(self, kind: str) -> Iterator[Path]:
        """Iterate over all files of a kind, including quarantined ones."""
        return (self._folder / kind).glob("??/??/*")

    def _put(self, kind: str, digest: bytes, data: bytes) -> None:
        path = self._path(kind, digest)
        if path.is_file() and path.stat().st_size == len(data) and path not in self._unreadable:
            os.utime(path, (self._now(), self._now()))
            return
        self._allocate(len(data))
        temporary = self._temp_folder / secrets.token_hex(8)
        try:
            with temporary.open("xb") as file:
                file.write(data)
                filesystem.fsync(file)
            for folder in (path.parent.parent, path.parent):
                if not folder.is_dir():
                    folder.mkdir(exist_ok=True)
                    filesystem.fsync_directory(folder.parent)
            with self._rename_lock:
                replaced_size = (
                    path.stat().st_size if path.is_file() else 0
                )  # unreadable, truncated or stored concurrently
                filesystem.replace(temporary, path)
                self._unreadable.discard(path)
            filesystem.fsync_directory(path.parent)
        except OSError as error:
            self._release(len(data))
            filesystem.remove(temporary, missing_ok=True)
            if error.errno in _DISK_FULL_ERRNOS:
                raise self._disk_full_error(len(data), translatable("the disk is full")) from error
            raise BlobError(
                translatable("A file could not be stored: {reason}", reason=error.strerror),
                location=str(self._folder),
                hint=translatable("Check this computer's disk."),
            ) from error
        self._release(replaced_size)
        self._delete_quarantined(path)
        self.full_reason = ""

    def _allocate(self, size: int) -> None:
        with self._lock:
            if self.used_bytes + size > self._quota:
                raise self._disk_full_error(
                    size, translatable("the storage quota of {size} bytes is used up", size=self._quota)
                )
            if size > self._disk_free_bytes() - self._reserve:
                raise self._disk_full_error(
                    size, translatable("the last {size} bytes of the disk are reserved", size=self._reserve)
                )
            self.used_bytes += size

    def _disk_full_error(self, size: int, reason: Text) -> DiskFullError:
        error = DiskFullError(
            translatable("Not enough space to store {size} bytes: {reason}", size=size, reason=reason),
            location=str(self._folder),
            hint=translatable("Free up disk space on this computer. Stored files are not affected."),
        )
        self.full_reason = reason
        return error

    def _release(self, size: int) -> None:
        with self._lock:
            self.used_bytes -= size

    def _disk_free_bytes(self) -> int:
        return shutil.disk_usage(self._folder).free

    def _get(self, kind: str, digest: bytes, hash_function: Callable[[bytes], bytes]) -> bytes | None:
        if len(digest) != HASH_BYTES:
            return None
        path = self._path(kind, digest)
        data = self._read(path)
        if data is None or hash_function(data) == digest:
            return data
        with self._rename_lock:
            data = self._read(path)  # a good copy may have arrived meanwhile
            if data is None or hash_function(data) == digest:
                return data
            self._quarantine(path)
        return None

    def _read(self, path: Path) -> bytes | None:
        try:
            data = filesystem.read(path)
        except FileNotFoundError:
            return None
        except OSError as error:
            self._mark_unreadable(path, "read", error)
            return None
        self._unreadable.discard(path)
        return data

    def _quarantine(self, path: Path) -> None:
        try:
            self._delete_quarantined(path)
            filesystem.replace(path, _quarantine_path(path))
        except OSError as error:
            self._mark_unreadable(path, "quarantined", error)
        else:
            self.loss_count += 1
            _log.error("corrupt blob file quarantined as %s", _quarantine_path(path))

    def _mark_unreadable(self, path: Path, action: str, error: OSError) -> None:
        """Leave the file in place but treat it as missing, so that it is downloaded again."""
        if path not in self._unreadable:
            self._unreadable.add(path)
            self.loss_count += 1
            _log.error("blob file cannot be %s (%s): %s", action, error.strerror, path)

    def _delete_quarantined(self, path: Path) -> None:
        with contextlib.suppress(OSError):
            size = _quarantine_path(path).stat().st_size
            filesystem.remove(_quarantine_path(path))
            self._release(size)


def _quarantine_path(path: Path) -> Path:
    return path.with_name(path.name + _QUARANTINE_SUFFIX)
