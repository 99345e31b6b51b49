"""One question as a student sees it, with optional feedback."""

from collections.abc import Awaitable, Callable
from pathlib import Path

from PySide6.QtCore import QSignalBlocker, Qt, Signal
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.items import ItemReview
from lms_desktop.assessment.prompts import ItemPrompt, Response, ResponseFile
from lms_desktop.assessment.text import captioned
from lms_desktop.client.grading.student.item_labels import Verdict, describe_solution, score_verdict
from lms_desktop.i18n import _
from lms_desktop.locales import NO_LOCALE, Locale
from lms_desktop.views.quizzes.items.answer_widget import FileHandlers
from lms_desktop.views.quizzes.items.item_text import ItemText
from lms_desktop.views.quizzes.items.registry import TYPE_WIDGETS
from lms_desktop.views.widgets.common import Banner, clear_layout, reserve_space, vbox
from lms_desktop.views.widgets.screen_reader import announce


class ItemView(QWidget):
    """A question's text and inputs. Emits `changed` when the user changes the response.

    Args:
        prompt: From `QuizContent.draw`.
        attach: Stores a file for a file upload question. A `ClientError` is shown in the widget.
        open_file: Opens an uploaded file.
        name: The start of its widgets' object names, if the question's index is not unique in the window.
        locale: The course's, which decides how numbers are read.
    """

    changed = Signal()

    def __init__(
        self,
        prompt: ItemPrompt,
        attach: Callable[[Path], Awaitable[ResponseFile]] | None = None,
        open_file: Callable[[ResponseFile], object] | None = None,
        *,
        name: str = "",
        locale: Locale = NO_LOCALE,
    ) -> None:
        super().__init__()
        self.prompt = prompt
        name = name or f"item.{prompt.item}"
        self.answer = TYPE_WIDGETS[prompt.kind].answer(prompt, FileHandlers(attach, open_file), name, locale)
        self.answer.changed.connect(self.changed)
        self._review = vbox()
        source = []
        if prompt.attribution:
            text = captioned(_("Source"), prompt.attribution)
            source.append(ItemText(f"{name}.attribution", text, prompt.images))
        self.setLayout(vbox(self.answer, self._review, *source, None, gap=12))

    def response(self) -> Response:
        return self.answer.response()

    def set_response(self, response: Response) -> None:
        """Show a stored response without emitting `changed`."""
        with QSignalBlocker(self):
            self.answer.set_response(response)

    def set_read_only(self, read_only: bool) -> None:
        self.answer.set_read_only(read_only)

    def show_review(self, review: ItemReview | None, *, verdict: Verdict | None = None) -> None:
        """Show the score, the correct answer and the feedback, or hide them.

        Args:
            review: None hides them.
            verdict: What to say instead of the score.
        """
        clear_layout(self._review)
        self.answer.marked.emit(review is not None and review.credit is not None)
        if review is None:
            return
        result, tone = verdict or score_verdict(review, self.prompt)
        if self.prompt.fields and result:
            self._review.addWidget(banner := Banner(result, tone))
            if tone in ("success", "accent"):  # a banner announces the other tones itself
                announce(banner, result)
        if text := describe_solution(review, self.prompt, self.answer.number_locale) + review.feedback:
            feedback = ItemText(f"{self.answer.prefix}.feedback", text, self.prompt.images + review.images)
            feedback.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
            self._review.addWidget(feedback)

    def hide_review(self) -> None:
        """Hide the review of an answer that is being changed, but keep its space so that nothing moves."""
        self.answer.marked.emit(False)
        for index in range(self._review.count()):
            widget = reserve_space(self._review.itemAt(index).widget())
            widget.hide()
