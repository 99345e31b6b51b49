"""The instructor's page for a course's question bank."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

from msgspec.structs import replace
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.items import normalise_category
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.i18n import _
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.quizzes.bank.browser import (
    QuestionBrowser,
    edit_question,
    format_question_count,
    new_question_button,
    notify_saved,
)
from lms_desktop.views.quizzes.bank.question_generation import GenerateQuestionsDialog
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.widgets.common import (
    Card,
    EmptyState,
    button,
    hbox,
    menu_button,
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
from lms_desktop.views.widgets.layouts import FlowLayout


class MoveQuestionsDialog(Dialog):
    def __init__(self, parent: QWidget, context: PageContext, bank: ItemBank, ids: Sequence[int]) -> None:
        super().__init__(parent, "move_questions", _("Move to category"), _("Move"), context.messages)
        category = line_edit("move_questions.category", _("Category"), "", 1_000)
        category.setCompleter(make_completer(bank.categories, category))
        self.add(form_field(_("Category"), category, _("Use / for subcategories.")))

        async def move() -> None:
            path = normalise_category(category.text())
            items = bank.items
            result = await bank.change(
                {key: replace(items[key], category=path) for key in ids if key in items}
            )
            notify_saved(context, result, _("Questions moved"))

        self.on_submit = move
        FormAutosave(self, context, str(bank.course))


class ItemBankPage(Page):
    """Lists and edits the questions in a course's question bank. `route.key` is the course ID."""

    reload_on = Changes.ASSIGNMENTS | Changes.COURSES

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self.course_id = route.key
        self.bank = ItemBank(self.session, route.key)
        self.browser = QuestionBrowser("bank", self.bank)
        self._course_title = ""
        self._empty = Card(
            EmptyState(
                "question",
                _("No questions yet"),
                _("Write one, paste a test, or import a Word, GIFT, Moodle XML or QTI file."),
            )
        )
        self.browser.table.row_activated.connect(self._edit)
        self.browser.table.row_selected.connect(self._update_buttons)
        self.set_content(
            wrap_layout(vbox(self._build_toolbar(), self.browser, self._empty, margins=(0, 10, 0, 16)))
        )

    def _build_toolbar(self) -> FlowLayout:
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
        return FlowLayout(
            wrap_layout(hbox(self._edit_button, self._more)),
            button(
                _("Draft with AI ..."),
                "bank.draft",
                icon_name="tutor",
                on_click=lambda: GenerateQuestionsDialog(self, self.context, self.bank).open(),
            ),
            button(
                _("Paste questions ..."),
                "bank.paste",
                icon_name="copy",
                on_click=self._paste,
            ),
            button(_("Import ..."), "bank.import", icon_name="upload", on_click=self._import),
            self._export_button,
            new,
            first_at_left=True,
        )

    async def load(self) -> None:
        course = await get_course(self.session, self.bank.course)
        await self.bank.load()
        self._course_title, items = course.content.title, self.bank.items
        self.browser.refresh()
        self.browser.setVisible(bool(items))
        self._empty.setVisible(not items)
        self._update_buttons()

    def _selected_ids(self) -> list[int]:
        return [row.question for row in self.browser.table.selected_rows()]

    def _select(self, question: int) -> None:
        self.browser.refresh()
        self.browser.table.select(question)

    def _update_buttons(self) -> None:
        count = len(self._selected_ids())
        self._edit_button.setEnabled(count == 1)
        self._more.setEnabled(count > 0)
        for widget in (self._edit_button, self._more, self._export_button):
            widget.setVisible(bool(self.bank.questions))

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
        name_filter = _("Question files (*.xml *.zip *.imscc *.qti *.gift *.txt *.md *.docx)")
        choose_file(
            self,
            _("Import questions"),
            name_filter,
            lambda path: self.tasks.start(self._open_import(path)),
        )

    def _paste(self) -> None:
        from lms_desktop.views.quizzes.bank.paste_questions import PasteQuestionsDialog  # slow to import

        PasteQuestionsDialog(self, self.context, self.bank).open()

    async def _open_import(self, path: Path) -> None:
        # Importing the file readers takes longer than showing the page.
        from lms_desktop.client.quizzes.bank.typed_tests import is_typed_test
        from lms_desktop.import_export.courses.oatutor.files import is_oatutor_archive
        from lms_desktop.views.import_export.dialogs import CourseImportDialog
        from lms_desktop.views.quizzes.bank.import_export import QuestionImportDialog
        from lms_desktop.views.quizzes.bank.paste_questions import PasteQuestionsDialog

        if await asyncio.to_thread(is_oatutor_archive, path):  # Its lessons also become quizzes.
            dialog = CourseImportDialog(self, self.context, self.bank.course)
            dialog.open()
            dialog.read(path)
        elif await is_typed_test(path):
            paste = PasteQuestionsDialog(self, self.context, self.bank)
            paste.open()
            paste.open_file(path)
        else:
            QuestionImportDialog(self, self.context, self.bank, path).open()

    def _export(self) -> None:
        from lms_desktop.views.quizzes.bank.import_export import QuestionExportDialog  # slow to import

        items = [row.item for row in self.browser.table.rows.rows]
        name = portable_name(self._course_title, suffix=".xml")
        choose_save_path(
            self,
            _("Export Moodle XML"),
            name,
            lambda path: QuestionExportDialog(self, self.context, items, path).open(),
        )
