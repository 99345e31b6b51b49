"""The encrypted record that stores annotations."""

from collections.abc import Mapping
from typing import Annotated

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.assessment.annotations import Annotation
from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.paper.placements import SCRIPT
from lms_desktop.school.records import Readers, RecordContent, RecordPolicy, RecordSave, Writers
from lms_desktop.school.rules import CommandContext, require_row
from lms_desktop.school.schema import Database
from lms_desktop.wire import Count

AnnotationCopy = tuple[int, int]
"""Identifies one saved state of an annotation: (its batch's slot, its ID there)."""


class AnnotationBatch(RecordContent):
    """The annotations that a grader added and removed in one autosave.

    They belong to one submission or, if `script_page` is set, to one scanned page of a paper test.

    A student's batches form an observed-remove set (Shapiro et al., 2011). Each autosave takes a new slot. An
    edit adds a new copy of the annotation and removes only the copies that its author saw, so graders cannot
    overwrite each other. A batch is rewritten only to drop the text of removed copies.
    """

    TYPE = "annotations"
    EDITABLE = False
    REMOTE = True
    POLICY = RecordPolicy(
        label=N_("Annotations"),
        changes=Changes.GRADES,
        per_student=True,
        writers=Writers.GRADERS,
        readers=Readers.WITH_GRADE,
        versions=1,
        audited=False,
    )

    submission: Count
    annotations: Annotated[tuple[Annotation, ...], Meta(max_length=5_000)]
    removed: Annotated[tuple[AnnotationCopy, ...], Meta(max_length=5_000)] = ()
    script_page: Count = 0

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Reject annotations that are shared with a student who cannot read the annotated scanned page.

        The command names that page in ``parts``.
        """
        sql = """
            SELECT 1 FROM school_records d CROSS JOIN school_record_parts p ON p.item = d.item AND p.part = ?
            WHERE d.type = ? AND d.course = ? AND d.assignment = ? AND d.student = ? AND d.is_released"""
        if command.content.student is not None:
            for page in command.parts:
                require_row(db, Outcome.RELEASE_OUTDATED, sql, (page, SCRIPT, *command.address[:3]))


def merge_batches(batches: Mapping[int, AnnotationBatch]) -> dict[Annotation, tuple[AnnotationCopy, ...]]:
    """Combine batches of changes, keyed by slot, into the current annotations.

    The result maps each annotation to the (slot, ID) of every stored copy that is identical to it.

    Concurrent edits of one annotation are all kept. The first keeps the ID, and the others get derived IDs.
    """
    removed = {copy for batch in batches.values() for copy in batch.removed}
    copies: dict[Annotation, list[AnnotationCopy]] = {}
    for slot, batch in batches.items():
        for annotation in batch.annotations:
            if (slot, annotation.id) not in removed:
                copies.setdefault(annotation, []).append((slot, annotation.id))
    merged = {}
    taken = set()
    for annotation, sources in copies.items():
        slot, key = sources[0]
        merged[replace(annotation, id=key ^ slot) if key in taken else annotation] = tuple(sources)
        taken.add(key)
    return merged
