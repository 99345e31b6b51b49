"""The list in which a student checks their files before submitting."""

from dataclasses import replace

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses.file_requirements import matches_requirements
from lms_desktop.client.files import pdf_conversion
from lms_desktop.client.files.generated_files import classify_paths
from lms_desktop.client.files.preflight import CheckedFile
from lms_desktop.client.submissions import submit as api
from lms_desktop.client.submissions.selection_messages import validation_messages
from lms_desktop.client.submissions.typed_answers import SAMPLE_PDF_NAME
from lms_desktop.i18n import _, ngettext
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.submissions.file_thumbnails import FileThumbnails, has_thumbnail
from lms_desktop.views.submissions.selection_dialogs import PreviewDialog
from lms_desktop.views.widgets.common import button, clear_layout, hbox, label, relabel, vbox
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.layouts import FlowLayout


class SelectionReview(QWidget):
    """Shows a selection with its warnings. Emits `edited(PreparedSubmission)` when files are removed.

    The owner connects the public buttons.
    """

    edited = Signal(object)

    def __init__(self, context: PageContext) -> None:
        super().__init__()
        self.context = context
        self._prepared = api.PreparedSubmission(())
        self._checks = vbox(gap=6)
        self.keep_button = button("", "submission.keep", icon_name="history")
        self.excluded_button = button(_("Review excluded files ..."), "submission.excluded")
        self._remove_previous_button = button(
            _("Remove previous files"), "submission.remove_previous", on_click=self._remove_previous_files
        )
        self.files = FileThumbnails()
        self.files.selection_changed.connect(self._update_buttons)
        self.files.activated.connect(lambda _index: self._preview_file())
        remedies = FlowLayout(
            self.keep_button, self.excluded_button, self._remove_previous_button, align_left=True
        )
        self.setLayout(vbox(self._checks, remedies, self.files, self._build_toolbar(), gap=8))

    def _build_toolbar(self) -> FlowLayout:
        """Build the buttons below the files. They are quiet, so that only Submit stands out."""
        self.add_button = button(_("Add &more ..."), "submission.add", kind="quiet", icon_name="plus")
        self._preview_button = button(
            _("Pre&view"), "submission.preview", kind="quiet", icon_name="search", on_click=self._preview_file
        )
        self._remove_button = button(
            _("R&emove"), "submission.remove", kind="quiet", icon_name="close", on_click=self._remove_selected
        )
        self.combine_button = button(
            _("Combine into P&DF ..."), "submission.combine", kind="quiet", icon_name="file"
        )
        self.start_over_button = button(
            _("St&art over"), "submission.start_over", kind="quiet", icon_name="history"
        )
        return FlowLayout(
            self.add_button,
            self._preview_button,
            self._remove_button,
            self.combine_button,
            self.start_over_button,
            align_left=True,
            gap=2,
        )

    def show_selection(self, prepared: api.PreparedSubmission) -> None:
        """Show the files and their validation results."""
        self._prepared = prepared
        several = len(prepared.files) != 1
        clear_layout(self._checks)
        for symbol, tone, text in validation_messages(prepared):
            self._checks.addLayout(
                hbox(IconLabel(symbol, tone, 18), label(text, wrap=True), gap=10, stretch=1)
            )
        generated = classify_paths(entry.file.name for entry in prepared.files)
        self.files.show_files(
            sorted(prepared.files, key=lambda entry: (entry.is_carried_over, entry.file.name in generated))
        )
        self.excluded_button.setVisible(bool(prepared.excluded))
        self._remove_previous_button.setVisible(any(entry.is_carried_over for entry in prepared.files))
        self.files.setVisible(several or has_thumbnail(prepared.files[0]))
        self._remove_button.setVisible(several or prepared.is_attachment)
        self.start_over_button.setVisible(not prepared.is_attachment)
        can_combine = 0 < len(prepared.files) <= pdf_conversion.MAX_PARTS and (
            several or not prepared.files[0].pages
        )
        self.combine_button.setVisible(
            can_combine and matches_requirements(prepared.required, SAMPLE_PDF_NAME)
        )
        count = len(prepared.removed)
        relabel(
            self.keep_button,
            ngettext("Keep {n} previ&ous file", "Keep {n} previ&ous files", count).format(n=count),
        )
        self.keep_button.setVisible(count > 0)
        self._update_buttons()

    def _preview_file(self) -> None:
        file = self._selected()
        if file is not None:
            PreviewDialog(self, self.context, file.path).open()

    def _selected(self) -> CheckedFile | None:
        """Return the highlighted file, or the only file."""
        files = self._prepared.files
        return files[0] if len(files) == 1 else self.files.selected_file()

    def _update_buttons(self) -> None:
        for widget in (self._remove_button, self._preview_button):
            widget.setEnabled(self._selected() is not None)

    def _remove_selected(self) -> None:
        selected = self._selected()
        remaining = tuple(entry for entry in self._prepared.files if entry != selected)
        self.edited.emit(replace(self._prepared, files=remaining, rejected=()))

    def _remove_previous_files(self) -> None:
        chosen = tuple(entry for entry in self._prepared.files if not entry.is_carried_over)
        self.edited.emit(replace(self._prepared, files=chosen))

    def remedy(self) -> QWidget | None:
        """Return the button that deals with the selection's problem, if it has one."""
        prepared = self._prepared
        all_unmodified = len(prepared.unmodified_starter_files) == len(prepared.files)
        if prepared.rejected or all_unmodified or any(entry.warning for entry in prepared.files):
            return self.add_button if prepared.is_attachment else self.start_over_button
        return self.add_button if prepared.missing else None
