"""Reads IMS Common Cartridge 1.0 to 1.3, including Canvas's exports. See https://www.imsglobal.org/cc/."""

import re
from collections.abc import Iterator
from functools import partial
from html import escape
from math import ceil
from posixpath import basename, dirname, normpath
from typing import Final
from unicodedata import normalize

from lxml import etree

from lms_desktop.assessment.quiz import QuizPlan, QuizSettings
from lms_desktop.file_types import FileType, file_type
from lms_desktop.i18n import _
from lms_desktop.import_export.courses import canvas
from lms_desktop.import_export.courses.entries import (
    SourceCourse,
    SourceFile,
    SourceItem,
    dropped_settings,
    reporting_errors,
)
from lms_desktop.import_export.courses.model import Kind
from lms_desktop.import_export.courses.package import Package
from lms_desktop.import_export.courses.parsing import (
    EMPTY,
    QUESTION_XML,
    child,
    clean_title,
    is_set,
    read_text,
    read_xml,
    url_path,
)
from lms_desktop.import_export.questions.html_text import text_to_html
from lms_desktop.import_export.questions.qti3 import qti21_tag, rename_to_qti21
from lms_desktop.import_export.questions.reader import QuizGroup, read_package_questions
from lms_desktop.import_export.questions.xml_tree import Element, child_text, inner_html
from lms_desktop.school.courses.assignments import SubmissionType
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.quizzes.bank import QuizDraft

_FILE_BASE: Final = re.compile(r"\A.*(\$|%24)(IMS|1EdTech).CC.FILEBASE(\$|%24)/?")
_CANVAS_FOLDERS: Final = ("course_settings/", "wiki_content/")
_XML_BASE: Final = "{http://www.w3.org/XML/1998/namespace}base"


def is_cartridge(package: Package) -> bool:
    names = (*package.paths, *package.rejected)
    return any(name.startswith(("imsmanifest.xml", *_CANVAS_FOLDERS)) for name in names)


def read_cartridge(package: Package) -> SourceCourse:
    return _CartridgeReader(package).read()


