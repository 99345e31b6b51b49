"""Handing in: choose files, look at them, submit, watch them being accepted, or take them back."""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Callable, Coroutine, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from PySide6.QtCore import Qt, Signal
from PySide6.QtWidgets import QMenu, QPlainTextEdit, QWidget

from lms_desktop import files
from lms_desktop.client.courses.asked import hint, in_words, is_asked, is_blank
from lms_desktop.client.errors import BadFile, ClientError, DocumentFailed
from lms_desktop.client.files import making
from lms_desktop.client.files.file_names import in_short
from lms_desktop.client.files.generated import generated_files
from lms_desktop.client.files.placement import Placement
from lms_desktop.client.files.preflight import Preflight, renamed
from lms_desktop.client.files.scanning import Excluded
from lms_desktop.client.work import private, unsubmitted, working_copies
from lms_desktop.client.work import submit as api
from lms_desktop.client.work.assignment import AssignmentDetails, withdraw
from lms_desktop.protocol.local import ItemState, OutboxItem
from lms_desktop.school.assignments import Assignment
from lms_desktop.translation import N_, _, ngettext, whole
from lms_desktop.views.reading.file_view import FileView
from lms_desktop.views.screen.kept import KeptText
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import Dialog, Problem, YesOrNo, confirm, open_files, open_folder
from lms_desktop.views.widgets.fields import DropZone
from lms_desktop.views.widgets.flow import Flow
from lms_desktop.views.widgets.formats import size_text
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.messages import explain
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.tasks import Tasks
from lms_desktop.views.widgets.widgets import (
    Banner,
    Card,
    as_given,
    boxed,
    button,
    clear,
    column,
    label,
    named,
    relabel,
    row,
)
from lms_desktop.views.work.parts import PartsDialog, TextDialog
from lms_desktop.views.work.receipt import ReceiptBox
from lms_desktop.views.work.selection_dialogs import ExcludedDialog, PlacementDialog
from lms_desktop.views.work.waiting import StageProgress, copies_text

FOLLOW_S = 600.0
EDITED_SHOWN = 20
FILES_SHOWN, REFUSED_SHOWN = 5, 3
MADE = "work.pdf"  # such a file is made of typed text, and of several files
PREVIEW_WIDTH, PREVIEW_HEIGHT = 760, 460
AROUND_PREVIEW = 160
"""What the preview needs of a window's height beside the pages."""


