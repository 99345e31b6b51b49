"""A question's hints and sub-questions, as a student sees them."""

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.walkthrough import HintProgress, Walkthrough
from lms_desktop.client.grading.student.item_labels import describe_hint_progress, hint_heading, hint_verdict
from lms_desktop.i18n import _
from lms_desktop.locales import get_locale
from lms_desktop.views.quizzes.items.item_view import ItemView
from lms_desktop.views.widgets.common import (
    Card,
    ScrollPage,
    button,
    hbox,
    label,
    set_visible,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.reading_order import controls
from lms_desktop.views.widgets.screen_reader import announce


class HintCard(Card):
    """One hint. Emits `finished` when its sub-question is solved or revealed."""

    finished = Signal()

    def __init__(self, name: str, hint: HintProgress) -> None:
        super().__init__(padding=12)
        self._hint = hint
        self.view = ItemView(hint.prompt, name=name, locale=get_locale(hint.response.locale))
        self.view.set_response(hint.response)
        self.view.changed.connect(self._on_input)
        self.view.answer.entered.connect(self._check)
        reveal = button(_("Show answer"), f"{name}.reveal", on_click=self._reveal)
        check = button(_("Check"), f"{name}.check", on_click=self._check)
        self._buttons = wrap_layout(hbox(None, reveal, check))
        title = label(hint_heading(hint), "strong", wrap=True)
        title.setMinimumWidth(1)  # it may be one long word
        for widget in (title, self.view, self._buttons):
            self.body.addWidget(widget)
        self._show_result()

    def _on_input(self) -> None:
        self._hint.response = self.view.response()
        self._hint.review = None
        self.view.hide_review()

    def _check(self) -> None:
        if not self._hint.is_done:
            self._hint.check()
            self._on_marked()

    def _reveal(self) -> None:
        self._hint.reveal()
        self._on_marked()

    def _on_marked(self) -> None:
        self._show_result()
        if self._hint.is_done:
            self.finished.emit()

    def _show_result(self) -> None:
        hint = self._hint
        if hint.review is None:
            self.view.show_review(None)
        else:
            self.view.show_review(hint.review, verdict=hint_verdict(hint))
        if hint.is_done:
            self.view.set_read_only(True)
            self._buttons.hide()


class HintPanel(QWidget):
    """The hints so far, in a list that scrolls above the button for the next one.

    Emits `exhausted` when the last hint is finished.
    """

    exhausted = Signal()

    def __init__(self, walkthrough: Walkthrough) -> None:
        super().__init__()
        self.walkthrough = walkthrough
        self._cards = vbox(gap=8)
        self._scroll = ScrollPage(self._cards, None, padding=0)
        self._status = label("", "muted", wrap=True)
        self._next = button(_("Next hint"), "hints.next", on_click=self._show_next)
        footer = hbox(self._status, self._next, stretch=0)
        self.setLayout(vbox(label(_("Hints"), "title"), self._scroll, footer, gap=12, stretch=1))
        for hint in walkthrough.shown:
            self._add_card(hint)
        self._update_footer()

    def focus_latest(self) -> None:
        """Move the focus to what comes next: a sub-question's input, or the next hint."""
        answer = self._latest.view.answer
        if not self.walkthrough.shown[-1].is_done:
            inputs = (stop for stop in controls(answer) if stop is not answer.question)
            next(inputs, answer.question).setFocus()
        elif self.walkthrough.has_next:
            self._next.setFocus()
        else:
            self.exhausted.emit()

    def announce_latest(self) -> None:
        """Have a screen reader speak the newest hint."""
        announce(self, self._latest.view.answer.question.accessibleName())

    def _add_card(self, hint: HintProgress) -> None:
        self._latest = HintCard(f"hint.{hint.number}", hint)
        self._latest.finished.connect(self._continue)
        self._cards.addWidget(self._latest)
        set_visible(self._latest, True)
        self._scroll.anchor_to(self._latest)

    def _show_next(self) -> None:
        self._add_card(self.walkthrough.show_next())
        self._continue()
        self.announce_latest()

    def _continue(self) -> None:
        self._update_footer()
        self.focus_latest()

    def _update_footer(self) -> None:
        self._status.setText(describe_hint_progress(self.walkthrough))
        self._next.setEnabled(self.walkthrough.can_continue)
