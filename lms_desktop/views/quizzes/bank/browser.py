"""The searchable list of a bank's questions, and the actions that edit one."""

from collections.abc import Callable
from functools import partial

from msgspec.structs import replace
from PySide6.QtWidgets import QPushButton, QWidget

from lms_desktop.assessment.items import BODY_TYPES, AnyBody, QuizItem
from lms_desktop.assessment.quiz import MAX_QUESTIONS, in_category
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.quizzes.bank.bank import BankQuestion, ItemBank
from lms_desktop.client.session import WriteResult
from lms_desktop.i18n import _, format_integer, ngettext
from lms_desktop.text.folding import fold_text
from lms_desktop.views.quizzes.bank.quiz_updates import offer_quiz_updates
from lms_desktop.views.quizzes.items.item_dialog import ItemDialog
from lms_desktop.views.quizzes.items.item_preview import ItemPreview
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import (
    Card,
    ScrollPage,
    clear_layout,
    hbox,
    label,
    make_splitter,
    menu_button,
    vbox,
)
from lms_desktop.views.widgets.dialogs import line_edit
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.tables import Column, Table


class QuestionBrowser(QWidget):
    """A table of questions with a search box, a category filter and a preview of the selected one."""

    def __init__(self, prefix: str, bank: ItemBank) -> None:
        super().__init__()
        self._bank = bank
        self._previewed: BankQuestion | None = None
        self.search = line_edit(f"{prefix}.search", _("Search questions"), "", 200)
        self.search.setPlaceholderText(_("Search questions"))
        self.category = category_drop_down(f"{prefix}.category", bank)
        self._count = label("", "muted")
        self.table: Table[BankQuestion] = Table(
            f"{prefix}.questions",
            _("Questions"),
            [
                Column(_("Question"), self._title, tip=self._title),
                Column(_("Type"), lambda row: _(row.item.body.LABEL), 130, muted=True),
                Column(
                    _("Category"),
                    lambda row: row.item.category,
                    120,
                    muted=True,
                    tip=lambda row: row.item.category,
                ),
                Column(
                    _("Points"),
                    lambda row: format_points(row.item.points),
                    76,
                    right=True,
                    key=lambda row: row.item.points,
                ),
            ],
            identity=lambda row: row.question,
            multi_select=True,
        )
        self._preview = ScrollPage(
            label(_("Select a question to preview it."), "muted", wrap=True), padding=14
        )
        panes = make_splitter(
            f"{prefix}.panes",
            _("Questions and preview"),
            self.table,
            Card(self._preview, padding=1),
            sizes=(660, 400),
            gap=12,
        )
        self.setLayout(vbox(hbox(self.search, self.category, self._count, stretch=0), panes, stretch=1))
        for changed in (self.search.textChanged, self.category.currentIndexChanged):
            changed.connect(self._filter)
            changed.connect(self.table.scrollToTop)
        self.table.row_selected.connect(self._show_preview)
        self._filter()

    def _title(self, row: BankQuestion) -> str:
        is_waiting = row.question in self._bank.waiting
        return _("{title} (waiting to sync)").format(title=row.title) if is_waiting else row.title

    def refresh(self) -> None:
        self.table.viewport().update()  # A question that has synced is the same row with another title.
        self.category.replace_items((path, path) for path in self._bank.categories)
        self._filter()

    def _filter(self) -> None:
        words = fold_text(self.search.text()).split()
        category = self.category.currentData()
        rows = tuple(
            row
            for row in self._bank.questions.values()
            if in_category(row.item, category) and all(word in row.search_text for word in words)
        )
        if rows != self.table.rows.rows:
            if len(self.table.selected_rows()) > MAX_QUESTIONS:  # restoring it would take seconds
                self.table.clearSelection()
            self.table.set_rows(rows)
        self._count.setText(format_question_count(len(rows)))
        self._show_preview(self.table.selected_row())

    def _show_preview(self, row: BankQuestion | None) -> None:
        if row is not self._previewed:
            self._previewed = row
            clear_layout(self._preview.body)
            if row is not None:
                self._preview.body.addWidget(ItemPreview(row.item, row.item.prompt(), self._bank.locale))


def category_drop_down(object_name: str, bank: ItemBank) -> DropDown:
    box = DropDown(object_name, _("Category"))
    box.elide_to(18)
    box.addItem(_("All categories"), "")
    box.replace_items((path, path) for path in bank.categories)
    return box


def format_question_count(count: int) -> str:
    return ngettext("{count} question", "{count} questions", count).format(count=format_integer(count))


def notify_saved(context: PageContext, result: WriteResult, message: str) -> None:
    if result.is_pending:
        context.messages.pending()
    else:
        context.messages.success(message)


def new_question_button(
    object_name: str,
    context: PageContext,
    bank: ItemBank,
    on_added: Callable[[int], None],
    category: Callable[[], str] = str,
) -> QPushButton:
    """Create a menu of question types. `on_added` gets the ID of the new question."""

    async def save(item: QuizItem) -> None:
        (question,), result = await bank.add([item])
        notify_saved(context, result, _("Question saved"))
        on_added(question)

    def create(body: AnyBody) -> None:
        write(QuizItem("", body, 0 if isinstance(body, TextOnly) else 100, category=category()))

    def write(item: QuizItem) -> None:
        dialog = ItemDialog(
            menu.parentWidget(),
            context,
            bank.course,
            item,
            f"{bank.course}/{item.body.kind()}",
            save,
            bank.categories,
            locale=bank.locale,
        )
        dialog.offer_another(lambda saved: write(replace(item, points=saved.points, category=saved.category)))
        dialog.open()

    menu = menu_button(
        object_name,
        _("New question"),
        [
            (kind, "plus", _(body.LABEL), partial(create, body.new()))
            for kind, body in BODY_TYPES.items()
            if context.session.supports(body)
        ],
    )
    return menu


def edit_question(parent: QWidget, context: PageContext, bank: ItemBank, row: BankQuestion) -> ItemDialog:
    """Open the editor for a question in the bank.

    If someone else changes the question meanwhile, the first Save shows a warning and the second overwrites
    their version.
    """
    base: QuizItem | None = row.item

    async def save(item: QuizItem) -> None:
        nonlocal base
        await bank.load()
        if (current := bank.items.get(row.question)) != base:
            base = current
            raise InvalidInputError(
                _("Someone changed or deleted this question while you were editing it."),
                hint=_("Save again to replace their version."),
            )
        notify_saved(context, await bank.change({row.question: item}), _("Question saved"))
        if current is not None:
            offer_quiz_updates(context, bank, row.question, current)

    dialog = ItemDialog(
        parent,
        context,
        bank.course,
        row.item,
        f"{bank.course}/{row.question}",
        save,
        bank.categories,
        locale=bank.locale,
    )
    dialog.open()
    return dialog