class _CartridgeReader:
    def __init__(self, package: Package) -> None:
        self._package = package
        self._course = SourceCourse(package.title)
        self._folded = {_fold(name): name for name in (*package.rejected, *package.paths)}
        self._is_canvas = any(name.startswith(_CANVAS_FOLDERS) for name in package.paths)
        self._manifest = EMPTY
        with reporting_errors(self._course.notes.append):
            self._manifest = read_xml(package, "imsmanifest.xml")
        self._is_damaged = self._manifest is EMPTY
        self._resources: dict[str, Element] = {}
        for resource in self._guess_resources() if self._is_damaged else self._manifest.iter("resource"):
            key = resource.get("identifier", "")
            self._resources[f"{key}/{resource.get('href')}" if key in self._resources else key] = resource
        self._listed = {name for resource in self._resources.values() for name in self._members(resource)}
        self._rubrics = self._settings("rubrics")
        self._files: dict[str, SourceFile] = {}  # by member
        self._consumed: set[str] = set()  # members that became pages or questions
        self._aliases: dict[str, str] = {}  # entry keys, by member or secondary identifier
        self._placed: dict[str, SourceItem] = {}
        self._quizzes: dict[str, tuple[QuizGroup, ...]] = {}

    def read(self) -> SourceCourse:
        course = self._course
        settings = self._settings("course_settings")
        title = child_text(self._manifest, "metadata//general/title/*", course.title)
        course.title = child_text(settings, "title", title)
        course.identity = settings.get("identifier") or self._manifest.get("identifier", "")
        self._read_files()
        self._hide_test_files()
        with reporting_errors(course.reporter(_("Question bank"))):
            bank = read_package_questions(
                filter(self._may_hold_questions, self._package.paths), self._read_for_question
            )
            course.questions = bank.questions
            self._quizzes = bank.quizzes
        if len(modules := self._settings("module_meta", has_visibility=True)):
            self._read_modules(modules)
        else:
            self._read_organization()
        self._read_unlisted(canvas.hides_pages(settings))
        course.files = [file for member, file in self._files.items() if member not in self._consumed]
        with reporting_errors(course.reporter(_("Grading scheme"))):
            canvas.read_scheme(
                course,
                settings,
                *map(self._settings, ("assignment_groups", "late_policy", "grading_standards")),
            )
        entries = (*course.entries, *course.unlisted)
        course.notes += dropped_settings(
            {
                _("calendar events"): len(self._settings("events")),
                _("external tools"): any(map(self._is_tool_setting, self._resources.values())),
                _("learning outcomes"): len(self._settings("learning_outcomes")),
                _("unused rubrics"): len(self._rubrics) > len({entry.rubric for entry in entries} - {None}),
            }
        )
        for entry in entries if self._is_damaged else ():
            entry.distrust()
        return course

    def _guess_resources(self) -> Iterator[Element]:
        """Recognise resources by Canvas's file names, when the manifest is lost."""
        for name in filter(str.isprintable, self._package.paths):
            key = name
            kind = "webcontent"
            if name.endswith(("/assessment_meta.xml", "/assignment_settings.xml", "/assignment.xml")):
                key = dirname(name)
                kind = "assignment_xml" if name.endswith("/assignment.xml") else ""
            elif name.startswith("wiki_content/"):
                with reporting_errors(self._course.notes.append):
                    key = child_text(_page_settings(read_text(self._package, name)), "identifier", name)
            elif name.endswith((".xml", ".qti")) or name.startswith("course_settings/"):
                continue
            yield etree.Element("resource", identifier=key, type=kind, href=name)

    def _settings(self, name: str, *, has_visibility: bool = False) -> Element:
        member = f"course_settings/{name}.xml"
        root = EMPTY
        if member in self._folded or member in self._listed:
            with reporting_errors(self._course.notes.append):
                root = read_xml(self._package, member)
            self._is_damaged |= has_visibility and root is EMPTY
        return root

    def _find(self, url: str, *folders: str) -> str:
        """Return the path of the package's file that a URL names, relative to one of `folders`.

        Several spellings are tried, because exporters disagree on percent-encoding and case.
        """
        names = [
            name
            for folder in folders
            for name in (
                url_path(url, folder),
                normalize("NFC", normpath(f"{folder or '.'}/{url}")),
                url_path(url.replace("+", " "), folder),
            )
        ]
        folded = (self._folded.get(_fold(name), "") for name in names)
        return next((name for name in (*names, *folded) if name in self._package), names[0])

    def _members(self, resource: Element) -> list[str]:
        """Return a resource's files, the main one first."""
        urls = filter(None, resource.xpath("@href | file/@href"))
        return list(dict.fromkeys(self._find(url, resource.get(_XML_BASE, "")) for url in urls))

    def _may_hold_questions(self, name: str) -> bool:
        """Return whether to pass a file to the question reader.

        Uploaded .xml and .dat files are passed only if they look like questions. They can be large, and the
        reader would load them whole.
        """
        is_data = name in self._files and name.lower().endswith((".xml", ".dat"))
        return not is_data or bool(re.search(QUESTION_XML, self._package.read(name, 4_000)))

    def _read_for_question(self, name: str) -> bytes:
        if file_type(name) is FileType.IMAGE:
            self._consumed.add(name)
        return self._package.read(name)

    def _read_files(self) -> None:
        meta = self._settings("files_meta", has_visibility=True)
        settings = {file.get("identifier"): file for file in meta.iterfind("files/file")}
        folders = {
            normalize("NFC", f"web_resources/{folder.get('path')}/"): folder for folder in meta.iter("folder")
        }
        for member, resource in self._list_files():
            own = settings.get(resource.get("identifier"), EMPTY)
            levels = [own, *(folder for path, folder in folders.items() if member.startswith(path))]
            earlier = self._files.get(member, SourceFile("", ""))
            is_locked = (
                earlier.is_locked
                or _is_for_staff(resource)
                or any(is_set(level, tag) for level in levels for tag in ("locked", "unlock_at", "lock_at"))
            )
            is_hidden = is_locked or earlier.is_hidden or any(is_set(level, "hidden") for level in levels)
            self._files[member] = SourceFile(basename(member), member, dirname(member), is_hidden, is_locked)

    def _hide_test_files(self) -> None:
        """Hide the files that tests and questions depend on, even if those cannot be read."""
        pending = [
            key for key, resource in self._resources.items() if resource.get("type", "").startswith("imsqti")
        ]
        seen = set(pending)
        while pending:
            resource: Element = self._resources.get(pending.pop(), EMPTY)
            for member in self._files.keys() & self._members(resource):
                self._files[member] = self._files[member]._replace(is_hidden=True)
            dependencies = set(resource.xpath("dependency/@identifierref")) - seen
            seen |= dependencies
            pending += dependencies

    def _list_files(self) -> list[tuple[str, Element]]:
        """Return (path, manifest resource) pairs for all content files.

        The files in web_resources/ come first, paired with `EMPTY`. They appear again for each resource that
        lists them.
        """
        listed = [(name, EMPTY) for name in self._folded.values() if name.startswith("web_resources/")]
        for resource in self._resources.values():
            if resource.find("variant") is None:
                members = self._members(resource)
                listed += [(name, resource) for name in members if _is_content_file(name, resource)]
        return listed

    def _resolve(self, document: str, url: str) -> SourceFile | str | None:
        if match := re.fullmatch(r"\$(?:WIKI|CANVAS_\w+)_REFERENCE\$/(.*)", url_path(url)):
            key = basename(match[1])
            if match[1].startswith("file_ref/"):
                members = self._members(self._resources.get(match[1].split("/")[1], EMPTY))
                return self._files.get(members[0]) if members else None
            names = (key, f"wiki_content/{key}.html", f"course_settings/{key}.html")
            return next((self._aliases[name] for name in names if name in self._aliases), key)
        member = self._find(_FILE_BASE.sub("", url), dirname(document), "web_resources", "")
        if member in self._package and file_type(member) is FileType.IMAGE:  # Manifests omit some images.
            return self._files.get(member, SourceFile(basename(member), member))
        return self._aliases.get(member) or self._files.get(member)

    def _read_modules(self, modules: Element) -> None:
        def position(element: Element) -> str:
            return child_text(element, "position").zfill(10)

        for module in sorted(modules, key=position):
            section = SourceItem(_key(module), Kind.SECTION, child_text(module, "title"))
            canvas.read_visibility(section, module)
            self._course.entries.append(section)
            for item in sorted(module.iterfind("items/item"), key=position):
                entry = SourceItem(_key(item), Kind.LABEL, child_text(item, "title"))
                reference = child_text(item, "identifierref")
                match child_text(item, "content_type"):
                    case "ContextModuleSubHeader":
                        pass
                    case "ExternalUrl" if child_text(item, "url"):
                        entry.kind = Kind.LINK
                        entry.link = child_text(item, "url")
                    case "ContextExternalTool":
                        entry.skip_unsupported("LTI")
                    case _:
                        self._place(entry, reference)
                # The manifest has the same item, sometimes under a resource of its own.
                for key in (
                    reference,
                    *self._manifest.xpath(
                        "organizations//item[@identifier = $key]/@identifierref", key=_key(item)
                    ),
                ):
                    self._placed.setdefault(key, entry)
                canvas.read_visibility(entry, item)
                entry.inherit(section)
                self._course.entries.append(entry)

    def _read_organization(self) -> None:
        items = child(self._manifest, "organizations/organization").findall("item")
        if len(items) == 1 and not items[0].get("identifierref") and not child_text(items[0], "title"):
            items = items[0].findall("item")
        for item in items:
            self._read_item(item, None)

    def _read_item(self, item: Element, parent: SourceItem | None) -> None:
        entry = SourceItem(_key(item), Kind.LABEL if parent else Kind.SECTION, child_text(item, "title"))
        if reference := item.get("identifierref"):
            self._place(entry, reference)
        if item.get("isvisible") == "false" or _is_for_staff(item):
            entry.hide()
        if parent:
            entry.inherit(parent)
        self._course.entries.append(entry)
        for nested in item.iterfind("item"):
            self._read_item(nested, entry)

    def _is_tool_setting(self, resource: Element) -> bool:
        """Return whether a resource is an LTI tool, which Canvas exports even if no item uses it."""
        return self._is_canvas and str(resource.get("type")).startswith("imsbasiclti")

    def _read_unlisted(self, hides_pages: bool) -> None:
        dependencies = set(self._manifest.xpath("//dependency/@identifierref"))
        for key, resource in self._resources.items():
            kind = resource.get("type", "")
            members = self._members(resource)
            if key in self._placed or key in dependencies or resource.find("variant") is not None:
                continue
            if self._is_tool_setting(resource) or kind.startswith("imsqti_item_xmlv"):  # in the bank
                continue
            is_file = (
                kind == "webcontent" or kind.startswith("associatedcontent") or kind.endswith("question-bank")
            )
            if not is_file or any(
                re.search(
                    r"\Awiki_content/|\Acourse_settings/syllabus|(assignment_settings|assessment_meta)\.xml",
                    name,
                )
                for name in members
            ):
                entry = SourceItem(key, Kind.OTHER, "")
                entry.needs_link = hides_pages and any(name.startswith("wiki_content/") for name in members)
                self._place(entry, key)
                if not self._is_canvas:  # Only Canvas shows students items that are not in the outline.
                    entry.keep_for_staff(_("Staff only: it was not in the course's outline."))
                self._course.unlisted.append(entry)

    def _place(self, entry: SourceItem, key: str) -> None:
        """Fill `entry` from the resource `key`. If another entry has that resource, link to that entry."""
        preferred = child(self._resources.get(key, EMPTY), "variant").get("identifierref")
        key = preferred if preferred in self._resources else self._aliases.get(key, key)
        if (first := self._placed.get(key)) is not None:
            entry.key, entry.kind, entry.title = f"again/{entry.key}", Kind.PAGE, entry.title or first.title
            entry.html = [(f'<a href="first">{escape(entry.title)}</a>', lambda _url: first.key)]
            entry.notes.append(_("It is listed twice, so this item links to the first."))
            entry.inherit(first)
            if first.is_skipped:
                entry.kind = first.kind
                entry.skip(*first.notes)
            return
        entry.kind = Kind.OTHER
        if key not in self._resources:
            entry.skip(_("It is missing from the export."))
            return
        self._aliases[entry.key] = key
        entry.key = key
        self._placed[key] = entry
        with reporting_errors(entry.skip):
            self._read_resource(entry, self._resources[key])
        entry.title = entry.title or basename(self._resources[key].get("href", key))

    def _read_resource(self, entry: SourceItem, resource: Element) -> None:  # noqa: C901 - a case per type
        kind = resource.get("type", "")
        members = self._members(resource)
        for key in resource.xpath("dependency/@identifierref"):
            members += self._members(self._resources.get(key, EMPTY))
        named = {basename(name): name for name in members}
        if _is_for_staff(resource):
            entry.hide()
        if _is_scorm(resource):
            entry.skip_unsupported("SCORM")
        elif kind.startswith("assignment_xml"):
            self._read_assignment(entry, members[0])
        elif "assignment_settings.xml" in named:
            self._read_canvas_assignment(entry, members, named["assignment_settings.xml"])
        elif kind.startswith("imsqti") or "assessment_meta.xml" in named:
            self._read_quiz(entry, members, named.get("assessment_meta.xml"))
        elif kind.startswith("imsdt"):
            self._read_topic(entry, members)
        elif kind.startswith("imswl"):
            document = self._read_document(entry, Kind.LINK, members[0])
            entry.link = child(document, "url").get("href", "").strip()
        elif kind.startswith("imsbasiclti"):
            self._read_document(entry, Kind.OTHER, members[0])
            entry.skip_unsupported("LTI")
        elif re.match("https?://", resource.get("href", "")):
            entry.kind = Kind.LINK
            entry.link = resource.get("href")
            self._consumed.add(members[0])
        elif kind.startswith(("webcontent", "associatedcontent")):
            self._read_web_content(entry, self._members(resource))
        else:
            entry.skip_unsupported(kind)

    def _read_canvas_assignment(self, entry: SourceItem, members: list[str], settings_file: str) -> None:
        settings = self._read_document(entry, Kind.ASSIGNMENT, settings_file)
        if self._manifest is EMPTY:
            members = [name for name in self._files if dirname(name) == entry.key]
        for name in members:
            if name.endswith(".html"):
                with reporting_errors(entry.notes.append):
                    self._read_html(entry, name)
        canvas.read_assignment(entry, settings, self._rubrics)

    def _read_document(self, entry: SourceItem, kind: Kind, name: str) -> Element:
        """Parse a resource's XML file, and take its title, text and attachments."""
        entry.kind = kind
        root = read_xml(self._package, name)
        entry.title = entry.title or child_text(root, "title")
        text = child_text(root, "text") or child_text(root, "description")
        if child(root, "text").get("texttype") == "text/plain":
            text = text_to_html(text, guess=False)
        entry.html.append((text, partial(self._resolve, name)))
        for attachment in root.iterfind("attachments/attachment"):
            member = self._find(
                _FILE_BASE.sub("", attachment.get("href", "")), dirname(name), "web_resources", ""
            )
            file = self._files.get(member, SourceFile(basename(member), member))
            if attachment.get("role", "All") in ("All", "Learner") and not (
                file.is_locked and entry.published
            ):
                entry.files.append(file)
            else:
                self._files[member] = file._replace(is_hidden=True, is_locked=True)
        self._aliases[name] = entry.key
        self._add_assignment_aliases(entry, root)
        return root

    def _add_assignment_aliases(self, entry: SourceItem, root: Element) -> None:
        """Register the assignment ID of a graded quiz or discussion, which Canvas also uses in links."""
        self._aliases.update(dict.fromkeys(root.xpath("assignment/@identifier"), entry.key))

    def _read_html(self, entry: SourceItem, name: str) -> None:
        self._consumed.add(name)
        self._aliases[name] = entry.key
        html = read_text(self._package, name)
        settings = _page_settings(html)
        entry.title = entry.title or child_text(settings, "title")
        entry.html.append((html, partial(self._resolve, name)))
        entry.needs_link &= not is_set(settings, "front_page")
        canvas.read_visibility(entry, settings)

    def _read_web_content(self, entry: SourceItem, members: list[str]) -> None:
        files = [self._files.get(name, SourceFile(basename(name), name)) for name in members]
        is_upload = members[0].startswith("web_resources/") and self._is_canvas
        if file_type(members[0]) is FileType.HTML and not is_upload:
            entry.kind = Kind.PAGE
            self._read_html(entry, members[0])
        else:
            entry.kind = Kind.FILE
            entry.files = files
        if any(file.is_hidden for file in (files[0], *entry.files)):
            entry.hide()

    def _read_assignment(self, entry: SourceItem, name: str) -> None:
        root = self._read_document(entry, Kind.ASSIGNMENT, name)
        entry.note_dropped({_("notes for graders"): child_text(root, "instructor_text")})
        if (settings := child(root, "extensions/assignment")) is not EMPTY:
            canvas.read_assignment(entry, settings, self._rubrics)
            return
        points = (
            float(child(root, "gradable").get("points_possible") or 100) if is_set(root, "gradable") else 0
        )
        formats = root.xpath("submission_formats/format/@type")
        submission_type = SubmissionType.of(
            has_text=bool(set(formats) - {"file"}), has_files="file" in formats
        )
        entry.set_assignment(round(points * 100), 0, submission_type=submission_type)

    def _read_topic(self, entry: SourceItem, members: list[str]) -> None:
        self._read_document(entry, Kind.DISCUSSION, members[0])
        meta = next((read_xml(self._package, name) for name in members[1:] if name not in self._files), EMPTY)
        self._add_assignment_aliases(entry, meta)
        canvas.read_visibility(entry, meta)
        if child_text(meta, "type") == "announcement":
            entry.kind = Kind.ANNOUNCEMENT
            entry.keep_as_draft(_("Draft: old announcements are not posted again."))
            for file in entry.files:  # Announcements have no attachments.
                entry.html.append((f'<a href="file">{escape(file.name)}</a>', {"file": file}.get))
            entry.files = []
        else:
            canvas.read_topic(entry, meta, self._rubrics)

    def _read_quiz(self, entry: SourceItem, members: list[str], meta: str | None) -> None:
        entry.kind = Kind.QUIZ
        entry.groups = next(
            (self._quizzes[key] for key in (entry.key, *reversed(members)) if self._quizzes.get(key)), ()
        )
        if meta is not None:
            canvas.read_quiz(entry, self._read_document(entry, Kind.QUIZ, meta))
            return
        root = EMPTY
        with reporting_errors(entry.notes.append):
            root = read_xml(self._package, members[0])
        if qti21_tag(root.tag) == "assessmentTest":
            self._read_test_settings(entry, root, members[0])
            return
        assessment = child(root, "assessment")

        def field(label: str, default: str) -> int:
            value = child_text(assessment, f"qtimetadata/*[fieldlabel='{label}']/fieldentry", default)
            return int(value) if value.isdecimal() else 0

        entry.title = entry.title or assessment.get("title", "")
        for text in assessment.xpath("rubric//mattext/text() | presentation_material//mattext/text()"):
            entry.html.append((text, partial(self._resolve, members[0])))
        settings = QuizSettings(attempts=field("cc_maxattempts", "1"), minutes=field("qmd_timelimit", "0"))
        entry.quiz = QuizDraft(clean_title(entry.title), due=NO_DUE_DATE, plan=QuizPlan((), settings))

    def _read_test_settings(self, entry: SourceItem, test: Element, member: str) -> None:
        """Read the title, instructions and settings of a QTI 2 or 3 test."""
        rename_to_qti21(test)
        entry.title = entry.title or test.get("title", "")
        for instructions in test.xpath(".//rubricBlock[contains(@view, 'candidate')]"):
            entry.html.append((inner_html(instructions), partial(self._resolve, member)))
        limits = test.xpath("timeLimits/@maxTime | testPart[last() = 1]/timeLimits/@maxTime")
        is_shuffled = bool(test.xpath(".//ordering[@shuffle='true']"))
        can_shuffle = len(test.findall(".//assessmentSection")) == 1 and not test.xpath(".//*[@fixed='true']")
        entry.note_dropped(
            {
                _("time limits of parts"): len(test.xpath(".//timeLimits/@maxTime")) > len(limits),
                _("shuffling within sections"): is_shuffled and not can_shuffle,
                _("random choice of sections"): test.xpath(".//*[selection and assessmentSection]"),
                _("branching"): test.xpath(".//branchRule | .//preCondition"),
                _("feedback on the whole test"): test.xpath(".//testFeedback"),
                _("notes for graders"): test.xpath(".//rubricBlock[not(contains(@view, 'candidate'))]"),
            }
        )
        minutes = ceil(min(map(float, limits), default=0) / 60)
        settings = QuizSettings(minutes=minutes, shuffle_questions=is_shuffled and can_shuffle)
        entry.quiz = QuizDraft(clean_title(entry.title), due=NO_DUE_DATE, plan=QuizPlan((), settings))


