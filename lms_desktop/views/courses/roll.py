"""Who has handed in and who has not, who has read and who has not; and more time, or an excuse, for some."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from msgspec.structs import replace
from PySide6.QtWidgets import QWidget

from lms_desktop.client.batch import BatchResult
from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import extensions as extensions_api
from lms_desktop.client.courses import roll as roll_api
from lms_desktop.client.courses.copy import shift
from lms_desktop.client.courses.roll import Roll, roll
from lms_desktop.client.errors import BadInput, Overtaken
from lms_desktop.client.files.documents import safe_file_name
from lms_desktop.school import limits
from lms_desktop.school.assignments import AssignmentRow
from lms_desktop.school.deadlines import clock_text, late_by
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.standings import StandingRow
from lms_desktop.school.versions import ReaderRow
from lms_desktop.translation import N_, _, ngettext
from lms_desktop.views.courses.parts import FormDialog, save_text
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context, Page, Place
from lms_desktop.views.widgets.checklist import CheckList, Choice
from lms_desktop.views.widgets.dialogs import field, line_edit, save_as
from lms_desktop.views.widgets.due_edit import DueEdit, DueNote, zone_hint
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.formats import now_ms, when
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import boxed, button, column, label, relabel, row


class DueDialog(FormDialog):
    """Change the time at which an assignment is due; it says what that means for whom before it is saved."""

    def __init__(
        self, parent: QWidget, context: Context, row: AssignmentRow, then: Callable[[], None]
    ) -> None:
        title = _("Change the due time of “{title}”").format(title=row.content.title)
        super().__init__(parent, context, "due_dialog", title, _("&Change the due time"), then)
        self._row = row
        self.due = DueEdit("due_dialog.due", _("Due"), context.zone, row.content.due)
        sentence = _("This time has passed: all that is handed in from now on is late.")
        self._note = DueNote(self.due, sentence, self.fit_shown)
        self.now = label("", "muted", wrap=True)
        self._show_now(row)
        self.add(
            self.now,
            field(_("&Due"), self.due, zone_hint(context.zone)),
            self._note,
        )
        KeptForm(self, context, str(row.assignment))
        self.tasks.start(self._load(), on_error=self.show_problem)

    def _show_now(self, row: AssignmentRow) -> None:
        due = clock_text(row.content.due, self.context.zone)
        self.now.setText(_("At present: {due}").format(due=due))

    async def _load(self) -> None:
        found = await roll(self.session, assignment=self._row.assignment)
        self._show_now(found.row)
        self._note.show_roll(found)
        relabel(self.main, save_text(len(found.lines)))

    async def send(self) -> None:
        """Publish the assignment as it is, due then."""
        row = self._row
        content = replace(row.content, due=self.due.ms(), zone=self.context.zone)
        try:
            await courses_api.edit_assignment(
                self.session, assignment=row.assignment, replaces=row.revision, content=content
            )
        except Overtaken:
            await self._load()
            raise


class _StudentsDialog(FormDialog):
    """Something for chosen students of one assignment, with a reason that only they and the staff read."""

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        name: str,
        title: str,
        assignment: int,
        then: Callable[[], None],
        students: Sequence[int],
    ) -> None:
        super().__init__(parent, context, name, title, self.main_text(0), then)
        self.assignment = assignment
        self._preset = frozenset(students)
        self.choices = CheckList(name, _("Students"), _("There is nobody to choose."))
        self.choices.changed.connect(self._look)
        self.reason = line_edit(f"{name}.reason", _("Reason"), "", limits.REASON)
        self.main.setEnabled(False)
        self.tasks.start(self._load(), on_error=self.show_problem)

    def main_text(self, count: int) -> str:
        """What the main button says where so many are chosen."""
        raise NotImplementedError

    def _look(self) -> None:
        count = len(self.choices.chosen())
        self.main.setEnabled(count > 0)
        relabel(self.main, self.main_text(count))

    def reason_field(self) -> QWidget:
        """The field of the reason."""
        return field(_("&Reason"), self.reason, _("Seen only by the student and those who teach them."))

    async def _load(self) -> None:
        found = await roll(self.session, assignment=self.assignment)
        self.choices.show_choices(
            [
                Choice(one.student, one.name, one.login, self.note(found, one), one.student in self._preset)
                for one in found.lines
                if self.offers(one)
            ]
        )
        self.on_roll(found)
        KeptForm(self, self.context, f"{self.assignment}/{self.windowTitle()}/{sorted(self._preset)}")
        self.fit()

    def offers(self, one: StandingRow) -> bool:
        """Whether this student can be chosen."""
        return True

    def note(self, found: Roll, one: StandingRow) -> str:
        """What is said beside the student's name."""
        return _("handed in") if one.submission is not None else ""

    def on_roll(self, found: Roll) -> None:
        """The assignment is known now."""

    def report(self, batch: BatchResult, done: str) -> None:
        """Say what became of it; raise BadInput, which keeps the dialog open, where somebody was refused."""
        if batch.refused:
            names = "; ".join(f"{name}: {why}" for name, why in batch.refused[:5])
            raise BadInput(
                ngettext("{n} was refused. {names}", "{n} were refused. {names}", len(batch.refused)).format(
                    n=len(batch.refused), names=names
                )
            )
        if batch.waiting:
            self.messages.info(_("Kept on this computer; it takes effect as soon as enough machines are on."))
        else:
            self.messages.success(done)


