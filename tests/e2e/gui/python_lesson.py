"""GUI scenario: a Python lesson on five nodes, in which a student's computer fails.

`python -m tests.e2e.gui.python_lesson FOLDER` needs a dedicated X server (DISPLAY). It prints each step.
"""

import sys
from pathlib import Path
from typing import Any

from PySide6.QtGui import QAction, QDesktopServices

from lms_desktop.client.courses.course import get_assignment
from lms_desktop.demo.content.programming import SOLUTION, STARTER, TITLE
from lms_desktop.demo.school import DemoSchool, due_in_days
from lms_desktop.resources import resource
from lms_desktop.school.courses.materials import Material
from lms_desktop.views.screen.page import Route
from tests.e2e.gui.driver import GuiDriver, run_in_qt_loop
from tests.e2e.gui.starter_files import FakeFileManager, open_workspace
from tests.e2e.lab import create_classroom, submit_file
from tests.support.courses.course_items import add_material
from tests.support.polling import eventually
from tests.support.small_school.programming import SUBMISSIONS, seed_programming
from tests.views.school import add_nodes, open_window


async def sit_down(school: DemoSchool, machine: str, username: str) -> GuiDriver:
    driver = GuiDriver(school, open_window(school, machine))
    driver.window.move(0, 0)
    await driver.sign_in(username)
    return driver


async def edit(student: GuiDriver, expected: str, source: str) -> None:
    """Change main.py outside the app, wait until that has synced, and run the tests."""
    await student.click_row(TITLE)
    await student.click("code.details")
    script = await open_workspace(student) / "main.py"
    workspace = student.page.workspace_panel.workspace
    before = workspace.state
    assert script.read_text() == expected
    script.write_text(source)
    await eventually(lambda: workspace.state != before and workspace.is_durable, "the save to sync")
    await student.settle()
    await student.click("workspace.edit")
    await student.click("code.test")


async def teach(school: DemoSchool) -> None:
    room = await create_classroom(school)
    assignment = await seed_programming(
        room.instructor, (), room.course, due_in_days(1, "17:00"), submit_file
    )
    await add_material(
        room.instructor,
        course=room.course,
        content=Material("Searching"),
        paths=[resource("courses", "searching.pdf")],
    )
    await add_nodes(school, tuple("BCDE"))
    mia = await sit_down(school, "E", "mia")
    await edit(mia, STARTER, SUBMISSIONS[0])
    await mia.wait_for_text("2 of 3 tests passed")
    await mia.click("code.ask")
    await mia.wait_for_text("Follow your code by hand")
    await mia.find("ask.exchange.1.source.1")
    print("failed a test and asked the tutor", flush=True)

    mia.window.hide()
    mia.shell.shutdown()
    await school.kill(school.node("E"))
    mia = await sit_down(school, "D", "mia")
    await edit(mia, SUBMISSIONS[0], SOLUTION)
    await mia.wait_for_text("3 of 3 tests passed")
    print("continued at another computer", flush=True)

    omar = await sit_down(school, "A", "omar")
    course = (await get_assignment(omar.shell.session, assignment)).course
    omar.shell.navigate(Route("live", course, item=assignment))
    await eventually(
        lambda: [(tile.detail[:4], tile.tests) for tile in omar.page.tiles.tiles] == [("on D", (3, 3))],
        "Mia",
    )
    await omar.click("live.collect")
    dialog: Any = await omar.find("collect")
    await eventually(dialog.submit_button.isEnabled, "the preview")
    await omar.settle()
    await omar.click("collect.ok")
    await omar.wait_for_text("Collected work from 1 student")
    await omar.activate()
    await omar.click("live.grade")
    await omar.wait_for_text("Collected by staff")
    omar.page.findChild(QAction, "grading.more.autograde").trigger()
    await omar.wait_for_text("Submissions scored: 1 of 1")
    (await omar.find("autograde")).close()
    await omar.activate()
    await omar.settle()
    await omar.click("grading.release")
    await omar.click("release.ok")
    await mia.wait_for_text("Graded")
    await mia.activate()
    await mia.click("code.details")
    await mia.wait_for_text("10 of 10")
    print("collected, autograded and released", flush=True)
    for driver in (mia, omar):
        await driver.window.shutdown()


async def run(folder: Path) -> None:
    school, folders = DemoSchool(folder, ("A",)), FakeFileManager()
    QDesktopServices.setUrlHandler("file", folders, "take")  # type: ignore[arg-type]  # wrong stub
    try:
        await teach(school)
    finally:
        school.close()


if __name__ == "__main__":
    run_in_qt_loop(lambda: run(Path(sys.argv[1]).absolute()))
