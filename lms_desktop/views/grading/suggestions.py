"""Suggests earlier comments while a grader types."""

from collections.abc import Callable

from PySide6.QtCore import QEvent, QObject, QPoint, Qt
from PySide6.QtGui import QKeyEvent, QTextCursor
from PySide6.QtWidgets import QListWidget, QListWidgetItem, QPlainTextEdit, QWidget

from lms_desktop.client.grading.feedback.comment_bank import Comment, search_comments
from lms_desktop.i18n import _
from lms_desktop.views.widgets.common import named, plain_tooltip
from lms_desktop.views.widgets.direction import BidiDelegate
from lms_desktop.views.widgets.screen_reader import announce

MIN_TYPED_CHARS = 2
MAX_SUGGESTIONS = 4
GAP_PX = 4


class CommentSuggestions(QListWidget):
    """Lists the comments that match the paragraph being typed. Down and Enter, or a click, insert one.

    Nothing is selected at first, so Enter keeps its meaning. `QCompleter` is not used because its popup
    takes the keyboard, which disables Ctrl+Enter and the page's other shortcuts.
    """

    def __init__(
        self, page: QWidget, field: QPlainTextEdit, source: Callable[[], tuple[Comment, ...]]
    ) -> None:
        super().__init__(page)
        named(self, f"{field.objectName()}.suggestions", _("Earlier comments"))
        self._page = page
        self._field = field
        self._source = source
        self.setItemDelegate(BidiDelegate(self))
        self.setProperty("role", "comments")
        self.setWordWrap(True)
        self.setVerticalScrollMode(QListWidget.ScrollMode.ScrollPerPixel)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setFocusPolicy(Qt.FocusPolicy.ClickFocus)
        self.setFocusProxy(field)
        self.hide()
        self.itemClicked.connect(self._insert)
        field.textChanged.connect(self._suggest)
        field.cursorPositionChanged.connect(self._on_cursor_moved)
        field.installEventFilter(self)

    def _on_cursor_moved(self) -> None:
        if self.isVisible():
            self._suggest()

    def _find_matches(self) -> list[str]:
        cursor = self._field.textCursor()
        typed = cursor.block().text().strip()
        is_typing = self._field.hasFocus() and cursor.atBlockEnd()
        if not is_typing or len(typed) < MIN_TYPED_CHARS:
            return []
        matches = [comment.text for comment in search_comments(self._source(), typed)]
        return [text for text in matches if len(text) > len(typed)][:MAX_SUGGESTIONS]

    def _suggest(self) -> None:
        matches = self._find_matches()
        self.clear()
        for text in matches:
            QListWidgetItem(text, self).setToolTip(plain_tooltip(text))
        if matches and self.isHidden():
            announce(self._field, _("Press Down for earlier comments."))
        self.setVisible(bool(matches))
        if matches:
            self._place()

    def _place(self) -> None:
        """Move below the cursor's line, or above it at the bottom of the page."""
        max_height = self._page.height() // 2 - 2 * GAP_PX
        self.resize(self._field.width(), max_height)
        self.doItemsLayout()  # Wraps the rows at this width.
        rows_height = sum(self.visualItemRect(self.item(row)).height() for row in range(self.count()))
        height = min(rows_height + 2 * self.frameWidth(), max_height)
        line = self._field.cursorRect().translated(self._field.viewport().mapTo(self._page, QPoint()))
        top = line.bottom() + GAP_PX
        if top + height > self._page.height():
            top = line.top() - GAP_PX - height
        self.setGeometry(self._field.mapTo(self._page, QPoint()).x(), top, self._field.width(), height)
        self.raise_()

    def _insert(self, item: QListWidgetItem) -> None:
        cursor = self._field.textCursor()
        cursor.clearSelection()
        cursor.movePosition(QTextCursor.MoveOperation.StartOfBlock, QTextCursor.MoveMode.KeepAnchor)
        cursor.insertText(item.text())
        self.hide()

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        """Handle the field's keys while suggestions are shown."""
        if not isinstance(watched, QPlainTextEdit) or self.isHidden():
            return False
        if event.type() in (QEvent.Type.FocusOut, QEvent.Type.Hide):
            self.hide()
        return isinstance(event, QKeyEvent) and event.type() == QEvent.Type.KeyPress and self._on_key(event)

    def _on_key(self, event: QKeyEvent) -> bool:
        row = self.currentRow()
        match event.key():
            case Qt.Key.Key_Down:
                self._select(min(row + 1, self.count() - 1))
            case Qt.Key.Key_Up if row >= 0:
                self._select(max(row - 1, 0))
            case Qt.Key.Key_Return | Qt.Key.Key_Enter if row >= 0:
                self._insert(self.item(row))
                return not event.modifiers() & Qt.KeyboardModifier.ControlModifier  # Ctrl+Enter also saves.
            case Qt.Key.Key_Escape:
                self.hide()
            case _:
                return False
        return True

    def _select(self, row: int) -> None:
        self.setCurrentRow(row)
        announce(self._field, self.item(row).text())
