"""Form input, selected files and external edits survive navigation and never look submitted."""

import ast
import asyncio
import os
import re
import zipfile
from pathlib import Path

import pytest
from PySide6.QtCore import QPoint, QRect
from PySide6.QtGui import QCloseEvent
from PySide6.QtWidgets import QLineEdit

from lms_desktop import views
from lms_desktop.client.connection.link import ConnectionChanged
from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.errors import InvalidInputError, NodeUnreachableError
from lms_desktop.client.files.local_autosaves import LocalAutosaveStore, SavedText
from lms_desktop.client.submissions import working_copies
from lms_desktop.school.courses.materials import Material
from lms_desktop.views.courses.announcements import AnnouncementDialog
from lms_desktop.views.courses.dialogs import StaffDialog
from lms_desktop.views.courses.material_dialogs import MaterialFilesDialog
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.shell import desktop_activity
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.fields import RecoveryKeyEdit
from tests.support.courses.course_items import add_material
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor, OpenApp
from tests.views.course_page import open_new_page
from tests.views.forms import escape, open_form, write
from tests.views.navigation import navigate, sign_out
from tests.views.sample_courses import publish
from tests.views.school import open_session

WITHOUT_AUTOSAVE = {
    "DataExportDialog": "it only chooses what to download",
    "RetentionDialog": "one number, which must show the period in force",
    **dict.fromkeys(("CommentBankDialog", "DiagnosticsDialog", "PaletteDialog"), "a search box"),
    "_CohortListDialog": "a search box",
    "GenerateQuestionsDialog": "chooses a material; the question editor autosaves",
    "CourseImportDialog": "a resumed import takes its options from the course",
    **dict.fromkeys(("CheckCardDialog", "RemovedItemsDialog"), "a search box"),
    **dict.fromkeys(("CoefficientDialog", "SplitPagesDialog"), "one number"),
    "CloseTermDialog": "chooses the term to close, which must be decided each time",
    "AttachYearDialog": "chooses a course and one of the drives that are plugged in",
    **dict.fromkeys(("_PlacePageDialog", "IdentifyPageDialog"), "a question about the page that is shown"),
    "AppointmentDialog": "nobody is signed in, so there is no key to encrypt an autosave with",
    "CrashDialog": "read-only",
    "AskDialog": "a question for this minute, which must not come back in a later lesson",
    "SavedWorkDialog": "chooses what to view",
    "UnsentWorkDialog": "read-only, apart from a passphrase",
    "PairDeviceDialog": "a confirmation with the passphrase",
    "PairingCodeDialog": "read-only",
    "QuarantineDialog": "read-only",
    "PlacementDialog": "a question about the files just dropped",
    **dict.fromkeys(("RepairDialog", "BackupTrialDialog"), "holds keys, which must not be saved"),
    "DuplicateFilesDialog": "chooses what to view",
    "GradeExportDialog": "export options",
    "GradeStatisticsDialog": "chooses what to view",
    "InvitationsDialog": "print options",
    "ResetPassphrasesDialog": "chooses whose access ends, which must be decided each time",
    "ForgottenPassphraseDialog": "credentials",
    **dict.fromkeys(("GpuHostDialog", "RemovalDialog"), "a confirmation with one option"),
    "ModelsDialog": "a search field",
    "ModelTrialDialog": "read-only",
    "OfferGradesDialog": "chooses who may read grades, which must be decided each time",
    "TeamDialog": "chooses who may read a submission, which must be decided each time",
    "WithdrawCardsDialog": "one choice from a list of reasons",
    "RoundDialog": "chooses the quiz to ask now",
    "_EraseDialog": "its subclasses save the reason",
}


class CloseButtonClick(QCloseEvent):
    def spontaneous(self) -> bool:
        return True


def open_material(actor: Actor, folder: Path) -> None:
    """Open planets.txt as a working copy that belongs to no workspace."""
    omar, paths = actor.run(open_session(actor.school, "omar")), [write(folder / "planets.txt")]
    course = actor.run(courses_api.list_courses(omar))[0].course
    sent = actor.run(add_material(omar, course=course, content=Material("Sheet"), paths=paths))
    omar.sign_out()
    navigate(actor, "material", sent.record_id)
    actor.press("reader.outside")


