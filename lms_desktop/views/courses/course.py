"""Courses: the list of them, and one with its assignments, materials, announcements and people."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from PySide6.QtGui import QDragEnterEvent, QDropEvent
from PySide6.QtWidgets import QTabWidget, QWidget

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import drafts as drafts_api
from lms_desktop.client.courses import extensions as extensions_api
from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.grading.points import points_text
from lms_desktop.client.people import people
from lms_desktop.client.session import Role
from lms_desktop.school.assignments import Assignment, AssignmentRow
from lms_desktop.school.courses import CourseRow, GroupRow, MemberRow
from lms_desktop.school.deadlines import Reason, passed
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.standings import StandingRow
from lms_desktop.translation import _
from lms_desktop.views.courses.announcements import AnnouncementsPart
from lms_desktop.views.courses.dialogs import (
    AssignmentDialog,
    CopyDialog,
    CourseDialog,
    EnrolDialog,
    GroupDialog,
    StaffDialog,
)
from lms_desktop.views.courses.materials import MaterialsPart
from lms_desktop.views.courses.parts import Actions, CoursePart, RowsCard, more_menu, taken_back, with_menu
from lms_desktop.views.courses.publishing import DraftsCard
from lms_desktop.views.courses.roll import DueDialog, ExcuseDialog, ExtendDialog
from lms_desktop.views.courses.versions import VersionsDialog
from lms_desktop.views.people.slips import NewSlipsDialog, show_slips
from lms_desktop.views.reading.file_actions import FileActions
from lms_desktop.views.screen.page import Context, Page, Place
from lms_desktop.views.widgets.dialogs import YesOrNo, confirm
from lms_desktop.views.widgets.fields import dropped_paths
from lms_desktop.views.widgets.flow import Prose
from lms_desktop.views.widgets.formats import ago, now_ms, when
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.lists import ListCard
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import (
    Card,
    EmptyState,
    Scroll,
    as_given,
    boxed,
    button,
    clear,
    column,
    label,
    list_row,
    named,
    pill,
    relabel,
    row,
    with_entries,
)


class SetupCard(Card):
    """Three steps, each with a button, until all are done; then it is gone."""

    def __init__(
        self, material: Callable[[], None], assignment: Callable[[], None], enrol: Callable[[], None]
    ) -> None:
        super().__init__(label(_("Set up this course"), "section"), gap=12)
        self._actions = (material, assignment, enrol)
        self._steps = column(gap=10)
        self.body.addLayout(self._steps)
        self.hide()

    def show_course(self, page: courses_api.CourseDetails) -> None:
        """Show what is left to do; for its staff only."""
        done = (bool(page.materials), bool(page.assignments), bool(page.progress))
        clear(self._steps)
        self.setVisible(page.writes and not all(done))
        if self.isHidden():
            return
        add_material, add_assignment, enrol = self._actions
        steps = (
            (_("Add a material"), _("Files that everyone in the course has"), "material", add_material),
            (_("Set an assignment"), _("With a due time and points"), "assignment", add_assignment),
            (_("Enrol students"), _("By name, or paste a list of logins or names"), "enrol", enrol),
        )
        first = True
        for (title, about, name, action), is_done in zip(steps, done, strict=True):
            self._steps.addWidget(self._step(title, about, name, action, is_done=is_done, is_next=first))
            first = first and is_done

    def _step(
        self, title: str, about: str, name: str, action: Callable[[], None], *, is_done: bool, is_next: bool
    ) -> QWidget:
        mark = IconLabel(
            "check-circle" if is_done else "chevron-right", "success" if is_done else "muted", 22
        )
        texts = column(label(title, "strong"), label(about, "small", wrap=True), gap=2)
        step = QWidget()
        if is_done:
            step.setLayout(row(mark, texts, label(_("Done"), "muted"), gap=12, stretch=1))
            return step
        press = button(
            title, f"course.setup.{name}", kind="primary" if is_next else "", symbol="plus", on_click=action
        )
        step.setLayout(row(mark, texts, press, gap=12, stretch=1))
        return step


class AssignmentsPart(CoursePart):
    """The assignments by due time."""

    def __init__(self, page: Page, course: int) -> None:
        super().__init__(page, course)
        self._rows = RowsCard()
        self._files = FileActions(self, page.context, page.tasks)
        self.add = button(
            _("&New assignment"),
            "course.add_assignment",
            kind="primary",
            symbol="plus",
            on_click=self.new_assignment,
        )
        self._drafts = DraftsCard(self, Assignment, self.edit)
        self.lay_out(boxed(column(self._drafts, self._rows, gap=12)), self.add)

    def show_course(self, shown: courses_api.CourseDetails) -> None:
        """Show the assignments."""
        super().show_course(shown)
        self._drafts.show_course(shown)
        self.add.setVisible(shown.writes)
        rows = [self._row(shown, item) for item in shown.assignments]
        empty = EmptyState(
            "assignment", _("No assignments yet"), _("They appear here as soon as they are set.")
        )
        self._rows.show_rows(rows, empty)

    def _row(self, shown: courses_api.CourseDetails, item: AssignmentRow) -> Any:
        content, mine = item.content, shown.standings.get(item.assignment)
        zone, now = self.context.zone, now_ms()
        due = _("due {time}").format(time=when(mine.due if mine else content.due, zone, now))
        due += " " + _("(extended)") if mine and mine.reason is Reason.EXTENSION else ""
        facts = [due, _("{points} points").format(points=points_text(content.points))]
        if item.stamp != item.published:
            facts.append(_("changed {time}").format(time=ago(item.stamp, zone, now)))
        state = courses_api.assignment_state(item, mine, now, zone)
        name = f"course.assignment.{item.assignment}"
        main = list_row(
            name,
            content.title,
            "  ·  ".join(facts),
            lead=IconLabel("assignment", "accent", 22),
            trailing=_states(item, mine, state),
            spoken=f"{content.title}, {', '.join(facts)}, {state}",
            on_click=lambda: self._open(item),
        )
        about = _("More about {title}").format(title=content.title)
        if shown.row.is_staff:
            return with_menu(main, more_menu(f"{name}.more", about, *self._actions(item)))
        return main

    def _save(self, item: AssignmentRow) -> None:
        self._files.save_files(
            item.content.title,
            lambda: courses_api.open_assignment(self.session, assignment=item.assignment),
        )

    def _actions(self, item: AssignmentRow) -> tuple[Actions, ...]:
        number, title = item.assignment, item.content.title
        for_all: Actions = {
            _("&Who has handed in"): lambda: self.context.go(Place("roll", number, title)),
            _("&Edit ..."): lambda: self.edit(item),
            _("Change the &due time ..."): lambda: DueDialog(
                self, self.context, item, self.page.refresh
            ).open(),
            _("Earlier &versions ..."): lambda: VersionsDialog(self, self.context, Assignment, number).open(),
        }
        for_some: Actions = {
            _("E&xtend for students ..."): lambda: self.extend(item),
            _("Exc&use students ..."): lambda: self._excuse(item, excused=True),
            _("E&nd an excuse ..."): lambda: self._excuse(item, excused=False),
        }
        files: Actions = {
            _("&Read its files"): lambda: self.context.go(Place("brief", number, title, self.course)),
            _("&Save its files ..."): lambda: self._save(item),
        }
        return for_all, for_some, files if item.content.files else {}, self._ends(item)

    def _ends(self, item: AssignmentRow) -> Actions:
        session, number, title = self.session, item.assignment, item.content.title
        ends: Actions = {}
        if item.closed:
            ends[_("Reopen &for everyone")] = lambda: self.do(
                extensions_api.close_assignment(session, assignment=number, closed=False),
                _("“{title}” takes work again").format(title=title),
            )
            ends[_("Reopen for so&me students ...")] = lambda: self.extend(item)
        else:
            ends[_("&Close")] = lambda: self.do(
                extensions_api.close_assignment(session, assignment=number),
                _("“{title}” is closed").format(title=title),
            )
        if item.archived:
            ends[_("Take out of &archive")] = lambda: self.do(
                courses_api.archive_assignment(session, assignment=number, archived=False),
                _("“{title}” is back").format(title=title),
            )
        else:
            ends[_("&Take it back")] = lambda: self.do(
                drafts_api.take_back(session, course=self.course, thing=number, content=item.content),
                taken_back(title),
            )
            ends[_("&Archive")] = lambda: self.do(
                courses_api.archive_assignment(session, assignment=number),
                _("“{title}” is archived").format(title=title),
            )
        return ends

    def _open(self, item: AssignmentRow) -> None:
        if self.shown is None or not (self.shown.row.teaches or self.shown.row.is_student):
            return
        screen = "grading" if self.shown.row.teaches else "assignment"
        self.context.go(Place(screen, item.assignment, self.shown.row.content.title))

    def new_assignment(self) -> None:
        """Set one."""
        AssignmentDialog(self, self.context, self.course, None, self.page.refresh).open()

    def edit(self, item: AssignmentRow | Draft[Assignment]) -> None:
        """Change one."""
        AssignmentDialog(self, self.context, self.course, item, self.page.refresh).open()

    def extend(self, item: AssignmentRow) -> None:
        """Give students more time, or let them hand in what is closed."""
        ExtendDialog(self, self.context, item.assignment, self.page.refresh).open()

    def _excuse(self, item: AssignmentRow, *, excused: bool) -> None:
        ExcuseDialog(self, self.context, item.assignment, self.page.refresh, excused=excused).open()


def _states(item: AssignmentRow, mine: StandingRow | None, state: str) -> tuple[QWidget, ...]:
    if item.archived:
        return (pill(_("Archived")),)
    if mine is not None and mine.excused:
        return (pill(_("Excused")),)
    closed = (pill(_("Closed"), "warning"),) if item.closed else ()
    state = state[:1].upper() + state[1:]
    if mine is None:
        return (pill(state), *closed)
    done = mine.released is not None or mine.submission is not None
    tone = "success" if done else "danger" if passed(mine.due, now_ms()) else "accent"
    return (pill(state, tone), *closed)


class PeoplePart(CoursePart):
    """Staff first, then the students by name."""

    def __init__(self, page: Page, course: int) -> None:
        super().__init__(page, course)
        self._awaited: frozenset[int] = frozenset()
        self._groups: dict[int, str] = {}
        self.table: Table[MemberRow] = Table(
            "course.people",
            _("People of the course"),
            [
                Column(_("Name"), lambda member: member.name, strong=True),
                Column(_("Login"), lambda member: member.login, 170, muted=True),
                Column("", _state, 130, tone=lambda member: "accent" if member.staff else ""),
                Column(_("Group"), lambda member: self._groups.get(member.group, ""), 120, muted=True),
                self._counted(_("Handed in"), "submitted", 100),
                self._counted(_("Graded"), "graded", 90),
                self._counted(_("Read"), "read", 80),
            ],
            identity=lambda member: member.person,
        )
        self.enrol = button(
            _("En&rol students"), "course.enrol", kind="primary", symbol="plus", on_click=self.enrol_students
        )
        self.staff = button(_("Sta&ff ..."), "course.staff", symbol="key", on_click=self._change_staff)
        self.groups = button(_("Gro&ups"), "course.groups", symbol="people")
        self.slip = button(_("New s&lip ..."), "course.slip", symbol="print", on_click=self._new_slip)
        self.slips = button("", "course.slips", symbol="print", on_click=self._new_slips)
        self.unenrol = button(_("End enrolment"), "course.unenrol", on_click=self._end_enrolment)
        for widget in (self.slip, self.unenrol):
            widget.setEnabled(False)
        self.table.picked.connect(self._on_pick)
        self.lay_out(self.table, self.slips, self.slip, self.unenrol, self.groups, self.staff, self.enrol)

    def show_course(self, shown: courses_api.CourseDetails) -> None:
        """Show the people."""
        super().show_course(shown)
        manages = shown.row.is_staff or self.session.person.role == Role.ADMINISTRATOR
        for widget in (self.enrol, self.unenrol):
            widget.setVisible(manages and not shown.row.archived)
        for widget in (self.staff, self.slip):
            widget.setVisible(manages)
        self.groups.setVisible(shown.writes and bool(shown.progress))
        self._offer_groups(shown.groups)
        self._groups = {one.group: one.title for one in shown.groups}
        self._awaited = frozenset(one.person for one in shown.members if not (one.staff or one.key))
        relabel(self.slips, _("Slips for {n} &new ...").format(n=len(self._awaited)))
        self.slips.setVisible(bool(self._awaited) and manages)
        self.table.show_rows(shown.members)
        self.table.fit(14)

    def _counted(self, title: str, name: str, width: int) -> Column[MemberRow]:
        def count(member: MemberRow) -> int:
            progress = self.shown.progress.get(member.person) if self.shown else None
            return getattr(progress, name, 0)

        return Column(title, lambda one: "" if one.staff else str(count(one)), width, right=True, key=count)

    def _on_pick(self, member: MemberRow | None) -> None:
        student = member is not None and not member.staff
        self.unenrol.setEnabled(student)
        self.slip.setEnabled(student)

    def enrol_students(self) -> None:
        """Choose students."""
        EnrolDialog(self, self.context, self.course, self.page.refresh).open()

    def _change_staff(self) -> None:
        StaffDialog(self, self.context, self.course, self.page.refresh).open()

    def _offer_groups(self, groups: Sequence[GroupRow]) -> None:
        """Let the menu make a group, or change one of these."""
        before = self.groups.menu()
        entries = [("new", "plus", _("&New group ..."), lambda: self._change_group(None))]
        entries += [
            (str(one.group), "people", as_given(f"{one.title} ..."), partial(self._change_group, one))
            for one in groups
        ]
        with_entries(self.groups, "course.groups", entries)
        if before is not None:
            before.deleteLater()

    def _change_group(self, group: GroupRow | None) -> None:
        if self.shown is not None:
            GroupDialog(self, self.context, self.shown, group, self.page.refresh).open()

    def _new_slips(self) -> None:
        async def ask() -> None:
            everyone = people.never_signed_in(await people.people(self.session))
            awaited = [one for one in everyone if one.person in self._awaited]
            NewSlipsDialog(self, self.context, awaited).open()

        self.page.tasks.start(ask(), busy=self.slips)

    def _new_slip(self) -> None:
        member = self.table.current()
        if member is None:
            return

        async def work() -> None:
            rows = await people.people(self.session)
            row = next(row for row in rows if row.person == member.person)
            slip = await people.invite_again(self.session, person=row)
            show_slips(self.context, (slip,))

        sentence = _(
            "For a lost slip or passphrase. With the new slip they sign in at any seat and work at once. "
            "What they handed in before opens again as soon as this app has sealed it to their new keys."
        )
        if not member.key:
            sentence = _("The slip that they have now works no more.")
        confirm(
            self,
            "course.slip_ask",
            YesOrNo(_("A new slip for {name}?").format(name=member.name), sentence, _("Make the s&lip")),
            self.messages,
            work,
        )

    def _end_enrolment(self) -> None:
        member = self.table.current()
        if member is None:
            return

        async def work() -> None:
            await courses_api.unenrol(self.session, course=self.course, student=member.person)
            self.page.refresh()

        confirm(
            self,
            "course.unenrol_ask",
            YesOrNo(
                _("End {name}'s enrolment?").format(name=member.name),
                _("The course leaves their list. What they handed in, and their grades, stay."),
                _("&End enrolment"),
                danger=True,
            ),
            self.messages,
            work,
        )


def _state(member: MemberRow) -> str:
    if member.staff:
        return _("Staff")
    return "" if member.key else _("Has a slip")


class CoursePage(Page):
    """One course, as its student, its staff or an administrator sees it."""

    shows = (
        Changes.COURSES
        | Changes.MATERIALS
        | Changes.ASSIGNMENTS
        | Changes.SUBMISSIONS
        | Changes.PROGRESS
        | Changes.ANNOUNCEMENTS
        | Changes.DRAFTS
        | Changes.PEOPLE
    )

    def __init__(self, context: Context, place: Place) -> None:
        super().__init__(context)
        self.setAcceptDrops(True)
        self._course = place.key
        self.shown: courses_api.CourseDetails | None = None
        self._title = label("", "display", wrap=True)
        self._code = label("", "muted", wrap=True)
        self._about = label("", "muted", wrap=True)
        self._archived = pill(_("Archived"), "warning")
        self._gradebook = button(
            _("&Gradebook"), "course.gradebook", symbol="table", on_click=lambda: self._to("gradebook")
        )
        self._ask = button(
            _("&Ask the tutor"), "course.ask", symbol="tutor", on_click=lambda: self._to("ask")
        )
        self._tutor = button(_("&Tutor"), "course.tutor", symbol="tutor", on_click=lambda: self._to("tutor"))
        self._edit = button(_("&Edit"), "course.edit", symbol="edit", on_click=self._edit_course)
        self._more = more_menu(
            "course.more",
            _("More about this course"),
            {
                _("&Copy to a new term ..."): self._copy_course,
                _("&Archive, or take out of the archive ..."): self._archive_course,
            },
        )
        self.assignments = AssignmentsPart(self, self._course)
        self.materials = MaterialsPart(self, self._course)
        self.announcements = AnnouncementsPart(self, self._course)
        self.people = PeoplePart(self, self._course)
        self._setup = SetupCard(
            self.materials.new_material, self.assignments.new_assignment, self.people.enrol_students
        )
        self.tabs = named(QTabWidget(), "course.tabs", _("Parts of the course"))
        self.tabs.tabBar().setObjectName("course.tab_bar")
        self.tabs.tabBar().setAccessibleName(_("Parts of the course"))
        for part, title in (
            (self.assignments, _("Assignments")),
            (self.materials, _("Materials")),
            (self.announcements, _("Announcements")),
            (self.people, _("People")),
        ):
            self.tabs.addTab(part, title)
        if place.item == "announcements":
            self.tabs.setCurrentWidget(self.announcements)
        elif place.item == "materials":
            self.tabs.setCurrentWidget(self.materials)
        self._wanted = place.item if isinstance(place.item, int) else 0  # one of its people
        if self._wanted:
            self.tabs.setCurrentWidget(self.people)
        head = row(
            column(row(self._title, self._archived, gap=12), self._code, gap=2),
            column(row(self._ask, self._tutor, self._gradebook, self._edit, self._more), None),
            gap=24,
            stretch=0,
        )
        self.set_content(Scroll(head, Prose(self._about), self._setup, self.tabs, None, gap=12))

    async def load(self) -> None:
        """Ask and show."""
        shown = await courses_api.course_page(self.session, course=self._course)
        self.show_course(shown)
        due_dates = (
            mine.due if (mine := shown.standings.get(item.assignment)) else item.content.due
            for item in shown.assignments
        )
        self.refresh_after((*due_dates, *shown.last_deadlines.values()))

    def show_course(self, shown: courses_api.CourseDetails) -> None:
        """Show what the client found."""
        self.shown = shown
        course, content = shown.row, shown.row.content
        self._title.setText(content.title)
        taught = _("Taught by {names}").format(names=", ".join(shown.teachers)) if shown.teachers else ""
        me = self.session.person.number
        assisted = ", ".join(group.title for group in shown.groups if me in group.assistants)
        assists = _("You assist the group {groups}").format(groups=assisted) if assisted else ""
        self._code.setText("  ·  ".join(filter(None, (content.code, taught, assists))))
        self._about.setText(content.description)
        self._about.setVisible(bool(content.description))
        self._archived.setVisible(course.archived)
        for widget in (self._tutor, self._gradebook):
            widget.setVisible(course.teaches)
        for widget in (self._edit, self._more):
            widget.setVisible(course.is_staff)
        self._ask.setVisible(self.session.person.role == Role.STUDENT and not course.archived)
        self._setup.show_course(shown)
        parts: tuple[CoursePart, ...] = (self.assignments, self.materials, self.announcements, self.people)
        for part in parts:
            part.show_course(shown)
        for tab, new, title in (
            (1, self.materials.new, _("Materials")),
            (2, sum(item.new for item in shown.announcements), _("Announcements")),
        ):
            self.tabs.setTabText(tab, f"{title} ({new})" if new else title)
        self.tabs.setTabVisible(3, bool(shown.members))
        if self._wanted:
            self.people.table.select(self._wanted)
            self._wanted = 0

    def dragEnterEvent(self, event: QDragEnterEvent) -> None:
        """Files that are dropped anywhere here become materials."""
        if self.shown is not None and self.shown.writes and dropped_paths(event):
            self.tabs.setCurrentWidget(self.materials)
            event.acceptProposedAction()

    def dropEvent(self, event: QDropEvent) -> None:
        """Offer to publish them."""
        event.acceptProposedAction()
        self.materials.take(dropped_paths(event))

    def _to(self, screen: str) -> None:
        self.context.go(Place(screen, self._course, self.shown.row.content.title if self.shown else ""))

    def _edit_course(self) -> None:
        CourseDialog(self, self.context, self.shown.row if self.shown else None, self.refresh).open()

    def _copy_course(self) -> None:
        CopyDialog(
            self, self.context, self._course, lambda made: self.context.go(Place("course", made))
        ).open()

    def _archive_course(self) -> None:
        if self.shown is None:
            return
        course = self.shown.row

        async def work() -> None:
            await courses_api.archive_course(self.session, course=course.course, archived=not course.archived)
            self.refresh()

        words = (
            (
                _("Take “{title}” out of the archive?"),
                _("It stands in everyone's list again, and takes what is new."),
                _("&Take it out"),
            )
            if course.archived
            else (
                _("Archive “{title}”?"),
                _("It leaves everyone's list and takes nothing new. Nothing is deleted."),
                _("&Archive"),
            )
        )
        title, sentence, main = words
        confirm(
            self,
            "course.archive_ask",
            YesOrNo(title.format(title=course.content.title), sentence, main),
            self.messages,
            work,
        )


class CoursesPage(Page):
    """Courses that are taught, and those that were put away."""

    shows = Changes.COURSES | Changes.MATERIALS | Changes.ASSIGNMENTS | Changes.PEOPLE

    def __init__(self, context: Context, place: Place) -> None:
        super().__init__(context)
        self._new = button(
            _("&New course"), "courses.new", kind="primary", symbol="plus", on_click=self._new_course
        )
        self._new.setVisible(context.session.person.role == Role.INSTRUCTOR)
        self._lists = column(gap=16)
        head = row(label(_("Courses"), "display"), None, self._new)
        self.set_content(Scroll(head, self._lists, None, gap=16))

    async def load(self) -> None:
        """Ask and show."""
        self.show_courses(await courses_api.courses(self.session, archived=True))

    def show_courses(self, courses: Sequence[CourseRow]) -> None:
        """Show what the client found."""
        clear(self._lists)
        for heading, archived in ((_("Now"), False), (_("Archived"), True)):
            found = [course for course in courses if course.archived == archived]
            if found:
                name = "courses.archived" if archived else "courses.now"
                self._lists.addWidget(ListCard(name, heading, found, self._row, count=len(found)))
        if not courses:
            sentence = _(
                "Begin with a title and a code; then add files and an assignment, and enrol students."
            )
            self._lists.addWidget(Card(EmptyState("book", _("No courses yet"), sentence)))

    def _row(self, course: CourseRow) -> QWidget:
        facts = _("{code}  ·  {students} students, {materials} materials, {assignments} assignments").format(
            code=course.content.code,
            students=course.students,
            materials=course.materials,
            assignments=course.assignments,
        )
        return list_row(
            f"courses.{course.course}",
            course.content.title,
            facts,
            lead=IconLabel("book", "muted" if course.archived else "accent", 22),
            trailing=(pill(_("Archived"), "warning"),) if course.archived else (),
            on_click=lambda: self.context.go(Place("course", course.course, course.content.title)),
        )

    def _new_course(self) -> None:
        dialog = CourseDialog(self, self.context, None, lambda: None)
        dialog.accepted.connect(lambda: self.context.go(Place("course", dialog.course)))
        dialog.open()
