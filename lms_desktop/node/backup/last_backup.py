"""Tracks the school's latest successful backup, on any machine, by gossip.

It is persisted in `last-backup.json`. `lms-desktop admin backup` writes that file too, so externally
scheduled backups count. A backup on the machine's own disk does not.
"""

import asyncio
import json
import logging
import sqlite3
from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.transport.peer_transport import PeerTransport, Sender
from lms_desktop.protocol.local import BACKUP_OVERDUE_MS, SchoolBackup
from lms_desktop.protocol.peers import BackupRecord, CompareBackups
from lms_desktop.school.machines.machines import storage_node_ids
from lms_desktop.system import filesystem
from lms_desktop.wire import WireError

FILE: Final = "last-backup.json"
DAMAGED_FILE: Final = "last-backup-damaged"
"""Exists while this machine's latest backup is marked as damaged, so that the alarm survives a restart."""
REQUEST_TIMEOUT_S: Final = 2.0
MAX_CLOCK_SKEW_MS: Final = 120_000
STARTUP_GRACE_MS: Final = 3_600_000
"""How long after startup the warning about overdue backups is suppressed.

This lets a backup that fell due while the machines were off complete first.
"""
_log = logging.getLogger(__name__)


def load(data_dir: Path) -> BackupRecord:
    """Read the latest known backup from a data folder. Return an empty record on any error."""
    try:
        document = json.loads(filesystem.read(data_dir / FILE))
        return BackupRecord(int(document["ms"]), int(document["machine"]))
    except OSError, ValueError, KeyError, TypeError:
        return BackupRecord()


def save(data_dir: Path, last: BackupRecord) -> None:
    """Record the latest backup in a data folder, only logging a failure.

    The file is world-readable because an account other than the node's may write it.
    """
    document = {"ms": last.ms, "machine": last.machine}
    try:
        filesystem.write_atomically(data_dir / FILE, json.dumps(document).encode("ascii"), 0o644)
    except OSError as error:
        _log.warning("could not record the last backup: %s", error.strerror)


class LastBackupTracker:
    """Gossips the latest successful backup with the storage nodes."""

    def __init__(
        self,
        data_dir: Path,
        machine: int,
        db: sqlite3.Connection,
        transport: PeerTransport,
        now_ms: Callable[[], int],
    ) -> None:
        self._data_dir = data_dir
        self._machine = machine
        self._db = db
        self._transport = transport
        self._now_ms = now_ms
        self._started_ms = now_ms()
        self._synced_ms = 0
        self._task: asyncio.Task[None] | None = None
        self._writer = ThreadPoolExecutor(1, "last-backup")  # One thread keeps the writes in order.
        self.latest = load(data_dir)
        transport.on_request(CompareBackups, self._handle_request)

    async def close(self) -> None:
        await cancel_and_wait(self._task)
        await asyncio.wrap_future(self._writer.submit(lambda: None))  # after any pending write

    def reload(self) -> None:
        """Pick up new local backups, and discard a record that is dated in the future."""
        if self.latest.ms > self._now_ms() + MAX_CLOCK_SKEW_MS:
            self.latest = BackupRecord()
        self._update_if_newer(load(self._data_dir))

    def tick(self) -> None:
        """Reload and gossip if the sync interval has passed. Call this once a second."""
        now = self._now_ms()
        if abs(now - self._synced_ms) >= self._transport.timeouts.backup_sync_interval_ms:
            self._synced_ms = now
            self.reload()
            online = self._storage_nodes().intersection(self._transport.online_peers())
            self._task = asyncio.get_running_loop().create_task(self._sync(online))

    def summary(self) -> SchoolBackup | None:
        """Describe the latest backup for apps, or return None if there is none."""
        if not self.latest.ms:
            return None
        row = self._db.execute(
            "SELECT name FROM school_machines WHERE machine = ?", (self.latest.machine,)
        ).fetchone()
        return SchoolBackup(row[0] if row else "?", self.latest.ms)

    def is_overdue(self) -> bool:
        """Return whether to warn that no backup has succeeded for two days.

        If there has never been one, only the first storage node warns.
        """
        if self.latest.ms:
            now = self._now_ms()
            return now - self.latest.ms > BACKUP_OVERDUE_MS and now - self._started_ms > STARTUP_GRACE_MS
        return self._machine == min(self._storage_nodes(), default=0)

    def _storage_nodes(self) -> set[int]:
        return set(storage_node_ids(self._db))

    async def _sync(self, machines: Collection[int]) -> None:
        await asyncio.gather(*map(self._sync_with, machines))

    async def _sync_with(self, machine: int) -> None:
        try:
            remote = await self._transport.request(machine, CompareBackups(self.latest), REQUEST_TIMEOUT_S)
            self._on_report(machine, remote)
        except (PeerError, WireError) as error:
            _log.debug("could not compare backups with machine %d: %s", machine, error)

    def _handle_request(self, sender: Sender, request: CompareBackups) -> BackupRecord:
        self._on_report(sender.machine, request.known)
        return self.latest

    def _on_report(self, reporter: int, last: BackupRecord) -> None:
        """Record a peer's report of a backup, if the peer made that backup or is a storage node.

        Raises `WireError` if it is dated in the future.
        """
        if last.ms > self._now_ms() + MAX_CLOCK_SKEW_MS:
            raise WireError("The backup is dated in the future.")
        if reporter == last.machine or reporter in self._storage_nodes():
            self._update_if_newer(last)

    def _update_if_newer(self, last: BackupRecord) -> None:
        if self.latest < last and last.ms <= self._now_ms() + MAX_CLOCK_SKEW_MS:
            self.latest = last
            self._writer.submit(save, self._data_dir, last)
