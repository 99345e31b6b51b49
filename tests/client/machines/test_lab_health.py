"""The sentence about the lab, and the notifications about computers that are off."""

import pytest
from msgspec.structs import replace

from lms_desktop.client.machines.diagnostics import Health
from lms_desktop.client.machines.lab_health import LabBackups, LabHealth, LabState, assess_lab, observe_lab
from lms_desktop.client.overview.inbox import InboxKind, list_offline_items
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import (
    ActiveAlarm,
    BackupState,
    MachineInfo,
    MajorityRollback,
    NodeStatus,
    QuorumShortfall,
    SchoolBackup,
)
from lms_desktop.school.deadlines import DAY, MINUTE

STATUS = NodeStatus("voter", 1, 1, 5, 5, b"", b"", 0, True, ())


def machine(name: str, role: str, *, is_storage: bool = True, is_on: bool = True) -> MachineInfo:
    return MachineInfo(
        1, name, is_on, None, role, 5, 0, "1", "h", 1, 2, is_storage, 0, 0, False, False, False, 1
    )


def assess(voters: str, off: str = "", standby: str = "", status: NodeStatus = STATUS) -> LabHealth:
    """Assess a lab whose storage nodes have one letter each."""
    machines = [machine(name, "voter", is_on=name not in off) for name in voters]
    machines += [machine(name, "learner", is_on=name not in off) for name in standby]
    return assess_lab(observe_lab(machines, status))


@pytest.mark.parametrize(
    ("voters", "off", "standby", "state", "words"),
    [
        ("A", "", "", LabState.SINGLE_COMPUTER, "Everything is on this computer."),
        ("AB", "", "", LabState.NO_REDUNDANCY, "With three storage computers"),
        ("A", "", "BC", LabState.NO_REDUNDANCY, "have caught up"),
        ("ABC", "", "", LabState.HEALTHY, "if any computer fails"),
        ("ABCDE", "", "", LabState.HEALTHY, "if any 2 computers fail"),
        ("ABC", "B", "", LabState.AT_RISK, "Running without B. One more failure would stop syncing."),
        ("ABC", "D", "D", LabState.DEGRADED, "Running without D. Class would continue"),
        ("ABCDE", "B", "", LabState.DEGRADED, "Running without B. Class would continue"),
        ("ABCDE", "BD", "", LabState.AT_RISK, "Running without B, D. One more failure"),
        ("AB", "B", "", LabState.STOPPED, "Turn on B,"),
        ("ABC", "BC", "D", LabState.STOPPED, "Turn on B or C,"),
        ("ABC", "ABC", "", LabState.STOPPED, "Turn on 2 of these: A, B, C,"),
    ],
)
def test_the_sentence_counts_the_failures_that_the_voters_can_survive(
    voters: str, off: str, standby: str, state: LabState, words: str
) -> None:
    health = assess(voters, off, standby)
    assert health.state is state
    assert words in health.sentence


def test_workstations_and_removed_computers_that_are_off_are_normal() -> None:
    machines = [machine(name, "voter") for name in "ABC"]
    machines += [
        machine("PC", "learner", is_storage=False, is_on=False),
        machine("Old", "removed", is_on=False),
    ]
    assert assess_lab(observe_lab(machines, STATUS)).state is LabState.HEALTHY


def test_a_lab_without_a_leader_is_not_called_running() -> None:
    assert assess("ABC", "A", status=replace(STATUS, quorum=False)).state is LabState.ELECTING


@pytest.mark.parametrize(
    ("shortfall", "advice"),
    [(QuorumShortfall(0, ()), "no leader yet"), (QuorumShortfall(1, ("B", "C")), "Turn on B or C")],
)
def test_an_election_that_drags_on_is_not_promised_to_end(shortfall: QuorumShortfall, advice: str) -> None:
    health = assess("ABC", status=replace(STATUS, quorum=False, quorum_shortfall=shortfall))
    assert health.state is LabState.STOPPED
    assert advice in health.advice


