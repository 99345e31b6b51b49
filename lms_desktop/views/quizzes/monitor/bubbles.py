"""Lets staff enter which bubbles a student filled in on a scanned multiple-choice test."""

from collections.abc import Awaitable, Callable, Collection, Sequence
from typing import Final

from PySide6.QtCore import Qt
from PySide6.QtGui import QKeyEvent
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.items import option_letter
from lms_desktop.assessment.paper.responses import AnswerState, BubbleDecision, BubbleField, PaperAnswer
from lms_desktop.assessment.prompts import AnswerField
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.client.grading.quizzes.script_questions import ScriptQuestion
from lms_desktop.i18n import _
from lms_desktop.views.paper.images import ScanImages
from lms_desktop.views.quizzes.monitor.crops import CropView
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import label, vbox
from lms_desktop.views.widgets.dialogs import Dialog, check_box
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.screen_reader import announce

_DIGITS: Final = "123456789"


def name_field(fields: Sequence[AnswerField], index: int) -> str:
    """Return the name of one field of a question, or "" if it has no others."""
    if len(fields) == 1:
        return ""
    return item_plain_text(fields[index].label) or _("Blank {number}").format(number=index + 1)


def describe_readings(answer: PaperAnswer) -> str:
    """Describe which bubbles count as filled in, and who decided that, with one line per answer field."""
    lines = (
        (name_field(answer.prompt.fields, field.group.field), _describe_reading(field))
        for field in answer.bubbles
    )
    return "\n".join("  ·  ".join(filter(None, parts)) for parts in lines)


def _describe_reading(field: BubbleField) -> str:
    if field.marked is None:
        return _("Unclear mark")
    letters = ", ".join(map(option_letter, field.marked)) or _("No answer")
    text = _("Checked by staff: {letters}") if field.state is AnswerState.DECIDED else _("Read as: {letters}")
    return text.format(letters=letters)


class BubbleChooser(QWidget):
    """A check box for each printed letter, and one for no answer. It knows nothing of the answer key."""

    def __init__(self, name: str, field: BubbleField, marked: Collection[int] | None) -> None:
        super().__init__()
        self._is_single = field.group.is_single
        letters = [option_letter(position) for position in range(len(field.group.options))]
        self._boxes = [check_box(f"{name}.{letter}", letter) for letter in letters]
        self._blank = check_box(f"{name}.blank", _("No answer"))
        self._positions = {letter: position for position, letter in enumerate(letters)}
        self._positions |= {digit: position for position, digit in enumerate(_DIGITS[: len(letters)])}
        self._note = label("", "muted")
        for box in self._boxes:
            box.clicked.connect(lambda: self._choose(self._checked() or None))
        self._blank.clicked.connect(lambda is_checked: self._choose(() if is_checked else None))
        self.setLayout(vbox(FlowLayout(*self._boxes, self._blank, align_left=True), self._note, gap=4))
        self._choose(marked)

    @property
    def marked(self) -> tuple[int, ...] | None:
        """The positions of the chosen bubbles. Empty for "no answer", and None while nothing is chosen."""
        return () if self._blank.isChecked() else self._checked() or None

    def press(self, event: QKeyEvent) -> bool:
        """Handle a key that toggles a bubble (its letter or number) or means no answer (0).

        Returns False for any other key.
        """
        text = event.text().upper()
        if text == "0":
            self._choose(())
        elif text in self._positions:
            adds = text.isalpha() and bool(event.modifiers() & Qt.KeyboardModifier.ShiftModifier)
            others = set(self._checked()) if adds or not self._is_single else set()
            self._choose(others ^ {self._positions[text]} or None)
        else:
            return False
        announce(self, ", ".join(box.text() for box in (*self._boxes, self._blank) if box.isChecked()))
        return True

    def keyPressEvent(self, event: QKeyEvent) -> None:
        if not self.press(event):
            super().keyPressEvent(event)

    def _checked(self) -> tuple[int, ...]:
        return tuple(position for position, box in enumerate(self._boxes) if box.isChecked())

    def _choose(self, marked: Collection[int] | None) -> None:
        for position, box in enumerate(self._boxes):
            box.setChecked(position in (marked or ()))
        self._blank.setChecked(marked is not None and not marked)
        note = "" if self._is_single else _("Several may be marked.")
        if self._is_single and len(marked or ()) > 1:
            note = _("More than one answer earns no points.")
        self._note.setText(note)


class ReadingDialog(Dialog):
    """Corrects what was read from the bubbles of one question."""

    def __init__(
        self,
        page: Page,
        images: ScanImages,
        question: ScriptQuestion,
        save: Callable[[BubbleDecision], Awaitable[object]],
    ) -> None:
        answer = question.answer
        title = _("Marks in question {number}").format(number=answer.number)
        super().__init__(page, "reading", title, _("Save"), page.messages, width=760)
        self.add(label(_("Choose the letters that the student marked."), wrap=True))
        choosers = []
        for field in answer.bubbles:
            index = field.group.field
            crop = CropView(f"reading.{index}.crop", images, max_zoom=1)
            crop.show_regions(question.script, field.regions)
            choosers.append(BubbleChooser(f"reading.{index}", field, field.marked))
            if name := name_field(answer.prompt.fields, index):
                self.add(label(name, "strong", wrap=True))
            self.add(crop, choosers[-1])

        async def save_changes() -> None:
            for field, chooser in zip(answer.bubbles, choosers, strict=True):
                marked = chooser.marked
                if marked is not None and marked != field.marked:
                    await save(field.decide(marked))

        self.on_submit = save_changes
