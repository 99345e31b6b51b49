"""The forms of a course's staff: the course itself, its people, a material, an assignment, a copy."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace
from PySide6.QtWidgets import (
    QCheckBox,
    QLineEdit,
    QSpinBox,
    QWidget,
)

from lms_desktop.client.courses import copy as copy_api
from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import staff as staff_api
from lms_desktop.client.courses.course import CourseDetails, course_row
from lms_desktop.client.courses.drafts import Draft, checked
from lms_desktop.client.courses.roll import roll
from lms_desktop.client.errors import BadInput
from lms_desktop.client.grading.points import parse_points, points_text
from lms_desktop.client.session import Role
from lms_desktop.school import limits
from lms_desktop.school.assignments import Assignment, AssignmentRow
from lms_desktop.school.courses import Course, CourseRow, GroupRow
from lms_desktop.translation import _, ngettext
from lms_desktop.views.courses.asked import AskedFields
from lms_desktop.views.courses.parts import FilesField, FormDialog, save_text
from lms_desktop.views.courses.publishing import PublishDialog
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.checklist import CheckList, Choice
from lms_desktop.views.widgets.dialogs import field, line_edit, text_edit
from lms_desktop.views.widgets.due_edit import DueEdit, DueNote, zone_hint
from lms_desktop.views.widgets.fields import RecoveryKeyEdit
from lms_desktop.views.widgets.formats import now_ms, when
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import Banner, column, label, named, relabel, row


class CourseDialog(FormDialog):
    """Create a course, or change its texts; `course` is its number, once known."""

    def __init__(
        self, parent: QWidget, context: Context, old: CourseRow | None, then: Callable[[], None]
    ) -> None:
        title, main = (
            (_("Edit the course"), _("&Save")) if old else (_("New course"), _("&Create the course"))
        )
        super().__init__(parent, context, "course_dialog", title, main, then, "" if old is None else "seen")
        if old is not None:
            self.say_whom(old.course, save_text)
        self._old = old
        self.course = old.course if old else 0
        was = old.content if old else Course("", "", "")
        self.title = line_edit("course_dialog.title", _("Title"), was.title, limits.TITLE)
        self.code = line_edit("course_dialog.code", _("Code"), was.code, limits.COURSE_CODE)
        self.about = text_edit("course_dialog.about", _("Description"), was.description, 100)
        self.add(
            field(_("&Title"), self.title),
            field(_("C&ode"), self.code, _("Short, for lists and tables: PHY-10")),
            field(_("&Description"), self.about),
        )
        KeptForm(self, context, str(self.course or "new"))

    async def send(self) -> None:
        """Create or change the course."""
        title, code = self.need(self.title, _("a title")), self.need(self.code, _("a code"))
        content = Course(title, code, self.about.toPlainText().strip())
        if self._old is None:
            self.course = (await courses_api.create_course(self.session, content)).made
        else:
            await courses_api.edit_course(
                self.session, course=self.course, replaces=self._old.revision, content=content
            )


class AssignmentDialog(PublishDialog):
    """Set an assignment, or change one or a draft."""

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        course: int,
        item: AssignmentRow | Draft[Assignment] | None,
        then: Callable[[], None],
    ) -> None:
        title = _("Edit the assignment") if item else _("New assignment")
        super().__init__(parent, context, "assignment_dialog", title, (course, item), then)
        self._item = item
        name, zone = "assignment_dialog", context.zone
        old = item.content if item else Assignment("", "", None, 0, zone, 1000)
        self.title = line_edit(f"{name}.title", _("Title"), old.title, limits.TITLE)
        self.text = text_edit(f"{name}.text", _("What to do"), old.text, 120)
        self.due = DueEdit(f"{name}.due", _("Due, in {zone} time").format(zone=zone), zone, old.due or None)
        self.points = named(QLineEdit(points_text(old.points)), f"{name}.points", _("Points possible"))
        self.points.setFixedWidth(100)
        sentence = _("This time has passed: all that is handed in from now on is late.")
        note = DueNote(self.due, sentence, self.fit_shown)
        self.files = FilesField(f"{name}.file", _("Task sheets and starter files"), old.files)
        self.asked = AskedFields(context, self.tasks, course, old, self.fit_shown)
        self.add(
            field(_("&Title"), self.title),
            field(_("&What to do"), self.text),
            row(
                field(_("&Due"), self.due, zone_hint(zone)),
                field(_("Po&ints"), self.points, _("possible")),
                None,
                gap=24,
            ),
            note,
            field(_("Task sheets and starter files"), self.files),
            self.asked,
        )
        KeptForm(self, context, self.typed_as)
        if isinstance(item, AssignmentRow):
            self.tasks.start(self._load(item.assignment, note))

    async def _load(self, assignment: int, note: DueNote) -> None:
        note.show_roll(await roll(self.session, assignment=assignment))

    async def send(self) -> None:
        """Publish or change the assignment."""
        title = self.need(self.title, _("a title"))
        points = parse_points(self.points.text(), maximum=limits.POINTS)
        if not points:
            self.points.setFocus()
            raise BadInput(_("Fill in how many points are possible."))
        session, old, paths = self.session, self._item, self.files.paths
        asked, only, largest = self.asked.value()
        content = Assignment(
            title=title,
            text=self.text.toPlainText().strip(),
            files=self.files.kept,
            due=self.due.ms(),
            zone=session.zone,
            points=points,
            asked=asked,
            only=only,
            largest=largest,
        )
        if not isinstance(old, AssignmentRow):
            await self.hand_over(content, await checked(paths))
        else:
            await courses_api.edit_assignment(
                session, assignment=old.assignment, replaces=old.revision, content=content, paths=paths
            )


class EnrolDialog(FormDialog):
    """Choose students of the school for the course."""

    def __init__(self, parent: QWidget, context: Context, course: int, then: Callable[[], None]) -> None:
        super().__init__(parent, context, "enrol_dialog", _("Enrol students"), _("&Enrol"), then)
        self._course = course
        self.choices = CheckList(
            "enrol_dialog",
            _("Students who are not in the course"),
            _("Every student of the school is in the course."),
        )
        self.choices.changed.connect(self._look)
        self.add(self.choices)
        self.main.setEnabled(False)
        self.tasks.start(self._load())
        KeptForm(self, context, str(course))

    async def _load(self) -> None:
        free = await courses_api.candidates(self.session, course=self._course)
        members = await courses_api.candidates(self.session, course=self._course, enrolled=True)
        note = _("is in the course")  # shown too, so that a pasted list finds them and nobody in their place
        self.choices.show_choices(
            [Choice(one.person, one.name, one.login) for one in free]
            + [Choice(one.person, one.name, one.login, note, enabled=False) for one in members]
        )

    def _look(self) -> None:
        count = len(self.choices.chosen())
        self.main.setEnabled(count > 0)
        text = ngettext("&Enrol {n} student", "&Enrol {n} students", count).format(n=count)
        relabel(self.main, text if count else _("&Enrol"))

    async def send(self) -> None:
        """Enrol those who are checked."""
        await courses_api.enrol(self.session, course=self._course, students=self.choices.chosen())


class StaffDialog(FormDialog):
    """Add and take off instructors. An administrator who does not teach the course needs the recovery key."""

    def __init__(self, parent: QWidget, context: Context, course: int, then: Callable[[], None]) -> None:
        super().__init__(parent, context, "staff_dialog", _("Who teaches this course"), _("&Save"), then)
        self._course = course
        self._teaching: frozenset[int] = frozenset()
        self._locked_out: frozenset[int] = frozenset()
        self.choices = CheckList("staff_dialog", _("Instructors"), _("There is nobody who could teach it."))
        self.choices.changed.connect(self._look)
        self._note = Banner()
        self.kit = RecoveryKeyEdit("staff_dialog.kit")
        self._kit_field = field(
            _("&Recovery key"),
            self.kit,
            _(
                "Seven groups of five characters, from the recovery kit. You hold no key of this course, so "
                "only this one opens it."
            ),
        )
        self._kit_field.hide()
        self.add(
            label(
                _("They read all that was handed in and written before, and what comes."), "muted", wrap=True
            ),
            self.choices,
            self._note,
            self._kit_field,
        )
        self.main.setEnabled(False)
        self.tasks.start(self._load(), on_error=self.show_problem)
        KeptForm(self, context, str(course))

    async def _load(self) -> None:
        member = (await course_row(self.session, self._course)).is_staff
        found = await staff_api.candidates(self.session, course=self._course)
        self._teaching = frozenset(one.person for one in found if one.staff)
        self._locked_out = frozenset(one.person for one in found if one.locked_out)
        self._kit_field.setVisible(not member or self.session.person.number in self._locked_out)
        self.choices.show_choices([_choice(one) for one in found])
        self.fit()

    def _look(self) -> None:
        chosen = frozenset(self.choices.chosen())
        anew = chosen & self._locked_out  # the same staff, but a key for their new keys
        self.main.setEnabled(bool(chosen) and (chosen != self._teaching or bool(anew)))
        gone = self._teaching - chosen
        sentences = []
        if self.session.person.number in gone:
            sentences.append(_("You will no longer see what students hand in here."))
        elif gone:
            sentences.append(_("Who is taken off keeps what they saw, and opens nothing that comes after."))
        if anew:
            sentences.append(_("Saving hands the course's key to who was invited anew."))
        if not chosen:
            sentences.append(_("Somebody has to teach the course."))
        self._note.say(" ".join(sentences), "warning")
        self.fit_shown()

    async def send(self) -> None:
        """Make the new key for them."""
        chosen = self.choices.chosen()
        if self._kit_field.isHidden():
            await staff_api.set_staff(self.session, course=self._course, people=chosen)
        else:
            key = self.need(self.kit, _("the recovery key"))
            await staff_api.appoint_with_kit(
                self.session, course=self._course, people=chosen, recovery_key=key
            )
        self.messages.success(_("The course has a new staff and a new key"))


class GroupDialog(FormDialog):
    """Make a group of students, whom its assistants see alone, or change one. One with nobody is removed."""

    WIDTH = 860

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        course: CourseDetails,
        group: GroupRow | None,
        then: Callable[[], None],
    ) -> None:
        title = _("Change the group") if group else _("New group")
        super().__init__(parent, context, "group_dialog", title, _("&Save"), then)
        self._course = course.row.course
        self._group = group
        self._locked_out: frozenset[int] = frozenset()
        self.name = line_edit("group_dialog.name", _("Name"), group.title if group else "", limits.TITLE)
        self.students = CheckList("group_dialog.students", _("Students"), _("Nobody is enrolled yet."))
        self.assistants = CheckList(
            "group_dialog.assistants", _("Assistants"), _("There is nobody who could assist.")
        )
        for many in (self.assistants.paste, self.assistants.everyone):
            many.hide()  # they are few; the two lists end at one height
            keeps_room = many.sizePolicy()
            keeps_room.setRetainSizeWhenHidden(True)
            many.setSizePolicy(keeps_room)
        self._note = Banner()
        self.add(
            label(
                _("Assistants see, grade and answer the students of their group, and no others."),
                "muted",
                wrap=True,
            ),
            field(_("&Name"), self.name),
            row(
                column(label(_("Students"), "strong"), self.students, gap=4),
                column(label(_("Assistants"), "strong"), self.assistants, gap=4),
                gap=24,
            ),
            self._note,
        )
        titles = {one.group: one.title for one in course.groups}
        mine = group.group if group else -1
        self.students.show_choices(
            [
                Choice(
                    one.person,
                    one.name,
                    one.login,
                    "" if one.group == mine else titles.get(one.group, ""),
                    one.group == mine,
                )
                for one in course.members
                if not one.staff
            ]
        )
        self.main.setEnabled(False)
        self.tasks.start(self._load(), on_error=self.show_problem)
        KeptForm(self, context, f"{self._course}/{mine}")

    async def _load(self) -> None:
        found = await staff_api.assistants(self.session, course=self._course, group=self._group)
        self._locked_out = frozenset(one.person for one in found if one.locked_out)
        self.assistants.show_choices([_choice(one) for one in found])
        for choices in (self.students, self.assistants):
            choices.changed.connect(self._look)
        self._look()
        self.fit()

    def _look(self) -> None:
        assistants = self.assistants.chosen()
        anybody = bool(assistants or self.students.chosen())
        relabel(self.main, _("&Save") if anybody or self._group is None else _("&Remove the group"))
        self.main.setEnabled(anybody or self._group is not None)
        sentences = []
        if self._group is not None and not set(self._group.assistants) <= set(assistants):
            sentences.append(_("Who is taken off keeps what they saw, and opens nothing that comes after."))
        if self._locked_out & set(assistants):
            sentences.append(_("Saving hands the group's key to who was invited anew."))
        self._note.say(" ".join(sentences), "warning")
        self.fit_shown()

    async def send(self) -> None:
        """Make the group's new key for its assistants."""
        await staff_api.save_group(
            self.session,
            course=self._course,
            group=self._group,
            title=self.need(self.name, _("a name")),
            students=self.students.chosen(),
            assistants=self.assistants.chosen(),
        )


