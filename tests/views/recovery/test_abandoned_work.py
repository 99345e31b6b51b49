"""Saving the files of a submission whose signing key a recovery lost."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from PySide6.QtWidgets import QFileDialog

from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import create_classroom, submit_file
from tests.support.accounts import change_passphrase, sign_in_again
from tests.support.orphans import abandoned_history
from tests.support.timeouts import WAIT_S
from tests.views.runner import Runner


@pytest.fixture
def school(tmp_path: Path, run: Runner) -> Iterator[DemoSchool]:
    school = DemoSchool(tmp_path / "lab", ("A",))
    yield school
    school.close()


async def lose_essay(school: DemoSchool) -> str:
    """Return the lost passphrase with which Mia submitted it."""
    room = await create_classroom(school)
    essay = school.folder / "essay.txt"
    essay.write_text("My essay")
    async with abandoned_history(room):
        passphrase = await change_passphrase(room.students[0], room.passphrase("mia"))
        await submit_file(await sign_in_again(room.students[0], passphrase), room.assignment, essay)
    return passphrase


@pytest.mark.slow
def test_student_saves_lost_files_from_settings(
    school: DemoSchool, run: Runner, open_app, tmp_path: Path
) -> None:
    passphrase = run(lose_essay(school), timeout_s=WAIT_S)
    folder = tmp_path / "recovered"
    folder.mkdir()
    student = open_app("A").sign_in("mia")
    student.wait_for_text("choose Recover unsent work")
    student.window.shell.context.navigate(Route("settings"))
    student.press("settings.more")
    student.press("settings.recover_autosaves")
    dialog = student.dialog("recover_autosaves")
    (restored,) = [person.passphrase for person in school.people if person.username == "mia"]
    student.type("recover_autosaves.old", restored)
    student.press("recover_autosaves.ok", settle=False)
    student.wait_until(lambda: dialog.findChildren(QFileDialog))
    dialog.findChildren(QFileDialog)[0].reject()
    student.wait_until(student.find("recover_autosaves.ok").isEnabled)

    student.press("recover_autosaves.ok", settle=False)
    student.choose_file(folder)
    student.wait_until(lambda: "Enter the passphrase that you had when" in student.visible_text(dialog))

    student.type("recover_autosaves.old", passphrase)
    student.press("recover_autosaves.ok", settle=False)
    student.choose_file(folder)
    student.wait_until_closed("recover_autosaves")
    assert [path.read_text() for path in folder.glob("*/essay.txt")] == ["My essay"]
