"""Chooses a book's chapters, a collection's lessons or a folder's files."""

from typing import Final

from PySide6.QtCore import Qt, Signal
from PySide6.QtWidgets import QListWidgetItem, QWidget

from lms_desktop.i18n import N_, _, format_integer, ngettext
from lms_desktop.import_export.courses.model import ChoiceKind, ImportChoice, ImportChoices
from lms_desktop.views.widgets.check_list import CheckList
from lms_desktop.views.widgets.common import button, hbox, label, named, vbox
from lms_desktop.views.widgets.composition import LineEdit

_COUNTS: Final = {
    ChoiceKind.LESSONS: N_("Lessons shown: {shown}. Selected: {selected}. Problems: {size}."),
    ChoiceKind.CHAPTERS: N_("Chapters shown: {shown}. Selected: {selected}. Pages: {size}."),
    ChoiceKind.FILES: N_("Files shown: {shown}. Selected for students: {selected}."),
}


class ImportPicker(QWidget):
    """A searchable list with checkboxes. Emits `changed` when the selection changes."""

    changed = Signal()

    def __init__(self, object_name: str) -> None:
        super().__init__()
        self._choices = ImportChoices(ChoiceKind.FILES, ())
        self.search = named(LineEdit(), f"{object_name}.search", _("Search"))
        self.search.setPlaceholderText(_("Search"))
        self.search.setClearButtonEnabled(True)
        self.search.textChanged.connect(self._filter)
        self._list = CheckList(f"{object_name}.list", _("Contents"))
        self._list.setMinimumHeight(320)
        self._list.itemChanged.connect(lambda _item: self._on_changed())
        self._status = label("", "muted", wrap=True)
        select = button(
            _("Select &all shown"), f"{object_name}.all", kind="link", on_click=self._select_shown
        )
        clear = button(_("C&lear selection"), f"{object_name}.clear", kind="link", on_click=self._clear)
        self.setLayout(vbox(self.search, self._list, hbox(self._status, clear, select, stretch=0), gap=6))

    def set_choices(self, choices: ImportChoices) -> None:
        """List these options. The selection stays if they are the same as before."""
        if choices != self._choices:
            self._choices = choices
            labels = (_describe(choices.kind, option) for option in choices.options)
            self._list.set_choices(dict(enumerate(labels)), ())
            self.search.clear()
        self._on_changed()

    def chosen(self) -> list[int]:
        """Return the indexes of the checked options, including those that the search hides."""
        return self._list.checked()

    def chosen_size(self) -> int:
        """Return the number of problems, pages or files in the chosen options."""
        return sum(self._choices.options[index].size for index in self.chosen())

    def _items(self) -> list[QListWidgetItem]:
        return [self._list.item(row) for row in range(self._list.count())]

    def _filter(self, search: str) -> None:
        for item, option in zip(self._items(), self._choices.options, strict=True):
            item.setHidden(not option.matches(search))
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
        text = _(_COUNTS[self._choices.kind]).format(
            shown=format_integer(sum(not item.isHidden() for item in self._items())),
            selected=format_integer(len(self.chosen())),
            size=format_integer(self.chosen_size()),
        )
        self._status.setText(text)
        self.changed.emit()


def _describe(kind: ChoiceKind, option: ImportChoice) -> str:
    if kind is ChoiceKind.FILES:
        return f"{option.group}/{option.title}".removeprefix("/")
    if kind is ChoiceKind.CHAPTERS:
        text = ngettext("{book} · {title} ({count} page)", "{book} · {title} ({count} pages)", option.size)
        return text.format(book=option.group, title=option.title, count=option.size)
    text = ngettext(
        "{course} · {title} ({count} problem)", "{course} · {title} ({count} problems)", option.size
    )
    return text.format(course=option.group, title=option.title, count=option.size)