class HandIn(Card):
    """The panel beside an assignment; the screen places its `receipt`, and its `submit_bar` outside the
    scrolling area.

    `changed` is called when the assignment should be loaded again.
    """

    selection_shown = Signal(bool)

    def __init__(self, context: Context, tasks: Tasks, assignment: int, changed: Callable[[], None]) -> None:
        super().__init__(gap=12)
        self.context = context
        self.session = context.session
        self.tasks = tasks
        self._assignment = assignment
        self._changed = changed
        self._page: AssignmentDetails | None = None
        self._checked: api.CheckedWork | None = None
        self._following: OutboxItem | None = None
        self._follower: asyncio.Task[None] | None = None
        self._saving = False
        # It was not saved: it goes on at the next sign-in, with the files as they are now.
        self._failed = False
        self._status_refreshed = False
        self._closed = False
        self._unchecked: Sequence[Path] = ()
        self._made: list[Path] = []  # folders with what is only here to be handed in
        self._typed: Path | None = None  # the one that was made of the text typed here
        self._checking: asyncio.Task[None] | None = None
        self.problem = self._problem_banner()
        self.again = button(
            _("Hand in a new &version"), "handin.again", symbol="upload", on_click=self._offer_again
        )
        self.take_back = button(
            _("&Take it back ..."), "handin.withdraw", symbol="history", on_click=self._ask_withdraw
        )
        self._handed_in = boxed(row(self.again, self.take_back, None))
        self._choice = self._choice_box()
        self._checks = column(gap=6)
        self._keep = button(
            "",
            "handin.keep",
            symbol="history",
            on_click=lambda: self._start_check(self._keep_others()),
        )
        self._files = self._files_box()
        self.note = named(QPlainTextEdit(), "handin.note", _("Note to your instructor (optional)"))
        self.note.setPlaceholderText(_("Note to your instructor (optional)"))
        self.note.setTabChangesFocus(True)
        self.note.setMaximumHeight(3 * self.note.fontMetrics().lineSpacing() + 18)
        self._kept_note = KeptText(self.note, context)
        self._kept_note.open(self._note_name)
        self._replaces = label("", "muted", wrap=True)
        self.submit = button(
            _("&Submit"), "handin.submit", kind="primary", symbol="send", on_click=self._submit
        )
        self._reminder = Banner("", "warning", self.submit)
        self.submit_bar = boxed(row(self._reminder, margins=(24, 8, 24, 12)))
        self._look = button(_("&Look at it"), "handin.look", symbol="file", on_click=self._show_file)
        self._other = button(_("Choose &another"), "handin.other", on_click=self.start_over)
        self._review = boxed(
            column(
                self._checks,
                row(self._keep, None),
                self._files,
                self._replaces,
                self.note,
                row(self._other, self._look, None),
                gap=10,
            )
        )
        self.progress = StageProgress()
        self._kept = label("", "muted", wrap=True)
        self.recall = button(
            _("&Take it back ..."), "handin.recall", symbol="history", on_click=self._ask_recall
        )
        self._waits = boxed(row(self.recall, None))
        self.receipt = ReceiptBox(context, tasks)
        self._title = label(_("Hand in"), "section")
        self._parts = (
            self._handed_in,
            self._choice,
            self._review,
            self.progress,
            self._kept,
            self._waits,
        )
        for item in (self._title, self.problem, self._edited_box(), *self._parts):
            self.body.addWidget(item)
        self._show_only()

    def _edited_box(self) -> QWidget:
        opener = button(_("Add a file that you edited"), "handin.edited", symbol="edit")
        self._edited_menu = named(QMenu(opener), "handin.edited.menu", _("Edited files"))
        opener.setMenu(self._edited_menu)
        self._edited = boxed(row(opener, None))
        return self._edited

    def _problem_banner(self) -> Problem:
        problem = Problem(self)
        self._cancel = button(_("Cancel"), "handin.cancel")
        self._cancel.pressed.connect(self._cancel_check)  # any press hides the banner, so no click follows
        problem.layout().addWidget(self._cancel)
        self._cancel.hide()
        return problem

    def _choice_box(self) -> QWidget:
        """Where the work is chosen: dropped, typed, or a folder of it."""
        self.drop = DropZone("handin.drop", _("Drop your work here"), files=N_("All files (*)"), many=True)
        self.drop.dropped.connect(lambda path: self.take((path,)))
        self.drop.several.connect(self.take)
        self._type = button(
            _("&Type or paste text ..."), "handin.text", symbol="text", on_click=self._write_text
        )
        self._asked, self._how = label("", "strong", wrap=True), label("", "small", wrap=True)
        folder = button(
            _("Choose a &folder ..."), "handin.folder", symbol="archive", on_click=self._ask_folder
        )
        previous = button(
            _("Show previous files"),
            "handin.previous",
            kind="link",
            on_click=lambda: self._start_check(self._show_previous()),
        )
        kept = label(_("Your previous files are kept. Add only what is new or has changed."), wrap=True)
        self._previous = boxed(column(kept, row(previous, None), gap=2))
        return boxed(
            column(self._asked, self._how, self._previous, self.drop, row(folder, self._type, None), gap=8)
        )

    def _files_box(self) -> QWidget:
        """The list of what will be handed in, and what can be done with it."""
        self.files: Table[Preflight] = Table(
            "handin.files",
            _("Files to hand in"),
            [
                Column(_("File"), lambda each: each.file.name, strong=True, tip=lambda each: each.file.name),
                Column(
                    _("Size"),
                    lambda each: size_text(each.file.size),
                    80,
                    right=True,
                    key=lambda each: each.file.size,
                ),
            ],
            identity=lambda each: each.file.name,
        )
        self.files.setTextElideMode(Qt.TextElideMode.ElideLeft)
        self.files.picked.connect(lambda _file: self._enable())
        self.files.chosen.connect(lambda _file: self._show_file())
        self._add = button(_("Add &more ..."), "handin.add", symbol="plus", on_click=self._ask_more)
        self._away = button(_("Leave o&ut"), "handin.remove", symbol="close", on_click=self._leave_out)
        self._join = button(_("Add one P&DF of all ..."), "handin.join", symbol="file", on_click=self._make)
        self._excluded = button(
            _("Review excluded files ..."), "handin.excluded", on_click=self._ask_excluded
        )
        self._unkeep = button(_("Remove kept files"), "handin.unkeep", on_click=self._remove_kept)
        return boxed(
            column(
                Flow(self._excluded, self._unkeep), self.files, Flow(self._add, self._away, self._join), gap=8
            )
        )

    def _show_only(self, *widgets: QWidget) -> None:
        focus = self.window().focusWidget()
        if focus is not None and (self.isAncestorOf(focus) or focus is self.submit):
            self.setFocus()  # what is hidden would hand it to the sidebar
        self._title.setVisible(bool(self._title.text()))
        for widget in self._parts:
            widget.setVisible(widget in widgets)
        self.submit_bar.setVisible(self._review in widgets)
        if self._checked is not None and self._checked.identical:
            self._reminder.say(_("The same as your last version: it need not be sent again"), "accent")
        else:
            self._reminder.say(_("Not submitted yet. Press Submit when your files are ready."), "warning")
        self.selection_shown.emit(self._review in widgets)
        self._show_edited()

    def show_page(self, page: AssignmentDetails) -> None:
        """Show where the hand-in stands, unless the person is in the middle of one."""
        if self._page is None:
            self.tasks.start(self._restore(), key="restore", on_error=self._on_bad_file)
        self._page = page
        self.find_edited()
        self._show_asked(page.row.content)
        if page.pending and self._following is None:
            self._follow(page.pending[0])
        if self._saving or self._following is not None:
            return
        self.receipt.show_version(page.standing)
        if self._checked is None and not (self._choice.isVisible() and page.standing is not None):
            self._show_idle(page)

    def _show_asked(self, content: Assignment) -> None:
        """Say what is to be handed in."""
        words = _("Asked for, and nothing else: {files}") if content.only else _("Asked for: {files}")
        self._asked.setText(words.format(files=in_words(content.asked)))
        self._asked.setVisible(bool(content.asked))
        anything = _("Files of any kind, several at once or a folder. They are handed in as they are.")
        self._how.setText(hint(content.asked) if content.asked else anything)
        self._how.setVisible(bool(self._how.text()))
        self._previous.setVisible(self._page is not None and bool(self._page.versions))
        self._type.setVisible(is_asked(content.asked, MADE))

    def _show_idle(self, page: AssignmentDetails) -> None:
        standing = page.standing
        title = _("Hand in") if page.times.standing.excused else _("Not submitted yet")
        self._title.setText(title if standing is None else "")  # the receipt says that it is handed in
        self.again.setVisible(page.times.takes_work)
        self.take_back.setVisible(page.times.may_withdraw)
        if standing is not None and (page.times.takes_work or page.times.may_withdraw):
            self._show_only(self._handed_in)
        elif page.times.takes_work:
            self._show_only(self._choice)
        else:
            self._kept.setText(page.times.rule())
            self._show_only(self._kept)

    # Choosing

    async def _restore(self) -> None:
        """Show the files that were chosen earlier, as they are now."""
        selection = (await unsubmitted.selections(self.session)).get(self._assignment)
        if selection is None or self._checking is not None:
            return
        if selection.files:  # as a check, so that files dropped meanwhile cannot overwrite the selection
            await self._start_check(self._restore_files(selection))
        if selection.unchecked:
            self.take([Path(os.fsdecode(path)) for path in selection.unchecked])
            await self._remember(self._checked)

    async def _restore_files(self, selection: unsubmitted.SelectionDraft) -> None:
        with contextlib.suppress(DocumentFailed):  # the check names the files that are missing
            await asyncio.to_thread(working_copies.restore, self.session)  # sign-in may still be decrypting
        checked = api.CheckedWork(
            selection.files, excluded=selection.unpack_excluded(), folders=selection.folders
        )
        try:
            checked = await api.recheck(self.session, assignment=self._assignment, checked=checked)
            self._end_check()
        except ClientError as error:  # keep the selection: a USB stick may only be unplugged
            self._on_bad_file(error)
        if self._checked is None and self._following is None and not self._saving:
            self._typed = Path(os.fsdecode(selection.typed)) if selection.typed else None
            self.show_checked(checked, restored=True)

    async def _remember(self, checked: api.CheckedWork | None, unchecked: Sequence[Path] = ()) -> None:
        chosen = () if checked is None or checked.identical else checked.files
        if not (chosen or unchecked):
            await unsubmitted.forget(self.session, self._assignment)
        else:
            selection = unsubmitted.SelectionDraft(
                chosen,
                self._latest_version,
                os.fsencode(self._typed or ""),
                tuple(map(os.fsencode, unchecked)),
                unsubmitted.pack_excluded(checked.excluded if checked else ()),
                checked.folders if checked else (),
            )
            await unsubmitted.save(self.session, self._assignment, selection)
        self.context.refresh_status()

    def find_edited(self) -> None:
        """Offer the files that the student has edited in another program."""
        self.tasks.start(self._offer_edited(), key="edited")

    async def _offer_edited(self) -> None:
        edited = await asyncio.to_thread(working_copies.edited, self.session)
        self._edited_menu.clear()
        for file in edited[:EDITED_SHOWN]:
            self._edited_menu.addAction(as_given(file.name), lambda path=file.path: self.take((path,)))
        self._show_edited()

    def _show_edited(self) -> None:
        choosing = not (self._choice.isHidden() and self._review.isHidden())
        self._edited.setVisible(choosing and not self._edited_menu.isEmpty())

    def _offer_again(self) -> None:
        self._title.setText(_("Hand in a new version"))
        self._show_only(self._choice)
        self.drop.choose.setFocus()

    def take(
        self,
        paths: Sequence[Path],
        placements: Mapping[Path, Placement] | None = None,
        include: Sequence[Excluded] = (),
    ) -> None:
        """Add files and folders to those chosen before, or else to the previous version; see `api.check`."""
        self._unchecked = paths
        self._start_check(self._check(paths, placements or {}, include))

    def _start_check(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        self.problem.say(_("The files are checked ..."), "accent")
        self._cancel.show()
        self.setFocus()  # what is disabled would hand it to the sidebar
        for widget in (self._choice, self._review, self._edited, self.submit):
            widget.setEnabled(False)
        self._checking = self.tasks.start(work, key="check", on_error=self._on_bad_file)
        return self._checking

    def _cancel_check(self) -> None:
        if self._checking is not None:
            self._checking.cancel()
        self._end_check()

    async def _check(
        self, paths: Sequence[Path], placements: Mapping[Path, Placement], include: Sequence[Excluded]
    ) -> None:
        before = self._checked
        checked = await api.check(
            self.session,
            assignment=self._assignment,
            paths=paths,
            beside=before.files if before else (),
            placements=placements,
            include=include,
            folders=before.folders if before else (),
        )
        if checked.ambiguous:
            self._end_check()
            PlacementDialog(
                self,
                self.context.messages,
                checked.ambiguous,
                lambda answers: self.take(paths, {**placements, **answers}),
            ).open()
            return
        problem = ""
        if before is None:
            try:
                checked = await self._with_previous(checked)
            except ClientError as error:
                problem = _("Your previous files could not be kept: {problem}").format(problem=error)
        else:
            places = {each.file.name: each.place for each in before.files if not each.kept}
            if other := [f.file.name for f in checked.files if places.get(f.file.name, f.place) != f.place]:
                text = _("Replaced by the file that you chose last: {names}")
                self.context.messages.info(text.format(names=in_short(other)))
            included = {*paths, *(entry.path for entry in include)}
            earlier = [entry for entry in before.excluded if entry.path not in included]
            checked = replace(checked, excluded=tuple(dict.fromkeys([*earlier, *checked.excluded])))
        self._end_check(problem)
        self.show_checked(checked)

    def _end_check(self, problem: str = "") -> None:
        self.problem.say(problem)
        self._unchecked = ()
        self._cancel.hide()
        self._choice.setEnabled(True)
        self._review.setEnabled(True)
        self._edited.setEnabled(True)
        self._enable()

    async def _with_previous(self, checked: api.CheckedWork) -> api.CheckedWork:
        """Add the previous version's files that are not replaced."""
        if checked.previous is None or not checked.dropped:
            return checked
        folder = await private.new_folder(self.session, private.MADE)
        self._made.append(folder)

        def progress(done: int, total: int) -> None:
            text = _("Loading your previous files: {done} of {total}")
            self.problem.say(text.format(done=size_text(done), total=size_text(total)), "accent")

        return await api.keep_others(
            self.session, version=checked.previous, checked=checked, folder=folder, on_progress=progress
        )

    async def _show_previous(self) -> None:
        previous = await self._with_previous(
            await api.previous_work(self.session, assignment=self._assignment)
        )
        self._end_check()
        self.show_checked(previous)

    async def _keep_others(self) -> None:
        checked = self._checked
        if checked is not None:
            merged = await self._with_previous(checked)
            self._end_check()
            if self._checked is checked and not self._saving:
                self.show_checked(merged)

    def _remove_kept(self) -> None:
        if self._checked is not None:
            chosen = tuple(each for each in self._checked.files if not each.kept)
            self.show_checked(replace(self._checked, files=chosen))

    def _ask_excluded(self) -> None:
        if self._checked is not None:
            excluded, messages = self._checked.excluded, self.context.messages
            ExcludedDialog(self, messages, excluded, lambda entries: self.take((), include=entries)).open()

    def _ask_folder(self) -> None:
        open_folder(self, _("Choose a folder"), lambda path: self.take((path,)))

    def _ask_more(self) -> None:
        open_files(self, _("Choose files"), _("All files (*)"), self.take)

    def _leave_out(self) -> None:
        """Take the selected file out of the hand-in."""
        file, checked = self.files.current(), self._checked
        if file is not None and checked is not None:
            left = tuple(each for each in checked.files if each != file)
            self.show_checked(replace(checked, files=left, refused=()))

    def _make(self) -> None:
        """Offer one PDF of all files, to stand beside them."""
        if self._checked is not None:
            paths = [each.path for each in self._checked.files]
            PartsDialog(self, self.context, paths, self._name(), self._take_made).open()

    def _write_text(self) -> None:
        if self._latest_version:
            self.context.later(unsubmitted.mark_typed(self.session, self._assignment, self._latest_version))
        TextDialog(self, self.context, self._name(), self._text_name, self._take_typed).open()

    @property
    def _latest_version(self) -> int:
        return max((row.number for row in self._page.versions), default=0) if self._page else 0

    @property
    def _text_name(self) -> str:
        return f"{unsubmitted.TEXT}{self._assignment}"

    @property
    def _note_name(self) -> str:
        return f"note/{self._assignment}"

    def _name(self) -> str:
        return self._page.row.content.title if self._page is not None else _("My work")

    def _take_made(self, made: making.Made) -> None:
        self._made.append(made.path.parent)
        if made.missing:
            self.context.messages.warning(
                _("This computer has no letters for: {letters}").format(letters=" ".join(made.missing[:20])),
                hint=_("They are empty boxes on the pages. Look at it before you submit."),
            )
        self.take((made.path,))

    def _take_typed(self, made: making.Made) -> None:
        self._typed = made.path
        self._take_made(made)

    def _discard(self) -> None:
        made, self._made = self._made, []
        for folder in made:
            self.context.later(asyncio.to_thread(files.remove_folder, folder, ignore_errors=True))

    def _show_file(self) -> None:
        file = self._selected()
        if file is not None:
            PreviewDialog(self, self.context, file.path).open()

    def _selected(self) -> Preflight | None:
        """The file that is selected in the list, or the only one."""
        files = self._checked.files if self._checked is not None else ()
        return files[0] if len(files) == 1 else self.files.current()

    def _on_bad_file(self, error: Exception) -> bool:
        message = explain(error)
        self._end_check(f"{message.text} {message.hint}".strip())
        if self._choice.isVisible():
            self.drop.choose.setFocus()
        return not message.details

    def show_checked(self, checked: api.CheckedWork, *, restored: bool = False) -> None:
        """Show what was found in the files, and remember the selection unless it was just `restored`."""
        if not restored:
            self.context.later(self._remember(checked))
        self._checked = checked
        several = len(checked.files) != 1
        clear(self._checks)
        for symbol, tone, text in _findings(checked):
            self._checks.addLayout(
                row(IconLabel(symbol, tone, 18), label(text, wrap=True), gap=10, stretch=1)
            )
        generated = generated_files(each.file.name for each in checked.files)
        self.files.show_rows(sorted(checked.files, key=lambda each: (each.kept, each.file.name in generated)))
        self._excluded.setVisible(bool(checked.excluded))
        self._unkeep.setVisible(any(each.kept for each in checked.files))
        self.files.fit(FILES_SHOWN)
        self.files.setVisible(several)
        self._away.setVisible(several)
        makes_sense = 0 < len(checked.files) <= making.MAX_PARTS and (several or not checked.files[0].pages)
        self._join.setVisible(makes_sense and is_asked(checked.asked, MADE))
        count = len(checked.dropped)
        relabel(self._keep, ngettext("Keep {n} file t&oo", "Keep {n} files t&oo", count).format(n=count))
        self._keep.setVisible(count > 0)
        standing = self._page.standing if self._page else None
        self._title.setText(_("Hand in a new version") if standing else _("Not submitted yet"))
        times = self._page.times if self._page else None
        words = times.replacing(standing.number) if times and standing else ""
        self._replaces.setText(words)
        self._replaces.setVisible(bool(words))
        self._enable()
        self._show_only(self._review)
        untouched = len(checked.untouched) == len(checked.files)
        doubtful = checked.refused or untouched or any(each.warning for each in checked.files)
        (self._other if doubtful else self._add if checked.missing else self.submit).setFocus()

    def _enable(self) -> None:
        selected = self._selected()
        self.submit.setEnabled(
            self._checked is not None and self._checked.size > 0 and not self._checked.identical
        )
        self._away.setEnabled(selected is not None)
        self._look.setEnabled(selected is not None)

    def start_over(self) -> None:
        """Forget the chosen files."""
        self.context.later(self._remember(None))
        self._checked = None
        self._discard()
        if self._failed:
            self._failed = False
            self.context.later(self._give_up())
        self.problem.say("")
        if self._page is not None:
            self._show_idle(self._page)
        self.drop.choose.setFocus()

    async def _give_up(self) -> None:
        """Let what failed not go on by itself."""
        for cut in await api.unfinished(self.session):
            if cut.assignment == self._assignment:
                await api.give_up(self.session, unfinished=cut)
        self.context.refresh_status()

    # Sending

    def _submit(self) -> None:
        if self._checked is None or self._saving:
            return
        checked, note = self._checked, self.note.toPlainText().strip()
        self._saving, self._failed, self._status_refreshed = True, False, False
        self.problem.say("")
        self._title.setText(_("Handing in"))
        self.progress.show_step(api.HandInStep(None, 0, checked.size))
        self._show_only(self.progress)
        self.receipt.show_version(None)
        # Not the screen's own task: leaving the screen must not stop a hand-in.
        self.context.save(self._send(checked, note))

    async def _send(self, checked: api.CheckedWork, note: str) -> bool:
        """Save it on this computer; False where that failed."""
        try:
            item = await api.submit(
                self.session,
                assignment=self._assignment,
                checked=checked,
                note=note,
                on_step=self._on_step,
            )
        except Exception as error:
            self._saving, self._failed = False, not isinstance(error, BadFile)
            if self._closed or not self._on_bad_file(error):
                raise
            self._show_only(self._review)
            if isinstance(error, BadFile):
                await self._look_again(checked, error)
            return False
        self._saving = False
        self._checked = None
        self._discard()
        contents = [(chosen.path, chosen.file.sha256) for chosen in checked.files]
        await asyncio.to_thread(working_copies.mark_exported, self.session, contents)
        await self._remember(None)
        await asyncio.to_thread(self.session.drafts.forget, self._note_name)
        if not self._closed:
            self._kept_note.done()
            self._follow(item, typed=self._typed in [each.path for each in checked.files])
        return True

    async def _look_again(self, checked: api.CheckedWork, error: BadFile) -> None:
        """A file is not as it was: show how all are now, so that nothing has to be chosen anew."""
        try:
            self.show_checked(await api.recheck(self.session, assignment=self._assignment, checked=checked))
        except BadFile:  # none is there any more
            self.start_over()
            self._on_bad_file(error)
            return
        except ClientError as other:
            self._on_bad_file(other)
            return
        text = _("{problem} The files were looked at again: submit them when they are finished.")
        self.problem.say(text.format(problem=f"{error.where}: {error.what}"))

    def _on_step(self, step: api.HandInStep) -> None:
        if self._saving and not self._status_refreshed:
            self._status_refreshed = True
            self.context.refresh_status()
        if not self._closed:
            self.progress.show_step(step)
            if step.item is not None:
                self._kept.setText(_where_kept(step))

    def _follow(self, item: OutboxItem, *, typed: bool = False) -> None:
        self._following = item
        self._title.setText(_("Handing in"))
        self._kept.setText(_where_kept(api.HandInStep(item, 0, 0)))
        self._show_only(self.progress, self._kept, self._waits)
        self._follower = self.tasks.start(
            self._wait(item, typed=typed), key="follow", on_error=self._on_refused
        )

    async def _wait(self, item: OutboxItem, *, typed: bool) -> None:
        """Wait until the class has accepted it; the receipt tells how it becomes safe."""
        item = await api.follow(
            self.session, item=item, until=ItemState.ACCEPTED, timeout_s=FOLLOW_S, on_step=self._on_step
        )
        if typed and item.state in (ItemState.ACCEPTED, ItemState.SAFE):
            await asyncio.to_thread(self.session.drafts.forget, self._text_name)
        self._following = None
        self._changed()

    def _on_refused(self, error: Exception) -> bool:
        self._following = None
        handled = self._on_bad_file(error)
        self._changed()
        return handled

    # Taking back

    def _ask_recall(self) -> None:
        item, page = self._following, self._page
        if item is None or page is None:
            return

        async def work() -> None:
            await api.drop(self.session, item=item)
            if self._follower is not None:
                self._follower.cancel()
            self._following = None
            self._changed()

        confirm(
            self,
            "recall",
            YesOrNo(
                _("Take your work back?"),
                _("It is then not handed in. {rule}").format(rule=page.times.rule()),
                _("&Take it back"),
                danger=True,
            ),
            self.context.messages,
            work,
        )

    def _ask_withdraw(self) -> None:
        page = self._page
        if page is None or page.standing is None:
            return
        standing = page.standing

        async def work() -> None:
            sent = await withdraw(self.session, version=standing)
            if sent.waiting:
                self.context.messages.warning(
                    _("Taking it back waits on this computer and goes on by itself"),
                    hint=_("Version {number} counts until the school's computers have it.").format(
                        number=standing.number
                    ),
                )
            self._changed()

        confirm(
            self,
            "withdraw",
            YesOrNo(
                _("Take version {number} back?").format(number=standing.number),
                page.times.withdrawing(standing.number),
                _("&Take it back"),
                danger=True,
            ),
            self.context.messages,
            work,
        )

    def close_panel(self) -> None:
        """The screen goes; a hand-in that is under way, or is to go on later, does not."""
        self._closed = True
        if self._unchecked and self.tasks.runs("check"):
            self.context.later(self._remember(self._checked, self._unchecked))
        elif self._checked is None:
            self._discard()


def _where_kept(step: api.HandInStep) -> str:
    """Where work lies that is not accepted yet, and what it waits for."""
    full = [copy.name for copy in step.copies if copy.full]
    if full:
        return _(
            "Your work is saved on this computer. There is no room for it on {names}: tell your instructor. "
            "It goes on by itself once there is."
        ).format(names=", ".join(full))
    if step.item is not None and step.item.copies:
        return copies_text(len(step.item.copies))
    return _(
        "Your work is saved on this computer and goes on by itself, also when you leave this screen. "
        "Leave the computer on until it is accepted."
    )


def _findings(checked: api.CheckedWork) -> Iterator[tuple[str, str, str]]:
    """What was found, line by line: a symbol, its tone, and the words."""
    good = "file", "muted"  # green ticks are for submitted work only
    only = checked.files[0] if len(checked.files) == 1 else None
    if not checked.files:
        yield "alert", "warning", _("There are no files to submit.")
    elif only is None:
        words = ngettext("{n} file, {size}", "{n} files, {size}", len(checked.files))
        yield *good, words.format(n=whole(len(checked.files)), size=size_text(checked.size))
    elif only.pages:
        pages = ngettext("{n} page", "{n} pages", only.pages).format(n=only.pages)
        yield *good, _("{name} opens").format(name=only.file.name)
        yield *good, f"{pages}, {size_text(checked.size)}"
        yield *good, _("Opens without a password, complete to its end")
    else:
        yield *good, f"{only.file.name}, {size_text(checked.size)}"
    if checked.missing:
        what = _("Missing: {files}.").format(files=in_words(checked.missing))
        yield "alert", "warning", f"{what} {hint(checked.missing)}".strip()
    elif checked.asked:
        yield *good, _("All that is asked for is there")
    others = [each.file.name for each in checked.files if not is_asked(checked.asked, each.file.name)]
    if others:
        yield "info", "accent", _("Not asked for, and handed in too: {files}").format(files=in_short(others))
    if checked.untouched:
        text = _("Still as it was given to you: {files}").format(files=in_short(checked.untouched))
        some = len(checked.untouched) < len(checked.files)
        yield *(("info", "accent") if some else ("alert", "warning")), text
    if checked.identical:
        yield "alert", "warning", _("The same as your last version: it need not be sent again")
    elif changed := checked.changed:
        yield *good, _("Updated since your last version: {names}").format(names=in_short(changed))
    elif checked.last:
        yield *good, _("Different from your last version")
    yield from _selection_findings(checked)
    yield from _problem_findings(checked)


def _selection_findings(checked: api.CheckedWork) -> Iterator[tuple[str, str, str]]:
    """How the selection differs from what the student chose."""
    if other_names := renamed(checked.files):
        yield "info", "accent", other_names
    if added := {each.file.name for each in checked.files}.intersection(checked.added):
        yield "info", "accent", _("New in your folder: {names}").format(names=in_short(sorted(added)))
    if kept := [each.file.name for each in checked.files if each.kept]:
        yield "info", "accent", _("Kept from your last version: {names}").format(names=in_short(kept))
    if dropped := checked.dropped:
        names = in_short([file.name for file in dropped])
        yield "alert", "warning", _("In your last version and not in this one: {names}").format(names=names)
    if checked.last_unavailable:
        yield "alert", "warning", _("Your previous files cannot be opened now. Add all your files again.")
    if checked.excluded:
        names = in_short([entry.name for entry in checked.excluded])
        yield "info", "accent", _("Excluded as generated or ignored: {names}").format(names=names)


def _problem_findings(checked: api.CheckedWork) -> Iterator[tuple[str, str, str]]:
    """One line per kind of warning, then the refused files."""
    missing = checked.missing
    warnings: dict[str, list[str]] = {}
    for each in checked.files:
        blank = missing and is_blank(each.file) and is_asked(missing, each.file.name)
        if each.warning or blank:
            warnings.setdefault(each.warning or _("The file is empty."), []).append(each.file.name)
    for warning, names in warnings.items():
        yield "alert", "warning", warning if len(checked.files) == 1 else f"{in_short(names)}: {warning}"
    for error in checked.refused[:REFUSED_SHOWN]:
        yield "alert", "danger", _("Left out: {problem}").format(problem=error)
    more = len(checked.refused) - REFUSED_SHOWN
    if more > 0:
        yield (
            "alert",
            "danger",
            ngettext("{n} more is left out", "{n} more are left out", more).format(n=more),
        )


class PreviewDialog(Dialog):
    """A file on this computer, as it would be handed in."""

    def __init__(self, parent: QWidget, context: Context, path: Path) -> None:
        super().__init__(parent, "preview", path.name, _("&Close"), context.messages, width=PREVIEW_WIDTH)
        self.cancel.hide()
        self.file = FileView("preview", self.tasks)
        self.reader = self.file.reader
        self.file.setMinimumHeight(min(PREVIEW_HEIGHT, parent.window().height() - AROUND_PREVIEW))
        self.add(self.file)
        self.finished.connect(lambda _result: self.file.close_file())
        self.tasks.start(self._load(path), key="load", on_error=self.show_problem)

    async def _load(self, path: Path) -> None:
        try:
            data = await asyncio.to_thread(path.read_bytes)
        except OSError as error:
            raise BadFile(
                _("The file cannot be read: {reason}.").format(reason=error.strerror or error),
                where=path.name,
                next_step=_("Check that it is still there, or copy it to this computer first."),
            ) from error
        await self.file.show_file(path.name, data)
