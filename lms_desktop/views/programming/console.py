"""Displays a program's output. It never interprets markup."""

import re
from collections.abc import Collection

from PySide6.QtCore import Qt, Signal
from PySide6.QtGui import QColor, QTextCharFormat, QTextCursor
from PySide6.QtWidgets import QTextBrowser, QWidget

from lms_desktop.views.widgets.common import named
from lms_desktop.views.widgets.theme import CODE_FONTS, theme

_FRAME = re.compile(r'File\s"([^"\n]{1,300})",\sline\s(\d{1,7})')
_ANSI_ESCAPE = re.compile(r"\x1b\[[\d;?]{0,20}[A-Za-z]")
MAX_LINES = 5_000
_MAX_LINE_CHARS = 2_000
"""Longer lines are broken, because Qt lays out a whole line again whenever it grows."""


def use_code_font(widget: QWidget) -> None:
    """Give a widget the monospace font and the direction of code."""
    widget.setLayoutDirection(Qt.LayoutDirection.LeftToRight)
    font = widget.font()
    font.setFamilies(CODE_FONTS)
    widget.setFont(font)


def split_lines(text: str) -> list[str]:
    """Split text after each line ending, and within a line that is too long."""
    return re.findall(rf".{{1,{_MAX_LINE_CHARS}}}\n?|\n", text)


class OutputView(QTextBrowser):
    """Read-only output. Traceback lines that name one of `files` are links, which emit (file, line)."""

    line_chosen = Signal(str, int)

    def __init__(self, object_name: str, accessible_name: str) -> None:
        super().__init__()
        named(self, object_name, accessible_name)
        use_code_font(self)
        self.files: Collection[str] = ()
        self.frames: list[tuple[str, int]] = []
        self.setOpenLinks(False)
        self.document().setMaximumBlockCount(MAX_LINES)
        self.anchorClicked.connect(lambda url: self.line_chosen.emit(*self.frames[int(url.path())]))

    def clear(self) -> None:
        super().clear()
        self.frames.clear()

    def write(self, text: str, colour: str = "text", background: str = "") -> None:
        """Append text in colours of the palette."""
        style = QTextCharFormat()
        style.setForeground(QColor(getattr(theme.palette, colour)))
        if background:
            style.setBackground(QColor(getattr(theme.palette, background)))
        cursor = QTextCursor(self.document())
        cursor.movePosition(QTextCursor.MoveOperation.End)
        cursor.beginEditBlock()
        for line in split_lines(_ANSI_ESCAPE.sub("", text)):
            if cursor.positionInBlock() >= _MAX_LINE_CHARS:
                cursor.insertBlock()
            if (frame := _FRAME.search(line)) and frame[1] in self.files:
                link = QTextCharFormat(style)
                link.setAnchor(True)
                link.setAnchorHref(f"frame:{len(self.frames)}")
                link.setFontUnderline(True)
                self.frames.append((frame[1], int(frame[2])))
                cursor.insertText(line[: frame.start()], style)
                cursor.insertText(frame[0], link)
                line = line[frame.end() :]
            cursor.insertText(line, style)
        cursor.endEditBlock()
