"""Reading in the app: a material, an assignment's own PDF, a version that was handed in or came back."""

from __future__ import annotations

from collections.abc import Sequence

from PySide6.QtCore import QUrl, Signal

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses.asked import is_asked
from lms_desktop.client.files.files import StoredFiles, WorkFile
from lms_desktop.client.files.generated import generated_files, reading_rank
from lms_desktop.client.files.integrity import name_problem
from lms_desktop.client.session import Role
from lms_desktop.client.work import submit as submit_api
from lms_desktop.school.assignments import AskedFile
from lms_desktop.translation import N_, _
from lms_desktop.views.reading.browser import leads_to, open_in_browser
from lms_desktop.views.reading.file_actions import FileActions
from lms_desktop.views.reading.file_view import FileView
from lms_desktop.views.screen.page import Context, Page, Place
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.formats import size_text
from lms_desktop.views.widgets.widgets import (
    EmptyState,
    boxed,
    button,
    column,
    icon_button,
    label,
    row,
    shortcut,
)


class FilesPage(Page):
    """Files that belong together: one is read, and the others are chosen above it. Subclasses say where they
    come from."""

    keys = (("Ctrl+S", N_("Save a copy")), ("Ctrl+P", N_("Print")), ("Ctrl+O", N_("Open in another program")))

    def __init__(self, context: Context, place: Place) -> None:
        super().__init__(context)
        self.place = place
        self.note = label("", "muted", wrap=True)
        self.note.hide()
        self.files = FileActions(self, context, self.tasks, lambda: self.file.siblings())
        copy = icon_button("download", "reader.save", _("Save a copy (Ctrl+S)"), self.save)
        outside = icon_button(
            "open", "reader.outside", _("Open in another program (Ctrl+O)"), self.open_outside
        )
        paper = icon_button("print", "reader.print", _("Print (Ctrl+P)"), self.print)
        ask = button(_("&Ask about this"), "reader.ask", symbol="tutor", on_click=self._to_ask)
        ask.setVisible(self.ask_place() is not None and context.session.person.role == Role.STUDENT)
        tools = (copy, outside, paper, ask)
        self.file = FileView("reader", self.tasks, tools=tools, outside=self.open_outside)
        self.reader = self.file.reader
        shortcut(self, "Ctrl+S", self.save)
        shortcut(self, "Ctrl+O", self.open_outside)
        shortcut(self, "Ctrl+P", self.print)
        self._stored: StoredFiles | None = None
        self.chooser = FileChooser("reader.files")
        self.chooser.setMinimumContentsLength(30)
        self.chooser.chosen.connect(lambda file: self.tasks.start(self._show(file), key="open"))
        self._save_all = button(
            _("Save all &files ..."), "reader.save_all", symbol="download", on_click=self._save_files
        )
        self._save_all.hide()
        which = row(self.chooser, self._save_all, None)
        self.body = column(self.note, which, self.file, gap=8, margins=(20, 12, 20, 16), stretch=2)
        self.set_content(boxed(self.body))

    async def open_files(self) -> StoredFiles:
        """The files, with the keys to them."""
        raise NotImplementedError

    def ask_place(self) -> Place | None:
        """Where the tutor is asked about this document; None where it is not of a course."""
        return None

    def _to_ask(self) -> None:
        place = self.ask_place()
        if place is not None:
            self.context.go(place)

    async def load(self) -> None:
        """Open them once, and show the first: they do not change under the reader's eyes."""
        if self._stored is None:
            stored = await self.open_files()
            self.chooser.show_files(stored.files)
            self._save_all.setVisible(len(stored.files) > 1)
            self._stored = stored
            if stored.files:
                await self._show(first_of(stored.files))

    async def _show(self, file: WorkFile) -> None:
        assert self._stored is not None
        await self.file.show_file(file.name, await self._stored.read(file), file, among=self._stored)
        self.file.focus()

    def _save_files(self) -> None:
        self.files.save_files(self.place.title, self.open_files)

    def save(self) -> None:
        """Ask where a copy goes."""
        if self.file.has_file:
            self.files.save(self.file.copy, self.file.data)

    def open_outside(self) -> None:
        """Show a copy in another program."""
        if self.file.has_file:
            self.files.open(self.file.copy, self.file.data)

    def print(self) -> None:
        """Ask for the printer."""
        if self.file.has_file:
            self.files.print(self.file.copy, self.file.data)

    def close_page(self) -> None:
        """Forget the document's bytes."""
        super().close_page()
        self.file.close_file()


