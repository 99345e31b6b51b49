"""A question that staff can try out."""

import asyncio
from pathlib import Path

from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import ItemPrompt, ResponseFile
from lms_desktop.assessment.walkthrough import Walkthrough
from lms_desktop.client.errors import file_read_error
from lms_desktop.i18n import _, ngettext
from lms_desktop.locales import NO_LOCALE, Locale
from lms_desktop.views.quizzes.items.hints import HintCard
from lms_desktop.views.quizzes.items.item_view import ItemView
from lms_desktop.views.widgets.common import button, hbox, vbox


class ItemPreview(QWidget):
    """Lets staff answer a question and its sub-questions as a student would. Nothing is stored."""

    def __init__(self, item: QuizItem, prompt: ItemPrompt, locale: Locale = NO_LOCALE) -> None:
        super().__init__()
        self._item = item
        self._locale = locale
        self._name = f"item.{prompt.item}"
        self.view = ItemView(prompt, _pretend_upload, locale=locale)
        self.view.changed.connect(lambda: self.view.show_review(None))
        self._check = button(_("Check answer"), f"{self._name}.check", on_click=self.check)
        text = ngettext("Show {n} hint", "Show {n} hints", len(item.hints)).format(n=len(item.hints))
        self._show = button(text, f"{self._name}.hints", on_click=self._show_hints)
        self._hints = vbox()
        self.setLayout(vbox(self.view, hbox(self._check, self._show, None), self._hints, None, gap=12))
        self._check.setVisible(bool(prompt.fields))
        self._show.setVisible(bool(item.hints))

    def check(self) -> None:
        self.view.show_review(self._item.review(self.view.response(), self.view.prompt.points))

    def _show_hints(self) -> None:
        self._check.setFocus()
        self._show.hide()
        walkthrough = Walkthrough(self._item, None, self._locale)
        while walkthrough.has_next:
            walkthrough.show_next()
        for hint in walkthrough.shown:
            self._hints.addWidget(HintCard(f"{self._name}.hint.{hint.number}", hint))


async def _pretend_upload(path: Path) -> ResponseFile:
    try:
        return ResponseFile(path.name, (await asyncio.to_thread(path.stat)).st_size)
    except OSError as error:
        raise file_read_error(path.name, error) from error
