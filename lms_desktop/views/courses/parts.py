"""What the screens of a course are made of: parts of its page, menus, and forms in a dialog."""

from __future__ import annotations

import json
from collections.abc import Callable, Coroutine, Sequence
from pathlib import Path
from typing import Any

from PySide6.QtCore import Qt, Signal
from PySide6.QtGui import QDragEnterEvent, QDropEvent
from PySide6.QtWidgets import QLineEdit, QMenu, QPushButton, QWidget

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses.course import course_row
from lms_desktop.client.errors import BadInput
from lms_desktop.client.files.file_names import in_short
from lms_desktop.client.files.preflight import SKIPPED_FOLDERS
from lms_desktop.school.materials import FileSet
from lms_desktop.translation import _, ngettext
from lms_desktop.views.screen.page import Context, Page
from lms_desktop.views.widgets.dialogs import Care, Dialog, open_files
from lms_desktop.views.widgets.fields import dropped_paths
from lms_desktop.views.widgets.formats import size_text
from lms_desktop.views.widgets.lists import Rows
from lms_desktop.views.widgets.messages import Action
from lms_desktop.views.widgets.widgets import (
    Card,
    EmptyState,
    boxed,
    button,
    clear,
    column,
    icon_button,
    label,
    named,
    relabel,
    row,
)

Actions = dict[str, Callable[[], Any]]
"""What a menu offers, by its words."""


class CoursePart(QWidget):
    """One tab of a course's page; `page` is the screen that it stands on."""

    def __init__(self, page: Page, course: int) -> None:
        super().__init__()
        self.page = page
        self.context = page.context
        self.session = page.session
        self.messages = page.messages
        self.course = course
        self.shown: courses_api.CourseDetails | None = None

    def show_course(self, shown: courses_api.CourseDetails) -> None:
        """Show what the client found."""
        self.shown = shown

    def lay_out(self, content: QWidget, *actions: QPushButton) -> None:
        """Put the actions above the content."""
        self.setLayout(column(row(None, *actions), content, None, gap=10, margins=(0, 12, 0, 0)))

    def do(self, work: Coroutine[Any, Any, Any], done: str) -> None:
        """Do something, say that it is done, and show the course as it then is."""

        async def run() -> None:
            await work
            self.messages.success(done)
            self.page.refresh()

        self.page.tasks.start(run())


def more_menu(object_name: str, accessible: str, *groups: Actions) -> QPushButton:
    """Return a button with a menu of what else can be done, in groups."""
    opener = icon_button("more", object_name, accessible)
    menu = named(QMenu(opener), f"{object_name}.menu", accessible)
    for group in filter(None, groups):
        menu.addSeparator()  # before the first one Qt shows none
        for text, action in group.items():
            menu.addAction(text).triggered.connect(lambda _checked=False, action=action: action())
    opener.setMenu(menu)
    return opener


def with_menu(main: QWidget, menu: QPushButton) -> QWidget:
    """Return a row with its menu at the end."""
    box = row(main, menu, gap=0, margins=(0, 0, 6, 0), stretch=0)
    box.setAlignment(menu, Qt.AlignmentFlag.AlignVCenter)  # else its fixed height would be the row's
    return boxed(box)


def files_text(files: FileSet) -> str:
    """What files are called, how many more there are, and their size."""
    return f"{in_short([file.name for file in files.files])}, {size_text(files.size)}"


class RowsCard(Card):
    """A card around rows."""

    def __init__(self) -> None:
        self._rows = Rows()
        super().__init__(self._rows, gap=0, padding=6)

    def show_rows(self, rows: Sequence[QWidget], empty: EmptyState) -> None:
        """Show these; `empty` where there are none."""
        clear(self._rows.box)
        for item in rows or (empty,):
            self._rows.box.addWidget(item)


def publish_text(students: int) -> str:
    """What a button says that shows something new to the students of a course."""
    if not students:
        return _("&Publish: nobody is enrolled yet")
    return ngettext("&Publish to {n} student", "&Publish to {n} students", students).format(n=students)


