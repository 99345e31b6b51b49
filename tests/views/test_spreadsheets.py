"""Staff correct how their own spreadsheets are read."""

import re
import zipfile
from pathlib import Path

import openpyxl
from PySide6.QtCore import QPoint, Qt
from PySide6.QtGui import QGuiApplication
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication

from lms_desktop.client.cohorts.cohorts import load_cohorts
from lms_desktop.client.courses.course import add_assignment
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.views.grading.grade_import import GradeImportDialog
from lms_desktop.views.screen.page import Route
from tests.documents.office_files import zipped
from tests.support.files.workbooks import write_workbook
from tests.views.accessibility import find_label_problems
from tests.views.gradebook_page import mia, omar, select
from tests.views.sheets import HEADING_BOX, ROW_BOX, choose_role, click_box

__all__ = ["omar"]

MARKS = ["No|Name|CAT 1|CAT 2", "1|DEMIR Yusuf|4|7", "2|LARSON Mia|5|9", "|Average|4.5|8"]


def test_a_teacher_pastes_and_imports_her_own_marks(omar, tmp_path: Path) -> None:
    column = select(omar, "Participation")
    QGuiApplication.clipboard().setText("\n".join(MARKS).replace("|", "\t"))
    omar.press_keys("Ctrl+V")
    omar.wait_for_text("Choose the column that holds the grades.")
    assert not omar.find("paste_grades.ok").isEnabled()
    choose_role(omar, "paste_grades", 3, "Participation")
    omar.wait_for_text("Enter what the marks in “CAT 2” are out of.")
    assert not omar.find("paste_grades.ok").isEnabled()
    QTest.keyClicks(omar.find("paste_grades.out_of.3"), "10")
    omar.wait_for_text("Grades to change: 1. Skipped because of a problem: 2.")
    omar.find("paste_grades.cells").selectRow(2)
    QTest.keyClick(omar.find("paste_grades.student"), Qt.Key.Key_M)
    omar.wait_for_text("Grades to change: 2.")
    assert find_label_problems(omar.dialog("paste_grades")) == []
    omar.press("paste_grades.ok")
    omar.wait_until(lambda: mia(omar).cells[column].latest.points == 900)

    item = omar.page.table.rows.book.columns[0]
    path = write_workbook(tmp_path, {"7B": ["Ann Lee|1"], "7A": ["Surname|Name|Points", "Larsen|Mia|3"]})
    GradeImportDialog(omar.page, omar.page.context, item.assignment.assignment, path, lambda: None).open()
    omar.wait_for_text("0 grades will change")
    omar.find("grade_import.sheet").setCurrentText("7A")
    omar.wait_for_text("1 grade will change")
    omar.press("grade_import.ok")
    omar.wait_until(lambda: mia(omar).cells[0].latest.points == 300)


def test_a_workbook_with_formulas_out_of_20_becomes_grades_out_of_100(omar, run, tmp_path: Path) -> None:
    session = omar.page.session
    content = Assignment("Oral", "", None, NO_DUE_DATE, session.zone, 100_00)
    course_id = omar.page.table.rows.book.course.course
    assignment = run(add_assignment(session, course=course_id, content=content)).record_id
    book = openpyxl.Workbook()
    for row in (["Oral exam"], ["Name", "Mark /20"], ["Mia Larsen", "=50/3"], ["Yusuf Demir", "=54/3"]):
        book.active.append(row)
    book.save(path := tmp_path / "oral.xlsx")
    with zipfile.ZipFile(path) as saved:
        parts = {name: _with_saved_results(saved.read(name)) for name in saved.namelist()}
    path.write_bytes(zipped(parts))

    dialog = GradeImportDialog(omar.page, omar.page.context, assignment, path, lambda: None)
    dialog.open()
    omar.wait_for_text("Choose the column that holds the grades.")
    choose_role(omar, "grade_import", 1, "Points")
    omar.wait_for_text("2 grades will change")
    assert omar.find("grade_import.out_of.1").text() == "20"
    assert [row.cells[2] for row in dialog.lines.rows] == ["16.67 / 20 → 83.33 / 100", "18 / 20 → 90 / 100"]
    assert find_label_problems(dialog) == []
    omar.press("grade_import.ok")
    omar.wait_until_closed("grade_import")
    rows = run(load_grading_list(session, assignment=assignment)).rows
    assert [row.saved_grade.points for row in rows if row.saved_grade] == [8333, 9000]


