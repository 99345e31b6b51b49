"""The queue of bubbles that could not be read with confidence."""

from collections import defaultdict
from collections.abc import Hashable, Sequence
from dataclasses import replace

from PySide6.QtCore import Qt
from PySide6.QtGui import QKeyEvent

from lms_desktop.assessment.paper.responses import BubbleField, PageRegion
from lms_desktop.client.grading.quizzes.script_questions import ScriptQuestion
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.views.quizzes.monitor.bubbles import BubbleChooser, name_field
from lms_desktop.views.quizzes.monitor.crop_queue import CropQueuePage, QueuedCrop
from lms_desktop.views.quizzes.monitor.paper_progress import describe_unclear
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.widgets.common import (
    Card,
    button,
    clear_layout,
    hbox,
    label,
    shortcut,
    vbox,
    wrap_layout,
)

_Marked = tuple[int, ...] | None


class UnclearMarksPage(CropQueuePage[_Marked]):
    """Asks staff which bubbles a student filled in, wherever the scan could not be read with confidence.

    It shows neither the correct answer nor the software's guess, so that neither sways the decision. Answers
    that look blank come last, and those of one script are confirmed together.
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
        self._listed: set[Hashable] = set()
        self._one_by_one: set[int] = set()  # the students whose blanks are not shown together
        self._prompt = label("", "strong", wrap=True)
        question = Card(self._prompt, self._choices, padding=12)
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
        crops = []
        blanks: dict[int, list[QueuedCrop[_Marked]]] = defaultdict(list)
        for question in questions:
            student = question.row.student
            unclear = question.unclear
            for index, field in enumerate(question.answer.bubbles):
                key = _field_key(student, field)
                is_open = field in unclear
                if not is_open and key not in self._listed:
                    continue
                self._listed.add(key)
                crop = QueuedCrop(key, question, field.regions, field.marked, is_open, index)
                if field.looks_blank or student in self._one_by_one:
                    blanks[student].append(crop)
                else:
                    crops.append(crop)
        for student, own in blanks.items():
            own.sort(key=lambda crop: crop.question.answer.number)
            crops += own if student in self._one_by_one else [_join_blanks(own)]
        return crops

    def show_crop(self, crop: QueuedCrop[_Marked]) -> None:
        self.setFocus()
        clear_layout(self._choices)
        if crop.blanks:
            self._show_blanks(crop)
            return
        answer = crop.question.answer
        field = answer.bubbles[crop.field]
        number = _("Question {number}").format(number=answer.number)
        parts = crop.question.row.name, number, name_field(answer.prompt.fields, field.group.field)
        self.student.set_full_text("  ·  ".join(filter(None, parts)))
        self._prompt.setText(_("Which letters did the student mark?"))
        self.chooser = BubbleChooser("unclear.choice", field, crop.value)
        self._choices.addWidget(self.chooser)

    def _show_blanks(self, crop: QueuedCrop[_Marked]) -> None:
        self.chooser = None
        numbers = sorted({field.group.question for field in crop.blanks})
        title = ngettext("Question {numbers}", "Questions {numbers}", len(numbers))
        questions = title.format(numbers=", ".join(map(str, numbers)))
        self.student.set_full_text(f"{crop.question.row.name}  ·  {questions}")
        prompt = ngettext(
            "{n} answer looks blank. Press Enter to confirm it.",
            "{n} answers look blank. Press Enter to confirm them all.",
            len(crop.blanks),
        )
        self._prompt.setText(prompt.format(n=len(crop.blanks)))
        advice = _("Look for underlined answers, and compare with the paper: a scan can lose a faint mark.")
        separate = button(_("Check &one by one"), "unclear.one_by_one", on_click=self._separate_blanks)
        self._choices.addLayout(hbox(label(advice, wrap=True), separate, stretch=0))

    def _separate_blanks(self) -> None:
        """Replace the current script's blanks with a crop for each, and go to the first of them."""
        crop = self.current
        assert crop is not None
        student = crop.question.row.student
        self._one_by_one.add(student)
        self.relist()
        keys = [other.key for other in self.crops]
        self.move_to(keys.index(_field_key(student, crop.blanks[0])))

    def _confirm_blanks(self, crop: QueuedCrop[_Marked]) -> None:
        async def save() -> None:
            for field in crop.blanks:
                if field.marked is None:
                    await self.scoring.scorer.save_decision(crop.question.attempt, field.decide(()))

        if crop.is_open:
            self.record(replace(crop, is_open=False), save)
        self.advance()

    def show_progress(self) -> None:
        fields = sum(len(crop.blanks) or 1 for crop in self.crops if crop.is_open)
        self.remaining.setText(describe_unclear(fields))

    def submit(self) -> None:
        crop = self.current
        assert crop is not None
        if crop.blanks:
            self._confirm_blanks(crop)
            return
        assert self.chooser is not None
        marked = self.chooser.marked
        if marked is None:
            self.messages.info(_("Choose a letter or No answer first."))
            return
        if marked != crop.value:
            decision = crop.question.answer.bubbles[crop.field].decide(marked)
            decided = replace(crop, value=marked, is_open=False)
            self.record(decided, lambda: self.scoring.scorer.save_decision(crop.question.attempt, decision))
        self.advance()

    def keyPressEvent(self, event: QKeyEvent) -> None:
        if event.key() == Qt.Key.Key_Backspace:
            self.step(-1)
        elif self.current and self.current.blanks and _is_choice(event):
            # The user has seen a mark, so the Enter that follows must not confirm the blanks.
            is_only_blank = len(self.current.blanks) == 1
            self._separate_blanks()
            if is_only_blank and self.chooser:
                self.chooser.press(event)
        elif not (self.current and self.chooser and self.chooser.press(event)):
            super().keyPressEvent(event)


def _field_key(student: int, field: BubbleField) -> Hashable:
    return student, field.group, field.regions


def _is_choice(event: QKeyEvent) -> bool:
    """Return whether a key could be the letter or number of a bubble."""
    return event.text().isalnum() and event.text() != "0"


def _join_blanks(crops: Sequence[QueuedCrop[_Marked]]) -> QueuedCrop[_Marked]:
    """Return one crop that shows all these blank fields of a script."""
    regions = list(dict.fromkeys(region for crop in crops for region in crop.regions))
    if len(crops) > 1:  # A single blank is shown with a margin, which has its question.
        layouts = {page.id: page.printed for page in crops[0].question.script.pages if page.printed}
        regions = [
            PageRegion(region.page, layouts[region.page].with_question(region.box)) for region in regions
        ]
    return QueuedCrop(
        key=tuple(crop.key for crop in crops),
        question=crops[0].question,
        regions=regions,
        value=None,
        is_open=any(crop.is_open for crop in crops),
        blanks=tuple(crop.question.answer.bubbles[crop.field] for crop in crops),
    )
