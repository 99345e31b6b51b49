"""Fields of forms: questions, choices, time zones, words of a slip, the recovery key, dropped files."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path

from PySide6.QtCore import QPoint, Qt, QTimeZone, Signal
from PySide6.QtGui import QDragEnterEvent, QDragLeaveEvent, QDropEvent, QKeyEvent, QResizeEvent
from PySide6.QtWidgets import QComboBox, QCompleter, QFrame, QLabel, QLineEdit, QPlainTextEdit, QWidget

from lms_desktop.school import deadlines
from lms_desktop.translation import N_, _
from lms_desktop.views.widgets.dialogs import open_file, open_files
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.theme import theme
from lms_desktop.views.widgets.widgets import button, column, label, named, restyle, row

LINES = (2, 7)  # at least and at most this tall


class Composer(QPlainTextEdit):
    """Emits `sent` on Enter when it has text, even too much; `edited` at each change."""

    sent = Signal()
    edited = Signal()

    def __init__(self, object_name: str, accessible: str, most: int) -> None:
        super().__init__()
        named(self, object_name, accessible)
        self.most = most
        self.setPlaceholderText(accessible)
        self.setTabChangesFocus(True)
        self.textChanged.connect(self._on_change)
        self._fit()

    @property
    def typed(self) -> str:
        """What was typed, without the space around it."""
        return self.toPlainText().strip()

    @property
    def left(self) -> int:
        """How many characters may still be typed; below 0 it is too long."""
        return self.most - len(self.typed)

    @property
    def ready(self) -> bool:
        """True when there is something to send, and not too much."""
        return bool(self.typed) and self.left >= 0

    def _on_change(self) -> None:
        restyle(self, invalid="true" if self.left < 0 else "false")
        self._fit()
        self.edited.emit()

    def _fit(self) -> None:
        line = self.fontMetrics().lineSpacing()
        lines = min(max(round(self.document().size().height()), LINES[0]), LINES[1])
        self.setFixedHeight(lines * line + 24)

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        self._fit()

    def keyPressEvent(self, event: QKeyEvent) -> None:
        enter = event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter)
        if enter and not event.modifiers() & Qt.KeyboardModifier.ShiftModifier:
            if self.typed:
                self.sent.emit()
            return
        super().keyPressEvent(event)


ENTRIES = 10  # that are seen at once, where there is room
AROUND = 10  # the list's border and padding, both sides together


class DropDown(QComboBox):
    """Its list is as wide as the longest entry, and shows as many whole ones as the screen has room for."""

    def __init__(self, object_name: str, accessible: str) -> None:
        super().__init__()
        named(self, object_name, accessible)

    def renew(self, entries: Iterable[tuple[str, object]]) -> None:
        """Offer these texts, each with its data, below the first entry. The choice stays where it can, and no
        signal tells of this."""
        chosen = self.currentData()
        self.blockSignals(True)
        while self.count() > 1:
            self.removeItem(1)
        for text, data in entries:
            self.addItem(text, data)
        self.setCurrentIndex(max(self.findData(chosen), 0))
        self.blockSignals(False)

    def showPopup(self) -> None:
        view, screen = self.view(), self.screen().availableGeometry()
        bar = view.verticalScrollBar().sizeHint().width()
        view.setMinimumWidth(min(view.sizeHintForColumn(0) + bar + AROUND, screen.width()))
        top = self.mapToGlobal(QPoint()).y()
        room = max(top - screen.top(), screen.bottom() - top - self.height()) - AROUND
        self.setMaxVisibleItems(min(ENTRIES, max(room // max(view.sizeHintForRow(0), 1), 1)))
        super().showPopup()


def suggestions(entries: Sequence[str], parent: QWidget) -> QCompleter:
    """Return what offers, below a field, the entries that hold what is typed there."""
    completer = QCompleter(entries, parent)
    completer.setFilterMode(Qt.MatchFlag.MatchContains)
    completer.setCaseSensitivity(Qt.CaseSensitivity.CaseInsensitive)
    popup = completer.popup()
    popup.setProperty("role", "suggestions")
    theme.dress(popup)  # Qt gives it no parent
    longest = popup.fontMetrics().horizontalAdvance(max(entries, key=len, default=""))
    popup.setMinimumWidth(longest + popup.verticalScrollBar().sizeHint().width() + 3 * AROUND)
    return completer


def zone_box(object_name: str, accessible: str, zone: str = "") -> QComboBox:
    """A list of every IANA name that shows `zone`, else this computer's own, or UTC where it has none."""
    box = DropDown(object_name, accessible)
    zones = sorted(deadlines.zones())
    box.addItems(zones)
    box.setEditable(True)
    box.setInsertPolicy(QComboBox.InsertPolicy.NoInsert)
    box.setCompleter(suggestions(zones, box))
    shown = zone or bytes(QTimeZone.systemTimeZoneId().data()).decode()
    box.setCurrentIndex(zones.index(shown if shown in zones else "UTC"))  # the list opens there
    return box


