"""The tabs of an assignment or quiz."""

from collections.abc import Iterator
from contextlib import contextmanager
from enum import IntEnum

from PySide6.QtCore import QSize
from PySide6.QtWidgets import QSizePolicy, QTabWidget, QWidget

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.i18n import N_, _
from lms_desktop.views.widgets.common import LayoutItem, ScrollPage, clear_layout, named, vbox, wrap_layout
from lms_desktop.views.widgets.direction import logical_margins


class Tab(IntEnum):
    """The tabs of the coursework page, in display order. A page shows only the tabs that apply."""

    ATTEMPTS = 0
    RESULTS = 1
    POSTS = 2
    SUBMISSIONS = 3
    DETAILS = 4
    QUESTIONS = 5
    RUBRIC = 6
    TESTS = 7
    SETTINGS = 8


_TITLES = (
    N_("Attempts"),
    N_("Results"),
    N_("Posts"),
    N_("Submissions"),
    N_("Details"),
    N_("Questions"),
    N_("Rubric"),
    N_("Python tests"),
    N_("Settings"),
)
MIN_HEIGHT = 230  # pixels; in a lower window the whole page scrolls
EDIT_TABS = frozenset(tab for tab in Tab if Tab.DETAILS <= tab <= Tab.SETTINGS)


class CourseworkTabs(QTabWidget):
    """The coursework page's tab widget.

    Unused tabs are hidden instead of removed. Every `Tab` therefore keeps its index, and the selected tab
    survives a reload and the Back button.
    """

    def __init__(self) -> None:
        super().__init__()
        named(self, "coursework.tabs", _("Tabs"))
        named(self.tabBar(), "coursework.tab_bar", _("Tabs"))
        for title in _TITLES:
            self.addTab(wrap_layout(vbox()), _(title))
        self.currentChanged.connect(self._fit_current)
        self._fit_current(0)

    def minimumSizeHint(self) -> QSize:
        return super().minimumSizeHint().expandedTo(QSize(0, MIN_HEIGHT))

    def _fit_current(self, current: int) -> None:
        """Size the widget by the current tab only, so that a wide tab does not make the others scroll."""
        for tab in Tab:
            policy = QSizePolicy.Policy.Preferred if tab == current else QSizePolicy.Policy.Ignored
            self.widget(tab).setSizePolicy(policy, policy)

    def fill(self, tab: Tab, content: QWidget | None) -> None:
        """Replace a tab's content. Call `hide_empty` afterwards."""
        clear_layout(box := self.widget(tab).layout())
        if content is not None:
            box.addWidget(content)

    def fill_scrolling(self, tab: Tab, *items: LayoutItem) -> None:
        """Like `fill`, for a column that scrolls."""
        page = ScrollPage(*items, padding=0)
        page.body.setContentsMargins(logical_margins(0, 16, 8, 0))
        self.fill(tab, page)

    def hide_empty(self, *also: Tab) -> None:
        """Hide the tabs that have no content and those in `also`, and show the rest."""
        shown = [tab for tab in Tab if self.widget(tab).layout().count() and tab not in also]
        current = self.currentIndex()
        for tab in Tab:
            if self.isTabVisible(tab) != (tab in shown):
                self.setTabEnabled(tab, tab in shown)  # Ctrl+Tab would reach a tab that is only hidden
                self.setTabVisible(tab, tab in shown)
        self.setCurrentIndex(current if current in shown else min(shown, default=current))

    @contextmanager
    def showing_errors(self, tab: Tab) -> Iterator[None]:
        """Switch to `tab` if the `with` block raises `InvalidInputError`."""
        try:
            yield
        except InvalidInputError:
            self.setCurrentIndex(tab)
            raise
