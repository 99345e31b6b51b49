"""Rubric scores and annotations for the `grading` benchmark."""

from msgspec.structs import replace

from lms_desktop.assessment.annotations import Annotation, AnnotationKind
from lms_desktop.client.grading.annotation_store import AnnotationEdit, annotation_store, new_annotation_id
from lms_desktop.client.grading.grades import load_grading_roster
from lms_desktop.client.grading.rubrics import save_rubric
from tests.e2e.lab import Classroom
from tests.support.rubrics import RUBRIC, SPELLING, STRONG, WEAK, apply_items

AUTOSAVES, PER_AUTOSAVE = 4, 5


async def mark_submissions(classroom: Classroom) -> None:
    """Score every submission, and annotate the first screen of its file."""
    session, assignment = classroom.instructor, classroom.assignment
    await save_rubric(session, course=classroom.course, assignment=assignment, rubric=RUBRIC)
    roster, store = (
        await load_grading_roster(session, assignment=assignment),
        annotation_store(session, assignment),
    )
    for index, row in enumerate(roster.rows):
        if row.submission is not None:
            await apply_items(session, row, (STRONG, WEAK)[index % 2], SPELLING)
            name = roster.files[row.submission][0].name
            for number in range(1, AUTOSAVES * PER_AUTOSAVE + 1):
                store.edit(AnnotationEdit(row.student, _annotation(row.submission, name, number)))
                if number % PER_AUTOSAVE == 0:
                    await store.send()


def _annotation(submission: int, name: str, number: int) -> Annotation:
    mark = Annotation(
        new_annotation_id(), submission, (name,), "Omar", AnnotationKind.LINES, text="Explain this step."
    )
    top = 180 * number
    if name.endswith(".py"):
        return replace(mark, lines=(number, number))
    if number % 2:
        return replace(mark, kind=AnnotationKind.HIGHLIGHT, points=((500, top), (3_000, top + 120)))
    return replace(
        mark, kind=AnnotationKind.INK, text="", points=tuple((30 * x, top + x % 7 * 10) for x in range(60))
    )
