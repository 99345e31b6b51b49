"""Logs when a computer that should always be on goes offline or returns."""

import logging
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.ledger.members import MachineRecord

GRACE_TICKS: Final = 5
"""How long a machine must seem offline. Its first message may still be due after a start or an election."""
_log = logging.getLogger(__name__)


class OutageLog:
    """Watches the storage nodes and GPU hosts that send their status to this node (see `gossip`).

    A return is a warning too, so that whoever reads only warnings sees the outage end.
    """

    def __init__(self, host: RaftHost) -> None:
        self._host = host
        self._silent_ticks: dict[int, int] = {}

    def tick(self) -> None:
        """Log each change once. Call this once a second."""
        earlier = self._silent_ticks
        self._silent_ticks = {}
        for record in self._host.ledger.machines():
            if record.number == self._host.machine or not (record.storage_node or record.gpu_host):
                continue
            ticks = earlier.get(record.number, 0)
            if self._host.transport.is_online(record.number):
                if ticks >= GRACE_TICKS:
                    _log.warning("%s is online again", _describe(record))
            elif ticks >= GRACE_TICKS:
                self._silent_ticks[record.number] = ticks
            elif self._expects_status_from(record):
                self._silent_ticks[record.number] = ticks + 1
                if ticks + 1 == GRACE_TICKS:
                    _log.warning("%s is offline", _describe(record))

    def _expects_status_from(self, record: MachineRecord) -> bool:
        host = self._host
        is_spared_by_workstations = host.is_leader and len(host.voters) > 1
        return host.is_voter and (record.storage_node or not is_spared_by_workstations)


def _describe(record: MachineRecord) -> str:
    role = "storage computer" if record.storage_node else "GPU host"
    return f"{role} {record.name} (computer {record.number})"
