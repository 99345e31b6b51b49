"""The format-independent form of a book, with its chapters and pages, that every book reader produces."""

import re
from dataclasses import dataclass, field
from urllib.parse import quote, unquote

from lms_desktop.import_export.courses.parsing import url_path
from lms_desktop.import_export.questions.xml_tree import Element


@dataclass(eq=False, slots=True)
class BookPage:
    """A part of a book that becomes one page of the course.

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
    staff_only_reason: str = ""
    problem: str = ""


@dataclass(eq=False, slots=True)
class BookChapter:
    """A chapter, which becomes a section of the course. It has at least one page.

    `part` is the title of the unit or group of chapters that it belongs to, if any.
    """

    title: str
    pages: list[BookPage]
    part: str = ""


@dataclass(eq=False, slots=True)
class SourceBook:
    """A whole book.

    Attributes:
        identity: The book's own identifier. Together with the title, it distinguishes the book from others.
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
