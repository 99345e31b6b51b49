"""Gives the editor's text its fonts and colours, without touching the document or its undo history."""

from PySide6.QtGui import QColor, QFont, QSyntaxHighlighter, QTextCharFormat, QTextCursor, QTextFormat

from lms_desktop.views.editor.document import is_header, marks_of, style_of
from lms_desktop.views.widgets.theme import CODE_FONTS, theme


class ContentHighlighter(QSyntaxHighlighter):
    """Styles headings, quotations, code and links as `RichTextView` does."""

    is_source = False

    def highlightBlock(self, text: str) -> None:
        block = self.currentBlock()
        base = QTextCharFormat()
        style = style_of(block)
        table = QTextCursor(block).currentTable()
        if is_heading := style.tag[1:].isdigit():
            base.setProperty(QTextFormat.Property.FontSizeAdjustment, 4 - int(style.tag[1]))
        if is_heading or (table and is_header(table.cellAt(block.position()))):
            base.setFontWeight(QFont.Weight.Bold)
        if style.quotes:
            base.setForeground(QColor(theme.palette.muted))
        for run in block.textFormats():
            values = QTextCharFormat(base)
            if self.is_source or style.tag == "pre" or "code" in marks_of(run.format):
                values.setFontFamilies(list(CODE_FONTS))
            if run.format.anchorHref():
                values.setForeground(QColor(theme.palette.accent))
                values.setFontUnderline(True)
            self.setFormat(run.start, run.length, values)
