"""What staff see about working offline, and about work that was sent from home."""

from collections.abc import Callable
from unittest.mock import patch

from msgspec.structs import replace

from lms_desktop.client.formatting import format_deadline
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import NodeStatus, OfflineFiles, QuorumShortfall
from lms_desktop.school.deadlines import HOUR
from lms_desktop.school.submissions.submission_status import list_grading_summaries
from lms_desktop.views.screen.page import Route
from lms_desktop.views.widgets import unsynced_banner
from tests.views.actor import Actor
from tests.views.runner import Runner, visible_text


def test_header_says_whether_the_laptop_is_ready(open_app: Callable[..., Actor]) -> None:
    omar = open_app("A").sign_in("omar")
    shell, online = omar.window.shell, omar.run(omar.school.nodes[0].status())
    assert shell is not None
    offline = replace(online, quorum=False, quorum_shortfall=QuorumShortfall(1, ("B",)))
    for status, files, text in (
        (online, OfflineFiles(3, 0), "3 files not yet available offline"),
        (online, OfflineFiles(0, 0), "Ready to work offline"),
        (online, OfflineFiles(0, 1), "No space for 1 offline file"),
        (offline, OfflineFiles(0, 0), "Ready to work offline"),
    ):
        with patch.object(Session, "status", return_value=replace(status, offline_files=files)):
            shell.refresh_status()
            omar.settle()
            assert shell.status.text().strip() == text
            assert ("You are offline" in shell.status_banner.text()) is (status is offline)
    last_synced = format_deadline(offline.timestamp_ms, shell.session.zone)
    assert f"last synced a change on {last_synced}" in shell.status_banner.text()


def test_work_outside_the_outbox_is_not_shown_as_synced(open_app: Callable[..., Actor]) -> None:
    omar = open_app("A").sign_in("omar")
    status = omar.run(omar.school.nodes[0].status())
    with patch.object(Session, "status", return_value=replace(status, unsynced=2)):
        omar.window.shell.refresh_status()
        omar.wait_until(lambda: omar.window.shell.status.text().strip() == "Syncing ...")
        omar.press("header.status", settle=False)
        omar.wait_for_text("2 items have not synced yet.")
        dialog = omar.dialog("waiting")
        assert "All work synced" not in omar.visible_text(dialog)
        dialog.reject()


def test_staff_are_not_told_to_keep_the_only_computer_on(run: Runner) -> None:
    with patch.object(unsynced_banner, "WARNING_DELAY_MS", 0):
        banner = unsynced_banner.UnsyncedWorkBanner()
    banner.set_staff(True)
    status = NodeStatus("learner", None, 1, 9, 9, b"", b"", 0, False, ())
    desktop = replace(status, unsynced=1, quorum_shortfall=QuorumShortfall(1, ("B",)))
    laptop = replace(desktop, offline_files=OfflineFiles(0, 0))
    banner.show_status(replace(desktop, quorum_shortfall=None))
    run.until(lambda: "Keep this computer on" in banner.text())
    banner.show_status(replace(laptop, guest=True))
    assert "will be lost" in banner.text()
    for alone in (desktop, laptop):
        banner.show_status(alone)
        assert banner.text() == ""
    banner.set_staff(False)
    run.until(lambda: "Keep this computer on" in banner.text())
    assert "or switch it on again with the others" in banner.text(), "staff see this after signing out"


def test_grader_sees_when_a_time_rests_on_the_gateway(open_app: Callable[..., Actor]) -> None:
    omar = open_app("A").sign_in("omar")
    shell, session = omar.window.shell, omar.window.session
    assert shell is not None
    summaries = omar.run(session.query(list_grading_summaries, session.person.number))
    assignment = next(summary.assignment for summary in summaries if summary.to_grade)
    grading_list = omar.run(load_grading_list(session, assignment=assignment))
    row = next(row for row in grading_list.rows if row.current_version)
    shell.navigate(Route("grading", assignment))
    omar.settle()
    form = omar.freeze_page().form
    for delay, is_noted in ((1, False), (8 * HOUR, True)):
        versions = tuple(replace(version, committed=version.timestamp + delay) for version in row.versions)
        form.show_row(replace(row, versions=versions))
        assert ("Only the gateway confirms" in visible_text(form.details)) is is_noted
