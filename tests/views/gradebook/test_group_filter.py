"""While one group is shown, nothing reaches the other students unannounced."""

from pathlib import Path

import pytest
from PySide6.QtGui import QAction

from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.groups import load_course_groups
from lms_desktop.client.people import people
from lms_desktop.client.session import Role
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import Classroom
from tests.support.courses.sections import MOVED_ROSTER, add_sections, set_group
from tests.support.grades import gradebook
from tests.support.shell import read_csv
from tests.views.actor import Actor
from tests.views.course_page import open_tab
from tests.views.gradebook_page import enter
from tests.views.grading_page import GradingScenario, intervals, points, scenario, school, wait_for_commit

__all__ = ["intervals", "scenario", "school"]


@pytest.fixture
def room(scenario: GradingScenario, run) -> Classroom:
    """Mia is in Monday, Yusuf in Tuesday, and Zofia in no group."""
    run(add_sections(scenario.classroom))
    return scenario.classroom


@pytest.fixture
def omar(open_app, room: Classroom, intervals) -> Actor:
    return open_app("A", intervals).sign_in("omar")


def go(actor: Actor, route: Route) -> None:
    actor.window.shell.navigate(route)
    actor.settle()


def choose(actor: Actor, name: str, text: str) -> None:
    box = actor.find(name)
    assert box.findText(text) >= 0
    box.setCurrentIndex(box.findText(text))
    actor.settle()


def usernames(table) -> list[str]:
    return [row.username for row in table.rows.rows]


def select_cell(actor: Actor, column: int) -> None:
    table = actor.page.table
    table.setFocus()
    table.setCurrentIndex(table.rows.index(0, table.rows.first_item_column + column))


def released(actor: Actor, room: Classroom, column: int = 0) -> list[int | None]:
    return [line.cells[column].released.points for line in actor.run(gradebook.load(room)).lines]


def test_the_gradebook_releases_exports_and_reports_only_the_shown_group(
    omar: Actor, room: Classroom, tmp_path: Path
) -> None:
    omar.run(gradebook.add_column(room))
    omar.run(gradebook.paste(room, "15\t1\n16\t2\n17\t3"))
    go(omar, Route("gradebook", room.course))
    omar.wait_for_text("1 student is in no group: Zofia")
    choose(omar, "gradebook.group", "Tuesday")
    assert usernames(omar.page.table) == ["yusuf"]
    omar.wait_for_text("Group average")

    for column, dialog in enumerate(("release", "release_column")):
        select_cell(omar, column)
        omar.press("gradebook.release")
        assert "Only the students in “Tuesday”" in omar.visible_text(omar.dialog(dialog))
        omar.press(f"{dialog}.ok")
        omar.wait_until_closed(dialog)
    assert released(omar, room) == [None, 1600, None]
    assert released(omar, room, 1) == [None, 200, None]

    omar.choose_menu_item("gradebook.export", "gradebook.export.canvas")
    assert "Only the students in “Tuesday”" in omar.visible_text(omar.dialog("grade_export"))
    omar.type("grade_export.title", "Final Grade")
    omar.press("grade_export.ok")
    omar.wait_for_text("Canvas does not import")
    omar.type("grade_export.title", "Overall")
    omar.press("grade_export.ok")
    omar.choose_file(tmp_path / "total.csv")
    omar.wait_for_text("Exported total.csv")
    totals = {row["SIS Login ID"]: row["Overall"] for row in read_csv(tmp_path / "total.csv")}
    assert totals == {"": "100", "yusuf": "60"}

    omar.page.save_reports(tmp_path)
    omar.press("grade_reports.ok")
    omar.wait_until_closed("grade_reports")
    assert [path.name for path in tmp_path.glob("*/*Demir.pdf")] == ["yusuf - Yusuf Demir.pdf"]
    assert not list(tmp_path.glob("*/mia*.pdf"))

    select_cell(omar, 0)
    omar.choose_menu_item("gradebook.more", "gradebook.more.remind")
    omar.dialog("new_message")
    omar.wait_for_text("Everyone has submitted.")
    omar.settle()
    assert omar.dialog("new_message").students.selected_people() == ()


