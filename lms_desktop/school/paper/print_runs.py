"""Print runs: what each press of Print put on paper, and for whom."""

from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.assessment.paper.layout import MAX_COPIES, RunId
from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import Readers, RecordBlob, RecordContent, RecordPolicy, Writers
from lms_desktop.wire import Count

MAX_PRINT_RUNS: Final = 100
"""The maximum number of print runs per assignment."""
SPARE: Final = 0
"""The student ID of a spare copy of a test, which is printed without a name."""


class PrintRun(RecordContent):
    """The copies of a test that were printed together. The record holds no names and no answers.

    Attributes:
        students: Copy ``n`` was printed for ``students[n - 1]``, or is a `SPARE`.
        blob: The encoded `PrintLayout`.
        options: The encoded settings that it was printed with.
        questions: The `QuestionSet.fingerprint` of a quiz. Empty for the teacher's own PDF.
        has_withdrawn: The copies say that a question was withdrawn.
    """

    TYPE = "print-run"
    EDITABLE = False
    OUTLIVES_AUTHOR = True
    POLICY = RecordPolicy(
        label=N_("Print run"),
        changes=Changes.PAPER,
        writers=Writers.GRADERS,
        readers=Readers.ASSISTANTS,
        versions=1,
        max_slots=MAX_PRINT_RUNS,
    )

    run: RunId
    students: Annotated[tuple[Count, ...], Meta(max_length=MAX_COPIES)]
    blob: RecordBlob
    options: bytes = b""
    questions: bytes = b""
    has_withdrawn: bool = False
