"""The repair's dialog and command name the access that stays closed, and can reopen what a thief ended."""

import argparse
from contextlib import closing
from datetime import UTC, datetime

import pytest
from PySide6.QtCore import Qt

from lms_desktop.cli import repair as cli
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.machines.repair import RepairKeys
from lms_desktop.client.people import people
from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.widgets.due_date_edit import DueDateEdit
from tests.e2e.lab import create_classroom, sign_in
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.recovery.backups import mark_time
from tests.support.recovery.drills import settle
from tests.views import repair
from tests.views.actor import Actor


@pytest.fixture
def damaged(run, tmp_path):
    """Yield a classroom, its kit's key, and a time after which Mia and then Yusuf were deactivated."""
    with closing(DemoSchool(tmp_path / "lab", ("A",))) as school:
        room = run(create_classroom(school, students=2), timeout_s=120)
        until_ms = run(mark_time(room.admin))
        for student in room.students:
            run(people.set_active(room.admin, person=student.person.number, active=False))
        yield room, read_recovery_key(school.folder / "recovery-kit.pdf"), until_ms


def inactive(run, session):
    return [row.username for row in run(people.list_accounts(session)) if not row.active]


def test_the_dialog_lists_closures_and_shows_the_new_passphrase_first(run, damaged, monkeypatch):
    room, key, until_ms = damaged
    monkeypatch.setattr(DueDateEdit, "timestamp", lambda _field: until_ms)  # The field has no seconds.
    with closing(Actor(room.school, run, "A")) as user:
        run.until(user.window.sign_in_view.isVisible)
        user.window.repair_school()
        dialog = user.dialog("repair")
        user.type("repair.key", key)
        dialog.go_back.setChecked(True)
        repair.search(user)
        repair.search(user)
        mia, yusuf = (dialog.closures.item(row) for row in range(dialog.closures.count()))
        assert mia.text().startswith("The account of Mia Larsen stays deactivated. Last changed by Ines")
        yusuf.setCheckState(Qt.CheckState.Unchecked)

        repair.search(user)
        passphrase = user.find("repair.words").text()
        assert "sign in as “recovery”" in user.visible_text(dialog)
        user.press("repair.ok", settle=False)
        user.wait_for_text("Write the passphrase down")
        assert inactive(run, room.admin) == ["mia", "yusuf"]
        user.press("repair.written", settle=False)
        repair.confirm(user)

        user.sign_in("recovery", passphrase)
        assert inactive(run, user.window.session) == ["mia"]


def test_the_command_numbers_closures_and_reopens_those_that_are_named(run, damaged, monkeypatch, capsys):
    room, key, until_ms = damaged
    (node,) = room.school.nodes
    parser = argparse.ArgumentParser()
    cli.add_arguments(parser)
    time = datetime.fromtimestamp((until_ms + 0.5) / 1000, UTC).isoformat()
    keys = RepairKeys(key, "ines", room.passphrase("ines"))
    monkeypatch.setattr("builtins.input", lambda _prompt: room.admin.school)

    def repair_reopening(number):
        options = parser.parse_args(["--back-to", time, "--reopen", number])
        run(cli.repair_school(node.link, keys, options), timeout_s=120)

    with pytest.raises(InvalidInputError, match="no access with this number"):
        repair_reopening("3")
    repair_reopening("1")
    output = capsys.readouterr().out
    assert "1. NOT APPLIED: The account of Mia" in output
    assert "2. The account of Yusuf" in output
    run(settle(node), timeout_s=60)
    assert inactive(run, run(sign_in(room.school, "ines"), timeout_s=60)) == ["yusuf"]
