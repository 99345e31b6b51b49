"""The form beside the work: points, feedback, and the state of both."""

from __future__ import annotations

from msgspec.structs import replace
from PySide6.QtCore import QEvent, QObject, QSize, Qt, Signal
from PySide6.QtGui import QKeyEvent, QKeySequence, QResizeEvent
from PySide6.QtWidgets import QLineEdit, QPlainTextEdit, QWidget

from lms_desktop.client.courses.asked import in_words
from lms_desktop.client.errors import BadInput
from lms_desktop.client.files.file_names import in_short
from lms_desktop.client.grading.grading import Clash, StudentRow
from lms_desktop.client.grading.points import parse_points, points_text
from lms_desktop.client.sealed import GradeContent, Returned
from lms_desktop.school.deadlines import Reason
from lms_desktop.translation import _
from lms_desktop.views.widgets.dialogs import field
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.formats import now_ms, way, when
from lms_desktop.views.widgets.widgets import (
    Banner,
    Card,
    as_given,
    boxed,
    button,
    column,
    icon_button,
    label,
    named,
    pill,
    relabel,
    restyle,
    row,
)

LATELY_MS = 10 * 60 * 1000


class GradingForm(QWidget):
    """One student's points and feedback. `edited` comes with each keystroke."""

    edited = Signal()
    go_on = Signal()
    left = Signal()
    undo = Signal()  # Ctrl+Z in a field with no typing to take back
    correct = Signal()
    show_history = Signal()
    version_chosen = Signal(object)
    attach = Signal()
    show_returned = Signal()
    settle = Signal(bool)  # a clash of two graders is decided: mine, or theirs

    def __init__(self, zone: str) -> None:
        super().__init__()
        self._zone = zone
        self._maximum = 0
        self._row: StudentRow | None = None
        self.changed = False
        self._name = label("", "section", wrap=True)
        self._state = pill()
        self._handed_in = label("", "small", wrap=True)
        self._versions = DropDown("grading.version", _("Version"))
        self._versions.activated.connect(
            lambda number: self.version_chosen.emit(self._versions.itemData(number))
        )
        self._note_text = label("", wrap=True, selectable=True)
        self._note = Card(
            label(_("STUDENT'S NOTE"), "eyebrow"), self._note_text, role="inset", gap=4, padding=10
        )
        self.points = named(QLineEdit(), "grading.points", _("Points"))
        self.points.setFixedWidth(90)
        self._of = label("", "muted")
        self.problem = Banner("", "danger")
        self._unreadable = Banner("", "danger")
        self.feedback = named(QPlainTextEdit(), "grading.feedback", _("Feedback"))
        self.feedback.setTabChangesFocus(True)
        self.feedback.setPlaceholderText(_("What was good, what to work on ..."))
        self.returned: Returned | None = None
        self.attach_button = button(
            _("Return &files ..."), "grading.attach", symbol="upload", on_click=self.attach.emit
        )
        self.return_edited = button(_("Return edited file"), "grading.return_edited", symbol="edit")
        self.return_edited.hide()
        self._open_returned = button(
            "", "grading.returned", kind="link", symbol="file", on_click=self.show_returned.emit
        )
        self._drop_returned = icon_button(
            "close", "grading.drop_returned", _("Return nothing"), lambda: self.set_returned(None)
        )
        self._outdated = Banner("", "warning")
        self._keep = button("", "grading.keep", on_click=self._on_edit)
        self._others = Banner("", "accent")
        self._clash = Banner("", "warning")
        self._mine = button("", "grading.take_mine", on_click=lambda: self.settle.emit(True))
        self._theirs = button("", "grading.keep_theirs", on_click=lambda: self.settle.emit(False))
        self._choice = boxed(row(self._mine, self._theirs, None))
        self._kept = label("", "small", wrap=True)
        self.correct_button = button(
            _("Release the c&orrection ..."), "grading.correct", kind="primary", on_click=self.correct.emit
        )
        self._history = button(
            _("&History"), "grading.history", symbol="history", on_click=self.show_history.emit
        )
        points_line = boxed(row(self.points, self._of, None))
        points_field = field(_("Points (&G)"), points_line)
        points_field.findChild(type(self._of)).setBuddy(self.points)
        self.setLayout(
            column(
                column(self._name, row(self._state, None), gap=6),
                self._handed_in,
                self._versions,
                self._note,
                self._unreadable,
                self._outdated,
                self._keep,
                self._others,
                self._clash,
                self._choice,
                points_field,
                self.problem,
                field(_("Feedback (&C)"), self.feedback),
                row(self.return_edited, None),
                row(self.attach_button, None),
                row(self._open_returned, self._drop_returned, None),
                self._kept,
                self.correct_button,
                row(self._history, None),
                gap=10,
                stretch=12,
            )
        )
        self.points.textEdited.connect(self._on_edit)
        self.feedback.textChanged.connect(self._on_text)
        self.points.returnPressed.connect(self.feedback.setFocus)
        self._filling = False
        for edit in (self.points, self.feedback):
            edit.installEventFilter(self)

    def minimumSizeHint(self) -> QSize:
        # With its lines wrapped at the width that it has: the page scrolls where there is less room.
        least = super().minimumSizeHint()
        width = max(self.width(), least.width())
        return QSize(least.width(), max(least.height(), self.layout().totalMinimumHeightForWidth(width)))

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        if event.oldSize().width() != self.width():
            self.updateGeometry()  # its lines wrap anew

    def show_row(self, student: StudentRow) -> None:
        """Start with a student's draft, else the released value, else nothing."""
        self._put_in(student.value or GradeContent())
        self.changed = student.unsaved
        self.problem.say("")
        self._note.hide()
        self.show_clash(None)
        self.update_row(student)

    def update_row(self, student: StudentRow) -> None:
        """Take on what changed about the student, but not over what is being typed."""
        self._row, self._maximum = student, student.points
        self._name.setText(student.name)
        self._of.setText(_("of {points}").format(points=points_text(student.points)))
        released = student.released is not None
        text, tone = (
            (_("Changed since the release"), "warning")
            if released and student.changed
            else (_("Released, seen") if student.seen_at is not None else _("Released"), "success")
            if released
            else (_("Draft"), "warning")
            if student.value
            else (_("Not graded"), "")
        )
        self._state.setText(text)
        restyle(self._state, tone=tone)
        self._handed_in.setText(self._handed_in_text(student))
        self._show_versions(student)
        self._unreadable.say(student.problem, "danger")
        self._show_outdated(student)
        self._others.say(_being_graded(student, self._zone), "accent")
        self._history.setVisible(student.written is not None)
        self._say_kept()

    def _handed_in_text(self, student: StudentRow) -> str:
        version, extended = student.counting, student.reason is Reason.EXTENSION
        if student.excused and version is None:
            return _("Excused: neither missing nor counted.")
        if version is None and student.versions:
            return _("The student took the work back.")
        if version is None:
            return _("Nothing handed in. Has an extension.") if extended else _("Nothing handed in.")
        text = _("Version {number}, {when}.").format(
            number=version.number, when=when(version.stamp, self._zone, now_ms())
        )
        if version.late:
            times = way(version.queued_at, version.earliest_ticket, version.stamp, self._zone, now_ms())
            text = _("Version {number}, {late_text}: {times}.").format(
                number=version.number, late_text=version.late_text, times=times
            )
        if student.lacking:
            missing = _("Missing: {files}.").format(files=in_words(student.lacking))
            text = f"{text} {missing}"
        return _("{text} Has an extension.").format(text=text) if extended else text

    def _show_versions(self, student: StudentRow) -> None:
        listed = [self._versions.itemData(number) for number in range(self._versions.count())]
        if listed != list(student.versions):
            self._versions.clear()
            for version in student.versions:
                text = (
                    _("Version {number}") if version.withdrawn is None else _("Version {number}, taken back")
                )
                self._versions.addItem(text.format(number=version.number), version)
            if student.counting is not None:
                self._versions.setCurrentIndex(student.versions.index(student.counting))
        self._versions.setVisible(len(student.versions) > 1)

    def _show_outdated(self, student: StudentRow) -> None:
        """Say that another version counts by now; who keeps the grade for it need not type it again."""
        text = ""
        if student.outdated:
            text = _("This grade is not for version {number}, which counts now.")
            text = text.format(number=student.counting.number)
            relabel(self._keep, _("&Keep it for version {number}").format(number=student.counting.number))
        self._outdated.say(text, "warning")
        self._keep.setVisible(student.outdated and not self.changed)

    def show_note(self, note: str) -> None:
        """Show the note that came with the version."""
        self._note_text.setText(note)
        self._note.setVisible(bool(note))

    def value(self) -> GradeContent:
        """What the form says; no points where there are none that count."""
        try:
            points = parse_points(self.points.text(), maximum=self._maximum)
        except BadInput:
            points = None
        return GradeContent(points, self.feedback.toPlainText().strip(), self.returned)

    def put_down(self) -> None:
        """What the form says is on its way to the class."""
        self.changed = False
        self._say_kept()

    def fill(self, content: GradeContent) -> None:
        """Say something else, as if it had been typed."""
        self._put_in(content)
        self._on_edit()

    def _put_in(self, value: GradeContent) -> None:
        self._filling = True
        self.points.setText("" if value.points is None else points_text(value.points))
        self.feedback.setPlainText(value.feedback)
        self.returned = value.returned
        self._filling = False
        self._show_returned()

    def insert(self, text: str, points: int | None) -> None:
        """Put a comment of the bank where the cursor is, on a line of its own; `points` are the new ones."""
        cursor = self.feedback.textCursor()
        self._filling = True
        cursor.insertText(text if cursor.atBlockStart() else f"\n{text}")
        self.points.setText("" if points is None else points_text(points))
        self._filling = False
        self._on_edit()

    def set_returned(self, returned: Returned | None) -> None:
        """Take files into the grade, or out of it."""
        self.returned = returned
        self._show_returned()
        self._on_edit()

    def _show_returned(self) -> None:
        there = self.returned is not None
        name = in_short(self.returned.names) if self.returned is not None else ""
        shown = self.fontMetrics().elidedText(name, Qt.TextElideMode.ElideMiddle, 170)
        relabel(self._open_returned, as_given(shown), _("Open what is returned: {name}").format(name=name))
        self._open_returned.setVisible(there)
        self._drop_returned.setVisible(there)

    def show_clash(self, clash: Clash | None) -> None:
        """Offer the choice between what two people wrote at the same time; None: there is none."""
        self._choice.setVisible(clash is not None)
        if clash is None:
            self._clash.say("")
            return
        mine, theirs = points_text(clash.mine.points), points_text(clash.theirs.points)
        text = _("{name} graded this at the same time. Both are kept; theirs counts until you choose.")
        self._clash.say(text.format(name=clash.by), "warning")
        relabel(
            self._mine,
            _("Mine: {points}").format(points=mine),
            _("Take my grade: {points}").format(points=mine),
        )
        relabel(
            self._theirs,
            _("Theirs: {points}").format(points=theirs),
            _("Keep {name}'s grade: {points}").format(name=clash.by, points=theirs),
        )

    def _on_text(self) -> None:
        if not self._filling:
            self._on_edit()

    def _on_edit(self) -> None:
        self.changed = True
        self._keep.hide()
        try:
            parse_points(self.points.text(), maximum=self._maximum)
            self.problem.say("")
        except BadInput as error:
            self.problem.say(f"{error.what} {error.next_step}".strip(), "danger")
        restyle(self.points, invalid=bool(self.problem.text()))
        self._say_kept()
        self.edited.emit()

    def _say_kept(self) -> None:
        released = self._row is not None and self._row.released is not None
        self.correct_button.setVisible(released and (self.changed or self._row.changed))
        written = self._row.written if self._row is not None else None
        stored = replace(written, feedback=written.feedback.strip()) if written else GradeContent()
        if released:
            text = _("Released. Changes are seen when you release the correction.")
        elif self.changed or self.value() != stored:
            text = _("Draft only on this computer so far. The student sees nothing until you release.")
        elif written is not None:
            text = _("Draft saved on the school's computers. The student sees nothing until you release.")
        else:
            text = _("The student sees nothing until you release.")
        self._kept.setText(text)

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        if isinstance(event, QKeyEvent) and event.type() == QEvent.Type.KeyPress:
            if event.key() == Qt.Key.Key_Escape:
                self.left.emit()
                return True
            enter = event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter)
            if enter and event.modifiers() & Qt.KeyboardModifier.ControlModifier:
                self.go_on.emit()
                return True
            if event.matches(QKeySequence.StandardKey.Undo) and not self._has_typing(watched):
                self.undo.emit()
                return True
        return False

    def _has_typing(self, field: QObject) -> bool:
        """Whether there is typing in this field that it can take back itself."""
        if field is self.points:
            return self.points.isUndoAvailable()
        return field is self.feedback and self.feedback.document().isUndoAvailable()


def _being_graded(student: StudentRow, zone: str) -> str:
    """Say softly that somebody else is at it: their draft came a moment ago."""
    now, theirs = now_ms(), student.colleagues
    if theirs is None or now - theirs.stamp > LATELY_MS or student.released is not None:
        return ""
    text = _("{name} is grading this: the last change came {when}.")
    return text.format(name=theirs.author_name, when=when(theirs.stamp, zone, now))
