"""What a hand-in is to hold: the files that an assignment asks for, and how large they may be together."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from PySide6.QtWidgets import QCheckBox, QLabel, QWidget

from lms_desktop.client.courses import asked as api
from lms_desktop.client.errors import BadInput
from lms_desktop.school import limits
from lms_desktop.school.assignments import AskedFile, Assignment
from lms_desktop.translation import _, ngettext
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import field, line_edit
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.formats import size_text
from lms_desktop.views.widgets.tasks import Tasks
from lms_desktop.views.widgets.widgets import boxed, column, label, menu_button, named, restyle, row

SIZES = (limits.WORK_BYTES, 50_000_000, 100_000_000, limits.WORK_BYTES_MAX)
LONGEST = 400


class AskedFields(QWidget):
    """The part of an assignment's form about what students hand in. A kind of file is chosen from a list or
    written; chosen again, it is asked for once more. `resized` is called when there is more to say."""

    def __init__(
        self, context: Context, tasks: Tasks, course: int, old: Assignment, resized: Callable[[], None]
    ) -> None:
        super().__init__()
        self._context = context
        self._tasks = tasks
        self._course = course
        self._resized = resized
        name = "assignment_dialog.asked"
        self.files = line_edit(name, _("Files to hand in"), api.in_words(old.asked), LONGEST)
        self.files.setPlaceholderText(_("Any files, or e.g. Makefile, css/style.css, *.sb3"))
        self.add = menu_button(
            f"{name}.add",
            _("&Kinds"),
            [
                (str(number), "file", _(kind.words), lambda kind=kind: self._ask_for(kind))
                for number, kind in enumerate(api.KINDS)
            ],
        )
        self.only = named(QCheckBox(_("Take &nothing else")), f"{name}.only", _("Take nothing else"))
        self.only.setChecked(old.only)
        self.largest = DropDown(f"{name}.size", _("Largest size of all files together"))
        for size in sorted({*SIZES, old.largest}):
            self.largest.addItem(_("{size} MB").format(size=size // 1_000_000), size)
        self.largest.setCurrentIndex(self.largest.findData(old.largest))
        self._room = label("", "small", wrap=True)
        self._exact = label("", "small", wrap=True)
        self._exact.hide()
        files = field(_("&Files to hand in"), boxed(row(self.files, self.add, stretch=0)))
        files.findChild(QLabel).setBuddy(self.files)
        limit = QLabel(_("Together &up to"))
        limit.setBuddy(self.largest)
        self.setLayout(
            column(files, self._exact, row(self.only, None, limit, self.largest), self._room, gap=8)
        )
        self.files.textChanged.connect(lambda _text: self._look())
        self.largest.currentIndexChanged.connect(lambda _at: self._weigh())
        self._look()
        self._weigh()

    def _ask_for(self, kind: api.FileKind) -> None:
        before = self.files.text().strip().rstrip(",")
        text = ", ".join(filter(None, (before, _(kind.words))))
        self.files.setText(api.in_words(api.read_asked(text)))
        self.files.setFocus()

    def _look(self) -> None:
        self.only.setEnabled(bool(self.files.text().strip()))
        names = []
        with suppress(BadInput):  # reported when the form is saved
            names = [name for asked in api.read_asked(self.files.text()) for name in asked.names]
        bare = [
            name for name in names if "." not in name and "*" not in name
        ]  # "essay" may be meant as a kind
        text = _("Students need a file with exactly this name and no extension: {names}")
        self._exact.setText(text.format(names=", ".join(bare)))
        self._exact.setVisible(bool(bare))

    def _weigh(self) -> None:
        """Say what a larger size means for the keepers."""
        self._room.hide()
        if self.largest.currentData() > limits.WORK_BYTES:
            self._tasks.start(self._ask_keepers(self.largest.currentData()), key="room")

    async def _ask_keepers(self, size: int) -> None:
        found = await api.room_for_work(self._context.session, course=self._course, largest=size)
        if found is None or size != self.largest.currentData():
            return
        needed = ngettext(
            "The course of {n} student needs up to {size} on each keeper.",
            "The course of {n} students needs up to {size} on each keeper.",
            found.students,
        ).format(n=found.students, size=size_text(found.needed))
        left = _("{keeper} has the least room: {size}.").format(
            keeper=found.keeper, size=size_text(found.left)
        )
        self._room.setText(f"{needed} {left}")
        restyle(self._room, tone="danger" if found.needed > found.left else "")
        self._room.show()
        self._resized()

    def value(self) -> tuple[tuple[AskedFile, ...], bool, int]:
        """What is asked for, whether only that is taken, and the largest size in bytes. Raises BadInput."""
        asked = api.read_asked(self.files.text())
        return asked, self.only.isChecked() and bool(asked), self.largest.currentData()
