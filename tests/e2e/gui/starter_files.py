"""GUI scenario: two assignments, each from starter file to returned file.

`python -m tests.e2e.gui.starter_files FOLDER` needs a dedicated X server (DISPLAY). It prints one line per
lesson and exits with status 1 at the first failure.
"""

import io
import sys
import time
import zipfile
from dataclasses import dataclass
from pathlib import Path

from PySide6.QtCore import QObject, QUrl, Slot
from PySide6.QtGui import QDesktopServices

from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.viewer.text_view import TextView
from tests.e2e.gui.driver import GuiDriver, run_in_qt_loop
from tests.e2e.lab import create_classroom
from tests.support.polling import eventually
from tests.views.school import open_window


def scratch_project(project: str) -> bytes:
    """Return a minimal Scratch project archive."""
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as packed:
        packed.writestr("project.json", project)
    return file.getvalue()


@dataclass(frozen=True, slots=True)
class Lesson:
    """An assignment's starter, submitted and returned files, and the text that the grader should see."""

    title: str
    name: str
    starter: bytes
    submitted: bytes
    returned: bytes
    expected_preview: str


LESSONS = (
    Lesson(
        "A cat that dances",
        "cat.sb3",
        scratch_project('{"cat": "stands"}'),
        scratch_project('{"cat": "dances"}'),
        scratch_project('{"cat": "dances and sings"}'),
        "No preview is available",
    ),
    Lesson(
        "Loops",
        "loops.py",
        b"# Count to ten\n",
        b"for n in range(10):\n    print(n)\n",
        b"for n in range(1, 11):  # to ten, from one\n    print(n)\n",
        "range(10)",
    ),
)


class FakeFileManager(QObject):
    """Replaces the desktop's handler for file URLs."""

    @Slot(QUrl)
    def take(self, url: QUrl) -> None:
        """Ignore the URL."""


async def open_workspace(student: GuiDriver) -> Path:
    """Start or continue working on the assignment that is shown, and return the folder."""
    await student.find("workspace.open")
    await student.settle()
    await student.click("workspace.open")
    workspace, tasks = student.page.workspace_panel.workspace, student.page.tasks
    await eventually(lambda: workspace.is_open and not tasks.is_running("workspace"), "the workspace")
    return Path(workspace.folder.path)


class StarterFileScenario:
    """Alternates between an instructor and a student on one machine."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.school = DemoSchool(folder / "school", ("A",))
        self.home = folder / "home"
        self.home.mkdir()

    async def open_as(self, username: str) -> GuiDriver:
        """Open a window and sign in."""
        driver = GuiDriver(self.school, open_window(self.school, "A"))
        driver.window.move(0, 0)
        await driver.sign_in(username)
        return driver

    async def create_assignment(self, lesson: Lesson) -> None:
        """The instructor creates an assignment whose starter file is also the required file."""
        starter = self.folder / lesson.name
        starter.write_bytes(lesson.starter)
        omar = await self.open_as("omar")
        await omar.click("nav.courses")
        await omar.settle()
        await omar.click_row("Testing")
        await omar.click_menu_item("course.add", "Assignment")
        await omar.fill("coursework.title", lesson.title)
        await omar.click("coursework.file.choose")
        await omar.choose_file(starter)
        await omar.activate()
        await omar.settle()  # The form may grow to fit the attachment.
        await omar.click_tab("coursework.tab_bar", Tab.SETTINGS)
        await omar.fill("coursework.requirements", lesson.name)
        await omar.click("coursework.ok")
        await omar.wait_for_text(lesson.title)
        await omar.sign_out_and_close()

    async def submit(self, lesson: Lesson) -> None:
        """The student opens the starter file, edits it externally and submits it."""
        mia = await self.open_as("mia")
        await mia.click_row(lesson.title)
        if lesson.name.endswith(".py"):  # It opens in the editor.
            await mia.click("code.details")
        copy = await open_workspace(mia) / lesson.name
        assert copy.read_bytes() == lesson.starter
        copy.write_bytes(lesson.submitted)
        await mia.wait_for_text("last saved")
        await mia.settle()
        await mia.click("workspace.submit")
        await mia.wait_for_text("RECEIPT")
        await mia.settle()
        await mia.sign_out_and_close()

    async def grade(self, lesson: Lesson) -> None:
        """The instructor views the submission, grades it, attaches a file and releases the grade."""
        returned_path = self.folder / "back" / lesson.name
        returned_path.parent.mkdir(exist_ok=True)
        returned_path.write_bytes(lesson.returned)
        omar = await self.open_as("omar")
        await omar.click_row(lesson.title)
        await eventually(lambda: omar.page.file.has_file, "the submission")
        view = omar.page.file.view
        shown = view.toPlainText() if isinstance(view, TextView) else omar.texts()
        assert lesson.expected_preview in shown, shown
        await omar.press_keys("g")
        await eventually(omar.page.form.points.hasFocus, "the focus in the points")
        await omar.type("9")
        await omar.press_keys("Escape")
        await omar.click("grading.attach")
        await omar.choose_file(returned_path)
        await omar.activate()
        await omar.find("grading.returned")
        await omar.settle()
        await omar.click("grading.release")
        await omar.click("release.ok")
        await eventually(lambda: omar.page._row.released is not None, "the release")
        await omar.sign_out_and_close()

    async def view_grade(self, lesson: Lesson) -> None:
        """The student views the grade and saves the returned file."""
        mia = await self.open_as("mia")
        await mia.click("nav.grades")
        await mia.settle()
        await mia.click("grades.open")
        await mia.wait_for_text("9 of 10")
        await mia.click("grade.returned.save")
        saved = self.home / f"back {lesson.name}"
        await mia.choose_file(saved)
        await eventually(saved.exists, "the returned file")
        assert saved.read_bytes() == lesson.returned
        await mia.sign_out_and_close()

    async def run(self) -> None:
        """Run both lessons and print their durations."""
        folders = FakeFileManager()
        QDesktopServices.setUrlHandler("file", folders, "take")  # type: ignore[arg-type]  # wrong stub
        try:
            await create_classroom(self.school, students=1)
            for lesson in LESSONS:
                started_at = time.monotonic()
                for step in (self.create_assignment, self.submit, self.grade, self.view_grade):
                    await step(lesson)
                print(f"{time.monotonic() - started_at:5.1f} s  {lesson.title}", flush=True)
        finally:
            self.school.close()


def main(arguments: list[str]) -> int:
    """Run from the command line; returns the exit status."""
    run_in_qt_loop(StarterFileScenario(Path(arguments[0]).resolve()).run)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
