"""Decide the one sentence that says whether the school can keep syncing.

`assess_lab` is pure, so that the dashboard, the Computers page, the demo and diagnostics all agree.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto

from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.i18n import _, ngettext
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import MachineInfo, NodeStatus, QuorumShortfall

VOTER_ROLES = ("leader", "voter")
SAFE_STORAGE_NODES = 3
MAX_NAMES = 3
FILE_ALARMS = frozenset((Alarm.BLOB_STORE_FULL, Alarm.BLOB_STORE_DAMAGED, Alarm.BLOBS_MISSING))


@dataclass(frozen=True, slots=True)
class LabComputer:
    """What matters about one member of the cluster. It omits whatever changes with every log entry.

    Attributes:
        is_storage: It stores every file. Storage nodes beyond the voters are on standby.
        is_joining: It is a storage node that does not vote, and has yet to copy every file.
        needs_repair: Its records are damaged, have diverged or were rolled back.
        lacks_files: It has no room for more files, or some of its files are missing or damaged.
    """

    name: str
    is_on: bool = True
    is_storage: bool = False
    is_voter: bool = False
    is_leader: bool = False
    is_gpu_host: bool = False
    is_joining: bool = False
    needs_repair: bool = False
    lacks_files: bool = False


@dataclass(frozen=True, slots=True)
class Lab:
    """The cluster as one node sees it.

    Attributes:
        has_quorum: A leader can commit entries.
        is_cut_off: The observing node no longer follows the school, so its view may be out of date.
        needs_repair: Turning computers on would not help, because the voters disagree or were rolled back.
        shortfall: Set once the observing node has been without a leader for longer than an election takes.
    """

    computers: tuple[LabComputer, ...]
    has_quorum: bool = True
    is_cut_off: bool = False
    needs_repair: bool = False
    shortfall: QuorumShortfall | None = None


class LabState(Enum):
    """The conditions that `assess_lab` tells apart, most serious first."""

    NEEDS_REPAIR = auto()
    CUT_OFF = auto()
    STOPPED = auto()
    ELECTING = auto()
    AT_RISK = auto()  # A storage node is out, and the next failure would lose the quorum.
    DEGRADED = auto()  # A computer is out, but the quorum would survive another failure.
    SINGLE_COMPUTER = auto()
    NO_REDUNDANCY = auto()  # Every storage node works, but there are too few voters to survive a failure.
    HEALTHY = auto()


@dataclass(frozen=True, slots=True)
class LabHealth:
    """A verdict on the lab, in the user's language.

    Attributes:
        advice: What follows from `headline`, or what to do. It may be empty.
    """

    state: LabState
    headline: str
    advice: str = ""

    @property
    def sentence(self) -> str:
        """The headline followed by the advice."""
        return f"{self.headline} {self.advice}".strip()


def observe_lab(machines: Sequence[MachineInfo], status: NodeStatus) -> Lab:
    """Summarise a node's list of machines and its own status. Removed machines are left out."""
    computers = tuple(
        LabComputer(
            row.name,
            is_on=row.online or row.rolled_back,
            is_storage=row.storage_node or row.role in VOTER_ROLES,
            is_voter=row.role in VOTER_ROLES,
            is_leader=row.role == "leader" and row.online and status.quorum,
            is_gpu_host=row.gpu_host,
            is_joining=row.storage_node and row.role not in VOTER_ROLES and not row.has_all_files,
            needs_repair=row.rolled_back or row.is_damaged or bool(row.diverged_at),
            lacks_files=not FILE_ALARMS.isdisjoint(row.storage_alarms),
        )
        for row in sorted(machines, key=lambda row: row.name.casefold())
        if row.active
    )
    alarms = {active.alarm for active in status.alarms}
    is_split = Alarm.EPOCH_CONFLICT in alarms or (status.is_halted and not status.is_cut_off)
    return Lab(
        computers,
        has_quorum=status.quorum,
        is_cut_off=status.is_cut_off or status.is_left_out or Alarm.DISK_FULL in alarms,
        needs_repair=status.majority_rollback is not None or is_split,
        shortfall=status.quorum_shortfall,
    )


