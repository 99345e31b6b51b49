"""CPU time of app and node to paint the first screen of a course of 10 items, and of 400 in 40 weeks.

Each week has seven pages of about 3 kB and three assignments. In the `drafts` courses nothing is published.
The two sizes are opened in turn in one window, after a round that imports the modules.
"""

import asyncio
import os
import statistics
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from PySide6.QtWidgets import QPushButton

from lms_desktop.client.courses import course as courses
from lms_desktop.client.courses import drafts, materials
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.deadlines import DAY
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.event_loop import QtEventLoop
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.theme import make_application, theme
from tests.bench.school_year.school import cpu_ms, prose
from tests.e2e.lab import Classroom, temporary_classroom
from tests.support.fast_kdf import derive_quickly, use_kdf
from tests.support.polling import eventually
from tests.views.barrier import wait_for_layout, wait_for_render

ROWS = ("course.assignment.", "course.material.", "course.draft.")


def measure(quick: bool) -> Mapping[str, float]:
    """Return mean times in ms, because a node's CPU clock ticks in 10 ms, and their ratios."""
    os.environ.setdefault("QT_QPA_PLATFORM", "offscreen")
    use_kdf(derive_quickly)
    loop = QtEventLoop(make_application())
    theme.apply("light")
    asyncio.set_event_loop(loop)
    with loop, tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        return dict(loop.run_until_complete(_measure(Path(folder), 7 if quick else 21)))


async def _measure(folder: Path, rounds: int) -> dict[str, float]:
    metrics: dict[str, float] = {}
    async with temporary_classroom(folder, ("A",)) as room:
        published, unpublished = [
            [await _create_course(room, weeks, is_draft=is_draft) for weeks in (1, 40)]
            for is_draft in (False, True)
        ]
        for name, user, pair in (
            ("student", room.students[0], published),
            ("instructor", room.instructor, published),
            ("drafts", room.instructor, unpublished),
        ):
            window = await _sign_in(room, user.person.username)
            times = [
                [await _first_screen_ms(room, window, course) for course in pair]
                for _round in range(rounds + 1)
            ]
            small, large = map(statistics.mean, zip(*times[1:], strict=True))
            metrics |= {f"{name}_10_ms": small, f"{name}_400_ms": large, f"{name}_ratio": large / small}
            await window.shutdown()
            window.close()
    return metrics


async def _create_course(room: Classroom, weeks: int, *, is_draft: bool) -> int:
    staff, save = room.instructor, drafts.save_draft if is_draft else drafts.publish
    course = (await courses.create_course(staff, Course(f"{weeks} weeks", "", ""))).record_id
    await courses.enrol(staff, course=course, students=(room.students[0].person.number,))
    now = await staff.now_ms()
    for week in range(1, weeks + 1):
        await materials.add_section(staff, course=course, title=f"Week {week}")
        for number in range(10):
            title, due = f"Item {week}.{number}", now + 7 * week * DAY
            content = (
                Assignment(title, prose(100), None, due, staff.zone, 1_000)
                if number % 3 == 2
                else Material(title, text=prose(500))
            )
            await save(staff, course=course, content=content)
    return course


async def _sign_in(room: Classroom, username: str) -> AppWindow:
    (node,) = room.school.nodes
    window = AppWindow(node.user_data, Preferences(node.user_data), has_school=True)
    window.resize(1366, 768)
    window.show()
    window.start(node.link)
    view = window.sign_in_view
    await eventually(lambda: view.isVisible() and not window.tasks.running)
    view.username.setText(username)
    view.passphrase.setText(room.passphrase(username))
    view.sign_in_button.click()
    await wait_for_render(window)
    return window


async def _first_screen_ms(room: Classroom, window: AppWindow, course: int) -> float:
    def used_ms() -> float:
        return 1000 * time.process_time() + cpu_ms(room.school.nodes[0].pid)

    shell = window.shell
    assert shell is not None
    shell.navigate(Route("courses"))
    await wait_for_render(window)
    started = used_ms()
    shell.navigate(Route("course", course))
    page = shell.page
    assert page is not None
    await eventually(lambda: getattr(page, "innermost", page).is_loaded)  # older builds have one page
    await wait_for_layout()
    window.repaint()
    elapsed = used_ms() - started
    assert any(
        row.isVisible() and row.objectName().startswith(ROWS) for row in page.findChildren(QPushButton)
    )
    await wait_for_render(window)
    return elapsed
