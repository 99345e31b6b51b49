"""Drives the course page: its tabs, menus and plan."""

from typing import Any

from PySide6.QtWidgets import QMenu, QTabWidget

from lms_desktop.client.courses.course import CourseDetails, list_courses, load_course_details
from lms_desktop.client.courses.placement import Placement
from lms_desktop.school.courses.plan_items import ItemKind
from lms_desktop.views.courses.course_page import TABS
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from tests.views.actor import Actor
from tests.views.barrier import wait_for_render


async def show_tab(window: AppWindow, name: str) -> None:
    """Switch to one of `TABS` and wait until it has loaded."""
    tabs, index = window.findChildren(QTabWidget, "course.tabs")[-1], list(TABS).index(name)
    assert tabs.isTabVisible(index)
    tabs.setCurrentIndex(index)
    await wait_for_render(window)


def open_tab(actor: Actor, name: str) -> Any:
    """Switch to a tab and return its page."""
    actor.settle()
    actor.run(show_tab(actor.window, name))
    return actor.page


def course_details(actor: Actor) -> CourseDetails:
    """Return the open course's content once the user's writes have committed."""
    actor.settle()
    return actor.run(load_course_details(actor.window.session, course=actor.page.course_id))


def trigger_menu_item(actor: Actor, button_name: str, text: str, *, submenu: str = "") -> None:
    """Trigger the item of a button's menu whose label starts with `text`."""
    menu = actor.find(button_name).menu()
    menu.aboutToShow.emit()
    if submenu:
        *_, menu = (child for child in menu.findChildren(QMenu) if child.title() == submenu)
    (action,) = (entry for entry in menu.actions() if entry.text().replace("&", "").startswith(text))
    action.trigger()


def add_item(actor: Actor, kind: str) -> None:
    """Choose a kind of item from the plan's Add menu."""
    trigger_menu_item(actor, "course.add", kind)
    actor.settle()


def outline(actor: Actor) -> str:
    """Return the titles that the plan lists, with sections in upper case."""
    items = map(actor.page.plan.find, actor.page.list.view.keys)
    return " ".join(item.title.upper() if item.kind is ItemKind.SECTION else item.title for item in items)


def row_of(actor: Actor, title: str) -> Any:
    """Scroll to the plan's row with this title and return it."""
    actor.settle()
    (item,) = (item for item in actor.page.plan.items if item.title == title)
    return actor.page.list.view.reveal(item.plan_id)


def open_new_page(actor: Actor) -> Any:
    """Open the editor for a new page in the user's first course, and return it."""
    course = actor.run(list_courses(actor.window.session))[0].course
    actor.window.shell.navigate(Route("new_page", course, "New page", Placement()))
    actor.settle()
    return actor.page


def edit_item(actor: Actor, title: str) -> Any:
    """Choose Edit in the menu of a row of the plan, and return the page that is then shown."""
    trigger_menu_item(actor, f"{row_of(actor, title).name}.more", "Edit")
    actor.settle()
    return actor.page
