"""The course list, and the course page with its tabs."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from PySide6.QtGui import QDragEnterEvent, QDropEvent
from PySide6.QtWidgets import QTabWidget, QWidget

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import drafts as drafts_api
from lms_desktop.client.courses import extensions as extensions_api
from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.changes import preview_changes, set_archived
from lms_desktop.client.grading.points import format_grading
from lms_desktop.client.people import people
from lms_desktop.client.session import Role
from lms_desktop.i18n import _
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.cohorts.cohorts import EnrolmentRow
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow, GradingType
from lms_desktop.school.courses.courses import CourseRow, GroupRow, MemberRow
from lms_desktop.school.deadlines import NO_DUE_DATE, DeadlineSource, has_passed
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow
from lms_desktop.views.cohorts.cohorts import CourseCohortsDialog, confirm_departures
from lms_desktop.views.courses.announcements import AnnouncementsTab
from lms_desktop.views.courses.assignment_dialogs import AssignmentDialog, ReuseAssignmentDialog
from lms_desktop.views.courses.base import CourseTab, format_unpublished_message
from lms_desktop.views.courses.dialogs import (
    CopyCourseDialog,
    CourseDialog,
    EnrolDialog,
    GroupDialog,
    StaffDialog,
)
from lms_desktop.views.courses.materials import MaterialsTab
from lms_desktop.views.courses.publishing import DraftsCard
from lms_desktop.views.courses.roster import DueDateDialog, ExemptionDialog, ExtensionDialog
from lms_desktop.views.courses.versions import VersionHistoryDialog
from lms_desktop.views.grade_changes.preview import confirm_edits
from lms_desktop.views.grading.rubric_editor import edit_rubric
from lms_desktop.views.people.invitations import ReinviteDialog, show_invitations
from lms_desktop.views.programming.suite_editor import edit_suite
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.viewer.file_actions import FileActions
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    EmptyState,
    ScrollPage,
    attach_menu,
    button,
    clear_layout,
    escape_mnemonics,
    hbox,
    label,
    list_row,
    named,
    pill,
    relabel,
    set_visible,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import ConfirmPrompt, confirm
from lms_desktop.views.widgets.fields import dropped_paths
from lms_desktop.views.widgets.formatting import format_due, format_time_ago, now_ms
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.layouts import ProseLayout
from lms_desktop.views.widgets.lists import ListCard, MenuActions, RowsCard, more_menu, with_menu
from lms_desktop.views.widgets.tables import Column, Table


class SetupCard(Card):
    """A setup checklist for a new course, hidden once every step is complete."""

    def __init__(
        self,
        on_add_material: Callable[[], None],
        on_add_assignment: Callable[[], None],
        on_enrol: Callable[[], None],
    ) -> None:
        super().__init__(label(_("Set up this course"), "section"), gap=12)
        self._actions = (on_add_material, on_add_assignment, on_enrol)
        self._steps = vbox(gap=10)
        self.body.addLayout(self._steps)
        self.hide()

    def show_course(self, details: courses_api.CourseDetails) -> None:
        """Update the checklist. Only users who can edit the course see it."""
        done = (bool(details.materials), bool(details.assignments), bool(details.progress))
        clear_layout(self._steps)
        self.setVisible(details.can_edit and not all(done))
        if self.isHidden():
            return
        add_material, add_assignment, enrol = self._actions
        steps = (
            (_("Add material"), _("Share files with everyone in the course"), "material", add_material),
            (_("Create an assignment"), _("Set a due date and points"), "assignment", add_assignment),
            (
                _("Enrol students"),
                _("Select students, or paste a list of names or usernames"),
                "enrol",
                enrol,
            ),
        )
        first = True
        for (title, description, name, action), is_done in zip(steps, done, strict=True):
            self._steps.addWidget(
                self._build_step(title, description, name, action, is_done=is_done, is_next=first)
            )
            first = first and is_done

    def _build_step(
        self,
        title: str,
        description: str,
        name: str,
        action: Callable[[], None],
        *,
        is_done: bool,
        is_next: bool,
    ) -> QWidget:
        status_icon = IconLabel(
            "check-circle" if is_done else "chevron-right", "success" if is_done else "muted", 22
        )
        texts = vbox(label(title, "strong"), label(description, "small", wrap=True), gap=2)
        step = QWidget()
        if is_done:
            step.setLayout(hbox(status_icon, texts, label(_("Done"), "muted"), gap=12, stretch=1))
            return step
        action_button = button(
            title,
            f"course.setup.{name}",
            kind="primary" if is_next else "",
            icon_name="plus",
            on_click=action,
        )
        step.setLayout(hbox(status_icon, texts, action_button, gap=12, stretch=1))
        return step


class AssignmentsTab(CourseTab):
    """The Assignments tab of a course page, sorted by due date."""

    def __init__(self, page: Page, course: int) -> None:
        super().__init__(page, course)
        self._rows = RowsCard()
        self._files = FileActions(self, page.context, page.tasks)
        self.add_button = button(
            _("&New assignment"),
            "course.add_assignment",
            kind="primary",
            icon_name="plus",
            on_click=self.new_assignment,
        )
        self._drafts = DraftsCard(self, Assignment, self.edit)
        self._quiz_buttons = [
            button(
                text,
                f"course.{tab}",
                on_click=partial(self.context.navigate, Route("item_bank", course, _("Quizzes"), tab)),
            )
            for tab, text in (("bank", _("Question bank")), ("quizzes", _("Quizzes")))
        ]
        self.lay_out(
            wrap_layout(vbox(self._drafts, self._rows, gap=12)), *self._quiz_buttons, self.add_button
        )

    def show_course(self, details: courses_api.CourseDetails) -> None:
        super().show_course(details)
        self._drafts.show_course(details)
        self.add_button.setVisible(details.can_edit)
        for widget in self._quiz_buttons:
            widget.setVisible(details.row.is_staff)
        rows = [self.build_row(details, item) for item in details.assignments]
        empty = EmptyState(
            "assignment", _("No assignments yet"), _("Published assignments will appear here.")
        )
        self._rows.show_rows(rows, empty)

    def build_row(
        self, details: courses_api.CourseDetails, item: AssignmentRow, *, in_section: bool = False
    ) -> QWidget:
        """Build an assignment's row for this tab, or for its section on the Materials tab."""
        content, status = item.content, details.statuses.get(item.assignment)
        zone, now = self.context.zone, now_ms()
        due = format_due(status.due if status else content.due, zone, now)
        due += " " + _("(extended)") if status and status.reason is DeadlineSource.EXTENSION else ""
        summary = [due, format_grading(content)]
        if item.timestamp != item.published:
            summary.append(_("edited {time}").format(time=format_time_ago(item.timestamp, zone, now)))
        state = courses_api.format_assignment_status(item, status, now, zone)
        name = f"course.{'section_assignment' if in_section else 'assignment'}.{item.assignment}"
        main = list_row(
            name,
            content.title,
            "  ·  ".join(summary),
            leading=IconLabel("assignment", "accent", 22),
            trailing=_build_status_badges(item, status, state),
            accessible_name=f"{content.title}, {', '.join(summary)}, {state}",
            on_click=lambda: self._open(item),
        )
        description = _("More actions for {title}").format(title=content.title)
        if details.row.is_staff:
            return with_menu(main, more_menu(f"{name}.more", description, *self._build_actions(item)))
        if details.row.is_assistant:
            actions: MenuActions = {_("V&iew assignment"): lambda: self._preview(item)}
            return with_menu(main, more_menu(f"{name}.more", description, actions))
        return main

    def _preview(self, item: AssignmentRow) -> None:
        self.context.navigate(Route("assignment_preview", item.assignment, item.content.title))

    def _save_attachments(self, item: AssignmentRow) -> None:
        self._files.save_files(
            item.content.title,
            lambda: courses_api.open_assignment(self.session, assignment=item.assignment),
        )

    def _build_actions(self, item: AssignmentRow) -> tuple[MenuActions, ...]:
        number, title = item.assignment, item.content.title
        general: MenuActions = {
            _("Vie&w submissions"): lambda: self.context.navigate(Route("roster", number, title)),
            _("V&iew as student"): lambda: self._preview(item),
            _("&Edit ..."): lambda: self.edit(item),
            _("Change &due date ..."): lambda: DueDateDialog(
                self, self.context, item, self.page.refresh
            ).open(),
            _("&Version history ..."): lambda: VersionHistoryDialog(
                self, self.context, Assignment, number
            ).open(),
        }
        if item.quiz is None and item.content.grading is GradingType.POINTS:
            general[_("Ru&bric ...")] = lambda: self.page.tasks.start(
                edit_rubric(self.page, item), key="rubric"
            )
        if item.quiz is None:
            general[_("&Live class view")] = lambda: self.context.navigate(Route("live", number, title))
            general[_("P&ython tests ...")] = lambda: self.page.tasks.start(
                edit_suite(self.page, item), key="tests"
            )
            general[_("C&opy to a course ...")] = lambda: ReuseAssignmentDialog(
                self, self.context, item, self.page.refresh
            ).open()
        per_student: MenuActions = {
            _("Grant e&xtension ..."): lambda: self.grant_extension(item),
            _("Exem&pt students ..."): lambda: self._set_exemption(item, exempt=True),
            _("Remove exemptio&n ..."): lambda: self._set_exemption(item, exempt=False),
        }
        files: MenuActions = {
            _("View a&ttachments"): lambda: self.context.navigate(
                Route("attachments", number, title, self.course)
            ),
            _("&Save attachments ..."): lambda: self._save_attachments(item),
        }
        return (
            general,
            per_student,
            files if item.content.files else {},
            self._build_availability_actions(item),
        )

    def _build_availability_actions(self, item: AssignmentRow) -> MenuActions:
        session, number, title = self.session, item.assignment, item.content.title
        actions: MenuActions = {}
        if item.closed:
            actions[_("Reopen &for everyone")] = lambda: self.run_action(
                extensions_api.close_assignment(session, assignment=number, closed=False),
                _("“{title}” reopened").format(title=title),
            )
            actions[_("Reopen for so&me students ...")] = lambda: self.grant_extension(item)
        else:
            actions[_("&Close")] = lambda: self.run_action(
                extensions_api.close_assignment(session, assignment=number),
                _("“{title}” closed").format(title=title),
            )
        if item.archived:
            actions[_("Un&archive")] = lambda: self.run_action(
                self._archive(item, archived=False),
                _("“{title}” unarchived").format(title=title),
            )
        else:
            actions[_("&Unpublish")] = lambda: self.run_action(
                self._unpublish(item),
                format_unpublished_message(title),
            )
            actions[_("&Archive")] = lambda: self.run_action(
                self._archive(item, archived=True),
                _("“{title}” archived").format(title=title),
            )
        return actions

    async def _archive(self, item: AssignmentRow, *, archived: bool) -> None:
        note = _("Archived assignments do not count towards totals.")
        await confirm_edits(
            self, self.context, self.course, set_archived(item.assignment, archived), note=note
        )
        await courses_api.archive_assignment(self.session, assignment=item.assignment, archived=archived)

    async def _unpublish(self, item: AssignmentRow) -> None:
        # Unpublishing deletes the revisions that would explain the change to students.
        if await preview_changes(self.session, self.course, set_archived(item.assignment, True)):
            raise InvalidInputError(
                _("This assignment already counts in students' grades, so it cannot be unpublished."),
                hint=_("Archive it or change its due date instead."),
            )
        await drafts_api.unpublish(
            self.session, course=self.course, item_id=item.assignment, content=item.content
        )

    def _open(self, item: AssignmentRow) -> None:
        if self.details is None or not (self.details.row.teaches or self.details.row.is_student):
            return
        if self.details.row.is_student and self.session.person.role != Role.STUDENT:
            self._preview(item)
            return
        screen = ("quiz" if item.quiz else "grading") if self.details.row.teaches else "assignment"
        self.context.navigate(Route(screen, item.assignment, self.details.row.content.title))

    def new_assignment(self) -> None:
        """Open the dialog for a new assignment."""
        AssignmentDialog(self, self.context, self.course, None, self.page.refresh).open()

    def edit(self, item: AssignmentRow | Draft[Assignment]) -> None:
        """Open the edit dialog for an assignment or draft."""
        AssignmentDialog(self, self.context, self.course, item, self.page.refresh).open()

    def grant_extension(self, item: AssignmentRow) -> None:
        """Open the extension dialog, which also reopens a closed assignment for selected students."""
        ExtensionDialog(self, self.context, item.assignment, self.page.refresh).open()

    def _set_exemption(self, item: AssignmentRow, *, exempt: bool) -> None:
        ExemptionDialog(self, self.context, item.assignment, self.page.refresh, exempt=exempt).open()


