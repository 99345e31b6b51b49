"""The quorum loss banner and the administrator's disaster recovery dialog."""

import dataclasses

import pytest
from msgspec.structs import replace
from PySide6.QtCore import Qt
from PySide6.QtWidgets import QLabel, QPushButton

from lms_desktop.client.machines.disaster_recovery import RecoveryPlan
from lms_desktop.client.machines.machines import load_overview
from lms_desktop.protocol.local import MajorityRollback, QuorumShortfall
from lms_desktop.views.machines.machine_dialogs import DisasterRecoveryDialog
from tests.views.actor import Actor


@pytest.fixture
def ines(open_app) -> Actor:
    return open_app("A").sign_in("ines")


def test_quorum_loss_banner_names_machines_to_start(ines: Actor) -> None:
    shell = ines.window.shell
    status = ines.run(shell.session.status())
    assert status.quorum
    assert not shell.status_banner.isVisible()
    sign_in_banner = ines.window.sign_in_view.connection_warning
    ines.window.shutdown_guard.show_status(
        replace(status, quorum=False, quorum_shortfall=QuorumShortfall(2, ("A", "B", "C")))
    )
    assert "Turn on 2 of these: A, B, C," in sign_in_banner.text()
    ines.window.shutdown_guard.show_status(status)
    assert not sign_in_banner.text()
    shell.show_node_status(
        replace(status, quorum=False, quorum_shortfall=QuorumShortfall(1, ("Lab-3", "Lab <b>7</b>")))
    )
    assert shell.status_banner.isVisible()
    assert "Turn on Lab-3 or Lab <b>7</b>," in shell.status_banner.text()
    assert "You can keep working" in shell.status_banner.text()
    shell.show_node_status(replace(status, guest=True, quorum_shortfall=QuorumShortfall(1, ("A",))))
    assert "lost if this computer restarts" in shell.status_banner.text()
    shell.show_node_status(status)
    assert not shell.status_banner.isVisible()


def test_majority_rollback_offers_recovery_button(ines: Actor) -> None:
    ines.press("nav.machines")
    page = ines.run(load_overview(ines.window.session))
    lost = replace(page.status, majority_rollback=MajorityRollback("A", 100, is_local=True))
    ines.page.show_machines(page)
    assert "Up to date" in map(ines.page._format_replication, page.machines)
    ines.page.show_machines(dataclasses.replace(page, status=lost))
    assert not any(map(ines.page._format_replication, page.machines)), "no machine may show a sync status"
    recover_button = ines.page.findChild(QPushButton, "machines.restart")
    assert recover_button.isVisibleTo(ines.page)
    assert "Restore lost records" in recover_button.accessibleName()
    assessment = RecoveryPlan(
        1, 100, (), 0, 0, (), bytes(64), holds_lost_entries=True, recoverable=12, entries_since=1
    )
    dialog = DisasterRecoveryDialog(ines.page, ines.page.context, assessment, lambda: None)
    dialog.open()
    summary = " ".join(child.text() for child in dialog.findChildren(QLabel))
    assert "12 lost records will be restored on all computers" in summary
    assert "1 record written since the rollback will be set aside" in summary
    assert "storage computers instead" not in summary
    dialog.reject()


def test_recovery_dialog_lists_losses_and_requires_school_name(ines: Actor) -> None:
    ines.press("nav.machines")
    context = ines.page.context
    ahead = (("Lab <b>7</b>", 103), ("D", 101))
    assessment = RecoveryPlan(1, 100, ahead, 102, 2, ((4, "B & C"), (5, "D")), bytes(64))
    dialog = DisasterRecoveryDialog(ines.page, context, assessment, lambda: None)
    dialog.open()
    summary = " ".join(assessment.describe_consequences())
    assert "At least 3 records" in summary
    assert "“Lab <b>7</b>” had 3 more records" in summary
    assert "“D” had 1 more record" in summary
    assert "up to record 102" in summary
    formats = {child.text(): child.textFormat() for child in dialog.findChildren(QLabel)}
    assert all(formats[text] is Qt.TextFormat.PlainText for text in assessment.describe_consequences())
    assert "2 pending changes" in summary
    assert [box.isChecked() for _number, box in dialog.boxes] == [True, True]
    dialog.name.setText("Somewhere else")
    assert not dialog.submit_button.isEnabled()
    dialog.name.setText(context.session.school)
    assert dialog.submit_button.isEnabled()
    dialog.submit_button.click()
    ines.wait_until(lambda: "no recovery is needed" in dialog.error_banner.text())
    dialog.reject()
