"""Placements: which student each scanned page belongs to, and whether the page is in use.

An assignment's scanned pages form its *pile*. Staff sort the pile into *scripts*, one per student.

Unlike the scans, placements are not encrypted. Nodes can therefore move pages atomically and keep a page out
of two scripts. They can also find a student's pages for an erasure by an administrator, who cannot decrypt
the scans.
"""

from collections.abc import Sequence
from enum import IntEnum
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from lms_desktop.assessment.paper.layout import PageCode
from lms_desktop.i18n import N_
from lms_desktop.school.courses.assignments import AssignmentInfo, require_assignment_staff
from lms_desktop.school.courses.courses import is_staff, require_ever_enrolled
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.erasures import schedule_erasure
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.records import (
    RecordAddress,
    delete_versions_with_part,
    find_released_version,
    remove_version,
    with_removed_sql,
    withdraw_released_with_grade,
)
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    register_tables,
    require,
    require_no_row,
    rule,
    select_int,
)
from lms_desktop.school.schema import Command, Database, Number, Trait, length_range
from lms_desktop.school.waits import WaitKind, WaitRow, register_wait_kind, start_wait
from lms_desktop.wire import Count, Record, encode

MAX_PILE_PAGES: Final = 5_000
"""The maximum number of scanned pages per assignment.

Pages in students' scripts and discarded pages count, but deleted pages do not.
"""
MAX_EDITS_PER_COMMAND: Final = 1_000
UNASSIGNED: Final = 0
"""The student ID of a scanned page that is not assigned to any student."""
SCANNED_PAGE: Final = "scanned-page"
SCRIPT: Final = "script"
"""`SCANNED_PAGE` and `SCRIPT` are the names of the two record types that hold scanned pages."""

QuarterTurns = Annotated[int, Meta(ge=0, le=3)]


class PageState(IntEnum):
    """Whether a scanned page is in use or has been set aside.

    Setting it aside does not unassign its student.
    """

    IN_USE = 0
    REPLACED = 1
    """Another scan of the same sheet is used instead.

    A student's script that already contains this scan keeps it until the script is saved again.
    """
    DISCARDED = 2
    """Staff have set the page aside. It is withdrawn from its student's script immediately."""
    DELETED = 3
    """The page was deleted by `PileDelete`.

    Its row remains, so that delayed commands which still refer to the page are rejected.
    """


class PageEdit(Record):
    """Changes to one scanned page.

    A field that is None stays unchanged, so concurrent edits of different fields both apply.

    Attributes:
        page: The page's ID, which is the slot of its `StoredScan`.
        student: A student or `UNASSIGNED`.
        stack: Groups unassigned pages. Pages with the same nonzero value belong to one unidentified student.
        rank: Orders the pages of a student or a stack.
        quarter_turns: The page's clockwise rotation, in steps of 90 degrees.
        code: Which printed page this is according to staff, in place of the code that was read from the scan.
        is_extra: The page is an additional sheet, whatever its code. Nothing on it is scored automatically.
        clears_code: Remove the `code` that staff set, so that the code read from the scan applies again.
    """

    page: Number
    student: Count | None = None
    stack: Count | None = None
    rank: Count | None = None
    quarter_turns: QuarterTurns | None = None
    code: PageCode | None = None
    is_extra: bool | None = None
    state: PageState | None = None
    clears_code: bool = False


class PileEdit(Command):
    """Atomically reassign, reorder, rotate or discard an assignment's scanned pages (instructors).

    If a page is discarded or taken from its student, every version of that student's script that contains the
    page is deleted. If the student could see such a version, they also lose access to the annotations and
    quiz results that were released with it.

    Attributes:
        is_import: The edits are the automatic proposals of a scan import. They apply only to new or deleted
            pages, so they never undo the staff's sorting.
    """

    TRAITS = Trait.RESTORABLE

    assignment: Number
    edits: Annotated[tuple[PageEdit, ...], length_range(1, MAX_EDITS_PER_COMMAND)]
    is_import: bool = False


class PileDelete(Command):
    """Delete pages that are not in use, and erase their scans after a waiting period (instructors)."""

    TRAITS = Trait.RESTORABLE

    assignment: Number
    pages: Annotated[tuple[Number, ...], length_range(1, MAX_EDITS_PER_COMMAND)]


