"""Who holds the newest key of each course and group, and the rotation of exposed keys.

A *key holder* is a staff member whose working personal keys open the newest generation. A generation is
*known* to its author and to everyone for whom it was wrapped. It is *exposed* unless all of them are still on
the staff with the same working personal keys. Whoever knows it can read new work until it is rotated.
"""

from typing import Annotated, Any

from msgspec.structs import replace

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.courses import (
    HOLDS_KEY_SQL,
    IS_GROUP_IN_USE_SQL,
    CourseSetStaff,
    change_course_keys,
)
from lms_desktop.school.encrypted_items import is_provisional_key, provisional_key_sql
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import NAME_ORDER_SQL
from lms_desktop.school.people.recovery_kit import (
    FIRST_KIT,
    current_kit,
    get_course_kit,
    record_kit_extension,
    trusts_kit,
)
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import CommandContext, RuleResult, require, require_no_row, rule
from lms_desktop.school.schema import Database, length_range
from lms_desktop.trust.primitives import AEAD_OVERHEAD, SEED_BYTES, SIGNATURE_BYTES
from lms_desktop.trust.statements import (
    Statement,
    key_repair_statement,
)
from lms_desktop.wire import encode

MAX_RECOVERED_KEYS = 256


class CourseRotateKey(CourseSetStaff):
    """Rotate the keys of a course and its groups, keeping the same staff and key holders (key holders).

    Apps send it without asking, but it is not `Trait.BOOKKEEPING`: if a disaster recovery loses it, its keys
    are needed to restore the changes that followed it.
    """


class CourseConfirmKit(CourseSetStaff):
    """Rotate like `CourseRotateKey`, and wrap the new key for the current recovery kit (key holders).

    Nothing else changes a course's kit, and apps never send it without asking.
    """


class CourseRepairKeys(CourseSetStaff):
    """Set the staff of a course with its recovery kit, and repair its key chain if that is broken.

    Attributes:
        recovered: The output of `CourseKey.wrap_recovered`. Group keys follow from these course keys.
            It is empty if the chain is whole.
        proof: The recovery kit's signature of `statement`. Without it, whoever forged a key could
            declare it repaired, and apps would rewrap earlier work for it.
    """

    recovered: Annotated[bytes, length_range(0, AEAD_OVERHEAD + MAX_RECOVERED_KEYS * SEED_BYTES)] = b""
    proof: Annotated[bytes, length_range(0, SIGNATURE_BYTES)] = b""

    def statement(self, cluster_id: bytes) -> Statement:
        """Return what the recovery key signs, which covers every other field."""
        fields = (self.course, self.generation, self.groups, self.recovered)
        return key_repair_statement(cluster_id, encode(fields))


class GroupIdRow(Row):
    """The ID of a group."""

    group: int


class StaffAccessRow(Row):
    """An instructor or teaching assistant, and whether they hold the newest key.

    Attributes:
        group: The group that they assist, or 0 for an instructor.
        key: The generation of their personal keys.
        encryption: Their X25519 public key, or None while it is revoked or deactivated.
    """

    person: int
    name: str
    group: int
    key: int
    encryption: bytes | None
    holds_key: bool


class CourseKeyRow(Row):
    """The state of a course's newest key.

    Attributes:
        is_exposed: The key of the course, or of one of its groups, needs to be rotated.
        holders: The instructors who can open the key. If there are none, only the recovery kit can.
        is_provisional: The office generated the key, and a teacher has yet to rotate it.
        is_known_to_old_key: It is exposed to personal keys that no longer work, which a hand-over would end.
    """

    course: int
    title: str
    archived: bool
    generation: int
    is_exposed: bool
    holders: Annotated[tuple[int, ...], length_range(0, limits.MAX_STAFF)]
    is_provisional: bool = False
    is_known_to_old_key: bool = False


@query
def list_staff_access(db: Database, course: int) -> list[StaffAccessRow]:
    """Return a course's instructors and teaching assistants by name, with one row per assisted group."""
    sql = f"""
        SELECT p.person, p.name, s."group", p.key, iif(q.active, p.encryption, NULL) AS encryption,
            {HOLDS_KEY_SQL} AS holds_key
        FROM school_staff s
        JOIN school_people p ON p.person = s.person
        JOIN school_principals q ON q.number = s.person
        WHERE s.course = ? ORDER BY {NAME_ORDER_SQL}, s."group"
    """
    return fetch_rows(StaffAccessRow, db.execute(sql, (course,)))


