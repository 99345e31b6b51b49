"""Dialogs for publishing, drafting and scheduling course content."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses import drafts as api
from lms_desktop.client.courses.placement import Placement
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.blobs import Progress
from lms_desktop.client.files.preflight import CheckedFile
from lms_desktop.client.formatting import format_datetime, format_last_deadline, format_schedule, now_ms
from lms_desktop.client.session import WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.courses.announcements import AnnouncementRow
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.courses.materials import MaterialRow
from lms_desktop.school.courses.sections import SectionRow
from lms_desktop.views.courses.form_dialog import (
    FormDialog,
    format_publish_label,
    format_save_label,
    format_unpublished_message,
    notify_published,
)
from lms_desktop.views.courses.posting import OtherCoursesField, PostedItem, post_to_courses
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import Page, PageContext
from lms_desktop.views.widgets.common import Banner, button, label
from lms_desktop.views.widgets.dialogs import Dialog, form_field
from lms_desktop.views.widgets.due_date_edit import DueDateEdit, default_publish_time, zone_hint

PublishedItem = AssignmentRow | MaterialRow | AnnouncementRow | SectionRow


class PublishDialog(FormDialog):
    """Base class for forms that create or edit course content.

    For new items and drafts it adds "Save as draft" and "Schedule" buttons, and `submit_form` must call
    `publish_or_save`. Subclasses send edits to published items themselves.
    """

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        name: str,
        title: str,
        target: tuple[int, PublishedItem | api.Draft[Any] | None],
        on_done: Callable[[], None],
    ) -> None:
        """Create the dialog.

        Args:
            target: The course id (0 for the whole school) and the item to edit (None for a new one).
        """
        self.course, item = target
        self.draft: api.Draft[Any] | None = item if isinstance(item, api.Draft) else None
        is_published = item is not None and self.draft is None
        super().__init__(parent, context, name, title, _("&Save") if is_published else _("&Publish"), on_done)
        self.autosave_key = str(_get_item_id(item) or self.course)
        """Identifies this form's autosaved input on this machine."""
        self.place = Placement()
        """Where a new item goes in the plan."""
        self.is_saving_draft = False
        self._other_courses: OtherCoursesField | None = None
        self._can_post = bool(self.course) and not is_published
        self.publish_at: int | None = None
        self.release_warning = ""
        """Shown before scheduling. It is set exactly while the form holds unreleased solutions."""
        self._save_as_draft: QWidget | None = None
        self._format_label = format_save_label if is_published else format_publish_label
        if self.course:  # There is no school-wide key to encrypt a draft to.
            self.show_audience_size(self.course, self._format_submit_label)
            if not is_published:
                self._add_draft_buttons(context)

    def offer_other_courses(self) -> None:
        """Add the field that posts the item to parallel courses too. Call it before `FormAutosave`."""
        if self._can_post:
            self._other_courses = field = OtherCoursesField(self.objectName(), self.context, self.course)
            self.add(field)
            field.input_changed.connect(
                lambda: self.show_audience_size(self.course, self._format_submit_label)
            )
            self.tasks.start(field.load(), on_error=self.show_error)

    def _format_submit_label(self, students: int) -> str:
        if self.release_warning:
            return _("Save &privately")
        if self._other_courses is not None:
            return format_publish_label(students, self._other_courses.selected_count)
        return self._format_label(students)

    def set_release_warning(self, release_warning: str) -> None:
        """Make the main button save solutions as a draft. An empty warning makes it publish again."""
        self.release_warning = release_warning
        if self._save_as_draft is not None:
            self._save_as_draft.setVisible(not release_warning)  # it would duplicate the main button
        self.show_audience_size(self.course, self._format_submit_label)

    def _add_draft_buttons(self, context: PageContext) -> None:
        scheduled_at = self.draft.row.scheduled_at if self.draft else None
        save_label = _("&Save as draft") if scheduled_at is None else _("&Save changes")
        if self.draft and scheduled_at is not None:
            self.add(Banner(format_schedule(scheduled_at, context.zone)))
        name = self.objectName()
        save = button(save_label, f"{name}.save_draft", on_click=lambda: self._save_draft(scheduled_at))
        schedule_button = button(
            _("Sch&edule ..."), f"{name}.schedule", on_click=lambda: ScheduleDialog(self, scheduled_at).open()
        )
        for choice in (save, schedule_button):
            self.footer.insertWidget(self.footer.count() - 1, choice)
        if scheduled_at is None:
            self._save_as_draft = save

    def submit(self) -> None:
        """Publish immediately, or save a draft if the form holds unreleased solutions."""
        self.is_saving_draft, self.publish_at = bool(self.release_warning), None
        super().submit()

    def _save_draft(self, scheduled_at: int | None) -> None:
        """Save the draft with its current schedule. Scheduled solutions need confirmation first."""
        if scheduled_at is not None and self.release_warning:
            ScheduleDialog(self, scheduled_at).open()
        else:
            self._submit_as_draft(scheduled_at)

    def _submit_as_draft(self, publish_at: int | None) -> None:
        if self.submit_button.isEnabled():  # disabled while a save is in progress
            self.is_saving_draft, self.publish_at = True, publish_at
            super().submit()

    def schedule(self, publish_at: int) -> None:
        """Save the form as a draft to be published at `publish_at` (ms UTC)."""
        self._submit_as_draft(publish_at)

    async def publish_or_save(
        self, content: api.Content, files: Sequence[CheckedFile] = (), on_progress: Progress | None = None
    ) -> int:
        """Publish, schedule or draft `content`, depending on the button pressed, and report the result.

        Args:
            files: If not empty, these replace the content's attachments.

        Returns:
            The item's stable ID.
        """
        session, course, title = self.session, self.course, content.title
        targets = self._other_courses.targets() if self._other_courses else []
        save = partial(api.save_draft, publish_at=self.publish_at) if self.is_saving_draft else api.publish
        sent = await save(
            session,
            course=course,
            content=content,
            files=files,
            draft=self.draft,
            on_progress=on_progress,
            place=self.place,
        )
        if targets:
            post = partial(post_to_courses, self.context, PostedItem(course, sent.record_id, title), targets)
            self.accepted.connect(lambda: QTimer.singleShot(0, post))
        elif not self.is_saving_draft:
            undo = partial(api.undo_publish, session, course=course, sent=sent, kind=type(content))
            notify_published(self.context, title, undo, format_unpublished_message(title))
        else:
            await notify_drafted(self.context, course, sent, title, self.publish_at)
        return self.draft.row.stable_id if self.draft else sent.record_id


