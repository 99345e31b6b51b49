"""One-click sign-in, the tour and power cuts, with real nodes and windows."""

from collections.abc import Callable, Iterator

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QFileDialog, QLineEdit

from lms_desktop.assessment.rubrics import Criterion, CriterionKind, Rubric, RubricItem
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.grading.rubrics.rubrics import save_rubric
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.tutor import TutorRequest
from lms_desktop.demo.content import race
from lms_desktop.demo.content.guided_practice import INSERTION_PROBLEM, PROBLEMS
from lms_desktop.demo.launcher import tour
from lms_desktop.demo.launcher.app_window import DemoAppWindow
from lms_desktop.demo.launcher.options import LauncherOptions
from lms_desktop.demo.launcher.window import SIZE, DemoLauncherWindow
from lms_desktop.demo.school import DemoPerson, DemoSchool
from lms_desktop.school.limits import CONVERSATION_ID_BYTES
from lms_desktop.views.grading.grading_page import GradingPage
from lms_desktop.views.screen.page import Route
from tests.support.tutor.practice_quizzes import publish_items
from tests.views.accessibility import find_accessibility_problems
from tests.views.barrier import wait_for_render
from tests.views.controls import press, wait_for_control
from tests.views.runner import Runner, find, visible_text
from tests.views.school import get_demo_person, open_session


@pytest.fixture
def open_launcher(school: DemoSchool, run: Runner) -> Iterator[Callable[..., DemoLauncherWindow]]:
    """`open_launcher(**options)` shows the launcher once it knows the leader."""
    windows = []

    def open_window(**options: object) -> DemoLauncherWindow:
        window = DemoLauncherWindow(school, LauncherOptions(**options))
        windows.append(window)
        window.resize(SIZE)
        window.show()
        run.until(lambda: window.watcher.leader)
        return window

    yield open_window
    for window in windows:
        run(window.shutdown())
        window.close()


def window_of(run: Runner, launcher: DemoLauncherWindow, username: str) -> DemoAppWindow:
    run.until(lambda: username in launcher.windows and launcher.windows[username].is_signed_in)
    window = launcher.windows[username]
    run(wait_for_render(window), timeout_s=None)
    return window


def wait_for_check(run: Runner, window: DemoAppWindow) -> None:
    index = run(window.node.status()).applied
    run.until(lambda: window.checked_index >= index)


def submit_homework(run: Runner, launcher: DemoLauncherWindow) -> DemoAppWindow:
    press(run, launcher, "tour.submit")
    mia = window_of(run, launcher, "mia")
    assert "Choose files" in mia.bar.text()
    press(run, mia, "submission.drop.choose")
    dialog = mia.findChild(QFileDialog)
    (name,) = dialog.directory().entryList(["*.*"], dialog.directory().Filter.Files)
    dialog.fileSelected.emit(dialog.directory().filePath(name))
    dialog.reject()
    run.until(lambda: mia.shell.page.submit_panel.selection.can_submit)
    press(run, mia, "submission.submit")
    return mia


async def store_unanswered_question(session: Session, course_id: int) -> None:
    """Stop listening before the answer arrives. A timeout leaves the same kind of record."""
    updates = aiter(
        TutorRequest(session, course_id, None, bytes(CONVERSATION_ID_BYTES), "What is a pivot?", False)
    )
    await anext(updates)
    await updates.aclose()


@pytest.mark.parametrize(("role", "username"), [("teacher", "omar"), ("student", "mia"), ("it", "ines")])
def test_one_click_opens_a_signed_in_window(open_launcher, run: Runner, role: str, username: str) -> None:
    launcher = open_launcher()
    press(run, launcher, f"launcher.{role}")
    press(run, launcher, f"launcher.{role}")
    window = window_of(run, launcher, username)
    assert list(launcher.windows) == [username]
    assert window.person.passphrase not in visible_text(launcher)
    wait_for_check(run, window)
    assert not launcher.tour.done, "the sample data must not count"


def test_a_wrong_passphrase_is_refused_as_for_anyone(open_launcher, run: Runner, school: DemoSchool) -> None:
    people = {person.username: person for person in school.people}
    omar = people["omar"]
    school.people[:] = [
        DemoPerson(omar.name, "omar", omar.role, "cable legible gondola thank rice theme warp")
    ]
    launcher = open_launcher()
    press(run, launcher, "launcher.teacher")
    window = launcher.windows["omar"]
    run.until(window.sign_in_view.problem.text)
    assert window.session is None