def test_every_dialog_with_input_fields_autosaves() -> None:
    fields = (
        r"\b(Q?(LineEdit|PlainTextEdit|CheckBox)|SpinBox|(line|text)_edit|PeoplePicker|Drop\w+|DueDateEdit)\("
    )
    sources = {
        node.name: (ast.unparse(node), ast.unparse(node.bases[0]))
        for path in Path(views.__file__).parent.rglob("*.py")
        for node in ast.parse(path.read_text("utf-8")).body
        if isinstance(node, ast.ClassDef) and node.bases and ast.unparse(node.bases[0]).endswith("Dialog")
    }
    saving = {
        name
        for name, (source, _base) in sources.items()
        if re.search(r"(FormAutosave|TextAutosave|AnswerSync)\(", source)
    }
    unsaved = {
        name
        for name, (source, base) in sources.items()
        if re.search(fields, source) and not {name, base} & saving
    }
    assert unsaved == set(WITHOUT_AUTOSAVE)


def test_dialog_survives_every_exit_until_discarded(open_app: OpenApp) -> None:
    omar = open_app("A").sign_in("omar")
    dialog = open_form(omar, AnnouncementDialog, None)
    assert dialog.cancel_button.text() == "Cancel"
    for exit_method in ("escape", "close", "navigate", "lock", "sign out", "quit"):
        dialog.text.set_value(exit_method)
        match exit_method:
            case "escape":
                escape(dialog)
            case "close":
                dialog.close()
            case "navigate":
                navigate(omar, "courses")
            case "lock":
                omar.lock()
                omar.unlock("omar")
            case "sign out":
                sign_out(omar)
                omar.sign_in("omar")
            case "quit":
                omar.close()
                omar = open_app("A").sign_in("omar")
        dialog = open_form(omar, AnnouncementDialog, None)
        assert (dialog.text.value()) == (exit_method)
    assert dialog.cancel_button.text() == "Discard"
    dialog.cancel_button.click()
    dialog = open_form(omar, AnnouncementDialog, None)
    assert (dialog.text.value()) == ""


def test_draft_says_that_it_is_local_and_discard_can_be_undone(open_app: OpenApp) -> None:
    omar = open_app("A").sign_in("omar")
    dialog = open_form(omar, AnnouncementDialog, None)
    assert "this computer only" not in omar.visible_text(dialog)
    dialog.text.set_value("An hour of work")
    assert "Autosaved on this computer" in omar.visible_text(dialog)
    dialog.cancel_button.click()
    omar.press("toast.action")
    dialog = open_form(omar, AnnouncementDialog, None)
    assert dialog.text.value() == "An hour of work"
    dialog.cancel_button.click()
    dialog = open_form(omar, AnnouncementDialog, None)
    omar.press("autosave.undo")
    assert dialog.text.value() == "An hour of work"


def test_a_recovery_key_is_never_autosaved(open_app: OpenApp) -> None:
    omar = open_app("A").sign_in("omar")

    def open_dialog() -> Dialog:
        dialog = Dialog(omar.page, "secret", "Secret", "OK", omar.page.context.messages)
        note = QLineEdit()
        note.setObjectName("secret.note")
        dialog.add(note)
        dialog.add(RecoveryKeyEdit("secret.key"))
        FormAutosave(dialog, omar.page.context, "secret")
        dialog.open()
        omar.settle()
        return dialog

    dialog = open_dialog()
    omar.type("secret.note", "In the safe")
    omar.type("secret.key", "ABCDE")
    escape(dialog)
    open_dialog()
    restored = omar.find("secret.note")
    omar.wait_until(lambda: restored.text() == "In the safe")
    assert omar.find("secret.key").text() == ""


def test_lists_and_files_are_restored(open_app: OpenApp, tmp_path: Path) -> None:
    omar = open_app("A").sign_in("omar")
    page = open_new_page(omar)
    page.text.set_value("42")
    page.solutions.assignment.setCurrentIndex(1)
    omar.press("header.back")
    page = open_new_page(omar)
    assert (page.text.value(), page.solutions.assignment.currentIndex()) == ("42", 1)
    omar.press("page_dialog.cancel")

    staff = open_form(omar, StaffDialog)
    before = staff.choices.selected_people()
    staff.choices.select_all.click()
    chosen = staff.choices.selected_people()
    escape(staff)
    staff = open_form(omar, StaffDialog)
    assert staff.choices.selected_people() == chosen != before
    staff.cancel_button.click()

    files = open_form(omar, MaterialFilesDialog)
    files.add_paths([write(tmp_path / "notes.txt")])
    omar.type("material_dialog.title.1", "Week 1")
    escape(files)
    open_form(omar, MaterialFilesDialog)
    assert omar.find("material_dialog.title.1").text() == "Week 1"
    omar.press("material_dialog.cancel")


