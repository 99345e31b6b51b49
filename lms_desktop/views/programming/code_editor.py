"""A text editor for programs, with colours, line numbers and indentation."""

import keyword
import re
from collections.abc import Iterator
from os.path import commonprefix

from PySide6.QtCore import QEvent, QMimeData, Qt, Signal
from PySide6.QtGui import (
    QColor,
    QFocusEvent,
    QFont,
    QKeyEvent,
    QSyntaxHighlighter,
    QTextBlock,
    QTextCharFormat,
    QTextCursor,
    QTextFormat,
)
from PySide6.QtWidgets import QPlainTextEdit, QTextEdit

from lms_desktop.client.workspaces.buffers import is_editable_size
from lms_desktop.documents.preview.content import PlainText
from lms_desktop.i18n import N_, _
from lms_desktop.views.viewer.text_view import TAB_WIDTH, TOKEN_ROLES, TextView
from lms_desktop.views.widgets.theme import theme

LEAVING_HINT = N_("Tab indents. To leave the editor, press Esc and then Tab.")
_MAX_COLOURED_CHARS = 2_000  # of one line, which is coloured again with every keystroke
_TRIPLE_QUOTES = ('"""', "'''")
_TOKEN = re.compile(
    r"(?P<comment>#.*)"
    r"|(?P<string>(?:\b[rRbBfFtTuU]{1,2})?"
    r"(?P<quote>\"\"\"|'''|\"|')(?:\\.?|(?!(?P=quote))[^\\])*(?P<end>(?P=quote))?)"
    r"|(?P<number>\b(?:\d[\w.]*|True\b|False\b|None\b))"
    rf"|(?P<keyword>\b(?:{'|'.join(keyword.kwlist)})\b)"
    r"|(?P<name>(?<=\bdef\s)\w+|(?<=\bclass\s)\w+)"
)
"""Pygments, which colours previews, cannot resume at a line, and is too slow to run on every keystroke."""
_BLOCK_START = re.compile(r"(?m)^([ \t]*)[^#\s].*:[ \t]*\n+\1([ \t]+)\S")
_BLOCK_END = re.compile(r"\s*(?:return|pass|break|continue|raise)\b(?!.*[(\[{,\\]\s*$)")
_LINE_BREAKS = re.compile("\r\n?|[\u2028\u2029]")
_MODIFIER_KEYS = (Qt.Key.Key_Shift, Qt.Key.Key_Control, Qt.Key.Key_Alt, Qt.Key.Key_Meta)


