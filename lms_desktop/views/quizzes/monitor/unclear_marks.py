"""The queue of bubbles that could not be read with confidence."""

from collections.abc import Sequence
from dataclasses import replace

from PySide6.QtCore import Qt
from PySide6.QtGui import QKeyEvent

from lms_desktop.client.grading.script_questions import ScriptQuestion
from lms_desktop.i18n import N_, _
from lms_desktop.views.quizzes.monitor.bubbles import BubbleChooser, name_field
from lms_desktop.views.quizzes.monitor.crop_queue import CropQueuePage, QueuedCrop
from lms_desktop.views.quizzes.monitor.paper_progress import describe_unclear
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.widgets.common import Card, button, clear_layout, label, shortcut, vbox, wrap_layout

_Marked = tuple[int, ...] | None


class UnclearMarksPage(CropQueuePage[_Marked]):
    """Asks staff which bubbles a student filled in, wherever the scan could not be read with confidence.

    It shows neither the correct answer nor the software's guess, so that neither sways the decision.
    """

    shortcut_help = (
        (N_("A to Z, 1 to 9"), N_("Choose the marked letter")),
        (N_("Shift+letter"), N_("Add a second letter")),
        ("0", N_("No answer")),
        (N_("Enter"), N_("Save and continue")),
        (N_("Backspace"), N_("Go back to the previous mark")),
    )

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context, route, "unclear", _("No unclear marks are left"))
        self.chooser: BubbleChooser | None = None
        self._choices = vbox()
        question = Card(label(_("Which letters did the student mark?"), "strong"), self._choices, padding=12)
        body = wrap_layout(vbox(self.student, self.scroll_area, question, stretch=1))
        hint = _("Type the letter, or 0 for no answer, and press Enter. Backspace goes back.")
        self.set_body(_("Unclear marks"), body, hint)
        written = Route("written_answers", route.key, _("Grade by question"))
        self._grade = button(written.title, "unclear.written_answers", kind="primary")
        self._grade.clicked.connect(lambda: context.navigate(written))
        self.done_actions.addWidget(self._grade)
        shortcut(self, "Ctrl+Z", lambda: self.step(-1))

    def show_next_step(self, questions: Sequence[ScriptQuestion]) -> None:
        self._grade.setVisible(any(question.awaits_points for question in questions))

    def list_crops(self, questions: Sequence[ScriptQuestion]) -> list[QueuedCrop[_Marked]]:
        """Return the unclear answers, and those decided since the page opened, so the user can go back."""
        listed = {crop.key for crop in self.crops}
        crops = []
        for question in questions:
            unclear = question.unclear
            for index, field in enumerate(question.answer.bubbles):
                key = question.row.student, field.group, field.regions
                is_open = field in unclear
                if is_open or key in listed:
                    crops.append(QueuedCrop(key, question, field.regions, field.marked, is_open, index))
        return crops

    def show_crop(self, crop: QueuedCrop[_Marked]) -> None:
        answer = crop.question.answer
        field = answer.bubbles[crop.field]
        number = _("Question {number}").format(number=answer.number)
        parts = crop.question.row.name, number, name_field(answer.prompt.fields, field.group.field)
        self.student.set_full_text("  ·  ".join(filter(None, parts)))
        self.setFocus()
        clear_layout(self._choices)
        self.chooser = BubbleChooser("unclear.choice", field, crop.value)
        self._choices.addWidget(self.chooser)

    def show_progress(self) -> None:
        self.remaining.setText(describe_unclear(sum(crop.is_open for crop in self.crops)))

    def submit(self) -> None:
        crop = self.current
        assert crop is not None
        assert self.chooser is not None
        marked = self.chooser.marked
        if marked is None:
            self.messages.info(_("Choose a letter or No answer first."))
            return
        if marked != crop.value:
            student = crop.question.row.student
            decision = crop.question.answer.bubbles[crop.field].decide(marked)
            decided = replace(crop, value=marked, is_open=False)
            self.record(decided, lambda: self.scoring.scorer.save_decision(student, decision))
        self.advance()

    def keyPressEvent(self, event: QKeyEvent) -> None:
        if event.key() == Qt.Key.Key_Backspace:
            self.step(-1)
        elif not (self.current and self.chooser and self.chooser.press(event)):
            super().keyPressEvent(event)