def test_chosen_files_stay_and_are_marked_until_submitted(open_app: OpenApp, tmp_path: Path) -> None:
    zofia = open_app("A").sign_in("zofia")
    zofia.window.resize(1366, 680)  # a 768-pixel screen without task bar and title bar
    assignment = publish(zofia)
    navigate(zofia, "assignment", assignment)
    zofia.press("submission.text")
    zofia.type("submission.answer", "Mars")
    zofia.press("submission.attach")
    zofia.find("submission.submit")
    zofia.page.submit_panel.selection.add_files([write(tmp_path / f"{number}.txt") for number in range(9)])
    navigate(zofia, "grades")  # while they are being checked
    navigate(zofia, "assignment", assignment)
    zofia.wait_for_text("10 files")
    zofia.settle()
    submit = zofia.find("submission.submit")
    assert submit.visibleRegion().boundingRect() == QRect(QPoint(), submit.size())
    zofia.type("submission.note", "Sorry")
    navigate(zofia, "grades")
    assert zofia.window.shell.status.text().strip() == "Not submitted yet"
    zofia.window.closeEvent(CloseButtonClick())
    zofia.press("reminder.cancel")
    zofia.wait_for_text("10 files")
    private = zofia.window.session.private_dir
    sign_out(zofia, "Not submitted yet: Planets")
    assert not list(private.rglob("answer.txt"))
    zofia.sign_in("zofia")
    navigate(zofia, "assignment", assignment)
    zofia.wait_for_text("10 files")
    assert zofia.find("submission.note").toPlainText() == "Sorry"
    zofia.press("submission.submit")
    zofia.wait_for_text("RECEIPT")
    zofia.settle()
    assert "Not submitted" not in zofia.visible_text() + zofia.window.shell.status.text()
    sign_out(zofia)


def test_edits_are_encrypted_offered_and_submitted(
    open_app: OpenApp, tmp_path: Path, opened: list[Path]
) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment = publish(zofia)
    open_material(zofia, tmp_path)
    (sheet,) = opened
    lock = write(sheet.with_name(".~lock.planets.txt#"))
    sign_out(zofia, "Still open in another program: planets.txt")
    zofia.close()
    os.utime(write(sheet, "Mars"), (1_700_000_000, 1_700_000_000))
    lock.unlink()
    zofia = open_app("A")
    zofia.wait_until(lambda: not sheet.exists())
    zofia.sign_in("zofia")
    assert find_label_problems(zofia.dialog("edited")) == []
    zofia.press("edited.open")
    zofia.wait_until(lambda: len(opened) == 2)
    assert opened[1].read_text() == "Mars"
    zofia.press("edited.accept")
    zofia.wait_for_text("Added to your work")
    zofia.press("edited.ok")
    navigate(zofia, "assignment", assignment)
    zofia.find("submission.edited").menu().actions()[0].trigger()
    zofia.press("submission.submit")
    zofia.wait_for_text("RECEIPT")
    sign_out(zofia)
    assert not sheet.exists()
    zofia.sign_in("zofia").choose_menu_item("header.person", "header.edited")
    zofia.press("edited.delete")
    assert sheet.exists()
    zofia.press("delete_edited.ok")
    zofia.wait_until(lambda: not sheet.exists())


def test_status_and_reminder_say_how_to_submit_edits(
    open_app: OpenApp, tmp_path: Path, opened: list[Path]
) -> None:
    zofia = open_app("A").sign_in("zofia")
    open_material(zofia, tmp_path)
    write(opened[0].with_name(".~lock.planets.txt#"))
    write(opened[0], "Mars")
    zofia.wait_until(lambda: "1 edited file" in zofia.window.shell.status.text())
    zofia.press("header.status")
    assert "Add edited file" in zofia.visible_text(zofia.dialog("edited"))
    zofia.press("edited.ok")
    sign_out(zofia, "Saving a file does not submit it")


