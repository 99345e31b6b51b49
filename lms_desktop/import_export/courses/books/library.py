"""Lists the chapters of a package's books, and makes a course of the chosen ones."""

from collections.abc import Collection, Iterator
from html import escape
from itertools import chain
from posixpath import basename
from typing import Final

from lxml import etree
from msgspec.structs import replace

from lms_desktop.file_types import file_extension
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.books.book import BookChapter, BookPage, SourceBook
from lms_desktop.import_export.courses.builder import build_model, derive_plan_id, require_item_limit
from lms_desktop.import_export.courses.entries import SourceCourse, SourceFile, SourceItem
from lms_desktop.import_export.courses.model import (
    ChoiceKind,
    CourseFileError,
    CourseModel,
    ImportChoice,
    ImportChoices,
    Kind,
    ReadCourse,
)
from lms_desktop.import_export.courses.package import Package
from lms_desktop.import_export.courses.parsing import clean_title, url_path
from lms_desktop.import_export.courses.staff_only import (
    staff_page,
    take_private,
)
from lms_desktop.import_export.courses.trees import (
    WINDOWS_1252,
    detach,
    is_blank,
    new_element,
)
from lms_desktop.import_export.questions.xml_tree import Element
from lms_desktop.school.limits import MAX_PAGE_LENGTH
from lms_desktop.text.html_to_markdown import image_suffix, web_link

_SOURCE_EXTENSIONS: Final = frozenset({"xhtml", "html", "htm", "xml", "cnxml", "opf", "ncx"})
"""The extensions of a book's source files. These are never attached, because they may hold solutions."""
_MAX_PAGE_BYTES: Final = MAX_PAGE_LENGTH - 5_000  # leaves room for editing
_MAX_FORMULA_BYTES: Final = _MAX_PAGE_BYTES - 1_000
_LICENCE_LENGTH: Final = 400


class BookLibrary:
    """Offers the chapters of one or more books for selection, and builds a course from the chosen ones."""

    def __init__(self, package: Package, books: list[SourceBook]) -> None:
        """List the books' chapters. Raises `CourseFileError` if no page is readable, or too many exist."""
        pages = [page for book in books for chapter in book.chapters for page in chapter.pages]
        self._notes = [note for book in books for note in book.notes]
        if all(page.problem or is_blank(page.body) for page in pages):
            reasons = self._notes or [page.problem for page in pages if page.problem][:1]
            message = " ".join(dict.fromkeys([_("No page of this book can be read."), *reasons]))
            raise CourseFileError(message, hint="" if self._notes else _("Download it again."))
        require_item_limit(len(pages))
        self._books = [_BookCourse(package, book) for book in books]
        self._sections = [section for book in self._books for section in book.sections]
        self._chosen: set[SourceItem] = set()
        choices = tuple(choice for book in self._books for choice in book.list_chapters())
        self.choices = ImportChoices(ChoiceKind.CHAPTERS, choices)

    def add(self, index: int) -> None:
        self._chosen.add(self._sections[index])

    def build(self) -> ReadCourse:
        """Build the course from the chosen chapters, of which there must be at least one.

        Each book's chapters are followed by a section with its licence.
        """
        parts = [book.build(self._chosen) for book in self._books if self._chosen & book.sections.keys()]
        items = tuple(item for part in parts for item in part.model.items)
        require_item_limit(len(items))
        notes = [*self._notes, *(note for part in parts for note in part.model.notes)]
        notes.append(_("Solutions become drafts only where the book marks them. Check the pages for others."))
        model = replace(
            parts[0].model,
            title=clean_title(", ".join(part.model.title for part in parts)),
            items=items,
            images={url: path for part in parts for url, path in part.model.images.items()},
            notes=tuple(dict.fromkeys(notes)),
        )
        licence = "\n".join(part.licence for part in parts)
        return ReadCourse(model, licence, tuple(plan_id for part in parts for plan_id in part.outline))


