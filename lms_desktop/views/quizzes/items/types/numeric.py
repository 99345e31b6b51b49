"""Numeric answers, with a line that shows how the input was read."""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial

from msgspec.structs import replace
from PySide6.QtWidgets import QLabel, QSizePolicy

from lms_desktop.assessment.numbers import format_number, normalise_unit
from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH
from lms_desktop.assessment.readings import read_input, with_separator_notes
from lms_desktop.assessment.types.base import FULL_CREDIT, InvalidItemError
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer, NumericUnit, exact_number
from lms_desktop.i18n import N_, _, decimal_separator
from lms_desktop.locales import Locale
from lms_desktop.views.quizzes.items.answer_widget import AnswerWidget, TextInput
from lms_desktop.views.quizzes.items.body_editor import (
    BodyEditor,
    ChoiceInput,
    CreditInput,
    EditorColumn,
    NumberKeyInput,
    RowsEditor,
    credit_columns,
)
from lms_desktop.views.quizzes.items.types.short_answer import ShortAnswerWidget
from lms_desktop.views.widgets.common import hbox, label, restyle, wrap_layout
from lms_desktop.views.widgets.dialogs import form_field

_UNIT_TITLES = {"none": N_("No unit"), "optional": N_("Optional"), "required": N_("Required")}
_PERCENT_TITLES = {
    "review": N_("Needs review"),
    "number": N_("Read 50% as 50"),
    "hundredths": N_("Read 50% as 0.5"),
}
_FORM_TITLES = {
    "simplified": N_("Simplified: 3.5 or 7/2, but not 14/4"),
    "decimal": N_("No fractions: 3.5 or 3.5e6"),
    "digits": N_("No fractions or powers of ten: 3.5"),
    "any": N_("Any form, even 56/7 for 8"),
}


def reading_label(owner: AnswerWidget, index: int, caption: str = "") -> QLabel:
    """Create a label that shows, as the student types, how the input `owner.inputs[index]` is interpreted."""
    reading = label("", "muted", wrap=True)
    edit = owner.inputs[index]
    reading.setObjectName(f"{edit.objectName()}.reading")

    def update(is_marked: bool = False) -> None:
        text, is_unreadable = read_input(edit.value(), owner.prompt.fields[index], owner.number_locale)
        if is_unreadable and is_marked:  # by staff, or by a corrected key
            reading.clear()
            edit.setAccessibleDescription("")
            return
        reading.setText(f"{caption}: {text}" if caption else text)
        restyle(reading, tone="danger" if is_unreadable else "")
        edit.setAccessibleDescription(text)

    edit.changed.connect(lambda _text: update())
    owner.marked.connect(update)
    update()
    return reading


class NumericWidget(ShortAnswerWidget):
    def build(self) -> None:
        super().build()
        self.body.addWidget(reading_label(self, 0))


class _AnswerRows(RowsEditor):
    """Edits the accepted numeric answers. Each tolerance is edited as its `NumericAnswer.tolerance_text`."""

    def __init__(self, prefix: str, tolerance_title: str, locale: Locale) -> None:
        number = partial(NumberKeyInput, locale=locale)
        columns = (
            EditorColumn("value", _("Answer"), number, 1),
            EditorColumn("tolerance", tolerance_title, number, 1),
            *credit_columns(),
        )
        super().__init__(prefix, columns, NumericAnswer(""), _("Add answer"))

    def value(self) -> tuple[NumericAnswer, ...]:
        return tuple(row.with_tolerance(row.tolerance) for row in super().value())

    def set_value(self, records: Sequence[NumericAnswer]) -> None:
        super().set_value([replace(answer, tolerance=answer.tolerance_text) for answer in records])


class _UnitRows(RowsEditor):
    """Each row has the spellings of one unit, separated by commas."""

    def __init__(self, prefix: str, locale: Locale) -> None:
        columns = (
            EditorColumn("name", _("Accepted spellings, such as m, metres"), TextInput),
            EditorColumn(
                "multiplier", _("Multiplier (m: 1, cm: 100)"), partial(NumberKeyInput, locale=locale), 1
            ),
        )
        super().__init__(prefix, columns, NumericUnit(""), _("Add unit"))

    def value(self) -> tuple[NumericUnit, ...]:
        """Return one unit for each spelling. Blank input gives a nameless unit, which fails validation."""
        units = []
        for row in super().value():
            names = [
                name.strip() for name in re.split("[,\N{ARABIC COMMA}]", row.name) if normalise_unit(name)
            ]
            units += [NumericUnit(name, row.multiplier) for name in names or [""]]
        return tuple(units) or (NumericUnit(""),)

    def set_value(self, records: Sequence[NumericUnit]) -> None:
        rows: list[NumericUnit] = []
        for unit in records:
            joined = f"{rows[-1].name}, {unit.name}" if rows else ""
            if rows and rows[-1].multiplier == unit.multiplier and len(joined) <= MAX_ANSWER_LENGTH:
                rows[-1] = replace(unit, name=joined)
            else:
                rows.append(unit)
        super().set_value(rows)


