"""Brings a running node up to date before a backup, and says how current its data is."""

import asyncio
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from lms_desktop.node.backup.lineage import LocalLog
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.latest_values.service import LatestValueService
from lms_desktop.node.machine.lifecycle import Lifecycle, MachineState
from lms_desktop.protocol.local import BackupHead, NodeStatus
from lms_desktop.school.audit.ended_access import get_last_ended_access

ADDRESS_POLLS: Final = 30
ADDRESS_POLL_INTERVAL_S: Final = 0.1


class BackupReadiness:
    """What the backup scheduler needs to know about the rest of the node."""

    def __init__(
        self,
        data_dir: Path,
        host: RaftHost,
        lifecycle: Lifecycle,
        values: LatestValueService,
        status: Callable[[], NodeStatus],
    ) -> None:
        self._data_dir = data_dir
        self._host = host
        self._lifecycle = lifecycle
        self._values = values
        self._status = status
        self._searched_ms = 0
        self._access_ended_ms = 0

    @property
    def is_excluded(self) -> bool:
        """Whether this machine receives no more changes, so that a stale backup would pass for a fresh one.

        One that a repair left out still receives them while it has a quorum. That repair may have been a
        trial, and the work that is done here has no other backup.
        """
        state = self._lifecycle.state
        if state is MachineState.LEFT_BEHIND:
            return not self._status().quorum
        return state is MachineState.REMOVED or self._host.ledger.outdated

    @property
    def is_isolated(self) -> bool:
        """Whether other storage nodes may have records or autosaves that this machine knows nothing about."""
        others = set(self._host.ledger.storage_nodes()) - {self._host.machine}
        return bool(others) and not (self._is_current and self._values.is_compared)

    @property
    def _is_current(self) -> bool:
        status = self._status()
        return status.quorum and status.catch_up_percent is None

    def find_ended_access(self, after_ms: int) -> int | None:
        """Return the cluster time at which someone's access last ended, if that was after `after_ms`.

        It is called every second, so it searches only the entries that are new since the last call.
        """
        ledger = self._host.ledger
        if not ledger.applied:
            return None
        for row in get_last_ended_access(ledger.db, max(after_ms, self._searched_ms)):
            self._access_ended_ms = row.timestamp
        self._searched_ms = ledger.timestamp - 1  # Later entries can have the same timestamp.
        return self._access_ended_ms if self._access_ended_ms > after_ms else None

    def find_divergent(self, backups: Iterable[BackupHead]) -> tuple[BackupHead, ...]:
        """Return the backups that have records which the school lacks."""
        log = LocalLog(self._data_dir, self._host.ledger.db)
        return log.find_divergent(backups, is_current=self._is_current)

    async def prepare(self) -> int:
        """Handle `RepairValues`."""
        missing = await self._values.copy_missing()
        await self._wait_for_own_address()
        await self._host.commit_for_reader()
        return missing

    async def _wait_for_own_address(self) -> None:
        """Wait briefly until the log has this machine's address, at which a restored copy will warn it.

        A missed backup starts right after a boot, which is also when the address changes.
        """
        host = self._host
        for _poll in range(ADDRESS_POLLS):
            record = host.ledger.machine(host.machine)
            if record is None or host.leader is None:
                return
            if (record.host, record.port, record.files_port) == host.transport.address:
                return
            await asyncio.sleep(ADDRESS_POLL_INTERVAL_S)
