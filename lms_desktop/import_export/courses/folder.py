"""Imports a folder of files as a course. Subfolders become sections, and deeper folders subheadings."""

import re
from collections.abc import Iterator, Mapping
from functools import partial
from html import unescape
from posixpath import basename, dirname
from typing import Final

import yaml
from msgspec.structs import replace

from lms_desktop.file_types import FileType, file_extension, file_type
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.builder import build_model, require_item_limit
from lms_desktop.import_export.courses.entries import SourceCourse, SourceFile, SourceItem, reporting_errors
from lms_desktop.import_export.courses.formats import find_formats
from lms_desktop.import_export.courses.model import (
    ChoiceKind,
    ImportChoice,
    ImportChoices,
    Kind,
    ReadCourse,
    about,
)
from lms_desktop.import_export.courses.package import Package
from lms_desktop.import_export.courses.parsing import QUESTION_XML, natural_order, read_text, url_path
from lms_desktop.import_export.courses.source_roles import mark_roles
from lms_desktop.import_export.courses.staff_only import take_private
from lms_desktop.import_export.courses.trees import is_blank, one_line
from lms_desktop.import_export.questions.reader import read_questions
from lms_desktop.school.import_history import StaffOnly
from lms_desktop.school.limits import MAX_TITLE_LENGTH
from lms_desktop.text.html_parser import parse_html
from lms_desktop.text.markdown import markdown_to_html
from lms_desktop.text.subtitles import belongs_to, is_subtitle

_ANSWER_MARKERS: Final = {
    "zip": rb"imsmanifest\.xml|moodle_backup\.xml",
    "txt": rb"\{(T|F|TRUE|FALSE|#[-\d][^{}]*|=[^{}]+)\}",  # GIFT
    **dict.fromkeys(("ipynb", "py"), rb"BEGIN (SOLUTION|HIDDEN TESTS)"),
}
_SEARCHED_BYTES: Final = 4 << 20
_FRONT_MATTER: Final = re.compile(
    r"\s*---[ \t]*\r?\n(.*?)^(?:---|\.\.\.)[ \t]*\r?$", re.DOTALL | re.MULTILINE
)
_FIRST_HEADING: Final = re.compile(
    r"\s*<(?P<tag>h[1-6])>(?P<text>(?:[^<]|</?(?:em|strong|code)>)++)</(?P=tag)>"
)
"""Without attributes or other tags, because a class may reserve a heading or a part of it for teachers."""


class FolderReader:
    """Builds a course from a folder, publishing only the files that the user selects.

    A folder does not say which files students may see, so all others become drafts. They are Staff only,
    unless none is selected.
    """

    def __init__(self, package: Package) -> None:
        """List the folder's files. Raises `CourseFileError` if there are too many."""
        self._package = package
        self._course = SourceCourse(package.title, "folder")
        entries = _read_entries(package, self._course)
        _remove_dependent_files(entries, self._course)
        self._course.entries += _with_headings(entries)
        require_item_limit(len(self._course.entries))
        self._names = [
            name for name, entry in entries.items() if not (entry.is_skipped or entry.draft_reason)
        ]
        self._published: set[str] = set()
        options = tuple(ImportChoice(dirname(name), basename(name), 1) for name in self._names)
        self.choices = ImportChoices(ChoiceKind.FILES, options)

    def add(self, index: int) -> None:
        """Publish a file, and the subheading and section above it."""
        name = self._names[index]
        self._published |= {name, dirname(name), name.partition("/")[0]}

    def build(self) -> ReadCourse:
        for entry in self._course.entries:
            if entry.key in self._published:
                continue
            if not self._published:  # The user has not told the files apart yet.
                entry.keep_as_draft(_("Draft: it was not selected for students."))
                continue
            section = entry.key.partition("/")[0]
            is_with_section = section != entry.key and section not in self._published
            mark = StaffOnly.WITH_SECTION if is_with_section else StaffOnly.ITSELF
            entry.keep_for_staff(_("Staff only: it was not selected for students."), mark)
        return ReadCourse(replace(build_model(self._package, self._course), is_folder=True))


