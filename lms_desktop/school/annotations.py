"""The encrypted record that stores annotations."""

from typing import Annotated

from msgspec import Meta

from lms_desktop.assessment.annotations import Annotation
from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import Readers, RecordContent, RecordPolicy, Writers


class AnnotationBatch(RecordContent):
    """The annotations that one autosave added to one submission.

    Additions always go into a new slot, so graders cannot overwrite each other's, even while offline.
    Editing or deleting an annotation rewrites its batch, so deleted text is never released.
    """

    TYPE = "annotations"
    POLICY = RecordPolicy(
        label=N_("Annotations"),
        changes=Changes.GRADES,
        per_student=True,
        writers=Writers.GRADERS,
        readers=Readers.WITH_GRADE,
        versions=2,
        audited=False,
    )

    annotations: Annotated[tuple[Annotation, ...], Meta(max_length=5_000)]