def save_text(students: int) -> str:
    """What a button says that changes what the students of a course see."""
    if not students:
        return _("&Save")
    return ngettext("&Save for {n} student", "&Save for {n} students", students).format(n=students)


def taken_back(title: str) -> str:
    """What is said of something that was taken back."""
    return _("“{title}” is a draft again: students see it no more").format(title=title)


class FormDialog(Dialog):
    """A dialog whose main button calls `send`; `then` is called once that is done."""

    WIDTH = 520

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        name: str,
        title: str,
        main: str,
        then: Callable[[], None],
        care: Care = "seen",
    ) -> None:
        super().__init__(parent, name, title, main, context.messages, care=care, width=self.WIDTH)
        self.context = context
        self.session = context.session
        self.work = self.send
        self.accepted.connect(then)

    async def send(self) -> None:
        """Hand over what was filled in."""
        raise NotImplementedError

    def say_whom(self, course: int, main: Callable[[int], str]) -> None:
        """Let the main button say how many students of the course it reaches: `main` words it."""

        async def ask() -> None:
            relabel(self.main, main((await course_row(self.session, course)).students))

        self.tasks.start(ask(), on_error=self.show_problem)

    def published(self, title: str, take_back: Callable[[], Coroutine[Any, Any, Any]], gone: str) -> None:
        """Say that others see it now, and offer the way back; `gone` is said once it was taken."""
        messages = self.messages

        async def back() -> None:
            await take_back()
            messages.success(gone)

        action = Action(_("Take it &back"), lambda: self.context.later(back()))
        messages.success(_("“{title}” is published").format(title=title), action=action)

    def need(self, edit: QLineEdit, what: str) -> str:
        """Return the field's text; an empty one is refused by name."""
        text = edit.text().strip()
        if not text:
            edit.setFocus()
            raise BadInput(_("Fill in {what}.").format(what=what))
        return text

    def fit_shown(self) -> None:
        """Make room for what is said now, once the dialog is open."""
        if self.isVisible():
            self.fit()


class FilesField(QWidget):
    """`kept` are the files that were there and stay, `paths` those that take their place."""

    draft_changed = Signal()

    def __init__(self, object_name: str, accessible: str, kept: FileSet | None) -> None:
        super().__init__()
        named(self, object_name, accessible)
        self.setAcceptDrops(True)
        self.kept = kept
        self.paths: tuple[Path, ...] = ()
        self._names = label("", "muted", wrap=True)
        self.choose = button(
            _("C&hoose files ..."),
            f"{object_name}.choose",
            symbol="file",
            accessible=accessible,
            on_click=lambda: open_files(self, _("Choose files"), _("All files (*)"), self.take),
        )
        self._drop = icon_button("close", f"{object_name}.drop", _("Without files"), lambda: self.take(()))
        self._skipped = label(_(SKIPPED_FOLDERS), "small", wrap=True)
        self.setLayout(column(row(self.choose, self._names, self._drop, stretch=1), self._skipped, gap=4))
        self._show()

    def take(self, paths: tuple[Path, ...]) -> None:
        """Take files, and folders, in the place of all that there were."""
        self.kept, self.paths = None, paths
        self._show()
        self.draft_changed.emit()

    def draft_text(self) -> str:
        """Return the chosen paths as JSON, or nothing while the existing files stay."""
        return "" if self.kept is not None else json.dumps([str(path) for path in self.paths])

    def restore_draft(self, text: str) -> None:
        """Choose the paths from `draft_text`."""
        self.take(tuple(map(Path, json.loads(text))))

    def _show(self) -> None:
        chosen = in_short([path.name for path in self.paths])
        there = files_text(self.kept) if self.kept is not None else chosen
        self._names.setText(there or _("None (optional)"))
        self._drop.setVisible(bool(there))
        self._skipped.setVisible(any(path.is_dir() for path in self.paths))

    def dragEnterEvent(self, event: QDragEnterEvent) -> None:
        if dropped_paths(event):
            event.acceptProposedAction()

    def dropEvent(self, event: QDropEvent) -> None:
        event.acceptProposedAction()
        self.take(dropped_paths(event))
