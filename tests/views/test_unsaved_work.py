"""Form input, chosen files and edits from other programs survive leaving, and never look submitted."""

from __future__ import annotations

import ast
import asyncio
import os
import re
import zipfile
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest
from PySide6.QtCore import QPoint, QRect, Qt
from PySide6.QtGui import QCloseEvent, QDesktopServices
from PySide6.QtTest import QTest

from lms_desktop import views
from lms_desktop.client import signin
from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.errors import BadInput, NodeUnreachable
from lms_desktop.client.link import LinkChanged
from lms_desktop.client.work import working_copies
from lms_desktop.demo.school import due_in_days
from lms_desktop.school.assignments import Assignment
from lms_desktop.views.courses.dialogs import AssignmentDialog, StaffDialog
from lms_desktop.views.courses.material_dialogs import MaterialFilesDialog, PageDialog
from lms_desktop.views.frame import desktop_activity
from lms_desktop.views.screen.page import Place
from lms_desktop.views.widgets.dialogs import Dialog
from tests.views.actor import Actor
from tests.views.gate import faults
from tests.views.school import person

Seat = Callable[[str], Actor]

WITHOUT_AUTOSAVE = {
    **dict.fromkeys(("BankDialog", "DoctorDialog", "PaletteDialog"), "a search box"),
    "CrashDialog": "read-only",
    "LostChangesDialog": "read-only",
    "PlacementDialog": "a question about the files just dropped",
    "RestartDialog": "a confirmation, which must be typed each time",
    "SameFilesDialog": "chooses what to view",
    "SlipsDialog": "print options",
    "_EraseDialog": "its subclasses save the reason",
}


class CloseButtonClick(QCloseEvent):
    def spontaneous(self) -> bool:
        return True


@pytest.fixture
def opened(monkeypatch: pytest.MonkeyPatch) -> list[Path]:
    """The files that were handed to other programs."""
    paths: list[Path] = []
    monkeypatch.setattr(
        QDesktopServices, "openUrl", lambda url: paths.append(Path(url.toLocalFile())) or True
    )
    return paths


def write(path: Path, text: str = "content") -> Path:
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    return path


def publish(actor: Actor, paths: Sequence[Path] = ()) -> int:
    async def add() -> int:
        seat, passphrase = actor.school.seat("A"), person(actor.school, "omar").passphrase
        omar = await signin.sign_in(seat.link, login="omar", passphrase=passphrase, user_data=seat.user_data)
        course = (await courses_api.courses(omar))[0].course
        content = Assignment("Planets", "Name three.", None, due_in_days(5, "17:00"), omar.zone, 1000)
        sent = await courses_api.add_assignment(omar, course=course, content=content, paths=paths)
        omar.sign_out()
        return sent.made

    return actor.run(add())


def go(actor: Actor, name: str, key: int = 0) -> None:
    actor.window.shell.go(Place(name, key))
    actor.settle()


def sign_out(actor: Actor, reminder: str = "") -> None:
    actor.window.sign_out()
    if reminder:
        assert reminder in actor.texts(actor.dialog("reminder"))
        assert faults(actor.dialog("reminder")) == []
        actor.press("reminder.ok", settle=False)
    actor.waits(lambda: actor.window.session is None)


def open_form(actor: Actor, kind: type[Dialog], *arguments: object) -> Dialog:
    course = actor.run(courses_api.courses(actor.window.session))[0].course
    dialog = kind(actor.page, actor.page.context, course, *arguments, lambda: None)
    dialog.open()
    actor.settle()
    actor.waits(lambda: not dialog.tasks.running)
    return dialog


def escape(dialog: Dialog) -> None:
    QTest.keyClick(dialog, Qt.Key.Key_Escape)


def test_every_dialog_with_input_fields_autosaves() -> None:
    fields = r"\b(Q(LineEdit|PlainTextEdit|SpinBox|CheckBox)|(line|text)_edit|CheckList|Drop\w+|DueEdit)\("
    sources = {
        node.name: (ast.unparse(node), ast.unparse(node.bases[0]))
        for path in Path(views.__file__).parent.rglob("*.py")
        for node in ast.parse(path.read_text("utf-8")).body
        if isinstance(node, ast.ClassDef) and node.bases and ast.unparse(node.bases[0]).endswith("Dialog")
    }
    saving = {name for name, (source, _base) in sources.items() if re.search(r"Kept(Form|Text)\(", source)}
    unsaved = {
        name
        for name, (source, base) in sources.items()
        if re.search(fields, source) and not {name, base} & saving
    }
    assert unsaved == set(WITHOUT_AUTOSAVE)


