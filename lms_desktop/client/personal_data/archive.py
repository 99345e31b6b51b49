"""Writes a student's archive: a ZIP file with `index.html`, the same text in `data.json`, and their files."""

import os
import shutil
import tempfile
import time
import zipfile
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass, field
from html import escape
from pathlib import Path
from typing import IO, Final
from urllib.parse import quote

import msgspec

from lms_desktop.client.concurrency import finish_in_thread
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError, NodeRequestError
from lms_desktop.client.files.download import file_write_error
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.personal_data.formatted_text import FormattedText
from lms_desktop.i18n import _
from lms_desktop.system.filesystem import fsync, remove, replace

_SPOOL_BYTES: Final = 4 << 20
_FOLDER_NAME_BYTES: Final = 48
_HEAD: Final = """<!DOCTYPE html>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy"
      content="default-src 'none'; img-src 'self' file:; style-src 'unsafe-inline'">
<style>
body { font: 16px/1.5 sans-serif; max-width: 56em; margin: 2em auto; padding: 0 1em }
h2 { margin-top: 2em; border-bottom: 2px solid }
h4 { margin: 1.2em 0 .3em }
table { width: 100%; border-collapse: collapse }
th, td { border-top: 1px solid #ccc; padding: .2em .5em; text-align: start; vertical-align: top }
th { width: 30%; font-weight: normal; color: #555 }
td { white-space: pre-wrap; overflow-wrap: anywhere }
.formatted { white-space: normal }
.formatted > :first-child { margin-top: 0 }
.formatted :is(h1, h2, h3) { margin-bottom: 0; border: 0; font-size: 1.1em }
pre { white-space: pre-wrap }
img { max-width: 100% }
</style>"""


@dataclass(slots=True)
class ArchiveEntry:
    """One record, as (label, text) pairs and the paths of its files, which are in `folder`."""

    title: str
    folder: str
    fields: list[tuple[str, str | FormattedText]] = field(default_factory=list)
    files: list[str] = field(default_factory=list)

    def add(self, label: str, *parts: str, to_html: Callable[[str], str] | None = None) -> None:
        """Add a field with the parts that are not empty, if there are any.

        Args:
            to_html: Converts the text if it is Markdown. Without it, the text appears exactly as typed.
        """
        if any(parts):
            text = "  ·  ".join(filter(None, parts))
            self.fields.append((label, FormattedText(text, to_html) if to_html else text))


@dataclass(slots=True)
class ArchiveChapter:
    """A course or the account, with its entries by heading."""

    title: str
    folder: str
    sections: dict[str, list[ArchiveEntry]] = field(default_factory=dict)

    def add_entry(self, heading: str, title: str = "") -> ArchiveEntry:
        """Append an entry with a folder of its own."""
        number = sum(map(len, self.sections.values())) + 1
        entry = ArchiveEntry(title, f"{self.folder}/{_folder_name(number, title or heading)}")
        self.sections.setdefault(heading, []).append(entry)
        return entry


