"""Opens and dismisses forms, and writes files to attach to them."""

from pathlib import Path
from typing import Any

from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from lms_desktop.client.courses import course as courses_api
from lms_desktop.views.widgets.dialogs import Dialog
from tests.views.actor import Actor


def wait_for_loaded_dialog(actor: Actor, name: str) -> Any:
    """Return the named dialog once its tasks have finished."""
    dialog: Any = actor.dialog(name)
    actor.wait_until(lambda: not dialog.tasks.running)
    return dialog


def write(path: Path, text: str = "content") -> Path:
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    return path


def open_form(actor: Actor, kind: type[Dialog], *arguments: object) -> Dialog:
    course = actor.run(courses_api.list_courses(actor.window.session))[0].course
    dialog = kind(actor.page, actor.page.context, course, *arguments, lambda: None)
    dialog.open()
    actor.settle()
    actor.wait_until(lambda: not dialog.tasks.running)
    return dialog


def escape(dialog: Dialog) -> None:
    QTest.keyClick(dialog, Qt.Key.Key_Escape)
