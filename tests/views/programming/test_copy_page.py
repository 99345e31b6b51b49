"""The editor on a temporary copy: where it opens, what it projects, and what it leaves behind."""

import gc
import tempfile
from pathlib import Path

import pytest
from PySide6.QtCore import QUrl
from PySide6.QtWidgets import QPushButton, QTableView

from lms_desktop.assessment.code_tests import CodeTestSuite
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.courses.drafts import publish
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.rubrics.rubrics import set_names_hidden
from lms_desktop.client.programming.copies import choose_nameless_paths
from lms_desktop.client.programming.projects import TemporaryCopy
from lms_desktop.client.submissions.run_marks import content_mark
from lms_desktop.client.tutor.tutor_settings import list_settings, update_setting
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.demo.content.programming import STARTER, publish_programming
from lms_desktop.school.courses.assignments import RequiredFile
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.tutor.tutor import TutorMode
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import submit_file
from tests.views.accessibility import find_accessibility_problems
from tests.views.actor import Actor
from tests.views.forms import write
from tests.views.grading_page import GradingScenario, grader, intervals, scenario, school
from tests.views.navigation import go

__all__ = ["grader", "intervals", "scenario", "school"]


@pytest.fixture
def assignment(scenario: GradingScenario, run) -> int:
    room = scenario.classroom
    return run(publish_programming(room.instructor, room.course, NO_DUE_DATE))


def replace_code(actor: Actor, code: str) -> None:
    editor = actor.find("code.text")
    editor.selectAll()
    editor.insertPlainText(code)


def list_files(actor: Actor) -> list[str]:
    chooser = actor.find("code.file")
    return list(map(chooser.itemText, range(chooser.count())))


def count_copies() -> int:
    gc.collect()
    return sum(type(each) is TemporaryCopy for each in gc.get_objects())


def files_holding(text: str, *roots: Path) -> list[Path]:
    paths = (path for root in roots for path in root.rglob("*") if path.is_file())
    return [path for path in paths if text.encode() in path.read_bytes()]


def test_a_teacher_runs_saved_work_and_projects_it_without_name_or_hidden_tests(
    request, run, scenario, assignment: int, tmp_path: Path, monkeypatch
) -> None:
    (scratch := tmp_path / "scratch").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(scratch))
    mia = scenario.classroom.students[0]
    workspace = Workspace(mia, run(get_assignment(mia, assignment)))
    run(workspace.open())
    outside = write(tmp_path / "grades.txt", "the teacher's")
    hostile = f"""import contextlib, os
for path in ({str(outside)!r}, {str(workspace.folder.path / "main.py")!r}, "../stolen", "../../stolen"):
    with contextlib.suppress(OSError):
        open(path, "w").write("owned")
os.remove("data.txt")
print("ran")
"""
    own = {"main.py": hostile, "data.txt": "1", "mia notes.txt": "2"}
    for name, text in own.items():
        write(workspace.folder.path / name, text)
    run(workspace.sync(checkpoint=True))

    grader = request.getfixturevalue("grader")  # only now, because a window encrypts other people's folders
    go(grader, Route("live", scenario.classroom.course, item=assignment))
    tiles = grader.page.tiles
    tiles.opened.emit(next(tile for tile in tiles.tiles if "Mia" in tile.name))
    grader.press("saved_work.run")
    grader.wait_for_text("The program finished")
    assert "ran" in grader.find("run.output").toPlainText()
    assert mia.person.name in grader.visible_text()
    assert "not kept" in grader.visible_text()
    replace_code(grader, "print('corrected by the teacher')")
    grader.press("code.test")
    grader.wait_for_text("0 of 5 tests passed")

    size = grader.find("code.text").fontInfo().pixelSize()
    grader.find("code.project").setFocus()
    grader.press("code.project")
    assert grader.window.focusWidget() is grader.find("code.text")
    assert grader.find("code.text").fontInfo().pixelSize() >= 1.5 * size
    names = list_files(grader)
    assert "mia" not in f"{grader.window.windowTitle()} {names}".lower()
    assert mia.person.name not in grader.visible_text()
    assert "of 5" not in grader.visible_text()
    assert not grader.page.findChild(QTableView, "tests.results").model().rowCount()
    grader.press("code.test")
    grader.wait_for_text("0 of 3 tests passed")
    grader.press("code.project")
    assert mia.person.name in grader.visible_text()

    grader.lock()
    grader.wait_until(lambda: count_copies() == 0)
    grader.unlock("omar")
    assert grader.find("code.text").code == hostile
    assert find_accessibility_problems(grader.page) == []
    assert files_holding("corrected by the teacher", scratch, grader.window.user_data) == []
    assert list(scratch.rglob("stolen")) == []
    assert outside.read_text() == "the teacher's"
    assert list_files(grader) == ["data.txt", "main.py", "… notes.txt"]


