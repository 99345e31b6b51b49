"""A grader's annotation tools, with undo and autosave."""

from __future__ import annotations

from collections import deque
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace
from PySide6.QtCore import QPointF, Qt, QTimer
from PySide6.QtGui import QIcon, QPainter, QPen, QPixmap
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.annotations import Annotation, AnnotationColour, AnnotationKind
from lms_desktop.client.grading.annotation_store import AnnotationEdit, annotation_store, new_annotation_id
from lms_desktop.client.grading.grades import GradingRow
from lms_desktop.client.submissions.decryption import DecryptedSubmission
from lms_desktop.documents.annotation_shapes import highlight_colour, ink_colour
from lms_desktop.i18n import N_, _
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.views.annotations.annotated_view import AnnotatedView
from lms_desktop.views.annotations.layers import LineLayer, PageLayer
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import attach_menu, hbox, icon_button, label, shortcut

MAX_UNDO = 500
TOOLS = (
    (None, "select", "pointer", "V", N_("Select (V)")),
    (AnnotationKind.HIGHLIGHT, "highlight", "highlighter", "H", N_("Highlight (H)")),
    (AnnotationKind.COMMENT, "comment", "comment", "N", N_("Comment (N)")),
    (AnnotationKind.INK, "draw", "edit", "D", N_("Draw (D)")),
)
COLOUR_NAMES = {
    AnnotationColour.YELLOW: N_("Yellow"),
    AnnotationColour.RED: N_("Red"),
    AnnotationColour.GREEN: N_("Green"),
    AnnotationColour.BLUE: N_("Blue"),
}


class _UndoStep(NamedTuple):
    """An edit and the one that reverses it."""

    forward: AnnotationEdit
    backward: AnnotationEdit


