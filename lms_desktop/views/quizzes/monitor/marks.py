"""The fields in which a grader gives one answer its points and a comment."""

from collections.abc import Callable

from msgspec.structs import replace
from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QBoxLayout, QWidget

from lms_desktop.assessment.attempt_scores import MAX_COMMENT_LENGTH, ResponseMark, ScoredResponse
from lms_desktop.assessment.items import QuizItem, option_letter, option_text
from lms_desktop.assessment.prompts import ItemPrompt
from lms_desktop.assessment.readings import localise_key
from lms_desktop.assessment.text import captioned, literal_text
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.points import format_points, parse_points
from lms_desktop.i18n import _
from lms_desktop.locales import Locale
from lms_desktop.views.quizzes.monitor.bubbles import name_field
from lms_desktop.views.widgets.common import Banner, button, hbox, label, vbox
from lms_desktop.views.widgets.dialogs import line_edit

MARK_AUTOSAVE_MS = 1_500


class MarkEditor(QWidget):
    """Points and a comment for one response. Calls `save` when the grader pauses or leaves a field.

    Args:
        earlier: The points and comment that the answer had before its scan, or what was read from it,
            changed. A button offers to reuse them.
    """

    def __init__(
        self,
        number: int,
        scored: ScoredResponse,
        mark: ResponseMark,
        save: Callable[[ResponseMark], None],
        earlier: ResponseMark | None = None,
    ) -> None:
        super().__init__()
        self._maximum = scored.prompt.points
        self._saved = mark
        self._save = save
        name = f"grading.mark.{number}"
        points = "" if mark.points is None else format_points(mark.points)
        self.points = line_edit(
            f"{name}.points", _("Points for question {number}").format(number=number), points, 8
        )
        self.points.setPlaceholderText(_("Points") if scored.is_manual else _("Override"))
        self.points.setFixedWidth(96)
        self._comment = line_edit(
            f"{name}.comment",
            _("Comment on question {number}").format(number=number),
            mark.comment,
            MAX_COMMENT_LENGTH,
        )
        self._comment.setPlaceholderText(_("Comment for the student"))
        self._error = Banner()
        self._timer = QTimer(self, singleShot=True, interval=MARK_AUTOSAVE_MS)
        self._timer.timeout.connect(self.flush)
        for field in (self.points, self._comment):
            field.textEdited.connect(lambda _text: self._timer.start())
            field.editingFinished.connect(self.flush)
        maximum = hbox(label("/", "muted"), label(format_points(self._maximum), "muted"), gap=4)
        row = hbox(self.points, maximum, self._comment, stretch=2)
        self._column = vbox(row, self._error)
        self.setLayout(self._column)
        if earlier is not None and earlier.points is not None:
            self._offer(name, earlier)

    def show_messages_above(self) -> None:
        """Show messages above the fields, so that the fields stay in place at the bottom of a page."""
        self._column.setDirection(QBoxLayout.Direction.BottomToTop)

    def _offer(self, name: str, earlier: ResponseMark) -> None:
        def use() -> None:
            self.points.setText(format_points(earlier.points))
            self._comment.setText(earlier.comment)
            self.points.setFocus()
            self.flush()

        text = _("The scan or its reading has changed. Points before that: {points}.")
        action = button(_("&Use them again"), f"{name}.earlier", on_click=use)
        self._column.addWidget(Banner(text.format(points=format_points(earlier.points)), "warning", action))

    def flush(self) -> bool:
        """Save any changes, and return whether the points are valid."""
        points = self._saved.points
        problem = ""
        try:
            points = parse_points(self.points.text(), maximum=self._maximum)
        except InvalidInputError as error:
            problem = f"{error.message} {error.hint}"
        self._error.set_message(problem, "danger")
        mark = replace(self._saved, points=points, comment=self._comment.text())
        if mark != self._saved:
            self._saved = mark
            self._save(mark)
        return not problem


def describe_key(item: QuizItem, prompt: ItemPrompt, locale: Locale) -> str:
    """Return Markdown with everything that earns credit, by its letter in `prompt`, and any notes."""
    fields = prompt.fields
    text = ""
    for index, accepted in enumerate(item.body.accepted_answers()):
        field = fields[index]
        caption = _("Correct answer")
        if part := name_field(fields, index):
            caption = _("Correct answer ({part})").format(part=part)
        correct = item.body.correct_options(index)
        options = [
            f"({option_letter(position)}) {option_text(field, option)}"
            for position, (option, _text) in enumerate(field.displayed_options)
            if option in correct
        ]
        text += captioned(
            caption, "\n\n".join(options) or literal_text(localise_key(accepted, field, locale))
        )
    if notes := getattr(item.body, "grading_notes", ""):
        text += captioned(_("Notes for graders"), notes)
    return text