@pytest.mark.parametrize("voters", ["A", "ABC"])
@pytest.mark.parametrize(
    ("alarm", "state"),
    [
        (Alarm.RECOVERED_ELSEWHERE, LabState.CUT_OFF),
        (Alarm.NEWER_RECORDS, LabState.CUT_OFF),
        (Alarm.DISK_FULL, LabState.CUT_OFF),
        (Alarm.EPOCH_CONFLICT, LabState.NEEDS_REPAIR),
    ],
)
def test_a_leader_is_no_comfort_if_work_cannot_reach_the_school(
    voters: str, alarm: Alarm, state: LabState
) -> None:
    assert assess(voters, status=replace(STATUS, alarms=(ActiveAlarm(alarm, ()),))).state is state


@pytest.mark.parametrize("alarm", [Alarm.BLOB_STORE_FULL, Alarm.BLOB_STORE_DAMAGED, Alarm.BLOBS_MISSING])
@pytest.mark.parametrize("others", ["", "BC"])
def test_a_voter_that_lacks_files_is_no_reserve(alarm: Alarm, others: str) -> None:
    machines = [replace(machine("A", "leader"), storage_alarms=(alarm,))]
    machines += [machine(name, "voter") for name in others]
    health = assess_lab(observe_lab(machines, STATUS))
    assert health.state is LabState.AT_RISK
    assert health.headline == "Files are missing or cannot be stored on A."


def test_a_removed_computer_does_not_judge_the_others() -> None:
    assert (
        assess("ABC", "ABC", status=replace(STATUS, role="removed", quorum=False)).state is LabState.CUT_OFF
    )


@pytest.mark.parametrize("fault", [{"diverged_at": 4}, {"rolled_back": True, "online": False}])
def test_a_voter_that_needs_a_repair_is_no_reserve(fault: dict[str, object]) -> None:
    machines = [machine("A", "leader"), replace(machine("B", "voter"), **fault), machine("C", "voter")]
    health = assess_lab(observe_lab(machines, STATUS))
    assert health.state is LabState.AT_RISK
    assert health.advice == "Use “Repair the school” on B."


def errors(health: LabHealth) -> list[str]:
    return [finding.area for finding in health.findings if finding.state is Health.FAULT]


@pytest.mark.parametrize(
    ("fields", "areas"),
    [
        ({}, []),
        ({"online": False}, []),
        ({"online": False, "storage_node": True}, ["storage_computer"]),
        ({"storage_node": True, "storage_alarms": (Alarm.HALTED,)}, ["storage_computer"]),
        ({"gpu_host": True}, []),
        ({"online": False, "gpu_host": True}, ["gpu_host"]),
        ({"storage_alarms": (Alarm.DISK_LOW,)}, ["disk"]),
        ({"storage_alarms": (Alarm.DISK_LOW,), "online": False}, []),
        ({"storage_alarms": (Alarm.BLOBS_MISSING,)}, ["files"]),
        ({"storage_alarms": (Alarm.SNAPSHOTS_LARGE,)}, []),
        ({"diverged_at": 4, "storage_node": True}, ["divergence"]),
    ],
)
def test_an_error_names_the_computer_that_needs_attention(
    fields: dict[str, object], areas: list[str]
) -> None:
    other = replace(machine("PC-07", "learner", is_storage=False), **fields)
    health = assess_lab(observe_lab([*(machine(name, "voter") for name in "ABC"), other], STATUS))
    assert errors(health) == areas
    assert all("PC-07" in row.what for row in health.findings if row.state is Health.FAULT)


def test_the_survivor_of_a_rollback_is_not_told_to_repair_itself() -> None:
    machines = [machine("A", "leader"), machine("B", "voter"), replace(machine("C", "voter"), diverged_at=4)]
    status = replace(STATUS, majority_rollback=MajorityRollback("C", 9, False))
    assert errors(assess_lab(observe_lab(machines, status))) == ["quorum"]


def test_the_sentence_mentions_a_dead_gpu_host() -> None:
    host = replace(machine("GPU", "learner", is_storage=False, is_on=False), gpu_host=True)
    health = assess_lab(observe_lab([*(machine(name, "voter") for name in "ABC"), host], STATUS))
    assert (health.state, health.headline) == (LabState.DEGRADED, "Running without GPU.")


