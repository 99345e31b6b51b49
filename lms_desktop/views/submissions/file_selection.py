"""The files that a student has chosen but not yet submitted."""

import asyncio
import contextlib
import os
from collections.abc import Coroutine, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QMenu, QPlainTextEdit, QWidget
from shiboken6 import isValid

from lms_desktop.client.errors import ClientError, FileWriteError, InvalidFileError
from lms_desktop.client.files import pdf_conversion
from lms_desktop.client.files.destinations import FileDestination
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.files.folder_scan import Excluded
from lms_desktop.client.formatting import format_size
from lms_desktop.client.submissions import submit as api
from lms_desktop.client.submissions import temp_files, unsubmitted, working_copies
from lms_desktop.client.submissions.answer_autosaves import TypedAnswer
from lms_desktop.client.submissions.student_assignment import AssignmentDetails
from lms_desktop.client.submissions.typed_answers import (
    check_answer,
    prepare_answer_with_files,
    prepare_typed_answer,
)
from lms_desktop.i18n import _
from lms_desktop.system import filesystem
from lms_desktop.text.prose import ANSWER_FILE_NAME
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.submissions.file_picker import FilePicker
from lms_desktop.views.submissions.pdf_dialogs import CombineFilesDialog
from lms_desktop.views.submissions.selection_dialogs import ExcludedDialog, PlacementDialog
from lms_desktop.views.submissions.selection_review import SelectionReview
from lms_desktop.views.widgets.common import button, escape_mnemonics, hbox, named, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import FormErrorBanner, choose_files
from lms_desktop.views.widgets.notifications import describe_error
from lms_desktop.views.widgets.tasks import TaskScope

MAX_EDITED_SHOWN = 20


