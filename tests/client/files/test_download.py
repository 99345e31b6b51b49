"""A download that is cancelled during any of its disk operations leaves only complete files."""

import asyncio
import hashlib
from collections.abc import AsyncIterator, Awaitable, Callable
from concurrent.futures import Future, ThreadPoolExecutor
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.client.files.blobs import FileEntry, StoredFiles
from lms_desktop.client.files.download import save_all, save_file
from lms_desktop.trust.manifest import PLAIN_CHUNK_BYTES

SIZES = [10, PLAIN_CHUNK_BYTES + 1]


class OneFile(StoredFiles):
    def __init__(self, size: int) -> None:
        self.files = (FileEntry("work.bin", size, hashlib.sha256(bytes(size)).digest()),)
        self.empty_folders = ()

    async def stream(self, file: FileEntry) -> AsyncIterator[bytes]:
        yield bytes(file.size)


class SlowDisk(ThreadPoolExecutor):
    """Runs operations at once, except that the one at index `slow` runs until `release` is called."""

    def __init__(self, slow: int) -> None:
        super().__init__()
        self._remaining = slow
        self.release: Callable[[], None] | None = None

    def submit(self, operation: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        future: Future[Any] = Future()
        future.set_running_or_notify_cancel()

        def finish() -> None:
            future.set_result(operation(*args, **kwargs))

        if self._remaining == 0:
            self.release = finish
        else:
            finish()
        self._remaining -= 1
        return future


async def run_until_idle() -> None:
    for _iteration in range(200):
        await asyncio.sleep(0)


async def cancel_during(operation: int, download: Awaitable[object]) -> bool:
    """Cancel twice during a disk operation. Return False if the download has fewer operations."""
    disk = SlowDisk(operation)
    asyncio.get_running_loop().set_default_executor(disk)
    task = asyncio.ensure_future(download)
    await run_until_idle()
    if disk.release is None:
        await task
        return False
    for _attempt in range(2):
        task.cancel()
        await run_until_idle()
    has_ended_early = task.done()
    disk.release()
    await asyncio.wait([task])
    assert task.cancelled()
    assert not has_ended_early
    return True


@pytest.mark.parametrize("size", SIZES)
def test_a_cancelled_file_is_complete_or_absent(tmp_path: Path, size: int) -> None:
    stored = OneFile(size)
    for operation in count():
        if not asyncio.run(cancel_during(operation, save_file(stored, stored.files[0], tmp_path, "a"))):
            break
        assert {(path.name, path.stat().st_size) for path in tmp_path.iterdir()} <= {("a", size)}
    assert operation > 0


@pytest.mark.parametrize("size", SIZES)
def test_a_cancelled_folder_is_removed(tmp_path: Path, size: int) -> None:
    for operation in count():
        if not asyncio.run(cancel_during(operation, save_all(OneFile(size), tmp_path / "work"))):
            break
        assert not list(tmp_path.iterdir())
    assert operation > 0
