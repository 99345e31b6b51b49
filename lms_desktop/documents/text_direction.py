"""Sets the direction, left-to-right or right-to-left, of each paragraph in a `QTextDocument`.

Qt would decide by each paragraph's first letter. This module considers the whole text and the course's
language.
"""

from collections.abc import Iterator
from itertools import accumulate

from PySide6.QtCore import Qt
from PySide6.QtGui import QTextBlock, QTextBlockFormat, QTextCursor, QTextDocument, QTextList

from lms_desktop.documents.fonts import CODE_FONT
from lms_desktop.text.bidi import has_right_to_left, is_paragraph_rtl, paragraph_marks


def layout_direction(is_rtl: bool) -> Qt.LayoutDirection:
    return Qt.LayoutDirection.RightToLeft if is_rtl else Qt.LayoutDirection.LeftToRight


def text_blocks(document: QTextDocument) -> Iterator[QTextBlock]:
    """Yield each paragraph, including those in tables."""
    block = document.begin()
    while block.isValid():
        yield block
        block = block.next()


def set_block_direction(block: QTextBlock, is_rtl: bool) -> None:
    values = QTextBlockFormat()
    values.setLayoutDirection(layout_direction(is_rtl))
    QTextCursor(block).mergeBlockFormat(values)


def apply_directions(document: QTextDocument, *, in_rtl: bool, is_fixed: bool = False) -> None:
    """Set the direction of each paragraph of a read-only document, and insert Unicode bidi isolates.

    Args:
        in_rtl: Whether the course is right-to-left.
        is_fixed: Give every paragraph the course's direction, whatever its language, as the label of a radio
            button needs.
    """
    if not in_rtl and not has_right_to_left(document.toRawText()):
        return
    paragraphs = [(block, _mask_code(block)) for block in text_blocks(document)]
    if not is_fixed:
        in_rtl = in_rtl or is_paragraph_rtl(" ".join(text for _block, text in paragraphs), in_rtl=False)
    lists: dict[int, list[str]] = {}
    for block, text in paragraphs:
        lists.setdefault(block.blockFormat().objectIndex(), []).append(text)
    is_list_rtl = {index: is_paragraph_rtl(" ".join(texts), in_rtl=in_rtl) for index, texts in lists.items()}
    cursor = QTextCursor(document)
    cursor.beginEditBlock()
    for block, text in paragraphs:
        cursor.setPosition(block.position())
        if block.blockFormat().background().style() != Qt.BrushStyle.NoBrush and not has_right_to_left(text):
            is_rtl = False  # The lines of a code block must line up.
        elif table := cursor.currentTable():
            is_rtl = table.format().alignment() == Qt.AlignmentFlag.AlignRight
        elif is_fixed:
            is_rtl = in_rtl
        elif (index := block.blockFormat().objectIndex()) >= 0:
            is_rtl = is_list_rtl[index]
        else:
            is_rtl = is_paragraph_rtl(text, in_rtl=in_rtl)
        set_block_direction(block, is_rtl)
        _insert_marks(block, text, is_rtl)
        if is_rtl and (text_list := block.textList()):
            _mirror_numbers(text_list)
    cursor.endEditBlock()


def _mirror_numbers(text_list: QTextList) -> None:
    """In a right-to-left list, put the full stop between each number and its item. Qt puts it outside."""
    values = text_list.format()
    if not values.numberPrefix():
        values.setNumberPrefix(values.numberSuffix() or ".")
        values.setNumberSuffix("\N{RIGHT-TO-LEFT MARK}")  # An empty one can stand for the default.
        text_list.setFormat(values)


def _mask_code(block: QTextBlock) -> str:
    """Return a paragraph's text with inline code replaced by "x"s, so that it is one left-to-right run.

    The length in UTF-16 code units is unchanged.
    """
    units = bytearray(block.text().encode("utf-16-le", "replace"))
    for run in block.textFormats():
        if CODE_FONT in run.format.font().families():
            units[2 * run.start : 2 * (run.start + run.length)] = "x".encode("utf-16-le") * run.length
    return units.decode("utf-16-le", "replace")


def _insert_marks(block: QTextBlock, text: str, is_rtl: bool) -> None:
    cursor = QTextCursor(block)
    positions = list(accumulate((1 + (char > "\uffff") for char in text), initial=block.position()))
    for offset, mark in reversed(list(paragraph_marks(text, in_rtl=is_rtl))):
        cursor.setPosition(positions[offset])
        cursor.insertText(mark)