class CodeEditor(TextView):
    """Edits one file, and emits `edited(text)` when the user has changed it.

    It emits `refused` instead if the file would become too large to open again, and keeps its text.

    Tab indents, but moves the focus after Esc, and also if Tab has just brought the focus here. So it never
    traps someone who uses only the keyboard (WCAG 2.1.2).
    """

    edited = Signal(str)
    refused = Signal()

    def __init__(self, name: str, text: str) -> None:
        super().__init__("code", PlainText(text))
        self.setAccessibleName(_("Code of {name}").format(name=name))
        self.setAccessibleDescription(_(LEAVING_HINT))
        self.setTextInteractionFlags(Qt.TextInteractionFlag.TextEditorInteraction)
        self.setUndoRedoEnabled(True)
        self.setLineWrapMode(QPlainTextEdit.LineWrapMode.NoWrap)
        self.setInputMethodHints(Qt.InputMethodHint.ImhMultiLine | Qt.InputMethodHint.ImhNoAutoUppercase)
        option = self.document().defaultTextOption()
        option.setTextDirection(Qt.LayoutDirection.LeftToRight)  # even for a line that starts in Arabic
        self.document().setDefaultTextOption(option)
        self._reported = text
        self._indent = _find_indent(text)
        self._is_python = name.lower().endswith(".py")
        self._error_line: QTextCursor | None = None
        if self._is_python:
            self._highlighter = _PythonHighlighter(self.document())
            theme.changed.connect(self._highlighter.rehighlight)
        theme.changed.connect(self._mark_lines)
        self.textChanged.connect(self._report_edit)
        self.cursorPositionChanged.connect(self._mark_lines)
        self.blockCountChanged.connect(lambda _count: self.setFont(self.font()))  # widens the gutter
        self._mark_lines()

    @property
    def code(self) -> str:
        """The exact text. `toPlainText` would replace no-break spaces and line separators."""
        return self.document().toRawText().replace("\u2029", "\n")

    def show_text(self, text: str) -> None:
        """Show what another program has saved, as a step that can be undone. The caret stays in place."""
        old = self.code
        if text == old:
            return
        start = len(commonprefix([old, text]))  # noqa: RUF071
        kept = len(commonprefix([old[start:][::-1], text[start:][::-1]]))  # noqa: RUF071
        cursor = QTextCursor(self.document())
        cursor.setPosition(_utf16_length(old[:start]))
        cursor.setPosition(_utf16_length(old[: len(old) - kept]), QTextCursor.MoveMode.KeepAnchor)
        self._reported = text
        self._indent = _find_indent(text)
        cursor.beginEditBlock()
        cursor.insertText(text[start : len(text) - kept])
        cursor.endEditBlock()

    def move_caret(self, position: int) -> None:
        """Put the caret at a position of the document, or at its end, and scroll there."""
        cursor = self.textCursor()
        cursor.setPosition(min(position, self.document().characterCount() - 1))
        self.setTextCursor(cursor)
        self.ensureCursorVisible()

    def show_error_at(self, line: int) -> None:
        """Mark a line, counted from 1, until the next edit. Selecting it would let one key overwrite it."""
        block = self.document().findBlockByNumber(max(min(line, self.blockCount()) - 1, 0))
        self._error_line = QTextCursor(block)
        self.move_caret(block.position() + len(_indentation(block.text())))
        self._mark_lines()

    def clear_error(self) -> None:
        """Remove the mark of `show_error_at`."""
        self._error_line = None
        self._mark_lines()

    def _report_edit(self) -> None:
        code = self.code
        if code == self._reported:  # Qt also reports new colours as a change.
            return
        if not is_editable_size(code):
            self.show_text(self._reported)
            self.refused.emit()
            return
        self._reported = code
        self.clear_error()
        self.edited.emit(code)

    def _mark_lines(self) -> None:
        selections = []
        for cursor, colour in ((self.textCursor(), "hover"), (self._error_line, "danger_soft")):
            if cursor is not None and not cursor.hasSelection():
                style = QTextCharFormat()
                style.setBackground(QColor(getattr(theme.palette, colour)))
                style.setProperty(QTextFormat.Property.FullWidthSelection, True)
                selection = QTextEdit.ExtraSelection()
                selection.cursor = cursor
                selection.format = style
                selections.append(selection)
        self.setExtraSelections(selections)

    def insertFromMimeData(self, source: QMimeData) -> None:
        text = _LINE_BREAKS.sub("\n", source.text())
        if not is_editable_size(text):  # Inserting megabytes, only to remove them, would freeze the window.
            self.refused.emit()
            return
        self.insertPlainText(text)
        self.ensureCursorVisible()

    def focusInEvent(self, event: QFocusEvent) -> None:
        reasons = Qt.FocusReason
        self.setTabChangesFocus(event.reason() in (reasons.TabFocusReason, reasons.BacktabFocusReason))
        super().focusInEvent(event)

    def viewportEvent(self, event: QEvent) -> bool:
        if event.type() == QEvent.Type.MouseButtonPress:
            self.setTabChangesFocus(False)
        return super().viewportEvent(event)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        key = event.key()
        if key not in _MODIFIER_KEYS:
            self.setTabChangesFocus(key == Qt.Key.Key_Escape)
        cursor = self.textCursor()
        before = _text_before(cursor)
        if key == Qt.Key.Key_Backtab or (key == Qt.Key.Key_Tab and cursor.hasSelection()):
            self._shift_lines(is_outwards=key == Qt.Key.Key_Backtab)
        elif key == Qt.Key.Key_Tab:
            self.insertPlainText(self._indent[len(before) % len(self._indent) :])
        elif key in (Qt.Key.Key_Return, Qt.Key.Key_Enter):
            self._break_line(before)
        elif key == Qt.Key.Key_Backspace and before and not (before.strip(" ") or cursor.hasSelection()):
            width = (len(before) - 1) % len(self._indent) + 1
            cursor.setPosition(cursor.position() - width, QTextCursor.MoveMode.KeepAnchor)
            cursor.removeSelectedText()
        else:
            super().keyPressEvent(event)

    def _break_line(self, before: str) -> None:
        indentation = _indentation(before)
        if self._is_python:
            code = _TOKEN.sub(lambda token: "" if token["comment"] else "x", before)
            if code.rstrip().endswith(":"):
                indentation += self._indent
            elif _BLOCK_END.match(before):
                indentation = indentation.removesuffix(self._indent)
        self.insertPlainText(f"\n{indentation}")
        self.ensureCursorVisible()

    def _shift_lines(self, *, is_outwards: bool) -> None:
        cursor = self.textCursor()
        cursor.beginEditBlock()
        for block in list(self._selected_blocks()):
            line = QTextCursor(block)
            if is_outwards:
                indentation = _indentation(block.text())
                width = 1 if indentation.startswith("\t") else min(len(indentation), len(self._indent))
                line.setPosition(block.position() + width, QTextCursor.MoveMode.KeepAnchor)
                line.removeSelectedText()
            elif block.text():
                line.insertText(self._indent)
        cursor.endEditBlock()

    def _selected_blocks(self) -> Iterator[QTextBlock]:
        cursor = self.textCursor()
        block = self.document().findBlock(cursor.selectionStart())
        yield block
        while (block := block.next()).isValid() and block.position() < cursor.selectionEnd():
            yield block


