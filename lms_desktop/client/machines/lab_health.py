"""Judge the lab's health: one sentence about syncing, and a finding for each problem.

`assess_lab` is pure, so that the dashboard, the Computers page, the demo, `doctor` and the metrics all agree.
An error is something that IT should act on. Workstations are switched on and off all day, so one that is off
is never reported.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from enum import Enum, StrEnum, auto

from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.machines.diagnostics import Finding, Health
from lms_desktop.i18n import _, ngettext
from lms_desktop.protocol.alarms import REJOIN_REMEDY, Alarm
from lms_desktop.protocol.local import (
    BACKUP_OVERDUE_MS,
    ActiveAlarm,
    BackupState,
    MachineInfo,
    NodeStatus,
    QuorumShortfall,
)
from lms_desktop.school.deadlines import DAY

VOTER_ROLES = ("leader", "voter")
SAFE_STORAGE_NODES = 3
MAX_NAMES = 3
MAX_NAMES_IN_FINDING = 30
FILE_ALARMS = frozenset((Alarm.BLOB_STORE_FULL, Alarm.BLOB_STORE_DAMAGED, Alarm.BLOBS_MISSING))
SPACE_ALARMS = frozenset((Alarm.DISK_LOW, Alarm.BLOB_STORE_FULL))
LOST_FILE_ALARMS = frozenset((Alarm.BLOBS_MISSING, Alarm.BLOB_STORE_DAMAGED, Alarm.BACKUP_DAMAGED))
_RESTATED_ALARMS = frozenset((Alarm.JOINING, Alarm.DISK_LOW, Alarm.SNAPSHOTS_LARGE))
"""Alarms of the observing node to which another finding leaves nothing to add."""


class LabArea(StrEnum):
    """What a finding is about. Users' scripts and alert rules depend on the values.

    The finding about an alarm of the observing node has the alarm's name instead.
    """

    SCHOOL = "school"
    QUORUM = "quorum"
    STORAGE_COMPUTER = "storage_computer"
    GPU_HOST = "gpu_host"
    DIVERGENCE = "divergence"
    DISK = "disk"
    FILES = "files"
    SNAPSHOTS = "snapshots_large"
    BACKUP = "backup"
    YEAR_ARCHIVE = "year_archive"


@dataclass(frozen=True, slots=True)
class LabComputer:
    """What matters about one member of the cluster. It omits whatever changes with every log entry.

    Attributes:
        is_storage: It stores every file. Storage nodes beyond the voters are on standby.
        is_joining: It is a storage node that does not vote, and has yet to copy every file.
        needs_repair: Its records are damaged, have diverged or were rolled back.
        lacks_files: It has no room for more files, or some of its files are missing or damaged.
        has_diverged: Its records differ from the observing node's.
        alarms: Those that it last reported to the other computers.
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
    has_diverged: bool = False
    alarms: frozenset[Alarm] = frozenset()


@dataclass(frozen=True, slots=True)
class LabBackups:
    """The backups that a node knows of at `now_ms` (Unix ms).

    Attributes:
        are_required: Never having set them up is an error, not just a reminder for a new school.
        unverified_years: The names of the years whose archives have not been verified for a year.
    """

    state: BackupState
    now_ms: int
    are_required: bool = False
    unverified_years: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Lab:
    """The cluster as one node sees it.

    Attributes:
        computers: Empty until the observing node has joined a school and received its first records.
        has_quorum: A leader can commit entries.
        is_cut_off: The observing node no longer follows the school, so its view may be out of date.
        needs_repair: Turning computers on would not help, because the voters disagree or were rolled back.
        shortfall: Set once the observing node has been without a leader for longer than an election takes.
        was_rolled_back: Most voters have lost records that another machine still has.
        is_joining: The observing node has no records yet, and is trying to get them.
        alarms: The observing node's own alarms.
        backups: None if they were not loaded, and so are not judged.
    """

    computers: tuple[LabComputer, ...]
    has_quorum: bool = True
    is_cut_off: bool = False
    needs_repair: bool = False
    shortfall: QuorumShortfall | None = None
    was_rolled_back: bool = False
    is_joining: bool = False
    alarms: tuple[ActiveAlarm, ...] = ()
    backups: LabBackups | None = None


