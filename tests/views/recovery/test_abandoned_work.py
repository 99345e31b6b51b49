"""Saving the files of a submission whose signing key a recovery lost."""

from collections.abc import Iterator
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from lms_desktop.client.errors import ClientError
from lms_desktop.client.submissions.lost_submissions import LostSubmissionMonitor
from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import create_classroom, submit_file
from tests.support.people.accounts import change_passphrase, sign_in_again
from tests.support.recovery.orphans import abandoned_history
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
def test_student_saves_lost_files_even_if_other_work_cannot_be_resent(
    school: DemoSchool, run: Runner, open_app, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    passphrase = run(lose_essay(school), timeout_s=WAIT_S)
    folder = tmp_path / "recovered"
    folder.mkdir()
    student = open_app("A").sign_in("mia")
    student.wait_for_text("Choose Unsent work")
    student.window.shell.context.navigate(Route("settings"))
    student.press("settings.more")
    student.press("settings.unsent_work")
    dialog = student.dialog("unsent_work")
    student.wait_until(lambda: "need the passphrase" in dialog.content.toPlainText())
    (restored,) = [person.passphrase for person in school.people if person.username == "mia"]
    student.type("unsent_work.passphrase", restored)
    student.press("unsent_work.unlock", settle=False)
    student.wait_until(lambda: "passphrase" in dialog.error_banner.text())

    monkeypatch.setattr(LostSubmissionMonitor, "recover", AsyncMock(side_effect=ClientError("Not resent.")))
    student.type("unsent_work.passphrase", passphrase)
    student.press("unsent_work.unlock", settle=False)
    student.wait_until(lambda: not dialog.table.selected_row().is_locked)
    student.wait_until(lambda: "Not resent." in dialog.error_banner.text())
    student.wait_until(student.find("unsent_work.save").isEnabled)
    student.press("unsent_work.save", settle=False)
    student.choose_file(folder)
    student.wait_for_text("Saved in")
    assert [path.read_text() for path in folder.glob("*/essay.txt")] == ["My essay"]
