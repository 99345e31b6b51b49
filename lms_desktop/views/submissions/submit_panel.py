"""The submission panel: select, preview, submit and unsubmit files."""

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

from lms_desktop.client.courses.file_requirements import (
    format_hints,
    format_requirements,
    is_blank,
    matches_requirements,
)
from lms_desktop.client.errors import ClientError, FileWriteError, InvalidFileError
from lms_desktop.client.files import pdf_conversion
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.files.folder_scan import Excluded
from lms_desktop.client.files.generated_files import classify_paths
from lms_desktop.client.files.placement import Placement
from lms_desktop.client.files.preflight import CheckedFile, describe_renames
from lms_desktop.client.submissions import submit as api
from lms_desktop.client.submissions import temp_files, unsubmitted, working_copies
from lms_desktop.client.submissions.student_assignment import AssignmentDetails, unsubmit
from lms_desktop.client.submissions.typed_answers import prepare_typed_answer
from lms_desktop.i18n import N_, _, format_integer, ngettext
from lms_desktop.protocol.local import ItemState, OutboxItem
from lms_desktop.school.courses.assignments import Assignment, SubmissionType
from lms_desktop.system import filesystem
from lms_desktop.views.screen.autosave import TextAutosave, local_draft_notice
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.submissions.answer_editor import TypedAnswerEditor
from lms_desktop.views.submissions.pdf_dialogs import CombineFilesDialog, TextEntryDialog
from lms_desktop.views.submissions.receipt import ReceiptBox
from lms_desktop.views.submissions.selection_dialogs import ExcludedDialog, PlacementDialog
from lms_desktop.views.submissions.sync_status import StageProgress, handoff_copies_text
from lms_desktop.views.viewer.file_view import FileView
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    button,
    clear_layout,
    escape_mnemonics,
    hbox,
    label,
    named,
    relabel,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import (
    ConfirmPrompt,
    Dialog,
    FormErrorBanner,
    choose_files,
    choose_folder,
    confirm,
)
from lms_desktop.views.widgets.fields import DropZone
from lms_desktop.views.widgets.formatting import format_size
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.notifications import describe_error
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.tasks import TaskScope

COMMIT_TIMEOUT_S = 600.0
MAX_EDITED_SHOWN = 20
MAX_FILES_SHOWN, MAX_REJECTED_SHOWN = 5, 3
SAMPLE_PDF_NAME = "work.pdf"  # Used to test whether the assignment accepts a generated PDF.
PREVIEW_WIDTH, PREVIEW_HEIGHT = 760, 460
PREVIEW_CHROME_HEIGHT = 160
"""Pixels of window height that the preview dialog needs in addition to the document."""


