"""Assignments: what is to be done, and until when."""

from typing import Annotated, NamedTuple

from msgspec import Meta

from lms_desktop.school import limits
from lms_desktop.school.courses import (
    open_course,
    require_member,
    require_staff,
    require_staff_of,
)
from lms_desktop.school.drafts import PUBLISHERS, FromDraft, publish_to
from lms_desktop.school.materials import Files
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, query, rows
from lms_desktop.school.rulebook import (
    CommandContext,
    Done,
    Effects,
    find,
    insert,
    refuse_unless,
    rule,
    tables,
)
from lms_desktop.school.schema import (
    Command,
    Content,
    Database,
    Number,
    Points,
    Stamp,
    Text,
    Title,
    Zone,
    line,
    size,
)
from lms_desktop.school.versions import edit, empties_revisions
from lms_desktop.translation import N_
from lms_desktop.trust.receipts import MAX_FILES
from lms_desktop.trust.wire import Record

FileNames = Annotated[tuple[Annotated[str, line(limits.NAME)], ...], size(1, limits.NAMES_ASKED)]


class AskedFile(Record):
    """Files that belong into a hand-in: at least ``count``, each named as one of the ``names`` says, where *
    stands for any letters."""

    names: FileNames
    count: Annotated[int, Meta(ge=1, le=MAX_FILES)] = 1


class Assignment(Record):
    """What is to be done. ``due`` is UTC; ``zone`` is where its date and time were meant.

    Apps tell students which of the files ``asked`` for are missing, and take no others where it is ``only``
    those: no rule can, for the names are sealed. ``largest`` is how many bytes one hand-in may have.
    """

    title: Title
    text: Text
    files: Files
    due: Stamp
    zone: Zone
    points: Points
    asked: Annotated[tuple[AskedFile, ...], size(0, limits.FILES_ASKED), Content(())] = ()
    only: bool = False
    largest: Annotated[int, Meta(ge=1, le=limits.WORK_BYTES_MAX)] = limits.WORK_BYTES


class AssignmentPublish(Command):
    """Staff publish an assignment."""

    course: Number
    content: Assignment
    draft: FromDraft | None = None


class AssignmentEdit(Command):
    """Staff edit an assignment. ``replaces`` is the revision that they saw."""

    assignment: Number
    replaces: Number
    content: Assignment


class AssignmentArchive(Command):
    """Staff put an assignment into the archive, where it takes no submissions, or take it out."""

    assignment: Number
    archived: bool


class AssignmentClose(Command):
    """Staff close an assignment, which then takes work only from students whose extension lies ahead, or
    open it again."""

    assignment: Number
    closed: bool


tables("""
CREATE TABLE IF NOT EXISTS school_assignments (
    assignment INTEGER PRIMARY KEY, course INTEGER NOT NULL, revision INTEGER NOT NULL,
    archived INTEGER NOT NULL, closed INTEGER NOT NULL, stamp INTEGER NOT NULL, position INTEGER NOT NULL,
    stable_id INTEGER NOT NULL);
CREATE INDEX IF NOT EXISTS school_assignments_course ON school_assignments (course);
""")


class KnownAssignment(NamedTuple):
    """What rules ask of an assignment: its course, and its current revision, that came at ``position``."""

    number: int
    course: int
    title: str
    position: int
    due: int
    archived: bool
    closed: bool
    largest: int

    def done(
        self, effects: Effects, changes: Changes, *, person: int | None = None, count: int | None = None
    ) -> Done:
        """What was done about it, as the audit tells it."""
        return Done(effects, changes, self.course, person, count, self.title, self.position)


def find_assignment(db: Database, number: int) -> KnownAssignment:
    """The assignment, of an archived course too. Refuses if there is none."""
    sql = """
        SELECT a.assignment, a.course, r.title, r.position, r.due, a.archived, a.closed, r.largest
        FROM school_assignments a JOIN school_revisions r ON r.revision = a.revision WHERE a.assignment = ?
        """
    return KnownAssignment(*find(db, Outcome.UNKNOWN_ASSIGNMENT, sql, (number,)))


def require_assignment(db: Database, number: int) -> KnownAssignment:
    """The assignment of an open course. Refuses if there is none."""
    found = find_assignment(db, number)
    open_course(db, found.course)
    return found


def taught_assignment(
    db: Database, number: int, ctx: CommandContext, student: int | None = None
) -> KnownAssignment:
    """The assignment, for staff of its course only; where it is about a ``student``, who must be of the
    course, for the assistants of their group too."""
    assignment = require_assignment(db, number)
    if student is None:
        require_staff(db, assignment.course, ctx)
    else:
        require_staff_of(db, assignment.course, student, ctx)
        require_member(db, assignment.course, student)
    return assignment


