"""Writes incremental backups. New parts are encrypted, written, then read back and verified.

The index is written last and renamed into place, so a backup appears atomically. A journal on the local disk
lists the parts of an interrupted backup, which the next one reuses. The journal is optional, so that a
computer whose disk is full can still be backed up.
"""

import contextlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol

from msgspec.structs import replace

from lms_desktop.backup import format as layout
from lms_desktop.backup.destination import Destination, Lineage, open_folder, read_back_error
from lms_desktop.backup.errors import BackupError
from lms_desktop.backup.folder import ProgressCallback
from lms_desktop.backup.format import BackupHeader, BackupPart, PartKind
from lms_desktop.backup.last_copies import FileTable
from lms_desktop.errors import translatable
from lms_desktop.system import filesystem
from lms_desktop.trust import backup_parts
from lms_desktop.trust.manifest import Manifest, manifest_hash
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.wire import Hash, WireError, decode, encode

MIN_MARGIN_BYTES: Final = 1 << 20
MAX_MARGIN_BYTES: Final = 64 << 20
"""Extra free space required for indexes and filesystem overhead. It grows with the school's size."""
TARGET_PART_BYTES: Final = 1 << 20
MAX_ITEMS_PER_PART: Final = 4096


class BackupSource(Protocol):
    """A snapshot of a school's log and blobs at one log index."""

    @property
    def header(self) -> BackupHeader:
        """The backup's header. `entries` may set `is_damaged`, and the writer fills in `counts.missing`."""

    genesis: bytes
    key: SigningKey

    def trusts(self, machine_public: bytes) -> bool:
        """Return whether parts from an index signed with this key may be reused without decrypting them."""

    def lineage_of(self, header: BackupHeader) -> Lineage:
        """Return how an existing backup's log relates to this one."""

    def entries(self) -> Iterator[bytes]:
        """Yield the contents of the log parts, split at the same points every time."""

    def entries_bytes(self) -> int:
        """Estimate the total size of `entries`."""

    def values(self) -> Iterator[bytes]:
        """Yield the contents of the parts that hold autosaves."""

    def waiting(self) -> Iterator[bytes]:
        """Yield the contents of the parts that hold changes that have not synced."""

    def lost_manifests(self) -> Iterable[bytes]:
        """Return the hashes of the referenced manifests that `manifests` could not yield."""

    def manifests(self) -> Iterator[bytes]:
        """Yield each referenced manifest that is stored locally, in a stable order."""

    def chunk(self, name: bytes) -> bytes | None:
        """Return a chunk by hash, or None if it is not stored locally."""

    @property
    def missing(self) -> int:
        """The number of referenced manifests and autosaves that are not stored locally."""


@dataclass(frozen=True, slots=True)
class WrittenBackup:
    """A finished backup: its index path, its header, and the size of its newly written parts.

    `divergent` has the headers of the backups that were kept because their records are not in this one.
    """

    path: Path
    header: BackupHeader
    new_bytes: int
    divergent: tuple[BackupHeader, ...]


def write_backup(
    folder: Path,
    source: BackupSource,
    journal: Path,
    progress: ProgressCallback,
    *,
    keep: int | None,
    reuse_unchanged: bool = False,
    is_extra: bool = False,
) -> WrittenBackup:
    """Write a backup to `folder`, then prune old backups and unreferenced parts.

    Args:
        journal: A local file that lets an interrupted backup resume.
        keep: How many of the school's most up-to-date backups to retain, or None to prune nothing.
            Damaged backups never displace good ones, so up to `keep` of each remain. Backups that
            have records which this one lacks are never pruned.
        reuse_unchanged: If a backup of the same UTC day has the same contents, verify it and return its path
            instead of adding one, which could push out an older one. The returned header still has the time
            of this call.
        is_extra: The backup does not count towards `keep`, and is kept only while it is the most up to date.

    Raises:
        BackupError: The backup failed. Existing backups are unaffected.
    """
    with open_folder(
        folder, source.header.cluster_id, keep=keep, reuse_unchanged=reuse_unchanged, is_extra=is_extra
    ) as destination:
        return write_to(destination, source, journal, progress)