class SubmitPanel(Card):
    """The panel in which a student submits an assignment.

    The owning page lays out `receipt`, and places `submit_bar` outside its scroll area. `on_changed` is
    called when the assignment needs to be reloaded.
    """

    selection_shown = Signal(bool)

    def __init__(
        self, context: PageContext, tasks: TaskScope, assignment: int, on_changed: Callable[[], None]
    ) -> None:
        super().__init__(gap=12)
        self.context = context
        self.session = context.session
        self.tasks = tasks
        self._assignment = assignment
        self._on_changed = on_changed
        self._details: AssignmentDetails | None = None
        self._prepared: api.PreparedSubmission | None = None
        self._pending_item: OutboxItem | None = None
        self._wait_task: asyncio.Task[None] | None = None
        self._saving = False
        # Saving failed. The upload resumes at the next sign-in with the same files.
        self._failed = False
        self._status_refreshed = False
        self._closed = False
        self._unchecked: Sequence[Path] = ()
        self._temp_folders: list[Path] = []  # Files generated only for this submission.
        self._typed_file: Path | None = None  # The file generated from typed text.
        self._check_task: asyncio.Task[None] | None = None
        self.error_banner = self._build_error_banner()
        self.resubmit_button = button(
            _("&Resubmit"), "submission.resubmit", icon_name="upload", on_click=self._start_resubmission
        )
        self.unsubmit_button = button(
            _("Unsubmi&t ..."), "submission.unsubmit", icon_name="history", on_click=self._confirm_unsubmit
        )
        self._submitted_box = wrap_layout(hbox(self.resubmit_button, self.unsubmit_button, None))
        self._picker = self._build_picker()
        self._editor = TypedAnswerEditor(context, assignment, self._on_submit_answer)
        self._checks = vbox(gap=6)
        self._keep_button = button(
            "",
            "submission.keep",
            icon_name="history",
            on_click=lambda: self._start_check(self._keep_previous_files()),
        )
        self._files = self._build_file_list()
        self.note = named(QPlainTextEdit(), "submission.note", _("Comment for your instructor (optional)"))
        self.note.setPlaceholderText(_("Comment for your instructor (optional)"))
        self.note.setTabChangesFocus(True)
        self.note.setMaximumHeight(3 * self.note.fontMetrics().lineSpacing() + 18)
        self._note_autosave = TextAutosave(self.note, context)
        self._note_autosave.open(self._note_draft_key)
        self._resubmit_label = label("", "muted", wrap=True)
        self.submit_button = button(
            _("&Submit"), "submission.submit", kind="primary", icon_name="send", on_click=self._submit
        )
        self._reminder = Banner("", "warning", self.submit_button)
        self.submit_bar = wrap_layout(hbox(self._reminder, margins=(24, 8, 24, 12)))
        self._preview_button = button(
            _("Pre&view"), "submission.preview", icon_name="file", on_click=self._preview_file
        )
        self._start_over_button = button(_("St&art over"), "submission.start_over", on_click=self.start_over)
        self._review = wrap_layout(
            vbox(
                self._checks,
                hbox(self._keep_button, None),
                self._files,
                self._resubmit_label,
                self.note,
                local_draft_notice(is_hidden=False),
                hbox(self._start_over_button, self._preview_button, None),
                gap=10,
            )
        )
        self.progress = StageProgress()
        self._status_label = label("", "muted", wrap=True)
        self.cancel_submission_button = button(
            _("Unsubmi&t ..."),
            "submission.cancel_pending",
            icon_name="history",
            on_click=self._confirm_cancel,
        )
        self._pending_box = wrap_layout(hbox(self.cancel_submission_button, None))
        self.receipt = ReceiptBox(context, tasks)
        self._title = label(_("Your submission"), "section")
        self._sections = (
            self._submitted_box,
            self._picker,
            self._editor,
            self._review,
            self.progress,
            self._status_label,
            self._pending_box,
        )
        for item in (self._title, self.error_banner, self._build_edited_box(), *self._sections):
            self.body.addWidget(item)
        self._show_only()

    def _build_edited_box(self) -> QWidget:
        menu_button = button(_("Add edited file"), "submission.edited", icon_name="edit")
        self._edited_menu = named(QMenu(menu_button), "submission.edited.menu", _("Edited files"))
        menu_button.setMenu(self._edited_menu)
        self._edited = wrap_layout(hbox(menu_button, None))
        return self._edited

    def _build_error_banner(self) -> FormErrorBanner:
        banner = FormErrorBanner(self)
        self._cancel = button(_("Cancel"), "submission.cancel")
        self._cancel.pressed.connect(self._cancel_check)  # any press hides the banner, so no click follows
        banner.layout().addWidget(self._cancel)
        self._cancel.hide()
        return banner

    def _build_picker(self) -> QWidget:
        self.drop_zone = DropZone(
            "submission.drop", _("Drop files here"), name_filter=N_("All files (*)"), multiple=True
        )
        self.drop_zone.dropped.connect(lambda path: self.add_files((path,)))
        self.drop_zone.dropped_many.connect(self.add_files)
        self._text_button = button(
            _("&Type or paste text ..."), "submission.text", icon_name="text", on_click=self._open_text_entry
        )
        self._required_label, self._hint_label = label("", "strong", wrap=True), label("", "small", wrap=True)
        folder = button(
            _("Choose a &folder ..."), "submission.folder", icon_name="archive", on_click=self._choose_folder
        )
        previous = button(
            _("Show previous files"),
            "submission.previous",
            kind="link",
            on_click=lambda: self._start_check(self._show_previous()),
        )
        previous_hint = label(
            _("Your previous files are kept. Add only what is new or has changed."), wrap=True
        )
        self._previous = wrap_layout(vbox(previous_hint, hbox(previous, None), gap=2))
        return wrap_layout(
            vbox(
                self._required_label,
                self._hint_label,
                self._previous,
                self.drop_zone,
                hbox(folder, self._text_button, None),
                gap=8,
            )
        )

    def _build_file_list(self) -> QWidget:
        self.files: Table[CheckedFile] = Table(
            "submission.files",
            _("Files to submit"),
            [
                Column(
                    _("File"), lambda entry: entry.file.name, strong=True, tip=lambda entry: entry.file.name
                ),
                Column(
                    _("Size"),
                    lambda entry: format_size(entry.file.size),
                    80,
                    right=True,
                    key=lambda entry: entry.file.size,
                ),
            ],
            identity=lambda entry: entry.file.name,
        )
        self.files.setTextElideMode(Qt.TextElideMode.ElideLeft)
        self.files.row_selected.connect(lambda _file: self._update_buttons())
        self.files.row_activated.connect(lambda _file: self._preview_file())
        self._add_button = button(
            _("Add &more ..."), "submission.add", icon_name="plus", on_click=self._choose_files
        )
        self._remove_button = button(
            _("R&emove"), "submission.remove", icon_name="close", on_click=self._remove_selected
        )
        self._combine_button = button(
            _("Combine into P&DF ..."),
            "submission.combine",
            icon_name="file",
            on_click=self._combine_into_pdf,
        )
        self._excluded_button = button(
            _("Review excluded files ..."), "submission.excluded", on_click=self._review_excluded
        )
        self._remove_previous_button = button(
            _("Remove previous files"), "submission.remove_previous", on_click=self._remove_previous_files
        )
        return wrap_layout(
            vbox(
                FlowLayout(self._excluded_button, self._remove_previous_button),
                self.files,
                FlowLayout(self._add_button, self._remove_button, self._combine_button),
                gap=8,
            )
        )

    def _show_only(self, *widgets: QWidget) -> None:
        focus = self.window().focusWidget()
        if focus is not None and (self.isAncestorOf(focus) or focus is self.submit_button):
            self.setFocus()  # Hiding the focused widget would move focus to the sidebar.
        self._title.setVisible(bool(self._title.text()))
        for widget in self._sections:
            widget.setVisible(widget in widgets)
        self.submit_bar.setVisible(self._review in widgets)
        if self._prepared is not None and self._prepared.is_unchanged:
            self._reminder.set_message(_("No changes since your last submission"), "accent")
        else:
            self._reminder.set_message(
                _("Not submitted yet. Press Submit when your files are ready."), "warning"
            )
        self.selection_shown.emit(self._review in widgets)
        self._show_edited()

    def show_assignment(self, details: AssignmentDetails) -> None:
        """Show the submission status, without disturbing a selection or upload in progress."""
        if self._details is None:
            self.tasks.start(self._restore(), key="restore", on_error=self._on_bad_file)
            if details.row.revision != details.row.assignment:
                self.tasks.start(self._find_typed_answer())
        if self._details and self._details.current_version is None and details.current_version:
            self._picker.hide()  # Staff have collected the work, or it was submitted on another computer.
            if not self._editor.isHidden():
                self._title.setText(_("Submit again if you change your answer"))
        self._details = details
        self.refresh_edited_files()
        self._show_required_files(details.row.content)
        if details.pending and self._pending_item is None:
            self._track_submission(details.pending[0])
        if self._saving or self._pending_item is not None:
            return
        self.receipt.show_version(details.current_version)
        is_resubmitting = self._picker.isVisible() and details.current_version is not None
        if not self._editor.isHidden():
            self._editor.refresh(next(iter(details.versions), None))
        elif self._prepared is None and not is_resubmitting:
            self._show_idle(details)

    def _show_required_files(self, content: Assignment) -> None:
        template = (
            _("Required files (no others allowed): {files}")
            if content.required_files_only
            else _("Required files: {files}")
        )
        self._required_label.setText(template.format(files=format_requirements(content.required_files)))
        self._required_label.setVisible(bool(content.required_files))
        default_hint = _("Add one or more files of any type, or a folder.")
        self._hint_label.setText(
            format_hints(content.required_files) if content.required_files else default_hint
        )
        self._hint_label.setVisible(bool(self._hint_label.text()))
        self._previous.setVisible(self._details is not None and bool(self._details.versions))
        has_text = bool(self.context.workspaces.typed_answer(self._assignment).answer.text)
        relabel(
            self._text_button, _("Open your &typed answer ...") if has_text else _("&Type or paste text ...")
        )
        self._text_button.setVisible(
            has_text or matches_requirements(content.required_files, SAMPLE_PDF_NAME)
        )

    async def _find_typed_answer(self) -> None:
        """Offer what the student typed before the assignment was edited to ask for files."""
        if self._details and self._details.row.content.submission_type is SubmissionType.FILES:
            await self.context.workspaces.typed_answer(self._assignment).load()
            self._show_required_files(self._details.row.content)

    def _show_idle(self, details: AssignmentDetails) -> None:
        current = details.current_version
        title = _("Your submission") if details.deadline.status.exempt else _("Not submitted yet")
        self._title.setText(title if current is None else "")  # The receipt shows the status.
        self.resubmit_button.setVisible(details.deadline.accepts_submissions)
        self.unsubmit_button.setVisible(details.deadline.can_unsubmit)
        if current is not None and (details.deadline.accepts_submissions or details.deadline.can_unsubmit):
            self._show_only(self._submitted_box)
        elif details.deadline.accepts_submissions:
            self._show_input(details)
        else:
            self._status_label.setText(details.deadline.late_policy_text())
            self._show_only(self._status_label)

    def _show_input(self, details: AssignmentDetails) -> QWidget:
        """Show the file picker or the answer editor, and return the widget to start in."""
        if details.row.content.submission_type is SubmissionType.FILES:
            self._show_only(self._picker)
            return self.drop_zone.choose
        self._show_only(self._editor)
        self._editor.open(next(iter(details.versions), None))
        return self._editor.text

    def _on_submit_answer(self) -> None:
        self.tasks.start(self._submit_answer(), busy=self._editor.submit_button, on_error=self._on_bad_file)

    async def _submit_answer(self) -> None:
        folder = await temp_files.create_temp_folder(self.session, temp_files.GENERATED_PREFIX)
        self._temp_folders.append(folder)
        prepared = await prepare_typed_answer(
            self.session, assignment=self._assignment, text=self._editor.text.toPlainText(), folder=folder
        )
        self._typed_file = prepared.files[0].path
        self.show_selection(prepared, restored=True)  # visible only if saving fails
        self._submit()

    # Selecting files

    async def _restore(self) -> None:
        """Show the files that were chosen earlier, as they are now."""
        selection = (await unsubmitted.load_selections(self.session)).get(self._assignment)
        if selection is None or self._check_task is not None:
            return
        if selection.files:  # as a check, so that files dropped meanwhile cannot overwrite the selection
            await self._start_check(self._restore_files(selection))
        if selection.unchecked:
            self.add_files([Path(os.fsdecode(path)) for path in selection.unchecked])
            await self._save_selection(self._prepared)

    async def _restore_files(self, selection: unsubmitted.SelectionDraft) -> None:
        with contextlib.suppress(FileWriteError):  # the check names the files that are missing
            await asyncio.to_thread(working_copies.restore, self.session)  # sign-in may still be decrypting
        prepared = api.PreparedSubmission(
            selection.files, excluded=selection.unpack_excluded(), folders=selection.folders
        )
        try:
            prepared = await api.refresh_selection(
                self.session, assignment=self._assignment, prepared=prepared
            )
            self._end_check()
        except ClientError as error:  # keep the selection: a USB stick may only be unplugged
            self._on_bad_file(error)
        if self._prepared is None and self._pending_item is None and not self._saving:
            self._typed_file = Path(os.fsdecode(selection.typed)) if selection.typed else None
            self.show_selection(prepared, restored=True)

    async def _save_selection(
        self, prepared: api.PreparedSubmission | None, unchecked: Sequence[Path] = ()
    ) -> None:
        chosen = () if prepared is None or prepared.is_unchanged else prepared.files
        if not (chosen or unchecked):
            await unsubmitted.discard_selection(self.session, self._assignment)
        else:
            selection = unsubmitted.SelectionDraft(
                chosen,
                self._latest_version,
                os.fsencode(self._typed_file or ""),
                tuple(map(os.fsencode, unchecked)),
                unsubmitted.pack_excluded(prepared.excluded if prepared else ()),
                prepared.folders if prepared else (),
            )
            await unsubmitted.save_selection(self.session, self._assignment, selection)
        self.context.refresh_status()

    def refresh_edited_files(self) -> None:
        """Offer the files that the student has edited in another program."""
        self.tasks.start(self._offer_edited(), key="edited")

    async def _offer_edited(self) -> None:
        edited = await asyncio.to_thread(working_copies.list_edited_files, self.session)
        if all(file.generated for file in edited):  # such as .git in a synced workspace
            edited = []
        self._edited_menu.clear()
        for file in edited[:MAX_EDITED_SHOWN]:
            late = [_("saved after you signed out")] if file.saved_into else []
            self._edited_menu.addAction(
                escape_mnemonics("  ·  ".join((file.name, *late))),
                lambda path=file.path: self.add_files((path,)),
            )
        self._show_edited()

    def _show_edited(self) -> None:
        choosing = not (self._picker.isHidden() and self._review.isHidden())
        self._edited.setVisible(choosing and not self._edited_menu.isEmpty())

    def _start_resubmission(self) -> None:
        self._title.setText(_("Resubmit assignment"))
        if self._details is not None:
            self._show_input(self._details).setFocus()

    def add_files(
        self,
        paths: Sequence[Path],
        placements: Mapping[Path, Placement] | None = None,
        include: Sequence[Excluded] = (),
    ) -> None:
        """Validate paths and add them to the selection, or to the previous version if nothing is selected."""
        self._unchecked = paths
        self._start_check(self._check(paths, placements or {}, include))

    def _start_check(self, coroutine: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        self.error_banner.set_message(_("Checking files ..."), "accent")
        self._cancel.show()
        self.setFocus()  # Disabling the focused widget would move focus to the sidebar.
        for widget in (self._picker, self._review, self._edited, self.submit_button):
            widget.setEnabled(False)
        self._check_task = self.tasks.start(coroutine, key="check", on_error=self._on_bad_file)
        return self._check_task

    def _cancel_check(self) -> None:
        if self._check_task is not None:
            self._check_task.cancel()
        self._end_check()

    async def _check(
        self, paths: Sequence[Path], placements: Mapping[Path, Placement], include: Sequence[Excluded]
    ) -> None:
        before = self._prepared
        prepared = await api.prepare_submission(
            self.session,
            assignment=self._assignment,
            paths=paths,
            selected=before.files if before else (),
            placements=placements,
            include=include,
            folders=before.folders if before else (),
        )
        if prepared.ambiguous:
            self._end_check()
            PlacementDialog(
                self,
                self.context.messages,
                prepared.ambiguous,
                lambda answers: self.add_files(paths, {**placements, **answers}),
            ).open()
            return
        problem = ""
        if before is None:
            try:
                prepared = await self._with_previous(prepared)
            except ClientError as error:
                problem = _("Your previous files could not be kept: {problem}").format(problem=error)
        else:
            sources = {entry.file.name: entry.raw_path for entry in before.files if not entry.is_carried_over}
            if replaced := [
                f.file.name for f in prepared.files if sources.get(f.file.name, f.raw_path) != f.raw_path
            ]:
                text = _("Replaced with the file you just added: {names}")
                self.context.messages.info(text.format(names=summarize_names(replaced)))
            included = {*paths, *(entry.path for entry in include)}
            earlier = [entry for entry in before.excluded if entry.path not in included]
            prepared = replace(prepared, excluded=tuple(dict.fromkeys([*earlier, *prepared.excluded])))
        self._end_check(problem)
        self.show_selection(prepared)

    def _end_check(self, problem: str = "") -> None:
        self.error_banner.set_message(problem)
        self._unchecked = ()
        self._cancel.hide()
        self._picker.setEnabled(True)
        self._review.setEnabled(True)
        self._edited.setEnabled(True)
        self._update_buttons()

    async def _with_previous(self, prepared: api.PreparedSubmission) -> api.PreparedSubmission:
        """Add the previous version's files that are not replaced."""
        if prepared.previous is None or not prepared.removed:
            return prepared
        folder = await temp_files.create_temp_folder(self.session, temp_files.GENERATED_PREFIX)
        self._temp_folders.append(folder)

        def progress(done: int, total: int) -> None:
            text = _("Loading your previous files: {done} of {total}")
            self.error_banner.set_message(
                text.format(done=format_size(done), total=format_size(total)), "accent"
            )

        return await api.add_previous_files(
            self.session, version=prepared.previous, prepared=prepared, folder=folder, on_progress=progress
        )

    async def _show_previous(self) -> None:
        previous = await self._with_previous(
            await api.new_selection(self.session, assignment=self._assignment)
        )
        self._end_check()
        self.show_selection(previous)

    async def _keep_previous_files(self) -> None:
        prepared = self._prepared
        if prepared is not None:
            merged = await self._with_previous(prepared)
            self._end_check()
            if self._prepared is prepared and not self._saving:
                self.show_selection(merged)

    def _remove_previous_files(self) -> None:
        if self._prepared is not None:
            chosen = tuple(entry for entry in self._prepared.files if not entry.is_carried_over)
            self.show_selection(replace(self._prepared, files=chosen))

    def _review_excluded(self) -> None:
        if self._prepared is not None:
            excluded, messages = self._prepared.excluded, self.context.messages
            ExcludedDialog(
                self, messages, excluded, lambda entries: self.add_files((), include=entries)
            ).open()

    def _choose_folder(self) -> None:
        choose_folder(self, _("Choose a folder"), lambda path: self.add_files((path,)))

    def _choose_files(self) -> None:
        choose_files(self, _("Choose files"), _("All files (*)"), self.add_files)

    def _remove_selected(self) -> None:
        file, prepared = self.files.selected_row(), self._prepared
        if file is not None and prepared is not None:
            remaining = tuple(entry for entry in prepared.files if entry != file)
            self.show_selection(replace(prepared, files=remaining, rejected=()))

    def _combine_into_pdf(self) -> None:
        """Offer to combine the files into one PDF, which is submitted alongside them."""
        if self._prepared is not None:
            paths = [entry.path for entry in self._prepared.files]
            CombineFilesDialog(self, self.context, paths, self._pdf_title(), self._add_generated_pdf).open()

    def _open_text_entry(self) -> None:
        TextEntryDialog(
            self, self.context, self._pdf_title(), self._assignment, self._latest_version, self._add_typed_pdf
        ).open()

    @property
    def _latest_version(self) -> int:
        return max((row.number for row in self._details.versions), default=0) if self._details else 0

    @property
    def _note_draft_key(self) -> str:
        return f"note/{self._assignment}"

    def _pdf_title(self) -> str:
        return self._details.row.content.title if self._details is not None else _("Submission")

    def _add_generated_pdf(self, pdf: pdf_conversion.ConvertedPdf) -> None:
        self._temp_folders.append(pdf.path.parent)
        if pdf.missing:
            self.context.messages.warning(
                _("No font on this computer supports these characters: {letters}").format(
                    letters=" ".join(pdf.missing[:20])
                ),
                hint=_("They appear as empty boxes. Preview the PDF before you submit."),
            )
        self.add_files((pdf.path,))

    def _add_typed_pdf(self, pdf: pdf_conversion.ConvertedPdf) -> None:
        self._typed_file = pdf.path
        self._add_generated_pdf(pdf)

    def _remove_temp_folders(self) -> None:
        folders, self._temp_folders = self._temp_folders, []
        for folder in folders:
            self.context.run_in_background(
                asyncio.to_thread(filesystem.remove_folder, folder, ignore_errors=True)
            )

    def _preview_file(self) -> None:
        file = self._selected()
        if file is not None:
            PreviewDialog(self, self.context, file.path).open()

    def _selected(self) -> CheckedFile | None:
        """Return the highlighted file, or the only file."""
        files = self._prepared.files if self._prepared is not None else ()
        return files[0] if len(files) == 1 else self.files.selected_row()

    def _on_bad_file(self, error: Exception) -> bool:
        message = describe_error(error)
        self._end_check(f"{message.text} {message.hint}".strip())
        if self._picker.isVisible():
            self.drop_zone.choose.setFocus()
        return not message.details

    def show_selection(self, prepared: api.PreparedSubmission, *, restored: bool = False) -> None:
        """Show the files and their validation results, and save the selection unless it was `restored`."""
        if not restored:
            self.context.run_in_background(self._save_selection(prepared))
        self._prepared = prepared
        several = len(prepared.files) != 1
        clear_layout(self._checks)
        for symbol, tone, text in _validation_messages(prepared):
            self._checks.addLayout(
                hbox(IconLabel(symbol, tone, 18), label(text, wrap=True), gap=10, stretch=1)
            )
        generated = classify_paths(entry.file.name for entry in prepared.files)
        self.files.set_rows(
            sorted(prepared.files, key=lambda entry: (entry.is_carried_over, entry.file.name in generated))
        )
        self._excluded_button.setVisible(bool(prepared.excluded))
        self._remove_previous_button.setVisible(any(entry.is_carried_over for entry in prepared.files))
        self.files.fit_to_rows(MAX_FILES_SHOWN)
        self.files.setVisible(several)
        self._remove_button.setVisible(several)
        can_combine = 0 < len(prepared.files) <= pdf_conversion.MAX_PARTS and (
            several or not prepared.files[0].pages
        )
        self._combine_button.setVisible(
            can_combine and matches_requirements(prepared.required, SAMPLE_PDF_NAME)
        )
        count = len(prepared.removed)
        relabel(
            self._keep_button,
            ngettext("Keep {n} previ&ous file", "Keep {n} previ&ous files", count).format(n=count),
        )
        self._keep_button.setVisible(count > 0)
        current = self._details.current_version if self._details else None
        self._title.setText(_("Resubmit assignment") if current else _("Not submitted yet"))
        deadline = self._details.deadline if self._details else None
        notice = deadline.resubmit_text(current.number) if deadline and current else ""
        self._resubmit_label.setText(notice)
        self._resubmit_label.setVisible(bool(notice))
        self._update_buttons()
        self._show_only(self._review)
        all_unmodified = len(prepared.unmodified_starter_files) == len(prepared.files)
        has_warnings = prepared.rejected or all_unmodified or any(entry.warning for entry in prepared.files)
        (
            self._start_over_button
            if has_warnings
            else self._add_button
            if prepared.missing
            else self.submit_button
        ).setFocus()

    def _update_buttons(self) -> None:
        selected = self._selected()
        self.submit_button.setEnabled(
            self._prepared is not None and self._prepared.size > 0 and not self._prepared.is_unchanged
        )
        self._remove_button.setEnabled(selected is not None)
        self._preview_button.setEnabled(selected is not None)

    def start_over(self) -> None:
        """Clear the selection."""
        self.context.run_in_background(self._save_selection(None))
        self._prepared = None
        self._remove_temp_folders()
        if self._failed:
            self._failed = False
            self.context.run_in_background(self._discard_failed_uploads())
        self.error_banner.set_message("")
        if self._details is not None:
            self._show_idle(self._details)
        self.drop_zone.choose.setFocus()

    async def _discard_failed_uploads(self) -> None:
        for upload in await api.list_pending_uploads(self.session):
            if upload.assignment == self._assignment:
                await api.discard_upload(self.session, upload=upload)
        self.context.refresh_status()

    # Submitting

    def submit_selection(self, prepared: api.PreparedSubmission, *, needs_review: bool) -> None:
        """Submit files at once, or show them first if something about them needs the student's attention."""
        if self._saving or self._pending_item is not None:
            return
        self.show_selection(prepared)
        if not (
            needs_review
            or prepared.rejected
            or prepared.missing
            or prepared.removed
            or len(prepared.unmodified_starter_files)
            == sum(bool(entry.file.size) for entry in prepared.files)
            or any(entry.warning for entry in prepared.files)
        ):
            self.submit_button.click()

    def _submit(self) -> None:
        if self._prepared is None or self._saving:
            return
        prepared, note = self._prepared, self.note.toPlainText().strip()
        self._saving, self._failed, self._status_refreshed = True, False, False
        self.error_banner.set_message("")
        self._title.setText(_("Submitting"))
        self.progress.show_progress(api.SubmissionProgress(None, 0, prepared.size))
        self._show_only(self.progress)
        self.receipt.show_version(None)
        # The task outlives the page, so that navigating away does not cancel the submission.
        self.context.run_save(self._send(prepared, note))

    async def _send(self, prepared: api.PreparedSubmission, note: str) -> bool:
        """Write the submission to the outbox, and return whether that succeeded."""
        try:
            item = await api.submit_files(
                self.session,
                assignment=self._assignment,
                prepared=prepared,
                note=note,
                on_progress=self._on_progress,
            )
        except Exception as error:
            self._saving, self._failed = False, not isinstance(error, InvalidFileError)
            if self._closed or not self._on_bad_file(error):
                raise
            self._show_only(self._review)
            if isinstance(error, InvalidFileError):
                await self._recheck_files(prepared, error)
            return False
        self._saving = False
        self._prepared = None
        self._remove_temp_folders()
        contents = [(chosen.path, chosen.file.sha256) for chosen in prepared.files]
        await asyncio.to_thread(working_copies.mark_exported, self.session, contents)
        await self._save_selection(None)
        await self.session.drafts.delete(self._note_draft_key)
        if not self._closed:
            self._note_autosave.clear()
            self._track_submission(item, typed=self._typed_file in [entry.path for entry in prepared.files])
        return True

    async def _recheck_files(self, prepared: api.PreparedSubmission, error: InvalidFileError) -> None:
        """Refresh the selection after a file has changed, so that the student need not select it again."""
        try:
            self.show_selection(
                await api.refresh_selection(self.session, assignment=self._assignment, prepared=prepared)
            )
        except InvalidFileError:  # All the files are gone.
            self.start_over()
            self._on_bad_file(error)
            return
        except ClientError as other:
            self._on_bad_file(other)
            return
        text = _("{problem} The file list has been refreshed. Submit again when your files are ready.")
        self.error_banner.set_message(text.format(problem=f"{error.location}: {error.message}"))

    def _on_progress(self, progress: api.SubmissionProgress) -> None:
        if self._saving and not self._status_refreshed:
            self._status_refreshed = True
            self.context.refresh_status()
        if not self._closed:
            self.progress.show_progress(progress)
            if progress.item is not None:
                self._status_label.setText(_pending_status_text(progress))

    def _track_submission(self, item: OutboxItem, *, typed: bool = False) -> None:
        self._pending_item = item
        self._title.setText(_("Submitting"))
        self._status_label.setText(_pending_status_text(api.SubmissionProgress(item, 0, 0)))
        self._show_only(self.progress, self._status_label, self._pending_box)
        self._wait_task = self.tasks.start(
            self._wait_until_committed(item, typed=typed), key="follow", on_error=self._on_rejected
        )

    async def _wait_until_committed(self, item: OutboxItem, *, typed: bool) -> None:
        """Wait for the commit. From then on, the receipt shows replication progress."""
        item = await api.wait_for_submission(
            self.session,
            item=item,
            until=ItemState.ACCEPTED,
            timeout_s=COMMIT_TIMEOUT_S,
            on_progress=self._on_progress,
        )
        if typed and item.state in (ItemState.ACCEPTED, ItemState.DURABLE):
            await self.context.workspaces.typed_answer(self._assignment).clear()
        self._pending_item = None
        self._on_changed()

    def _on_rejected(self, error: Exception) -> bool:
        self._pending_item = None
        handled = self._on_bad_file(error)
        self._on_changed()
        return handled

    # Unsubmitting

    def _confirm_cancel(self) -> None:
        item, details = self._pending_item, self._details
        if item is None or details is None:
            return

        async def on_confirm() -> None:
            await api.cancel_submission(self.session, item=item)
            if self._wait_task is not None:
                self._wait_task.cancel()
            self._pending_item = None
            self._on_changed()

        confirm(
            self,
            "recall",
            ConfirmPrompt(
                _("Unsubmit your work?"),
                _("This work will not be submitted. {rule}").format(rule=details.deadline.late_policy_text()),
                _("&Unsubmit"),
                danger=True,
            ),
            self.context.messages,
            on_confirm,
        )

    def _confirm_unsubmit(self) -> None:
        details = self._details
        if details is None or details.current_version is None:
            return
        current = details.current_version

        async def on_confirm() -> None:
            sent = await unsubmit(self.session, version=current)
            if sent.is_pending:
                self.context.messages.warning(
                    _("Your request to unsubmit is saved and will sync automatically"),
                    hint=_("Version {number} remains submitted until then.").format(number=current.number),
                )
            self._on_changed()

        confirm(
            self,
            "withdraw",
            ConfirmPrompt(
                _("Unsubmit version {number}?").format(number=current.number),
                details.deadline.unsubmit_text(current.number),
                _("&Unsubmit"),
                danger=True,
            ),
            self.context.messages,
            on_confirm,
        )

    def close_panel(self) -> None:
        """Clean up when the page closes. Running and resumable uploads are unaffected."""
        self._closed = True
        if self._unchecked and self.tasks.is_running("check"):
            self.context.run_in_background(self._save_selection(self._prepared, self._unchecked))
        elif self._prepared is None:
            self._remove_temp_folders()


def _pending_status_text(progress: api.SubmissionProgress) -> str:
    """Describe where an uncommitted submission is stored and what it is waiting for."""
    full = [replica.name for replica in progress.replicas if replica.is_disk_full]
    if full:
        return _(
            "Your work is saved on this computer, but there is not enough disk space on {names}. Tell your "
            "instructor. It will sync automatically when space is available."
        ).format(names=", ".join(full))
    if progress.item is not None and progress.item.copies:
        return handoff_copies_text(len(progress.item.copies))
    return _(
        "Your work is saved on this computer and will sync automatically. You can leave this page, but "
        "keep the computer on until your work is received."
    )


def _validation_messages(prepared: api.PreparedSubmission) -> Iterator[tuple[str, str, str]]:
    """Yield the (icon, tone, text) of each validation result."""
    neutral = "file", "muted"  # green ticks are for submitted work only
    single = prepared.files[0] if len(prepared.files) == 1 else None
    if not prepared.files:
        yield "alert", "warning", _("There are no files to submit.")
    elif single is None:
        template = ngettext("{n} file, {size}", "{n} files, {size}", len(prepared.files))
        yield (
            *neutral,
            template.format(n=format_integer(len(prepared.files)), size=format_size(prepared.size)),
        )
    elif single.pages:
        pages = ngettext("{n} page", "{n} pages", single.pages).format(n=single.pages)
        yield *neutral, _("{name} is a valid PDF").format(name=single.file.name)
        yield *neutral, f"{pages}, {format_size(prepared.size)}"
        yield *neutral, _("Complete and not password-protected")
    else:
        yield *neutral, f"{single.file.name}, {format_size(prepared.size)}"
    if prepared.missing:
        missing_text = _("Missing: {files}.").format(files=format_requirements(prepared.missing))
        yield "alert", "warning", f"{missing_text} {format_hints(prepared.missing)}".strip()
    elif prepared.required:
        yield *neutral, _("All required files are included")
    others = [
        entry.file.name
        for entry in prepared.files
        if not matches_requirements(prepared.required, entry.file.name)
    ]
    if others:
        yield "info", "accent", _("Additional files: {files}").format(files=summarize_names(others))
    if prepared.unmodified_starter_files:
        text = _("Unchanged starter files: {files}").format(
            files=summarize_names(prepared.unmodified_starter_files)
        )
        has_modified = len(prepared.unmodified_starter_files) < len(prepared.files)
        yield *(("info", "accent") if has_modified else ("alert", "warning")), text
    if prepared.is_unchanged:
        yield "alert", "warning", _("No changes since your last submission")
    elif changed := prepared.changed:
        yield *neutral, _("Updated since your last version: {names}").format(names=summarize_names(changed))
    elif prepared.previous_files:
        yield *neutral, _("Different from your last version")
    yield from _selection_messages(prepared)
    yield from _problem_messages(prepared)


def _selection_messages(prepared: api.PreparedSubmission) -> Iterator[tuple[str, str, str]]:
    """Yield messages about files that were renamed, added, carried over, removed or excluded."""
    if other_names := describe_renames(prepared.files):
        yield "info", "accent", other_names
    if added := {entry.file.name for entry in prepared.files}.intersection(prepared.added):
        yield "info", "accent", _("New in your folder: {names}").format(names=summarize_names(sorted(added)))
    if carried_over := [entry.file.name for entry in prepared.files if entry.is_carried_over]:
        yield (
            "info",
            "accent",
            _("Kept from your last version: {names}").format(names=summarize_names(carried_over)),
        )
    if dropped := prepared.removed:
        names = summarize_names([file.name for file in dropped])
        yield "alert", "warning", _("Removed since your last version: {names}").format(names=names)
    if prepared.previous_unavailable:
        yield "alert", "warning", _("Your previous files cannot be opened now. Add all your files again.")
    if prepared.excluded:
        names = summarize_names([entry.name for entry in prepared.excluded])
        yield "info", "accent", _("Excluded as generated or ignored: {names}").format(names=names)


def _problem_messages(prepared: api.PreparedSubmission) -> Iterator[tuple[str, str, str]]:
    """Yield one message per kind of warning, then the rejected files."""
    missing = prepared.missing
    warnings: dict[str, list[str]] = {}
    for entry in prepared.files:
        blank = missing and is_blank(entry.file) and matches_requirements(missing, entry.file.name)
        if entry.warning or blank:
            warnings.setdefault(entry.warning or _("The file is empty."), []).append(entry.file.name)
    for warning, names in warnings.items():
        yield (
            "alert",
            "warning",
            warning if len(prepared.files) == 1 else f"{summarize_names(names)}: {warning}",
        )
    for error in prepared.rejected[:MAX_REJECTED_SHOWN]:
        yield "alert", "danger", _("Not included: {problem}").format(problem=error)
    more = len(prepared.rejected) - MAX_REJECTED_SHOWN
    if more > 0:
        yield (
            "alert",
            "danger",
            ngettext("{n} more file not included", "{n} more files not included", more).format(n=more),
        )


class PreviewDialog(Dialog):
    """Previews a local file before it is submitted."""

    def __init__(self, parent: QWidget, context: PageContext, path: Path) -> None:
        super().__init__(parent, "preview", path.name, _("&Close"), context.messages, width=PREVIEW_WIDTH)
        self.cancel_button.hide()
        self.file = FileView("preview", self.tasks)
        self.reader = self.file.reader
        self.file.setMinimumHeight(min(PREVIEW_HEIGHT, parent.window().height() - PREVIEW_CHROME_HEIGHT))
        self.add(self.file)
        self.finished.connect(lambda _result: self.file.close_file())
        self.tasks.start(self._load(path), key="load", on_error=self.show_error)

    async def _load(self, path: Path) -> None:
        try:
            data = await asyncio.to_thread(path.read_bytes)
        except OSError as error:
            raise InvalidFileError(
                _("The file cannot be read: {reason}.").format(reason=error.strerror or error),
                location=path.name,
                hint=_("Check that it has not been moved or deleted, or copy it to this computer first."),
            ) from error
        await self.file.show_file(path.name, data)
