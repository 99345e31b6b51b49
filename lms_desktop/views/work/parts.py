"""Making a PDF to hand in: of files in the order that the student sets, or of text typed or pasted."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from PySide6.QtCore import Qt, Signal
from PySide6.QtWidgets import QAbstractItemView, QListWidget, QListWidgetItem, QPlainTextEdit, QWidget

from lms_desktop.client.errors import ClientError
from lms_desktop.client.files import making as api
from lms_desktop.client.files.preflight import check_count
from lms_desktop.translation import N_, _, ngettext, whole
from lms_desktop.views.screen.kept import KeptForm, KeptText
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import Dialog, field, open_files
from lms_desktop.views.widgets.formats import size_text
from lms_desktop.views.widgets.widgets import Banner, button, column, label, named, plain_tip, row, shortcut

FILES = N_(
    "Documents, pictures, text (*.pdf *.png *.jpg *.jpeg *.tif *.tiff *.gif *.bmp *.webp *.txt *.md *.py "
    "*.java *.c *.h *.cpp *.js *.html *.css *.sql *.r *.csv)"
)
TEXT_HEIGHT = 300

Taken = Callable[[api.Made], Any]


class _MakeDialog(Dialog):
    """What the two have in common: the work, its words, and who takes the PDF that came of it."""

    def __init__(self, parent: QWidget, context: Context, name: str, title: str, taken: Taken) -> None:
        super().__init__(parent, name, title, _("&Make a PDF"), context.messages, width=620)
        self.context = context
        self._taken = taken
        self.busy = Banner("", "accent")
        self.work = self._make

    def parts(self) -> Sequence[Path] | str:
        """What the PDF is made of."""
        raise NotImplementedError

    def title_of(self) -> str:
        """What the PDF is called."""
        raise NotImplementedError

    async def _make(self) -> None:
        self.busy.say(_("The pages are made. Esc stops it."), "accent")
        self.fit()
        try:
            made = await api.make_pdf(self.parts(), name=self.title_of(), folder=self.context.session.private)
        finally:
            self.busy.say("")
        self._taken(made)


class PartsDialog(_MakeDialog):
    """Files in a list, moved up and down by buttons, by Alt and the arrow keys, or dragged."""

    draft_changed = Signal()

    def __init__(
        self, parent: QWidget, context: Context, paths: Sequence[Path], name: str, taken: Taken
    ) -> None:
        super().__init__(parent, context, "parts", _("One PDF of several files"), taken)
        self._name = name
        self.list = named(QListWidget(), "parts.files", _("Files, in the order of their pages"))
        self.list.setDragDropMode(QAbstractItemView.DragDropMode.InternalMove)
        self.list.setTextElideMode(Qt.TextElideMode.ElideMiddle)
        self.list.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.list.currentRowChanged.connect(self._enable)
        self.list.model().rowsMoved.connect(self._enable)
        self.up = button(_("Move &up"), "parts.up", symbol="chevron-up", on_click=lambda: self.move_file(-1))
        self.down = button(
            _("Move &down"), "parts.down", symbol="chevron-down", on_click=lambda: self.move_file(1)
        )
        self.away = button(_("&Leave out"), "parts.remove", symbol="close", on_click=self.leave_out)
        more = button(_("&Add files ..."), "parts.add", symbol="plus", on_click=self._ask)
        self._total = label("", "muted")
        shortcut(self, "Alt+Up", lambda: self.move_file(-1))
        shortcut(self, "Alt+Down", lambda: self.move_file(1))
        self.add(
            label(
                _("Pictures are turned as the camera was held; text and code are set on pages."),
                "muted",
                wrap=True,
            ),
            row(self.list, column(self.up, self.down, self.away, more, None), gap=12, stretch=0),
            self._total,
            self.busy,
        )
        self.add_files(tuple(paths))
        KeptForm(self, context, self.draft_text())

    def draft_text(self) -> str:
        """Return the paths, in order, as JSON."""
        return json.dumps([str(path) for path in self.parts()])

    def restore_draft(self, text: str) -> None:
        """List the paths from `draft_text`."""
        self.list.clear()
        self.add_files([Path(path) for path in json.loads(text)])

    def add_files(self, paths: Sequence[Path]) -> None:
        """Put files at the end of the list; more than one PDF may hold are refused, all of them."""
        try:
            check_count(self.list.count() + len(paths))
        except ClientError as error:
            self.show_problem(error)
            return
        for path in paths:
            item = QListWidgetItem(path.name)
            item.setData(Qt.ItemDataRole.UserRole, str(path))
            item.setToolTip(plain_tip(str(path)))
            self.list.addItem(item)
        if self.list.currentRow() < 0:
            self.list.setCurrentRow(0)
        self._enable()

    def parts(self) -> Sequence[Path]:
        return [
            Path(self.list.item(line).data(Qt.ItemDataRole.UserRole)) for line in range(self.list.count())
        ]

    def title_of(self) -> str:
        return self._name

    def move_file(self, step: int) -> None:
        """Move the chosen file up (-1) or down (1)."""
        line = self.list.currentRow()
        if line < 0 or not 0 <= line + step < self.list.count():
            return
        item = self.list.takeItem(line)
        self.list.insertItem(line + step, item)
        self.list.setCurrentRow(line + step)
        self._enable()

    def leave_out(self) -> None:
        """Take the chosen file out of the list."""
        if self.list.currentRow() >= 0:
            self.list.takeItem(self.list.currentRow())
            self._enable()

    def _ask(self) -> None:
        open_files(self, _("Choose files"), _(FILES), self.add_files)

    def _enable(self, *_args: object) -> None:
        line, count = self.list.currentRow(), self.list.count()
        self.up.setEnabled(line > 0)
        self.down.setEnabled(0 <= line < count - 1)
        self.away.setEnabled(line >= 0)
        self.main.setEnabled(count > 0)
        self.draft_changed.emit()
        size = 0
        for path in self.parts():
            try:
                size += path.stat().st_size
            except OSError:
                continue  # the making tells which
        words = ngettext("{n} file, {size}", "{n} files, {size}", count)
        self._total.setText(words.format(n=count, size=size_text(size)))


class TextDialog(_MakeDialog):
    """Text typed or pasted; it is kept, sealed on this computer, until it has been handed in."""

    def __init__(self, parent: QWidget, context: Context, name: str, kept: str, taken: Taken) -> None:
        super().__init__(parent, context, "text_work", _("Type or paste your work"), taken)
        self._name = name
        self.text = named(QPlainTextEdit(), "text_work.text", _("Your work"))
        self.text.setMinimumHeight(TEXT_HEIGHT)
        self.text.setTabChangesFocus(False)
        self.text.textChanged.connect(self._count)
        self._characters = label("", "muted")
        self.add(
            field(_("&Your work"), self.text, _("It is kept on this computer until you have handed it in.")),
            self._characters,
            self.busy,
        )
        self.kept = KeptText(self.text, context)
        self.kept.open(kept)
        self._count()

    def parts(self) -> str:
        self.kept.flush()
        return self.text.toPlainText()

    def title_of(self) -> str:
        return self._name

    def _count(self) -> None:
        count = self.text.document().characterCount() - 1
        words = ngettext("{n} character of at most {most}", "{n} characters of at most {most}", count)
        self._characters.setText(words.format(n=whole(count), most=whole(api.MOST_TEXT)))

    def done(self, result: int) -> None:
        """Close; what was typed in the last moment is kept."""
        self.kept.flush()
        self.context.refresh_status()
        super().done(result)
