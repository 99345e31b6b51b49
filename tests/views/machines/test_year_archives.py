"""Archiving a year's files from the Computers page, and attaching them again."""

from collections.abc import Callable
from pathlib import Path

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from lms_desktop.client.courses.years import finish_year, load_years
from lms_desktop.views.widgets.row_menu import RowMenu
from tests.support.drives import show_as_removable
from tests.support.terms import define_terms
from tests.support.year_archives import folders_as_drives, two_drives
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor


def choose_year_action(actor: Actor, year_id: int, name: str) -> None:
    table = actor.find("machines.years")
    table.select(year_id)
    QTest.keyClick(table, Qt.Key.Key_Return)
    menu = table.findChild(RowMenu)
    (entry,) = [item for item in menu.actions() if item.objectName() == f"machines.years.{name}"]
    menu.close()
    entry.trigger()


def test_archiving_outlasts_the_lock_and_one_course_can_be_attached(
    open_app: Callable[..., Actor], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ines = open_app("A").sign_in("ines")
    admin = ines.page.session
    ines.run(define_terms(admin))
    (year,) = ines.run(load_years(admin))
    ines.run(finish_year(admin, year.id))
    show_as_removable(monkeypatch)
    ines.press("nav.machines", settle=False)

    def freed_bytes() -> int:
        return sum(row.freed_bytes for row in ines.page.space.table.rows.rows)

    ines.wait_until(lambda: ines.page.space.table.isVisible())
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
    ines.wait_until(freed_bytes)
    whole_year = freed_bytes()
    ines.wait_until_closed("year_archive")

    choose_year_action(ines, year.id, "attach")
    ines.wait_until(ines.find("year_attach.drive").currentText)
    courses = ines.find("year_attach.course")
    ines.wait_until(lambda: courses.count() > 1)
    courses.setCurrentIndex(1)
    ines.press("year_attach.ok", settle=False)
    ines.wait_for_text("Attach them to finish")
    ines.press("year_attach.ok", settle=False)
    ines.wait_until(lambda: freed_bytes() < whole_year)
    assert freed_bytes() > 0