def _fold(name: str) -> str:
    """Normalise a file name for comparison, ignoring case and the characters that Windows forbids.

    Both can change when an export is unpacked on Windows and packed again.
    """
    return re.sub(r'[|<>:"?*]', "_", name.casefold())


def _key(element: Element) -> str:
    """Return an element's identifier, or its path if it has none of its own."""
    key = element.get("identifier")
    tree = element.getroottree()
    is_first = key and tree.find(f".//{element.tag}[@identifier='{escape(key)}']") is element
    return str(key if is_first else tree.getpath(element))


def _is_for_staff(element: Element) -> bool:
    roles = [role.strip().lower() for role in element.xpath("metadata//intendedEndUserRole/value/text()")]
    return (bool(roles) and "learner" not in roles) or element.get("intendeduse") == "lessonplan"


def _is_content_file(name: str, resource: Element) -> bool:
    """Return False for a resource's settings and questions, and for the parts of a SCORM package."""
    if resource.get("type") == "webcontent":
        return True
    return not (name.endswith((".xml", ".qti")) or name.startswith("course_settings/") or _is_scorm(resource))


def _is_scorm(resource: Element) -> bool:
    return any(name.lower().endswith("scormtype") and value == "sco" for name, value in resource.items())


def _page_settings(html: str) -> Element:
    """Return a page's title and `meta` tags in the shape of Canvas's XML settings."""
    root = etree.HTML(f"{html}<br>".encode(), etree.HTMLParser(encoding="utf-8"))
    settings = etree.Element("page")
    for element in root.xpath("//head/title | //meta[@name]"):
        if re.fullmatch("[a-z_]+", name := element.get("name", "title")):
            etree.SubElement(settings, name).text = element.get("content", element.text)
    return settings
