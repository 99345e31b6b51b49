"""Blanks and drop-downs inside the text."""

from functools import partial
from html import escape
from typing import Any, cast

from msgspec.structs import replace
from PySide6.QtCore import QPoint, QSize, Qt
from PySide6.QtGui import QImage, QMoveEvent, QResizeEvent, QShowEvent, QTextCursor, QTextLine
from PySide6.QtWidgets import QPushButton, QSpinBox, QWidget

from lms_desktop.assessment.numbers import delocalise_numbers
from lms_desktop.assessment.text import captioned
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.blanks import BLANK_MARKER, Blank, FillInBlanks, blank_marker
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.documents.preview.content import CodeBlock, Embed, Formula, Markup
from lms_desktop.i18n import N_, _
from lms_desktop.text.bidi import has_right_to_left
from lms_desktop.views.quizzes.items.answer_widget import AnswerWidget, OptionInput, TextInput
from lms_desktop.views.quizzes.items.body_editor import BodyEditor
from lms_desktop.views.quizzes.items.item_text import ItemText
from lms_desktop.views.quizzes.items.types.choice import SingleChoiceEditor
from lms_desktop.views.quizzes.items.types.numeric import NumericEditor, reading_label
from lms_desktop.views.quizzes.items.types.short_answer import ShortAnswerEditor
from lms_desktop.views.widgets.common import Card, button, clear_layout, hbox, label, named, vbox, wrap_layout
from lms_desktop.views.widgets.number_fields import SpinBox
from lms_desktop.views.widgets.theme import FORMULA_HTML

BLANK_EDITORS: dict[type[ShortAnswer | Numeric | SingleChoice], tuple[str, type[BodyEditor]]] = {
    ShortAnswer: (N_("Text"), ShortAnswerEditor),
    Numeric: (N_("Number"), NumericEditor),
    SingleChoice: (N_("Drop-down"), SingleChoiceEditor),
}
GAP_PX = 3
BLANK_WIDTH_CHARS = 18  # the same for every blank, so that it does not hint at the answer