def assess_lab(lab: Lab) -> LabHealth:
    """Return whether the school is syncing, and how many more failures it would survive.

    Only storage nodes count. Workstations are switched on and off all day.
    """
    if lab.needs_repair:
        return LabHealth(
            LabState.NEEDS_REPAIR,
            _("The school needs a repair."),
            _("The storage computers do not have the same records."),
        )
    if lab.is_cut_off:
        return LabHealth(
            LabState.CUT_OFF,
            _("This computer is not syncing."),
            _("Check the school's state on another computer.") if len(lab.computers) > 1 else "",
        )
    voters = [computer for computer in lab.computers if computer.is_voter]
    majority = len(voters) // 2 + 1
    off = tuple(voter.name for voter in voters if not voter.is_on)
    missing = majority - (len(voters) - len(off))
    if off and missing > 0:
        return LabHealth(LabState.STOPPED, _("Syncing has stopped."), QuorumShortfall(missing, off).message)
    if not lab.has_quorum:
        return _assess_without_leader(lab)
    return _assess_running(lab, spare=sum(map(_is_working, voters)) - majority)


def _is_working(computer: LabComputer) -> bool:
    return computer.is_on and not (computer.needs_repair or computer.lacks_files)


def _assess_without_leader(lab: Lab) -> LabHealth:
    """Assess a lab that has no leader although most voters are on."""
    if broken := [row.name for row in lab.computers if row.is_voter and row.needs_repair]:
        return LabHealth(LabState.STOPPED, _("Syncing has stopped."), _repair_advice(broken))
    if len(lab.computers) == 1:
        return LabHealth(LabState.ELECTING, _("The school is starting."))
    if lab.shortfall is None:
        return LabHealth(LabState.ELECTING, _("Electing a leader."), _("Syncing continues in a moment."))
    if lab.shortfall.count > 0:  # Other computers see voters that this one cannot reach.
        return LabHealth(LabState.STOPPED, _("Syncing has stopped."), lab.shortfall.message)
    advice = _("The storage computers have no leader yet. If this lasts, check their clocks and the network.")
    return LabHealth(LabState.STOPPED, _("Syncing has stopped."), advice)


def _assess_running(lab: Lab, spare: int) -> LabHealth:
    """Assess a lab that has a quorum, and would keep it without `spare` more voters."""
    storage = [computer for computer in lab.computers if computer.is_storage]
    if len(lab.computers) == 1 and _is_working(lab.computers[0]):
        return LabHealth(LabState.SINGLE_COMPUTER, _("Everything is on this computer."))
    if broken := [computer.name for computer in storage if computer.needs_repair]:
        state = LabState.DEGRADED if spare > 0 else LabState.AT_RISK
        return LabHealth(state, _("A storage computer needs a repair."), _repair_advice(broken))
    if off := [computer.name for computer in storage if not computer.is_on]:
        headline = _("Running without {names}.").format(names=summarize_names(off, shown=MAX_NAMES))
        if spare > 0:
            return LabHealth(LabState.DEGRADED, headline, _("Class would continue after another failure."))
        return LabHealth(LabState.AT_RISK, headline, _("One more failure would stop syncing."))
    if incomplete := [computer.name for computer in storage if computer.lacks_files]:
        state = LabState.DEGRADED if spare > 0 else LabState.AT_RISK
        names = summarize_names(incomplete, shown=MAX_NAMES)
        return LabHealth(state, _("Files are missing or cannot be stored on {names}.").format(names=names))
    headline = _("The school is running.")
    if spare > 0:
        advice = ngettext(
            "Class continues if any computer fails.", "Class continues if any {n} computers fail.", spare
        )
        return LabHealth(LabState.HEALTHY, headline, advice.format(n=spare))
    if len(storage) < SAFE_STORAGE_NODES:
        advice = _("With three storage computers, class would continue if one of them failed.")
    else:
        advice = _("It can survive a failure once the new storage computers have caught up.")
    return LabHealth(LabState.NO_REDUNDANCY, headline, advice)


def _repair_advice(names: Sequence[str]) -> str:
    return _("Use “Repair the school” on {names}.").format(names=summarize_names(names, shown=MAX_NAMES))
