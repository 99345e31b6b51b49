"""A student writes, runs and submits a program in the app, and nothing that she types is lost."""

import errno
from unittest.mock import Mock

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from lms_desktop.assessment.code_tests import CaseKind, CodeTest, CodeTestSuite
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.files import local_autosaves
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.programming.suites import save_suite
from lms_desktop.client.submissions import working_copies
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.submissions.submit import open_own_submission, prepare_submission, submit_files
from lms_desktop.client.workspaces import buffers
from lms_desktop.school.deadlines import DAY
from lms_desktop.system import filesystem
from lms_desktop.views.programming.task_view import ASSIGNMENT_DETAILS
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import sign_in
from tests.views.accessibility import find_accessibility_problems
from tests.views.forms import write
from tests.views.navigation import go, navigate, sign_out
from tests.views.sample_courses import publish


def open_editor(student, assignment):
    go(student, Route("assignment", assignment, item=ASSIGNMENT_DETAILS))
    student.press("workspace.edit")
    return student.find("code.text")


def type_lines(student, *lines):
    editor = student.find("code.text")
    editor.setFocus()
    editor.selectAll()
    for line in lines:
        QTest.keyClicks(editor, line)
        QTest.keyClick(editor, Qt.Key.Key_Return)


def on_disk(student):
    return {path.name: path.read_bytes() for path in student.page.workspace.folder.path.iterdir()}


@pytest.mark.slow
def test_a_student_writes_tests_and_submits_a_program_without_leaving_the_app(open_app, opened):
    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia)
    omar = zofia.run(sign_in(zofia.school, "omar"))
    suite = CodeTestSuite((CodeTest(CaseKind.OUTPUT, "Doubles", "21", "42", 100),))
    row = zofia.run(get_assignment(omar, assignment))
    zofia.run(save_suite(omar, suite, row.content, course=row.course, assignment=assignment))
    editor = open_editor(zofia, assignment)
    assert editor.hasFocus()

    type_lines(zofia, "n = int(input('Number: '))", "print(2 * m)")
    zofia.press_keys("Ctrl+R")
    zofia.type("run.input", "4")
    zofia.press_keys("Return")
    zofia.wait_for_text("stopped with an error")
    zofia.wait_until(lambda: editor.hasFocus() and editor.textCursor().blockNumber() == 1)
    assert find_accessibility_problems(zofia.page) == []
    zofia.press("code.ask")
    assert "Ask the tutor" in zofia.visible_text(zofia.page.tutor)
    assert editor.isVisible()

    type_lines(zofia, "print('go', flush=True)", "while True:", "pass")
    zofia.press("code.run", settle=False)
    output = zofia.find("run.output")
    zofia.wait_until(lambda: "go" in output.toPlainText())
    zofia.press("code.stop")
    assert "You stopped the program" in zofia.visible_text()

    type_lines(zofia, "print(2 * int(input()))")
    zofia.press_keys("Ctrl+T")
    zofia.wait_for_text("1 of 1 test")
    assert find_accessibility_problems(zofia.page) == []
    type_lines(zofia, "print(int(input()) * 2)")
    zofia.press("code.submit")
    zofia.wait_for_text("RECEIPT")
    zofia.lock()
    zofia.unlock("zofia")
    session = zofia.window.session
    (version,) = zofia.run(load_assignment_details(session, assignment=assignment)).versions
    stored = zofia.run(open_own_submission(session, version=version))
    assert {file.name: zofia.run(stored.read(file)) for file in stored.files} == {
        "main.py": b"print(int(input()) * 2)\n"
    }
    assert opened == []


@pytest.mark.slow
def test_the_last_keystroke_survives_a_lock_and_a_change_of_computer(open_app, tmp_path, monkeypatch):
    monkeypatch.setattr(buffers, "WRITE_DELAY_S", 3_600)
    (tmp_path / "main.py").write_bytes(b"# caf\xe9\r\nif a:\r\n\tb\r\n")
    (tmp_path / "data.txt").write_bytes(b"1\r2\n")
    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia, [tmp_path / "main.py", tmp_path / "data.txt"])
    QTest.keyClicks(open_editor(zofia, assignment), "#1")
    zofia.lock()
    zofia.unlock("zofia")
    QTest.keyClicks(zofia.find("code.text"), "2")
    sign_out(zofia)
    zofia = open_app("B").sign_in("zofia")
    open_editor(zofia, assignment)
    assert on_disk(zofia) == {"main.py": b"#12# caf\xe9\r\nif a:\r\n\tb\r\n", "data.txt": b"1\r2\n"}


def test_another_editors_changes_are_shown_or_kept_beside_hers(open_app, tmp_path, monkeypatch):
    zofia = open_app("A").sign_in("zofia")
    editor = open_editor(zofia, publish(zofia, [write(tmp_path / "main.py")]))
    path = zofia.page.workspace.folder.path / "main.py"
    type_lines(zofia, "first")
    zofia.wait_until(lambda: path.read_text() == "first\n")  # All that a power cut would leave.
    write(path, "outside")
    zofia.wait_until(lambda: editor.code == "outside")

    type_lines(zofia, "mine")
    write(path, "theirs")
    zofia.run(zofia.page.context.workspaces.flush())
    zofia.wait_for_text("changed in two places")
    assert sorted(on_disk(zofia).values()) == [b"mine\n", b"theirs"]
    zofia.run(zofia.page.source.show_file(zofia.page.workspace.conflicts[0]))
    zofia.choose_menu_item("code.more", "code.delete")
    zofia.wait_for_text("Deleted main")
    zofia.choose_menu_item("code.more", "code.new")
    zofia.type("new_file.name", "shapes")
    zofia.press("new_file.ok")
    zofia.wait_until_closed("new_file")
    assert on_disk(zofia) == {"main.py": b"mine\n", "shapes.py": b""}