def _choice(one: staff_api.Candidate) -> Choice:
    able = one.signed_in_before and not one.switched_off
    return Choice(one.person, one.name, one.login, _about(one), one.staff, able)


def _about(one: staff_api.Candidate) -> str:
    if one.switched_off:
        return _("switched off; leaves when you save")
    if not one.signed_in_before:
        return _("has not signed in yet")
    if one.locked_out:
        return _("has new keys, and waits for these")
    return _("administrator") if one.role == Role.ADMINISTRATOR else ""


WEEK = 7
WEEKS = 26
MOST_DAYS = 3_660


class CopyDialog(FormDialog):
    """Choose by how much due times move; everything that will be made is listed before it is."""

    WIDTH = 760

    def __init__(self, parent: QWidget, context: Context, course: int, then: Callable[[int], None]) -> None:
        title, main = _("Copy the course to a new term"), _("&Make the copy")
        super().__init__(parent, context, "copy_dialog", title, main, lambda: then(self.made))
        self._course = course
        self.made = 0
        self._plan: copy_api.CopyPreview | None = None
        self.title = line_edit("copy_dialog.title", _("Title"), "", limits.TITLE)
        self.code = line_edit("copy_dialog.code", _("Code"), "", limits.COURSE_CODE)
        self.weeks = self._spin("copy_dialog.weeks", _("Weeks later"), WEEKS, MOST_DAYS // WEEK)
        self.days = self._spin("copy_dialog.days", _("Days later"), 0, WEEK - 1)
        self.comments = named(
            QCheckBox(_("Copy the &comment bank too")), "copy_dialog.comments", _("Copy the comment bank too")
        )
        self.comments.setChecked(True)
        self.comments.toggled.connect(lambda _checked: self._say())
        self.schedule = named(
            QCheckBox(_("Keep the publication &schedule")),
            "copy_dialog.schedule",
            _("Keep the publication schedule"),
        )
        self.schedule.setChecked(True)
        self.schedule.toggled.connect(lambda _checked: self._look())
        self._counts = label("", wrap=True)
        self._note = Banner()
        zone = context.zone
        self.table: Table[copy_api.CopiedAssignment] = Table(
            "copy_dialog.assignments",
            _("Assignments of the copy"),
            [
                Column(_("Assignment"), lambda one: one.content.title, strong=True),
                Column(_("Was due"), lambda one: _due(one, one.was_due_ms), 200, muted=True),
                Column(_("Will be due"), lambda one: _due(one, one.content.due), 200),
            ],
            identity=lambda one: (one.content.title, one.was_due_ms),
            sortable=False,
        )
        self.add(
            row(field(_("&Title"), self.title), field(_("C&ode"), self.code), gap=16, stretch=0),
            row(
                field(_("&Weeks later"), self.weeks),
                field(_("&Days later"), self.days),
                label(_("By the clock of {zone}").format(zone=zone.replace("_", " ")), "small"),
                None,
                gap=16,
            ),
            self.table,
            self._counts,
            self._note,
            self.schedule,
            label(
                _("Items published during the term appear at the same point of the new one."),
                "small",
                wrap=True,
            ),
            self.comments,
        )
        self.main.setEnabled(False)
        self._look()

    def _spin(self, name: str, accessible: str, value: int, most: int) -> QSpinBox:
        spin = named(QSpinBox(), name, accessible)
        spin.setRange(0, most)
        spin.setValue(value)
        spin.valueChanged.connect(lambda _value: self._look())
        return spin

    def _look(self) -> None:
        self.main.setEnabled(False)
        self.tasks.start(self._load(), key="plan", on_error=self.show_problem)

    async def _load(self) -> None:
        days = self.weeks.value() * WEEK + self.days.value()
        setup_ms = copy_api.SETUP_MS if self.schedule.isChecked() else None
        plan = await copy_api.preview(self.session, course=self._course, days=days, setup_ms=setup_ms)
        if self._plan is None:
            self.title.setText(plan.content.title)
            self.code.setText(plan.content.code)
            self.comments.setVisible(bool(plan.comments))
            KeptForm(self, self.context, str(self._course))
        self._plan = plan
        self.table.show_rows(plan.assignments)
        self.table.fit(6)
        self._say()
        self.main.setEnabled(True)
        self.fit()

    def _say(self) -> None:
        plan = self._plan
        if plan is None:
            return
        materials, assignments = len(plan.materials), len(plan.assignments)
        comments = len(plan.comments) if self.comments.isChecked() else 0
        parts = [
            ngettext("{n} material", "{n} materials", materials).format(n=materials),
            ngettext("{n} assignment", "{n} assignments", assignments).format(n=assignments),
        ]
        if comments:
            text = ngettext("{n} comment of the bank", "{n} comments of the bank", comments)
            parts.append(text.format(n=comments))
        self._counts.setText(
            _("Makes {parts}. Nobody is enrolled, nothing that was handed in comes along.").format(
                parts=", ".join(parts)
            )
        )
        notes = []
        if plan.draft_count:
            text = ngettext(
                "{n} item starts hidden from students (draft, solutions or scheduled).",
                "{n} items start hidden from students (drafts, solutions or scheduled).",
                plan.draft_count,
            )
            notes.append(text.format(n=plan.draft_count))
        moved = sum(one.moved for one in plan.assignments)
        if moved:
            notes.append(
                ngettext(
                    "{n} time is skipped by the clocks on its new day and moves on with them.",
                    "{n} times are skipped by the clocks on their new day and move on with them.",
                    moved,
                ).format(n=moved)
            )
        if plan.unopened:
            notes.append(
                ngettext(
                    "{n} comment does not open with your keys and stays behind.",
                    "{n} comments do not open with your keys and stay behind.",
                    plan.unopened,
                ).format(n=plan.unopened)
            )
        self._note.say(" ".join(notes), "warning")

    def _progress(self, done: int, total: int) -> None:
        self._counts.setText(_("Copying item {number} of {total} ...").format(number=done + 1, total=total))

    async def send(self) -> None:
        """Make the copy."""
        assert self._plan is not None
        content = replace(
            self._plan.content,
            title=self.need(self.title, _("a title")),
            code=self.need(self.code, _("a code")),
        )
        self.made, batch = await copy_api.copy_course(
            self.session,
            plan=self._plan,
            content=content,
            comments=self.comments.isChecked(),
            on_progress=self._progress,
        )
        if batch.refused:
            name, why = batch.refused[0]
            self.messages.warning(
                ngettext(
                    "{n} part of the copy was refused.",
                    "{n} parts of the copy were refused.",
                    len(batch.refused),
                ).format(n=len(batch.refused)),
                hint=f"{name}: {why}",
            )
        elif batch.waiting:
            self.messages.info(_("Kept on this computer; it takes effect as soon as enough machines are on."))
        else:
            self.messages.success(_("The course is copied"))


def _due(one: copy_api.CopiedAssignment, ms: int) -> str:
    return when(ms, one.content.zone, now_ms())