class LabState(Enum):
    """The conditions that `assess_lab` tells apart, most serious first."""

    NOT_JOINED = auto()
    NEEDS_REPAIR = auto()
    CUT_OFF = auto()
    STOPPED = auto()
    ELECTING = auto()
    AT_RISK = auto()  # A storage node is out, and the next failure would lose the quorum.
    DEGRADED = auto()  # A GPU host is out, or a storage node without which there is still a reserve.
    SINGLE_COMPUTER = auto()
    NO_REDUNDANCY = auto()  # Every storage node works, but there are too few voters to survive a failure.
    HEALTHY = auto()


@dataclass(frozen=True, slots=True)
class LabHealth:
    """A verdict on the lab, in the user's language.

    Attributes:
        advice: What follows from `headline`, or what to do. It may be empty.
        findings: Every problem, and whether syncing and backups work.
    """

    state: LabState
    headline: str
    advice: str = ""
    findings: tuple[Finding, ...] = ()

    @property
    def sentence(self) -> str:
        """The headline followed by the advice."""
        return f"{self.headline} {self.advice}".strip()

    def warning(self, *areas: LabArea) -> str:
        """Return the problems in these areas and their remedies as one paragraph, or ""."""
        problems = [row for row in self.findings if row.area in areas and row.state is not Health.OK]
        return " ".join(f"{row.what} {row.fix}".strip() for row in problems)


def observe_lab(
    machines: Sequence[MachineInfo],
    status: NodeStatus,
    *,
    backups: LabBackups | None = None,
    low_on_space: Collection[int] = (),
) -> Lab:
    """Summarise a node's list of machines and its own status. Removed machines are left out.

    Args:
        low_on_space: IDs of machines to report as almost full before they raise that alarm themselves.
    """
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
            has_diverged=bool(row.diverged_at) and not row.is_local,
            alarms=frozenset(row.storage_alarms).union(
                [Alarm.DISK_LOW] if row.machine in low_on_space else []
            ),
        )
        for row in sorted(machines, key=lambda row: row.name.casefold())
        if row.active
    )
    alarms = {active.alarm for active in status.alarms}
    is_split = Alarm.EPOCH_CONFLICT in alarms or (status.is_halted and not status.is_cut_off)
    is_left_behind = status.is_left_out or status.role == "left behind"
    return Lab(
        computers,
        has_quorum=status.quorum,
        is_cut_off=status.is_cut_off or is_left_behind or Alarm.DISK_FULL in alarms,
        needs_repair=status.majority_rollback is not None or is_split,
        shortfall=status.quorum_shortfall,
        was_rolled_back=status.majority_rollback is not None,
        is_joining=not machines and status.role in ("joining", "learner"),
        alarms=status.visible_alarms,
        backups=backups,
    )


def assess_lab(lab: Lab) -> LabHealth:
    """Return whether the school is syncing, how many more failures it would survive, and every problem."""
    if not lab.computers and not lab.is_cut_off:
        join = _assess_join(lab)
        return LabHealth(LabState.NOT_JOINED, join.what, join.fix, (join, *_assess_alarms(lab)))
    verdict = _assess_syncing(lab)
    findings = (
        *_assess_quorum(lab, verdict),
        *_assess_alarms(lab),
        *_assess_outages(lab),
        *_assess_divergence(lab),
        *_assess_disks(lab),
        *(assess_backups(lab.backups) if lab.backups else ()),
    )
    return replace(verdict, findings=findings)


def _assess_syncing(lab: Lab) -> LabHealth:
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
    if off := [computer.name for computer in lab.computers if computer.is_gpu_host and not computer.is_on]:
        headline = _("Running without {names}.").format(names=summarize_names(off, shown=MAX_NAMES))
        return LabHealth(LabState.DEGRADED, headline, _("The tutor may only quote the course materials."))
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


def _assess_join(lab: Lab) -> Finding:
    """Tell a join that is progressing from one that has failed at least once."""
    advice = _(
        "It will keep trying. Check that another school computer is on, that firewalls allow both ports "
        "and that the provisioning file is valid."
    )
    for active in lab.alarms:
        if active.alarm is Alarm.JOINING:
            return Finding(LabArea.SCHOOL, Health.FAULT, active.message, advice)
    if lab.shortfall is not None:
        text = _("This computer was admitted to the school, but receives no records.")
        return Finding(LabArea.SCHOOL, Health.FAULT, text, advice)
    if lab.is_joining:
        return Finding(
            LabArea.SCHOOL, Health.NOTE, _("This computer is joining a school."), _("Leave it on.")
        )
    advice = _("Join a school with a provisioning file, or create one.")
    return Finding(LabArea.SCHOOL, Health.NOTE, _("This computer has not joined a school yet."), advice)


