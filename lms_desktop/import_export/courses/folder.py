"""Reads a folder of files. Its subfolders become sections, and theirs become subheadings."""

import re
from collections.abc import Iterator, Mapping
from functools import partial
from posixpath import basename, dirname
from typing import Final

from lms_desktop.file_types import FileType, file_extension, file_type
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.entries import SourceCourse, SourceFile, SourceItem, reporting_errors
from lms_desktop.import_export.courses.model import Kind, about
from lms_desktop.import_export.courses.package import Package
from lms_desktop.import_export.courses.parsing import QUESTION_XML, read_text, url_path
from lms_desktop.import_export.questions.reader import read_questions
from lms_desktop.text.markdown import markdown_to_html
from lms_desktop.text.subtitles import belongs_to, is_subtitle

_PRIVATE_NAME: Final = re.compile(
    r"(?<![a-z])(sol(ution|n)?s?|answers?|answerkeys?|keys?(?=[./]|$)|mark(ing)?.?(scheme|guide)s?|exams?"
    r"|midterms?|grades|gradebook|private|secret|hidden|drafts?|teachers?|instructors?"
    r"|corrig[eé]s?|corrections?|r[eé]ponses|examens?)(?![a-z])",
    re.IGNORECASE,
)
_ANSWER_MARKERS: Final = {
    "zip": rb"imsmanifest\.xml|moodle_backup\.xml",
    "txt": rb"\{(T|F|TRUE|FALSE|#[-\d][^{}]*|=[^{}]+)\}",  # GIFT
    **dict.fromkeys(("ipynb", "py"), rb"BEGIN (SOLUTION|HIDDEN TESTS)"),
}
_SEARCHED_BYTES: Final = 4 << 20


def read_folder(package: Package) -> SourceCourse:
    course = SourceCourse(package.title, "folder")
    entries = _read_entries(package, course)
    _remove_dependent_files(entries, course)
    course.entries += _with_headings(entries)
    for entry in course.entries:
        if _PRIVATE_NAME.search(re.sub("(?<=[a-z])(?=[A-Z])", " ", entry.key)):
            entry.keep_as_draft(_("Draft: its name suggests that it is not for students."))
    return course


def _read_entries(package: Package, course: SourceCourse) -> dict[str, SourceItem]:
    """Return an entry for each file, by path. Files of questions go to the course's bank instead."""
    subtitles = list(filter(is_subtitle, package.paths))
    entries: dict[str, SourceItem] = {}
    manifests = [name for name in package.paths if name.endswith(("/imsmanifest.xml", "/moodle_backup.xml"))]
    exports = tuple({f"{dirname(name)}/": None for name in manifests})
    course.notes += [about(name, _("It is a course export. Import it separately.")) for name in exports]
    for name in sorted((*package.paths, *package.rejected), key=_natural_order):
        if name.startswith(exports):  # with its hidden items and students' work
            continue
        title = basename(name).rpartition(".")[0].replace("_", " ") or basename(name)
        entry = entries[name] = SourceItem(name, Kind.FILE, title)
        with reporting_errors(entry.skip):
            if problem := package.problem(name):
                entry.skip(problem)
            elif _is_hidden(name):
                entry.skip(_("Hidden files are not included."))
            elif _has_questions(package, name):
                course.questions += read_questions(package.read(name))
                del entries[name]
            else:
                _read_file(package, entry, subtitles)
    return entries


def _remove_dependent_files(entries: dict[str, SourceItem], course: SourceCourse) -> None:
    """Remove subtitles and embedded images, which are not items of their own."""
    for entry in list(entries.values()):
        for file in entry.files[1:]:
            entries.pop(file.member, None)
        for html, resolve in entry.html:
            for image in map(resolve, re.findall(r'<img[^>]* src="([^"]*)"', html)):
                if isinstance(image, SourceFile) and image.member in entries:
                    del entries[image.member]
                    course.files.append(image)


def _with_headings(entries: Mapping[str, SourceItem]) -> Iterator[SourceItem]:
    """Yield the entries, with a section or a subheading before the first one in each folder."""
    headings: set[str] = set()
    for name, entry in entries.items():
        section, _slash, subfolder = dirname(name).partition("/")
        for key, kind, title in ((section, Kind.SECTION, section), (dirname(name), Kind.LABEL, subfolder)):
            if title and key not in headings and not entry.is_skipped:
                headings.add(key)
                yield SourceItem(key, kind, title.replace("/", " / "))
        yield entry


def _natural_order(name: str) -> list[list[str]]:
    """Sort "Week 2" before "Week 10", and a folder's files before its subfolders."""
    *folders, file = re.sub(r"\d+", lambda digits: digits[0].zfill(12), name.casefold()).split("/")
    return [folders, [file]]


def _is_hidden(name: str) -> bool:
    return any(part.startswith((".", "~$")) for part in name.split("/"))  # "~$" marks Office's lock files


def _has_questions(package: Package, name: str) -> bool:
    extension = file_extension(name)
    markers = {
        "xml": QUESTION_XML,
        "txt": rb"\nANSWER: [A-Z]\b|\{\s*[=~][^}]*[=~]",
    }
    return extension == "gift" or (
        extension in markers and bool(re.search(markers[extension], package.read(name, 4_000)))
    )


def _read_file(package: Package, entry: SourceItem, subtitles: list[str]) -> None:
    name = entry.key
    marker = _ANSWER_MARKERS.get(file_extension(name))
    if marker and re.search(marker, package.read(name, _SEARCHED_BYTES)):
        entry.keep_as_draft(_("Draft: it seems to contain answers."))
    match file_extension(name):
        case "mbz" | "imscc":
            entry.skip(_("It is a course export. Import it separately."))
        case "url" | "webloc" if link := re.search(
            rb"(?:\bURL=|<string>)(http[^\r\n<]+)", package.read(name, 4_000)
        ):
            entry.kind = Kind.LINK
            entry.link = link[1].decode().replace("&amp;", "&")
        case "md" | "markdown":
            entry.kind = Kind.PAGE
            entry.html.append((markdown_to_html(read_text(package, name)), partial(_resolve, package, name)))
        case "html" | "htm" if "<script" not in (html := read_text(package, name)).lower():
            entry.kind = Kind.PAGE
            entry.html.append((html, partial(_resolve, package, name)))
        case _:
            tracks = [
                track
                for track in subtitles
                if file_type(name) is FileType.MEDIA
                and dirname(track) == dirname(name)
                and belongs_to(track, name)
            ]
            entry.files = [SourceFile(basename(member), member) for member in (name, *tracks)]


def _resolve(package: Package, document: str, url: str) -> SourceFile | str:
    name = url_path(url, dirname(document))
    is_image = file_type(name) is FileType.IMAGE or file_extension(name) == "svg"
    return SourceFile(basename(name), name) if is_image and name in package and not _is_hidden(name) else name
