"""Grades the handwritten answers of a quiz on paper, one question at a time."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from PySide6.QtGui import QFocusEvent

from lms_desktop.assessment.attempt_scores import ResponseMark
from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import ItemPrompt
from lms_desktop.assessment.types.blanks import BLANK_MARKER
from lms_desktop.client.grading.quizzes.script_questions import ScriptQuestion
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.views.quizzes.items.item_text import ItemText
from lms_desktop.views.quizzes.monitor.bubbles import describe_readings
from lms_desktop.views.quizzes.monitor.crop_queue import CropQueuePage, QueuedCrop
from lms_desktop.views.quizzes.monitor.marks import MarkEditor, describe_key
from lms_desktop.views.quizzes.monitor.paper_progress import describe_ungraded
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    ScrollPage,
    clear_layout,
    label,
    make_splitter,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.fields import DropDown

TITLE_CHARACTERS: Final = 40


class WrittenAnswersPage(CropQueuePage[ResponseMark]):
    """The page for grading a class's handwritten answers, one question at a time.

    It also lists questions whose page is missing from the scans, because only a grader can score those.
    """

    shortcut_help = (
        (N_("Enter"), N_("Save and go to the next answer to grade")),
        (N_("Shift+Enter"), N_("Go back to the previous answer")),
    )

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context, route, "written", _("No written answers are left to grade"))
        self.editor: MarkEditor | None = None
        self._shown_key: tuple[QuizItem, ItemPrompt] | None = None
        self._questions = DropDown("written.question", _("Question"))
        self._questions.elide_to(TITLE_CHARACTERS)
        self._questions.activated.connect(self._open_question)
        self._key = vbox()
        self._notes = vbox()
        self._marking = vbox()
        answer = wrap_layout(vbox(self.student, self.scroll_area, self._notes, stretch=1))
        key = wrap_layout(vbox(self._questions, ScrollPage(Card(self._key), None, padding=0), stretch=1))
        splitter = make_splitter("written.split", _("Answer and key"), answer, key, sizes=[880, 420], gap=12)
        hint = _("Type the points and press Enter. Shift+Enter goes back.")
        self.set_body(_("Grade by question"), wrap_layout(vbox(splitter, self._marking, stretch=0)), hint)

    def list_crops(self, questions: Sequence[ScriptQuestion]) -> list[QueuedCrop[ResponseMark]]:
        return [
            QueuedCrop(
                (question.row.student, question.answer.response, question.answer.origin.pages),
                question,
                question.answer.regions,
                self.results.mark(question.attempt.source, question.answer.response),
                question.scored.points is None,
            )
            for question in questions
            if question.is_graded_by_hand
        ]

    def show_crop(self, crop: QueuedCrop[ResponseMark]) -> None:
        question = crop.question
        answer = question.answer
        number = _("Question {number}").format(number=answer.number)
        self.student.set_full_text(f"{question.row.name}  ·  {number}")
        self._show_key(self.results.key.items[answer.prompt.item], answer.prompt)
        self._show_notes(question)
        clear_layout(self._marking)
        earlier = self.results.earlier_mark(question.attempt.source, answer.response)
        save = partial(self._save_mark, crop)
        self.editor = MarkEditor(answer.number, question.scored, crop.value, save, earlier)
        self.editor.show_messages_above()
        self._marking.addWidget(self.editor)
        self.editor.show()
        self.editor.points.setFocus()
        self.editor.points.selectAll()

    def _show_key(self, item: QuizItem, prompt: ItemPrompt) -> None:
        if (item, prompt) == self._shown_key:
            return
        self._shown_key = item, prompt
        clear_layout(self._key)
        text = BLANK_MARKER.sub(lambda blank: f"({blank[1]})", item.text)
        self._key.addWidget(ItemText("written.text", text, item.images))
        if key := describe_key(item, prompt, self.results.quiz.locale):
            self._key.addWidget(ItemText("written.key", key, item.images))

    def _show_notes(self, question: ScriptQuestion) -> None:
        clear_layout(self._notes)
        answer = question.answer
        if answer.bubbles:
            self._notes.addWidget(label(describe_readings(answer), wrap=True))
        if question.script.missing and answer.regions:
            text = _("This script lacks a page. The answer may have continued there.")
            self._notes.addWidget(Banner(text, "warning"))
        if count := sum(page.printed is None for page in question.script.pages):
            text = ngettext(
                "This script has {n} extra page. Choose Whole page, and scroll down to read it.",
                "This script has {n} extra pages. Choose Whole page, and scroll down to read them.",
                count,
            )
            self._notes.addWidget(Banner(text.format(n=count), "warning"))
        # The scan reader does not detect whether anyone wrote on those pages.
        if any(page.printed and not page.printed.has_answer_spaces for page in question.script.pages):
            text = _(
                "This script has a page without answer spaces, such as “Extra room”. "
                "Choose Whole page, and scroll down to check it for writing."
            )
            self._notes.addWidget(Banner(text))

    def show_progress(self) -> None:
        titles = {_item(crop): self.results.key.items[_item(crop)].title for crop in self.crops}
        left = Counter(_item(crop) for crop in self.crops if crop.is_open)
        self.remaining.setText(describe_ungraded(left.total()))
        if self._questions.view().isVisible():
            return
        self._questions.clear()
        for item, title in titles.items():
            text = _("{count} to grade: {question}").format(count=left[item], question=title)
            self._questions.addItem(text if left[item] else title, item)
        if self.current:
            self._questions.setCurrentIndex(self._questions.findData(_item(self.current)))

    def _open_question(self) -> None:
        item = self._questions.currentData()
        indexes = [index for index, crop in enumerate(self.crops) if _item(crop) == item]
        if indexes:
            self.move_to(next((index for index in indexes if self.crops[index].is_open), indexes[0]))
        self.show_progress()

    def _save_mark(self, crop: QueuedCrop[ResponseMark], mark: ResponseMark) -> None:
        question = crop.question
        is_open = mark.points is None and bool(question.answer.prompt.points)
        save = partial(self.scoring.scorer.save_mark, question.attempt, question.answer.response, mark)
        self.record(replace(crop, value=mark, is_open=is_open), save)

    def focusInEvent(self, event: QFocusEvent) -> None:
        super().focusInEvent(event)
        if self.editor is not None and self.current is not None:
            self.editor.points.setFocus()

    def prepare_to_move(self) -> bool:
        return self.editor is None or self.editor.flush()

    def submit(self) -> None:
        if self.prepare_to_move():
            self.advance()


def _item(crop: QueuedCrop[ResponseMark]) -> int:
    return crop.question.answer.prompt.item