def _build_status_badges(
    item: AssignmentRow, status: SubmissionStatusRow | None, state: str
) -> tuple[QWidget, ...]:
    if item.archived:
        return (pill(_("Archived")),)
    if status is not None and status.exempt:
        return (pill(_("Exempt")),)
    closed = (pill(_("Closed"), "warning"),) if item.closed else ()
    state = state[:1].upper() + state[1:]
    if status is None:
        return closed if item.content.due == NO_DUE_DATE else (pill(state), *closed)
    done = status.released is not None or status.submission is not None
    tone = "success" if done else "danger" if has_passed(status.enforced_due, now_ms()) else "accent"
    return (pill(state, "warning" if status.needs_resubmission else tone), *closed)


class PeopleTab(CourseTab):
    """The People tab of a course page. Lists staff first, then students by name."""

    def __init__(self, page: Page, course: int) -> None:
        super().__init__(page, course)
        self._invited_ids: frozenset[int] = frozenset()
        self.table: Table[MemberRow] = Table(
            "course.people",
            _("People in this course"),
            [
                Column(_("Name"), lambda member: member.name, strong=True, presorted=True),
                Column(_("Username"), lambda member: member.username, 170, muted=True),
                Column("", _format_member_status, 160, tone=lambda member: "accent" if member.staff else ""),
                Column(_("Group"), self._format_groups, 120, muted=True),
                self._build_count_column(_("Submitted"), "submitted", 100),
                self._build_count_column(_("Graded"), "graded", 90),
                self._build_count_column(_("Read"), "read", 80),
            ],
            identity=lambda member: member.person,
        )
        self.enrol = button(
            _("En&rol students"),
            "course.enrol",
            kind="primary",
            icon_name="plus",
            on_click=self.enrol_students,
        )
        self.staff = button(_("Sta&ff ..."), "course.staff", icon_name="key", on_click=self._edit_staff)
        self.classes = button(
            _("Classes ..."),
            "course.classes",
            on_click=lambda: CourseCohortsDialog(self, self.context, self.course).open(),
        )
        self.groups = button(_("Gro&ups"), "course.groups", icon_name="people")
        self.reinvite_button = button(
            _("Re&invite ..."), "course.invitation", icon_name="print", on_click=self._reinvite_selected
        )
        self.invitations_button = button(
            "", "course.invitations", icon_name="print", on_click=self._reinvite_pending
        )
        self.unenrol = button(_("Unenrol"), "course.unenrol", on_click=self._unenrol_selected)
        for widget in (self.reinvite_button, self.unenrol):
            widget.setEnabled(False)
        self.table.row_selected.connect(self._on_selection_changed)
        self.lay_out(
            self.table,
            self.invitations_button,
            self.reinvite_button,
            self.unenrol,
            self.groups,
            self.staff,
            self.classes,
            self.enrol,
        )

    def show_course(self, details: courses_api.CourseDetails) -> None:
        super().show_course(details)
        can_manage = details.row.is_staff or self.session.person.role == Role.ADMINISTRATOR
        for widget in (self.enrol, self.unenrol, self.classes):
            widget.setVisible(can_manage and not details.row.archived)
        for widget in (self.staff, self.reinvite_button):
            widget.setVisible(can_manage)
        self.groups.setVisible(details.can_edit and bool(details.progress))
        self._update_groups_menu(details.groups)
        self._invited_ids = frozenset(
            entry.person for entry in details.members if not (entry.staff or entry.key)
        )
        relabel(self.invitations_button, _("I&nvitations ({n}) ...").format(n=len(self._invited_ids)))
        self.invitations_button.setVisible(bool(self._invited_ids) and can_manage)
        self.table.set_rows(details.members)
        self.table.fit_to_rows(14)

    def _format_groups(self, member: MemberRow) -> str:
        groups = self.details.groups if self.details else ()
        return ", ".join(
            row.title for row in groups if row.group == member.group or member.person in row.assistants
        )

    def _build_count_column(self, title: str, name: str, width: int) -> Column[MemberRow]:
        def count(member: MemberRow) -> int:
            progress = self.details.progress.get(member.person) if self.details else None
            return getattr(progress, name, 0)

        return Column(
            title, lambda member: "" if member.staff else str(count(member)), width, right=True, key=count
        )

    def _on_selection_changed(self, member: MemberRow | None) -> None:
        is_student = member is not None and not member.staff
        self.unenrol.setEnabled(is_student)
        self.reinvite_button.setEnabled(is_student)

    def enrol_students(self) -> None:
        """Open the enrolment dialog."""
        EnrolDialog(self, self.context, self.course, self.page.refresh).open()

    def _edit_staff(self) -> None:
        StaffDialog(self, self.context, self.course, self.page.refresh).open()

    def _update_groups_menu(self, groups: Sequence[GroupRow]) -> None:
        old_menu = self.groups.menu()
        entries = [("new", "plus", _("&New group ..."), lambda: self._edit_group(None))]
        entries += [
            (
                str(group.group),
                "people",
                escape_mnemonics(f"{group.title} ..."),
                partial(self._edit_group, group),
            )
            for group in groups
        ]
        attach_menu(self.groups, "course.groups", entries)
        if old_menu is not None:
            old_menu.deleteLater()

    def _edit_group(self, group: GroupRow | None) -> None:
        if self.details is not None:
            GroupDialog(self, self.context, self.details, group, self.page.refresh).open()

    def _reinvite_pending(self) -> None:
        async def open_dialog() -> None:
            pending = people.filter_never_signed_in(await people.list_accounts(self.session))
            invited = [person for person in pending if person.person in self._invited_ids]
            ReinviteDialog(self, self.context, invited).open()

        self.page.tasks.start(open_dialog(), busy=self.invitations_button)

    def _reinvite_selected(self) -> None:
        member = self.table.selected_row()
        if member is None:
            return

        async def reinvite() -> None:
            rows = await people.list_accounts(self.session)
            row = next(row for row in rows if row.person == member.person)
            invitation = await people.reinvite(self.session, person=row)
            show_invitations(self.context, (invitation,))

        message = _(
            "Use this if the student has lost their invitation or passphrase. They can sign in on any "
            "computer with the new invitation. This app will then restore their access to earlier "
            "submissions."
        )
        if not member.key:
            message = _("Their current invitation will stop working.")
        confirm(
            self,
            "course.invitation_ask",
            ConfirmPrompt(
                _("Create a new invitation for {name}?").format(name=member.name),
                message,
                _("Create &invitation"),
            ),
            self.messages,
            reinvite,
        )

    def _unenrol_selected(self) -> None:
        member = self.table.selected_row()
        if member is None or self.details is None:
            return
        enrolment = EnrolmentRow(self.course, self.details.row.content.title, member.person, member.name)

        async def unenrol() -> None:
            await confirm_departures(self, self.context, [enrolment])
            await courses_api.unenrol(self.session, course=self.course, student=member.person)
            self.page.refresh()

        self.page.tasks.start(unenrol(), key="unenrol")


