"""Writing a page of a course."""

from __future__ import annotations

from msgspec.structs import replace
from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QWidget
from shiboken6 import isValid

from lms_desktop.client.courses.course import get_material
from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.courses.placement import Placement
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import N_, _
from lms_desktop.school import limits
from lms_desktop.school.courses.materials import Material, MaterialRow
from lms_desktop.views.courses.material_dialogs import SolutionsField, save_material
from lms_desktop.views.courses.publishing import Publisher
from lms_desktop.views.editor.editor import ContentEditor
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.widgets.common import (
    ScrollPage,
    button,
    divider,
    hbox,
    label,
    relabel,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import FormErrorBanner, form_field, line_edit
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.notifications import ToastAction, describe_error

FORM_NAME = "page_dialog"
"""Autosaves are stored by object name. This one lets the editor restore what was typed in release 0.1.0."""
OPTIONS_WIDTH = 280  # pixels


class PageEditor(Page):
    """Creates or edits a page, and returns to the previous screen once it is saved.

    `route.key` is the course. `route.item` is the plan ID for "edit_page", or a `Placement` for "new_page".
    The form never reloads, so that saving detects what a colleague has changed meanwhile.
    """

    shortcut_help = ((N_("Ctrl+Enter"), N_("Save or publish")),)

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._route = route
        self.course_id = route.key

    async def load(self) -> None:
        if not self.is_loaded:
            self._build(await self._find())

    async def _find(self) -> MaterialRow | Draft[Material] | None:
        if self._route.name == "new_page":
            return None
        item = (await load_plan(self.session, self._route.key)).find(self._route.item)
        if item is not None and item.record:
            return await get_material(self.session, item.record)
        if item is not None and isinstance(item.draft, Draft):
            return item.draft
        raise InvalidInputError(
            _("This item is not available."), hint=_("It was deleted, or is still syncing.")
        )

    def _build(self, old: MaterialRow | Draft[Material] | None) -> None:
        self._old = old
        self._initial = old.content if old else Material("")
        self.submit_button = button("", f"{FORM_NAME}.ok", kind="primary", tooltip=_("Or press Ctrl+Enter"))
        self.publisher = Publisher(self, FORM_NAME, self._route.key, old)
        self.submit_button.clicked.connect(self.publisher.submit)
        for keys in ("Ctrl+Return", "Ctrl+Enter"):
            shortcut(self, keys, self.submit_button.click)
        if isinstance(self._route.item, Placement):
            self.publisher.place = self._route.item
        self._form = self._build_form()
        self.error_banner = FormErrorBanner(self._form)
        self._cancel = button(_("Cancel"), f"{FORM_NAME}.cancel", on_click=self._discard)
        self._status = label("", "small", wrap=True)
        self._notices = vbox(self.publisher.notice, self.error_banner)
        buttons = wrap_layout(FlowLayout(self._cancel, *self.publisher.buttons, self.submit_button))
        bar = hbox(self._status, buttons, stretch=0)
        content = vbox(self._form, self._notices, divider(), bar, margins=(24, 16, 24, 12), stretch=0)
        self.set_content(wrap_layout(content))
        self._autosave = FormAutosave(self._form, self.context, self.publisher.autosave_key)
        self._autosave.changed.connect(self._update_bar)
        self._autosave.restored.connect(lambda: self._notices.addWidget(self._autosave.restored_banner()))
        QTimer.singleShot(0, self, (self.text if old else self.title).setFocus)

    def _build_form(self) -> QWidget:
        initial = self._initial
        self.title = line_edit(f"{FORM_NAME}.title", _("Title"), initial.title, limits.MAX_TITLE_LENGTH)
        self.text = ContentEditor(
            self.context, self._route.key, f"{FORM_NAME}.text", _("Page content"), initial.text
        )
        self.solutions = SolutionsField(self.publisher, initial.solutions)
        options = ScrollPage(self.solutions, *self.publisher.offer_other_courses(), None, padding=0)
        options.setMaximumWidth(OPTIONS_WIDTH)
        writing = wrap_layout(vbox(form_field(_("&Title"), self.title), self.text, stretch=1))
        columns = hbox(writing, options, gap=24)
        columns.setStretch(0, 5)
        columns.setStretch(1, 2)
        form = wrap_layout(columns)
        form.setObjectName(FORM_NAME)
        return form

    def _update_bar(self) -> None:
        has_changes = self._autosave.has_changes
        relabel(self._cancel, _("Discard changes") if has_changes else _("Cancel"))
        self._status.setText(_("Unsaved changes are kept on this computer only") if has_changes else "")

    def _discard(self) -> None:
        context = self.context
        route = self._route
        if self._autosave.has_changes:
            restore = self._autosave.discard()

            def undo() -> None:
                restore()
                context.navigate(route)

            self.messages.info(_("Changes discarded"), action=ToastAction(_("Undo"), undo))
        context.go_back()

    def show_error(self, error: Exception) -> bool:
        """Show a `UserFacingError` above the buttons and return True. Return False for any other error."""
        if not isinstance(error, UserFacingError):
            return False
        message = describe_error(error)
        self.error_banner.set_message(f"{message.text} {message.hint}".strip())
        return True

    def start_saving(self) -> None:
        self.error_banner.set_message("")
        try:
            content = self._read_content()
        except InvalidInputError as error:
            self.show_error(error)
            return
        self.tasks.start(self._save(content), busy=self.submit_button, on_error=self.show_error)

    def _read_content(self) -> Material:
        title = self.title.text().strip()
        if not title:
            self.title.setFocus()
            raise InvalidInputError(_("Enter {what}.").format(what=_("a title")))
        text = self.text.value()
        if not text:
            self.text.setFocus()
            raise InvalidInputError(_("Enter the page content."))
        return replace(self._initial, title=title, text=text, solutions=self.solutions.value)

    async def _save(self, content: Material) -> None:
        self._form.setEnabled(False)  # what is typed from now on would be lost
        try:
            await save_material(self.publisher, self._old, content)
        finally:
            if isValid(self):
                self._form.setEnabled(True)
        self._autosave.clear()
        self.context.go_back()

    def on_leave(self) -> None:
        if self.is_loaded:
            self._autosave.stop()
