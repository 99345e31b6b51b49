"""The question editor."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import cast

import msgspec
from msgspec.structs import replace
from PySide6.QtCore import Signal
from PySide6.QtGui import QShowEvent, QTextCursor
from PySide6.QtWidgets import QApplication, QTabWidget, QWidget
from shiboken6 import isValid

from lms_desktop.assessment.items import AnyBody, QuizItem, item_image, normalise_category, used_images
from lms_desktop.assessment.prompts import MAX_IMAGE_BYTES, MAX_ITEM_POINTS, ItemImage
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.client.errors import InvalidFileError, InvalidInputError, as_input_error
from lms_desktop.client.files.preflight import read_limited
from lms_desktop.client.grading.points import format_points, parse_points
from lms_desktop.documents.preview.embeds import render_image_file
from lms_desktop.i18n import N_, _
from lms_desktop.views.quizzes.items.body_editor import GrowingTextEdit
from lms_desktop.views.quizzes.items.item_view import ItemPreview
from lms_desktop.views.quizzes.items.registry import TYPE_WIDGETS
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    button,
    clear_layout,
    hbox,
    named,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import Dialog, choose_file, form_field, line_edit
from lms_desktop.views.widgets.fields import make_completer

FEEDBACK_TITLES = {
    "feedback": N_("For every answer"),
    "correct_feedback": N_("For a correct answer"),
    "incorrect_feedback": N_("For any other answer"),
}


class _KeyField(QWidget):
    """Holds the editor of a question's type, and autosaves it as one value."""

    draft_changed = Signal()

    def __init__(self, body: AnyBody, text: GrowingTextEdit) -> None:
        super().__init__()
        self.setObjectName("item_dialog.key")
        self._text = text
        self.setLayout(vbox())
        self._set_body(body)

    def _set_body(self, body: AnyBody) -> None:
        clear_layout(self.layout())
        self.editor = TYPE_WIDGETS[body.kind()].editor("item_dialog", body, self._text)
        self.editor.changed.connect(self.draft_changed)
        self.layout().addWidget(self.editor)

    def draft_text(self) -> str:
        return msgspec.json.encode(self.editor.value()).decode()

    def restore_draft(self, text: str) -> None:
        with suppress(msgspec.ValidationError):
            self._set_body(msgspec.json.decode(text, type=type(self.editor.original)))


class _InsertBar(QWidget):
    """Inserts images, code and formulas into the text field that last had the focus."""

    draft_changed = Signal()

    def __init__(self, dialog: Dialog, target: GrowingTextEdit, images: Sequence[ItemImage]) -> None:
        super().__init__()
        self.setObjectName("item_dialog.insert")
        self.images = list(images)
        self._paths: list[str] = []
        self._dialog, self._default_target, self._target = dialog, target, target
        actions = (
            ("image", _("Image ..."), self._browse),
            ("code", _("Code"), lambda: self._wrap("\n```python\n", "\n```\n")),
            ("formula", _("Formula"), lambda: self._wrap("$", "$", "x^2")),
        )
        buttons = (
            button(text, f"item_dialog.insert.{name}", kind="link", icon_name="plus", on_click=action)
            for name, text, action in actions
        )
        self.setLayout(hbox(*buttons))
        app = cast(QApplication, QApplication.instance())
        app.focusChanged.connect(self._on_focus)

    def _on_focus(self, _old: QWidget | None, new: QWidget | None) -> None:
        if type(new) is GrowingTextEdit and self._dialog.isAncestorOf(new):
            self._target = new

    def _wrap(self, before: str, after: str, placeholder: str = "") -> None:
        target = self._target if isValid(self._target) else self._default_target
        cursor = target.textCursor()
        start = cursor.selectionStart() + len(before)
        cursor.insertText(before + (cursor.selectedText() or placeholder) + after)
        cursor.setPosition(cursor.position() - len(after))
        cursor.setPosition(start, QTextCursor.MoveMode.KeepAnchor)
        target.setTextCursor(cursor)
        target.setFocus()

    def _browse(self) -> None:
        choose_file(
            self, _("Choose an image"), _("Images (*.png *.jpg *.jpeg *.gif *.webp *.svg)"), self.add_image
        )

    def add_image(self, path: Path, *, insert: bool = True) -> None:
        self._dialog.tasks.start(self._load_image(path, insert), on_error=self._dialog.show_error)

    async def _load_image(self, path: Path, insert: bool) -> None:
        data = await asyncio.to_thread(read_limited, path, MAX_IMAGE_BYTES)
        with as_input_error():
            if await render_image_file(data) is None:
                raise InvalidFileError(
                    _("This file is not an image."), location=path.name, hint=_("Choose a PNG or JPEG file.")
                )
        self.images.append(image := item_image(data, path.suffix))
        if insert:
            self._paths.append(str(path))
            self._wrap("![", f"]({image.name})", _("Describe the image"))

    def draft_text(self) -> str:
        return "\n".join(self._paths)

    def restore_draft(self, text: str) -> None:
        self._paths = text.splitlines()
        for path in self._paths:
            self.add_image(Path(path), insert=False)


