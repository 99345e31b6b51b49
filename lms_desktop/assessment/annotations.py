"""A grader's highlights, comments and pen strokes on a submitted file or a scanned paper test.

Annotations are stored separately, so the student's work is never modified.
"""

from collections.abc import Iterable
from enum import IntEnum
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.wire import Count, Number, Record

UNITS_PER_POINT: Final = 10
MAX_COMMENT_LENGTH: Final = 2_000
MAX_POINTS: Final = 2_000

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

    @property
    def needs_text(self) -> bool:
        """Whether the annotation means nothing without a comment."""
        return self.kind in (AnnotationKind.COMMENT, AnnotationKind.LINES)


def number_annotations(annotations: Iterable[Annotation]) -> list[tuple[int, Annotation]]:
    """Sort into reading order and number each file's comments from 1. Marks without a comment get 0."""
    counts: dict[tuple[str, ...], int] = {}
    numbered = []
    for annotation in sorted(annotations, key=lambda a: (a.path, a.page, a.lines, a.points[0][::-1], a.id)):
        number = 0
        if annotation.text or annotation.needs_text:
            number = counts[annotation.path] = counts.get(annotation.path, 0) + 1
        numbered.append((number, annotation))
    return numbered
