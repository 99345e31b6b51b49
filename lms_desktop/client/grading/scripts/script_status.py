"""How each student's script relates to their grade, for an assignment on paper."""

import hashlib
from collections import Counter
from collections.abc import Collection

from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.records import LoadedRecord, decrypt_records
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.paper.placements import UNASSIGNED, PageState, list_placements
from lms_desktop.school.paper.scripts import Script
from lms_desktop.school.records import RecordRow, list_records
from lms_desktop.wire import Record, encode


class ScriptStatus(Record):
    """A student's newest confirmed script. The default means that they have none.

    Attributes:
        error: Why it cannot be decrypted. `content` is then empty.
        digest: The `page_digest` of the script. A grade stores this hash to record which pages were graded.
        saved_digest: The `GradeContent.script` of the latest saved grade.
        released_digest: The `GradeContent.script` of the released grade.
        unconfirmed_pages: How many of the student's pages are in the pile, and not in the script.
    """

    row: RecordRow | None = None
    content: Script = Script()
    error: str = ""
    digest: int = 0
    saved_digest: int = 0
    released_digest: int = 0
    unconfirmed_pages: int = 0

    @property
    def record(self) -> LoadedRecord[Script] | None:
        """The script, if it has pages to show."""
        return LoadedRecord(self.row, self.content) if self.row and self.content.pages else None

    @property
    def version(self) -> int | None:
        """The record ID of this version of the script, or None if the student has no script."""
        return None if self.row is None else self.row.item

    def differs_from_release(self, released_at: int) -> bool:
        """Return whether the script has changed since the grade was released at `released_at` (Unix ms).

        Staff may release a script with a grade that was saved for other pages, which confirms that grade.
        """
        if self.error:
            return False
        if self.record is None:
            return self.released_digest != 0
        returned_at = self.record.row.released_at
        return returned_at is None or (returned_at < released_at and self.digest != self.released_digest)


def page_digest(script: Script) -> int:
    """Return a hash of which pages a script has, ignoring their order and rotation, or 0 if it has none."""
    if not script.pages:
        return 0
    return int.from_bytes(hashlib.sha256(encode(sorted(page.id for page in script.pages))).digest()[:7])


async def load_script_statuses(
    session: Session, assignment: AssignmentRow, students: Collection[int]
) -> dict[int, ScriptStatus]:
    """Return the script status of each of these students. It is empty unless the assignment is on paper.

    `saved_digest` and `released_digest` are not filled in, because grades are not loaded here.
    """
    if not assignment.content.kind.has_scripts:
        return {}
    reader = session.person.number
    rows = await session.query(list_records, Script.TYPE, reader, assignment.course, assignment.assignment)
    rows = [row for row in rows if row.student in students]
    decrypted = await decrypt_records(session, rows, Script)
    confirmed = {page.id for script in decrypted if isinstance(script, Script) for page in script.pages}
    unconfirmed = Counter(
        placement.student
        for placement in await session.query(list_placements, assignment.assignment)
        if placement.state is PageState.IN_USE and placement.is_stored and placement.page not in confirmed
    )
    statuses = {student: ScriptStatus(unconfirmed_pages=unconfirmed[student]) for student in students}
    for row, script in zip(rows, decrypted, strict=True):
        if isinstance(script, CannotDecryptError):
            statuses[row.student] = ScriptStatus(row, error=str(script))
        else:
            statuses[row.student] = ScriptStatus(
                row, script, digest=page_digest(script), unconfirmed_pages=unconfirmed[row.student]
            )
    return statuses


async def count_unassigned_pages(session: Session, assignment: AssignmentRow) -> int:
    """Return how many pages of the pile have no student yet."""
    if not assignment.content.kind.has_scripts:
        return 0
    placements = await session.query(list_placements, assignment.assignment)
    return sum(
        page.student == UNASSIGNED and page.state is PageState.IN_USE and page.is_stored
        for page in placements
    )
