"""Run in the editor: which program it runs, what it says about errors, and the files that it saves."""

from tests.support.courses.runs import APPEND
from tests.support.courses.workspaces import contents, write
from tests.views.accessibility import find_accessibility_problems
from tests.views.navigation import navigate, sign_out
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


def test_scores_of_a_run_that_signing_out_ends_are_on_the_next_computer(open_app, tmp_path):
    student = open_program(open_app, tmp_path, {"main.py": f"{APPEND}input()\n"})
    assignment = student.page.workspace.row.assignment
    student.press("code.run", settle=False)
    student.wait_for_text("waiting for input")
    sign_out(student)
    student = open_app("B").sign_in("zofia")
    navigate(student, "code", assignment)
    assert contents(student.page.workspace)["scores.txt"] == "7 "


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
    student.lock()
    student.unlock("zofia")
    button = student.find("code.run")
    assert (student.page.source.name, button.text().strip()) == ("sums.py", "Run main.py")
    assert "NameError" in run(student)
    choose_file(student, "sums.py")
    student.wait_until(lambda: button.text().strip() == "Run sums.py")
    assert run(student) == ""


def test_search_and_zoom_follow_the_file_that_is_shown(open_app, tmp_path):
    student = open_program(
        open_app, tmp_path, {"main.py": "total = 1\nprint(total)\n", "sums.py": "a = 1\ntotal = 2\n"}
    )
    source = student.page.source
    usual = source.editor.font().pointSizeF()
    student.press_keys("Ctrl+=")
    student.press("code.larger")
    student.press_keys("Ctrl+F")
    student.type("code.find.words", "total")
    student.press_keys("Return")
    student.press_keys("Escape")
    assert source.editor.hasFocus()
    assert (source.editor.textCursor().blockNumber(), source.editor.textCursor().selectedText()) == (
        1,
        "total",
    )
    choose_file(student, "sums.py")
    student.press("code.find")
    assert (source.editor.textCursor().blockNumber(), source.editor.textCursor().selectedText()) == (
        1,
        "total",
    )
    assert source.editor.font().pointSizeF() == student.find("run.output").font().pointSizeF() == usual + 2
    assert find_accessibility_problems(student.page) == []
    student.press_keys("Ctrl+0")
    assert source.editor.font().pointSizeF() == usual
