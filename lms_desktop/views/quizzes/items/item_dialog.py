"""The question editor."""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress

import msgspec
from msgspec.structs import replace
from PySide6.QtCore import Qt, Signal
from PySide6.QtWidgets import QLayout, QTabWidget, QWidget

from lms_desktop.assessment.items import MARKED_TYPES, AnyBody, QuizItem, normalise_category, used_images
from lms_desktop.assessment.prompts import MAX_ITEM_POINTS
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.client.errors import InvalidInputError, as_input_error
from lms_desktop.client.grading.points import format_points, parse_points
from lms_desktop.client.quizzes.bank.images import embed_images
from lms_desktop.i18n import N_, _
from lms_desktop.locales import Locale
from lms_desktop.views.editor.editor import EditorArea
from lms_desktop.views.quizzes.items.body_editor import BodyEditor, ItemTextEdit, RowsEditor
from lms_desktop.views.quizzes.items.hints_editor import HintsEditor
from lms_desktop.views.quizzes.items.item_preview import ItemPreview
from lms_desktop.views.quizzes.items.registry import TYPE_WIDGETS
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    ScrollPage,
    button,
    clear_layout,
    hbox,
    label,
    more_button,
    named,
    reserve_space,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import Dialog, form_field, line_edit, text_edit
from lms_desktop.views.widgets.direction import logical_margins
from lms_desktop.views.widgets.fields import make_completer

CHROME_HEIGHT = 290  # pixels of the dialog around its tabs
MIN_TAB_HEIGHT = 260
MAX_TAB_HEIGHT = 640
FEEDBACK_TITLES = {
    "feedback": N_("For every answer"),
    "correct_feedback": N_("For a correct answer"),
    "incorrect_feedback": N_("For any other answer"),
}


class _KeyField(QWidget):
    """Holds the editor of a question's type, and autosaves it as one value."""

    input_changed = Signal()
    restored = Signal()

    def __init__(
        self,
        body: AnyBody,
        text: ItemTextEdit,
        locale: Locale,
        *,
        is_correction: bool,
    ) -> None:
        super().__init__()
        self._is_correction = is_correction
        self.setObjectName("item_dialog.key")
        self._text = text
        self._locale = locale
        self.setLayout(vbox())
        self._set_body(body)

    def _set_body(self, body: AnyBody) -> None:
        clear_layout(self.layout())
        self.editor = TYPE_WIDGETS[body.kind()].editor("item_dialog", body, self._text, self._locale)
        if self._is_correction:
            self.editor.lock_prompt()
        self.editor.changed.connect(self.input_changed)
        self.layout().addWidget(self.editor)

    @property
    def parts(self) -> list[BodyEditor | RowsEditor]:
        """The editor and those inside it, each of which can have advanced inputs."""
        return [self.editor, *self.editor.findChildren(BodyEditor), *self.editor.findChildren(RowsEditor)]

    def input_text(self) -> str:
        return msgspec.json.encode(self.editor.value()).decode()

    def restore_input(self, text: str) -> None:
        with suppress(msgspec.ValidationError):
            self._set_body(msgspec.json.decode(text, type=type(self.editor.original)))
            self.restored.emit()