def test_choosing_a_column_moves_no_button(omar, tmp_path: Path) -> None:
    item = omar.page.table.rows.book.columns[0]
    path = write_workbook(tmp_path, {"7A": ["Name|Part A|Part B", "Mia Larsen|3|4", "Yusuf Demir|5|6"]})
    dialog = GradeImportDialog(omar.page, omar.page.context, item.assignment.assignment, path, lambda: None)
    dialog.open()
    omar.wait_for_text("Choose the column that holds the grades.")
    omar.settle()
    width = dialog.width()
    choose_role(omar, "grade_import", 2, "Points")
    omar.wait_for_text("Enter what the marks in “Part B” are out of.")
    omar.settle()
    assert dialog.width() == width


def _with_saved_results(part: bytes) -> bytes:
    """Store each formula's result, as Excel does and openpyxl does not."""
    formula = rb"<f>(\d+)/3</f><v ?(?:/>|></v>)"
    return re.sub(formula, lambda match: b"<f>%s/3</f><v>%r</v>" % (match[1], int(match[1]) / 3), part)


def test_an_xls_class_list_becomes_a_class(open_app, run) -> None:
    ines = open_app("A").sign_in("ines")
    ines.press("nav.people")
    ines.page.import_file(Path(__file__).parents[1] / "documents" / "marks.xls")
    ines.wait_for_text("1 new")  # The other student is inactive.
    ines.wait_for_text("Columns that are not imported: ID, Share, Mark, Date.")
    ines.press("import.ok")
    ines.wait_for_text("Roster imported")
    classes = {row.title: row.members for row in run(load_cohorts(ines.page.session))}
    assert len(classes["6A"]) == 1


def test_the_office_corrects_a_roster_and_pasted_names(open_app, tmp_path: Path) -> None:
    ines = open_app("A").sign_in("ines")
    rows = ["Hill School", "Child|Std|Section", "Asha Rao|6|A", "Dev Shah|7|A", "Class Average"]
    path = write_workbook(tmp_path, {"List": rows}, "A1:C1")
    ines.press("nav.people")
    ines.page.import_file(path)
    ines.wait_for_text("Some headings in row 2 are not known")
    ines.wait_for_text("Columns that are not imported: Std.")
    ines.press("import.columns")
    click_box(ines, "import", 1, HEADING_BOX)
    ines.wait_for_text("No headings were recognised")
    click_box(ines, "import", 1, HEADING_BOX)
    choose_role(ines, "import", 0, "Full name")
    choose_role(ines, "import", 1, "Classes: join with Section")
    click_box(ines, "import", 4, ROW_BOX)
    ines.wait_for_text("2 new")
    ines.dialog("import").reject()
    ines.wait_until_closed("import")
    ines.page.import_file(path)
    ines.wait_for_text("2 new")  # The corrections were autosaved.
    assert [new.classes for new in ines.dialog("import").plan.new] == [("6 A",), ("7 A",)]
    ines.press("import.cancel")

    ines.window.shell.navigate(Route("class_setup"))
    ines.find("class_setup.names").insertPlainText("Asha\tF\tRao\nDev\tM\tShah")
    ines.press("class_setup.columns")
    menu = ines.find("name_columns.layout").menu()
    menu.popup(QPoint())
    menu.setActiveAction(menu.actions()[0])
    for key in (Qt.Key.Key_Down, Qt.Key.Key_Right, Qt.Key.Key_Down, Qt.Key.Key_Return):  # Column 1 > Name
        QTest.keyClick(QApplication.activePopupWidget(), key)
    choose_role(ines, "name_columns", 2, "Name: join with Column 1")
    ines.press("name_columns.ok")
    assert ines.find("class_setup.names").toPlainText() == "Asha Rao\nDev Shah"
