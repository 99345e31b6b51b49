"""What the reader of any book format produces."""

import re
from dataclasses import dataclass, field
from typing import Final
from unicodedata import normalize
from urllib.parse import quote, unquote

from lms_desktop.import_export.courses.books.trees import one_line
from lms_desktop.import_export.courses.parsing import url_path
from lms_desktop.import_export.questions.xml_tree import Element

STAFF_ONLY: Final = "data-staff-only"
"""Marks an element that students must not see. Its value, if any, says what the element belongs to."""


@dataclass(eq=False, slots=True)
class BookPage:
    """A page of the course.

    Attributes:
        key: Its `address`, which is the same whichever chapters are chosen.
        body: HTML without namespaces. Its IDs, and its links and images within the book, are addresses.
        problem: Why it cannot be read, or "".
    """

    key: str
    title: str
    body: Element
    css: str = ""
    notes: list[str] = field(default_factory=list)
    draft_reason: str = ""
    problem: str = ""


@dataclass(eq=False, slots=True)
class BookChapter:
    """A section of the course, with at least one page. `part` names the group of chapters that it is in."""

    title: str
    pages: list[BookPage]
    part: str = ""


@dataclass(eq=False, slots=True)
class SourceBook:
    """A whole book.

    Attributes:
        identity: With the title, tells it from other books.
        credits: Its authors, publisher and source.
        rights: Its statements of copyright and the addresses of its licences, as it gives them.
        is_incomplete: Its metadata is lost, including whether it is meant for students.
    """

    title: str
    identity: str
    credits: list[str]
    rights: list[str]
    chapters: list[BookChapter] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    is_incomplete: bool = False


def address(member: str, fragment: str = "") -> str:
    """Return the canonical URL, relative to the package's root, of a file or of an element in it."""
    return f"{quote(member)}#{quote(fragment)}" if fragment else quote(member)


def resolve_url(url: str, document: str) -> str:
    """Return the `address` that a URL in a document refers to. An absolute URL stays as it is."""
    url = url.strip()
    if re.match(r"[a-zA-Z][a-zA-Z0-9+.-]*:|//", url):
        return url
    path, _hash, fragment = url.partition("#")
    member = url_path(path, document.rpartition("/")[0]) if path else document
    return address(member.lstrip("/"), unquote(fragment))


def classes(element: Element) -> set[str]:
    """Return an element's classes. OpenStax's editors sometimes type them with typographic hyphens."""
    names = normalize("NFKC", element.get("class", "")).replace("\N{SOFT HYPHEN}", "")
    return set(re.sub("[\u2010-\u2015\u2212]", "-", names).split())


def is_teacher_note(element: Element) -> bool:
    """Return whether OpenStax declares that an element belongs to the teacher's edition."""
    return any(name.startswith("os-teacher") for name in classes(element))


def public_text(element: Element) -> str:
    """Like `text_of`, without what is `STAFF_ONLY`. Use it for titles and the texts of links."""
    return one_line("".join(element.xpath(f".//text()[not(ancestor::*[@{STAFF_ONLY}])]")))
