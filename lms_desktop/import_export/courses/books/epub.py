"""Reads EPUB 2 and 3 (https://www.w3.org/TR/epub-33/).

The spine gives the reading order. The table of contents divides it: its first level starts chapters, and its
second level, like each new file, starts pages.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from posixpath import basename
from typing import Final, NamedTuple

from lxml.builder import E

from lms_desktop.file_types import file_extension
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.books.book import (
    BookChapter,
    BookPage,
    SourceBook,
    address,
    resolve_url,
)
from lms_desktop.import_export.courses.books.xhtml import (
    move_footnotes,
    parse_document,
    read_document,
)
from lms_desktop.import_export.courses.entries import reporting_errors
from lms_desktop.import_export.courses.formats import EPUB_CONTAINER
from lms_desktop.import_export.courses.model import CourseFileError
from lms_desktop.import_export.courses.package import Package
from lms_desktop.import_export.courses.parsing import EMPTY, child, natural_order, read_xml, url_path
from lms_desktop.import_export.courses.source_roles import (
    semantics,
)
from lms_desktop.import_export.courses.staff_only import (
    public_text,
)
from lms_desktop.import_export.courses.trees import (
    HEADINGS,
    detach,
    has_embedded_content,
    is_blank,
    new_element,
    split_before,
    text_of,
)
from lms_desktop.import_export.questions.xml_tree import Element
from lms_desktop.text.content_roles import ContentRole, read_role

_ENCRYPTION: Final = "META-INF/encryption.xml"
_FONT_OBFUSCATION: Final = ("http://www.idpf.org/2008/embedding", "http://ns.adobe.com/pdf/enc#RC")
_APPLE_OPTIONS: Final = "META-INF/com.apple.ibooks.display-options.xml"
_TEACHER_TYPES: Final = frozenset({"teacher-edition", "teacher-guide"})  # of EPUB for Education
_GENERATED_TEXT: Final = re.compile(r"""\bcontent\s*:\s*(["'] *[^"' ]|(["'] *["']\s*)?\w+\()""")
"""A CSS `content` property with a visible string, or a function such as `counter()`."""
_CHAPTER: Final = 0
_PAGE: Final = 1


class _TocEntry(NamedTuple):
    """An entry in the table of contents. `depth` is 0 for a chapter, and `target` is its URL in the book."""

    depth: int
    title: str
    target: str


def read_epub(package: Package) -> SourceBook:
    """Read an EPUB. If it has several renditions, only the first is read.

    Raises:
        CourseFileError: Its package document (the .opf file) is unusable.
    """
    return _EpubReader(package).read()


def _find_package_document(package: Package) -> str:
    """Return the path of the EPUB's package document (the .opf file), or "" if there is none.

    It is often the last file in the archive, so an incomplete download lacks it.
    """
    names = [name for name in package.paths if name.endswith(".opf")]
    with suppress(CourseFileError):
        listed = read_xml(package, EPUB_CONTAINER).xpath("//rootfile/@full-path")
        names = [*map(url_path, listed), *names]
    return next((name for name in names if name in package), "")


def _list_documents(package: Package) -> Element:
    """Build a substitute for a missing package document, listing the HTML files in order of their names."""
    names = [name for name in package.paths if file_extension(name) in ("xhtml", "html", "htm")]
    if not names:
        raise CourseFileError(
            _("The book is incomplete or damaged: its list of chapters is missing."),
            hint=_("Download it again."),
        )
    addresses = [address(name) for name in sorted(names, key=natural_order)]
    manifest = E.manifest(*(E.item(id=url, href=url) for url in addresses))
    spine = E.spine(*(E.itemref(idref=url) for url in addresses))
    return E.package(manifest, spine)


def _encrypted_members(package: Package) -> set[str]:
    if _ENCRYPTION not in package:
        return set()
    return {
        url_path(child(data, ".//CipherReference").get("URI", ""))
        for data in read_xml(package, _ENCRYPTION).iter("EncryptedData")
        if child(data, "EncryptionMethod").get("Algorithm") not in _FONT_OBFUSCATION
    }


class _EpubReader:
    def __init__(self, package: Package) -> None:
        self._package = package
        self._member = _find_package_document(package)
        self._opf = parse_document(package, self._member) if self._member else _list_documents(package)
        self._items = {item.get("id"): item for item in self._opf.iterfind(".//manifest/item")}
        self._encrypted = _encrypted_members(package)
        self._is_fixed = self._has_fixed_layout()
        self._is_for_teachers = not _TEACHER_TYPES.isdisjoint(self._metadata("type"))
        self._elements: dict[str, Element] = {}
        self._notes: list[str] = []

    def read(self) -> SourceBook:
        spine = map(self._read_spine_item, self._opf.iterfind(".//spine/itemref"))
        documents = list({document.key: document for document in spine}.values())
        for document in documents:
            self._elements[document.key] = document.body
            for element in document.body.iterfind(".//*[@id]"):
                self._elements.setdefault(element.get("id"), element)
        if any(map(_has_background_images, documents)):
            self._notes.append(_("Background images were left out."))
        if any(_GENERATED_TEXT.search(document.css) for document in documents):
            self._notes.append(_("Any labels and numbers that the book's style sheet adds were left out."))
        contents: list[_TocEntry] = []
        with reporting_errors(self._notes.append):
            contents = self._read_contents()
        if len(contents) <= 1:
            contents = [entry for document in documents for entry in self._list_headings(document)]
        chapters = self._divide(documents, contents)
        move_footnotes([page for chapter in chapters for page in chapter.pages], self._elements)
        licences = self._opf.xpath("//link[contains(@rel, 'license') and not(@refines)]/@href")
        if not self._member:
            self._notes.append(_("The list of chapters is missing, so the pages may be out of order."))
        return SourceBook(
            next(iter(self._metadata("title")), self._package.title),
            next(iter(self._metadata("identifier")), ""),
            self._metadata("creator", "publisher", "source", "attributionName", "attributionURL"),
            self._metadata("rights", "rightsHolder", "license") + list(map(str, licences)),
            chapters,
            self._notes,
            is_incomplete=not self._member,
        )

    def _metadata(self, *names: str) -> list[str]:
        """Return the whole book's values of these elements or `meta` properties, whatever their prefix."""
        return [
            text_of(element) or element.get("content", "")
            for name in names
            for element in self._opf.xpath(".//metadata[not(ancestor::collection)]//*[not(@refines)]")
            if name == element.get("property", element.get("name", element.tag)).rpartition(":")[2]
        ]

    def _has_fixed_layout(self) -> bool:
        values = self._metadata("layout", "fixed-layout")
        if _APPLE_OPTIONS in self._package:
            options = parse_document(self._package, _APPLE_OPTIONS)
            values += options.xpath("//option[@name='fixed-layout']/text()")
        return "pre-paginated" in values or "true" in values

    def _address(self, item: Element) -> str:
        return resolve_url(item.get("href", ""), self._member)

    def _read_spine_item(self, reference: Element) -> BookPage:
        item = self._items.get(reference.get("idref"))
        if item is None:
            name = reference.get("idref", "")
            return BookPage(name, name, new_element("div"), problem=_("It is missing from the export."))
        if not item.get("media-type", "").startswith(("image/", "application/xhtml")):
            item = self._items.get(item.get("fallback"), item)
        media_type = item.get("media-type", "text/html")
        member = url_path(self._address(item))
        page = BookPage(self._address(item), basename(member), new_element("div"))
        page.draft_reason = self._draft_reason(reference.get("properties", ""))
        if self._is_for_teachers:
            page.staff_only_reason = _("Staff only: the book marks it as being for teachers.")
        if member in self._encrypted:
            page.problem = _("The book is encrypted (DRM). Ask its publisher for a copy without DRM.")
            self._notes.append(page.problem)
        elif media_type.endswith(("xml", "html")):
            with reporting_errors(partial(setattr, page, "problem")):
                read_document(self._package, page)
        else:
            page.body.append(new_element("object", data=page.key, type=media_type))
        return page

    def _draft_reason(self, properties: str) -> str:
        if "layout-pre-paginated" in properties or (self._is_fixed and "layout-reflowable" not in properties):
            self._notes.append(
                _("A fixed layout and its backgrounds are lost. Use the book's PDF if there is one.")
            )
            return _("Draft: it had a fixed layout. Check that it can still be understood.")
        return ""

    def _read_contents(self) -> list[_TocEntry]:
        """Read the table of contents from EPUB 3's navigation document, or else from EPUB 2's NCX file."""
        items = [item for item in self._items.values() if "nav" in item.get("properties", "").split()]
        items += [item for item in self._items.values() if "dtbncx" in item.get("media-type", "")]
        for item in items:
            member = url_path(self._address(item))
            if member in self._package and member not in self._encrypted:
                root = parse_document(self._package, member)
                navigation = next((nav for nav in root.iter("nav") if "toc" in semantics(nav)), EMPTY)
                nodes = navigation.xpath(".//li[not(ancestor::li)]") or root.findall("navMap/navPoint")
                if entries := list(self._list_entries(nodes, member, _CHAPTER)):
                    return entries
        return []

    def _list_entries(self, nodes: list[Element], member: str, depth: int) -> Iterator[_TocEntry]:
        for node in nodes:
            children = node.xpath("ol/li | ul/li | navPoint")
            if target := self._target(node, member):
                label = next(iter(node.xpath("a | span | navLabel")), EMPTY)
                yield _TocEntry(depth, text_of(label), target)
            groups_chapters = depth == _CHAPTER and (
                len(nodes) == 1 or any(self._is_chapter(self._target(inner, member)) for inner in children)
            )
            yield from self._list_entries(children, member, depth if groups_chapters else depth + 1)

    def _target(self, node: Element, member: str) -> str:
        """Return the address that a contents entry links to, or "" if that is not in the book.

        An entry without a link of its own uses the link of its first child.
        """
        target = resolve_url(node.xpath("string(.//a/@href | .//content/@src)"), member)
        return next((key for key in (target, target.partition("#")[0]) if key in self._elements), "")

    def _is_chapter(self, target: str) -> bool:
        element = self._elements.get(target)
        while element is not None and "chapter" not in semantics(element):
            element = element.find("*")
        return element is not None

    def _list_headings(self, document: BookPage) -> Iterator[_TocEntry]:
        """Yield contents entries for one file of a book that has no usable table of contents.

        The file starts a chapter. If it has several top-level headings, each of those starts a chapter too.
        """
        yield _TocEntry(_CHAPTER, _own_title(document), document.key)
        is_whole_book = len(self._opf.findall(".//spine/itemref")) == 1
        levels = (
            list(filter(public_text, document.body.iter(tag)))
            for tag in HEADINGS[: 3 if is_whole_book else 1]
        )
        for number, heading in enumerate(next((level for level in levels if len(level) > 1), [])):
            target = heading.get("id", f"{document.key}#heading-{number}")
            self._elements[target] = heading
            yield _TocEntry(_CHAPTER, public_text(heading), target)

    def _divide(self, documents: list[BookPage], contents: list[_TocEntry]) -> list[BookChapter]:
        starts: dict[Element, list[_TocEntry]] = {}
        for entry in contents:
            target = self._elements[entry.target]
            start = _start_of(target)
            starts_page = entry.depth <= _PAGE and not _belongs_to_previous_text(target)
            if starts_page or start.getparent() is None:
                starts.setdefault(start, []).append(entry)
        chapters: list[BookChapter] = []
        for document in documents:
            for page, entries in _split_document(document, starts):
                titles = [entry.title for entry in entries if entry.depth <= _PAGE][::-1]
                titles += [entry.title for entry in entries]
                page.title = next(filter(None, titles), "") or _own_title(page)
                chapter_titles = [entry.title for entry in entries if entry.depth == _CHAPTER]
                is_only_a_title = text_of(page.body).casefold() == page.title.casefold()
                if page.title in chapter_titles or not is_only_a_title:  # An empty page is left out.
                    _remove_repeated_title(page)
                if chapter_titles or not chapters:
                    title = chapter_titles[-1] if chapter_titles else ""
                    chapters.append(BookChapter(title or page.title, []))
                chapters[-1].pages.append(page)
        return chapters


def _has_background_images(document: BookPage) -> bool:
    styles = ";".join([document.css, *document.body.xpath(".//@style")])
    return re.search(r"background[^;{}]{1,100}url\(", styles) is not None


def _belongs_to_previous_text(target: Element) -> bool:
    """Return whether a contents entry leads to a solution, or into the middle of a part with a role.

    pandoc lists every heading. Starting a page there would give the title "Solution" to whatever follows.
    """
    roles = [read_role(element.attrib) for element in (target, *target.iterancestors())]
    is_in_middle = any(read_role(outer.attrib) for outer in _start_of(target).iterancestors())
    return is_in_middle or ContentRole.SOLUTION in roles


def _start_of(element: Element) -> Element:
    """Return the element before which to split, so that a new page starts with `element`.

    That is the outermost ancestor with no content before `element`. A heading is never split.
    """
    for parent in element.iterancestors():
        is_first = not (parent.text or "").strip() and all(
            is_blank(sibling) and not (sibling.tail or "").strip()
            for sibling in element.itersiblings(preceding=True)
        )
        if not (is_first or parent.tag in HEADINGS):
            break
        element = parent
    return element


def _split_document(
    document: BookPage, starts: dict[Element, list[_TocEntry]]
) -> list[tuple[BookPage, list[_TocEntry]]]:
    """Split a file into pages at `starts`. Return each page with the contents entries that point to it."""
    pages = []
    for start in reversed([element for element in document.body.iterdescendants() if element in starts]):
        entries = starts[start]
        pages.append((replace(document, key=entries[0].target, body=split_before(start)), entries))
    return [(document, starts.get(document.body, [])), *reversed(pages)]


def _own_title(page: BookPage) -> str:
    return next(filter(None, map(public_text, page.body.iter(*HEADINGS))), page.title)


def _remove_repeated_title(page: BookPage) -> None:
    """Remove a page's opening heading if it repeats the title, which the app already shows above the page.

    An empty anchor takes its place, so that links to the heading still work.
    """
    heading = next(page.body.iter(*HEADINGS), None)
    if heading is None or has_embedded_content(heading) or heading.xpath(".//sub | .//sup | .//a[@href]"):
        return
    if text_of(heading).casefold() == page.title.casefold() and _start_of(heading) is page.body:
        for name in heading.xpath(".//@id"):
            heading.addprevious(new_element("a", id=name))
        detach(heading)
