"""The Pages tab: thumbnails, a preview and the class list, for arranging and assigning pages."""

import asyncio
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from functools import partial

from PySide6.QtCore import Qt
from PySide6.QtGui import QAction, QKeyEvent, QKeySequence
from PySide6.QtWidgets import QPushButton, QWidget

from lms_desktop.assessment.paper.readings import PageProblem
from lms_desktop.client.paper import arranging
from lms_desktop.client.paper.pile import PilePage
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.paper.placements import UNASSIGNED, PageState
from lms_desktop.views.paper.dialogs import SplitPagesDialog
from lms_desktop.views.paper.editor import PileEditor
from lms_desktop.views.paper.images import ScanImages
from lms_desktop.views.paper.page_grid import PageGrid
from lms_desktop.views.paper.page_groups import PageGroup, PageTile, group_pages, student_names
from lms_desktop.views.paper.preview import ScanPreview
from lms_desktop.views.paper.student_picker import StudentChoice, StudentPicker
from lms_desktop.views.widgets.common import button, icon_button, make_splitter, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import ConfirmPrompt, confirm
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.notifications import Notifier
from lms_desktop.views.widgets.screen_reader import announce

_WITHOUT_CODES = (PageProblem.NO_CODE, PageProblem.BLANK)
MAX_OTHER_PREVIEWS = 3


