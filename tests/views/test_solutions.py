"""An instructor writes solutions, and releases them on time or after a warning."""

import pytest
from PySide6.QtWidgets import QPushButton

from lms_desktop.client.courses import course, drafts
from lms_desktop.school.assignments import Assignment
from lms_desktop.school.courses import Course
from lms_desktop.school.materials import Material
from lms_desktop.views.courses.material_dialogs import PageDialog
from lms_desktop.views.screen.page import Place
from lms_desktop.views.widgets.formats import now_ms
from tests.e2e.lab import DAY_MS
from tests.views.test_drafts import choose


@pytest.mark.parametrize("is_early", [True, False])
def test_solutions_are_private_until_they_are_released(seat, is_early: bool) -> None:
    omar = seat("A").sign_in("omar")
    session = omar.window.session
    number = omar.run(course.create_course(session, Course("Sums", "S-1", ""))).made
    sheet = Assignment("Sheet 3", "", None, now_ms() + (DAY_MS if is_early else -DAY_MS), session.zone, 100)
    omar.run(course.add_assignment(session, course=number, content=sheet))
    omar.window.shell.go(Place("course", number, "Sums"))
    omar.settle()
    warning = "Students have until" if is_early else "all extensions have passed"

    dialog = PageDialog(omar.page, omar.page.context, number, None, omar.page.refresh)
    dialog.open()
    omar.type("page_dialog.title", "Answers")
    omar.type("page_dialog.text", "42")
    omar.waits(lambda: dialog.solutions.of.count() == 2)
    dialog.solutions.of.setCurrentIndex(1)
    omar.waits(lambda: dialog.main.text() == "Save &privately")
    save_as_draft = dialog.findChild(QPushButton, "page_dialog.keep")
    for choice in (0, 1):
        dialog.solutions.of.setCurrentIndex(choice)
        assert save_as_draft.isHidden() is bool(choice)
    omar.press("page_dialog.later")
    assert warning in omar.texts(omar.dialog("later_dialog"))
    omar.dialog("later_dialog").reject()
    omar.press("page_dialog.ok")
    omar.closed("page_dialog")
    (draft,) = omar.page.shown.drafts
    assert omar.page.shown.materials == ()

    omar.page.tabs.setCurrentWidget(omar.page.materials)
    omar.reads("Solutions of “Sheet 3”")
    if is_early:
        choose(omar, f"course.draft.{draft.number}.more", "Release solutions ...")
    else:
        row = omar.find(f"course.draft.{draft.number}")
        omar.waits(lambda: row.height() >= row.minimumSizeHint().height())
        omar.press(f"course.draft.{draft.number}.release")
    assert warning in omar.texts(omar.dialog("course.release_ask"))
    omar.press("course.release_ask.ok")
    omar.closed("course.release_ask")
    (material,) = omar.page.shown.materials
    assert material.content.solutions.opened is not is_early


def test_marking_a_scheduled_page_as_solutions_warns_about_its_release(seat) -> None:
    omar = seat("A").sign_in("omar")
    session = omar.window.session
    number = omar.run(course.create_course(session, Course("Sums", "S-1", ""))).made
    sheet = Assignment("Sheet 3", "", None, now_ms() + 2 * DAY_MS, session.zone, 100)
    omar.run(course.add_assignment(session, course=number, content=sheet))
    omar.run(drafts.keep(session, course=number, content=Material("Key", text="42"), at=now_ms() + DAY_MS))
    omar.window.shell.go(Place("course", number, "Sums"))
    omar.settle()

    dialog = PageDialog(omar.page, omar.page.context, number, omar.page.shown.drafts[0], omar.page.refresh)
    dialog.open()
    omar.waits(lambda: dialog.solutions.of.count() == 2)
    dialog.solutions.of.setCurrentIndex(1)
    omar.press("page_dialog.keep")
    assert "Students have until" in omar.texts(omar.dialog("later_dialog"))
    omar.press("later_dialog.ok")
    omar.closed("page_dialog")
    (draft,) = omar.page.shown.drafts
    assert draft.row.planned
    assert draft.content.solutions
