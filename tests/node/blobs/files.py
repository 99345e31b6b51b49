"""Helpers that build and store test blobs."""

import sqlite3
import weakref
from contextlib import closing
from pathlib import Path
from typing import Any

from lms_desktop.node.blobs.small_objects import DATABASE_FILE
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.trust.manifest import Manifest, chunk_hash

LARGE = 100_000
"""A chunk of this size is stored as a file."""


def temporary_store(folder: Path, **options: Any) -> BlobStore:
    """Open a store that is closed with its last reference. Python 3.13 warns about unclosed databases."""
    store = BlobStore(folder, **options)
    for part in (store._small, store._files):
        weakref.finalize(store, part.close)
    return store


def manifest_of(data: bytes, chunk_size: int) -> Manifest:
    """Return the manifest of `data` in chunks of `chunk_size` bytes."""
    chunks = [data[start : start + chunk_size] for start in range(0, len(data), chunk_size)]
    return Manifest(len(data), chunk_size, tuple(map(chunk_hash, chunks)))


def store_blob(store: BlobStore, data: bytes, chunk_size: int) -> tuple[bytes, Manifest]:
    """Store `data` completely and return (manifest hash, manifest)."""
    manifest = manifest_of(data, chunk_size)
    for position, name in enumerate(manifest.hashes):
        store.put_chunk(name, data[position * chunk_size :][:chunk_size])
    return store.put_manifest(manifest.encode()), manifest


def overwrite_object(folder: Path, digest: bytes, data: bytes) -> None:
    """Corrupt a manifest or small chunk of the store at `folder`."""
    with closing(sqlite3.connect(folder / DATABASE_FILE)) as db, db:
        assert db.execute("UPDATE objects SET data = ? WHERE digest = ?", (data, digest)).rowcount
