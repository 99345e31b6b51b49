"""Reads a Moodle 2.0 to 5.0 backup. See https://moodledev.io/docs/apis/subsystems/backup.

Users, their posts, submissions, attempts and grades are never read.
"""

import json
import re
from collections import defaultdict
from functools import partial
from html import escape
from typing import Final
from unicodedata import normalize

from lms_desktop.file_types import FileType, file_type
from lms_desktop.i18n import _
from lms_desktop.import_export.courses import moodle_grading
from lms_desktop.import_export.courses.entries import SourceCourse, SourceFile, SourceItem, reporting_errors
from lms_desktop.import_export.courses.model import Kind
from lms_desktop.import_export.courses.moodle_draws import QuestionIndex
from lms_desktop.import_export.courses.package import Package
from lms_desktop.import_export.courses.parsing import (
    EMPTY,
    child,
    integer,
    is_set,
    plain_text,
    read_text,
    read_xml,
    url_path,
)
from lms_desktop.import_export.questions.html_text import text_to_html
from lms_desktop.import_export.questions.moodle_backup import read_backup_questions
from lms_desktop.import_export.questions.xml_tree import Element, child_text
from lms_desktop.text.markdown import markdown_to_html
from lms_desktop.text.subtitles import is_subtitle

_KINDS: Final = {
    **dict.fromkeys(("page", "book", "lesson", "wiki", "choice", "glossary"), Kind.PAGE),
    **dict.fromkeys(("forum", "hsuforum"), Kind.DISCUSSION),
    **dict.fromkeys(("resource", "folder", "imscp"), Kind.FILE),
    **dict.fromkeys(("assign", "assignment", "journal"), Kind.ASSIGNMENT),
    **dict.fromkeys(("label", "subsection"), Kind.LABEL),
    "url": Kind.LINK,
    "quiz": Kind.QUIZ,
}
_STAFF_AREAS: Final = re.compile(
    r"course/(legacy|section|summary)|mod_\w+/(intro|introattachment|activityattachment)"
    r"|mod_(page|resource|folder|imscp)/content|mod_book/chapter|mod_lesson/(page_contents|mediafile)"
)
"""The file areas that only teachers can write."""
_LESSON_CONTENT: Final = 20  # Lower page types are questions, and higher ones only structure a lesson.


def is_moodle(package: Package) -> bool:
    return "moodle_backup.xml" in package or any(
        re.fullmatch(r"activities/\w+/module\.xml", name) for name in package.paths
    )


def read_moodle(package: Package) -> SourceCourse:
    return _MoodleReader(package).read()


