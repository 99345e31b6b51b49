"""Finds the documents and pages that a student names."""

import re
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from lms_desktop.protocol.tutor import Document
from lms_desktop.text.course_references import Reference, parse_reference
from lms_desktop.text.words import NaturalKey, natural_key
from lms_desktop.tutor.ingest.chunking import Passage

_NUMBERED_HEADING: Final = re.compile(
    r"^(?:(?i:chapter|chapitre|kapitel|cap[ií]tulo) (\d{1,2})\b[^.\n]{0,70}"
    r"|(\d{1,2}\.\d{1,2})\W{1,3}[A-Z][^.\n]{3,70})$",
    re.MULTILINE,
)


@dataclass(frozen=True, slots=True)
class Part:
    """One file of a material, or the text of a page.

    Attributes:
        name: The section, title and file name together.
        rows: Its passages, as indexes into `CourseIndex.passages`.
    """

    document: int
    file: int
    section: Reference
    title: Reference
    name: Reference
    rows: tuple[int, ...]


def build_outline(documents: Sequence[Document], passages: Sequence[Passage]) -> tuple[Part, ...]:
    """Return the parts of a course's materials, in natural order of their names.

    Assignments and class answers are left out.
    """
    rows = defaultdict(list)
    for row, passage in enumerate(passages):
        rows[passage.document, passage.file].append(row)
    parts = []
    for document in sorted(documents, key=_natural_key):
        if document.kind not in ("assignment", "class_answer"):
            section = parse_reference(document.section)
            title = parse_reference(document.title)
            files = {file.number: file.name for file in document.files}
            for file, file_name in (
                ({0: ""} if rows[document.document, 0] else {}) | files or {0: ""}
            ).items():
                name = parse_reference(f"{document.section} / {document.title} / {file_name}")
                name = replace(name, numbers=name.numbers | {("slide", str(page)) for page in name.pages})
                parts.append(
                    Part(document.document, file, section, title, name, tuple(rows[document.document, file]))
                )
    return tuple(parts)


def match_parts(wanted: Reference, parts: Sequence[Part], passages: Sequence[Passage]) -> list[Part]:
    """Return the files and pages whose names best fit a reference. Its page numbers are ignored."""
    matches = _match_numbers(wanted, parts, passages)
    named = [part for part in matches if wanted.words <= part.name.words]
    matches = named or (matches if wanted.is_numbered else [])
    for label in sorted(wanted.labels - {"document", "course", "page"}):
        matches = [part for part in matches if label in part.name.labels] or matches
    exact = [
        part for part in matches if wanted.words and wanted.words in (part.title.words, part.section.words)
    ]
    return exact or matches


def is_ambiguous(wanted: Reference, matches: Sequence[Part]) -> bool:
    """Return whether the student must be asked which of the matching documents they mean.

    Several documents of one week, chapter or section are not ambiguous: they are summarised together.
    """
    if wanted.pages:
        return len(matches) > 1
    if wanted.numbers or (not wanted.words and "course" in wanted.labels):
        return False
    is_section = len({part.section for part in matches}) == 1 and wanted.words & matches[0].section.words
    return len({part.document for part in matches}) > 1 and not is_section


def _match_numbers(wanted: Reference, parts: Sequence[Part], passages: Sequence[Passage]) -> list[Part]:
    """Return the parts that have the numbers in a reference such as "chapter 3".

    Their names are tried first, and then the numbered headings inside them. If no name in the course uses the
    student's label, any label matches, so "week 3" can find "Unit 3".
    """
    if matches := [part for part in parts if part.name.has_numbers_of(wanted)]:
        return matches
    labels = {label for label, _ in wanted.numbers}
    if labels <= {"chapter", "section", ""}:
        chapters = [replace(part, rows=_rows_under_heading(wanted, part, passages)) for part in parts]
        if matches := [part for part in chapters if part.rows]:
            return matches
    if any(label in labels for part in parts for label, _ in part.name.numbers):
        return []
    return [part for part in parts if part.name.has_numbers_of(wanted, any_label=True)]


def _rows_under_heading(wanted: Reference, part: Part, passages: Sequence[Passage]) -> tuple[int, ...]:
    rows = []
    is_inside = False
    for row in part.rows:
        headings = _NUMBERED_HEADING.findall(passages[row].layout)
        if 0 < len(headings) <= 2:  # more are a table of contents
            is_inside = parse_reference("".join(headings[-1])).has_numbers_of(wanted, any_label=True)
        if is_inside:
            rows.append(row)
    return tuple(rows)


def _natural_key(document: Document) -> tuple[NaturalKey, NaturalKey]:
    return natural_key(document.section), natural_key(document.title)