class MaterialPage(FilesPage):
    """A material; opening it marks it read. `place.item` is its course."""

    def ask_place(self) -> Place | None:
        """The course's tutor."""
        return Place("ask", self.place.item, self.place.title) if self.place.item else None

    async def open_files(self) -> StoredFiles:
        """The material's files; of a link, where it leads."""
        link = (await courses_api.material_row(self.session, self.place.key)).content.link
        if link:
            self._show_link(QUrl(link))
        return await courses_api.open_material(self.session, material=self.place.key)

    def _show_link(self, url: QUrl) -> None:
        """Nothing is opened before the person has seen the place."""
        go = button(
            _("&Open it in the browser"),
            "reader.browser",
            kind="primary",
            symbol="open",
            on_click=lambda: self.tasks.start(open_in_browser(url)),
        )
        self.file.hide()
        self.body.addWidget(EmptyState("open", leads_to(url), url.toDisplayString(), go))
        go.setFocus()


class BriefPage(FilesPage):
    """The files that came with an assignment. `place.item` is its course."""

    def ask_place(self) -> Place | None:
        """The course's tutor, on this assignment."""
        if not self.place.item:
            return None
        return Place("ask", self.place.item, self.place.title, self.place.key)

    async def open_files(self) -> StoredFiles:
        """The assignment's files."""
        return await courses_api.open_assignment(self.session, assignment=self.place.key)


class VersionPage(FilesPage):
    """One of the student's own hand-ins, as the class holds it; `place.item` is the version."""

    async def open_files(self) -> StoredFiles:
        """Open the sealed version, and show the note that went with it."""
        work = await submit_api.open_version(self.session, version=self.place.item)
        self.note.setText(_("Your note: {note}").format(note=work.note))
        self.note.setVisible(bool(work.note))
        return work


class ReturnedPage(FilesPage):
    """The student's work as it came back with a grade; `place.item` opens it."""

    async def open_files(self) -> StoredFiles:
        """The files, with what was written on them."""
        sealed: StoredFiles = await self.place.item()
        return sealed


class FileChooser(DropDown):
    """A list of files, hidden where there is no choice. `chosen(WorkFile)` follows the person's."""

    chosen = Signal(object)

    def __init__(self, object_name: str) -> None:
        super().__init__(object_name, _("File"))
        self.setSizeAdjustPolicy(DropDown.SizeAdjustPolicy.AdjustToMinimumContentsLengthWithIcon)
        self.setMinimumContentsLength(12)
        self.activated.connect(lambda number: self.chosen.emit(self.itemData(number)))
        self.hide()

    def show_files(self, files: Sequence[WorkFile], current: WorkFile | None = None) -> None:
        """List the files, generated ones last, and select `current` or else `first_of` them."""
        self.clear()
        generated = generated_files(file.name for file in files)
        ordered = sorted(files, key=lambda file: file.name in generated)
        for file in ordered:
            kind = f"  ·  {_(generated[file.name].value)}" if file.name in generated else ""
            self.addItem(f"{file.name}  ·  {size_text(file.size)}{kind}", file)
        self.setVisible(len(files) > 1)
        if files:
            self.setCurrentIndex(ordered.index(current or first_of(files)))


def first_of(files: Sequence[WorkFile], asked: Sequence[AskedFile] = ()) -> WorkFile:
    """Pick the file to show first: intact, not generated and required, if possible. `files` is not empty."""
    generated = generated_files(file.name for file in files)
    return min(
        files,
        key=lambda file: (
            file.damaged or not file.size or bool(name_problem(file.name)),
            file.name in generated,
            not is_asked(asked, file.name),
            reading_rank(file.name),
        ),
    )