class _BookCourse:
    """Converts one book to course items. `sections` maps each chapter's section to its pages."""

    def __init__(self, package: Package, book: SourceBook) -> None:
        self._package = package
        self._book = book
        self._is_incomplete = package.is_truncated or book.is_incomplete
        # An incomplete book gets its own plan IDs. Otherwise a later import of the complete book would treat
        # the pages that lack their images as already imported.
        self._identity = f"incomplete/{book.identity}" if self._is_incomplete else book.identity
        self._keys: dict[str, str] = {}  # of entries, by the addresses in them
        self._unplaced: list[str] = []  # addresses in empty pages, which lead to the next page
        self.sections: dict[SourceItem, list[SourceItem]] = {}
        part = ""
        for chapter in book.chapters:
            entries = [entry for page in chapter.pages for entry in self._page_entries(page)]
            if entries:
                self.sections[self._section(chapter, entries, chapter.part or part)] = entries
            part = "" if entries else chapter.title

    def list_chapters(self) -> Iterator[ImportChoice]:
        for section, entries in self.sections.items():
            pages = sum(entry.published for entry in entries)
            yield ImportChoice(clean_title(self._book.title), clean_title(section.title), pages)

    def build(self, chosen: Collection[SourceItem]) -> ReadCourse:
        book = self._book
        course = SourceCourse(book.title, self._identity, max_page_bytes=_MAX_PAGE_BYTES, has_roles=True)
        rights = list(filter(None, book.rights))
        if book.is_incomplete:
            rights.append(_("The licence is in the missing part of the book. Check it before you share it."))
        rights = rights or [_("The book declares no licence. Check its copyright page before you share it.")]
        ordered, omitted = self._arrange(chosen)
        ordered += self._licence_entries(rights)
        course.entries = [entry for entry in ordered if entry not in omitted]
        course.omitted = list(omitted)
        if self._is_incomplete:
            for entry in course.entries:
                entry.keep_for_staff(_("Staff only: the book is incomplete."))
        model = build_model(self._package, course)
        licence = _("Licence of “{title}”: {licence}").format(
            title=model.title, licence=clean_title(" · ".join(rights), _LICENCE_LENGTH)
        )
        return ReadCourse(model, licence, self._outline(ordered, model))

    def _arrange(self, chosen: Collection[SourceItem]) -> tuple[list[SourceItem], set[SourceItem]]:
        """Return the entries of the whole book in course order, and the set of those that were not chosen.

        Solutions get a section of their own, so that publishing a chapter cannot reveal them.
        """
        omitted: set[SourceItem] = set()
        for section in self.sections.keys() - chosen:
            omitted.update([section, *self.sections[section]])
        entries = [entry for section, pages in self.sections.items() for entry in (section, *pages)]
        private = [entry for entry in entries if not entry.published]
        heading = SourceItem(
            "section/staff", Kind.SECTION, _("Solutions and teaching notes"), published=False
        )
        heading.keep_as_draft(_("Draft: it contains only drafts."))
        if omitted.issuperset(private):
            omitted.add(heading)
        return [entry for entry in entries if entry.published] + [heading, *private], omitted

    def _outline(self, entries: list[SourceItem], model: CourseModel) -> tuple[int, ...]:
        """Return the plan IDs of the whole book in order, including the chapters that were not chosen.

        An item that the builder added, such as the second half of a long page, is listed after the entry that
        precedes it in `model`.
        """
        plan_ids = [derive_plan_id(self._identity, self._book.title, entry.key) for entry in entries]
        groups = {plan_id: [plan_id] for plan_id in plan_ids}
        group: list[int] = []
        for item in model.items:
            if item.plan_id in groups:
                group = groups[item.plan_id]
            else:
                group.append(item.plan_id)
        return tuple(chain.from_iterable(groups.values()))

    def _licence_entries(self, rights: list[str]) -> list[SourceItem]:
        """Return a section and a page that state the book's authors and licence.

        They are ordinary items, so that copies and exports of the course include them.
        """
        book = self._book
        changes = _(
            "This course has all or part of the book, converted to pages. Staff may have edited them."
        )
        lines = dict.fromkeys(filter(None, (book.title, *book.credits, *rights, changes)))
        page = SourceItem("licence", Kind.PAGE, _("Authors and licence"))
        page.html.append(("".join(map(_paragraph, lines)), self._resolve))
        return [
            SourceItem("section/licence", Kind.SECTION, _("About “{title}”").format(title=book.title)),
            page,
        ]

    def _section(self, chapter: BookChapter, entries: list[SourceItem], part: str) -> SourceItem:
        section = SourceItem(f"section/{chapter.pages[0].key}", Kind.SECTION, chapter.title)
        section.html.append((_paragraph(part), self._resolve))
        if all(entry.is_skipped for entry in entries):
            section.skip(_("It is empty."))
        elif all(entry.draft_reason or entry.is_skipped for entry in entries):
            section.keep_as_draft(_("Draft: it contains only drafts."))
        return section

    def _page_entries(self, page: BookPage) -> Iterator[SourceItem]:
        """Yield the page that students read, then a draft page with any solutions and teaching notes."""
        entry = SourceItem(page.key, Kind.PAGE, page.title, draft_reason=page.draft_reason)
        if page.staff_only_reason:
            entry.keep_for_staff(page.staff_only_reason)
        entry.notes += page.notes
        if page.problem:
            entry.skip(page.problem)
            self._keys[page.key] = entry.key
            yield entry
            return
        private = take_private(page.body)
        self._unplaced += [page.key, *page.body.xpath(".//@id")]
        if page.notes or not is_blank(page.body):
            yield self._fill(entry, page.body, page.css)
        if not is_blank(private):
            self._unplaced += private.xpath(".//@id")
            yield self._fill(staff_page(entry), private, page.css)

    def _fill(self, entry: SourceItem, body: Element, css: str) -> SourceItem:
        for target in self._unplaced:
            self._keys.setdefault(str(target), entry.key)
        self._unplaced = []
        for link in body.iter("a"):
            if self._keys.get(link.get("href")) == entry.key:  # Pages have no anchors.
                del link.attrib["href"]
        for formula in body.findall(".//math"):
            source = etree.tostring(formula, encoding="utf-8", with_tail=False)
            if len(b" ".join(source.split())) > _MAX_FORMULA_BYTES:
                formula.addprevious(new_element("span", "[…]"))
                detach(formula)
                entry.notes.append(_("A formula that is larger than a page is shown as […]."))
        _protect_dollars(body)
        html = etree.tostring(body, encoding="unicode", method="html").translate(WINDOWS_1252)
        entry.html.append((f"<style>{css}</style>{html}", self._resolve))
        return entry

    def _resolve(self, url: str) -> SourceFile | str | None:
        member = url_path(url)
        if member in self._package and file_extension(member) not in _SOURCE_EXTENSIONS:
            is_page = url.partition("#")[0] in self._keys
            if not is_page or image_suffix(self._package.read(member, 12)):
                return SourceFile(basename(member), member)
        return self._keys.get(url) or self._keys.get(url.partition("#")[0])


def _paragraph(text: str) -> str:
    is_url = web_link(text) and " " not in text
    return f'<p><a href="{escape(text)}">{escape(text)}</a></p>' if is_url else f"<p>{escape(text)}</p>"


def _protect_dollars(body: Element) -> None:
    """In a page that uses MathML, wrap each dollar sign in a span of its own.

    Otherwise the text between two dollar signs would be read as TeX.
    """
    if body.find(".//math") is None:
        return
    for text in body.xpath(".//text()[contains(., '$') and not(ancestor::math)]"):
        owner = text.getparent()
        first, *others = text.split("$")
        wrapper = new_element("span", first)
        for other in others:
            wrapper.append(new_element("span", "$"))
            wrapper[-1].tail = other
        if text.is_tail:
            owner.tail = None
            owner.addnext(wrapper)
        else:
            owner.text = None
            owner.insert(0, wrapper)