class _MoodleReader:
    def __init__(self, package: Package) -> None:
        self._package = package
        self._course = SourceCourse(package.title)
        self._backup = self._document("moodle_backup.xml")
        self._details = self._document("course/course.xml", is_optional=True)
        self._gradebook = self._document("gradebook.xml", is_optional=True)
        self._scales = self._document("scales.xml", is_optional=True)
        self._context = self._details.get("contextid") or child_text(
            self._backup, "*/original_course_contextid"
        )
        self._areas: dict[str, dict[str, SourceFile]] = defaultdict(dict)  # by "context/component/area/item"
        self._area_owners: dict[str, SourceItem] = {}
        self._question_files: dict[tuple[str, ...], str] = {}
        self._hidden_sections: set[str] = set()
        self._section_keys: dict[str, str] = {}  # by section number
        self._subsections: dict[str, Element] = {}  # by the ID of the activity that stands for each
        self._activities = self._directories("activities")  # those not yet read
        self._bank = QuestionIndex()

    def read(self) -> SourceCourse:
        course = self._course
        title = child_text(self._backup, "*/original_course_fullname", course.title)
        course.title = plain_text(child_text(self._details, "fullname", title))
        course.identity = f"moodle/{self._context}"
        self._read_files()
        with reporting_errors(course.reporter(_("Question bank"))):
            if "questions.xml" in self._package or "questions.xml" in self._package.rejected:
                titles = {key: title for key, (_directory, title) in self._activities.items()}
                bank = read_backup_questions(self._package.read("questions.xml"), self._question_file, titles)
                course.questions, self._bank = bank.questions, QuestionIndex(bank)
        self._read_sections()
        while self._activities:
            parent = SourceItem("", Kind.OTHER, "")
            if course.entries:  # otherwise this is the backup of one activity
                parent.distrust()
            course.unlisted += self._activity(next(iter(self._activities)), parent)
        with reporting_errors(course.reporter(_("Grading scheme"))):
            moodle_grading.read_gradebook(course, self._gradebook)
        self._share_files()
        return course

    def _document(self, name: str, *, is_optional: bool = False) -> Element:
        if name in self._package or name in self._package.rejected or not is_optional:
            with reporting_errors(self._course.notes.append):
                return read_xml(self._package, name)
        return EMPTY

    def _directories(self, kind: str) -> dict[str, tuple[str, str]]:
        """Return (directory, title) by ID for the backup's "activities" or "sections".

        Directories are also found by name, because the backup's own list is last in the archive and is lost
        if the archive is truncated.
        """
        matches = (re.match(rf"{kind}/\w+_\d+(?=/)", name) for name in self._package.paths)
        titles = {match[0]: match[0] for match in matches if match}
        for listed in self._backup.iterfind(f"*/contents/{kind}/*"):
            titles[child_text(listed, "directory")] = plain_text(child_text(listed, "title"))
        return {directory.rpartition("_")[2]: (directory, title) for directory, title in titles.items()}

    def _read_files(self) -> None:
        fields = ("contextid", "component", "filearea", "itemid", "filepath", "filename", "contenthash")
        # A resource's main file has a sort order.
        for file in sorted(self._document("files.xml"), key=lambda file: not is_set(file, "sortorder")):
            context, component, area, item, folder, name, digest = (child_text(file, tag) for tag in fields)
            member = f"files/{digest[:2]}/{digest}"
            if component.startswith(("question", "qtype_")):
                self._question_files[component, area, item, folder + name] = member
            elif name != "." and _STAFF_AREAS.fullmatch(f"{component}/{area}"):
                key = f"{context}/{component}/{area}/{item}"
                path = normalize("NFC", folder + name).lstrip("/")
                self._areas[key][path] = SourceFile(path, member, key)

    def _question_file(self, component: str, area: str, item: str, path: str) -> bytes | None:
        member = self._question_files.get((component, area, item, path), "")
        return self._package.read(member) if member in self._package else None

    def _share_files(self) -> None:
        """Add the files of the imported items and the legacy course files to `SourceCourse.files`.

        The files of a hidden item are marked as hidden too.
        """
        for area, files in self._areas.items():
            owner = self._area_owners.get(area)
            if (owner and not owner.is_skipped) or "/course/legacy/" in area:
                is_hidden = owner is not None and not owner.published
                self._course.files += [file._replace(is_hidden=is_hidden) for file in files.values()]

    def _resolve(self, area: str, url: str, folder: str = "") -> SourceFile | str | None:
        url = url.replace("$@SLASH@$", "/").replace("$@FORCEDOWNLOAD@$", "").replace("%40", "@")
        if match := re.match(r"\$@COURSEVIEWBYID\*(\d+)@\$(?:.*section[-=](\d+))?", url):
            return self._section_keys.get(match[2] or "0") if match[1] == self._details.get("id") else None
        if match := re.match(r"\$@COURSESECTIONBYID\*(\d+)@\$", url):
            return f"section/{match[1]}"
        if match := re.match(r"\$@BOOKVIEWBY(?:ID|B)(?:CH\*\d+\*|\*\d+@\$&chapterid=)(\d+)", url):
            return f"chapter/{match[1]}"
        if match := re.match(r"\$@\w+VIEW(?:BYID|PAGE)\*(\d+)", url):
            return f"activity/{match[1]}"
        if match := re.match(
            r"(?:\$@PLUGINFILEBYCONTEXT\*|.*/pluginfile\.php/)(\d+)(?:@\$)?(/\w+/\w+/)(\d+/)?(.*)", url
        ):
            # The number is an item ID in some areas, and a revision in the others.
            areas = (f"{match[1]}{match[2]}{item}" for item in ((match[3] or "0").rstrip("/"), 0))
            other = next(filter(self._areas.__contains__, areas), "")
            file = self._areas.get(other, {}).get(url_path(match[4]))
            owner = self._area_owners.get(other)
            if file and other != area and (owner is None or owner.draft_reason):
                if owner and owner.is_link_only:  # Its images were visible wherever they were embedded.
                    return file if file in owner.files else file._replace(is_hidden=True)
                return (
                    owner.key
                    if owner and file in owner.files
                    else file._replace(is_hidden=True, is_locked=True)
                )
            return file
        if url.startswith("$@FILEPHP@$"):
            area = f"{self._context}/course/legacy/0"
        return self._areas.get(area, {}).get(
            url_path(re.sub(r"\A(@@PLUGINFILE@@|\$@FILEPHP@\$)/", "", url), folder)
        )

    def _add_text(self, entry: SourceItem, element: Element, tag: str, area: str, heading: str = "") -> None:
        text = child_text(element, tag)
        match child_text(element, f"{tag}format"):
            case "0" | "2" as text_format:
                text = text_to_html(text, guess=text_format == "0")
            case "4":
                text = markdown_to_html(text)
        self._area_owners[area] = entry
        entry.html.append((f"<h2>{heading}</h2>{text}" if heading else text, partial(self._resolve, area)))

    def _attach(self, entry: SourceItem, prefix: str) -> None:
        for area, files in self._areas.items():
            if area.startswith(f"{prefix}/"):
                self._area_owners[area] = entry
                entry.files += files.values()

    def _read_sections(self) -> None:
        sections = []
        for key, (directory, title) in self._directories("sections").items():
            entry = SourceItem(f"section/{key}", Kind.SECTION, title)
            with reporting_errors(entry.skip):
                section = read_xml(self._package, f"{directory}/section.xml")
                if child_text(section, "component") == "mod_subsection":
                    self._subsections[child_text(section, "itemid")] = section
                else:
                    sections.append((integer(section, "number"), entry, section))
            if entry.is_skipped:
                self._course.entries.append(entry)
        last = child_text(self._details, "numsections")  # Before Moodle 3.3, later sections were hidden.
        for number, entry, section in sorted(sections, key=lambda section: section[0]):
            default = _("Section {number}").format(number=number) if number else _("General")
            entry.title = plain_text(child_text(section, "name")) or default
            self._section_keys[str(number)] = entry.key
            if last.isdecimal() and number > int(last):
                entry.hide()
            self._course.entries += [entry, *self._section_contents(entry, section)]

    def _section_contents(self, entry: SourceItem, section: Element) -> list[SourceItem]:
        _read_visibility(entry, section)
        if child_text(section, "visible") == "0":
            self._hidden_sections.add(entry.key)
        self._add_text(entry, section, "summary", f"{self._context}/course/section/{section.get('id')}")
        keys = child_text(section, "sequence").split(",")
        return [item for key in keys if key in self._activities for item in self._activity(key, entry)]

    def _activity(self, key: str, section: SourceItem) -> list[SourceItem]:
        directory, title = self._activities.pop(key)
        module = directory.removeprefix("activities/").rpartition("_")[0]
        if module == "qbank":  # Its questions are in questions.xml.
            return []
        entry = SourceItem(f"activity/{key}", _KINDS.get(module, Kind.OTHER), title)
        entry.inherit(section)
        with reporting_errors(entry.skip):
            settings = read_xml(self._package, f"{directory}/module.xml")
            # Hiding a section clears `visible` in its activities, and keeps their own value in `visibleold`.
            is_cleared = section.key in self._hidden_sections and child_text(settings, "visibleold")
            _read_visibility(entry, settings, "visibleold" if is_cleared else "visible")
            roles = self._document(f"{directory}/roles.xml", is_optional=True)
            denied = roles.xpath("role_overrides/*[permission < 0]/capability/text()")
            if any(name.endswith((":view", ":read", ":viewdiscussion")) for name in denied):
                entry.restrict()
            root = read_xml(self._package, f"{directory}/{module}.xml")
            activity = root[0]
            prefix = f"{root.get('contextid')}/mod_{module}"
            entry.title = plain_text(child_text(activity, "name")) or title
            self._add_text(entry, activity, "intro", f"{prefix}/intro/0")
            if entry.kind is Kind.OTHER:
                entry.skip_unsupported(module)
            elif module == "subsection":
                return [entry, *self._section_contents(entry, self._subsections[activity.get("id")])]
            elif module == "book":
                return [entry, *self._book_chapters(entry, activity, prefix)]
            elif entry.kind is Kind.DISCUSSION:
                self._read_forum(entry, activity, directory)
            elif entry.kind in (Kind.ASSIGNMENT, Kind.QUIZ):
                self._read_coursework(entry, activity, prefix, directory)
            else:
                self._read_material(entry, activity, prefix)
        return [entry]

    def _read_coursework(self, entry: SourceItem, activity: Element, prefix: str, directory: str) -> None:
        if entry.kind is Kind.QUIZ:
            moodle_grading.read_quiz(entry, activity, self._bank)
        else:
            self._add_text(entry, activity, "activity", f"{prefix}/activityattachment/0")
            self._attach(entry, f"{prefix}/introattachment")
            moodle_grading.read_assignment(entry, activity, self._scales)
        self._read_grading(entry, directory)

    def _read_forum(self, entry: SourceItem, forum: Element, directory: str) -> None:
        if child_text(forum, "type") == "news":  # Only teachers post announcements.
            entry.kind = Kind.PAGE
            self._read_prompt(entry, forum)
        else:
            moodle_grading.read_forum(entry, forum, self._scales)
            module = read_xml(self._package, f"{directory}/module.xml")
            entry.note_dropped({_("group work"): is_set(module, "groupmode")})
            self._read_grading(entry, directory)

    def _read_grading(self, entry: SourceItem, directory: str) -> None:
        if entry.assignment:
            with reporting_errors(entry.notes.append):
                moodle_grading.read_rubric(
                    entry, self._document(f"{directory}/grading.xml", is_optional=True)
                )
        grades = self._document(f"{directory}/grades.xml", is_optional=True)
        # A forum keeps the item of a kind of grading that has been turned off, with type 0.
        items = grades.xpath("*/grade_item[gradetype != 0]") or [child(grades, "*/grade_item")]
        moodle_grading.read_grade_item(entry, items[0], self._gradebook)

    def _read_material(self, entry: SourceItem, activity: Element, prefix: str) -> None:
        match activity.tag:
            case "label":
                entry.is_untitled = True
            case "page":
                self._add_text(entry, activity, "content", f"{prefix}/content/0")
            case "url":
                self._read_url(entry, activity)
            case "folder" | "resource" | "imscp":
                self._read_file_activity(entry, activity, prefix)
            case "lesson":
                self._read_lesson(entry, activity, prefix)
            case "wiki" | "choice" | "glossary":
                self._read_prompt(entry, activity)

    def _read_url(self, entry: SourceItem, activity: Element) -> None:
        url = child_text(activity, "externalurl")
        if url.startswith(("$@", "mailto:")):
            link = f'<a href="{escape(url)}">{escape(entry.title)}</a>'
            entry.kind = Kind.PAGE
            entry.html.append((link, partial(self._resolve, "")))
        else:
            entry.link = url

    def _read_file_activity(self, entry: SourceItem, activity: Element, prefix: str) -> None:
        self._attach(entry, f"{prefix}/content")
        if not entry.files:
            entry.skip(_("It has no files in the export."))
        elif activity.tag == "resource" and file_type(entry.files[0].name) is not FileType.HTML:
            main, *others = entry.files  # Moodle shows only the main file, so the rest become drafts.
            entry.files = [main, *(file for file in others if is_subtitle(file.name))]
        elif activity.tag != "folder":
            self._read_website(entry)

    def _read_prompt(self, entry: SourceItem, activity: Element) -> None:
        """Import a wiki, choice, glossary or news forum as a page with only the teacher's text."""
        options = "".join(f"<li>{option.text or ''}</li>" for option in activity.iterfind("options/*/text"))
        if options:
            entry.html.append((f"<ul>{options}</ul>", partial(self._resolve, "")))
        for term in activity.iterfind("entries/entry[teacherentry='1'][approved='1']"):
            self._add_text(entry, term, "definition", "", child_text(term, "concept"))
        entry.notes.append(_("Its prompt becomes a page. Students cannot post to it."))
        entry.note_dropped({_("grading"): is_set(activity, "assessed")})

    def _read_website(self, entry: SourceItem) -> None:
        """Make a page of a resource that is one static HTML file with its images."""
        pages = [file for file in entry.files if file_type(file.name) is FileType.HTML]
        if not pages:
            return
        main = entry.files[0]
        if pages == [main] and "<script" not in (html := read_text(self._package, main.member)).lower():
            entry.kind = Kind.PAGE
            entry.files = []
            entry.html.append((html, partial(self._resolve, main.area, folder=main.name.rpartition("/")[0])))
            del self._areas[main.area][main.name]
        else:
            entry.notes.append(_("It is a website. Students must save its files and open them in a browser."))

    def _book_chapters(self, book: SourceItem, activity: Element, prefix: str) -> list[SourceItem]:
        book.kind = Kind.LABEL
        book.notes.append(_("The book becomes a subheading, with a page for each chapter."))
        pages = []
        parent = book
        for chapter in sorted(
            activity.iterfind("chapters/chapter"), key=lambda chapter: integer(chapter, "pagenum")
        ):
            page = SourceItem(
                f"chapter/{chapter.get('id')}", Kind.PAGE, plain_text(child_text(chapter, "title"))
            )
            parent = parent if is_set(chapter, "subchapter") else page
            page.inherit(book)
            page.inherit(parent)
            if is_set(chapter, "hidden"):
                page.hide()
            self._add_text(page, chapter, "content", f"{prefix}/chapter/{chapter.get('id')}")
            pages.append(page)
        return pages

    def _read_lesson(self, entry: SourceItem, lesson: Element, prefix: str) -> None:
        if any(is_set(lesson, tag) for tag in ("usepassword", "available", "deadline", "dependency")):
            entry.restrict()
        self._attach(entry, f"{prefix}/mediafile")
        pages = list(lesson.iterfind("pages/page"))
        key = "0"
        while pages:  # a linked list
            page = next((page for page in pages if child_text(page, "prevpageid") == key), pages[0])
            pages.remove(page)
            key = page.get("id")
            if integer(page, "qtype") <= _LESSON_CONTENT:
                self._add_text(
                    entry, page, "contents", f"{prefix}/page_contents/{key}", child_text(page, "title")
                )
        entry.notes.append(_("The lesson becomes one page, without branching, answers or grading."))


def _read_visibility(entry: SourceItem, element: Element, visible_tag: str = "visible") -> None:
    """Keep `entry` for staff if its Moodle section or activity was hidden or had access restrictions.

    Restrictions are JSON since Moodle 2.7, and were XML elements before.
    """
    conditions = child_text(element, "availabilityjson") or child_text(element, "availability") or "{}"
    is_restricted = True
    with reporting_errors(lambda _problem: entry.distrust()):
        is_restricted = bool((json.loads(conditions) or {}).get("c"))
    if (
        is_restricted
        or element.xpath("availability_info/* | availability/* | availability_field/*")
        or any(is_set(element, tag) for tag in ("availablefrom", "availableuntil", "groupmembersonly"))
        or (element.tag == "section" and is_set(element, "groupingid"))
    ):
        entry.published = False
        entry.restrict()
    if child_text(element, visible_tag) == "0":
        entry.hide()
    elif child_text(element, "visibleoncoursepage") == "0":
        entry.published = False
        entry.is_link_only = not entry.draft_reason
        entry.needs_link = True
        entry.keep_as_draft(_("Draft: students could reach it only through a link."))
