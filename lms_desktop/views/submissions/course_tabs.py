"""The row of courses at the top of My work."""

from collections import Counter
from collections.abc import Sequence

from PySide6.QtCore import QSignalBlocker, Qt
from PySide6.QtWidgets import QTabBar

from lms_desktop.client.gradebook.own_totals import OwnTotal
from lms_desktop.client.grading.student.own_grades import StudentGradeEntry
from lms_desktop.i18n import _, ngettext
from lms_desktop.views.widgets.common import escape_mnemonics, named, plain_tooltip
from lms_desktop.views.widgets.view_state import ViewStateMixin, pop_view_state

MAX_TITLE_WIDTH = 240  # pixels


class OwnCourseTabs(ViewStateMixin, QTabBar):
    """A tab for each course that has work or a total, with its number of unread grades."""

    def __init__(self) -> None:
        super().__init__()
        named(self, "grades.course", _("Course"))
        self.setExpanding(False)
        self.course_ids: list[int] = []

    @property
    def course_id(self) -> int | None:
        """The ID of the chosen course."""
        return self.course_ids[self.currentIndex()] if self.course_ids else None

    def view_state(self) -> int | None:
        return self.course_id

    def show_courses(self, entries: Sequence[StudentGradeEntry], totals: Sequence[OwnTotal]) -> None:
        """Keep the chosen course, or else choose the one with the latest news. Emits no signal."""
        titles = {own.course.course: own.course.content.title for own in totals}
        titles |= {entry.course: entry.course_title for entry in entries}
        unread = Counter(entry.course for entry in entries if entry.has_unread_grade)
        chosen = pop_view_state(self) or self.course_id
        if chosen not in titles and entries:
            chosen = max(entries, key=rank_by_news).course
        self.course_ids = sorted(titles, key=lambda course_id: (titles[course_id].casefold(), course_id))
        with QSignalBlocker(self):
            while self.count() > len(titles):
                self.removeTab(self.count() - 1)
            while self.count() < len(titles):
                self.addTab("")
            for index, course_id in enumerate(self.course_ids):
                self._label_tab(index, titles[course_id], unread[course_id])
            self.setCurrentIndex(self.course_ids.index(chosen) if chosen in titles else 0)
        self.setVisible(bool(titles))

    def _label_tab(self, index: int, title: str, unread: int) -> None:
        news = [ngettext("{n} new", "{n} new", unread).format(n=unread)] if unread else []
        short = self.fontMetrics().elidedText(title, Qt.TextElideMode.ElideRight, MAX_TITLE_WIDTH)
        self.setTabText(index, escape_mnemonics(" · ".join((short, *news))))
        self.setAccessibleTabName(index, ", ".join((title, *news)))
        self.setTabToolTip(index, "" if short == title else plain_tooltip(title))


def rank_by_news(entry: StudentGradeEntry) -> tuple[bool, bool, int]:
    """Rank an unread grade highest, and then what was last submitted or graded in a current course."""
    return entry.has_unread_grade, not entry.is_inactive, max(entry.submitted or 0, entry.released_at or 0)
