"""Restored forms and file selections account for what has changed since they were saved."""

import asyncio
import threading
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.work import working_copies
from lms_desktop.views.courses.dialogs import AssignmentDialog
from lms_desktop.views.courses.material_dialogs import PageDialog, SolutionsField
from lms_desktop.views.screen.page import Place
from tests.client.folders import write_tree
from tests.views.actor import Actor
from tests.views.test_projects import listed
from tests.views.test_unsaved_work import Seat, escape, go, open_form, publish, sign_out


def edit(actor: Actor, assignment: int, **changes: str) -> Any:
    session = actor.window.session
    row = actor.run(courses_api.assignment_row(session, assignment))
    content = replace(row.content, **changes)
    actor.run(
        courses_api.edit_assignment(session, assignment=assignment, replaces=row.revision, content=content)
    )
    return actor.run(courses_api.assignment_row(session, assignment))


def test_restored_solutions_stay_private(seat: Seat, monkeypatch: pytest.MonkeyPatch) -> None:
    omar = seat("A").sign_in("omar")
    assignment = publish(omar)
    page = open_form(omar, PageDialog, None)
    page.title.setText("Answers")
    page.text.setPlainText("42")
    page.solutions.of.setCurrentText("Planets")
    chosen, course = page.solutions.value, page.course
    escape(page)
    edit(omar, assignment, title="Renamed")
    page = open_form(omar, PageDialog, None)
    assert (page.solutions.value, page.solutions.of.currentText()) == (chosen, "Renamed")
    escape(page)

    monkeypatch.setattr(SolutionsField, "_load", lambda _self: asyncio.sleep(0))  # the list never arrives
    open_form(omar, PageDialog, None)
    omar.press("page_dialog.ok")
    omar.closed("page_dialog")
    shown = omar.run(courses_api.course_page(omar.window.session, course=course))
    assert "Answers" not in [material.content.title for material in shown.materials]
    assert [draft.content.solutions for draft in shown.drafts if draft.content.title == "Answers"] == [chosen]


def test_restored_text_warns_before_replacing_a_newer_version(seat: Seat) -> None:
    omar = seat("A").sign_in("omar")
    assignment = publish(omar)
    dialog = open_form(omar, AssignmentDialog, edit(omar, assignment, text="First"))
    dialog.text.setPlainText("Abandoned")
    escape(dialog)
    dialog = open_form(omar, AssignmentDialog, edit(omar, assignment, title="Another field"))
    assert "newer version" not in omar.texts(dialog)
    escape(dialog)
    row = edit(omar, assignment, text="Rewritten elsewhere")
    for _opening in range(2):
        dialog = open_form(omar, AssignmentDialog, row)
        assert "newer version" in omar.texts(dialog)
        escape(dialog)


def test_files_added_to_a_chosen_folder_are_picked_up(seat: Seat, tmp_path: Path) -> None:
    zofia = seat("A").sign_in("zofia")
    assignment = publish(zofia)
    go(zofia, "assignment", assignment)
    project = write_tree(tmp_path / "p", "main.py diary.txt")
    zofia.page.hand_in.take([project])
    zofia.find("handin.files").select("p/diary.txt")
    zofia.press("handin.remove")
    go(zofia, "mywork")
    write_tree(project, "lib/util.py __pycache__/main.pyc")
    go(zofia, "assignment", assignment)
    zofia.find("handin.submit")
    assert set(listed(zofia)) == {"p/main.py", "p/lib/util.py"}
    assert "p/__pycache__/" in zofia.texts()
    write_tree(project, {"main.py": "import extra", "extra.py": "pass"})
    zofia.press("handin.submit")
    zofia.reads("New in your folder: p/extra.py")
    assert set(listed(zofia)) == {"p/main.py", "p/lib/util.py", "p/extra.py"}


def test_unsubmitted_version_is_the_start_of_the_next(seat: Seat, tmp_path: Path) -> None:
    zofia = seat("A").sign_in("zofia")
    go(zofia, "assignment", publish(zofia))
    panel = zofia.page.hand_in
    panel.take([write_tree(tmp_path / "p", {"a.py": "a", "b.py": "b"})])
    for name in ("handin.submit", "handin.withdraw", "withdraw.ok"):
        zofia.press(name, settle=False)
    zofia.closed("withdraw")
    zofia.waits(panel.drop.isVisible)
    panel.take([write_tree(tmp_path / "p", {"a.py": "fixed"}) / "a.py"])
    zofia.find("handin.submit")
    assert listed(zofia) == {"p/a.py": "fixed", "p/b.py": "b"}
    zofia.press("handin.other")
    zofia.press("handin.previous")
    zofia.press("handin.submit")  # unchanged files can be submitted again
    zofia.reads("RECEIPT")


def test_selection_waits_until_its_files_are_decrypted(seat: Seat, monkeypatch: pytest.MonkeyPatch) -> None:
    zofia = seat("A").sign_in("zofia")
    assignment = publish(zofia)
    go(zofia, "assignment", assignment)
    folder = write_tree(working_copies.create(zofia.window.session, b""), "a.py")
    zofia.page.hand_in.take([folder / "a.py"])
    zofia.find("handin.submit")
    sign_out(zofia, "Not submitted yet")
    with monkeypatch.context() as patch:
        patch.setattr(working_copies, "restore", lambda _session: None)
        zofia.sign_in("zofia")
    zofia.window.shell.go(Place("assignment", assignment))
    zofia.find("handin.submit")
    assert "cannot be read" not in zofia.texts()


def test_account_is_hidden_while_sign_out_encrypts_files(seat: Seat, monkeypatch: pytest.MonkeyPatch) -> None:
    zofia = seat("A").sign_in("zofia")
    encrypted = threading.Event()
    monkeypatch.setattr(working_copies, "sweep", lambda *_args, **_kwargs: encrypted.wait())
    try:
        zofia.window.sign_out()
        zofia.waits(lambda: zofia.window.copies.session is None)
        assert not zofia.window.shell.isVisible()
    finally:
        encrypted.set()
    zofia.waits(lambda: zofia.window.session is None)


def test_answer_typed_for_a_second_version_is_not_submitted_yet(seat: Seat, tmp_path: Path) -> None:
    zofia = seat("A").sign_in("zofia")
    go(zofia, "assignment", publish(zofia))
    zofia.page.hand_in.take([write_tree(tmp_path / "p", "a.py")])
    for name in ("handin.submit", "handin.again", "handin.text"):
        zofia.press(name, settle=False)
    zofia.type("text_work.text", "Mars")
    escape(zofia.dialog("text_work"))
    sign_out(zofia, "Not submitted yet: Planets")