def test_assignment_form_survives_every_way_out_until_discarded(seat: Seat, tmp_path: Path) -> None:
    omar = seat("A").sign_in("omar")
    dialog, sheet = open_form(omar, AssignmentDialog, None), write(tmp_path / "sheet.txt")
    assert dialog.cancel.text() == "Cancel"
    dialog.files.take((sheet,))
    for way in ("escape", "close", "navigate", "lock", "sign out", "quit"):
        dialog.text.setPlainText(way)
        match way:
            case "escape":
                escape(dialog)
            case "close":
                dialog.close()
            case "navigate":
                go(omar, "courses")
            case "lock":
                omar.lock()
                omar.unlock("omar")
            case "sign out":
                sign_out(omar)
                omar.sign_in("omar")
            case "quit":
                omar.leave()
                omar = seat("A").sign_in("omar")
        dialog = open_form(omar, AssignmentDialog, None)
        assert (dialog.text.toPlainText(), dialog.files.paths) == (way, (sheet,))
    assert dialog.cancel.text() == "Discard"
    dialog.cancel.click()
    dialog = open_form(omar, AssignmentDialog, None)
    assert (dialog.text.toPlainText(), dialog.files.paths) == ("", ())


def test_lists_and_files_are_restored_but_secrets_are_not(seat: Seat, tmp_path: Path) -> None:
    omar = seat("A").sign_in("omar")
    page = open_form(omar, PageDialog, None)
    page.text.setPlainText("42")
    page.solutions.of.setCurrentIndex(1)
    escape(page)
    page = open_form(omar, PageDialog, None)
    assert (page.text.toPlainText(), page.solutions.of.currentIndex()) == ("42", 1)
    page.cancel.click()

    staff = open_form(omar, StaffDialog)
    before = staff.choices.chosen()
    staff.choices.everyone.click()
    chosen = staff.choices.chosen()
    staff.kit.setText("SECRET")
    escape(staff)
    staff = open_form(omar, StaffDialog)
    assert staff.choices.chosen() == chosen != before
    assert staff.kit.text() == ""
    staff.cancel.click()

    files = open_form(omar, MaterialFilesDialog, None)
    files.take([write(tmp_path / "notes.txt")])
    omar.type("material_dialog.title.1", "Week 1")
    escape(files)
    open_form(omar, MaterialFilesDialog, None)
    assert omar.find("material_dialog.title.1").text() == "Week 1"
    omar.press("material_dialog.cancel")


def test_chosen_files_stay_and_are_marked_until_submitted(seat: Seat, tmp_path: Path) -> None:
    zofia = seat("A").sign_in("zofia")
    zofia.window.resize(1366, 680)  # a 768-pixel screen without task bar and title bar
    assignment = publish(zofia)
    go(zofia, "assignment", assignment)
    zofia.press("handin.text")
    zofia.type("text_work.text", "Mars")
    zofia.press("text_work.ok")
    zofia.find("handin.submit")
    zofia.page.hand_in.take([write(tmp_path / f"{number}.txt") for number in range(9)])
    go(zofia, "mywork")  # while they are being checked
    go(zofia, "assignment", assignment)
    zofia.reads("10 files")
    zofia.settle()
    submit = zofia.find("handin.submit")
    assert submit.visibleRegion().boundingRect() == QRect(QPoint(), submit.size())
    zofia.type("handin.note", "Sorry")
    go(zofia, "mywork")
    assert zofia.window.shell.status.text().strip() == "Not submitted yet"
    zofia.window.closeEvent(CloseButtonClick())
    zofia.press("reminder.cancel")
    zofia.reads("10 files")
    private = zofia.window.session.private
    sign_out(zofia, "Not submitted yet: Planets")
    assert not list(private.rglob("*.pdf"))
    zofia.sign_in("zofia")
    go(zofia, "assignment", assignment)
    zofia.reads("10 files")
    assert zofia.find("handin.note").toPlainText() == "Sorry"
    zofia.press("handin.submit")
    zofia.reads("RECEIPT")
    zofia.settle()
    assert "Not submitted" not in zofia.texts() + zofia.window.shell.status.text()
    sign_out(zofia)


def test_edits_are_encrypted_offered_and_submitted(seat: Seat, tmp_path: Path, opened: list[Path]) -> None:
    zofia = seat("A").sign_in("zofia")
    assignment = publish(zofia, [write(tmp_path / "planets.txt")])
    go(zofia, "brief", assignment)
    zofia.press("reader.outside")
    (sheet,) = opened
    lock = write(sheet.with_name(".~lock.planets.txt#"))
    sign_out(zofia, "Still open in another program: planets.txt")
    zofia.leave()
    os.utime(write(sheet, "Mars"), (1_700_000_000, 1_700_000_000))
    lock.unlink()
    zofia = seat("A")
    zofia.waits(lambda: not sheet.exists())
    zofia.sign_in("zofia")
    assert faults(zofia.dialog("edited")) == []
    zofia.press("edited.open")
    zofia.waits(lambda: len(opened) == 2)
    assert opened[1].read_text() == "Mars"
    zofia.press("edited.ok")
    go(zofia, "assignment", assignment)
    zofia.find("handin.edited").menu().actions()[0].trigger()
    zofia.press("handin.submit")
    zofia.reads("RECEIPT")
    sign_out(zofia)
    assert not sheet.exists()
    zofia.sign_in("zofia").choose("header.person", "header.edited")
    zofia.press("edited.delete")
    assert sheet.exists()
    zofia.press("delete_edited.ok")
    zofia.waits(lambda: not sheet.exists())


