"""Makes the text that an input method is still composing part of a field's value.

With Hindi, Korean or Chinese input, the last syllable or word stays "preedit" text until the next one begins.
Qt displays it, but leaves it out of the field's text. An autosave, a keyboard shortcut or the end of a timed
quiz would therefore lose it. Committing it for each autosave would split syllables, so it is only read.

Every editable field is a `LineEdit`, or gets its value from `displayed_document`.
"""

from PySide6.QtCore import QSignalBlocker
from PySide6.QtGui import QGuiApplication, QInputMethodEvent, QTextCursor, QTextDocument
from PySide6.QtWidgets import QLineEdit, QPlainTextEdit, QTextEdit


class LineEdit(QLineEdit):
    """A one-line field whose `text`, `textChanged` and `textEdited` include the text being composed."""

    preedit = ""

    def text(self) -> str:
        text = super().text()
        if not self.preedit:
            return text
        units = text.encode("utf-16-le", "surrogatepass")  # Qt counts positions in UTF-16 code units.
        position = len(units[: 2 * self.cursorPosition()].decode("utf-16-le", "surrogatepass"))
        room = self.maxLength() - len(units) // 2
        return text[:position] + self.preedit[:room] + text[position:]

    def setText(self, text: str | None) -> None:
        cancel_composition(self)
        super().setText(text)

    def clear(self) -> None:
        cancel_composition(self)
        super().clear()

    def inputMethodEvent(self, event: QInputMethodEvent) -> None:
        if self.isReadOnly():
            event.ignore()
            return
        was_composing = bool(self.preedit)
        self.preedit = event.preeditString()
        super().inputMethodEvent(event)
        if was_composing or self.preedit:
            self.textEdited.emit(self.text())
            self.textChanged.emit(self.text())


def displayed_document(field: QPlainTextEdit | QTextEdit) -> QTextDocument:
    """Return the field's document or, while text is being composed, a copy that contains that text.

    Read it at once, because the event loop deletes the copy.
    """
    preedit = _preedit(field)
    if not preedit:
        return field.document()
    document = field.document().clone()
    document.deleteLater()  # PySide does not free a clone when its last reference goes.
    block = field.textCursor().block()
    cursor = QTextCursor(document)
    cursor.setPosition(block.position() + block.layout().preeditAreaPosition())
    cursor.insertText(preedit, field.currentCharFormat())
    return document


def cancel_composition(field: LineEdit | QPlainTextEdit | QTextEdit) -> None:
    """Discard the text being composed, without signals. Call it before you replace the field's content.

    The input method would otherwise add it to the new content, which may be about another student.
    """
    if _preedit(field):
        with QSignalBlocker(field):
            if field.hasFocus():
                QGuiApplication.inputMethod().reset()
            QGuiApplication.sendEvent(field, QInputMethodEvent())
        if isinstance(field, LineEdit):
            field.preedit = ""  # A read-only field ignores the event.


def _preedit(field: LineEdit | QPlainTextEdit | QTextEdit) -> str:
    if isinstance(field, LineEdit):
        return field.preedit
    layout = field.textCursor().block().layout()
    return layout.preeditAreaText() if layout else ""
