"""The base class of answer widgets, and the inputs that several question types share."""

from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, NamedTuple

from msgspec.structs import replace
from PySide6.QtCore import Qt, Signal
from PySide6.QtGui import QGuiApplication, QShowEvent, QWheelEvent
from PySide6.QtWidgets import QLabel, QLineEdit, QWidget

from lms_desktop.assessment.items import option_text
from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH, AnswerField, ItemPrompt, Response, ResponseFile
from lms_desktop.assessment.text import captioned, item_plain_text
from lms_desktop.client.grading.student.item_labels import needs_legend
from lms_desktop.documents.text_direction import layout_direction
from lms_desktop.i18n import _
from lms_desktop.locales import Locale
from lms_desktop.text.bidi import is_paragraph_rtl
from lms_desktop.views.quizzes.items.item_text import ItemText, spoken_item_text
from lms_desktop.views.viewer.text_direction import is_course_rtl
from lms_desktop.views.widgets.common import named, vbox
from lms_desktop.views.widgets.composition import LineEdit
from lms_desktop.views.widgets.fields import DropDown


class FileHandlers(NamedTuple):
    """Stores a chosen file, and opens a stored one."""

    attach: Callable[[Path], Awaitable[ResponseFile]] | None = None
    open_file: Callable[[ResponseFile], object] | None = None


class ClosedWheelDropDown(DropDown):
    """Ignores the mouse wheel, so that scrolling the page cannot change an answer."""

    def wheelEvent(self, event: QWheelEvent) -> None:
        event.ignore()


class TextInput(LineEdit):
    def __init__(self, object_name: str, accessible_name: str) -> None:
        super().__init__()
        named(self, object_name, accessible_name)
        self.setMaxLength(MAX_ANSWER_LENGTH)
        self.changed = self.textChanged

    def value(self) -> str:
        return self.text()

    def set_value(self, value: str) -> None:
        self.setText(value)

    def set_read_only(self, read_only: bool) -> None:
        self.setReadOnly(read_only)


class OptionInput(ClosedWheelDropDown):
    """A drop-down of an answer field's options.

    If any option is long or needs rich text, the entries read "Option 1", "Option 2" and so on, and `legend`
    holds the numbered options for display beside it.
    """

    def __init__(self, object_name: str, accessible_name: str, field: AnswerField) -> None:
        super().__init__(object_name, accessible_name)
        self.legend = ""
        numbered = needs_legend(field)
        self.addItem(_("Choose ..."), "")
        for number, (option, _source) in enumerate(field.displayed_options, 1):
            text = option_text(field, option)
            title = _("Option {number}").format(number=number)
            self.addItem(title if numbered else item_plain_text(text), str(option))
            self.setItemData(number, spoken_item_text(text) or title, Qt.ItemDataRole.AccessibleTextRole)
            if numbered:
                self.legend += captioned(title, text)
        self.setMinimumWidth(120)
        self.changed = self.currentIndexChanged

    def value(self) -> str:
        return self.currentData()

    def set_value(self, value: str) -> None:
        self.setCurrentIndex(max(self.findData(value), 0))

    def set_read_only(self, read_only: bool) -> None:
        self.setEnabled(not read_only)


class AnswerWidget(QWidget):
    """A question's text and inputs. A subclass implements `build` and registers one input per field."""

    changed = Signal()
    entered = Signal()
    """Emitted when Enter is pressed in a one-line input and no input is empty."""
    marked = Signal(bool)
    """Emitted with whether a score is now shown with the answer."""

    def __init__(self, prompt: ItemPrompt, handlers: FileHandlers, prefix: str, locale: Locale) -> None:
        super().__init__()
        self.prompt = prompt
        self.handlers = handlers
        self.prefix = prefix
        self._blank = Response.blank(prompt.item, locale)
        self.inputs: list[Any] = []
        self.body = vbox(gap=10)
        self.setLayout(self.body)
        self.build()
        self.question: ItemText = self.findChild(ItemText, f"{self.prefix}.text")
        self.question.setFocusPolicy(Qt.FocusPolicy.StrongFocus)

    def build(self) -> None:
        self.body.addWidget(self.rich_text("text", self.prompt.text))

    def showEvent(self, event: QShowEvent) -> None:
        """Lay out the question in its own direction, with each text on the side of its input."""
        texts = self.findChildren(ItemText)
        wording = " ".join(text.toPlainText() for text in texts)
        is_rtl = is_paragraph_rtl(wording, in_rtl=is_course_rtl(self))
        self.setLayoutDirection(layout_direction(is_rtl))
        for text in texts:
            if text is not self.question:
                text.fix_direction(is_rtl)
        if is_rtl != QGuiApplication.isRightToLeft():  # `BidiStyle` aligns labels by the interface.
            for caption in self.findChildren(QLabel):
                caption.setAlignment(Qt.AlignmentFlag.AlignTrailing | Qt.AlignmentFlag.AlignVCenter)
        super().showEvent(event)

    def rich_text(self, name: str, text: str) -> ItemText:
        return ItemText(f"{self.prefix}.{name}", text, self.prompt.images)

    def register(self, field: Any) -> Any:
        """Add an input with the methods of `TextInput`, and return it."""
        self.inputs.append(field)
        field.changed.connect(self._on_input)
        if isinstance(field, QLineEdit):
            field.returnPressed.connect(self._on_enter)
        return field

    def _on_enter(self) -> None:
        if all(field.value().strip() for field in self.inputs):
            self.entered.emit()

    def _on_input(self, *_args: object) -> None:
        self.changed.emit()

    @property
    def number_locale(self) -> Locale:
        """The course's locale, or the one in which the shown response was given."""
        return self._blank.number_locale

    def response(self) -> Response:
        return replace(self._blank, values=tuple(field.value() for field in self.inputs))

    def set_response(self, response: Response) -> None:
        if response.is_answered:
            self._blank = replace(self._blank, decimal_comma=response.decimal_comma, locale=response.locale)
        for index, field in enumerate(self.inputs):
            if field.value() != response.value(index):
                field.set_value(response.value(index))

    def set_read_only(self, read_only: bool) -> None:
        for field in self.inputs:
            field.set_read_only(read_only)
