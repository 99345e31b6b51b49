"""Opens the staff page of an assignment or quiz."""

from typing import Any

import pytest

from lms_desktop.client.courses import course
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.screen.page import Route
from tests.views.actor import Actor


def open_coursework(actor: Actor, assignment: int, tab: Tab = Tab.DETAILS) -> Any:
    """Open a published item and return its editor."""
    actor.window.shell.navigate(Route("coursework", assignment))
    return switch_to(actor, tab)


def open_new(actor: Actor, course: int, kind: str = "assignment") -> Any:
    actor.window.shell.navigate(Route(f"new_{kind}", course))
    return switch_to(actor, Tab.DETAILS)


def switch_to(actor: Actor, tab: Tab) -> Any:
    actor.settle()
    assert actor.page.tabs.isTabVisible(tab)
    actor.page.tabs.setCurrentIndex(tab)
    actor.settle()
    return actor.page.editor


def save_and_return(actor: Actor) -> None:
    actor.press("coursework.ok")
    assert not actor.page.editor.error_banner.text()
    actor.press("header.back")


def manage(actor: Actor, command: str) -> None:
    """Choose a command, such as "unpublish", from the item's menu."""
    actor.find("coursework.more").menu().aboutToShow.emit()
    actor.choose_menu_item("coursework.more", f"coursework.{command}")
    actor.settle()


def tab_titles(actor: Actor) -> list[str]:
    actor.settle()
    return [actor.page.tabs.tabText(tab) for tab in Tab if actor.page.tabs.isTabVisible(tab)]


def choose_submission_type(actor: Actor, text: str) -> None:
    switch_to(actor, Tab.SETTINGS)
    field = actor.find("coursework.submission_type")
    field.setCurrentText(text)
    field.activated.emit(field.currentIndex())


@pytest.fixture
def omar(open_app) -> Actor:
    return open_app("A").sign_in("omar")


def first_course(actor: Actor) -> int:
    return actor.run(course.list_courses(actor.window.session))[0].course
