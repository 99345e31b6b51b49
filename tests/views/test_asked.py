"""An assignment that asks for files, in windows: set by clicks, told to its student, seen by the grader."""

from pathlib import Path

from PIL import Image
from PySide6.QtGui import QDesktopServices
from PySide6.QtWidgets import QFileDialog

from lms_desktop.client.courses import course as courses_api
from lms_desktop.school.courses import Course
from lms_desktop.views.screen.page import Place
from lms_desktop.views.widgets.dialogs import begin_in
from tests.views.actor import Actor
from tests.views.test_own_work import Viewer


def new_course(omar: Actor) -> int:
    """A course of Omar's with Zofia in it, on his screen."""
    session = omar.window.session
    made = omar.run(courses_api.create_course(session, Course("Scratch club", "S-1", ""))).made
    free = omar.run(courses_api.candidates(session, course=made))
    students = tuple(one.person for one in free if one.login == "zofia")
    omar.run(courses_api.enrol(session, course=made, students=students))
    omar.window.shell.go(Place("course", made, "Scratch club"))
    omar.settle()
    return made


def test_a_student_is_told_what_is_missing_and_may_hand_in_all_the_same(seat, tmp_path: Path) -> None:
    omar: Actor = seat("C").sign_in("omar")
    new_course(omar)
    omar.press("course.add_assignment", settle=False)
    omar.type("assignment_dialog.title", "Dancing cat")
    for kind in (0, 3):  # a Scratch project, a picture
        omar.choose("assignment_dialog.asked.add", f"assignment_dialog.asked.add.{kind}")
    omar.find("assignment_dialog.asked.size").setCurrentIndex(3)
    omar.reads("The course of 1 student needs up to 200.0 MB on each keeper.")
    omar.press("assignment_dialog.ok", settle=False)
    omar.closed("assignment_dialog")
    omar.waits(lambda: omar.page.shown.assignments)
    (row,) = omar.page.shown.assignments

    Image.new("L", (1, 1)).save(tmp_path / "cat.png")
    (tmp_path / "notes.txt").write_bytes(b"12345")
    zofia: Actor = seat("B").sign_in("zofia")
    zofia.window.shell.go(Place("assignment", row.assignment))
    zofia.settle()
    zofia.reads("Asked for: Scratch project (.sb3), Picture")
    zofia.page.hand_in.take([tmp_path / "cat.png", tmp_path / "notes.txt"])
    zofia.reads("Missing: Scratch project (.sb3). In Scratch, choose “File”")
    assert "Not asked for, and handed in too: notes.txt" in zofia.texts()
    zofia.press("handin.submit", settle=False)
    zofia.waits(lambda: zofia.page._page.standing)

    omar.window.shell.go(Place("grading", row.assignment))
    omar.settle()
    omar.reads("Missing: Scratch project (.sb3).")
    omar.window.shell.go(Place("gradebook", row.course))
    omar.settle()
    (line,) = omar.page.table.rows.rows
    assert [cell.lacking[0].names for cell in line.cells] == [("*.sb3",)]


def test_a_copy_to_work_on_lies_where_the_student_says_and_is_never_written_over(
    seat, tmp_path: Path
) -> None:
    starters, stick = tmp_path / "starters", tmp_path / "stick"
    for folder in (starters, stick):
        folder.mkdir()
    for name in ("loops.py", "task.txt"):
        (starters / name).write_text("# Your turn")
    omar: Actor = seat("C").sign_in("omar")
    new_course(omar)
    omar.press("course.add_assignment", settle=False)
    omar.type("assignment_dialog.title", "Loops: 1/2")
    omar.find("assignment_dialog.file").take((starters / "loops.py", starters / "task.txt"))
    omar.press("assignment_dialog.ok", settle=False)
    omar.closed("assignment_dialog")
    omar.waits(lambda: omar.page.shown.assignments)
    (row,) = omar.page.shown.assignments

    zofia: Actor = seat("B").sign_in("zofia")
    zofia.window.shell.go(Place("assignment", row.assignment))
    zofia.settle()
    viewer = Viewer()
    QDesktopServices.setUrlHandler("file", viewer, "take")
    try:
        for count in (1, 2):
            zofia.press("assignment.copy", settle=False)
            zofia.choose_file(stick)
            zofia.waits(lambda count=count: len(viewer.opened) == count)
            (stick / "Loops_ 1_2" / "loops.py").write_text("print('mine')")
    finally:
        QDesktopServices.unsetUrlHandler("file")
    first, second = (Path(url.toLocalFile()) for url in viewer.opened)
    assert (first, second) == (stick / "Loops_ 1_2", stick / "Loops_ 1_2 (2)")
    assert (first / "loops.py").read_text() == "print('mine')"
    assert (second / "loops.py").read_text() == "# Your turn"
    zofia.press("nav.mywork")
    begin_in(tmp_path)
    zofia.window.shell.go(Place("assignment", row.assignment))
    zofia.settle()
    zofia.press("handin.drop.choose", settle=False)
    (chooser,) = (each for each in zofia.window.findChildren(QFileDialog) if each.isVisible())
    assert Path(chooser.directory().path()) == second
    chooser.reject()
    zofia.page.hand_in.take([second / "loops.py"])
    zofia.reads("Still as it was given to you: loops.py")
    assert zofia.window.focusWidget() is zofia.page.hand_in._other
    zofia.page.hand_in.start_over()
    zofia.page.hand_in.take([first / "loops.py"])
    zofia.waits(lambda: zofia.window.focusWidget() is zofia.page.hand_in.submit)
    assert "Still as it was given" not in zofia.texts()


def test_where_nothing_else_is_taken_other_files_are_left_out(seat, tmp_path: Path) -> None:
    omar: Actor = seat("C").sign_in("omar")
    new_course(omar)
    omar.press("course.add_assignment", settle=False)
    omar.type("assignment_dialog.title", "Loops")
    omar.type("assignment_dialog.asked", "essay")
    omar.reads("exactly this name and no extension: essay")
    omar.type("assignment_dialog.asked", "../essay")
    omar.press("assignment_dialog.asked.only", settle=False)
    omar.press("assignment_dialog.ok", settle=False)
    omar.reads("“../essay” is not a valid file name.")
    omar.type("assignment_dialog.asked", "loops.py")
    omar.press("assignment_dialog.ok", settle=False)
    omar.closed("assignment_dialog")
    omar.waits(lambda: omar.page.shown.assignments)
    (row,) = omar.page.shown.assignments

    for name in ("loops.py", "notes.txt"):
        (tmp_path / name).write_bytes(b"12345")
    zofia: Actor = seat("B").sign_in("zofia")
    zofia.window.shell.go(Place("assignment", row.assignment))
    zofia.settle()
    zofia.page.hand_in.take([tmp_path / "notes.txt"])
    zofia.reads("This file is not asked for (notes.txt). Choose: loops.py.")
    zofia.page.hand_in.take([tmp_path])
    zofia.reads("All that is asked for is there")
    assert [each.file.name for each in zofia.page.hand_in._checked.files] == [f"{tmp_path.name}/loops.py"]