def test_status_and_reminder_say_how_to_submit_edits(seat: Seat, tmp_path: Path, opened: list[Path]) -> None:
    zofia = seat("A").sign_in("zofia")
    go(zofia, "brief", publish(zofia, [write(tmp_path / "planets.txt")]))
    zofia.press("reader.outside")
    write(opened[0].with_name(".~lock.planets.txt#"))
    write(opened[0], "Mars")
    zofia.waits(lambda: "1 edited file" in zofia.window.shell.status.text())
    zofia.press("header.status")
    assert "Add a file that you edited" in zofia.texts(zofia.dialog("edited"))
    zofia.press("edited.ok")
    sign_out(zofia, "Saving a file does not submit it")


@pytest.mark.parametrize("zipped", [False, True])
def test_opened_file_has_its_siblings(seat: Seat, tmp_path: Path, opened: list[Path], zipped: bool) -> None:
    zofia = seat("A").sign_in("zofia")
    with zipfile.ZipFile(tmp_path / "site.zip", "w") as archive:
        for name in ("site/index.html", "site/style/look.css"):
            archive.write(write(tmp_path / name, name), name)
    go(zofia, "brief", publish(zofia, [tmp_path / ("site.zip" if zipped else "site")]))
    if zipped:
        listing = zofia.page.file.view
        listing.itemActivated.emit(listing.topLevelItem(0).child(0), 0)
        zofia.settle()
    zofia.press("reader.outside")
    assert (opened[0].parent / "style" / "look.css").read_text() == "site/style/look.css"


@pytest.mark.parametrize(
    ("login", "desktop_idle", "saves", "step_s", "locks"),
    [
        pytest.param("zofia", 1, False, 5, False, id="active student"),
        pytest.param("zofia", 9999, False, 5, True, id="absent student"),
        pytest.param("zofia", None, True, 5, False, id="only saves are known"),
        pytest.param("zofia", 1, False, 3000, True, id="woken from sleep"),
        pytest.param("omar", 1, True, 5, True, id="staff"),
    ],
)
def test_activity_outside_postpones_only_a_students_lock(
    seat: Seat,
    monkeypatch: pytest.MonkeyPatch,
    login: str,
    desktop_idle: int | None,
    saves: bool,
    step_s: int,
    locks: bool,
) -> None:
    actor = seat("A").sign_in(login)
    window = actor.window
    if saves:
        working_copies.add(working_copies.create(window.session, b""), "sheet.txt", b"")
        actor.waits(lambda: window.copies.poll() or window.copies.last_save)
    monkeypatch.setattr(desktop_activity, "idle_seconds", lambda: desktop_idle)
    for countdown in (window._left, window._idle):
        countdown.restart()
        expired = False
        for _check in range(400):
            actor.clock_s += step_s
            expired |= countdown.look()
        assert expired == locks
        countdown.stop()
    actor.waits(lambda: window.session.locked == locks)


def test_grading_form_says_where_the_draft_is_and_drops_a_fixed_error(seat: Seat) -> None:
    omar = seat("A").sign_in("omar")
    go(omar, "grading", publish(omar))
    omar.type("grading.points", "9999")
    omar.page.step(1)
    assert omar.window.toasts.shown()
    omar.page.step(-1)
    omar.type("grading.points", "7")
    assert not omar.window.toasts.shown()
    assert "Draft only on this computer" in omar.texts()
    omar.page.leave()  # sends the draft
    assert "Draft only on this computer" in omar.texts()
    omar.reads("Draft saved on the school's computers")


def test_errors_go_with_their_cause(seat: Seat) -> None:
    zofia = seat("A").sign_in("zofia")
    shell = zofia.window.shell

    async def fail(error: Exception) -> None:
        raise error

    for error, resolve in (
        (NodeUnreachable("No answer."), lambda: shell._on_event(LinkChanged(True))),
        (BadInput("Damaged."), lambda: zofia.run(zofia.page.tasks.start(asyncio.sleep(0), key="open"))),
        (BadInput("Damaged."), lambda: go(zofia, "mywork")),
    ):
        zofia.run(zofia.page.tasks.start(fail(error), key="open"))
        assert zofia.window.toasts.shown()
        resolve()
        assert not zofia.window.toasts.shown()