register_tables("""
CREATE TABLE IF NOT EXISTS school_page_placements (
    assignment INTEGER NOT NULL,
    page INTEGER NOT NULL,
    course INTEGER NOT NULL,
    student INTEGER NOT NULL DEFAULT 0,
    stack INTEGER NOT NULL DEFAULT 0,
    rank INTEGER NOT NULL DEFAULT 0,
    quarter_turns INTEGER NOT NULL DEFAULT 0,
    code BLOB,
    is_extra INTEGER NOT NULL DEFAULT 0,
    state INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (assignment, page)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS school_page_placements_student ON school_page_placements (student);
CREATE TABLE IF NOT EXISTS school_deleted_scans (
    wait INTEGER NOT NULL,
    item INTEGER NOT NULL,
    student INTEGER NOT NULL, -- whose page it was, so that their erasure finds it
    PRIMARY KEY (wait, item)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS school_deleted_scans_student ON school_deleted_scans (student);
CREATE TABLE IF NOT EXISTS school_script_withdrawals (
    assignment INTEGER NOT NULL,
    student INTEGER NOT NULL,
    position INTEGER NOT NULL,
    PRIMARY KEY (assignment, student)
) WITHOUT ROWID;
""")
"""In ``school_script_withdrawals``, ``position`` is the log index of a student's latest withdrawal.

A withdrawal is the deletion of a version of their script, because one of its pages was removed.
"""

SCANS_OF_PLACEMENT_SQL: Final = f"""
    d.course = p.course AND d.type = '{SCANNED_PAGE}' AND d.student = 0 AND d.slot = p.page
    AND d.assignment = (SELECT stable_id FROM school_assignments a WHERE a.assignment = p.assignment)"""
"""The condition that the ``school_records`` row ``d`` is a scan of the placement ``p``."""
_PLACED_SCANS: Final = f"""
    SELECT i.position, i.command, i.size FROM school_page_placements p
    CROSS JOIN school_records d ON {SCANS_OF_PLACEMENT_SQL}
    CROSS JOIN school_items i ON i.item = d.item WHERE p.student = :person"""
STUDENT_SCANS_SQL: Final = f"""{with_removed_sql(_PLACED_SCANS)}
    UNION SELECT i.position, i.command, i.size FROM school_deleted_scans x
    CROSS JOIN school_items i ON i.item = x.item WHERE x.student = :person"""
"""Selects the log index, command kind and size of the scans of ``:person``, even deleted ones."""
_EXISTS: Final = f"state <> {PageState.DELETED:d}"
_UPDATE: Final = """
    UPDATE school_page_placements SET student = coalesce(:student, student), stack = coalesce(:stack, stack),
        rank = coalesce(:rank, rank), quarter_turns = coalesce(:quarter_turns, quarter_turns),
        code = CASE WHEN :clears_code THEN NULL ELSE coalesce(:code, code) END,
        is_extra = coalesce(:is_extra, is_extra), state = coalesce(:state, state)
    WHERE assignment = :assignment AND page = :page"""


@rule(
    PileEdit,
    640,
    N_("{who} tried to sort scanned pages."),
    N_("{who} removed pages from confirmed scripts of “{subject}” in “{course}”."),
)
def _apply_pile_edit(db: Database, command: PileEdit, ctx: CommandContext) -> RuleResult:
    assignment = require_assignment_staff(db, command.assignment, ctx)
    require(assignment.kind.has_scripts, Outcome.NOT_ON_PAPER)
    require(all(edit.state is not PageState.DELETED for edit in command.edits), Outcome.INVALID)
    pages = [edit.page for edit in command.edits]
    require(len(set(pages)) == len(pages), Outcome.DUPLICATE)
    for student in sorted({edit.student for edit in command.edits if edit.student}):
        require_ever_enrolled(db, assignment.course, student)
    if not command.is_import:
        require_undeleted(db, assignment.number, pages)
    owners = _find_owners(db, assignment.number, pages)
    sql = f"SELECT count(*) FROM school_page_placements WHERE assignment = ? AND {_EXISTS}"
    total = select_int(db, sql, (assignment.number,)) + len(pages) - len(owners)
    require(total <= MAX_PILE_PAGES, Outcome.PILE_FULL)

    withdrawn: list[int] = []
    for edit in command.edits:
        if edit.page not in owners:
            _reset_placement(db, assignment, edit.page, PageState.IN_USE)
        elif command.is_import:
            continue
        _place(db, assignment.number, edit)
        owner = owners.get(edit.page, UNASSIGNED)
        if edit.state is PageState.DISCARDED or edit.student not in (None, owner):
            withdrawn += _withdraw_page(db, assignment, owner, edit.page, ctx.index)
    return RuleResult(
        tuple(withdrawn),
        Changes.PAPER | Changes.GRADES if withdrawn else Changes.PAPER,
        course=assignment.course,
        subject=assignment.title,
        subject_index=assignment.position,
        audited=bool(withdrawn),
        assignment=assignment.number,
    )