class PersonalArchive:
    """An archive that is being written. Create it with `write_archive`.

    Attributes:
        notes: Paragraphs for the top of the page.
        omissions: What could not be read, each with the reason.
        on_progress: Receives the name of whatever is being read.
    """

    def __init__(self, title: str, file: zipfile.ZipFile, folder: Path) -> None:
        self.notes: list[str] = []
        self.omissions: list[str] = []
        self.on_progress: Callable[[str], None] = lambda name: None
        self._title = title
        self._zip = file
        self._folder = folder
        self._chapters: list[ArchiveChapter] = []

    def add_chapter(self, title: str) -> ArchiveChapter:
        """Append a chapter with a folder of its own."""
        chapter = ArchiveChapter(title, _folder_name(len(self._chapters), title))
        self._chapters.append(chapter)
        return chapter

    @contextmanager
    def reading(self, *names: str) -> Iterator[None]:
        """Report progress while the `with` block reads the content that `names` describe.

        If the content is unavailable, the error is suppressed and listed in `omissions`, so the export goes
        on.
        """
        name = " · ".join(filter(None, names))
        self.on_progress(name)
        try:
            yield
        except (CannotDecryptError, InvalidInputError, NodeRequestError) as error:
            self.omissions.append(f"{name}: {error}")

    async def add_file(self, entry: ArchiveEntry, name: str, blocks: AsyncIterator[bytes]) -> None:
        """Add a whole file or list it as an omission. `name` must be a safe path, unique in its entry."""
        path = f"{entry.folder}/{name}"
        # A file is verified only at its end, and a member of a ZIP file cannot be taken back.
        with self.reading(path), tempfile.SpooledTemporaryFile(_SPOOL_BYTES, dir=str(self._folder)) as spool:
            async for block in blocks:
                await finish_in_thread(spool.write, block)
            await finish_in_thread(self._store, path, spool)
            entry.files.append(path)

    def _store(self, path: str, spool: IO[bytes]) -> None:
        info = zipfile.ZipInfo(path, max(time.localtime()[:6], zipfile.ZipInfo().date_time))
        info.file_size = spool.tell()
        spool.seek(0)
        with self._zip.open(info, "w") as member:
            shutil.copyfileobj(spool, member)

    def write_index(self) -> None:
        """Write the page and its JSON equivalent. Blocking."""
        data = {
            "title": self._title,
            "notes": self.notes,
            "omissions": self.omissions,
            "chapters": self._chapters,
        }
        encoded = msgspec.json.encode(data, enc_hook=lambda formatted: formatted.source)
        self._zip.writestr("data.json", msgspec.json.format(encoded))
        self._zip.writestr("index.html", "\n".join(self._render()))

    def _render(self) -> Iterator[str]:
        yield _HEAD
        yield _element("title", self._title)
        yield '<body dir="auto">'
        yield f"<h1>{escape(self._title)}</h1>"  # Its language sets the direction of the page.
        yield from (_element("p", note) for note in self.notes)
        yield _links([(f"#{number}", chapter.title) for number, chapter in enumerate(self._chapters)])
        if self.omissions:
            yield _element("h2", _("Missing from this archive"))
            yield from (_element("p", omission) for omission in self.omissions)
        for number, chapter in enumerate(self._chapters):
            yield f'<h2 id="{number}">{escape(chapter.title)}</h2>'
            for heading, entries in chapter.sections.items():
                yield _element("h3", heading)
                yield from map(_render_entry, entries)


@asynccontextmanager
async def write_archive(destination: Path, title: str) -> AsyncIterator[PersonalArchive]:
    """Replace `destination` once the block has finished. A failure or cancellation leaves nothing behind.

    Raises:
        FileWriteError: The disk is full, or the folder cannot be written.
    """
    partial = destination.with_name(f"{destination.name}.part")
    try:
        with await finish_in_thread(_create_private, partial) as file:
            with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as zipped:
                archive = PersonalArchive(title, zipped, destination.parent)
                yield archive
                await finish_in_thread(archive.write_index)
            await finish_in_thread(fsync, file)
        await finish_in_thread(replace, partial, destination)
    except OSError as error:
        raise file_write_error(destination, error) from error
    finally:
        with suppress(OSError):
            remove(partial, missing_ok=True)


def _create_private(path: Path) -> IO[bytes]:
    remove(path, missing_ok=True)
    return open(path, "xb", opener=lambda name, flags: os.open(name, flags, 0o600))


def _folder_name(number: int, title: str) -> str:
    return portable_name(f"{number} {title}", max_bytes=_FOLDER_NAME_BYTES)


def _element(tag: str, text: str) -> str:
    return f'<{tag} dir="auto">{escape(text)}</{tag}>'


def _links(links: Sequence[tuple[str, str]]) -> str:
    items = "".join(f'<li><a href="{target}">{escape(text)}</a></li>' for target, text in links)
    return f"<ul>{items}</ul>" if links else ""


def _render_field(label: str, text: str | FormattedText, files: Sequence[str]) -> str:
    html = escape(text) if isinstance(text, str) else text.render(files)
    return f'<tr>{_element("th", label)}<td dir="auto">{html}</td></tr>'


def _render_entry(entry: ArchiveEntry) -> str:
    heading = _element("h4", entry.title) if entry.title else "<br>"
    rows = "".join(_render_field(label, text, entry.files) for label, text in entry.fields)
    links = _links([(quote(path), path.removeprefix(f"{entry.folder}/")) for path in entry.files])
    return f"{heading}<table>{rows}</table>{links}"
