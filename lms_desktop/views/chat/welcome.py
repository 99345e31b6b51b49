"""What the tutor's page shows before the first question."""

from collections.abc import Callable, Sequence
from functools import partial

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QPushButton, QWidget

from lms_desktop.client.tutor.study import Suggestion, Suggestions
from lms_desktop.i18n import _
from lms_desktop.views.widgets.common import RowButton, clear_layout, hbox, label, vbox, wrap_layout
from lms_desktop.views.widgets.icons import IconLabel

MAX_WIDTH = 560


class WelcomePanel(QWidget):
    """An introduction and buttons for revising, above the `suggestions` for a first question."""

    def __init__(self, title: str, message: str, buttons: Sequence[QPushButton]) -> None:
        super().__init__()
        self._shown = Suggestions()
        self.suggestions = wrap_layout(vbox())
        texts = label(title, "display", wrap=True), label(message, "muted", wrap=True)
        for text in texts:
            text.setAlignment(Qt.AlignmentFlag.AlignCenter)
        icon_row = hbox(None, IconLabel("tutor", "accent", 40), None)
        # The suggestions come last, so that nothing moves when they arrive.
        column = wrap_layout(vbox(icon_row, *texts, 4, hbox(None, *buttons, None), 12, self.suggestions))
        column.setMaximumWidth(MAX_WIDTH)
        self.setLayout(hbox(column, margins=(0, 28, 0, 0)))

    def show_suggestions(self, suggestions: Suggestions, on_choose: Callable[[Suggestion], object]) -> None:
        """List the suggested questions, each as a button."""
        if suggestions == self._shown:
            return
        self._shown = suggestions
        rows = self.suggestions.layout()
        clear_layout(rows)
        if suggestions.questions:
            rows.addWidget(label(suggestions.section or _("Suggested questions"), "subheading", wrap=True))
        for number, suggestion in enumerate(suggestions.questions, 1):
            text = label(suggestion.text, wrap=True)
            content = hbox(text, IconLabel("send", "accent", 16), margins=(16, 12, 14, 12), stretch=0)
            row = RowButton(f"ask.suggestion.{number}", suggestion.text, content, kind="tile")
            row.clicked.connect(partial(on_choose, suggestion))
            rows.addWidget(row)
