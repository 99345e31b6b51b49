"""The widgets for essay questions."""

from PySide6.QtCore import QSize, QTimer
from PySide6.QtWidgets import QSizePolicy

from lms_desktop.assessment.prompts import MAX_ESSAY_LENGTH
from lms_desktop.i18n import _, format_integer, ngettext
from lms_desktop.views.quizzes.items.answer_widget import AnswerWidget
from lms_desktop.views.quizzes.items.body_editor import BodyEditor
from lms_desktop.views.widgets.common import Banner, add_to_layout, label, named
from lms_desktop.views.widgets.direction import PlainTextEdit


class EssayInput(PlainTextEdit):
    """A plain text field that grows with its text."""

    def __init__(self, object_name: str, title: str, *, lines: int) -> None:
        super().__init__()
        named(self, object_name, title)
        self._lines = lines
        self.setTabChangesFocus(True)
        self.document().setDocumentMargin(1)
        self.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Fixed)
        self.document().documentLayout().documentSizeChanged.connect(self._on_reflow)
        self.changed = self.textChanged

    def _on_reflow(self) -> None:
        QTimer.singleShot(0, self, self.updateGeometry)  # it has no effect during a layout pass

    def sizeHint(self) -> QSize:
        lines = min(max(round(self.document().size().height()), self._lines), 12)
        return QSize(200, lines * (self.fontMetrics().lineSpacing() + 1) + 18)

    def minimumSizeHint(self) -> QSize:
        return self.sizeHint()

    def value(self) -> str:
        return self.toPlainText()[:MAX_ESSAY_LENGTH]

    def set_value(self, value: str) -> None:
        self.setPlainText(value)

    def set_read_only(self, read_only: bool) -> None:
        self.setReadOnly(read_only)


class EssayWidget(AnswerWidget):
    def build(self) -> None:
        super().build()
        self._edit = self.register(EssayInput(f"{self.prefix}.answer", _("Your answer"), lines=8))
        self._count = label("", "muted")
        self._warning = Banner()
        add_to_layout(self.body, (self._edit, self._count, self._warning))
        self._edit.changed.connect(self._update_count)
        self._update_count()

    def _update_count(self) -> None:
        text = self._edit.toPlainText()
        words = len(text.split())
        self._count.setText(ngettext("{count} word", "{count} words", words).format(count=words))
        warning = _("Only the first {limit} characters are saved. Shorten your answer.")
        self._warning.set_message(
            warning.format(limit=format_integer(MAX_ESSAY_LENGTH)) if len(text) > MAX_ESSAY_LENGTH else "",
            "danger",
        )


class GradingNotesEditor(BodyEditor):
    def build(self) -> None:
        self.bind_text("grading_notes", _("Notes for graders"), _("Not shown to students."))
