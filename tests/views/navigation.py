"""Moves a window between pages, and signs its user out."""

from lms_desktop.views.screen.page import Route
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor


def shown(actor: Actor, route: Route) -> str:
    """Open a page, and return its visible text, case-folded."""
    actor.window.shell.navigate(route)
    actor.settle()
    return actor.visible_text(actor.page).casefold()


def go(actor: Actor, route: Route) -> None:
    actor.window.shell.navigate(route)
    actor.settle()


def navigate(actor: Actor, name: str, key: int = 0) -> None:
    actor.window.shell.navigate(Route(name, key))
    actor.settle()


def sign_out(actor: Actor, reminder: str = "") -> None:
    """Sign out. If `reminder` is given, expect a dialog with that text first, and accept it."""
    actor.window.sign_out()
    if reminder:
        assert reminder in actor.visible_text(actor.dialog("reminder"))
        assert find_label_problems(actor.dialog("reminder")) == []
        actor.press("reminder.ok", settle=False)
    actor.wait_until(lambda: actor.window.session is None)
