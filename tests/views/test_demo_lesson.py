"""The tour's lesson in the bundled school: the turtle race, the seated class and the round."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from PySide6.QtWidgets import QTextBrowser

from lms_desktop.demo.launcher import tour
from lms_desktop.demo.launcher.window import DemoLauncherWindow
from lms_desktop.demo.week_six import WeekSixSchool
from lms_desktop.sandbox.image import prepare_image
from tests.views.barrier import wait_for_render
from tests.views.controls import press
from tests.views.runner import Runner, visible_text


@pytest.fixture
def launcher(tmp_path: Path, run: Runner) -> Iterator[DemoLauncherWindow]:
    school = WeekSixSchool(tmp_path)
    try:
        run(school.seed(print), timeout_s=None)
        window = DemoLauncherWindow(school)
        window.show()
        yield window
        run(window.shutdown())
        window.close()
    finally:
        school.close()


@pytest.mark.slow
@pytest.mark.real_kdf
def test_mia_runs_the_race_and_a_seated_class_answers_a_round_about_it(
    launcher: DemoLauncherWindow, run: Runner
) -> None:
    prepare_image()
    press(run, launcher, "tour.code")
    run.until(lambda: "mia" in launcher.windows and launcher.windows["mia"].is_signed_in)
    mia = launcher.windows["mia"]
    run.until(lambda: not mia.tasks.running)
    run(wait_for_render(mia))
    assert mia.findChild(QTextBrowser, "code.page.rich").verticalScrollBar().value() == 0  # shows the rules
    press(run, mia, "code.run")
    run.until(lambda: tour.CODE in launcher.tour.done)
    assert "The program finished" in visible_text(mia)

    press(run, mia, "demo.next")
    run.until(lambda: "omar" in launcher.windows and launcher.windows["omar"].lesson_course)
    omar = launcher.windows["omar"]
    run.until(lambda: " here" in visible_text(omar))
    assert "25 of 25 here" in visible_text(omar)
    run.until(lambda: "Now in class" in visible_text(mia))
    for name in ("live.ask", "ask_room.round", "round.ok"):
        press(run, omar, name)
    run.until(lambda: "Question 1 of 3" in visible_text(mia))
    run.until(lambda: "12 of 25 answered" in visible_text(omar) and tour.ROOM in launcher.tour.done)

    press(run, launcher, "tour.reveal")
    run.until(lambda: "24 of 25 answered" in visible_text(omar))
    press(run, omar, "live.reveal")
    run.until(lambda: tour.REVEAL in launcher.tour.done)
