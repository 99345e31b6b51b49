"""Record the demo video: `python -m tests.screens.film [FILE]`.

Drives the real app on three nodes under Xvfb with xdotool, and writes the screen, pointer and captions to an
animated WebP file (default: `docs/images/film.webp`). Sign-ins and moves between pages are cut.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

from PIL import Image
from PySide6.QtCore import QPointF, QRectF, QSize, Qt, QTimer
from PySide6.QtGui import (
    QColor,
    QCursor,
    QDesktopServices,
    QFont,
    QGuiApplication,
    QImage,
    QPainter,
    QPen,
    QPolygonF,
)
from PySide6.QtWidgets import QApplication, QPushButton, QRadioButton

from lms_desktop.demo.content import programming
from lms_desktop.demo.launcher.window import DemoLauncherWindow
from lms_desktop.demo.school import ZONE, DemoSchool, due_in_days
from lms_desktop.resources import resource
from tests.e2e.gui.driver import GuiDriver, missing_tools, raise_window, run_in_qt_loop, x_server, xdotool
from tests.e2e.gui.starter_files import FakeFileManager
from tests.e2e.lab import submit_file
from tests.support.polling import eventually
from tests.support.small_school.programming import seed_programming, start_workspace
from tests.support.small_school.quizzes import seed_quizzes
from tests.support.small_school.seed import seed_small_school
from tests.views.school import WINDOW_SIZE, open_session, open_window

FILM = "film.webp"
FRAME_INTERVAL_MS = 200
CAPTION_PAUSE_S = 3.5
KEY_DELAY_MS = "35"
CAPTION_HEIGHT = 56  # pixels
CAPTION_BACKGROUND = "#1c2733"
POINTER = QPolygonF([QPointF(*at) for at in ((0, 0), (0, 17), (4, 13), (7, 19), (10, 18), (7, 12), (12, 12))])
ASSIGNMENT = "Search by Halves"
QUIZ = "Quiz: check your understanding"
QUESTION = "how does insertion sort work?"


class Recorder:
    """Captures the screen at a fixed interval, dropping duplicate frames."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._caption = ""
        self._last = QImage()
        self._start_ticks: list[int] = []  # one per stored frame
        self._ticks = 0
        self._timer = QTimer(interval=FRAME_INTERVAL_MS)
        self._timer.timeout.connect(self._capture)

    async def show_caption(self, caption: str) -> None:
        """Show a caption and pause long enough to read it."""
        self._caption = caption
        self._timer.start()
        await asyncio.sleep(CAPTION_PAUSE_S)

    def pause(self) -> None:
        """Record nothing until the next caption."""
        self._timer.stop()

    def write(self, file: Path) -> None:
        durations = [
            (end - start) * FRAME_INTERVAL_MS for start, end in pairwise([*self._start_ticks, self._ticks])
        ]
        frames = self._frames()
        first = next(frames)
        options = {"duration": durations, "loop": 0, "quality": 60, "method": 4}
        first.save(file, "WEBP", save_all=True, append_images=frames, **options)

    def _frames(self) -> Iterator[Image.Image]:
        for number in range(len(self._start_ticks)):
            with Image.open(self._folder / f"{number}.png") as frame:
                yield frame.convert("RGB")

    def _capture(self) -> None:
        self._ticks += 1
        frame = QImage(QSize(WINDOW_SIZE[0], WINDOW_SIZE[1] + CAPTION_HEIGHT), QImage.Format.Format_RGB32)
        frame.fill(QColor(CAPTION_BACKGROUND))
        painter = QPainter(frame)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        painter.drawPixmap(0, 0, QGuiApplication.primaryScreen().grabWindow(0))
        if dialog := QApplication.activeModalWidget():  # Xvfb has no window manager to frame it
            painter.setPen(QPen(QColor(CAPTION_BACKGROUND), 2))
            painter.drawRect(dialog.geometry())
        painter.setPen(QColor("white"))
        painter.setBrush(QColor("black"))
        painter.drawPolygon(POINTER.translated(QPointF(QCursor.pos())))
        painter.setFont(QFont(QGuiApplication.font().family(), 17))
        painter.drawText(
            QRectF(0, WINDOW_SIZE[1], WINDOW_SIZE[0], CAPTION_HEIGHT),
            Qt.AlignmentFlag.AlignCenter,
            self._caption,
        )
        painter.end()
        if frame != self._last:
            self._last = frame
            frame.save(str(self._folder / f"{len(self._start_ticks)}.png"), quality=90)
            self._start_ticks.append(self._ticks - 1)


