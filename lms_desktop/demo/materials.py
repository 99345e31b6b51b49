"""Selecting course materials from a user's folder. The folder is only read."""

import os
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import chain, islice
from pathlib import Path

from lms_desktop.client.courses.materials import NewMaterial, title_from_file_name
from lms_desktop.client.errors import InvalidFileError
from lms_desktop.client.files.preflight import inspect_file
from lms_desktop.demo.nodes import DemoError
from lms_desktop.file_types import is_indexable
from lms_desktop.i18n import _, format_integer
from lms_desktop.school import limits
from lms_desktop.tutor.ingest.chunking import mark_breaks, normalize_whitespace, split_sentences
from lms_desktop.tutor.ingest.extraction import TextCache, extract_text

MAX_FILES = 200
MAX_BYTES = 500_000_000  # each of the three nodes stores a copy on this computer
MAX_LISTED = 10_000
NAMES_PER_NOTE = 10
QUESTION_SOURCES = 5


@dataclass(slots=True)
class FolderScan:
    """The usable files of a folder, and what the user should know about the others.

    Attributes:
        sections: Materials by section title, which is the subfolder's path; "" is the top level.
        notes: Paths relative to `folder`, by the message that applies to them.
    """

    folder: Path
    sections: dict[str, list[NewMaterial]] = field(default_factory=lambda: defaultdict(list))
    notes: dict[str, list[str]] = field(default_factory=lambda: defaultdict(list))

    @property
    def materials(self) -> list[NewMaterial]:
        """The materials of all sections."""
        return [material for section in self.sections.values() for material in section]

    def note(self, path: Path, message: str) -> None:
        """Record a message about a file or subfolder."""
        self.notes[message].append(path.relative_to(self.folder).as_posix())

    def skip(self, path: Path, reason: str) -> None:
        """Record why a file or subfolder is not published."""
        self.note(path, _("Skipped. {reason}").format(reason=reason))

    def summary(self) -> Iterator[str]:
        """Yield each message, followed by the first few paths that it applies to."""
        for message, names in self.notes.items():
            yield message
            yield from (f"  - {name}" for name in names[:NAMES_PER_NOTE])
            if len(names) > NAMES_PER_NOTE:
                yield "  - " + _("and {count} more").format(count=format_integer(len(names) - NAMES_PER_NOTE))


async def scan_folder(
    folder: Path, *, exclude: Path | None = None, max_files: int = MAX_FILES, max_bytes: int = MAX_BYTES
) -> FolderScan:
    """Check the files below a folder as the app checks an instructor's uploads.

    Args:
        folder: An absolute path without symbolic links.
        exclude: The demo's output folder, in case it is inside `folder`.
        max_files: How many files to accept. Formats that the tutor reads are accepted first.
        max_bytes: Their total size.

    Raises:
        DemoError: `folder` is missing, unreadable or not a folder.
    """
    scan = FolderScan(folder)
    paths = list(islice(_walk(scan, exclude), MAX_LISTED + 1))
    if len(paths) > MAX_LISTED:
        reason = _("The search stopped at this file, after {count} others.")
        scan.skip(paths.pop(), reason.format(count=format_integer(MAX_LISTED)))
    over_limit = _("The demo takes at most {count} files and {size} MB.").format(
        count=format_integer(max_files), size=format_integer(max_bytes // 1_000_000)
    )
    count = size = 0
    for path in sorted(paths, key=lambda path: not is_indexable(path.name)):
        try:
            checked = await inspect_file(path) if count < max_files else None
        except InvalidFileError as error:
            scan.skip(path, error.message)
            continue
        if checked is None or size + checked.file.size > max_bytes:
            scan.skip(path, over_limit)
            count = max_files
            continue
        count = count + 1
        size = size + checked.file.size
        section = folder_title(" / ".join(path.parent.relative_to(folder).parts))
        scan.sections[section].append(NewMaterial(title_from_file_name(checked.file.name), (checked,)))
        if checked.warning:
            scan.note(path, checked.warning)
        if not is_indexable(checked.file.name):
            scan.note(path, _("Included, but the tutor cannot read this format yet. Export it as PDF."))
    return scan


def folder_title(name: str) -> str:
    """Turn a folder's name into a valid title, or "" if it has no printable characters."""
    return normalize_whitespace("".join(filter(str.isprintable, name)))[: limits.MAX_TITLE_LENGTH].strip()


def _walk(scan: FolderScan, exclude: Path | None) -> Iterator[Path]:
    def on_error(error: OSError) -> None:
        reason = _("The folder cannot be read: {reason}.").format(reason=error.strerror)
        if Path(error.filename) == scan.folder:
            advice = _("Give --materials a folder that contains your course files.")
            raise DemoError(reason, location=str(scan.folder), hint=advice) from error
        scan.skip(Path(error.filename), reason)

    def accept(path: Path, *, is_folder: bool) -> bool:
        if path.name.startswith((".", "~$")):  # "~$" marks Microsoft Office's hidden lock files
            scan.skip(path, _("Hidden files are not included."))
        elif path == exclude:
            scan.skip(path, _("It is the demo's output folder."))
        elif is_folder and path.is_symlink():
            scan.skip(path, _("Links and shortcuts are not supported."))
        else:
            return True
        return False

    for parent, subfolders, names in os.walk(scan.folder, onerror=on_error):
        subfolders[:] = [name for name in sorted(subfolders) if accept(Path(parent, name), is_folder=True)]
        paths = (Path(parent, name) for name in sorted(names))
        yield from (path for path in paths if accept(path, is_folder=False))


def derive_question(materials: Sequence[NewMaterial], pages: Sequence[str] = ()) -> str:
    """Make up a question about a sentence from the middle of a page or file, or else about a title.

    Blocks while subprocesses extract the text of up to `QUESTION_SOURCES` files, PDFs first.
    """
    files = [file for material in materials for file in material.files if is_indexable(file.file.name)]
    topic = materials[0].title
    with tempfile.TemporaryDirectory() as cache:
        extracted = (
            extract_text(file.path, file.file.sha256, TextCache(Path(cache))).pages.values()
            for file in sorted(files, key=lambda file: not file.pages)[:QUESTION_SOURCES]
        )
        for document in chain((page.splitlines() for page in pages), extracted):
            if sentences := [sentence for page in document for sentence in _prose(page)]:
                topic = sentences[len(sentences) // 2]
                break
    return _("What does this mean: “{topic}”?").format(topic=topic)


def _prose(page: str) -> Iterator[str]:
    """Yield medium-length sentences without their full stop, leaving out code, formulas and tables."""
    text = mark_breaks(page)
    for start, end in split_sentences(text):
        sentence = normalize_whitespace(text[start:end])
        is_complete = sentence.endswith((".", "。")) and not sentence[0].islower()
        if (
            is_complete
            and 50 <= len(sentence) <= 140
            and sum(map(str.isalpha, sentence)) > 0.8 * len(sentence)
        ):
            yield sentence[:-1]
