"""Coming in and going: what is ready when somebody has signed in, PINs, and seats that were left."""

import asyncio
from typing import Any

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QLineEdit

from lms_desktop.client import session as session_module
from lms_desktop.client.courses.course import courses
from lms_desktop.client.people.people import edit_school
from lms_desktop.views.entry.signin import LockView
from lms_desktop.views.frame import idle
from lms_desktop.views.frame.settings import PinDialog
from lms_desktop.views.screen.page import Place
from tests.views.actor import Actor
from tests.views.school import person


@pytest.fixture
def held(monkeypatch: pytest.MonkeyPatch) -> asyncio.Event:
    """Keys are derived, but not given before this is set."""
    derive, given = session_module.unwrap_keys, asyncio.Event()

    async def hold(*arguments: Any) -> Any:
        try:
            return await derive(*arguments)
        finally:
            await given.wait()

    monkeypatch.setattr(session_module, "unwrap_keys", hold)
    return given


def enter(actor: Actor, login: str, passphrase: str) -> None:
    view = actor.window.sign_in_view
    actor.waits(lambda: not actor.window.tasks.running)
    view.login.setText(login)
    view.passphrase.setText(passphrase)
    view.enter.click()


@pytest.mark.parametrize("login", ["mia", "omar", "ines"])
def test_today_is_filled_while_the_keys_are_derived_and_nothing_of_it_shown(seat, held, login: str) -> None:
    desk: Actor = seat("B")
    enter(desk, login, person(desk.school, login).passphrase)
    desk.waits(lambda: desk.window._prepared is not None)
    shell = desk.window._prepared
    if login == "mia":  # the others' homes show sealed questions too
        desk.waits(lambda: shell.page.loaded)
    desk.waits(lambda: shell.sidebar._shown is not None)
    assert desk.window.sign_in_view.isVisible()
    assert not shell.isVisible()
    assert shell.inbox == (), "nothing can be notified before it is known who sits here"
    page = shell.page
    held.set()
    desk.settle()
    assert desk.window.shell is shell
    assert desk.page is page


def test_what_was_prepared_goes_with_a_wrong_passphrase(seat, held) -> None:
    desk: Actor = seat("B")
    enter(desk, "mia", "marble lantern quiet orchard")
    desk.waits(lambda: desk.window._prepared is not None)
    held.set()
    desk.waits(desk.window.sign_in_view.problem.text)
    assert desk.window._prepared is None
    assert desk.window.shell is None
    desk.sign_in("mia")
    desk.reads("Mia")


PIN = "7294"


def locked(actor: Actor) -> LockView:
    actor.keys("Ctrl+L")
    actor.waits(lambda: actor.window.session.locked)
    actor.waits(lambda: actor.window.findChildren(LockView))
    return actor.window.findChildren(LockView)[-1]


def test_staff_come_back_with_a_pin_that_they_were_offered_after_the_first_lock(seat, school) -> None:
    omar: Actor = seat("C").sign_in("omar")
    keys = omar.window.session.keys
    view = locked(omar)
    assert "Omar" in omar.texts(), "the notice says who has locked the seat"
    view.passphrase.setText(person(school, "omar").passphrase)
    view.enter.click()
    dialog = omar.dialog("pin")
    for weak in ("1111", "1234", "9876", "8901", "1212", "12", "12ab"):
        dialog.pin.setText(weak)
        dialog.again.setText(weak)
        dialog.main.click()
        omar.waits(lambda: dialog.problem.text() and not dialog.tasks.running)
        assert not omar.window.session.has_pin, weak
    dialog.pin.setText(PIN)
    dialog.again.setText(PIN)
    dialog.main.click()
    omar.closed("pin")
    view = locked(omar)
    assert view.passphrase.hasFocus()
    QTest.keyClicks(view.passphrase, PIN)
    QTest.keyClick(view.passphrase, Qt.Key.Key_Return)
    omar.waits(lambda: not omar.window.session.locked)
    omar.settle()
    assert not omar.window.findChildren(PinDialog)
    assert omar.window.session.keys.signing.seed == keys.signing.seed
    assert omar.window.session.keys.sealing.seed == keys.sealing.seed


