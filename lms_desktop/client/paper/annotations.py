"""Graders' annotations on scripts, the scanned pages of a test. The web page runs this module too.

They are stored by `ScriptPage.id`, on the image before it is turned, so they follow their page when staff
reorder or rotate it. `ScriptGeometry` converts them to and from the positions that a viewer shows.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from lms_desktop.assessment.annotations import Annotation, Point
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Session
from lms_desktop.school.grading.annotations import AnnotationBatch, merge_batches
from lms_desktop.school.paper.scripts import Script

SCRIPT_FILE: Final = "script.pdf"
"""The `Annotation.path` of every script."""

Size = tuple[int, int]
"""(width, height) in tenths of a PDF point."""


def page_positions(script: Script) -> dict[int, int]:
    """Return the 0-based position of the page that shows each `Annotation.script_page`."""
    inherited = {earlier: index for index, page in enumerate(script.pages) for earlier in page.replaces}
    return inherited | {page.id: index for index, page in enumerate(script.pages)}


@dataclass(frozen=True, slots=True)
class ScriptGeometry:
    """Converts annotations between their stored form and their positions in the displayed script.

    Attributes:
        version: Its record's ID, which placed annotations have as their `submission`.
        sizes: The size of each page's image, before it is rotated.
    """

    version: int
    script: Script
    sizes: tuple[Size, ...]

    def place(self, stored: Iterable[Annotation]) -> list[Annotation]:
        """Convert stored annotations to the page numbers and coordinates of the displayed document.

        Annotations on pages that are not in this version of the script are left out.
        """
        positions = page_positions(self.script)
        placed = []
        for annotation in stored:
            index = positions.get(annotation.script_page)
            if index is not None:
                points = _turn(annotation.points, self.sizes[index], self.script.pages[index].quarter_turns)
                placed.append(
                    replace(annotation, submission=self.version, page=index, points=points, script_page=0)
                )
        return placed

    def anchor(self, placed: Annotation) -> Annotation:
        """Return the annotation to store. This is the inverse of `place`."""
        page = self.script.pages[placed.page]
        width, height = self.sizes[placed.page]
        shown = (height, width) if page.quarter_turns % 2 else (width, height)
        points = _turn(placed.points, shown, -page.quarter_turns % 4)
        return replace(placed, submission=0, page=0, points=points, script_page=page.id)


def _turn(points: tuple[Point, ...], size: Size, quarter_turns: int) -> tuple[Point, ...]:
    width, height = size
    for _turn_number in range(quarter_turns):
        points = tuple((height - y, x) for x, y in points)
        width, height = height, width
    return points


async def load_script_annotations(
    session: Session, *, course: int, assignment: int, student: int
) -> list[Annotation]:
    """Return the stored annotations on a student's pages, skipping any that await a rewrap.

    The student gets only those that were released. Pass them to `ScriptGeometry.place`.
    """
    records = await load_records(
        session, AnnotationBatch, course=course, assignment=assignment, student=student, skip_locked=True
    )
    merged = merge_batches({record.row.slot: record.content for record in records})
    return [annotation for annotation in merged if annotation.script_page]