class _TextWithBlanks(ItemText):
    """Reserves room for each input with a transparent image, and keeps the input on top of it."""

    def __init__(self, owner: AnswerWidget) -> None:
        self._inputs = owner.inputs
        self._placeholders: dict[str, QWidget] = {}
        super().__init__(f"{owner.prefix}.text", owner.prompt.text, owner.prompt.images)
        self.rendered.connect(self._place_inputs)
        self.horizontalScrollBar().valueChanged.connect(self._place_inputs)

    def _embed_html(self, embed: Embed) -> str:
        if isinstance(embed, CodeBlock | Formula) and BLANK_MARKER.search(embed.text):
            return escape(embed.text)
        return super()._embed_html(embed)

    def _expand(self, markup: Markup) -> str:
        self._placeholders = {}
        html = super()._expand(markup)
        for number, field in enumerate(self._inputs, 1):
            char_width = field.fontMetrics().averageCharWidth()
            size = field.sizeHint()
            width = BLANK_WIDTH_CHARS * char_width
            field.resize(
                min(size.width(), 2 * width) if isinstance(field, OptionInput) else width, size.height()
            )
            image = QImage(field.size() + QSize(2 * GAP_PX, 2 * GAP_PX), QImage.Format.Format_ARGB32)
            image.fill(Qt.GlobalColor.transparent)
            before, _marker, after = html.partition(blank_marker(number))
            html = before + self._image_html(image, "____", FORMULA_HTML) + after
            self._placeholders[next(reversed(self._image_texts))] = field
        return html

    def _place_inputs(self) -> None:
        cursor = QTextCursor(self.document())
        while not (cursor := self.document().find("\N{OBJECT REPLACEMENT CHARACTER}", cursor)).isNull():
            if field := self._placeholders.get(cursor.charFormat().toImageFormat().name()):
                start = QTextCursor(cursor)
                start.setPosition(cursor.selectionStart())
                line = self.cursorRect(start)
                left = line.left() + self._offset_of_image(start)
                field.move(self.pos() + QPoint(left + GAP_PX, line.center().y() - field.height() // 2))

    def _offset_of_image(self, start: QTextCursor) -> int:
        """Return the distance in pixels from a text cursor to the left edge of the image that follows it.

        The distance is 0 unless the line involves right-to-left text.
        """
        block = start.block()
        position = start.positionInBlock()
        line = block.layout().lineForTextPosition(position)
        is_mixed = self.isRightToLeft() or has_right_to_left(block.text())
        if not is_mixed or not line.isValid():
            return 0
        cursor_x, _position = cast(tuple[float, int], line.cursorToX(position))
        text = line.naturalTextRect().toRect()
        for x in range(text.left() + 1, text.right()):
            if line.xToCursor(x, QTextLine.CursorPosition.CursorOnCharacter) == position:
                return round(x - cursor_x)
        return 0

    def showEvent(self, event: QShowEvent) -> None:
        super().showEvent(event)
        self._render()  # the inputs have their styled sizes now

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        self._place_inputs()

    def moveEvent(self, event: QMoveEvent) -> None:
        self._place_inputs()


class BlanksWidget(AnswerWidget):
    def build(self) -> None:
        passage = QWidget()  # holds the inputs too, so that Tab reaches them before the notes below
        self.body.addWidget(passage)
        for index, field in enumerate(self.prompt.fields):
            name = f"{self.prefix}.blank.{index + 1}"
            title = _("Blank {number}").format(number=index + 1)
            widget = self.register(
                OptionInput(name, title, field) if field.options else TextInput(name, title)
            )
            widget.setParent(passage)
            if field.kind == Numeric.kind():
                self.body.addWidget(reading_label(self, index, title))
            elif field.options and widget.legend:
                self.body.addWidget(self.rich_text(f"legend.{index}", captioned(title, widget.legend)))
        text = _TextWithBlanks(self)
        passage.setLayout(vbox(text))
        text.lower()


class BlanksEditor(BodyEditor):
    def build(self) -> None:
        self._blanks: list[tuple[BodyEditor, QSpinBox]] = []
        self._cards = vbox()
        buttons = (
            button(
                _(title),
                f"{self.prefix}.add.{kind.kind()}",
                icon_name="plus",
                on_click=partial(self._insert, Blank(kind.new())),
            )
            for kind, (title, _editor) in BLANK_EDITORS.items()
        )
        self._insert_bar = wrap_layout(hbox(label(_("Insert a blank:")), *buttons, None))
        self.layout().addWidget(self._insert_bar)
        self.layout().addWidget(wrap_layout(self._cards))
        self.bind_flag("all_or_nothing", _("No partial credit"))
        for blank in self.original.blanks:
            self._append(blank)

    def value(self) -> FillInBlanks:
        return replace(
            super().value(),
            blanks=tuple(Blank(editor.value(), weight.value()) for editor, weight in self._blanks),
        )

    def lock_prompt(self) -> None:
        self._insert_bar.hide()
        for editor, _weight in self._blanks:
            editor.lock_prompt()
            self.findChild(QPushButton, f"{editor.prefix}.remove").hide()

    def _append(self, blank: Blank) -> None:
        number = len(self._blanks) + 1
        name = f"{self.prefix}.blank.{number}"
        title = _("Blank {number}").format(number=number)
        editor = BLANK_EDITORS[type(blank.body)][1](name, blank.body, self.question_text, self.number_locale)
        weight = named(SpinBox(maximum=max(100, blank.weight)), f"{name}.weight", _("Weight"))
        weight.setValue(blank.weight)
        remove = button(_("Remove"), f"{name}.remove", kind="quiet", on_click=lambda: self._remove(number))
        self._cards.addWidget(
            Card(hbox(label(title, "section"), None, label(_("Weight")), weight, remove), editor, padding=12)
        )
        self._blanks.append((editor, weight))
        editor.changed.connect(self.on_edit)
        weight.valueChanged.connect(self.on_edit)

    def _insert(self, blank: Blank) -> None:
        """Insert a blank at the cursor. Selected text becomes its answer."""
        if answer := self.question_text.textCursor().selectedText().strip():
            key: Any = (
                NumericAnswer(delocalise_numbers(answer, self.number_locale))
                if isinstance(blank.body, Numeric)
                else WeightedAnswer(answer, FULL_CREDIT)
            )
            keys = "options" if isinstance(blank.body, SingleChoice) else "answers"
            blank = Blank(replace(blank.body, **{keys: (key,)}))
        self._append(blank)
        self.question_text.insertPlainText(blank_marker(len(self._blanks)))

    def _remove(self, number: int) -> None:
        blanks = self.value().blanks
        self._blanks = []
        clear_layout(self._cards)
        for blank in blanks[: number - 1] + blanks[number:]:
            self._append(blank)
        text = self.question_text.value().replace(blank_marker(number), "")
        self.question_text.set_value(
            BLANK_MARKER.sub(lambda match: blank_marker(int(match[1]) - (int(match[1]) > number)), text)
        )
