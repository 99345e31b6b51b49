"""The workspace panel, the Lesson page and projector mode."""

import os
import re
import tempfile
import zipfile
from pathlib import Path

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QWidget

from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.workspaces.import_export import read_files
from lms_desktop.views.lessons.student_tile import StudentTile
from tests.e2e.lab import sign_in
from tests.views.accessibility import find_label_problems
from tests.views.actor import OpenApp
from tests.views.forms import write
from tests.views.navigation import navigate, sign_out
from tests.views.sample_courses import publish
from tests.views.student_work import reset_passphrase, start_working


def test_an_essay_offers_a_workspace_only_in_a_menu(open_app: OpenApp, opened: list[Path]) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia)
    navigate(zofia, "assignment", assignment)
    assert not any(offer.isVisible() for offer in zofia.page.findChildren(QWidget, "workspace.open"))
    menu = zofia.find("workspace.more").menu()
    assert [action.objectName() for action in menu.actions() if action.isVisible()] == [
        "workspace.start",
        "workspace.editor",
    ]
    assert opened == [start_working(zofia, assignment)]
    assert zofia.find("workspace.open").text() == "Open folder"


def test_work_follows_the_student_and_is_submitted_in_one_click(
    open_app: OpenApp, tmp_path: Path, opened: list[Path]
) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia, [write(tmp_path / "main.py")])
    folder = start_working(zofia, assignment)
    assert opened == [folder]
    assert "can collect these files" in zofia.visible_text()
    write(folder / "main.py", "print(1)")
    sign_out(zofia)
    assert not folder.exists()
    zofia = open_app("B").sign_in("zofia")
    navigate(zofia, "assignment", assignment)
    zofia.press("workspace.submit")
    zofia.wait_for_text("RECEIPT")
    assert zofia.run(read_files(zofia.page.workspace_panel.workspace)) == {"main.py": b"print(1)"}
    zofia.choose_menu_item("workspace.more", "workspace.history")
    table = zofia.dialog("workspace_history").table
    zofia.wait_until(lambda: table.rows.index(0, 1).data() == "main.py")
    table.selectRow(1)
    zofia.press("workspace_history.ok")
    zofia.wait_until_closed("workspace_history")
    assert zofia.run(read_files(zofia.page.workspace_panel.workspace)) == {"main.py": b"content"}


def test_student_is_told_when_access_is_restored(open_app: OpenApp, opened: list[Path]) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia)
    write(start_working(zofia, assignment) / "main.py", "print(1)")
    sign_out(zofia)
    reset_passphrase(zofia)
    navigate(zofia.sign_in("zofia"), "assignment", assignment)
    zofia.wait_for_text("cannot be opened yet")
    assert not zofia.page.findChild(QWidget, "workspace.details").isVisible()
    start_working(zofia, assignment)
    zofia.wait_for_text("cannot be opened yet")
    zofia.run(Rewrapper(zofia.run(sign_in(zofia.school, "omar"))).run())
    zofia.wait_for_text("may not be in this folder yet")
    assert (start_working(zofia, assignment) / "main.py").read_text() == "print(1)"
    assert "may not be in this folder yet" not in zofia.visible_text()


