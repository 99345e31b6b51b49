"""The blob store: atomic writes, verified reads, quotas and garbage collection."""

import os
import random
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop.node.blobs.store import (
    GC_GRACE_PERIOD_S,
    BlobError,
    BlobStore,
    HashMismatchError,
    stored_path,
)
from lms_desktop.node.errors import DiskFullError
from lms_desktop.trust.manifest import Manifest, chunk_hash, manifest_hash
from lms_desktop.wire import WireError, encode
from tests.node.blobs.files import manifest_of, store_blob
from tests.support.fd_limit import no_descriptors


def open_store(folder: Path, *, quota_bytes: int = 1 << 40, reserve_bytes: int = 0) -> BlobStore:
    return BlobStore(folder / "blobs", quota_bytes=quota_bytes, reserve_bytes=reserve_bytes)


def chunk_files(folder: Path) -> list[Path]:
    return [path for path in (folder / "blobs" / "chunks").rglob("*") if path.is_file()]


def test_blob_survives_reopening(tmp_path: Path) -> None:
    data = random.Random(1).randbytes(5000)
    name, manifest = store_blob(open_store(tmp_path), data, 1000)
    store = open_store(tmp_path)
    assert store.manifest(name) == manifest
    assert b"".join(store.chunk(chunk) or b"" for chunk in manifest.hashes) == data
    assert store.missing_chunks(manifest) == []
    assert store.used_bytes == 5000 + len(manifest.encode())


def test_hash_mismatch_is_rejected(tmp_path: Path) -> None:
    store = open_store(tmp_path)
    with pytest.raises(HashMismatchError):
        store.put_chunk(chunk_hash(b"one"), b"two")
    assert chunk_files(tmp_path) == []
    with pytest.raises(WireError):
        store.put_manifest(b"\x93\x01\x02\x03")


def test_path_traversal_is_impossible(tmp_path: Path) -> None:
    store = open_store(tmp_path)
    (tmp_path / "secret").write_bytes(b"private")
    for hostile in (b"../../secret", b"/etc/passwd", b"..", b"", b"\0" * 32, b"C:\\windows"):
        assert store.chunk(hostile) is None
        assert store.raw_manifest(hostile) is None
        with pytest.raises(HashMismatchError):
            store.put_chunk(hostile, b"data")
    assert (tmp_path / "secret").read_bytes() == b"private"
    assert chunk_files(tmp_path) == []


def test_corrupt_chunk_is_quarantined_and_counts_as_missing(tmp_path: Path) -> None:
    store = open_store(tmp_path)
    _, manifest = store_blob(store, bytes(3000), 1000)
    (path,) = chunk_files(tmp_path)  # three equal chunks are one file
    path.write_bytes(b"\1" + bytes(999))
    assert store.missing_chunks(manifest) == []
    assert store.damaged_chunks(manifest) == [0, 1, 2]
    assert store.loss_count == 1
    assert store.missing_chunks(manifest) == [0, 1, 2]
    (quarantined,) = chunk_files(tmp_path)
    assert quarantined.read_bytes()[0] == 1, "it may be the last copy"
    store.put_chunk(manifest.hashes[0], bytes(1000))
    assert store.damaged_chunks(manifest) == []
    assert chunk_files(tmp_path) == [path]
    assert store.used_bytes == 1000 + len(manifest.encode())


def test_temporarily_unreadable_chunk_is_not_deleted(tmp_path: Path) -> None:
    store = open_store(tmp_path)
    name, manifest = store_blob(store, b"a student's only copy", 1000)
    with no_descriptors():
        assert store.chunk(manifest.hashes[0]) is None
        assert store.missing_chunks(manifest) == [0]
    assert store.loss_count == 1, "the loss triggers a download"
    assert store.missing_chunks(manifest) == []
    assert store.chunk(manifest.hashes[0]) == b"a student's only copy"
    assert store.manifest(name) == manifest


def test_good_copy_replaces_unreadable_chunk(tmp_path: Path) -> None:
    store = open_store(tmp_path)
    _, manifest = store_blob(store, bytes(1000), 1000)
    (path,) = chunk_files(tmp_path)
    with no_descriptors():
        assert store.chunk(manifest.hashes[0]) is None
    path.write_bytes(bytes(999) + b"\1")  # simulates a bad sector
    store.put_chunk(manifest.hashes[0], bytes(1000))
    assert path.read_bytes() == bytes(1000)
    assert store.used_bytes == 1000 + len(manifest.encode())


def test_unreadable_manifest_blocks_deletion(tmp_path: Path) -> None:
    now = [1_000_000_000.0]
    store = BlobStore(tmp_path / "blobs", reserve_bytes=0, now=lambda: now[0])
    live, manifest = store_blob(store, b"kept" * 100, 150)
    erased, _ = store_blob(store, b"kept" * 100 + b"erased", 150)
    now[0] += GC_GRACE_PERIOD_S + 1e9
    manifest_path = stored_path(tmp_path / "blobs", "manifests", live)
    manifest_path.write_bytes(b"wrong")
    with pytest.raises(BlobError, match="nothing was deleted"):
        store.collect_garbage([live])
    with pytest.raises(BlobError, match="nothing was deleted"):
        store.delete([erased], [live])
    assert store.missing_chunks(manifest) == []
    store.put_manifest(manifest.encode())
    assert store.delete([erased], [live]) > 0
    assert store.damaged_chunks(manifest) == []


