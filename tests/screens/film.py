"""Record the demo video: `python -m tests.screens.film [FILE]`.

Takes the demo's tour on three nodes under Xvfb with xdotool, and writes the screen, pointer and captions to
an animated WebP file (default: `docs/images/film.webp`). Sign-ins, moves between windows, most of the round
and the waits for the language model are cut. SmolLM3 must be in the demo's cache, so run the demo once first.

The tutor's answers are printed. Read them before you commit the film, because they can be wrong.
"""

import asyncio
import os
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from PIL import Image
from PySide6.QtCore import QPoint, QPointF, QRectF, QSize, Qt, QTimer
from PySide6.QtGui import QColor, QCursor, QFont, QGuiApplication, QImage, QPainter, QPen, QPolygonF
from PySide6.QtWidgets import QApplication

from lms_desktop.client.tutor.tutor import get_tutor_state
from lms_desktop.demo.content import race
from lms_desktop.demo.content.people import CLASS
from lms_desktop.demo.language_model import model_cache, share_model
from lms_desktop.demo.launcher import tour
from lms_desktop.demo.launcher.options import LauncherOptions
from lms_desktop.demo.launcher.window import DemoLauncherWindow
from lms_desktop.demo.school import ZONE
from lms_desktop.demo.tutoring import INDEX_TIMEOUT_S, require_generated
from lms_desktop.demo.week_six import WeekSixSchool
from lms_desktop.sandbox.image import prepare_image
from lms_desktop.tutor.model_catalog import RECOMMENDED_MODEL
from tests.e2e.gui.driver import missing_tools, raise_window, run_in_qt_loop, x_server, xdotool
from tests.e2e.gui.term.desk import Desk
from tests.screens.week_six import is_replicated
from tests.support.polling import eventually
from tests.views.school import WINDOW_SIZE

FILM = "film.webp"
FRAME_INTERVAL_MS = 100
CAPTION_PAUSE_S = 3.0
READING_PAUSE_S = 6.0
KEY_DELAY_MS = "70"
CAPTION_HEIGHT = 56  # pixels
CAPTION_BACKGROUND = "#1c2733"
POINTER = QPolygonF([QPointF(*at) for at in ((0, 0), (0, 17), (4, 13), (7, 19), (10, 18), (7, 12), (12, 12))])
MODEL = model_cache() / "models" / RECOMMENDED_MODEL.name
SOURCE_TITLE = QPoint(100, 20)  # Clicking a long passage's middle would scroll the question out of view.
FOLLOW_UP = "When is it fast?"


@dataclass
class Frame:
    """A picture, and how long the screen showed it."""

    image: QImage
    duration_s: float = 0.0


class Recorder:
    """Captures the screen in real time, dropping duplicate frames."""

    def __init__(self) -> None:
        self._caption = ""
        self._frames: list[Frame] = []
        self._captured_at: float | None = None  # None after a pause
        self._timer = QTimer(interval=FRAME_INTERVAL_MS)
        self._timer.timeout.connect(self._capture)

    async def show_caption(self, caption: str, pause_s: float = CAPTION_PAUSE_S) -> None:
        """Show a caption, and pause for it to be read. It stays during the actions that follow."""
        self._caption = caption
        self._timer.start()
        await asyncio.sleep(pause_s)

    def pause(self) -> None:
        """Record nothing until the next caption."""
        self._timer.stop()
        self._captured_at = None

    def write(self, file: Path) -> None:
        durations = [round(frame.duration_s * 1000) or FRAME_INTERVAL_MS for frame in self._frames]
        first, *others = (Image.fromqimage(frame.image) for frame in self._frames)
        # Little changes between frames, so without key frames a lossless film is as small as a lossy one.
        options = {"duration": durations, "loop": 0, "lossless": True, "method": 4, "minimize_size": True}
        first.save(file, "WEBP", save_all=True, append_images=others, **options)

    def _capture(self) -> None:
        # A busy computer skips timer ticks, so counting them would speed the film up.
        now = time.monotonic()
        if self._captured_at is not None:
            self._frames[-1].duration_s += now - self._captured_at
        self._captured_at = now
        image = self._draw()
        if not self._frames or image != self._frames[-1].image:
            self._frames.append(Frame(image))

    def _draw(self) -> QImage:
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
        return frame


class Actor(Desk):
    """A simulated user who types at reading speed."""

    async def type(self, text: str) -> None:
        await xdotool("type", "--delay", KEY_DELAY_MS, text)