def test_half_opened_workspace_says_that_files_are_missing(
    open_app: OpenApp, tmp_path: Path, opened: list[Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia, [write(tmp_path / "a.py"), write(tmp_path / "b.py", "b")])
    navigate(zofia, "assignment", assignment)
    panel = zofia.page.workspace_panel
    monkeypatch.setattr(panel, "_show_progress", lambda *_: panel._task.cancel())
    zofia.press("workspace.open")
    zofia.wait_until(lambda: not zofia.page.tasks.is_running("workspace"))
    assert not opened
    assert "may not be in this folder yet" in zofia.visible_text()


def test_generated_files_alone_are_not_offered_as_edited(open_app: OpenApp, opened: list[Path]) -> None:
    zofia = open_app("A").sign_in("zofia")
    write(start_working(zofia, publish(zofia)) / ".git" / "HEAD")
    zofia.page.on_files_edited()
    zofia.settle()
    assert not zofia.page.submit_panel.selection._edited.isVisible()


def test_student_is_told_about_changes_since_submitting(open_app: OpenApp, opened: list[Path]) -> None:
    zofia = open_app("A").sign_in("zofia")
    program = write(start_working(zofia, publish(zofia)) / "main.py")
    zofia.press("workspace.submit")
    zofia.wait_for_text("RECEIPT")
    assert "Changed since" not in zofia.visible_text()
    write(program, "print(2)")
    zofia.wait_for_text("Changed since you submitted: main.py.")
    zofia.press("workspace.submit")
    zofia.wait_for_text("Version 2")
    zofia.wait_until(lambda: "Changed since" not in zofia.visible_text())


@pytest.mark.parametrize(("attached", "name"), [("task/a.zip", "one.txt"), ("task", "task/a/one.txt")])
def test_zip_member_opens_from_the_workspace_even_after_it_was_deleted(
    open_app: OpenApp, tmp_path: Path, opened: list[Path], attached: str, name: str
) -> None:
    with zipfile.ZipFile(write(tmp_path / "task" / "a.zip"), "w") as archive:
        archive.writestr("one.txt", "1")
        archive.writestr("two.txt", "2")
    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia, [tmp_path / attached])
    path = start_working(zofia, assignment) / name
    navigate(zofia, "attachments", assignment)
    listing = zofia.page.file.view
    listing.itemActivated.emit(listing.topLevelItem(0), 0)
    zofia.settle()

    def open_member() -> str:
        opened.clear()
        zofia.press("reader.outside")
        zofia.wait_until(lambda: opened)
        assert opened == [path]
        return path.read_text()

    assert (open_member(), path.with_name("two.txt").read_text()) == ("1", "2")
    write(path, "edited")
    assert open_member() == "edited"
    path.unlink()
    assert open_member() == "1"


def test_attachment_that_is_saved_after_sign_out_is_encrypted_and_synced_once_accepted(
    open_app: OpenApp, tmp_path: Path, opened: list[Path]
) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia, [write(tmp_path / "planets.txt")])
    navigate(zofia, "attachments", assignment)
    zofia.press("reader.outside")
    zofia.wait_until(lambda: opened)
    (sheet,) = opened
    lock = write(sheet.with_name(".~lock.planets.txt#"))
    sign_out(zofia, "Still open in another program: planets.txt")
    zofia.close()
    os.utime(write(sheet, "Mars"), (1_700_000_000, 1_700_000_000))
    lock.unlink()
    zofia = open_app("A")
    zofia.wait_until(lambda: not sheet.exists())
    zofia.wait_for_text("saved in the folder of someone who has signed out")
    assert find_label_problems(zofia.sign_in("zofia").dialog("edited")) == []
    assert not sheet.exists()
    zofia.press("edited.accept")
    zofia.wait_for_text("Added to your work: planets.txt")
    assert (start_working(open_app("B").sign_in("zofia"), assignment) / sheet.name).read_text() == "Mars"


def test_save_in_the_previous_students_folder_is_handed_back(open_app: OpenApp, opened: list[Path]) -> None:
    app = open_app("A").sign_in("zofia")
    folder = start_working(app, publish(app))
    sign_out(app)
    app.sign_in("mia").wait_until(lambda: not app.window.tasks.is_running("unfinished"))
    app.settle()
    folder.mkdir(parents=True, exist_ok=True)
    write(folder / "main.py", "Mia's")
    app.window.copy_watcher.poll()
    app.wait_for_text("Saved in someone else's folder: main.py")
    app.choose_menu_item("header.person", "header.edited")
    assert app.dialog("edited").list.item(0).text().startswith("main.py")


def test_status_is_not_synced_while_a_save_waits(open_app: OpenApp, opened: list[Path]) -> None:
    zofia = open_app("A").sign_in("zofia")
    large = write(start_working(zofia, publish(zofia)) / "a.txt", "x" * 1_000_000)  # delays the next upload
    zofia.wait_for_text("·  synced")
    write(large, "small")
    zofia.wait_for_text("·  syncing ...")


