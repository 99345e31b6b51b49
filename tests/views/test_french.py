"""The program in French, in real windows: it says so, no key is claimed twice, and nothing is cut off."""

from __future__ import annotations

import re

import pytest
from PySide6.QtWidgets import QAbstractButton, QComboBox, QLabel, QLineEdit, QWidget

from lms_desktop import translation
from lms_desktop.resources import resource
from lms_desktop.views.screen.page import Place
from lms_desktop.views.widgets.widgets import Elided
from tests.views.actor import Actor
from tests.views.gate import clashes
from tests.views.test_gate import DIALOGS, SEATS, first_course, places

pytestmark = pytest.mark.slow

TOLERATED = 2  # pixels: fonts of other sizes round otherwise


@pytest.fixture(autouse=True)
def _french(dressed) -> None:
    translation.use("fr")


def cut_off(root: QWidget) -> list[str]:
    """Visible texts that have less room than they need."""
    found = []
    for widget in root.findChildren(QWidget):
        if not widget.isVisible() or isinstance(widget, Elided | QComboBox | QLineEdit):
            continue
        if isinstance(widget, QAbstractButton) or (isinstance(widget, QLabel) and not widget.wordWrap()):
            text = re.sub(r"&(?=\w)", "", widget.text())
            needed = max(map(widget.fontMetrics().horizontalAdvance, text.split("\n")))
            if needed > widget.width() + TOLERATED:
                found.append(f"{text!r}: {needed} in {widget.width()}")
        elif isinstance(widget, QLabel):
            needed = widget.heightForWidth(widget.width())
            if needed > widget.height() + TOLERATED:
                found.append(f"{widget.text()!r}: {needed} in the height of {widget.height()}")
    return found


def test_somebody_signs_in_sees_what_is_due_and_hands_in(seat) -> None:
    actor: Actor = seat("B")
    actor.reads("&Identifiant")
    assert actor.window.sign_in_view.enter.text() == "&Se connecter"
    assert cut_off(actor.window) == []
    actor.sign_in("mia")
    actor.reads("Ma progression")
    assert re.search(r"^(Bonjour|Bon après-midi|Bonsoir), Mia$", actor.texts(), re.MULTILINE)
    assert re.search(
        r"(lundi|mardi|mercredi|jeudi|vendredi|samedi|dimanche) (1er|\d+) \S+ 20\d\d", actor.texts()
    )
    (card,) = (card for card in first_course(actor).assignments if card.content.title == "Search by Halves")
    actor.window.shell.go(Place("assignment", card.assignment))
    actor.settle()
    actor.reads("Ce qu’il faut faire")
    actor.page.hand_in.again.click()
    actor.page.hand_in.drop.dropped.emit(resource("courses", "sample-profile-1.pdf"))
    actor.waits(lambda: actor.page.hand_in.submit.isVisible())
    assert actor.page.hand_in.submit.text().strip() == "&Remettre"
    assert cut_off(actor.window) == []
    assert clashes(actor.window) == []


@pytest.mark.parametrize("login", SEATS)
def test_every_screen_has_a_key_for_each_thing_in_french_and_shows_its_texts_whole(seat, login: str) -> None:
    actor: Actor = seat(SEATS[login]).sign_in(login)
    for place in places(actor):
        actor.window.shell.go(place)
        actor.settle()
        assert clashes(actor.window) == [], place
        assert cut_off(actor.window) == [], place


@pytest.mark.parametrize("login", ["omar", "ines"])
def test_every_dialog_has_a_key_for_each_thing_in_french_and_shows_its_texts_whole(seat, login: str) -> None:
    actor: Actor = seat(SEATS[login]).sign_in(login)
    for name, (whose, make) in DIALOGS.items():
        if whose == login:
            dialog = make(actor)
            dialog.open()
            actor.waits(lambda dialog=dialog: dialog.isVisible() and not dialog.tasks.running)
            assert clashes(dialog) == [], name
            assert cut_off(dialog) == [], name
            dialog.done(0)
