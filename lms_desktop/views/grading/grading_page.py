"""The grading page: student list, submission viewer and grade form.

The form is autosaved on every keystroke, and sent as a draft when the grader pauses or moves on. Students see
nothing until grades are released, which is a separate step with a preview.
"""

import dataclasses
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import PurePosixPath

from msgspec.structs import replace
from PySide6.QtWidgets import QAbstractScrollArea, QTabWidget, QWidget

from lms_desktop.client.courses.groups import load_course_groups
from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.files.blobs import FileEntry, StoredFiles
from lms_desktop.client.grading.feedback.feedback_files import open_returned_files
from lms_desktop.client.grading.grade_drafts import confirmed_partners, resolve_grade_conflict
from lms_desktop.client.grading.grade_revisions import GradeConflict, find_grade_conflict
from lms_desktop.client.grading.grading_list import (
    GradingList,
    GradingRow,
    choose_version,
    load_grading_list,
    reload_grading_rows,
)
from lms_desktop.client.grading.offline.bulk_download import student_folder_name
from lms_desktop.client.grading.partners import awaits_copy
from lms_desktop.client.grading.release.grade_release import find_withheld, preview_release
from lms_desktop.client.grading.rubrics.rubrics import redact_file_name
from lms_desktop.client.statuses import awaits_marks
from lms_desktop.client.submissions import claims as claims_api
from lms_desktop.client.submissions.decryption import DecryptedSubmission
from lms_desktop.i18n import N_, _
from lms_desktop.school.changes import ChangeScope, ChangeSet
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.courses.work_kinds import WorkKind
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.views.annotations.annotated_view import AnnotatedView
from lms_desktop.views.annotations.editor import AnnotationEditor
from lms_desktop.views.courses.submission_list import ExtensionDialog
from lms_desktop.views.grade_changes.release_dialogs import GradeHistoryDialog, RegradeDialog, ReleaseDialog
from lms_desktop.views.grading.autosave import GradeAutosaver, grade_content
from lms_desktop.views.grading.code_actions import CodeActions
from lms_desktop.views.grading.comment_actions import CommentActions
from lms_desktop.views.grading.duplicate_files import DuplicateFilesBanner
from lms_desktop.views.grading.file_returner import FileReturner
from lms_desktop.views.grading.grading_form import GradingForm
from lms_desktop.views.grading.grading_menu import GradingMenu
from lms_desktop.views.grading.grading_status import (
    find_next_work,
    grading_badge,
    list_to_grade,
    needs_grading,
)
from lms_desktop.views.grading.held_work import HeldWorkBanner
from lms_desktop.views.grading.resubmission import toggle_resubmission
from lms_desktop.views.grading.rubric_actions import RubricActions
from lms_desktop.views.grading.student_list import create_student_list
from lms_desktop.views.grading.student_posts import StudentPostsPane
from lms_desktop.views.grading.student_script import ScriptNotices, ScriptOpener
from lms_desktop.views.grading.team_banner import TeamBanner, offer_team_release
from lms_desktop.views.grading.work_cache import MAX_PREFETCH_BYTES, PREFETCH_COUNT, SubmissionCache
from lms_desktop.views.messages.new_message import NewMessageDialog
from lms_desktop.views.quizzes.monitor.quiz_answers import QuizAnswersPane
from lms_desktop.views.quizzes.monitor.script_answers import ScriptAnswersPane
from lms_desktop.views.screen.group_filter import GroupFilter, add_scope, select_rows
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.screen.student_links import StudentButton, open_student, student_link
from lms_desktop.views.viewer.file_actions import FileActions
from lms_desktop.views.viewer.file_pages import FileChooser, default_file
from lms_desktop.views.viewer.file_view import FileView
from lms_desktop.views.viewer.photo_pages import Photo
from lms_desktop.views.widgets.common import (
    Banner,
    FillScrollArea,
    button,
    hbox,
    label,
    make_splitter,
    named,
    shortcut,
    vbox,
    wrap_layout,
)


def _default_version(row: GradingRow) -> SubmissionRow | None:
    return row.counted_version or row.current_version


def _explain_no_version(row: GradingRow | None) -> str:
    if row is not None and row.is_shared:
        return _("Submitted by a partner.")
    return _("No accepted submission") if row is not None and row.held is not None else _("No submission")


def _summary_template(grading_list: GradingList) -> str:
    if grading_list.row.content.kind.has_scripts:
        return _(
            "{course_title}  ·  {submitted} of {count} scanned  ·  {waiting} to grade  ·  {drafts} to release"
        )
    if grading_list.row.quiz is not None and grading_list.row.quiz.practice:
        return _("{course_title}  ·  {submitted} of {count} submitted")
    if not grading_list.row.content.expects_work:
        return _("{course_title}  ·  {waiting} to grade  ·  {drafts} to release")
    return _(
        "{course_title}  ·  {submitted} of {count} submitted  ·  {waiting} to grade  ·  {drafts} to release"
    )