class NumericEditor(BodyEditor):
    def build(self) -> None:
        body: Numeric = self.original
        title = _("Tolerance (0.5 or 1%)")
        self.bind("answers", _AnswerRows(f"{self.prefix}.answers", title, self.number_locale))
        self._ranges = label("", "small", wrap=True)
        self.layout().addWidget(self._ranges)
        title = _("Required form")
        self.bind("form", ChoiceInput(f"{self.prefix}.form", title, _FORM_TITLES), title)

        self._unit = self._drop_down("unit", _("Unit"), _UNIT_TITLES, _unit_choice(body))
        self._unit_penalty = CreditInput(
            f"{self.prefix}.unit_penalty", _("Penalty without it"), negative=False
        )
        self._unit_penalty.removeItem(self._unit_penalty.findData(0))
        self._unit_penalty.set_value(body.unit_penalty or FULL_CREDIT)
        self._units = _UnitRows(f"{self.prefix}.units", self.number_locale)
        self._units.set_value(body.units)
        self._percent = self._drop_down("percent", _("Percent sign"), _PERCENT_TITLES, _percent_choice(body))
        self._figures = TextInput(f"{self.prefix}.significant_figures", _("Significant figures"))
        self._figures.setMaxLength(4)
        self._figures.setPlaceholderText(_("Any"))
        self._figures.set_value("" if body.significant_figures is None else str(body.significant_figures))
        self._figures_penalty = CreditInput(
            f"{self.prefix}.figures_penalty", _("Penalty for more or fewer"), negative=False
        )
        self._figures_penalty.set_value(body.figures_penalty)

        fields = (self._percent, self._figures, self._figures_penalty, self._unit, self._unit_penalty)
        row = hbox(*(form_field(field.accessibleName(), field) for field in fields), None, gap=12)
        self.layout().addWidget(wrap_layout(row))
        self.layout().addWidget(self._units)
        self.layout().addWidget(
            label(
                _("Students are warned of any other text after the number. It needs review."),
                "small",
                wrap=True,
            )
        )
        self._figures.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Fixed)
        for field in (*fields, self._units):
            field.changed.connect(self.on_edit)
        self.on_edit()

    def _drop_down(self, name: str, title: str, titles: Mapping[str, str], choice: str) -> ChoiceInput:
        field = ChoiceInput(f"{self.prefix}.{name}", title, titles)
        field.set_value(choice)
        return field

    def lock_prompt(self) -> None:
        """Restrict the editor to corrections of a published answer key.

        Staff can accept more spellings of a unit, but cannot change the form or the significant figures, or
        start to require a unit.
        """
        if "form" in self._inputs:
            self._inputs["form"].setEnabled(False)
        self._figures.setEnabled(False)
        if self._unit.value() != "required":
            self._unit.removeItem(self._unit.findData("required"))

    def value(self) -> Numeric:
        unit = self._unit.value()
        figures = _read_figures(self._figures.value())
        return replace(
            super().value(),
            units=() if unit == "none" else self._units.value(),
            unit_penalty=self._unit_penalty.value() if unit == "required" else 0,
            is_percentage=self._percent.value() == "number",
            percent_is_hundredths=self._percent.value() == "hundredths",
            significant_figures=figures,
            figures_penalty=FULL_CREDIT if figures is None else self._figures_penalty.value(),
        )

    def on_edit(self, *_args: object) -> None:
        body = self.value()
        locale = self.number_locale
        separator = locale.decimal if locale.tag else decimal_separator()
        ranges = []
        for answer in body.answers:
            with suppress(InvalidItemError):
                numbers = (
                    format_number(number, 15) for number in (exact_number(answer.value), answer.margin)
                )
                ranges.append(" ± ".join(numbers).replace(".", separator))
        reading = _("Read as {number}").format(number="; ".join(ranges))
        typed = ";".join(field.text() for field in self.findChildren(NumberKeyInput))
        self._ranges.setText(with_separator_notes(reading, typed, locale) if ranges else "")
        self._units.setVisible(bool(body.units))
        self._unit_penalty.parentWidget().setVisible(bool(body.unit_penalty))
        self._figures_penalty.parentWidget().setVisible(body.significant_figures is not None)
        super().on_edit()


def _unit_choice(body: Numeric) -> str:
    if not body.units:
        return "none"
    return "required" if body.unit_penalty else "optional"


def _percent_choice(body: Numeric) -> str:
    if body.is_percentage:
        return "number"
    return "hundredths" if body.percent_is_hundredths else "review"


def _read_figures(text: str) -> int | None:
    """Return None if nothing is entered, and 0, which fails validation, for anything but a whole number."""
    if not text.strip():
        return None
    return int(text) if text.strip().isdecimal() else 0
