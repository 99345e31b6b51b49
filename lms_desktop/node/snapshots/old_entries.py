"""Fetches entries from before a guest's snapshot on demand, for apps and for erasures.

The snapshot has the head hash of every entry, so a fetched entry is verified like any other. Nothing fetched
is written to disk.
"""

import asyncio
import contextlib

from lms_desktop.errors import translatable
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.storage.segment_format import SegmentCorruptError
from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.node.transport.peer_selector import PeerSelector
from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol.consensus import Entry, EntryType
from lms_desktop.protocol.local import GetCommand
from lms_desktop.protocol.peers import GetLogEntry
from lms_desktop.trust.envelope import ZERO_HASH, decode_payload, entry_head
from lms_desktop.wire import WireError


class OldEntryFetcher:
    """Reads applied entries from the local log or from storage nodes, and serves them to guests."""

    def __init__(self, host: RaftHost, server: LocalServer) -> None:
        self._host = host
        self._ledger = host.ledger
        self._selector = PeerSelector(host.transport, host.timeouts.blob_peer_backoff_s)
        self._task: asyncio.Task[None] | None = None
        server.register(GetCommand, self._command)
        host.transport.on_request(GetLogEntry, self._serve)

    async def close(self) -> None:
        await cancel_and_wait(self._task)

    def tick(self) -> None:
        """Fetch the entries that a purge is waiting for. Call once a second."""
        if self._ledger.old_entries.missing and (self._task is None or self._task.done()):
            self._task = asyncio.create_task(self._fetch_missing())

    async def _fetch_missing(self) -> None:
        old_entries = self._ledger.old_entries
        with contextlib.suppress(PeerError):
            for index in sorted(old_entries.missing):
                old_entries.supply(await self._fetch(index))

    def _serve(self, _: Sender, request: GetLogEntry) -> Entry | None:
        return self._read(request.index) if request.index <= self._ledger.applied else None

    def _read(self, index: int) -> Entry | None:
        """Return an entry of the local log, or None if it predates the snapshot or its segment is damaged."""
        try:
            return self._host.entry(index)
        except SegmentCorruptError:
            return None

    async def _command(self, request: GetCommand) -> bytes | None:
        if not 0 < request.index <= self._ledger.applied:
            return None
        entry = self._read(request.index) or await self._fetch(request.index)
        with contextlib.suppress(WireError):
            return decode_payload(entry.payload)[0] if entry.type == EntryType.COMMAND else None
        return None

    async def _fetch(self, index: int) -> Entry:
        storage_nodes = self._selector.available(self._ledger.storage_nodes)
        online = list(filter(self._host.transport.is_online, storage_nodes))
        for machine in online or storage_nodes[:1]:
            with contextlib.suppress(PeerError):
                entry = await self._selector.request(machine, GetLogEntry(index))
                if entry is not None and entry.index == index and self._is_in_chain(entry):
                    return entry
        raise PeerError(
            "no_storage_node",
            translatable("This older item is not stored on this computer and could not be downloaded"),
            hint=translatable("Check the network connection, then try again."),
        )

    def _is_in_chain(self, entry: Entry) -> bool:
        previous, _ = self._ledger.position_at(entry.index - 1) or (ZERO_HASH, 0)
        head = entry_head(previous, entry.index, entry.term, entry.type, entry.timestamp, entry.payload)
        return (head, entry.timestamp) == self._ledger.position_at(entry.index)
