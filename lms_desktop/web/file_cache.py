"""The images and attachments of assignments and materials that a device keeps for use offline.

Files are grouped by the `screens.files.FilesAddress` of their item, and named after their content, so a
stored file is never out of date. Each key includes its time and size. Eviction therefore reads no file, and
tabs share no index that they could overwrite.

See docs/design/home-access.md#what-a-phone-stores.
"""

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Final, NamedTuple

import msgspec

from lms_desktop.client.errors import FileWriteError
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.school.courses.materials import FileSet
from lms_desktop.text.markdown import read_image_url
from lms_desktop.web.storage import DeviceStorage

MAX_CACHE_BYTES: Final = 100_000_000
MAX_CACHE_ENTRIES: Final = 2_000
_PREFIX: Final = "course-file/"
_LISTING: Final = "listing"


def attachment_name(file: FileEntry) -> str:
    return file.sha256.hex()


def image_name(url: str) -> str:
    manifest, _key = read_image_url(url)
    return manifest.hex()


class FileListing(msgspec.Struct, frozen=True):
    """An item's attachments and the URLs of its images, as of the stored copy of its screen."""

    attachments: FileSet | None = None
    images: tuple[str, ...] = ()

    @property
    def sizes(self) -> dict[str, int]:
        """The size in bytes of each file, by its name in the cache. An image's is not known, and is 0."""
        sizes = dict.fromkeys(map(image_name, self.images), 0)
        if self.attachments is not None:
            for file in self.attachments.files:
                sizes[attachment_name(file)] = file.size
            for pdf, _offset in self.attachments.locate_previews().values():
                sizes[attachment_name(pdf)] = pdf.size
        return sizes


class _CacheEntry(NamedTuple):
    saved_ns: int
    size: int
    name: str
    key: str


class FileCache:
    """Keeps the most recently downloaded files. If the storage fails, the cache acts as if empty.

    Args:
        has_access: Returns whether this tab's student may still use the device.
    """

    def __init__(self, storage: DeviceStorage, has_access: Callable[[], Awaitable[bool]]) -> None:
        self._storage = storage
        self._has_access = has_access

    async def load(self, item: str, name: str) -> bytes | None:
        """Return a file, or None if it is not on the device."""
        with contextlib.suppress(FileWriteError):
            if entries := await self._entries(f"{item}/{name}/"):
                return await self._storage.read(entries[0].key)
        return None

    async def save(self, item: str, name: str, data: bytes) -> None:
        """Store a file and evict the oldest ones, unless the student lost access while it was loading."""
        if not await self._has_access():
            return
        replaced = f"{_PREFIX}{item}/{name}/"
        others = [entry for entry in await self._entries() if not entry.key.startswith(replaced)]
        evicted = await self._entries(f"{item}/{name}/")
        total = len(data)
        for count, entry in enumerate(others, 2):
            total += entry.size
            if total > MAX_CACHE_BYTES or count > MAX_CACHE_ENTRIES:
                evicted.append(entry)
        await self._delete(evicted)
        with contextlib.suppress(FileWriteError):
            await self._storage.write({f"{replaced}{time.time_ns()}/{len(data)}": data})
        if not await self._has_access():
            await self.delete(item)

    async def names(self, item: str) -> set[str]:
        """Return the names under which an item's files are stored."""
        return {entry.name for entry in await self._entries(f"{item}/")}

    async def load_listing(self, item: str) -> FileListing:
        """Return an item's listing, which is empty if it is not on the device."""
        try:
            return msgspec.msgpack.decode(await self.load(item, _LISTING) or b"", type=FileListing)
        except msgspec.DecodeError:
            return FileListing()

    async def save_listing(self, item: str, listing: FileListing) -> None:
        """Store an item's listing, and delete the files that staff have removed or replaced."""
        if listing != await self.load_listing(item):
            names = listing.sizes
            await self._delete(
                [entry for entry in await self._entries(f"{item}/") if entry.name not in names]
            )
            await self.save(item, _LISTING, msgspec.msgpack.encode(listing))

    async def delete(self, item: str) -> None:
        """Delete an item's files and its listing."""
        await self._delete(await self._entries(f"{item}/"))

    async def clear(self) -> None:
        """Delete every file."""
        await self._delete(await self._entries())

    async def _entries(self, prefix: str = "") -> list[_CacheEntry]:
        """Return the entries under `prefix`, newest first."""
        entries = []
        with contextlib.suppress(FileWriteError):
            for key in await self._storage.names(_PREFIX + prefix):
                _item, name, saved_ns, size = key.rsplit("/", 3)
                entries.append(_CacheEntry(int(saved_ns), int(size), name, key))
        return sorted(entries, reverse=True)

    async def _delete(self, entries: list[_CacheEntry]) -> None:
        if entries:
            with contextlib.suppress(FileWriteError):
                await self._storage.write({entry.key: None for entry in entries})


class WorkStorage:
    """A `DeviceStorage` for the student's own work. On a full device, it clears the cache to make room."""

    def __init__(self, storage: DeviceStorage, cache: FileCache) -> None:
        self._storage = storage
        self._cache = cache
        self._lock = asyncio.Lock()

    async def read(self, key: str) -> bytes | None:
        async with self._lock:
            return await self._storage.read(key)

    async def names(self, prefix: str) -> list[str]:
        async with self._lock:
            return await self._storage.names(prefix)

    async def write(self, changes: Mapping[str, bytes | None]) -> None:
        async with self._lock:  # Otherwise the second attempt could overwrite a later autosave.
            try:
                await self._storage.write(changes)
            except FileWriteError:
                await self._cache.clear()
                await self._storage.write(changes)
