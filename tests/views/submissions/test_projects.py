"""Project folders on the submit page and in the reader."""

import io
import zipfile
from collections.abc import Callable
from pathlib import Path

import pytest

from lms_desktop.client.courses.file_requirements import parse_requirements
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.documents.preview.decoders import ArchiveHandler
from lms_desktop.views.screen.page import Route
from lms_desktop.views.viewer.file_pages import default_file
from tests.client.folders import write_tree
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.student_work import listed_files, open_due


@pytest.fixture
def student(open_app: Callable[[str], Actor]) -> Actor:
    actor = open_app("A").sign_in("zofia")
    open_due(actor)
    return actor


def test_an_excluded_folder_can_be_included(student: Actor, tmp_path: Path) -> None:
    student.page.submit_panel.selection.add_files(
        [write_tree(tmp_path / "p", "package.json dist/a.js node_modules/b.js")]
    )
    student.wait_for_text("Excluded as generated or ignored: p/dist/ and 1 more")
    assignment = student.page._assignment
    student.press("nav.grades")
    student.window.shell.navigate(Route("assignment", assignment))  # the list survives leaving the page
    student.press("submission.excluded", settle=False)
    assert find_label_problems(student.dialog("excluded")) == []
    student.find("excluded.files").select("p/dist/")
    student.press("excluded.ok", settle=False)
    student.wait_for_text("Excluded as generated or ignored: p/node_modules/")
    assert list(listed_files(student)) == ["p/package.json", "p/dist/a.js"]


def test_cancelling_a_check_keeps_the_earlier_selection(student: Actor, tmp_path: Path) -> None:
    panel = student.page.submit_panel
    panel.selection.add_files([write_tree(tmp_path, "a.py b.py") / "a.py"])
    student.wait_until(panel.submit_button.isVisible)
    panel.selection.add_files([tmp_path / "b.py"])
    assert not panel.submit_button.isEnabled()
    panel.selection._cancel.click()
    student.settle()
    assert panel.submit_button.isEnabled()
    assert list(listed_files(student)) == ["a.py"]


def test_a_resubmission_starts_from_the_previous_files(student: Actor, tmp_path: Path) -> None:
    panel, first = student.page.submit_panel, {"p/a/x.py": "a", "p/b/x.py": "b"}
    panel.selection.add_files([write_tree(tmp_path, first) / "p"])
    student.press("submission.submit", settle=False)
    student.press("submission.resubmit")
    student.press("submission.previous")
    assert listed_files(student) == first
    student.press("submission.start_over")

    panel.selection.add_files(
        list(write_tree(tmp_path / "usb", {"x.py": "fixed", "new.txt": "new"}).iterdir())
    )
    dialog = student.dialog("placement")
    assert find_label_problems(dialog) == []
    assert not dialog.submit_button.isEnabled()
    student.find("placement.choice.0").setCurrentText("Yes, update p/b/x.py")
    student.press("placement.ok", settle=False)
    student.wait_for_text("Updated since your last version: p/b/x.py")
    assert listed_files(student) == {"p/a/x.py": "a", "p/b/x.py": "fixed", "new.txt": "new"}
    student.press("submission.remove_previous")
    student.wait_for_text("Removed since your last version: p/a/x.py")


@pytest.mark.parametrize(
    ("names", "requirements"),
    [
        ("p/.classpath p/bin/Dice.class p/src/Dice.java", ""),
        ("p/Assets/Art/a.png p/Assets/Docs/a.pdf p/Assets/TutorialInfo/Readme.cs p/Assets/Z/Player.cs", ""),
        ("p/README.md p/eslint.config.js p/package.json p/src/util.js p/src/main.js", ""),
        ("p/main.py p/report.pdf", ""),
        ("p/main.py p/task.pdf p/solution.py", "solution.py"),
    ],
)
def test_most_relevant_file_is_shown_first(names: str, requirements: str) -> None:
    files = [FileEntry(name, 1, bytes(32)) for name in names.split()]
    assert default_file(files, parse_requirements(requirements)) == files[-1]


def test_zip_names_are_normalised_and_system_metadata_is_hidden() -> None:
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as archive:
        for name in ("a\\", "a\\b.txt", "a\\Thumbs.db", "./a/e\u0301.txt", "__MACOSX/a/._b.txt", "a/._b.txt"):
            archive.writestr(name, "x")
    assert [file.name for file in ArchiveHandler(data.getvalue()).describe().content.files] == [
        "a/b.txt",
        "a/é.txt",
    ]
