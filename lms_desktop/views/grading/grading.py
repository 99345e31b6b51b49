"""The grading room: who has handed in, the work, the form; drafts as typed, one release for all.

A draft is kept on this computer at each keystroke and goes to the class when the person leaves the student or
pauses. Nothing is shown to a student before the release, which is another step with its own preview.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath

from msgspec.structs import replace
from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses.course import assignment_row
from lms_desktop.client.errors import BadInput, ClientError
from lms_desktop.client.files import preflight
from lms_desktop.client.files.file_names import in_short
from lms_desktop.client.files.files import StoredFiles, WorkFile
from lms_desktop.client.grading import grade_sheets, returns
from lms_desktop.client.grading import grading as api
from lms_desktop.client.grading.bank import Comment, with_points
from lms_desktop.client.grading.bulk import folder_name
from lms_desktop.client.grading.grading import GradingRoom, StudentRow, open_work
from lms_desktop.client.grading.points import points_text
from lms_desktop.client.session import Session
from lms_desktop.client.work import claims as claims_api
from lms_desktop.client.work import working_copies
from lms_desktop.client.work.work import OpenedWork
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.submissions import SubmissionRow
from lms_desktop.translation import N_, _
from lms_desktop.views.grading.alike import SameFilesBanner
from lms_desktop.views.grading.bank import BankDialog, KeepDialog
from lms_desktop.views.grading.bulk import BulkDialog
from lms_desktop.views.grading.grade_drafts import GradeDrafts, content_of
from lms_desktop.views.grading.grade_import import GradeImportDialog
from lms_desktop.views.grading.grading_form import GradingForm
from lms_desktop.views.grading.release import CorrectionDialog, HistoryDialog, ReleaseDialog
from lms_desktop.views.grading.returns import ReturnsDialog
from lms_desktop.views.reading.file_actions import FileActions
from lms_desktop.views.reading.file_view import FileView
from lms_desktop.views.reading.reader import FileChooser, first_of
from lms_desktop.views.screen.page import Context, Page, Place
from lms_desktop.views.widgets.dialogs import open_file, open_files, open_folder, save_as
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import (
    Banner,
    boxed,
    button,
    column,
    label,
    menu_button,
    row,
    shortcut,
    split,
)

PREFETCH = 3


def standing(student: StudentRow) -> tuple[str, str]:
    """Return how far one student's grading is: words and tone."""
    if student.outdated:
        return _("To grade again"), "accent"
    points = points_text(student.value.points) if student.value else ""
    if student.released is not None:
        return (
            (_("{points}, changed").format(points=points), "warning")
            if student.changed or student.unsaved
            else (points, "success")
        )
    if student.value is not None and (student.value.points is not None or student.value.feedback):
        return _("{points} draft").format(points=points), "warning"
    if student.excused:
        return _("Excused"), ""
    if student.counting is None:
        return (_("Taken back"), "warning") if student.versions else (_("Not handed in"), "")
    if student.late:
        return _("Late"), "accent"
    return (_("Incomplete") if student.lacking else _("To grade")), "accent"


def to_grade(student: StudentRow) -> bool:
    """True for handed-in work without points, or with those of an earlier version."""
    ungraded = student.value is None or student.value.points is None or student.outdated
    return student.counting is not None and ungraded and not student.excused


