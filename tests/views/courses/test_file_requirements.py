"""File requirements and starter files, as instructors, students and graders see them."""

from pathlib import Path

import pytest
from PIL import Image
from PySide6.QtWidgets import QFileDialog

from lms_desktop.client.courses import course as courses_api
from lms_desktop.school.courses.courses import Course
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.screen.page import Route
from lms_desktop.views.widgets.dialogs import set_default_folder
from tests.views.actor import Actor
from tests.views.course_page import add_item
from tests.views.coursework.pages import choose_submission_type, switch_to


def new_course(omar: Actor) -> int:
    """Create a course with Zofia enrolled, open its page and return its id."""
    session = omar.window.session
    course_id = omar.run(courses_api.create_course(session, Course("Scratch club", "S-1", ""))).record_id
    available = omar.run(courses_api.list_students(session, course=course_id))
    students = tuple(student.person for student in available if student.username == "zofia")
    omar.run(courses_api.enrol(session, course=course_id, students=students))
    omar.window.shell.navigate(Route("course", course_id, "Scratch club"))
    omar.settle()
    return course_id


@pytest.mark.slow
def test_student_is_warned_of_missing_files_but_can_submit(open_app, tmp_path: Path) -> None:
    omar: Actor = open_app("C").sign_in("omar")
    new_course(omar)
    add_item(omar, "Assignment")
    omar.type("coursework.title", "Dancing cat")
    switch_to(omar, Tab.SETTINGS)
    for kind in (0, 3):  # Scratch project, image
        omar.choose_menu_item("coursework.requirements.add", f"coursework.requirements.add.{kind}")
    omar.find("coursework.requirements.size").setCurrentIndex(3)
    omar.wait_for_text("Submissions from 1 student may use up to 200.0 MB on each storage computer.")
    omar.press("coursework.ok", settle=False)
    omar.settle()
    row = omar.page.work.row

    Image.new("L", (1, 1)).save(tmp_path / "cat.png")
    (tmp_path / "notes.txt").write_bytes(b"12345")
    zofia: Actor = open_app("B").sign_in("zofia")
    zofia.window.shell.navigate(Route("assignment", row.assignment))
    zofia.settle()
    zofia.wait_for_text("Required files: Scratch project (.sb3), Image")
    zofia.page.submit_panel.selection.add_files([tmp_path / "cat.png", tmp_path / "notes.txt"])
    zofia.wait_for_text("Missing: Scratch project (.sb3). In Scratch, choose “File”")
    assert "Additional files: notes.txt" in zofia.visible_text()
    zofia.press("submission.submit", settle=False)
    zofia.wait_until(lambda: zofia.page._details.current_version)

    omar.window.shell.navigate(Route("grading", row.assignment))
    omar.settle()
    omar.wait_for_text("Missing: Scratch project (.sb3).")
    omar.window.shell.navigate(Route("gradebook", row.course))
    omar.settle()
    (line,) = omar.page.table.rows.rows
    assert [cell.missing_files[0].names for cell in line.cells[:-1]] == [("*.sb3",)]


def test_workspace_is_exported_to_chosen_folder_without_overwriting(open_app, tmp_path: Path) -> None:
    starters, usb_drive = tmp_path / "starters", tmp_path / "stick"
    for folder in (starters, usb_drive):
        folder.mkdir()
    for name in ("loops.py", "task.txt"):
        (starters / name).write_text("# Your turn")
    omar: Actor = open_app("C").sign_in("omar")
    new_course(omar)
    add_item(omar, "Assignment")
    omar.type("coursework.title", "Loops: 1/2")
    omar.find("coursework.file").add_paths((starters / "loops.py", starters / "task.txt"))
    choose_submission_type(omar, "Files")
    omar.press("coursework.ok", settle=False)
    omar.settle()
    row = omar.page.work.row

    zofia: Actor = open_app("B").sign_in("zofia")
    zofia.window.shell.navigate(Route("assignment", row.assignment))
    zofia.settle()
    first, second = usb_drive / "Loops_ 1_2", usb_drive / "Loops_ 1_2 (2)"
    for folder in (first, second):
        zofia.choose_menu_item("workspace.more", "workspace.export")
        zofia.choose_file(usb_drive)
        zofia.wait_for_text(f"Exported to “{folder.name}”")
        (first / "loops.py").write_text("print('mine')")
    assert (first / "loops.py").read_text() == "print('mine')"
    assert (second / "loops.py").read_text() == "# Your turn"
    zofia.press("nav.grades")
    set_default_folder(zofia.window, tmp_path)
    zofia.window.shell.navigate(Route("assignment", row.assignment))
    zofia.settle()
    zofia.press("submission.resubmit")
    zofia.press("submission.drop.choose", settle=False)
    (chooser,) = (dialog for dialog in zofia.window.findChildren(QFileDialog) if dialog.isVisible())
    assert Path(chooser.directory().path()) == zofia.page.workspace_panel.workspace.folder.path
    chooser.reject()
    zofia.press("workspace.submit")
    zofia.wait_for_text("Unchanged starter files: loops.py")
    assert zofia.window.focusWidget() is zofia.page.submit_panel.selection.review.start_over_button
    zofia.page.submit_panel.selection.start_over()
    zofia.choose_menu_item("workspace.more", "workspace.import")
    zofia.choose_file(first)
    zofia.wait_for_text("Imported: loops.py")
    zofia.page.submit_panel.selection.add_files(
        [zofia.page.workspace_panel.workspace.folder.path / "loops.py"]
    )
    zofia.window.activateWindow()
    zofia.wait_until(lambda: zofia.window.focusWidget() is zofia.page.submit_panel.submit_button)
    assert "Unchanged starter files" not in zofia.visible_text()


def test_restricted_assignment_excludes_other_files(open_app, tmp_path: Path) -> None:
    omar: Actor = open_app("C").sign_in("omar")
    new_course(omar)
    add_item(omar, "Assignment")
    omar.type("coursework.title", "Loops")
    switch_to(omar, Tab.SETTINGS)
    omar.type("coursework.requirements", "essay")
    omar.wait_for_text("exactly this name and no extension: essay")
    omar.type("coursework.requirements", "../essay")
    omar.press("coursework.requirements.only", settle=False)
    omar.press("coursework.ok", settle=False)
    omar.wait_for_text("“../essay” is not a valid file name.")
    omar.type("coursework.requirements", "loops.py")
    omar.press("coursework.ok", settle=False)
    omar.settle()
    row = omar.page.work.row

    for name in ("loops.py", "notes.txt"):
        (tmp_path / name).write_bytes(b"12345")
    zofia: Actor = open_app("B").sign_in("zofia")
    zofia.window.shell.navigate(Route("assignment", row.assignment))
    zofia.press("code.details")
    zofia.page.submit_panel.selection.add_files([tmp_path / "notes.txt"])
    zofia.wait_for_text("This file is not allowed for this assignment (notes.txt). Allowed files: loops.py.")
    zofia.page.submit_panel.selection.add_files([tmp_path])
    zofia.wait_for_text("All required files are included")
    assert [entry.file.name for entry in zofia.page.submit_panel.selection.prepared.files] == [
        f"{tmp_path.name}/loops.py"
    ]