def _get_item_id(item: PublishedItem | api.Draft[Any] | None) -> int:
    """Return the item's id, or 0 for a new item."""
    match item:
        case api.Draft():
            return item.number
        case AssignmentRow():
            return item.assignment
        case MaterialRow():
            return item.material
        case SectionRow():
            return item.section
        case AnnouncementRow():
            return item.announcement
    return 0


class ScheduleDialog(Dialog):
    """Asks for the date and time at which to publish an item."""

    def __init__(self, form: PublishDialog, scheduled_at: int | None) -> None:
        name, zone = "schedule_dialog", form.context.zone
        super().__init__(form, name, _("Schedule publication"), _("&Schedule"), form.messages, width=440)
        self._schedule = form.schedule
        self.publish_at = DueDateEdit(
            f"{name}.at", _("Publish on"), zone, scheduled_at or default_publish_time(zone)
        )
        self.add(
            form_field(_("&Publish on"), self.publish_at, zone_hint(zone)),
            label(
                _("It will be published automatically. Until then, you can edit it as a draft."),
                "small",
                wrap=True,
            ),
        )
        if form.release_warning:
            self.add(Banner(form.release_warning, "warning"))
        self.on_submit = self._send
        FormAutosave(self, form.context, f"{form.objectName()}/{form.autosave_key}")

    async def _send(self) -> None:
        publish_at = self.publish_at.validated_timestamp()
        if self.publish_at.is_past():
            self.publish_at.setFocus()
            raise InvalidInputError(_("This time is in the past. Choose a later time or publish now."))
        self.accepted.connect(lambda: self._schedule(publish_at))


async def cancel_schedule(page: Page, draft: api.Draft[Any]) -> None:
    """Keep a scheduled draft as an ordinary one."""
    await api.save_draft(page.session, course=draft.row.course, content=draft.content, draft=draft)
    page.messages.success(_("“{title}” is no longer scheduled").format(title=draft.content.title))


def format_release_warning(deadline: int | None, zone: str) -> str:
    """Explain what releasing solutions means, given the last deadline (ms UTC; None if unpublished)."""
    consequence = _(
        "Once released, every student can read the solutions, including those who submit late or get an "
        "extension afterwards."
    )
    return f"{format_last_deadline(deadline, zone)} {consequence}"


async def notify_drafted(
    context: PageContext, course: int, sent: WriteResult, title: str, publish_at: int | None
) -> None:
    """Say that a draft was saved or scheduled, or that it conflicts with a colleague's edit."""
    if await api.is_conflicting(context.session, course=course, draft=sent.record_id):
        context.messages.warning(
            _("“{title}” was changed, published or deleted while you were editing.").format(title=title),
            hint=_("Your changes were saved as a separate draft. Check it on the course page."),
        )
    elif publish_at is None:
        context.messages.success(_("“{title}” saved as a draft").format(title=title))
    else:
        formatted_time = format_datetime(publish_at, context.zone, now_ms())
        context.messages.success(_("“{title}” scheduled for {time}").format(title=title, time=formatted_time))