@pytest.mark.parametrize("zipped", [False, True])
def test_opened_file_has_its_siblings(
    open_app: OpenApp, tmp_path: Path, opened: list[Path], zipped: bool
) -> None:
    zofia = open_app("A").sign_in("zofia")
    with zipfile.ZipFile(tmp_path / "site.zip", "w") as archive:
        for name in ("site/index.html", "site/style/look.css"):
            archive.write(write(tmp_path / name, name), name)
    navigate(zofia, "attachments", publish(zofia, [tmp_path / ("site.zip" if zipped else "site")]))
    if zipped:
        listing = zofia.page.file.view
        listing.itemActivated.emit(listing.topLevelItem(0).child(0), 0)
        zofia.settle()
    zofia.press("reader.outside")
    assert (opened[0].parent / "style" / "look.css").read_text() == "site/style/look.css"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("username", "desktop_idle", "saves", "step_s", "locks"),
    [
        pytest.param("zofia", 1, False, 5, False, id="active student"),
        pytest.param("zofia", 9999, False, 5, True, id="absent student"),
        pytest.param("zofia", None, True, 5, False, id="only saves are known"),
        pytest.param("zofia", 1, False, 3000, True, id="woken from sleep"),
        pytest.param("omar", 1, True, 5, True, id="staff"),
    ],
)
def test_activity_outside_postpones_only_a_students_lock(
    open_app: OpenApp,
    monkeypatch: pytest.MonkeyPatch,
    username: str,
    desktop_idle: int | None,
    saves: bool,
    step_s: int,
    locks: bool,
) -> None:
    actor = open_app("A").sign_in(username)
    window = actor.window
    if saves:
        working_copies.add_file(working_copies.create(window.session, b""), "sheet.txt", b"")
        actor.wait_until(lambda: window.copy_watcher.poll() or window.copy_watcher.last_save)
    monkeypatch.setattr(desktop_activity, "idle_seconds", lambda: desktop_idle)
    for countdown in (window._sign_out_timer, window._idle_timer):
        countdown.restart()
        expired = False
        for _check in range(400):
            actor.clock_s += step_s
            expired |= countdown.check_expired()
        assert expired == locks
        countdown.stop()
    actor.wait_until(lambda: window.session.locked == locks)


def test_grading_form_shows_sync_state_and_clears_fixed_error(open_app: OpenApp) -> None:
    omar = open_app("A").sign_in("omar")
    navigate(omar, "grading", publish(omar))
    omar.type("grading.points", "9999")
    omar.page.move_selection(1)
    assert omar.window.toasts.open_toasts()
    omar.page.move_selection(-1)
    omar.type("grading.points", "7")
    assert not omar.window.toasts.open_toasts()
    assert "Draft saved on this computer" in omar.visible_text()
    omar.page.on_leave()  # sends the draft
    assert "Draft saved on this computer" in omar.visible_text()
    omar.wait_for_text("Draft synced")


def test_errors_are_dismissed_when_resolved(open_app: OpenApp) -> None:
    zofia = open_app("A").sign_in("zofia")
    shell = zofia.window.shell

    async def fail(error: Exception) -> None:
        raise error

    for error, resolve in (
        (NodeUnreachableError("No answer."), lambda: shell._on_event(ConnectionChanged(True))),
        (
            InvalidInputError("Damaged."),
            lambda: zofia.run(zofia.page.tasks.start(asyncio.sleep(0), key="open")),
        ),
        (InvalidInputError("Damaged."), lambda: navigate(zofia, "grades")),
    ):
        zofia.run(zofia.page.tasks.start(fail(error), key="open"))
        assert zofia.window.toasts.open_toasts()
        resolve()
        assert not zofia.window.toasts.open_toasts()


@pytest.mark.parametrize("is_signed_in", [True, False])
def test_quitting_asks_first_while_typing_is_only_in_memory(open_app: OpenApp, is_signed_in: bool) -> None:
    omar = open_app("A").sign_in("omar")
    session = omar.window.session
    blocked = session.user_data / "blocked"
    blocked.touch()
    store = LocalAutosaveStore(blocked, bytes(32))

    async def type_on_a_full_disk() -> None:
        store.save_soon("form/essay", SavedText("typed"))
        assert not await store.flush()

    omar.run(type_on_a_full_disk())
    if not is_signed_in:
        sign_out(omar)
    omar.window.closeEvent(CloseButtonClick())
    omar.wait_for_text("could not be saved on this computer")
    omar.press("unsaved_typing.cancel", settle=False)
    assert omar.window.isVisible()

    blocked.unlink()
    omar.window.closeEvent(CloseButtonClick())
    omar.wait_until(lambda: not omar.window.isVisible())
    assert len(list(blocked.iterdir())) == 1
