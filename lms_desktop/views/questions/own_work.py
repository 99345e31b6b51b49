"""What a student shows the tutor with a question: a draft or an error message, pasted or from a file, or the
text on a picture of it. They read what goes along before it is sent."""

from __future__ import annotations

import asyncio
from pathlib import Path

from PySide6.QtCore import QBuffer, QEvent, QObject, Signal
from PySide6.QtGui import QGuiApplication, QImageWriter, QKeyEvent, QKeySequence
from PySide6.QtWidgets import QWidget

from lms_desktop.client.errors import BadFile, unreadable
from lms_desktop.client.questions.tutor import SHOWN_LENGTH
from lms_desktop.translation import _, whole
from lms_desktop.views.reading.document import text_of
from lms_desktop.views.screen.kept import KeptText
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.dialogs import open_file, text_edit
from lms_desktop.views.widgets.widgets import button, column, icon_button, label, row

HEIGHT = 90
LARGEST = 20_000_000  # bytes of a file whose text is taken


class OwnWork(QWidget):
    """Hidden until it is opened; `edited` at each change."""

    edited = Signal()

    def __init__(self, page: Page) -> None:
        super().__init__()
        self._page = page
        self.text = text_edit("ask.shown", _("Your draft or the error message"), "", HEIGHT)
        self.text.setMaximumHeight(HEIGHT)
        self.text.setPlaceholderText(
            _("Paste your draft or the error message here, or a picture of it, or choose a file.")
        )
        self.text.installEventFilter(self)
        self.text.textChanged.connect(self._on_change)
        self.draft = KeptText(self.text, page.context)
        self._long = label("", "small", tone="danger", wrap=True)
        self._long.hide()
        choose = button(_("Choose a &file ..."), "ask.shown.choose", symbol="file", on_click=self._choose)
        away = icon_button("close", "ask.shown.close", _("Show nothing"), self.put_away)
        self.setLayout(column(self.text, row(choose, self._long, None, away), gap=4))
        self.hide()

    @property
    def typed(self) -> str:
        """What goes along."""
        return self.text.toPlainText().strip()

    @property
    def fits(self) -> bool:
        """Whether it is not too long."""
        return len(self.typed) <= SHOWN_LENGTH

    def bring(self) -> None:
        """Open it."""
        self.show()
        self.text.setFocus()

    def put_away(self) -> None:
        """Empty and hide it."""
        self.text.clear()
        self.hide()

    def take(self, path: Path) -> None:
        """Take the text of a file."""
        self._page.tasks.start(self._read(path), key="shown")

    def eventFilter(self, _watched: QObject, event: QEvent) -> bool:
        """Where a picture is pasted into a field that this watches, take the text on it."""
        if not isinstance(event, QKeyEvent) or event.type() != QEvent.Type.KeyPress:
            return False
        if not event.matches(QKeySequence.StandardKey.Paste):
            return False
        pasted = QGuiApplication.clipboard().mimeData()
        if pasted.hasText() or not pasted.hasImage():
            return False
        data = QBuffer()
        QImageWriter(data, b"BMP").write(QGuiApplication.clipboard().image())  # quick: this is Qt's thread
        self.bring()
        self._page.tasks.start(self._show_text(bytes(data.data().data()), _("The picture")), key="shown")
        return True

    def _choose(self) -> None:
        open_file(self, _("Choose a file"), _("All files (*)"), self.take)

    async def _read(self, path: Path) -> None:
        try:
            data = await asyncio.to_thread(_bytes, path)
        except OSError as error:
            raise unreadable(path.name, error) from error
        await self._show_text(data, path.name)

    async def _show_text(self, data: bytes, name: str) -> None:
        text = await text_of(data, SHOWN_LENGTH)
        if not text.strip():
            raise BadFile(
                _("No clear text was found in it."),
                where=name,
                next_step=_("Type here what it says, or copy the text and paste it."),
            )
        self.text.setPlainText(text)

    def _on_change(self) -> None:
        words = _("Longer than {n} characters: leave out what the question is not about.")
        self._long.setText(words.format(n=whole(SHOWN_LENGTH)))
        self._long.setVisible(not self.fits)
        if self.typed:
            self.show()
        self.edited.emit()


def _bytes(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(LARGEST)