class _PythonHighlighter(QSyntaxHighlighter):
    """A line's state is the index in `_TRIPLE_QUOTES` of the string that it leaves open, or -1."""

    def highlightBlock(self, text: str) -> None:
        state = self.previousBlockState()
        opening = _TRIPLE_QUOTES[state] if state >= 0 else ""
        line = opening + re.sub("[^\0-\uffff]", "__", text)  # Qt counts these characters twice.
        self.setCurrentBlockState(-1)
        for token in _TOKEN.finditer(line, endpos=_MAX_COLOURED_CHARS):
            style = QTextCharFormat()
            style.setForeground(QColor(getattr(theme.palette, TOKEN_ROLES[token.lastgroup or "name"])))
            if token.lastgroup == "name":
                style.setFontWeight(QFont.Weight.Bold)
            start = max(token.start() - len(opening), 0)
            self.setFormat(start, token.end() - len(opening) - start, style)
            if token["quote"] in _TRIPLE_QUOTES and not token["end"]:
                self.setCurrentBlockState(_TRIPLE_QUOTES.index(token["quote"]))


def _find_indent(text: str) -> str:
    """Return one level of the file's own indentation, since Python refuses a mixture of tabs and spaces."""
    block = _BLOCK_START.search(text)
    if block is None:
        return " " * TAB_WIDTH
    return "\t" if "\t" in block[2] else block[2]


def _indentation(line: str) -> str:
    return line[: len(line) - len(line.lstrip(" \t"))]


def _text_before(cursor: QTextCursor) -> str:
    """Return the line up to the caret, or up to the start of the selection."""
    line = QTextCursor(cursor)
    line.setPosition(cursor.selectionStart())
    line.movePosition(QTextCursor.MoveOperation.StartOfBlock, QTextCursor.MoveMode.KeepAnchor)
    return line.selectedText()


def _utf16_length(text: str) -> int:
    return len(text.encode("utf-16-le", "replace")) // 2
