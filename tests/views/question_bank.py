"""Drives the question bank and its editor, also in a school that is still on rules version 1."""

import pytest

from lms_desktop.assessment.items import QuizItem
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.session import Session
from lms_desktop.views.screen.page import Route
from tests.views.actor import Actor
from tests.views.course_page import open_tab


@pytest.fixture
def old_school(school: object, monkeypatch: pytest.MonkeyPatch) -> None:
    """Every app sees rules version 1, as while some computer has not been updated."""
    version = property(lambda _session: 1, lambda _session, _value: None)
    monkeypatch.setattr(Session, "rules_version", version, raising=False)


def open_bank(omar: Actor, course: int) -> None:
    omar.window.shell.navigate(Route("course", course))
    open_tab(omar, "item_bank")


def newest_question(omar: Actor, course: int) -> QuizItem:
    bank = ItemBank(omar.window.session, course)
    omar.run(bank.load())
    return list(bank.items.values())[-1]


def choose(omar: Actor, name: str, text: str) -> None:
    """Choose an entry in a drop-down list of the question editor."""
    omar.find(f"item_dialog.{name}").setCurrentText(text)