def test_a_tile_shows_and_runs_the_program_that_she_changed_last(request, run, scenario, assignment) -> None:
    mia = scenario.classroom.students[0]
    workspace = Workspace(mia, run(get_assignment(mia, assignment)))
    run(workspace.open())
    write(workspace.folder.path / "game.py", "print('her game')")
    run(workspace.sync())
    run(workspace.expect_run_files({"best.txt": content_mark("best.txt", b"1")}))
    write(workspace.folder.path / "best.txt", "1")
    run(workspace.sync(checkpoint=True))

    grader = request.getfixturevalue("grader")
    go(grader, Route("live", scenario.classroom.course, item=assignment))
    tiles = grader.page.tiles
    tiles.opened.emit(next(tile for tile in tiles.tiles if "Mia" in tile.name))
    assert grader.find("saved_work.files").currentText() == "game.py"
    grader.press("saved_work.run")
    grader.wait_for_text("The program finished")
    assert grader.find("run.output").toPlainText() == "her game\n"


def test_anonymous_grading_stays_anonymous_and_back_returns_to_the_student(
    grader: Actor, scenario, assignment: int, tmp_path: Path
) -> None:
    first, second = scenario.classroom.students[:2]
    grader.run(submit_file(first, assignment, write(tmp_path / "main.py", "pass")))
    username = second.person.username
    grader.run(submit_file(second, assignment, write(tmp_path / f"{username}_search.py", "1 / 0")))
    grader.run(set_names_hidden(grader.page.session, assignment, is_hidden=True))
    go(grader, Route("grading", assignment, item=first.person.number))
    grader.page.list.select(second.person.number)
    grader.press("grading.run")
    grader.wait_for_text("stopped with an error")
    output = grader.find("run.output").toPlainText()
    assert "_search.py" in output
    assert (
        username not in f"{output} {grader.visible_text()} {grader.find('code.file').currentText()}".lower()
    )
    # The tutor would store the student's code in the teacher's conversation.
    assert not grader.page.findChild(QPushButton, "code.ask").isVisible()
    replace_code(grader, "mended")
    grader.press("header.back")
    assert grader.page.list.selected_row().student == second.person.number
    grader.press("grading.run")
    assert grader.find("code.text").code == "1 / 0"

    grader.press("header.back")
    grader.press("grading.criterion.1.autograde")
    grader.wait_for_text("Submissions scored")
    work = grader.run(load_grading_list(grader.page.session, assignment=assignment))
    assert any(row.latest_grade for row in work.rows)


def test_a_program_keeps_the_file_names_that_it_needs() -> None:
    files = {
        "main.py": b"import rose\nopen('max/data.txt')",
        "rose.py": b"",
        "max/data.txt": b"",
        "max 1.txt": b"",
        "rose 1.txt": b"",
    }
    paths = choose_nameless_paths(files, CodeTestSuite(), frozenset({"max", "rose"}))
    assert [old for old, new in paths.items() if old != new] == ["max 1.txt", "rose 1.txt"]
    assert len(set(paths.values())) == len(files)


def test_view_as_student_opens_the_editor_with_only_the_visible_tests(grader: Actor, assignment: int) -> None:
    go(grader, Route("assignment_preview", assignment))
    assert grader.find("code.text").code == STARTER
    assert (len(grader.page.results.suite.cases), grader.page.results.suite.has_tests) == (3, True)
    grader.press("code.details")
    assert "Student view" in grader.visible_text()
    grader.press("assignment.try")
    grader.find("code.text")


