"""A quiz as a student would get it. Nothing is stored."""

import secrets

from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import QuizKey
from lms_desktop.client.grading.points import format_points
from lms_desktop.i18n import _
from lms_desktop.locales import Locale
from lms_desktop.views.quizzes.items.item_preview import ItemPreview
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Card, button, clear_layout, hbox, label
from lms_desktop.views.widgets.dialogs import Dialog


class QuizPreviewDialog(Dialog):
    def __init__(self, parent: QWidget, context: PageContext, key: QuizKey, locale: Locale) -> None:
        super().__init__(
            parent, "quiz_preview", _("Student preview"), _("Close"), context.messages, width=820
        )
        self._key = key
        self._locale = locale
        self._content = key.content()
        self._heading = label("", "section")
        self._score = label("", "muted")
        self._card = Card()
        self._previous = button(
            _("Previous"), "quiz_preview.previous", on_click=lambda: self._show(self._index - 1)
        )
        self._next = button(_("Next"), "quiz_preview.next", on_click=lambda: self._show(self._index + 1))
        redraw = button(_("New attempt"), "quiz_preview.redraw", on_click=self._draw)
        self.footer.insertLayout(0, hbox(self._previous, self._next, redraw))
        self.add(hbox(self._heading, None, self._score), self._card)
        self.cancel_button.hide()
        self.submit_button.setDefault(False)
        self._next.setDefault(True)
        self._draw()

    def _draw(self) -> None:
        self._prompts = self._content.draw(secrets.token_bytes())
        self._responses = [Response(prompt.item) for prompt in self._prompts]
        self._show(0)

    def _show(self, index: int) -> None:
        self._index: int = index
        prompt = self._prompts[index]
        clear_layout(self._card.body)
        self.preview = ItemPreview(self._key.items[prompt.item], prompt, self._locale)
        self.preview.view.set_response(self._responses[index])
        self.preview.view.changed.connect(self._update_score)
        self._card.body.addWidget(self.preview)
        self._heading.setText(
            _("Question {number} of {count}").format(number=index + 1, count=len(self._prompts))
        )
        self._previous.setEnabled(index > 0)
        self._next.setEnabled(index + 1 < len(self._prompts))
        self._update_score()

    def _update_score(self) -> None:
        self._responses[self._index] = self.preview.view.response()
        points = max(
            sum(review.points or 0 for review in self._key.review(self._prompts, self._responses)), 0
        )
        self._score.setText(
            _("Score so far: {points} / {possible}").format(
                points=format_points(points), possible=format_points(self._key.points)
            )
        )
