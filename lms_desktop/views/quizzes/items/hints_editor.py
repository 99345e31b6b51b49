"""The part of the question editor that edits hints and sub-questions."""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Final

import msgspec
from msgspec.structs import replace
from PySide6.QtCore import QSignalBlocker, Qt, Signal
from PySide6.QtWidgets import QListWidget, QMenu, QWidget

from lms_desktop.assessment.items import MARKED_TYPES, AnyBody, PracticeHint
from lms_desktop.assessment.prompts import MAX_PARTS
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.i18n import _
from lms_desktop.locales import Locale
from lms_desktop.text.tex_text import replace_tex
from lms_desktop.views.quizzes.items.body_editor import BodyEditor, ItemTextEdit
from lms_desktop.views.quizzes.items.registry import TYPE_WIDGETS
from lms_desktop.views.widgets.common import button, clear_layout, label, named, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import form_field, line_edit
from lms_desktop.views.widgets.direction import BidiDelegate
from lms_desktop.views.widgets.layouts import FlowLayout

_NAME: Final = "item_dialog.hints"
LIST_HEIGHT: Final = 104


class _HintForm(QWidget):
    """The fields of one hint."""

    changed = Signal()

    def __init__(self, hint: PracticeHint, locale: Locale) -> None:
        super().__init__()
        self._original = hint
        self._title = line_edit(f"{_NAME}.title", _("Title"), hint.title, 1_000)
        self._title.setPlaceholderText(_("Optional"))
        caption = _("Hint text") if hint.body is None else _("Sub-question text")
        self.text = ItemTextEdit(f"{_NAME}.text", caption, lines=2)
        self.text.set_value(hint.text)
        self.setLayout(vbox(form_field(_("Title"), self._title), form_field(caption, self.text)))
        self._key: BodyEditor | None = None
        if hint.body is not None:
            self._key = TYPE_WIDGETS[hint.body.kind()].editor(f"{_NAME}.key", hint.body, self.text, locale)
            self._key.changed.connect(self.changed)
            self.layout().addWidget(self._key)
        self._title.textChanged.connect(self.changed)
        self.text.changed.connect(self.changed)

    def value(self) -> PracticeHint:
        body = None if self._key is None else self._key.value()
        return replace(self._original, text=self.text.value(), title=self._title.text().strip(), body=body)


class HintsEditor(QWidget):
    """Lists a question's hints in order, above the form of the selected one. It autosaves as one value."""

    input_changed = Signal()

    def __init__(self, hints: Sequence[PracticeHint], locale: Locale) -> None:
        super().__init__()
        self.setObjectName(_NAME)
        self._hints = list(hints)
        self._locale = locale
        self._form: _HintForm | None = None
        self.list = named(QListWidget(), f"{_NAME}.list", _("Hints"))
        self.list.setItemDelegate(BidiDelegate(self.list))
        self.list.setFixedHeight(LIST_HEIGHT)
        self.list.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.list.currentRowChanged.connect(self._show_selected)
        self._add_hint = button(_("Add hint"), f"{_NAME}.add", on_click=partial(self._add, None))
        self._add_question = button(_("Add sub-question"), f"{_NAME}.add_question")
        menu = named(QMenu(self._add_question), f"{_NAME}.types", _("Add sub-question"))
        for kind in MARKED_TYPES:
            action = menu.addAction(_(kind.LABEL))
            action.setObjectName(f"{_NAME}.add.{kind.kind()}")
            action.triggered.connect(lambda _checked, kind=kind: self._add(kind.new()))
        self._add_question.setMenu(menu)
        self._up = button(_("Move up"), f"{_NAME}.up", on_click=partial(self._move, -1))
        self._down = button(_("Move down"), f"{_NAME}.down", on_click=partial(self._move, 1))
        self._remove = button(_("Remove"), f"{_NAME}.remove", on_click=self._remove_selected)
        buttons = FlowLayout(
            self._add_hint, self._add_question, self._up, self._down, self._remove, align_left=True
        )
        advice = _("In practice, students get these one at a time after a wrong answer.")
        self._form_box = vbox()
        self.setLayout(
            vbox(label(advice, "muted", wrap=True), wrap_layout(buttons), self.list, self._form_box)
        )
        self._fill(0)

    def value(self) -> tuple[PracticeHint, ...]:
        """Return the hints as entered, which need not be valid."""
        return tuple(self._hints)

    def input_text(self) -> str:
        return msgspec.json.encode(self._hints).decode()

    def restore_input(self, text: str) -> None:
        with suppress(msgspec.ValidationError):
            self._hints = msgspec.json.decode(text, type=list[PracticeHint])
            self._fill(0)

    def _fill(self, selected: int) -> None:
        with QSignalBlocker(self.list):
            self.list.clear()
            self.list.addItems([_summary(number, hint) for number, hint in enumerate(self._hints, 1)])
            self.list.setCurrentRow(min(selected, len(self._hints) - 1))
        self._show_selected()
        self.input_changed.emit()

    def _show_selected(self) -> None:
        row = self.list.currentRow()
        count = len(self._hints)
        self._add_hint.setEnabled(count < MAX_PARTS)
        self._add_question.setEnabled(count < MAX_PARTS)
        self._up.setEnabled(row > 0)
        self._down.setEnabled(0 <= row < count - 1)
        self._remove.setEnabled(row >= 0)
        if self._form is not None:
            self._form.changed.disconnect()
        clear_layout(self._form_box)
        self._form = None if row < 0 else _HintForm(self._hints[row], self._locale)
        if self._form is not None:
            self._form.changed.connect(partial(self._on_edit, row, self._form))
            self._form_box.addWidget(self._form)
            self._form.show()

    def _on_edit(self, row: int, form: _HintForm) -> None:
        self._hints[row] = form.value()
        self.list.item(row).setText(_summary(row + 1, self._hints[row]))
        self.input_changed.emit()

    def _add(self, body: AnyBody | None) -> None:
        self._hints.append(PracticeHint("", body=body))
        self._fill(len(self._hints) - 1)
        assert self._form is not None
        self._form.text.setFocus()

    def _move(self, offset: int) -> None:
        row = self.list.currentRow()
        self._hints.insert(row + offset, self._hints.pop(row))
        self._fill(row + offset)

    def _remove_selected(self) -> None:
        row = self.list.currentRow()
        del self._hints[row]
        self._fill(row)


def _summary(number: int, hint: PracticeHint) -> str:
    kind = _("Hint") if hint.body is None else _(hint.body.LABEL)
    return f"{number}. {kind}  ·  {replace_tex(hint.title) or item_plain_text(hint.text)[:120]}"