class AnnotationEditor(QWidget):
    """The toolbar that edits the annotations in an `AnnotatedView`.

    Attributes:
        notice: A label about annotations on other versions and about release, for the page to place.
    """

    def __init__(self, page: Page, view: AnnotatedView, assignment: int) -> None:
        super().__init__()
        self._context = page.context
        self._tasks = page.tasks
        self._view = view
        self.store = annotation_store(page.session, assignment)
        self.notice = label("", "small", wrap=True)
        self.notice.hide()
        self._row: GradingRow | None = None
        self._students: dict[int, int] = {}  # by submission; a highlight can arrive after moving on
        self._tool: AnnotationKind | None = None
        self._colours: dict[AnnotationKind | None, AnnotationColour] = {
            AnnotationKind.INK: AnnotationColour.RED
        }
        self._undo: deque[_UndoStep] = deque(maxlen=MAX_UNDO)
        self._redo: deque[_UndoStep] = deque(maxlen=MAX_UNDO)
        self._typing_in: Annotation | None = None  # keystrokes in one card are one undo step
        self._idle_timer = QTimer(self, singleShot=True, interval=page.context.intervals.grade_autosave_ms)
        self._idle_timer.timeout.connect(self.send)
        self._build_buttons()
        shortcut(self, "Ctrl+Shift+Z", self.redo)
        shortcut(self, "Shift+N", lambda: view.layer.add_comment() if view.layer else None)
        shortcut(view, "Delete", self._delete, inside=True)
        view.layer_changed.connect(self._update)
        view.created.connect(self._on_created)
        view.card.edited.connect(self._on_text)
        view.card.delete_requested.connect(self._delete)
        self._update()

    def _build_buttons(self) -> None:
        self._tool_buttons = {}
        for tool, name, symbol, key, text in TOOLS:
            tool_button = icon_button(
                symbol, f"annotations.{name}", _(text), partial(self._choose_tool, tool)
            )
            tool_button.setCheckable(True)
            shortcut(self, key, tool_button.click)
            self._tool_buttons[tool] = tool_button
        self._swatches = {colour: _swatch(colour) for colour in COLOUR_NAMES}
        self._colour_button = attach_menu(
            icon_button("edit", "annotations.colour", _("Colour")),
            "annotations.colour",
            [
                (c.name.lower(), "edit", _(name), partial(self._choose_colour, c))
                for c, name in COLOUR_NAMES.items()
            ],
        )
        for action, swatch in zip(self._colour_button.menu().actions(), self._swatches.values(), strict=True):
            action.setIcon(swatch)
        self._undo_button = icon_button("undo", "annotations.undo", _("Undo annotation (Ctrl+Z)"), self.undo)
        self._redo_button = icon_button(
            "redo", "annotations.redo", _("Redo annotation (Ctrl+Shift+Z)"), self.redo
        )
        list_button = icon_button("side-panel", "annotations.show_list", _("List of annotations"))
        list_button.setCheckable(True)
        list_button.toggled.connect(self._view.list.setVisible)
        others = (self._colour_button, self._undo_button, self._redo_button, list_button)
        self.setLayout(hbox(*self._tool_buttons.values(), *others, gap=0))

    def show_student(self, row: GradingRow) -> None:
        """Load or reload a student's annotations. Moving to another student sends any edits."""
        if self._row is None or self._row.student != row.student:
            self.send()
        self._row = row
        self._tasks.start(self._load(row.student), key="annotations")

    def send(self) -> None:
        """Send the edits in the background, even if the page closes."""
        self._idle_timer.stop()
        self._context.run_in_background(self.store.send())

    def undo(self) -> None:
        """Undo the latest change to the open file's annotations."""
        if (step := self._move_step(self._undo, self._redo)) is not None:
            self._apply(step.backward)

    def redo(self) -> None:
        """Redo the open file's latest undone change."""
        if (step := self._move_step(self._redo, self._undo)) is not None:
            self._apply(step.forward)

    async def _load(self, student: int) -> None:
        await self.store.load(student)
        selected = self._view.selected
        if selected is not None and (stored := self._stored(selected)) not in (None, selected):
            self._view.select(stored)  # or the next keystroke would replace a colleague's edit unseen
        self._update()

    @property
    def _version(self) -> SubmissionRow | None:
        """The submission that the displayed file belongs to. None for a returned file."""
        files = self._view.file.stored_files
        return files.version if isinstance(files, DecryptedSubmission) else None

    @property
    def _colour(self) -> AnnotationColour:
        tool = None if isinstance(self._view.layer, LineLayer) else self._tool
        return self._colours.get(tool, AnnotationColour.YELLOW)

    def _is_in_open_file(self, annotation: Annotation) -> bool:
        version = self._version
        return version is not None and (annotation.submission, annotation.path) == (
            version.submission,
            self._view.file.path,
        )

    def _latest_step(self, steps: deque[_UndoStep]) -> _UndoStep | None:
        return next(
            (step for step in reversed(steps) if self._is_in_open_file(step.forward.annotation)), None
        )

    def _move_step(self, source: deque[_UndoStep], target: deque[_UndoStep]) -> _UndoStep | None:
        step = self._latest_step(source)
        if step is not None:
            del source[next(index for index, other in enumerate(source) if other is step)]
            target.append(step)
            self._view.select(None)
            self._view.file.focus()
            self._typing_in = None
            if self._view.layer is not None:
                self._view.layer.scroll_to(step.forward.annotation)
        return step

    def _choose_tool(self, tool: AnnotationKind | None) -> None:
        self._view.file.focus()
        if isinstance(self._view.layer, LineLayer) and tool is AnnotationKind.COMMENT:
            self._view.layer.add_comment()
        else:
            self._tool = tool
        self._update()

    def _choose_colour(self, colour: AnnotationColour) -> None:
        self._colours[None if isinstance(self._view.layer, LineLayer) else self._tool] = colour
        if (selected := self._view.selected) is not None:
            recoloured = replace(self._stored(selected) or selected, colour=colour)
            self._change(recoloured)
            self._view.select(recoloured)
        self._update()

    def _new_annotation(self, submission: int, kind: AnnotationKind) -> Annotation:
        author = self._context.session.person.name
        return Annotation(new_annotation_id(), submission, self._view.file.path, author, kind, self._colour)

    def _on_created(self, annotation: Annotation) -> None:
        self._change(annotation)
        if annotation.kind is not AnnotationKind.INK and self._is_in_open_file(annotation):
            self._view.select(annotation, focus=True)

    def _on_text(self, text: str) -> None:
        if (selected := self._view.selected) is not None:
            edited = replace(selected, text=text)
            if self._change(edited, merge=self._typing_in is selected):
                self._typing_in = self._view.selected = edited

    def _delete(self) -> None:
        if (selected := self._view.selected) is not None:
            self._view.select(None)
            self._view.file.focus()
            self._change(selected, delete=True)

    def _stored(self, annotation: Annotation) -> Annotation | None:
        stored = self.store.annotations(self._students[annotation.submission])
        return next((other for other in stored if other.id == annotation.id), None)

    def _change(self, annotation: Annotation, *, delete: bool = False, merge: bool = False) -> bool:
        """Apply an undoable edit and return whether it changed anything. `merge` extends the last step."""
        student = self._students[annotation.submission]
        before = self._stored(annotation)
        delete = delete or (annotation.needs_text and not annotation.text)
        if before == (None if delete else annotation):
            return False
        forward = AnnotationEdit(student, annotation, delete)
        backward = AnnotationEdit(student, before or annotation, before is None)
        self._undo.append(_UndoStep(forward, self._undo.pop().backward if merge else backward))
        self._redo.clear()
        self._typing_in = None
        self._apply(forward)
        return True

    def _apply(self, edit: AnnotationEdit) -> None:
        self.store.edit(edit)
        self._context.run_in_background(self.store.autosave())
        self._idle_timer.start()
        self._update()

    def _update(self) -> None:
        version = self._version
        layer = self._view.layer
        annotations = []
        if version is not None:
            self._students[version.submission] = version.student
            annotations = self.store.annotations(version.student)
        self._view.set_annotations([a for a in annotations if version and a.submission == version.submission])
        if layer is not None:
            layer.tool = self._tool
            layer.new_annotation = partial(self._new_annotation, version.submission) if version else None
        can_annotate = version is not None and layer is not None
        has_pages = isinstance(layer, PageLayer)
        for tool, tool_button in self._tool_buttons.items():
            tool_button.setEnabled(can_annotate and (has_pages or tool in (None, AnnotationKind.COMMENT)))
            tool_button.setChecked(can_annotate and tool is (self._tool if has_pages else None))
        self._colour_button.setEnabled(can_annotate)
        self._colour_button.setIcon(self._swatches[self._colour])
        self._undo_button.setEnabled(self._latest_step(self._undo) is not None)
        self._redo_button.setEnabled(self._latest_step(self._redo) is not None)
        self._update_notice(version, {annotation.submission for annotation in annotations})

    def _update_notice(self, version: SubmissionRow | None, annotated: set[int]) -> None:
        row = self._row
        sentences = []
        if row is not None and version is not None and row.student == version.student:
            annotated = annotated - {version.submission}
            if other := next((other for other in row.versions if other.submission in annotated), None):
                text = _("Version {number} has annotations. Select that version to see them.")
                sentences.append(text.format(number=other.number))
            if self.store.is_released(version.submission):
                sentences.append(_("The grade is released, so the student sees new annotations right away."))
        self.notice.setText(" ".join(sentences))
        self.notice.setVisible(bool(sentences))


def _swatch(colour: AnnotationColour) -> QIcon:
    pixmap = QPixmap(48, 48)
    pixmap.fill(Qt.GlobalColor.transparent)
    painter = QPainter(pixmap)
    painter.setRenderHint(QPainter.RenderHint.Antialiasing)
    fill = highlight_colour(colour)
    fill.setAlpha(255)
    painter.setPen(QPen(ink_colour(colour), 3))
    painter.setBrush(fill)
    painter.drawEllipse(QPointF(24, 24), 20, 20)
    painter.end()
    return QIcon(pixmap)