class GradingPage(Page):
    """One assignment, as its staff grade it; `place.item` is the student to begin with, if any."""

    shows = Changes.SUBMISSIONS | Changes.GRADES | Changes.ASSIGNMENTS
    keys = (
        (N_("J / K"), N_("Next or previous student")),
        ("Z", N_("Next ungraded")),
        ("G", N_("Points")),
        ("C", N_("Feedback")),
        ("Ctrl+Enter", N_("Keep and go to the next student")),
        ("/", N_("Comment bank (in a field: Ctrl+/)")),
        ("Ctrl+Shift+K", N_("Keep the selected text in the bank")),
        ("Ctrl+Z", N_("Take back the last grade (in a field: the last typing)")),
        ("Esc", N_("Leave the field")),
        ("R", N_("Release ...")),
        ("M", N_("More: download, return, CSV")),
    )

    def __init__(self, context: Context, place: Place) -> None:
        super().__init__(context)
        self._assignment = place.key
        self._wanted: int | None = place.item
        self._room: api.GradingRoom | None = None
        self._row: StudentRow | None = None
        self._works = OpenedWorks(context.session)
        self.drafts = GradeDrafts(context, self._assignment, self._put_down, self._on_saved)
        self._undoing = False
        self._title = label("", "title", wrap=True)
        self._facts = label("", "muted", wrap=True)
        self._release = button(
            _("&Release ..."), "grading.release", kind="primary", symbol="send", on_click=self.release
        )
        self._next = button(
            _("Next ungraded (Z)"), "grading.next", accessible=_("Next ungraded"), on_click=self.next_ungraded
        )
        self.menu = GradingMenu(self, self._put_down, self.open_bank)
        self.list: Table[StudentRow] = Table(
            "grading.students",
            _("Students"),
            [
                Column(
                    _("Student"), lambda student: student.name, strong=True, key=lambda student: student.name
                ),
                Column("", lambda student: standing(student)[0], 138, tone=lambda item: standing(item)[1]),
            ],
            identity=lambda student: student.student,
        )
        self.list.picked.connect(self._on_pick)
        self._sealed: StoredFiles | None = None  # what is shown one file of
        self._unopened: SubmissionRow | None = None  # what could not be opened as it was then
        self._working_copy: tuple[WorkFile, Path] | None = None  # of the submitted file that is shown
        self._returning = asyncio.Lock()
        self._file_actions = files = FileActions(self, context, self.tasks, lambda: self.file.siblings())
        more = files.menu(
            "grading.file", lambda: self.file.copy, lambda: self.file.data(), _("More with this file")
        )
        self.chooser = FileChooser("grading.files")
        self.chooser.chosen.connect(lambda file: self.tasks.start(self._show_file(file), key="open"))
        self.file = FileView(
            "grading.pdf",
            self.tasks,
            tools=(more,),
            outside=lambda: files.open(self.file.copy, self.file.data),
        )
        self.reader = self.file.reader
        self.form = GradingForm(context.zone)
        self.list.chosen.connect(lambda _row: self.form.points.setFocus())
        self._connect_form()
        sides = (self.list, boxed(column(self.chooser, self.file, stretch=1)), self.form)
        for part, least in zip(sides, (230, 300, 250), strict=True):
            part.setMinimumWidth(least)
        name = _("Students, work and form")
        parts = split("grading.split", name, *sides, sizes=[264, 500, 290], gap=12)
        parts.setStretchFactor(1, 1)
        self._claims = Banner("", "accent")
        self._same = SameFilesBanner(context)
        content = QWidget()
        told = column(self._title, self._facts, gap=2)
        head = row(told, self.menu.button, self._next, self._release, stretch=0)
        content.setLayout(
            column(head, self._claims, self._same, parts, gap=12, margins=(20, 16, 20, 16), stretch=3)
        )
        self.set_content(content)
        for key, action in {
            "J": lambda: self.step(1),
            "K": lambda: self.step(-1),
            "Z": self.next_ungraded,
            "G": self.form.points.setFocus,
            "C": self.form.feedback.setFocus,
            "R": self.release,
            "Ctrl+Return": self.keep_and_go_on,
            "/": self.open_bank,
            "Ctrl+/": self.open_bank,
            "Ctrl+Shift+K": self.keep_selected,
            "Ctrl+Z": self.undo,
            "M": self.menu.button.showMenu,
        }.items():
            shortcut(self, key, action)

    def _connect_form(self) -> None:
        self.form.edited.connect(self._on_edit)
        self.form.go_on.connect(self.keep_and_go_on)
        self.form.left.connect(self.list.setFocus)
        self.form.undo.connect(self.undo)
        self.form.correct.connect(self._correct)
        self.form.show_history.connect(self._history)
        self.form.version_chosen.connect(self._show_version)
        self.form.attach.connect(self._attach)
        self.form.return_edited.clicked.connect(self._return_edited)
        self.form.show_returned.connect(self._show_returned)
        self.form.settle.connect(self._settle_clash)

    async def load(self) -> None:
        """Ask and show; what is being typed is never overwritten."""
        sent = self.drafts.sent
        room = await api.grading_room(self.session, assignment=self._assignment, before=self._room)
        self.show_room(room, older=sent != self.drafts.sent)
        self._same.look(room, self._row)
        claims = await claims_api.claims(self.session, assignment=self._assignment)
        head = _("Work lost by the restart, proven by receipts:")
        told = [claims_api.to_staff(each, self.context.zone) for each in claims]
        self._claims.say("\n".join((head, *told)) if claims else "", "accent")

    def show_room(self, room: api.GradingRoom, *, older: bool = False) -> None:
        """Show what the client found; `older` than a draft that has gone to the class, it leaves the form."""
        first = self._room is None
        self._room = room
        self.menu.show_room(room)
        self._title.setText(room.row.content.title)
        handed_in = sum(bool(student.versions) for student in room.rows)
        waiting = sum(to_grade(student) for student in room.rows)
        drafts = sum(student.changed or student.unsaved for student in room.rows)
        self._facts.setText(
            _(
                "{course_title}  ·  {handed_in} of {count} handed in  ·  {waiting} to grade"
                "  ·  {drafts} to release"
            ).format(
                course_title=room.course.content.title,
                handed_in=handed_in,
                count=len(room.rows),
                waiting=waiting,
                drafts=drafts,
            )
        )
        self._release.setEnabled(drafts > 0)
        self._next.setEnabled(waiting > 0)
        self.list.show_rows(room.rows)
        if first and room.rows:
            start = next((student for student in room.rows if to_grade(student)), room.rows[0])
            start = next((student for student in room.rows if student.student == self._wanted), start)
            self.list.select(start.student)
            self.list.setFocus()
        elif not older:
            self._show_again(room)
        self.drafts.seen(room.rows, older=older)

    def _show_again(self, room: api.GradingRoom) -> None:
        """Take on what changed about the student shown, but not over what is being typed."""
        current, shown = self.list.current(), self._row
        if current is None or shown is None or current.student != shown.student:
            return
        busy = self.form.changed or self.drafts.saving or not self.drafts.kept
        if busy:  # their draft replaces the grade that the person saw, and is for the version that they read
            current = replace(current, grade=shown.grade, submission=shown.submission)
        self._row = current
        if not busy and content_of(current) != self.form.value() and not self.form.problem.text():
            self.form.show_row(current)
            self._look_for_clash(current)
        self.form.update_row(current)
        if current.submission != shown.submission:
            self._show_version(current.counting)
            if current.counting is not None:
                text = _("{name} has handed in version {number}, which is shown now")
                self.messages.info(text.format(name=current.name, number=current.counting.number))
        elif self._unopened not in (None, current.counting):  # it was sealed to this person since
            self._show_version(current.counting)

    # Going from one student to another

    def step(self, by: int) -> None:
        """Go `by` rows down the list."""
        rows = self.list.rows.rows
        if not rows or self._row is None:
            return
        at = next((number for number, item in enumerate(rows) if item.student == self._row.student), 0)
        self.list.select(rows[min(max(at + by, 0), len(rows) - 1)].student)

    def keep_and_go_on(self) -> None:
        """Keep what is typed and go to the next student's points."""
        before = self._row
        self.step(1)
        if self._row is before:
            self._put_down()
            self.messages.info(_("That was the last student"))
        self.form.points.setFocus()

    def next_ungraded(self) -> None:
        """Go to the next student whose work has no points, from here round to the top."""
        rows = self.list.rows.rows
        at = next((n for n, item in enumerate(rows) if self._row and item.student == self._row.student), -1)
        for item in (*rows[at + 1 :], *rows[: at + 1]):
            if to_grade(item) and (self._row is None or item.student != self._row.student):
                self.list.select(item.student)
                self.form.points.setFocus()
                return
        self.messages.info(_("No other work waits to be graded"))

    def _on_pick(self, student: StudentRow | None) -> None:
        if student is None or self._room is None:
            return
        if self._row is not None and student.student == self._row.student:
            return
        self._put_down()
        self._row = self.drafts.newest(student)
        self.form.show_row(self._row)
        self._same.show_student(self._row)
        self._show_version(student.counting)
        self._look_for_clash(student)

    def _show_version(self, version: SubmissionRow | None) -> None:
        self._forget_working_copy()
        self.tasks.start(self._open(version), key="open")

    async def _open(self, version: SubmissionRow | None) -> None:
        self._unopened = None
        if version is None:
            self._show_no_file(_("Nothing handed in"))
            return
        if self._works.ready(version) is None:  # nobody's work stands beside another's name
            self._show_no_file(_("Loading ..."))
        try:
            work, first, data = await self._works.get(version)
        except ClientError:
            self._unopened = version
            self._show_no_file(_("Nothing is open"))
            raise
        self._sealed = work
        self.chooser.show_files(work.files, first)
        await self._show_file(first, data)
        self.form.show_note(work.note)
        ahead = self._ahead()
        self._works.fetch_ahead(ahead)
        if ahead:
            with suppress(ClientError):  # it shows when that work is asked for
                _work, first, data = await self._works.get(ahead[0])
                self.file.expect(first.name, data)

    def _ahead(self) -> list[SubmissionRow]:
        """What will be asked for next: the work below in the list, and the next ungraded."""
        rows = self.list.rows.rows
        at = next((n for n, item in enumerate(rows) if self._row and item.student == self._row.student), 0)
        following = (*rows[at + 1 :], *rows[:at])
        below = [item.counting for item in rows[at + 1 :] if item.counting is not None][:PREFETCH]
        ungraded = [item.counting for item in following if item.counting and to_grade(item)][:PREFETCH]
        return [version for version in below + ungraded if version.size <= AHEAD_BYTES]

    # Drafts

    def _on_edit(self) -> None:
        if self._row is not None:
            self.drafts.typed(self._row, self.form.value())
            if not self.form.problem.text():
                self.messages.worked.emit(self._points_error(self._row))

    def _points_error(self, student: StudentRow) -> str:
        return f"points/{self._assignment}/{student.student}"

    def _put_down(self) -> None:
        """Send the draft that is in the form; a released grade changes by correction only."""
        student = self._row
        if student is None or not self.form.changed or student.released is not None:
            return
        if self.form.problem.text():
            self.messages.error(
                BadInput(f"{student.name}: {self.form.problem.text()}"), self._points_error(student)
            )
            return
        self.form.put_down()
        self.drafts.put_down(student, self.form.value(), undoing=self._undoing)
        self._undoing = False

    def _on_saved(self, student: StudentRow, clash: api.Clash | None) -> bool:
        self.on_changes(Changes.GRADES)
        if self._row is None or student.student != self._row.student:
            return False
        self.form.show_clash(clash)
        return True

    def undo(self) -> None:
        """Take back the last change of a grade: its student comes up with what the class had before."""
        self._put_down()
        step = self.drafts.undo()
        if step is None:
            self.messages.info(_("There is nothing to take back"))
            return
        self.list.select(step.student)
        if self._row is not None and self._row.student == step.student:
            self._undoing = True
            self.form.fill(step.before)
            self.messages.info(_("Taken back: the last change of {name}'s grade").format(name=self._row.name))

    def _look_for_clash(self, student: StudentRow) -> None:
        if self._row is not None and student.student == self._row.student:
            self.tasks.start(self._show_clash(student), key="clash")

    async def _show_clash(self, student: StudentRow) -> None:
        found = await api.clash(self.session, assignment=self._assignment, student=student.student)
        if self._row is not None and self._row.student == student.student:
            self.form.show_clash(found)

    def _settle_clash(self, mine: bool) -> None:
        if self._row is not None:
            self.tasks.start(self._decide(self._row, mine), key="clash")

    async def _decide(self, student: StudentRow, mine: bool) -> None:
        of = {"assignment": self._assignment}
        found = await api.clash(self.session, student=student.student, **of)
        if found is not None:
            await api.settle(self.session, row=student, clash=found, mine=mine, **of)
        else:
            self.messages.info(_("There is nothing to choose any more: look at the grade that counts"))
        self.form.show_clash(None)
        self.form.changed = False
        self.refresh()

    # Comments, and files that go back

    def open_bank(self) -> None:
        """Show the course's comments: the one chosen goes into the feedback."""
        if self._room is not None and self._room.course.is_staff and self._row is not None:
            selected = self.form.feedback.textCursor().selection().toPlainText()
            dialog = BankDialog(self, self.context, self._room.row.course, selected)
            dialog.chosen.connect(self._insert)
            dialog.open()

    def keep_selected(self) -> None:
        """Put the selected words of the feedback into the bank."""
        selected = self.form.feedback.textCursor().selection().toPlainText().strip()
        if not selected:
            self.messages.info(_("Select words of the feedback first"))
        elif self._room is not None and self._room.course.is_staff:
            KeepDialog(self, self.context, self._room.row.course, selected).open()

    def _insert(self, comment: Comment) -> None:
        if self._room is not None:
            points = with_points(self.form.value().points, comment.points, self._room.row.content.points)
            self.form.insert(comment.text, points)
            self.form.feedback.setFocus()

    def _attach(self) -> None:
        if self._row is not None:
            student = self._row
            open_files(
                self,
                _("Files to return to {name}").format(name=student.name),
                _("All files (*)"),
                lambda paths: self.context.later(
                    self._keep_files(student, paths), busy=self.form.attach_button
                ),
            )

    def on_files_edited(self) -> None:
        """Offer to return the current file if the grader has edited it in another program."""
        self.tasks.start(self._offer_edited(), key="edited")

    async def _offer_edited(self) -> None:
        if (copy := self._working_copy) is not None:
            file, path = copy
            is_edited = await asyncio.to_thread(working_copies.differs, path, file.sha256)
            self.form.return_edited.setVisible(is_edited and copy is self._working_copy)

    def _forget_working_copy(self) -> None:
        self._working_copy = None
        self.form.return_edited.hide()

    def _return_edited(self) -> None:
        if self._row is not None and self._working_copy is not None:
            file, path = self._working_copy
            self.context.later(self._keep_files(self._row, [path], file.name), busy=self.form.return_edited)

    async def _keep_files(self, student: StudentRow, paths: Sequence[Path], name: str = "") -> None:
        """Add files to a student's grade, even if the grader moves on. `name` renames a single file."""
        async with self._returning:  # each upload includes the files of the previous one
            checked = [await preflight.inspect(path) for path in paths]
            if name:
                checked = [replace(checked[0], file=replace(checked[0].file, name=name))]
            await self._add_returned(student, checked)
        contents = [(chosen.path, chosen.file.sha256) for chosen in checked]
        await asyncio.to_thread(working_copies.mark_exported, self.session, contents)
        self.context.refresh_status()

    async def _add_returned(self, student: StudentRow, checked: Sequence[preflight.Preflight]) -> None:
        shown = self._row is not None and self._row.student == student.student
        earlier = self.form.returned if shown else content_of(self.drafts.newest(student)).returned
        returned = await returns.keep_files(
            self.session, assignment=self._assignment, row=student, files=checked, earlier=earlier
        )
        if self._row is not None and self._row.student == student.student:
            self.form.set_returned(returned)
            return
        rows = self._room.rows if self._room is not None else ()
        student = self.drafts.newest(next((row for row in rows if row.student == student.student), student))
        content = replace(content_of(student), returned=returned)
        self.drafts.typed(student, content)
        await self.drafts.save(student, content)
        text = _("{file} goes back with {name}'s grade")
        text = text.format(file=in_short(returned.names), name=student.name)
        self.messages.success(text, hint=_("The student sees it when you release the grade."))

    def _show_returned(self) -> None:
        if self.form.returned is not None:
            self.tasks.start(self._open_returned(), key="open")

    async def _open_returned(self) -> None:
        if self.form.returned is not None:
            self._sealed = await returns.open_returned(self.session, self.form.returned)
            self.chooser.show_files(self._sealed.files)
            await self._show_file(first_of(self._sealed.files))

    def _show_no_file(self, why: str) -> None:
        self._sealed = None
        self.chooser.show_files(())
        self.file.close_file(why)
        self.form.show_note("")

    async def _show_file(self, file: WorkFile, data: bytes | None = None) -> None:
        """Show one of the files that are open; `data` is there where it was read already."""
        if self._sealed is None:
            return
        self._forget_working_copy()
        if data is None:
            data = await self._sealed.read(file)
        await self.file.show_file(file.name, data, self._copy_of(file), among=self._sealed)
        if isinstance(self._sealed, OpenedWork):
            self._working_copy = file, await self._file_actions.working_copy(self._copy_of(file), data)
            self.on_files_edited()

    def _copy_of(self, file: WorkFile) -> WorkFile:
        """A hand-in's file with its student in its name, by which a copy that was written on finds back."""
        if self._row is None or not isinstance(self._sealed, OpenedWork):
            return file
        whose = folder_name(self._row, self._sealed.version)
        return replace(file, name=f"{whose} - {PurePosixPath(file.name).name}")

    # Release, correction

    def release(self) -> None:
        """Show who will see what, and release after a yes."""
        self.tasks.start(self._prepare_release(), busy=self._release)

    async def _prepare_release(self) -> None:
        student, saved = self._row, 0
        if student is not None and self.form.changed and student.released is None:
            self.form.put_down()
            saved = student.student
            await self.drafts.save(student, self.form.value())
        rows = self._room.rows if self._room is not None else ()
        left = [row for row in rows if row.unsaved and row.released is None]
        if left and (await self.session.status()).quorum:  # since the app died, or the class could not decide
            for row in left:
                if row.student != saved:
                    await self.drafts.save(row, content_of(row))
        preview = await api.release_preview(self.session, assignment=self._assignment)
        seen = {row.student for row in rows if row.released is not None and not row.changed}
        ReleaseDialog(self, self.context, preview, seen, self.refresh).open()

    def _correct(self) -> None:
        student, content = self._row, self.form.value()
        if student is None or content.points is None:
            self.form.problem.say(_("Give points first."), "danger")
            return
        dialog = CorrectionDialog(self, self.context, self._assignment, student, content)
        dialog.accepted.connect(self._corrected)
        dialog.open()

    def _corrected(self) -> None:
        self.form.changed = False
        self.refresh()

    def _history(self) -> None:
        if self._row is not None:
            HistoryDialog(self, self.context, self._assignment, self._row).open()

    def leave(self) -> None:
        """Send the draft that is in the form."""
        self._put_down()

    def close_page(self) -> None:
        """Forget all opened work."""
        super().close_page()
        self._row = None
        self.drafts.close()
        self._sealed = None
        self.file.close_file()
        self._works.clear()


