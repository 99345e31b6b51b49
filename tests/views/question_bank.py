"""Drives the question bank and its editor."""

from lms_desktop.assessment.items import QuizItem
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.views.screen.page import Route
from tests.views.actor import Actor
from tests.views.course_page import open_tab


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