def test_undoing_a_hidden_students_entry_shows_all_groups(omar: Actor, room: Classroom) -> None:
    go(omar, Route("gradebook", room.course))
    select_cell(omar, 0)
    enter(omar, "12")
    omar.settle()
    choose(omar, "gradebook.group", "No group")
    assert usernames(omar.page.table) == ["zofia"]
    select_cell(omar, 0)
    omar.press_keys("Ctrl+Z")
    omar.settle()
    assert usernames(omar.page.table) == ["mia", "yusuf", "zofia"]
    assert omar.page.table.currentIndex().row() == 0
    omar.wait_until(lambda: omar.page.table.rows.rows[0].cells[0].latest.points is None)


def test_grading_stays_within_the_group_chosen_in_the_gradebook(
    omar: Actor, room: Classroom, tmp_path: Path
) -> None:
    omar.run(gradebook.paste(room, "15\n\n17"))
    go(omar, Route("gradebook", room.course))
    choose(omar, "gradebook.group", "Monday")
    go(omar, Route("grading", room.assignment))
    assert usernames(omar.page.list) == ["mia"]
    omar.wait_for_text("1 of 1 submitted")
    omar.page.move_selection(1)
    omar.page.next_ungraded()
    omar.wait_for_text("No more submissions to grade (Monday)")
    assert omar.page.form.row.username == "mia"
    assert "(all groups)" in omar.page.findChild(QAction, "grading.more.import_csv").text()

    omar.choose_menu_item("grading.more", "grading.more.save_csv")
    omar.choose_file(tmp_path / "grades.csv")
    omar.wait_for_text("Exported grades.csv")
    assert [row["username"] for row in read_csv(tmp_path / "grades.csv")] == ["mia"]
    omar.press("grading.release")
    omar.press("release.ok")
    omar.wait_until_closed("release")
    assert released(omar, room) == [1500, None, None]


def test_the_grading_page_never_hides_the_student_being_graded(
    omar: Actor, room: Classroom, scenario: GradingScenario
) -> None:
    mia, yusuf, zofia = room.students
    go(omar, Route("grading", room.assignment))
    omar.type(omar.page.form.points.objectName(), "12")
    choose(omar, "grading.group", "Tuesday")
    assert omar.page.form.row.username == "yusuf"
    wait_for_commit(omar, scenario, lambda rows: points(rows) == [1200, None, None])

    omar.page.undo()
    assert omar.page.form.row.username == "mia"
    assert len(usernames(omar.page.list)) == 3

    choose(omar, "grading.group", "Monday")
    omar.run(set_group(room, "Monday", [zofia]))
    omar.wait_until(lambda: len(usernames(omar.page.list)) == 3)
    assert omar.page.form.row.student == mia.person.number

    choose(omar, "grading.group", "Monday")
    go(omar, Route("courses"))
    go(omar, Route("grading", room.assignment, item=yusuf.person.number))
    assert omar.page.form.row.username == "yusuf"


def test_an_assistant_is_offered_only_their_own_groups(room: Classroom, run) -> None:
    invitation = run(people.add_person(room.admin, person=people.NewPerson("tom", "Tom", Role.INSTRUCTOR)))
    tom = run(room.school.first_sign_in(room.school.nodes[0], invitation))
    run(set_group(room, "Monday", room.students[:1], [tom.person.number]))
    groups = run(load_course_groups(tom, run(get_course(tom, room.course))))
    assert [group.title for group in groups.groups] == ["Monday"]
    assert groups.notice == ""


def test_the_people_tab_names_students_without_a_group(omar: Actor, room: Classroom) -> None:
    go(omar, Route("course", room.course))
    open_tab(omar, "people")
    omar.wait_for_text("1 student is in no group: Zofia")
    omar.run(set_group(room, "Tuesday", room.students[1:]))
    omar.wait_until(lambda: "in no group" not in omar.visible_text())


def test_a_roster_import_reports_groups_before_and_after(open_app, room: Classroom, tmp_path: Path) -> None:
    path = tmp_path / "roster.csv"
    path.write_text(MOVED_ROSTER, "utf-8")
    ines = open_app("A").sign_in("ines")
    go(ines, Route("people"))
    ines.page.import_file(path)
    ines.wait_for_text("Left without a group: Zoe Quist")
    ines.wait_for_text("Changed class, but not group: Mia Larsen")
    ines.press("import.ok", settle=False)
    ines.reauthenticate()
    ines.wait_until(lambda: any("Left without" in each.text for each in ines.window.messages.history))
