"""One question as a student sees it, with optional feedback."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path

from PySide6.QtCore import QSignalBlocker, Qt, Signal
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.items import ItemReview, QuizItem
from lms_desktop.assessment.prompts import ItemPrompt, Response, ResponseFile
from lms_desktop.assessment.text import item_plain_text, literal_text
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.client.errors import file_read_error
from lms_desktop.client.grading.points import format_points
from lms_desktop.i18n import _
from lms_desktop.views.quizzes.items.answer_widget import FileHandlers, captioned, option_text
from lms_desktop.views.quizzes.items.item_text import ItemText
from lms_desktop.views.quizzes.items.registry import TYPE_WIDGETS
from lms_desktop.views.widgets.common import Banner, button, clear_layout, hbox, vbox
from lms_desktop.views.widgets.screen_reader import announce


class ItemView(QWidget):
    """A question's text and inputs. Emits `changed` when the user changes the response.

    Args:
        prompt: From `QuizContent.draw`.
        attach: Stores a file for a file upload question. A `ClientError` is shown in the widget.
        open_file: Opens an uploaded file.
    """

    changed = Signal()

    def __init__(
        self,
        prompt: ItemPrompt,
        attach: Callable[[Path], Awaitable[ResponseFile]] | None = None,
        open_file: Callable[[ResponseFile], object] | None = None,
    ) -> None:
        super().__init__()
        self.prompt = prompt
        self.answer = TYPE_WIDGETS[prompt.kind].answer(prompt, FileHandlers(attach, open_file))
        self.answer.changed.connect(self.changed)
        self._review = vbox()
        self.setLayout(vbox(self.answer, self._review, None, gap=12))

    def response(self) -> Response:
        return self.answer.response()

    def set_response(self, response: Response) -> None:
        """Show a stored response without emitting `changed`."""
        with QSignalBlocker(self):
            self.answer.set_response(response)

    def set_read_only(self, read_only: bool) -> None:
        self.answer.set_read_only(read_only)

    def show_review(self, review: ItemReview | None, *, unmarked: str | None = None) -> None:
        """Show the score, the correct answer and the feedback, or hide them.

        Args:
            review: None hides them.
            unmarked: What to say instead of the usual notice if there is no score. Empty for no notice.
        """
        clear_layout(self._review)
        self.answer.marked.emit(review is not None and review.credit is not None)
        if review is None:
            return
        result, tone = self._result(review)
        if review.credit is None and unmarked is not None:
            result = unmarked
        if self.prompt.fields and result:
            self._review.addWidget(banner := Banner(result, tone))
            if tone in ("success", "accent"):  # a banner announces the other tones itself
                announce(banner, result)
        if text := self._solution(review) + review.feedback:
            feedback = ItemText(f"{self.answer.prefix}.feedback", text, self.prompt.images + review.images)
            feedback.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
            self._review.addWidget(feedback)

    def _result(self, review: ItemReview) -> tuple[str, str]:
        if review.credit is None and review.solution:
            return _("Not marked: this answer cannot be checked automatically."), "accent"
        if review.credit is None:
            return _("This question is graded by an instructor."), "accent"
        if review.credit == FULL_CREDIT:
            text, tone = _("Correct: {points} / {possible}"), "success"
        elif review.credit > 0:
            text, tone = _("Partly correct: {points} / {possible}"), "warning"
        else:
            text, tone = _("Incorrect: {points} / {possible}"), "danger"
        return text.format(
            points=format_points(review.points), possible=format_points(self.prompt.points)
        ), tone

    def _solution(self, review: ItemReview) -> str:
        """Return Markdown with the correct answer of each field that lost points."""
        solution, text = Response(review.item, review.solution), ""
        for index, (field, value, credit) in enumerate(
            zip(self.prompt.fields, review.solution, review.parts or (review.credit,), strict=False)
        ):
            if credit == FULL_CREDIT:
                continue
            caption = _("Correct answer")
            if len(self.prompt.fields) > 1:
                part = item_plain_text(field.label) or _("Blank {number}").format(number=index + 1)
                caption = _("Correct answer ({part})").format(part=part)
            options = [option_text(field, option) for option in solution.chosen(len(field.options), index)]
            text += captioned(caption, "\n\n".join(options) or literal_text(value))
        return text


class ItemPreview(QWidget):
    """Lets staff answer a question as a student would, and check the result. Nothing is stored."""

    def __init__(self, item: QuizItem, prompt: ItemPrompt) -> None:
        super().__init__()
        self._item = item
        self.view = ItemView(prompt, _pretend_upload)
        self.view.changed.connect(lambda: self.view.show_review(None))
        check = button(_("Check answer"), f"item.{prompt.item}.check", on_click=self.check)
        self.setLayout(vbox(self.view, hbox(check, None), None, gap=12))
        check.setVisible(bool(prompt.fields))

    def check(self) -> None:
        self.view.show_review(self._item.review(self.view.response(), self.view.prompt.points))


async def _pretend_upload(path: Path) -> ResponseFile:
    try:
        return ResponseFile(path.name, (await asyncio.to_thread(path.stat)).st_size)
    except OSError as error:
        raise file_read_error(path.name, error) from error