@query
def list_group_ids(db: Database, course: int) -> list[GroupIdRow]:
    """Return every group that a course has had. Work may still be encrypted for a deleted one."""
    return fetch_rows(GroupIdRow, db.execute('SELECT "group" FROM school_groups WHERE course = ?', (course,)))


def list_key_holders(db: Database, course: int) -> tuple[int, ...]:
    """Return the IDs of the instructors who can open a course's newest key."""
    return tuple(row.person for row in list_staff_access(db, course) if row.holds_key and not row.group)


def _knowers_sql(course: str) -> str:
    """Return SQL that selects who knows the newest key of a course, or of one of its current groups.

    The columns are the key's ``owner``, the ``person``, and the generation of their personal ``key`` then.
    A deleted group gets no new work, so its key does not count.
    """
    newest = f"""(
        SELECT o.course AS owner, o.generation FROM school_courses o WHERE o.course = {course}
        UNION ALL SELECT g."group", g.generation FROM school_groups g
        WHERE g.course = {course} AND {IS_GROUP_IN_USE_SQL})"""
    return f"""
        SELECT u.owner, w.person, w.key FROM {newest} u
        CROSS JOIN school_staff_wrapped_keys w USING (owner, generation)
        UNION ALL
        SELECT u.owner, k.author, k.author_key FROM {newest} u
        CROSS JOIN school_key_generations k USING (owner, generation)"""


_KNOWERS = f"SELECT 1 FROM ({_knowers_sql('c.course')}) m CROSS JOIN school_people p ON p.person = m.person"
_HAS_OLD_KEY = "m.key < p.key OR p.encryption IS NULL"
# An assistant may know only her own group's key.
_IS_EXPOSED = f"""EXISTS ({_KNOWERS} WHERE {_HAS_OLD_KEY} OR NOT EXISTS (
    SELECT 1 FROM school_staff s
    WHERE s.course = c.course AND s.person = m.person AND s."group" IN (0, m.owner)))"""


class KeyKnowerRow(Row):
    """Someone who generated a key or was given it."""

    person: int
    name: str


@query
def list_key_knowers(db: Database, course: int) -> list[KeyKnowerRow]:
    """Return, by name, who could read what is encrypted now for a course or one of its groups."""
    sql = f"""SELECT p.person, p.name FROM school_people p
        WHERE p.person IN (SELECT person FROM ({_knowers_sql("?1")})) ORDER BY {NAME_ORDER_SQL}"""
    return fetch_rows(KeyKnowerRow, db.execute(sql, (course,)))


@query
def list_course_keys(db: Database, course: int = 0) -> list[CourseKeyRow]:
    """Return the key state of one course, or of all courses by title if `course` is 0, even archived ones."""
    return _select_course_keys(db, f"c.course = {course:d}" if course else "TRUE")


@query
def list_unsettled_course_keys(db: Database, person: int = 0) -> list[CourseKeyRow]:
    """Return the courses, by title, whose key may need rotating or is not held by all of their staff.

    Past courses are included, because they can still get corrections. Unless `person` is 0, only the courses
    that have them on the staff are examined.
    """
    where = f"""({_IS_EXPOSED}
        OR {provisional_key_sql("c.generation")}
        OR (SELECT min({HOLDS_KEY_SQL}) FROM school_staff s WHERE s.course = c.course) IS NOT 1)"""
    if person:
        where += f" AND c.course IN (SELECT course FROM school_staff WHERE person = {person:d})"
    return _select_course_keys(db, where)


@query
def list_courses_awaiting_kit(db: Database, person: int = 0) -> list[CourseKeyRow]:
    """Return the courses of all years, by title, that the current recovery kit does not open yet.

    Unless `person` is 0, only those whose key they hold are returned.
    """
    kit = current_kit(db).generation
    if kit == FIRST_KIT:
        return []
    where = f"""{kit:d} <> (SELECT g.parent_generation FROM school_key_generations g
        WHERE g.owner = c.course AND g.generation = c.generation)"""
    if person:
        where += f" AND {_is_held_sql(person)}"
    return _select_course_keys(db, where)