class ItemDialog(Dialog):
    """Edits a question and awaits `save` with the validated result.

    Args:
        draft_name: Identifies the question for autosave.
        categories: The bank's categories. None hides the name, category and points, for correcting a key.
    """

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        item: QuizItem,
        draft_name: str,
        save: Callable[[QuizItem], Awaitable[object]],
        categories: Sequence[str] | None = None,
    ) -> None:
        super().__init__(parent, "item_dialog", _(item.body.LABEL), _("Save"), context.messages, width=880)
        self._save, self._original = save, item
        self.name = line_edit("item_dialog.name", _("Name"), item.name, 1_000)
        self.name.setPlaceholderText(_("Optional; not shown to students"))
        self.category = line_edit("item_dialog.category", _("Category"), item.category, 1_000)
        self.category.setPlaceholderText(_("Unit 1/Loops"))
        self.category.setCompleter(make_completer(categories or [], self.category))
        self.points = line_edit("item_dialog.points", _("Points"), format_points(item.points), 8)
        self.points.setEnabled(not isinstance(item.body, TextOnly))
        self.text = GrowingTextEdit("item_dialog.text", _("Question text"), lines=3)
        self.text.set_value(item.text)
        self.key = _KeyField(item.body, self.text)
        self.insert = _InsertBar(self, self.text, item.images)
        self.feedback = {
            name: GrowingTextEdit(f"item_dialog.{name}", _(title), lines=3)
            for name, title in FEEDBACK_TITLES.items()
        }
        for name, field in self.feedback.items():
            field.set_value(getattr(item, name))
        details = wrap_layout(hbox(*map(_titled, (self.name, self.category, self.points)), gap=12))
        self.points.parentWidget().setMaximumWidth(90)
        self._preview = vbox()
        self.tabs = named(QTabWidget(), "item_dialog.tabs", _("Question"))
        named(self.tabs.tabBar(), "item_dialog.tab_bar", _("Question"))
        for title, parts in (
            (_("Question"), (details, _titled(self.text), self.key)),
            (_("Feedback"), map(_titled, self.feedback.values())),
            (_("Preview"), (self._preview,)),
        ):
            self.tabs.addTab(wrap_layout(vbox(*parts, None, gap=12, margins=(0, 12, 0, 0))), title)
        self.tabs.setCornerWidget(self.insert)
        self.insert.lower()  # before the pages in the tab order
        self.tabs.currentChanged.connect(self._update_preview)
        self.add(self.tabs)
        details.setVisible(categories is not None)
        self.on_submit = self._submit
        self.text.setFocus()
        FormAutosave(self, context, draft_name)

    def item(self) -> QuizItem:
        """Return the question as entered. Raises `InvalidInputError` if it is not valid."""
        text, feedback = self.text.value(), {name: field.value() for name, field in self.feedback.items()}
        item = replace(
            self._original,
            text=text,
            body=self.key.editor.value(),
            points=parse_points(self.points.text(), maximum=MAX_ITEM_POINTS) or 0,
            name=self.name.text().strip(),
            category=normalise_category(self.category.text()),
            images=used_images(self.insert.images, (text, self.key.draft_text(), *feedback.values())),
            **feedback,
        )
        with as_input_error():
            item.validate()
        return item

    async def _submit(self) -> None:
        with as_input_error():
            await self._save(self.item())

    def _update_preview(self, tab: int) -> None:
        clear_layout(self._preview)
        if tab == self.tabs.count() - 1:
            try:
                item = self.item()
                self._preview.addWidget(Card(ItemPreview(item, item.prompt())))
            except InvalidInputError as error:
                self._preview.addWidget(Banner(str(error), "warning"))

    def showEvent(self, event: QShowEvent) -> None:
        super().showEvent(event)
        self.update_tab_order()

    def focusNextPrevChild(self, forward: bool) -> bool:
        self.update_tab_order()
        return super().focusNextPrevChild(forward)


def _titled(field: QWidget) -> QWidget:
    return form_field(field.accessibleName(), field)
