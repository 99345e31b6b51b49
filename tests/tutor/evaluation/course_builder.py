"""The evaluation courses: the two demo courses, and the texts in `courses/` rendered as PDFs.

A text starts with the course's title and a one-line description, followed by pages separated by form feeds. A
page that starts with `# NAME: TITLE` begins a material, and `= NAME: TITLE` an assignment without a PDF.
"""

import hashlib
import json
import re
import textwrap
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from lms_desktop.protocol.tutor import Document, DocumentFile
from lms_desktop.resources import resource
from tests.tutor import pdfs
from tests.tutor.evaluation.layouts import LAYOUTS

_TEXTS = Path(__file__).with_name("courses")
_DEMO = ("algorithms", "marine")  # names for the courses of courses.json, in its order
_MARKDOWN = re.compile(r"\*\*|(?<!\w)\*|\*(?!\w)|^[#>]+ |^\| |^- ", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Course:
    """An evaluation course.

    Attributes:
        number: The course ID.
        names: The documents' names, in order.
        pages: Maps (document name, source page) to PDF pages where the two differ.
    """

    name: str
    number: int
    title: str
    documents: tuple[Document, ...]
    names: tuple[str, ...]
    pages: Mapping[tuple[str, int], Iterable[int]] = field(default_factory=dict)

    def document(self, name: str) -> Document:
        """Return the document with this name, or raise ValueError."""
        return self.documents[self.names.index(name)]

    def pdf_pages(self, name: str, page: int) -> set[tuple[int, int]]:
        """Return (document ID, PDF page) for each page that shows a source page."""
        number = self.document(name).document
        return {(number, pdf_page) for pdf_page in self.pages.get((name, page), (page,))}


def build_courses(folder: Path) -> tuple[Course, ...]:
    """Return all evaluation courses, writing the generated PDFs to `folder`."""
    demo = json.loads(resource("courses", "courses.json").read_text(encoding="utf-8"))["courses"]
    demo_courses = [
        _load_demo_course(1000 * n, name, row)
        for n, (name, row) in enumerate(zip(_DEMO, demo, strict=True), 1)
    ]
    texts = sorted(_TEXTS.glob("*.txt"))
    return (
        *demo_courses,
        *(_render_course(1000 * n, text, folder) for n, text in enumerate(texts, len(demo_courses) + 1)),
    )


def _load_demo_course(number: int, name: str, row: Mapping[str, Any]) -> Course:
    documents, names = [], []
    for kind in ("material", "assignment"):
        for entry in row[f"{kind}s"]:
            path = resource("courses", entry["file"])
            names.append(path.stem)
            document_id = number + len(names)
            documents.append(_document(document_id, kind, entry["title"], entry.get("text", ""), path))
    return Course(name, number, row["title"], tuple(documents), tuple(names))


def _render_course(number: int, source: Path, folder: Path) -> Course:
    head, *pages = source.read_text(encoding="utf-8").split("\f")
    layout = LAYOUTS.get(source.stem.partition(".")[0])  # "rivers.de" is the course "rivers" in German
    documents, names = [], []
    page_map: dict[tuple[str, int], Iterable[int]] = {}
    for mark, name, title, body in _parts(pages):
        names.append(name)
        document_id = number + len(names)
        if mark == "=":
            documents.append(Document(document_id, "assignment", title, body[0]))
            page_map[name, 1] = (0,)
            continue
        path = folder / f"{source.stem}-{name}.pdf"
        if layout:
            page_map |= {
                (name, page): pdf_pages for page, pdf_pages in enumerate(layout(path, title, body), 1)
            }
        else:
            pdfs.with_text(path, [[title, *_lines(body[0])], *map(_lines, body[1:])], size=9)
        documents.append(_document(document_id, "material", title, "", path))
    return Course(source.stem, number, head.split("\n")[0], tuple(documents), tuple(names), page_map)


def _parts(pages: list[str]) -> Iterator[tuple[str, str, str, list[str]]]:
    """Yield (mark, name, title, pages) of each document."""
    starts = [index for index, page in enumerate(pages) if re.match(r"\s*[#=] \w+: ", page)]
    for start, end in zip(starts, [*starts[1:], len(pages)], strict=True):
        first, _, rest = pages[start].strip().partition("\n")
        name, _, title = first[2:].partition(": ")
        yield first[0], name, title, [rest.strip(), *(page.strip() for page in pages[start + 1 : end])]


def _lines(page: str) -> list[str]:
    """Strip Markdown and wrap a page to the paper's width."""
    paragraphs = _MARKDOWN.sub("", page).split("\n")
    return [line for paragraph in paragraphs for line in textwrap.wrap(paragraph, 88) or [""]]


def _document(number: int, kind: str, title: str, text: str, path: Path) -> Document:
    file = DocumentFile(0, str(path), hashlib.sha256(path.read_bytes()).digest())
    return Document(number, kind, title, text, (file,))