@query
def list_courses_with_untrusted_kit(db: Database, person: int) -> list[CourseKeyRow]:
    """Return the courses, by title, whose key a person holds and whose kit they have not agreed to."""
    if current_kit(db).generation == FIRST_KIT:
        return []
    rows = _select_course_keys(db, _is_held_sql(person))
    return [row for row in rows if not trusts_kit(db, person, get_course_kit(db, row.course)[0].generation)]


def _is_held_sql(person: int) -> str:
    return f"""c.course IN (SELECT s.course FROM school_staff s
        WHERE s.person = {person:d} AND s."group" = 0 AND {HOLDS_KEY_SQL})"""


def _select_course_keys(db: Database, where: str) -> list[CourseKeyRow]:
    def key_state(row: dict[str, Any]) -> dict[str, Any]:
        return {
            "is_provisional": is_provisional_key(db, row["course"], row["generation"]),
            "holders": list_key_holders(db, row["course"]),
        }

    sql = f"""
        SELECT c.course, r.title, c.archived, c.generation, {_IS_EXPOSED} AS is_exposed,
            EXISTS ({_KNOWERS} WHERE {_HAS_OLD_KEY}) AS is_known_to_old_key
        FROM school_courses c JOIN school_revisions r ON r.revision = c.revision
        WHERE {where} ORDER BY r.title, c.course"""
    return fetch_rows(CourseKeyRow, db.execute(sql), key_state)


@rule(
    CourseRotateKey,
    59,
    N_("{who} tried to rotate a course's keys."),
    N_("{who} rotated the keys of “{course}”."),
)
def _apply_course_rotate_key(db: Database, command: CourseRotateKey, ctx: CommandContext) -> RuleResult:
    _require_same_holders(db, command, ctx)
    return change_course_keys(db, command, ctx)


@rule(
    CourseConfirmKit,
    726,
    N_("{who} tried to give a course's keys to a new recovery kit."),
    N_("{who} gave the keys of “{course}” to the new recovery kit."),
)
def _apply_course_confirm_kit(db: Database, command: CourseConfirmKit, ctx: CommandContext) -> RuleResult:
    _require_same_holders(db, command, ctx)
    # An administrator could otherwise forge a key, confirm her own kit, and declare the forgery repaired.
    sql = "SELECT 1 FROM school_unvouched_courses WHERE course = ?"
    require_no_row(db, Outcome.UNVOUCHED_KEY, sql, (command.course,))
    kit = current_kit(db).generation
    result = change_course_keys(db, command, ctx, kit)
    record_kit_extension(db, kit, ctx)
    return result


def _require_same_holders(db: Database, command: CourseSetStaff, ctx: CommandContext) -> None:
    require(ctx.author in list_key_holders(db, command.course), Outcome.NOT_STAFF)
    generations = {rotation.group: rotation.generation for rotation in command.groups}
    generations[0] = command.generation
    proposed = {
        (group, person, person not in generation.keyless)
        for group, generation in generations.items()
        for person in generation.members
    }
    current = {(row.group, row.person, row.holds_key) for row in list_staff_access(db, command.course)}
    require(proposed == current, Outcome.STAFF_MISMATCH)


@rule(
    CourseRepairKeys,
    723,
    N_("{who} tried to repair a course's keys."),
    N_("{who} updated the staff of “{course}” with the recovery kit."),
    N_("{who} repaired the keys of “{course}” with the recovery kit, and updated its staff."),
)
def _apply_course_repair_keys(db: Database, command: CourseRepairKeys, ctx: CommandContext) -> RuleResult:
    statement = command.statement(ctx.cluster_id)
    kits = get_course_kit(db, command.course)
    require(kits, Outcome.UNKNOWN_COURSE)
    require(statement.is_signed_by(kits[0].signing, command.proof), Outcome.BAD_KEY_PROOF)
    result = replace(change_course_keys(db, command, ctx), count=int(bool(command.recovered)))
    db.execute("DELETE FROM school_unvouched_courses WHERE course = ?", (command.course,))
    for owner in (command.course, *(row.group for row in list_group_ids(db, command.course))):
        db.execute("UPDATE school_key_generations SET is_repaired = 1 WHERE owner = ?", (owner,))
    db.execute(
        "UPDATE school_key_generations SET recovered = ? WHERE owner = ? AND generation = ?",
        (command.recovered, command.course, command.generation.number),
    )
    return result