class ExtendDialog(_StudentsDialog):
    """Give one or many students a later due time, or take one back."""

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        assignment: int,
        then: Callable[[], None],
        *,
        students: Sequence[int] = (),
    ) -> None:
        title = _("Extend for students")
        super().__init__(parent, context, "extend_dialog", title, assignment, then, students)
        self.due = DueEdit("extend_dialog.due", _("New due time"), context.zone)
        self._everyone = label("", "muted", wrap=True)
        passed = DueNote(self.due, _("This time has passed: they would still be late."), self.fit_shown)
        self._extended: frozenset[int] = frozenset()
        self.back = button(
            _("Take their extension &back"), "extend_dialog.back", kind="link", on_click=self._take_back
        )
        self.choices.changed.connect(lambda: self.back.setVisible(bool(self._with_extension())))
        self.back.hide()
        self.add(
            self._everyone,
            self.choices,
            row(self.back, None),
            field(_("&New due time"), self.due, zone_hint(context.zone)),
            passed,
            self.reason_field(),
        )

    def main_text(self, count: int) -> str:
        """Say how many get it."""
        text = ngettext("&Give {n} student more time", "&Give {n} students more time", count)
        return text.format(n=count)

    def note(self, found: Roll, one: StandingRow) -> str:
        """Say until when they have, and what they did."""
        if one.extended is not None:
            return _("has until {time}").format(time=when(one.extended, self.context.zone, now_ms()))
        return super().note(found, one)

    def on_roll(self, found: Roll) -> None:
        """Offer a day more than everyone has."""
        content = found.row.content
        due = clock_text(content.due, self.context.zone)
        text = _("“{title}”, due for everyone: {due}.").format(title=content.title, due=due)
        if found.row.closed:
            text += " " + _("It is closed: who has an extension can hand in until then all the same.")
        self._everyone.setText(text)
        self._extended = frozenset(one.student for one in found.lines if one.extended is not None)
        self.back.setVisible(bool(self._with_extension()))
        if not self.due.hasFocus():
            self.due.show_ms(shift(max(content.due, now_ms()), 1, self.context.zone)[0])

    async def send(self) -> None:
        """Publish the extensions."""
        chosen = self.choices.chosen()
        batch = await extensions_api.extend(
            self.session,
            assignment=self.assignment,
            students=chosen,
            due_ms=self.due.ms(),
            reason=self.reason.text().strip(),
        )
        count = len(chosen)
        text = ngettext("{n} student has more time", "{n} students have more time", count)
        self.report(batch, text.format(n=count))

    def _with_extension(self) -> tuple[int, ...]:
        return tuple(student for student in self.choices.chosen() if student in self._extended)

    def _take_back(self) -> None:
        self.problem.say("")
        self.tasks.start(self._end(), key="work", busy=self.back, on_error=self.show_problem)

    async def _end(self) -> None:
        chosen = self._with_extension()
        batch = await extensions_api.end_extension(
            self.session, assignment=self.assignment, students=chosen, reason=self.reason.text().strip()
        )
        count = len(chosen)
        text = ngettext(
            "{n} extension is taken back: everyone's due time counts",
            "{n} extensions are taken back: everyone's due time counts",
            count,
        )
        self.report(batch, text.format(n=count))
        self.accept()


