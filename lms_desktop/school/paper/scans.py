"""Scanned pages, and the printed pages that staff accepted as lost. Students can read neither.

Whose each page is, its *placement*, is not encrypted. Nodes can therefore keep a page out of two scripts, and
find a student's pages for an erasure.
"""

from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.assessment.paper.layout import MAX_PAGES, PageCode
from lms_desktop.assessment.paper.readings import PageReading
from lms_desktop.i18n import N_
from lms_desktop.school.courses.assignments import assignment_kind
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.paper.placements import (
    MAX_PILE_PAGES,
    SCANNED_PAGE,
    get_page_student,
    require_undeleted,
)
from lms_desktop.school.people.erasures import require_written_after_erasure
from lms_desktop.school.records import RecordBlob, RecordContent, RecordPolicy, RecordSave
from lms_desktop.school.rules import CommandContext, require, require_row
from lms_desktop.school.schema import Database, Timestamp
from lms_desktop.wire import Count, Number

MAX_FILE_NAME_LENGTH: Final = 200


class StoredScan(RecordContent):
    """One scanned page, as it was imported.

    The record never changes: the page's student, order and rotation are stored in `placements`. The record's
    slot is the page's ID, which is derived from the scanned file's content and the page's position in that
    file.

    Attributes:
        blob: The JPEG, with a key of its own.
        thumbnail: A small JPEG, which the command links.
        file: Identifies the content of the file that it came from.
        index: Its 0-based position in that file.
        imported_at: When its import started, in Unix ms.
        sequence: Its 0-based position among all the pages of that import.
    """

    TYPE = SCANNED_PAGE
    EDITABLE = False
    OUTLIVES_AUTHOR = True
    POLICY = RecordPolicy(
        label=N_("Scanned page"), changes=Changes.PAPER, max_slots=MAX_PILE_PAGES, audited=False
    )

    blob: RecordBlob
    thumbnail: RecordBlob
    reading: PageReading
    file: Number
    file_name: Annotated[str, Meta(max_length=MAX_FILE_NAME_LENGTH)]
    index: Count
    imported_at: Timestamp
    sequence: Count

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Reject a scan if its page was deleted, or its student erased, while the command was queued.

        The assignment must also be a test on paper.
        """
        sql = "SELECT assignment FROM school_assignments WHERE course = ? AND stable_id = ?"
        (assignment,) = require_row(db, Outcome.UNKNOWN_ASSIGNMENT, sql, command.address[:2])
        require(assignment_kind(db, assignment).has_scripts, Outcome.NOT_ON_PAPER)
        require_undeleted(db, assignment, [command.slot])
        for row in get_page_student(db, command.course, command.address.assignment, command.slot):
            require_written_after_erasure(db, row.student, command.content.erasure_stamp)


class LostPage(RecordContent):
    """Records that staff accept a printed page as missing from a student's scanned test.

    The record's slot is the page's number.
    """

    TYPE = "lost-page"
    EDITABLE = False
    POLICY = RecordPolicy(
        label=N_("Missing page"),
        changes=Changes.PAPER,
        per_student=True,
        versions=1,
        max_slots=MAX_PAGES,
    )

    code: PageCode
