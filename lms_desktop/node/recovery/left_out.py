"""The warning on a machine that does not follow a repair, so that its work goes into another history.

The repaired school repeats its notice only while it is on. A storage node therefore remembers the warning
until an administrator chooses a history there. Other machines forget it when they restart, so that a trial
restore does not have to be dismissed at every desk.
"""

import logging
from pathlib import Path
from typing import Final

import msgspec

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.machine.lifecycle import Lifecycle, MachineState
from lms_desktop.node.transport.cluster_file import ClusterInfo
from lms_desktop.protocol.alarms import LEFT_OUT_ALARMS, Alarm
from lms_desktop.system import filesystem

FILE: Final = "left-out.json"
_log = logging.getLogger(__name__)


class _SavedWarning(msgspec.Struct, frozen=True):
    """`epoch_id` is this machine's own. The warning is void once the machine is in another epoch."""

    epoch_id: bytes
    alarm: Alarm
    day: str
    machine: str


class LeftOutWarning:
    """Raises one of `LEFT_OUT_ALARMS`. Construction raises the one that an earlier boot saved."""

    def __init__(self, folder: Path, cluster: ClusterInfo, host: RaftHost, lifecycle: Lifecycle) -> None:
        self._path = folder / FILE
        self._cluster = cluster
        self._host = host
        self._lifecycle = lifecycle
        self._warning: _SavedWarning | None = None
        try:
            saved = msgspec.json.decode(filesystem.read(self._path), type=_SavedWarning)
        except (OSError, msgspec.DecodeError):
            return
        if saved.epoch_id == cluster.epoch_id and saved.alarm in LEFT_OUT_ALARMS:
            self._show(saved)

    def set(self, alarm: Alarm, *, day: str, machine: str) -> None:
        """Warn that the school was repaired on this day, on the machine with this name."""
        warning = _SavedWarning(self._cluster.epoch_id, alarm, day, machine)
        if warning == self._warning:
            return
        self._show(warning)
        if self._host.ledger.is_storage_node(self._cluster.machine):
            try:
                filesystem.write_atomically(self._path, msgspec.json.encode(warning))
            except OSError as error:
                _log.warning("%s could not be written: %s", FILE, error.strerror)

    def dismiss(self) -> bool:
        """End the warning from the next boot. Return whether there is one. Raises `OSError`."""
        filesystem.remove(self._path, missing_ok=True)
        return self._warning is not None

    def _show(self, warning: _SavedWarning) -> None:
        if self._warning is not None:
            self._host.alarms.clear(self._warning.alarm)
        self._warning = warning
        self._host.alarms.set(warning.alarm, day=warning.day, machine=warning.machine)
        if warning.alarm is Alarm.RECOVERED_ELSEWHERE and not self._lifecycle.state.is_excluded:
            self._lifecycle.transition_to(MachineState.LEFT_BEHIND)