def test_locking_signing_out_and_closing_do_not_strand_the_user(open_launcher, run: Runner) -> None:
    launcher = open_launcher()
    press(run, launcher, "launcher.accounts")
    find(launcher, "accounts.table").select("yusuf")
    press(run, launcher, "accounts.copy")
    press(run, launcher, "accounts.ok")
    window = window_of(run, launcher, "yusuf")
    assert QApplication.clipboard().text() == window.person.passphrase
    for leave in (window.lock, window.sign_out):
        leave()
        run.until(lambda: not window.is_signed_in)
        press(run, window, "demo.sign_in")
        assert window_of(run, launcher, "yusuf") is window
    press(run, window, "demo.tour")
    run.until(launcher.isActiveWindow)
    session = window.session
    window.close()
    run.until(lambda: session.locked)
    assert not launcher.windows
    assert not launcher.closed.is_set()


def sign_in_with_the_link(run: Runner, window: DemoAppWindow) -> None:
    run.until(lambda: window.session is None and window.sign_in_view.isVisible() and not window.tasks.running)
    press(run, window, "demo.sign_in")
    run.until(lambda: window.is_signed_in or "Incorrect" in window.sign_in_view.problem.text())
    assert window.is_signed_in


def test_the_link_signs_in_after_a_change_of_passphrase(open_launcher, run: Runner) -> None:
    launcher = open_launcher()
    press(run, launcher, "launcher.student")
    mia = window_of(run, launcher, "mia")
    mia.shell.navigate(Route("settings"))
    press(run, mia, "settings.more")
    press(run, mia, "settings.change_passphrase")
    wait_for_control(run, mia, "change_passphrase.current").setText(mia.person.passphrase)
    press(run, mia, "change_passphrase.ok")
    press(run, mia, "new_passphrase.written")
    press(run, mia, "new_passphrase.ok")
    sign_in_with_the_link(run, mia)


def test_the_link_signs_in_after_a_reset(open_launcher, run: Runner, school: DemoSchool) -> None:
    launcher = open_launcher()
    press(run, launcher, "launcher.student")
    mia = window_of(run, launcher, "mia")
    mia.sign_out()
    wait_for_control(run, mia, "signin.username").setText("mia")
    press(run, mia, "signin.forgot")
    wait_for_control(run, mia, "forgot.username").setText("omar")
    find(mia, "forgot.passphrase").setText(get_demo_person(school, "omar").passphrase)
    press(run, mia, "forgot.ok")
    press(run, mia, "passphrase.written")
    press(run, mia, "passphrase.continue")
    window_of(run, launcher, "mia").sign_out()
    sign_in_with_the_link(run, mia)


@pytest.mark.slow
@pytest.mark.usefixtures("tutor_host")
def test_steps_are_ticked_off_by_what_the_user_did(open_launcher, school: DemoSchool, run: Runner) -> None:
    launcher = open_launcher()
    mia = submit_homework(run, launcher)
    run.until(lambda: launcher.tour.done == {tour.SUBMIT})
    run.until(lambda: "Done" in mia.bar.text())
    assert find(mia, "demo.next").text() == "Next: Grade with a rubric"
    submitted_to = mia.shell.page.assignment_id
    instructor = run(open_session(school, "omar"))
    row = run(get_assignment(instructor, submitted_to))
    levels = (RubricItem(1, "Complete", row.content.points), RubricItem(2, "Missing", 0))
    rubric = Rubric((Criterion(1, "Content", CriterionKind.LEVELS, row.content.points, levels),))
    run(save_rubric(instructor, course=row.course, assignment=submitted_to, rubric=rubric))

    press(run, mia, "demo.next")
    omar = window_of(run, launcher, "omar")
    page = omar.shell.page
    assert isinstance(page, GradingPage)
    assert page.assignment_id == submitted_to
    assert page._row.student == mia.session.person.number
    assert "one card is out of order" in omar.bar.text()
    run.until(omar.isActiveWindow)
    QTest.keyClick(omar.focusWidget(), "1")
    press(run, omar, "grading.release")
    release = wait_for_control(run, omar, "release.ok")
    wait_for_check(run, omar)
    assert launcher.tour.done == {tour.SUBMIT}, "a draft does not count"
    release.click()
    run.until(lambda: tour.GRADE in launcher.tour.done)
    run(wait_for_render(mia), timeout_s=None)

    press(run, omar, "demo.next")
    run.until(lambda: mia.shell.page.objectName() == "page.ask")
    run(store_unanswered_question(mia.session, mia.shell.page.course_id))
    wait_for_check(run, mia)
    assert launcher.tour.done == {tour.SUBMIT, tour.GRADE}
    run(publish_items(instructor, mia.shell.page.course_id, "Practice", (*PROBLEMS, INSERTION_PROBLEM)))
    press(run, mia, "ask.send")
    check = "ask.exchange.1.check"
    offer = wait_for_control(run, mia, f"{check}.open")
    scroll_bar = mia.shell.page._scroll.verticalScrollBar()
    mia.shell.page._scroll.anchor_to(None)
    mia.resize(mia.width(), mia.minimumHeight())
    scroll_bar.setValue(0)
    run.until(lambda: offer.visibleRegion().isEmpty() and "scroll to the end" in mia.bar.text())
    scroll_bar.setValue(scroll_bar.maximum())
    run.until(lambda: "Check yourself" in mia.bar.text())
    press(run, mia, f"{check}.open")
    for reply, expected in (("3", "Hint 1"), ("2", "Correct")):
        wait_for_check(run, mia)
        assert tour.ASK not in launcher.tour.done
        find(mia, f"{check}.item.text").parentWidget().findChild(QLineEdit).setText(reply)
        press(run, mia, f"{check}.check")
        assert expected in visible_text(mia)
    run.until(lambda: tour.ASK in launcher.tour.done)

    press(run, launcher, "tour.read")
    run.until(lambda: "Mia has her grade" in mia.bar.text())
    run.until(lambda: mia.shell.page.assignment_id == submitted_to)
    assert "Next:" not in visible_text(mia.bar)
    assert "4 of 8" in launcher.tour.progress.text()