def _format_member_status(member: MemberRow) -> str:
    if member.staff:
        return _("Teaching assistant") if member.group else _("Instructor")
    return "" if member.key else _("Invited")


class CoursePage(Page):
    """The home page of a course. Its tabs and actions depend on the user's role."""

    reload_on = (
        Changes.COURSES
        | Changes.MATERIALS
        | Changes.ASSIGNMENTS
        | Changes.SUBMISSIONS
        | Changes.PROGRESS
        | Changes.ANNOUNCEMENTS
        | Changes.DRAFTS
        | Changes.PEOPLE
    )

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self.setAcceptDrops(True)
        self._course = self.course_id = route.key
        self.details: courses_api.CourseDetails | None = None
        self._title = label("", "display", wrap=True)
        self._code = label("", "muted", wrap=True)
        self._description = label("", "muted", wrap=True)
        self._notice = Banner()
        self._archived = pill(_("Archived"), "warning")
        self._copy_notice = Banner(
            "", "accent", button(_("&Copy to a new term ..."), "course.copy", on_click=self._copy_course)
        )
        self._gradebook = button(
            _("&Gradebook"),
            "course.gradebook",
            icon_name="table",
            on_click=lambda: self._navigate_to("gradebook"),
        )
        self._ask = button(
            _("&Ask the tutor"), "course.ask", icon_name="tutor", on_click=lambda: self._navigate_to("ask")
        )
        self._tutor = button(
            _("&Tutor"), "course.tutor", icon_name="tutor", on_click=lambda: self._navigate_to("tutor")
        )
        self._edit = button(_("&Edit"), "course.edit", icon_name="edit", on_click=self._edit_course)
        self._more = more_menu(
            "course.more",
            _("More course actions"),
            {
                _("&Student view"): lambda: self.context.navigate(
                    Route("student_view", self._course, _("Student view"))
                ),
                _("&Copy to a new term ..."): self._copy_course,
                _("&Archive or unarchive ..."): self._archive_course,
            },
        )
        self.assignments = AssignmentsTab(self, self._course)
        self.materials = MaterialsTab(
            self, self._course, partial(self.assignments.build_row, in_section=True)
        )
        self.announcements = AnnouncementsTab(self, self._course)
        self.people = PeopleTab(self, self._course)
        self._setup = SetupCard(
            self.materials.new_material, self.assignments.new_assignment, self.people.enrol_students
        )
        self.tabs = named(QTabWidget(), "course.tabs", _("Course navigation"))
        self.tabs.tabBar().setObjectName("course.tab_bar")
        self.tabs.tabBar().setAccessibleName(_("Course navigation"))
        for tab, title in (
            (self.assignments, _("Assignments")),
            (self.materials, _("Materials")),
            (self.announcements, _("Announcements")),
            (self.people, _("People")),
        ):
            self.tabs.addTab(tab, title)
        if route.item == "announcements":
            self.tabs.setCurrentWidget(self.announcements)
        elif route.item == "materials":
            self.tabs.setCurrentWidget(self.materials)
        self._person_to_select = route.item if isinstance(route.item, int) else 0
        if self._person_to_select:
            self.tabs.setCurrentWidget(self.people)
        header = hbox(
            vbox(hbox(self._title, self._archived, gap=12), self._code, gap=2),
            vbox(hbox(self._ask, self._tutor, self._gradebook, self._edit, self._more), None),
            gap=24,
            stretch=0,
        )
        self.set_content(
            ScrollPage(
                self._notice,
                header,
                self._copy_notice,
                ProseLayout(self._description),
                self._setup,
                self.tabs,
                None,
                gap=12,
            )
        )

    async def load(self) -> None:
        details = await courses_api.load_course_details(self.session, course=self._course)
        self.show_course(details)
        due_dates = (
            status.due if (status := details.statuses.get(item.assignment)) else item.content.due
            for item in details.assignments
        )
        self.refresh_after((*due_dates, *details.last_deadlines.values()))

    async def apply_changes(self, changes: ChangeSet) -> None:
        """For staff, student activity changes only that student's row and the materials' read counts."""
        if self.details is None or not self.details.members or not changes.is_student_activity:
            await self.load()
            return
        self.details = details = await courses_api.reload_progress(self.session, self.details, changes)
        students = changes.students or ()
        self.people.details = details
        self.people.table.update_rows([member for member in details.members if member.person in students])
        if changes.assignments is None:
            self.materials.show_read_counts(details)

    def show_course(self, details: courses_api.CourseDetails) -> None:
        """Update the header and every tab."""
        self.details = details
        course, content = details.row, details.row.content
        self._title.setText(content.title)
        taught = (
            _("Taught by {names}").format(names=", ".join(details.instructors)) if details.instructors else ""
        )
        user_id = self.session.person.number
        assisted = ", ".join(group.title for group in details.groups if user_id in group.assistants)
        assists = _("You are a teaching assistant for {groups}").format(groups=assisted) if assisted else ""
        self._code.setText("  ·  ".join(filter(None, (content.code, taught, assists))))
        self._description.setText(content.description)
        self._description.setVisible(bool(content.description))
        self._archived.setVisible(course.archived)
        invitation = _("This course keeps its students and grades. To teach it again, make a copy.")
        self._copy_notice.set_message(invitation if course.archived and course.is_staff else "", "accent")
        for widget in (self._tutor, self._gradebook):
            widget.setVisible(course.teaches)
        for widget in (self._edit, self._more):
            widget.setVisible(course.is_staff)
        self._ask.setVisible(self.session.person.role == Role.STUDENT and not course.archived)
        self._setup.show_course(details)
        tabs: tuple[CourseTab, ...] = (self.assignments, self.materials, self.announcements, self.people)
        for tab in tabs:
            tab.show_course(details)
        for index, unread, title in (
            (1, self.materials.unread_count, _("Materials")),
            (2, sum(item.new for item in details.announcements), _("Announcements")),
        ):
            self.tabs.setTabText(index, f"{title} ({unread})" if unread else title)
        self.tabs.setTabVisible(3, bool(details.members))
        if self._person_to_select:
            self.people.table.select(self._person_to_select)
            self._person_to_select = 0

    def dragEnterEvent(self, event: QDragEnterEvent) -> None:
        """Accept files dragged anywhere onto the page as new materials."""
        if self.details is not None and self.details.can_edit and dropped_paths(event):
            self.tabs.setCurrentWidget(self.materials)
            event.acceptProposedAction()

    def dropEvent(self, event: QDropEvent) -> None:
        """Add the dropped files as materials."""
        event.acceptProposedAction()
        self.materials.add_paths(dropped_paths(event))

    def _navigate_to(self, screen: str) -> None:
        self.context.navigate(
            Route(screen, self._course, self.details.row.content.title if self.details else "")
        )

    def _edit_course(self) -> None:
        CourseDialog(self, self.context, self.details.row if self.details else None, self.refresh).open()

    def _copy_course(self) -> None:
        CopyCourseDialog(
            self,
            self.context,
            self._course,
            lambda course_id: self.context.navigate(Route("course", course_id)),
        ).open()

    def _archive_course(self) -> None:
        if self.details is None:
            return
        course = self.details.row

        async def toggle_archived() -> None:
            await courses_api.archive_course(self.session, course=course.course, archived=not course.archived)
            self.refresh()

        texts = (
            (
                _("Unarchive “{title}”?"),
                _("The course will be active again and return to everyone's course list."),
                _("Un&archive"),
            )
            if course.archived
            else (
                _("Archive “{title}”?"),
                _("The course will become read-only and be hidden from course lists. Nothing is deleted."),
                _("&Archive"),
            )
        )
        title, message, button_text = texts
        confirm(
            self,
            "course.archive_ask",
            ConfirmPrompt(title.format(title=course.content.title), message, button_text),
            self.messages,
            toggle_archived,
        )


