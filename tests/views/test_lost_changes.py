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
    instructor.reads("18 of your changes were left out")
    instructor.waits(lambda: "Some work is missing" in instructor.window.shell.status.text())
    instructor.press("header.lost_changes", settle=False)
    dialog = instructor.find("lost_changes")
    instructor.waits(dialog.main.isEnabled)
    assert dialog.main.text() == "Restore 15 changes"
    assert dialog.height() < instructor.window.height()
    shown = ""
    for number in range(18):
        dialog.table.selectRow(number)
        shown += dialog.content.toPlainText()
    for content in ("Points: 17.5", "Feedback: Well argued", "Reason: Ill", "notes.txt", "Text: Translate."):
        assert content in shown

    dialog.main.click()
    instructor.waits(lambda: dialog.table.rows.rowCount() == 4)
    assert "never restored" in dialog.content.toPlainText()
    dialog.table.selectRow(1)  # a reply to a question that its student has yet to restore
    assert "depends on another change" in dialog.content.toPlainText()

    dialog.table.selectAll()
    instructor.press("lost_changes.discard", settle=False)
    instructor.press("discard_changes.ok", settle=False)
    instructor.waits(instructor.window.shell.lost_changes.isHidden)
