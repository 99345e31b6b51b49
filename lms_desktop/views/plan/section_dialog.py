"""The form for a section or subheading."""

from collections.abc import Callable

from msgspec.structs import replace
from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.courses.materials import edit_section
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.school.courses.sections import Section, SectionRow
from lms_desktop.views.courses.publishing import PublishDialog
from lms_desktop.views.editor.editor import ContentEditor
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.dialogs import form_field, line_edit


class SectionDialog(PublishDialog):
    """Creates or edits a heading and its summary."""

    WIDTH = 760

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        course: int,
        old: SectionRow | Draft[Section] | None,
        on_done: Callable[[], None],
        *,
        is_subheading: bool = False,
        plan_id: int = 0,
    ) -> None:
        titles = (
            (_("New subheading"), _("Edit subheading"))
            if is_subheading
            else (_("New section"), _("Edit section"))
        )
        super().__init__(parent, context, "section_dialog", titles[old is not None], (course, old), on_done)
        self._old = old
        self._initial = initial = old.content if old else Section("", is_subheading=is_subheading)
        self.title = line_edit("section_dialog.title", _("Title"), initial.title, limits.MAX_TITLE_LENGTH)
        self.title.setPlaceholderText(_("Homework") if is_subheading else _("Week 1"))
        self.text = ContentEditor(context, course, "section_dialog.text", _("Summary"), initial.text)
        self.add(form_field(_("&Title"), self.title), form_field(_("Summary (optional)"), self.text))
        self.start_autosave(plan_id, f"/{is_subheading:d}")

    async def submit_form(self) -> None:
        content = replace(
            self._initial, title=self.require_text(self.title, _("a title")), text=self.text.value()
        )
        if isinstance(self._old, SectionRow):
            await edit_section(self.session, section=self._old, content=content)
        else:
            await self.publisher.publish_or_save(content)
