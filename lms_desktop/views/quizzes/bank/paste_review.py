"""Shows each pasted question beside its source, and lets the teacher set its key."""

from collections.abc import Sequence
from string import ascii_uppercase
from typing import Final

import msgspec
from msgspec.structs import replace
from PySide6.QtCore import Qt, Signal
from PySide6.QtGui import QKeyEvent
from PySide6.QtWidgets import QAbstractButton, QCheckBox, QLayout, QRadioButton, QWidget

from lms_desktop.assessment.items import BODY_TYPES, option_letter
from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH
from lms_desktop.i18n import _
from lms_desktop.import_export.questions.typed.items import PartSettings, TypedPart
from lms_desktop.views.quizzes.items.item_text import ItemText
from lms_desktop.views.widgets.common import (
    Banner,
    FramelessScrollArea,
    HeightForWidthWidget,
    clear_layout,
    hbox,
    label,
    named,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import form_field, line_edit
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.tables import CellCheck, Column, Table

_LETTERED: Final = "lettered"  # in place of a part's ID: the settings of every question that may have parts


class _PartsTable(Table[TypedPart]):
    """Emits `option_typed(index)` for a letter or digit, instead of searching for it."""

    option_typed = Signal(int)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        text = event.text().upper()
        index = int(text) - 1 if text.isdecimal() else ascii_uppercase.find(text)
        if not text or index < 0 or event.modifiers() & Qt.KeyboardModifier.AltModifier:
            super().keyPressEvent(event)
        elif not event.isAutoRepeat():  # A held key would answer the following questions too.
            self.option_typed.emit(index)


def _scrolling(layout: QLayout) -> QWidget:
    inner = HeightForWidthWidget()
    inner.setLayout(layout)
    area = FramelessScrollArea(inner)
    area.setWidgetResizable(True)
    return area


class PasteReview(QWidget):
    """The parts of a test. Its input, which is autosaved, is the teacher's corrections."""

    input_changed = Signal()

    def __init__(self) -> None:
        super().__init__()
        self.setObjectName("paste_questions.review")
        self.parts: Sequence[TypedPart] = ()
        self._corrections: dict[str, PartSettings] = {}
        self._boxes: list[QAbstractButton] = []
        self.table = _PartsTable(
            "paste_questions.parts",
            _("Questions"),
            [
                Column(
                    _("Question"),
                    lambda part: part.title,
                    check=CellCheck(self._is_included, self._toggle, box_only=True),
                ),
                Column(_("Answer key"), self._status, 130, tone=self._tone),
            ],
            identity=lambda part: part.id,
            sortable=False,
        )
        self.table.row_selected.connect(lambda _part: self._show_selected())
        self.table.option_typed.connect(self._type_key)
        self._lettered = DropDown("paste_questions.lettered", _("Lettered lines are"))
        self._lettered.addItem(_("Options"), "single_choice")
        self._lettered.addItem(_("Parts of a question"), "essay")
        self._lettered.setToolTip(_("This applies to every question without a key."))
        self._lettered.activated.connect(self._change_lettered)
        self._lettered_row = wrap_layout(hbox(label(_("Lettered lines are")), self._lettered, None))
        self._source = ItemText("paste_questions.source")
        self._question = vbox()
        self._origin = label("", "muted", wrap=True)
        self._kind = DropDown("paste_questions.kind", _("Type"))
        self._kind.activated.connect(self._change_kind)
        source = vbox(label(_("Source"), "muted"), self._source, None)
        question = vbox(self._kind, self._question, self._origin, None)
        layout = hbox(gap=16, margins=(0, 10, 0, 0))
        layout.addLayout(vbox(self._lettered_row, self.table, stretch=1), 4)
        layout.addWidget(_scrolling(source), 3)
        layout.addWidget(_scrolling(question), 3)
        self.setLayout(layout)
        self.set_parts(())

    def set_parts(self, parts: Sequence[TypedPart]) -> None:
        self.parts = parts
        self.table.set_rows(parts)
        lettered = next((part for part in parts if part.may_have_parts), None)
        self._lettered_row.setVisible(lettered is not None)
        if lettered:
            self._lettered.setCurrentIndex(self._lettered.findData(self._default(lettered).kind))
        if parts and self.table.selected_row() is None and not self.select_unfinished():
            self.table.select(next((part for part in parts if part.settings.is_question), parts[0]).id)
        self._show_selected()

    def settings(self, part: TypedPart) -> PartSettings:
        return self._corrections.get(part.id, self._default(part))

    def _default(self, part: TypedPart) -> PartSettings:
        return self._corrections.get(_LETTERED, part.settings) if part.may_have_parts else part.settings

    def select_unfinished(self, start: int = 0) -> TypedPart | None:
        """Select and return the first ticked row from an index that lacks its key, or has a placeholder."""
        for part in self.parts[start:]:
            settings = self.settings(part)
            if settings.needs_key or (settings.is_included and part.has_placeholder):
                self.table.select(part.id)
                return part
        return None

    def input_text(self) -> str:
        return msgspec.json.encode(self._corrections, order="deterministic").decode()

    def restore_input(self, text: str) -> None:
        self._corrections = msgspec.json.decode(text, type=dict[str, PartSettings])
        self.set_parts(self.parts)

    def _status(self, part: TypedPart) -> str:
        settings = self.settings(part)
        if settings.kind == "answer_list":
            return _("Answer list")
        if not settings.is_included:
            return _("Not used")
        if part.has_placeholder:
            return _("Incomplete")
        if settings.needs_key:
            return _("No key")
        key = {"essay": _("Essay"), "unused": _("Text"), "short_answer": _("Short answer")}.get(
            settings.kind, ", ".join(map(option_letter, sorted(settings.key)))
        )
        return _("{key} (check)").format(key=key) if part.notes else key

    def _tone(self, part: TypedPart) -> str:
        settings = self.settings(part)
        if not settings.is_included:
            return ""
        if settings.needs_key or part.has_placeholder:
            return "danger"
        return "warning" if part.notes else "success"

    def _is_included(self, part: TypedPart) -> bool | None:
        return None if part.settings.kind == "answer_list" else self.settings(part).is_included

    def _toggle(self, part: TypedPart) -> None:
        self._correct(part, is_included=not self.settings(part).is_included)

    def _correct(self, part: TypedPart, **changes: object) -> None:
        self._corrections[part.id] = replace(self.settings(part), **changes)
        self.table.update_rows([part])
        if part == self.table.selected_row():
            self._show_key(part)
        self.input_changed.emit()

    def _change_lettered(self) -> None:
        kind = self._lettered.currentData()
        self._corrections[_LETTERED] = PartSettings(kind)
        for part in self.parts:
            corrected = self._corrections.get(part.id)
            if part.may_have_parts and corrected and not (corrected.key or corrected.answer):
                self._corrections[part.id] = replace(corrected, kind=kind)
        self.table.update_rows(self.parts)
        self._show_selected()
        self.input_changed.emit()

    def _change_kind(self) -> None:
        if part := self.table.selected_row():
            kind = self._kind.currentData()
            key = self.settings(part).key
            self._correct(
                part, kind=kind, key=frozenset() if kind == "single_choice" and len(key) > 1 else key
            )
            self._show_selected()

    def _choose(self, part: TypedPart, index: int) -> None:
        settings = self.settings(part)
        others = settings.key if settings.kind == "multiple_choice" else frozenset()
        self._correct(part, key=others ^ {index})

    def _type_key(self, index: int) -> None:
        part = self.table.selected_row()
        if part is None or index >= len(self._boxes):
            return
        self._choose(part, index)
        if self.settings(part).kind == "single_choice":
            self.select_unfinished(self.parts.index(part))

    def _show_selected(self) -> None:
        clear_layout(self._question)
        self._boxes = []
        self._origin.clear()
        part = self.table.selected_row()
        self._source.set_text(part.source if part else "")
        self._kind.setVisible(part is not None and part.settings.is_question)
        if part is None:
            return
        if part.settings.is_question:
            self._show_question(part)
        self._show_key(part)

    def _show_question(self, part: TypedPart) -> None:
        settings = self.settings(part)
        self._kind.clear()
        choice_kinds = ("single_choice", "multiple_choice") if part.options else ()
        for kind in (*choice_kinds, "short_answer", "essay"):
            self._kind.addItem(_(BODY_TYPES[kind].LABEL), kind)
        self._kind.setCurrentIndex(self._kind.findData(settings.kind))
        self._question.addWidget(ItemText("paste_questions.question", part.question_text(settings)))
        if settings.is_choice:
            for index in range(len(part.options)):
                self._question.addLayout(self._option(part, index))
        elif settings.kind == "short_answer":
            answer = line_edit("paste_questions.answer", _("Answer"), settings.answer, MAX_ANSWER_LENGTH)
            answer.textChanged.connect(lambda text: self._correct(part, answer=text))
            self._question.addWidget(form_field(_("Answer"), answer))
        if part.notes:
            self._question.addWidget(Banner("\n".join(part.notes), "warning"))

    def _option(self, part: TypedPart, index: int) -> QLayout:
        letter = option_letter(index)
        text = ItemText(f"paste_questions.label.{index}", part.options[index])
        text.setFocusPolicy(Qt.FocusPolicy.NoFocus)
        box = QRadioButton(letter) if self.settings(part).kind == "single_choice" else QCheckBox(letter)
        named(box, f"paste_questions.option.{index}", f"{letter}. {text.accessibleName()}")
        box.clicked.connect(lambda: self._choose(part, index))
        text.clicked.connect(box.click)
        self._boxes.append(box)
        row = hbox(box, vbox(text, margins=(0, 4, 0, 0)), stretch=1)
        row.setAlignment(box, Qt.AlignmentFlag.AlignTop)
        return row

    def _show_key(self, part: TypedPart) -> None:
        settings = self.settings(part)
        for index, box in enumerate(self._boxes):
            box.setChecked(index in settings.key)
        self._origin.setText(_describe_key(part, settings))


def _describe_key(part: TypedPart, settings: PartSettings) -> str:
    if settings.kind == "answer_list":
        return _("Students will not see the answer list.")
    if settings.kind == "unused":
        return _(
            "This is not part of a question. Tick its row to show it to students, as for a reading passage."
        )
    if settings.kind == "essay":
        return _("You will grade this question by hand.")
    if settings.needs_key:
        hint = _("Click the correct option, or type its letter in the list.") if settings.is_choice else ""
        return f"{part.origin}\n{hint}".strip()
    if (settings.key, settings.answer) != (part.settings.key, part.settings.answer):
        return _("You chose this key.")
    return _("Source of the key: {source}").format(source=part.origin) if part.origin else ""
