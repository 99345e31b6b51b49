"""The list of questions and random draws in the quiz editor."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial

import msgspec
from PySide6.QtCore import Signal
from PySide6.QtWidgets import QSpinBox, QWidget

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import MAX_ITEM_POINTS
from lms_desktop.assessment.quiz import (
    MAX_QUESTIONS,
    FixedQuestion,
    InvalidQuizError,
    QuizPlan,
    RandomDraw,
    plan_slots,
)
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.points import format_points, format_points_with_unit, parse_points
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.i18n import _, pgettext
from lms_desktop.views.quizzes.bank.browser import (
    QuestionBrowser,
    category_drop_down,
    edit_question,
    format_question_count,
    new_question_button,
)
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    EmptyState,
    button,
    hbox,
    icon_button,
    label,
    named,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import Dialog, form_field, line_edit
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.number_fields import SpinBox
from lms_desktop.views.widgets.tables import Column, Table

QuizEntry = FixedQuestion | RandomDraw


def spin_box(object_name: str, title: str, value: int, minimum: int, maximum: int) -> QSpinBox:
    box = named(SpinBox(minimum=minimum, maximum=maximum), object_name, title)
    box.setValue(value)
    return box


def plan_summary(plan: QuizPlan, items: Mapping[int, QuizItem]) -> str:
    """Return the number of questions and the points possible."""
    fixed = [
        entry.points_for(items[entry.item])
        for entry in plan.entries
        if isinstance(entry, FixedQuestion) and entry.item in items
    ]
    draws = [entry for entry in plan.entries if isinstance(entry, RandomDraw)]
    points = sum(fixed) + sum(draw.count * draw.points for draw in draws)
    count = format_question_count(len(fixed) + sum(draw.count for draw in draws))
    return "  ·  ".join((count, format_points_with_unit(points)))


class RandomDrawDialog(Dialog):
    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        bank: ItemBank,
        draw: RandomDraw,
        on_done: Callable[[RandomDraw], None],
    ) -> None:
        super().__init__(parent, "draw_dialog", _("Random draw"), pgettext("button", "OK"), context.messages)
        category = category_drop_down("draw_dialog.category", bank)
        category.setCurrentIndex(max(category.findData(draw.category), 0))
        if draw.items:
            title = _("Fixed group: {questions}").format(questions=format_question_count(len(draw.items)))
            category.insertItem(0, title, draw.category)
            category.setCurrentIndex(0)
        count = spin_box("draw_dialog.count", _("Number of questions"), draw.count, 1, MAX_QUESTIONS)
        points = line_edit("draw_dialog.points", _("Points each"), format_points(draw.points), 8)
        self.add(
            form_field(
                _("Category"),
                category,
                _("Each attempt gets its own questions from this category and those below it."),
            ),
            hbox(form_field(_("Number of questions"), count), form_field(_("Points each"), points), gap=12),
        )

        async def submit() -> None:
            on_done(
                RandomDraw(
                    category.currentData(),
                    count.value(),
                    parse_points(points.text(), maximum=MAX_ITEM_POINTS) or 0,
                    draw.items if category.currentIndex() == 0 else (),
                )
            )

        self.on_submit = submit
        FormAutosave(self, context, f"{bank.course}/{draw.category}")


class QuizEntriesField(QWidget):
    input_changed = Signal()

    def __init__(self, context: PageContext, bank: ItemBank, entries: Sequence[QuizEntry]) -> None:
        super().__init__()
        self.setObjectName("coursework.entries")
        self._context = context
        self._bank = bank
        self.entries = list(entries)
        self.table: Table[tuple[int, str, str, int]] = Table(
            "coursework.questions",
            _("Questions"),
            [
                Column(_("Question"), lambda row: row[1]),
                Column(_("Type"), lambda row: row[2], 150, muted=True),
                Column(_("Points"), lambda row: format_points(row[3]), 80, right=True),
            ],
            identity=lambda row: row[0],
            sortable=False,
        )
        self.table.setMinimumHeight(240)
        self.table.row_activated.connect(self._edit)
        self.table.row_selected.connect(self._update_buttons)
        hint = _(
            "Write a question, paste a test, take questions from the bank, or let each attempt draw its own."
        )
        self._empty = Card(EmptyState("question", _("No questions yet"), hint))
        self._summary = label("", "muted")
        self._problem = Banner()
        self._row_buttons = (
            icon_button("edit", "coursework.edit", _("Edit"), self._edit),
            icon_button("chevron-up", "coursework.up", _("Move up"), lambda: self._move(-1)),
            icon_button("chevron-down", "coursework.down", _("Move down"), lambda: self._move(1)),
            icon_button(
                "close", "coursework.remove", _("Remove from quiz"), lambda: self._replace(self._selected)
            ),
        )
        add_buttons = (
            new_question_button("coursework.new", context, bank, lambda key: self.add(FixedQuestion(key))),
            button(_("Paste questions ..."), "coursework.paste", icon_name="copy", on_click=self._paste),
            button(_("From bank ..."), "coursework.pick", icon_name="plus", on_click=self._pick),
            button(
                _("Random draw ..."),
                "coursework.draw",
                icon_name="plus",
                on_click=lambda: RandomDrawDialog(self, context, bank, RandomDraw(""), self.add).open(),
            ),
        )
        self.setLayout(
            vbox(
                hbox(wrap_layout(FlowLayout(*add_buttons, align_left=True)), *self._row_buttons, stretch=0),
                vbox(self.table, self._empty),
                self._summary,
                self._problem,
                margins=(0, 12, 0, 0),
                stretch=1,
            )
        )
        self._refresh()

    def add(self, *entries: QuizEntry) -> None:
        """Append entries, except questions that the quiz already has."""
        present = {entry.item for entry in self.entries if isinstance(entry, FixedQuestion)}
        self.entries += [
            entry for entry in entries if isinstance(entry, RandomDraw) or entry.item not in present
        ]
        self._refresh()

    def input_text(self) -> str:
        return msgspec.json.encode(self.entries).decode()

    def restore_input(self, text: str) -> None:
        self.entries = msgspec.json.decode(text, type=list[QuizEntry])
        self._refresh()

    @property
    def _selected(self) -> int:
        return self.table.selected_row()[0]

    def _refresh(self) -> None:
        plan = QuizPlan(tuple(self.entries))
        items = self._bank.items
        problem = ""
        self.table.set_rows([(index, *self._describe(entry)) for index, entry in enumerate(self.entries)])
        try:
            plan_slots(plan, items)
        except InvalidQuizError as error:
            problem = str(error) if self.entries else ""
        self._empty.setVisible(not self.entries)
        for widget in (self.table, self._summary, *self._row_buttons):
            widget.setVisible(bool(self.entries))
        self._problem.set_message(problem, "warning")
        self._summary.setText(plan_summary(plan, items))
        self._update_buttons()
        self.input_changed.emit()

    def _describe(self, entry: QuizEntry) -> tuple[str, str, int]:
        if isinstance(entry, RandomDraw):
            title = f"{entry.category or _('All categories')}: {format_question_count(entry.count)}"
            return title, _("Random draw"), entry.count * entry.points
        row = self._bank.questions.get(entry.item)
        return (
            (row.title, _(row.item.body.LABEL), entry.points_for(row.item))
            if row
            else (_("Not in the bank"), "", 0)
        )

    def _update_buttons(self) -> None:
        for widget in self._row_buttons:
            widget.setEnabled(self.table.selected_row() is not None)

    def _replace(self, index: int, *entries: QuizEntry) -> None:
        self.entries[index : index + 1] = entries
        self._refresh()

    def _move(self, step: int) -> None:
        if 0 <= (target := self._selected + step) < len(self.entries):
            self.entries.insert(target, self.entries.pop(self._selected))
            self._refresh()
            self.table.select(target)

    def _edit(self) -> None:
        if isinstance(entry := self.entries[self._selected], RandomDraw):
            RandomDrawDialog(
                self, self._context, self._bank, entry, partial(self._replace, self._selected)
            ).open()
        elif row := self._bank.questions.get(entry.item):
            dialog = edit_question(self, self._context, self._bank, row)
            dialog.accepted.connect(partial(self._on_edited, self._selected, row.item.points))

    def _on_edited(self, index: int, old_points: int) -> None:
        """Update a quiz entry after its question was edited.

        If the author changed the question's points, drop any override of them that an import set.
        """
        entry = self.entries[index]
        item = self._bank.items.get(entry.item)
        self._replace(index, FixedQuestion(entry.item) if item and item.points != old_points else entry)

    def _paste(self) -> None:
        from lms_desktop.views.quizzes.bank.paste_questions import PasteQuestionsDialog  # slow to import

        PasteQuestionsDialog(
            self, self._context, self._bank, lambda ids: self.add(*map(FixedQuestion, ids))
        ).open()

    def _pick(self) -> None:
        dialog = Dialog(
            self, "question_picker", _("Add questions"), _("Add"), self._context.messages, width=1000
        )
        browser = QuestionBrowser("question_picker", self._bank)
        browser.setMinimumHeight(340)
        browser.table.row_activated.connect(dialog.submit)
        dialog.add(browser, label(_("Hold Ctrl or Shift to select several questions."), "small"))

        async def add_selected() -> None:
            rows = browser.table.selected_rows()
            if not 0 < len(rows) <= MAX_QUESTIONS:
                raise InvalidInputError(_("Select 1 to {limit} questions.").format(limit=MAX_QUESTIONS))
            self.add(*(FixedQuestion(row.question) for row in rows))

        dialog.on_submit = add_selected
        dialog.open()
