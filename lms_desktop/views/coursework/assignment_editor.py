"""Edits an assignment or a discussion with its rubric and tests."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial

from msgspec.structs import replace
from PySide6.QtCore import Qt

from lms_desktop.assessment.grading_scheme import GradeItemRule
from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.attachments import Attachments
from lms_desktop.client.courses.audience import save_selection
from lms_desktop.client.courses.drafts import validate_files
from lms_desktop.client.courses.placement import Placement
from lms_desktop.client.coursework.coursework import find_coursework
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.hidden_content import find_files_to_clean
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import Assignment, GradingType
from lms_desktop.views.courses.form_dialog import format_unpublished_message, notify_published
from lms_desktop.views.courses.publishing import notify_drafted
from lms_desktop.views.coursework.editor import CourseworkEditor, EditorData
from lms_desktop.views.coursework.forms import SubmissionForm, TopicForm
from lms_desktop.views.coursework.tabs import CourseworkTabs, Tab
from lms_desktop.views.grade_changes.preview import confirm_publication
from lms_desktop.views.grading.rubric_editor import RubricForm
from lms_desktop.views.programming.suite_editor import SuiteForm
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import Banner, ScrollPage, vbox, wrap_layout


class AssignmentEditor(CourseworkEditor):
    """The editor of an assignment or discussion, which adds submission settings and a Rubric tab.

    A tab for Python tests appears if the assignment has tests or asks for a program.
    """

    def __init__(self, page: Page, tabs: CourseworkTabs, data: EditorData, place: Placement) -> None:
        super().__init__(page, tabs, data, place)
        self._has_tests = isinstance(data.suite, str) or bool(data.suite.cases)  # perhaps unreadable ones
        self._settings = self._create_settings()
        # Saving the tests updates the rubric, so they are last.
        self._parts: dict[Tab, RubricForm | SuiteForm] = {}

    async def finish_building(self, pause: Callable[[], Awaitable[None]]) -> None:
        await pause()
        self._add_parts()
        await pause()
        # No pause may follow, because autosaved input must be restored to forms that are connected.
        self.add_settings(_(self.work.content.kind.wording.settings_title), self._settings)
        self.autosave(*self._parts.values())
        self.details.points.textChanged.connect(self._follow_points)
        self.details.grading.currentIndexChanged.connect(self._follow_points)
        if Tab.TESTS in self._parts:
            self._autosaves[self._parts[Tab.TESTS]].changed.connect(self._keep_edited_tests)
        self._follow_points()

    def _add_parts(self) -> None:
        tabs = self.tabs
        data = self.data
        work = data.work
        is_published = work.row is not None
        if isinstance(data.rubric, str):
            tabs.fill_scrolling(Tab.RUBRIC, Banner(data.rubric, "danger"), None)
        else:
            self._parts[Tab.RUBRIC] = rubric = RubricForm(
                self, self.context, work.course, work.content, data.rubric, is_published=is_published
            )
            column = vbox(
                ScrollPage(rubric, None, padding=0), rubric.status, margins=(0, 16, 0, 0), stretch=0
            )
            tabs.fill(Tab.RUBRIC, wrap_layout(column))
            if is_published:
                rubric.editor.input_changed.connect(
                    lambda: self.tasks.start(self._load_grades(rubric)),
                    Qt.ConnectionType.SingleShotConnection,
                )
        if isinstance(data.suite, str):
            tabs.fill_scrolling(Tab.TESTS, Banner(data.suite, "danger"), None)
        elif work.content.kind.can_have_tests:
            self._parts[Tab.TESTS] = SuiteForm(
                self, self.context, work.course, work.content, data.suite, is_published=is_published
            )
            tabs.fill_scrolling(Tab.TESTS, self._parts[Tab.TESTS])

    def _create_settings(self) -> SubmissionForm | TopicForm:
        if self.work.content.kind.has_posts:
            return TopicForm(self.work)
        form = SubmissionForm(self, self.context, self.work, has_tests=self._has_tests)
        form.type_changed.connect(self._on_type_changed)
        form.type_chosen.connect(self._suggest_grading)
        return form

    @property
    def _expects_work(self) -> bool:
        return isinstance(self._settings, TopicForm) or self._settings.submission_type.kind.expects_work

    async def _load_grades(self, rubric: RubricForm) -> None:
        rubric.show_effects_on(await load_grading_list(self.session, assignment=self.work.record))

    def _keep_edited_tests(self) -> None:
        """Keep the tests' tab visible once it has unsaved input, because a hidden tab is not saved."""
        if not self._has_tests and self.is_edited(self._parts[Tab.TESTS]):
            self._has_tests = True
            self._update_tabs()

    def _on_type_changed(self) -> None:
        self.details.set_expects_work(self._expects_work)
        self._update_tabs()

    def _suggest_grading(self) -> None:
        assert isinstance(self._settings, SubmissionForm)
        if not self._edited_parts():  # Ungraded work has no rubric.
            self.details.suggest_grading(self._settings.submission_type)

    def _update_tabs(self) -> None:
        is_program = isinstance(self._settings, SubmissionForm) and self._settings.asks_for_program
        applies = {
            Tab.RUBRIC: self.details.grading.currentIndex() == GradingType.POINTS,
            Tab.TESTS: self._has_tests or is_program,
        }
        self.hidden_tabs = tuple(tab for tab in applies if not applies[tab])
        self.tabs.hide_empty(*self.hidden_tabs)

    def _follow_points(self) -> None:
        self._update_tabs()
        with suppress(InvalidInputError):  # still being typed
            for form in self._parts.values():
                form.set_assignment(self.details.with_points())

    def _edited_parts(self) -> dict[Tab, RubricForm | SuiteForm]:
        return {
            tab: form
            for tab, form in self._parts.items()
            if self.is_edited(form) and tab not in self.hidden_tabs
        }

    def read_content(self) -> Assignment:
        content = super().read_content()
        for tab, form in self._edited_parts().items():
            with self.tabs.showing_errors(tab):
                form.validate()
        with self.tabs.showing_errors(Tab.SETTINGS):
            return self._settings.apply(content)

    async def save_own_tabs(self) -> None:
        for tab, form in self._edited_parts().items():
            with self.tabs.showing_errors(tab):
                await form.save(self.work.record)

    async def save_unpublished(
        self, content: Assignment, rule: GradeItemRule, attachments: Attachments, *, as_draft: bool
    ) -> None:
        session = self.session
        course = self.work.course
        publish_at = self.audience.schedule.value()
        files = await validate_files(attachments.paths)
        unchanged = attachments.unchanged
        await find_files_to_clean(files, unchanged)  # before anything is saved
        if not as_draft:
            await confirm_publication(
                self, self.context, course, content, rule, publish_at, self.audience.selection or ()
            )
        if self.work.is_new and (self.is_reassigned or self._edited_parts()):
            await self._create_draft(content)
        if self.is_reassigned:
            await save_selection(session, *await self.load_selection())
        await self.save_own_tabs()
        is_hidden = as_draft or publish_at is not None
        save = partial(drafts.save_draft, publish_at=publish_at) if is_hidden else drafts.publish
        sent = await save(
            session,
            course=course,
            content=content,
            files=files,
            draft=self.work.draft,
            on_progress=self.show_progress,
            place=self.place,
            unchanged=unchanged,
        )
        await self.save_rule(replace(rule, item=sent.record_id if self.work.is_new else self.work.stable_id))
        if is_hidden:
            await notify_drafted(self.context, course, sent, content.title, publish_at)
        else:
            undo = partial(drafts.undo_publish, session, course=course, sent=sent, kind=Assignment)
            undo_message = format_unpublished_message(content.title)
            notify_published(self.context, content.title, undo, undo_message, is_pending=sent.is_pending)

    async def _create_draft(self, content: Assignment) -> None:
        """Store a new assignment as a draft.

        Its rubric, tests and selected students can then be saved before students can see it.
        """
        find = partial(find_coursework, self.session, self.work.course, self.work.plan_id)
        if await find() is None:
            await drafts.save_draft(self.session, course=self.work.course, content=content, place=self.place)
        self.work = await find() or self.work
        self.attach_autosaves()