def _assess_quorum(lab: Lab, verdict: LabHealth) -> list[Finding]:
    match verdict.state:
        case LabState.CUT_OFF if any(not active.alarm.self_healing for active in lab.alarms):
            return []  # The alarm says why, and the school itself may be healthy.
        case LabState.CUT_OFF:
            return [Finding(LabArea.SCHOOL, Health.FAULT, verdict.headline, _(REJOIN_REMEDY))]
        case LabState.ELECTING if lab.shortfall is None:
            return [Finding(LabArea.QUORUM, Health.NOTE, verdict.headline, _("Check again in a moment."))]
        case LabState.NEEDS_REPAIR | LabState.STOPPED | LabState.ELECTING:
            return [Finding(LabArea.QUORUM, Health.FAULT, verdict.headline, verdict.advice)]
    return [Finding(LabArea.QUORUM, Health.OK, verdict.sentence)]


def _assess_alarms(lab: Lab) -> list[Finding]:
    restated = set(_RESTATED_ALARMS)
    # Only the alarm reveals a first backup that neither finishes nor fails.
    if lab.backups and _assess_latest_backup(lab.backups).state is Health.FAULT:
        restated.add(Alarm.BACKUP_OVERDUE)
    return [
        Finding(
            active.alarm.value,
            Health.NOTE if active.alarm.self_healing else Health.FAULT,
            active.message,
            active.remedy,
        )
        for active in lab.alarms
        if active.alarm not in restated
    ]


def _assess_outages(lab: Lab) -> list[Finding]:
    """Report the computers that should be working at all times, and are not."""
    if lab.is_cut_off:
        return []
    storage = [row for row in lab.computers if row.is_storage]
    advice = _("Turn it on, or replace it. If it is on, run: lms-desktop doctor NAME")
    return [
        *_error_about(
            [row for row in storage if not row.is_on],
            LabArea.STORAGE_COMPUTER,
            _("A storage computer is offline: {names}."),
            advice,
        ),
        *_error_about(
            [row for row in storage if row.needs_repair and not (row.has_diverged or lab.needs_repair)],
            LabArea.STORAGE_COMPUTER,
            _("A storage computer needs a repair: {names}."),
            _("Use “Repair the school” there."),
        ),
        *_error_about(
            [row for row in lab.computers if row.is_gpu_host and not row.is_on],
            LabArea.GPU_HOST,
            _("A GPU host is offline: {names}."),
            advice,
        ),
    ]


def _assess_divergence(lab: Lab) -> list[Finding]:
    if lab.was_rolled_back:
        return []  # The computer that differs is the one with the right records.
    return _error_about(
        [row for row in lab.computers if row.has_diverged],
        LabArea.DIVERGENCE,
        _("The records on {names} differ from the other computers."),
        _(
            "Do not delete the data folder. Choose Repair the school (lms-desktop admin repair) on that "
            "computer."
        ),
    )


def _assess_disks(lab: Lab) -> list[Finding]:
    # A workstation cannot withdraw an alarm while it is off.
    computers = [row for row in lab.computers if row.is_on or row.is_storage]
    findings = [
        *_error_about(
            [row for row in computers if row.alarms & SPACE_ALARMS],
            LabArea.DISK,
            _("Storage is almost full on {names}."),
            _(
                "Free up disk space or raise the storage quota, or new submissions may fail. A finished "
                "year's files can be archived on the Computers page."
            ),
        ),
        *_error_about(
            [row for row in computers if row.alarms & LOST_FILE_ALARMS],
            LabArea.FILES,
            _("Some files are missing or damaged on {names}."),
            _("Use “Repair the school” there."),
        ),
    ]
    if not any(active.alarm is Alarm.TABLES_DIFFER for active in lab.alarms):
        findings += _error_about(
            [row for row in computers if Alarm.TABLES_DIFFER in row.alarms],
            LabArea.DIVERGENCE,
            _("The database on {names} differs from the school's history, so it may show wrong data."),
            _("Leave it on. It repairs itself once no exam is running and the storage computers are on."),
        )
    alarm = Alarm.SNAPSHOTS_LARGE
    if any(alarm in row.alarms for row in computers):
        findings.append(Finding(LabArea.SNAPSHOTS, Health.NOTE, _(alarm.message), _(alarm.remedy)))
    return findings


