"""Students' scripts: the scanned pages of a test on paper.

A script is a record that is released with the grade, not a submission. Until then, staff can move a page to
another student, and the first student never had its key.
"""

from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.assessment.paper.layout import PrintedPage
from lms_desktop.assessment.paper.readings import PageReading
from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import Readers, RecordBlob, RecordContent, RecordPolicy, Writers
from lms_desktop.wire import Count, Number, Record

MAX_SCRIPT_PAGES: Final = 120
MAX_RESCANS: Final = 8


class ScriptPage(Record):
    """One scanned page.

    Attributes:
        id: Derived from the scan, and unchanged when the page moves. A rescan has another.
        image: A JPEG with a key of its own. The command links it, so moving a page uploads nothing.
        quarter_turns: Clockwise, to apply when it is shown.
        printed: The layout of the page that `reading` identified, or that staff said it is.
        replaces: The IDs of earlier scans of the same sheet, if all are straightened. It inherits their
            annotations.
    """

    id: Number
    image: RecordBlob
    reading: PageReading
    quarter_turns: Annotated[int, Meta(ge=0, le=3)] = 0
    printed: PrintedPage | None = None
    replaces: Annotated[tuple[Number, ...], Meta(max_length=MAX_RESCANS)] = ()


class Script(RecordContent):
    """A student's pages in order, or the fact that they were absent.

    Attributes:
        seed: `PrintedCopy.seed` of the copy that they wrote on.
        missing: The numbers of printed pages that staff accepted as lost.
        questions: `PrintRun.questions` of that copy.
    """

    TYPE = "script"
    REMOTE = True
    POLICY = RecordPolicy(
        label=N_("Script"),
        changes=Changes.GRADES | Changes.PAPER,
        per_student=True,
        writers=Writers.GRADERS,
        readers=Readers.WITH_GRADE,
        max_slots=1,
        since=2,
    )

    pages: Annotated[tuple[ScriptPage, ...], Meta(max_length=MAX_SCRIPT_PAGES)] = ()
    is_absent: bool = False
    seed: bytes = b""
    missing: tuple[Count, ...] = ()
    questions: bytes = b""
