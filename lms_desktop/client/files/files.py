"""Files through the local link, chunk by chunk; what is fetched is checked by its hash here too.

Files that are handed over together are one blob, one after the other, so that a hundred small ones cost what
a large one does.
"""

import asyncio
import hashlib
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from itertools import accumulate, chain
from typing import Protocol

from lms_desktop.client.errors import BadFile, CannotOpen, NodeRefused, unreadable
from lms_desktop.client.files.preflight import Preflight
from lms_desktop.client.link import Link
from lms_desktop.protocol.local import FetchChunk, FetchManifest, PutChunk, PutManifest
from lms_desktop.school.schema import EMPTIED_HASH
from lms_desktop.translation import _, overheard
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.manifest import PLAIN_CHUNK_BYTES, Manifest, chunk_hash, manifest_hash
from lms_desktop.trust.receipts import WorkFile as WorkFile
from lms_desktop.trust.sealing import SEALED_CHUNK_BYTES, FileKey

Progress = Callable[[int, int], None]
"""Called with bytes done and bytes in all, on the caller's loop."""

_WINDOW = 4
_PUT_S = 60.0
_GET_S = 60.0


class UploadSource:
    """Files read as one, in chunks, sealed where there is a key. Each pass hashes what it reads, so that what
    is sent is what was looked at."""

    def __init__(self, files: Sequence[Preflight], key: FileKey | None, trailer: bytes = b"") -> None:
        self.size = sum(each.file.size for each in files) + len(trailer)
        self._trailer = trailer
        self.chunk_size = PLAIN_CHUNK_BYTES if key is None else SEALED_CHUNK_BYTES
        self._files = files
        self._key = key

    def chunks(self) -> Iterator[tuple[int, bytes]]:
        """Yield (bytes read so far, chunk). Raises BadFile for a file that changed, or cannot be read."""
        held, done, number = bytearray(), 0, 0
        contents = chain.from_iterable(_read(each) for each in self._files if not each.is_folder)
        for piece in chain(contents, [self._trailer]):
            held += piece
            while len(held) >= PLAIN_CHUNK_BYTES:
                plain = bytes(held[:PLAIN_CHUNK_BYTES])
                del held[:PLAIN_CHUNK_BYTES]
                done += len(plain)
                yield done, self._chunk(number, plain, last=done == self.size)
                number += 1
        if held:
            yield self.size, self._chunk(number, bytes(held), last=True)

    def _chunk(self, number: int, plain: bytes, *, last: bool) -> bytes:
        return plain if self._key is None else self._key.seal_chunk(number, plain, last=last)


def _read(checked: Preflight) -> Iterator[bytes]:
    """A file's pieces, never more than it had when it was looked at."""
    digest, left = hashlib.sha256(), checked.file.size
    try:
        with checked.path.open("rb") as file:
            while piece := file.read(min(PLAIN_CHUNK_BYTES, left + 1)):
                left -= len(piece)
                if left < 0:
                    break
                digest.update(piece)
                yield piece
    except OSError as error:
        next_step = _("Check that it is still there, or copy it to this computer first.")
        raise unreadable(checked.file.name, error, next_step) from error
    if left or digest.digest() != checked.file.sha256:
        raise BadFile(
            _("The file changed after it was checked."),
            where=checked.file.name,
            next_step=_("Close it in other programs, then choose it again."),
        )


async def put_files(
    link: Link,
    files: Sequence[Preflight],
    *,
    key: FileKey | None = None,
    on_progress: Progress | None = None,
    trailer: bytes = b"",
) -> bytes:
    """Hand checked files to the node as one blob, sealed where there is a key; returns its manifest's name.

    `trailer` is appended after the last file.

    Raises BadFile when one changed since it was checked, NodeRefused for a full disk.
    """
    source = UploadSource(files, key, trailer)
    hashes, total = await _put_chunks(link, source, on_progress, wanted=None)
    manifest = Manifest(total, source.chunk_size, tuple(hashes)).encode()
    missing = await link.call(PutManifest(manifest), timeout_s=_PUT_S)
    if missing:  # the node stopped before those were durable
        await _put_chunks(link, source, None, wanted=set(missing))
    return manifest_hash(manifest)


def clear_name(files: Sequence[Preflight]) -> bytes:
    """What `put_files` would return for these files without a key; blocking. Raises BadFile."""
    source = UploadSource(files, None)
    hashes = tuple(chunk_hash(data) for _done, data in source.chunks())
    return manifest_hash(Manifest(source.size, source.chunk_size, hashes).encode())


class Turn(Protocol):
    """Seals or opens a chunk: `FileKey.seal_chunk`, `FileKey.open_chunk`."""

    def __call__(self, number: int, data: bytes, /, *, last: bool) -> bytes: ...


async def _turned(turn: Turn, number: int, chunk: bytes, *, last: bool) -> bytes:
    """Return a chunk sealed or opened, off this thread; raises CannotOpen."""
    try:
        return await asyncio.to_thread(turn, number, chunk, last=last)
    except TrustError as error:
        raise CannotOpen(
            overheard(str(error)), next_step=_("Tell your instructor or administrator.")
        ) from error