@pytest.mark.slow
@pytest.mark.usefixtures("cluster")
def test_class_continues_without_the_leader_and_waits_without_a_majority(
    open_launcher, run: Runner, school: DemoSchool
) -> None:
    launcher = open_launcher()
    watcher, picture = launcher.watcher, launcher.picture
    run.until(lambda: all(state.is_voter for state in watcher.states.values()))
    first = watcher.leader
    press(run, launcher, "launcher.student")
    mia = window_of(run, launcher, "mia")
    assert mia.node.name != first.name

    step_button = find(launcher, "tour.power")
    press(run, launcher, "tour.code")
    run.until(lambda: mia.shell.page.objectName() == "page.code_copy" and mia.shell.page.is_loaded)
    assert mia.shell.page.source.editor.code == race.PROGRAM, "also in a course without the race's page"
    press(run, mia, "demo.next")  # without running it
    omar = window_of(run, launcher, "omar")
    press(run, omar, "live.ask")
    press(run, omar, "ask_room.spoken.choice")
    lesson = omar.shell.page
    classmates = len(lesson.tiles.tiles) - 1  # Mia is left to the user.

    def answered() -> int:
        return sum(bar.count for bar in lesson.panel.chart.bars)

    run.until(lambda: answered() == (classmates + 1) // 2 and tour.ROOM in launcher.tour.done)
    press(run, omar, "demo.next")
    power = find(launcher, f"machine.{first.name}.power")
    assert launcher.focusWidget() is power
    assert f"Computer {first.name} is the leader. Press" in picture.story.text()
    run(watcher.poll())
    assert not watcher.off, "the user presses the button herself"
    QTest.keyClick(power, Qt.Key.Key_Return)
    run.until(lambda: launcher.tour.done == {tour.ROOM, tour.POWER_OFF})
    second = watcher.leader
    assert second.term > first.term
    assert launcher.focusWidget() is power, "another key press must not reach a different button"
    seconds = watcher.elections[-1].failover.seconds
    assert f"{second.name} won the election {seconds:.2f} s later" in picture.story.text()
    assert (
        picture.lab.health.sentence == f"Running without {first.name}. One more failure would stop syncing."
    )
    assert find(omar, "demo.next").text() == "Next: Read the grade"
    assert "Power off" not in omar.bar.text()
    step_button.click()
    run.until(lambda: answered() == classmates)
    press(run, omar, "live.reveal")
    run.until(lambda: tour.REVEAL in launcher.tour.done)
    press(run, omar, "demo.next")
    omar.close()
    assert mia.step is tour.READ
    run(wait_for_render(mia), timeout_s=None)
    wait_for_check(run, mia)
    assert tour.READ not in launcher.tour.done, "a sample grade does not count"
    assert submit_homework(run, launcher) is mia
    run.until(lambda: tour.SUBMIT in launcher.tour.done)
    assert watcher.states[first.name].applied < watcher.leader.applied
    assert find_accessibility_problems(launcher) == []

    lost = mia.node.name
    press(run, launcher, f"machine.{lost}.power")
    run.until(lambda: "no majority" in picture.story.text())
    run.until(lambda: not launcher.windows)
    assert f"Closed with computer {lost}" in launcher.captions["mia"].text()
    press(run, launcher, "launcher.student")
    last = window_of(run, launcher, "mia").node.name
    assert last not in (first.name, lost)

    press(run, launcher, f"machine.{last}.power")
    run.until(lambda: "Every computer is off" in picture.story.text())
    press(run, launcher, "launcher.student")
    assert launcher.messages.history[-1].hint == "Power one on first."
    for name in (first.name, last):
        press(run, launcher, f"machine.{name}.power")
    run.until(lambda: picture.lab.health.headline == f"Running without {lost}.")
    assert watcher.elections[-1].failover is None, "the time without a majority is not a failover"
    assert not [message for message in launcher.messages.history if message.is_persistent]