def require_place(db: Database, course: int, assignment: int | None) -> KnownAssignment | None:
    """The assignment, if one is named, of an open course. Refuses one of another course."""
    open_course(db, course)
    if assignment is None:
        return None
    found = require_assignment(db, assignment)
    refuse_unless(found.course == course, Outcome.UNKNOWN_ASSIGNMENT)
    return found


@rule(
    AssignmentPublish,
    80,
    N_("{who} tried to publish an assignment."),
    N_("{who} published the assignment “{subject}” in “{course}”."),
    N_("{who} published the assignment “{subject}” in “{course}”, as {person} had planned."),
    signers=PUBLISHERS,
    erase=empties_revisions(Assignment),
)
def _assignment_publish(db: Database, command: AssignmentPublish, ctx: CommandContext) -> Done:
    assignment, planner, stable_id, _ = publish_to(db, command, command.course, ctx)
    insert(
        db,
        "school_assignments",
        assignment=assignment,
        course=command.course,
        revision=assignment,
        stable_id=stable_id,
        archived=False,
        closed=False,
        stamp=ctx.stamp,
        position=ctx.index,
    )
    return Done(
        (command.course, assignment, command.content.due),
        Changes.ASSIGNMENTS,
        course=command.course,
        person=planner,
        count=int(planner is not None),
        subject=command.content.title,
        quoted=ctx.index,
    )


@rule(
    AssignmentEdit,
    81,
    N_("{who} tried to edit an assignment."),
    N_("{who} edited the assignment “{subject}” in “{course}”."),
    erase=empties_revisions(Assignment),
)
def _assignment_edit(db: Database, command: AssignmentEdit, ctx: CommandContext) -> Done:
    assignment = taught_assignment(db, command.assignment, ctx)
    conflicting = edit(db, "assignment", assignment.number, command.replaces, command.content, ctx)
    return Done(
        (assignment.number, ctx.reference, conflicting, command.content.due),
        Changes.ASSIGNMENTS,
        course=assignment.course,
        subject=command.content.title,
        quoted=ctx.index,
    )


@rule(
    AssignmentArchive,
    82,
    N_("{who} tried to archive or restore an assignment."),
    N_("{who} restored the assignment “{subject}” in “{course}”."),
    N_("{who} archived the assignment “{subject}” in “{course}”."),
)
def _assignment_archive(db: Database, command: AssignmentArchive, ctx: CommandContext) -> Done:
    assignment = taught_assignment(db, command.assignment, ctx)
    db.execute(
        "UPDATE school_assignments SET archived = ? WHERE assignment = ?",
        (command.archived, assignment.number),
    )
    return assignment.done(
        (assignment.number, command.archived), Changes.ASSIGNMENTS, count=int(command.archived)
    )


@rule(
    AssignmentClose,
    85,
    N_("{who} tried to close or open an assignment."),
    N_("{who} opened the assignment “{subject}” in “{course}” again."),
    N_("{who} closed the assignment “{subject}” in “{course}”."),
)
def _assignment_close(db: Database, command: AssignmentClose, ctx: CommandContext) -> Done:
    assignment = taught_assignment(db, command.assignment, ctx)
    db.execute(
        "UPDATE school_assignments SET closed = ? WHERE assignment = ?", (command.closed, assignment.number)
    )
    return assignment.done(
        (assignment.number, command.closed), Changes.ASSIGNMENTS, count=int(command.closed)
    )


class AssignmentRow(Row):
    """An assignment, ``published`` at one time and in its present form since ``stamp``.

    ``stable_id`` stays the same from its first draft on, even if it is unpublished and published again.
    """

    course: int
    assignment: int
    revision: int
    content: Assignment
    archived: bool
    closed: bool
    published: int
    stamp: int
    stable_id: int


_ASSIGNMENTS = """
SELECT a.*, r.content, r.stamp, a.stamp AS published
FROM school_assignments a JOIN school_revisions r ON r.revision = a.revision
"""


@query
def assignments(db: Database, course: int) -> list[AssignmentRow]:
    """A course's assignments by due time."""
    where = "WHERE a.course = ? ORDER BY r.due, a.position"
    return rows(AssignmentRow, db.execute(_ASSIGNMENTS + where, (course,)))


@query
def assignment(db: Database, number: int) -> list[AssignmentRow]:
    """One assignment, or nothing."""
    return rows(AssignmentRow, db.execute(_ASSIGNMENTS + "WHERE a.assignment = ?", (number,)))
