"""Import and export of questions, with a report of everything that is skipped or changed."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

from PySide6.QtWidgets import QProgressBar, QWidget

from lms_desktop.assessment.items import QuizItem
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.import_export import export_questions, read_question_file
from lms_desktop.i18n import _, format_integer
from lms_desktop.import_export.questions.conversion import ConvertedItem
from lms_desktop.import_export.report import ImportRow
from lms_desktop.views.quizzes.bank.browser import format_question_count, notify_saved
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Banner, named
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.import_preview import ImportPreview


def _preview_row(row: ConvertedItem) -> ImportRow:
    kind = _(row.item.body.LABEL) if row.item else ""
    return ImportRow((row.source, kind), row.status, row.notes or (row.item.title,))


class _QuestionFileDialog(Dialog):
    def __init__(
        self, parent: QWidget, context: PageContext, name: str, title: str, submit_text: str
    ) -> None:
        super().__init__(parent, name, title, submit_text, context.messages, width=900)
        self.summary = Banner()
        self.bar = named(QProgressBar(maximum=0, textVisible=False), f"{name}.progress", _("Progress"))
        self.preview = ImportPreview(f"{name}.preview", (_("Question"), _("Type")))
        self.add(self.summary, self.preview)
        self.add_status(self.bar)
        self.preview.hide()
        self.submit_button.setEnabled(False)

    def show_progress(self, count: int) -> None:
        self.summary.set_message(_("Questions so far: {count}").format(count=format_integer(count)))

    async def show_report(self, rows: Sequence[ConvertedItem], summary: str) -> None:
        self.preview.set_rows(await asyncio.to_thread(lambda: list(map(_preview_row, rows))))
        self.preview.setVisible(bool(rows))
        self.bar.hide()
        self.summary.set_message(summary, "warning" if any(row.notes for row in rows) else "success")

    def show_error(self, error: Exception) -> bool:
        self.bar.hide()
        return super().show_error(error)


class QuestionImportDialog(_QuestionFileDialog):
    """Shows what a file would add to the bank, and adds it on confirmation."""

    def __init__(self, parent: QWidget, context: PageContext, bank: ItemBank, path: Path) -> None:
        super().__init__(parent, context, "question_import", _("Import questions"), _("&Import"))
        self._context = context
        self._bank = bank
        self._items: list[QuizItem] = []
        self.on_submit = self._import
        self.tasks.start(self._read(path), on_error=self.show_error)

    async def _read(self, path: Path) -> None:
        edited = [item for _question, item in self._bank.earlier_versions]
        rows = await read_question_file(path, self._bank.items.values(), self.show_progress, edited=edited)
        self._items = [row.item for row in rows if row.item]
        summary = _("To import: {questions} ({changed} changed). Skipped: {skipped}.").format(
            questions=format_question_count(len(self._items)),
            changed=sum(bool(row.item and row.notes) for row in rows),
            skipped=len(rows) - len(self._items),
        )
        await self.show_report(rows, summary)
        self.submit_button.setEnabled(bool(self._items))
        self.submit_button.setFocus()

    async def _import(self) -> None:
        self.bar.show()
        ids, result = await self._bank.add(self._items)
        notify_saved(
            self._context,
            result,
            _("Imported: {questions}").format(questions=format_question_count(len(ids))),
        )


class QuestionExportDialog(_QuestionFileDialog):
    """Writes Moodle XML and lists the questions that will behave differently in Moodle."""

    def __init__(self, parent: QWidget, context: PageContext, items: Sequence[QuizItem], path: Path) -> None:
        super().__init__(parent, context, "question_export", _("Export Moodle XML"), _("Close"))
        self.tasks.start(self._export(items, path), on_error=self.show_error)

    async def _export(self, items: Sequence[QuizItem], path: Path) -> None:
        report = await export_questions(path, items, self.show_progress)
        summary = _("Exported to {name}: {questions}. The file contains the answers, so keep it private.")
        count = len(items) - sum(row.item is None for row in report)
        await self.show_report(report, summary.format(name=path.name, questions=format_question_count(count)))
        self.submit_button.setEnabled(True)
        self.cancel_button.hide()
