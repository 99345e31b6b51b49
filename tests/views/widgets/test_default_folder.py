"""Where file dialogs open."""

from pathlib import Path

from PySide6.QtCore import QCoreApplication, QEvent
from PySide6.QtWidgets import QWidget

from lms_desktop.views.widgets.dialogs import choose_folder, set_default_folder


def test_each_window_has_its_own_folder(qtbot, tmp_path: Path) -> None:
    student, teacher = QWidget(), QWidget()
    for window in (student, teacher):
        qtbot.addWidget(window)
    set_default_folder(QWidget(student), tmp_path)
    dialogs = [choose_folder(window, "Choose", print) for window in (student, teacher)]
    assert [Path(dialog.directory().path()) == tmp_path for dialog in dialogs] == [True, False]
    for dialog in dialogs:
        dialog.reject()
    QCoreApplication.sendPostedEvents(None, QEvent.Type.DeferredDelete)  # while their windows exist