class Lesson:
    """The script of the video. The launcher answers for the students who have no window."""

    def __init__(self, launcher: DemoLauncherWindow, recorder: Recorder) -> None:
        self._launcher = launcher
        self._caption = recorder.show_caption
        self._pause = recorder.pause

    async def run(self) -> None:
        mia = await self._start_step(tour.CODE)
        await self._race(mia)
        omar = await self._start_step(tour.ROOM)
        await self._start_round(omar, mia)
        await self._cut_power()
        await self._finish_round(omar, mia)
        await self._talk_to_tutor(await self._start_step(tour.ASK))

    async def _start_step(self, step: tour.WindowStep) -> Actor:
        self._pause()
        self._launcher.open_as(step.username, step)
        window = await eventually(lambda: self._launcher.windows.get(step.username), "the window")
        window.setGeometry(0, 0, *WINDOW_SIZE)
        await eventually(lambda: window.is_signed_in and not window.tasks.running, step.title)
        person = Actor(self._launcher.school, window)
        await person.activate()
        await person.settle()
        return person

    async def _race(self, mia: Actor) -> None:
        await self._caption("A computer lab with no server. Mia races two turtles in Python.", pause_s=2)
        await mia.click("code.run")
        await mia.wait_for_text("The program finished")
        await asyncio.sleep(1)

    async def _start_round(self, omar: Actor, mia: Actor) -> None:
        await omar.wait_for_text(f"{len(CLASS)} of {len(CLASS)} here")
        await self._caption("Her teacher starts a round of questions about it.", pause_s=1.5)
        for name in ("live.ask", "ask_room.round"):
            await omar.click(name)
            await asyncio.sleep(1)
        await omar.confirm("round")
        await self._caption("The chart fills as the class answers.", pause_s=0)
        await omar.wait_for_text(f"{len(CLASS) // 2} of {len(CLASS)} answered")
        self._pause()
        await mia.activate()
        await mia.settle()
        await self._caption("The question is on every screen. Mia answers with one click.", pause_s=2)
        await self._answer(mia, 0)
        await asyncio.sleep(1.5)

    async def _answer(self, mia: Actor, position: int) -> None:
        await mia.wait_for_text(f"Question {position + 1} of {len(race.QUESTIONS)}")
        (option,) = race.QUESTIONS[position].body.solution()
        await mia.click(f"lesson_bar.option.{option}")

    async def _cut_power(self) -> None:
        launcher = self._launcher
        leader = await eventually(lambda: launcher.watcher.leader, "a leader")
        in_use = [window.node.name for window in launcher.windows.values()]
        assert leader.name not in in_use, "Another node took over. Record on idle cores."
        self._pause()
        await raise_window(launcher)
        power = launcher.picture.rows[leader.name].power
        middle = power.mapToGlobal(power.rect().center())
        await xdotool("mousemove", str(middle.x()), str(middle.y()))
        await self._caption("Half the class is still thinking when the cluster's leader loses power.")
        await xdotool("click", "1")
        await eventually(
            lambda: tour.POWER_OFF in launcher.tour.done and is_replicated(launcher.watcher), "the election"
        )
        await self._caption("The other two computers elect a new leader.")

    async def _finish_round(self, omar: Actor, mia: Actor) -> None:
        self._pause()
        await omar.activate()
        await self._caption("The round goes on, and every answer counts once.", pause_s=0)
        await self._reveal(omar)
        await asyncio.sleep(1.5)
        for position in range(1, len(race.QUESTIONS)):
            await omar.click("live.next")
            await asyncio.sleep(CAPTION_PAUSE_S)
            self._pause()
            await self._answer(mia, position)
            await omar.activate()  # Half the class waits for that.
            await self._reveal(omar)
        await omar.click("live.next")
        await omar.press_keys("F9")
        await omar.settle()
        await self._caption("After the last question, the projector shows the result without names.")
        self._pause()
        await omar.press_keys("F9")
        await omar.settle()
        await mia.click("lesson_bar.dismiss")

    async def _reveal(self, omar: Actor) -> None:
        await omar.wait_for_text(f"{len(CLASS)} of {len(CLASS)} answered")
        await omar.click("live.reveal")

    async def _talk_to_tutor(self, mia: Actor) -> None:
        await self._caption("Later, Mia asks the tutor, which runs in the lab too.")
        await self._send_question(mia, 1)
        await self._caption("SmolLM3 wrote this without a GPU. (The wait is cut.)", READING_PAUSE_S)
        await self._caption("She follows up.", pause_s=0)
        await mia.fill("ask.question", FOLLOW_UP)
        await asyncio.sleep(1)
        await self._send_question(mia, 2)
        await self._caption("The tutor remembers the topic. (The wait is cut.)", READING_PAUSE_S)
        source = await mia.find("ask.exchange.2.source.1")
        await mia.click_at(source, SOURCE_TITLE)
        await self._caption("It cites the page of the course that it used.")
        self._pause()

    async def _send_question(self, mia: Actor, number: int) -> None:
        """Send the typed question, and record nothing until the language model has answered it."""
        self._pause()
        await mia.click("ask.send")
        card = await mia.find(f"ask.exchange.{number}")
        exchange = await eventually(lambda: card.state.exchange, "the answer", timeout_s=INDEX_TIMEOUT_S)
        print(f"{exchange.question}\n{exchange.text}", flush=True)
        require_generated(exchange, await get_tutor_state(mia.session, course=mia.page.course_id))
        assert not exchange.is_withheld, exchange.withheld_text
        await mia.settle()


def main(arguments: list[str]) -> int:
    file = Path(arguments[0] if arguments else Path(__file__).parents[2] / "docs" / "images" / FILM).resolve()
    if not MODEL.is_dir():
        print(f"{MODEL} is missing. Run `lms-desktop demo --model {MODEL.name}` once.", file=sys.stderr)
        return 2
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
    recorder = Recorder()
    school = WeekSixSchool(folder)
    try:
        await asyncio.to_thread(prepare_image)
        share_model(MODEL, school.nodes)
        await school.seed(print)
        await tour.read_tour_passage(school, LauncherOptions())  # Indexing would make the windows stutter.
        await _take_tour(school, recorder)
    finally:
        await asyncio.to_thread(school.close)
    await asyncio.to_thread(recorder.write, file)


async def _take_tour(school: WeekSixSchool, recorder: Recorder) -> None:
    launcher = DemoLauncherWindow(school)
    launcher.setGeometry(0, 0, *WINDOW_SIZE)
    launcher.show()
    try:
        launcher.model.look_up()
        await Lesson(launcher, recorder).run()
    finally:
        recorder.pause()
        await launcher.shutdown()
        launcher.close()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
