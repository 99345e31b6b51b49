"""The banner and dialog for changes that a recovery left out."""

from collections.abc import Iterator

import pytest

from lms_desktop.demo.school import INSTRUCTOR, DemoSchool
from tests.orphans import RECOVERED
from tests.patience import WAIT_S
from tests.templates import Templates
from tests.views.runner import Runner


@pytest.fixture
def school(templates: Templates, run: Runner) -> Iterator[DemoSchool]:
    with templates.copy(RECOVERED, run=lambda work: run(work, timeout_s=WAIT_S)) as (school, _):
        yield school


def test_an_instructor_reads_restores_and_discards_lost_changes(seat) -> None:
    instructor = seat("A").sign_in(INSTRUCTOR.login)
    instructor.window.resize(1366, 768)
    instructor.reads("17 of your changes were left out")
    instructor.press("header.lost_changes", settle=False)
    dialog = instructor.find("lost_changes")
    instructor.waits(dialog.main.isEnabled)
    assert dialog.main.text() == "Restore 14 changes"
    assert dialog.height() < instructor.window.height()
    shown = ""
    for number in range(17):
        dialog.table.selectRow(number)
        shown += dialog.content.toPlainText()
    for content in ("Points: 17.5", "Feedback: Well argued", "Reason: Ill", "notes.txt", "Text: Translate."):
        assert content in shown
    dialog.table.selectRow(9); instructor.settle(); from PySide6.QtGui import QPainter; p=instructor.window.grab(); q=QPainter(p); q.drawPixmap((1366-dialog.width())//2,768-dialog.height()-10,dialog.grab()); q.end(); p.save("/tmp/cl_shot.png"); print(shown)  # fmt: skip # noqa

    dialog.main.click()
    instructor.waits(lambda: dialog.table.rows.rowCount() == 3)
    assert "never restored" in dialog.content.toPlainText()
    assert not dialog.main.isEnabled()

    dialog.table.selectAll()
    instructor.press("lost_changes.discard", settle=False)
    instructor.press("discard_changes.ok", settle=False)
    instructor.waits(instructor.window.shell.lost_changes.isHidden)