class PagesTab(QWidget):
    """The tab on which staff rotate, reorder, split and assign scanned pages.

    Every command has a button and an entry in the grid's context menu. Frequent ones also have a shortcut.
    """

    def __init__(
        self, messages: Notifier, editor: PileEditor, images: ScanImages, thumbnails: ScanImages
    ) -> None:
        super().__init__()
        self._messages = messages
        self._editor = editor
        self._images = images
        self.grid = PageGrid(thumbnails)
        self.preview = ScanPreview("scripts.preview", images, thumbnails)
        self.other_previews = [
            ScanPreview(f"scripts.other_preview_{number}", images, thumbnails)
            for number in range(MAX_OTHER_PREVIEWS)
        ]
        self.picker = StudentPicker()
        self._commands: dict[str, tuple[QAction, QPushButton]] = {}
        for name, text, keys, icon_name, run in (
            ("rotate", _("Rotate"), "Ctrl+R", "turn", self._rotate),
            ("earlier", _("Move earlier"), "Alt+Up", "chevron-left", partial(self._move, -1)),
            ("later", _("Move later"), "Alt+Down", "chevron-right", partial(self._move, 1)),
            ("split", _("Split ..."), "Ctrl+E", "", self._split_selection),
            ("start", _("Start a script here"), "Ctrl+N", "", self._start_script),
            ("join", _("Join with previous"), "Ctrl+J", "", self._join),
            ("unassign", _("Unassign"), "", "", self._unassign),
            ("discard", _("Discard pages"), "Del", "", self._discard),
            ("restore", _("Restore"), "", "", self._restore),
            ("delete", _("Delete permanently ..."), "", "", self._ask_to_delete),
        ):
            self._add_command(name, text, keys, icon_name, run)
        buttons = (control for _action, control in self._commands.values())
        self._tools = wrap_layout(FlowLayout(*buttons, align_left=True, gap=4))
        panes = (self.grid, wrap_layout(vbox(self.preview, *self.other_previews, gap=4)), self.picker)
        body = make_splitter("scripts.panes", _("Pages"), *panes, sizes=(530, 540, 220), gap=12)
        self.setLayout(vbox(self._tools, body, margins=(0, 8, 0, 0), stretch=1))
        self.grid.selection_moved.connect(self._show_selection)
        self.grid.typed.connect(self._start_typing)
        self.picker.chosen.connect(self._assign)
        self.picker.dismissed.connect(self.grid.setFocus)
        self.picker.stepped.connect(self._step_to_script)
        self.picker.browsed.connect(self._browse)

    def _add_command(self, name: str, text: str, keys: str, icon_name: str, run: Callable[[], None]) -> None:
        action = QAction(text, self)
        action.setShortcut(QKeySequence(keys))
        action.setShortcutContext(Qt.ShortcutContext.WidgetWithChildrenShortcut)
        action.triggered.connect(lambda: run())
        self.addAction(action)
        self.grid.addAction(action)
        if icon_name:
            control = icon_button(icon_name, f"scripts.{name}", text, action.trigger)
        else:
            control = button(text, f"scripts.{name}", kind="quiet", on_click=action.trigger)
        if keys:
            control.setToolTip(
                f"{text} ({action.shortcut().toString(QKeySequence.SequenceFormat.NativeText)})"
            )
        self._commands[name] = action, control

    def show_pile(self) -> None:
        """Show the scanned pages as the `PileEditor` last loaded them."""
        review = self._editor.review
        students = review.pile.students
        self._tools.setVisible(review.can_sort)
        self.picker.setVisible(review.can_sort)
        self.picker.set_choices(
            [
                StudentChoice(student, name, bool(students[student].pages))
                for student, name in student_names(review).items()
            ]
        )
        self.grid.set_groups(group_pages(review))
        self._show_selection()

    def start_assigning(self, pages: Sequence[int]) -> None:
        """Select these pages, and focus the field in which the user types their student's name."""
        self.grid.select_pages(pages)
        self.picker.start_typing()

    def split_unsplit_pages(self) -> None:
        """Ask how to split the pages that have not been split yet."""
        pages = [page.id for page in self._editor.review.unsplit_pages]
        scope = ngettext("{n} page is not split yet.", "{n} pages are not split yet.", len(pages))
        self._ask_to_split(pages, scope.format(n=len(pages)))

    # The selection

    @property
    def _selected(self) -> list[int]:
        """The selected pages that can be changed."""
        if not self.grid.groups or not self._editor.review.can_sort:
            return []
        return [page for page in self.grid.selected if page in self._editor.review.pile.pages]

    @property
    def _selected_group(self) -> PageGroup | None:
        """The group that has all the selected pages, if there is one."""
        group = self.grid.current_group
        return group if group and self._selected and set(self._selected) <= set(group.page_ids) else None

    @property
    def _pages_to_assign(self) -> list[int]:
        """Return the IDs of the pages to assign to a student, which are normally the selected pages.

        A single page of an unassigned script stands for the whole script, because usually only the first page
        has a name on it.
        """
        group = self._selected_group
        return group.page_ids if group and group.is_stack and len(self._selected) == 1 else self._selected

    def _pile_pages(self, pages: Collection[int]) -> list[PilePage]:
        return [self._editor.review.pile.pages[page] for page in pages]

    def _show_selection(self) -> None:
        tile = self.grid.current_tile
        group = self.grid.current_group
        if tile is None or group is None:
            self.preview.show_page(None, _("No pages yet"))
        else:
            if following := self._next_stack(self.grid.selected):
                self._images.request(following.tiles[0].image)
            self.preview.show_page(tile, "  ·  ".join((group.title, tile.caption, group.status)))
        self._show_other_pages()
        self.picker.set_page_count(len(self._pages_to_assign))
        enabled = self._available_commands() if self._selected else {}
        for name, (action, control) in self._commands.items():
            action.setEnabled(enabled.get(name, False))
            control.setEnabled(enabled.get(name, False))

    def _show_other_pages(self) -> None:
        """Preview a photocopy's other pages too, because only the writing shows whose they are."""
        tile = self.grid.current_tile
        group = self.grid.current_group
        others: tuple[PageTile, ...] = ()
        if tile and group and group.is_stack and tile.id in self._editor.review.pile.photocopies:
            position = group.page_ids.index(tile.id)
            others = group.tiles[position + 1 :] + group.tiles[:position]
        for index, preview in enumerate(self.other_previews):
            other = others[index] if index < len(others) else None
            preview.setVisible(other is not None)
            preview.show_page(other, other.caption if other else "")

    def _available_commands(self) -> dict[str, bool]:
        pages = self._pile_pages(self._selected)
        discarded = {page.id for page in self._editor.review.pile.discarded}
        group = self._selected_group
        script = group.page_ids if group and group.is_script else []
        has_earlier = bool(script) and pages[0].id != script[0]
        return {
            "rotate": True,
            "earlier": has_earlier,
            "later": bool(script) and pages[-1].id != script[-1],
            "split": len(self._pages_to_split()) > 1,
            "start": has_earlier,
            "join": bool(self._script_to_join()),
            "unassign": any(page.placement.student != UNASSIGNED for page in pages),
            "discard": not discarded.issuperset(self._selected),
            "restore": not discarded.isdisjoint(self._selected),
            "delete": discarded.issuperset(self._selected),
        }

    def _next_stack(self, pages: Collection[int]) -> PageGroup | None:
        """Return the first unassigned script after these pages, continuing from the top."""
        busy = {*pages, *self._editor.waiting}
        groups = self.grid.groups
        start = next((at for at, group in enumerate(groups) if group is self.grid.current_group), 0)
        stacks = (group for group in (*groups[start:], *groups[:start]) if group.is_stack)
        return next((group for group in stacks if busy.isdisjoint(group.page_ids)), None)

    def _select_script(self, group: PageGroup) -> None:
        self.grid.select_pages(group.page_ids)
        announce(self, f"{group.title}, {group.tiles[0].source}")

    def _step_to_script(self, step: int) -> None:
        groups = self.grid.groups
        if self.grid.current_group is not None:
            at = groups.index(self.grid.current_group) + step
            self._select_script(groups[min(max(at, 0), len(groups) - 1)])

    def _browse(self, event: QKeyEvent) -> None:
        self.grid.setFocus()
        self.grid.keyPressEvent(event)

    def _start_typing(self, text: str) -> None:
        if self._selected:
            self.picker.start_typing(text)

    # Commands

    def _assign(self, choice: StudentChoice) -> None:
        pages = self._pages_to_assign
        pile = self._editor.review.pile
        copy = pile.pages[pages[0]].copy
        change = partial(arranging.assign_pages, pages=pages, student=choice.student)
        edited = pages
        if copy is not None and {page.id for page in pile.copy_pages(copy)} == set(pages):
            change = partial(arranging.give_copy, copy=copy, student=choice.student)
            edited = [page.id for page in pile.pages.values() if page.copy == copy]
        was_unassigned = pile.pages[pages[0]].placement.student == UNASSIGNED
        message = _("Added to the pages of {name}") if choice.has_pages else _("Assigned to {name}")
        self._editor.edit_pages(edited, change, message.format(name=choice.name))
        following = self._next_stack(pages) if was_unassigned else None
        if following is None:
            self.grid.select_pages(pages)
            self.grid.setFocus()
        else:
            self._select_script(following)
            self.picker.start_typing()

    def _rotate(self) -> None:
        pages = self._selected
        self._editor.edit_pages(pages, partial(arranging.rotate_pages, pages=pages, quarter_turns=1))
        announce(self, _("Rotated"))

    def _move(self, step: int) -> None:
        group = self._selected_group
        assert group is not None
        change = partial(arranging.shift_pages, script=group.page_ids, pages=self._selected, step=step)
        self._editor.edit_pages(group.page_ids, change)
        announce(self, _("Moved"))

    def _pages_to_split(self) -> list[int]:
        """Return the IDs of the pages that the Split command divides into scripts.

        These are the selected pages if there are several, unless they are exactly one unassigned script.
        Otherwise they are the unassigned pages without QR codes, from the first selected page onwards.
        """
        if len(self._selected) > 1 and not self._is_whole_stack_selected():
            return self._selected
        review = self._editor.review
        unassigned = (page for stack in review.pile.stacks for page in stack)
        pages = [page.id for page in unassigned if page.scan.reading.problem in _WITHOUT_CODES]
        first = self._selected[0]
        return pages[pages.index(first) :] if first in pages else []

    def _is_whole_stack_selected(self) -> bool:
        group = self._selected_group
        return group is not None and group.is_stack and group.page_ids == self._selected

    def _split_selection(self) -> None:
        pages = self._pages_to_split()
        count = len(pages)
        if pages == self._selected:
            scope = ngettext("{n} page is selected.", "{n} pages are selected.", count)
        else:
            scope = ngettext(
                "There is {n} unassigned page from the selected one on.",
                "There are {n} unassigned pages from the selected one on.",
                count,
            )
        self._ask_to_split(pages, scope.format(n=count))

    def _ask_to_split(self, pages: Sequence[int], scope: str) -> None:
        sizes = Counter(len(group.tiles) for group in self.grid.groups if group.is_script)
        class_size = max(len(self._editor.review.expected), 1)
        suggestion = max(sizes, key=sizes.__getitem__, default=round(len(pages) / class_size))
        dialog = SplitPagesDialog(self, self._messages, scope, len(pages), suggestion)
        dialog.on_submit = lambda: self._split(pages, dialog.count.value())
        dialog.accepted.connect(lambda: self.start_assigning(pages[: dialog.count.value()]))
        dialog.open()

    async def _split(self, pages: Sequence[int], count: int) -> None:
        """Split pages into scripts of `count` pages each.

        This waits for the change to finish, because the user next assigns the resulting scripts.
        """
        change = partial(arranging.split_pages, pages=pages, pages_per_student=count)
        await asyncio.shield(self._editor.edit_pages(pages, change))

    def _start_script(self) -> None:
        group = self._selected_group
        assert group is not None
        pages = group.page_ids[group.page_ids.index(self._selected[0]) :]
        self._editor.edit_pages(pages, partial(arranging.unassign_pages, pages=pages), _("Script split"))
        self.grid.select_pages(pages)

    def _script_to_join(self) -> list[int]:
        """The script that was scanned just before the selected pages, unless they are already in it."""
        first = self._editor.review.pile.pages[self._selected[0]]
        script = [page.id for page in self._editor.review.script_before(first)]
        return script if set(script).isdisjoint(self._selected) else []

    def _join(self) -> None:
        """Append the selected pages to the script that was scanned just before them.

        If the selection is a whole unassigned script whose first page has no printed code, only that page
        is moved, because the following pages may belong to another student.
        """
        pages = self._selected
        if self._is_whole_stack_selected() and self._pile_pages(pages)[0].copy is None:
            pages = pages[:1]
        script = self._script_to_join()
        owner = self._editor.review.pile.pages[script[0]].placement.student
        if owner == UNASSIGNED:
            joined = [*script, *pages]
            self._editor.edit_pages(
                joined, partial(arranging.unassign_pages, pages=joined), _("Pages joined")
            )
        else:
            message = _("Added to the pages of {name}").format(name=student_names(self._editor.review)[owner])
            self._editor.edit_pages(
                pages, partial(arranging.assign_pages, pages=pages, student=owner), message
            )
        self._select_after(pages)

    def _unassign(self) -> None:
        pages = self._selected
        self._editor.edit_pages(pages, partial(arranging.unassign_pages, pages=pages), _("Pages unassigned"))

    def _discard(self) -> None:
        pages = self._selected
        self._editor.discard(pages)
        self._select_after(pages)

    def _restore(self) -> None:
        pages = self._selected
        self._editor.edit_pages(pages, partial(arranging.restore_pages, pages=pages), _("Pages restored"))

    def _ask_to_delete(self) -> None:
        pages = self._selected
        count = len(pages)
        title = ngettext("Delete {n} page permanently?", "Delete {n} pages permanently?", count)
        text = _(
            "The scans stay in Removed items for at least 30 days. Then they are erased from every "
            "computer, but not from backups."
        )
        review = self._editor.review
        placements = [page.placement for page in self._pile_pages(pages)]
        if any(each.state is PageState.REPLACED and each.student in review.released for each in placements):
            warning = _("A student who still sees one of them loses their script until you release it again.")
            text = f"{text} {warning}"
        prompt = ConfirmPrompt(title.format(n=count), text, _("&Delete"), danger=True)
        confirm(self, "delete_pages", prompt, self._messages, partial(self._editor.delete, pages))

    def _select_after(self, pages: Sequence[int]) -> None:
        """Select the page after `pages`, so that the cursor does not follow them when they are moved."""
        shown = [page for group in self.grid.groups for page in group.page_ids]
        following = shown[shown.index(pages[-1]) + 1 :]
        self.grid.select_pages(following[:1] or pages)
