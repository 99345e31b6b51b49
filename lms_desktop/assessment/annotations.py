"""A grader's highlights, comments and pen strokes on a submitted file or a scanned paper test.

Annotations are stored separately, so the student's work is never modified.

A mark on a typed answer stores a range of code points, because line breaks depend on each computer's fonts
and a rectangle could cover another word. A change to how text files are decoded must preserve those offsets.
Exports draw marks as page content, because PDF viewers draw annotation objects differently, and most do not
print their comments.
"""

from collections.abc import Iterable, Sequence
from enum import IntEnum
from itertools import pairwise
from typing import Annotated, Final, NamedTuple, Self

from msgspec import Meta

from lms_desktop.wire import Count, Number, Record

UNITS_PER_POINT: Final = 10
MAX_COMMENT_LENGTH: Final = 2_000
MAX_POINTS: Final = 2_000
MAX_QUOTE_LENGTH: Final = 80

Coordinate = Annotated[int, Meta(ge=-(1 << 30), le=1 << 30)]
Point = tuple[Coordinate, Coordinate]
"""(x, y) in tenths of a PDF point, from the top left of the page before the user rotates it."""
LineIndex = Annotated[int, Meta(ge=0, le=1 << 30)]


class AnnotationKind(IntEnum):
    """The shape of an annotation. Any of them can carry a comment."""

    HIGHLIGHT = 1
    COMMENT = 2
    INK = 3
    LINES = 4


class AnnotationColour(IntEnum):
    """The colours that a grader can choose."""

    YELLOW = 1
    RED = 2
    GREEN = 3
    BLUE = 4


class WordRange(Record):
    """A part of a typed answer, like the W3C Web Annotation model's text position and text quote selectors.

    Attributes:
        start: An offset in Unicode code points into the decoded file, with LF line endings.
        end: Exclusive.
        quote: The words, shortened, for lists that are read without the file.
    """

    start: Count
    end: Count
    quote: Annotated[str, Meta(max_length=MAX_QUOTE_LENGTH)]

    @classmethod
    def of(cls, text: str, start: int, end: int) -> Self:
        """Return the range of `text[start:end]`, without the white space around it."""
        selected = text[start:end]
        start += len(selected) - len(selected.lstrip())
        quote = " ".join(selected.split())
        if len(quote) > MAX_QUOTE_LENGTH:
            quote = quote[: MAX_QUOTE_LENGTH - 1] + "…"
        return cls(start, start + len(selected.strip()), quote)


class Annotation(Record):
    """One highlight, pinned comment, pen stroke or comment on lines of text.

    Attributes:
        id: Random, and unchanged by edits.
        submission: The annotated version. Annotations do not carry over to a resubmission.
        path: The file's name, preceded by those of the archives that contain it.
        page: 0-based.
        points: Two opposite corners per highlighted rectangle, the position of a comment, or a stroke.
        lines: For `LINES`, the first and last line, 0-based.
        script_page: For a paper test, the `ScriptPage.id` of the annotated page. `submission` and `page` are
            then 0, and `points` refer to the scan before it is rotated by its `quarter_turns`. See
            `client.paper.annotations`.
        words: In a typed answer, what a `HIGHLIGHT` or `COMMENT` covers instead of `points`.
    """

    id: Number
    submission: Count
    path: Annotated[tuple[str, ...], Meta(min_length=1, max_length=16)]
    author_name: str
    kind: AnnotationKind
    colour: AnnotationColour = AnnotationColour.YELLOW
    page: Count = 0
    points: Annotated[tuple[Point, ...], Meta(min_length=1, max_length=MAX_POINTS)] = ((0, 0),)
    lines: tuple[LineIndex, LineIndex] = (0, 0)
    text: Annotated[str, Meta(max_length=MAX_COMMENT_LENGTH)] = ""
    script_page: Count = 0
    words: WordRange | None = None

    @property
    def needs_text(self) -> bool:
        """Whether the annotation means nothing without a comment."""
        return self.kind in (AnnotationKind.COMMENT, AnnotationKind.LINES)

    def offsets_in(self, text: str) -> range:
        """Return the offsets of the characters that the annotation covers in a typed answer."""
        offsets = range(len(text))
        if self.words is not None:
            return offsets[self.words.start : self.words.end]
        first, last = self.lines
        lines = text.split("\n")
        start = sum(len(line) + 1 for line in lines[:first])
        return offsets[start : len("\n".join(lines[: last + 1]))]


def _reading_order(annotation: Annotation) -> tuple[object, ...]:
    x, y = annotation.points[0]
    offset = annotation.words.start if annotation.words else 0
    return annotation.path, annotation.page, annotation.lines, offset, y, x, annotation.id


def number_annotations(annotations: Iterable[Annotation]) -> list[tuple[int, Annotation]]:
    """Sort into reading order and number each file's comments from 1. Marks without a comment get 0."""
    counts: dict[tuple[str, ...], int] = {}
    numbered = []
    for annotation in sorted(annotations, key=_reading_order):
        number = 0
        if annotation.text or annotation.needs_text:
            number = counts[annotation.path] = counts.get(annotation.path, 0) + 1
        numbered.append((number, annotation))
    return numbered


class TextRun(NamedTuple):
    """Characters with one highlight colour or none, and the numbered comments that end with them."""

    text: str
    colour: AnnotationColour | None
    comments: Sequence[tuple[int, Annotation]]


def split_into_runs(text: str, numbered: Sequence[tuple[int, Annotation]]) -> list[list[TextRun]]:
    """Return the runs of each paragraph of a typed answer. Where marks overlap, the later one colours."""
    placed = [(number, mark, mark.offsets_in(text)) for number, mark in numbered]
    edges = {edge for _number, _mark, offsets in placed for edge in (offsets.start, offsets.stop)}
    paragraphs: list[list[TextRun]] = [[]]
    for start, end in pairwise(sorted(edges | {0, len(text)})):
        colour = next((mark.colour for _number, mark, offsets in reversed(placed) if start in offsets), None)
        comments = [(number, mark) for number, mark, offsets in placed if number and offsets.stop == end]
        *finished, last = text[start:end].split("\n")
        for piece in finished:
            paragraphs[-1].append(TextRun(piece, colour, ()))
            paragraphs.append([])
        paragraphs[-1].append(TextRun(last, colour, comments))
    return paragraphs