class ExcuseDialog(_StudentsDialog):
    """Excuse students from an assignment, or end that."""

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        assignment: int,
        then: Callable[[], None],
        *,
        excused: bool,
        students: Sequence[int] = (),
    ) -> None:
        self._excused = excused
        title = _("Excuse students") if excused else _("End an excuse")
        super().__init__(parent, context, "excuse_dialog", title, assignment, then, students)
        self._about = label("", "muted", wrap=True)
        self.add(self._about, self.choices, self.reason_field())

    def main_text(self, count: int) -> str:
        """Say how many it is for."""
        text = (
            ngettext("E&xcuse {n} student", "E&xcuse {n} students", count)
            if self._excused
            else ngettext("&End {n} excuse", "&End {n} excuses", count)
        )
        return text.format(n=count)

    def offers(self, one: StandingRow) -> bool:
        """Who is excused can be no more, and the other way round."""
        return one.excused != self._excused

    def note(self, found: Roll, one: StandingRow) -> str:
        """Say why they are excused, or that there is work of theirs."""
        return found.excuses.get(one.student, "") if one.excused else super().note(found, one)

    def on_roll(self, found: Roll) -> None:
        """Say what it means."""
        self._about.setText(
            _("“{title}” is then neither missing nor late for them, and no points of it count.").format(
                title=found.row.content.title
            )
            if self._excused
            else _("“{title}” counts for them again.").format(title=found.row.content.title)
        )

    async def send(self) -> None:
        """Publish the excuses."""
        chosen = self.choices.chosen()
        batch = await extensions_api.excuse(
            self.session,
            assignment=self.assignment,
            students=chosen,
            excused=self._excused,
            reason=self.reason.text().strip(),
        )
        count = len(chosen)
        text = (
            ngettext("{n} student is excused", "{n} students are excused", count)
            if self._excused
            else ngettext("{n} student is excused no more", "{n} students are excused no more", count)
        )
        self.report(batch, text.format(n=count))


STATES = {
    roll_api.HandInState.MISSING: (N_("Not handed in"), "accent"),
    roll_api.HandInState.OVERDUE: (N_("Overdue"), "danger"),
    roll_api.HandInState.IN_TIME: (N_("Handed in"), "success"),
    roll_api.HandInState.LATE: (N_("Late"), "warning"),
    roll_api.HandInState.EXCUSED: (N_("Excused"), ""),
}


class ListPage(Page):
    """A titled table of students with a choice of whom to show, and a button that saves what is shown."""

    def __init__(
        self,
        context: Context,
        place: Place,
        columns: list[Column[Any]],
        shown: Mapping[str, Callable[[Any], bool]],
        *actions: QWidget,
        identity: Callable[[Any], int],
    ) -> None:
        super().__init__(context)
        self.place = place
        name = place.name
        self._choices = tuple(shown.values())
        self.found: Sequence[Any] = ()
        self.title = label("", "title", wrap=True)
        self.about = label("", "muted", wrap=True)
        self.show_only = DropDown(f"{name}.show", _("Whom to show"))
        for text in shown:
            self.show_only.addItem(_(text))
        self.show_only.currentIndexChanged.connect(lambda _index: self.show_lines())
        self.save = button(_("Save as CS&V ..."), f"{name}.save", symbol="download", on_click=self._ask_where)
        self.count = label("", "muted")
        self.table: Table[Any] = Table(
            f"{name}.table", _("Students"), columns, identity=identity, many=bool(actions)
        )
        content = boxed(
            column(
                self.title,
                self.about,
                row(self.show_only, self.count, None, *actions, self.save),
                self.table,
                gap=10,
                margins=(24, 20, 24, 20),
                stretch=3,
            )
        )
        self.set_content(content)

    def show_found(self, title: str, about: str, found: Sequence[Any]) -> None:
        """Show what the client found: those of it that are chosen, and how many they are."""
        self.title.setText(title)
        self.about.setText(about)
        self.found = found
        self.show_lines()

    def show_lines(self) -> None:
        """Show those who are chosen."""
        lines = tuple(filter(self._choices[self.show_only.currentIndex()], self.found))
        self.table.show_rows(lines)
        self.count.setText(ngettext("{n} student", "{n} students", len(lines)).format(n=len(lines)))
        self.save.setEnabled(bool(lines))

    def _ask_where(self) -> None:
        name = safe_file_name(f"{self.file_title()}.csv", fallback="students.csv")
        save_as(self, _("Save the list"), name, self.save_to)

    def file_title(self) -> str:
        """What the file is called, before its suffix."""
        return f"{self.place.title} {self.show_only.currentText()}".strip()

    def save_to(self, path: Path) -> None:
        """Write the lines that are shown to `path`."""
        self.tasks.start(self._save(path), busy=self.save)

    async def write(self, path: Path) -> Path:
        """Write the file; returns where it is."""
        raise NotImplementedError

    async def _save(self, path: Path) -> None:
        written = await self.write(path)
        self.messages.success(_("Saved: {name}").format(name=written.name), hint=str(written.parent))


