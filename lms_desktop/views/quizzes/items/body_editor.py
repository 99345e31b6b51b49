"""The base class of answer key editors, and a list of editable rows."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, NamedTuple, cast

from msgspec.structs import astuple, replace
from PySide6.QtCore import QEvent, QObject, QTimer, Signal
from PySide6.QtGui import QKeyEvent, QKeySequence
from PySide6.QtWidgets import QCheckBox, QGridLayout, QWidget

from lms_desktop.assessment.numbers import delocalise_numbers, localise_numbers
from lms_desktop.assessment.prompts import MAX_PARTS
from lms_desktop.assessment.text import item_html
from lms_desktop.assessment.types.base import FULL_CREDIT, STANDARD_CREDITS
from lms_desktop.client.grading.points import format_points
from lms_desktop.i18n import _
from lms_desktop.locales import NO_LOCALE, Locale
from lms_desktop.text.html_blocks import Block, leaves
from lms_desktop.views.editor.document import style_of
from lms_desktop.views.editor.text_edit import RichTextEdit
from lms_desktop.views.quizzes.items.answer_widget import ClosedWheelDropDown, TextInput
from lms_desktop.views.widgets.common import (
    button,
    clear_layout,
    hbox,
    icon_button,
    label,
    named,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import form_field
from lms_desktop.views.widgets.focus import scroll_into_view

LAYOUT_DELAY_MS = 30


class ItemTextEdit(RichTextEdit):
    """Edits the text of a question, an option or feedback."""

    to_html = item_html

    @property
    def needs_enter(self) -> bool:
        """Whether Enter has a job here: continuing Markdown, code, a list or a table, or opening an embed."""
        cursor = self.textCursor()
        is_code = self.is_source or style_of(cursor.block()).tag == "pre"
        return bool(is_code or cursor.currentList() or cursor.currentTable() or self.selected_embed())

    def _write(self, blocks: Sequence[Block]) -> str:
        """Convert blocks to Markdown, adding a newline after a heading or list that has only one line.

        Without the newline, `item_html` would display the markup literally.
        """
        text = super()._write(blocks)
        is_formatted = any(block.tag != "p" and any(leaves([block])) for block in blocks)
        return f"{text}\n" if is_formatted and text and "\n" not in text else text


class CreditInput(ClosedWheelDropDown):
    """Offers the percentages that Moodle accepts, and whichever other one the question already has."""

    def __init__(self, object_name: str, title: str, *, negative: bool = True) -> None:
        super().__init__(object_name, title)
        for credit in STANDARD_CREDITS:
            if negative or credit >= 0:
                self.set_value(credit)
        self.changed = self.activated

    def value(self) -> int:
        return self.currentData()

    def set_value(self, credit: int) -> None:
        if self.findData(credit) < 0:
            self.addItem(f"{format_points(round(credit * 10_000 / FULL_CREDIT))}%", credit)
        self.setCurrentIndex(self.findData(credit))


class ChoiceInput(ClosedWheelDropDown):
    """Offers values by their untranslated titles."""

    def __init__(self, object_name: str, title: str, titles: Mapping[Any, str]) -> None:
        super().__init__(object_name, title)
        for value, text in titles.items():
            self.addItem(_(text), value)
        self.changed = self.currentIndexChanged

    def value(self) -> str:
        return self.currentData()

    def set_value(self, value: str) -> None:
        self.setCurrentIndex(self.findData(value))


class FlagInput(QCheckBox):
    def __init__(self, object_name: str, title: str) -> None:
        super().__init__(title)
        named(self, object_name, title)
        self.changed = self.toggled

    def value(self) -> bool:
        return self.isChecked()

    def set_value(self, checked: bool) -> None:
        self.setChecked(checked)


class EditorColumn(NamedTuple):
    """Edits one attribute of each row with the input that `create(object_name, title)` returns.

    Attributes:
        in_prompt: Whether students see the attribute. If so, it is locked while staff correct the answer key
            of a published quiz.
        is_advanced: Whether the column is hidden until the author chooses More.
    """

    attribute: str
    title: str
    create: Callable[[str, str], Any] = ItemTextEdit
    stretch: int = 3
    in_prompt: bool = False
    is_advanced: bool = False


class RowsEditor(QWidget):
    """Edits a tuple of records. Rows without any text are left out.

    Enter moves from one option's text to the next, and adds a row after the last one.
    """

    changed = Signal()

    def __init__(
        self, prefix: str, columns: Sequence[EditorColumn], empty: Any, add_text: str, initial_rows: int = 1
    ) -> None:
        super().__init__()
        self._prefix = prefix
        self._columns = columns
        self._empty = empty
        self._initial_rows = initial_rows
        self.rows: list[tuple[Any, dict[str, Any]]] = []
        self._shows_advanced = True
        self._enter_stops: list[QWidget] = []
        self._grid = QGridLayout()
        self._grid.setContentsMargins(0, 0, 0, 0)
        self._grid.setSpacing(6)
        self._add = button(add_text, f"{prefix}.add", kind="link", icon_name="plus", on_click=self._on_add)
        self.setLayout(vbox(wrap_layout(self._grid), hbox(self._add, None), gap=4))

    def value(self) -> tuple[Any, ...]:
        return tuple(
            record
            for record in self._records()
            if any(
                isinstance(value, str) and value != default
                for value, default in zip(astuple(record), astuple(self._empty), strict=True)
            )
        )

    def set_value(self, records: Sequence[Any]) -> None:
        clear_layout(self._grid)
        self.rows = []
        self._enter_stops = []
        for record in records or [self._empty] * self._initial_rows:
            self._append(record)

    def lock_prompt(self) -> None:
        """Disable the columns that students see and, if there are any, adding and removing rows."""
        locked = [column.attribute for column in self._columns if column.in_prompt]
        if not locked:
            return
        self._add.hide()
        for number, (_record, cells) in enumerate(self.rows, 1):
            self._grid.itemAtPosition(number, len(cells) + 1).widget().hide()
            for attribute in locked:
                cells[attribute].setEnabled(False)

    @property
    def uses_advanced(self) -> bool:
        """Whether an advanced column holds anything but its default."""
        return any(
            getattr(record, column.attribute) != getattr(self._empty, column.attribute)
            for record in self._records()
            for column in self._columns
            if column.is_advanced
        )

    def show_advanced(self, is_shown: bool) -> None:
        """Show or hide the advanced columns, which keep their values."""
        self._shows_advanced = is_shown
        for position, column in enumerate(self._columns, 1):
            if column.is_advanced and self.rows:
                self._grid.setColumnStretch(position, column.stretch if is_shown else 0)
                for number in range(len(self.rows) + 1):
                    self._grid.itemAtPosition(number, position).widget().setVisible(is_shown)

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        if not isinstance(event, QKeyEvent) or event.type() != QEvent.Type.KeyPress:
            return False
        if not event.matches(QKeySequence.StandardKey.InsertParagraphSeparator):
            return False
        if isinstance(watched, ItemTextEdit) and watched.needs_enter:
            return False
        self._focus_text_after(cast(QWidget, watched))
        return True

    def _focus_text_after(self, current: QWidget) -> None:
        for stop in self._enter_stops[self._enter_stops.index(current) + 1 :]:
            if isinstance(stop, ItemTextEdit) and stop.isEnabled():
                stop.setFocus()
                scroll_into_view(self.window(), stop)
                return
        if isinstance(current, ItemTextEdit) and current.value() and not self._add.isHidden():
            self._add.click()

    def _add_enter_stop(self, widget: QWidget) -> None:
        self._enter_stops.append(widget)
        widget.installEventFilter(self)

    def leading_widget(self, name: str, cells: dict[str, Any]) -> QWidget | None:
        """Return an extra widget for the start of a new row."""
        return None

    def _records(self) -> list[Any]:
        return [
            replace(record, **{name: cell.value() for name, cell in cells.items()})
            for record, cells in self.rows
        ]

    def _append(self, record: Any) -> None:
        number = len(self.rows) + 1
        cells = {}
        name = f"{self._prefix}.{number}"
        for column in self._columns:
            cell = cells[column.attribute] = column.create(
                f"{name}.{column.attribute}", f"{column.title} {number}"
            )
            cell.set_value(getattr(record, column.attribute))
        if leading := self.leading_widget(name, cells):
            self._grid.addWidget(leading, number, 0)
            self._add_enter_stop(leading)
        for position, column in enumerate(self._columns, 1):
            if number == 1:
                self._grid.addWidget(label(column.title, "strong"), 0, position)
                self._grid.setColumnStretch(position, column.stretch)
            cell = cells[column.attribute]
            self._grid.addWidget(cell, number, position)
            cell.changed.connect(self.on_edit)
            if isinstance(cell, ItemTextEdit) and not column.is_advanced:
                self._add_enter_stop(cell)
        title = _("Remove row {number}").format(number=number)
        remove = icon_button("close", f"{name}.remove", title, lambda: self._remove(number - 1))
        self._grid.addWidget(remove, number, len(cells) + 1)
        self.rows.append((record, cells))
        self._add.setEnabled(number < MAX_PARTS)
        if not self._shows_advanced:
            self.show_advanced(False)

    def on_edit(self, *_args: object) -> None:
        self.changed.emit()

    def _on_add(self) -> None:
        self._append(self._empty)
        first = self.rows[-1][1][self._columns[0].attribute]
        first.show()  # Qt would show it later, and the next keystrokes could go to the previous row.
        first.setFocus()
        QTimer.singleShot(LAYOUT_DELAY_MS, self, lambda: scroll_into_view(self.window(), self._add))

    def _remove(self, index: int) -> None:
        records = self._records()
        RowsEditor.set_value(self, records[:index] + records[index + 1 :])
        self.on_edit()


class BodyEditor(QWidget):
    """Base class of the editors for the part of a question that depends on its type (an `ItemBody`).

    A subclass implements `build`, and calls `bind` there for each attribute.

    Args:
        locale: The course's locale, in which numbers are shown and typed.
    """

    PROMPT_ATTRIBUTES: ClassVar[tuple[str, ...]] = ()
    """The bound attributes that students see. For rows, see `EditorColumn.in_prompt`."""
    ADVANCED_ATTRIBUTES: ClassVar[tuple[str, ...]] = ()
    """The bound attributes that are hidden until the author chooses More."""

    changed = Signal()

    def __init__(
        self,
        prefix: str,
        body: Any,
        question_text: ItemTextEdit,
        locale: Locale = NO_LOCALE,
    ) -> None:
        super().__init__()
        self.number_locale = locale
        self.prefix = prefix
        self.original = body
        self.question_text = question_text
        self._inputs: dict[str, Any] = {}
        self._advanced: list[QWidget] = []
        self.setLayout(vbox())
        self.build()

    def build(self) -> None:
        """Create the inputs."""

    def bind(self, attribute: str, field: Any, title: str = "", hint: str = "") -> None:
        """Add an input that has `value`, `set_value` and the signal `changed`."""
        self._inputs[attribute] = field
        field.set_value(getattr(self.original, attribute))
        field.changed.connect(self.on_edit)
        widget = form_field(title, field, hint) if title else field
        self.layout().addWidget(widget)
        if attribute in self.ADVANCED_ATTRIBUTES:
            self._advanced.append(widget)

    @property
    def uses_advanced(self) -> bool:
        """Whether an advanced input, other than one in a row, holds anything but its default."""
        default = self.original.new()
        return any(self._inputs[name].value() != getattr(default, name) for name in self.ADVANCED_ATTRIBUTES)

    def show_advanced(self, is_shown: bool) -> None:
        """Show or hide the inputs of `ADVANCED_ATTRIBUTES`, which keep their values."""
        for widget in self._advanced:
            widget.setVisible(is_shown)

    def bind_flag(self, attribute: str, title: str) -> None:
        self.bind(attribute, FlagInput(f"{self.prefix}.{attribute}", title))

    def bind_text(self, attribute: str, title: str, hint: str = "") -> None:
        self.bind(attribute, ItemTextEdit(f"{self.prefix}.{attribute}", title), title, hint)

    def on_edit(self, *_args: object) -> None:
        self.changed.emit()

    def lock_prompt(self) -> None:
        """Disable the inputs for what students see, which leaves the key and the feedback."""
        for attribute, field in self._inputs.items():
            if attribute in self.PROMPT_ATTRIBUTES:
                field.setEnabled(False)
            elif isinstance(field, RowsEditor):
                field.lock_prompt()

    def value(self) -> Any:
        """Return the body as entered, which need not be valid."""
        return replace(self.original, **{name: field.value() for name, field in self._inputs.items()})


def credit_columns() -> tuple[EditorColumn, ...]:
    return (
        EditorColumn("credit", _("Credit"), CreditInput, 0, is_advanced=True),
        EditorColumn("feedback", _("Feedback"), stretch=2, is_advanced=True),
    )


class NumberKeyInput(TextInput):
    """A field for a number or expression in an answer key.

    The text is shown and typed in `locale`. `value` and `set_value` use the stored, locale-neutral form.
    """

    def __init__(self, object_name: str, accessible_name: str, *, locale: Locale) -> None:
        super().__init__(object_name, accessible_name)
        self._locale = locale

    def value(self) -> str:
        return delocalise_numbers(super().value(), self._locale)

    def set_value(self, value: str) -> None:
        super().set_value(localise_numbers(value, self._locale))