def _error_about(computers: Sequence[LabComputer], area: LabArea, text: str, fix: str) -> list[Finding]:
    """Return one error whose `text` has the computers' `{names}`, or nothing if there are no computers."""
    if not computers:
        return []
    names = summarize_names([row.name for row in computers], shown=MAX_NAMES_IN_FINDING)
    return [Finding(area, Health.FAULT, text.format(names=names), fix)]


def assess_backups(backups: LabBackups) -> list[Finding]:
    """Return `assess_lab`'s findings about backups. The first says whether there is a recent one."""
    state = backups.state
    findings = [_assess_latest_backup(backups)]
    if state.divergent:
        text = _("The backup folder has records that the school lacks.")
        advice = _("Open Backups, and repair or discard them.")
        findings.append(Finding(LabArea.BACKUP, Health.FAULT, text, advice))
    if state.folder and state.completed is not None and (missing := state.completed.contents.missing):
        text = ngettext(
            "{n} file is missing from the backup.", "{n} files are missing from the backup.", missing
        )
        advice = _("Back up on a storage computer that has the files, or ask their authors for copies.")
        findings.append(Finding(LabArea.BACKUP, Health.NOTE, text.format(n=missing), advice))
    if backups.unverified_years:
        findings.append(assess_year_archives(backups.unverified_years))
    return findings


def assess_year_archives(unverified_years: Sequence[str]) -> Finding:
    """Return the warning about the archives of these years, which have not been verified for a year."""
    text = _("These year archives have not been verified for a year: {years}.")
    advice = _(
        "Their drives have the only copies of those files. Plug in both at a storage computer, and choose "
        "“Archive files” for the year on the Computers page."
    )
    return Finding(LabArea.YEAR_ARCHIVE, Health.NOTE, text.format(years=", ".join(unverified_years)), advice)


def _assess_latest_backup(backups: LabBackups) -> Finding:
    state = backups.state
    check_folder = _("Check the backup folder, then run a backup.")
    if state.failed_ms:
        text = _("The last backup failed. {reason}").format(reason=state.error)
        return Finding(LabArea.BACKUP, Health.FAULT, text, check_folder)
    if state.last is not None and backups.now_ms - state.last.created_ms > BACKUP_OVERDUE_MS:
        days = (backups.now_ms - state.last.created_ms) // DAY
        text = ngettext(
            "The latest backup, made by {machine}, is {n} day old. Back up to a USB stick, or check that "
            "computer.",
            "The latest backup, made by {machine}, is {n} days old. Back up to a USB stick, or check that "
            "computer.",
            days,
        )
        return Finding(LabArea.BACKUP, Health.FAULT, text.format(n=days, machine=state.last.machine))
    if state.folder and state.completed is not None:
        age_ms = backups.now_ms - state.completed.created_ms
        days = age_ms // DAY
        text = ngettext("The last backup is {n} day old.", "The last backup is {n} days old.", days)
        if age_ms > BACKUP_OVERDUE_MS:
            return Finding(LabArea.BACKUP, Health.FAULT, text.format(n=days), check_folder)
        if not state.completed.is_on_own_disk:
            return Finding(LabArea.BACKUP, Health.OK, text.format(n=days))
    if state.last is not None:
        text = _("Backups run on {machine}.").format(machine=state.last.machine)
        return Finding(LabArea.BACKUP, Health.OK, text)
    return _assess_missing_backup(backups)


def _assess_missing_backup(backups: LabBackups) -> Finding:
    """Judge a school that has no backup on another drive."""
    state = backups.state
    advice = _("On one computer, choose a folder on the Backups page or run “lms-desktop admin backup”.")
    if not state.folder and (state.elsewhere or backups.are_required):
        text = _("No computer has reported a backup in the last two days.")
        return Finding(LabArea.BACKUP, Health.FAULT, text, advice)
    text = _("Make a backup on another drive. A fire or theft in this lab could destroy the school's data.")
    return Finding(LabArea.BACKUP, Health.NOTE, text, advice)
