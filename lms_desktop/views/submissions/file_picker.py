"""The drop zone in which a student chooses the files to submit."""

from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses.file_requirements import (
    format_hints,
    format_requirements,
)
from lms_desktop.client.submissions.student_assignment import AssignmentDetails
from lms_desktop.client.submissions.typed_answers import accepts_typed_answer
from lms_desktop.i18n import N_, _
from lms_desktop.views.widgets.common import (
    attach_menu,
    button,
    hbox,
    icon_button,
    label,
    relabel,
    restyle,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import choose_folder
from lms_desktop.views.widgets.fields import DropZone
from lms_desktop.views.widgets.icons import icon


class FilePicker(QWidget):
    """Names the required files, and passes chosen files and folders to `on_chosen`."""

    def __init__(
        self,
        on_chosen: Callable[[Sequence[Path]], None],
        on_type: Callable[[], None],
        on_previous: Callable[[], object],
    ) -> None:
        super().__init__()
        self.drop_zone = DropZone(
            "submission.drop", _("Drop files here"), name_filter=N_("All files (*)"), multiple=True
        )
        self.drop_zone.dropped.connect(lambda path: on_chosen((path,)))
        self.drop_zone.dropped_many.connect(on_chosen)
        self._text_button = button(_("&Type or paste text"), "submission.text", kind="link", on_click=on_type)
        self._required_label = label("", "strong", wrap=True)
        self._hint_label = label("", "small", wrap=True)
        choose = partial(choose_folder, self, _("Choose a folder"), lambda path: on_chosen((path,)))
        more = attach_menu(
            icon_button("more", "submission.more", _("More ways to add files")),
            "submission",
            [("folder", "upload", _("Choose a &folder ..."), choose)],
        )
        previous = button(
            _("Show previous files"),
            "submission.previous",
            kind="link",
            on_click=on_previous,
        )
        self._keeps_previous = False
        self._previous_hint = label(
            _("Your previous files are kept. Add only what is new or has changed."), wrap=True
        )
        self._previous = wrap_layout(vbox(self._previous_hint, hbox(previous, None), gap=2))
        self.setLayout(
            vbox(
                self._required_label,
                self._hint_label,
                self._previous,
                self.drop_zone,
                hbox(self._text_button, None, more),
                gap=8,
            )
        )

    def show_assignment(self, details: AssignmentDetails, *, has_text: bool) -> None:
        """Show the requirements. `has_text` means that the student has typed an answer."""
        content = details.row.content
        template = (
            _("Required files (no others allowed): {files}")
            if content.required_files_only
            else _("Required files: {files}")
        )
        self._required_label.setText(template.format(files=format_requirements(content.required_files)))
        self._required_label.setVisible(bool(content.required_files))
        self._hint_label.setText(format_hints(content.required_files) if content.required_files else "")
        self._hint_label.setVisible(bool(self._hint_label.text()))
        is_attachment = content.kind.takes_text_and_files
        restyle(self.drop_zone.choose, kind="" if is_attachment else "primary")
        self.drop_zone.choose.setIcon(icon("file") if is_attachment else icon("file", "on_accent"))
        self._keeps_previous = bool(details.versions) and not is_attachment
        relabel(self._text_button, _("Open your &typed answer") if has_text else _("&Type or paste text"))
        self._text_button.setVisible(not is_attachment and (has_text or accepts_typed_answer(content)))

    def set_emptied(self, is_emptied: bool) -> None:
        """Say that the last version's files are kept or, if the student has removed them, offer them back."""
        self._previous.setVisible(is_emptied or self._keeps_previous)
        self._previous_hint.setVisible(not is_emptied)