def words_note(edit: QLineEdit) -> QLabel:
    """Return the line that watches `edit`; hidden while nothing is wrong.

    Where the field hides what is typed, the line says only which word it is.
    """
    note = label("", "small", tone="danger", wrap=True)

    def look(text: str) -> None:
        from lms_desktop.client.passphrase import wrong_word_text  # not before the first window is painted

        wrong = wrong_word_text(text, hidden=edit.echoMode() != QLineEdit.EchoMode.Normal)
        if bool(wrong) != bool(note.text()):
            restyle(edit, invalid=bool(wrong))
        note.setText(wrong)
        note.setVisible(bool(wrong))

    edit.textChanged.connect(look)
    note.hide()
    return note


GROUPS, GROUP = 7, 5


def grouped(text: str) -> str:
    """Return what was typed or pasted as the paper has it: capitals, a hyphen after each group of five."""
    characters = [character for character in text.upper() if character.isalnum()][: GROUPS * GROUP]
    groups = ("".join(characters[start : start + GROUP]) for start in range(0, len(characters), GROUP))
    return "-".join(groups)


class RecoveryKeyEdit(QLineEdit):
    """Sets the hyphens by itself. What is typed here is remembered nowhere."""

    def __init__(self, object_name: str) -> None:
        super().__init__()
        named(self, object_name, _("Recovery key"))
        self.setPlaceholderText("-".join(["XXXXX"] * GROUPS))
        hints = Qt.InputMethodHint
        self.setInputMethodHints(
            hints.ImhSensitiveData | hints.ImhNoPredictiveText | hints.ImhPreferUppercase
        )
        self.textEdited.connect(self._group)

    def _group(self, text: str) -> None:
        before = sum(character.isalnum() for character in text[: self.cursorPosition()])
        self.setText(grouped(text))
        # Behind the same character as before.
        self.setCursorPosition(before + max(before - 1, 0) // GROUP)


def dropped_paths(event: QDropEvent) -> tuple[Path, ...]:
    """The files and folders of this computer that are dragged or dropped."""
    return tuple(Path(url.toLocalFile()) for url in event.mimeData().urls() if url.isLocalFile())


class DropZone(QFrame):
    """A dashed frame that takes one file, or `many`; from a drop and from the button alike.

    One file is `dropped(Path)`, several are `several(tuple of Path)`, in the order in which they came.
    """

    dropped = Signal(object)
    several = Signal(object)

    def __init__(
        self,
        object_name: str,
        sentence: str,
        *,
        files: str = N_("PDF documents (*.pdf)"),
        many: bool = False,
    ) -> None:
        super().__init__()
        named(self, object_name, sentence)
        self.setProperty("role", "drop")
        self.setAcceptDrops(True)
        self._files = files
        self._many = many
        self._sentence = label(sentence, "strong")
        self.choose = button(
            _("&Choose files ...") if many else _("&Choose a file ..."),
            f"{object_name}.choose",
            symbol="file",
            on_click=self._choose,
        )
        hint = label(_("or"), "muted")
        self.setLayout(
            column(
                None,
                row(None, IconLabel("upload", "accent", 32), None),
                row(None, self._sentence, None),
                row(None, hint, self.choose, None),
                None,
                gap=10,
                margins=(24, 20, 24, 20),
            )
        )
        self.setMinimumHeight(150)

    def _choose(self) -> None:
        if self._many:
            open_files(self, _("Choose files"), _(self._files), self._take)
        else:
            open_file(self, _("Choose a file"), _(self._files), self.dropped.emit)

    def _take(self, paths: tuple[Path, ...]) -> None:
        if len(paths) == 1:
            self.dropped.emit(paths[0])
        elif paths:
            self.several.emit(paths)

    def dragEnterEvent(self, event: QDragEnterEvent) -> None:
        urls = event.mimeData().urls()
        if urls and (self._many or len(urls) == 1) and urls[0].isLocalFile():
            event.acceptProposedAction()
            restyle(self, over=True)

    def dragLeaveEvent(self, event: QDragLeaveEvent) -> None:
        restyle(self, over=False)

    def dropEvent(self, event: QDropEvent) -> None:
        restyle(self, over=False)
        event.acceptProposedAction()
        self._take(dropped_paths(event))
