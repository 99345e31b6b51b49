"""The layout of chunk files, and the fsyncs that they cost."""

import errno
import os
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.node.blobs.chunk_files import ChunkFiles
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.errors import NodeError
from lms_desktop.system import filesystem
from lms_desktop.trust.manifest import chunk_hash

DATA = b"a chunk"
DIGEST = chunk_hash(DATA)


@pytest.fixture
def files(tmp_path: Path) -> Iterator[ChunkFiles]:
    with closing(ChunkFiles(tmp_path)) as opened:
        opened.write(chunk_hash(b"first"), b"first", 0)
        yield opened


def test_chunk_costs_two_fsyncs(files: ChunkFiles, monkeypatch: pytest.MonkeyPatch) -> None:
    synced: list[int] = []
    monkeypatch.setattr(os, "fsync", synced.append)
    files.write(DIGEST, DATA, 0)
    assert 0 < len(synced) <= 2


def test_chunk_whose_folder_cannot_be_synced_is_not_stored(
    files: ChunkFiles, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(_path: Path) -> None:
        raise OSError(errno.EIO, "Input/output error")

    monkeypatch.setattr(filesystem, "fsync_directory", fail)
    with pytest.raises(OSError, match="Input/output"):
        files.write(DIGEST, DATA, 0)
    assert files.size(DIGEST) is None


def test_failed_write_does_not_remove_a_chunk_that_another_writer_stored(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    data = bytes(500_000)
    digest = chunk_hash(data)
    second_write: list[Future[None]] = []
    with closing(BlobStore(tmp_path)) as store, ThreadPoolExecutor() as pool:

        def fail_once(folder: Path) -> None:
            if (folder / digest.hex()).exists() and not second_write:
                second_write.append(pool.submit(store.put_chunk, digest, data))
                wait(second_write, timeout=0.2)  # It finishes only if it does not wait for this writer.
                raise OSError(errno.EIO, "Input/output error")

        monkeypatch.setattr(filesystem, "fsync_directory", fail_once)
        with pytest.raises(NodeError):
            store.put_chunk(digest, data)
        second_write[0].result()
        assert store.chunk(digest) == data