class RollPage(ListPage):
    """An assignment's students: at first those who have not handed in."""

    shows = Changes.ASSIGNMENTS | Changes.SUBMISSIONS | Changes.PEOPLE | Changes.COURSES
    keys = ((N_("Enter"), N_("Grade the student")),)

    def __init__(self, context: Context, place: Place) -> None:
        zone = context.zone
        columns: list[Column[StandingRow]] = [
            Column(_("Name"), lambda line: line.name, strong=True),
            Column(_("Login"), lambda line: line.login, 130, muted=True),
            Column("", lambda line: _(self._state(line)[0]), 130, tone=lambda line: self._state(line)[1]),
            Column(_("Handed in"), at("submitted", zone), 150, key=lambda line: line.submitted or 0),
            Column(_("Due"), at("due", zone), 150, key=lambda line: line.due),
            Column(_("Note"), self._note, muted=True, tip=self._note),
        ]
        extend = button(_("E&xtend ..."), "roll.extend", on_click=self._extend)
        excuse = button(_("Exc&use ..."), "roll.excuse", on_click=self._excuse)
        shown: dict[str, Callable[[StandingRow], bool]] = {
            N_("Not handed in"): lambda line: line.missing,
            N_("Handed in"): lambda line: line.submission is not None,
            N_("With an extension"): lambda line: line.extended is not None,
            N_("Excused"): lambda line: line.excused,
            N_("Everyone"): lambda line: True,
        }
        super().__init__(context, place, columns, shown, extend, excuse, identity=lambda line: line.student)
        self._for_staff = (extend, excuse)
        self.roll: Roll | None = None
        self.table.chosen.connect(
            lambda line: self.context.go(Place("grading", self.place.key, self.place.title, line.student))
        )

    async def load(self) -> None:
        """Ask and show."""
        self.roll = await roll(self.session, assignment=self.place.key)
        content, lines = self.roll.row.content, self.roll.lines
        course = await courses_api.course_row(self.session, self.roll.row.course)
        for action in self._for_staff:
            action.setVisible(course.is_staff)
        about = _("Due {due} ({zone}). {missing} of {students} have not handed in.").format(
            due=when(content.due, content.zone, now_ms()),
            zone=content.zone,
            missing=sum(line.missing for line in lines),
            students=len(lines),
        )
        about += " " + _("It is closed.") if self.roll.row.closed else ""
        self.show_found(content.title, about, lines)

    def _state(self, line: StandingRow) -> tuple[str, str]:
        assert self.roll is not None
        return STATES[self.roll.state(line)]

    def _note(self, line: StandingRow) -> str:
        assert self.roll is not None
        late = "" if line.submitted is None else late_by(line.due, line.submitted)
        reasons = (self.roll.extensions.get(line.student), self.roll.excuses.get(line.student))
        return "  ·  ".join(filter(None, (late, *reasons)))

    async def write(self, path: Path) -> Path:
        """Write the list."""
        assert self.roll is not None
        return await roll_api.save_roll(roll=self.roll, lines=self.table.rows.rows, destination=path)

    def _chosen(self) -> tuple[int, ...]:
        return tuple(line.student for line in self.table.selection())

    def _extend(self) -> None:
        ExtendDialog(self, self.context, self.place.key, self.refresh, students=self._chosen()).open()

    def _excuse(self) -> None:
        chosen = self.table.selection()
        excused = not (chosen and all(line.excused for line in chosen))
        ExcuseDialog(
            self, self.context, self.place.key, self.refresh, excused=excused, students=self._chosen()
        ).open()


class ReadersPage(ListPage):
    """Who has read a material, or what `place.item` says, and who has not."""

    shows = Changes.MATERIALS | Changes.PROGRESS | Changes.ANNOUNCEMENTS | Changes.PEOPLE | Changes.COURSES

    def __init__(self, context: Context, place: Place) -> None:
        columns: list[Column[ReaderRow]] = [
            Column(_("Name"), lambda line: line.name, strong=True),
            Column(_("Login"), lambda line: line.login, 160, muted=True),
            Column("", lambda line: _read_state(line)[0], 170, tone=lambda line: _read_state(line)[1]),
            Column(_("Read"), at("read", context.zone), 170, key=lambda line: line.read or 0),
        ]
        shown: dict[str, Callable[[ReaderRow], bool]] = {  # who read an earlier file only has not read it
            N_("Have not read it"): lambda line: not line.current,
            N_("Have read it"): lambda line: line.current,
            N_("Everyone"): lambda line: True,
        }
        super().__init__(context, place, columns, shown, identity=lambda line: line.person)

    async def load(self) -> None:
        """Ask and show."""
        found = await roll_api.readers(self.session, self.place.key, self.place.item or "material")
        read = sum(line.read is not None for line in found)
        about = _("{read} of {students} have read it.").format(read=read, students=len(found))
        self.show_found(self.place.title, about, found)

    async def write(self, path: Path) -> Path:
        """Write the list."""
        return await roll_api.save_readers(self.session, lines=self.table.rows.rows, destination=path)


def at(name: str, zone: str) -> Callable[[Any], str]:
    """Return what shows the time of that name of a line, empty where it is None."""

    def text(line: Any) -> str:
        time = getattr(line, name)
        return "" if time is None else when(time, zone, now_ms())

    return text


def _read_state(line: ReaderRow) -> tuple[str, str]:
    if line.read is None:
        return _("Not read"), "accent"
    return (_("Read"), "success") if line.current else (_("Read an earlier file"), "warning")