def test_a_python_assignment_opens_in_the_editor_until_it_is_submitted(open_app, assignment: int) -> None:
    mia = open_app("A").sign_in("mia")
    go(mia, Route("assignment", assignment))
    assert mia.find("code.text").code == STARTER
    assert "how many tests you pass" in mia.visible_text()
    mia.press("header.back")
    assert mia.page.objectName() == "page.student"
    go(mia, Route("assignment", assignment))
    replace_code(mia, "print(1)")
    mia.press("code.details")
    buttons = [each.text().strip() for each in mia.page.findChildren(QPushButton) if each.isVisible()]
    assert {"Open folder", "Submit program"} <= set(buttons)
    assert any("Upload files" in text.replace("&", "") for text in buttons)
    assert "workspace" not in f"{mia.visible_text()} {buttons}".lower()
    mia.press("workspace.edit")
    mia.press("code.submit")
    mia.wait_for_text("RECEIPT")
    go(mia, Route("student"))
    go(mia, Route("assignment", assignment))
    mia.wait_for_text("RECEIPT")


def test_try_it_opens_a_pages_examples_and_keeps_her_typing_until_the_lock(open_app, scenario, run) -> None:
    room = scenario.classroom
    blocks = (("python", "print(6 * 7)"), ("sql", "select 1"), ("python", ">>> 1"), ("py", "print('<b>')"))
    text = "Loops repeat.\n\n" + "\n\n".join(f"```{language}\n{code}\n```" for language, code in blocks)
    content = Material("Loops", text=text)
    page = run(publish(room.instructor, course=room.course, content=content)).record_id
    mia = open_app("A").sign_in("mia")

    def try_it(view: str, name: str) -> str:
        assert mia.find(view).toPlainText().count("Try it") == 2
        mia.find(view).anchorClicked.emit(QUrl(name))
        mia.settle()
        return mia.find("code.text").code

    go(mia, Route("material", page, item=room.course))
    assert try_it("page.rich", "example2.py") == "print('<b>')\n"
    assert "Loops repeat." in mia.find("code.page.rich").toPlainText()
    assert try_it("code.page.rich", "example1.py") == "print(6 * 7)\n"
    replace_code(mia, "print(6 * 8)")
    mia.press("code.run")
    mia.wait_for_text("The program finished")
    assert mia.find("run.output").toPlainText().strip() == "48"
    assert find_accessibility_problems(mia.page) == []
    mia.press("header.back")
    assert try_it("page.rich", "example1.py") == "print(6 * 8)"
    mia.choose_menu_item("code.more", "code.restart")
    mia.settle()
    assert mia.find("code.text").code == "print(6 * 7)\n"
    replace_code(mia, "secret")
    mia.lock()
    mia.unlock("mia")
    assert mia.find("code.text").code == "print(6 * 7)\n"


def test_a_teacher_types_a_program_for_the_class_and_adds_one_to_the_course(grader: Actor, scenario) -> None:
    course = scenario.classroom.course
    go(grader, Route("live", course))
    grader.window.toggle_projector()
    grader.choose_menu_item("live.more", "live.editor")
    replace_code(grader, "print('hello')")
    grader.press("header.back")
    grader.choose_menu_item("live.more", "live.editor")
    assert grader.find("code.text").code == "print('hello')"
    grader.press("code.project")

    go(grader, Route("course", course))
    menu = grader.find("course.add").menu()
    menu.aboutToShow.emit()
    next(action for action in menu.actions() if action.text() == "Python program").trigger()
    grader.settle()
    assert grader.page.editor._settings.asks_for_program
    assert grader.page.work.content.required_files == (RequiredFile(("*.py",)),)


def test_the_tutor_beside_the_code_obeys_the_assignments_setting(open_app, scenario, assignment, run) -> None:
    room = scenario.classroom
    settings = run(list_settings(room.instructor, course=room.course))
    setting = next(each for each in settings if each.assignment == assignment)
    run(update_setting(room.instructor, setting=setting, mode=TutorMode.OFF))
    mia = open_app("A").sign_in("mia")
    go(mia, Route("code", assignment))
    replace_code(mia, "print(total)")
    mia.press("code.run")
    mia.press("code.ask")
    mia.wait_for_text("The tutor is turned off.")
    assert "NameError" in mia.find("ask.attachment").toPlainText()  # ready for Ask the instructor
    assert not mia.page.context.tutor_chats[room.course, assignment].states
    assert find_accessibility_problems(mia.page) == []
