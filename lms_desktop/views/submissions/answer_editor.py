"""The editor for assignments that ask for a typed answer."""

from collections.abc import Callable

from PySide6.QtWidgets import QPlainTextEdit, QWidget

from lms_desktop.client.submissions import unsubmitted
from lms_desktop.client.submissions.typed_answers import load_typed_answer
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.views.screen.autosave import TextAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import button, hbox, label, named, shortcut, vbox

MIN_EDITOR_HEIGHT = 400


class TypedAnswerEditor(QWidget):
    """An autosaved text box with a word count and a Submit button."""

    def __init__(self, context: PageContext, on_submit: Callable[[], object]) -> None:
        super().__init__()
        self._session = context.session
        self.text = named(QPlainTextEdit(), "submission.answer", _("Your answer"))
        self.text.setPlaceholderText(_("Type your answer here"))
        self.setMinimumHeight(MIN_EDITOR_HEIGHT)
        self.autosave = TextAutosave(self.text, context)
        self._words = label("", "muted")
        self.text.textChanged.connect(self._count_words)
        self._count_words()
        self.submit_button = button(
            _("&Submit"), "submission.submit_answer", kind="primary", icon_name="send", on_click=on_submit
        )
        # Tab indents. If it moved to the button, the next space would submit an unfinished answer.
        shortcut(self.text, "Esc", self.submit_button.setFocus, inside=True)
        hint = label(
            _("Your draft is saved on this computer until you submit. Esc leaves the box."),
            "small",
            wrap=True,
        )
        self.setLayout(vbox(self.text, hint, hbox(self._words, None, self.submit_button), gap=8, stretch=0))

    async def revise(self, version: SubmissionRow) -> None:
        """Start from an earlier submission, unless there is a draft."""
        await unsubmitted.mark_typed(self._session, version.assignment, version.number)
        if not self.text.toPlainText():
            previous = await load_typed_answer(self._session, version)
            if not self.text.toPlainText():
                self.text.setPlainText(previous)

    def _count_words(self) -> None:
        count = len(self.text.toPlainText().split())
        self._words.setText(ngettext("{n} word", "{n} words", count).format(n=count))
