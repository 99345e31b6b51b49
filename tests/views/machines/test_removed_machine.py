"""Warnings about removing a machine and about rolled-back storage nodes."""

from msgspec.structs import replace

from lms_desktop.client.machines.machines import (
    MachinesOverview,
    check_machine_shutdown,
    format_removal_warning,
)
from lms_desktop.client.session import Role
from lms_desktop.protocol.local import MachineInfo, MajorityRollback, NodeStatus, QuorumShortfall
from lms_desktop.views.submissions.sync_status import global_warning_text

ROW = MachineInfo(
    3, "Lab-3", True, 1, "voter", 9, 0, "1", "10.0.0.3", 1, 2, True, 0, 0, False, False, False, 1
)
STATUS = NodeStatus(
    "voter", None, 1, 9, 9, b"", b"", 0, False, (), quorum_shortfall=QuorumShortfall(1, ("A", "B"))
)


def test_removal_warns_of_non_durable_work() -> None:
    assert format_removal_warning(ROW) == ""
    assert "Lab-3 has 2 unsynced items" in format_removal_warning(replace(ROW, unsynced=2))


def test_removed_machine_does_not_suggest_starting_others() -> None:
    assert "Turn on A or B" in global_warning_text("", STATUS)
    text = global_warning_text("", replace(STATUS, role="removed", quorum_shortfall=None))
    assert "removed from the school" in text
    assert "Use another computer" in text


def test_majority_rollback_message_depends_on_role() -> None:
    rolled_back = replace(
        STATUS, quorum=True, quorum_shortfall=None, majority_rollback=MajorityRollback("Lab-3", 19, False)
    )
    on_survivor = replace(rolled_back, majority_rollback=MajorityRollback("Lab-3", 19, True))
    student = global_warning_text("", rolled_back, Role.STUDENT)
    assert "will be restored" in student
    assert "Lab-3" not in student
    assert "“Lab-3” still has them. Contact IT" in global_warning_text("", rolled_back, Role.INSTRUCTOR)
    assert "Sign in there and restore them" in global_warning_text("", rolled_back, Role.ADMINISTRATOR)
    assert "Restore them from the Computers page" in global_warning_text("", on_survivor, Role.ADMINISTRATOR)
    page = MachinesOverview((ROW,), (), rolled_back)
    assert check_machine_shutdown(ROW, page).safe is False