class StudentViewPage(CoursePage):
    """Shows an instructor their course as students see it."""

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context, route)
        leave = button(
            _("&Leave student view"),
            "course.leave_student_view",
            on_click=lambda: self._navigate_to("course"),
        )
        self._notice.layout().addWidget(leave)
        self._notice.set_message(_("Student view. Drafts and archived items are hidden."), "accent")

    def show_course(self, details: courses_api.CourseDetails) -> None:
        super().show_course(courses_api.as_student(details))


class CoursesPage(Page):
    """Lists the user's current and archived courses."""

    reload_on = Changes.COURSES | Changes.MATERIALS | Changes.ASSIGNMENTS | Changes.PEOPLE

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._new = button(
            _("&New course"), "courses.new", kind="primary", icon_name="plus", on_click=self._new_course
        )
        set_visible(self._new, context.session.person.role != Role.STUDENT)
        self._lists = vbox(gap=16)
        header = hbox(label(_("Courses"), "display"), None, self._new)
        self.set_content(ScrollPage(header, self._lists, None, gap=16))

    async def load(self) -> None:
        self.show_courses(await courses_api.list_courses(self.session, archived=True))

    def show_courses(self, courses: Sequence[CourseRow]) -> None:
        """Display the courses, grouped into current and archived."""
        clear_layout(self._lists)
        for heading, archived in ((_("Current courses"), False), (_("Archived courses"), True)):
            matching = [course for course in courses if course.archived == archived]
            if matching:
                name = "courses.archived" if archived else "courses.now"
                self._lists.addWidget(ListCard(name, heading, matching, self._build_row, count=len(matching)))
        if not courses:
            message = _("Create a course, then add materials and assignments and enrol students.")
            self._lists.addWidget(Card(EmptyState("book", _("No courses yet"), message)))

    def _build_row(self, course: CourseRow) -> QWidget:
        summary = _(
            "{code}  ·  {students} students, {materials} materials, {assignments} assignments"
        ).format(
            code=course.content.code,
            students=course.students,
            materials=course.materials,
            assignments=course.assignments,
        )
        return list_row(
            f"courses.{course.course}",
            course.content.title,
            summary,
            leading=IconLabel("book", "muted" if course.archived else "accent", 22),
            trailing=(pill(_("Archived"), "warning"),) if course.archived else (),
            on_click=lambda: self.context.navigate(Route("course", course.course, course.content.title)),
        )

    def _new_course(self) -> None:
        dialog = CourseDialog(self, self.context, None, lambda: None)
        dialog.accepted.connect(lambda: self.context.navigate(Route("course", dialog.course)))
        dialog.open()
