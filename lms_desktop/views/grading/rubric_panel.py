"""The rubric in the grading form.

Every item is always shown, and only the keyboard scrolls to a criterion, so a click moves nothing. The number
keys apply the items of the current criterion.
"""

from functools import partial

from PySide6.QtCore import QTimer, Signal
from PySide6.QtWidgets import QCheckBox, QWidget

from lms_desktop.assessment.rubrics import (
    Criterion,
    CriterionKind,
    Rubric,
    RubricAssessment,
    RubricSelection,
    Scores,
    set_score,
    toggle_item,
)
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.points import format_points, parse_points
from lms_desktop.client.grading.rubrics.rubric_labels import format_criterion_score, format_item_points
from lms_desktop.client.programming.suites import CRITERION_IDS
from lms_desktop.i18n import _
from lms_desktop.text.tex_text import replace_tex
from lms_desktop.views.widgets.common import (
    Banner,
    RowButton,
    button,
    clear_layout,
    hbox,
    label,
    named,
    reserve_space,
    set_visible,
    vbox,
)
from lms_desktop.views.widgets.dialogs import line_edit
from lms_desktop.views.widgets.focus import scroll_into_view

MAX_KEY = 9


class _ItemButton(RowButton):
    """An item with its key, and a tick while it is applied."""

    def __init__(self, object_name: str, number: int, text: str, points: str) -> None:
        key = reserve_space(label(str(number) if number <= MAX_KEY else "", "muted"))
        tick = reserve_space(label("✓", "strong"))
        row = hbox(
            key, label(text, wrap=True), tick, label(points, "strong"), margins=(10, 4, 8, 4), stretch=1
        )
        super().__init__(object_name, f"{text} {points}".strip(), row, kind="tile")
        self.setCheckable(True)
        self.key = key
        tick.hide()
        self.toggled.connect(tick.setVisible)


class _CriterionSection(QWidget):
    """A criterion's heading and items. Emits `selected(RubricSelection or None)`."""

    selected = Signal(object)
    autograde_requested = Signal()

    def __init__(self, criterion: Criterion, position: int) -> None:
        super().__init__()
        self.criterion = criterion
        self._selection: RubricSelection | None = None
        name = f"grading.criterion.{position}"
        self._score = label("", "muted")
        title = hbox(
            label(replace_tex(criterion.title), "strong", wrap=True),
            self._score,
            margins=(4, 4, 8, 4),
            stretch=0,
        )
        self.heading = RowButton(name, criterion.title, title)
        self._notice = Banner("", "warning")
        self._comment = label("", "small", wrap=True)
        choices = {
            number: (replace_tex(item.text), format_item_points(criterion, item))
            for number, item in enumerate(criterion.items, 1)
        }
        if criterion.kind in (CriterionKind.DEDUCTIONS, CriterionKind.ADDITIONS):
            choices[0] = _("None of these"), ""
        self._buttons = {
            number: _ItemButton(f"{name}.{number}", number, *texts) for number, texts in choices.items()
        }
        for number, item_button in self._buttons.items():
            item_button.clicked.connect(lambda _checked=False, number=number: self.press(number))
        self._points = line_edit(
            f"{name}.points", _("Points for {title}").format(title=criterion.title), "", 10
        )
        self._points.setPlaceholderText(_("Points"))
        self._points.textEdited.connect(self._on_points)
        set_visible(self._points, criterion.kind is CriterionKind.POINTS)
        self._autograde = button(
            _("Autograde"), f"{name}.autograde", icon_name="play", on_click=self.autograde_requested.emit
        )
        self._autograde.hide()
        points = hbox(self._points, self._autograde, stretch=0)
        self.setLayout(
            vbox(self.heading, self._notice, *self._buttons.values(), points, self._comment, gap=2)
        )

    def set_current(self, is_current: bool) -> None:
        """Show the items' number shortcuts only while this criterion is current, as only then they work."""
        for item_button in self._buttons.values():
            item_button.key.setVisible(is_current)

    def press(self, number: int) -> None:
        """Toggle the item with this key, or start typing points."""
        if self.criterion.kind is CriterionKind.POINTS:
            self._points.setFocus()
            self._points.setText(str(number))
            self._on_points(str(number))
        elif number == 0:
            self.selected.emit(
                RubricSelection() if 0 in self._buttons and self._selection != RubricSelection() else None
            )
        elif number in self._buttons:
            self.selected.emit(
                toggle_item(self.criterion, self._selection, self.criterion.items[number - 1].id)
            )

    def _on_points(self, text: str) -> None:
        points = None
        problem = ""
        try:
            points = parse_points(text, maximum=self.criterion.points)
        except InvalidInputError as error:
            problem = f"{error.message} {error.hint}"
        comment = self._selection.comment if self._selection else ""
        self._selection = RubricSelection((), points, comment, scale=self.criterion.scale)
        self.selected.emit(self._selection)
        self._notice.set_message(problem, "danger")

    def show_assessment(self, assessment: RubricAssessment) -> None:
        """Mark the applied items, and explain a score that needs attention."""
        criterion = self.criterion
        selection = assessment.selection(criterion)
        score = assessment.score(criterion)
        if selection != self._selection or not self._points.hasFocus():
            self._points.setText("" if score is None else format_points(score))
        self._selection = selection
        self._score.setText(format_criterion_score(criterion, score))
        self._autograde.setVisible(score is None and criterion.id in CRITERION_IDS.values())
        self.heading.setAccessibleDescription(self._score.text())
        chosen = selection.chosen_items(criterion) if selection else []
        for number, item_button in self._buttons.items():
            item_button.setChecked(
                criterion.items[number - 1] in chosen if number else selection == RubricSelection()
            )
        self._comment.setText(selection.comment if selection else "")
        self._comment.setVisible(bool(self._comment.text()))
        notice = ""
        if len(selections := assessment.selections(criterion)) > 1:
            notice = _("Graders chose differently at the same time: {choices}. Choose again.")
            notice = notice.format(choices=" / ".join(map(self._describe, selections)))
        elif selection is not None and len(chosen) < len(selection.items):
            notice = _("An item that was applied here has been deleted and no longer counts.")
        if notice != self._notice.text():
            self._notice.set_message(notice, "warning")

    def _describe(self, selection: RubricSelection) -> str:
        texts = ", ".join(replace_tex(item.text) for item in selection.chosen_items(self.criterion))
        return texts or format_points(selection.score(self.criterion))


