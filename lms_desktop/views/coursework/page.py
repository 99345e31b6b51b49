"""The staff page of an assignment or quiz.

The tabs of quizzes and discussions are imported on first use, because importing stalls the window.
"""

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from PySide6.QtCore import Qt, QTimer
from PySide6.QtWidgets import QApplication, QMenu, QPushButton
from shiboken6 import isValid

from lms_desktop.client.batch import require_committed, require_online
from lms_desktop.client.courses.course import (
    get_assignment,
    get_course,
)
from lms_desktop.client.courses.drafts import copy_as_draft
from lms_desktop.client.courses.placement import Placement
from lms_desktop.client.coursework.coursework import Coursework, find_coursework
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.formatting import format_availability, format_datetime, format_due, now_ms
from lms_desktop.client.grading.points import format_grading
from lms_desktop.client.paper.print_runs import load_print_runs
from lms_desktop.client.paper.review import has_scripts
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import save_quiz_draft
from lms_desktop.i18n import N_, _, pgettext
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.courses.assignments import GradingType
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.courses.plan_items import ItemKind
from lms_desktop.school.discussions.listing import PostFilter
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.courses.submission_list import SubmissionListPage
from lms_desktop.views.coursework.actions import CourseworkActions
from lms_desktop.views.coursework.assignment_editor import AssignmentEditor
from lms_desktop.views.coursework.editor import CourseworkEditor, EditorData
from lms_desktop.views.coursework.printing import can_print, open_print_dialog
from lms_desktop.views.coursework.tabs import EDIT_TABS, CourseworkTabs, Tab
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.widgets.common import (
    Banner,
    button,
    clear_layout,
    hbox,
    icon_button,
    label,
    pill,
    restyle,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.lists import attach_lazy_menu
from lms_desktop.views.widgets.notifications import ToastAction

if TYPE_CHECKING:
    from lms_desktop.views.coursework.quiz_results import QuizResultTabs
    from lms_desktop.views.discussions.panel import DiscussionTab

_NEW_TITLES = {
    ItemKind.ASSIGNMENT: N_("New assignment"),
    ItemKind.QUIZ: N_("New quiz"),
    ItemKind.DISCUSSION: N_("New discussion"),
}


class CourseworkPage(Page):
    """The staff's tabbed page for one assignment or quiz. Teaching assistants get no editing tabs.

    Routes:
        coursework: `key` is a course ID and `item` a plan ID, or `key` alone is an assignment ID.
        edit_coursework: The same, but opens the Details tab.
        new_assignment, new_program, new_quiz, new_discussion: `key` is a course ID, and `item` an optional
            `Placement`.
        quiz_question: `key` is a published quiz's ID, and `item` the index of the question to select.
        review_posts: `key` is a published discussion's ID. Lists the posts that await a decision.
    """

    reload_on = (
        Changes.ASSIGNMENTS
        | Changes.DRAFTS
        | Changes.QUIZZES
        | Changes.SUBMISSIONS
        | Changes.GRADES
        | Changes.PEOPLE
        | Changes.COURSES
        | Changes.TUTOR  # the results of practice
    )
    shortcut_help = ((N_("Ctrl+Enter"), N_("Save or publish")), *SubmissionListPage.shortcut_help)

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._route = route
        self._place = route.item if isinstance(route.item, Placement) else Placement()
        self.work: Coursework | None = None
        self.editor: CourseworkEditor | None = None
        self.submission_list: SubmissionListPage | None = None
        self.discussion: DiscussionTab | None = None
        self.results: QuizResultTabs | None = None
        self._bank: ItemBank | None = None
        self._needs_new_editor = self._was_saved = False
        self._is_waiting = False
        self._title = label("", "title", wrap=True)
        self._summary = label("", "muted", wrap=True)
        self._state = pill()
        self._notice = Banner()
        restore = button(_("Restore draft"), "coursework.restore")
        restore.clicked.connect(lambda: self.tasks.start(self._restore(), busy=restore))
        self._deleted = Banner("", "warning", restore)
        self._preview = button(_("View as student"), "coursework.preview", on_click=self._open_preview)
        self._live = button(_("Follow in a lesson"), "coursework.live", on_click=self._open_lesson)
        self._grade = button(
            pgettext("verb", "&Grade"), "coursework.grade", on_click=partial(self._open, "grading")
        )
        self._print = button(_("Print ..."), "coursework.print", on_click=self._open_print_dialog)
        self._scripts = button(_("Scripts"), "coursework.scripts", on_click=partial(self._open, "scripts"))
        self._scripts.setToolTip(_("Import scans, and sort their pages by student"))
        self._paper_step: QPushButton | None = None  # until there are scripts
        self._primary: QPushButton | None = None
        self._actions = FlowLayout(self._preview, self._live, self._print, self._scripts, self._grade)
        self._more = icon_button("more", "coursework.more", _("More actions"))
        attach_lazy_menu(self._more, self._fill_menu)
        self.tabs = CourseworkTabs()
        self._notices = vbox(self._notice, self._deleted)
        self._footer = vbox()
        self.tabs.currentChanged.connect(self._mark_primary_action)
        self._requested_question: int | None = None
        self._post_filter = PostFilter.ALL
        if route.name == "review_posts":
            self._post_filter = PostFilter.TO_REVIEW
            self._route = Route("coursework", route.key, route.title)
        elif route.name == "quiz_question":
            self._requested_question = route.item
            self._route = Route("coursework", route.key, route.title)
        elif route.name != "coursework":
            self.tabs.setCurrentIndex(Tab.DETAILS)
        self._heading = vbox(
            hbox(self._title, 8, self._actions, self._more, stretch=0),
            hbox(self._state, self._summary, stretch=1),
            gap=4,
        )
        self.set_content(
            wrap_layout(
                vbox(
                    self._heading,
                    self.tabs,
                    self._notices,
                    self._footer,
                    margins=(24, 16, 24, 12),
                    stretch=1,
                )
            )
        )

    async def _find(self) -> Coursework | None:
        """Return the item, or None if it is a draft that was deleted while it was open."""
        route = self._route
        is_new = self._route.name.startswith("new_")
        if self.work is not None:
            course = self.work.course
            item = self.work.plan_id
        elif is_new or route.item:
            course = route.key
            item = self._place.plan_id if is_new else route.item
        else:
            course = (await get_assignment(self.session, route.key)).course
            item = route.key
        if work := await find_coursework(self.session, course, item):
            return work
        if self.work is not None and (self.work.draft or self.work.quiz_draft):
            return None
        if route.name == "new_program":
            return Coursework.new_program(self.session, course, item, self.context.zone)
        if is_new:
            kind = ItemKind[route.name.removeprefix("new_").upper()]
            return Coursework.new(self.session, course, item, self.context.zone, kind)
        raise InvalidInputError(
            _("This item is not available."), hint=_("It was deleted, or is still syncing.")
        )

    @property
    def help_key(self) -> str:
        tab = Tab(self.tabs.currentIndex())
        if tab in (Tab.DETAILS, Tab.SETTINGS) and self.work is not None:
            if self.work.is_quiz:
                return "new_quiz"
            if self.work.content.kind.has_posts:
                return "new_discussion"
        return f"coursework.{tab.name.lower()}"

    async def load(self) -> None:
        work = await self._find()
        deleted = _("This draft was deleted. Restore it to save your changes.")
        self._deleted.set_message("" if work else deleted, "warning")
        if work is None:
            return
        course = await get_course(self.session, work.course)
        data = await EditorData.load(self.session, work) if course.is_staff and not course.archived else None
        self._is_waiting = work.version in await self.session.uncommitted_ids()
        self._paper_step = await self._find_paper_step(work, course)
        self._bank = self._bank or ItemBank(self.session, work.course)
        if data and work.is_quiz and work.row is None:
            await self._bank.load()
        if self.editor is not None and self.editor.is_saving:
            self._show_header(work, course, data)
            return
        if self._was_saved:
            self._needs_new_editor = True
        await self._show(work, course, data)
        if self.results is not None:
            await self.results.load()
            self._mark_primary_action()
            if self._requested_question is not None:
                self.tabs.setCurrentIndex(Tab.RESULTS)
                self.results.questions.table.select(self._requested_question)
                self._requested_question = None

    async def _find_paper_step(self, work: Coursework, course: CourseRow) -> QPushButton | None:
        """Return the button for the next step of work on paper that has no scripts yet, or else None.

        That is Print for a quiz that has not been printed, and otherwise Scripts. Unlike a quiz, an
        assignment does not have to be printed from the app.
        """
        session = self.session
        if (
            work.row is None
            or not work.row.content.kind.has_scripts
            or await has_scripts(session, work.record)
        ):
            return None
        if not (work.is_quiz and can_print(self, work, course)):
            return self._scripts
        runs = await load_print_runs(session, course=work.course, assignment=work.record)
        return self._scripts if runs else self._print

    async def _show(self, work: Coursework, course: CourseRow, data: EditorData | None) -> None:
        before = self.work
        self.work = work
        self.course_id = work.course
        self._was_saved = False
        if not work.is_new:
            self.rerouted.emit(Route("coursework", work.course, course.content.title, work.plan_id))
        self._show_header(work, course, data)
        if (assignment := work.row.assignment if work.row else None) != self.assignment_id:
            self.assignment_id = assignment
            self._needs_new_editor = True
            self._build_result_tabs(work)
            self._build_posts_tab(work)
            if before and work.row and work.row.content.kind.has_scripts:
                # A quiz that moves to paper is briefly a draft, whose tabs do not show the next step.
                self.tabs.setCurrentIndex(Tab.RESULTS)
        elif (
            work.row
            and before
            and before.row
            and work.row.content.kind.has_scripts != before.row.content.kind.has_scripts
        ):
            self._build_result_tabs(work)
        await self._yield_if_hidden()
        editor = self.editor
        is_idle = editor is None or not (editor.has_changes or QApplication.activeModalWidget())
        if self._needs_new_editor or (is_idle and data != (editor and editor.data)):
            await self._build_editor(data)
        self.tabs.hide_empty(*self.editor.hidden_tabs if self.editor else ())
        self._mark_primary_action()
        await self._yield_if_hidden()
        if not self.is_loaded and work.is_new and self.editor is not None:
            QTimer.singleShot(0, self.editor, self.editor.details.title.setFocus)

    async def _yield_if_hidden(self) -> None:
        """Let the window handle input, unless the user would see a half-built page.

        Building the results, building the editor and showing them would together stall the window.
        """
        if not self.is_loaded:
            await asyncio.sleep(0)

    def _show_header(self, work: Coursework, course: CourseRow, data: EditorData | None) -> None:
        zone = self.context.zone
        self._title.setText(work.content.title or _(_NEW_TITLES[work.kind]))
        self._summary.setText("  ·  ".join([course.content.title, *_list_facts(work, zone)]))
        self._notice.set_message(_find_warning(work, course, data), "warning")
        text, tone = _describe_state(work, zone)
        if self._is_waiting:
            text = _("Waiting to sync") if work.row else _("Draft, waiting to sync")
            tone = "warning"
        self.refresh_after(work.row.availability.transitions if work.row else ())
        self._state.setText(text)
        restyle(self._state, tone=tone)
        self._preview.setVisible(work.row is not None or (work.is_quiz and data is not None))
        self._print.setVisible(can_print(self, work, course))
        self._scripts.setVisible(work.row is not None and work.row.content.kind.has_scripts)
        has_workspaces = work.kind is ItemKind.ASSIGNMENT and work.content.kind.has_workspaces
        self._live.setVisible(has_workspaces and work.row is not None and not work.row.archived)
        is_ungraded_topic = work.content.kind.has_posts and work.content.grading is GradingType.UNGRADED
        self._grade.setVisible(work.row is not None and not (_is_practice(work) or is_ungraded_topic))
        self._more.setVisible(work.row is not None or (data is not None and not work.is_new))

    def _fill_menu(self, menu: QMenu) -> None:
        assert self.work is not None
        CourseworkActions(self, self.work).fill_menu(menu, can_edit=self.editor is not None)

    def _build_result_tabs(self, work: Coursework) -> None:
        if self.submission_list is not None:
            self.submission_list.close_page()
            self.submission_list = None
            self.tabs.fill(Tab.SUBMISSIONS, None)
        if self.results is not None:
            self.results.stop()
            self.results.status.hide()
            self.results.kept_scores.hide()
            self.results.unscored.hide()
            self.results.release.hide()
            self.results = None
            for tab in (Tab.ATTEMPTS, Tab.RESULTS, Tab.QUESTIONS):
                self.tabs.fill(tab, None)
        if work.row is None:
            return
        kind = work.row.content.kind
        route = Route("submission_list", work.record, work.content.title)
        monitor = None
        if work.is_quiz and kind.has_attempts:
            from lms_desktop.views.coursework.quiz_monitor import StudentMonitor

            monitor = StudentMonitor(self, route, kind)
        self.submission_list = monitor or SubmissionListPage(self.context, route, kind)
        self.tabs.setTabText(Tab.SUBMISSIONS, _(work.content.kind.wording.students_tab))
        self.tabs.fill(Tab.ATTEMPTS if monitor else Tab.SUBMISSIONS, self.submission_list)
        self.submission_list.setFocusPolicy(Qt.FocusPolicy.NoFocus)
        self.submission_list.refresh()
        if work.is_quiz:
            from lms_desktop.views.coursework.quiz_results import QuizResultTabs

            self.results = results = QuizResultTabs(self, work.record, kind, monitor)
            self.tabs.fill(Tab.QUESTIONS, results.published)
            self.tabs.fill(Tab.RESULTS, results.questions)
            self._heading.addWidget(results.status)
            self._notices.addWidget(results.kept_scores)
            self._notices.addWidget(results.unscored)
            self._actions.addWidget(results.release)
            results.release.setVisible(not _is_practice(work))

    def _build_posts_tab(self, work: Coursework) -> None:
        if self.discussion is not None:
            self.discussion.close_page()
            self.discussion = None
        if work.row is not None and work.content.kind.has_posts:
            from lms_desktop.views.discussions.panel import DiscussionTab

            self.discussion = DiscussionTab(self.context, work.course, work.row.assignment, self._post_filter)
            self.discussion.refresh()
        self.tabs.fill(Tab.POSTS, self.discussion)

    async def _build_editor(self, data: EditorData | None) -> None:
        if self.editor is not None:
            self.editor.stop()
        clear_layout(self._footer)
        for tab in EDIT_TABS:
            if tab is not Tab.QUESTIONS or self.results is None:  # Published questions are not the editor's.
                self.tabs.fill(tab, None)
        self.editor = None
        self._needs_new_editor = False
        if data is not None:
            assert self._bank is not None
            arguments = self, self.tabs, data, self._place
            if data.work.is_quiz:
                from lms_desktop.views.coursework.quiz_editor import QuizEditor

                self.editor = QuizEditor(*arguments, self._bank)
            else:
                self.editor = AssignmentEditor(*arguments)
            self.editor.edited.connect(self._mark_primary_action)
            self.editor.saved.connect(self._on_saved)
            self.editor.discarded.connect(self._on_discarded)
            self.editor.outdated.connect(self._on_outdated)
            self._footer.addWidget(self.editor)
            self._needs_new_editor = True  # in case another load cancels this one half way
            await self.editor.finish_building(self._yield_if_hidden)
            self._needs_new_editor = False
            self.editor.update_bar()

    def _on_saved(self, is_published: bool) -> None:
        self._was_saved = True
        if is_published:
            self.tabs.setFocus()
            self.tabs.setCurrentIndex(Tab.ATTEMPTS)  # or else the first tab that it has
        self.refresh()

    def _on_discarded(self, restorers: Sequence[Callable[[], object]]) -> None:
        def undo() -> None:
            for restore in restorers:
                restore()
            if isValid(self):
                self._reset_editor()

        self._reset_editor()
        self.messages.info(_("Changes discarded"), action=ToastAction(_("Undo"), undo))

    def _on_outdated(self) -> None:
        self._reset_editor()
        self.messages.warning(
            _("Not saved yet, because this item changed while you were editing."),
            hint=_("The form now shows the latest version with your changes. Check it and save again."),
        )

    async def _restore(self) -> None:
        """Recreate a draft that was deleted while it was open, and reopen it with the user's input."""
        work = self.work
        session = self.session
        assert work is not None
        await require_online(session)
        if work.quiz_draft:
            bank = ItemBank(session, work.course)
            sent = await save_quiz_draft(bank, work.plan_id, work.quiz_draft.content)
        else:
            place = Placement(work.plan_id)
            sent = await copy_as_draft(
                session, course=work.course, content=work.content, source=work.draft, place=place
            )
            self.messages.warning(
                _("Restored without any rubric, tests, category, schedule or selected students.")
            )
        require_committed(sent)
        self._reset_editor()

    def _reset_editor(self) -> None:
        self._needs_new_editor = True
        self.refresh()

    def _mark_primary_action(self) -> None:
        """Highlight the button for the next step: printing, scanning or scoring on paper, or grading.

        None of them is highlighted while the user is editing or supervising an exam.
        """
        tab = self.tabs.currentIndex()
        is_editing = tab in EDIT_TABS or (self.editor is not None and self.editor.has_changes)
        quiz = self.work.row.quiz if self.work and self.work.row else None
        is_proctoring = tab == Tab.ATTEMPTS and quiz is not None and quiz.exam_mode
        scoring_step = self.results.next_step if self.results else None
        primary = None if is_editing or is_proctoring else self._paper_step or scoring_step or self._grade
        if self._primary is not None and self._primary is not primary:
            restyle(self._primary, kind="")
        if primary is not None:
            restyle(primary, kind="primary")
        self._primary = primary

    def _open(self, screen: str) -> None:
        assert self.work is not None
        self.context.navigate(Route(screen, self.work.record, self.work.content.title))

    def _open_lesson(self) -> None:
        assert self.work is not None
        assert self.work.row is not None
        self.context.navigate(Route("live", self.work.row.course, item=self.work.record))

    def _open_print_dialog(self) -> None:
        assert self.work is not None
        self.tasks.start(open_print_dialog(self, self.work), busy=self._print)

    def _open_preview(self) -> None:
        from lms_desktop.views.coursework.quiz_editor import QuizEditor

        if isinstance(editor := self.editor, QuizEditor) and editor.work.row is None:
            editor.tasks.start(editor.preview(), busy=self._preview, on_error=editor.show_error)
        else:
            self._open("assignment_preview")

    def refresh(self) -> None:
        super().refresh()
        if self.submission_list is not None:
            self.submission_list.refresh()

    def on_changes(self, changes: ChangeSet) -> None:
        is_practice = self.work is not None and _is_practice(self.work)
        super().on_changes(changes if is_practice else changes.select(~Changes.TUTOR))
        for tab in (self.submission_list, self.discussion):
            if tab is not None:
                tab.on_changes(changes)

    async def apply_changes(self, changes: ChangeSet) -> None:
        """Reload only the results and the next step if just students' work changed, and otherwise all."""
        if changes.students is None or changes.select(Changes.COURSES | Changes.PEOPLE):
            await self.load()
            return
        if self._paper_step and self.work and await has_scripts(self.session, self.work.record):
            self._paper_step = None
        if self.results is not None:
            await self.results.load()
        self._mark_primary_action()

    def close_page(self) -> None:
        for part in (self.editor, self.results):
            if part is not None:
                part.stop()
        for tab in (self.submission_list, self.discussion):
            if tab is not None:
                tab.close_page()
        self.editor = None
        super().close_page()


def _is_practice(work: Coursework) -> bool:
    return work.row is not None and work.row.quiz is not None and work.row.quiz.practice


def _is_final(work: Coursework) -> bool:
    """Return whether the item's points and audience are known. A quiz's are fixed only on publication."""
    return bool(work.record) and work.quiz_draft is None


def _list_facts(work: Coursework, zone: str) -> list[str]:
    """Return phrases that summarise an item's dates, points and audience.

    The opening time of a published item is left out, because its status label gives it.
    """
    content = work.content
    facts = []
    if content.opens is not None and work.row is None:
        facts.append(_("opens {time}").format(time=format_datetime(content.opens, zone, now_ms())))
    if content.due:
        facts.append(format_due(content.due, zone, now_ms()))
    if content.closes is not None:
        facts.append(_("closes {time}").format(time=format_datetime(content.closes, zone, now_ms())))
    if _is_final(work):
        facts.append(format_grading(content))
    if content.kind.has_scripts:
        facts.append(_("on paper"))
    if content.selected_only:
        facts.append(_("for selected students"))
    return facts


def _find_warning(work: Coursework, course: CourseRow, data: EditorData | None) -> str:
    if course.archived:
        return _("The course is archived, so this cannot be edited.")
    if work.is_quiz and work.scheduled_at is not None:
        return _(
            "The questions were copied when this quiz was scheduled. After changing them, here or in the "
            "bank, choose Schedule again."
        )
    if work.content.selected_only and data and _is_final(work) and not data.audience.assigned:
        return _("This is assigned to nobody. Select students on the Settings tab.")
    return ""


def _describe_state(work: Coursework, zone: str) -> tuple[str, str]:
    """Return the (text, tone) of the item's status label."""
    if work.scheduled_at is not None:
        return _("Scheduled for {time}").format(
            time=format_datetime(work.scheduled_at, zone, now_ms())
        ), "accent"
    if work.row is None:
        return _("Draft"), ""
    if work.row.archived:
        return _("Archived"), ""
    availability = format_availability(work.row.availability, now_ms(), zone)
    return (availability, "warning") if availability else (_("Published"), "success")
