"""Pushes blobs to a storage node from a machine that accepts no connections, as behind a firewall.

This serves the files of autosaves, and those that records link to. A command's own blob is pushed by the
outbox, which also needs an attestation. A storage node takes only what it is trying to download anyway: a
blob that a committed command or a signed value names, within the size that was declared there.
"""

import asyncio
from collections.abc import Callable, Sequence
from typing import Final

from lms_desktop.errors import as_text
from lms_desktop.node.blobs.reconciler import Allowance, BlobReconciler
from lms_desktop.node.blobs.store import BlobStore, InvalidBlobError
from lms_desktop.node.errors import NodeError, PeerError
from lms_desktop.node.transport.peer_transport import PeerTransport, Sender
from lms_desktop.protocol.peers import PushBlob
from lms_desktop.trust.manifest import Manifest, manifest_hash

PUSH_TIMEOUT_S: Final = 20.0
"""How long a storage node has to answer after it receives a pushed chunk, which it must first store."""


class BlobPusher:
    """Sends this machine's blobs, one chunk at a time."""

    def __init__(self, store: BlobStore, transport: PeerTransport) -> None:
        self._store = store
        self._transport = transport
        self._sending = asyncio.Lock()

    @property
    def is_needed(self) -> bool:
        """Whether peers cannot download from this machine."""
        return not self._transport.is_known_reachable

    async def push(self, storage_node: int, digests: Sequence[bytes]) -> bool:
        """Send what a storage node lacks of these blobs, and return whether it now has them all."""
        try:
            for digest in digests:
                await self._push_blob(storage_node, digest)
        except PeerError:
            return False
        return True

    async def _push_blob(self, storage_node: int, digest: bytes) -> None:
        raw = await asyncio.to_thread(self._store.raw_manifest, digest)
        if raw is None:
            return  # It was never opened here, so the storage node has to get it elsewhere.
        hashes = Manifest.decode(raw).hashes
        unsent = set(range(len(hashes)))
        wanted = await self._transport.request(storage_node, PushBlob(raw), PUSH_TIMEOUT_S)
        while wanted is not None:
            async with self._sending:
                data = None
                if wanted in unsent:
                    unsent.remove(wanted)
                    data = await asyncio.to_thread(self._store.chunk, hashes[wanted])
                if data is None:
                    raise PeerError("unavailable", "The wanted chunk cannot be sent")
                request = PushBlob(raw, (wanted, data))
                wanted = await self._transport.request(storage_node, request, PUSH_TIMEOUT_S)


class PushReceiver:
    """Stores pushed blobs on a storage node.

    Args:
        awaited_by_values: Returns the declared sizes of the autosaves that wait for a blob.
    """

    def __init__(
        self,
        store: BlobStore,
        transport: PeerTransport,
        reconciler: BlobReconciler,
        awaited_by_values: Callable[[bytes], Sequence[Allowance]],
    ) -> None:
        self._store = store
        self._reconciler = reconciler
        self._awaited_by_values = awaited_by_values
        transport.on_request(PushBlob, self._handle_push)

    async def _handle_push(self, _sender: Sender, request: PushBlob) -> int | None:
        digest = manifest_hash(request.manifest)
        if await asyncio.to_thread(self._store.complete_blobs, [digest]):
            return None
        allowances = [*self._reconciler.allowances(digest), *self._awaited_by_values(digest)]
        if not allowances:
            raise PeerError("not_wanted", "No command or autosave that this machine knows names the blob")
        manifest = Manifest.decode(request.manifest)
        try:
            await asyncio.to_thread(self._store.put_manifest, request.manifest)
            await self._reconciler.check_size(digest, allowances)
            if request.chunk is not None:
                await asyncio.to_thread(self._put_chunk, manifest, *request.chunk)
        except NodeError as error:
            raise PeerError(error.code, as_text(error)) from error
        missing = await asyncio.to_thread(self._store.missing_chunks, manifest)
        if not missing:
            self._reconciler.look_up(digest)
        return min(missing, default=None)

    def _put_chunk(self, manifest: Manifest, position: int, data: bytes) -> None:
        if position >= len(manifest.hashes) or len(data) != manifest.chunk_size_at(position):
            raise InvalidBlobError
        self._store.put_chunk(manifest.hashes[position], data, essential=True)