def test_a_pin_ends_after_five_wrong_tries_and_the_passphrase_still_opens(seat) -> None:
    omar: Actor = seat("C").sign_in("omar")
    omar.window.session.choose_pin(PIN)
    view = locked(omar)
    for left in ("4 more tries", "3 more tries", "2 more tries", "1 more try", "forgotten"):
        view.passphrase.setText("5831")
        view.enter.click()
        omar.waits(lambda left=left: left in view.problem.text())
    view.passphrase.setText(PIN)
    view.enter.click()
    omar.waits(lambda: "passphrase is not right" in view.problem.text())
    assert omar.window.session.locked
    omar.unlock("omar")


def test_students_have_a_pin_only_while_the_school_allows_it(seat) -> None:
    ines, mia = seat("A").sign_in("ines"), seat("B").sign_in("mia")

    def allow(on: bool) -> None:
        ines.press("nav.settings")
        ines.press("settings.school", settle=False)
        ines.dialog("school").pins.setChecked(on)
        ines.press("school.ok", settle=False)
        ines.closed("school")
        mia.waits(lambda: mia.window.session.may_have_pin is on)

    mia.press("nav.settings")
    assert not mia.page.pin.isVisible()
    assert "PIN" not in mia.texts()
    allow(True)
    mia.reads("or a PIN")
    mia.press("settings.pin", settle=False)
    mia.type("pin.first", PIN)
    mia.type("pin.again", PIN)
    mia.press("pin.ok", settle=False)
    mia.closed("pin")
    assert mia.window.session.has_pin
    view = locked(mia)
    session = ines.window.session
    ines.run(edit_school(session, name=session.school, zone=session.zone, student_pins=False, care=""))
    mia.run(mia.window.session.look_at_school())
    view.passphrase.setText(PIN)
    view.enter.click()
    mia.waits(view.problem.text)
    assert mia.window.session.locked


def test_a_students_locked_seat_is_free_after_a_while_and_keeps_what_was_typed(seat) -> None:
    mia: Actor = seat("B").sign_in("mia")
    session = mia.window.session
    card = next(
        card for card in mia.run(courses(session)) if card.content.title == "Introduction to Algorithms"
    )
    mia.window.shell.go(Place("ask", card.course, card.content.title))
    mia.settle()
    mia.type("ask.question", "why is it halved")
    locked(mia)
    mia.clock_s += 15 * 60
    mia.waits(lambda: mia.window.session is None)
    mia.reads("Mia Larsen was signed out")
    assert mia.window.sign_in_view.login.hasFocus()
    mia.sign_in("mia")
    mia.window.shell.go(Place("ask", card.course, card.content.title))
    mia.waits(lambda: mia.page.composer.typed == "why is it halved")


def test_the_time_that_a_computer_slept_counts_and_its_first_key_is_not_taken(qtbot) -> None:
    now = [0.0, 0.0]
    field = QLineEdit()
    watch = idle.IdleWatch(field, lambda: 10, clocks=lambda: tuple(now))
    qtbot.addWidget(field)
    field.show()
    field.windowHandle().installEventFilter(watch)
    watch.restart()
    now[:] = [9 * 60.0, 9 * 60.0]
    with qtbot.assertNotEmitted(watch.over):
        QTest.keyClick(field.windowHandle(), Qt.Key.Key_A)
    now[:] = [9 * 60.0, 20 * 60.0]  # the steady clock stood still meanwhile
    with qtbot.waitSignal(watch.over):
        QTest.keyClick(field.windowHandle(), Qt.Key.Key_B)
    assert field.text() == "a"
