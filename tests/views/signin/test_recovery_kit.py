"""Taking a copy of a new school's recovery kit."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from PySide6.QtPrintSupport import QPrintDialog
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QFileDialog, QLabel, QWidget

from lms_desktop.client.files.printouts import RecoveryKitText
from lms_desktop.client.files.secret_files import list_secret_files
from lms_desktop.views.machines.kit_sheet import RecoveryKitDialog
from lms_desktop.views.widgets.notifications import Notifier
from tests.views.runner import Runner, find
from tests.views.viewer.printers import send_to_refusing_printer

KEY = "AAAAA-BBBBB-CCCCC-DDDDD-EEEEE-FFFF0-GGGG1"


@pytest.fixture
def dialog(qtbot, tmp_path: Path) -> Iterator[RecoveryKitDialog]:
    window = QWidget()
    qtbot.addWidget(window)
    kit = RecoveryKitText("Harbour School", "0123", "Ines Dahl", "ines", "today", KEY)
    dialog = RecoveryKitDialog(window, kit, tmp_path / "user", Notifier(window))
    dialog.open()
    yield dialog  # noqa: PT022 - keeps the window alive


def is_accepted(dialog: RecoveryKitDialog, run: Runner, typed: str) -> bool:
    accepted = []
    dialog.accepted.connect(lambda: accepted.append(True))
    find(dialog, "kit.typed").setText(typed)
    dialog.submit()
    run.until(lambda: not dialog.tasks.running)
    return bool(accepted)


def test_handwritten_copy_is_checked_in_full_and_nothing_is_saved(
    dialog: RecoveryKitDialog, run: Runner, tmp_path: Path
) -> None:
    key = find(dialog, "kit.key")
    for wrong in ("", "FFFF0-GGGG1", KEY.replace("B", "8")):
        assert not is_accepted(dialog, run, wrong)
    assert not key.isVisible()
    assert is_accepted(dialog, run, KEY.lower())
    assert not list(tmp_path.rglob("*.pdf"))


def test_the_wording_also_fits_a_replacement_kit(dialog: RecoveryKitDialog) -> None:
    assert not any("Set-up" in each.text() for each in dialog.findChildren(QLabel))


def test_typing_continues_only_when_the_whole_key_matches(dialog: RecoveryKitDialog, run: Runner) -> None:
    accepted = []
    dialog.accepted.connect(lambda: accepted.append(True))
    field = find(dialog, "kit.typed")
    for wrong in ("FFFF0-GGGG1", KEY.replace("B", "8"), KEY[:-1]):
        field.clear()
        QTest.keyClicks(field, wrong)
        run.until(lambda: not dialog.tasks.running)
        assert not accepted
    QTest.keyClicks(field, KEY[-1])
    run.until(lambda: accepted)


@pytest.mark.parametrize("action", ["kit.save", "kit.print"])
def test_saved_copy_is_remembered_and_checked_by_its_end(
    dialog: RecoveryKitDialog, run: Runner, tmp_path: Path, action: str
) -> None:
    path = tmp_path / "kit.pdf"
    find(dialog, action).click()
    if action == "kit.save":
        chooser = dialog.findChild(QFileDialog)
        chooser.fileSelected.emit(str(path))
        chooser.reject()
    else:
        run.until(lambda: dialog.findChild(QPrintDialog))
        printing = dialog.findChild(QPrintDialog)
        printing.printer().setOutputFileName(str(path))
        printing.done(QPrintDialog.DialogCode.Accepted)
    run.until(dialog.error_banner.text)
    assert [file.path for file in list_secret_files(tmp_path / "user")] == [path]
    assert not is_accepted(dialog, run, "GGGG1")
    assert is_accepted(dialog, run, "ffffo ggggl")


@pytest.mark.parametrize("is_on_paper", [False, True])
def test_a_print_job_counts_as_a_copy_only_once_it_is_confirmed(
    dialog: RecoveryKitDialog, run: Runner, monkeypatch: pytest.MonkeyPatch, is_on_paper: bool
) -> None:
    find(dialog, "kit.print").click()
    run.until(lambda: dialog.findChild(QPrintDialog))
    send_to_refusing_printer(dialog.findChild(QPrintDialog), monkeypatch)
    run.until(lambda: dialog.findChild(QWidget, "on_paper"))
    assert dialog.messages.history[-1].text == "Sent “Recovery kit” to the printer (1 page)"
    find(dialog, "on_paper.ok" if is_on_paper else "on_paper.cancel").click()
    run.until(lambda: not dialog.tasks.running)
    assert is_accepted(dialog, run, "FFFF0-GGGG1") is is_on_paper
