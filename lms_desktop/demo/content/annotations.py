"""The annotations on the demo's graded submission, `sample-halving-1.pdf`."""

from lms_desktop.assessment.annotations import Annotation, AnnotationColour, AnnotationKind
from lms_desktop.client.grading.feedback.annotation_store import (
    AnnotationEdit,
    annotation_store,
    new_annotation_id,
)
from lms_desktop.client.grading.grading_list import GradingRow, open_submission
from lms_desktop.client.session import Session

MARKS = (
    (
        AnnotationKind.HIGHLIGHT,
        AnnotationColour.YELLOW,
        ((615, 1432), (4670, 1553)),
        "Good: the list is sorted.",
    ),
    (AnnotationKind.INK, AnnotationColour.GREEN, ((4330, 2630), (4400, 2710), (4560, 2500)), ""),
    (
        AnnotationKind.COMMENT,
        AnnotationColour.RED,
        ((2320, 4190),),
        "Say why the loop must end once low passes high.",
    ),
)


async def annotate_sample(grader: Session, row: GradingRow) -> None:
    """Add a highlight, a tick and a comment to the first file of a student's submission."""
    version = row.versions[0]
    path = ((await open_submission(grader, version=version)).files[0].name,)
    store = annotation_store(grader, row.assignment)
    for kind, colour, points, text in MARKS:
        annotation = Annotation(
            new_annotation_id(),
            version.submission,
            path,
            grader.person.name,
            kind,
            colour,
            points=points,
            text=text,
        )
        store.edit(AnnotationEdit(row.student, annotation))
    await store.send()
