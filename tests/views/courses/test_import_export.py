"""Importing and exporting a course from its page."""

import zipfile
from pathlib import Path

from lms_desktop.client.courses.course import create_course
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.school.courses.courses import Course
from lms_desktop.views.screen.page import Route
from tests.support.files.course_exports import DUE_S, moodle_course, pack
from tests.views.accessibility import find_label_problems
from tests.views.course_page import trigger_menu_item


def test_a_folders_files_are_drafts_unless_they_are_selected(open_app, tmp_path: Path) -> None:
    omar = open_app("A").sign_in("omar")
    session = omar.window.session
    course = omar.run(create_course(session, Course("Química", "QUI", ""))).record_id
    omar.window.shell.navigate(Route("course", course))
    omar.wait_for_text("Import a textbook")
    omar.press("course.setup.import")
    files = {"Gases/Apuntes.md": "x", "Gabarito.md": "x = 4"}
    omar.dialog("course_import").read(pack(tmp_path / "curso", files))
    omar.wait_for_text("Files shown: 2. Selected for students: 0.")
    assert omar.find("course_import.ok").isEnabled()
    omar.type("course_import.picker.search", "apuntes")
    omar.press("course_import.picker.all", settle=False)
    omar.press("course_import.ok", settle=False)
    omar.wait_for_text("Items for students: 1.")
    omar.press("course_import.ok", settle=False)
    omar.wait_until_closed("course_import")
    published = {item.title: bool(item.record) for item in omar.run(load_plan(session, course)).items}
    assert published == {"Gases": True, "Apuntes": True, "Gabarito": False}
    omar.settle()
    assert omar.find("course.setup.import").isEnabled(), "more can be imported"


def test_a_backup_is_previewed_imported_and_exported(open_app, tmp_path: Path) -> None:
    omar = open_app("A").sign_in("omar")
    session = omar.window.session
    course = omar.run(create_course(session, Course("Biology", "BIO", ""))).record_id
    omar.window.shell.navigate(Route("course", course))
    omar.settle()
    omar.press("course.setup.import")
    dialog = omar.dialog("course_import")
    (tmp_path / "wrong.mbz").write_text("Please sign in")
    omar.press("course_import.file.choose")
    omar.choose_file(tmp_path / "wrong.mbz")
    omar.wait_until(lambda: "not a course export" in dialog.error_banner.text())
    omar.press("course_import.file.choose")
    omar.choose_file(pack(tmp_path / "biology.mbz", moodle_course().finish()))
    omar.wait_for_text("Items for students: 5. Drafts, which only instructors see: 3.")
    assert find_label_problems(dialog) == []
    assert not omar.run(load_plan(session, course)).items

    due = omar.find("course_import.due")
    due.setDate(due.date().addDays(7))
    omar.press("course_import.ok", settle=False)
    omar.wait_until_closed("course_import")
    items = {item.title: item for item in omar.run(load_plan(session, course)).items}
    assert items["Lab report"].due == (DUE_S + 7 * 86_400) * 1000
    omar.wait_until(lambda: not any(session.private_dir.iterdir()))

    trigger_menu_item(omar, "course.more", "Export")
    omar.choose_file(tmp_path / "out.imscc")
    omar.wait_for_text("Exported to out.imscc")
    omar.press("course_export.ok")
    assert zipfile.Path(tmp_path / "out.imscc", "imsmanifest.xml").exists()
