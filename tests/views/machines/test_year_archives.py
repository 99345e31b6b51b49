"""Archiving a year's files from the Computers page, and attaching them again."""

from collections.abc import Callable
from pathlib import Path
from unittest.mock import patch

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from lms_desktop.client.courses.course import create_course
from lms_desktop.client.courses.terms import load_closed_terms, load_terms
from lms_desktop.client.courses.years import finish_year, load_years
from lms_desktop.client.report_cards.closing import close_terms
from lms_desktop.client.waits import load_waiting_changes
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.submissions.submissions import list_assignment_submissions
from lms_desktop.school.waits import list_waits
from lms_desktop.school.year_archives import YearFilesFree
from lms_desktop.school.years import SchoolYear
from lms_desktop.views.machines import drive_picker
from lms_desktop.views.machines.year_archives import ArchiveYearDialog, AttachYearDialog
from lms_desktop.views.screen.page import Route
from lms_desktop.views.widgets.row_menu import RowMenu
from tests.e2e.lab import has_blob
from tests.support.grades.terms import define_terms
from tests.support.machines.drives import show_as_removable
from tests.support.recovery.waits import pass_wait
from tests.support.recovery.year_archives import archive_year, attach_year, folders_as_drives, two_drives
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor


def choose_year_action(actor: Actor, year_id: int, name: str) -> None:
    actor.open_tab("machines.tabs", "Files by school year")
    table = actor.find("machines.years")
    table.select(year_id)
    QTest.keyClick(table, Qt.Key.Key_Return)
    menu = table.findChild(RowMenu)
    (entry,) = [item for item in menu.actions() if item.objectName() == f"machines.years.{name}"]
    menu.close()
    entry.trigger()


def finish_first_year(actor: Actor) -> SchoolYear:
    admin = actor.page.session
    actor.run(define_terms(admin))
    (year,) = actor.run(load_years(admin))
    actor.run(finish_year(admin, year.id))
    return year