class Actor(GuiDriver):
    """A simulated user who types at reading speed."""

    async def type(self, text: str) -> None:
        await xdotool("type", "--delay", KEY_DELAY_MS, text)

    def find_rows(self, title: str) -> list[QPushButton]:
        """Leave out notifications, because one that names an assignment may open a message about it."""
        rows = super().find_rows(title)
        return [row for row in rows if not row.objectName().startswith("notification.")]


class Lesson:
    """The script of the video."""

    def __init__(self, folder: Path, recorder: Recorder) -> None:
        self._folder = folder
        self._caption = recorder.show_caption
        self._pause = recorder.pause
        self.school = DemoSchool(folder / "school")
        self._people: list[Actor] = []

    async def run(self) -> None:
        await self._seed()
        launcher = DemoLauncherWindow(self.school)
        launcher.resize(*WINDOW_SIZE)
        launcher.show()
        launcher.model.look_up()
        await eventually(
            lambda: launcher.watcher.leader and launcher.model.button.isEnabled(), "the launcher"
        )
        await self._caption("Three lab computers share the school's data. There is no server.")
        zofia = await self._sign_in("B", "zofia", "Zofia signs in on one of them.")
        await self._submit(zofia, launcher)
        omar = await self._sign_in("C", "omar", "The instructor signs in on another computer.")
        await self._grade(omar)
        self._pause()
        await zofia.activate()
        await zofia.click("nav.grades")
        await zofia.wait_for_text("18 of 20")
        await zofia.settle()
        await self._caption("Zofia sees her grade immediately.")
        await self._ask(zofia)
        mia = await self._sign_in("A", "mia", "Next door, Mia has a programming lesson.")
        await self._run_tests(mia)
        await self._take_quiz(mia)
        self._pause()
        for person in self._people:
            await person.sign_out_and_close()
        await launcher.shutdown()
        launcher.close()

    async def _seed(self) -> None:
        course = await seed_small_school(self.school)
        omar, mia, *others = [
            await open_session(self.school, name) for name in ("omar", "mia", "yusuf", "zofia")
        ]
        await seed_quizzes(omar, others, course, due_in_days(6, "17:00"))
        exercise = await seed_programming(omar, others, course, due_in_days(8, "17:00"), submit_file)
        await start_workspace(mia, exercise)

    async def _sign_in(self, node: str, username: str, caption: str) -> Actor:
        self._pause()
        person = Actor(self.school, open_window(self.school, node))
        person.window.move(0, 0)
        self._people.append(person)
        await person.sign_in(username)
        await self._caption(caption)
        return person

    async def _submit(self, zofia: Actor, launcher: DemoLauncherWindow) -> None:
        path = self._folder / "my-search.pdf"
        path.write_bytes(resource("courses", "sample-halving-2.pdf").read_bytes() + b"\n")  # unique hash
        self._pause()
        await zofia.click_row(ASSIGNMENT)
        await self._caption("She submits her assignment ...")
        await zofia.click("submission.drop.choose")
        await zofia.choose_file(path)
        await zofia.activate()
        submit = await zofia.find("submission.submit")
        (leader,) = [node for node in self.school.nodes if (await node.status()).role == "leader"]
        await raise_window(launcher)
        power = launcher.findChild(QPushButton, f"machine.{leader.name}.power")
        assert power is not None
        await self._caption("... just as the cluster's leader loses power.")
        await zofia.click_on(power)
        await eventually(lambda: not leader.is_alive, "the power cut")
        await asyncio.sleep(1.5)
        await zofia.activate()
        await zofia.click_on(submit)
        await zofia.wait_for_text("RECEIPT")
        await self._caption("She still gets a signed receipt ...")
        await raise_window(launcher)
        await self._caption("... because the other two computers have elected a new leader.")
        await zofia.click_on(power)
        await self._caption("The computer restarts, syncs automatically ...")
        await zofia.activate()
        await zofia.wait_for_text("Synced to")
        await self._caption("... and stores a copy of her submission.")

    async def _grade(self, omar: Actor) -> None:
        self._pause()
        await omar.click_row(ASSIGNMENT)
        while omar.page._row.name != "Zofia Nowak":
            await omar.press_keys("j")
            await omar.settle()
        await eventually(lambda: omar.page.reader.pages > 0, "the submission")
        await self._caption("He grades with a rubric, one key per criterion, and releases the grade.")
        for key in ("1", "1", "c"):
            await omar.press_keys(key)
            await asyncio.sleep(1)
        await omar.type("Every step is shown. Say why the loop ends.")
        await omar.press_keys("Escape")
        await omar.settle()
        await omar.click("grading.release")
        await omar.find("release.ok")
        await asyncio.sleep(2)
        await omar.click("release.ok")
        await omar.settle()

    async def _ask(self, zofia: Actor) -> None:
        self._pause()
        await zofia.click("nav.student")
        await zofia.click_row("Sorting by Hand")
        await zofia.click("assignment.ask")
        await zofia.find("ask.question")
        await zofia.settle()
        await self._caption("Stuck? She asks the tutor, which runs in the lab too.")
        await zofia.fill("ask.question", QUESTION)
        await zofia.press_keys("Return")
        source = await zofia.find("ask.exchange.1.source.1")
        await zofia.settle()
        await self._caption("It answers by quoting the course materials ...")
        await zofia.click_on(source)
        await zofia.settle()
        await self._caption("... and opens the cited page.")

    async def _run_tests(self, mia: Actor) -> None:
        self._pause()
        await mia.click("nav.student")
        await mia.click_row(programming.TITLE)
        await mia.click("workspace.edit")
        await mia.find("code.text")
        await self._caption("She writes Python beside the instructions. It follows her to every computer.")
        await mia.click("code.test")
        await mia.wait_for_text("2 of 3 tests passed")
        await self._caption("The instructor's tests run in a sandbox and show what went wrong.")
        await mia.click("header.back")

    async def _take_quiz(self, mia: Actor) -> None:
        self._pause()
        await mia.click("nav.student")
        await mia.click_row(QUIZ)
        await mia.click("quiz.start")
        await mia.wait_for_text("Question 1 of")
        await mia.settle()
        await self._caption("Quizzes and exams need no server either.")
        choices = [choice for choice in mia.page.findChildren(QRadioButton) if choice.isVisible()]
        await mia.click_on(next(choice for choice in choices if "log" in choice.accessibleName()))
        await self._caption("Answers are saved to other computers as she goes.")