class FileSelection(QWidget):
    """Validates the files that a student chooses, and keeps the selection as a local autosave.

    It shows a file picker while nothing is selected.

    Attributes:
        error_banner: The owner adds this to its layout, so that an error stays after the selection is gone.
        is_locked: Set while a submission is being sent, so that a slow validation cannot replace its files.
    """

    selected = Signal()
    typing_requested = Signal()
    cleared = Signal()
    checking_changed = Signal()

    def __init__(self, form: QWidget, context: PageContext, tasks: TaskScope, assignment: int) -> None:
        super().__init__()
        self.context = context
        self.session = context.session
        self.tasks = tasks
        self._assignment = assignment
        self._details: AssignmentDetails | None = None
        self.prepared: api.PreparedSubmission | None = None
        self.is_locked = False
        self._unchecked: Sequence[Path] = ()
        self._temp_folders: list[Path] = []  # Files generated only for this submission.
        self._typed_file: Path | None = None  # The file generated from typed text.
        self._typed_digest = b""
        self._emptied_at: int | None = None  # The latest version when the student removed every file.
        self._check_task: asyncio.Task[None] | None = None
        self.error_banner = self._build_error_banner(form)
        self.picker = FilePicker(
            self.add_files, self.typing_requested.emit, lambda: self._start_check(self._show_previous())
        )
        self.review = review = SelectionReview(context)
        review.edited.connect(self._on_removed)
        review.add_button.clicked.connect(self._choose_files)
        review.combine_button.clicked.connect(self._combine_into_pdf)
        review.excluded_button.clicked.connect(self._review_excluded)
        review.keep_button.clicked.connect(lambda: self._start_check(self._keep_previous_files()))
        review.start_over_button.clicked.connect(self.start_over)
        self.setLayout(vbox(self._build_edited_box(), self.picker, review, gap=12))
        self._edited.hide()
        review.hide()

    def _build_edited_box(self) -> QWidget:
        menu_button = button(_("Add edited file"), "submission.edited", icon_name="edit")
        self._edited_menu = named(QMenu(menu_button), "submission.edited.menu", _("Edited files"))
        menu_button.setMenu(self._edited_menu)
        self._edited = wrap_layout(hbox(menu_button, None))
        return self._edited

    def _build_error_banner(self, form: QWidget) -> FormErrorBanner:
        banner = FormErrorBanner(form)
        self._cancel = button(_("Cancel"), "submission.cancel", on_click=self._cancel_check)
        banner.layout().addWidget(self._cancel)
        self._cancel.hide()
        return banner

    @property
    def can_submit(self) -> bool:
        """Whether the files are checked, and differ from the last submission."""
        prepared = self.prepared
        return (
            self.review.isEnabled()
            and prepared is not None
            and prepared.size > 0
            and not prepared.is_unchanged
        )

    @property
    def has_outdated_text(self) -> bool:
        """Whether a file was made from the typed answer before it was continued on another computer."""
        if self.prepared is None or not self._includes_text(self.prepared):
            return False
        return bool(self._answer.text) and self._answer.digest != self._typed_digest

    @property
    def _answer(self) -> TypedAnswer:
        return self.context.workspaces.typed_answer(self._assignment).answer

    def _includes_text(self, prepared: api.PreparedSubmission) -> bool:
        return self._typed_file in [entry.path for entry in prepared.files]

    def show_assignment(self, details: AssignmentDetails) -> None:
        """Show the requirements. The first call restores an earlier selection."""
        if self._details is None:
            self.tasks.start(self._restore(), key="restore", on_error=self.show_error)
        self._details = details
        self.refresh_edited_files()
        self.picker.show_assignment(details, has_text=bool(self._answer.text))
        self.picker.set_emptied(self._is_emptied)

    def show_selection(self, prepared: api.PreparedSubmission, *, restored: bool = False) -> None:
        """Show the files, and save the selection unless it was `restored`."""
        if prepared.is_attachment and not (prepared.files or prepared.rejected or prepared.excluded):
            self._clear()
            return
        if not restored:
            self.context.run_in_background(self._save_selection(prepared))
        self._set_prepared(prepared)
        self.review.show_selection(prepared)
        self.selected.emit()

    def _on_removed(self, prepared: api.PreparedSubmission) -> None:
        if prepared.removed and not prepared.files:
            self._emptied_at = self._latest_version
        self.show_selection(prepared)

    @property
    def _is_emptied(self) -> bool:
        """Whether the student has removed the last version's files, which only she may then bring back."""
        return self._emptied_at == self._latest_version

    def start_over(self) -> None:
        """Clear the selection, and forget which files were removed."""
        self._emptied_at = None
        self._clear()

    def _clear(self) -> None:
        self.context.run_in_background(self._save_selection(None))
        self._set_prepared(None)
        self._remove_temp_folders()
        self.error_banner.set_message("")
        self.cleared.emit()
        self.picker.drop_zone.choose.setFocus()

    async def mark_submitted(self, prepared: api.PreparedSubmission) -> bytes:
        """Clear the selection once it is submitted, and return the digest of its typed answer, or b"".

        This also works after the page has closed.
        """
        self._emptied_at = None
        self._set_prepared(None)
        self._remove_temp_folders()
        contents = [(chosen.path, chosen.file.sha256) for chosen in prepared.files]
        await asyncio.to_thread(working_copies.mark_exported, self.session, contents)
        await self._save_selection(None)
        return self._typed_digest if self._includes_text(prepared) else b""

    def _set_prepared(self, prepared: api.PreparedSubmission | None) -> None:
        self.prepared = prepared
        if isValid(self):
            self.picker.set_emptied(self._is_emptied)
            if self.isAncestorOf(self.window().focusWidget() or self.window()):
                self.setFocus()  # Hiding the focused widget would move focus to the sidebar.
            self.picker.setVisible(prepared is None)
            self.review.setVisible(prepared is not None)

    async def prepare_text(self, text: str) -> api.PreparedSubmission:
        """Turn a typed answer into a text file. An assignment that takes files keeps the previous ones."""
        self._typed_digest = self._answer.digest
        folder = await temp_files.create_temp_folder(self.session, temp_files.GENERATED_PREFIX)
        self._temp_folders.append(folder)
        prepared = await prepare_typed_answer(
            self.session, assignment=self._assignment, text=text, folder=folder
        )
        self._typed_file = folder / ANSWER_FILE_NAME
        if self._details is not None and self._details.row.content.kind.takes_files:
            prepared = await self._with_previous_unless_removed(prepared)
            self._end_check()
        return prepared

    async def prepare_with_answer(self, text: str) -> api.PreparedSubmission:
        """Return a submission of a typed answer and the selected files. The selection stays as it is."""
        self._typed_digest = self._answer.digest
        folder = await temp_files.create_temp_folder(self.session, temp_files.GENERATED_PREFIX)
        self._temp_folders.append(folder)
        self._typed_file = folder / ANSWER_FILE_NAME
        # A version may have been submitted elsewhere since the files were chosen.
        latest = await api.new_selection(self.session, assignment=self._assignment)
        attached = replace(latest, files=self.prepared.files if self.prepared else ())
        return await prepare_answer_with_files(self.session, text=text, attached=attached, folder=folder)

    async def with_latest_files(self, prepared: api.PreparedSubmission) -> api.PreparedSubmission:
        """See `update_carried_files`."""
        if not any(entry.is_carried_over for entry in prepared.files):
            return prepared
        folder = await temp_files.create_temp_folder(self.session, temp_files.GENERATED_PREFIX)
        self._temp_folders.append(folder)
        return await api.update_carried_files(
            self.session, assignment=self._assignment, prepared=prepared, folder=folder
        )

    def compare_again(self) -> None:
        """Compare the selection with a version that has just been submitted elsewhere."""

        async def compare() -> None:
            await self.tasks.wait_for("restore", "check")
            if self.prepared is not None and not self.is_locked:
                self.add_files(())

        self.tasks.start(compare(), key="compare")

    def start_from_previous(self) -> None:
        """Select the files of the last version, unless the student has chosen some or removed those."""

        async def start() -> None:
            await self.tasks.wait_for("restore", "check")
            if self.prepared is None and not (self.is_locked or self._is_emptied):
                self._start_check(self._attach_previous())

        self.tasks.start(start(), key="previous")

    async def _attach_previous(self) -> None:
        previous = await api.new_selection(self.session, assignment=self._assignment)
        try:
            previous = await self._with_previous(previous)
        except ClientError as error:
            self._end_check(_("Your previous files could not be kept: {problem}").format(problem=error))
            return
        self._end_check()
        if previous.files:
            self.show_selection(previous)

    async def add_text_as_pdf(self, text: str) -> None:
        """Convert a typed answer to a PDF, and start to add that to the selection."""
        check_answer(text)
        self._typed_digest = self._answer.digest
        pdf = await pdf_conversion.convert_to_pdf(
            text, name=self._pdf_title(), folder=self.session.private_dir
        )
        self._typed_file = pdf.path
        self._add_generated_pdf(pdf)

    async def _restore(self) -> None:
        """Show the files that were chosen earlier, as they are now."""
        selection = (await unsubmitted.load_selections(self.session)).get(self._assignment)
        if selection is None or self._check_task is not None:
            return
        if selection.is_emptied:
            self._emptied_at = selection.version
            self.picker.set_emptied(self._is_emptied)
        if selection.files:  # as a check, so that files dropped meanwhile cannot overwrite the selection
            await self._start_check(self._restore_files(selection))
        if selection.unchecked:
            self.add_files([Path(os.fsdecode(path)) for path in selection.unchecked])
            await self._save_selection(self.prepared)

    async def _restore_files(self, selection: unsubmitted.SavedSelection) -> None:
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
            self.show_error(error)
        if self.prepared is None and not self.is_locked:
            self._typed_file = Path(os.fsdecode(selection.typed)) if selection.typed else None
            self._typed_digest = selection.typed_digest
            self.show_selection(prepared, restored=True)

    async def _save_selection(
        self, prepared: api.PreparedSubmission | None, unchecked: Sequence[Path] = ()
    ) -> None:
        chosen = () if prepared is None or prepared.is_unchanged else prepared.files
        is_emptied = self._is_emptied and not (prepared and prepared.is_unchanged)
        if not (chosen or unchecked or is_emptied):
            await unsubmitted.discard_selection(self.session, self._assignment)
        else:
            selection = unsubmitted.SavedSelection(
                chosen,
                self._latest_version,
                os.fsencode(self._typed_file or ""),
                tuple(map(os.fsencode, unchecked)),
                unsubmitted.pack_excluded(prepared.excluded if prepared else ()),
                prepared.folders if prepared else (),
                self._typed_digest,
                is_emptied,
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
        self._edited.setVisible(bool(edited))

    def add_files(
        self,
        paths: Sequence[Path],
        placements: Mapping[Path, FileDestination] | None = None,
        include: Sequence[Excluded] = (),
    ) -> None:
        """Validate paths and add them to the selection, or to the previous version if nothing is selected."""
        self._unchecked = paths
        self._start_check(self._check(paths, placements or {}, include))

    def _start_check(self, coroutine: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        self.error_banner.set_message(_("Checking files ..."), "accent")
        self._cancel.show()
        if not isinstance(self.window().focusWidget(), QPlainTextEdit):  # The student may be typing.
            self.setFocus()  # Disabling the focused widget would move focus to the sidebar.
        for widget in (self.picker, self.review, self._edited):
            widget.setEnabled(False)
        self.checking_changed.emit()
        self._check_task = self.tasks.start(coroutine, key="check", on_error=self.show_error)
        return self._check_task

    def _cancel_check(self) -> None:
        if self._check_task is not None:
            self._check_task.cancel()
        self._end_check()

    async def _check(
        self, paths: Sequence[Path], placements: Mapping[Path, FileDestination], include: Sequence[Excluded]
    ) -> None:
        before = self.prepared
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
                prepared = await self._with_previous_unless_removed(prepared)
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
            prepared = await self.with_latest_files(prepared)
        self._end_check(problem)
        self.show_selection(prepared)

    def _end_check(self, problem: str = "") -> None:
        self.error_banner.set_message(problem)
        self._unchecked = ()
        self._cancel.hide()
        self.picker.setEnabled(True)
        self.review.setEnabled(True)
        self._edited.setEnabled(True)
        self.checking_changed.emit()

    async def _with_previous_unless_removed(self, prepared: api.PreparedSubmission) -> api.PreparedSubmission:
        return prepared if self._is_emptied else await self._with_previous(prepared)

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
        prepared = self.prepared
        if prepared is not None:
            merged = await self._with_previous(prepared)
            self._end_check()
            if self.prepared is prepared and not self.is_locked:
                self.show_selection(merged)

    def _review_excluded(self) -> None:
        if self.prepared is not None:
            excluded = self.prepared.excluded
            messages = self.context.messages
            ExcludedDialog(
                self, messages, excluded, lambda entries: self.add_files((), include=entries)
            ).open()

    def _choose_files(self) -> None:
        choose_files(self, _("Choose files"), _("All files (*)"), self.add_files)

    def _combine_into_pdf(self) -> None:
        """Offer to combine the files into one PDF, which is submitted alongside them."""
        if self.prepared is not None:
            paths = [entry.path for entry in self.prepared.files]
            CombineFilesDialog(self, self.context, paths, self._pdf_title(), self._add_generated_pdf).open()

    @property
    def _latest_version(self) -> int:
        return max((row.number for row in self._details.versions), default=0) if self._details else 0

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

    def _remove_temp_folders(self) -> None:
        folders = self._temp_folders
        self._temp_folders = []
        for folder in folders:
            self.context.run_in_background(
                asyncio.to_thread(filesystem.remove_folder, folder, ignore_errors=True)
            )

    def show_error(self, error: Exception) -> bool:
        """Show an error in the banner. Return False if it also has technical details to report."""
        message = describe_error(error)
        self._end_check(f"{message.text} {message.hint}".strip())
        if self.picker.isVisible() and not isinstance(self.window().focusWidget(), QPlainTextEdit):
            self.picker.drop_zone.choose.setFocus()
        return not message.details

    async def recheck_files(self, prepared: api.PreparedSubmission, error: InvalidFileError) -> None:
        """Refresh the selection after a file has changed, so that the student need not select it again."""
        try:
            self.show_selection(
                await api.refresh_selection(self.session, assignment=self._assignment, prepared=prepared)
            )
        except InvalidFileError:  # All the files are gone.
            self.start_over()
            self.show_error(error)
            return
        except ClientError as other:
            self.show_error(other)
            return
        text = _("{problem} The file list has been refreshed. Submit again when your files are ready.")
        self.error_banner.set_message(text.format(problem=f"{error.location}: {error.message}"))

    def close_selection(self) -> None:
        """Clean up when the page closes. Running and resumable uploads are unaffected."""
        if self._unchecked and self.tasks.is_running("check"):
            self.context.run_in_background(self._save_selection(self.prepared, self._unchecked))
        elif self.prepared is None:
            self._remove_temp_folders()
