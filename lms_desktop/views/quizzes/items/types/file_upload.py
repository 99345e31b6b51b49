"""The widgets for questions that students answer by uploading files."""

from collections.abc import Sequence
from functools import partial
from pathlib import Path

from lms_desktop.assessment.prompts import MAX_RESPONSE_FILES, Response, ResponseFile
from lms_desktop.client.errors import ClientError
from lms_desktop.client.formatting import format_size
from lms_desktop.i18n import _
from lms_desktop.views.quizzes.items.answer_widget import AnswerWidget
from lms_desktop.views.widgets.common import (
    Banner,
    ElidedLabel,
    add_to_layout,
    button,
    clear_layout,
    hbox,
    icon_button,
    label,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import choose_files
from lms_desktop.views.widgets.screen_reader import announce
from lms_desktop.views.widgets.tasks import LatestTask


class FileUploadWidget(AnswerWidget):
    def build(self) -> None:
        super().build()
        self._files: tuple[ResponseFile, ...] = ()
        self._is_read_only = False
        self._rows, self._status, self._upload = vbox(gap=2), Banner(), LatestTask(self)
        self._choose = button(
            _("Add files ..."), f"{self.prefix}.add", icon_name="upload", on_click=self._browse
        )
        self._cancel = button(_("Cancel upload"), f"{self.prefix}.cancel", on_click=self._stop)
        add_to_layout(
            self.body, (wrap_layout(self._rows), self._status, hbox(self._choose, self._cancel, None))
        )
        self._show()

    def response(self) -> Response:
        return Response(self.prompt.item, files=self._files)

    def set_response(self, response: Response) -> None:
        self._files = response.files
        self._show()

    def set_read_only(self, read_only: bool) -> None:
        if read_only != self._is_read_only:
            self._is_read_only = read_only
            self._stop()

    def add_files(self, paths: Sequence[Path]) -> None:
        """Upload files. Each replaces an earlier one of the same name."""
        if len({file.name for file in self._files} | {path.name for path in paths}) > MAX_RESPONSE_FILES:
            text = _("You can add up to {limit} files. Put more into a ZIP file.")
            self._status.set_message(text.format(limit=MAX_RESPONSE_FILES), "danger")
        elif not self._is_read_only:
            self._upload.start(self._attach(paths))

    def _browse(self) -> None:
        choose_files(self, _("Choose files"), _("All files (*)"), self.add_files)

    async def _attach(self, paths: Sequence[Path]) -> None:
        problems = []
        for path in paths:
            self._show(uploading=True)
            self._status.set_message(_("Uploading {name} ...").format(name=path.name))
            try:
                added = await self.handlers.attach(path)
            except ClientError as error:
                problems.append(str(error))
            else:
                self._files = (*(file for file in self._files if file.name != added.name), added)
                self.changed.emit()
                announce(self, _("Added {name}").format(name=added.name))
        self._status.set_message("\n".join(problems), "danger")
        self._show()

    def _stop(self) -> None:
        self._upload.stop()
        self._status.set_message("")
        self._show()

    def _remove(self, removed: ResponseFile) -> None:
        self._files = tuple(file for file in self._files if file != removed)
        self._show(uploading=self._upload.is_running)
        self.changed.emit()

    def _show(self, *, uploading: bool = False) -> None:
        self._choose.setVisible(not self._is_read_only)
        self._choose.setEnabled(self.handlers.attach is not None and not uploading)
        self._cancel.setVisible(uploading)
        clear_layout(self._rows)
        if not self._files:
            self._rows.addWidget(label(_("No files"), "muted"))
        for number, file in enumerate(self._files, 1):
            name = f"{self.prefix}.file.{number}"
            row = hbox(ElidedLabel(file.name), label(format_size(file.size), "muted"), None)
            if self.handlers.open_file:
                row.addWidget(
                    button(_("Open"), f"{name}.open", on_click=partial(self.handlers.open_file, file))
                )
            if not self._is_read_only:
                title = _("Remove {name}").format(name=file.name)
                row.addWidget(icon_button("close", f"{name}.remove", title, partial(self._remove, file)))
            self._rows.addLayout(row)
