"""The editing tabs that assignments and quizzes share, and the one bar that saves them all."""

import dataclasses
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Self

from msgspec.structs import replace
from PySide6.QtCore import Signal
from PySide6.QtWidgets import QProgressBar, QSizePolicy, QWidget
from shiboken6 import isValid

from lms_desktop.assessment.code_tests import CodeTestSuite
from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme
from lms_desktop.assessment.rubrics import Rubric
from lms_desktop.client.courses.attachments import Attachments
from lms_desktop.client.courses.audience import Audience, load_audience, save_selection
from lms_desktop.client.courses.course import (
    edit_assignment,
    list_courses,
)
from lms_desktop.client.courses.dates import suggest_due_date
from lms_desktop.client.courses.drafts import validate_files
from lms_desktop.client.courses.placement import Placement
from lms_desktop.client.courses.scheme import load_scheme, save_item_rule
from lms_desktop.client.courses.submission_list import load_submission_list
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.coursework.coursework import Coursework, find_coursework
from lms_desktop.client.coursework.posting import PostTarget
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError, NodeRequestError
from lms_desktop.client.files.hidden_content import find_files_to_clean
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.gradebook import changes
from lms_desktop.client.grading.grading_type import check_grading_change
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.programming.suites import load_suite
from lms_desktop.client.session import Session
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.views.corrections import offering_corrections
from lms_desktop.views.courses.form_dialog import format_publish_label, format_save_label
from lms_desktop.views.courses.posting import OtherCoursesField, PostedItem, post_to_courses
from lms_desktop.views.coursework.forms import AudienceForm, DetailsForm
from lms_desktop.views.coursework.tabs import EDIT_TABS, CourseworkTabs, Tab
from lms_desktop.views.grade_changes.preview import confirm_assignment_edit
from lms_desktop.views.screen.autosave import FormAutosave, unsaved_changes_text
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import (
    Card,
    button,
    clear_layout,
    divider,
    hbox,
    label,
    named,
    relabel,
    set_visible,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import FormErrorBanner
from lms_desktop.views.widgets.focus import release_focus
from lms_desktop.views.widgets.layouts import FlowLayout, MasonryLayout
from lms_desktop.views.widgets.notifications import describe_error
from lms_desktop.views.widgets.tasks import TaskScope

COLUMN_WIDTH = 470  # pixels; in a narrower window the settings form one column


@dataclass(frozen=True, slots=True)
class EditorData:
    """The stored data with which a `CourseworkEditor` fills its forms.

    If the rubric or the test suite cannot be read, `rubric` or `suite` holds the error message instead.
    """

    work: Coursework
    scheme: GradingScheme
    audience: Audience
    rubric: Rubric | str | None
    suite: CodeTestSuite | str
    courses: Sequence[CourseRow] = dataclasses.field(compare=False)
    suggested_due: int = dataclasses.field(compare=False)

    @classmethod
    async def load(cls, session: Session, work: Coursework) -> Self:
        rubric: Rubric | str | None = None
        suite: CodeTestSuite | str = CodeTestSuite()
        if not (work.is_new or work.is_quiz):
            rubric = await _or_error(load_rubric(session, course=work.course, assignment=work.stable_id))
            suite = await _or_error(load_suite(session, course=work.course, assignment=work.stable_id))
        audience = await load_audience(
            session, work.course, work.record, selected_only=work.content.selected_only
        )
        return cls(
            work,
            await load_scheme(session, work.course),
            audience,
            rubric,
            suite,
            await list_courses(session),
            suggest_due_date(now_ms(), session.zone, await load_terms(session)),
        )


async def _or_error[T](loading: Awaitable[T]) -> T | str:
    try:
        return await loading
    except (CannotDecryptError, NodeRequestError) as error:
        return f"{error.message} {error.hint}".strip()


def _version(work: Coursework) -> object:
    """Return a value that changes when someone edits the parts that a save would overwrite.

    Published content, rubrics and tests are left out, because they have their own conflict checks.
    """
    return work.record, work.quiz_draft and work.quiz_draft.content, work.row and work.row.quiz


class CourseworkEditor(QWidget):
    """Base class of the assignment and quiz editors. The widget itself is the bar with the save buttons.

    It fills the editing tabs with forms, whose input is autosaved until it is saved or discarded.

    Attributes:
        hidden_tabs: The tabs that have content, but do not apply with the current settings.
    """

    edited = Signal()
    """Emitted when `has_changes` may have changed."""
    saved = Signal(bool)
    """Emitted after a save, with True if that save published the item."""
    discarded = Signal(object)
    """Emitted when the user discards their changes, with a list of functions that undo the discard."""
    outdated = Signal()
    """Emitted instead of saving if the item was changed elsewhere since it was loaded.

    The editor that replaces this one restores the user's input from the autosaves.
    """

    def __init__(self, page: Page, tabs: CourseworkTabs, data: EditorData, place: Placement) -> None:
        super().__init__()
        self.page = page
        self.tabs = tabs
        self.data = data
        self.place = place
        self.context = page.context
        self.session = page.session
        self.messages = page.messages
        self.tasks = TaskScope(page.messages)
        self.work = work = data.work
        self.hidden_tabs: tuple[Tab, ...] = ()
        self._autosaves: dict[QWidget, FormAutosave] = {}
        self._saved_content = work.content  # differs while a saved edit waits to sync
        self._build_bar()
        self.details = DetailsForm(self, self.context, work, data.scheme, data.suggested_due)
        self.audience = AudienceForm(self.context, work, data.audience)
        self._courses = OtherCoursesField("coursework", self.context, work.course, self.details.due.timestamp)
        self._courses.set_courses(data.courses)
        tabs.fill_scrolling(Tab.DETAILS, self.details)
        tabs.currentChanged.connect(self.update_bar)
        if work.row is not None:
            self.details.due.dateTimeChanged.connect(
                lambda: self.tasks.start(self._load_submission_list(), key="submission_list")
            )

    async def finish_building(self, pause: Callable[[], Awaitable[None]]) -> None:
        """Fill the tabs that the constructor left, awaiting `pause` in between. Call it once, before use."""

    def _build_bar(self) -> None:
        self.error_banner = FormErrorBanner(self.tabs)
        self._restored = vbox()
        self._status = label("", "small", wrap=True)
        self._progress = named(QProgressBar(textVisible=False), "coursework.progress", _("Progress"))
        self._stop = button(_("Cancel"), "coursework.stop", on_click=self.tasks.cancel)
        self._discard = button(_("Discard changes"), "coursework.discard", on_click=self._on_discard)
        self._save_draft = button(
            _("Save as draft"), "coursework.save_draft", on_click=lambda: self._submit(as_draft=True)
        )
        self.submit_button = button("", "coursework.ok", kind="primary", on_click=self._submit)
        for keys in ("Ctrl+Return", "Ctrl+Enter"):
            shortcut(self, keys, self.submit_button.click)
        self.submit_button.setToolTip(_("Or press Ctrl+Enter"))
        self._buttons = wrap_layout(FlowLayout(self._discard, self._save_draft, self.submit_button))
        self._busy = wrap_layout(hbox(self._progress, self._stop))
        self._busy.hide()
        self.setLayout(
            vbox(
                divider(),
                self._restored,
                self.error_banner,
                hbox(self._status, self._busy, self._buttons, stretch=0),
            )
        )

    def add_settings(self, title: str, form: QWidget) -> None:
        """Fill the Settings tab with a subclass's `form` beside the audience form, and start autosaving."""
        audience = Card(self.audience, self._courses, gap=16)
        # Fields that the card's check boxes reveal must not change the number of columns.
        audience.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Preferred)
        columns = MasonryLayout(Card(label(title, "section"), form, gap=12), audience, min_width=COLUMN_WIDTH)
        self.tabs.fill_scrolling(Tab.SETTINGS, wrap_layout(columns), None)
        self.autosave(self.details, self.audience, self._courses, form)

    def autosave(self, *forms: QWidget) -> None:
        """Keep the input of these forms as a local autosave."""
        work = self.work
        key = work.kind.name.lower() if work.is_new else work.plan_id
        for form in forms:
            self._autosaves[form] = autosave = FormAutosave(form, self.context, f"{work.course}/{key}")
            autosave.changed.connect(self.update_bar)
            autosave.changed.connect(self.edited)
            autosave.restored.connect(partial(self._on_restored, form))

    def attach_autosaves(self) -> None:
        """Rename the autosaves after a new item's plan ID, once the item has been stored."""
        for autosave in self._autosaves.values():
            autosave.move_to(f"{self.work.course}/{self.work.plan_id}")

    def _on_restored(self, form: QWidget) -> None:
        if form is self.details or not (self._restored.count() or form is self._courses):
            clear_layout(self._restored)
            self._restored.addWidget(self._autosaves[form].restored_banner())

    def is_edited(self, form: QWidget) -> bool:
        """Return whether a form has unsaved input."""
        return form in self._autosaves and self._autosaves[form].has_changes

    @property
    def has_changes(self) -> bool:
        """Whether the item has unsaved input. A choice of other courses is not part of the item."""
        return any(self.is_edited(form) for form in self._autosaves if form is not self._courses)

    @property
    def is_saving(self) -> bool:
        return not self._busy.isHidden()

    def update_bar(self) -> None:
        """Name the primary action, and hide the bar on tabs that have nothing to save."""
        selection = self.audience.selection
        has_changes = self.has_changes
        count = len(self.data.audience.students if selection is None else selection)
        is_scheduled = self.audience.schedule.enabled.isChecked()
        text = (
            format_save_label(count)
            if self.work.row
            else _("&Schedule")
            if is_scheduled
            else format_publish_label(count)
        )
        if self.is_edited(self._courses):
            text = (
                _("&Save and post to the selected courses")
                if self.work.row or is_scheduled
                else format_publish_label(count, self._courses.selected_count)
            )
        elif selection == () and not (self.work.row or is_scheduled):
            text = _("&Publish")
        relabel(self.submit_button, text.replace("&", ""))  # The tabs have taken the mnemonics.
        self._save_draft.setVisible(not (self.work.row or is_scheduled))
        self._discard.setVisible(has_changes)
        self._status.setText(unsaved_changes_text() if has_changes else "")
        editable = EDIT_TABS - {Tab.QUESTIONS} if self.work.row else EDIT_TABS
        set_visible(self, has_changes or self.tabs.currentIndex() in editable)

    def show_error(self, error: Exception) -> bool:
        """Show a `UserFacingError` above the buttons and return True. Return False for any other error."""
        if not isinstance(error, UserFacingError):
            return False
        message = describe_error(error)
        self.error_banner.set_message(f"{message.text} {message.hint}".strip())
        return True

    def show_progress(self, done: int, total: int) -> None:
        self._progress.setRange(0, 100)
        self._progress.setValue(100 * done // max(total, 1))

    def stop(self) -> None:
        """Cancel the editor's tasks and stop autosaving. Unsaved input stays in the local autosaves."""
        self.tasks.cancel()
        self.tabs.currentChanged.disconnect(self.update_bar)
        self.tabs.setEnabled(True)
        for autosave in self._autosaves.values():
            autosave.stop()

    async def _load_submission_list(self) -> None:
        self.details.due_notice.set_submission_list(
            await load_submission_list(self.session, assignment=self.work.record)
        )

    def _on_discard(self) -> None:
        restorers = [autosave.discard() for autosave in self._autosaves.values() if autosave.has_changes]
        self.discarded.emit(restorers)

    # Saving

    def read_content(self) -> Assignment:
        """Validate the tabs and return the content. Raises `InvalidInputError`, showing the tab at fault."""
        with self.tabs.showing_errors(Tab.DETAILS):
            return replace(self.details.value(), selected_only=self.audience.selection is not None)

    async def save_unpublished(
        self, content: Assignment, rule: GradeItemRule, attachments: Attachments, *, as_draft: bool
    ) -> None:
        """Publish or schedule a new item or draft, or save it `as_draft`."""
        raise NotImplementedError

    async def save_own_tabs(self) -> None:
        """Save the tabs that the subclass added, for an item that is stored."""
        raise NotImplementedError

    def _submit(self, *, as_draft: bool = False) -> None:
        self.error_banner.set_message("")
        try:
            content = self.read_content()
            with self.tabs.showing_errors(Tab.SETTINGS):
                if self.work.row is None:
                    self.audience.schedule.value()
                targets = [] if as_draft else self._courses.targets()
                if self.audience.selection == () and not (as_draft or self.work.row):
                    raise InvalidInputError(_("Select at least one student."))
        except InvalidInputError as error:
            self.show_error(error)
        else:
            self.tasks.start(
                self._save(content, targets, as_draft=as_draft),
                busy=self.submit_button,
                on_error=self.show_error,
            )

    async def _save(self, content: Assignment, targets: Sequence[PostTarget], *, as_draft: bool) -> None:
        work = self.work
        audience = self.audience
        self._set_busy(True)
        try:
            current = await find_coursework(self.session, work.course, work.plan_id)
            if current is None and (work.draft or work.quiz_draft):
                raise InvalidInputError(_("This draft was deleted. Restore it to save your changes."))
            if current is not None and _version(current) != _version(work):
                self.attach_autosaves()
                self.outdated.emit()
                return
            rule, _scheme = await self.details.category.value()
            async with (
                self.details.files.collect(self.session) as attachments,
                offering_corrections(self.context, work.course, work.plan_id),
            ):
                if work.row is None:
                    await self.save_unpublished(content, rule, attachments, as_draft=as_draft)
                else:
                    await self._save_published(work.row, content, rule, attachments)
        finally:
            if isValid(self):
                self._set_busy(False)
        # Other courses get their copies only on publication, so a draft keeps the chosen courses.
        if as_draft:
            self.attach_autosaves()
        for form, autosave in self._autosaves.items():
            if not (as_draft and form is self._courses):
                autosave.clear()
        audience.initial_selection = audience.selection
        clear_layout(self._restored)
        self.update_bar()
        self.saved.emit(not (as_draft or work.row))
        if targets:
            post_to_courses(
                self.context,
                PostedItem(work.course, work.plan_id, content.title, content.due),
                targets,
            )

    def _set_busy(self, is_busy: bool) -> None:
        self._progress.setRange(0, 0)
        self._busy.setVisible(is_busy)
        for widget in (self.tabs, self._save_draft, self._discard):
            if is_busy and (focus := self.window().focusWidget()) and widget.isAncestorOf(focus):
                release_focus(focus, is_temporary=True)
            widget.setEnabled(not is_busy)

    async def load_selection(self) -> tuple[Audience, Collection[int] | None]:
        """Return the stored audience, and the IDs of the students to assign, or None for everyone.

        The user's additions and removals are applied to the stored selection, so that a colleague's changes
        are kept.
        """
        work = await find_coursework(self.session, self.work.course, self.work.plan_id) or self.work
        audience = await load_audience(
            self.session, work.course, work.record, selected_only=work.content.selected_only
        )
        before = self.audience.initial_selection
        after = self.audience.selection
        if before is None or after is None or not audience.selected_only:
            return audience, after
        return audience, audience.assigned - (set(before) - set(after)) | (set(after) - set(before))

    @property
    def is_reassigned(self) -> bool:
        return self.audience.selection != self.audience.initial_selection

    async def save_rule(self, rule: GradeItemRule) -> None:
        """Save the item's gradebook rule, which holds its category, if it differs from the stored one."""
        if rule != (await load_scheme(self.session, self.work.course)).rule_for(rule.item):
            await save_item_rule(self.session, self.work.course, rule)

    async def _save_published(
        self, old: AssignmentRow, content: Assignment, rule: GradeItemRule, attachments: Attachments
    ) -> None:
        session = self.session
        paths, unchanged = attachments
        await find_files_to_clean(await validate_files(paths), unchanged)  # before anything is saved
        await check_grading_change(session, old, content)
        audience, selection = await self.load_selection()
        exemptions = audience.changes(selection) if self.is_reassigned else {}
        rescale = await confirm_assignment_edit(
            self,
            self.context,
            old,
            content,
            changes.set_rule(rule),
            changes.set_exemptions(old.assignment, exemptions),
        )
        if self.is_reassigned:
            await save_selection(session, audience, selection)
        if paths or not content == old.content == self._saved_content:
            await edit_assignment(
                session,
                assignment=old.assignment,
                replaces=old.revision,
                content=content,
                paths=paths,
                unchanged=unchanged,
                rescale=rescale,
                previous=self._saved_content,
            )
            self._saved_content = content
        await self.save_rule(rule)
        await self.save_own_tabs()
        if await session.uncommitted_ids():
            self.messages.pending()
        else:
            self.messages.success(_("“{title}” saved").format(title=content.title))
