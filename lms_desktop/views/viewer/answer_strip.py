"""Keeps a submission's typed answer in view above the files that are attached to it."""

from PySide6.QtCore import QSize
from PySide6.QtWidgets import QSizePolicy, QWidget

from lms_desktop.client.errors import ClientError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.submissions.decryption import DecryptedSubmission
from lms_desktop.client.submissions.typed_answers import read_typed_answer
from lms_desktop.text.prose import ANSWER_FILE_NAME, MAX_ANSWER_CHARS, as_prose
from lms_desktop.views.viewer.prose_view import ProseView
from lms_desktop.views.widgets.common import clear_layout, vbox

MAX_HEIGHT = 220  # pixels
_MAX_BYTES = 4 * MAX_ANSWER_CHARS


async def read_answer_beside(container: StoredFiles | None, name: str) -> str:
    """Return the typed answer to show above the file `name` of `container`, or ""."""
    if not isinstance(container, DecryptedSubmission) or name == ANSWER_FILE_NAME:
        return ""
    if any(file.name == ANSWER_FILE_NAME and file.size > _MAX_BYTES for file in container.files):
        return ""
    try:
        return as_prose(ANSWER_FILE_NAME, await read_typed_answer(container)) or ""
    except ClientError:  # Explained when the answer is chosen from the list of files.
        return ""


class AnswerStrip(QWidget):
    """Is as tall as its text, up to `MAX_HEIGHT`, and hidden without any."""

    def __init__(self, area: str) -> None:
        super().__init__()
        self._area = area
        self._view: ProseView | None = None
        self._body = vbox()
        self.setLayout(self._body)
        self.setSizePolicy(QSizePolicy.Policy.Preferred, QSizePolicy.Policy.Maximum)
        self.hide()

    def set_text(self, text: str) -> None:
        if text == (self._view.text if self._view else ""):
            return
        clear_layout(self._body)
        self._view = ProseView(f"{self._area}.answer", text) if text else None
        if self._view is not None:
            self._view.document().documentLayout().documentSizeChanged.connect(self._on_text_resized)
            self._body.addWidget(self._view)
        self.setVisible(bool(text))

    def _on_text_resized(self) -> None:
        self.updateGeometry()

    def sizeHint(self) -> QSize:
        if self._view is None:
            return QSize()
        height = int(self._view.document().size().height()) + 2 * self._view.frameWidth()
        return QSize(0, min(height, MAX_HEIGHT))
