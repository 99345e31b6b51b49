"""Displays notebooks and Markdown without running code or loading external resources."""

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

from lms_desktop.documents.preview.content import ImageOutput, Markup, PlainText, RichText, TextOutput
from lms_desktop.i18n import _
from lms_desktop.views.viewer.external_links import confirm_open_link
from lms_desktop.views.viewer.text_view import apply_highlights, plain_text_mime_data
from lms_desktop.views.widgets.common import named
from lms_desktop.views.widgets.theme import CODE_FONTS, theme

EXTERNAL_SCHEMES = ("http", "https", "mailto")


class RichTextView(QTextBrowser):
    """A read-only view of `RichText`."""

    def __init__(self, area: str, content: RichText) -> None:
        super().__init__()
        named(self, f"{area}.rich", _("File contents"))
        self._content = content
        self.setOpenLinks(False)
        self.anchorClicked.connect(self._on_link_clicked)
        self.highlighted.connect(lambda url: self.setToolTip(url.toDisplayString()))
        theme.changed.connect(self._render)
        self._render()

    def update_content(self, content: RichText) -> None:
        """Replace the content, keeping the scroll position."""
        self._content = content
        bar = self.verticalScrollBar()
        position = bar.value()
        self._render()
        bar.setValue(position)

    def createMimeDataFromSelection(self) -> QMimeData:
        return plain_text_mime_data(self.textCursor())

    def loadResource(self, kind: int, url: QUrl | str) -> Any:
        """Block every resource that the document refers to."""
        return None

    def _on_link_clicked(self, url: QUrl) -> None:
        if url.scheme() in EXTERNAL_SCHEMES:
            confirm_open_link(self, url)
        elif not url.scheme() and url.hasFragment():
            self.scrollToAnchor(url.fragment())

    def _render(self) -> None:
        document = self.document()
        document.clear()
        document.setDocumentMargin(20)
        colours = theme.palette
        document.setDefaultStyleSheet(
            f"a {{ color: {colours.accent} }} blockquote {{ color: {colours.muted} }}"
            f"code, pre {{ font-family: {str(CODE_FONTS)[1:-1]} }} th, td {{ padding: 4px 10px }}"
            f"pre, th {{ background-color: {colours.window} }}"
        )
        for number, part in enumerate(self._content.parts):
            cursor = QTextCursor(document)
            cursor.movePosition(QTextCursor.MoveOperation.End)
            # a code frame is already followed by a block
            if number and not isinstance(self._content.parts[number - 1], PlainText):
                cursor.insertBlock(QTextBlockFormat(), QTextCharFormat())
            match part:
                case Markup():
                    cursor.insertHtml(part.html)
                case PlainText():
                    self._insert_code(cursor, part)
                case TextOutput():
                    cursor.insertText(part.text, _code_format("danger" if part.is_error else "text"))
                case ImageOutput():
                    self._insert_image(cursor, part, f"image:{number}")
        if self._content.is_truncated:
            self.append(_("Only part of this file is shown."))
        self.moveCursor(QTextCursor.MoveOperation.Start)

    def _insert_code(self, cursor: QTextCursor, code: PlainText) -> None:
        """Insert a code cell in a shaded frame, below its label."""
        if code.label:
            label_format = QTextBlockFormat()
            label_format.setTopMargin(12)
            cursor.mergeBlockFormat(label_format)
            cursor.insertText(code.label, _code_format("muted"))
        frame_format = QTextFrameFormat()
        frame_format.setBackground(QColor(theme.palette.window))
        frame_format.setPadding(8)
        frame_format.setBottomMargin(6)
        cursor.insertFrame(frame_format)
        block = cursor.block()
        cursor.insertText(code.text, _code_format("text"))
        for highlights in code.highlights:
            apply_highlights(block, highlights)
            block = block.next()

    def _insert_image(self, cursor: QTextCursor, output: ImageOutput, name: str) -> None:
        kind = QTextDocument.ResourceType.ImageResource.value
        image = QImage(
            output.pixels, output.width, output.height, 4 * output.width, QImage.Format.Format_RGB32
        )
        self.document().addResource(kind, QUrl(name), image)
        image_format = QTextImageFormat()
        image_format.setName(name)
        image_format.setMaximumWidth(QTextLength(QTextLength.Type.PercentageLength, 100))  # of the view
        cursor.insertImage(image_format)


def _code_format(role: str) -> QTextCharFormat:
    text_format = QTextCharFormat()
    text_format.setFontFamilies(list(CODE_FONTS))
    text_format.setForeground(QColor(getattr(theme.palette, role)))
    return text_format