def test_a_file_that_is_not_synced_is_never_called_saved(open_app, tmp_path):
    zofia = open_app("A").sign_in("zofia")
    open_editor(zofia, publish(zofia, [write(tmp_path / "main.py")]))
    workspace = zofia.page.workspace

    def synced_status():
        zofia.run(workspace.sync())
        zofia.wait_until(lambda: not workspace.is_syncing)
        zofia.page.on_files_edited()
        zofia.run(zofia.page.tasks.wait_for("reload"))
        return zofia.page.saving.text()

    type_lines(zofia, "mine")
    assert synced_status() == "Saved"
    (workspace.folder.path / "main.py").rename(workspace.folder.path / "main.py~")
    assert "deleted or renamed" in synced_status()
    zofia.run(zofia.page.source.show_file("main.py~"))  # Backup files stay out of the workspace.
    assert synced_status() == "Saved on this computer"


@pytest.mark.slow
def test_code_that_cannot_be_written_is_kept_and_never_called_saved(open_app, tmp_path, monkeypatch):
    def fail(*_arguments):
        raise OSError(errno.ENOSPC, "No space left on device")

    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia, [write(tmp_path / "main.py")])
    open_editor(zofia, assignment)
    with monkeypatch.context() as full_disk:
        full_disk.setattr(working_copies, "replace_file", fail)
        type_lines(zofia, "precious")
        zofia.wait_for_text("Not saved")
        assert open_editor(zofia, assignment).code == "precious\n"
        assert not zofia.run(zofia.window.shell.lesson_end._save_work())
        zofia.press("header.leave", settle=False)
        assert "main.py" in zofia.visible_text(zofia.dialog("reminder"))
        zofia.press("reminder.cancel")
        zofia.lock()
        zofia.run(zofia.window._sign_out_if_safe(zofia.window.shell))
        zofia.run(zofia.window.shell.lesson_end._sign_out_if_safe())
        assert not zofia.window.tasks.is_running("leave")
        zofia.unlock("zofia")
        assert zofia.find("code.text").code == "precious\n"
    assert zofia.run(zofia.window.shell.lesson_end._save_work())
    assert on_disk(zofia) == {"main.py": b"precious\n"}


@pytest.mark.slow
def test_code_that_cannot_be_written_outlasts_the_next_users_session(open_app, tmp_path, monkeypatch):
    def fail(*_arguments):
        raise OSError(errno.ENOSPC, "No space left on device")

    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia, [write(tmp_path / "main.py")])
    open_editor(zofia, assignment)
    with monkeypatch.context() as full_disk:
        full_disk.setattr(working_copies, "replace_file", fail)
        full_disk.setattr(local_autosaves, "filesystem", Mock(wraps=filesystem, write_atomically=fail))
        type_lines(zofia, "precious")
        zofia.wait_for_text("Not saved")
        zofia.window.switch_user()
        zofia.wait_until(lambda: zofia.window.sign_in_view.isVisible())
        sign_out(zofia.sign_in("mia"))
    zofia.sign_in("zofia")
    assert open_editor(zofia, assignment).code == "precious\n"
    assert on_disk(zofia) == {"main.py": b"precious\n"}
    assert zofia.run(zofia.window.session.local_autosaves.names("unwritten")) == []


def test_the_editor_opens_the_program_that_she_uploaded(open_app, tmp_path):
    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia, [write(tmp_path / "main.py")])
    session = zofia.window.session
    (tmp_path / "mine.py").write_text("print('from home')")
    prepared = zofia.run(prepare_submission(session, assignment=assignment, paths=[tmp_path / "mine.py"]))
    zofia.run(
        session.wait_for_outcome(
            zofia.run(submit_files(session, assignment=assignment, prepared=prepared)), ""
        )
    )
    assert open_editor(zofia, assignment).code == "print('from home')"


@pytest.mark.slow
def test_a_student_is_told_before_she_replaces_on_time_work_with_late_work(open_app, tmp_path, monkeypatch):
    warning = "New submissions will be marked late"
    (tmp_path / "main.py").write_text("print(1)\n")
    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia, [tmp_path / "main.py"])
    open_editor(zofia, assignment)
    type_lines(zofia, "print(2)")
    assert warning not in zofia.visible_text()
    zofia.press("code.submit")
    zofia.wait_for_text("RECEIPT")
    assert warning not in zofia.visible_text()

    async def after_the_due_date(_session):
        return now_ms() + 6 * DAY

    monkeypatch.setattr(type(zofia.window.session), "now_ms", after_the_due_date)
    zofia.press("nav.student")
    navigate(zofia, "assignment", assignment)
    assert zofia.find("workspace.submit").isVisible()
    assert zofia.visible_text().count(warning) == 1
    zofia.press("workspace.edit")
    assert zofia.find("code.submit").isVisible()
    assert warning in zofia.visible_text()