@rule(
    PileDelete,
    641,
    N_("{who} tried to delete scanned pages."),
    N_("{who} deleted scanned pages of “{subject}” in “{course}”."),
)
def _apply_pile_delete(db: Database, command: PileDelete, ctx: CommandContext) -> RuleResult:
    """Delete scanned pages, skipping those that are unknown or already deleted.

    The command is rejected if any of the pages is in use, for example because a colleague has restored it.
    """
    assignment = require_assignment_staff(db, command.assignment, ctx)
    sql = f"""
        SELECT 1 FROM school_page_placements
        WHERE assignment = ? AND page IN {id_list_sql(command.pages)} AND state = {PageState.IN_USE:d}"""
    require_no_row(db, Outcome.PAGE_IN_USE, sql, (assignment.number,))
    sql = f"""
        SELECT d.item FROM school_page_placements p
        CROSS JOIN school_records d ON {SCANS_OF_PLACEMENT_SQL}
        WHERE p.assignment = :assignment AND p.page = :page"""
    scans: list[tuple[int, int]] = []
    deleted: list[int] = []
    for page, owner in _find_owners(db, assignment.number, command.pages).items():
        deleted += _withdraw_page(db, assignment, owner, page, ctx.index)
        versions = db.execute(with_removed_sql(sql), {"assignment": assignment.number, "page": page})
        for (item,) in sorted(versions):
            remove_version(db, item)
            scans.append((item, owner))
            deleted.append(item)
        _reset_placement(db, assignment, page, PageState.DELETED)
    if scans:
        wait_id = start_wait(db, WaitKind.PILE, ctx.index, ctx)
        db.executemany(
            "INSERT INTO school_deleted_scans VALUES (?, ?, ?)", [(wait_id, *scan) for scan in scans]
        )
    return RuleResult(
        tuple(deleted),
        Changes.PAPER | Changes.GRADES | Changes.SCHOOL,
        course=assignment.course,
        subject=assignment.title,
        subject_index=assignment.position,
        assignment=assignment.number,
    )


_SCANS_OF_WAIT: Final = "school_deleted_scans x CROSS JOIN school_items i ON i.item = x.item WHERE x.wait = ?"


def _erase_deleted_scans(db: Database, wait: WaitRow, _ctx: CommandContext) -> None:
    sql = (
        f"SELECT i.position FROM {_SCANS_OF_WAIT} AND i.position NOT IN (SELECT position FROM school_erased)"
    )
    for (position,) in db.execute(sql, (wait.wait,)).fetchall():
        schedule_erasure(db, position)


def _may_keep_scans(db: Database, wait: WaitRow, person: int) -> bool:
    return is_staff(db, select_int(db, f"SELECT i.course FROM {_SCANS_OF_WAIT}", (wait.wait,)), person)


register_wait_kind(WaitKind.PILE, on_end=_erase_deleted_scans, may_cancel=_may_keep_scans)


def require_undeleted(db: Database, assignment: int, pages: Sequence[int]) -> None:
    """Reject the command if one of these pages has been deleted, and not imported again."""
    sql = f"""
        SELECT 1 FROM school_page_placements
        WHERE assignment = ? AND page IN {id_list_sql(pages)} AND NOT {_EXISTS}"""
    require_no_row(db, Outcome.PAGE_DELETED, sql, (assignment,))


def _find_owners(db: Database, assignment: int, pages: Sequence[int]) -> dict[int, int]:
    sql = f"""
        SELECT page, student FROM school_page_placements
        WHERE assignment = ? AND page IN {id_list_sql(pages)} AND {_EXISTS} ORDER BY page"""
    return dict(db.execute(sql, (assignment,)))


