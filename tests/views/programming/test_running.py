"""Run in the editor: which program it runs, what it says about errors, and the files that it saves."""

from tests.support.courses.runs import APPEND
from tests.support.courses.workspaces import contents, write
from tests.views.accessibility import find_accessibility_problems
from tests.views.navigation import navigate
from tests.views.sample_courses import publish


def open_program(open_app, folder, files):
    student = open_app("A").sign_in("zofia")
    assignment = publish(student, write(folder / "starter", files))
    navigate(student, "code", assignment)
    return student


def run(student):
    stop = student.find("code.stop")
    student.press("code.run", settle=False)
    student.wait_until(lambda: not stop.isEnabled())
    student.settle()
    return student.find("run.output").toPlainText()


def choose_file(student, name):
    student.find("code.file").textActivated.emit(name)
    student.wait_until(lambda: student.page.source.name == name)


def test_written_files_are_named_shown_and_undone(open_app, tmp_path):
    student = open_program(open_app, tmp_path, {"main.py": APPEND})
    workspace = student.page.workspace
    assert run(student).split() == ["7"]
    assert student.find("code.run_files").text() == "Saved scores.txt."
    assert student.find("code.file").findText("scores.txt") >= 0
    choose_file(student, "scores.txt")
    assert run(student).split() == ["7", "7"]
    assert student.page.source.editor.code == "7 7 "
    assert find_accessibility_problems(student.page) == []
    student.press("code.undo_run")
    assert student.page.source.editor.code == "7 "
    student.press("code.undo_run")
    assert student.page.source.name == "main.py"
    assert list(contents(workspace)) == ["main.py"]

    student.page.source.editor.appendPlainText("input()")
    student.press("code.run", settle=False)
    student.wait_for_text("waiting for input")
    navigate(student, "assignment", workspace.row.assignment)
    student.wait_until(lambda: contents(workspace).get("scores.txt") == "7 ")


def test_run_keeps_its_program_when_an_error_opens_a_module(open_app, tmp_path):
    files = {
        "main.py": "from sums import double\nprint(double(21))\n",
        "sums.py": "def double(n):\n    return n * two\n",
    }
    student = open_program(open_app, tmp_path, files)
    button = student.find("code.run")
    assert run(student).endswith(
        "is not defined\nA name is used before it has a value. Check its spelling and where you define it."
    )
    student.wait_until(lambda: student.page.source.name == "sums.py")
    assert button.text().strip() == "Run main.py"
    assert "NameError" in run(student)
    choose_file(student, "sums.py")
    student.wait_until(lambda: button.text().strip() == "Run sums.py")
    assert run(student) == ""
