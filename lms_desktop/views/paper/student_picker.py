"""Chooses a student by typing part of their name."""

from collections.abc import Sequence
from dataclasses import dataclass

from PySide6.QtCore import QEvent, QObject, Qt, Signal
from PySide6.QtGui import QKeyEvent
from PySide6.QtWidgets import QListWidget, QListWidgetItem, QWidget

from lms_desktop.i18n import _, ngettext
from lms_desktop.text.folding import fold_text
from lms_desktop.views.widgets.common import button, named, plain_tooltip, relabel, vbox
from lms_desktop.views.widgets.composition import LineEdit
from lms_desktop.views.widgets.dialogs import form_field
from lms_desktop.views.widgets.direction import BidiDelegate
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.screen_reader import announce

_KEY_STEPS = {Qt.Key.Key_Down: 1, Qt.Key.Key_Up: -1}
_SCRIPT_STEPS = {Qt.Key.Key_PageDown: 1, Qt.Key.Key_PageUp: -1}
_PAGE_KEYS = (Qt.Key.Key_Left, Qt.Key.Key_Right)


@dataclass(frozen=True, slots=True)
class StudentChoice:
    """A student to whom pages can be assigned. `name` tells namesakes apart."""

    student: int
    name: str
    has_pages: bool


def match_students(choices: Sequence[StudentChoice], text: str) -> list[StudentChoice]:
    """Return the students whose names contain every word typed, ignoring case and accents.

    Names that start with the typed words come first. Among equal matches, students who have no pages yet come
    first. If nothing is typed, the class keeps its order, so that no row moves under the pointer.
    """
    terms = fold_text(text).split()
    if not terms:
        return list(choices)

    def rank(choice: StudentChoice) -> tuple[bool, bool]:
        words = fold_text(choice.name).split()
        is_prefix = all(any(word.startswith(term) for word in words) for term in terms)
        return not is_prefix, choice.has_pages

    matches = (choice for choice in choices if all(term in fold_text(choice.name) for term in terms))
    return sorted(matches, key=rank)


class StudentPicker(QWidget):
    """A search field above the class list. Up and Down move through the list, and Enter emits `chosen`."""

    chosen = Signal(object)
    dismissed = Signal()
    stepped = Signal(int)
    """Emitted with -1 when Page Up is pressed, and with 1 for Page Down."""
    browsed = Signal(object)
    """Emitted with the event of a Left or Right key that was pressed in the empty field."""

    def __init__(self) -> None:
        super().__init__()
        self._choices: Sequence[StudentChoice] = ()
        self._matches: Sequence[StudentChoice] = ()
        self._page_count = 0
        self.field = named(LineEdit(), "scripts.student", _("Assign to"))
        self.field.setPlaceholderText(_("Type a name"))
        self.field.textChanged.connect(self._on_typed)
        self.field.returnPressed.connect(self._choose)
        self.field.installEventFilter(self)
        self.list = named(QListWidget(), "scripts.students", _("Students"))
        self.list.setItemDelegate(BidiDelegate(self.list))
        self.list.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.list.setTextElideMode(Qt.TextElideMode.ElideMiddle)
        self.list.itemActivated.connect(lambda _item: self._choose())
        self._assign = button(_("Assign"), "scripts.assign", on_click=self._choose)
        self.list.currentRowChanged.connect(lambda _row: self._update_button())
        self.setLayout(vbox(form_field(_("&Assign to"), self.field), self.list, self._assign, stretch=1))

    def set_choices(self, choices: Sequence[StudentChoice]) -> None:
        """Replace the students. The highlighted one stays highlighted."""
        if choices == self._choices:
            return
        before = self._highlighted()
        self._choices = choices
        self._fill()
        for row, choice in enumerate(self._matches):
            if before is not None and choice.student == before.student:
                self.list.setCurrentRow(row)

    def set_page_count(self, count: int) -> None:
        """Say how many pages would be assigned."""
        self._page_count = count
        text = ngettext("Assign {n} page", "Assign {n} pages", count).format(n=count)
        relabel(self._assign, text if count else _("Assign"))
        self._update_button()

    def start_typing(self, text: str = "") -> None:
        """Focus the search field, and replace its text."""
        self.field.setFocus()
        self.field.setText(text)

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        """Handle keys in the search field. While it is empty, pass on Left, Right and Ctrl shortcuts."""
        if not isinstance(event, QKeyEvent):
            return False
        if event.type() == QEvent.Type.ShortcutOverride:
            return event.modifiers() == Qt.KeyboardModifier.ControlModifier and not self.field.text()
        return event.type() == QEvent.Type.KeyPress and self._handle_key(event)

    def _handle_key(self, event: QKeyEvent) -> bool:
        key = event.key()
        if key in _PAGE_KEYS and not self.field.text():
            self.browsed.emit(event)
        elif key == Qt.Key.Key_Escape:
            self.field.clear()
            self.dismissed.emit()
        elif key in _KEY_STEPS:
            self._highlight(max(self.list.currentRow() + _KEY_STEPS[Qt.Key(key)], 0))
        elif key in _SCRIPT_STEPS:
            self.field.clear()
            self.stepped.emit(_SCRIPT_STEPS[Qt.Key(key)])
        else:
            return False
        return True

    def _update_button(self) -> None:
        self._assign.setEnabled(self._page_count > 0 and self.list.currentRow() >= 0)

    def _highlighted(self) -> StudentChoice | None:
        row = self.list.currentRow()
        return self._matches[row] if row >= 0 else None

    def _highlight(self, row: int) -> None:
        if row < self.list.count():
            self.list.setCurrentRow(row)
            announce(self.field, self.list.item(row).data(Qt.ItemDataRole.AccessibleTextRole))

    def _on_typed(self, text: str) -> None:
        """Filter the list and highlight the best match.

        An empty field highlights nobody, so that pressing Enter twice does not assign further pages.
        """
        self._fill()
        if text.strip():
            self._highlight(0)

    def _fill(self) -> None:
        self.list.clear()
        self._matches = match_students(self._choices, self.field.text())
        for choice in self._matches:
            mark = icon("check-circle", "success") if choice.has_pages else icon("circle", "muted")
            text = (
                _("{name}, already has pages").format(name=choice.name) if choice.has_pages else choice.name
            )
            item = QListWidgetItem(mark, choice.name)
            item.setData(Qt.ItemDataRole.AccessibleTextRole, text)
            item.setToolTip(plain_tooltip(text))
            self.list.addItem(item)
        self._update_button()

    def _choose(self) -> None:
        choice = self._highlighted()
        if choice is not None and self._page_count:
            self.field.clear()
            self.list.setCurrentRow(-1)
            self.chosen.emit(choice)
