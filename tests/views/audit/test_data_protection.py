"""Downloading one's data, and the way from a retention period to erased leavers."""

from pathlib import Path
from unittest.mock import patch

from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QFileDialog

from lms_desktop.client.people import people
from lms_desktop.school.audit.retention import OverdueLeaverRow
from lms_desktop.views.screen.page import Route
from tests.support.files.archives import open_archive
from tests.support.people.leavers import two_months_later


def test_a_student_downloads_their_data_after_a_failed_try(open_app, tmp_path: Path) -> None:
    mia = open_app("A").sign_in("mia")
    mia.window.shell.navigate(Route("settings"))
    mia.press("settings.more")
    mia.press("settings.export_data", settle=False)
    dialog = mia.dialog("data_export")
    dialog.save_to(tmp_path / "unplugged" / "mia.zip")
    mia.wait_until(lambda: "Choose another folder" in mia.visible_text(dialog))
    mia.press("data_export.ok", settle=False)
    mia.choose_file(tmp_path / "mia.zip")
    mia.wait_until(lambda: "The archive was saved" in mia.visible_text(dialog))
    assert "Data about Mia" in open_archive(tmp_path / "mia.zip")


def test_an_archive_from_staff_is_also_named_after_them(open_app) -> None:
    ines = open_app("A").sign_in("ines")
    ines.window.shell.navigate(Route("settings"))
    ines.press("settings.export_data", settle=False)
    ines.dialog("data_export").submit()
    ines.wait_until(lambda: ines.window.findChild(QFileDialog))
    chooser = ines.window.findChild(QFileDialog)
    (path,) = chooser.selectedFiles()
    chooser.reject()
    assert path.endswith(") - ines.zip")


def test_typing_replaces_the_number_with_which_a_dialog_opens(open_app) -> None:
    ines = open_app("A").sign_in("ines")
    ines.window.shell.navigate(Route("school_settings"))
    ines.press("settings.retention", settle=False)
    months = ines.dialog("retention").months
    QTest.keyClicks(months, "12")
    assert months.value() == 12


def test_an_administrator_is_reminded_and_erases_the_selected_leavers(open_app) -> None:
    ines = open_app("A").sign_in("ines")
    session = ines.window.session
    for row in ines.run(people.list_accounts(session)):
        if row.username in ("mia", "yusuf"):
            ines.run(people.set_active(session, person=row.person, active=False))
    ines.window.shell.navigate(Route("school_settings"))
    ines.press("settings.retention", settle=False)
    ines.dialog("retention").months.setValue(1)
    ines.press("retention.ok", settle=False)
    ines.reauthenticate()
    ines.wait_until_closed("retention")
    with two_months_later(session):
        ines.window.shell.navigate(Route("administrator"))
        ines.wait_for_text("2 students who left are past the retention period.")
        ines.press("dashboard.to_people")
        ines.press("people.erase_leavers", settle=False)
        dialog = ines.dialog("erase_leavers")
        ines.wait_until(lambda: "2 students selected" in ines.visible_text(dialog))
        ines.type("erase_leavers.confirmation", "2")
        (kept,) = dialog.students.findItems("(yusuf)", Qt.MatchFlag.MatchContains)
        kept.setCheckState(Qt.CheckState.Unchecked)
        assert not dialog.submit_button.isEnabled()
        ines.type("erase_leavers.confirmation", "1")
        ines.press("erase_leavers.ok", settle=False)
        ines.reauthenticate()
        ines.wait_until_closed("erase_leavers")
        ines.wait_for_text("1 student who left is past the retention period.")
        listed = ines.page.table.rows.rows
        assert [row.active for row in listed[-3:]] == [True, False, False], "leavers come last"
    usernames = {row.username for row in ines.run(people.list_accounts(session))}
    assert usernames & {"mia", "yusuf"} == {"yusuf"}


def test_those_who_left_before_a_restore_are_not_selected(open_app) -> None:
    ines = open_app("A").sign_in("ines")
    accounts = {row.username: row.person for row in ines.run(people.list_accounts(ines.window.session))}
    leavers = [OverdueLeaverRow(accounts[name], name, name, 1, 0, name == "mia") for name in ("mia", "yusuf")]
    with (
        patch("lms_desktop.client.audit.retention.load_overdue_leavers", return_value=leavers),
        patch("lms_desktop.views.people.people.load_overdue_leavers", return_value=leavers),
    ):
        ines.window.shell.navigate(Route("people"))
        ines.wait_for_text("2 students who left")
        ines.press("people.erase_leavers", settle=False)
        dialog = ines.dialog("erase_leavers")
    ines.wait_until(lambda: "1 student selected" in ines.visible_text(dialog))
    assert dialog.students.checked() == [accounts["yusuf"]]
    assert "before the school was restored" in ines.visible_text(dialog)
    dialog.reject()