def write_to(
    destination: Destination, source: BackupSource, journal: Path, progress: ProgressCallback
) -> WrittenBackup:
    """Write a backup to any destination. See `write_backup`.

    Raises:
        BackupError: The backup failed.
        OSError: The destination cannot be written.
    """
    return _Writer(destination, source, journal, progress).write()


class _Writer:
    def __init__(
        self, destination: Destination, source: BackupSource, journal: Path, progress: ProgressCallback
    ) -> None:
        self._destination = destination
        self._source = source
        self._journal = journal
        self._progress = progress
        self._names_key = backup_parts.derive_names_key(source.genesis)
        self._reusable: dict[bytes, BackupPart] = {}
        self._parts: dict[bytes, BackupPart] = {}
        self._new: list[BackupPart] = []
        self._existing: list[BackupHeader] = []
        self._incomplete_blobs = 0
        self._files = FileTable()
        self._done = 0
        self._total = 0

    def write(self) -> WrittenBackup:
        self._read_existing_backups()
        self._check_space()
        for content in self._source.entries():
            self._put(PartKind.ENTRIES, backup_parts.content_hash(content), content)
        for content in self._source.values():
            self._put(PartKind.VALUES, backup_parts.content_hash(content), content)
        for content in self._source.waiting():
            self._put(PartKind.WAITING, backup_parts.content_hash(content), content)
        for batch in split_into_batches(self._source.manifests()):
            content = layout.encode_manifests(batch)
            manifests_part = self._put(PartKind.MANIFESTS, backup_parts.content_hash(content), content)
            for raw in batch:
                self._put_blob(raw, manifests_part)
        self._carry_last_copies()
        for part in self._new:
            if not self._destination.check_and_mend(part):
                raise read_back_error()
            self._advance(part.size)
        header = self._source.header
        counts = replace(header.counts, missing=self._source.missing + self._incomplete_blobs)
        header = replace(header, counts=counts)
        new_bytes = sum(part.size for part in self._new)
        # Signing and committing each decode the index again. A million parts take hundreds of megabytes.
        self._new.clear()
        self._reusable.clear()
        raw_index = self._sign_index(header)
        self._parts.clear()
        self._files = FileTable()
        divergent = self._classify_existing_backups()
        path = self._destination.commit(raw_index)
        with contextlib.suppress(OSError):
            filesystem.remove(self._journal)
        self._progress(self._total, self._total)
        return WrittenBackup(path, header, new_bytes, divergent)

    # --- Planning ---

    def _read_existing_backups(self) -> None:
        """Collect their headers, and the parts in trusted indexes and in an interrupted backup's journal."""
        for raw in self._destination.read_indexes():
            with contextlib.suppress(BackupError):  # The parts of an unusable backup are written again.
                self._add_existing_backup(layout.decode_index(raw))
        with contextlib.suppress(OSError, ValueError, WireError):  # the last line may be truncated
            for line in filesystem.read(self._journal).decode("ascii").splitlines():
                kits, part = decode(tuple[tuple[Hash, ...], BackupPart], bytes.fromhex(line))
                if self._has_all_kits(kits):
                    self._reusable[part.name] = part

    def _add_existing_backup(self, index: layout.BackupIndex) -> None:
        self._existing.append(index.header)
        if self._source.trusts(index.header.machine_public) and self._has_all_kits(index.header.kits):
            for part in index.parts:  # A later backup may have replaced a damaged part.
                self._reusable.setdefault(part.name, part)

    def _classify_existing_backups(self) -> tuple[BackupHeader, ...]:
        """Tell the destination which backups are not ancestors, and return the divergent ones."""
        lineages = {}
        for header in self._existing:
            lineage = self._source.lineage_of(header)
            if lineage is not Lineage.ANCESTOR:
                lineages[header.head] = lineage
        # An app that was open during an update does not know this step. It then fails, but prunes nothing.
        if lineages:
            self._destination.set_lineages(lineages)
        return tuple(header for header in self._existing if lineages.get(header.head) is Lineage.DIVERGENT)

    def _has_all_kits(self, kits: tuple[bytes, ...]) -> bool:
        return set(kits) >= set(self._source.header.kits)

    def _check_space(self) -> None:
        """Estimate the work, and fail before writing anything if it will not fit."""
        new = stored = sum(map(len, self._source.values())) + sum(map(len, self._source.waiting()))
        second_copies = new
        for raw in self._source.manifests():
            manifest = Manifest.decode(raw)
            new += len(raw)
            second_copies += len(raw)
            for position, name in enumerate(manifest.hashes):
                size = manifest.chunk_size_at(position) + backup_parts.PART_OVERHEAD
                known = self._reusable.get(backup_parts.part_name(self._names_key, PartKind.CHUNK, name))
                stored += size
                new += size if known is None else 0
        entries = self._source.entries_bytes()
        existing = sum(part.size for part in self._reusable.values() if part.kind is PartKind.ENTRIES)
        margin = min(MIN_MARGIN_BYTES + stored + entries, MAX_MARGIN_BYTES)
        needed = new + second_copies + 2 * max(0, entries - existing) + margin
        self._destination.require_space(needed)
        self._total = stored + entries + new + max(0, entries - existing)
        self._progress(0, self._total)

    # --- Parts ---

    def _put_blob(self, raw_manifest: bytes, manifests_part: BackupPart) -> None:
        chunks = [self._put_chunk(digest) for digest in Manifest.decode(raw_manifest).hashes]
        is_complete = None not in chunks
        name = backup_parts.file_name(self._names_key, manifest_hash(raw_manifest))
        self._files.add(name, [manifests_part, *filter(None, chunks)], is_complete=is_complete)
        self._incomplete_blobs += not is_complete

    def _put_chunk(self, digest: bytes) -> BackupPart | None:
        name = backup_parts.part_name(self._names_key, PartKind.CHUNK, digest)
        if name not in self._parts and not self._reuse(name):
            chunk = self._source.chunk(digest)
            if chunk is None:
                return None
            self._write_part(PartKind.CHUNK, name, chunk)
        return self._parts[name]

    def _put(self, kind: PartKind, hash_of_content: bytes, content: bytes) -> BackupPart:
        name = backup_parts.part_name(self._names_key, kind, hash_of_content)
        if name not in self._parts and not self._reuse(name):
            self._write_part(kind, name, content)
        return self._parts[name]

    def _carry_last_copies(self) -> None:
        for digest in self._source.lost_manifests():
            self._files.lacking.add(backup_parts.file_name(self._names_key, digest))
        if not self._files.lacking:
            return
        for raw in self._destination.read_indexes():
            self._files.carry_from(layout.decode_index(raw), self._parts)
        for part in self._files.carried:
            if part.kind is not PartKind.CHUNK:
                self._destination.check_and_mend(part)

    def _reuse(self, name: bytes) -> bool:
        """Reuse an existing part if it is intact. Return whether it was reused."""
        part = self._reusable.get(name)
        if part is None or not self._destination.check_and_mend(part):
            return False
        self._parts[name] = part
        self._advance(part.size)
        return True

    def _write_part(self, kind: PartKind, name: bytes, content: bytes) -> None:
        header = self._source.header
        ciphertext = backup_parts.encrypt_part(header.kits, header.cluster_id, kind, name, content)
        part = BackupPart(kind, name, backup_parts.part_hash(ciphertext), len(ciphertext))
        self._destination.write_part(ciphertext)
        with contextlib.suppress(OSError), self._journal.open("ab") as journal:
            journal.write(encode((header.kits, part)).hex().encode("ascii") + b"\n")
        self._parts[name] = part
        self._new.append(part)
        self._advance(part.size)

    def _advance(self, size: int) -> None:
        self._done += size
        self._progress(min(self._done, self._total), self._total)

    def _sign_index(self, header: BackupHeader) -> bytes:
        parts = tuple(self._parts.values())
        try:
            return layout.encode_index(
                header, parts, self._source.key, self._files.carried, self._files.rows(parts)
            )
        except WireError as error:
            raise BackupError(translatable("The school has too much data for one backup")) from error


def split_into_batches(items: Iterable[bytes]) -> Iterator[list[bytes]]:
    """Group items into batches of about 1 MiB. Appending items changes only the last batch."""
    batch: list[bytes] = []
    size = 0
    for raw in items:
        batch.append(raw)
        size += len(raw)
        if size >= TARGET_PART_BYTES or len(batch) == MAX_ITEMS_PER_PART:
            yield batch
            batch = []
            size = 0
    if batch:
        yield batch