class ItemDialog(Dialog):
    """Edits a question and awaits `save` with the validated result.

    Advanced inputs are under More. It starts open if the answer key uses any, so that no credit is concealed.

    Args:
        autosave_name: Identifies the question for autosave.
        categories: The bank's categories, or None to correct a published key. That hides the name, category
            and points, and disables what students see.
        locale: The course's, in which numbers are typed.
    """

    def __init__(  # noqa: PLR0913
        self,
        parent: QWidget,
        context: PageContext,
        course: int,
        item: QuizItem,
        autosave_name: str,
        save: Callable[[QuizItem], Awaitable[object]],
        categories: Sequence[str] | None = None,
        *,
        locale: Locale,
    ) -> None:
        super().__init__(parent, "item_dialog", _(item.body.LABEL), _("Save"), context.messages, width=880)
        self._save = save
        self._locale = locale
        self._original = item
        self._saved = item
        self._session = context.session
        self.name = line_edit("item_dialog.name", _("Name"), item.name, 1_000)
        self.name.setPlaceholderText(_("Optional; not shown to students"))
        self.category = line_edit("item_dialog.category", _("Category"), item.category, 1_000)
        self.category.setPlaceholderText(_("Optional, e.g. Unit 1/Key terms"))
        self.category.setCompleter(make_completer(categories or [], self.category))
        self.points = line_edit("item_dialog.points", _("Points"), format_points(item.points), 8)
        self.points.setEnabled(not isinstance(item.body, TextOnly))
        self.text = ItemTextEdit("item_dialog.text", _("Question text"), lines=3)
        self.text.set_value(item.text)
        is_correction = categories is None
        self.key = _KeyField(item.body, self.text, locale, is_correction=is_correction)
        self.feedback = {
            name: ItemTextEdit(f"item_dialog.{name}", _(title), lines=3)
            for name, title in FEEDBACK_TITLES.items()
        }
        for name, field in self.feedback.items():
            field.set_value(getattr(item, name))
        self._create_practice_fields(item)
        self._preview = vbox()
        self.tabs = named(QTabWidget(), "item_dialog.tabs", _("Question"))
        named(self.tabs.tabBar(), "item_dialog.tab_bar", _("Question"))
        tabs: tuple[tuple[str, Iterable[QWidget | QLayout]], ...] = (
            (_("Question"), (_titled(self.text), self.key)),
            (_("Feedback"), map(_titled, self.feedback.values())),
            *self._practice_tabs(),
            (_("Preview"), (self._preview,)),
        )
        for title, parts in tabs:
            page = ScrollPage(*parts, None, gap=12, padding=0)
            page.body.setContentsMargins(logical_margins(0, 12, 8, 0))
            self.tabs.addTab(page, title)
        # The tabs scroll instead of growing, so that the dialog and its buttons stay where they are.
        room = self._available_size().height() - CHROME_HEIGHT
        self.tabs.setFixedHeight(min(max(room, MIN_TAB_HEIGHT), MAX_TAB_HEIGHT))
        self.tabs.currentChanged.connect(self._update_preview)
        self.editor = EditorArea(context, course, self.text, self.tabs)
        self.editor.images = {image.name: image.data for image in item.images}
        if is_correction:
            hint = _("Students are marked on the question that they were asked, so its wording is fixed.")
            self.add(label(hint, "muted", wrap=True))
        self.add(self.editor)
        self._add_details(is_correction=is_correction)
        self._wants_another = False
        self.on_submit = self._submit
        if is_correction:
            self.text.setEnabled(False)
            self.attribution.setEnabled(False)
            only = (self.key, *self.feedback.values(), self.hints, self.skills)
            FormAutosave(self, context, autosave_name, only=only)
        else:
            self.text.setFocus()
            FormAutosave(self, context, autosave_name)

    def offer_another(self, write_another: Callable[[QuizItem], None]) -> None:
        """Add "Save and add another". `write_another` gets the saved question once the dialog has closed."""

        def save() -> None:
            self._wants_another = True
            self.submit_button.click()

        def on_finished(is_saved: int) -> None:
            if is_saved and self._wants_another:
                write_another(self._saved)

        another = button(
            _("Save and add another"), "item_dialog.another", on_click=save, tooltip=_("Or press Ctrl+Enter")
        )
        self.footer.insertWidget(self.footer.indexOf(self.submit_button), another)
        for keys in ("Ctrl+Return", "Ctrl+Enter"):
            shortcut(self, keys, another.click)
        self.finished.connect(on_finished)

    def show_error(self, error: Exception) -> bool:
        self._wants_another = False
        return super().show_error(error)

    def _add_details(self, *, is_correction: bool) -> None:
        points = _titled(self.points)
        points.setMaximumWidth(90)
        filing = reserve_space(wrap_layout(hbox(_titled(self.name), _titled(self.category), gap=12)))
        self._more = more_button("item_dialog.more", filing)
        self._more.toggled.connect(self._update_advanced)
        self._more.setToolTip(_("Name, category, and each answer's credit and feedback"))
        row = hbox(points, self._more, filing, gap=12, stretch=2)
        row.setAlignment(self._more, Qt.AlignmentFlag.AlignBottom)
        details = wrap_layout(row)
        self.add(details)
        details.setVisible(not is_correction)
        self._more.setChecked(is_correction)
        self._reveal_used_inputs()
        self.key.restored.connect(self._reveal_used_inputs)
        self.key.input_changed.connect(self._update_advanced)  # A new blank has inputs of its own.

    def _reveal_used_inputs(self) -> None:
        if any(part.uses_advanced for part in self.key.parts):
            self._more.setChecked(True)
        self._update_advanced()

    def _update_advanced(self) -> None:
        for part in self.key.parts:
            part.show_advanced(self._more.isChecked())

    def _create_practice_fields(self, item: QuizItem) -> None:
        self.hints = HintsEditor(item.hints, self._locale)
        self.skills = text_edit("item_dialog.skills", _("Skills"), "\n".join(item.skills), 70)
        self.skills.setMaximumHeight(100)
        self.attribution = ItemTextEdit("item_dialog.attribution", _("Source and licence"), lines=2)
        self.attribution.set_value(item.attribution)

    def _practice_tabs(self) -> list[tuple[str, tuple[QWidget, ...]]]:
        """Return the titles and contents of the tabs for hints, skills and attribution."""
        skills = form_field(
            _("Skills"), self.skills, _("One per line. Give a skill the same name in every question.")
        )
        attribution = form_field(
            _("Source and licence"), self.attribution, _("Students see this below the question.")
        )
        hints = [(_("Hints"), (self.hints,))] if isinstance(self._original.body, MARKED_TYPES) else []
        return [*hints, (_("Skills and source"), (skills, attribution))]

    def item(self) -> QuizItem:
        """Return the question as entered. Raises `InvalidInputError` if it is not valid."""
        text = self.text.value()
        feedback = {name: field.value() for name, field in self.feedback.items()}
        attribution = self.attribution.value()
        texts = (text, self.key.input_text(), *feedback.values(), self.hints.input_text(), attribution)
        skills = filter(None, map(str.strip, self.skills.toPlainText().splitlines()))
        item = replace(
            self._original,
            text=text,
            body=self.key.editor.value(),
            points=parse_points(self.points.text(), maximum=MAX_ITEM_POINTS) or 0,
            name=self.name.text().strip(),
            category=normalise_category(self.category.text()),
            images=used_images(self._original.images, texts),
            hints=self.hints.value(),
            skills=tuple(dict.fromkeys(skills)),
            attribution=attribution,
            **feedback,
        )
        with as_input_error():
            item.validate()
        return item

    async def _submit(self) -> None:
        with as_input_error():
            item = await embed_images(self._session, self.item())
            await self._save(item)
        self._saved = item

    def _update_preview(self, tab: int) -> None:
        clear_layout(self._preview)
        self.editor.toolbar.setEnabled(tab < self.tabs.count() - 1)
        if tab == self.tabs.count() - 1:
            try:
                item = self.item()
                self._preview.addWidget(Card(ItemPreview(item, item.prompt(), self._locale)))
            except InvalidInputError as error:
                self._preview.addWidget(Banner(str(error), "warning"))


def _titled(field: QWidget) -> QWidget:
    return form_field(field.accessibleName(), field)
