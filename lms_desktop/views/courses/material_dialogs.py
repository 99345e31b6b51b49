"""The forms of materials: files that are added, changed or replaced, links, sections, and pages."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace as with_values
from functools import partial
from pathlib import Path

import msgspec
from msgspec.structs import replace
from PySide6.QtCore import QTimer, Signal
from PySide6.QtGui import QTextCursor
from PySide6.QtWidgets import QCheckBox, QLineEdit, QProgressBar, QWidget

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import drafts as drafts_api
from lms_desktop.client.courses import materials as api
from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.courses.solutions import assignment_titles
from lms_desktop.client.errors import BadFile, BadInput
from lms_desktop.client.files.file_names import in_short
from lms_desktop.client.files.preflight import SKIPPED_FOLDERS, recheck, renamed
from lms_desktop.school import limits
from lms_desktop.school.materials import Material, MaterialRow, Solutions
from lms_desktop.school.sections import SectionRow
from lms_desktop.translation import N_, _, ngettext
from lms_desktop.views.courses.parts import FilesField, FormDialog, taken_back
from lms_desktop.views.courses.publishing import PublishDialog, release_warning
from lms_desktop.views.reading.decoded import RichText
from lms_desktop.views.reading.document import open_file
from lms_desktop.views.reading.rich_view import RichView
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import field, line_edit, open_folder, text_edit
from lms_desktop.views.widgets.fields import DropDown, DropZone
from lms_desktop.views.widgets.formats import size_text
from lms_desktop.views.widgets.messages import explain
from lms_desktop.views.widgets.widgets import (
    boxed,
    button,
    clear,
    column,
    icon_button,
    label,
    named,
    row,
    split,
)

REFUSED_SHOWN = 3
SIZE_WIDTH = 100
LARGE_BYTES = 20_000_000
"""From here on the form says that every computer keeps what is published."""
ANY_FILE = N_("All files (*)")
PREVIEW_MS = 300  # after the last key
HEIGHT = 340  # of the page and its source, in pixels


class MaterialFilesDialog(PublishDialog):
    """Publish files and folders, each as a material of its own."""

    WIDTH = 620
    draft_changed = Signal()

    def __init__(
        self, parent: QWidget, context: Context, course: int, before: int | None, then: Callable[[], None]
    ) -> None:
        super().__init__(parent, context, "material_dialog", _("Add files"), (course, None), then)
        self._before = before
        self._found: list[api.NewMaterial] = []
        self._titles: list[QLineEdit] = []
        drop = DropZone("material_dialog.file", _("Drop files or folders here"), files=ANY_FILE, many=True)
        drop.dropped.connect(lambda path: self.take((path,)))
        drop.several.connect(self.take)
        folder = button(
            _("Choose a f&older ..."), "material_dialog.folder", symbol="archive", on_click=self._ask_folder
        )
        self._rows = column(gap=6)
        self._list = boxed(self._rows)
        self._list.hide()
        self._note = label("", "small", wrap=True)
        self._note.hide()
        self._bar = QProgressBar()
        self._bar.setTextVisible(False)
        self._bar.setAccessibleName(_("Upload"))
        self._bar.hide()
        how = label(_("Each file becomes a material, and a folder one with all that is in it."), "small")
        self.solutions = SolutionsField(self, course, None)
        self.add(drop, row(folder, how, None), self._list, self._note, self._bar, self.solutions)
        self.main.setEnabled(False)
        KeptForm(self, context, self.typed_as)

    def draft_text(self) -> str:
        """Return the chosen files and their titles as JSON."""
        return msgspec.json.encode(self._chosen()).decode()

    def restore_draft(self, text: str) -> None:
        """List the files from `draft_text`, and check them again: they may have changed since."""
        self._found = msgspec.json.decode(text, type=list[api.NewMaterial])
        self._show()
        self.tasks.start(self._recheck(), busy=self.main, on_error=self.show_problem)

    async def _recheck(self) -> None:
        current = {}
        for material in tuple(self._found):
            current[material.files] = await recheck(material.files)
        self._found = [
            with_values(material, files=current.get(material.files, material.files))
            for material in self._chosen()
        ]
        self._show()

    def _ask_folder(self) -> None:
        open_folder(self, _("Choose a folder"), lambda path: self.take((path,)))

    def take(self, paths: Sequence[Path]) -> None:
        """Look at files and folders, and add them to the list."""
        self.problem.say(_("The files are checked ..."), "accent")
        self.tasks.start(self._look(paths), key="look", on_error=self.show_problem)

    async def _look(self, paths: Sequence[Path]) -> None:
        found, refused = await api.look_at(paths)
        first = len(self._found)
        self._found = [*self._chosen(), *found]
        self.problem.say(_refused(refused), "warning" if self._found else "danger")
        self._show()
        if found:
            self._titles[first].setFocus()

    def _chosen(self) -> list[api.NewMaterial]:
        """What is in the list, with the titles as they are now."""
        return [
            with_values(each, title=title.text())
            for each, title in zip(self._found, self._titles, strict=True)
        ]

    def _show(self) -> None:
        """One line for each that is to be published: its title, its size, and a way to leave it out."""
        clear(self._rows)
        self._titles = []
        for number, each in enumerate(self._found, 1):
            count, size = sum(not file.is_folder for file in each.files), size_text(each.size)
            name = each.files[0].file.name if count == 1 else each.title
            title = _("Title of {name}").format(name=name)
            self._titles.append(line_edit(f"material_dialog.title.{number}", title, each.title, limits.TITLE))
            self._titles[-1].textChanged.connect(self.draft_changed)
            if count > 1:
                size = ngettext("{n} file, {size}", "{n} files, {size}", count).format(n=count, size=size)
            away = icon_button(
                "close",
                f"material_dialog.remove.{number}",
                _("Leave out {name}").format(name=name),
                partial(self._leave_out, number - 1),
            )
            told = label(size, "small")
            told.setMinimumWidth(SIZE_WIDTH)
            self._rows.addLayout(row(self._titles[-1], told, away, stretch=0))
            self.setTabOrder(away, self.solutions.of)
            self.setTabOrder(self.solutions.of, self.solutions.opened)
        self._list.setVisible(bool(self._found))
        self.main.setEnabled(bool(self._found))
        files = [file for each in self._found for file in each.files]
        notes = [renamed(files), *(f"{file.file.name}: {file.warning}" for file in files if file.warning)]
        if any(len(each.files) > 1 for each in self._found):
            notes.append(_(SKIPPED_FOLDERS))
        together = sum(each.size for each in self._found)
        if together > LARGE_BYTES:
            copies = _("Together {size}. Every computer of the school keeps a copy.")
            notes.append(copies.format(size=size_text(together)))
        self._note.setText("\n".join(filter(None, notes)))
        self._note.setVisible(bool(self._note.text()))
        self.draft_changed.emit()
        self.fit()

    def _leave_out(self, at: int) -> None:
        self._found = self._chosen()
        del self._found[at]
        self._show()

    def _progress(self, done: int, total: int) -> None:
        self._bar.show()
        self._bar.setRange(0, max(total // 1000, 1))
        self._bar.setValue(done // 1000)

    async def send(self) -> None:
        """Hand the files over and publish them."""
        for title in self._titles:
            self.need(title, _("a title"))
        session, chosen = self.session, self._chosen()
        if self.keeps:
            for each in chosen:
                content = Material(each.title, solutions=self.solutions.value)
                await self.hand_over(content, each.files, self._progress)
            return
        numbers, batch = await api.publish(
            session, course=self.course, materials=chosen, before=self._before, on_progress=self._progress
        )
        if batch.refused:
            name, why = batch.refused[0]
            raise BadInput(why, where=name)
        titles = in_short([each.title for each in chosen])

        async def take_back() -> None:
            for number in numbers:
                content = (await courses_api.material_row(session, number)).content
                await drafts_api.take_back(session, course=self.course, thing=number, content=content)

        self.published(titles, take_back, taken_back(titles))


class ChangeFilesDialog(PublishDialog):
    """Give a material, or a draft of one, another title or other files."""

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        course: int,
        old: MaterialRow | Draft[Material],
        then: Callable[[], None],
    ) -> None:
        title = _("Change the material")
        super().__init__(parent, context, "material_dialog", title, (course, old), then)
        self._old = old
        self.title = line_edit("material_dialog.title", _("Title"), old.content.title, limits.TITLE)
        self.files = FilesField("material_dialog.file", _("Files of the material"), old.content.files)
        hint = _("Other files replace these for everyone. The old ones stay among its versions.")
        self.solutions = SolutionsField(self, course, old.content.solutions)
        self.add(field(_("&Title"), self.title), field(_("Files"), self.files, hint), self.solutions)
        KeptForm(self, context, self.typed_as)

    async def send(self) -> None:
        """Hand other files over, if there are any, and change the material."""
        old, title = self._old, self.need(self.title, _("a title"))
        if not (self.files.kept or self.files.paths):
            raise BadInput(_("Choose files first."))
        solutions = self.solutions.value
        content = replace(old.content, title=title, files=self.files.kept, solutions=solutions)
        await publish_or_change(self, old, content, self.files.paths)


class LinkDialog(PublishDialog):
    """Publish a link to a page elsewhere, or change one or a draft."""

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        course: int,
        old: MaterialRow | Draft[Material] | None,
        then: Callable[[], None],
    ) -> None:
        title = _("Change the link") if old else _("Add a link")
        super().__init__(parent, context, "link_dialog", title, (course, old), then)
        self._old = old
        was = old.content if old else Material("")
        self.link = line_edit("link_dialog.link", _("Address"), was.link, limits.LINK)
        self.link.setPlaceholderText("https://scratch.mit.edu")
        self.title = line_edit("link_dialog.title", _("Title"), was.title, limits.TITLE)
        hint = _("It opens in the browser of the computer, after the student has seen where it leads.")
        self.solutions = SolutionsField(self, course, was.solutions)
        self.add(field(_("&Address"), self.link, hint), field(_("&Title"), self.title), self.solutions)
        KeptForm(self, context, self.typed_as)

    async def send(self) -> None:
        """Publish or change it."""
        link = self.need(self.link, _("an address"))
        if "://" not in link:
            link = f"https://{link}"
        content = Material(self.need(self.title, _("a title")), link=link, solutions=self.solutions.value)
        await publish_or_change(self, self._old, content)


class SectionDialog(FormDialog):
    """Begin a section, or rename one."""

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        course: int,
        old: SectionRow | None,
        then: Callable[[], None],
    ) -> None:
        title, main = (_("Rename the section"), _("&Save")) if old else (_("New section"), _("&Add it"))
        super().__init__(parent, context, "section_dialog", title, main, then)
        self._course = course
        self._old = old
        self.title = line_edit(
            "section_dialog.title", _("Title"), old.content.title if old else "", limits.TITLE
        )
        self.title.setPlaceholderText(_("Week 1"))
        hint = "" if old else _("It comes below the others. Then drag materials into it.")
        self.add(field(_("&Title"), self.title, hint))
        KeptForm(self, context, str(old.section if old else course))

    async def send(self) -> None:
        """Begin or rename it."""
        title = self.need(self.title, _("a title"))
        if self._old is None:
            await api.begin_section(self.session, course=self._course, title=title)
        else:
            await api.rename_section(self.session, section=self._old, title=title)


async def publish_or_change(
    dialog: PublishDialog,
    old: MaterialRow | Draft[Material] | None,
    content: Material,
    paths: Sequence[Path] = (),
) -> None:
    """Send what a form about one material holds; `paths` are other files for it."""
    if isinstance(old, MaterialRow):
        await courses_api.edit_material(
            dialog.session, material=old.material, replaces=old.revision, content=content, paths=paths
        )
        if dialog.release_warning:
            dialog.messages.warning(
                _("“{title}” is a draft: students do not see it").format(title=content.title),
                hint=_("The published version is archived. Students may already have read it."),
            )
    else:
        await dialog.hand_over(content, await drafts_api.checked(paths))


def _refused(refused: Sequence[BadFile]) -> str:
    """What is said of files that cannot be used."""
    told = [explain(each) for each in refused[:REFUSED_SHOWN]]
    sentences = [f"{each.text} {each.hint}".strip() for each in told]
    more = len(refused) - len(told)
    if more:
        sentences.append(
            ngettext("{n} more file cannot be used.", "{n} more files cannot be used.", more).format(n=more)
        )
    return "\n".join(sentences)


class PageDialog(PublishDialog):
    """Write a page for everyone in the course, or change one or a draft."""

    WIDTH = 1040

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        course: int,
        old: MaterialRow | Draft[Material] | None,
        then: Callable[[], None],
    ) -> None:
        title = _("Change the page") if old else _("Write a page")
        super().__init__(parent, context, "page_dialog", title, (course, old), then)
        self._old = old
        was = old.content if old else Material("")
        self.title = line_edit("page_dialog.title", _("Title"), was.title, limits.TITLE)
        self.text = text_edit("page_dialog.text", _("Text of the page"), was.text, 0)
        self.text.setPlaceholderText(_("Write here. The buttons above make headings, lists and links."))
        self.preview = RichView("page_dialog.preview", RichText(()))
        self.preview.setAccessibleName(_("What the students see"))
        marks = (
            (_("&Heading"), "heading", lambda: self._begin("## ")),
            (_("&Bold"), "bold", lambda: self._around("**", "**")),
            (_("&List"), "list", lambda: self._begin("- ")),
            (_("Lin&k"), "link", lambda: self._around("[", "](https://)")),
            (_("&Code"), "code", lambda: self._around("`", "`")),
        )
        tools = row(*(button(text, f"page_dialog.{name}", on_click=act) for text, name, act in marks), None)
        seen = label(_("What the students see"), "muted")
        sides = split(
            "page_dialog.sides",
            _("The page"),
            boxed(column(tools, self.text, gap=6, stretch=1)),
            boxed(column(seen, self.preview, gap=6, stretch=1)),
            sizes=[500, 500],
            gap=12,
        )
        sides.setMinimumHeight(HEIGHT)
        self.solutions = SolutionsField(self, course, was.solutions)
        self.add(field(_("&Title"), self.title), sides, self.solutions)
        self._late = QTimer(self, singleShot=True, interval=PREVIEW_MS)
        self._late.timeout.connect(lambda: self.tasks.start(self._show(), key="preview"))
        self.text.textChanged.connect(self._late.start)
        self.tasks.start(self._show(), key="preview")
        KeptForm(self, context, self.typed_as)

    async def _show(self) -> None:
        document, shown = await open_file(self.text.toPlainText().encode(), "page.md")
        document.close()
        self.preview.renew(shown.content if isinstance(shown.content, RichText) else RichText(()))

    def _around(self, before: str, after: str) -> None:
        """Put marks around what is selected; the cursor stays between them."""
        cursor = self.text.textCursor()
        selected = cursor.selectedText()
        cursor.insertText(f"{before}{selected}{after}")
        back = len(after) if not selected else 1 if after.endswith(")") else 0
        cursor.movePosition(QTextCursor.MoveOperation.Left, QTextCursor.MoveMode.MoveAnchor, back)
        self.text.setTextCursor(cursor)
        self.text.setFocus()

    def _begin(self, mark: str) -> None:
        """Put a mark before each line that is selected, or the one with the cursor."""
        cursor = self.text.textCursor()
        first, last = sorted((cursor.anchor(), cursor.position()))
        document = self.text.document()
        block, end = document.findBlock(first), document.findBlock(last)
        cursor.beginEditBlock()
        while block.isValid() and block.blockNumber() <= end.blockNumber():
            QTextCursor(block).insertText(mark)
            block = block.next()
        cursor.endEditBlock()
        self.text.setFocus()

    async def send(self) -> None:
        """Publish or change the page."""
        title, text = self.need(self.title, _("a title")), self.text.toPlainText().strip()
        if not text:
            self.text.setFocus()
            raise BadInput(_("Write something first."))
        await publish_or_change(self, self._old, Material(title, text=text, solutions=self.solutions.value))


class SolutionsField(QWidget):
    """Says of which assignment of the course a material has the solutions, and whether the tutor may quote
    them already."""

    draft_changed = Signal()

    def __init__(self, dialog: PublishDialog, course: int, was: Solutions | None) -> None:
        super().__init__()
        name = dialog.objectName()
        self.setObjectName(f"{name}.solutions_field")
        self._dialog = dialog
        self._course = course
        self._was = was
        self._deadlines: dict[int, int] = {}
        self.of = DropDown(f"{name}.solutions", _("Solutions of an assignment"))
        self.of.addItem(_("None"), None)
        self.opened = named(
            QCheckBox(_("The tutor may &quote them now")),
            f"{name}.opened",
            _("The tutor may quote these solutions now"),
        )
        self._select(was)
        self._why = label(
            _("Students and the tutor cannot read solutions until you release them."), "small", wrap=True
        )
        self.setLayout(column(field(_("Sol&utions of"), self.of), self.opened, self._why, gap=6))
        self.of.currentIndexChanged.connect(lambda _: self._show())
        self.of.currentIndexChanged.connect(self.draft_changed)
        self.opened.toggled.connect(self.draft_changed)
        self._show()
        dialog.tasks.start(self._load(), on_error=dialog.show_problem)

    @property
    def value(self) -> Solutions | None:
        """What is chosen."""
        assignment = self.of.currentData()
        return None if assignment is None else Solutions(assignment, self.opened.isChecked())

    def draft_text(self) -> str:
        """Return the choice as JSON. It holds the assignment's ID, because titles change and repeat."""
        return msgspec.json.encode(self.value).decode()

    def restore_draft(self, text: str) -> None:
        """Apply the choice from `draft_text` at once, even if the assignments have not been loaded."""
        self._select(msgspec.json.decode(text, type=Solutions | None))

    def _select(self, solutions: Solutions | None) -> None:
        if solutions is not None and self.of.findData(solutions.assignment) < 0:
            self.of.addItem(_("Assignment"), solutions.assignment)
        self.opened.setChecked(solutions is not None and solutions.opened)
        self.of.setCurrentIndex(0 if solutions is None else self.of.findData(solutions.assignment))

    async def _load(self) -> None:
        course = await courses_api.course_page(self._dialog.session, course=self._course)
        titles = assignment_titles(course.assignments, course.drafts)
        for solutions in filter(None, (self._was, self.value)):
            titles.setdefault(solutions.assignment, _("A removed assignment"))
        self._deadlines = course.last_deadlines
        self.of.renew((title, number) for number, title in titles.items())
        self._show()

    def _show(self) -> None:
        dialog, value, was = self._dialog, self.value, self._was
        is_released = bool(value and was and dialog.draft is None and value.assignment == was.assignment)
        warning = ""
        if value is not None and not is_released:
            warning = release_warning(self._deadlines.get(value.assignment), dialog.context.zone)
        dialog.withhold(warning)
        self.opened.setVisible(is_released)
        self._why.setVisible(bool(warning))
        self._dialog.fit_shown()