class RubricPanel(QWidget):
    """Shows one student's scores. Emits `scored(Scores)` when `grader` changes them."""

    scored = Signal(object)
    scope_changed = Signal()
    autograde_requested = Signal()

    def __init__(self, grader: int) -> None:
        super().__init__()
        self.rubric: Rubric | None = None
        self._grader = grader
        self._assessment = RubricAssessment(Rubric())
        self._sections: list[_CriterionSection] = []
        self._index = 0
        self._criteria = vbox(gap=0)
        text = _("Grade one criterion at a time")
        self._single = named(QCheckBox(text), "grading.one_criterion", text)
        self._single.toggled.connect(self._on_scope_toggled)
        self.setLayout(vbox(self._criteria, self._single, gap=0))
        self.hide()

    @property
    def pinned_criterion(self) -> Criterion | None:
        """The criterion that is being graded across all students, if any."""
        return self._sections[self._index].criterion if self._sections and self._single.isChecked() else None

    def set_rubric(self, rubric: Rubric | None) -> None:
        """Rebuild the panel, or hide it if there is no rubric."""
        self.rubric = rubric
        clear_layout(self._criteria)
        criteria = rubric.criteria if rubric else ()
        self._sections = [
            _CriterionSection(criterion, number) for number, criterion in enumerate(criteria, 1)
        ]
        for index, section in enumerate(self._sections):
            section.heading.clicked.connect(lambda _checked=False, index=index: self._choose(index))
            section.selected.connect(partial(self._on_selected, index))
            section.autograde_requested.connect(self.autograde_requested)
            self._criteria.addWidget(section)
        self._single.setVisible(len(criteria) > 1)
        self.setVisible(rubric is not None)
        self.show_scores(self._assessment.scores)
        self._set_current(self._index)
        self._reveal_current()

    def show_scores(self, scores: Scores) -> None:
        """Display scores without emitting `scored`."""
        self._assessment = RubricAssessment(self.rubric or Rubric(), scores)
        for section in self._sections:
            section.show_assessment(self._assessment)

    def start_student(self, criterion: int | None = None) -> None:
        """Select the criterion at which to start grading a student, by default the first ungraded one.

        If the grader has pinned a criterion to grade across all students, it stays selected.
        """
        if self.pinned_criterion is None:
            ranks = [
                (shown.id != criterion, self._assessment.score(shown) is not None)
                for shown in self._assessment.rubric.criteria
            ]
            self._set_current(ranks.index(min(ranks)) if ranks else 0)
            self._reveal_current()

    def reverted_to(self, earlier: Scores) -> Scores:
        """Return the scores with this grader's edits since `earlier` undone. Colleagues' edits stay."""
        scores = self._assessment.scores
        before = {score.criterion: score.selection for score in earlier}
        for score in self._assessment.scores:
            if score.grader == self._grader and score.selection != before.get(score.criterion):
                scores = set_score(scores, score.criterion, self._grader, before.get(score.criterion))
        return scores

    def press(self, number: int) -> None:
        """Handle a number key."""
        if not self._sections:
            return
        section = self._sections[self._index]
        section.press(number)
        if section.criterion.kind is not CriterionKind.POINTS:  # whose field keeps the focus
            self._reveal_current()

    def step(self, offset: int) -> None:
        """Go to a later criterion, or an earlier one if `offset` is negative."""
        self._choose(self._index + offset)
        self._reveal_current()

    def focus_criterion(self) -> None:
        """Move the focus to the current criterion, where the number keys work."""
        self._sections[self._index].heading.setFocus()

    def _choose(self, index: int) -> None:
        self._set_current(index)
        if self.pinned_criterion is not None:
            self.scope_changed.emit()

    def _set_current(self, index: int) -> None:
        self._index = max(0, min(index, len(self._sections) - 1))
        for position, section in enumerate(self._sections):
            section.set_current(position == self._index)

    def _reveal_current(self) -> None:
        if any(section.isAncestorOf(self.window().focusWidget() or self) for section in self._sections):
            self.focus_criterion()
        QTimer.singleShot(0, self, self._scroll_to_criterion)  # after the layout has changed

    def _scroll_to_criterion(self) -> None:
        if self._sections:
            scroll_into_view(self.window(), self._sections[self._index])

    def _on_scope_toggled(self) -> None:
        self.scope_changed.emit()

    def _on_selected(self, index: int, selection: RubricSelection | None) -> None:
        criterion = self._sections[index].criterion
        self.scored.emit(set_score(self._assessment.scores, criterion.id, self._grader, selection))
        if self.pinned_criterion is None:
            is_finished = criterion.kind is CriterionKind.LEVELS and bool(selection)
            self._set_current(index + 1 if is_finished else index)
