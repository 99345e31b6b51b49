"""Students' scripts: the scanned pages of a test on paper.

A script is a record that is released with the grade, not a submission. Until the release, the student has no
key to its pages. Staff can therefore move a wrongly assigned page to another student without having disclosed
it.
"""

from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.assessment.paper.layout import PrintedPage
from lms_desktop.assessment.paper.readings import PageReading
from lms_desktop.i18n import N_
from lms_desktop.school.courses.assignments import assignment_kind
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.paper.placements import SCRIPT, PageState, QuarterTurns
from lms_desktop.school.queries import id_list_sql
from lms_desktop.school.records import (
    MAX_RECORD_PARTS,
    Readers,
    RecordBlob,
    RecordContent,
    RecordPolicy,
    RecordSave,
    Writers,
)
from lms_desktop.school.rules import CommandContext, require, require_no_row
from lms_desktop.school.schema import Database
from lms_desktop.wire import Count, Number, Record

MAX_RESCANS: Final = 8
MAX_SCRIPT_PAGES: Final = MAX_RECORD_PARTS


class ScriptPage(Record):
    """One scanned page.

    Attributes:
        id: Derived from the scan, and unchanged when the page moves. A rescan of the sheet has a new ID.
        image: A JPEG with a key of its own. The command links it, so moving a page uploads nothing.
        quarter_turns: The clockwise rotation to apply for display, in steps of 90 degrees.
        printed: The layout of the page that `reading` identified, or that staff said it is.
        replaces: The IDs of earlier scans of the same sheet, if all are straightened. This page inherits
            their annotations.
    """

    id: Number
    image: RecordBlob
    reading: PageReading
    quarter_turns: QuarterTurns = 0
    printed: PrintedPage | None = None
    replaces: Annotated[tuple[Number, ...], Meta(max_length=MAX_RESCANS)] = ()


class Script(RecordContent):
    """The scanned pages of one student's paper test in order, or the fact that the student was absent.

    Attributes:
        seed: `PrintedCopy.seed` of the copy that they wrote on.
        missing: The numbers of printed pages that staff accepted as lost.
        questions: `PrintRun.questions` of that copy.
    """

    TYPE = SCRIPT
    EDITABLE = False
    REMOTE = True
    POLICY = RecordPolicy(
        label=N_("Script"),
        changes=Changes.GRADES | Changes.PAPER,
        per_student=True,
        writers=Writers.GRADERS,
        readers=Readers.WITH_GRADE,
        max_slots=1,
    )

    pages: Annotated[tuple[ScriptPage, ...], Meta(max_length=MAX_SCRIPT_PAGES)] = ()
    is_absent: bool = False
    seed: bytes = b""
    missing: tuple[Count, ...] = ()
    questions: bytes = b""

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Reject a student's script if a colleague's concurrent changes have made it invalid.

        That is so if the assignment is no longer on paper, if one of the pages has been reassigned or set
        aside, or if the script records an absence although the student already has confirmed pages.
        """
        require(command.slot == 0, Outcome.INVALID)
        require(assignment_kind(db, command.address.assignment).has_scripts, Outcome.NOT_ON_PAPER)
        sql = f"""
            SELECT 1 FROM school_page_placements WHERE assignment = ? AND page IN {id_list_sql(command.parts)}
                AND (student <> ? OR state <> {PageState.IN_USE:d})"""
        require_no_row(db, Outcome.PAGE_MOVED, sql, (command.assignment, command.student))
        if not command.parts:
            sql = f"""
                SELECT 1 FROM school_records d CROSS JOIN school_record_parts r ON r.item = d.item
                CROSS JOIN school_page_placements p ON p.assignment = d.assignment AND p.page = r.part
                WHERE d.course = ? AND d.type = '{SCRIPT}' AND d.assignment = ? AND d.student = ?"""
            require_no_row(db, Outcome.SCRIPT_CONFIRMED, sql, command.address[:3])
