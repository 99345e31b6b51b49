"""The Help dialog. It opens over the current page or dialog, which keeps its input."""

import asyncio
from urllib.parse import unquote

from PySide6.QtCore import QPoint, QSize, QUrl, Signal
from PySide6.QtGui import QImage, QTextCursor
from PySide6.QtWidgets import QWidget

from lms_desktop.documents.preview.content import AttachedImage, ImageOutput, RichText
from lms_desktop.documents.preview.embeds import render_image_file
from lms_desktop.i18n import _, available_languages, current_language, is_right_to_left
from lms_desktop.resources import DOCUMENTATION
from lms_desktop.views.help.guides import heading_anchor, render_guide
from lms_desktop.views.help.topics import CONTENTS, translated_guide
from lms_desktop.views.viewer.find_bar import TextFindBar
from lms_desktop.views.viewer.rich_text_view import RichTextView
from lms_desktop.views.widgets.common import button, icon_button, label, shortcut
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.notifications import Notifier

PREFERRED_SIZE = QSize(860, 900)
MAX_HISTORY = 50


class GuideView(RichTextView):
    """Shows the result of `render_guide`. Links to the web ask first, as in any other document."""

    topic_clicked = Signal(str)

    def __init__(self) -> None:
        super().__init__("help", RichText(()))
        self.setAccessibleName(_("Help"))
        self.fix_direction(is_rtl=False)
        self.rendered.connect(self._keep_caret_in_view)

    @property
    def top_block(self) -> int:
        """The number of the first visible paragraph."""
        return self.cursorForPosition(QPoint(self.MARGIN, 1)).blockNumber()

    def find_heading(self, anchor: str) -> int:
        """Return the paragraph number of a heading, or 0 if there is no such heading."""
        block = self.document().begin()
        while block.isValid():
            if block.blockFormat().headingLevel() and heading_anchor(block.text()) == anchor:
                return block.blockNumber()
            block = block.next()
        return 0

    def scroll_to_block(self, number: int) -> None:
        """Put a paragraph at the top, with the caret, from which searches and screen readers start."""
        self.document().size()  # finishes the lazy layout, which sets the scroll range
        self.setTextCursor(QTextCursor(self.document().findBlockByNumber(number)))
        self.verticalScrollBar().setValue(self._block_top(number) if number else 0)

    def _keep_caret_in_view(self) -> None:
        """Arriving images rebuild the document, which moves the caret to its start."""
        if not self.textCursor().hasSelection():
            scroll = self.verticalScrollBar().value()
            self.setTextCursor(self.cursorForPosition(QPoint(self.MARGIN, 1)))
            self.verticalScrollBar().setValue(scroll)

    async def _load_image(self, image: AttachedImage) -> ImageOutput | None:
        data = await asyncio.to_thread((DOCUMENTATION / image.path).read_bytes)
        if image.path.endswith(".png"):  # Our own screenshots are trusted, and need no subprocess each.
            return await asyncio.to_thread(_decode_png, data)
        return await render_image_file(data)

    def _on_link_clicked(self, url: QUrl) -> None:
        if url.scheme():
            super()._on_link_clicked(url)
        else:
            self.topic_clicked.emit(unquote(url.fragment()))


def _decode_png(data: bytes) -> ImageOutput | None:
    image = QImage.fromData(data).convertToFormat(QImage.Format.Format_RGB32)
    return None if image.isNull() else ImageOutput(bytes(image.constBits()), image.width(), image.height())


class HelpDialog(Dialog):
    """Shows the guides. `topic` is the one that was opened last, or "" until the first has loaded."""

    def __init__(self, parent: QWidget, messages: Notifier, topic: str) -> None:
        super().__init__(parent, "help", _("Help"), _("&Close"), messages)
        self.cancel_button.hide()
        self.topic = ""
        self._history: list[tuple[str, int]] = []  # each topic with its first visible paragraph
        self.view = GuideView()
        self.view.topic_clicked.connect(self.show_topic)
        find_bar = TextFindBar("help", self.view)
        self.view.textChanged.connect(lambda: find_bar.set_status(""))  # It described the previous guide.
        self._back = icon_button("back", "help.back", _("Back (Alt+Left)"), self._go_back)
        self._back.setEnabled(False)
        shortcut(self, "Alt+Left", self._go_back)
        contents = button(_("All guides"), "help.contents", on_click=lambda: self.show_topic(CONTENTS))
        find = icon_button("search", "help.search", _("Find in this document"), find_bar.open_bar)
        for control in (self._back, contents, find):
            self.header.addWidget(control)
        self._english_note = label(_("The guides are in English."), "muted")
        self.footer.insertWidget(0, self._english_note)
        self._english_note.hide()
        if translated := translated_guide(current_language()):
            name = available_languages()[current_language()]
            self.footer.insertWidget(
                0, button(name, "help.translated", on_click=lambda: self.show_topic(translated))
            )
        self.add(find_bar)
        self.body.addWidget(self.view, 1)
        self.resize(PREFERRED_SIZE.boundedTo(self._available_size()))
        self.view.setFocus()
        self.show_topic(topic)

    def fit_to_content(self) -> None:
        """Keep the size, because the guide scrolls."""

    def show_topic(self, topic: str) -> None:
        """Open a guide at a section. Back returns to the current place."""
        if self.topic:
            self._history = [*self._history, (self.topic, self.view.top_block)][-MAX_HISTORY:]
        self.tasks.start(self._load(topic), key="load", on_error=self.show_error)

    def _go_back(self) -> None:
        if self._history:
            self.tasks.start(self._load(*self._history.pop()), key="load", on_error=self.show_error)

    async def _load(self, topic: str, block: int | None = None) -> None:
        path, _separator, anchor = topic.partition("#")
        self.view.update_content(await asyncio.to_thread(render_guide, path))
        language = next((tag for tag in available_languages() if translated_guide(tag) == path), "en")
        self.view.fix_direction(is_rtl=is_right_to_left(language))
        self._english_note.setVisible(language == "en" and current_language() != "en")
        self.view.scroll_to_block(self.view.find_heading(anchor) if block is None else block)
        self.view.setFocus()
        self.topic = topic
        self.error_banner.set_message("")
        self._back.setEnabled(bool(self._history))
