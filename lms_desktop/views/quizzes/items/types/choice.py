"""Multiple choice, multiple answers and true/false."""

from collections.abc import Callable, Sequence
from typing import Any

from PySide6.QtCore import Qt, Signal
from PySide6.QtWidgets import QAbstractButton, QButtonGroup, QCheckBox, QRadioButton, QWidget

from lms_desktop.assessment.items import option_text
from lms_desktop.assessment.prompts import AnswerField
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.multiple_choice import MultipleChoice, balanced_credits
from lms_desktop.i18n import _
from lms_desktop.views.quizzes.items.answer_widget import AnswerWidget
from lms_desktop.views.quizzes.items.body_editor import (
    BodyEditor,
    EditorColumn,
    FlagInput,
    RowsEditor,
    credit_columns,
)
from lms_desktop.views.widgets.common import button, hbox, label, named, vbox


class OptionButtons(QWidget):
    """Radio buttons or check boxes with rich text labels. Arrow keys move and Space selects."""

    changed = Signal()

    def __init__(self, owner: AnswerWidget, field: AnswerField) -> None:
        super().__init__()
        self._is_single = field.kind != MultipleChoice.kind()
        self._group = QButtonGroup(self, exclusive=self._is_single)
        self._boxes: dict[int, QAbstractButton] = {}
        layout = vbox(
            label(_("Select one:") if self._is_single else _("Select all that apply:"), "muted"), gap=4
        )
        self.setLayout(layout)
        for option, _text in field.displayed_options:
            text = owner.rich_text(f"label.{option}", option_text(field, option))
            text.setFocusPolicy(Qt.FocusPolicy.NoFocus)
            box = named(
                QRadioButton() if self._is_single else QCheckBox(), f"{owner.prefix}.option.{option}", ""
            )
            box.setAccessibleName(text.accessibleName())
            text.clicked.connect(box.click)
            text.clicked.connect(box.setFocus)
            box.toggled.connect(self._on_toggled)
            self._boxes[option] = box
            if self._is_single:  # Tab skips the other members of a group
                self._group.addButton(box)
            layout.addLayout(hbox(box, vbox(text, margins=(0, 5, 0, 3)), gap=4, stretch=1))
        self._clear = button(
            _("Clear my choice"), f"{owner.prefix}.clear", kind="link", on_click=self._on_clear
        )
        layout.addLayout(hbox(self._clear, None))
        self._clear.setVisible(self._is_single)

    def _on_toggled(self, checked: bool) -> None:
        if checked or not self._group.exclusive():
            self.changed.emit()

    def _on_clear(self) -> None:
        self.set_value("")

    def value(self) -> str:
        return ",".join(map(str, sorted(option for option, box in self._boxes.items() if box.isChecked())))

    def set_value(self, value: str) -> None:
        self._group.setExclusive(False)
        for option, box in self._boxes.items():
            box.setChecked(str(option) in value.split(","))
        self._group.setExclusive(self._is_single)

    def set_read_only(self, read_only: bool) -> None:
        self._clear.setVisible(self._is_single and not read_only)
        for box in self._boxes.values():
            box.setEnabled(not read_only)


class ChoiceWidget(AnswerWidget):
    def build(self) -> None:
        super().build()
        self.body.addWidget(self.register(OptionButtons(self, self.prompt.fields[0])))


class OptionRows(RowsEditor):
    """Edits the options of a choice question.

    Each option's share of the points is derived from the "Correct" boxes, until the author sets one by hand.
    """

    def __init__(self, prefix: str, default_credits: Callable[[list[bool]], list[int]]) -> None:
        columns = (EditorColumn("text", _("Option"), in_prompt=True), *credit_columns())
        super().__init__(f"{prefix}.options", columns, WeightedAnswer(""), _("Add option"), 4)
        self._default_credits = default_credits
        self._is_custom = False

    def set_value(self, records: Sequence[WeightedAnswer]) -> None:
        super().set_value(records)
        shares = [option.credit for option in records]
        self._is_custom = shares != self._default_credits([share > 0 for share in shares])

    @property
    def uses_advanced(self) -> bool:
        return self._is_custom or any(option.feedback for option in self.value())

    def leading_widget(self, name: str, cells: dict[str, Any]) -> QWidget:
        box = FlagInput(f"{name}.correct", _("Correct"))
        credit = cells["credit"]
        box.setChecked(credit.value() > 0)

        def on_box() -> None:
            credit.set_value(FULL_CREDIT * box.isChecked())
            self._is_custom = False
            self.on_edit()

        def on_credit() -> None:
            self._is_custom = True
            box.setChecked(credit.value() > 0)

        box.clicked.connect(on_box)
        credit.changed.connect(on_credit)
        return box

    def on_edit(self, *_args: object) -> None:
        fields = [cells["credit"] for _record, cells in self.rows if cells["text"].value()]
        if not self._is_custom:
            for field, credit in zip(
                fields, self._default_credits([field.value() > 0 for field in fields]), strict=True
            ):
                field.set_value(credit)
        super().on_edit()


class SingleChoiceEditor(BodyEditor):
    PROMPT_ATTRIBUTES = ("shuffle",)
    ADVANCED_ATTRIBUTES = ("shuffle",)

    def build(self) -> None:
        self.bind("options", OptionRows(self.prefix, lambda flags: [FULL_CREDIT * flag for flag in flags]))
        self.bind_flag("shuffle", _("Options may be shuffled"))


class MultipleChoiceEditor(BodyEditor):
    PROMPT_ATTRIBUTES = ("shuffle",)
    ADVANCED_ATTRIBUTES = ("shuffle",)

    def build(self) -> None:
        self.bind("options", OptionRows(self.prefix, balanced_credits))
        self.bind_flag("shuffle", _("Options may be shuffled"))
        self.bind_flag("all_or_nothing", _("No partial credit"))


class TrueFalseEditor(BodyEditor):
    ADVANCED_ATTRIBUTES = ("true_feedback", "false_feedback")

    def build(self) -> None:
        self.bind_flag("answer", _("The statement is true"))
        self.bind_text("true_feedback", _("Feedback for “True”"))
        self.bind_text("false_feedback", _("Feedback for “False”"))
