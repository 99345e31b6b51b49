"""Recognises formats by their structure, so that none is mistaken for a folder of course files."""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from lms_desktop.i18n import N_, _
from lms_desktop.import_export.courses.model import CourseFileError

EPUB_CONTAINER: Final = "META-INF/container.xml"
OPENSTAX_BOOKS: Final = "META-INF/books.xml"
_SEARCHED_BYTES: Final = 1 << 20
_USE_CARTRIDGE: Final = N_("Ask its author for a Common Cartridge, an EPUB or the original documents.")
_USE_SERVER: Final = N_(
    "Serve it with its own program on the school's network, and add a link to the course."
)
_USE_FILE: Final = N_("Add it to the course as a file instead.")
_USE_EPUB: Final = N_("Download the book as an EPUB instead.")


@dataclass(frozen=True, slots=True)
class KnownFormat:
    """A format of packages or files.

    Attributes:
        advice: An untranslated sentence on what to do instead, or "" if the format can be imported.
        marker: The file by which a package was recognised.
    """

    name: str
    advice: str = ""
    marker: str = field(default="", compare=False)

    def refusal(self) -> CourseFileError:
        """Return the error that explains why a package of this format is not imported, and what to do."""
        if not self.advice:
            return CourseFileError(_("It is a book or a course export. Import it separately."))
        message = _("This format ({name}) cannot be imported as a course.").format(name=self.name)
        hints = [_(self.advice)]
        if self.marker:
            hints.append(
                _("If it is a folder of your own files, move {file} out of it.").format(file=self.marker)
            )
        return CourseFileError(message, hint=" ".join(hints))


EPUB: Final = KnownFormat("EPUB")
OPENSTAX: Final = KnownFormat("CNXML")
_MARKERS: Final = (
    # A file that the format requires, and a pattern of its content. The first match counts.
    ("moodle_backup.xml", b"", KnownFormat("Moodle")),
    (
        "imsmanifest.xml",
        rb"""(?is)\A(?!.*imscc).*(schema>\s*ADL SCORM|scormtype=["']sco\b)""",
        KnownFormat("SCORM", _USE_CARTRIDGE),
    ),
    ("imsmanifest.xml", b"", KnownFormat("IMS")),
    (OPENSTAX_BOOKS, b"", OPENSTAX),
    ("mimetype", rb"application/epub\+zip", EPUB),
    (EPUB_CONTAINER, b"oebps-package", EPUB),
    ("*.opf", b"itemref", EPUB),
    ("mimetype", rb"application/vnd\.(oasis|sun)\.", KnownFormat("OpenDocument", _USE_FILE)),
    ("[Content_Types].xml", b"", KnownFormat("Microsoft Office", _USE_FILE)),
    ("_rels/.rels", b"", KnownFormat("Microsoft Office", _USE_FILE)),
    ("Index/Document.iwa", b"", KnownFormat("iWork", _USE_FILE)),
    ("h5p.json", b"", KnownFormat("H5P", _USE_CARTRIDGE)),
    ("library.json", b'"machineName"', KnownFormat("H5P", _USE_CARTRIDGE)),
    ("tincan.xml", b"", KnownFormat("xAPI", _USE_CARTRIDGE)),
    ("cmi5.xml", b"", KnownFormat("cmi5", _USE_CARTRIDGE)),
    ("course.xml", rb"<course\s[^>]*\b(url_name|org)=", KnownFormat("Open edX", _USE_CARTRIDGE)),
    ("library.xml", rb"<library\s[^>]*\borg=", KnownFormat("Open edX", _USE_CARTRIDGE)),
    ("contentv3.xml", b"", KnownFormat("eXeLearning", _USE_CARTRIDGE)),
    ("exercise.json", b'"(all_assessment_items|mastery_model)"', KnownFormat("Perseus", _USE_CARTRIDGE)),
    ("content/databases/*.sqlite3", b"", KnownFormat("Kolibri", _USE_SERVER)),
    ("databases/*.sqlite3", b"content_contentnode", KnownFormat("Kolibri", _USE_SERVER)),
    ("collection.xml", rb"cnx\.rice\.edu/collxml", KnownFormat("Connexions", _USE_EPUB)),
    ("ncc.html", b"(?i)daisy", KnownFormat("DAISY", _USE_EPUB)),
    ("collection.anki2*", b"", KnownFormat("Anki", _USE_FILE)),
    ("geogebra.xml", b"", KnownFormat("GeoGebra", _USE_FILE)),
    ("project.json", b'"(isStage|objName)"', KnownFormat("Scratch", _USE_FILE)),
)
_SIGNATURES: Final = (
    (rb"\AZIM\x04", KnownFormat("ZIM, Kiwix", _USE_SERVER)),
    (rb"(?s)\ASQLite format 3.*content_contentnode", KnownFormat("Kolibri", _USE_SERVER)),
    (rb"\A%PDF-", KnownFormat("PDF", _USE_FILE)),
    (rb"\A(\xd0\xcf\x11\xe0|\{\\rtf)", KnownFormat("Microsoft Office", _USE_FILE)),
    (rb"(?s)\A.{60}BOOKMOBI", KnownFormat("Kindle", _USE_EPUB)),
)


def find_formats(paths: Mapping[str, Path]) -> dict[str, KnownFormat]:
    """Find the packages of known formats among `paths`, ignoring any that are nested in another.

    Returns:
        Each package's format by its folder, which is "" for the root or a path that ends with a slash.
    """
    formats: dict[str, KnownFormat] = {}
    for folder, known in sorted(_match_markers(paths), key=lambda match: len(match[0])):
        if not folder.startswith(tuple(formats)):
            formats[folder] = known
    return formats


def _match_markers(paths: Mapping[str, Path]) -> Iterator[tuple[str, KnownFormat]]:
    for marker, content, known in _MARKERS:
        pattern = re.compile("(.*/|)" + re.escape(marker).replace(r"\*", "[^/]*"))
        for match in filter(None, map(pattern.fullmatch, paths)):
            if _contains(paths[match[0]], content):
                yield match[1], replace(known, marker=match[0])


def refuse_known_file(path: Path) -> None:
    """Raise `CourseFileError` for a file in a known format that is not an archive."""
    for signature, known in _SIGNATURES:
        if _contains(path, signature):
            raise known.refusal()


def is_export(path: Path) -> bool:
    """Return whether a path is a file or an unpacked package, as opposed to an ordinary folder."""
    with suppress(OSError):
        return path.is_file() or any(
            _contains(file, content)
            for marker, content, _known in _MARKERS
            for file in path.glob(marker.replace("[", "[[]"))
        )
    return False


def _contains(path: Path, pattern: bytes) -> bool:
    with path.open("rb") as file:
        return re.search(pattern, file.read(_SEARCHED_BYTES)) is not None
