"""One file of two students, side by side."""

from __future__ import annotations

from collections.abc import Sequence

from PySide6.QtWidgets import QWidget

from lms_desktop.client.files.file_names import in_short
from lms_desktop.client.files.files import WorkFile
from lms_desktop.client.grading.grading import GradingRoom, SameFile, SameFiles, StudentRow, open_work
from lms_desktop.translation import _
from lms_desktop.views.reading.file_view import FileView
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.formats import exact
from lms_desktop.views.widgets.widgets import Banner, button, column, label, row

BESIDE, AROUND = 120, 300
"""What stays of a window's width beside the dialog, and of its height around the files."""


class SameFilesBanner(Banner):
    """Tells who else handed in a file of the student who is graded, and shows both."""

    def __init__(self, context: Context) -> None:
        compare = button(_("Side by si&de ..."), "grading.compare", on_click=self._compare)
        super().__init__("", "accent", compare)
        self._context = context
        self._alike: SameFiles | None = None
        self._student: StudentRow | None = None
        self._same: tuple[SameFile, ...] = ()

    def look(self, room: GradingRoom, student: StudentRow | None) -> None:
        """Find out what is the same in a room, and tell it of this student."""
        self._alike = SameFiles(room)
        self.show_student(student)

    def show_student(self, student: StudentRow | None) -> None:
        """Tell it of this student."""
        self._student = student
        same = self._same = self._alike.of(student) if self._alike and student is not None else ()
        names = in_short(list(dict.fromkeys(other.name for each in same for other, _file in each.others)))
        text = _("Also handed in by {names}: {files}").format(
            names=names, files=in_short([each.own.name for each in same])
        )
        self.say(text if same else "", "accent")

    def _compare(self) -> None:
        if self._student is not None and self._same:
            SameFilesDialog(self, self._context, self._student, self._same).open()


class SameFilesDialog(Dialog):
    """A student's files that others handed in too; who came first is told, and nothing is concluded."""

    def __init__(
        self, parent: QWidget, context: Context, student: StudentRow, same: Sequence[SameFile]
    ) -> None:
        room = parent.window().size()
        width = room.width() - BESIDE
        super().__init__(parent, "same", _("The same file"), _("&Close"), context.messages, width=width)
        self.cancel.hide()
        self._context = context
        self._student = student
        self._same = same
        self.file = DropDown("same.file", _("File"))
        self.whose = DropDown("same.whose", _("Student"))
        self.file.addItems([each.own.name for each in same])
        self._titles = (label("", "strong", wrap=True), label("", "strong", wrap=True))
        self.views = (FileView("same.own", self.tasks), FileView("same.theirs", self.tasks))
        for view in self.views:
            view.setMinimumHeight(max(room.height() - AROUND, 200))
            self.finished.connect(lambda _result, view=view: view.close_file())
        sides = (column(*side) for side in zip(self._titles, self.views, strict=True))
        self.add(row(self.file, self.whose, gap=16), row(*sides, gap=16))
        self.file.currentIndexChanged.connect(lambda _at: self._choose_file())
        self.whose.currentIndexChanged.connect(lambda _at: self._show())
        self._choose_file()

    def _choose_file(self) -> None:
        others = self._same[self.file.currentIndex()].others
        self.whose.blockSignals(True)
        self.whose.clear()
        self.whose.addItems([student.name for student, _file in others])
        self.whose.blockSignals(False)
        self.file.setVisible(len(self._same) > 1)
        self.whose.setVisible(len(others) > 1)
        self._show()

    def _show(self) -> None:
        same = self._same[self.file.currentIndex()]
        shown = (self._student, same.own), same.others[self.whose.currentIndex()]
        self.tasks.start(self._load(shown), key="load", on_error=self.show_problem)

    async def _load(self, shown: Sequence[tuple[StudentRow, WorkFile]]) -> None:
        for (student, file), title, view in zip(shown, self._titles, self.views, strict=True):
            assert student.counting is not None
            when = exact(student.counting.stamp, self._context.zone)
            title.setText(f"{student.name}: {file.name}, {when}")
            work = await open_work(self._context.session, version=student.counting)
            await view.show_file(file.name, await work.read(file))
