"""The warning on a machine that does not follow a repair, so that its work goes into another history.

The repaired school repeats its notice only while it is on. A machine therefore remembers the warning until an
administrator chooses a history. Machines gossip their warnings, so that a choice on one storage node ends the
others, and a trial restore does not have to be dismissed at every desk.
"""

import logging
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.machine.lifecycle import Lifecycle, MachineState
from lms_desktop.node.replication.gossip import PeerReport
from lms_desktop.node.transport.cluster_file import ClusterInfo
from lms_desktop.protocol.alarms import LEFT_OUT_ALARMS, Alarm
from lms_desktop.system import filesystem

FILE: Final = "left-out.json"
_log = logging.getLogger(__name__)


class _SavedWarning(msgspec.Struct, frozen=True):
    """A warning, which is void once its machine is in another epoch or has joined again under a new ID.

    Attributes:
        epoch_id: This machine's epoch.
        owner: This machine's ID.
        machine: The name of the machine that made the repair.
        shared_with: The storage nodes that have reported a warning too.
    """

    epoch_id: bytes
    owner: int
    alarm: Alarm
    day: str
    machine: str
    shared_with: frozenset[int] = frozenset()


class LeftOutWarning:
    """Raises one of `LEFT_OUT_ALARMS`. Construction raises the one that an earlier boot saved."""

    def __init__(self, folder: Path, cluster: ClusterInfo, host: RaftHost, lifecycle: Lifecycle) -> None:
        self._path = folder / FILE
        self._cluster = cluster
        self._host = host
        self._lifecycle = lifecycle
        self._warning: _SavedWarning | None = None
        if lifecycle.state is MachineState.GUEST:  # It joins again when it is left out, and IDs are reused.
            return
        try:
            saved = msgspec.json.decode(filesystem.read(self._path), type=_SavedWarning)
        except OSError, msgspec.DecodeError:
            return
        is_own = (saved.epoch_id, saved.owner) == (cluster.epoch_id, cluster.machine)
        if is_own and saved.alarm in LEFT_OUT_ALARMS:
            self._show(saved)

    def set(self, alarm: Alarm, *, day: str, machine: str) -> None:
        """Warn that the school was repaired on this day, on the machine with this name."""
        warning = _SavedWarning(self._cluster.epoch_id, self._cluster.machine, alarm, day, machine)
        if self._warning is None or warning != replace(self._warning, shared_with=frozenset()):
            self._show(warning)
            self._save()

    def follow_storage_nodes(self, reports: Mapping[int, PeerReport]) -> None:
        """End the warning if a storage node has dismissed its own, given each peer's latest report.

        A storage node that has never reported a warning proves nothing: the notice may not have reached it.
        """
        warning = self._warning
        if warning is None:
            return
        reporting = reports.keys() & self._host.ledger.storage_nodes()
        warned = {
            machine
            for machine in reporting
            if any(alarm in LEFT_OUT_ALARMS for alarm in reports[machine].status.storage_alarms)
        }
        if warning.shared_with & (reporting - warned):
            self._host.alarms.clear(warning.alarm)
            self._warning = None
            self._save()
        elif not warned <= warning.shared_with:
            self._warning = replace(warning, shared_with=warning.shared_with | warned)
            self._save()

    def dismiss(self) -> bool:
        """End the warning from the next boot. Return whether there is one. Raises `OSError`."""
        filesystem.remove(self._path, missing_ok=True)
        has_warning = self._warning is not None
        self._warning = None
        return has_warning

    def _save(self) -> None:
        try:
            if self._warning is None:
                filesystem.remove(self._path, missing_ok=True)
            else:
                filesystem.write_atomically(self._path, msgspec.json.encode(self._warning))
        except OSError as error:
            _log.warning("%s could not be written: %s", FILE, error.strerror)

    def _show(self, warning: _SavedWarning) -> None:
        if self._warning is not None:
            self._host.alarms.clear(self._warning.alarm)
        self._warning = warning
        self._host.alarms.set(warning.alarm, day=warning.day, machine=warning.machine)
        if warning.alarm is Alarm.RECOVERED_ELSEWHERE and not self._lifecycle.state.is_excluded:
            self._lifecycle.transition_to(MachineState.LEFT_BEHIND)