def main(arguments: list[str]) -> int:
    file = Path(arguments[0] if arguments else Path(__file__).parents[2] / "docs" / "images" / FILM).resolve()
    if "DISPLAY" not in os.environ or os.environ.get("QT_QPA_PLATFORM") != "xcb":
        if missing_tools():
            print(f"This {missing_tools()}.", file=sys.stderr)
            return 2
        with x_server() as display:
            environment = {**os.environ, "DISPLAY": display, "QT_QPA_PLATFORM": "xcb", "LC_ALL": "C.UTF-8"}
            environment["TZ"] = ZONE  # as on a computer in the school
            return subprocess.run(
                [sys.executable, "-m", "tests.screens.film", str(file)], env=environment
            ).returncode
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        run_in_qt_loop(lambda: _record(Path(folder), file))
    print(f"{file}: {file.stat().st_size / 1e6:.1f} MB")
    return 0


async def _record(folder: Path, file: Path) -> None:
    (folder / "frames").mkdir()
    recorder = Recorder(folder / "frames")
    lesson, file_manager = Lesson(folder, recorder), FakeFileManager()
    QDesktopServices.setUrlHandler("file", file_manager, "take")  # type: ignore[arg-type]  # wrong stub
    try:
        await lesson.run()
    finally:
        recorder.pause()
        await asyncio.to_thread(lesson.school.close)
    await asyncio.to_thread(recorder.write, file)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
