"""Numeric answers, with a line that shows how the input was read."""

from contextlib import suppress

from PySide6.QtWidgets import QLabel

from lms_desktop.assessment.numbers import format_number
from lms_desktop.assessment.readings import read_input
from lms_desktop.assessment.types.base import InvalidItemError
from lms_desktop.assessment.types.numeric import NumericAnswer, NumericUnit, exact_number
from lms_desktop.i18n import _, decimal_separator
from lms_desktop.views.quizzes.items.answer_widget import AnswerWidget, TextInput
from lms_desktop.views.quizzes.items.body_editor import (
    BodyEditor,
    CreditInput,
    EditorColumn,
    RowsEditor,
    credit_columns,
)
from lms_desktop.views.quizzes.items.types.short_answer import ShortAnswerWidget
from lms_desktop.views.widgets.common import label, restyle


def reading_label(owner: AnswerWidget, index: int, caption: str = "") -> QLabel:
    """Create a label that follows the owner's number or expression at `index`."""
    reading, edit = label("", "muted", wrap=True), owner.inputs[index]
    reading.setObjectName(f"{edit.objectName()}.reading")

    def update() -> None:
        text, is_unreadable = read_input(edit.value(), owner.prompt.fields[index], owner.decimal_comma)
        reading.setText(f"{caption}: {text}" if caption else text)
        restyle(reading, tone="danger" if is_unreadable else "")
        edit.setAccessibleDescription(text)

    edit.changed.connect(update)
    update()
    return reading


class NumericWidget(ShortAnswerWidget):
    def build(self) -> None:
        super().build()
        self.body.addWidget(reading_label(self, 0))


class NumericEditor(BodyEditor):
    PROMPT_ATTRIBUTES = ("is_percentage",)

    def build(self) -> None:
        columns = (
            EditorColumn("value", _("Answer"), TextInput, 1),
            EditorColumn("tolerance", _("Tolerance (±)"), TextInput, 1),
            *credit_columns(),
        )
        self.bind(
            "answers", RowsEditor(f"{self.prefix}.answers", columns, NumericAnswer(""), _("Add answer"))
        )
        self._ranges = label("", "small", wrap=True)
        self.layout().addWidget(self._ranges)
        self.bind_flag("is_percentage", _("Always read 50% as 50, not as 0.5"))
        units = (
            EditorColumn("name", _("Unit"), TextInput),
            EditorColumn("multiplier", _("Multiplier (m: 1, cm: 100)"), TextInput),
        )
        self.bind("units", RowsEditor(f"{self.prefix}.units", units, NumericUnit(""), _("Add unit"), 0))
        title = _("Penalty for a missing or wrong unit")
        self._penalty = CreditInput(f"{self.prefix}.unit_penalty", title, negative=False)
        self.bind(
            "unit_penalty",
            self._penalty,
            title,
            _("With no penalty the unit is optional, but a wrong one earns nothing."),
        )
        self.on_edit()

    def on_edit(self, *_args: object) -> None:
        body, ranges = self.value(), []
        for answer in body.answers:
            with suppress(InvalidItemError):
                numbers = (format_number(exact_number(text), 15) for text in (answer.value, answer.tolerance))
                ranges.append(" ± ".join(numbers).replace(".", decimal_separator()))
        self._ranges.setText(_("Read as {number}").format(number="; ".join(ranges)) if ranges else "")
        self._penalty.parentWidget().setVisible(bool(body.units))
        super().on_edit()