@pytest.mark.parametrize("voters", ["A", "ABC"])
def test_only_an_election_that_drags_on_is_an_error(voters: str) -> None:
    electing = replace(STATUS, quorum=False)
    assert errors(assess(voters, status=electing)) == []
    assert errors(assess(voters, status=replace(electing, quorum_shortfall=QuorumShortfall(0, ())))) == [
        "quorum"
    ]


def test_a_computer_that_is_cut_off_reports_only_its_own_alarm() -> None:
    removed = replace(STATUS, role="removed", quorum=False, alarms=(ActiveAlarm(Alarm.REMOVED, ()),))
    assert errors(assess("ABC", "ABC", status=removed)) == ["removed"]


@pytest.mark.parametrize(
    ("fields", "areas", "words"),
    [
        ({"role": "fresh"}, [], "not joined"),
        ({"role": "joining"}, [], "is joining"),
        ({"role": "left behind"}, ["school"], "not syncing"),
        (
            {"role": "joining", "alarms": (ActiveAlarm(Alarm.JOINING, (("reason", "No reply"),)),)},
            ["school"],
            "No reply",
        ),
        ({"role": "learner"}, [], "is joining"),
        ({"role": "learner", "quorum_shortfall": QuorumShortfall(0, ())}, ["school"], "receives no records"),
    ],
)
def test_only_a_blocked_join_is_an_error(fields: dict[str, object], areas: list[str], words: str) -> None:
    health = assess_lab(observe_lab([], replace(STATUS, quorum=False, **fields)))
    assert errors(health) == areas
    assert words in health.headline


@pytest.mark.parametrize(
    ("fields", "are_required", "areas"),
    [
        ({}, False, []),
        ({}, True, ["backup"]),
        ({"elsewhere": True}, False, ["backup"]),
        ({"last": SchoolBackup("A", 9 * DAY)}, True, []),
        ({"last": SchoolBackup("A", 7 * DAY)}, False, ["backup"]),
        ({"last": SchoolBackup("A", 9 * DAY), "failed_ms": 1}, False, ["backup"]),
    ],
)
def test_a_failed_or_overdue_backup_is_an_error(
    fields: dict[str, object], are_required: bool, areas: list[str]
) -> None:
    state = replace(BackupState("", 2, 14, False, None, None, 0, "", "", None, False), **fields)
    backups = LabBackups(state, 10 * DAY, are_required)
    assert errors(assess_lab(observe_lab([machine("A", "leader")], STATUS, backups=backups))) == areas


@pytest.mark.parametrize(("failed_ms", "areas"), [(0, ["backup_overdue"]), (1, ["backup"])])
def test_a_first_backup_that_never_finishes_is_one_error(failed_ms: int, areas: list[str]) -> None:
    state = BackupState("/mnt/backup", 2, 14, False, None, None, failed_ms, "", "", None, False)
    status = replace(STATUS, alarms=(ActiveAlarm(Alarm.BACKUP_OVERDUE, (("reason", ""),)),))
    lab = observe_lab([machine("A", "leader")], status, backups=LabBackups(state, 10 * DAY))
    assert errors(assess_lab(lab)) == areas


@pytest.mark.parametrize(
    ("is_storage", "silent_ms", "kinds"),
    [
        (True, MINUTE, []),
        (True, 10 * MINUTE, [InboxKind.STORAGE_OFF]),
        (True, None, [InboxKind.STORAGE_OFF]),
        (False, DAY, []),
        (False, None, []),
        (False, 8 * DAY, [InboxKind.MACHINE]),
    ],
)
def test_a_storage_computer_is_reported_long_before_a_workstation(
    is_storage: bool, silent_ms: int | None, kinds: list[InboxKind]
) -> None:
    now = 100 * DAY
    off = machine("B", "learner", is_storage=is_storage, is_on=False)
    off = replace(off, last_seen_ms=None if silent_ms is None else now - silent_ms)
    assert [item.kind for item in list_offline_items([off], now)] == kinds