async def copy_blob(link: Link, name: bytes, turn: Turn, chunk_size: int) -> bytes:
    """Store a blob once more, sealed or opened chunk by chunk, of `chunk_size` bytes then; returns its
    manifest's name. Raises CannotOpen, NodeRefused."""
    known = (await get_manifest(link, name)).hashes
    hashes, total = [], 0
    for number, each in enumerate(known):
        box, last = await _get_chunk(link, each), number == len(known) - 1
        data = await _turned(turn, number, box, last=last)
        hashes.append(chunk_hash(data))
        total += len(data)
        await link.call(PutChunk(hashes[-1], data), timeout_s=_PUT_S)
    manifest = Manifest(total, chunk_size, tuple(hashes)).encode()
    await link.call(PutManifest(manifest), timeout_s=_PUT_S)
    return manifest_hash(manifest)


async def _put_chunks(
    link: Link, source: UploadSource, on_progress: Progress | None, wanted: set[bytes] | None
) -> tuple[list[bytes], int]:
    """Put every chunk (or only those `wanted`), a few at a time; returns their names and total bytes."""
    hashes: list[bytes] = []
    total = 0
    chunks = source.chunks()
    under_way: deque[asyncio.Task[None]] = deque()

    async def put(name: bytes, data: bytes, done: int) -> None:
        await link.call(PutChunk(name, data), timeout_s=_PUT_S)
        if on_progress is not None:
            on_progress(done, source.size)

    try:
        while (item := await asyncio.to_thread(next, chunks, None)) is not None:
            done, data = item
            name = chunk_hash(data)
            hashes.append(name)
            total += len(data)
            if wanted is None or name in wanted:
                if len(under_way) == _WINDOW:
                    await under_way.popleft()
                under_way.append(asyncio.create_task(put(name, data, done)))
        while under_way:
            await under_way.popleft()
    finally:
        for task in under_way:
            task.cancel()
        await asyncio.gather(*under_way, return_exceptions=True)
    return hashes, total


async def get_manifest(link: Link, name: bytes) -> Manifest:
    """The manifest of that hash, from this machine or another. Raises NodeRefused."""
    if name == EMPTIED_HASH:
        raise NodeRefused("erased", _("This was erased by an administrator."))
    raw = await link.call(FetchManifest(name), timeout_s=_GET_S)
    try:
        if manifest_hash(raw) != name:
            raise _altered()
        return Manifest.decode(raw)
    except TrustError as error:
        raise _altered() from error


async def _get_chunk(link: Link, name: bytes) -> bytes:
    data = await link.call(FetchChunk(name), timeout_s=_GET_S)
    if chunk_hash(data) != name:
        raise _altered()
    return data


class StoredFiles:
    """Files that lie one after the other in a blob, sealed where there is a key; each is read from the chunks
    that hold it."""

    def __init__(
        self,
        link: Link,
        manifest: bytes,
        key: FileKey | None,
        files: Sequence[WorkFile],
        empty_folders: Sequence[str] = (),
    ) -> None:
        self.files = tuple(files)
        self.empty_folders = tuple(empty_folders)
        self._offsets = dict(zip(files, accumulate((file.size for file in files), initial=0), strict=False))
        self._link = link
        self._manifest = manifest
        self._key = key
        self._hashes: tuple[bytes, ...] | None = None
        self._last = (-1, b"")  # the chunk that was opened last: many small files lie in one

    async def read(self, file: WorkFile) -> bytes:
        """One of the files. Raises CannotOpen, NodeRefused."""
        return b"".join([piece async for piece in self.pieces(file)])

    async def pieces(self, file: WorkFile) -> AsyncIterator[bytes]:
        """One of the files, piece by piece; only the end tells if its author signed for it.

        Raises CannotOpen, NodeRefused.
        """
        digest = hashlib.sha256()
        async for piece in self.read_range(self._offsets[file], file.size):
            digest.update(piece)
            yield piece
        if digest.digest() != file.sha256:
            raise not_signed_for()

    async def read_range(self, offset: int, size: int) -> AsyncIterator[bytes]:
        """Yield `size` bytes of the decrypted blob from `offset`. Raises CannotOpen, NodeRefused."""
        while size:
            number, start = divmod(offset, PLAIN_CHUNK_BYTES)
            piece = (await self._chunk(number))[start : start + size]
            if not piece:
                raise not_signed_for()
            offset += len(piece)
            size -= len(piece)
            yield piece

    async def _chunk(self, number: int) -> bytes:
        if self._last[0] != number:
            if self._hashes is None:
                self._hashes = (await get_manifest(self._link, self._manifest)).hashes
            if not 0 <= number < len(self._hashes):
                raise not_signed_for()
            box, last = await _get_chunk(self._link, self._hashes[number]), number == len(self._hashes) - 1
            if self._key is None:
                self._last = number, box
                return box
            self._last = number, await _turned(self._key.open_chunk, number, box, last=last)
        return self._last[1]


def not_signed_for() -> CannotOpen:
    """The error for a file that is not what its author committed to."""
    return CannotOpen(
        _("This file is not the one that its author signed for."), next_step=_("Tell an administrator.")
    )


def _altered() -> NodeRefused:
    return NodeRefused(
        "altered",
        _("A file on this computer is not the one that was signed."),
        next_step=_("Nothing was shown. Tell an administrator: this machine's copy is damaged."),
    )
