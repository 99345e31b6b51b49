"""Class teachers and the records keeper, who are the staff of a class's tutor group.

The records keeper reads every card because she is on the staff of every tutor group. Her role there records
that she is there for that reason alone, so that she is not shown as a class teacher and leaves when she is
replaced. The commands here only declare roles. Keys change hands through `CourseSetStaff`.
"""

from typing import Annotated

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.cohorts.cohorts import require_cohort
from lms_desktop.school.courses.courses import KEEPER_ROLE_SQL, is_staff
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import NAME_ORDER_SQL, Role, require_administrator, role_of
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.report_cards.tutor_groups import set_tutor_group
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, require, rule
from lms_desktop.school.schema import Command, Database, Number, length_range


class ClassTeachersSet(Command):
    """Make ``course`` a class's tutor group, and say which of its staff teach the class (administrators)."""

    cohort: Number
    course: Number
    teachers: Annotated[tuple[Number, ...], length_range(1, limits.MAX_STAFF)]


class ClassTeachersClear(Command):
    """Leave a class without a tutor group, and so without class teachers (administrators)."""

    cohort: Number


class RecordsKeeperSet(Command):
    """Name the school's records keeper, or nobody (administrators)."""

    person: Number | None


register_tables("""
CREATE TABLE IF NOT EXISTS school_records_keeper (keeper INTEGER PRIMARY KEY);
CREATE TABLE IF NOT EXISTS school_class_pages ( -- every course that is or was a tutor group
    course INTEGER PRIMARY KEY
);
""")
_ADD_KEEPER_ROLE = "INSERT OR IGNORE INTO school_keeper_roles VALUES (?, ?)"


@rule(
    ClassTeachersSet,
    771,
    N_("{who} tried to choose a class teacher."),
    N_("{who} chose the class teachers of “{subject}”."),
)
def apply_class_teachers_set(db: Database, command: ClassTeachersSet, ctx: CommandContext) -> RuleResult:
    """Link a class to its tutor group and record who teaches it, or reject the command."""
    require_administrator(db, ctx)
    require(all(is_staff(db, command.course, person) for person in command.teachers), Outcome.STAFF_MISMATCH)
    title, position = require_cohort(db, command.cohort)
    set_tutor_group(db, command.cohort, command.course, ctx.timestamp)
    db.execute("INSERT OR IGNORE INTO school_class_pages VALUES (?)", (command.course,))
    for keeper in get_records_keeper(db):
        db.execute(_ADD_KEEPER_ROLE, (command.course, keeper.person))
    sql = "DELETE FROM school_keeper_roles WHERE course = ? AND keeper = ?"
    db.executemany(sql, [(command.course, person) for person in command.teachers])
    return RuleResult(
        (command.cohort, command.course),
        Changes.COURSES | Changes.PEOPLE,
        course=command.course,
        subject=title,
        subject_index=position,
    )


@rule(
    ClassTeachersClear,
    610,
    N_("{who} tried to choose a class teacher."),
    N_("{who} left the class “{subject}” without a class teacher."),
)
def _apply_class_teachers_clear(db: Database, command: ClassTeachersClear, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    title, position = require_cohort(db, command.cohort)
    set_tutor_group(db, command.cohort, None, ctx.timestamp)
    return RuleResult(
        (command.cohort,), Changes.COURSES | Changes.PEOPLE, subject=title, subject_index=position
    )


@rule(
    RecordsKeeperSet,
    772,
    N_("{who} tried to choose the records keeper."),
    N_("{who} left the school without a records keeper."),
    N_("{who} made {person} the records keeper."),
)
def _apply_records_keeper_set(db: Database, command: RecordsKeeperSet, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    keeper = command.person
    require(keeper is None or role_of(db, keeper) is not Role.STUDENT, Outcome.WRONG_ROLE)
    db.execute("DELETE FROM school_records_keeper")
    db.execute(
        "DELETE FROM school_keeper_roles "
        "WHERE (course, keeper) NOT IN (SELECT course, person FROM school_staff)"
    )
    if keeper is not None:
        db.execute("INSERT INTO school_records_keeper VALUES (?)", (keeper,))
        for (course_id,) in db.execute("SELECT course FROM school_tutor_group_history").fetchall():
            if not is_staff(db, course_id, keeper):
                db.execute(_ADD_KEEPER_ROLE, (course_id, keeper))
    changes = Changes.SCHOOL | Changes.PEOPLE | Changes.COURSES
    return RuleResult((keeper or 0,), changes, person=keeper, count=int(keeper is not None))


class RecordsKeeperRow(Row):
    """The records keeper."""

    person: int
    name: str


@query
def get_records_keeper(db: Database) -> list[RecordsKeeperRow]:
    """Return the records keeper, or no rows."""
    sql = (
        "SELECT p.person, p.name FROM school_records_keeper k "
        "CROSS JOIN school_people p ON p.person = k.keeper WHERE p.role <> ?"
    )
    return fetch_rows(RecordsKeeperRow, db.execute(sql, (Role.STUDENT,)))


class ClassTeacherRow(Row):
    """A class teacher of ``cohort``, whose tutor group is ``course``."""

    cohort: int
    course: int
    person: int
    name: str


@query
def list_class_teachers(db: Database) -> list[ClassTeacherRow]:
    """Return the class teachers of the classes of every year, by name."""
    sql = f"""
        SELECT g.cohort, g.course, p.person, p.name FROM school_tutor_groups g
        CROSS JOIN school_staff s ON s.course = g.course AND s."group" = 0 AND NOT {KEEPER_ROLE_SQL}
        CROSS JOIN school_people p ON p.person = s.person ORDER BY {NAME_ORDER_SQL}"""
    return fetch_rows(ClassTeacherRow, db.execute(sql))


class CardReaderRow(Row):
    """An instructor of a tutor group. She ``is_keeper`` if she is there only as a records keeper."""

    course: int
    person: int
    is_keeper: bool


@query
def list_card_readers(db: Database) -> list[CardReaderRow]:
    """Return the instructors of every current and former tutor group."""
    sql = f"""
        SELECT s.course, s.person, {KEEPER_ROLE_SQL} AS is_keeper FROM school_staff s
        WHERE s.course IN (SELECT course FROM school_tutor_group_history) AND s."group" = 0
        ORDER BY s.course, s.person"""
    return fetch_rows(CardReaderRow, db.execute(sql))
