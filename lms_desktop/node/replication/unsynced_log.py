"""Remembers across restarts which peers had unsynced work when they were last heard from.

A computer that is re-imaged forgets that it lost anything, so only its peers can say so. That often happens
in the holidays, when they have been switched off too.
"""

import asyncio
import logging
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.replication.gossip import Gossip
from lms_desktop.system import filesystem

FILE: Final = "unsynced-peers.json"
SAVE_INTERVAL_S: Final = 2.0
_log = logging.getLogger(__name__)


class UnsyncedLog:
    """The peers' last unsynced counts above 0. They are stored by public key, which no repair reuses."""

    def __init__(self, folder: Path, host: RaftHost, gossip: Gossip) -> None:
        self._path = folder / FILE
        self._host = host
        self._gossip = gossip
        self._counts: dict[bytes, int] = {}
        with suppress(OSError, ValueError):
            self._counts = msgspec.json.decode(filesystem.read(self._path), type=dict[bytes, int])
        self._saved: Mapping[bytes, int] = dict(self._counts)
        self._save_at = 0.0
        self._saving: asyncio.Task[None] | None = None

    def count(self, machine: int) -> int:
        """Return the number of unsynced items that a peer last reported."""
        peer = self._host.transport.peers.get(machine)
        return self._counts.get(peer.curve_public, 0) if peer else 0

    def tick(self) -> None:
        """Note the latest reports, and save any change. Call once a second."""
        host = self._host
        for machine, report in self._gossip.reports.items():
            peer = host.transport.peers.get(machine)
            if peer is None or not (report.status.unsynced or peer.curve_public in self._counts):
                continue
            if not self._gossip.has_recent_report(machine):
                continue
            if report.status.unsynced and self._will_hear_from(machine):
                self._counts[peer.curve_public] = report.status.unsynced
            else:
                self._counts.pop(peer.curve_public, None)
        is_idle = self._saving is None or self._saving.done()
        if self._counts != self._saved and is_idle and time.monotonic() >= self._save_at:
            self._save_at = time.monotonic() + SAVE_INTERVAL_S
            self._saving = asyncio.create_task(self._save())

    async def close(self) -> None:
        """Save what has changed since the last write."""
        if self._saving is not None:
            await self._saving
        if self._counts != self._saved:
            await self._save()

    def _will_hear_from(self, machine: int) -> bool:
        """Return whether this node would learn that the peer has synced. Workstations spare the leader."""
        host = self._host
        is_spared = host.is_leader and len(host.voters) > 1 and not host.ledger.is_storage_node(machine)
        return host.is_voter and not is_spared

    async def _save(self) -> None:
        counts = dict(self._counts)
        try:
            await asyncio.to_thread(
                filesystem.write_atomically, self._path, msgspec.json.encode(counts), 0o600
            )
        except OSError as error:
            _log.debug("could not save the peers' unsynced counts: %s", error.strerror)
        else:
            self._saved = counts
