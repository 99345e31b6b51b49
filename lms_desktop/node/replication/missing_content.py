"""Recover entries that arrived as tombstones without a purge to justify them.

The ledger stops before such an entry. If no purge follows, peers are asked for the original payload. A peer
has it if it has not applied the purge yet, or if the content was omitted and never purged. It is accepted
only if it matches the hash chain.

A purge that was found may still be rejected when it is applied, leaving an applied tombstone unjustified. The
node then stops applying once it has caught up with the voters.
"""

import asyncio
from functools import partial
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.replication.gossip import Gossip
from lms_desktop.node.transport.peer_selector import PeerSelector
from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import EntryType
from lms_desktop.protocol.peers import GetEntryPayload
from lms_desktop.trust.envelope import is_erased, payload_hash

GRACE_TICKS: Final = 10
"""How many seconds a condition must persist, to allow for purges and gossip still in flight."""


class ContentFetcher:
    """Fetches the payloads that the ledger is blocked on, and serves payloads to peers."""

    def __init__(self, host: RaftHost, gossip: Gossip) -> None:
        self._host = host
        self._ledger = host.ledger
        self._storage = host.storage
        self._transport = host.transport
        self._selector = PeerSelector(host.transport, host.timeouts.blob_peer_backoff_s)
        self._reports = gossip.reports
        self._unjustified_ticks = self._blocked_index = self._blocked_ticks = 0
        self._fetch_task: asyncio.Task[None] | None = None
        host.transport.on_request(GetEntryPayload, self._serve_payload)

    async def close(self) -> None:
        """Cancel any running request."""
        if self._fetch_task is not None:
            self._fetch_task.cancel()
            await asyncio.gather(self._fetch_task, return_exceptions=True)

    def tick(self) -> None:
        """Request missing content and check for unjustified tombstones. Call once a second."""
        self._check_blocked_entry()
        index = self._ledger.first_unverified_erasure()
        voters_applied = self._corroborated_applied_index()
        up_to_date = voters_applied is not None and self._ledger.applied >= max(
            voters_applied, self._host.raft.commit_index
        )
        self._unjustified_ticks = self._unjustified_ticks + 1 if index is not None and up_to_date else 0
        if self._unjustified_ticks == GRACE_TICKS:
            assert index is not None
            self._host.alarms.set(Alarm.UNAUTHORISED_ERASURE, index=index)

    def _corroborated_applied_index(self) -> int | None:
        """Return the applied index reported by at least two other voters, or by the only one online."""
        others = {*self._host.voters} - {self._host.machine}
        online = [voter for voter in others if voter in self._reports and self._transport.is_online(voter)]
        indexes = sorted((self._reports[voter].status.applied for voter in online), reverse=True)
        return indexes[min(1, len(indexes) - 1)] if indexes else None

    def _check_blocked_entry(self) -> None:
        index = self._ledger.blocked_index
        self._blocked_ticks = (
            self._blocked_ticks + 1 if index is not None and index == self._blocked_index else 0
        )
        self._blocked_index = index or 0
        if index is None:
            self._host.alarms.clear(Alarm.CONTENT_MISSING)
        elif self._blocked_ticks >= GRACE_TICKS:
            self._host.alarms.set(Alarm.CONTENT_MISSING, index=index)
            if self._fetch_task is None or self._fetch_task.done():
                self._fetch_task = asyncio.get_running_loop().create_task(self._fetch_payload(index))

    async def _fetch_payload(self, index: int) -> None:
        """Replace a tombstone with the original payload from the first peer that has it."""
        local_entry = self._storage.entry(index)
        if local_entry is None or not is_erased(local_entry.payload):
            return
        expected_hash = payload_hash(EntryType.COMMAND, local_entry.payload)

        async def fetch(machine: int) -> bytes | None:
            try:
                payload = await self._selector.request(machine, GetEntryPayload(index))
            except PeerError:
                return None
            if payload is None or is_erased(payload):
                return None
            return payload if payload_hash(EntryType.COMMAND, payload) == expected_hash else None

        original = await self._selector.fetch_from_any(self._transport.online_peers, fetch)
        if original is not None and self._ledger.blocked_index == index:
            self._host.run_guarded(partial(self._storage.erase, index, original))

    def _serve_payload(self, _: Sender, request: GetEntryPayload) -> bytes | None:
        entry = self._storage.entry(request.index) if 0 < request.index <= self._ledger.applied else None
        return entry.payload if entry is not None and not is_erased(entry.payload) else None
