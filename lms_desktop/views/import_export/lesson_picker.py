"""Chooses lessons from a collection of practice problems."""

from collections.abc import Sequence

from PySide6.QtCore import Qt, Signal
from PySide6.QtWidgets import QLineEdit, QListWidgetItem, QWidget

from lms_desktop.i18n import _, format_integer, ngettext
from lms_desktop.import_export.courses.model import LessonChoice
from lms_desktop.views.widgets.check_list import CheckList
from lms_desktop.views.widgets.common import button, hbox, label, named, vbox


class LessonPicker(QWidget):
    """A searchable list of lessons with checkboxes. Emits `changed` when the selection changes."""

    changed = Signal()

    def __init__(self, object_name: str) -> None:
        super().__init__()
        self._lessons: Sequence[LessonChoice] = ()
        self.search = named(QLineEdit(), f"{object_name}.search", _("Search by course or lesson"))
        self.search.setPlaceholderText(_("Search by course or lesson"))
        self.search.setClearButtonEnabled(True)
        self.search.textChanged.connect(self._filter)
        self._list = CheckList(f"{object_name}.list", _("Lessons"))
        self._list.setMinimumHeight(320)
        self._list.itemChanged.connect(lambda _item: self._on_changed())
        self._status = label("", "muted", wrap=True)
        select = button(
            _("Select &all lessons shown"), f"{object_name}.all", kind="link", on_click=self._select_shown
        )
        clear = button(_("C&lear selection"), f"{object_name}.clear", kind="link", on_click=self._clear)
        self.setLayout(vbox(self.search, self._list, hbox(self._status, clear, select, stretch=0), gap=6))

    def set_lessons(self, lessons: Sequence[LessonChoice]) -> None:
        """List these lessons. The selection stays if they are the same as before."""
        if lessons != self._lessons:
            self._lessons = lessons
            self._list.set_choices(dict(enumerate(map(_describe, lessons))), ())
            self.search.clear()
        self._on_changed()

    def chosen(self) -> list[int]:
        """Return the indexes of the checked lessons, including those that the search hides."""
        return self._list.checked()

    def problem_count(self) -> int:
        """Return the number of problems in the chosen lessons."""
        return sum(self._lessons[index].problems for index in self.chosen())

    def _items(self) -> list[QListWidgetItem]:
        return [self._list.item(row) for row in range(self._list.count())]

    def _filter(self, search: str) -> None:
        for item, lesson in zip(self._items(), self._lessons, strict=True):
            item.setHidden(not lesson.matches(search))
        self._on_changed()

    def _select_shown(self) -> None:
        self._set_state([item for item in self._items() if not item.isHidden()], Qt.CheckState.Checked)

    def _clear(self) -> None:
        self._set_state(self._items(), Qt.CheckState.Unchecked)

    def _set_state(self, items: list[QListWidgetItem], state: Qt.CheckState) -> None:
        self._list.blockSignals(True)  # avoids a recount for every item
        for item in items:
            item.setCheckState(state)
        self._list.blockSignals(False)
        self._on_changed()

    def _on_changed(self) -> None:
        text = _("Lessons shown: {shown}. Selected: {selected}. Problems: {problems}.").format(
            shown=format_integer(sum(not item.isHidden() for item in self._items())),
            selected=format_integer(len(self.chosen())),
            problems=format_integer(self.problem_count()),
        )
        self._status.setText(text)
        self.changed.emit()


def _describe(lesson: LessonChoice) -> str:
    text = ngettext(
        "{course} · {title} ({count} problem)", "{course} · {title} ({count} problems)", lesson.problems
    )
    return text.format(course=lesson.course, title=lesson.title, count=lesson.problems)
