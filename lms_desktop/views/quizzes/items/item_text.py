"""The rich text of questions, options and feedback."""

from collections.abc import Sequence
from contextlib import suppress

from PySide6.QtCore import Qt, Signal
from PySide6.QtGui import QMouseEvent

from lms_desktop.assessment.prompts import ItemImage
from lms_desktop.assessment.text import item_html
from lms_desktop.assessment.types.blanks import BLANK_MARKER
from lms_desktop.documents.preview.content import AttachedImage, ImageOutput, RichText
from lms_desktop.documents.preview.embeds import render_image_file
from lms_desktop.documents.preview.sanitizer import render_html
from lms_desktop.documents.preview.speech import spoken_text
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.views.viewer.rich_text_label import RichTextLabel


class ItemText(RichTextLabel):
    """Shows question text. Its images are decoded in a subprocess."""

    clicked = Signal()

    def __init__(self, object_name: str, text: str = "", images: Sequence[ItemImage] = ()) -> None:
        self.images = images
        super().__init__(object_name, spoken_item_text(text) or _("Text"), text)

    def _parse(self, text: str) -> RichText:
        return _render(text)

    def spoken_text(self) -> str:
        return _name_blanks(spoken_text(self._content, with_emphasis=True))

    async def _load_image(self, image: AttachedImage) -> ImageOutput | None:
        for candidate in self.images:
            if candidate.name == image.path:
                with suppress(UserFacingError):  # its description is shown instead
                    return await render_image_file(candidate.data)
        return await super()._load_image(image)

    def mouseReleaseEvent(self, event: QMouseEvent) -> None:
        super().mouseReleaseEvent(event)
        if event.button() == Qt.MouseButton.LeftButton and not self.textCursor().hasSelection():
            self.clicked.emit()


def spoken_item_text(text: str) -> str:
    """Return question text as a screen reader should speak it."""
    return _name_blanks(spoken_text(_render(text), with_emphasis=True))


def _name_blanks(text: str) -> str:
    return BLANK_MARKER.sub(lambda blank: _("Blank {number}").format(number=blank[1]), text)


def _render(text: str) -> RichText:
    return render_html(item_html(text), lambda _url: None, is_file=False)