def _withdraw_page(
    db: Database, assignment: AssignmentInfo, student: int, page: int, index: int
) -> list[int]:
    """Delete the versions of a student's script that contain a scanned page, and return their IDs."""
    script = RecordAddress(assignment.course, assignment.number, student, 0)
    visible = find_released_version(db, SCRIPT, script)
    deleted = delete_versions_with_part(db, SCRIPT, script, page)
    if deleted:
        sql = "REPLACE INTO school_script_withdrawals VALUES (?, ?, ?)"
        db.execute(sql, (assignment.number, student, index))
    if visible in deleted:
        withdraw_released_with_grade(db, script, keep=SCRIPT)
    _unlink_removed_scripts(db, script, page)
    return deleted


def _unlink_removed_scripts(db: Database, script: RecordAddress, page: int) -> None:
    """Leave it to the scans to keep the images of a script's removed versions that contain `page`.

    Otherwise a page would outlast its erasure in the script of a student to whom it was once assigned.
    """
    sql = f"""
        DELETE FROM school_linked_blobs WHERE position IN (
            SELECT d.position FROM school_removed_records d
            CROSS JOIN school_record_parts k ON k.item = d.item AND k.part = ?
            WHERE d.type = '{SCRIPT}' AND (d.course, d.assignment, d.student, d.slot) = (?, ?, ?, ?))"""
    db.execute(sql, (page, *script))


def _reset_placement(db: Database, assignment: AssignmentInfo, page: int, state: PageState) -> None:
    sql = "REPLACE INTO school_page_placements (assignment, page, course, state) VALUES (?, ?, ?, ?)"
    db.execute(sql, (assignment.number, page, assignment.course, state))


def _place(db: Database, assignment: int, edit: PageEdit) -> None:
    code = None if edit.code is None else encode(edit.code)
    db.execute(_UPDATE, {**msgspec.structs.asdict(edit), "code": code, "assignment": assignment})


class PlacementRow(Row):
    """A scanned page's current student, order, rotation and state, after all its edits (see `PageEdit`).

    Attributes:
        is_stored: The page's scan has been committed to the log, although it may have been erased since.
    """

    page: int
    student: int = UNASSIGNED
    stack: int = 0
    rank: int = 0
    quarter_turns: int = 0
    code: PageCode | None = None
    is_extra: bool = False
    state: PageState = PageState.IN_USE
    is_stored: bool = True


@query
def list_placements(db: Database, assignment: int) -> list[PlacementRow]:
    """Return the student and state of each of an assignment's scanned pages, in no particular order."""
    sql = f"""
        SELECT p.*, EXISTS (SELECT 1 FROM school_records d WHERE {SCANS_OF_PLACEMENT_SQL}) AS is_stored
        FROM school_page_placements p WHERE p.assignment = ? AND {_EXISTS}"""
    return fetch_rows(PlacementRow, db.execute(sql, (assignment,)))


class PageStudentRow(Row):
    """The student to whom a scanned page is assigned."""

    student: int


@query
def get_page_student(db: Database, course: int, stable_id: int, page: int) -> list[PageStudentRow]:
    """Return the student to whom a scanned page is assigned, or no rows if the page is unassigned.

    `stable_id` is the assignment's permanent ID.
    """
    sql = """
        SELECT p.student FROM school_assignments a CROSS JOIN school_page_placements p
        ON p.assignment = a.assignment AND p.page = ? WHERE a.course = ? AND a.stable_id = ? AND p.student"""
    return fetch_rows(PageStudentRow, db.execute(sql, (page, course, stable_id)))


class UnassignedScansRow(Row):
    """How many of an assignment's scanned pages are not assigned to a student, including discarded pages."""

    course_title: str
    title: str
    count: int


@query
def count_unassigned_scans(db: Database, student: int) -> list[UnassignedScansRow]:
    """Count the unassigned scanned pages of each assignment in a student's current and former courses.

    Some of these pages may be the student's, but erasing the student's data cannot identify them.
    """
    sql = f"""
        SELECT c.title AS course_title, r.title, count(*) AS count FROM school_enrolments e
        CROSS JOIN school_assignments t ON t.course = e.course
        CROSS JOIN school_page_placements p ON p.assignment = t.assignment AND +p.student = {UNASSIGNED}
        CROSS JOIN school_courses k ON k.course = e.course
        CROSS JOIN school_revisions r ON r.revision = t.revision
        CROSS JOIN school_revisions c ON c.revision = k.revision
        WHERE e.student = ? AND EXISTS (SELECT 1 FROM school_records d WHERE {SCANS_OF_PLACEMENT_SQL})
        GROUP BY t.assignment ORDER BY t.position"""
    return fetch_rows(UnassignedScansRow, db.execute(sql, (student,)))
