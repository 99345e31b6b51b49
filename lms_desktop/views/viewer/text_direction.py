"""Finds the direction of the course that a widget shows."""

from PySide6.QtWidgets import QWidget

from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import find_ancestor


def is_course_rtl(widget: QWidget) -> bool:
    """Return whether a widget, or the page behind its dialog, belongs to a right-to-left course."""
    page = find_ancestor(widget, Page)
    if page is None and (owner := widget.window().parentWidget()) is not None:
        page = next(filter(Page.isVisible, owner.window().findChildren(Page)), None)
    return page is not None and page.session.course_locale(page.content_course).is_right_to_left
