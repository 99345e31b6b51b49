"""Opens message threads in a window, and reads the sidebar's unread counts."""

from lms_desktop.views.messages.thread_view import ThreadView
from lms_desktop.views.screen.page import Route
from tests.views.actor import Actor


def current_thread_id(view: ThreadView) -> int | None:
    return getattr(getattr(view.current, "summary", None), "question", None)


def navigate(actor: Actor, name: str, item: int | None = None) -> None:
    actor.window.shell.navigate(Route(name, 0, "Messages", item))
    actor.settle()


def badge(actor: Actor, name: str) -> int:
    """Return the count on a sidebar badge, or 0 if it is hidden."""
    mark = actor.window.shell.sidebar.badges[name]
    return int(mark.text()) if mark.isVisible() else 0