def test_archiving_outlasts_the_lock_and_one_course_can_be_attached(
    open_app: Callable[..., Actor], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ines = open_app("A").sign_in("ines")
    year = finish_first_year(ines)
    show_as_removable(monkeypatch)
    ines.press("nav.machines", settle=False)

    def freed_bytes() -> int:
        return sum(row.freed_bytes for row in ines.page.space.table.rows.rows)

    choose_year_action(ines, year.id, "archive")
    assert find_label_problems(ines.dialog("year_archive")) == []
    ines.press("year_archive.ok", settle=False)
    ines.wait_for_text("A drive is missing")
    show_as_removable(monkeypatch, *two_drives(tmp_path))
    for name in ("first", "second"):
        ines.wait_until(ines.find(f"year_archive.{name}.drive").currentText)
    with folders_as_drives():
        ines.press("year_archive.ok", settle=False)
        for _while in ("copying", "showing the result"):
            ines.lock()
            ines.unlock("ines")
            ines.wait_for_text("Once you free the space")
    ines.press("year_archive.ok", settle=False)
    ines.reauthenticate()
    ines.wait_until_closed("year_archive")
    ines.wait_until(ines.window.shell.conditions.waiting_changes.text)
    assert not freed_bytes()
    ines.run(pass_wait(ines.page.session))
    ines.wait_until(freed_bytes)
    whole_year = freed_bytes()

    choose_year_action(ines, year.id, "attach")
    ines.wait_until(ines.find("year_attach.drive").currentText)
    courses = ines.find("year_attach.course")
    ines.wait_until(lambda: courses.count() > 1)
    courses.setCurrentIndex(1)
    ines.press("year_attach.ok", settle=False)
    ines.wait_for_text("Choose “Attach”")
    ines.press("year_attach.ok", settle=False)
    ines.wait_until(lambda: freed_bytes() < whole_year)
    assert freed_bytes() > 0


def test_all_staff_see_a_freeing_and_an_administrator_cancels_it(open_app: Callable[..., Actor]) -> None:
    ines = open_app("A").sign_in("ines")
    omar = open_app("B").sign_in("omar")
    year = finish_first_year(ines)
    ines.run(ines.page.session.send(YearFilesFree(year.id, (bytes(12),)), label=""))
    (wait,) = ines.run(ines.page.session.query(list_waits))
    notice = omar.window.shell.conditions.waiting_changes
    omar.wait_until(lambda: f"Ines Dahl is removing the work of {year.name}" in notice.text())
    assert "storage computers" not in notice.text()
    with patch.object(ines.page.session, "now_ms", return_value=wait.not_before + DAY):
        (overdue,) = ines.run(load_waiting_changes(ines.page.session))
    assert "If one is broken, an administrator must remove it" in overdue.text
    ines.press("header.waiting_changes")
    ines.press(f"waiting_changes.cancel_{wait.wait}")
    omar.wait_until(lambda: not notice.text())


def test_reopening_a_term_asks_for_the_passphrase_every_time(open_app: Callable[..., Actor]) -> None:
    ines = open_app("A").sign_in("ines")
    session = ines.page.session
    ines.run(define_terms(session))
    ines.press("nav.school_settings")
    for _attempt in range(2):
        ines.run(close_terms(session, ines.run(load_terms(session))[:1]))
        ines.press("settings.reopen_term")
        ines.press("reopen_term.ok", settle=False)
        ines.press("reauthenticate.cancel")
        assert ines.run(load_closed_terms(session))
        ines.press("reopen_term.ok", settle=False)
        ines.reauthenticate()
        ines.wait_until_closed("reopen_term")
        assert not ines.run(load_closed_terms(session))


def test_each_copy_keeps_its_own_drive_while_drives_come_and_go(
    open_app: Callable[..., Actor], monkeypatch: pytest.MonkeyPatch
) -> None:
    drives: list[Path] = []
    monkeypatch.setattr(drive_picker, "list_removable_drives", drives.copy)
    monkeypatch.setattr(drive_picker, "DRIVE_POLL_MS", 20)
    ines = open_app("A").sign_in("ines")
    ArchiveYearDialog(ines.window, ines.page.context, SchoolYear(1, "2026", 1, 2)).open()
    fields = [ines.find(f"year_archive.{name}.drive") for name in ("first", "second")]

    def selected_among(*names: str) -> set[str]:
        drives[:] = map(Path, names)
        ines.wait_until(lambda: all(field.count() == len(names) for field in fields))
        return {field.currentText() for field in fields}

    assert selected_among("RED") == {"RED", ""}
    assert selected_among("BLUE", "RED") == {"RED", "BLUE"}
    assert selected_among("BLUE", "CAMERA", "RED") == {"RED", "BLUE"}
    assert selected_among("CAMERA", "RED") == {"RED", ""}
    assert selected_among("BLUE", "CAMERA", "RED") == {"RED", "BLUE"}


def test_courses_with_one_title_can_be_told_apart_when_attaching(open_app: Callable[..., Actor]) -> None:
    ines = open_app("A").sign_in("ines")
    for code in ("9A", "9B"):
        ines.run(create_course(ines.page.session, Course("Music", code, "")))
    ines.settle()
    AttachYearDialog(ines.window, ines.page.context, finish_first_year(ines)).open()
    courses = ines.find("year_attach.course")
    ines.wait_until(lambda: courses.count() > 1)
    assert {courses.itemText(index) for index in range(courses.count())} >= {"Music (9A)", "Music (9B)"}


def test_receipt_and_grading_page_say_where_archived_work_is(
    school: DemoSchool, open_app: Callable[..., Actor], tmp_path: Path
) -> None:
    ines = open_app("A").sign_in("ines")
    year = finish_first_year(ines)
    ines.run(archive_year(ines.page.session, year.id, tmp_path))
    mia = open_app("B").sign_in("mia")
    mia.press("nav.grades")
    work = max(mia.page.table.rows.rows, key=lambda row: row.submitted or 0)
    versions = ines.run(ines.page.session.query(list_assignment_submissions, work.assignment))
    ines.wait_until(
        lambda: not any(has_blob(node, version.manifest) for node in school.nodes for version in versions)
    )
    mia.page.table.select(work.assignment)
    mia.wait_for_text("RECEIPT")
    omar = open_app("C").sign_in("omar")
    omar.window.shell.navigate(Route("grading", work.assignment))
    omar.settle()
    omar.page.list.select(mia.page.session.person.number)
    omar.wait_for_text("Could not open the submission")

    notice = f"year archive {year.name}"
    pages = {"receipt": mia.visible_text(mia.page), "grading": omar.visible_text(omar.page)}
    assert [name for name, text in pages.items() if notice not in text] == []
    assert "Stored on" not in pages["receipt"]

    ines.run(attach_year(ines.page.session, year.id, tmp_path))
    mia.window.shell.navigate(Route("assignment", work.assignment))
    mia.settle()
    mia.wait_for_text("RECEIPT")
    assert notice not in mia.visible_text()


def test_dashboard_does_not_ask_for_a_course_that_only_lacks_students(open_app: Callable[..., Actor]) -> None:
    finish_first_year(open_app("A").sign_in("ines"))
    omar = open_app("B").sign_in("omar")
    assert "Create a course" in omar.visible_text()
    omar.run(create_course(omar.page.session, Course("Music", "", "")))
    omar.settle()
    assert "Your courses have no students yet" in omar.visible_text()
