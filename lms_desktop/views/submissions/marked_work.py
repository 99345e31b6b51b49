"""The card in which a student reads their own or their team's work, with any released annotations."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from lms_desktop.assessment.annotations import Annotation
from lms_desktop.client.files.blobs import FileEntry, StoredFiles
from lms_desktop.client.submissions.form_labels import TEAM_WORK_HEADING
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.client.submissions.team_work import TeamVersion
from lms_desktop.errors import UserFacingError
from lms_desktop.file_types import FileType, file_type
from lms_desktop.i18n import _
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.text.prose import ANSWER_FILE_NAME
from lms_desktop.views.annotations.annotated_view import AnnotatedView
from lms_desktop.views.screen.page import Page, Route
from lms_desktop.views.viewer.file_actions import FileActions
from lms_desktop.views.viewer.file_pages import FileChooser
from lms_desktop.views.viewer.file_view import FileView
from lms_desktop.views.viewer.photo_pages import following_photos
from lms_desktop.views.widgets.common import Card, ElidedLabel, add_to_layout, button, hbox, label

VIEWER_HEIGHT = 460  # pixels
MAX_AUTOMATIC_BYTES = 15_000_000  # A whole class opens its grades at once, often over slow Wi-Fi.

_OpenFiles = Callable[[], Awaitable[StoredFiles]]


class MarkedWorkCard(Card):
    """Loads in the background, so that the receipt and the grade never wait for a download."""

    def __init__(self, page: Page) -> None:
        super().__init__(gap=8)
        self._page = page
        self._stored: StoredFiles | None = None
        self._shown_submission = 0
        self._chooser = FileChooser("marked.files")
        self._chooser.chosen.connect(lambda file: page.tasks.start(self._show(file), key="open"))
        self.file = FileView("marked", page.tasks)
        self.file.photo_reached.connect(lambda photo: self._chooser.select(photo.file.name))
        self.annotated = AnnotatedView(
            self.file, page.tasks, lambda name: self._show(self._chooser.select(name)), list_below=True
        )
        self.annotated.setFixedHeight(VIEWER_HEIGHT)
        actions = FileActions(page, page.context, page.tasks, holds_grades=True)
        exports = self.annotated.export_entries(actions)
        self.file.add_overflow_menu(
            actions.menu(
                "marked.file", lambda: self.file.export_name, self.file.data, _("More tools"), exports
            )
        )
        self._title = label("", "section")
        self._file_name = ElidedLabel("", "muted")
        self._route = Route("")
        larger = button(
            _("Full view"), "marked.open", kind="link", on_click=lambda: page.context.navigate(self._route)
        )
        self._note = label(
            _("Only the first photo is loaded. Choose another to see the rest."), "muted", wrap=True
        )
        self._note.hide()
        add_to_layout(
            self.body,
            (
                hbox(self._title, self._file_name, larger, stretch=1),
                self._chooser,
                self.annotated,
                self._note,
            ),
        )

    def show_version(self, version: SubmissionRow, released: Sequence[Annotation]) -> None:
        """Show a submission with its own annotations from `released`. Files that are already shown stay."""
        title = _("Your work") if version.is_current else _("Your work, version {number}")
        self._title.setText(title.format(number=version.number))
        annotations = [annotation for annotation in released if annotation.submission == version.submission]
        self._start(version, annotations, partial(open_own_submission, self._page.session, version=version))

    def show_team_version(self, version: TeamVersion, *, is_current: bool) -> None:
        """Like `show_version`, for the work that a classmate submitted for the student."""
        self._title.setText(_(TEAM_WORK_HEADING) if is_current else version.title)
        self._start(version, version.annotations, partial(version.open, self._page.session))

    def clear(self) -> None:
        """Drop the work, which the student may no longer be allowed to see."""
        self._page.tasks.cancel_key("marked")
        self._forget_version()
        self.file.close_file()

    def _start(
        self, version: SubmissionRow | TeamVersion, annotations: Sequence[Annotation], open_files: _OpenFiles
    ) -> None:
        self._route = Route("version", version.submission, version.title, version)
        loading = self._load(version.submission, annotations, open_files)
        self._page.tasks.start(loading, key="marked", on_error=self._show_error)

    async def _load(self, submission: int, annotations: Sequence[Annotation], open_files: _OpenFiles) -> None:
        is_new = submission != self._shown_submission
        if is_new:
            self._forget_version()
            self.file.close_file(_("Loading ..."))
        self.annotated.set_annotations(annotations)
        self.annotated.list.setVisible(bool(annotations))
        if not is_new:
            return
        self._stored = await open_files()
        self._chooser.show_files(self._stored.files)
        first = self._chooser.currentData()
        if len(self._stored.files) == 1 and first.name != ANSWER_FILE_NAME:  # The chooser names several.
            self._file_name.set_full_text(first.name)
        photos = (
            following_photos(self._stored.files, first.name)
            if file_type(first.name) is FileType.IMAGE
            else []
        )
        if first.size > MAX_AUTOMATIC_BYTES:
            self.file.close_file(_("This file is large"), _("Choose Full view to open it."))
        elif sum(file.size for file in (first, *photos)) > MAX_AUTOMATIC_BYTES:
            await self.file.show_file(first.name, await self._stored.read(first), first)
            self._note.show()
        else:
            await self._show(first)
        self._shown_submission = submission

    async def _show(self, file: FileEntry) -> None:
        self._note.hide()
        if self._stored is not None:
            await self.file.show_stored(self._stored, file)

    def _forget_version(self) -> None:
        """Drop the files, so that they cannot be opened under the marks of another version."""
        self._shown_submission = 0
        self._stored = None
        self._note.hide()
        self._file_name.set_full_text("")
        self._chooser.show_files(())
        self._page.tasks.cancel_key("open")

    def _show_error(self, error: Exception) -> bool:
        if not isinstance(error, UserFacingError):
            return False
        self._shown_submission = 0
        self.file.close_file(_("Could not open the submission"), str(error))
        return True