class GradingMenu:
    """The grading room's menu. `put_down` is called before what reads grades, `bank` opens the comments."""

    def __init__(self, page: Page, put_down: Callable[[], None], bank: Callable[[], None]) -> None:
        self._page = page
        self._put_down = put_down
        self.room: GradingRoom | None = None
        self.button = menu_button(
            "grading.more",
            _("&More"),
            (
                ("download", "download", _("Save all &work ..."), self.download),
                ("return", "upload", _("&Return annotated work ..."), self.return_many),
                ("save_csv", "table", _("&Save grades as CSV ..."), self.save_csv),
                ("import_csv", "table", _("&Import grades from CSV ..."), self.import_csv),
                ("bank", "quote", _("&Comment bank ..."), bank),
            ),
        )

    def show_room(self, room: GradingRoom) -> None:
        """Offer what its grader may do."""
        self.room = room
        *_others, bank = self.button.menu().actions()
        bank.setVisible(room.course.is_staff)

    def download(self) -> None:
        """Ask for a folder, then bring all work there."""
        room = self.room
        if room is not None:
            open_folder(
                self._page,
                _("A folder for all work"),
                lambda path: BulkDialog(self._page, self._page.context, room, path).open(),
            )

    def return_many(self) -> None:
        """Match files to students, show it, return them after a yes."""
        if self.room is not None:
            self._put_down()
            page = self._page
            ReturnsDialog(page, page.context, self.room.row.assignment, page.refresh).open()

    def save_csv(self) -> None:
        """Ask where, then write the grades."""
        room = self.room
        if room is not None:
            suggestion = grade_sheets.list_name(room)
            self._put_down()
            save_as(
                self._page,
                _("Grades as CSV"),
                suggestion,
                lambda path: self._page.tasks.start(self._write(room.row.assignment, path)),
            )

    async def _write(self, assignment: int, path: Path) -> None:
        written = await grade_sheets.save_list(self._page.session, assignment=assignment, path=path)
        text = _("Saved the grades: {name}").format(name=written.name)
        self._page.messages.success(text, hint=str(written.parent))

    def import_csv(self) -> None:
        """Ask for a file, show what it would change, write it after a yes."""
        room, page = self.room, self._page
        if room is not None:
            self._put_down()
            open_file(
                page,
                _("Grades from CSV"),
                _("CSV files (*.csv)"),
                lambda path: GradeImportDialog(
                    page, page.context, room.row.assignment, path, page.refresh
                ).open(),
            )


