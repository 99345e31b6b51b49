"""Pair the recordings in a set of files with their subtitles."""

from collections.abc import Sequence
from typing import Protocol

from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.file_types import FileType, file_type
from lms_desktop.text.subtitles import belongs_to, is_subtitle

MAX_SUBTITLE_BYTES = 5_000_000
MAX_SUBTITLE_FILES = 20


def recording_of(files: Sequence[FileEntry], name: str) -> FileEntry | None:
    """Return the recording that a subtitle file is named after, or else the only one. Otherwise None."""
    if not is_subtitle(name):
        return None
    recordings = [file for file in files if file_type(file.name) is FileType.MEDIA]
    matches = [file for file in recordings if len(recordings) == 1 or belongs_to(name, file.name)]
    return max(matches, key=lambda file: len(file.name), default=None)


class ReadableFiles(Protocol):
    """A set of files, such as `StoredFiles`."""

    @property
    def files(self) -> Sequence[FileEntry]: ...

    async def read(self, file: FileEntry) -> bytes: ...


async def read_subtitles(stored: ReadableFiles, recording: str) -> dict[str, bytes]:
    """Return the content of a recording's subtitle files by name. An oversized one is returned empty."""
    files = [
        file
        for file in stored.files
        if (match := recording_of(stored.files, file.name)) is not None and match.name == recording
    ]
    return {
        file.name: await stored.read(file) if file.size <= MAX_SUBTITLE_BYTES else b""
        for file in files[:MAX_SUBTITLE_FILES]
    }
