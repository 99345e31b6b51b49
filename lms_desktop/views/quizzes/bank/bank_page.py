"""The instructor's page for a course's quizzes and question bank."""

from collections.abc import Mapping, Sequence
from functools import partial

from msgspec.structs import replace
from PySide6.QtWidgets import QHBoxLayout, QTabWidget, QWidget

from lms_desktop.assessment.items import QuizItem, normalise_category
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.records import LoadedRecord, delete_records, load_records
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import list_assignments
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.views.quizzes.bank.browser import (
    QuestionBrowser,
    edit_question,
    format_question_count,
    new_question_button,
    notify_saved,
)
from lms_desktop.views.quizzes.bank.draft_questions import DraftQuestionsDialog
from lms_desktop.views.quizzes.bank.quiz_dialog import QuizDialog
from lms_desktop.views.quizzes.bank.quiz_entries import plan_summary
from lms_desktop.views.quizzes.bank.transfer_dialogs import QuestionExportDialog, QuestionImportDialog
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.widgets.common import (
    Card,
    EmptyState,
    ScrollPage,
    button,
    hbox,
    label,
    list_row,
    menu_button,
    named,
    pill,
    restyle,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import (
    ConfirmPrompt,
    Dialog,
    choose_file,
    choose_save_path,
    confirm,
    form_field,
    line_edit,
)
from lms_desktop.views.widgets.fields import make_completer
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.lists import MenuActions, RowsCard, more_menu, with_menu


class MoveQuestionsDialog(Dialog):
    def __init__(self, parent: QWidget, context: PageContext, bank: ItemBank, ids: Sequence[int]) -> None:
        super().__init__(parent, "move_questions", _("Move to category"), _("Move"), context.messages)
        category = line_edit("move_questions.category", _("Category"), "", 1_000)
        category.setCompleter(make_completer(bank.categories, category))
        self.add(form_field(_("Category"), category, _("Use / for subcategories.")))

        async def move() -> None:
            path, items = normalise_category(category.text()), bank.items
            result = await bank.change(
                {key: replace(items[key], category=path) for key in ids if key in items}
            )
            notify_saved(context, result, _("Questions moved"))

        self.on_submit = move
        FormAutosave(self, context, str(bank.course))


class ItemBankPage(Page):
    """`route.key` is the course. If `route.item` is "bank", the bank is shown first."""

    reload_on = Changes.ASSIGNMENTS | Changes.COURSES

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self.course_id = route.key
        self.bank = ItemBank(self.session, route.key)
        self.browser = QuestionBrowser("bank", self.bank)
        self._title, self._quizzes = label("", "title", wrap=True), RowsCard()
        self._empty = Card(
            EmptyState(
                "question",
                _("No questions yet"),
                _("Write one, or import a GIFT, Aiken, Moodle XML or QTI file."),
            )
        )
        new_quiz = button(
            _("New quiz"),
            "bank.new_quiz",
            kind="primary",
            icon_name="plus",
            on_click=lambda: self.edit_quiz(QuizDraft("")),
        )
        self.tabs = named(QTabWidget(), "bank.tabs", _("Quizzes"))
        named(self.tabs.tabBar(), "bank.tab_bar", _("Quizzes"))
        quizzes = vbox(
            hbox(None, new_quiz), ScrollPage(self._quizzes, None, padding=0), margins=(0, 12, 0, 0)
        )
        self.tabs.addTab(wrap_layout(quizzes), _("Quizzes"))
        self.tabs.addTab(
            wrap_layout(vbox(self._build_toolbar(), self.browser, self._empty, margins=(0, 12, 0, 0))),
            _("Question bank"),
        )
        self.tabs.setCurrentIndex(int(route.item == "bank"))
        self.browser.table.row_activated.connect(self._edit)
        self.browser.table.row_selected.connect(self._update_buttons)
        self.set_content(wrap_layout(vbox(self._title, self.tabs, margins=(24, 20, 24, 20), stretch=1)))

    def _build_toolbar(self) -> QHBoxLayout:
        self._edit_button = button(_("Edit"), "bank.edit", icon_name="edit", on_click=self._edit)
        self._more = menu_button(
            "bank.selected",
            _("Selected"),
            [
                ("duplicate", "copy", _("Make a copy"), lambda: self.tasks.start(self._duplicate())),
                (
                    "move",
                    "archive",
                    _("Move to category ..."),
                    lambda: MoveQuestionsDialog(self, self.context, self.bank, self._selected_ids()).open(),
                ),
                ("delete", "close", _("Delete ..."), self._delete),
            ],
        )
        self._export_button = button(
            _("Export ..."),
            "bank.export",
            icon_name="download",
            on_click=self._export,
            tooltip=_("Save the listed questions as Moodle XML"),
        )
        new = new_question_button(
            "bank.new", self.context, self.bank, self._select, self.browser.category.currentData
        )
        restyle(new, kind="primary")
        return hbox(
            self._edit_button,
            self._more,
            None,
            button(
                _("Draft with AI ..."),
                "bank.draft",
                icon_name="tutor",
                on_click=lambda: DraftQuestionsDialog(self, self.context, self.bank).open(),
            ),
            button(_("Import ..."), "bank.import", icon_name="upload", on_click=self._import),
            self._export_button,
            new,
        )

    async def load(self) -> None:
        course = await get_course(self.session, self.bank.course)
        await self.bank.load()
        drafts = await load_records(self.session, QuizDraft, course=self.bank.course)
        self._title.setText(course.content.title)
        items = self.bank.items
        titles = {
            row.assignment: row.content.title
            for row in await self.session.query(list_assignments, self.bank.course)
        }
        rows = [
            self._quiz_row(record, items, titles.get(record.content.published_as))
            for record in sorted(drafts, key=lambda record: (record.content.due, record.content.title))
        ]
        self._quizzes.show_rows(
            rows,
            EmptyState(
                "assignment",
                _("No quizzes yet"),
                _("Build a quiz from new questions or from the question bank."),
            ),
        )
        self.browser.refresh()
        self.browser.setVisible(bool(items))
        self._empty.setVisible(not items)
        self._update_buttons()

    def _quiz_row(
        self, record: LoadedRecord[QuizDraft], items: Mapping[int, QuizItem], published_title: str | None
    ) -> QWidget:
        draft, name = record.content, f"bank.quiz.{record.row.slot}"
        if published_title is None:
            draft = replace(draft, published_as=0)
        status = pill(_("Published"), "success") if draft.published_as else pill(_("Draft"))
        edit = partial(self.edit_quiz, draft, record.row.slot)
        monitor = Route("quiz", draft.published_as, self._title.text())
        row = list_row(
            name,
            published_title or draft.title,
            plan_summary(draft.plan, items),
            leading=IconLabel("assignment", "accent", 22),
            trailing=(status,),
            on_click=lambda: self.context.navigate(monitor) if draft.published_as else edit(),
        )
        prompt = ConfirmPrompt(
            _("Delete “{title}”?").format(title=draft.title),
            _("Its questions stay in the bank. Published quizzes are not affected."),
            _("Delete"),
            danger=True,
        )
        actions: MenuActions = {
            _("Edit"): edit,
            _("Make a copy"): lambda: self.edit_quiz(
                replace(draft, published_as=0), source=draft.published_as or record.row.slot
            ),
            _("Delete ..."): lambda: confirm(
                self,
                "bank.delete_quiz",
                prompt,
                self.messages,
                lambda: delete_records(self.session, [record.row]),
            ),
        }
        return with_menu(
            row, more_menu(f"{name}.more", _("More actions for {title}").format(title=draft.title), actions)
        )

    def edit_quiz(self, draft: QuizDraft, slot: int = 0, source: int = 0) -> None:
        QuizDialog(self, self.context, self.bank, draft, slot, source).open()

    def _selected_ids(self) -> list[int]:
        return [row.question for row in self.browser.table.selected_rows()]

    def _select(self, question: int) -> None:
        self.browser.refresh()
        self.browser.table.select(question)

    def _update_buttons(self) -> None:
        count = len(self._selected_ids())
        self._edit_button.setEnabled(count == 1)
        self._more.setEnabled(count > 0)
        self._export_button.setEnabled(bool(self.bank.questions))

    def _edit(self) -> None:
        if row := self.browser.table.selected_row():
            edit_question(self, self.context, self.bank, row)

    async def _duplicate(self) -> None:
        ids, result = await self.bank.add([row.item for row in self.browser.table.selected_rows()])
        notify_saved(self.context, result, _("Questions duplicated"))
        self._select(ids[0])

    def _delete(self) -> None:
        ids = self._selected_ids()

        async def delete() -> None:
            notify_saved(self.context, await self.bank.change(dict.fromkeys(ids)), _("Questions deleted"))

        title = _("Delete {questions}?").format(questions=format_question_count(len(ids)))
        prompt = ConfirmPrompt(
            title, _("This cannot be undone. Published quizzes are not affected."), _("Delete"), danger=True
        )
        confirm(self, "bank.delete", prompt, self.messages, delete)

    def _import(self) -> None:
        name_filter = _("Question files (*.xml *.zip *.imscc *.qti *.gift *.txt)")
        choose_file(
            self,
            _("Import questions"),
            name_filter,
            lambda path: QuestionImportDialog(self, self.context, self.bank, path).open(),
        )

    def _export(self) -> None:
        items = [row.item for row in self.browser.table.rows.rows]
        name = portable_name(self._title.text(), suffix=".xml")
        choose_save_path(
            self,
            _("Export Moodle XML"),
            name,
            lambda path: QuestionExportDialog(self, self.context, items, path).open(),
        )
