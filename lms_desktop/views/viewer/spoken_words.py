"""Text that only screen readers notice. Qt tells them nothing about images and superscripts in a document."""

from collections.abc import Iterator, Mapping

from PySide6.QtCore import Qt
from PySide6.QtGui import QTextCharFormat, QTextCursor, QTextDocument, QTextFormat, QTextFragment

from lms_desktop.documents.text_direction import text_blocks
from lms_desktop.i18n import _

_SPOKEN_PROPERTY = QTextFormat.Property.UserProperty.value + 100


def insert_spoken_words(document: QTextDocument, images: Mapping[str, str]) -> None:
    """Insert invisible words before each superscript, and before each image that `images` names."""
    unseen = QTextCharFormat()
    cursor = QTextCursor(document)
    unseen.setProperty(_SPOKEN_PROPERTY, True)
    unseen.setProperty(QTextFormat.Property.FontPixelSize, 1)
    unseen.setFontLetterSpacing(1)  # percent
    unseen.setForeground(Qt.GlobalColor.transparent)
    insertions = []
    for fragment in text_fragments(document):
        style = fragment.charFormat()
        if style.isImageFormat():
            insertions.append((fragment.position(), images.get(style.toImageFormat().name())))
        elif style.verticalAlignment() == QTextCharFormat.VerticalAlignment.AlignSuperScript:
            insertions.append((fragment.position(), _("superscript")))
    for position, words in reversed(insertions):
        if words:
            cursor.setPosition(position)
            cursor.insertText(f" {' '.join(words.split())} ", unseen)


def spoken_positions(document: QTextDocument) -> set[int]:
    """Return the cursor positions of the inserted words."""
    return {
        fragment.position() + offset
        for fragment in text_fragments(document)
        if fragment.charFormat().hasProperty(_SPOKEN_PROPERTY)
        for offset in range(fragment.length())
    }


def text_fragments(document: QTextDocument) -> Iterator[QTextFragment]:
    """Yield each run of equally formatted characters, including those in tables."""
    for block in text_blocks(document):
        position = block.begin()
        while not position.atEnd():
            yield position.fragment()
            position += 1