class GradingPage(Page):
    """Lets staff grade one assignment. The route's item, if any, is the student to select first."""

    reload_on = (
        Changes.SUBMISSIONS
        | Changes.GRADES
        | Changes.ASSIGNMENTS
        | Changes.QUIZZES
        | Changes.DISCUSSIONS
        | Changes.PAPER
        | Changes.COURSES
    )
    needs_full_width = True
    shortcut_help = (
        (N_("J / K"), N_("Next or previous student")),
        ("Z", N_("Next ungraded")),
        ("1 – 9", N_("Apply a rubric item (0: none)")),
        ("[ / ]", N_("Previous or next criterion")),
        ("V / H / N / D", N_("Select, highlight, comment or draw")),
        ("Shift+N", N_("Add a comment without the mouse")),
        ("G", N_("Points")),
        ("PgUp / PgDown", N_("Scroll the work from the points field")),
        ("C", N_("Feedback")),
        ("Ctrl+Enter", N_("Save and go to the next student")),
        ("/", N_("Comment bank (in a field: Ctrl+/)")),
        ("Ctrl+Shift+K", N_("Add selected text to the comment bank")),
        ("Ctrl+Z", N_("Undo the last grade change (in a field: undo typing)")),
        ("Esc", N_("Leave the field")),
        ("R", N_("Release ...")),
        ("M", N_("More: download, return, CSV")),
    )

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._assignment = self.assignment_id = route.key
        self._initial_student: int | None = route.item
        self._former = (route.item,) if route.item else ()  # The gradebook also links to former students.
        self._grading_list: GradingList | None = None
        self._row: GradingRow | None = None
        self._cache = SubmissionCache(context.session)
        self.autosaver = GradeAutosaver(context, self._assignment, self._save_form, self._on_saved)
        self._undoing = False
        self._title = label("", "title", wrap=True)
        self._subtitle = label("", "muted", wrap=True)
        self._release_button = button(
            _("&Release ..."), "grading.release", kind="primary", icon_name="send", on_click=self.release
        )
        self._next_button = button(
            _("Next ungraded (Z)"),
            "grading.next",
            accessible_name=_("Next ungraded"),
            on_click=self.next_ungraded,
        )
        self.menu = GradingMenu(self, self._save_form, lambda: self._comments.open_bank(), self._open_pile)
        self.menu.release_action.triggered.connect(self._release_current)
        self.menu.message_action.triggered.connect(self._message_current)
        self.list = create_student_list(grading_badge, student_link(context, self._student_of))
        self.list.row_selected.connect(self._on_select)
        self._groups = GroupFilter("grading.group", context)
        self._groups.changed.connect(self._change_group)
        self._open_files: StoredFiles | None = None  # The set that the displayed file belongs to.
        self._failed_version: SubmissionRow | None = None  # The row as it was when opening failed.
        self.form = GradingForm(context.zone, self.session.person.number)
        self._student_button = StudentButton(context, "grading.student_page")
        self.form.set_name_button(self._student_button)
        viewer = self._build_viewer()
        self.list.row_activated.connect(lambda _row: self._focus_score())
        self._connect_form()
        self._comments: CommentActions = CommentActions(
            self,
            self.form,
            self.annotated,
            self.annotator,
            self.autosaver,
            lambda: (self._grading_list, self._row),
        )
        panes = (self.list, viewer, FillScrollArea(self.form))  # In a low window, only the form scrolls.
        for pane, min_width in zip(panes, (130, 400, 290), strict=True):
            pane.setMinimumWidth(min_width)
        name = _("Students, submission and grade")
        splitter = make_splitter("grading.split", name, *panes, sizes=[180, 822, 320], gap=10)
        splitter.setStretchFactor(1, 1)
        self._claims = Banner("", "accent")
        content = QWidget()
        heading = vbox(self._title, self._subtitle, gap=2)
        header = hbox(
            heading, self._groups, self.menu.button, self._next_button, self._release_button, stretch=0
        )
        content.setLayout(vbox(header, self._claims, splitter, gap=12, margins=(12, 10, 12, 10), stretch=2))
        self.set_content_later(content)
        for key, action in {
            "J": lambda: self.move_selection(1),
            "K": lambda: self.move_selection(-1),
            "Z": self.next_ungraded,
            "G": self.form.focus_grade,
            "C": self.form.feedback.setFocus,
            "R": self.release,
            "Ctrl+Return": self.save_and_next,
            "Alt+Return": self._open_student,
            "/": self._comments.open_bank,
            "Ctrl+/": self._comments.open_bank,
            "Ctrl+Shift+K": self._comments.add_selection_to_bank,
            "Ctrl+Z": self._undo_in_focused_pane,
            "M": self.menu.button.showMenu,
        }.items():
            shortcut(self, key, action)
        shortcut(self.form.points, "PgDown", partial(self._scroll_work, 1), inside=True)
        shortcut(self.form.points, "PgUp", partial(self._scroll_work, -1), inside=True)

    def _build_viewer(self) -> QWidget:
        self._file_actions = files = FileActions(self, self.context, self.tasks, lambda: self.file.siblings())
        self.chooser = FileChooser("grading.files")
        self.chooser.chosen.connect(lambda file: self.tasks.start(self._show_file(file), key="open"))
        self.file: FileView = FileView(
            "grading.pdf",
            self.tasks,
            on_open_externally=lambda: files.open(self.file.export_name, self.file.data),
        )
        self.file.rename_photo = self._with_student_name
        self.file.photo_reached.connect(self._on_photo_reached)
        self.reader = self.file.reader
        self.annotated = AnnotatedView(
            self.file, self.tasks, lambda name: self._show_file(self.chooser.select(name)), editable=True
        )
        self.annotator = AnnotationEditor(self, self.annotated, self._assignment)
        self.file.add_tool(self.annotator)
        exports = self.annotated.export_entries(files)
        self.file.add_overflow_menu(
            files.menu(
                "grading.file", lambda: self.file.export_name, self.file.data, _("More tools"), exports
            )
        )
        self.quiz: QuizAnswersPane | ScriptAnswersPane | None = None
        self.posts: StudentPostsPane | None = None
        self._paper_tabs: QTabWidget | None = None  # A quiz on paper has both answers and a script.
        self._scripts = ScriptOpener(self, self.annotated)
        self._script_notices = ScriptNotices(self._keep_grade_for_script, self._open_pile)
        self._files_pane = wrap_layout(
            vbox(self.chooser, self.annotated, self.annotator.notice, gap=4, stretch=1)
        )
        self._held = HeldWorkBanner(self, self._show_version)
        self._team = TeamBanner(self, self._reveal_student)
        self._duplicates_banner = DuplicateFilesBanner(self.context)
        for notice in (
            self._duplicates_banner,
            self._held,
            self._team,
            self.annotator.strays,
            self._script_notices,
        ):
            self.form.details.body.insertWidget(0, notice)
        self._viewer = vbox(self._files_pane)
        return wrap_layout(vbox(wrap_layout(self._viewer), self.form.details, gap=6, stretch=0))

    def _score_quiz(self, kind: WorkKind) -> None:
        if self.quiz is None:
            pane = ScriptAnswersPane if kind.has_scripts else QuizAnswersPane
            self.quiz = pane(self, self._assignment, self._former)
            if kind.has_scripts:
                self._paper_tabs = named(QTabWidget(), "grading.paper_tabs", _("Answers and script"))
                self._paper_tabs.addTab(self.quiz, _("Answers"))
                self._paper_tabs.addTab(self._files_pane, _("Script"))
                self._paper_tabs.currentChanged.connect(self._show_script)
                self._viewer.addWidget(self._paper_tabs)
            else:
                self._viewer.addWidget(self.quiz)
                self._files_pane.hide()
        self.quiz.scoring.request()

    def _show_posts_pane(self) -> None:
        if self.posts is None:
            self.posts = StudentPostsPane(self.context)
            self._viewer.addWidget(self.posts)
            self._files_pane.hide()

    def _focus_score(self) -> None:
        is_quiz_shown = self.quiz is not None and self.quiz.isVisibleTo(self)
        (self.quiz if is_quiz_shown else self.form).focus_score()

    def _connect_form(self) -> None:
        self._returner = FileReturner(
            self,
            self.form,
            self.autosaver,
            lambda: self._row,
            lambda: self._grading_list.rows if self._grading_list else (),
        )
        self._rubric_actions = RubricActions(self, self.form, self.menu.button.menu())
        self._code_actions = CodeActions(self, self.file, self.form, self.menu.button.menu(), self._save_form)
        self.form.rubric.scope_changed.connect(self.refresh)
        self.form.resubmit_button.clicked.connect(self._toggle_resubmission)
        self.form.edited.connect(self._on_edit)
        self.form.next_requested.connect(self.save_and_next)
        self.form.escape_pressed.connect(self.list.setFocus)
        self.form.undo_requested.connect(self.undo)
        self.form.regrade_requested.connect(lambda: self._after_scoring(self._regrade))
        self.form.reply_button.clicked.connect(lambda: self._after_scoring(self._rubric_actions.reply))
        self.form.history_requested.connect(self._show_history)
        self.form.versions.opened.connect(self._show_version)
        self.form.versions.chosen.connect(self._choose_version)
        self.form.versions.extension_requested.connect(self._grant_extension)
        self.form.returned_files_requested.connect(self._show_returned)
        self.form.conflict_resolved.connect(self._on_conflict_choice)

    async def load(self) -> None:
        """Reload the list without overwriting edits in progress."""
        await self._show_loaded(self._load_grading_list(), reloads_groups=True)

    async def _load_grading_list(self) -> GradingList:
        return await load_grading_list(
            self.session, assignment=self._assignment, previous=self._grading_list, former=self._former
        )

    async def apply_changes(self, changes: ChangeSet) -> None:
        """After a submission or a draft, reload only those rows. After other changes, reload the list.

        The selected student's row is always reloaded, because it may have a local autosave.
        """
        grading_list = self.menu.grading_list  # has the real names even while they are hidden
        if grading_list is None or self._row is None or not changes.is_individual_work:
            await self.load()
        else:
            students = {self._row.student, *(changes.students or ())}
            await self._show_loaded(reload_grading_rows(self.session, grading_list, students))

    async def _show_loaded(self, loading: Awaitable[GradingList], *, reloads_groups: bool = False) -> None:
        saves_before = self.autosaver.completed_saves
        grading_list = await loading
        self.menu.set_grading_list(grading_list)
        self.course_id = grading_list.row.course
        if grading_list.row.content.kind.has_posts:
            self._show_posts_pane()
        if grading_list.row.quiz is not None:
            self._score_quiz(grading_list.row.content.kind)
        grading_list = await self._rubric_actions.prepare(grading_list)
        if reloads_groups:
            await self._load_groups(grading_list.course)
        self.show_grading_list(grading_list, is_stale=saves_before != self.autosaver.completed_saves)
        await self._duplicates_banner.load_starter(grading_list.row)
        self._duplicates_banner.set_grading_list(grading_list, self._row)
        claims = await claims_api.list_claims(self.session, assignment=self._assignment)
        header = _("Submissions lost during a system recovery (verified by receipt):")
        lines = [claims_api.format_claim_for_staff(claim, self.context.zone) for claim in claims]
        self._claims.set_message("\n".join((header, *lines)) if claims else "", "accent")

    async def _load_groups(self, course: CourseRow) -> None:
        groups = await load_course_groups(self.session, course)
        # The open student must stay. Otherwise the rest of what is being typed would go to someone else.
        open_student_id = self._row.student if self._row else self._initial_student
        self._groups.show_groups(course.course, groups.groups, keep=open_student_id)

    def _change_group(self) -> None:
        if self._grading_list is not None:
            self._show_students(self._grading_list)
            if self.list.selected_row() is None:
                self._select_first(self.list.rows.rows)

    def _select_first(self, rows: Sequence[GradingRow], preferred: int | None = None) -> None:
        """Select the student with the `preferred` ID, or else the first to grade, or else the first."""
        candidates = [row for row in rows if row.student == preferred]
        candidates += [*list_to_grade(rows), *rows]
        if candidates:
            self.list.select(candidates[0].student)

    def _show_students(self, grading_list: GradingList) -> None:
        """List and count the chosen group's students. Moving between students follows that list."""
        rows = select_rows(grading_list.rows, self._groups.group)
        self.menu.set_group(self._groups.group)
        self._code_actions.set_grading_list(dataclasses.replace(grading_list, rows=rows))
        submitted = sum(row.current_submission is not None or row.has_script for row in rows)
        ungraded = len(list_to_grade(rows, self.form.rubric.pinned_criterion))
        by_id = {row.student: row for row in grading_list.rows}
        drafts = [
            row for row in rows if row.has_unreleased_changes or row.has_autosave or awaits_copy(row, by_id)
        ]
        withheld = find_withheld(grading_list)
        self._subtitle.setText(
            _summary_template(grading_list).format(
                course_title=grading_list.course.content.title,
                submitted=submitted,
                count=len(rows),
                waiting=ungraded,
                drafts=sum(not (row.is_partly_graded or row.student in withheld) for row in drafts),
            )
        )
        self._release_button.setEnabled(bool(drafts))
        self._next_button.setEnabled(ungraded > 0)
        self.list.set_rows(rows)

    def show_grading_list(self, grading_list: GradingList, *, is_stale: bool = False) -> None:
        """Update the page. A stale list, which predates the latest save, leaves the form unchanged."""
        is_first_load = self._grading_list is None
        names_toggled = self._grading_list is not None and bool(self._grading_list.hidden_names) != bool(
            grading_list.hidden_names
        )
        self.chooser.format_name = self.file.format_name = partial(
            redact_file_name, grading_list.hidden_names
        )
        self._grading_list = grading_list
        self.form.set_grading_list(grading_list)
        # The dialog for an extension would identify the student.
        self.form.versions.configure(
            is_quiz=grading_list.row.quiz is not None,
            can_extend=grading_list.course.is_staff and not grading_list.hidden_names,
        )
        self.menu.update_student_actions(grading_list)
        self._title.setText(grading_list.row.content.title)
        self._show_students(grading_list)
        if is_first_load and grading_list.rows:
            self._select_first(self.list.rows.rows, self._initial_student)
            self.list.setFocus()
        elif not is_stale:
            self._update_current_student(grading_list)
        if names_toggled and self._row is not None:
            self._show_version(_default_version(self._row))
        self._update_student_button()
        self.autosaver.on_grading_list_loaded(grading_list.rows, is_stale=is_stale)

    def _open_pile(self) -> None:
        """Go to the selected student's pages on the Scripts page."""
        if self.menu.grading_list is not None:
            row = self.menu.grading_list.row
            student = self._row.student if self._row else None
            self.context.navigate(Route("scripts", row.assignment, row.content.title, student))

    def _update_current_student(self, grading_list: GradingList) -> None:
        """Apply changes to the selected student without overwriting edits in progress."""
        current = self.list.selected_row()
        shown = self._row
        if current is None or shown is None or current.student != shown.student:
            return
        busy = self.form.is_dirty or self.autosaver.is_saving or self.annotated.selected is not None
        if busy:  # The draft must refer to the grade and version that the grader saw.
            current = replace(
                current,
                grade=shown.grade,
                submission=shown.submission,
                declined_submission=shown.declined_submission,
                has_stale_zero=shown.has_stale_zero,
            )
        self._row = current
        if not busy and grade_content(current) != self.form.value() and not self.form.error_banner.text():
            self.form.show_row(current)
            self._check_for_conflict(current)
        self.form.update_row(current)
        self._show_notices(current)
        self.annotator.show_student(current)
        version = _default_version(current)
        is_new_script = (current.script.version, current.script.error) != (
            shown.script.version,
            shown.script.error,
        )
        if current.submission != shown.submission or current.kind.has_posts or is_new_script:
            self._show_version(version)
        elif self._failed_version is not None:
            self.tasks.start(self._reopen_if_readable(self._failed_version), key="open")
        self._announce_new_work(shown, current)

    async def _reopen_if_readable(self, version: SubmissionRow) -> None:
        """Show a version that could not be opened, if a key has since been added for this user."""
        with suppress(ClientError):  # The page already says why.
            await self._cache.get(version)
            await self._open(version)

    def _announce_new_work(self, shown: GradingRow, current: GradingRow) -> None:
        if shown.has_script and current.script.digest != shown.script.digest:
            self.messages.info(_("The pages of {name}'s script have changed").format(name=current.name))
        newest = current.current_version
        is_new = current.current_submission != shown.current_submission
        if is_new and newest is not None and not (newest.is_collected or newest.accepted_at):
            text = _("{name} has resubmitted. The grade stays with the version that it was given for.")
            if current.submission == newest.submission:
                text = _("{name} has resubmitted. Now showing version {number}.")
            self.messages.info(text.format(name=current.name, number=newest.number))

    def _show_notices(self, student: GradingRow) -> None:
        self._held.show_student(student)
        if self._grading_list is not None:
            self._team.show_student(student, self._grading_list)
        hides_names = self._grading_list is not None and bool(self._grading_list.hidden_names)
        self._script_notices.show_student(student, hides_names=hides_names)

    def _keep_grade_for_script(self) -> None:
        if self._row is not None:
            self.form.change_version(self._row)
            self._save_form()
            self._focus_score()

    def _choose_version(self, submission: int | None) -> None:
        if self._row is not None:
            self._row = choose_version(self._row, submission)
            self.form.change_version(self._row)
            self._show_version(_default_version(self._row))
            self._save_form()
            if self._row.released is not None:
                self.refresh()  # so that the list has the choice, which waits for "Update grade"

    def _grant_extension(self) -> None:
        if self._row is not None:
            ExtensionDialog(
                self, self.context, self._assignment, self.refresh, students=[self._row.student]
            ).open()

    # Navigation

    def _student_of(self, row: GradingRow | None) -> tuple[int, str] | None:
        """Return the (ID, name) for a row's link to the student's page.

        Returns None while names are hidden, because that page would identify the student.
        """
        if row is None or self._grading_list is None or self._grading_list.hidden_names:
            return None
        return row.student, row.name

    def _update_student_button(self) -> None:
        self._student_button.set_student(*self._student_of(self._row) or (0, ""))

    def _open_student(self) -> None:
        if student := self._student_of(self._row):
            open_student(self.context, *student)

    def _reveal_student(self, student_id: int) -> None:
        self._groups.reveal(student_id)
        self.list.select(student_id)

    def move_selection(self, offset: int) -> None:
        """Select the student `offset` rows down the list, or up if it is negative."""
        rows = self.list.rows.rows
        if not rows or self._row is None:
            return
        index = next((number for number, item in enumerate(rows) if item.student == self._row.student), 0)
        self.list.select(rows[min(max(index + offset, 0), len(rows) - 1)].student)

    def save_and_next(self) -> None:
        """Save the draft and move to the next student's points field.

        While any work remains to grade, students who submitted nothing are skipped. Team members always are.
        """
        if not self.form.check_points():
            return
        before = self._row
        rows = [self.autosaver.with_local_edits(row) for row in self.list.rows.rows]
        current = before.student if before else None
        if student := find_next_work(rows, current, self.form.rubric.pinned_criterion):
            self.list.select(student.student)
        if self._row is before:
            self._save_form()
            self.messages.info(add_scope(_("You have reached the last student"), self._groups.group))
        self._focus_score()

    def next_ungraded(self) -> None:
        """Select the next student who needs grading, wrapping around at the end."""
        if not self.form.check_points():
            return
        rows = self.list.rows.rows
        index = next(
            (n for n, item in enumerate(rows) if self._row and item.student == self._row.student), -1
        )
        following = (*rows[index + 1 :], *rows[: index + 1])
        for item in list_to_grade(following, self.form.rubric.pinned_criterion):
            if self._row is None or item.student != self._row.student:
                self.list.select(item.student)
                self._focus_score()
                return
        self.messages.info(add_scope(_("No more submissions to grade"), self._groups.group))

    def _scroll_work(self, screens: int) -> None:
        if isinstance(self.file.view, QAbstractScrollArea):
            bar = self.file.view.verticalScrollBar()
            bar.setValue(bar.value() + screens * bar.pageStep())

    def _on_select(self, student: GradingRow | None) -> None:
        if student is None or self._grading_list is None:
            return
        if self._row is not None and student.student == self._row.student:
            return
        self._leave_student()
        self._row = self.autosaver.with_local_edits(student)
        self.form.show_row(self._row)
        self._update_student_button()
        self._duplicates_banner.show_student(self._row)
        self._show_notices(self._row)
        self.annotator.show_student(student)
        self._show_version(_default_version(student))
        self._check_for_conflict(student)

    def _show_version(self, version: SubmissionRow | None) -> None:
        self._failed_version = None
        self._returner.watch(None)
        self.form.versions.show_open(version)
        if self._row is not None and self._row.kind.has_scripts:
            self._show_script()
            if self.quiz is None:
                return
        self.tasks.start(self._open(version), key="open")

    def _show_script(self) -> None:
        """Show the selected student's script. In a quiz, it is fetched only while its tab is open."""
        self._open_files = None
        self.chooser.show_files(())
        self.tasks.start(self._open_script(), key="open" if self.quiz is None else "script")

    async def _open_script(self) -> None:
        if self._row is None or (
            self._paper_tabs is not None and self._paper_tabs.currentWidget() is self.quiz
        ):
            self.file.close_file()
            return
        rows = self.list.rows.rows
        index = next((n for n, item in enumerate(rows) if item.student == self._row.student), 0)
        await self._scripts.show(self._row, (*rows[index + 1 :], *rows[:index]))

    async def _open(self, version: SubmissionRow | None) -> None:
        self._failed_version = None
        if isinstance(self.quiz, ScriptAnswersPane) and self._row is not None:
            thread = self.form.open_request
            await self.quiz.show_student(self._row, thread.request.content.question if thread else None)
            return
        if isinstance(self.quiz, QuizAnswersPane) and self._row is not None:
            self._show_no_file("")
            self._files_pane.hide()
            await self.quiz.show_submission(version, is_current=version == self._row.current_version)
            return
        if self.posts is not None and self._row is not None and self._grading_list is not None:
            self._show_no_file("")
            self._files_pane.hide()
            await self.posts.show_student(self._grading_list, self._row.student)
            return
        if version is None:
            self._show_no_file(_explain_no_version(self._row))
            return
        if self._cache.peek(version) is None:  # Never show a submission under another student's name.
            self._show_no_file(_("Loading ..."))
        try:
            submission, first, data = await self._cache.get(version)
        except ClientError as error:
            self._failed_version = version
            self._show_no_file(_("Could not open the submission"), str(error))
            raise
        if not self.file.is_preloaded(data):  # Decoding can take seconds too.
            self._show_no_file(_("Loading ..."))
        self._open_files = submission
        self.chooser.show_files(submission.files, first)
        await self._show_file(first, data)
        self.form.show_note(submission.note)
        upcoming = self._versions_to_prefetch()
        self._cache.prefetch(upcoming)
        if upcoming:
            with suppress(ClientError):  # Reported when that submission is selected.
                _submission, first, data = await self._cache.get(upcoming[0])
                self.file.preload(first.name, data)
                await self.annotator.store.load(upcoming[0].student)

    def _versions_to_prefetch(self) -> list[SubmissionRow]:
        """Return the next submissions in the list and the next ungraded ones."""
        rows = self.list.rows.rows
        index = next((n for n, item in enumerate(rows) if self._row and item.student == self._row.student), 0)
        following = (*rows[index + 1 :], *rows[:index])
        below = list(filter(None, map(_default_version, rows[index + 1 :])))[:PREFETCH_COUNT]
        ungraded = [
            item.current_version for item in following if item.current_version and needs_grading(item)
        ][:PREFETCH_COUNT]
        return [version for version in below + ungraded if version.size <= MAX_PREFETCH_BYTES]

    # Drafts

    def _on_edit(self) -> None:
        if self._row is not None:
            self.autosaver.record_edit(self._row, self.form.value())
            if not self.form.error_banner.text():
                self.messages.resolved.emit(self._points_error_key(self._row))
                if self._row.released is None:
                    self._release_button.setEnabled(True)

    def _points_error_key(self, student: GradingRow) -> str:
        return f"points/{self._assignment}/{student.student}"

    def _leave_student(self) -> None:
        """Save the form. Invalid points are reported in a message now, because their field is going away."""
        self._save_form()
        if self._row is not None and self.form.is_dirty and self.form.points_error:
            error = InvalidInputError(f"{self._row.name}: {self.form.points_error}")
            self.messages.error(error, self._points_error_key(self._row))

    def _save_form(self) -> None:
        """Send the form's draft, unless the grade is released and so needs an explicit regrade."""
        student = self._row
        if student is None or not self.form.is_dirty or student.released is not None:
            return
        if self.form.error_banner.text():
            return
        self.form.mark_clean()
        self.autosaver.queue_save(student, self.form.value(), undoing=self._undoing)
        self._undoing = False

    def _toggle_resubmission(self) -> None:
        self._save_form()  # a later autosave could replace the draft while it is being released
        toggle_resubmission(self, self.form)

    def _on_saved(self, student: GradingRow, conflict: GradeConflict | None) -> bool:
        self.on_changes(ChangeSet([ChangeScope(Changes.GRADES, None, self._assignment, student.student)]))
        if self._row is None or student.student != self._row.student:
            return False
        self.form.show_conflict(conflict)
        return True

    def _undo_in_focused_pane(self) -> None:
        if self.annotated.isAncestorOf(self.focusWidget() or self):
            self.annotator.undo()
        else:
            self.undo()

    def undo(self) -> None:
        """Undo the latest grade change and select its student."""
        self._save_form()
        step = self.autosaver.undo()
        if step is None:
            self.messages.info(_("Nothing to undo"))
            return
        self._reveal_student(step.student)
        if self._row is not None and self._row.student == step.student:
            self._undoing = True
            if self._row.choice_for(step.before) != step.choice:
                self._row = self._row.with_choice(step.choice)
                self.form.change_version(self._row)
                self._show_version(_default_version(self._row))
            self.form.fill(step.before.at_scale(self._row.scale))
            self.messages.info(_("Undid the last change to {name}'s grade").format(name=self._row.name))

    def _check_for_conflict(self, student: GradingRow) -> None:
        if self._row is not None and student.student == self._row.student:
            self.tasks.start(self._load_conflict(student), key="conflict")

    async def _load_conflict(self, student: GradingRow) -> None:
        conflict = await find_grade_conflict(
            self.session, assignment=self._assignment, student=student.student
        )
        if self._row is not None and self._row.student == student.student:
            self.form.show_conflict(conflict)

    def _on_conflict_choice(self, keep_mine: bool) -> None:
        if self._row is not None:
            self.tasks.start(self._resolve_conflict(self._row, keep_mine), key="conflict")

    async def _resolve_conflict(self, student: GradingRow, keep_mine: bool) -> None:
        key = {"assignment": self._assignment}
        conflict = await find_grade_conflict(self.session, student=student.student, **key)
        if conflict is not None:
            await resolve_grade_conflict(
                self.session, row=student, conflict=conflict, keep_mine=keep_mine, **key
            )
        else:
            self.messages.info(_("This conflict has already been resolved. Check the current grade."))
        self.form.show_conflict(None)
        self.form.is_dirty = False
        self.refresh()

    # Returned files

    def on_files_edited(self) -> None:
        """Offer to return the current file if the grader has edited it in another program."""
        self._returner.check_for_edits()

    def _show_returned(self) -> None:
        if self.form.returned is None:
            return
        if self._paper_tabs is None:
            self._files_pane.show()
        else:
            self._paper_tabs.setCurrentWidget(self._files_pane)
        self.tasks.start(self._open_returned(), key="open" if self._paper_tabs is None else "script")

    async def _open_returned(self) -> None:
        if self.form.returned is not None:
            self._open_files = await open_returned_files(self.session, self.form.returned)
            self.chooser.show_files(self._open_files.files)
            await self._show_file(default_file(self._open_files.files))

    def _show_no_file(self, reason: str, detail: str = "") -> None:
        self._open_files = None
        self.chooser.show_files(())
        self.file.close_file(reason, detail)
        self.form.show_note("")

    async def _show_file(self, file: FileEntry, data: bytes | None = None) -> None:
        """Show one of the open files, reading it unless `data` is given."""
        if self._open_files is None:
            return
        is_same_work = data is None and self.file.stored_files is self._open_files
        if is_same_work and await self.file.photos.scroll_to(file.name):
            return
        self._returner.watch(None)
        if data is None:
            data = await self._open_files.read(file)
        await self.file.show_file(file.name, data, self._with_student_name(file), container=self._open_files)
        await self._watch_working_copy(file, data)

    def _on_photo_reached(self, photo: Photo) -> None:
        self.chooser.select(photo.file.name)
        self._returner.watch(None)
        self.tasks.start(self._watch_working_copy(photo.file, photo.data), key="photo")

    async def _watch_working_copy(self, file: FileEntry, data: bytes) -> None:
        stored = self._open_files
        if isinstance(stored, DecryptedSubmission):
            path = await self._file_actions.working_copy(self._with_student_name(file), data)
            if stored is self._open_files:
                self._returner.watch((file, path))
                self.on_files_edited()

    def _with_student_name(self, file: FileEntry) -> FileEntry:
        """Prefix a submitted file's name with its student, so that an annotated copy can be matched later."""
        if self._row is None or not isinstance(self._open_files, DecryptedSubmission):
            return file
        prefix = student_folder_name(self._row, self._open_files.version)
        if self._grading_list is not None and self._grading_list.hidden_names:
            prefix = self._row.name
        return replace(file, name=f"{prefix} - {self.file.format_name(PurePosixPath(file.name).name)}")

    # Release and regrading

    def release(self) -> None:
        """Save pending drafts and open the release preview."""
        self.tasks.start(self._prepare_release(), busy=self._release_button)

    def _release_current(self) -> None:
        if self._row is not None:
            self.tasks.start(self._prepare_release(self._row.student), busy=self._release_button)

    def _message_current(self) -> None:
        if (row := self._row) is not None:
            NewMessageDialog(
                self, self.context, course=row.course, assignment=row.assignment, student=row.student
            ).open()

    async def _prepare_release(self, only: int | None = None) -> None:
        group = self._groups.group
        student = self._row
        saved = 0
        if student is not None and self.form.is_dirty and student.released is None:
            self.form.mark_clean()
            saved = student.student
            await self.autosaver.save(student, self.form.value())
        rows = self._grading_list.rows if self._grading_list is not None else ()
        unsent = [row for row in rows if row.has_autosave and row.released is None]
        if unsent and (await self.session.status()).quorum:  # Left over from a crash or a loss of quorum.
            for row in unsent:
                if row.student != saved:
                    await self.autosaver.save(row, grade_content(row))
        await self.tasks.start(self.annotator.store.send())  # a failure is reported but blocks nothing
        if self.quiz is not None:
            await self.quiz.finish()
        await self.autosaver.wait_for_saves()
        preview = await preview_release(self.session, assignment=self._assignment, former=self._former)
        already_released = {
            row.student for row in rows if row.released is not None and not row.has_unreleased_changes
        }
        dialog = ReleaseDialog(
            self, self.context, preview, already_released, self.refresh, student=only, group=group
        )
        if self.quiz is not None:
            dialog.deselect(await self.quiz.scoring.add_warnings(dialog))
        dialog.open()

    def _after_scoring(self, open_dialog: Callable[[], None]) -> None:
        """Call `open_dialog`, which releases the form's grade. For a quiz on paper, rescore it first."""
        if isinstance(self.quiz, ScriptAnswersPane) and self._row is not None:
            self.tasks.start(self._score_and_open(self.quiz, self._row.student, open_dialog), key="regrade")
        else:
            open_dialog()

    async def _score_and_open(
        self, quiz: ScriptAnswersPane, student: int, open_dialog: Callable[[], None]
    ) -> None:
        await quiz.finish()
        grading_list = await self._load_grading_list()
        self.show_grading_list(await self._rubric_actions.prepare(grading_list))
        if self._row is not None and self._row.student == student:
            open_dialog()

    def _regrade(self) -> None:
        student = self._row
        content = self.form.value()
        if content.is_blank and student and awaits_marks(student.saved_grade or content):
            self.messages.info(_("Some answers are not graded yet."))  # An error in the form would stay.
            return
        if student is None or content.is_blank:
            self.form.error_banner.set_message(_("Enter a grade first."), "danger")
            return
        dialog = RegradeDialog(self, self.context, self._assignment, student, content)
        dialog.accepted.connect(partial(self._on_regraded, student))
        dialog.open()

    def _on_regraded(self, student: GradingRow) -> None:
        self.form.is_dirty = False
        self.refresh()
        if members := confirmed_partners([student]).keys() - {student.student}:
            self.tasks.start(offer_team_release(self, self._assignment, members))

    def _show_history(self) -> None:
        if self._row is not None:
            GradeHistoryDialog(self, self.context, self._assignment, self._row).open()

    def on_leave(self) -> None:
        """Save the current draft before navigating away."""
        if self.quiz is not None:
            self.quiz.flush()
        self.annotator.send()
        self._leave_student()

    def close_page(self) -> None:
        """Stop autosaving and drop all decrypted submissions."""
        super().close_page()
        self._row = None
        self.autosaver.close()
        self._open_files = None
        self.file.close_file()
        self._cache.clear()
        self._scripts.clear()
