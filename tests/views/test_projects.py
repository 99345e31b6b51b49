"""Project folders on the submit page and in the reader."""

import io
import zipfile
from collections.abc import Callable
from pathlib import Path

import pytest

from lms_desktop.client.courses.asked import read_asked
from lms_desktop.client.files.files import WorkFile
from lms_desktop.views.reading.decoding import ArchiveTree
from lms_desktop.views.reading.reader import first_of
from lms_desktop.views.screen.page import Place
from tests.client.folders import write_tree
from tests.views.actor import Actor
from tests.views.gate import faults
from tests.views.test_student import open_due


@pytest.fixture
def student(seat: Callable[[str], Actor]) -> Actor:
    actor = seat("A").sign_in("zofia")
    open_due(actor)
    return actor


def listed(actor: Actor) -> dict[str, str]:
    return {each.file.name: each.path.read_text() for each in actor.page.hand_in.files.rows.rows}


def test_an_excluded_folder_can_be_included(student: Actor, tmp_path: Path) -> None:
    student.page.hand_in.take([write_tree(tmp_path / "p", "package.json dist/a.js node_modules/b.js")])
    student.reads("Excluded as generated or ignored: p/dist/ and 1 more")
    assignment = student.page._assignment
    student.press("nav.grades")
    student.window.shell.go(Place("assignment", assignment))  # the list survives leaving the page
    student.press("handin.excluded", settle=False)
    assert faults(student.dialog("excluded")) == []
    student.find("excluded.files").select("p/dist/")
    student.press("excluded.ok", settle=False)
    student.reads("Excluded as generated or ignored: p/node_modules/")
    assert list(listed(student)) == ["p/package.json", "p/dist/a.js"]


def test_cancelling_a_check_keeps_the_earlier_selection(student: Actor, tmp_path: Path) -> None:
    panel = student.page.hand_in
    panel.take([write_tree(tmp_path, "a.py b.py") / "a.py"])
    student.waits(panel.submit.isVisible)
    panel.take([tmp_path / "b.py"])
    assert not panel.submit.isEnabled()
    panel._cancel.click()
    student.settle()
    assert panel.submit.isEnabled()
    assert list(listed(student)) == ["a.py"]


def test_a_resubmission_starts_from_the_previous_files(student: Actor, tmp_path: Path) -> None:
    panel, first = student.page.hand_in, {"p/a/x.py": "a", "p/b/x.py": "b"}
    panel.take([write_tree(tmp_path, first) / "p"])
    student.press("handin.submit", settle=False)
    student.press("handin.again")
    student.press("handin.previous")
    assert listed(student) == first
    student.press("handin.other")

    panel.take(list(write_tree(tmp_path / "usb", {"x.py": "fixed", "new.txt": "new"}).iterdir()))
    dialog = student.dialog("placement")
    assert faults(dialog) == []
    assert not dialog.main.isEnabled()
    student.find("placement.choice.0").setCurrentText("Yes, update p/b/x.py")
    student.press("placement.ok", settle=False)
    student.reads("Updated since your last version: p/b/x.py")
    assert listed(student) == {"p/a/x.py": "a", "p/b/x.py": "fixed", "new.txt": "new"}
    student.press("handin.unkeep")
    student.reads("In your last version and not in this one: p/a/x.py")


@pytest.mark.parametrize(
    ("names", "asked"),
    [
        ("p/.classpath p/bin/Dice.class p/src/Dice.java", ""),
        ("p/Assets/Art/a.png p/Assets/Docs/a.pdf p/Assets/TutorialInfo/Readme.cs p/Assets/Z/Player.cs", ""),
        ("p/README.md p/eslint.config.js p/package.json p/src/util.js p/src/main.js", ""),
        ("p/main.py p/report.pdf", ""),
        ("p/main.py p/task.pdf p/solution.py", "solution.py"),
    ],
)
def test_the_work_is_shown_first(names: str, asked: str) -> None:
    files = [WorkFile(name, 1, bytes(32)) for name in names.split()]
    assert first_of(files, read_asked(asked)) == files[-1]


def test_zip_names_are_normalised_and_system_metadata_is_hidden() -> None:
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as archive:
        for name in ("a\\", "a\\b.txt", "a\\Thumbs.db", "./a/e\u0301.txt", "__MACOSX/a/._b.txt", "a/._b.txt"):
            archive.writestr(name, "x")
    assert [file.name for file in ArchiveTree(data.getvalue()).opened().content.files] == [
        "a/b.txt",
        "a/é.txt",
    ]