def test_header_does_not_show_another_assignments_status(open_app: OpenApp, tmp_path: Path) -> None:
    zofia = open_app("A").sign_in("zofia")
    first, second, status = publish(zofia), publish(zofia), zofia.window.shell.status
    navigate(zofia, "assignment", first)
    zofia.page.submit_panel.selection.add_files([write(tmp_path / "a.txt")])
    zofia.wait_until(lambda: "Not submitted yet" in status.text())
    navigate(zofia, "assignment", second)
    assert "Other work not submitted" in status.text()


def test_student_is_warned_about_every_save_that_is_not_synced(open_app: OpenApp, opened: list[Path]) -> None:
    zofia = open_app("A").sign_in("zofia")
    folder = start_working(zofia, publish(zofia))
    zofia.lock()
    write(folder / "late.py")
    os.truncate(write(folder / "film.mp4"), 21_000_000)
    zofia.window.copy_watcher.poll()
    zofia.wait_for_text("does not sync while the app is locked")
    zofia.unlock("zofia")
    zofia.wait_for_text("Not synced: film.mp4.")
    zofia.press("workspace.details")
    statuses = dict(zofia.dialog("workspace_files").table.rows.rows)
    assert statuses == {"film.mp4": "Over the assignment's size limit.", "late.py": "Synced"}
    zofia.press("workspace_files.ok")
    zofia.window.sign_out()
    advice = zofia.visible_text(zofia.dialog("reminder"))
    assert "Edited on this computer only: film.mp4." in advice
    assert "size limit" in advice
    assert "Add edited file" not in advice
    zofia.press("reminder.ok", settle=False)
    zofia.wait_until(lambda: zofia.window.session is None)


def test_staff_follow_the_class_and_collect_with_names_hidden(open_app: OpenApp, opened: list[Path]) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia)
    folder = start_working(zofia, assignment)
    zofia.press("workspace.hand")
    zofia.page.workspace_panel._reporter.tests = 2, 5
    zofia.page.context.workspaces.wake(assignment)
    write(folder / "main.py")
    zofia.wait_for_text("last saved")
    omar = open_app("B").sign_in("omar")
    navigate(omar, "grading", assignment)
    omar.choose_menu_item("grading.more", "grading.more.live")
    omar.settle()
    omar.wait_for_text("1 started  ·  0 submitted")
    omar.wait_for_text("1 waiting for help  ·  1. Zofia")

    def zofias_tile() -> StudentTile:
        return next(tile for tile in omar.page.tiles.tiles if "Zofia" in tile.name)

    omar.wait_until(
        lambda: "number 1 in line, Started, 2 of 5 tests passed, on A" in zofias_tile().describe(", ")
    )
    omar.page.tiles.opened.emit(zofias_tile())
    view = omar.dialog("saved_work").view
    omar.wait_until(lambda: view.has_file)
    assert omar.run(view.data()) == (folder / "main.py").read_bytes()
    omar.press("saved_work.ok")
    omar.press_keys("F9")
    assert ("Zofia" in omar.visible_text(), omar.page.tiles.isVisible()) == (False, False)
    omar.press("live.lower")
    omar.wait_for_text("No hands are raised")
    omar.press("live.collect")
    dialog = omar.dialog("collect")
    omar.wait_until(dialog.submit_button.isEnabled)
    assert (find_label_problems(dialog), dialog.table.rows.index(0, 0).data()) == ([], "Hidden")
    dialog.table.selectRow(0)
    for is_checked in (False, True):
        QTest.keyClick(dialog.table, Qt.Key.Key_Space)
        assert dialog.submit_button.isEnabled() is is_checked
    omar.press("collect.ok")
    omar.wait_for_text("1 submitted")
    zofia.wait_for_text("Collected by staff")
    assert zofia.page._collected_banner.isVisible()  # The history is below the fold.
    assert "Not submitted" not in zofia.visible_text()
    zofia.wait_until(lambda: re.search("Collected from Zofia .* by Omar", zofia.visible_text()))
    omar.window.toggle_projector()
    omar.press("live.grade")
    omar.wait_for_text("Collected by staff. The device claims that it was last saved today")


def test_starting_the_app_removes_the_plaintext_of_an_interrupted_run(
    open_app: OpenApp, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    (abandoned := tmp_path / "lms-sandbox-99999999-hidden-tests").mkdir()
    open_app("A").wait_until(lambda: not abandoned.exists())
