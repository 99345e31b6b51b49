"""Shows notebooks with their outputs, and text with headings and lists. Nothing in them is run or loaded."""

from __future__ import annotations

from typing import Any

from PySide6.QtCore import QMimeData, QUrl
from PySide6.QtGui import (
    QColor,
    QImage,
    QTextBlockFormat,
    QTextCharFormat,
    QTextCursor,
    QTextDocument,
    QTextFrameFormat,
    QTextImageFormat,
    QTextLength,
)
from PySide6.QtWidgets import QTextBrowser

from lms_desktop.translation import _
from lms_desktop.views.reading.browser import ask_to_open
from lms_desktop.views.reading.decoded import Drawing, Markup, Output, PlainText, RichText
from lms_desktop.views.reading.text_view import dress, selected
from lms_desktop.views.widgets.theme import CODE_FONTS, theme
from lms_desktop.views.widgets.widgets import named

WEB = ("http", "https", "mailto")


class RichView(QTextBrowser):
    """One document, from the top."""

    def __init__(self, area: str, shown: RichText) -> None:
        super().__init__()
        named(self, f"{area}.rich", _("Text of the file"))
        self._shown = shown
        self.setOpenLinks(False)
        self.anchorClicked.connect(self._go)
        self.highlighted.connect(lambda url: self.setToolTip(url.toDisplayString()))
        theme.changed.connect(self._write)
        self._write()

    def renew(self, shown: RichText) -> None:
        """Show what has become of the same text, at the place that is in view."""
        self._shown = shown
        bar = self.verticalScrollBar()
        place = bar.value()
        self._write()
        bar.setValue(place)

    def createMimeDataFromSelection(self) -> QMimeData:
        return selected(self.textCursor())

    def loadResource(self, kind: int, url: QUrl | str) -> Any:
        """What a file names is never loaded."""
        return None

    def _go(self, url: QUrl) -> None:
        if url.scheme() in WEB:
            ask_to_open(self, url)
        elif not url.scheme() and url.hasFragment():
            self.scrollToAnchor(url.fragment())

    def _write(self) -> None:
        document = self.document()
        document.clear()
        document.setDocumentMargin(20)
        colours = theme.palette
        document.setDefaultStyleSheet(
            f"a {{ color: {colours.accent} }} blockquote {{ color: {colours.muted} }}"
            f"code, pre {{ font-family: {str(CODE_FONTS)[1:-1]} }} th, td {{ padding: 4px 10px }}"
            f"pre, th {{ background-color: {colours.window} }}"
        )
        for number, part in enumerate(self._shown.parts):
            cursor = QTextCursor(document)
            cursor.movePosition(QTextCursor.MoveOperation.End)
            if number and not isinstance(self._shown.parts[number - 1], PlainText):  # code ends with a line
                cursor.insertBlock(QTextBlockFormat(), QTextCharFormat())
            match part:
                case Markup():
                    cursor.insertHtml(part.html)
                case PlainText():
                    self._write_code(cursor, part)
                case Output():
                    cursor.insertText(part.text, _letters("danger" if part.failed else "text"))
                case Drawing():
                    self._draw(cursor, part, f"picture:{number}")
        if self._shown.cut:
            self.append(_("More follows that is not shown here."))
        self.moveCursor(QTextCursor.MoveOperation.Start)

    def _write_code(self, cursor: QTextCursor, code: PlainText) -> None:
        """In a frame of its own, with its label before it."""
        if code.label:
            above = QTextBlockFormat()
            above.setTopMargin(12)
            cursor.mergeBlockFormat(above)
            cursor.insertText(code.label, _letters("muted"))
        ground = QTextFrameFormat()
        ground.setBackground(QColor(theme.palette.window))
        ground.setPadding(8)
        ground.setBottomMargin(6)
        cursor.insertFrame(ground)
        block = cursor.block()
        cursor.insertText(code.text, _letters("text"))
        for places in code.colours:
            dress(block, places)
            block = block.next()

    def _draw(self, cursor: QTextCursor, drawing: Drawing, name: str) -> None:
        kind = QTextDocument.ResourceType.ImageResource.value
        image = QImage(
            drawing.dots, drawing.width, drawing.height, 4 * drawing.width, QImage.Format.Format_RGB32
        )
        self.document().addResource(kind, QUrl(name), image)
        look = QTextImageFormat()
        look.setName(name)
        look.setMaximumWidth(QTextLength(QTextLength.Type.PercentageLength, 100))  # of the view
        cursor.insertImage(look)


def _letters(role: str) -> QTextCharFormat:
    look = QTextCharFormat()
    look.setFontFamilies(list(CODE_FONTS))
    look.setForeground(QColor(getattr(theme.palette, role)))
    return look
