"""The Questions tab of a published quiz."""

from typing import NamedTuple

from msgspec.structs import replace
from PySide6.QtGui import QShowEvent
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.items import QuizItem
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults
from lms_desktop.i18n import _
from lms_desktop.locales import NO_LOCALE
from lms_desktop.views.quizzes.items.item_preview import ItemPreview
from lms_desktop.views.widgets.common import Card, ScrollPage, clear_layout, label, make_splitter, vbox
from lms_desktop.views.widgets.tables import Column, Table


class _PublishedQuestion(NamedTuple):
    position: int  # in the answer key
    item: QuizItem
    is_drawn: bool
    is_withdrawn: bool

    @property
    def title(self) -> str:
        return _("Withdrawn: {title}").format(title=self.item.title) if self.is_withdrawn else self.item.title

    @property
    def kind(self) -> str:
        return _("Random draw") if self.is_drawn else _(self.item.body.LABEL)


class PublishedQuestionsTab(QWidget):
    """Lists every question that the quiz can ask, and lets staff try the selected one."""

    def __init__(self) -> None:
        super().__init__()
        self._locale = NO_LOCALE
        self._shown: _PublishedQuestion | None = None
        self.table: Table[_PublishedQuestion] = Table(
            "published.questions",
            _("Questions"),
            [
                Column(_("Question"), lambda row: row.title),
                Column(_("Type"), lambda row: row.kind, 150, muted=True, minor=True),
                Column(_("Points"), lambda row: format_points(row.item.points), 80, right=True),
            ],
            identity=lambda row: row.position,
            sortable=False,
        )
        self.table.row_selected.connect(self._update_preview)
        self._card = Card()
        preview = ScrollPage(self._card, None, padding=0)
        splitter = make_splitter(
            "published.split", _("Questions and answers"), self.table, preview, sizes=[560, 480], gap=12
        )
        hint = _(
            "Correct a key or withdraw a question on the Results tab. To change anything else, unpublish "
            "the quiz before anyone takes it."
        )
        self.setLayout(vbox(splitter, label(hint, "small", wrap=True), margins=(0, 12, 0, 0), stretch=0))

    def show_results(self, results: QuizResults) -> None:
        """List the questions in the author's order, each with the points that it has in this quiz."""
        self._locale = results.quiz.locale
        rows: dict[int, _PublishedQuestion] = {}
        for slot in results.key.slots:
            for position in slot.pool:
                item = replace(results.key.items[position], points=slot.points)
                is_drawn = len(slot.pool) > slot.count
                is_withdrawn = position in results.quiz.withdrawn
                rows.setdefault(position, _PublishedQuestion(position, item, is_drawn, is_withdrawn))
        self.table.set_rows(list(rows.values()))
        if self.table.selected_row() is None:
            self.table.selectRow(0)

    def showEvent(self, event: QShowEvent) -> None:
        super().showEvent(event)
        self._update_preview()

    def _update_preview(self) -> None:
        row = self.table.selected_row()
        if row is None or row == self._shown or not self.isVisible():
            return
        self._shown = row
        clear_layout(self._card.body)
        self._card.body.addWidget(ItemPreview(row.item, row.item.prompt(), self._locale))