def test_delete_removes_quarantined_copies(tmp_path: Path) -> None:
    store = open_store(tmp_path)
    name, manifest = store_blob(store, b"erased", 1000)
    (path,) = chunk_files(tmp_path)
    path.write_bytes(b"erasee")
    assert store.chunk(manifest.hashes[0]) is None
    store.delete([name], [])
    assert chunk_files(tmp_path) == []
    assert store.used_bytes == 0


def test_killed_write_leaves_no_partial_file(tmp_path: Path) -> None:
    script = (
        "import os, sys, pathlib\n"
        "from lms_desktop.node.blobs import store as blobs\n"
        "from lms_desktop.trust.manifest import chunk_hash\n"
        "store = blobs.BlobStore(pathlib.Path(sys.argv[1]), reserve_bytes=0)\n"
        "store.put_chunk(chunk_hash(b'whole'), b'whole')\n"
        "os.fsync = lambda handle: os.kill(os.getpid(), 9)\n"
        "store.put_chunk(chunk_hash(b'half'), b'half')\n"
    )
    process = subprocess.run([sys.executable, "-c", script, str(tmp_path / "blobs")], check=False)
    assert abs(process.returncode) == 9
    assert len(list((tmp_path / "blobs" / "tmp").iterdir())) == 1
    store = open_store(tmp_path)
    assert list((tmp_path / "blobs" / "tmp").iterdir()) == []
    assert store.chunk(chunk_hash(b"whole")) == b"whole"
    assert store.chunk(chunk_hash(b"half")) is None


def test_quota_rejects_new_chunks_and_keeps_existing_ones(tmp_path: Path) -> None:
    store = open_store(tmp_path, quota_bytes=2500)
    for number in range(2):
        data = bytes([number]) * 1000
        store.put_chunk(chunk_hash(data), data)
    third = bytes([3]) * 1000
    with pytest.raises(DiskFullError, match="quota"):
        store.put_chunk(chunk_hash(third), third)
    assert "quota" in str(store.full_reason)
    store.put_chunk(chunk_hash(bytes(1000)), bytes(1000))  # already stored, so it needs no space
    assert store.used_bytes == 2000
    store.put_chunk(chunk_hash(b"small"), b"small")
    assert store.full_reason == ""


def test_disk_reserve_is_respected(tmp_path: Path) -> None:
    store = open_store(tmp_path, reserve_bytes=1 << 60)
    with pytest.raises(DiskFullError, match="are reserved"):
        store.put_chunk(chunk_hash(b"data"), b"data")


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    """A real 256 KiB filesystem. Skips the test unless it can be mounted."""
    folder = tmp_path / "disk"
    folder.mkdir()
    command = ["mount", "-t", "tmpfs", "-o", "size=256k", "tmpfs", str(folder)]
    if sys.platform != "linux" or os.geteuid() != 0 or subprocess.run(command, check=False).returncode != 0:
        pytest.skip("needs root on Linux to mount a small disk")
    yield folder
    subprocess.run(["umount", str(folder)], check=True)


def test_full_disk_raises_and_keeps_stored_chunks(small_disk: Path) -> None:
    store = open_store(small_disk)
    stored = []
    with pytest.raises(DiskFullError, match="Free up disk space"):  # noqa: PT012
        for number in range(100):
            data = bytes([number]) * 20_000
            store.put_chunk(chunk_hash(data), data)
            stored.append(data)
    assert stored
    assert all(store.chunk(chunk_hash(data)) == data for data in stored)
    assert store.used_bytes == 20_000 * len(stored)


def test_garbage_is_collected_only_after_the_grace_period(tmp_path: Path) -> None:
    now = [1_000_000_000.0]
    store = BlobStore(tmp_path / "blobs", reserve_bytes=0, now=lambda: now[0])
    live, live_manifest = store_blob(store, b"kept" * 100, 150)
    _, dropped_manifest = store_blob(store, b"gone" * 100, 150)
    for path in (tmp_path / "blobs").rglob("*"):
        os.utime(path, (now[0], now[0]))
    now[0] += GC_GRACE_PERIOD_S - 1
    assert store.collect_garbage([live]) == 0
    now[0] += 2
    assert store.collect_garbage([live]) == 400 + len(dropped_manifest.encode())
    assert store.damaged_chunks(live_manifest) == []
    assert store.missing_chunks(dropped_manifest) == [0, 1, 2]


def test_storing_again_resets_the_grace_period(tmp_path: Path) -> None:
    now = [1_000_000_000.0]
    store = BlobStore(tmp_path / "blobs", reserve_bytes=0, now=lambda: now[0])
    store.put_chunk(chunk_hash(b"data"), b"data")
    now[0] += GC_GRACE_PERIOD_S + 1
    store.put_chunk(chunk_hash(b"data"), b"data")
    assert store.collect_garbage([]) == 0
    assert store.chunk(chunk_hash(b"data")) == b"data"


def test_manifest_round_trips_and_validates_its_sizes() -> None:
    manifest = manifest_of(b"x" * 2500, 1000)
    assert Manifest.decode(manifest.encode()) == manifest
    assert [manifest.chunk_size_at(position) for position in range(3)] == [1000, 1000, 500]
    assert manifest_hash(manifest.encode()) != chunk_hash(manifest.encode())
    for total, size, count in ((2500, 1000, 2), (-1, 1000, 0), (1, 0, 1), (10, 1 << 30, 1), (0, 1000, 1)):
        with pytest.raises(WireError):
            Manifest.decode(encode((total, size, (bytes(32),) * count)))
    assert manifest_of(b"", 1000).hashes == ()
