"""Cards that are built as they come into view."""

from functools import partial
from unittest.mock import patch

import pytest
from PySide6.QtGui import QAccessible
from PySide6.QtWidgets import QWidget

from lms_desktop.views.widgets.common import Card, label
from lms_desktop.views.widgets.dialogs import line_edit
from lms_desktop.views.widgets.focus import focus_next
from lms_desktop.views.widgets.growing_list import GrowingList
from lms_desktop.views.widgets.tasks import LatestTask
from tests.views.barrier import wait_for_layout

COUNT = 30
TEXT_ONLY = range(8, 14)


def build(number):
    card = Card(label("Read this") if number in TEXT_ONLY else line_edit(f"mark.{number}", "Points", "", 8))
    card.setFixedHeight(150)
    return card


def settle(run, cards):
    run(wait_for_layout())
    run.until(lambda: not cards.findChild(LatestTask).is_running)
    run(wait_for_layout())


def fill(run, cards, start=None):
    cards.set_cards([partial(build, number) for number in range(COUNT)], start)
    settle(run, cards)


@pytest.fixture
def cards(run):
    cards = GrowingList()
    cards.resize(500, 400)
    cards.show()
    cards.activateWindow()
    run.until(cards.isActiveWindow)
    yield cards
    cards.close()
    cards.deleteLater()


def test_only_the_cards_near_the_view_are_built_and_they_keep_what_was_typed(run, cards):
    fill(run, cards)
    assert len(cards.cards) == 4
    first = cards.cards[0]
    bar = cards.verticalScrollBar()
    bar.setValue(bar.maximum())
    settle(run, cards)
    assert not cards.cards[COUNT - 1].visibleRegion().isEmpty()
    assert cards.cards[0] is first


def test_tab_reaches_every_field_without_waiting_even_past_cards_that_have_none(run, cards):
    fill(run, cards)
    expected = [f"mark.{number}" for number in range(COUNT) if number not in TEXT_ONLY]
    cards.findChild(QWidget, expected[0]).setFocus()
    reached = []
    for _name in expected:
        reached.append(cards.focusWidget().objectName())
        focus_next(cards, True)
    assert reached == expected


def test_a_screen_reader_gets_every_card(run, cards):
    with patch.object(QAccessible, "isActive", return_value=True):
        fill(run, cards)
    assert len(cards.cards) == COUNT


def test_it_returns_to_a_card_that_was_not_built(run, cards):
    fill(run, cards, start=20)
    run.until(lambda: cards.first_in_view() == 20)
    assert len(cards.cards) < COUNT
    fill(run, cards)
    assert cards.first_in_view() is None