KEPT_BYTES = 256_000_000
AHEAD_BYTES = 32_000_000
"""Larger work is not fetched before it is asked for."""


Begun = tuple[OpenedWork, WorkFile, bytes]
"""An opened version, and the file that is shown first of it."""


class OpenedWorks:
    """Opened versions in memory, those used last, up to a bound; each is fetched once however often it is
    asked for."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._kept: OrderedDict[int, Begun] = OrderedDict()
        self._coming: dict[int, asyncio.Task[Begun]] = {}

    def ready(self, version: SubmissionRow) -> Begun | None:
        """The opened version, if it is here already."""
        return self._kept.get(version.submission)

    async def get(self, version: SubmissionRow) -> Begun:
        """The opened version. Raises CannotOpen, NodeRefused, NodeUnreachable."""
        found = self._kept.get(version.submission)
        if found is not None:
            self._kept.move_to_end(version.submission)
            return found
        return await asyncio.shield(self._fetch(version))

    def fetch_ahead(self, versions: Sequence[SubmissionRow]) -> None:
        """Begin to fetch what will be asked for next, in that order; failures show when it is asked for."""
        for version in versions:
            if version.submission not in self._kept:
                self._fetch(version)

    def clear(self) -> None:
        """Forget everything."""
        for task in self._coming.values():
            task.cancel()
        self._coming.clear()
        self._kept.clear()

    def _fetch(self, version: SubmissionRow) -> asyncio.Task[Begun]:
        task = self._coming.get(version.submission)
        if task is None:
            task = asyncio.get_event_loop().create_task(self._begin(version))
            self._coming[version.submission] = task
            task.add_done_callback(lambda done: self._arrived(version, done))
        return task

    async def _begin(self, version: SubmissionRow) -> Begun:
        work = await open_work(self._session, version=version)
        asked = (await assignment_row(self._session, version.assignment)).content.asked
        first = await asyncio.to_thread(first_of, work.files, asked)
        return work, first, await work.read(first)

    def _arrived(self, version: SubmissionRow, task: asyncio.Task[Begun]) -> None:
        if self._coming.get(version.submission) is task:
            del self._coming[version.submission]
        if task.cancelled():
            return
        error = task.exception()
        if error is None:
            self._kept[version.submission] = task.result()
            while len(self._kept) > 1 and sum(len(data) for *_, data in self._kept.values()) > KEPT_BYTES:
                self._kept.popitem(last=False)
        elif not isinstance(error, ClientError):
            asyncio.get_event_loop().call_exception_handler(
                {"message": "work could not be opened", "exception": error}
            )