def _read_entries(package: Package, course: SourceCourse) -> dict[str, SourceItem]:
    """Return an entry for each file, by path. Files of questions go to the course's bank instead."""
    subtitles = list(filter(is_subtitle, package.paths))
    entries: dict[str, SourceItem] = {}
    question_files: set[str] = set()
    formats = find_formats(package.paths)
    exports = tuple(formats)
    course.notes += [about(folder, str(known.refusal())) for folder, known in formats.items()]
    for name in sorted((*package.paths, *package.rejected), key=natural_order):
        if name.startswith(exports):  # A nested export may hold hidden items and students' work.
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
                question_files |= _embedded_files(package, name)
                del entries[name]
            else:
                _read_file(package, entry, subtitles)
    for name in question_files & entries.keys():
        entries[name].published = False
        entries[name].keep_for_staff(_("Staff only: it is part of a question."))
    return entries


def _embedded_files(package: Package, name: str) -> set[str]:
    """Return the paths of the pictures and other files that a file of questions shows."""
    urls = re.findall(r"""\b(?:src|data|uri)\\?=["']([^"'<>]+)""", unescape(read_text(package, name)))
    return {url_path(url, dirname(name)) for url in urls}


def _remove_dependent_files(entries: dict[str, SourceItem], course: SourceCourse) -> None:
    """Remove subtitles and embedded images, which are not items of their own."""
    for entry in list(entries.values()):
        for file in entry.files[1:]:
            entries.pop(file.member, None)
        for html, resolve in entry.html:
            for image in map(resolve, parse_html(html).root.xpath("//img/@src")):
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
            html = _read_markdown(entry, read_text(package, name))
            entry.html.append((html, partial(_resolve, package, name)))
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
            entry.files = [_source_file(member) for member in (name, *tracks)]
            if _has_answers(package, name):
                entry.keep_for_staff(_("Staff only: it seems to contain answers."))


def _read_markdown(entry: SourceItem, text: str) -> str:
    """Return a page's HTML, and name the page after its front matter or else the heading that starts it."""
    title, text = _take_front_matter(entry, text)
    html = markdown_to_html(text)
    if not title and (heading := _FIRST_HEADING.match(html)):
        title = one_line(unescape(re.sub("<[^>]*>", "", heading["text"])))
        rest = html[heading.end() :]
        is_first_of_several = f"<{heading['tag']}" in rest
        if rest.strip() and not is_first_of_several and len(title) <= MAX_TITLE_LENGTH:
            html = rest  # The page shows its title above its text.
    entry.title = title or entry.title
    return html


def _take_front_matter(entry: SourceItem, text: str) -> tuple[str, str]:
    """Apply the YAML front matter of Jekyll, Hugo or Pandoc. Return its title or "", and the Markdown."""
    match = _FRONT_MATTER.match(text)
    if match is None:
        return "", text
    try:
        fields = yaml.load(match[1], yaml.BaseLoader)  # It makes only strings, lists and dictionaries.
    except yaml.YAMLError:
        fields = None
    if not isinstance(fields, dict):  # It may be text between two horizontal rules.
        entry.notes.append(
            _("The lines between “---” at its start are not valid YAML, so they stay as text.")
        )
        return "", text
    title = fields.pop("title").strip() if isinstance(fields.get("title"), str) else ""
    if str(fields.pop("draft", "")).lower() == "true" or str(fields.pop("published", "")).lower() == "false":
        entry.hide()
    entry.note_dropped(dict.fromkeys(fields, True))
    return title, text[match.end() :]


def _has_answers(package: Package, name: str) -> bool:
    """Return whether a file that is attached unchanged marks any of its content as an answer."""
    extension = file_extension(name)
    if marker := _ANSWER_MARKERS.get(extension):
        return bool(re.search(marker, package.read(name, _SEARCHED_BYTES)))
    if extension not in ("html", "htm", "xhtml", "qmd", "rmd"):
        return False
    text = read_text(package, name)
    root = parse_html(markdown_to_html(text) if extension in ("qmd", "rmd") else text).root
    mark_roles(root)
    return not is_blank(take_private(root))


def _source_file(member: str) -> SourceFile:
    """Return a `SourceFile` that is marked hidden, so that a link from a selected page cannot publish it."""
    return SourceFile(basename(member), member, is_hidden=True)


def _resolve(package: Package, document: str, url: str) -> SourceFile | str:
    name = url_path(url, dirname(document))
    is_image = file_type(name) is FileType.IMAGE or file_extension(name) == "svg"
    return _source_file(name) if is_image and name in package and not _is_hidden(name) else name
