"""Shows the photos of a submission as the pages of one document."""

import asyncio
import posixpath
from collections.abc import Callable, Sequence
from itertools import accumulate, dropwhile
from typing import NamedTuple

from lms_desktop.client.errors import ClientError
from lms_desktop.client.files.blobs import FileEntry, StoredFiles
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.file_types import FileType, file_type
from lms_desktop.i18n import _
from lms_desktop.views.viewer.pdf_viewer import PdfViewer
from lms_desktop.views.widgets.tasks import TaskScope

MAX_PHOTOS = 50
MAX_BYTES = 200_000_000


class Photo(NamedTuple):
    """A displayed photo. `first_page` is its 0-based place in the viewer."""

    file: FileEntry
    data: bytes
    first_page: int


def following_photos(files: Sequence[FileEntry], name: str) -> list[FileEntry]:
    """Return the images that follow the file `name` in its folder."""
    folder = posixpath.dirname(name)
    _first, *later = dropwhile(lambda file: file.name != name, files)
    images = [file for file in later if file_type(file.name) is FileType.IMAGE]
    return [file for file in images if posixpath.dirname(file.name) == folder]


class PhotoPages:
    """Appends photos to a viewer as they download, so that the first can be read meanwhile.

    Args:
        on_added: Called after each photo is appended.
        format_name: Turns a file name into the text that is displayed for it.

    Attributes:
        shown: By file name, in page order. Empty unless there are several photos to show.
    """

    def __init__(
        self,
        reader: PdfViewer,
        tasks: TaskScope,
        on_added: Callable[[], None],
        format_name: Callable[[str], str],
    ) -> None:
        self._reader = reader
        self._tasks = tasks
        self._on_added = on_added
        self._format_name = format_name
        self._task: asyncio.Task[None] | None = None
        self._pending: dict[str, asyncio.Event] = {}
        self.shown: dict[str, Photo] = {}

    def start(self, stored: StoredFiles, name: str, data: bytes) -> None:
        """Continue the open image, `name`, with the images that follow it in its folder."""
        first = next(file for file in stored.files if file.name == name)
        following = following_photos(stored.files, name)
        if following:
            self.shown = {name: Photo(first, data, 0)}
            self._pending = {file.name: asyncio.Event() for file in following}
            self._task = self._tasks.start(self._append(stored, following))

    def clear(self) -> None:
        """Stop downloading, and release the photos."""
        if self._task is not None:
            self._task.cancel()
        for arrival in self._pending.values():
            arrival.set()
        self._pending = {}
        self.shown = {}

    def at_page(self, page: int) -> Photo | None:
        """Return the photo on a 0-based page, or None if the viewer shows a single file."""
        return next((photo for photo in reversed(self.shown.values()) if photo.first_page <= page), None)

    async def scroll_to(self, name: str) -> bool:
        """Go to a photo once it has arrived. Return False if it is not one of these pages."""
        if name in self._pending:
            await self._pending[name].wait()
        if name in self.shown:
            self._reader.go_to(self.shown[name].first_page + 1)
        return name in self.shown

    async def _append(self, stored: StoredFiles, files: Sequence[FileEntry]) -> None:
        left_out = []
        for file, total in zip(files, accumulate(file.size for file in files), strict=True):
            has_room = len(self.shown) < MAX_PHOTOS and total <= MAX_BYTES
            if not has_room or not await self._append_one(stored, file):
                left_out.append(self._format_name(file.name))
            self._pending.pop(file.name).set()
        if left_out:
            text = _("Not shown here: {names}. Choose from the list of files.")
            self._reader.hidden_content_banner.set_message(
                text.format(names=summarize_names(left_out)), "warning"
            )

    async def _append_one(self, stored: StoredFiles, file: FileEntry) -> bool:
        try:
            data = await stored.read(file)
        except ClientError:  # Explained when the file is chosen.
            return False
        page = self._reader.pages
        if not await self._reader.append_image(data):
            return False
        self.shown[file.name] = Photo(file, data, page)
        self._on_added()
        return True
