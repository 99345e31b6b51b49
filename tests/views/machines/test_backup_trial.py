"""Test this backup restores it into a temporary folder, and reports what it found."""

import asyncio
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.backup.format import PartKind
from lms_desktop.cli import admin
from lms_desktop.client.machines.backup_trial import TRIAL_FOLDER
from lms_desktop.demo.school import DemoSchool
from tests.e2e.lab import create_classroom, submit_file
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.machines.drives import show_as_removable
from tests.support.machines.drives import stick as stick
from tests.support.recovery.backups import last_part
from tests.views.actor import Actor
from tests.views.runner import Runner


def test_trial_passes_a_good_stick_and_names_a_lost_file(
    run: Runner, tmp_path: Path, stick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with closing(DemoSchool(tmp_path / "lab", ("A",))) as school:
        classroom = run(create_classroom(school), timeout_s=120)
        work = tmp_path / "work.txt"
        work.write_text("An essay")
        run(submit_file(classroom.students[0], classroom.assignment, work), timeout_s=60)
        arguments = ["backup", str(stick), "--data", str(school.nodes[0].data)]
        assert run(asyncio.to_thread(admin.main, arguments), timeout_s=60) == 0
        key = read_recovery_key(school.folder / "recovery-kit.pdf")
        show_as_removable(monkeypatch, stick)
        ines = Actor(school, run, "A").sign_in("ines")
        ines.choose_menu_item("header.person", "header.backup")
        drive = ines.find("stick_backup.drive")
        ines.wait_until(lambda: drive.currentText() == str(stick))
        ines.press("stick_backup.test", settle=False)
        ines.type("backup_trial.key", key)
        ines.press("backup_trial.ok", settle=False)
        assert ines.find("backup_trial.key").displayText() != key
        ines.wait_for_text("All files were found")

        last_part(stick, PartKind.CHUNK).unlink()
        ines.type("backup_trial.key", key)
        ines.press("backup_trial.ok", settle=False)
        ines.wait_for_text("The test found problems")
        assert "cannot bring it back" in ines.visible_text(ines.dialog("backup_trial"))
        assert "Mia" in ines.find("backup_trial.problems").toPlainText()
        assert not list(tmp_path.rglob(TRIAL_FOLDER))
        ines.close()
