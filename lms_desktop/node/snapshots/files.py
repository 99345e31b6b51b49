"""Snapshot files: the chunks, then the encoded manifest, then its length as a big-endian u32.

A snapshot is only a cache, and its receiver verifies it. All functions block and may raise `OSError`.
"""

import os
import threading
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from lms_desktop.protocol.peers import SnapshotManifest
from lms_desktop.protocol.rpc import MAX_MESSAGE_BYTES
from lms_desktop.system import filesystem
from lms_desktop.trust.hashes import hash_snapshot_chunk
from lms_desktop.wire import decode, encode

SNAPSHOTS_DIR: Final = "snapshots"
_LENGTH_BYTES: Final = 4


def snapshot_path(folder: Path, index: int) -> Path:
    """Return the file for the snapshot at a log index, given the snapshots folder."""
    return folder / f"{index}.snapshot"


def write_snapshot(
    path: Path, manifest: SnapshotManifest, chunks: Iterable[bytes], stop: threading.Event
) -> SnapshotManifest | None:
    """Write a snapshot atomically. Return `manifest` with its chunks, or None once `stop` is set."""
    path.parent.mkdir(mode=filesystem.SERVICE_FOLDER_MODE, exist_ok=True)
    temp_path = path.with_suffix(".tmp")
    try:
        with temp_path.open("wb") as file:
            written = []
            for chunk in chunks:
                if stop.is_set():
                    return None
                written.append((file.write(chunk), hash_snapshot_chunk(chunk)))
            manifest = replace(manifest, chunks=tuple(written))
            length = file.write(encode(manifest))
            file.write(length.to_bytes(_LENGTH_BYTES))
            filesystem.fsync(file)
        filesystem.replace(temp_path, path)
    finally:
        filesystem.remove(temp_path, missing_ok=True)
    return manifest


def read_manifest(path: Path) -> SnapshotManifest:
    """Read a snapshot's manifest. Raises `WireError` if it is corrupt."""
    with path.open("rb") as file:
        file.seek(-_LENGTH_BYTES, os.SEEK_END)
        length = min(int.from_bytes(file.read()), MAX_MESSAGE_BYTES)
        file.seek(-_LENGTH_BYTES - length, os.SEEK_END)
        return decode(SnapshotManifest, file.read(length), limit=MAX_MESSAGE_BYTES)


def read_chunk(folder: Path, manifest: SnapshotManifest, number: int) -> bytes:
    """Read a chunk without verifying it."""
    with snapshot_path(folder, manifest.position.index).open("rb") as file:
        file.seek(sum(size for size, _ in manifest.chunks[:number]))
        return file.read(manifest.chunks[number][0])
